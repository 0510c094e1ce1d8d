// Runs two real-time threads on one CPU. There, a yield never lets the less urgent one run.
#pragma once

#include <pthread.h>
#include <sched.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <future>
#include <optional>
#include <thread>

namespace ringroad {

using Preempt = std::function<void()>;

// Runs low(preempt). Its call of preempt() starts high() at a higher priority. Returns whether
// high() ended, or nothing if this user may not run real-time threads.
inline std::optional<bool> ends_after_preempting(const std::function<void(const Preempt&)>& low,
                                                 const std::function<void()>& high) {
  const auto set_priority = [](pthread_t thread, int priority) {
    const sched_param parameters{priority};
    return pthread_setschedparam(thread, priority == 0 ? SCHED_OTHER : SCHED_FIFO, &parameters) ==
           0;
  };
  const auto supervise = [&]() -> std::optional<bool> {
    cpu_set_t cpus{};
    CPU_SET(static_cast<std::size_t>(sched_getcpu()), &cpus);
    if (sched_setaffinity(0, sizeof cpus, &cpus) != 0 || !set_priority(pthread_self(), 3)) {
      return std::nullopt;
    }
    std::promise<void> started, ended;
    std::jthread urgent{[&, start = started.get_future()] {
      set_priority(pthread_self(), 2);
      start.wait();
      high();
      ended.set_value();
    }};
    const std::future<void> end = ended.get_future();
    const std::jthread other{[&] {
      set_priority(pthread_self(), 1);
      low([&] { started.set_value(); });
    }};
    if (end.wait_for(std::chrono::seconds(10)) == std::future_status::ready) return true;
    set_priority(urgent.native_handle(), 0);  // so that both threads can be joined
    return false;
  };
  return std::async(std::launch::async, supervise).get();
}

}  // namespace ringroad
