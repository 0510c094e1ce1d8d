#include "tools/ringroad/job_process.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>

#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

using StandardFiles = std::array<FileDescriptor, 3>;

constexpr std::chrono::seconds kKillAfter{10};  // from SIGTERM on

std::size_t bytes_written_to(const FileDescriptor& file) {
  struct stat status{};
  return ::fstat(file.get(), &status) == 0 ? static_cast<std::size_t>(status.st_size) : 0;
}

std::string text_written_to(const FileDescriptor& file, std::size_t bytes_max) {
  std::string text(std::min(bytes_written_to(file), bytes_max), '\0');
  text.resize(std::max<ssize_t>(::pread(file.get(), text.data(), text.size(), 0), 0));
  return text;
}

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
  (void)std::signal(SIGPIPE, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (int i = 0; i < 3; ++i) ::dup2(files[i].get(), i);
  ::execle("/bin/sh", "sh", "-c", command.c_str(), nullptr, variables.data());
  ::_exit(127);
}

}  // namespace

absl::StatusOr<HandlerExit> run_handler(const std::string& command, const Message& job,
                                        std::size_t bytes_max) {
  const auto failure = [] {
    return absl::InternalError(cat("the command cannot be run: ", std::strerror(errno)));
  };
  StandardFiles files;
  for (FileDescriptor& file : files) {
    file = FileDescriptor{::memfd_create("ringroad-job", MFD_CLOEXEC)};
    if (!file.valid()) return failure();
  }
  if (::pwrite(files[0].get(), job.data(), job.size(), 0) != std::ssize(job.text()))
    return failure();
  const pid_t child = start_handler(command, job, files);
  if (child < 0) return failure();
  ::setpgid(child, child);
  const auto is_too_long = [&] {
    return std::max(bytes_written_to(files[1]), bytes_written_to(files[2])) > bytes_max;
  };
  std::optional<std::chrono::steady_clock::time_point> kill_at;
  int status = 0;
  for (Duration pause{1};; pause = std::min(pause + Duration{1}, Duration{20})) {
    const pid_t ended = ::waitpid(child, &status, WNOHANG);
    if (ended < 0) return failure();
    if (ended == child) break;
    const auto now = std::chrono::steady_clock::now();
    if (is_too_long() || (kill_at && now >= *kill_at)) {
      ::kill(-child, SIGKILL);
    } else if (!kill_at && job.revoked()) {
      ::kill(-child, SIGTERM);
      kill_at = now + kKillAfter;
    }
    std::this_thread::sleep_for(pause);
  }
  if (is_too_long())
    return HandlerExit{1, "",
                       cat("the command wrote more than ", with_commas(bytes_max), " bytes\n")};
  return HandlerExit{WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
                     text_written_to(files[1], bytes_max), text_written_to(files[2], bytes_max)};
}

}  // namespace ringroad::cli
