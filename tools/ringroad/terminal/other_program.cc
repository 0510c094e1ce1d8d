#include "tools/ringroad/terminal/other_program.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "dataplane/system/program.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

constexpr int kSignalledExitCode = 128;  // plus the signal, as a shell reports it

std::vector<char*> argv_of(std::vector<std::string>& command) {
  std::vector<char*> argv;
  argv.reserve(command.size() + 1);
  for (std::string& word : command) argv.push_back(word.data());
  argv.push_back(nullptr);
  return argv;
}

absl::Status did_not_start(const std::string& program, int error) {
  return absl::FailedPreconditionError(cat(program, ": ", std::strerror(error)));
}

}  // namespace

absl::StatusOr<int> run_and_wait(std::vector<std::string> command) {
  const std::vector<char*> argv = argv_of(command);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  for (const int number : kWriteSignals) sigaddset(&signals, number);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t child = 0;
  const int error = posix_spawnp(&child, argv[0], nullptr, &attributes, argv.data(), environ);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) return did_not_start(command[0], error);
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : kSignalledExitCode + WTERMSIG(status);
}

absl::Status replace_process(std::vector<std::string> command) {
  const std::vector<char*> argv = argv_of(command);
  sigset_t none, blocked;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, &blocked);
  for (const int number : kWriteSignals) (void)std::signal(number, SIG_DFL);
  execvp(argv[0], argv.data());
  const int error = errno;
  for (const int number : kWriteSignals) (void)std::signal(number, SIG_IGN);
  sigprocmask(SIG_SETMASK, &blocked, nullptr);
  return did_not_start(command[0], error);
}

}  // namespace ringroad::cli
