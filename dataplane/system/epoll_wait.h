// epoll_pwait2, looked up at run time. glibc has a wrapper only from 2.35 on, and the tarball's
// programs must run on 2.34.
#pragma once

#include <dlfcn.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>
#include <ctime>
#include <span>

namespace ringroad {

// Returns the number of ready events, or -1 with errno set: ENOSYS before Linux 5.11. A null
// `timeout` waits without limit. It is a cancellation point where glibc has the wrapper, so that
// pthread_cancel() ends a program's thread that waits for a message.
inline int wait_for_events(int epoll, std::span<epoll_event> events, const timespec* timeout) {
  using Wrapper = int (*)(int, epoll_event*, int, const timespec*, const sigset_t*);
  static const auto wrapper = reinterpret_cast<Wrapper>(::dlsym(RTLD_DEFAULT, "epoll_pwait2"));
  const int count = static_cast<int>(events.size());
  if (wrapper != nullptr) return wrapper(epoll, events.data(), count, timeout, nullptr);
  return static_cast<int>(
      ::syscall(SYS_epoll_pwait2, epoll, events.data(), count, timeout, nullptr, std::size_t{0}));
}

}  // namespace ringroad
