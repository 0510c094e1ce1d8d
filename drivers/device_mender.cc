#include "drivers/device_mender.h"

#include <rte_lcore.h>
#include <rte_thread.h>
#include <rte_version.h>

#include <chrono>

namespace ringroad {
namespace {

constexpr std::chrono::milliseconds kInterval{100};  // between attempts, and between looks

}  // namespace

int DeviceMender::start() {
  stop();
  is_wanted_ = is_stopping_ = false;
  is_done_.store(false, std::memory_order_relaxed);
#if RTE_VERSION < RTE_VERSION_NUM(23, 11, 0, 0)
  const int error = rte_ctrl_thread_create(&thread_, "rr-mender", nullptr, run_thread, this);
#else
  rte_thread_t thread{};
  const auto run = [](void* self) {
    run_thread(self);
    return std::uint32_t{0};
  };
  const int error = rte_thread_create_control(&thread, "rr-mender", run, this);
  thread_ = thread.opaque_id;
#endif
  has_thread_ = error == 0;
  return error < 0 ? -error : error;
}

void DeviceMender::stop() {
  if (!has_thread_) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  pthread_join(thread_, nullptr);
  has_thread_ = false;
}

void DeviceMender::begin() {
  {
    const std::lock_guard lock(mutex_);
    is_wanted_ = true;
  }
  changed_.notify_one();
}

void* DeviceMender::run_thread(void* self) {
  static_cast<DeviceMender*>(self)->run();
  return nullptr;
}

void DeviceMender::run() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    const bool is_mending = is_wanted_;
    lock.unlock();
    const bool is_mended = is_mending && attempt_();
    if (!is_mending) look_();
    lock.lock();
    if (is_mended) {
      is_wanted_ = false;
      is_done_.store(true, std::memory_order_release);
    }
    const bool has_failed = is_mending && !is_mended;
    changed_.wait_for(lock, kInterval, [&] { return is_stopping_ || (is_wanted_ && !has_failed); });
  }
}

}  // namespace ringroad
