// Answers over HTTP/1.1, one a connection: of HttpServer, and of the live page over TLS.
#pragma once

#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>

namespace ringroad::control {

struct HttpAnswer {
  int status = 200;
  const char* type = "text/plain; charset=utf-8";
  std::string more = "";  // whole header lines
  std::string body;
};

// A path, and the function that answers it.
struct HttpRoute {
  std::string_view path;
  std::function<HttpAnswer()> answer;
};

// 404 for a path without a route, 405 for methods other than GET and HEAD.
HttpAnswer answer_request(std::string_view method, std::string_view path,
                          std::initializer_list<HttpRoute> routes);

// All its bytes.
std::string http_text(const HttpAnswer& answer, bool with_body);

// The header of an answer whose body ends with the connection.
std::string open_http_header(const HttpAnswer& answer);

}  // namespace ringroad::control
