#include "control/base/disk_thread.h"

#include <chrono>
#include <utility>

#include "dataplane/client/signals_blocked.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {

DiskThread::DiskThread(Nanos patience) : patience_(patience) {
  const client::SignalsBlocked blocked;
  thread_ = std::thread([this] { serve(); });
}

DiskThread::~DiskThread() {
  {
    const std::scoped_lock lock{mutex_};
    is_ending_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

bool DiskThread::run(std::function<void()> task) {
  std::unique_lock lock{mutex_};
  if (tasks_.size() >= kQueuedMax) return false;
  tasks_.push_back(std::move(task));
  if (tasks_.size() > 1) return true;
  begun_ = monotonic_now();
  changed_.notify_all();
  changed_.wait_for(lock, std::chrono::nanoseconds(patience_.count),
                    [this] { return tasks_.empty(); });
  return true;
}

std::optional<Nanos> DiskThread::stalled_since() const {
  const std::scoped_lock lock{mutex_};
  return tasks_.empty() ? std::nullopt : std::optional(begun_);
}

void DiskThread::serve() {
  std::unique_lock lock{mutex_};
  while (true) {
    changed_.wait(lock, [this] { return is_ending_ || !tasks_.empty(); });
    if (tasks_.empty()) return;
    const std::function<void()> task = std::exchange(tasks_.front(), nullptr);
    lock.unlock();
    task();
    lock.lock();
    tasks_.pop_front();
    begun_ = monotonic_now();
    changed_.notify_all();
  }
}

}  // namespace ringroad::control
