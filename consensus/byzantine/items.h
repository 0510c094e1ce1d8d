// All that members send each other, and all that they write to their logs. An item is a byte for
// its type, then its fields in the order of its struct, little-endian. A list has its length in
// front, as one byte. The whole protocol can be read here.
//
// A message between two nodes is a zero, the version 1, and items, each behind its size in 4 bytes.
// Raft's messages never begin with a zero.
//
// Decoding checks the form, not the sense: Simplex::step() judges that. Spans point into the input.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/byzantine/members.h"
#include "consensus/byzantine/statement.h"

namespace ringroad::byzantine {

// Types keep their numbers for good. A member ignores those that it does not know.
enum class ItemType : std::uint8_t {
  kNone,
  kVotes,
  kHeader,
  kBatch,
  kStatus,
  kWant,
  kEvidence,
  kWish,
  kOwnKey,
  kWantPiece,
  kPiece,
  kVoted,
  kRun,
  kFounders,
};

// Encoded. Queues, the log's jobs and the history share it.
using Item = std::shared_ptr<const std::vector<std::byte>>;

// To the voters: one vote. To all members: a certificate, which is a quorum of votes. To a member
// that is far behind: a checkpoint.
struct Votes {
  static constexpr ItemType kType = ItemType::kVotes;
  std::vector<Signed> votes;
};

// A member numbers its batches from 1 in each run. A later start has a higher run.
struct BatchNumber {
  std::uint64_t run = 0, count = 0;
  auto operator<=>(const BatchNumber&) const = default;
  bool follows(const BatchNumber& last) const {
    return run == last.run ? count == last.count + 1 : run > last.run && count == 1;
  }
};

// The low bits of a run are random. Two starts that know the same differ in them.
inline constexpr int kRunRandomBits = 24;

// In the log, and from a member to itself when that is durable: a run that it has begun.
struct Run {
  static constexpr ItemType kType = ItemType::kRun;
  std::uint64_t run = 0;
};

struct BatchId {
  NodeId origin;
  BatchNumber number;
  Digest digest{};
  bool operator==(const BatchId&) const = default;
};

// From its origin to all members. The digest is that of all bytes behind the signature.
struct BatchBody {
  static constexpr ItemType kType = ItemType::kBatch;
  static constexpr std::size_t kSignedFrom = 1 + sizeof(Signature);
  static constexpr std::size_t kBytesMin = kSignedFrom + 34;

  Signature signature{};
  NodeId origin;
  BatchNumber number;
  // A reading of the origin's clock: the time since it applied the round before. Round 0: none.
  std::uint64_t clock_round = 0;
  Nanos elapsed;
  Bytes commands;  // each behind its size in 4 bytes
};

// A block, from its leader to all members. The leader's notarize vote is its signature.
struct Header {
  static constexpr ItemType kType = ItemType::kHeader;
  static constexpr std::size_t kBatchesMax = 64;

  Slot slot;
  BlockId parent;
  std::vector<BatchId> batches;
  // A change of the members, and the wishes of f+1 voters for it. Without wishes there is none.
  std::vector<Signed> wishes;
  Change change;

  bool ends_epoch() const { return !wishes.empty(); }
};

// To all members, once a timeout. They answer with what the sender lacks.
struct Status {
  static constexpr ItemType kType = ItemType::kStatus;
  Slot applied, finalized, notarized, slot;
  NodeSet accused;  // those against whom it has evidence
  std::uint8_t reluctance = 0;
};

// Asks for batches of a block, by the bits of their places. Without any bit it asks for the headers
// of the block and of its ancestors, back to `applied`.
struct Want {
  static constexpr ItemType kType = ItemType::kWant;
  BlockId block;
  std::uint64_t batches = 0;
  Slot applied;
};

// Two statements of one member that contradict each other.
struct Evidence {
  static constexpr ItemType kType = ItemType::kEvidence;
  PublicKey key{};
  Signed first, second;
};

// From a voter to the voters, for as long as it holds.
struct Wish {
  static constexpr ItemType kType = ItemType::kWish;
  Change change;
  Signed wish;
};

// From a node that is no member to the voters: the key with which it would become one.
struct OwnKey {
  static constexpr ItemType kType = ItemType::kOwnKey;
  PublicKey key{};
};

// In front of each OwnKey: the voters of the sender's founding, whose snapshot it would trust.
struct Founders {
  static constexpr ItemType kType = ItemType::kFounders;
  NodeSet voters;
  Digest keys{};  // the hash of their keys, without the sender's own
};

// Asks for a piece of the snapshot at a checkpoint.
struct WantPiece {
  static constexpr ItemType kType = ItemType::kWantPiece;
  Slot checkpoint;
  std::uint64_t offset = 0;
  std::uint32_t size_bytes = 0;
};
struct Piece {
  static constexpr ItemType kType = ItemType::kPiece;
  Slot checkpoint;
  std::uint64_t offset = 0;
  Bytes bytes;
};

// In the log only: a member's latest vote of each kind. Slot 0: none yet.
struct Voted {
  static constexpr ItemType kType = ItemType::kVoted;
  std::array<Statement, Statement::kVoteKinds> latest{};
  Slot lost_until;  // its disk may have lost votes up to here

  const Statement& of(Kind kind) const { return latest[static_cast<std::size_t>(kind)]; }
  // The last slot that it may have voted in.
  Slot last() const;
  // Whether a vote contradicts none that was ever cast, and repeats none.
  bool allows(const Statement& vote) const;
};

inline ItemType type_of(Bytes item) {
  return item.empty() ? ItemType::kNone : static_cast<ItemType>(item.front());
}
inline Item copy_of(Bytes item) {
  return std::make_shared<const std::vector<std::byte>>(item.begin(), item.end());
}

// For each struct above that has a kType.
template <typename T>
std::vector<std::byte> bytes_of(const T& value);
template <typename T>
std::optional<T> decode(Bytes item);
template <typename T>
Item encode(const T& value) {
  return std::make_shared<const std::vector<std::byte>>(bytes_of(value));
}

// What a voter signs to wish for the change in that epoch.
Statement wish_for(const Change& change, std::uint64_t epoch, Signer& signer);

// What `sender` tells if its founding has these voters, with the keys that `members` has for them.
Founders founders_of(NodeSet voters, const Members& members, NodeId sender, Signer& signer);

// A row of byte strings, each behind its size: the items of a message, the commands of a batch.
inline constexpr std::size_t kSizeBytes = 4;
void append_sized(std::vector<std::byte>& row, Bytes one);
// Takes the first one off. Empty at the end, or if the rest is no such row: then `row` stays.
std::optional<Bytes> take_sized(Bytes& row);

inline constexpr std::array<std::byte, 2> kMessageFront = {std::byte{0}, std::byte{1}};
inline bool is_byzantine(Bytes message) {
  return message.size() >= 2 && message[0] == kMessageFront[0] && message[1] == kMessageFront[1];
}

}  // namespace ringroad::byzantine
