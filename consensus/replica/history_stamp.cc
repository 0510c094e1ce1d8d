#include "consensus/replica/history_stamp.h"

#include "dataplane/base/coder.h"

namespace ringroad::consensus {

namespace {

constexpr std::uint16_t kStampFront = 0x0400;
constexpr std::size_t kReportBytes = 24;
constexpr std::uint64_t kStampNumberMax = ~std::uint64_t{0} >> 1;  // as Raft's terms and indexes

template <typename C, typename S>
void code_stamp(C& c, S& s) {
  std::uint16_t front = kStampFront;
  c.number(front);
  code_flag(c, s.is_named);
  code_flag(c, s.has_pending_change);
  code_flag(c, s.knows_receiver);
  code_flag(c, s.is_report);
  c.zeros(2);
  c.number(s.history);
  c.number(s.origin);
  code_id(c, s.index);
  c.number(s.changes);
  c.zeros(4);
  code_id(c, s.latest_change.term);
  code_id(c, s.latest_change.index);
  if constexpr (C::kReads) {
    c.require(front == kStampFront && s.is_named == (s.changes != 0) &&
              (!s.is_named || s.history != 0) && s.latest_change.term.value <= kStampNumberMax);
  }
}

template <typename C, typename R>
void code_report(C& c, R& r) {
  code_id(c, r.led_term);
  code_id(c, r.digest_index);
  c.number(r.digest);
}

// Within one history, each change of members has a higher index than the one before. Otherwise a
// copy of a member has changed its members by itself, and neither side may stop for the other.
bool have_forked(const HistoryStamp& a, const HistoryStamp& b) {
  if (a.changes == b.changes) return a.latest_change != b.latest_change;
  const HistoryStamp& earlier = a.changes < b.changes ? a : b;
  const HistoryStamp& later = a.changes < b.changes ? b : a;
  return later.latest_change.index <= earlier.latest_change.index ||
         later.latest_change.term < earlier.latest_change.term;
}

}  // namespace

HistoryStamp::Bytes encode(const HistoryStamp& stamp) {
  HistoryStamp::Bytes bytes;
  Writer writer(bytes);
  code_stamp(writer, stamp);
  return bytes;
}

std::vector<std::byte> encode(HistoryStamp stamp, const Report& report) {
  stamp.is_report = true;
  std::vector<std::byte> bytes(HistoryStamp::kBytes + kReportBytes);
  Writer writer(bytes);
  code_stamp(writer, stamp);
  code_report(writer, report);
  if (report.needs_snapshot) bytes.push_back(std::byte{1});
  return bytes;
}

// A report of 0.5.0 ends before needs_snapshot. Further bytes are ignored, so that a later release
// can add to it.
std::optional<Stamped> decode_stamped(std::span<const std::byte> bytes) {
  if (bytes.empty() || bytes[0] != std::byte{}) return std::nullopt;
  Reader reader(bytes);
  Stamped stamped;
  code_stamp(reader, stamped.stamp);
  if (stamped.stamp.is_report) {
    code_report(reader, stamped.report);
    stamped.report.needs_snapshot = !reader.rest().empty() && reader.rest()[0] == std::byte{1};
  } else {
    stamped.inner = reader.rest();
  }
  return reader.wrong() == Wrong::kNothing ? std::optional(stamped) : std::nullopt;
}

bool is_empty(const HistoryStamp& stamp) {
  return stamp.history == 0 && stamp.origin == 0 && stamp.index == raft::Index{};
}

bool may_share_history(const HistoryStamp& a, const HistoryStamp& b) {
  if (a.is_named && b.is_named) return a.history == b.history && !have_forked(a, b);
  if (is_empty(a) || is_empty(b)) return true;
  if (a.origin != b.origin) return false;
  if (!a.is_named && !b.is_named) return true;
  const HistoryStamp& named = a.is_named ? a : b;
  const HistoryStamp& unnamed = a.is_named ? b : a;
  // It has applied other entries in the place of the name.
  if (unnamed.index >= named.index) return false;
  // It had the name before, so it was restored a second time.
  return !(unnamed.origin != 0 && named.knows_receiver && unnamed.history != named.history);
}

bool may_be_led(const HistoryStamp& own, const HistoryStamp& peer, bool is_leading) {
  if (own.is_named) {
    // A leader has every committed entry in its log, though it may not have applied them all.
    return peer.history == own.history && (peer.changes >= own.changes || peer.has_pending_change);
  }
  // The named node may be left over from an earlier restore of the same backup. If it leads without
  // this node's vote, its history has a majority.
  return own.origin == 0 || (peer.origin == own.origin &&
                             (!peer.is_named || peer.history == own.history || is_leading));
}

}  // namespace ringroad::consensus
