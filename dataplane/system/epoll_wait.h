// epoll_pwait2 as a system call. glibc has a wrapper only from 2.35 on, and the tarball's programs
// must run on 2.34.
#pragma once

#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>
#include <span>

namespace ringroad {

// Returns the number of ready events, or -1 with errno set: ENOSYS before Linux 5.11. A null
// `timeout` waits without limit. Unlike glibc's wrapper, this is no cancellation point.
inline int wait_for_events(int epoll, std::span<epoll_event> events, const timespec* timeout) {
  return static_cast<int>(::syscall(SYS_epoll_pwait2, epoll, events.data(), events.size(), timeout,
                                    nullptr, std::size_t{0}));
}

}  // namespace ringroad
