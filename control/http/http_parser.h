// Parses HTTP/1.1 requests (RFC 9112) with Boost.Beast. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringroad::control {

// Of a request's header; also of a chunk's header, and of trailers.
inline constexpr std::size_t kHttpRequestBytesMax = 8'192;

struct HttpRequest {
  std::string method;
  std::string path;  // without a query
  std::string host;  // as the client named us, without the port; empty: it did not
  std::vector<std::pair<std::string, std::string>> fields;
  std::optional<std::uint64_t> content_length;
  std::string header;  // all its lines, ending in CRLF
  std::string body;    // as much of it as came with the header, not decoded

  // The value of the first field with that name.
  std::optional<std::string_view> field(std::string_view name) const;
};
// Nothing: the header is malformed or incomplete.
std::optional<HttpRequest> parse_http_request(std::string_view text);

// Decodes a request's body, plain or chunked. It begins with the bytes that came with the header.
class HttpBodyDecoder {
 public:
  enum class State { kIncomplete, kComplete, kMalformed, kTooLarge };

  HttpBodyDecoder(const HttpRequest& request, std::size_t bytes_max);
  ~HttpBodyDecoder();

  // Does nothing once the state is final.
  void decode(std::string_view bytes);
  State state() const { return state_; }
  const std::string& body() const;

 private:
  struct Parser;
  std::unique_ptr<Parser> parser_;
  std::string unparsed_;
  std::size_t encoded_bytes_left_;
  State state_ = State::kIncomplete;
};

}  // namespace ringroad::control
