#include "consensus/machine/groups.h"

#include "consensus/machine/entries.h"
#include "consensus/machine/queue.h"

namespace ringroad::machine {
namespace {

// A reader holds the payloads of all offers at once.
constexpr std::uint64_t kOffersBytesMax = 4 << 20;
// Up to this distance, reading the entries between two offers costs less than a second read.
constexpr std::uint64_t kNearPositions = 8, kNearBytesMax = 2048;
// How long a reader may take to report a spent entry, before another one does.
constexpr Nanos kReservationTime = seconds(5);

}  // namespace

bool is_needed(const Stream& stream, const StreamTables& tables, std::uint64_t position,
               Bytes subject) {
  const auto& groups = tables.groups.map();
  for (auto at = groups.lower_bound(std::pair{stream.id, Bytes()});
       at != groups.end() && at->first.first == stream.id; ++at) {
    const GroupView group(stream, tables, at->second);
    tables.work.add(at->second.pending > 0 ? kLookupWork : 1);
    if (position >= at->second.cursor
            ? group.wants(position, subject)
            : (at->second.pending > 0 && tables.pending.find(group.key(position)) != nullptr) ||
                  group.first_aside(position) == position)
      return true;
  }
  tables.work.add(stream.followers.size());
  return std::ranges::any_of(stream.followers, [&](const auto& follower) {
    if (follower.second > position) return false;
    const GroupRecord* const group = tables.groups.named(stream.id, follower.first.bytes());
    return group == nullptr || !group->rules.is_follower;
  });
}

bool drop_pending(Stream& stream, StreamTables& tables, StreamNews& news, Nanos now,
                  std::uint64_t group) {
  const auto record = tables.groups.with_id(group);
  const bool is_gone = record == tables.groups.map().end();
  while (const std::uint64_t position = tables.pending.first_from({stream.id, {group, 0}})) {
    if (!is_gone && position >= stream.first) break;
    if (!tables.work.allows_more()) return false;
    if (!is_gone) {
      Group living(stream, tables, news, now, record);
      living.take_pending(position);
      living.add_missed(1);
      continue;
    }
    tables.pending.erase(
        tables.pending.map().find(PendingRecords::Key{stream.id, {group, position}}));
    const JobRecord* const job = tables.jobs.find({stream.id, position});
    if (job != nullptr && job->phase == JobRecord::Phase::kInGroup)
      Queue(stream, tables, news, now).take_from_group(position);
  }
  return true;
}

// ---- looking ----

std::uint64_t GroupView::first_aside(std::uint64_t from) const {
  if (!tables_.rules.keeps_spent || group_.rules.attempts_max == 0) return 0;
  tables_.work.add(kLookupWork);
  return tables_.pending.first_from(aside_key(from));
}

std::uint64_t GroupView::first_needed() const {
  std::uint64_t first = group_.cursor;
  if (group_.pending > 0) {
    tables_.work.add(kLookupWork);
    first = tables_.pending.first_from(key(0));
  }
  const std::uint64_t aside = first_aside(0);
  return aside == 0 ? first : std::min(first, aside);
}

GroupItem GroupView::describe(Nanos now) const {
  const std::uint64_t unread = stream_.last + 1 - std::max(group_.cursor, stream_.first);
  GroupItem item{.id = group_.id,
                 .deliveries = group_.deliveries,
                 .delivered = group_.delivered,
                 .floor_number = group_.deliveries,
                 .floor_position = group_.deliveries == 0 ? 0 : group_.delivered,
                 .pending = group_.pending,
                 .repeated = group_.repeated,
                 .remaining = stream_.is_indexed() ? group_.remaining : unread,
                 .has_subscriber = group_.subscribed_until > tables_.uptime(now) + kClockStep,
                 .is_contended = group_.is_contended};
  if (const std::uint64_t first = tables_.pending.first_from(key(0))) {
    item.floor_number = tables_.pending.find(key(first))->number - 1;
    item.floor_position = item.floor_number == 0 ? 0 : first - 1;
  }
  return item;
}

bool GroupView::is_current(std::uint64_t position, Bytes subject) const {
  if (position > group_.lasts_end) return true;
  const std::uint64_t later = tables_.entries.next_of(stream_.id, subject, position);
  return later == 0 || later > group_.lasts_end;
}

bool GroupView::wants(std::uint64_t position, Bytes subject) const {
  tables_.work.add(match_work(group_.filter.bytes(), subject));
  return passes(group_.filter.bytes(), subject) && is_current(position, subject);
}

std::uint64_t GroupView::room() const {
  std::uint64_t room =
      group_.rules.pending_max - std::min(group_.pending, group_.rules.pending_max);
  if (group_.rules.acks == Acks::kNone) {
    room = kTakenMax;
  } else if (!tables_.shares.admits(stream_.id.value, StateTable::kUnacknowledged)) {
    room = group_.pending == 0 ? 1 : 0;
  }
  return std::min(room, stream_.starts_allowed());
}

void GroupView::scan(Scan& scan, absl::FunctionRef<bool(std::uint64_t)> visit) const {
  if (!stream_.is_indexed()) {
    scan.position = std::max(scan.position, stream_.first);
    while (!scan.is_done() && visit(scan.position)) ++scan.position;
    return;
  }
  constexpr std::int64_t kLookupCost = 8;
  tables_.entries.scan(stream_.id, group_.filter.bytes(), scan,
                       [&](std::uint64_t at, const auto& entry) {
                         if (is_current(at, entry.subject.bytes()) && !visit(at)) return false;
                         if (at <= group_.lasts_end) scan.budget -= kLookupCost;
                         return true;
                       });
}

std::uint32_t GroupView::first_attempt(std::uint64_t position) const {
  if (!stream_.keep.is_queue) return 1;
  tables_.work.add(kLookupWork);
  if (const JobRecord* const job = tables_.jobs.find({stream_.id, position})) {
    return job->phase == JobRecord::Phase::kReady && !job->is_spent ? job->attempts + 1 : 0;
  }
  return stream_.held.contains(position) ? 0 : 1;
}

bool GroupView::is_returned_job(std::uint64_t position) const {
  if (!stream_.keep.is_queue || position >= group_.cursor) return false;
  const IndexedEntry* const entry = tables_.entries.entry(stream_.id, position);
  return entry != nullptr && wants(position, entry->subject.bytes()) &&
         first_attempt(position) != 0;
}

std::vector<OfferItem> GroupView::offers(std::uint32_t count_max, std::uint64_t from,
                                         bool& needs_step) const {
  std::vector<OfferItem> offers;
  std::uint64_t bytes = 0, starts = stream_.starts_allowed();
  const auto is_full = [&] { return offers.size() == count_max || bytes >= kOffersBytesMax; };
  const auto add = [&](OfferItem offer) {
    const std::uint64_t before = offers.empty() ? kEndOfStream : offers.back().position;
    offer.is_near = offer.position > before && offer.position - before <= kNearPositions &&
                    kept_from(stream_, tables_, before).last >= offer.position;
    for (std::uint64_t at = before + 1; offer.is_near && at < offer.position; ++at) {
      const IndexedEntry* const between = tables_.entries.entry(stream_.id, at);
      offer.is_near = between != nullptr && between->size_bytes() <= kNearBytesMax;
    }
    const IndexedEntry* const entry = tables_.entries.entry(stream_.id, offer.position);
    bytes += entry != nullptr ? entry->size_bytes() : stream_.bytes / stream_.entries();
    offers.push_back(offer);
    tables_.work.add(kLookupWork);
  };
  for (auto at = tables_.pending.first_ready_from(key(std::max(from, stream_.first)));
       at != 0 && !is_full(); at = tables_.pending.first_ready_from(key(at + 1))) {
    const std::uint32_t attempts = tables_.pending.find(key(at))->attempts;
    if (!is_spent(attempts)) {
      if (starts == 0) break;
      --starts;
    }
    add({.position = at, .attempt = attempts + 1, .is_spent = is_spent(attempts)});
  }
  std::uint64_t room = std::min(this->room(), starts);
  const auto add_first = [&](std::uint64_t at) {
    if (room == 0 || is_full()) return false;
    if (const std::uint32_t attempt = first_attempt(at)) {
      add({.position = at, .attempt = attempt, .is_new = at >= group_.cursor});
      --room;
    }
    return true;
  };
  std::uint32_t tried = 0;
  tables_.jobs.for_each_ready(stream_.id, [&](std::uint64_t at) {
    return room > 0 && (at < from || !is_returned_job(at) || add_first(at)) &&
           ++tried < kRowsPerReading;
  });
  tables_.work.ensure(kStepWork / 2);
  Scan unread{.position = std::max(group_.cursor, from), .end = stream_.last + 1};
  if (room > 0 && is_counted() && (!stream_.is_indexed() || group_.remaining > 0))
    scan(unread, add_first);
  needs_step = !is_counted() || (offers.empty() && unread.budget <= 0);
  if (needs_step) offers.clear();
  return offers;
}

// ---- settings ----

void Group::configure(const GroupDeclaration& declaration, bool is_new) {
  const bool has_other_filter = !same_bytes(group_.filter.bytes(), declaration.filter);
  const bool is_follower = is_new ? declaration.rules.is_follower : group_.rules.is_follower;
  const bool has_aside = view_.first_aside(0) != 0;
  tables_.groups.count(-1, at_->first, group_);
  group_.rules = declaration.rules;
  // first_aside() saves its lookup for a group without a limit.
  if (has_aside && group_.rules.attempts_max == 0) group_.rules.attempts_max = UINT32_MAX;
  group_.rules.is_follower = is_follower;
  group_.filter = Blob(declaration.filter);
  group_.timeouts = Blob(declaration.timeouts);
  if (!declaration.record.key.empty()) group_.record_key = Blob(declaration.record.key);
  tables_.groups.count(1, at_->first, group_);
  if (is_new) {
    group_.delivered = std::clamp(declaration.start, stream_.first, stream_.last + 1) - 1;
    group_.lasts_end = std::min(declaration.lasts_end, stream_.last);
    group_.deliveries = declaration.deliveries;
    for_each_item<PendingItem>(declaration.pending, [&](const PendingItem& one) {
      if (one.position <= group_.delivered && keeps(stream_, tables_, one.position) &&
          !stream_.keep.is_queue && tables_.pending.find(view_.key(one.position)) == nullptr) {
        add_pending(one.position, {one.number, one.attempts, due_of(one.attempts)});
      }
      return true;
    });
  }
  if (is_new || has_other_filter) {
    group_.cursor = group_.delivered + 1;
    recount();
  }
  count_on();
  on_use();
  if (!is_new && has_other_filter && stream_.is_indexed() && stream_.index.rules.keeps_for_groups) {
    Entries(stream_, tables_, news_, now_).begin_sweep();
  }
}

void Group::on_use() {
  tables_.groups.renew(group_, tables_.uptime(now_));
  move_follower();
}

void Group::move_follower() {
  if (!group_.rules.is_follower) return;
  const std::uint64_t pending = tables_.pending.first_from(view_.key(0));
  stream_.followers[at_->first.second] = pending != 0 ? pending : group_.cursor;
}

void Group::remove() {
  const std::uint64_t id = group_.id, aside_id = view_.aside_key(0).second.group;
  if (group_.rules.is_follower) stream_.followers.erase(at_->first.second);
  if (group_.record_key.size() > 0) {
    news_.keys.push_back({std::string(text_in(group_.record_key.bytes())), std::nullopt});
  }
  tables_.groups.erase(at_);
  for (const std::uint64_t rows : {id, aside_id}) {
    if (!drop_pending(stream_, tables_, news_, now_, rows))
      tables_.tasks.add({stream_.id, {TaskKind::kDropPending, rows}}, {});
  }
  if (stream_.is_indexed() && stream_.index.rules.keeps_for_groups) {
    Entries(stream_, tables_, news_, now_).begin_sweep();
  }
}

// ---- the remaining entries ----

void Group::recount() {
  group_.remaining = 0;
  group_.counted_end = group_.cursor;
  group_.uncounted_subject = {};
}

void Group::skip_to(std::uint64_t position) {
  if (group_.cursor >= position) return;
  add_missed(position - std::clamp(stream_.first, group_.cursor, position));
  group_.cursor = position;
  recount();
}

bool Group::has_counted(Bytes subject) const {
  return group_.uncounted_subject.size() == 0 || KeyLess{}(subject, group_.uncounted_subject);
}

// For a group that has all entries ahead of it.
void Group::count_by_subjects() {
  const EntryIndex& index = tables_.entries;
  const bool wants_only_lasts = group_.lasts_end == stream_.last;
  group_.counted_end = stream_.last + 1;
  if (wants_only_lasts && group_.filter.size() == 0) {
    group_.remaining = index.totals(stream_.id).subjects;
    return;
  }
  const auto add = [&](const Blob& subject, std::uint64_t entries) {
    if (group_.lasts_end == 0 || entries == 1) {
      group_.remaining += entries;
      return;
    }
    // The later entries have come since the count began, so they are few.
    std::uint64_t later = 0;
    for (std::uint64_t at = group_.lasts_end;
         !wants_only_lasts && (at = index.next_of(stream_.id, subject.bytes(), at)) != 0;) {
      ++later;
    }
    group_.remaining += std::min(entries, later + 1);
  };
  group_.uncounted_subject = index
                                 .for_each_subject(stream_.id, group_.filter.bytes(),
                                                   group_.uncounted_subject.bytes(), kStepWork, add)
                                 .value_or(Blob());
}

void Group::count_on() {
  if (view_.is_counted()) return;
  constexpr std::uint64_t kLaterEntriesMax = 2048;
  const bool wants_all = group_.filter.size() == 0 && group_.lasts_end == 0;
  const bool has_begun = group_.uncounted_subject.size() > 0;
  if (tables_.work.is_bounded() && !wants_all &&
      (has_begun || group_.counted_end <= stream_.first) &&
      (group_.lasts_end == 0 || stream_.last - group_.lasts_end <= kLaterEntriesMax)) {
    return count_by_subjects();
  }
  if (has_begun) recount();
  Scan scan{.position = std::max(group_.counted_end, stream_.first), .end = stream_.last + 1};
  if (wants_all && (stream_.deleted_entries == 0 || scan.position == stream_.first)) {
    group_.remaining += scan.end - std::exchange(scan.position, scan.end) - stream_.deleted_entries;
  }
  view_.scan(scan, [&](std::uint64_t at) {
    if (group_.remaining++ == 0) group_.cursor = at;
    return true;
  });
  group_.counted_end = scan.position;
}

void Group::on_append(Bytes subject) {
  if (!stream_.is_indexed() || group_.counted_end != stream_.last) return;
  if (group_.remaining == 0 && group_.uncounted_subject.size() == 0) group_.cursor = stream_.last;
  ++group_.counted_end;
  group_.remaining += has_counted(subject) && view_.wants(stream_.last, subject) ? 1 : 0;
}

void Group::on_erase(std::uint64_t position, Bytes subject) {
  const auto is_counted = [&](std::uint64_t at) {
    return at >= group_.cursor && at < group_.counted_end;
  };
  if (position < group_.cursor) {
    if (group_.pending > 0 && take_pending(position)) {
      add_missed(1);
      return move_follower();
    }
    take_aside(position);
    return;
  }
  add_missed(1);
  if (has_counted(subject) && view_.wants(position, subject)) {
    if (is_counted(position) && group_.remaining > 0) --group_.remaining;
    // The entry before it becomes the last one of its subject.
    if (position <= group_.lasts_end &&
        is_counted(tables_.entries.previous_of(stream_.id, subject, position))) {
      ++group_.remaining;
    }
  }
}

void Group::add_missed(std::uint64_t entries) {
  if (tables_.rules.reports_gaps && group_.rules.is_follower) group_.missed += entries;
}

void Group::on_gap_reported(std::uint64_t entries, std::uint64_t position) {
  if (entries == 0 || group_.missed == 0 || tables_.pending.find(view_.key(position)) == nullptr)
    return;
  group_.reported = std::min(group_.reported + std::min(entries, group_.missed), group_.missed);
  group_.reported_at = position;
}

void Group::forget_dropped() {
  if (tables_.rules.reports_gaps && group_.rules.is_follower && group_.cursor < stream_.first) {
    add_missed(stream_.first - group_.cursor);
    group_.cursor = stream_.first;
    recount();
  }
  if (view_.first_needed() < stream_.first && group_.pending > 0 &&
      !drop_pending(stream_, tables_, news_, now_, group_.id)) {
    tables_.tasks.add({stream_.id, {TaskKind::kDropPending, group_.id}}, {});
  }
}

// Moves the cursor to the next entry that can be delivered. False: it has found none.
bool Group::advance(std::int64_t& budget) {
  if (!view_.is_counted()) return false;
  Scan scan{.position = group_.cursor, .end = stream_.last + 1, .budget = budget};
  bool is_found = false;
  view_.scan(scan, [&](std::uint64_t at) {
    is_found = view_.first_attempt(at) != 0;
    if (!is_found && group_.remaining > 0) --group_.remaining;
    return !is_found;
  });
  group_.cursor = scan.position;
  budget = scan.budget;
  return is_found;
}

// ---- deliveries ----

Nanos Group::due_of(std::uint32_t attempt) const {
  const Bytes timeouts = group_.timeouts.bytes();
  const std::size_t step = std::clamp<std::size_t>(attempt, 1, timeouts.size() / 8) - 1;
  const auto timeout =
      std::min<std::uint64_t>(load_le<std::uint64_t>(&timeouts[8 * step]), kKeptTimeMax.count);
  return tables_.uptime(now_) + Nanos{static_cast<std::int64_t>(timeout)} + kClockStep;
}

void Group::add_pending(std::uint64_t position, const PendingRecord& row) {
  tables_.pending.add(view_.key(position), row);
  ++group_.pending;
  group_.repeated += row.attempts > 1 ? 1 : 0;
}

std::optional<PendingRecord> Group::take_pending(std::uint64_t position) {
  tables_.work.add(kLookupWork);
  const auto at = tables_.pending.map().find(view_.key(position));
  if (at == tables_.pending.map().end()) return std::nullopt;
  const PendingRecord row = at->second;
  tables_.pending.erase(at);
  --group_.pending;
  group_.repeated -= row.attempts > 1 ? 1 : 0;
  if (position == group_.reported_at) group_.reported = group_.reported_at = 0;  // report it again
  return row;
}

std::uint32_t Group::deliver(Bytes offers) {
  std::int64_t budget = kScanBudget;
  std::uint32_t count = 0;
  count_on();
  if (offers.empty()) advance(budget);
  if (!offers.empty()) tables_.work.ensure(kBatchWork);
  for_each_item<OfferItem>(offers, [&](const OfferItem& offer) {
    const bool holds = deliver(offer, budget);
    count += holds ? 1 : 0;
    return holds && !tables_.work.is_spent();
  });
  group_.is_contended = false;
  return count;
}

// The reader has fetched it in time, so a bucket's watcher also sees a value that lived shortly.
bool Group::deliver_deleted(std::uint64_t position, std::int64_t& budget) {
  advance(budget);
  if (group_.cursor <= position) return false;
  group_.delivered = position;
  ++group_.deliveries;
  return true;
}

bool Group::reserve_spent(std::uint64_t position) {
  const PendingRecord* const old = tables_.pending.find(view_.key(position));
  if (old == nullptr || old->due != Nanos{} || !view_.is_spent(old->attempts)) return false;
  PendingRecord row = *old;
  row.due = tables_.uptime(now_) + kReservationTime + kClockStep;
  take_pending(position);
  add_pending(position, row);
  return true;
}

bool Group::deliver(const OfferItem& offer, std::int64_t& budget) {
  const std::uint64_t position = offer.position;
  if (tables_.rules.keeps_spent && offer.is_spent && offer.attempt == 0)
    return reserve_spent(position);
  if (tables_.work.is_bounded() && group_.rules.acks == Acks::kNone && !stream_.keep.is_queue &&
      !offer.is_spent && position > group_.delivered && !keeps(stream_, tables_, position)) {
    return deliver_deleted(position, budget);
  }
  PendingRecord row{.number = group_.deliveries + 1};
  const bool is_new = position >= group_.cursor;
  if (const PendingRecord* const old =
          is_new ? nullptr : tables_.pending.find(view_.key(position))) {
    if (old->due != Nanos{} || (!offer.is_spent && stream_.starts_allowed() == 0)) return false;
    row = {.number = old->number, .attempts = old->attempts + 1};
    take_pending(position);
    // The rate limit counts each attempt.
    if (!offer.is_spent && stream_.rules.start_interval != Nanos{})
      Queue(stream_, tables_, news_, now_).give_to_group(position);
  } else {
    if (view_.room() == 0) return false;
    if (is_new ? !advance(budget) || group_.cursor != position : !view_.is_returned_job(position))
      return false;
    if (is_new && group_.remaining > 0) --group_.remaining;
    group_.cursor = std::max(group_.cursor, position + 1);
    group_.delivered = std::max(group_.delivered, position);
    row.attempts = view_.first_attempt(position);
    if (stream_.keep.is_queue) Queue(stream_, tables_, news_, now_).give_to_group(position);
  }
  group_.deliveries += offer.is_spent ? 0 : 1;
  if (offer.is_spent) add_missed(1);  // a follower's entry is never spent, but it may be lost
  if (offer.is_spent || group_.rules.acks == Acks::kNone) {
    finish(position);
  } else {
    row.due = due_of(row.attempts);
    add_pending(position, row);
  }
  return true;
}

// ---- acknowledgements ----

// Invariant: it is kept, and no longer pending.
void Group::finish(std::uint64_t position) {
  if (!stream_.is_indexed()) return;
  Entries entries(stream_, tables_, news_, now_);
  if (stream_.keep.is_queue) return entries.remove(position);
  entries.remove_if_unneeded(position);
}

// Invariant: it is kept, and no longer pending.
void Group::set_aside(std::uint64_t position, PendingRecord row) {
  if (!stream_.is_indexed() || !(stream_.keep.is_queue || stream_.index.rules.keeps_for_groups))
    return;
  row.due = {};
  tables_.pending.add(view_.aside_key(position), row);
}

bool Group::take_aside(std::uint64_t position) {
  if (view_.first_aside(position) != position) return false;
  tables_.pending.erase(tables_.pending.map().find(view_.aside_key(position)));
  return true;
}

void Group::make_ready(std::uint64_t position, PendingRecord row) {
  if (view_.is_spent(row.attempts) && !stream_.keep.is_queue && !tables_.rules.keeps_spent)
    return finish(position);
  row.due = {};
  add_pending(position, row);
}

void Group::on_timeout(std::uint64_t position) {
  if (const auto row = take_pending(position)) make_ready(position, *row);
  move_follower();
}

bool Group::retry_all() {
  // A repeated command must get past the rows that are ready already.
  const auto next_from = [this](std::uint64_t at) {
    return tables_.work.is_bounded() ? tables_.pending.first_waiting_from(view_.key(at))
                                     : tables_.pending.first_from(view_.key(at));
  };
  for (auto at = next_from(0); at != 0; at = next_from(at + 1)) {
    on_timeout(at);
    if (tables_.work.is_spent()) return false;
  }
  return true;
}

// A retry of position 0 is one of all pending entries.
bool Group::settle(const Settlement& settlement) {
  if (settlement.position == 0) {
    return settlement.verdict != Verdict::kRetry || std::exchange(has_retried_all_, true) ||
           retry_all();
  }
  while (settlement.verdict == Verdict::kDone && group_.rules.acks == Acks::kAll) {
    const std::uint64_t earlier = tables_.pending.first_from(view_.key(0));
    if (earlier == 0 || earlier >= settlement.position) break;
    if (tables_.work.is_spent()) return false;
    take_pending(earlier);
    finish(earlier);
  }
  settle_one(settlement);
  return true;
}

// An entry ends by anybody's word. Other verdicts with an attempt hold only during that attempt.
void Group::settle_one(const Settlement& settlement) {
  const auto& [position, attempt, verdict, results, result, delay, error] = settlement;
  const bool ends = verdict == Verdict::kDone || verdict == Verdict::kDead;
  const std::uint64_t reported = position == group_.reported_at ? group_.reported : 0;
  auto row = take_pending(position);
  // A reader has finished an entry that the stream dropped meanwhile.
  if (ends && !row && group_.missed > group_.reported && !keeps(stream_, tables_, position))
    --group_.missed;
  if (ends) group_.missed -= reported;
  // A job may have been delivered before its consumer was a group.
  const auto is_tried_job = [this, at = settlement.position] {
    const IndexedEntry* const job = tables_.entries.entry(stream_.id, at);
    return job != nullptr && view_.first_attempt(at) > 1 && view_.wants(at, job->subject.bytes());
  };
  if (ends && (row || take_aside(position) || is_tried_job())) return finish(position);
  if (!row) return;
  const bool is_outdated = attempt != 0 && attempt != row->attempts;
  if (is_outdated || verdict == Verdict::kWorking) {
    // The reader still has the entry, and the report with it.
    if (reported > 0) std::tie(group_.reported, group_.reported_at) = std::pair{reported, position};
  }
  if (is_outdated) return add_pending(position, *row);
  if (verdict == Verdict::kPassed && tables_.rules.keeps_spent && view_.is_spent(row->attempts))
    return set_aside(position, *row);
  if (verdict == Verdict::kWorking || delay > Nanos{}) {
    row->due = delay > Nanos{} ? tables_.uptime(now_) + delay + kClockStep : due_of(row->attempts);
    return add_pending(position, *row);
  }
  if (verdict == Verdict::kUntried && row->due != Nanos{} && row->attempts > 0) --row->attempts;
  make_ready(position, *row);
}

}  // namespace ringroad::machine
