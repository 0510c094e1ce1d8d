#include "dataplane/client/lease_keeper.h"

#include <algorithm>
#include <chrono>

#include "dataplane/client/registry.h"
#include "dataplane/client/signals_blocked.h"
#include "dataplane/system/clock.h"

namespace ringroad::client {
namespace {

// So a node may be away for three quarters of a lease's time.
constexpr std::int64_t kRenewalsInTime = 4;
// A renewal may be lost with a leader. So it is waited for until the next one is due, within these.
constexpr Nanos kRenewalPatienceLeast = milliseconds(100), kRenewalPatienceMost = seconds(1);
constexpr Nanos kRenewalPause = milliseconds(20);  // after one that failed

dist_registry_error_t renew_lease(dist_registry_t& registry, std::uint64_t lease,
                                  Nanos interval) noexcept {
  const Nanos patience = std::clamp(interval, kRenewalPatienceLeast, kRenewalPatienceMost);
  try {
    const machine::Request request{.kind = machine::Kind::kKeepLease,
                                   .lease = machine::LeaseId{lease}};
    return registry.ask({request}, static_cast<std::uint32_t>(patience.count / 1'000'000)).error;
  } catch (const std::exception&) {
    return DIST_REGISTRY_NO_MEMORY;
  }
}

}  // namespace

LeaseKeeper::LeaseKeeper(std::unique_ptr<dist_registry_t> registry)
    : registry_(std::move(registry)) {
  registry_->end_when(is_ending_);
  const SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
}

LeaseKeeper::~LeaseKeeper() {
  {
    const std::scoped_lock lock{mutex_};
    is_ending_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void LeaseKeeper::keep(std::uint64_t lease, Nanos time_to_live) {
  const Nanos interval = time_to_live / kRenewalsInTime;
  const std::scoped_lock lock{mutex_};
  leases_[lease] = {.interval = interval, .due = monotonic_now() + interval};
  changed_.notify_one();
}

void LeaseKeeper::forget(std::uint64_t lease) {
  const std::scoped_lock lock{mutex_};
  leases_.erase(lease);
}

void LeaseKeeper::run() {
  std::unique_lock lock{mutex_};
  while (!is_ending_) {
    const Nanos now = monotonic_now();
    const auto next =
        std::ranges::min_element(leases_, {}, [](const auto& one) { return one.second.due; });
    if (next == leases_.end()) {
      changed_.wait(lock);
    } else if (now < next->second.due) {
      changed_.wait_for(lock, std::chrono::nanoseconds((next->second.due - now).count));
    } else {
      const std::uint64_t lease = next->first;
      const Nanos interval = next->second.interval;
      lock.unlock();
      const dist_registry_error_t error = renew_lease(*registry_, lease, interval);
      lock.lock();
      if (error == DIST_REGISTRY_LEASE_UNKNOWN) leases_.erase(lease);
      const auto kept = leases_.find(lease);
      if (kept == leases_.end()) continue;
      kept->second.due =
          error == DIST_REGISTRY_OK ? now + interval : monotonic_now() + kRenewalPause;
    }
  }
}

}  // namespace ringroad::client
