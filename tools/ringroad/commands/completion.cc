// completion bash, and what works behind it: complete (asked by that script) and man (writes the
// man pages, for packages).
#include <filesystem>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/terminal/complete.h"
#include "tools/ringroad/terminal/manual.h"

namespace ringroad::cli {
namespace {

absl::StatusOr<ExitCode> print_script(Session& session, const Given&) {
  session.out.write(bash_script());
  return ExitCode::kOk;
}

absl::StatusOr<ExitCode> complete_words(Session& session, const Given& given) {
  const auto candidates = complete(session.tree, given.all("WORD"), live_from(session));
  std::string lines = candidates.wants_files ? ":files\n" : "";
  for (const std::string& word : candidates.words) lines += word + "\n";
  session.out.write(lines);
  return ExitCode::kOk;
}

absl::StatusOr<ExitCode> write_manual(Session& session, const Given& given) {
  const std::filesystem::path folder = given.text("DIRECTORY");
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error) {
    return absl::InternalError(cat(printable(folder.string()), ": ", error.message()));
  }
  std::vector<NewFile> files;
  for (const ManualPage& page : manual_pages(session.tree)) {
    files.push_back({(folder / page.file_name).string(), page.text, 0644});
  }
  if (auto status = replace_files(files); !status.ok()) return status;
  return ExitCode::kOk;
}

}  // namespace

std::vector<Command> completion_commands() {
  return {
      {.path = "completion bash",
       .summary = "Prints a bash completion script.",
       .examples = {{"source <(ringroad completion bash)", "in this shell"},
                    {"ringroad completion bash > /etc/bash_completion.d/ringroad",
                     "for all users, in new shells"}},
       .run = print_script},
      {.path = "complete",
       .summary = "Prints the completions of the last word.",
       .arguments = {{"WORD", "the words typed so far; the last may be empty", Source::kNothing,
                      Count::kAny}},
       .examples = {{"ringroad complete -- link s", "prints show"}},
       .run = complete_words,
       .is_hidden = true},
      {.path = "man",
       .summary = "Writes the man pages into a directory.",
       .arguments = {{"DIRECTORY", "created if it does not exist", Source::kFile}},
       .examples = {{"ringroad man /usr/local/share/man/man1", "for man ringroad"}},
       .run = write_manual,
       .is_hidden = true},
  };
}

}  // namespace ringroad::cli
