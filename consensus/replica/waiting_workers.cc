#include "consensus/replica/waiting_workers.h"

#include <algorithm>
#include <string>

#include "absl/container/btree_set.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Blob;
using machine::LeaseId;

// After a worker has not claimed, members choose by themselves for this long, and a grace time.
constexpr Nanos kLocalTime = seconds(1);
constexpr std::uint32_t kMissesMax = 10;

// What the directory's keys of that queue's workers begin with.
std::string workers_prefix(machine::Bytes queue) {
  return std::string(kAgentServices).append(text_in(queue).substr(2)).append(" ");
}

// Null: the lease has no such key.
const Blob* key_of_worker(const machine::State& state, const std::string& prefix, LeaseId lease) {
  const Blob* const key = state.registry.leases().first_key(lease, Blob(bytes_in(prefix)));
  return key != nullptr && text_in(key->bytes()).starts_with(prefix) ? key : nullptr;
}

}  // namespace

// One look at a queue that has jobs to give.
class WaitingWorkers::Round {
 public:
  Round(WaitingWorkers& all, Queues::iterator at, const machine::State& state,
        const machine::Stream& stream, std::vector<RequestSlot>& invited)
      : all_(all),
        queue_(at->second),
        prefix_(workers_prefix(at->first.bytes())),
        state_(state),
        stream_(stream),
        invited_(invited) {}

  // At least one, since the queue has jobs.
  std::uint64_t claims_needed() const {
    const machine::JobRecords& records = state_.streams.tables().jobs;
    const std::uint64_t unavailable =
        stream_.held.size() + records.delayed(stream_.id) + records.set_aside(stream_.id);
    const std::uint64_t ready = std::min(
        stream_.entries() - std::min(unavailable, stream_.entries()), stream_.starts_allowed());
    return std::max<std::uint64_t>((ready + queue_.window - 1) / queue_.window, 1);
  }

  // Returns how many it has found in the cluster.
  std::uint64_t invite_idle(std::uint64_t count) {
    absl::btree_set<LeaseId> busy;
    LeaseId latest;
    for (const auto& [position, hold] : stream_.held) {
      if (std::exchange(latest, hold.lease) != hold.lease) busy.insert(hold.lease);
    }
    const auto& keys = state_.registry.keys().map();
    const Blob* const first_choice = key_of_worker(state_, prefix_, queue_.first_choice);
    const auto begin = keys.lower_bound(bytes_in(prefix_));
    const auto middle = first_choice == nullptr ? begin : keys.find(first_choice->bytes());
    std::uint64_t found = 0;
    for (auto [at, end] : {std::pair{middle, keys.end()}, std::pair{begin, middle}}) {
      for (; found < count && at != end && text_in(at->first.bytes()).starts_with(prefix_); ++at) {
        const LeaseId worker = at->second.lease;
        if (worker == machine::kNoLease || busy.contains(worker) || !has_jobs_for(worker)) continue;
        ++found;
        invite(worker);
      }
    }
    return found;
  }

  // Until so many claims are to come from this member.
  void invite_own(std::uint64_t count) {
    std::vector<LeaseId> chosen;
    for (const Waiter& waiter : queue_.waiters) {
      if (queue_.invited.size() >= count) break;
      if (!has_jobs_for(waiter.lease)) continue;
      chosen.push_back(waiter.lease);
      // The request of a worker that has stopped stays until its deadline.
      if (key_of_worker(state_, prefix_, waiter.lease) != nullptr)
        queue_.invited.insert(waiter.lease);
    }
    for (const LeaseId worker : chosen) invite(worker);
  }

 private:
  bool has_jobs_for(LeaseId worker) const {
    return state_.streams.has_jobs_for(stream_, worker, state_.clock, state_.registry.leases());
  }

  void invite(LeaseId worker) {
    for (auto at = queue_.by_lease.find(worker); at != queue_.by_lease.end();
         at = queue_.by_lease.find(worker)) {
      invited_.push_back(at->second->slot);
      all_.erase(queue_, at->second);
    }
  }

  WaitingWorkers& all_;
  Queue& queue_;
  const std::string prefix_;
  const machine::State& state_;
  const machine::Stream& stream_;
  std::vector<RequestSlot>& invited_;
};

bool WaitingWorkers::takes_turns(const machine::State& state, const machine::Request& request) {
  return request.kind == machine::Kind::kAwaitWork && text_in(request.key).starts_with("q/") &&
         key_of_worker(state, workers_prefix(request.key), request.lease) != nullptr;
}

void WaitingWorkers::add(RequestSlot slot, const machine::Request& request) {
  auto at = queues_.find(request.key);
  if (at == queues_.end()) at = queues_.try_emplace(Blob(request.key)).first;
  Queue& queue = at->second;
  queue.by_lease.emplace(request.lease,
                         queue.waiters.insert(queue.waiters.end(), {request.lease, slot}));
  queue.invited.erase(request.lease);
  ++size_;
  set_due(at, {});
}

bool WaitingWorkers::remove(RequestSlot slot, const machine::Request& request) {
  const auto at = queues_.find(request.key);
  if (request.kind != machine::Kind::kAwaitWork || at == queues_.end()) return false;
  Queue& queue = at->second;
  const auto [first, end] = queue.by_lease.equal_range(request.lease);
  const auto found =
      std::find_if(first, end, [slot](const auto& one) { return one.second->slot == slot; });
  if (found == end) return false;
  erase(queue, found->second);
  if (!queue.waiters.empty()) return true;
  set_due(at, kNever);
  if (queue.first_choice == machine::kNoLease) queues_.erase(at);
  return true;
}

void WaitingWorkers::erase(Queue& queue, Waiters::iterator waiter) {
  const auto [first, end] = queue.by_lease.equal_range(waiter->lease);
  queue.by_lease.erase(
      std::find_if(first, end, [waiter](const auto& one) { return one.second == waiter; }));
  queue.waiters.erase(waiter);
  --size_;
}

void WaitingWorkers::set_due(Queues::iterator at, Nanos due) {
  Queue& queue = at->second;
  if (queue.waiters.empty()) {
    due = queue.unclaimed_since = kNever;
    queue.misses = 0;
  }
  if (due == queue.due) return;
  due_.erase({std::exchange(queue.due, due), at});
  if (due != kNever) due_.insert({due, at});
}

void WaitingWorkers::on_news(const machine::StreamNews& news) {
  if (const auto& claim = news.claim; claim && text_in(claim->queue.bytes()).starts_with("q/")) {
    const auto at = queues_.try_emplace(claim->queue).first;
    Queue& queue = at->second;
    queue.invited.erase(claim->worker);
    if (claim->jobs > 0) {
      queue.window = claim->limit;
      queue.unclaimed_since = kNever;
      queue.misses = 0;
      if (!claim->has_more) queue.first_choice = claim->worker;
    }
    set_due(at, {});
  }
  if (queues_.empty()) return;
  for (const auto& one : news.changed) {
    const auto at = queues_.find(one.name.bytes());
    if (at == queues_.end()) continue;
    set_due(at, {});
    if (one.first != machine::StreamNews::kAllGone) continue;
    at->second.first_choice = machine::kNoLease;
    if (at->second.waiters.empty()) queues_.erase(at);
  }
}

void WaitingWorkers::on_new_state() {
  std::erase_if(queues_, [](const auto& one) { return one.second.waiters.empty(); });
  for (auto at = queues_.begin(); at != queues_.end(); ++at) set_due(at, {});
}

void WaitingWorkers::poll(const machine::State& state, Nanos now, Nanos grace,
                          std::vector<RequestSlot>& invited) {
  while (!due_.empty() && due_.begin()->first <= now) {
    const Queues::iterator at = due_.begin()->second;
    Queue& queue = at->second;
    const machine::Stream* const stream = state.streams.find(at->first.bytes());
    bool expects_claim = false;
    if (stream != nullptr && state.streams.has_jobs_for(*stream, machine::kNoLease, state.clock,
                                                        state.registry.leases())) {
      if (queue.unclaimed_since != kNever && now - queue.unclaimed_since >= grace) {
        queue.unclaimed_since = now;
        queue.local_until = now + grace + kLocalTime;
        queue.misses = std::min(queue.misses + 1, kMissesMax);
        queue.invited.clear();
      }
      Round round(*this, at, state, *stream, invited);
      // Many of this member's workers may be halted, so each further miss invites twice as many.
      const std::uint64_t needed = round.claims_needed() << std::max(queue.misses, 1U) >> 1;
      const std::uint64_t idle = now < queue.local_until ? 0 : round.invite_idle(needed);
      round.invite_own(needed - idle);
      expects_claim = idle > 0 || !queue.invited.empty();
    }
    if (!expects_claim) {
      queue.invited.clear();
      queue.misses = 0;
    }
    queue.unclaimed_since = expects_claim ? std::min(queue.unclaimed_since, now) : kNever;
    set_due(at, expects_claim ? queue.unclaimed_since + grace : kNever);
  }
}

}  // namespace ringroad::consensus
