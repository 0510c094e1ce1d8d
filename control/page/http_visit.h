// One HTTP request and its answer over a stream. RFC 9112 as far as our servers need it: a body has
// a Content-Length.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "asio/awaitable.hpp"
#include "control/page/http_answer.h"
#include "control/rpc/stream.h"

namespace ringroad::control {

inline constexpr std::size_t kHttpRequestBytesMax = 8'192;

// Its parts, within the text that it was read from.
struct HttpRequest {
  std::string_view method = {};
  std::string_view path = {};    // without a query
  std::string_view host = {};    // as the client named us, without the port; empty: it did not
  std::string_view fields = {};  // the lines of its header, behind the first
  std::string_view body = {};    // as much of it as came with the header

  // The value of the first field with that name.
  std::optional<std::string_view> field(std::string_view name) const;
};
// Nothing: malformed.
std::optional<HttpRequest> parse_http_request(std::string_view text);

// Reads a request up to the end of its header. A longer one is read, too, up to some limit, and
// comes back empty: a connection closed with bytes unread takes the answer with it. None: the
// client left.
asio::awaitable<std::optional<std::string>> read_http_request(RpcStream& stream);

// The request's body of that many bytes. None: the client left.
asio::awaitable<std::optional<std::string>> read_http_body(RpcStream& stream,
                                                           const HttpRequest& request,
                                                           std::size_t bytes);

// False: the client left.
asio::awaitable<bool> write_http_bytes(RpcStream& stream, std::string bytes);
asio::awaitable<void> write_http_answer(RpcStream& stream, const HttpAnswer& answer,
                                        bool with_body);

}  // namespace ringroad::control
