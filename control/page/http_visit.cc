#include "control/page/http_visit.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// RFC 9112, 2.2: a recipient may take a single LF as the end of a line.
constexpr std::string_view kRequestEnd = "\n\r\n", kBareRequestEnd = "\n\n";
constexpr std::size_t kReadBytesMax = 32 * kHttpRequestBytesMax;

// Up to the next `separator`, which is taken, too.
std::string_view take_until(std::string_view& text, std::string_view separator) {
  const std::size_t end = std::min(text.find(separator), text.size());
  const std::string_view taken = text.substr(0, end);
  text.remove_prefix(std::min(end + separator.size(), text.size()));
  return taken;
}

std::string_view take_line(std::string_view& text) {
  std::string_view line = take_until(text, "\n");
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

bool has_request_end(std::string_view text) {
  return text.find(kRequestEnd) != text.npos || text.find(kBareRequestEnd) != text.npos;
}

bool is_called(std::string_view name, std::string_view wanted) {
  return absl::EqualsIgnoreCase(to_absl(name), to_absl(wanted));
}

std::string_view without_blanks(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

// RFC 9112, 3.2.2: a client may name us in front of the path, as it does to a proxy.
std::string_view path_of(std::string_view target) {
  constexpr std::string_view kScheme = "http://";
  if (target.starts_with(kScheme)) {
    const std::size_t path = target.find('/', kScheme.size());
    target = path == std::string_view::npos ? "/" : target.substr(path);
  }
  return target.substr(0, target.find('?'));
}

}  // namespace

// RFC 9112, 3: METHOD SP TARGET SP VERSION, and then a line for each field.
std::optional<HttpRequest> parse_http_request(std::string_view text) {
  std::string_view first = take_line(text);
  HttpRequest request{.method = take_until(first, " "), .path = path_of(take_until(first, " "))};
  const bool is_good = !request.method.empty() && !request.path.empty() &&
                       (first == "HTTP/1.1" || first == "HTTP/1.0");
  if (!is_good) return std::nullopt;
  request.fields = text;
  while (!text.empty()) {
    std::string_view line = take_line(text);
    if (line.empty()) break;
    const std::string_view name = take_until(line, ":");
    const std::string_view value = without_blanks(line);
    if (is_called(name, "Host")) request.host = value.substr(0, value.find(':'));
    const bool is_length = is_called(name, "Content-Length");
    if (is_length && !std::ranges::all_of(value, [](char c) { return c >= '0' && c <= '9'; })) {
      return std::nullopt;
    }
  }
  request.fields.remove_suffix(text.size());
  request.body = text;
  return request;
}

std::optional<std::string_view> HttpRequest::field(std::string_view name) const {
  for (std::string_view rest = fields; !rest.empty();) {
    std::string_view line = take_line(rest);
    if (is_called(take_until(line, ":"), name)) return without_blanks(line);
  }
  return std::nullopt;
}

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

asio::awaitable<std::optional<std::string>> read_http_body(RpcStream& stream,
                                                           const HttpRequest& request,
                                                           std::size_t bytes) {
  std::string body(request.body.substr(0, bytes));
  std::size_t size = body.size();
  body.resize(bytes);
  // RFC 9110, 10.1.1: such a client waits for this before it sends the body.
  if (size < bytes && is_called(request.field("Expect").value_or(""), "100-continue")) {
    const std::string go_on = "HTTP/1.1 100 Continue\r\n\r\n";
    co_await write_http_bytes(stream, go_on);
  }
  for (asio::error_code error; size < bytes;) {
    if (error) co_return std::nullopt;
    const std::size_t got = co_await stream.read_some(asio::buffer(body) + size, error);
    size += got;
  }
  co_return body;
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
