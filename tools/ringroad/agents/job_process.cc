#include "tools/ringroad/agents/job_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>

#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/program.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

using StandardFiles = std::array<FileDescriptor, 3>;

constexpr std::chrono::seconds kKillAfter{10};  // from SIGTERM on

// The command's standard output or errors.
struct Capture {
  FileDescriptor pipe;
  std::string text;

  // Returns the end for the command.
  FileDescriptor open() {
    int ends[] = {-1, -1};
    if (::pipe2(ends, O_CLOEXEC) == 0) ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
    pipe = FileDescriptor{ends[0]};
    return FileDescriptor{ends[1]};
  }
  // False: it has too much.
  bool drain(std::size_t bytes_max) {
    for (std::array<char, 65'536> some{}; pipe.valid() && text.size() <= bytes_max;) {
      const ssize_t count = ::read(pipe.get(), some.data(), some.size());
      if (count == 0) pipe.reset();
      if (count <= 0) break;
      text.append(some.data(), count);
    }
    return text.size() <= bytes_max;
  }
};

pid_t start_handler(const std::string& command, const Message& job, const StandardFiles& files) {
  const std::array own = {cat("RINGROAD_JOB_ID=", job.id()),
                          cat("RINGROAD_JOB_ATTEMPT=", job.attempt()),
                          cat("RINGROAD_JOB_LAST_ERROR=", job.last_error())};
  std::vector<const char*> variables;
  for (char** at = environ; *at != nullptr; ++at) {
    if (!std::string_view(*at).starts_with("RINGROAD_JOB_")) variables.push_back(*at);
  }
  for (const std::string& one : own) variables.push_back(one.c_str());
  variables.push_back(nullptr);
  const pid_t child = ::fork();
  if (child != 0) return child;
  sigset_t none;
  sigemptyset(&none);
  ::setpgid(0, 0);
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  for (const int number : kWriteSignals) (void)std::signal(number, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (int i = 0; i < 3; ++i) ::dup2(files[i].get(), i);
  ::execle("/bin/sh", "sh", "-c", command.c_str(), nullptr, variables.data());
  ::_exit(127);
}

// The shell's children may outlive it.
void end_group(pid_t group, std::chrono::steady_clock::time_point kill_at) {
  while (::kill(-group, 0) == 0) {
    if (std::chrono::steady_clock::now() >= kill_at) return (void)::kill(-group, SIGKILL);
    std::this_thread::sleep_for(Duration{20});
  }
}

}  // namespace

absl::StatusOr<HandlerExit> run_handler(const std::string& command, const Message& job,
                                        std::size_t bytes_max,
                                        const std::function<bool()>& must_stop) {
  const auto failure = [] {
    return absl::InternalError(cat("the command cannot be run: ", std::strerror(errno)));
  };
  Capture output, errors;
  StandardFiles files = {FileDescriptor{::memfd_create("ringroad-job", MFD_CLOEXEC)}, output.open(),
                         errors.open()};
  if (!std::ranges::all_of(files, &FileDescriptor::valid)) return failure();
  if (::pwrite(files[0].get(), job.data(), job.size(), 0) != std::ssize(job.text()))
    return failure();
  const pid_t child = start_handler(command, job, files);
  if (child < 0) return failure();
  ::setpgid(child, child);
  files = {};
  std::optional<std::chrono::steady_clock::time_point> kill_at;
  int status = 0;
  bool fits = true;
  for (pid_t ended = 0; ended != child;) {
    pollfd pipes[] = {{output.pipe.get(), POLLIN, 0}, {errors.pipe.get(), POLLIN, 0}};
    ::poll(pipes, 2, output.pipe.valid() || errors.pipe.valid() ? 20 : 1);
    ended = ::waitpid(child, &status, WNOHANG);
    if (ended < 0) return failure();
    fits = output.drain(bytes_max) && errors.drain(bytes_max);
    const auto now = std::chrono::steady_clock::now();
    if (!fits || (kill_at && now >= *kill_at)) {
      ::kill(-child, SIGKILL);
    } else if (!kill_at && ended != child && must_stop()) {
      ::kill(-child, SIGTERM);
      kill_at = now + kKillAfter;
    }
  }
  if (kill_at) end_group(child, *kill_at);
  if (!fits)
    return HandlerExit{1, "",
                       cat("the command wrote more than ", with_commas(bytes_max), " bytes\n")};
  return HandlerExit{WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
                     std::move(output.text), std::move(errors.text), kill_at.has_value()};
}

}  // namespace ringroad::cli
