// Runs file operations in a thread, so that a frozen disk does not stop the event loop.
//
// The caller waits for each task as for a plain call, but only up to the patience. While a task is
// overdue, later ones are queued without a wait. Tasks run in order. One thread calls the methods.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "dataplane/base/ids.h"

namespace ringroad::control {

class DiskThread {
 public:
  static constexpr std::size_t kQueuedMax = 4'096;

  explicit DiskThread(Nanos patience = milliseconds(500));
  // Waits for all queued tasks.
  ~DiskThread();

  // False: the queue is full, and the task is dropped.
  [[nodiscard]] bool run(std::function<void()> task);
  // When the overdue task began, by the monotonic clock. Nothing if the queue is empty.
  std::optional<Nanos> stalled_since() const;

 private:
  void serve();

  const Nanos patience_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> tasks_;  // the first one is running
  Nanos begun_;                              // of the first task
  bool is_ending_ = false;
  std::thread thread_;
};

}  // namespace ringroad::control
