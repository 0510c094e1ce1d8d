#include "dataplane/client/proposer.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <span>

namespace ringroad::client {

namespace {
constexpr std::size_t kRoundMax = DIST_REGISTRY_WRITES_MAX;
}  // namespace

dist_net_error_t Proposer::open() {
  const std::scoped_lock lock{mutex_};
  if (registry_ != nullptr) return DIST_NET_SUCCESS;
  dist_registry_t* registry = nullptr;
  const dist_net_error_t error = dist_registry_open(nullptr, &registry);
  registry_.reset(registry);
  return error;
}

dist_registry_error_t Proposer::propose(const void* data, std::size_t size,
                                        std::uint32_t timeout_ms) {
  Proposal own{data, size, timeout_ms};
  std::vector<Proposal*> round;
  round.reserve(kRoundMax);  // so nothing fails while this thread has the turn
  std::unique_lock lock{mutex_};
  if (is_sending_) {
    waiting_.push_back(&own);
    lock.unlock();
    if (!own.turn.try_acquire_for(std::chrono::milliseconds(timeout_ms))) {
      lock.lock();
      if (std::erase(waiting_, &own) == 1) return DIST_REGISTRY_TIMED_OUT;
      lock.unlock();
      own.turn.acquire();
    }
    if (own.has_ended) return own.error;
    lock.lock();
  }
  // A timeout fails all later writes of a round, so those of one round have the same.
  round.push_back(&own);
  std::erase_if(waiting_, [&](Proposal* other) {
    const bool joins = other->timeout_ms == timeout_ms && round.size() < kRoundMax;
    if (joins) round.push_back(other);
    return joins;
  });
  is_sending_ = true;
  lock.unlock();
  send(round);
  lock.lock();
  Proposal* const next = waiting_.empty() ? nullptr : waiting_.front();
  if (next != nullptr) waiting_.erase(waiting_.begin());
  is_sending_ = next != nullptr;
  lock.unlock();
  if (next != nullptr) next->turn.release();
  for (Proposal* const other : std::span(round).subspan(1)) {
    other->has_ended = true;
    other->turn.release();
  }
  return own.error;
}

void Proposer::send(const std::vector<Proposal*>& round) {
  std::size_t started = 0;
  for (std::size_t i = 0; i < round.size(); ++i) {
    Proposal& one = *round[i];
    one.error = dist_registry_propose_async(registry_.get(), one.data, one.size, one.timeout_ms, i);
    started += one.error == DIST_REGISTRY_OK ? 1 : 0;
  }
  // The handle's own timeouts end this wait. An error here is a lack of memory, which may pass.
  for (std::array<dist_registry_write_t, 64> reports{}; started > 0;) {
    auto count = static_cast<std::uint32_t>(reports.size());
    (void)dist_registry_poll_writes(registry_.get(), UINT32_MAX, reports.data(), &count);
    for (const dist_registry_write_t& report : std::span(reports).first(count))
      round[report.token]->error = report.error;
    started -= count;
  }
}

}  // namespace ringroad::client
