// The requests about subjects (entries.h) and consumer groups (groups.h), and their items. They
// have the layout of level 2 (request.h). `key` names a topic or a queue, and `end` a group.
//
//   index           value: a declaration. Makes, changes or removes an indexed stream
//   backfill        after, value: older entries in order. The answer's value is the next one it
//   needs erase           the entries from `position` to `revision` that pass the filter `value`
//   declare group   value: a declaration. With kIfAbsent an existing group stays as it is
//   deliver         value: offers, if the group with the id `after` has made `revision` deliveries.
//                   The answer counts those that it took; its value is what remains
//   acknowledge     value: settlements. With `time`, the group has a subscriber for so long
//   describe index  the index; then the first and last position of each deleted range from
//                   `position` on
//   find entry      reads the first entry from `position` on that passes the filter `value`, after
//                   skipping `limit` of them. Also kBackwards
//   list subjects   value: a search. Items as in `read log`, with each subject's number of entries
//   describe group  the group
//   list offers     the group, and up to `limit` entries that it would deliver. Without any,
//   nothing
//
// With offers, `next` of `list offers` counts the missed entries that a reader has yet to report.
//
// A filter is a list of patterns with spaces between them. The empty one passes all subjects.
//
// Work is bounded (work.h). After `more`, `erase` continues at the answer's value, `find entry` at
// its `next` and `skip`, a group with an empty `deliver`, and `acknowledge` with the settlement at
// the answer's count.
//
// `describe index` and `list offers` give the cluster's level as `skip`, which the previous
// release's library reads. From level 6 on, `list offers` takes a `position` to begin at. And a
// group without acknowledgements can deliver a topic's entry that was deleted after its offer,
// since the reader has it already.
#pragma once

#include "consensus/machine/job_items.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

inline constexpr std::size_t kFilterBytesMax = 16'384;
inline constexpr std::size_t kTimeoutsMax = 1024;
// Delivered entries without an acknowledgement: of a group, and of all. Each group may have one.
inline constexpr std::uint64_t kGroupPendingMax = 262'144, kAllPendingMax = 4'000'000;
inline constexpr std::uint64_t kStreamGroupsMax = 10'000, kGroupsMax = 1'000'000;
// Of all groups of a stream, from level 6 on: each new entry is matched with these filters.
inline constexpr std::uint64_t kStreamFilterBytesMax = 1 << 20;

constexpr bool is_of_index(Kind kind) {
  return (kind >= Kind::kIndex && kind <= Kind::kAcknowledge) ||
         (kind >= Kind::kDescribeIndex && kind <= Kind::kListOffers);
}

// The first item of a value that was decoded.
template <typename Item>
Item item_in(Bytes value) {
  Item item;
  Reader reader(value);
  code(reader, item);
  return item;
}

// A key of the registry that a declaration writes in the same step. The gateway has its clients'
// configurations there.
struct RecordWrite {
  Bytes key = {};              // empty: none
  std::uint64_t revision = 0;  // of its last change, as a condition; 0: it must be absent
  Bytes value = {};            // empty: it stays as it is
  // A further condition: no key of its folder has changed at this revision, or later.
  std::uint64_t folder_revision = kAnyPosition;
};

template <typename C, Coded<RecordWrite> R>
void code(C& c, R& r) {
  code_sized(c, r.key, kKeyBytesMax);
  c.number(r.revision);
  c.number(r.folder_revision);
  code_sized(c, r.value, UINT16_MAX);
  if constexpr (C::kReads) c.require(r.key.empty() || text_in(r.key).starts_with(kGatewayKeys));
}

// ---- the index ----

// What an indexed stream has in addition to its Keep. A limit of 0 is none.
struct IndexRules {
  std::uint64_t entries_max = 0, subject_entries_max = 0;
  bool refuses_full_subject = false;  // else the subject's oldest entry goes
  bool keeps_for_groups = false;      // an entry goes when no group needs it
  bool allows_rollups = false;
  // The Keep of a queue cannot say these.
  bool drops_jobs = false;
  Nanos job_age_max = {};
  std::uint32_t mirrored_bytes_max = 0;  // a larger value stays in the registry (key_mirror.h)
  bool is_sealed = false;                // it takes no more entries
};

template <typename C, Coded<IndexRules> R>
void code(C& c, R& r) {
  c.number(r.entries_max);
  c.number(r.subject_entries_max);
  for (auto* flag : {&r.refuses_full_subject, &r.keeps_for_groups, &r.allows_rollups, &r.drops_jobs,
                     &r.is_sealed}) {
    code_flag(c, *flag);
  }
  code_duration(c, r.job_age_max);
  c.number(r.mirrored_bytes_max);
}

struct IndexDeclaration {
  RecordWrite record = {};
  // Removes the stream and its record instead, and the keys that begin with `folder`.
  bool removes = false;
  Bytes folder = {};
  Keep keep = {};
  std::uint32_t settings = kAllSettings;  // those of `keep` that an existing stream takes
  IndexRules rules = {};
  // A new stream begins there. A topic that gets its index now drops what is before.
  std::uint64_t first = 1;
  std::uint64_t time_ns = 0;  // the present, since 1970
};

template <typename C, Coded<IndexDeclaration> D>
void code(C& c, D& d) {
  code(c, d.record);
  code_flag(c, d.removes);
  code_sized(c, d.folder, kKeyBytesMax);
  code(c, d.keep);
  c.number(d.settings);
  code(c, d.rules);
  c.number(d.first);
  c.number(d.time_ns);
  if constexpr (C::kReads) {
    const std::string_view folder = text_in(d.folder);
    c.require(d.settings <= kAllSettings && d.first >= 1 && d.first <= kKeptBytesMax / 2 &&
              (folder.empty() || (folder.starts_with(kGatewayKeys) && folder.ends_with('/'))));
  }
}

// From level 8 on, the stream's subjects follow the declaration, as a filter (routes.h).
inline Bytes subjects_in(Bytes value) {
  IndexDeclaration declaration;
  Reader reader(value);
  code(reader, declaration);
  return reader.wrong() == Wrong::kNothing ? reader.rest() : Bytes();
}

// An entry that is older than its stream's index.
struct BackfillItem {
  std::uint64_t position = 0;
  std::uint32_t size_bytes = 0;
  Nanos age = {}, key_window = {};  // what is left of the window
  Bytes subject = {}, key = {};
};

template <typename C, Coded<BackfillItem> B>
void code(C& c, B& b) {
  c.number(b.position);
  c.number(b.size_bytes);
  code_duration(c, b.age);
  code_duration(c, b.key_window);
  code_sized(c, b.subject, kSubjectBytesMax);
  code_sized(c, b.key, kIdempotencyKeyBytesMax);
  if constexpr (C::kReads) c.require(!b.subject.empty());
}

struct IndexItem {
  std::uint64_t first = 1, last = 0, entries = 0, bytes = 0, subjects = 0, last_time_ns = 0;
  std::uint64_t backfill_from = 0, backfill_end = 0;  // both 0: the index is complete
  Bytes last_key = {};
};

template <typename C, Coded<IndexItem> I>
void code(C& c, I& i) {
  for (auto* field : {&i.first, &i.last, &i.entries, &i.bytes, &i.subjects, &i.last_time_ns,
                      &i.backfill_from, &i.backfill_end}) {
    c.number(*field);
  }
  code_sized(c, i.last_key, kIdempotencyKeyBytesMax);
}

// An answer with `more` may end with a subject whose number is 0. It only says where to continue.
struct SubjectSearch {
  Bytes pattern = {}, after = {};
};

template <typename C, Coded<SubjectSearch> S>
void code(C& c, S& s) {
  code_sized(c, s.pattern, kSubjectBytesMax);
  code_sized(c, s.after, kSubjectBytesMax);
}

// ---- groups ----

// kAll: an acknowledgement also covers all earlier entries.
enum class Acks : std::uint8_t { kNone, kAll, kExplicit };

struct GroupRules {
  Acks acks = Acks::kExplicit;
  std::uint32_t attempts_max = 0;  // 0: any number
  std::uint64_t pending_max = kGroupPendingMax;
  Nanos idle_max = {};       // an unused group goes after this time; 0: never
  bool is_follower = false;  // it is among the topic's named followers, so a full topic can wait
};

template <typename C, Coded<GroupRules> R>
void code(C& c, R& r) {
  code_enum(c, r.acks, 3);
  c.number(r.attempts_max);
  c.number(r.pending_max);
  code_duration(c, r.idle_max);
  code_flag(c, r.is_follower);
  if constexpr (C::kReads) c.require(r.pending_max >= 1 && r.pending_max <= kGroupPendingMax);
}

struct PendingItem {
  std::uint64_t position = 0, number = 0;  // of its first delivery
  std::uint32_t attempts = 0;
};

template <typename C, Coded<PendingItem> P>
void code(C& c, P& p) {
  c.number(p.position);
  c.number(p.number);
  c.number(p.attempts);
}

struct GroupDeclaration {
  RecordWrite record = {};  // it goes with the group
  GroupRules rules = {};
  Bytes filter = {};
  // For each attempt's acknowledgement, 8 bytes each (ns). The last one holds for all further ones.
  Bytes timeouts = {};
  // The state of a new group. Positions beyond the stream's end mean its end.
  std::uint64_t start = 1;
  std::uint64_t lasts_end = 0;  // up to here it wants only each subject's last entry
  std::uint64_t deliveries = 0;
  Bytes pending = {};
};

template <typename C, Coded<GroupDeclaration> D>
void code(C& c, D& d) {
  code(c, d.record);
  code(c, d.rules);
  code_sized(c, d.filter, kFilterBytesMax);
  code_sized(c, d.timeouts, 8 * kTimeoutsMax);
  for (auto* field : {&d.start, &d.lasts_end, &d.deliveries}) c.number(*field);
  code_sized(c, d.pending, UINT16_MAX);
  if constexpr (C::kReads) c.require(d.timeouts.size() >= 8 && d.start >= 1);
}

struct GroupItem {
  std::uint64_t id = 0, deliveries = 0;
  std::uint64_t delivered = 0;                         // the highest position
  std::uint64_t floor_number = 0, floor_position = 0;  // all up to these are acknowledged
  std::uint64_t pending = 0, repeated = 0;
  std::uint64_t remaining = 0;  // entries that it wants and has never delivered
  bool has_subscriber = false;
  bool is_contended = false;  // a reader has lost the race for the latest delivery
};

template <typename C, Coded<GroupItem> G>
void code(C& c, G& g) {
  for (auto* field : {&g.id, &g.deliveries, &g.delivered, &g.floor_number, &g.floor_position,
                      &g.pending, &g.repeated, &g.remaining}) {
    c.number(*field);
  }
  code_flag(c, g.has_subscriber);
  code_flag(c, g.is_contended);
}

struct OfferItem {
  std::uint64_t position = 0;
  std::uint32_t attempt = 1;
  bool is_new = false;    // it is among the remaining ones
  bool is_near = false;   // one read can get it together with the offer before it
  bool is_spent = false;  // a job without attempts. In `deliver`: it ends without a delivery
};

template <typename C, Coded<OfferItem> O>
void code(C& c, O& o) {
  c.number(o.position);
  c.number(o.attempt);
  for (auto* flag : {&o.is_new, &o.is_near, &o.is_spent}) code_flag(c, *flag);
}

}  // namespace ringroad::machine
