#include "dataplane/system/open_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace ringroad {
namespace {

constexpr int kPipeWaitMs = 1'000, kPipeRetryMs = 20;

mode_t file_type_of(const std::string& path) {
  struct stat facts{};
  return ::stat(path.c_str(), &facts) == 0 ? facts.st_mode : mode_t{S_IFREG};
}

std::string fault_of_type(mode_t type, Pipes pipes) {
  if (S_ISREG(type) || (pipes == Pipes::kAllowed && (S_ISFIFO(type) || S_ISCHR(type)))) return "";
  const std::string name = S_ISDIR(type)    ? "directory"
                           : S_ISFIFO(type) ? "pipe"
                           : S_ISSOCK(type) ? "socket"
                                            : "device";
  return "is a " + name + ", not a regular file";
}

// tee() tells a slow writer from none, and consumes nothing.
bool pipe_has_writer(int descriptor) {
  pollfd polled{descriptor, POLLIN, 0};
  int ends[2];
  if (::poll(&polled, 1, kPipeWaitMs) > 0 || ::pipe2(ends, O_CLOEXEC) != 0) return true;
  const FileDescriptor from{ends[0]}, to{ends[1]};
  return ::tee(descriptor, to.get(), 1, SPLICE_F_NONBLOCK) != 0;
}

OpenedFile not_opened(int error, std::string fault) {
  errno = error;
  return {.file = {}, .fault = std::move(fault)};
}

}  // namespace

std::string file_type_fault(const std::string& path, Pipes pipes) {
  return fault_of_type(file_type_of(path), pipes);
}

OpenedFile open_file(const std::string& path, int flags, Pipes pipes, mode_t mode) {
  const mode_t type = file_type_of(path);
  if (std::string fault = fault_of_type(type, pipes); !fault.empty()) {
    return not_opened(S_ISDIR(type) ? EISDIR : EINVAL, std::move(fault));
  }
  FileDescriptor file;
  for (int waited_ms = 0;; waited_ms += kPipeRetryMs) {
    file.reset(::open(path.c_str(), flags | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, mode));
    if (file.valid()) break;
    const int error = errno;
    if (error != ENXIO || !S_ISFIFO(type))
      return not_opened(error == ENXIO ? ENODEV : error, std::strerror(error));
    if (waited_ms >= kPipeWaitMs || (flags & O_NONBLOCK) != 0) {
      return not_opened(ENXIO, "is a pipe that no program reads");
    }
    ::poll(nullptr, 0, kPipeRetryMs);
  }
  if ((flags & O_NONBLOCK) == 0) {
    if (S_ISFIFO(type) && (flags & O_ACCMODE) == O_RDONLY && !pipe_has_writer(file.get())) {
      return not_opened(ENXIO, "is a pipe that no program writes to");
    }
    ::fcntl(file.get(), F_SETFL, flags);
  }
  return {.file = std::move(file), .fault = {}};
}

std::optional<std::string> read_to_end(int descriptor, std::size_t bytes_max) {
  constexpr std::size_t kPartBytes = 64 * 1024;
  std::string text;
  while (text.size() < bytes_max) {
    const std::size_t size = text.size();
    text.resize(std::min(bytes_max, size + kPartBytes));
    const ssize_t count = ::read(descriptor, text.data() + size, text.size() - size);
    if (count < 0 && errno != EINTR) return std::nullopt;
    text.resize(size + static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
    if (count == 0) break;
  }
  return text;
}

}  // namespace ringroad
