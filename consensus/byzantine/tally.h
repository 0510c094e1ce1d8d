// The votes of open slots. A signature costs more than all else, so a vote is only held at first.
// It is checked when it would complete a quorum, or would show a liar. Only then does it count.
//
// Each vote names the peers that sent it, and each peer has a share of the room. So what one peer
// sends never displaces or hides what another one sent. Owned by one Simplex.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "consensus/byzantine/members.h"

namespace ringroad::byzantine {

class Tally {
 public:
  // In this order, so that "at least" compares them.
  enum class State : std::uint8_t { kHeld, kChecking, kGood };
  struct Ballot {
    Signed vote;
    NodeSet senders;
    State state = State::kHeld;
  };

  // Beyond `share` votes of this sender, its oldest one goes. The result is valid until the next
  // call that adds or drops one. It may be an earlier ballot that says the same.
  Ballot& hold(const Signed& vote, NodeId sender, std::size_t share);
  // Returns who sent it.
  NodeSet drop(const Signed& vote);
  void drop_held_of(NodeSet senders);
  void drop_up_to(Slot slot);

  std::span<Ballot> ballots() { return ballots_; }
  NodeSet signers(const Statement& statement, State at_least) const;
  // Those whose skip votes cover the slot.
  NodeSet skippers(Slot slot, State at_least) const;
  // A quorum of good votes for the statement, or none. Skip votes count for all slots from the
  // latest first one on: these are the ones that cover most.
  std::vector<Signed> certificate(const Statement& statement, std::uint32_t quorum) const;
  // Another vote of the same signer that contradicts this one; null: none.
  Ballot* contradiction(const Signed& vote, State at_least);

 private:
  void make_room(NodeId sender, std::size_t share);

  std::vector<Ballot> ballots_;
};

}  // namespace ringroad::byzantine
