#include "tools/ringroad/terminal/view.h"

#include <unistd.h>

#include <optional>

#include "dataplane/system/text.h"
#include "tools/ringroad/terminal/screen.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

void print(Session& session, const View& view, const json& answer) {
  if (session.is_json()) return session.print_json(answer);
  session.out.write(view.draw(answer, session.look()));
}

absl::StatusOr<ExitCode> watch(Session& session, const View& view, json answer) {
  const double period = *session.settings.watch_seconds;
  // Into a pipe goes what programs read.
  if (!session.out.is_terminal()) session.settings.format = Format::kJson;
  const bool is_drawn = session.out.is_screen() && !session.is_json();
  std::optional<Screen> screen;
  session.is_drawing = is_drawn;
  if (is_drawn) screen.emplace(session.out, STDIN_FILENO, Screen::Keys::kLeftAlone);
  // The last answer's problem: in the frame on a terminal, otherwise printed once until it changes.
  std::string trouble;
  ExitCode code = ExitCode::kOk;
  for (Deadline next = deadline_in(period);;) {
    if (view.judge) code = view.judge(answer);
    if (screen) {
      const Look look = session.look();
      const std::string fault =
          trouble.empty() ? "" : wrapped("! " + trouble, look.columns, "  ") + "\n";
      screen->draw(fault + view.draw(answer, look));
    } else if (trouble.empty()) {
      print(session, view, answer);
    }
    const auto wake = session.interrupts.wait(-1, 0, next, Interrupts::Resizing::kWakes);
    if (wake == Interrupts::Wake::kStopped || session.out.is_closed()) break;
    if (session.interrupts.take_resized()) continue;
    next = deadline_in(period);
    auto fresh = view.fetch(session);
    if (absl::IsCancelled(fresh.status())) break;
    const std::string fault{message_of(fresh.status())};
    if (fresh.ok()) answer = *std::move(fresh);
    if (!screen && !fault.empty() && fault != trouble) session.tell(fault);
    trouble = fault;
  }
  screen.reset();
  session.is_drawing = false;
  // The last output stays on the screen.
  if (is_drawn) print(session, view, answer);
  session.interrupts.clear();
  return code;
}

}  // namespace

std::function<absl::StatusOr<json>(Session&)> asking(const char* method, json params) {
  return [method, params = std::move(params)](Session& session) {
    return session.ask(method, params);
  };
}

absl::StatusOr<ExitCode> show(Session& session, const View& view) {
  auto answer = view.fetch(session);
  if (!answer.ok()) return answer.status();
  if (session.settings.watch_seconds) return watch(session, view, *std::move(answer));
  print(session, view, *answer);
  return view.judge ? view.judge(*answer) : ExitCode::kOk;
}

Run showing(View view) {
  return [view = std::move(view)](Session& session, const Given&) { return show(session, view); };
}

}  // namespace ringroad::cli
