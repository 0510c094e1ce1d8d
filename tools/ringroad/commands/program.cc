// init, join, invite, leave, deploy, gen and log: commands that run Ringroad's other programs.
#include <unistd.h>

#include <filesystem>

#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/terminal/other_program.h"

namespace ringroad::cli {
namespace {

constexpr char kDeploy[] = "ringroad-deploy";

// PATH is not searched, since it may lead to the program of another release.
absl::StatusOr<std::string> find_program(const std::string& name) {
  const auto own = std::filesystem::read_symlink("/proc/self/exe").parent_path();
  const auto build = own.parent_path().parent_path();  // of BUILD/tools/ringroad
  const bool is_build = access((build / "build.ninja").c_str(), F_OK) == 0;
  const std::string path = (is_build ? build / "bin" : own) / name;
  if (access(path.c_str(), X_OK) == 0) return path;
  return absl::FailedPreconditionError(
      cat(path, " is missing; fix: ",
          is_build ? cat("ninja -C ", shell_word(build.string())) : "install Ringroad again"));
}

absl::StatusOr<ExitCode> run(Session& session, std::vector<std::string> command,
                             const std::vector<std::string>& arguments) {
  const auto path = find_program(command.front());
  if (!path.ok()) return path.status();
  command.front() = *path;
  command.insert(command.end(), arguments.begin(), arguments.end());
  if (!session.is_shell) return replace_process(std::move(command));
  const auto code = run_and_wait(std::move(command));
  if (!code.ok()) return code.status();
  return static_cast<ExitCode>(*code);
}

Command runs(std::string path, std::vector<std::string> program, std::string summary,
             Example example) {
  Command command{.path = std::move(path), .summary = std::move(summary)};
  command.details =
      cat("Runs ", join(program, " "), ". ringroad ", command.path, " --help lists its arguments.");
  command.arguments = {{"ARGUMENT", "passed on unchanged", Source::kFile, Count::kAny}};
  command.examples = {std::move(example)};
  command.run = [program](Session& session, const Given& given) {
    return run(session, program, given.all("ARGUMENT"));
  };
  command.program = std::move(program);
  return command;
}

}  // namespace

std::vector<Command> program_commands() {
  return {
      runs("init", {kDeploy, "init"}, "Starts a new cluster with this machine's node.",
           {"ringroad init", "prints the command for the next machine"}),
      runs("join", {kDeploy, "join"}, "Adds this machine to a cluster, with a token.",
           {"ringroad join", "asks for the token that init or invite has printed"}),
      runs("invite", {kDeploy, "invite"}, "Prints a token for one more machine.",
           {"ringroad invite", "on a voter; the token is valid for one hour"}),
      runs("leave", {kDeploy, "leave"}, "Takes this machine's node out of its cluster.",
           {"ringroad leave", "also revokes its certificates, and removes its files"}),
      runs("deploy", {kDeploy},
           "Starts several nodes, here or over ssh; also shows, stops and restarts nodes.",
           {"ringroad deploy --cluster-size 3", "three nodes on this machine"}),
      runs("gen", {"ringroad-gen"}, "Sends, verifies and measures messages.",
           {"ringroad gen run --node 1 --to 2", "measures the link from node 1 to node 2"}),
      runs("log", {"ringroad-log"}, "Creates, inspects, verifies and restores a node's log.",
           {"ringroad log verify DIRECTORY", "checks the log of a stopped node"}),
  };
}

}  // namespace ringroad::cli
