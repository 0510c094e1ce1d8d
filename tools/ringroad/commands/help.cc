// ringroad help: the help of a group of commands, or of one command.
#include "tools/ringroad/terminal/help.h"

#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/run.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

absl::StatusOr<ExitCode> show_help(Session& session, const Given& given) {
  std::vector<std::string> words = given.all("TOPIC");
  const std::string text = words.size() == 1 ? group_help(session.tree, words.front()) : "";
  if (text.empty()) {
    words.emplace_back("--help");
    return run_words(session, words);
  }
  session.out.write(text);
  return ExitCode::kOk;
}

}  // namespace

std::vector<Command> help_commands() {
  return {{.path = "help",
           .summary = "Shows help for a group of commands, or for one command.",
           .arguments = {{"TOPIC", "a group, a command, or all", Source::kCommand, Count::kAny}},
           .examples = {{"ringroad help agents", "the commands for jobs and programs"},
                        {"ringroad help queue submit", "the same as queue submit --help"}},
           .run = show_help}};
}

}  // namespace ringroad::cli
