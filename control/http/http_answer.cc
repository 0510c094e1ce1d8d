#include "control/http/http_answer.h"

#include "absl/strings/str_format.h"

namespace ringroad::control {

namespace {

// RFC 9110, 15.
const char* status_words(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 202:
      return "Accepted";
    case 303:
      return "See Other";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 411:
      return "Length Required";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 431:
      return "Request Header Fields Too Large";
    default:
      return "Service Unavailable";
  }
}

std::string http_header(const HttpAnswer& answer, const std::string& length_line) {
  return absl::StrFormat(
      "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n%s%s"
      "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n",
      answer.status, status_words(answer.status), answer.type, length_line, answer.more);
}

}  // namespace

HttpAnswer answer_request(std::string_view method, std::string_view path,
                          std::initializer_list<HttpRoute> routes) {
  if (method != "GET" && method != "HEAD") {
    return {.status = 405, .more = "Allow: GET, HEAD\r\n", .body = "GET and HEAD only\n"};
  }
  for (const HttpRoute& route : routes) {
    if (route.path == path) return route.answer();
  }
  return {.status = 404, .body = "not found\n"};
}

std::string open_http_header(const HttpAnswer& answer) { return http_header(answer, ""); }

std::string http_text(const HttpAnswer& answer, bool with_body) {
  std::string text =
      http_header(answer, absl::StrFormat("Content-Length: %d\r\n", answer.body.size()));
  if (with_body) text += answer.body;
  return text;
}

}  // namespace ringroad::control
