// How the threads of requests wait: for messages of several sources, and for their cancellation.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>

#include "dataplane/client/ringroad.hpp"
#include "tools/mcp/showing.h"

namespace ringroad::mcp {

using Clock = std::chrono::steady_clock;

inline Duration time_until(Clock::time_point end) {
  return std::chrono::ceil<Duration>(end - Clock::now());
}

// Wakes all who wait. Each then looks whether there is something for it.
class Bell {
 public:
  void ring() {
    const std::lock_guard lock(mutex_);
    ++rings_;
    rung_.notify_all();
  }
  // It rings when the source has a message after it had none. The bell outlives the source.
  Source attach(Source source) {
    dist_agent_notify(source.handle(), [](void* bell) { static_cast<Bell*>(bell)->ring(); }, this);
    return source;
  }
  // Returns false when the time is over first. `is_met` runs without the lock, so it may ring.
  bool wait(Duration time, const std::function<bool()>& is_met) {
    const auto deadline = Clock::now() + time;
    std::unique_lock lock(mutex_);
    for (;;) {
      const std::uint64_t seen = rings_;
      lock.unlock();
      if (is_met()) return true;
      lock.lock();
      if (Clock::now() >= deadline) return false;
      rung_.wait_until(lock, deadline, [&] { return rings_ != seen; });
    }
  }

 private:
  std::mutex mutex_;
  std::condition_variable rung_;
  std::uint64_t rings_ = 0;
};

// The waits of one request.
class Wait {
 public:
  explicit Wait(Bell& bell, RequestNumber request = RequestNumber::kNone)
      : bell_(bell), request_(request) {}

  RequestNumber request() const { return request_; }

  // Returns whether `is_met` came true before the time was over, and before end().
  bool until(Duration time, const std::function<bool()>& is_met) {
    bool was_met = false;
    bell_.wait(time, [&] { return is_ended_ || (was_met = is_met()); });
    return was_met;
  }
  void pause(Duration time) {
    until(time, [] { return false; });
  }
  // From any thread. It also ends later waits.
  void end() {
    is_ended_ = true;
    bell_.ring();
  }
  bool is_ended() const { return is_ended_; }

 private:
  Bell& bell_;
  const RequestNumber request_;
  std::atomic<bool> is_ended_ = false;
};

}  // namespace ringroad::mcp
