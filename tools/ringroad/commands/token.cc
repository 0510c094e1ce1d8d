// token list, token withdraw: the tokens of invite and cert invite that no machine has used yet.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::string draw_tokens(const json& answer, const Look& look) {
  const json& tokens = list_of(answer, "tokens");
  if (tokens.empty()) return "no token is unused\n";
  const auto admits = [](const json& token) {
    const std::uint64_t node = count_of(token, "node_id");
    return node == 0 ? std::string("a new member") : cat("a certificate of node ", node);
  };
  const auto left = [](const json& token) { return age_text(number_of(token, "left_seconds")); };
  return table_of(tokens, {{{"ID"}, field("id")},
                           {{"INVITER", true}, field("inviter_id", id_text)},
                           {{"FOR"}, admits},
                           {{"ENDS IN", true}, left}})
      .text(look);
}

absl::StatusOr<ExitCode> withdraw(Session& session, const Given& given) {
  const auto answer = session.ask(
      "token.withdraw", {{"id", given.text("ID")}, {"timeout_seconds", session.timeout()}},
      session.timeout() + Session::kTimeoutSeconds);
  if (!answer.ok()) return answer.status();
  return session.print(*answer, cat("token ", text_of(*answer, "id"), " is withdrawn\n"));
}

}  // namespace

std::vector<Command> token_commands() {
  return {{.path = "token list",
           .summary = "Lists the cluster's unused tokens, without their secrets.",
           .examples = {{"ringroad token list", "on any member"}},
           .run = showing({.fetch = asking("token.list"), .draw = draw_tokens}),
           .is_view = true},
          {.path = "token withdraw",
           .summary = "Makes an unused token invalid.",
           .details = "On the inviting node it needs no quorum.",
           .arguments = {{"ID", "from token list"}},
           .examples = {{"ringroad token withdraw 0f3a77c1", "nobody can join with it any more"}},
           .run = withdraw}};
}

}  // namespace ringroad::cli
