// The layout of a snapshot's records, for writing and reading alike; the table is in snapshot.h.
// Records of keys, events and log entries are those of answers.
#pragma once

#include "consensus/machine/snapshot.h"
#include "consensus/machine/snapshot_time.h"
#include "dataplane/base/coder.h"

namespace ringroad::machine {

inline constexpr std::uint64_t kSnapshotMagic = 0x31'48'43'4d'52'52;  // "RRMCH1"
// The longest: a log entry, event or key with its fields, or a session's answers.
inline constexpr std::size_t kRecordBytesMax = kValueBytesMax + kKeyBytesMax + 128;
static_assert(kLimitsCeiling.session_window * 32 + 64 <= kRecordBytesMax);
static_assert(kEntryBytesMax + 16 <= kRecordBytesMax);
static_assert(kQueueOpenJobsMax * 33 + kStreamFollowersMax * (kFollowerNameBytesMax + 10) +
                  kQueueWorkersMax * 20 + kSpansMax * 40 + kLostRangesMax * 16 + kSubjectBytesMax +
                  kIdRangesMax * 16 + 4096 <=
              kRecordBytesMax);

struct LeaseItem {
  LeaseId id;
  Lease lease;
};
struct SessionItem {
  ClientId id;
  Session session;
};
struct StreamRecord {
  Blob name;
  Stream stream;
};
template <typename Table>
struct TableRow {
  std::uint8_t table = 0;
  typename Table::Key key;
  typename Table::Value value;
};
// A block of the index from level 6 on. Only a subject's first entry has its name. Each later one
// has the distance back to the one before it.
struct BlockRow {
  struct Entry {
    std::uint64_t packed = 0, distance = 0;
    Bytes subject;
  };
  std::uint8_t table = 0, count = 0;
  EntryKey key;
  std::array<Entry, IndexedEntry::kBlock> entries;
};
struct TrailerItem {
  std::uint64_t hash = 0;
};

template <typename C, Coded<ClusterRecord> R>
void code(C& c, R& r) {
  c.number(r.history);
  code_id(c, r.named_at);
  c.number(r.origin);
  c.number(r.number_base);
  c.number(r.changes);
  c.zeros(4);
  code_id(c, r.latest_change.term);
  code_id(c, r.latest_change.index);
  code_nodes(c, r.described);
  for (const NodeId id : r.described) c.number(r.members[id.value].zone);
}

template <typename C, Coded<SnapshotHeader> H>
void code(C& c, H& h) {
  c.number(h.magic);
  code_id(c, h.level);
  code_flag(c, h.has_agreed_on_batches);
  c.zeros(3);
  for (auto* field : fields_of(h.limits)) c.number(*field);
  code_id(c, h.applied);
  code_nanos(c, h.clock);
  code_id(c, h.revision);
  code_id(c, h.compacted);
  code_id(c, h.log_first);
  const Rules rules = rules_of(h.level);
  const std::size_t counts =
      SnapshotHeader::kCounts - (rules.has_streams ? 0 : 1) - (rules.has_entry_tables ? 0 : 1);
  for (auto& count : std::span(h.counts).first(counts)) c.number(count);
  if (rules.has_cluster_record) code(c, h.cluster);
  if (!rules.bounds_memory) return;
  for (const NodeId id : h.cluster.described) {
    auto& bytes = h.cluster.members[id.value].state_bytes_max;
    c.number(bytes);
    if constexpr (C::kReads) c.require(bytes <= kUnlimited);
  }
  for (auto* turn : {&h.turns.workers, &h.turns.sweeps, &h.turns.tasks}) code_id(c, *turn);
  if (rules.counts_downtime) code_times(c, h);
}

template <typename C, Coded<LeaseItem> L>
void code(C& c, L& l) {
  code_id(c, l.id);
  code_nanos(c, l.lease.time_to_live);
  code_nanos(c, l.lease.expires_at);
}

template <typename C, typename N, typename A>
void code_remembered(C& c, N& number, A& answer) {
  code_id(c, number);
  code_enum(c, answer.status, kStatuses);
  code_flag(c, answer.more);
  c.zeros(2);
  c.number(answer.count);
  code_id(c, answer.revision);
  c.number(answer.value);
}

// Calls `with` for each answer that the session remembers, in the order of their numbers.
template <typename With>
void for_each_remembered(const Session& session, With with) {
  if (session.highest <= session.answered) return;
  const std::uint64_t span = session.highest.value - session.answered.value;
  for (std::uint64_t i = 1; i <= span; ++i) {
    const RequestNumber number{session.answered.value + i};
    if (const Answer* answer = session.find(number)) with(number, *answer);
  }
}

template <typename C, Coded<SessionItem> S>
void code(C& c, S& s) {
  auto& session = s.session;
  code_id(c, s.id);
  code_nanos(c, session.time_to_live);
  code_nanos(c, session.expires_at);
  code_id(c, session.answered);
  code_id(c, session.highest);
  std::uint32_t count = 0;
  if constexpr (!C::kReads) for_each_remembered(session, [&](auto, auto&) { ++count; });
  c.number(count);
  c.zeros(4);
  if constexpr (C::kReads) {
    RequestNumber before = session.answered;
    const std::uint64_t window = kLimitsCeiling.session_window;
    c.require(count <= window);
    for (std::uint32_t i = 0; i < count && c.wrong() == Wrong::kNothing; ++i) {
      RequestNumber number;
      Answer answer;
      code_remembered(c, number, answer);
      c.require(number > before && number <= session.highest &&
                number.value - session.answered.value <= window);
      if (c.wrong() == Wrong::kNothing) session.remember(number, answer);
      before = number;
    }
  } else {
    for_each_remembered(session, [&](const RequestNumber& number, const Answer& answer) {
      code_remembered(c, number, answer);
    });
  }
}

template <typename C, Coded<Blob> B>
void code_name(C& c, B& name, std::size_t bytes_max, std::size_t bytes_min = 1) {
  auto size = static_cast<std::uint16_t>(name.size());
  c.number(size);
  if constexpr (C::kReads) {
    c.require(size >= bytes_min && size <= bytes_max);
    name = Blob(c.take(size));
  } else {
    c.bytes(name.bytes());
  }
}

// A map whose keys ascend. `code_one` is given a key and its value.
template <typename C, typename Map, typename CodeOne>
void code_map(C& c, Map& map, std::size_t count_max, CodeOne code_one) {
  auto count = static_cast<std::uint32_t>(map.size());
  c.number(count);
  if constexpr (C::kReads) {
    c.require(count <= count_max);
    for (std::uint32_t i = 0; i < count && c.wrong() == Wrong::kNothing; ++i) {
      std::pair<typename Map::key_type, typename Map::mapped_type> one;
      code_one(one.first, one.second);
      c.require(map.empty() || map.key_comp()(map.rbegin()->first, one.first));
      map.insert(map.end(), std::move(one));
    }
  } else {
    for (const auto& [key, value] : map) code_one(key, value);
  }
}

template <typename C, Coded<Stream> S>
void code_losses(C& c, S& s) {
  c.number(s.lost_entries);
  code_map(c, s.lost, kLostRangesMax, [&c](auto& last, auto& first) {
    c.number(last);
    c.number(first);
  });
  if constexpr (C::kReads) c.require(s.lost_entries > 0 || !s.lost.empty());
}

template <typename C, Coded<Stream> S>
void code_schedule(C& c, S& s) {
  code_flag(c, s.is_scheduled);
  c.number(s.unindexed_until);
  if constexpr (C::kReads) c.require(s.is_scheduled || s.unindexed_until != 0);
  if (!s.is_scheduled) return;
  for (auto& span : s.spans) c.number(span.entries);
  for (auto& [position, hold] : s.held) {
    c.number(hold.ticket);
    code_enum(c, hold.phase, 4);
    if constexpr (C::kReads) s.unstored_jobs += hold.phase == JobHold::Phase::kUnstored ? 1 : 0;
  }
  code_map(c, s.workers, kQueueWorkersMax, [&c](auto& lease, auto& worker) {
    code_id(c, lease);
    c.number(worker.failures);
    c.number(worker.retries);
    code_nanos(c, worker.seen_at);
    if constexpr (C::kReads) c.require(worker.seen_at >= Nanos{});
  });
}

template <typename C, Coded<Stream> S>
void code_rules(C& c, S& s) {
  code(c, s.rules);
  if constexpr (C::kReads) c.require(s.is_scheduled && s.rules != QueueRules{});
  if (s.rules.start_interval == Nanos{}) return;
  code_nanos(c, s.credit.time);
  code_nanos(c, s.credit.filled_at);
  if constexpr (C::kReads)
    c.require(s.credit.time >= Nanos{} && s.credit.time <= s.credit_max() &&
              s.credit.filled_at >= Nanos{});
}

template <typename C, Coded<Stream> S>
void code_job_ids(C& c, S& s) {
  auto count = static_cast<std::uint16_t>(s.job_ids.size());
  c.number(count);
  if constexpr (C::kReads) {
    c.require(s.is_scheduled && count >= 1 && count <= kIdRangesMax);
    s.job_ids.resize(std::min<std::size_t>(count, kIdRangesMax));
  }
  for (auto& ids : s.job_ids) {
    c.number(ids.first);
    c.number(ids.last);
  }
}

template <typename C, Coded<IndexState> I>
void code(C& c, I& i) {
  if constexpr (C::kReads) i.is_on = true;
  code(c, i.rules);
  for (auto* field : {&i.backfill_from, &i.backfill_end, &i.sweep_from, &i.rollup_end,
                      &i.last_time_ns, &i.clock_zero_ns}) {
    c.number(*field);
  }
  code_name(c, i.rollup_subject, kSubjectBytesMax, 0);
  code_name(c, i.last_key, kIdempotencyKeyBytesMax, 0);
}

template <typename C, Coded<StreamRecord> R>
void code(C& c, R& r) {
  auto& s = r.stream;
  code_name(c, r.name, kStreamNameBytesMax);
  code_id(c, s.id);
  code(c, s.keep);
  for (auto* field : {&s.first, &s.last, &s.next}) c.number(*field);
  code_nanos(c, s.used_at);
  auto spans = static_cast<std::uint16_t>(s.spans.size());
  constexpr unsigned kLosses = 1, kService = 2;
  unsigned extras =
      (s.lost_entries > 0 || !s.lost.empty() ? kLosses : 0) | (s.service ? kService : 0);
  c.number(spans);
  code_enum(c, extras, 4);
  constexpr unsigned kSchedule = 1, kIndex = 2, kCreator = 4, kRules = 8, kIndexCreator = 16,
                     kSubjects = 32, kErased = 64, kJobIds = 128;
  unsigned parts = (s.is_scheduled || s.unindexed_until != 0 ? kSchedule : 0) |
                   (s.index.is_on ? kIndex : 0) | (s.creator != 0 ? kCreator : 0) |
                   (s.rules != QueueRules{} ? kRules : 0) |
                   (s.index.creator != Creator::kUnknown ? kIndexCreator : 0) |
                   (s.index.subjects.size() > 0 ? kSubjects : 0) |
                   (s.index.erased_first != 0 ? kErased : 0) | (s.job_ids.empty() ? 0 : kJobIds);
  code_enum(c, parts, 256);
  if constexpr (C::kReads) {
    c.require(spans <= kSpansMax);
    s.spans.resize(std::min<std::size_t>(spans, kSpansMax));
  }
  for (auto& span : s.spans) {
    c.number(span.last);
    c.number(span.bytes);
    code_nanos(c, span.begun);
    code_nanos(c, span.ended);
  }
  for (auto& row : s.rows) {
    c.number(row.name);
    c.number(row.entries);
  }
  code_map(c, s.held, kQueueOpenJobsMax, [&c](auto& position, auto& hold) {
    c.number(position);
    c.number(hold.attempt);
    code_id(c, hold.lease);
    code_nanos(c, hold.due);
  });
  code_map(c, s.returned, kQueueOpenJobsMax, [&c](auto& position, auto& attempts) {
    c.number(position);
    c.number(attempts);
  });
  code_map(c, s.followers, kStreamFollowersMax, [&c](auto& name, auto& position) {
    code_name(c, name, kFollowerNameBytesMax);
    c.number(position);
  });
  if ((extras & kLosses) != 0) code_losses(c, s);
  if constexpr (C::kReads) {
    if ((extras & kService) != 0) s.service.emplace();
  }
  if (s.service) code(c, *s.service);
  if ((parts & kSchedule) != 0) code_schedule(c, s);
  if ((parts & kIndex) != 0) code(c, s.index);
  if ((parts & kRules) != 0) code_rules(c, s);
  if ((parts & kIndexCreator) != 0) {
    code_enum(c, s.index.creator, 3);
    if constexpr (C::kReads) c.require(s.index.is_on && s.index.creator != Creator::kUnknown);
  }
  if ((parts & kSubjects) != 0) code_name(c, s.index.subjects, UINT16_MAX);
  if ((parts & kErased) != 0) {
    c.number(s.index.erased_first);
    c.number(s.index.erased_last);
    if constexpr (C::kReads)
      c.require(s.index.erased_first != 0 && s.index.erased_first <= s.index.erased_last);
  }
  if constexpr (C::kReads) c.require(s.index.is_on || (parts & (kSubjects | kErased)) == 0);
  if ((parts & kJobIds) != 0) code_job_ids(c, s);
  if ((parts & kCreator) == 0) return;
  c.number(s.creator);
  if constexpr (C::kReads) c.require(s.creator != 0);
}

template <typename C, typename Row>
void code_row_head(C& c, Row& row) {
  c.number(row.table);
  code_id(c, row.key.first);
}

template <typename C, Coded<TableRow<DeletedRanges>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  c.number(r.key.second);
  c.number(r.value);
}

template <typename C, Coded<TableRow<JobRecords>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  c.number(r.key.second);
  code_enum(c, r.value.phase, 5);
  constexpr unsigned kCrashed = 1, kSpent = 2, kExcused = 4;
  unsigned flags = (r.value.has_crashed ? kCrashed : 0) | (r.value.is_spent ? kSpent : 0) |
                   (r.value.excused != 0 ? kExcused : 0);
  code_enum(c, flags, 8);
  if ((flags & kExcused) != 0) c.number(r.value.excused);
  if constexpr (C::kReads) {
    r.value.has_crashed = (flags & kCrashed) != 0;
    r.value.is_spent = (flags & kSpent) != 0;
    c.require(((flags & kExcused) != 0) == (r.value.excused != 0));
  }
  c.number(r.value.passes);
  c.number(r.value.attempts);
  code_nanos(c, r.value.due);
  code_id(c, r.value.returned_by);
  code_name(c, r.value.error, kJobErrorBytesMax, 0);
}

template <typename C, Coded<TableRow<JobIds>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  for (auto* field : {&r.key.second, &r.value.first, &r.value.last}) c.number(*field);
}

template <typename C, Coded<TableRow<IdempotencyKeys>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  code_name(c, r.key.second, kIdempotencyKeyBytesMax);
  code_nanos(c, r.value.expires_at);
  c.number(r.value.position);
  c.number(r.value.id);
}

// A tag of 2 bytes is the size of a name, or kNear plus a distance, or kFar before a distance of 8.
template <typename C, Coded<BlockRow::Entry> E>
void code(C& c, E& e) {
  constexpr std::uint64_t kNear = kSubjectBytesMax, kFar = UINT16_MAX;
  c.number(e.packed);
  auto tag = static_cast<std::uint16_t>(e.distance == 0 ? e.subject.size()
                                                        : std::min(kNear + e.distance, kFar));
  c.number(tag);
  if (tag == kFar) c.number(e.distance);
  if constexpr (C::kReads) {
    c.require(tag != 0 && (tag != kFar || e.distance >= kFar - kNear));
    if (tag <= kNear) e.subject = c.take(tag);
    if (tag > kNear && tag != kFar) e.distance = tag - kNear;
  } else if (e.distance == 0) {
    c.bytes(e.subject);
  }
}

template <typename C, Coded<BlockRow> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  c.number(r.key.second);
  c.number(r.count);
  if constexpr (C::kReads) c.require(r.count >= 1 && r.count <= r.entries.size());
  for (std::size_t i = 0; i < r.count && i < r.entries.size(); ++i) code(c, r.entries[i]);
}

// Below level 6. An empty subject is that of the entry before.
template <typename C, Coded<TableRow<EntryIndex>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  c.number(r.key.second);
  auto count = static_cast<std::uint8_t>(r.value.size());
  c.number(count);
  if constexpr (C::kReads) {
    c.require(count >= 1);
    r.value.resize(count);
  }
  const IndexedEntry* before = nullptr;
  for (auto& entry : r.value) {
    c.number(entry.packed);
    Bytes subject = entry.subject.bytes();
    const auto repeats = [&] {
      return before != nullptr && same_bytes(before->subject.bytes(), subject);
    };
    if (repeats()) subject = {};
    code_sized(c, subject, kSubjectBytesMax);
    if constexpr (C::kReads) {
      c.require(before == nullptr ? !subject.empty()
                                  : before->offset() < entry.offset() && !repeats());
      entry.subject = subject.empty() && before != nullptr ? before->subject : Blob(subject);
    }
    before = &entry;
  }
}

template <typename C, Coded<TableRow<Expiries>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  c.number(r.key.second);
  code_nanos(c, r.value);
}

template <typename C, Coded<TableRow<GroupRecords>> R>
void code(C& c, R& r) {
  auto& g = r.value;
  code_row_head(c, r);
  code_name(c, r.key.second, kFollowerNameBytesMax);
  code(c, g.rules);
  code_name(c, g.filter, kFilterBytesMax, 0);
  code_name(c, g.timeouts, 8 * kTimeoutsMax, 8);
  code_name(c, g.record_key, kKeyBytesMax, 0);
  for (auto* field : {&g.id, &g.lasts_end, &g.deliveries, &g.delivered, &g.cursor, &g.remaining,
                      &g.counted_end}) {
    c.number(*field);
  }
  code_nanos(c, g.expires_at);
  code_nanos(c, g.subscribed_until);
  constexpr unsigned kContended = 1, kCounting = 2, kMissed = 4, kBound = 8;
  unsigned flags = (g.is_contended ? kContended : 0) |
                   (g.uncounted_subject.size() > 0 ? kCounting : 0) | (g.missed > 0 ? kMissed : 0) |
                   (g.subscribers.empty() ? 0 : kBound);
  code_enum(c, flags, 16);
  if constexpr (C::kReads) g.is_contended = (flags & kContended) != 0;
  if ((flags & kCounting) != 0) code_name(c, g.uncounted_subject, kSubjectBytesMax);
  if ((flags & kBound) != 0) {
    auto count = static_cast<unsigned>(g.subscribers.size() - 1);
    code_enum(c, count, GroupRecord::kSubscribersMax);
    if constexpr (C::kReads) g.subscribers.resize(count % GroupRecord::kSubscribersMax + 1);
    for (auto& lease : g.subscribers) code_id(c, lease);
  }
  if ((flags & kMissed) == 0) return;
  for (auto* field : {&g.missed, &g.reported, &g.reported_at}) c.number(*field);
  if constexpr (C::kReads) c.require(g.missed > 0 && g.reported <= g.missed);
}

template <typename C, Coded<TableRow<Subscriptions>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  code_name(c, r.key.second, kStreamNameBytesMax + kFollowerNameBytesMax);
  code_id(c, r.value.removed);
  c.number(r.value.entries);
}

template <typename C, Coded<TableRow<PendingRecords>> R>
void code(C& c, R& r) {
  code_row_head(c, r);
  for (auto* field : {&r.key.second.group, &r.key.second.position, &r.value.number})
    c.number(*field);
  c.number(r.value.attempts);
  code_nanos(c, r.value.due);
}

template <typename C, Coded<TableRow<Tasks>> R>
void code(C& c, R& r) {
  auto& t = r.value;
  code_row_head(c, r);
  code_enum(c, r.key.second.kind, kTaskKinds);
  for (auto* field : {&r.key.second.number, &t.first, &t.position, &t.end, &t.count})
    c.number(*field);
  code_nanos(c, t.time);
  code_name(c, t.text, kFilterBytesMax, 0);
  code_name(c, t.name, kKeyBytesMax, 0);
}

template <typename C, Coded<TrailerItem> T>
void code(C& c, T& t) {
  c.number(t.hash);
}

}  // namespace ringroad::machine
