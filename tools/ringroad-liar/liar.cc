#include "tools/ringroad-liar/liar.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "dataplane/system/text.h"

namespace ringroad::liar {
namespace {

using namespace byzantine;

constexpr std::size_t kTwinsKept = 64;
constexpr std::size_t kOldItemsKept = 256, kOldItemBytesMax = 16 * 1024;
constexpr std::size_t kRandomBytesMax = 512;
// Other peers go without after so many messages.
constexpr std::uint64_t kMessagesPerWithholding = 256;
// A peer hears nothing from the liar for a while after a false signature. So these are rare, and
// leave time for the other lies.
constexpr std::uint64_t kMessagesPerForgery = 64;

std::vector<std::byte> message_of_item(Bytes item) {
  std::vector<std::byte> message(kMessageFront.begin(), kMessageFront.end());
  append_sized(message, item);
  return message;
}

void flip_a_bit(std::span<std::byte> bytes, Prng& prng) {
  bytes[prng.below(bytes.size())] ^= std::byte{1} << prng.below(8);
}

}  // namespace

absl::StatusOr<Lies> read_lies(std::string_view text) {
  Lies lies;
  for (const absl::string_view word :
       absl::StrSplit(to_absl(text), absl::ByAnyChar(", "), absl::SkipEmpty())) {
    const std::string_view name(word.data(), word.size());
    const auto* const known = std::ranges::find(kLieNames, name);
    if (name == "all") {
      lies.set();
    } else if (known != kLieNames.end()) {
      lies.set(static_cast<std::size_t>(known - kLieNames.begin()));
    } else {
      return absl::InvalidArgumentError(
          cat("\"", printable(name), "\" is no lie (one of: ", join(kLieNames, ", "), ", all)"));
    }
  }
  return lies.none() ? lies.set() : lies;
}

Liar::Liar(consensus::Outbox& links, Signer& signer, const Founding& founding, NodeId self,
           Lies lies, std::uint64_t seed, std::ostream* log)
    : links_(links),
      signer_(signer),
      cluster_(founding.digest(signer)),
      first_voters_(founding.members.voters),
      window_slots_(founding.window_slots),
      self_(self),
      lies_(lies),
      seed_(seed),
      log_(log),
      prng_(seed) {}

bool Liar::send_bytes(NodeId to, Bytes message) {
  if (!is_byzantine(message)) return links_.send_bytes(to, message);
  ++message_count_;
  message_.assign(kMessageFront.begin(), kMessageFront.end());
  extras_.clear();
  Bytes row = message.subspan(kMessageFront.size());
  while (const std::optional<Bytes> item = take_sized(row)) {
    remember(*item);
    rewrite(to, *item);
  }
  if (lies_[kReplay]) maybe_replay();
  // Extras come first: a vote that contradicts is of no use after its slot is finalized.
  for (const Row& extra : extras_) (void)links_.send_bytes(to, message_of_item(extra));
  const bool is_taken = message_.size() == kMessageFront.size() || links_.send_bytes(to, message_);
  if (lies_[kGarbage]) maybe_send_garbage(to);
  return is_taken;
}

void Liar::rewrite(NodeId to, Bytes item) {
  const ItemType type = type_of(item);
  const bool is_needed =
      type == ItemType::kBatch || type == ItemType::kHeader || type == ItemType::kVotes;
  // It draws other victims than equivocation does.
  const std::uint64_t round = ~(message_count_ / kMessagesPerWithholding);
  if (lies_[kWithhold] && is_needed && is_victim(to, round)) return tell(kWithhold);
  if (lies_[kSnapshot] && type == ItemType::kPiece) return rewrite_piece(item);
  if (std::optional<Header> header = lies_[kEquivocate] ? decode<Header>(item) : std::nullopt) {
    return rewrite_header(to, *std::move(header), item);
  }
  const std::optional<Votes> votes = decode<Votes>(item);
  if (votes && votes->votes.size() == 1 && votes->votes.front().signer == self_) {
    return rewrite_vote(to, votes->votes.front().statement, item);
  }
  append_sized(message_, item);
}

// The other block lacks the last batch, so it keeps all rules. That of an empty block has a parent
// that does not exist.
void Liar::rewrite_header(NodeId to, Header header, Bytes item) {
  if (!is_victim(to, header.slot.value)) return append_sized(message_, item);
  if (header.batches.empty()) {
    header.parent.digest.front() ^= std::byte{1};
  } else {
    header.batches.pop_back();
  }
  const Row twin = bytes_of(header);
  twins_[{header.slot, signer_.hash(item)}] = signer_.hash(twin);
  if (twins_.size() > kTwinsKept) twins_.erase(twins_.begin());
  append_sized(message_, twin);
  tell(kEquivocate);
}

void Liar::rewrite_vote(NodeId to, const Statement& vote, Bytes item) {
  if (vote.is_vote()) last_vote_ = vote;
  Statement other = vote;
  other.digest.front() ^= std::byte{1};
  if (vote.kind == Kind::kCheckpoint && lies_[kSnapshot]) {
    // It vouches for the true one as well, so that it is asked for pieces.
    extras_.push_back(signed_item(other));
    tell(kSnapshot);
  }
  if (!lies_[kEquivocate] || vote.kind > Kind::kFinalize || !is_victim(to, vote.slot.value)) {
    return append_sized(message_, item);
  }
  tell(kEquivocate);
  if (vote.kind == Kind::kFinalize && one_in(2)) {
    // A skip vote reaches to the end of its window.
    const std::uint64_t rest = window_slots_ - 1 - (number_of(vote.slot) - 1) % window_slots_;
    const Statement skip{.kind = Kind::kSkip, .slot = vote.slot, .extent = vote.slot.value + rest};
    extras_.push_back(signed_item(skip));
    return append_sized(message_, item);
  }
  if (const auto twin = twins_.find(vote.block()); twin != twins_.end()) {
    other.digest = twin->second;
  }
  append_sized(message_, signed_item(other));
}

void Liar::rewrite_piece(Bytes item) {
  const std::optional<Piece> piece = decode<Piece>(item);
  append_sized(message_, item);
  if (!piece || piece->bytes.empty()) return;
  flip_a_bit(std::span(message_).last(piece->bytes.size()), prng_);
  tell(kSnapshot);
}

// A new item takes a random place, so some stay for long.
void Liar::remember(Bytes item) {
  if (!(lies_[kReplay] || lies_[kGarbage]) || item.empty() || item.size() > kOldItemBytesMax) {
    return;
  }
  if (old_items_.size() < kOldItemsKept) {
    old_items_.emplace_back(item.begin(), item.end());
  } else if (one_in(8)) {
    old_items_[prng_.below(kOldItemsKept)].assign(item.begin(), item.end());
  }
}

void Liar::maybe_replay() {
  if (old_items_.empty() || !one_in(2)) return;
  extras_.push_back(old_items_[prng_.below(old_items_.size())]);
  tell(kReplay);
}

void Liar::maybe_send_garbage(NodeId to) {
  Row garbage;
  if (one_in(kMessagesPerForgery) && !old_items_.empty()) {
    Row item = old_items_[prng_.below(old_items_.size())];
    flip_a_bit(item, prng_);
    garbage = message_of_item(one_in(2) ? item : forged_votes());
  } else if (one_in(4)) {
    garbage.resize(kMessageFront.size() + prng_.below(kRandomBytesMax));
    for (std::byte& byte : garbage) byte = static_cast<std::byte>(prng_.next());
    // Half of it looks like an item. The rest begins as a message does, and is none.
    if (one_in(2)) {
      garbage.front() = static_cast<std::byte>(prng_.below(16));
      garbage = message_of_item(garbage);
    } else {
      std::ranges::copy(kMessageFront, garbage.begin());
    }
  } else {
    return;
  }
  (void)links_.send_bytes(to, garbage);
  tell(kGarbage);
}

// A quorum that finalizes a block which nobody proposed, all of it signed by the liar.
Liar::Row Liar::forged_votes() {
  Statement vote{.kind = Kind::kFinalize, .slot = after(last_vote_.slot)};
  flip_a_bit(vote.digest, prng_);
  Votes votes;
  for (const NodeId id : first_voters_ - NodeSet{self_}) {
    votes.votes.push_back({vote, id, signer_.sign(text_of(cluster_, vote, id))});
  }
  return bytes_of(votes);
}

// About every other peer, and others in each round.
bool Liar::is_victim(NodeId peer, std::uint64_t round) const {
  return Prng(seed_ ^ (round * kNodesMax + peer.value)).below(2) == 0;
}

Liar::Row Liar::signed_item(const Statement& statement) {
  return bytes_of(Votes{{{statement, self_, signer_.sign(text_of(cluster_, statement, self_))}}});
}

void Liar::tell(Lie lie) {
  if (log_ != nullptr && !told_[lie]) {
    *log_ << cat("liar     has told its first lie of the kind ", kLieNames[lie], "\n");
  }
  told_.set(lie);
}

}  // namespace ringroad::liar
