// One HTTP request and its answer over a stream.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "asio/awaitable.hpp"
#include "control/http/http_answer.h"
#include "control/http/http_parser.h"
#include "control/rpc/stream.h"

namespace ringroad::control {

// Reads a request up to the end of its header. A longer one is read, too, up to some limit, and
// comes back empty: a connection closed with bytes unread takes the answer with it. None: the
// client left.
asio::awaitable<std::optional<std::string>> read_http_request(RpcStream& stream);

// Feeds the decoder. If its state is still kIncomplete afterwards, the client left.
asio::awaitable<void> read_http_body(RpcStream& stream, const HttpRequest& request,
                                     HttpBodyDecoder& decoder);

// False: the client left.
asio::awaitable<bool> write_http_bytes(RpcStream& stream, std::string bytes);
asio::awaitable<void> write_http_answer(RpcStream& stream, const HttpAnswer& answer,
                                        bool with_body);

}  // namespace ringroad::control
