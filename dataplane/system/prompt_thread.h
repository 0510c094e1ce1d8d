// Scheduler settings of a loop that others wait for.
//
// A loop runs briefly and often, and should run as soon as it is woken. Among the threads that have
// time left, Linux first runs the one whose slice ends soonest (EEVDF). With the default slice of a
// few milliseconds, a loop next to CPU-bound programs waits that long at every turn. With the
// shortest slice it waits for 0.1 ms, and gets no more of the CPU.
//
// A thread that yields gives up one slice. So threads that yield to each other need equal slices:
// the shorter one would have to yield many times before the other runs again.
//
// Kernels before 6.12 have one slice for all threads and ignore these requests.
#pragma once

#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>

namespace ringroad {

// The kernel's sched_attr. glibc 2.36 has none, and the kernel's header conflicts with it.
struct SchedulerAttributes {
  std::uint32_t size, policy;
  std::uint64_t flags;
  std::int32_t nice;
  std::uint32_t priority;
  std::uint64_t runtime, deadline, period;
};
static_assert(sizeof(SchedulerAttributes) == 48);

inline constexpr std::uint64_t kSliceNs = 100'000;  // the shortest that Linux takes

// These apply to the calling thread and those it starts from now on. They need no privilege.

// 0: the system's default.
inline void set_slice(std::uint64_t slice_ns) {
  SchedulerAttributes attributes{};
  if (syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0) return;
  if (attributes.policy != SCHED_OTHER) return;
  attributes.runtime = slice_ns;
  (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
}

// The default slack of 50 us would be most of a short deadline.
inline void use_exact_timers() { prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0); }

inline void become_prompt() {
  use_exact_timers();
  set_slice(kSliceNs);
}

}  // namespace ringroad
