// Workers that wait to learn that they have lost a job (`await revocation`). A command wakes only
// the workers that it affects.
//
// A member remembers the last revocation of each queue and worker by its index in the log, in a
// table of fixed size. Pairs that share a slot wake each other in vain, but none misses its news.
//
// Owned by the replica.
#pragma once

#include <algorithm>
#include <array>
#include <set>
#include <tuple>
#include <vector>

#include "consensus/machine/stream.h"
#include "consensus/replica/request_table.h"

namespace ringroad::consensus {

class Revocations {
 public:
  bool has_news(const machine::Request& request) const {
    const machine::StreamId queue{request.after};
    return request.position.value < std::max({known_from_.value, std::uint64_t{1},
                                              latest_[slot_of(queue, request.lease)].value,
                                              latest_[slot_of(queue, machine::kNoLease)].value});
  }

  void add(RequestSlot slot, const machine::Request& request) {
    waiting_.insert(key_of(slot, request));
  }
  void remove(RequestSlot slot, const machine::Request& request) {
    waiting_.erase(key_of(slot, request));
  }
  std::size_t size() const { return waiting_.size(); }

  // These two take out the requests that now have news, and append them to `woken`.
  void on_news(const machine::StreamNews& news, Index applied, std::vector<RequestSlot>& woken) {
    for (const auto& [queue, worker] : news.revoked) {
      latest_[slot_of(queue, worker)] = applied;
      for (auto at = waiting_.lower_bound({queue, worker, 0, 0});
           at != waiting_.end() && at->queue == queue &&
           (worker == machine::kNoLease || at->worker == worker);
           at = waiting_.erase(at)) {
        woken.push_back({at->index, at->generation});
      }
    }
  }
  // The state was replaced, so anything may have happened up to that index.
  void on_new_state(Index applied, std::vector<RequestSlot>& woken) {
    known_from_ = applied;
    for (const Key& key : std::exchange(waiting_, {})) woken.push_back({key.index, key.generation});
  }

 private:
  static constexpr int kSlotBits = 12;
  struct Key {
    machine::StreamId queue;
    machine::LeaseId worker;
    std::uint32_t index = 0, generation = 0;  // of the request
    auto operator<=>(const Key&) const = default;
  };

  static Key key_of(RequestSlot slot, const machine::Request& request) {
    return {machine::StreamId{request.after}, request.lease, slot.index, slot.generation};
  }
  // Fibonacci hashing.
  static std::size_t slot_of(machine::StreamId queue, machine::LeaseId worker) {
    constexpr std::uint64_t kFactor = 0x9e37'79b9'7f4a'7c15;
    return (queue.value * kFactor + worker.value) * kFactor >> (64 - kSlotBits);
  }

  std::array<Index, std::size_t{1} << kSlotBits> latest_{};
  Index known_from_;
  std::set<Key> waiting_;
};

}  // namespace ringroad::consensus
