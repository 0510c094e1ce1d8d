// The balancing table of a node: its control process publishes it in a file, and programs map the
// file read-only. One writer, any number of readers, no locks.
//
// A pool has up to 64 members, among which a caller chooses. The cluster's nodes are one pool.
// The instances of each service are another (instance_table.h).
//
//   nodes     what a caller copies whole, when `version` has changed: health, weights, loads
//   hashes    the two latest tables of the consistent hash, too large to copy: read in place
//
// A reader that sleeps in the middle of a copy notices that the value changed, and copies again. So
// nobody ever uses half a table. A writer that dies in the middle leaves readers with their copies.
// A reader may have more rights than the writer, so no value in the file leads it past an array.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/base/limits.h"
#include "dataplane/base/sequence_lock.h"

namespace ringroad {

// A prime, as in Maglev (Eisenbud et al., 2016, section 3.4).
inline constexpr std::uint32_t kHashEntries = 65'537;
// Work is given in sixteenths.
inline constexpr std::uint32_t kWeightSteps = 16;
inline constexpr std::size_t kMembersMax = kNodesMax;

inline constexpr std::size_t kBalanceAlgorithms = 5;
inline constexpr std::array<const char*, kBalanceAlgorithms> kBalanceAlgorithmNames = {
    "round_robin", "least_loaded", "latency", "adaptive", "consistent_hash"};

struct BalanceRow {
  std::uint64_t key = 0;  // of an instance: the same on all nodes, and after its restart
  float weight = 0;       // of its node
  float share = 0;        // of the work that a member of weight 1 gets; a returning one has less
  float load = 0;         // 0 to 1: queue depth first, then CPU, memory and network
  float waiting = 0;      // requests of all programs at the member, on average
  float latency_ns = 0;   // of all programs' requests; 0: not known
  float service_ns = 0;   // what the model expects each request in the member's queue to take
};

inline constexpr std::size_t kModelFeatures = 6;

// Sets of members are masks. In the pool of nodes, bit n-1 stands for node n.
constexpr std::uint64_t balance_bit(std::size_t index) { return std::uint64_t{1} << index; }
inline constexpr std::uint64_t kAllMembers = ~std::uint64_t{0};

template <typename Function>
constexpr void for_each_member(std::uint64_t mask, Function function) {
  for (; mask != 0; mask &= mask - 1) function(static_cast<std::size_t>(std::countr_zero(mask)));
}

// The members that have a turn in each round. A member is in as many rounds as its share says.
using BalanceRounds = std::array<std::uint64_t, kWeightSteps>;

// The part of a pool that round robin needs.
struct BalanceRoutes {
  std::uint64_t known = 0;
  std::uint64_t usable = 0;  // takes new work
  std::uint64_t near = 0;    // of these, those to choose first: the zone's, or the region's
  // While the near members together have less than a full share, these get `spill_steps` of every
  // 16 requests.
  std::uint64_t spill = 0, spill_steps = 0;
  BalanceRounds rounds{};
};

struct BalancePool : BalanceRoutes {
  std::uint64_t version = 0;
  std::uint64_t draining = 0;  // only keeps its sessions
  std::uint64_t with_quorum =
      0;  // nodes, in any pool: those on a side of the network that can commit
  std::uint64_t hash_version = 0;
  // Once a program has this many requests at each member of `near`, on average, all usable members
  // get work. 0: no limit.
  std::uint64_t near_requests_max = 0;
  std::uint32_t failures_until_out = 3;
  std::uint32_t successes_until_back = 5;
  std::uint32_t uses_model = 0;  // 0: `adaptive` works as `least loaded`
  std::uint32_t keeps_last = 0;  // 1: if all members fail, they are still chosen
  // For people: the model's weights, and its mean error in parts of the latency.
  std::array<float, kModelFeatures> model_weights{};
  float model_error = 0;
  float error_without_model = 0;  // of the guess that nothing changes
  std::array<BalanceRow, kMembersMax> rows{};
};

struct BalanceHash {
  std::atomic<std::uint64_t> version;  // 0: it is being written
  std::atomic<std::uint8_t> nodes[kHashEntries];
};

class BalanceTable {
 public:
  static constexpr std::uint64_t kLayout = 0x5252'4c42'0000'0002;  // "RRLB", and a version

  bool is_readable() const { return layout_.load(std::memory_order_acquire) == kLayout; }
  std::uint64_t version() const { return version_.load(std::memory_order_acquire); }

  // False: it was being written all the time, and `out` may hold anything.
  [[nodiscard]] bool read(BalancePool& out) const { return nodes_.read(out); }

  // The node at a place of the hash with that version. 0: none, or that version is gone.
  std::uint8_t hashed(std::uint64_t hash_version, std::uint32_t place) const {
    const BalanceHash& hash = hashes_[hash_version % 2];
    const std::uint8_t node = hash.nodes[place].load(std::memory_order_acquire);
    const bool is_there = hash.version.load(std::memory_order_relaxed) == hash_version;
    return is_there && node <= kNodesMax ? node : 0;
  }

  // --- For the one writer ---

  // Versions go on from those of an earlier writer.
  void write(BalancePool& nodes) {
    nodes.version = version_.load(std::memory_order_relaxed) + 1;
    nodes_.write(nodes);
    version_.store(nodes.version, std::memory_order_release);
    layout_.store(kLayout, std::memory_order_release);
  }

  // Returns the version, which the next BalancePool names.
  std::uint64_t write_hash(std::span<const std::uint8_t, kHashEntries> nodes) {
    const std::uint64_t version = 1 + std::max(hashes_[0].version.load(std::memory_order_relaxed),
                                               hashes_[1].version.load(std::memory_order_relaxed));
    BalanceHash& hash = hashes_[version % 2];
    hash.version.store(0, std::memory_order_relaxed);
    for (std::size_t i = 0; i < kHashEntries; ++i) {
      hash.nodes[i].store(nodes[i], std::memory_order_release);
    }
    hash.version.store(version, std::memory_order_release);
    return version;
  }

 private:
  std::atomic<std::uint64_t> layout_;
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> version_;
  alignas(kCacheLineBytes) SequenceLocked<BalancePool> nodes_;
  alignas(kCacheLineBytes) std::array<BalanceHash, 2> hashes_;
};

// A node's load from 0 to 1: its queue counts most, then CPU, memory and network, each a share.
constexpr float combined_load(float cpu, float memory, float network, std::uint32_t queue_depth) {
  const auto share = [](float value) { return value > 0 ? std::min(value, 1.0f) : 0.0f; };
  const auto queue = static_cast<float>(queue_depth);
  return 0.6f * queue / (queue + 16) + 0.25f * share(cpu) + 0.1f * share(memory) +
         0.05f * share(network);
}

// A caller's place in a pool's rounds. Choices that spill have a place of their own, since the
// others would pass over the same members each time.
class BalanceTurns {
 public:
  BalanceTurns() = default;
  // Begins in a round from 0 to 15.
  explicit BalanceTurns(std::uint8_t round) : rounds_{round, round}, credit_(round) {}

  // Once for each choice: whether it goes past the near members.
  bool spills(const BalanceRoutes& routes) {
    const std::uint64_t credit = credit_ + routes.spill_steps;
    credit_ = static_cast<std::uint8_t>(credit % kWeightSteps);
    return credit >= kWeightSteps;
  }

  // The index of the next member that is among some, plus 1. 0: there is none.
  std::uint32_t next(const BalanceRoutes& routes, std::uint64_t among, bool is_spilled = false) {
    std::uint64_t& ahead = ahead_[is_spilled];
    std::uint8_t& round = rounds_[is_spilled];
    std::uint64_t left = routes.rounds[round] & among & ahead;
    for (std::uint32_t tried = 0; left == 0; ++tried) {
      if (tried == kWeightSteps) return 0;
      round = static_cast<std::uint8_t>((round + 1) % kWeightSteps);
      left = routes.rounds[round] & among;
    }
    ahead = left ^ (0 - left);  // all bits above the lowest one
    return static_cast<std::uint32_t>(std::countr_zero(left)) + 1;
  }

 private:
  std::array<std::uint64_t, 2> ahead_{};  // members that the round has not passed yet
  std::array<std::uint8_t, 2> rounds_{};
  std::uint8_t credit_ = 0;
};

}  // namespace ringroad
