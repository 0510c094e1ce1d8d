// The stamp that says which history a message between replicas belongs to, and the rules that
// compare two stamps. consensus/README.md, "Histories", gives the reasons.
//
// A stamped message is the stamp followed by a message of Raft or of streams, or by a Report.
// Little-endian:
//
//    0  0 and 4, 2                      16  origin, 8
//    2  is_named, has_pending_change,   24  index, 8
//       knows_receiver, is_report, 4    32  changes, 4; zero, 4
//    6  zero, 2                         40  latest_change: term, 8; index, 8
//    8  history, 8                      56
//
// Pure. Stamps come from peers, and are checked.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <vector>

#include "consensus/core/entry.h"

namespace ringroad::consensus {

// The default is that of a node with an empty log, and stands for a message without a stamp.
struct HistoryStamp {
  static constexpr std::size_t kBytes = 56;
  using Bytes = std::array<std::byte, kBytes>;

  // The sender has applied the entry that names its history. Otherwise `history` is the name in its
  // log, which may still be replaced, or 0.
  bool is_named = false;
  bool has_pending_change = false;  // its log has a name or a change of members that is not applied
  bool knows_receiver = false;      // the receiver has been a member of the sender's history
  bool is_report = false;
  std::uint64_t history = 0;
  std::uint64_t origin = 0;
  raft::Index index;  // of the entry that names the history; without one, the last applied
  // The membership's version, as in machine::ClusterRecord.
  std::uint32_t changes = 0;
  raft::EntryId latest_change;

  bool operator==(const HistoryStamp&) const = default;
};

// What a member tells its peers once a second, so that they can compare themselves with it.
struct Report {
  raft::Term led_term;       // 0: it does not lead
  raft::Index digest_index;  // 0: it has no digest yet
  std::uint64_t digest = 0;
  bool needs_snapshot = false;  // its log was made for joining, so it knows no members yet
};

struct Stamped {
  HistoryStamp stamp;
  Report report;                     // if the stamp says so
  std::span<const std::byte> inner;  // otherwise
};

HistoryStamp::Bytes encode(const HistoryStamp& stamp);
std::vector<std::byte> encode(HistoryStamp stamp, const Report& report);
// Nothing if the message has no stamp, or a malformed one. `inner` points into `bytes`.
std::optional<Stamped> decode_stamped(std::span<const std::byte> bytes);

// Whether the sender knows nothing of any history.
bool is_empty(const HistoryStamp& stamp);
// Whether two nodes can be of one history. Each stamp is as its node would send it to the other.
bool may_share_history(const HistoryStamp& a, const HistoryStamp& b);
// Of such nodes: whether `peer` may ask `own` for a vote, or lead it. `is_leading` tells the two
// apart.
bool may_be_led(const HistoryStamp& own, const HistoryStamp& peer, bool is_leading);

}  // namespace ringroad::consensus
