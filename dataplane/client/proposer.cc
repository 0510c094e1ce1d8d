#include "dataplane/client/proposer.h"

#include <algorithm>
#include <array>
#include <span>

namespace ringroad::client {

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
  std::unique_lock lock{mutex_};
  waiting_.push_back(&own);
  round_ended_.wait(lock, [&] { return own.has_ended || !is_sending_; });
  if (own.has_ended) return own.error;
  // A timeout fails all later writes of a round, so those of one round have the same.
  std::erase(waiting_, &own);
  round.reserve(waiting_.size() + 1);
  round.push_back(&own);
  std::erase_if(waiting_, [&](Proposal* other) {
    const bool joins = other->timeout_ms == timeout_ms && round.size() < DIST_REGISTRY_WRITES_MAX;
    if (joins) round.push_back(other);
    return joins;
  });
  is_sending_ = true;
  lock.unlock();
  send(round);
  lock.lock();
  is_sending_ = false;
  for (Proposal* const proposal : round) proposal->has_ended = true;
  round_ended_.notify_all();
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
