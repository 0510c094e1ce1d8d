#include "tests/sim/consensus/operations.h"

#include <algorithm>

namespace ringroad::raft::sim {

namespace {

constexpr std::array<std::string_view, kOperations> kNames = {
    "snapshot out", "snapshot in", "own snapshot", "transfer",     "drain",
    "promotion",    "restart",     "full disk",    "slow disk",    "bad snapshot",
    "backup",       "change",      "restore",      "link renewal",
};

struct Exception {
  Operation a, b;
  Possible possible;
};

constexpr const char* kNoLeader = "a leader lacks no entries";
constexpr Exception kExceptions[] = {
    {Operation::kSnapshotOut, Operation::kSnapshotIn, {Place::kTwoNodes, kNoLeader}},
    {Operation::kSnapshotOut, Operation::kPromotion, {Place::kTwoNodes, kNoLeader}},
    {Operation::kSnapshotIn, Operation::kTransfer, {Place::kTwoNodes, kNoLeader}},
    {Operation::kTransfer, Operation::kPromotion, {Place::kTwoNodes, kNoLeader}},
    {Operation::kSnapshotOut, Operation::kSnapshotOut, {Place::kNowhere, "there is one leader"}},
    {Operation::kTransfer, Operation::kTransfer, {Place::kNowhere, "there is one leader"}},
    {Operation::kBadSnapshot,
     Operation::kBadSnapshot,
     {Place::kNowhere, "the others have to be intact"}},
    {Operation::kRestore, Operation::kRestore, {Place::kNowhere, "one client restores"}},
};

// Two that concern all nodes.
bool is_of_cluster(Operation operation) {
  return operation >= Operation::kChange && operation <= Operation::kRestore;
}

}  // namespace

std::string_view name_of(Operation operation) {
  return kNames[static_cast<std::size_t>(operation)];
}

Possible where_they_meet(Operation a, Operation b) {
  for (const Exception& e : kExceptions) {
    if ((e.a == a && e.b == b) || (e.a == b && e.b == a)) return e.possible;
  }
  if (a == b && !is_of_cluster(a)) return {Place::kTwoNodes, "it is one there"};
  return {};
}

std::uint64_t& Pairs::at(Operation a, Operation b) {
  const auto [low, high] = std::minmax({static_cast<std::size_t>(a), static_cast<std::size_t>(b)});
  return counts_[high * (high + 1) / 2 + low];
}

void Pairs::add(const Pairs& other) {
  for (std::size_t i = 0; i < kCount; ++i) counts_[i] += other.counts_[i];
}

void Operations::begin(Operation operation, NodeSet nodes) {
  for (std::size_t i = 0; i < kOperations; ++i) {
    const auto other = static_cast<Operation>(i);
    const NodeSet where = under_way_[i];
    const Place place = where_they_meet(operation, other).place;
    const bool meet = place == Place::kOneNode    ? !(where & nodes).empty()
                      : place == Place::kTwoNodes ? !(where - nodes).empty()
                                                  : false;
    if (meet) ++pairs_.at(operation, other);
  }
  NodeSet& where = under_way_[static_cast<std::size_t>(operation)];
  where = where | nodes;
}

void Operations::set(Operation operation, NodeSet nodes, bool is_under_way) {
  const bool was = !(at(operation) & nodes).empty();
  if (is_under_way && !was) begin(operation, nodes);
  if (!is_under_way && was) end(operation, nodes);
}

}  // namespace ringroad::raft::sim
