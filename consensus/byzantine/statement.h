// What a member signs. A statement has a fixed text, which begins with a purpose and the cluster.
// So a signature holds for nothing else: no handshake, no data of a program, no other cluster.
//
//   offset  size  the signed text, little-endian
//        0    24  "Ringroad, a member, 1", then zeros
//       24    32  the cluster: the hash of its founding
//       56     1  kind
//       57     8  slot
//       65     8  extent
//       73    32  digest
//      105     2  signer
//
// Plain values.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "dataplane/base/ids.h"

namespace ringroad::byzantine {

using Bytes = std::span<const std::byte>;
using Digest = std::array<std::byte, 32>;     // SHA-256
using Signature = std::array<std::byte, 64>;  // ECDSA: r, then s
using PublicKey = std::array<std::byte, 65>;  // a point of P-256, uncompressed

// The upper bits of a slot are its epoch: how often the members have changed. So a slot names the
// members whose votes count in it. Number 0 of an epoch stands for all that came before.
using Slot = StrongId<struct SlotTag, std::uint64_t>;
inline constexpr int kSlotNumberBits = 44;
inline constexpr Slot kSlotMax{std::uint64_t{1} << 62};

constexpr std::uint64_t epoch_of(Slot slot) { return slot.value >> kSlotNumberBits; }
constexpr Slot base_of(std::uint64_t epoch) { return Slot{epoch << kSlotNumberBits}; }
constexpr std::uint64_t number_of(Slot slot) { return slot.value - base_of(epoch_of(slot)).value; }
constexpr Slot after(Slot slot) { return Slot{slot.value + 1}; }

struct BlockId {
  Slot slot;
  Digest digest{};
  auto operator<=>(const BlockId&) const = default;
};

struct Statement {
  enum class Kind : std::uint8_t {
    kNotarize,    // the block `digest` of `slot` keeps the rules, and is on my disk
    kFinalize,    // it is notarized, and I do not skip its slot
    kSkip,        // I finalize none of the slots from `slot` to `extent`
    kBatch,       // my programs ask for the commands with this digest
    kWish,        // my operator asks for the change of members with this digest, in this epoch
    kCheckpoint,  // the snapshot at `slot` has `extent` bytes, and this digest
  };
  static constexpr std::size_t kKinds = 6, kVoteKinds = 3;

  Kind kind = Kind::kNotarize;
  Slot slot;
  std::uint64_t extent = 0;
  Digest digest{};

  bool operator==(const Statement&) const = default;
  bool is_vote() const { return kind <= Kind::kSkip; }
  BlockId block() const { return {slot, digest}; }
  // The last slot that a vote is about.
  Slot last() const { return kind == Kind::kSkip ? Slot{extent} : slot; }
  bool skips(Slot one) const { return kind == Kind::kSkip && slot <= one && one <= last(); }
};
using Kind = Statement::Kind;

struct Signed {
  Statement statement;
  NodeId signer;
  Signature signature{};
  bool operator==(const Signed&) const = default;
};

// No honest member signs both.
bool contradict(const Statement& a, const Statement& b);

using SignedText = std::array<std::byte, 107>;
SignedText text_of(const Digest& cluster, const Statement& statement, NodeId signer);

struct ReadText {
  Digest cluster{};
  Statement statement;
  NodeId signer;
};
// Empty for what text_of() does not write.
std::optional<ReadText> read_text(const SignedText& text);

// Does this signature hold? The driver finds out, on another thread.
struct Check {
  PublicKey key;
  SignedText text;
  Signature signature;
};

class Hasher {
 public:
  virtual ~Hasher() = default;
  virtual void add(Bytes bytes) = 0;
  virtual Digest finish() = 0;
};

// The node's key, and the hash function. One thread makes all calls.
class Signer {
 public:
  virtual ~Signer() = default;
  virtual PublicKey key() const = 0;
  virtual Signature sign(const SignedText& text) = 0;
  virtual Digest hash(Bytes bytes) = 0;
  virtual std::unique_ptr<Hasher> hasher() = 0;
};

}  // namespace ringroad::byzantine
