// What must hold of the honest members, whatever the liars do. It sees all that they send and
// commit, and shares no rule with the core. The first failure stays.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "consensus/byzantine/simplex.h"
#include "tests/sim/byzantine/scenario.h"

namespace ringroad::byzantine::twins {

class Invariants {
 public:
  Invariants(const Scenario& scenario, const Members& members, Nanos start)
      : scenario_(scenario), members_{members}, start_(start) {}

  // The number of a new command.
  std::uint64_t add_command(NodeId origin);
  bool is_committed(std::uint64_t command) const { return commands_[command].is_committed; }
  // The latest slot that an honest member has applied.
  Slot applied() const { return applied_; }
  std::size_t blocks() const { return children_.size(); }

  // Of any member.
  void on_header(const Item& item);
  // Of honest members.
  void on_sent(NodeId from, const Simplex& core, const Item& item);
  void on_commit(const Simplex& core, const Block& block, Nanos now);
  void on_pass(const Simplex& core);

  void fail(const std::string& failure) {
    if (failure_.empty()) failure_ = failure;
  }
  // "kind: details". Empty: none.
  const std::string& failure() const { return failure_; }

 private:
  struct Command {
    NodeId origin;
    bool is_committed = false;
  };
  struct Vote {
    NodeId signer;
    Statement statement;
  };

  void on_vote(const Vote& vote);
  void check_parent(const Statement& notarize);
  void check_batch(const Simplex& core, const Batch& batch);

  const Scenario& scenario_;
  std::vector<Members> members_;  // of each epoch
  Nanos start_;
  std::vector<Command> commands_;
  std::array<BatchNumber, kNodesMax + 1> numbers_{};
  std::map<Slot, std::vector<Vote>> votes_;  // under each slot that they are about
  std::map<Digest, BlockId> parents_;
  std::map<Slot, Ledger> children_;  // the ledger behind the block that follows this slot
  Slot applied_;
  std::string failure_;
};

}  // namespace ringroad::byzantine::twins
