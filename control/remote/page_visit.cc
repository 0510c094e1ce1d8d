#include "control/remote/page_visit.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/http/http_visit.h"
#include "control/page/page_routes.h"

namespace ringroad::control {
namespace {

HttpAnswer answer_to(std::string_view text, std::string refusal,
                     const std::function<std::string()>& page_json) {
  if (text.empty()) {
    return {.status = 431,
            .body = absl::StrCat("the request has more than ", kHttpRequestBytesMax,
                                 " bytes; fix: delete this address's cookies\n")};
  }
  const auto request = parse_http_request(text);
  if (!request) return {.status = 400, .body = "this is no HTTP request\n"};
  if (!refusal.empty()) return {.status = 403, .body = std::move(refusal) + "\n"};
  HttpAnswer answer = answer_request(
      request->method, request->path,
      {{"/", redirect_to_page}, {"/page", page_answer}, {"/page.json", [&] {
                                                           return page_json_answer(page_json());
                                                         }}});
  if (answer.status == 404) answer.body = "not found; the live page is /page\n";
  return answer;
}

}  // namespace

asio::awaitable<void> answer_browser(RpcStream& stream, std::string refusal,
                                     const std::function<std::string()>& page_json) {
  const auto request = co_await read_http_request(stream);
  if (!request) co_return;
  const HttpAnswer answer = answer_to(*request, std::move(refusal), page_json);
  co_await write_http_answer(stream, answer, !request->starts_with("HEAD "));
}

}  // namespace ringroad::control
