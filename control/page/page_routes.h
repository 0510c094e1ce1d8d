// Answers /page, and /page.json with the result of PageAnswers::latest().
#pragma once

#include <string>
#include <utility>

#include "control/http/http_answer.h"
#include "control/page/page.h"
#include "dataplane/system/text.h"

namespace ringroad::control {

inline HttpAnswer page_answer() {
  return {.type = "text/html; charset=utf-8",
          .more = cat("Content-Security-Policy: ", kPagePolicy, "\r\n"),
          .body = std::string(kPageHtml)};
}

inline HttpAnswer redirect_to_page() {
  return {.status = 303, .more = "Location: page\r\n", .body = "the live page is /page\n"};
}

inline HttpAnswer page_json_answer(std::string json) {
  if (json.empty()) return {.status = 503, .body = "not known yet; ask again in a second\n"};
  return {.type = "application/json", .body = std::move(json)};
}

}  // namespace ringroad::control
