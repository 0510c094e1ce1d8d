// The founding of a cluster whose voters sign by FakeSigner.
#pragma once

#include "consensus/byzantine/founding.h"
#include "tests/sim/byzantine/fake_signer.h"

namespace ringroad::sim {

inline byzantine::Founding fake_founding(raft::NodeSet voters, std::uint32_t window_slots) {
  byzantine::Founding founding{.cluster = "fake", .window_slots = window_slots};
  for (const NodeId id : voters) {
    founding.members.apply({id, byzantine::Change::To::kVoter, FakeSigner(id).key()});
  }
  return founding;
}

}  // namespace ringroad::sim
