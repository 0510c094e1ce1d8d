// The standard descriptors 0 to 2, which a process may have inherited closed.
#pragma once

#include <fcntl.h>
#include <unistd.h>

namespace ringroad {

// Fills the place of each closed one. Otherwise a descriptor of ours could get its number, and with
// it what the program prints. Reading or writing still fails with EBADF, since /dev/null is opened
// for the other direction. `flags` is O_CLOEXEC or 0. False: it cannot be opened.
inline bool hold_standard_streams(int flags) {
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
    if (::fcntl(stream, F_GETFD) >= 0) continue;
    // A new descriptor is the lowest that is free, unless another thread has just taken that.
    const int held = ::open("/dev/null", (stream == STDIN_FILENO ? O_WRONLY : O_RDONLY) | flags);
    if (held < 0) return false;
    if (held > STDERR_FILENO) ::close(held);
  }
  return true;
}

}  // namespace ringroad
