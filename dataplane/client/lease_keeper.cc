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
// A renewal is waited for until the next one is due, within these. Leases do not wait for each
// other, since a renewal may take a second on a long path.
constexpr Nanos kRenewalPatienceLeast = milliseconds(100), kRenewalPatienceMost = seconds(2);
constexpr Nanos kRenewalPause = milliseconds(20);  // after one that failed
// While renewals are in flight, the thread looks for new leases so often.
constexpr Nanos kPollTime = milliseconds(10);

dist_registry_error_t start_renewal(dist_registry_t& registry, std::uint64_t lease,
                                    Nanos interval) noexcept {
  const Nanos patience = std::clamp(interval, kRenewalPatienceLeast, kRenewalPatienceMost);
  try {
    registry.start_renewal(machine::LeaseId{lease}, patience);
    return DIST_REGISTRY_OK;
  } catch (const std::exception&) {
    return DIST_REGISTRY_NO_MEMORY;
  }
}

std::vector<dist_registry::Renewal> poll_renewals(dist_registry_t& registry) noexcept {
  try {
    return registry.poll_renewals(kPollTime);
  } catch (const std::exception&) {
    return {};
  }
}

}  // namespace

LeaseKeeper::LeaseKeeper(std::unique_ptr<dist_registry_t> registry)
    : registry_(std::move(registry)) {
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
  for (std::size_t in_flight = 0; !is_ending_;) {
    const Nanos now = monotonic_now();
    const auto next =
        std::ranges::min_element(leases_, {}, [](const auto& one) { return one.second.due; });
    const Nanos due = next == leases_.end() ? kNever : next->second.due;
    if (now >= due) {
      const std::uint64_t lease = next->first;
      const Nanos interval = next->second.interval;
      next->second = {.interval = interval, .due = kNever, .asked_at = now};
      lock.unlock();
      const dist_registry_error_t error = start_renewal(*registry_, lease, interval);
      lock.lock();
      if (error == DIST_REGISTRY_OK) {
        ++in_flight;
        continue;
      }
      on_renewed(lease, error);
    }
    if (in_flight > 0) {
      lock.unlock();
      const auto ended = poll_renewals(*registry_);
      lock.lock();
      in_flight -= ended.size();
      for (const auto& one : ended) on_renewed(one.lease.value, one.error);
    } else if (due == kNever) {
      changed_.wait(lock);
    } else if (now < due) {
      changed_.wait_for(lock, std::chrono::nanoseconds((due - now).count));
    }
  }
}

void LeaseKeeper::on_renewed(std::uint64_t lease, dist_registry_error_t error) {
  if (error == DIST_REGISTRY_LEASE_UNKNOWN) leases_.erase(lease);
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return;
  Kept& kept = found->second;
  kept.due =
      error == DIST_REGISTRY_OK ? kept.asked_at + kept.interval : monotonic_now() + kRenewalPause;
}

}  // namespace ringroad::client
