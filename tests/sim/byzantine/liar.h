// Stands between a twin and the network, and changes what it sends. It has only the twin's key.
#pragma once

#include <vector>

#include "consensus/byzantine/simplex.h"
#include "tests/sim/byzantine/fake_signer.h"
#include "tests/sim/byzantine/scenario.h"

namespace ringroad::byzantine::twins {

class Liar {
 public:
  Liar(NodeId id, Lies lies, Prng prng) : id_(id), lies_(lies), signer_(id), prng_(prng) {}

  // What leaves in the place of the item.
  std::vector<Item> twist(const Simplex& core, const Item& item);

 private:
  Signed sign(const Simplex& core, const Statement& statement) const;
  Item mutate(const Simplex& core, const Item& item);
  Item mutate_votes(const Simplex& core, Votes votes);
  Item mutate_batch(const Simplex& core, BatchBody body);
  Item falsify(const Simplex& core, const Item& item);

  NodeId id_;
  Lies lies_;
  sim::FakeSigner signer_;
  Prng prng_;
  std::vector<Item> sent_;
  std::vector<BlockId> blocks_;  // that it has voted for
  std::vector<BatchId> named_;   // by its blocks
  // Its latest block, and what the others get for it.
  Digest true_digest_{};
  BlockPtr false_block_;
};

}  // namespace ringroad::byzantine::twins
