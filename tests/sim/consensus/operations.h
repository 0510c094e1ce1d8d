// The long operations of a cluster: which are under way, and how often two of them met. Each works
// alone; faults are where one begins while another one goes on.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "consensus/core/node_set.h"
#include "dataplane/base/ids.h"

namespace ringroad::raft::sim {

enum class Operation : std::uint8_t {
  kSnapshotOut,  // a leader sends one to a member
  kSnapshotIn,   // a member receives one
  kOwnSnapshot,  // a node writes its own, and cuts its log
  kTransfer,     // a leader hands over
  kDrain,        // a node is drained
  kPromotion,    // a new voter still lacks entries
  kRestart,      // a node is down, or reads its log
  kFullDisk,
  kSlowDisk,
  kBadSnapshot,  // the latest one of a running node is damaged
  kBackup,       // a client reads all keys, page by page
  // These concern all nodes.
  kChange,   // of the membership
  kRestore,  // a client writes a whole registry back
  // Only over links.
  kRenewal,  // a link's session ends, and another one begins
};
inline constexpr std::size_t kOperations = static_cast<std::size_t>(Operation::kRenewal) + 1;
std::string_view name_of(Operation operation);

// Where two of a kind, or of two kinds, can meet.
enum class Place : std::uint8_t { kOneNode, kTwoNodes, kNowhere };
struct Possible {
  Place place = Place::kOneNode;
  const char* why = "";  // not at one node
};
Possible where_they_meet(Operation a, Operation b);

// How often each pair met, where it can.
class Pairs {
 public:
  static constexpr std::size_t kCount = kOperations * (kOperations + 1) / 2;

  std::uint64_t& at(Operation a, Operation b);
  std::array<std::uint64_t, kCount>& all() { return counts_; }
  const std::array<std::uint64_t, kCount>& all() const { return counts_; }
  void add(const Pairs& other);

 private:
  std::array<std::uint64_t, kCount> counts_{};
};

inline constexpr NodeSet kAllNodes{~std::uint64_t{0}};

class Operations {
 public:
  void begin(Operation operation, NodeSet nodes);
  void end(Operation operation, NodeSet nodes) {
    NodeSet& where = under_way_[static_cast<std::size_t>(operation)];
    where = where - nodes;
  }
  // Begins or ends it if it was not so before.
  void set(Operation operation, NodeSet nodes, bool is_under_way);
  // Where it is under way.
  NodeSet at(Operation operation) const { return under_way_[static_cast<std::size_t>(operation)]; }
  const Pairs& pairs() const { return pairs_; }

 private:
  std::array<NodeSet, kOperations> under_way_{};
  Pairs pairs_;
};

}  // namespace ringroad::raft::sim
