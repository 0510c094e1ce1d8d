// A member that lies. It stands between an honest member and its links, and rewrites the messages
// (consensus/byzantine/items.h). It has the member's key, so what it makes up is well signed.
//
// The member's thread owns it. The same seed and the same messages give the same lies.
#pragma once

#include <array>
#include <bitset>
#include <map>
#include <ostream>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/byzantine/founding.h"
#include "consensus/byzantine/items.h"
#include "consensus/replica/outbox.h"
#include "dataplane/base/prng.h"

namespace ringroad::liar {

enum Lie : std::uint8_t {
  kEquivocate,  // other blocks and votes for different peers; finalize and skip for one slot
  kWithhold,    // no batches, blocks and votes for some peers
  kReplay,      // old items again
  kGarbage,     // random bytes, changed items, votes in the names of others
  kSnapshot,    // changed bytes in pieces of snapshots, and false checkpoints
};
inline constexpr std::array<std::string_view, 5> kLieNames = {"equivocate", "withhold", "replay",
                                                              "garbage", "snapshot"};
using Lies = std::bitset<kLieNames.size()>;

// Names with commas between them. No name, or "all", means all lies.
absl::StatusOr<Lies> read_lies(std::string_view text);

class Liar final : public consensus::Outbox {
 public:
  // `links`, `signer` and `log` outlive it. `log` gets a line for the first lie of each kind.
  Liar(consensus::Outbox& links, byzantine::Signer& signer, const byzantine::Founding& founding,
       NodeId self, Lies lies, std::uint64_t seed, std::ostream* log = nullptr);

  void send(const raft::Message& message) override { links_.send(message); }
  bool send_bytes(NodeId to, byzantine::Bytes message) override;
  bool is_connected(NodeId peer) const override { return links_.is_connected(peer); }
  bool has_room(NodeId peer) const override { return links_.has_room(peer); }

 private:
  using Row = std::vector<std::byte>;

  // These append what the peer gets in place of the item to message_. It never grows by that:
  // further items go to extras_.
  void rewrite(NodeId to, byzantine::Bytes item);
  void rewrite_header(NodeId to, byzantine::Header header, byzantine::Bytes item);
  void rewrite_vote(NodeId to, const byzantine::Statement& vote, byzantine::Bytes item);
  void rewrite_piece(byzantine::Bytes item);

  void remember(byzantine::Bytes item);
  void maybe_replay();
  void maybe_send_garbage(NodeId to);
  Row forged_votes();

  bool is_victim(NodeId peer, std::uint64_t round) const;
  bool one_in(std::uint64_t count) { return prng_.below(count) == 0; }
  Row signed_item(const byzantine::Statement& statement);
  void tell(Lie lie);

  consensus::Outbox& links_;
  byzantine::Signer& signer_;
  const byzantine::Digest cluster_;
  const byzantine::NodeSet first_voters_;
  const std::uint64_t window_slots_;
  const NodeId self_;
  const Lies lies_;
  const std::uint64_t seed_;
  std::ostream* const log_;
  Prng prng_;

  Lies told_;
  std::uint64_t message_count_ = 0;
  byzantine::Statement last_vote_;
  std::map<byzantine::BlockId, byzantine::Digest> twins_;  // by the true block: the other one
  std::vector<Row> old_items_;
  Row message_;
  std::vector<Row> extras_;  // items that leave in a message each
};

}  // namespace ringroad::liar
