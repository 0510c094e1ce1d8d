#include "tools/ringroad/run.h"

#include <unistd.h>
#include <csignal>

#include "tools/ringroad/session.h"

#include <filesystem>

#include "dataplane/system/text.h"
#include "dataplane/system/typed_words.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/parse.h"
#include "tools/ringroad/terminal/help.h"

namespace ringroad::cli {
namespace {

absl::StatusOr<ExitCode> run_parsed(Session& session, const Parsed& parsed) try {
  auto settings = read_settings(parsed.globals);
  if (!settings.ok()) return settings.status();
  session.settings = *std::move(settings);
  if (parsed.wants_help) {
    session.out.write(help_text(session.tree, parsed.path));
    return ExitCode::kOk;
  }
  if (parsed.command == nullptr) {
    session.talk.write(help_text(session.tree, ""));
    return ExitCode::kUsage;
  }
  return parsed.command->run(session, parsed.given);
} catch (const WrongValue& wrong) {
  return absl::InvalidArgumentError(wrong.text);
} catch (const std::filesystem::filesystem_error& error) {  // as for a name that is too long
  return absl::InternalError(cat(error.path1().string(), ": ", error.code().message()));
}

}  // namespace

ExitCode run_words(Session& session, const std::vector<std::string>& words) {
  const auto parsed = parse(session.tree, words);
  const auto code =
      parsed.ok() ? run_parsed(session, *parsed) : absl::StatusOr<ExitCode>{parsed.status()};
  if (!code.ok()) {
    const std::string text = printable_lines(message_of(code.status()));
    session.tell(session.with_node(with_short_words(text, words)));
    return exit_code_of(code.status());
  }
  if (!session.out.status().ok()) {
    session.tell(message_of(session.out.status()));
    return ExitCode::kFailed;
  }
  return *code;
}

int run_program(int argc, char** argv) {
  int stopped_by = 0;
  ExitCode code = ExitCode::kOk;
  {
    Interrupts interrupts;
    Output out{STDOUT_FILENO, interrupts};
    Output talk{STDERR_FILENO, interrupts};
    const Tree tree = ringroad_tree();
    Session session{tree, out, talk, interrupts};
    if (argc == 1 && isatty(STDIN_FILENO) == 1 && out.is_terminal()) {
      code = run_shell(session);
    } else {
      code = run_words(session, {argv + 1, argv + argc});
      stopped_by = interrupts.stop_signal();
    }
  }
  // A command that a signal cut short ends by it, as its caller expects.
  if (stopped_by != 0) raise(stopped_by);
  return static_cast<int>(code);
}

}  // namespace ringroad::cli
