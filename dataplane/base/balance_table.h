// The balancing table of a node: its control process publishes it in a file, and programs map the
// file read-only. One writer, any number of readers, no locks.
//
//   nodes     what a caller copies whole, when `version` has changed: health, weights, loads
//   services  the nodes of each service, likewise
//   hashes    the two latest tables of the consistent hash, too large to copy: read in place
//
// A reader that sleeps in the middle of a copy notices that the value changed, and copies again. So
// nobody ever uses half a table. A writer that dies in the middle leaves readers with their copies.
// A reader may have more rights than the writer, so no value in the file leads it past an array.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/base/limits.h"
#include "dataplane/base/sequence_lock.h"

namespace ringroad {

// A prime, as in Maglev (Eisenbud et al., 2016, section 3.4).
inline constexpr std::uint32_t kHashEntries = 65'537;
// Work is given in sixteenths, so that the schedule of 64 nodes has a bound.
inline constexpr std::uint32_t kWeightSteps = 16;
inline constexpr std::size_t kScheduleMax = kNodesMax * kWeightSteps;
inline constexpr std::size_t kServicesMax = 64;
inline constexpr std::size_t kServiceNameMax = 56;  // with its NUL

inline constexpr std::size_t kBalanceAlgorithms = 5;
inline constexpr std::array<const char*, kBalanceAlgorithms> kBalanceAlgorithmNames = {
    "round_robin", "least_loaded", "latency", "adaptive", "consistent_hash"};

// Sets of nodes are masks: bit n-1 stands for node n.
struct BalanceNode {
  float share = 0;       // of the work that a node of weight 1 gets; a returning node has less
  float load = 0;        // 0 to 1: queue depth first, then CPU, memory and network
  float waiting = 0;     // requests of all programs at the node, on average
  float latency_ns = 0;  // of all programs' requests; 0: not known
  float service_ns = 0;  // what the model expects each request in the node's queue to take
  float error_share = 0;
};

inline constexpr std::size_t kModelFeatures = 6;

struct BalanceNodes {
  std::uint64_t version = 0;
  std::uint64_t known = 0;        // every configured node
  std::uint64_t usable = 0;       // takes new work
  std::uint64_t near = 0;         // of these, those to choose first: the zone's, or the region's
  std::uint64_t draining = 0;     // only keeps its sessions
  std::uint64_t with_quorum = 0;  // on a side of the network that can commit
  std::uint64_t hash_version = 0;
  std::uint32_t failures_until_out = 3;
  std::uint32_t successes_until_back = 5;
  std::uint32_t uses_model = 0;  // 0: `adaptive` works as `least loaded`
  std::uint32_t schedule_length = 0;
  // Node ids. Each full round has every usable node as often as its share says, evenly spread.
  std::array<std::uint8_t, kScheduleMax> schedule{};
  std::array<BalanceNode, kNodesMax> nodes{};
  // For people: the model's weights, and its mean error in parts of the latency.
  std::array<float, kModelFeatures> model_weights{};
  float model_error = 0;
  float error_without_model = 0;  // of the guess that nothing changes
  // Once a program has this many requests at each node of `near`, on average, all usable nodes get
  // work. 0: no limit.
  std::uint64_t near_requests_max = 0;
};

struct BalanceService {
  char name[kServiceNameMax];
  std::uint64_t nodes;
};

struct BalanceServices {
  std::uint64_t count = 0;
  std::array<BalanceService, kServicesMax> services{};
};

struct BalanceHash {
  std::atomic<std::uint64_t> version;  // 0: it is being written
  std::atomic<std::uint8_t> nodes[kHashEntries];
};

class BalanceTable {
 public:
  static constexpr std::uint64_t kLayout = 0x5252'4c42'0000'0001;  // "RRLB", and a version

  bool is_readable() const { return layout_.load(std::memory_order_acquire) == kLayout; }
  std::uint64_t version() const { return version_.load(std::memory_order_acquire); }

  // False: it was being written all the time, and `out` may hold anything.
  [[nodiscard]] bool read(BalanceNodes& out) const {
    if (!nodes_.read(out)) return false;
    out.schedule_length = std::min(out.schedule_length, std::uint32_t{kScheduleMax});
    return true;
  }
  [[nodiscard]] bool read(BalanceServices& out) const { return services_.read(out); }

  // The node at a place of the hash with that version. 0: none, or that version is gone.
  std::uint8_t hashed(std::uint64_t hash_version, std::uint32_t place) const {
    const BalanceHash& hash = hashes_[hash_version % 2];
    const std::uint8_t node = hash.nodes[place].load(std::memory_order_acquire);
    const bool is_there = hash.version.load(std::memory_order_relaxed) == hash_version;
    return is_there && node <= kNodesMax ? node : 0;
  }

  // --- For the one writer ---

  // Versions go on from those of an earlier writer.
  void write(BalanceNodes& nodes) {
    nodes.version = version_.load(std::memory_order_relaxed) + 1;
    nodes_.write(nodes);
    version_.store(nodes.version, std::memory_order_release);
    layout_.store(kLayout, std::memory_order_release);
  }
  void write(const BalanceServices& services) { services_.write(services); }

  // Returns the version, which the next BalanceNodes name.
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
  alignas(kCacheLineBytes) SequenceLocked<BalanceNodes> nodes_;
  alignas(kCacheLineBytes) SequenceLocked<BalanceServices> services_;
  alignas(kCacheLineBytes) std::array<BalanceHash, 2> hashes_;
};

// A node's load from 0 to 1: its queue counts most, then CPU, memory and network, each a share.
constexpr float combined_load(float cpu, float memory, float network, std::uint32_t queue_depth) {
  const auto share = [](float value) { return value > 0 ? std::min(value, 1.0f) : 0.0f; };
  const auto queue = static_cast<float>(queue_depth);
  return 0.6f * queue / (queue + 16) + 0.25f * share(cpu) + 0.1f * share(memory) +
         0.05f * share(network);
}

constexpr std::uint64_t balance_bit(std::size_t index) { return std::uint64_t{1} << index; }

// The id of the next node of the schedule that is among some, or 0. `cursor` is the caller's place
// in the schedule.
inline std::uint32_t next_scheduled(const BalanceNodes& nodes, std::uint32_t& cursor,
                                    std::uint64_t among) {
  for (std::uint32_t tried = 0; tried < nodes.schedule_length; ++tried) {
    const std::uint32_t id = nodes.schedule[cursor];
    cursor = cursor + 1 >= nodes.schedule_length ? 0 : cursor + 1;
    if (id - 1 < kNodesMax && (among & balance_bit(id - 1)) != 0) return id;
  }
  return 0;
}

}  // namespace ringroad
