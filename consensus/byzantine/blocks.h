// Batches and blocks in memory: those that wait, those that are open, and those that are applied.
// Owned by one Simplex.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "consensus/byzantine/items.h"

namespace ringroad::byzantine {

struct Batch {
  BatchId id;
  BatchBody body;  // points into `item`
  Item item;
  std::uint32_t kept_in = 0;  // the generation of the log that has it; 0: none

  // Null for what is no batch. The signature is not checked.
  static std::shared_ptr<Batch> of(Item item, Signer& signer);
  Statement statement() const { return {.kind = Kind::kBatch, .slot = {}, .digest = id.digest}; }
};
using BatchPtr = std::shared_ptr<Batch>;

// Something is missing: since when, and in which round it was asked for (0: not yet).
struct Missing {
  Nanos since = kNever;
  std::uint64_t round = 0;
  NodeId server = kNoNode;  // of the latest request
  Nanos asked_at;
};

struct Block {
  BlockId id;
  Header header;
  Item item;
  std::vector<BatchPtr> batches;  // as the header lists them; null while one is missing
  std::uint32_t kept_in = 0;
  bool is_notarized = false;  // as a certificate or a notarized descendant shows
  Nanos voted_at = kNever;    // by this node, to notarize it
  Missing missing;

  // Null for what is no header.
  static std::shared_ptr<Block> of(Item item, Signer& signer);
  // Of its header and of the batches that are here.
  std::uint64_t bytes() const;
};
using BlockPtr = std::shared_ptr<Block>;

// Checked batches that are not applied yet, by their origin.
class Pool {
 public:
  // Of each origin.
  static constexpr std::size_t kBatchesMax = 64;
  static constexpr std::uint64_t kBytesMax = 8 << 20;

  // A full pool drops the batch that would be applied last, and never the one that follows the
  // origin's `last` applied one.
  void add(const BatchPtr& batch, const BatchNumber& last);
  bool has(NodeId origin, const BatchNumber& number) const;
  // Null: none.
  BatchPtr find(const BatchId& id) const;
  BatchPtr following(NodeId origin, const BatchNumber& last) const;
  void drop_up_to(NodeId origin, const BatchNumber& last);
  void drop(NodeId origin) { origins_.erase(origin); }
  std::uint64_t bytes(NodeId origin, std::uint64_t run) const;

 private:
  struct Origin {
    std::map<BatchNumber, BatchPtr> batches;
    std::uint64_t bytes = 0;
  };
  std::map<NodeId, Origin> origins_;
};

// The latest applied blocks, for members that are behind.
class History {
 public:
  void add(BlockPtr block);
  BlockPtr find(const BlockId& id) const;
  // All blocks after this slot are here.
  Slot base() const { return base_; }
  void begin_after(Slot slot);
  // Drops the oldest blocks up to `last`, until no more than `bytes_max` are left.
  void trim(Slot last, std::uint64_t bytes_max);

 private:
  std::deque<BlockPtr> blocks_;
  Slot base_;
  std::uint64_t bytes_ = 0;
};

}  // namespace ringroad::byzantine
