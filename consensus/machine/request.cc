#include "consensus/machine/request.h"

#include <bit>

#include "consensus/machine/absences.h"
#include "consensus/machine/batch_items.h"
#include "consensus/machine/downtime.h"
#include "consensus/machine/index_items.h"
#include "consensus/machine/renewal_item.h"
#include "consensus/machine/service_items.h"
#include "dataplane/base/coder.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// Rules for a request's values, besides its layout.
std::uint16_t flags_of(Kind kind, Level level) {
  switch (kind) {
    case Kind::kDelete:
    case Kind::kWatch:
    case Kind::kAwaitStreams:
      return kOfRange;
    case Kind::kCompareAndSwap:
      return kIfRevision | kIfValue | kIfAbsent | kThenDelete;
    case Kind::kRange:
      return kKeysOnly | kAtRevision;
    case Kind::kReadAll:
      return kNextPage;
    case Kind::kSeek:
      return rules_of(level).remembers_followers ? kIfAbsent | kOfRange : kIfAbsent;
    case Kind::kDeclare:
    case Kind::kDeclareGroup:
      return kIfAbsent;
    case Kind::kFindEntry:
      return kBackwards;
    case Kind::kErase:
      return rules_of(level).erases_payloads ? kFromFiles : 0;
    case Kind::kIndex:
      return rules_of(level).has_creators ? kShared : 0;
    case Kind::kListStreams:
      return kOfAgents;
    default:
      return 0;
  }
}

bool is_kind(std::uint8_t kind) {
  return (kind >= 1 && kind <= 40) || (kind >= 48 && kind <= 60) || (kind >= 64 && kind <= 89);
}

Level version_of(const Request& r) { return r.follows == 0 ? level_of(r.kind) : kLevelKnown; }

template <typename C, typename R>
void code_head(C& c, R& r) {
  auto version = static_cast<std::uint8_t>(std::max(r.version, version_of(r)).value);
  auto kind = static_cast<std::uint8_t>(r.kind);
  c.number(version);
  c.number(kind);
  c.number(r.flags);
  c.number(r.follows);
  code_id(c, r.session);
  code_id(c, r.number);
  code_id(c, r.answered);
  if constexpr (C::kReads) {
    r.version = Level{version};
    r.kind = is_kind(kind) ? static_cast<Kind>(kind) : Kind::kNone;
  }
}

template <typename C, typename R>
void code_span(C& c, R& r) {
  c.template size<std::uint16_t>(r.key, kKeyBytesMax);
  c.template size<std::uint16_t>(r.end, kKeyBytesMax);
  c.number(r.limit);
  c.bytes(r.key);
  c.bytes(r.end);
}

template <typename C, typename R>
void code_of_streams(C& c, R& r) {
  code_id(c, r.position);
  c.number(r.after);
  code_id(c, r.lease);
  code_nanos(c, r.time);
  code_id(c, r.revision);
  c.number(r.limit);
  c.template size<std::uint16_t>(r.key, kKeyBytesMax);
  c.template size<std::uint16_t>(r.end, kKeyBytesMax);
  c.template size<std::uint32_t>(r.value, kValueBytesMax);
  c.zeros(4);
  c.bytes(r.key);
  c.bytes(r.end);
  c.bytes(r.value);
}

template <typename C, typename R>
void code_body(C& c, R& r) {
  switch (r.kind) {
    case Kind::kPut:
      code_id(c, r.lease);
      c.template size<std::uint16_t>(r.key, kKeyBytesMax);
      c.zeros(2);
      c.template size<std::uint32_t>(r.value, kValueBytesMax);
      c.bytes(r.key);
      c.bytes(r.value);
      break;
    case Kind::kCompareAndSwap:
      code_id(c, r.revision);
      code_id(c, r.lease);
      c.template size<std::uint16_t>(r.key, kKeyBytesMax);
      c.zeros(2);
      c.template size<std::uint32_t>(r.expected, kValueBytesMax);
      c.template size<std::uint32_t>(r.value, kValueBytesMax);
      c.zeros(4);
      c.bytes(r.key);
      c.bytes(r.expected);
      c.bytes(r.value);
      break;
    case Kind::kWatch:
      code_id(c, r.revision);
      c.number(r.skip);
      c.zeros(4);
      code_span(c, r);
      break;
    case Kind::kDelete:
    case Kind::kRange:
      if (r.kind == Kind::kRange && r.has(kAtRevision)) code_id(c, r.revision);
      code_span(c, r);
      break;
    case Kind::kGet:
      c.template size<std::uint16_t>(r.key, kKeyBytesMax);
      c.zeros(6);
      c.bytes(r.key);
      break;
    case Kind::kGrantLease:
    case Kind::kOpenSession:
      code_nanos(c, r.time);
      break;
    case Kind::kKeepLease:
    case Kind::kRevokeLease:
    case Kind::kLeaseLeft:
      code_id(c, r.lease);
      break;
    case Kind::kAppend:
      c.template size<std::uint32_t>(r.value, kPayloadBytesMax);
      c.zeros(4);
      c.bytes(r.value);
      break;
    case Kind::kReadLog:
      code_id(c, r.position);
      c.number(r.limit);
      c.zeros(4);
      break;
    case Kind::kReadAll:
      code_id(c, r.reading);
      c.template size<std::uint16_t>(r.key, kKeyBytesMax);
      c.zeros(6);
      c.bytes(r.key);
      break;
    case Kind::kListLeases:
    case Kind::kListSessions:
      c.number(r.after);
      c.number(r.limit);
      c.zeros(4);
      break;
    case Kind::kAdvanceClock:
      code_id(c, r.term);
      code_nanos(c, r.time);
      break;
    case Kind::kRaiseLevel:
      code_id(c, r.level);
      c.zeros(4);
      break;
    case Kind::kKeepSession:
    case Kind::kCloseSession:
    case Kind::kNone:
      break;
    default:
      code_of_streams(c, r);
  }
}

bool session_makes_sense(const Request& r) {
  if (r.follows != 0 && (!may_follow(r.kind) || r.follows >= r.number.value)) return false;
  switch (r.kind) {
    case Kind::kOpenSession:
    case Kind::kAdvanceClock:
    case Kind::kRaiseLevel:
    case Kind::kRecordLoss:
    case Kind::kNameHistory:
    case Kind::kDescribeMember:
    case Kind::kTakeDigest:
    case Kind::kLimitState:
    case Kind::kBury:
    case Kind::kReportClock:
    case Kind::kKeepLeases:
      return r.session == kNoClient && r.number.value == 0 && r.answered.value == 0;
    case Kind::kKeepSession:
    case Kind::kCloseSession:
      return r.session != kNoClient && r.number.value == 0 && r.answered.value == 0;
    default:
      break;
  }
  if (r.session == kNoClient) return r.number.value == 0 && r.answered.value == 0;
  return !is_query(r.kind) && r.answered < r.number;
}

bool condition_makes_sense(const Request& r) {
  if (std::popcount(static_cast<unsigned>(r.flags & (kIfRevision | kIfValue | kIfAbsent))) != 1) {
    return false;
  }
  if (!r.has(kIfRevision) && r.revision.value != 0) return false;
  if (!r.has(kIfValue) && !r.expected.empty()) return false;
  return !r.has(kThenDelete) || (!r.has(kIfAbsent) && r.value.empty() && r.lease == kNoLease);
}

template <typename Item>
bool is_row(Bytes value, std::size_t items_max) {
  std::size_t items = 0;
  const bool is_good = for_each_item<Item>(value, [&](const Item&) {
    ++items;
    return items <= items_max;
  });
  return is_good && items >= 1 && items <= items_max;
}

bool are_settlements(Bytes value, std::size_t items_max, Verdict last = Verdict::kDead) {
  std::size_t items = 0;
  bool are_known = true;
  const bool is_good = for_each_item<Settlement>(value, [&](const Settlement& job) {
    are_known = job.verdict <= last;
    return ++items <= items_max && are_known;
  });
  return is_good && are_known && items >= 1 && items <= items_max;
}

constexpr unsigned kAt = 1, kId = 2, kLease = 4, kTime = 8, kRevision = 16, kLimit = 32;
constexpr unsigned kEnd = 64, kValue = 128;

// Returns a test of whether the request uses the fields `must`, and otherwise only those in `may`.
auto field_test(const Request& r) {
  const auto bit = [](bool is_set, unsigned field) { return is_set ? field : 0; };
  const unsigned used = bit(r.position.value != 0, kAt) | bit(r.after != 0, kId) |
                        bit(r.lease != kNoLease, kLease) | bit(r.time != Nanos{}, kTime) |
                        bit(r.revision.value != 0, kRevision) | bit(r.limit != 0, kLimit) |
                        bit(!r.end.empty(), kEnd) | bit(!r.value.empty(), kValue);
  return [used](unsigned must, unsigned may) { return (used & ~may) == must; };
}

bool index_body_makes_sense(const Request& r, Level level) {
  const auto uses = field_test(r);
  const bool has_filter = r.value.size() <= kFilterBytesMax;
  const std::string_view name = text_in(r.key);
  if (name.size() < 3 || (!name.starts_with("t/") && !name.starts_with("q/"))) return false;
  switch (r.kind) {
    case Kind::kIndex: {
      const Bytes subjects = rules_of(level).stores_by_subject ? subjects_in(r.value) : Bytes();
      return uses(kValue, 0) &&
             is_row<IndexDeclaration>(r.value.first(r.value.size() - subjects.size()), 1);
    }
    case Kind::kBackfill:
      return uses(kId, kValue) && (r.value.empty() || is_row<BackfillItem>(r.value, kScanMax));
    case Kind::kErase:
      return uses(kAt | kRevision, kId | kValue) && has_filter;
    case Kind::kDeclareGroup:
      return uses(kEnd | kValue, 0) && is_row<GroupDeclaration>(r.value, 1);
    case Kind::kDeliver:
      return uses(kId | kEnd, kRevision | kValue | (rules_of(level).reports_gaps ? kAt : 0)) &&
             (r.value.empty() || is_row<OfferItem>(r.value, kTakenMax));
    case Kind::kAcknowledge:
      return uses(kEnd, kValue | kTime | kLease) && r.time >= Nanos{} && r.time <= kTimeToLiveMax &&
             (r.value.empty() || are_settlements(r.value, kScanMax));
    case Kind::kDescribeIndex:
      return uses(0, kAt);
    case Kind::kFindEntry:
      return uses(kAt, kLimit | kValue) && has_filter;
    case Kind::kListSubjects:
      return uses(kValue, 0) && is_row<SubjectSearch>(r.value, 1);
    case Kind::kDescribeGroup:
      return uses(kEnd, 0);
    default:
      return uses(kEnd | kLimit, kAt) && r.limit <= kTakenMax;
  }
}

bool cluster_body_makes_sense(const Request& r) {
  const auto uses = field_test(r);
  if (!r.key.empty()) return false;
  if (r.kind == Kind::kJumpRevision) {
    return uses(0, kRevision | kTime | kLimit) && r.time >= Nanos{} && r.limit <= 1;
  }
  if (r.kind == Kind::kReportClock) {
    return uses(kLimit | kId, kTime | kAt | kRevision) && r.limit <= kNodesMax &&
           r.time >= Nanos{} && r.time < kClockMax &&
           r.revision.value <= static_cast<std::uint64_t>(ClockReport::kLastOfTerm);
  }
  if (r.kind == Kind::kHoldLeases) {
    return uses(kLimit | kId, kTime) && r.limit <= kNodesMax && r.after <= UINT32_MAX &&
           r.time >= Nanos{} && r.time <= kAbsenceMax;
  }
  if (r.kind == Kind::kNameHistory) return uses(kId, kTime) && r.time >= Nanos{};
  return r.kind == Kind::kTakeDigest ? uses(0, 0) : uses(kLimit, kId) && r.limit <= kNodesMax;
}

bool are_outputs(Bytes value) {
  bool are_good = is_row<OutputItem>(value, kOutputsMax);
  for_each_item<OutputItem>(value, [&](const OutputItem& output) {
    return are_good = are_good && output.topic.size() > 2 &&
                      text_in(output.topic).starts_with("t/") &&
                      is_row<EntryItem>(output.entries, kScanMax);
  });
  return are_good;
}

bool service_body_makes_sense(const Request& r) {
  const auto uses = field_test(r);
  if (r.key.size() > kStreamNameBytesMax || !text_in(r.key).starts_with(kServicePrefix))
    return false;
  const bool names_staged =
      text_in(r.end).starts_with(kStagedPrefix) && r.end.size() <= kFollowerNameBytesMax;
  switch (r.kind) {
    case Kind::kSubmit:
      return uses(kValue, 0) && r.value.size() >= ServiceEntry::kBytes &&
             is_row<ServiceEntry>(r.value.first(ServiceEntry::kBytes), 1) &&
             item_in<ServiceEntry>(r.value).kind < ServiceEntry::Kind::kClientEnd;
    case Kind::kReportReplica:
      return uses(kLease | kValue, kId) && is_row<ReplicaReport>(r.value, 1);
    case Kind::kBeginSnapshot:
      return uses(kId | kLease | kEnd, 0) && names_staged;
    case Kind::kStoreSnapshot:
      return uses(kId | kLease | kEnd | kValue, 0) && names_staged &&
             is_row<ServiceSnapshot>(r.value, 1);
    case Kind::kPublishOutput:
      return uses(kId | kValue, kAt) && are_outputs(r.value);
    default:
      return uses(0, kEnd);
  }
}

// Not inlined, so that the other kinds do not pay for it.
[[gnu::noinline]] bool stream_body_makes_sense(const Request& r, Level level) {
  const auto uses = field_test(r);
  if (level_of(r.kind) == kLevelHistory || r.kind == Kind::kLimitState ||
      r.kind == Kind::kReportClock || r.kind == Kind::kHoldLeases) {
    return cluster_body_makes_sense(r);
  }
  if (is_batch(r.kind)) {
    // Another CPU has written the items, and each one's size leads to the next.
    for (std::size_t at = 0; at < r.value.size(); at += 64) __builtin_prefetch(&r.value[at]);
    return r.key.empty() && uses(kValue, 0) &&
           (r.kind == Kind::kPutBatch ? is_row<PutItem>(r.value, kBatchPutsMax)
                                      : is_row<EntryItem>(r.value, kBatchProposalsMax));
  }
  if (is_of_service(r.kind)) return service_body_makes_sense(r);
  if (r.kind == Kind::kListStreams || r.kind == Kind::kListQueues) return uses(0, kEnd | kLimit);
  if (r.kind == Kind::kListLosses) return uses(0, 0);
  if (r.kind == Kind::kKeepLeases)
    return r.key.empty() && uses(kValue, 0) && is_row<RenewalItem>(r.value, kRenewalsMax);
  if (r.kind == Kind::kAwaitStreams) return uses(0, kAt) && (!r.has(kOfRange) || r.key.size() > 2);
  if (r.kind == Kind::kBackUp) return r.key.empty() && (uses(0, 0) || uses(kId | kAt, 0));
  if (r.kind == Kind::kPutWhile) return !r.key.empty() && uses(kEnd | kRevision, kValue);
  if (r.key.empty() || r.key.size() > kStreamNameBytesMax || r.end.size() > kFollowerNameBytesMax) {
    return false;
  }
  if (is_of_index(r.kind)) return index_body_makes_sense(r, level);
  if (r.kind == Kind::kRecordLoss) return uses(kId | kAt | kRevision, 0);
  const std::string_view key = text_in(r.key), end = text_in(r.end);
  if (key.starts_with(kPiecesPrefix)) return false;  // only their entry leads to them
  const auto items_max = [&](std::size_t most) -> std::size_t {
    return end.empty()                                                         ? most
           : end.starts_with(kStagedPrefix) && !key.starts_with(kStagedPrefix) ? 1
                                                                               : 0;
  };
  switch (r.kind) {
    case Kind::kDeclare:
      return uses(kValue, 0) && is_row<Keep>(r.value, 1);
    case Kind::kConfigure:
      return uses(kValue | kLimit, 0) && r.limit <= kAllSettings && is_row<Keep>(r.value, 1);
    case Kind::kRemoveStream:
      return uses(0, kEnd);
    case Kind::kPublish:
    case Kind::kPost:
      return uses(kValue, kId | kEnd | kRevision | (r.after == 0 ? 0U : unsigned{kAt})) &&
             (r.kind == Kind::kPost ? is_row<PostItem> : is_row<EntryItem>)(r.value,
                                                                            items_max(kScanMax));
    case Kind::kTake:
      return uses(kLease | kLimit, 0) && r.limit <= kTakenMax;
    case Kind::kSettle:
    case Kind::kReport:
      return uses(kId | kValue, kLease | kEnd) &&
             are_settlements(r.value, items_max(kTakenMax),
                             r.kind == Kind::kSettle          ? Verdict::kWorking
                             : rules_of(level).tracks_starts  ? Verdict::kSpent
                             : rules_of(level).judges_workers ? Verdict::kRejected
                                                              : Verdict::kDead);
    case Kind::kSetQueue:
      return uses(kValue | kLimit, 0) && r.limit <= kAllRules && is_row<QueueRules>(r.value, 1);
    case Kind::kBury:
      return uses(kId | kValue, 0) && is_row<Burial>(r.value, 1);
    case Kind::kBuryJob:
      return uses(kId | kValue, kLease | kEnd) && key.size() > 2 &&
             is_row<Burial>(r.value, items_max(1)) && is_dead(item_in<Burial>(r.value).end.verdict);
    case Kind::kAwaitRevocation:
      return uses(kId | kLease, kAt);
    case Kind::kAwaitEnds:
      return key.starts_with("q/") && uses(kValue, kAt) && is_row<PositionItem>(r.value, kTakenMax);
    case Kind::kClaim:
      return uses(kId | kLease | kLimit | kRevision,
                  kAt | (rules_of(level).tracks_starts ? kValue : 0)) &&
             r.limit <= kTakenMax && r.revision.value <= UINT32_MAX &&
             (r.value.empty() || is_row<PositionItem>(r.value, 1));
    case Kind::kCancel:
      return uses(kId | kValue, kRevision) && are_settlements(r.value, 1);
    case Kind::kDeleteLetter:
    case Kind::kPurge:
      return uses(kId | kAt, 0);
    case Kind::kShortenKeyWindow:
      return uses(kTime, 0) && r.time > Nanos{} && r.time <= kKeptTimeMax;
    case Kind::kAwaitWork:
      return uses(kLease, 0);
    case Kind::kReadJob:
      return uses(kRevision, 0);
    case Kind::kListJobs:
      return uses(kId | kRevision, 0) ||
             (uses(kId | kValue, 0) && is_row<PositionItem>(r.value, kTakenMax));
    case Kind::kSeek:
      return uses(kAt | kEnd, kId) &&
             (!r.has(kOfRange) || (r.has(kIfAbsent) && key.starts_with("t/") && key.size() > 2 &&
                                   key.find(' ') == key.npos));
    case Kind::kReadStream:
      return uses(kAt, kId | kLimit | kTime | kRevision |
                           (key.starts_with(kEndedPrefix) ? kLease : 0)) &&
             r.time >= Nanos{};
    default:
      return uses(0, 0);
  }
}

bool body_makes_sense(const Request& r, Level level) {
  const bool of_one_key = !r.has(kOfRange);
  switch (r.kind) {
    case Kind::kPut:
    case Kind::kGet:
      return !r.key.empty();
    case Kind::kDelete:
      return !of_one_key || (!r.key.empty() && r.end.empty() && r.limit == 0);
    case Kind::kWatch:
      return !of_one_key || (!r.key.empty() && r.end.empty());
    case Kind::kCompareAndSwap:
      return !r.key.empty() && condition_makes_sense(r);
    case Kind::kReadAll:
      return r.reading == kNoReading ? r.key.empty() && r.flags == 0
                                     : r.key.empty() || !r.has(kNextPage);
    case Kind::kGrantLease:
    case Kind::kOpenSession:
      return r.time >= kTimeToLiveMin && r.time <= kTimeToLiveMax;
    case Kind::kAdvanceClock:
      return r.time >= Nanos{0} && r.time <= kClockMax;
    default:
      return level_of(r.kind) == kLevelFirst || stream_body_makes_sense(r, level);
  }
}

}  // namespace

// Flattened, so that the coder's state stays in registers: each request is decoded several times.
[[gnu::flatten]] std::size_t encoded_bytes(const Request& request) {
  Counter counter;
  code_head(counter, request);
  code_body(counter, request);
  return counter.counted();
}

[[gnu::flatten]] std::size_t encode(const Request& request, std::span<std::byte> to) {
  Writer writer(to);
  code_head(writer, request);
  code_body(writer, request);
  return encoded_bytes(request);
}

[[gnu::flatten]] Status decode(Bytes bytes, Level level, Request& r) {
  static constexpr Request kEmpty{};  // `r = {}` would copy one from the stack, and wait for it
  r = kEmpty;
  Reader reader(bytes);
  code_head(reader, r);
  if (reader.wrong() == Wrong::kShort) return Status::kBadRequest;
  if (r.version.value == 0) return Status::kBadRequest;
  if (r.version > level || r.kind == Kind::kNone || r.version != version_of(r)) {
    // Before level 8, `follows` had to be zero.
    const bool is_misplaced = r.follows != 0 && r.kind != Kind::kNone && r.version <= level &&
                              r.version == level_of(r.kind);
    return is_misplaced ? Status::kBadRequest : Status::kUnsupported;
  }
  code_body(reader, r);
  if (reader.wrong() == Wrong::kTooLarge) return Status::kTooLarge;
  const bool is_good = reader.wrong() == Wrong::kNothing && reader.rest().empty() &&
                       (r.flags & ~flags_of(r.kind, level)) == 0 && session_makes_sense(r) &&
                       body_makes_sense(r, level);
  return is_good ? Status::kOk : Status::kBadRequest;
}

std::string successor(Bytes key) {
  std::string after(reinterpret_cast<const char*>(key.data()), key.size());
  after.push_back('\0');
  return after;
}

}  // namespace ringroad::machine
