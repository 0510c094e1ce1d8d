#include "tests/sim/consensus/meetings.h"

#include "tests/sim/consensus/chance.h"
#include "tests/sim/consensus/membership.h"
#include "tests/sim/consensus/troubles.h"

namespace ringroad::raft::sim {

namespace {
// A node that was away for so long needs a snapshot, if there is load.
constexpr Nanos kAwayMin = milliseconds(150);
constexpr Nanos kAwayMax = milliseconds(500);
constexpr Nanos kLook = milliseconds(1);
constexpr std::uint32_t kLooksMax = 800;
}  // namespace

void Meetings::bring_two_together(NodeId node) {
  const bool has_links = world_.scenario().mode == Mode::kLinks;
  const std::uint64_t kinds = has_links ? kOperations : kOperations - 1;
  auto first = static_cast<Operation>(prng_.below(kinds));
  if (has_links && prng_.below(3) == 0) first = Operation::kRenewal;  // only these runs have it
  const auto second = static_cast<Operation>(prng_.below(kinds));
  if (world_.operations().at(first).empty()) begin(first, node);
  begin_when(first, second, node, kLooksMax);
}

void Meetings::begin_when(Operation first, Operation second, NodeId node,
                          std::uint32_t looks_left) {
  if (world_.is_healed() || looks_left == 0) return;
  const NodeSet where = world_.operations().at(first) & world_.nodes();
  if (where.empty()) {
    world_.scheduler().after(kLook, [this, first, second, node, looks_left] {
      begin_when(first, second, node, looks_left - 1);
    });
    return;
  }
  const NodeSet others = world_.nodes() - where;
  const bool is_apart = where_they_meet(first, second).place == Place::kTwoNodes;
  const NodeId there = is_apart               ? some_of(prng_, others)
                       : where.contains(node) ? node
                                              : some_of(prng_, where);
  if (there == kNoNode) return;
  world_.note(there, std::string(name_of(second)) + " is to meet " + std::string(name_of(first)));
  begin(second, there);
}

void Meetings::begin(Operation operation, NodeId node) {
  const auto cause = [&](Trouble trouble) { troubles_.cause(trouble, world_.node(node)); };
  switch (operation) {
    case Operation::kSnapshotOut:
      node = some_of(prng_, world_.nodes() - NodeSet{node});
      [[fallthrough]];
    case Operation::kSnapshotIn:
      if (node == kNoNode) return;
      return world_.crash(node, {.power = false, .down_min = kAwayMin, .down_max = kAwayMax});
    case Operation::kOwnSnapshot:  // under load one is due all the time
      return;
    case Operation::kTransfer:
      return cause(Trouble::kTransfer);
    case Operation::kDrain:
      return cause(Trouble::kDrain);
    case Operation::kPromotion:
      return world_.membership().add_voter();
    case Operation::kRestart:
      return cause(Trouble::kKill);
    case Operation::kFullDisk:
      return cause(Trouble::kFullDisk);
    case Operation::kSlowDisk:
      return cause(Trouble::kSlowDisk);
    case Operation::kBadSnapshot:
      return cause(Trouble::kBadSnapshot);
    case Operation::kBackup:
      return world_.node(node).back_up();
    case Operation::kChange:
      return world_.membership().change_now();
    case Operation::kRestore:
      return world_.clients().restore();
    case Operation::kRenewal:
      return world_.network().renew(node);
  }
}

}  // namespace ringroad::raft::sim
