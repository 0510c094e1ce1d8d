// Work on a device that takes long, on a control thread of EAL's and not on an lcore: a reset, or
// the wait for a card that was removed. Tried again and again until it succeeds. In between the
// thread looks at the device, ten times a second.
#pragma once

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <utility>

namespace ringroad {

class DeviceMender {
 public:
  // `attempt` returns whether the device works again. It runs on the thread, and only between
  // begin() and the poll_done() that returns true. `look` runs there at other times.
  DeviceMender(std::function<bool()> attempt, std::function<void()> look)
      : attempt_(std::move(attempt)), look_(std::move(look)) {}
  ~DeviceMender() { stop(); }
  DeviceMender(const DeviceMender&) = delete;
  DeviceMender& operator=(const DeviceMender&) = delete;

  int start();  // makes the thread; returns 0 or an errno
  void stop();  // waits for an attempt that runs

  bool is_this_thread() const { return has_thread_ && pthread_equal(thread_, pthread_self()) != 0; }

  void begin();
  // Whether an attempt has succeeded; true once for each begin().
  bool poll_done() { return is_done_.exchange(false, std::memory_order_acquire); }

 private:
  static void* run_thread(void* self);
  void run();

  const std::function<bool()> attempt_;
  const std::function<void()> look_;
  pthread_t thread_{};
  bool has_thread_ = false;
  std::mutex mutex_;  // of the two below; never held during an attempt
  std::condition_variable changed_;
  bool is_wanted_ = false, is_stopping_ = false;
  std::atomic<bool> is_done_{false};
};

}  // namespace ringroad
