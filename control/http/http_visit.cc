#include "control/http/http_visit.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// RFC 9112, 2.2: a recipient may take a single LF as the end of a line.
constexpr std::string_view kRequestEnd = "\n\r\n", kBareRequestEnd = "\n\n";
constexpr std::size_t kReadBytesMax = 32 * kHttpRequestBytesMax;

bool has_request_end(std::string_view text) {
  return text.find(kRequestEnd) != text.npos || text.find(kBareRequestEnd) != text.npos;
}

}  // namespace

asio::awaitable<std::optional<std::string>> read_http_request(RpcStream& stream) {
  std::string request(kHttpRequestBytesMax, '\0');
  std::size_t size = 0, read = 0;
  bool is_too_long = false;
  asio::error_code error;
  while (!has_request_end(std::string_view(request).substr(0, size))) {
    if (error || read > kReadBytesMax) co_return std::nullopt;
    if (size == request.size()) {
      is_too_long = true;
      size = kRequestEnd.size() - 1;  // the end may have begun
      std::copy_n(request.end() - static_cast<std::ptrdiff_t>(size), size, request.begin());
    }
    const std::size_t got = co_await stream.read_some(asio::buffer(request) + size, error);
    size += got;
    read += got;
  }
  co_return is_too_long ? "" : request.substr(0, size);
}

asio::awaitable<void> read_http_body(RpcStream& stream, const HttpRequest& request,
                                     HttpBodyDecoder& decoder) {
  constexpr auto kIncomplete = HttpBodyDecoder::State::kIncomplete;
  // RFC 9110, 10.1.1: such a client waits for this before it sends the body.
  if (decoder.state() == kIncomplete &&
      absl::EqualsIgnoreCase(to_absl(request.field("Expect").value_or("")), "100-continue")) {
    const std::string go_on = "HTTP/1.1 100 Continue\r\n\r\n";
    co_await write_http_bytes(stream, go_on);
  }
  std::string bytes(kHttpRequestBytesMax, '\0');
  for (asio::error_code error; !error && decoder.state() == kIncomplete;) {
    const std::size_t got = co_await stream.read_some(asio::buffer(bytes), error);
    decoder.decode(std::string_view(bytes).substr(0, got));
  }
}

asio::awaitable<bool> write_http_bytes(RpcStream& stream, std::string bytes) {
  asio::error_code error;
  for (std::size_t written = 0; !error && written < bytes.size();) {
    const std::size_t taken = co_await stream.write_some(asio::buffer(bytes) + written, error);
    written += taken;
  }
  co_return !error;
}

asio::awaitable<void> write_http_answer(RpcStream& stream, const HttpAnswer& answer,
                                        bool with_body) {
  co_await write_http_bytes(stream, http_text(answer, with_body));
}

}  // namespace ringroad::control
