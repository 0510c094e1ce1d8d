#include "consensus/machine/entries.h"

#include "consensus/machine/groups.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/retention.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::machine {
namespace {

// Telling so many groups costs as much as the removal itself.
constexpr int kGroupsPerRemoval = 16;

bool waits_for_follower(const Stream& stream) {
  return stream.keep.when_full == WhenFull::kWait && !stream.followers.empty() &&
         stream.slowest()->second <= stream.first;
}

}  // namespace

PositionRange kept_from(const Stream& stream, const StreamTables& tables, std::uint64_t position) {
  position = std::max(position, stream.first);
  if (stream.deleted_entries == 0 || position > stream.last) return {position, stream.last};
  const PositionRange deleted = tables.deleted.from(stream.id, position);
  if (deleted.first <= position) return kept_from(stream, tables, deleted.last + 1);
  return {position, std::min(stream.last, deleted.first - 1)};
}

// An entry's time is rounded down, and the clock was behind.
Nanos first_expires_at(const Stream& stream) {
  const Nanos age_max = stream.keep.is_queue ? stream.index.rules.job_age_max : stream.keep.age_max;
  if (age_max == Nanos{} || stream.spans.empty() || waits_for_follower(stream)) return kNever;
  return stream.spans.front().begun + age_max + kClockStep * 2;
}

// ---- deletion ----

void Entries::erase(PositionRange range, std::uint64_t pieces_bytes) {
  for (auto at = range.first; stream_.index.is_on && at <= range.last; ++at) unindex(at);
  // A deleted dead letter counts until its span goes.
  const bool counts_entries = stream_.keep.is_queue || stream_.index.is_on;
  if (counts_entries && !stream_.is_indexed()) remove_from_spans(stream_, range, pieces_bytes);
  stream_.used_at = now_;
  const PositionRange joined =
      stream_.deleted_entries == 0 ? range : tables_.deleted.absorb(stream_.id, range);
  stream_.deleted_entries += range.count();
  if (joined.first == stream_.first) {
    stream_.deleted_entries -= joined.count();
    stream_.first = joined.last + 1;
    while (!stream_.spans.empty() && stream_.spans.front().last < stream_.first) drop_span(stream_);
  } else {
    tables_.deleted.add({stream_.id, joined.last}, joined.first);
    tables_.ids.erase_within(stream_.id, joined);
    news_.deleted.push_back({stream_.id, joined});
  }
}

void Entries::tell_groups(std::uint64_t position, Bytes subject) {
  // Looking for each group's first position pays only in a run of removals.
  const bool looks = tables_.work.is_bounded() && removals_++ % 64 == 1;
  std::uint64_t from = kEndOfStream;
  int groups = 0;
  tables_.groups.for_each(stream_.id, [&](auto at) {
    if (++groups % kGroupsPerRemoval == 0) --removals_left_;
    Group group(stream_, tables_, news_, now_, at);
    group.on_erase(position, subject);
    if (looks) from = std::min(from, group.view().first_needed());
  });
  if (looks) groups_from_ = from;
}

// The first removal is always allowed, so that each step advances.
bool Entries::may_remove() {
  return removals_left_ == kRowsPerReading || (removals_left_ > 0 && tables_.work.allows_more());
}

void Entries::unindex(std::uint64_t position) {
  const IndexedEntry* const entry = tables_.entries.entry(stream_.id, position);
  if (entry == nullptr) return;
  const Bytes subject = entry->subject.bytes();
  if (position >= groups_from_) tell_groups(position, subject);
  const auto is_replaced = [&] {
    const IndexedEntry* const last = tables_.entries.entry(stream_.id, stream_.last);
    return (last != nullptr && last != entry && same_bytes(last->subject.bytes(), subject)) ||
           tables_.entries.next_of(stream_.id, subject, position) != 0;
  };
  if (is_mirrored(subject) && !is_replaced()) {
    tables_.work.add(2 * kRowWork);  // the registry follows after the command
    news_.keys.push_back({bucket_key_of(text_in(subject)), std::nullopt, stream_.id});
  }
  tables_.expiries.remove({stream_.id, position});
  tables_.entries.remove({stream_.id, position});
}

void Entries::forget_dropped() {
  while (!stream_.keep.is_queue && stream_.deleted_entries > 0) {
    const PositionRange deleted = tables_.deleted.from(stream_.id, 0);
    if (deleted.first > stream_.first) break;
    stream_.deleted_entries -= tables_.deleted.absorb(stream_.id, deleted).count();
    stream_.first = std::max(stream_.first, deleted.last + 1);
    while (!stream_.spans.empty() && stream_.spans.front().last < stream_.first) drop_span(stream_);
  }
  tables_.groups.for_each(stream_.id, [&](auto group) {
    Group(stream_, tables_, news_, now_, group).forget_dropped();
  });
  while (stream_.index.is_on) {
    Scan scan{.end = stream_.first};
    tables_.entries.scan(stream_.id, {}, scan, [](auto, auto&) { return false; });
    if (scan.is_done()) return;
    unindex(scan.position);
  }
}

void Entries::remove(std::uint64_t position) {
  --removals_left_;
  tables_.work.add(kLookupWork + stream_.followers.size() / 8);
  if (!stream_.keep.is_queue) return erase({position, position}, 0);
  Queue(stream_, tables_, news_, now_).cancel(position, 0);
}

void Entries::remove_if_unneeded(std::uint64_t position) {
  if (!rules_.keeps_for_groups) return;
  const IndexedEntry* const entry = tables_.entries.entry(stream_.id, position);
  if (entry != nullptr && !is_needed(stream_, tables_, position, entry->subject.bytes())) {
    remove(position);
  }
}

std::uint32_t Entries::remove_passing(Bytes filter, Scan& scan) {
  for (std::uint32_t removed = 0;; ++removed) {
    tables_.entries.scan(stream_.id, filter, scan, [](auto, auto&) { return false; });
    if (scan.is_done() || scan.budget <= 0 || !may_remove()) return removed;
    remove(scan.position);
  }
}

// ---- new entries ----

bool Entries::drops_oldest() const {
  return stream_.keep.is_queue ? rules_.drops_jobs
                               : stream_.when_full(tables_.rules) == WhenFull::kDropOldest;
}

Rejection Entries::limit_met(std::uint64_t more_entries, std::uint64_t more_bytes) const {
  if (rules_.entries_max != 0 && stream_.entries() + more_entries > rules_.entries_max) {
    return Rejection::kEntriesFull;
  }
  const bool fits = tables_.entries.totals(stream_.id).bytes + more_bytes <= stream_.keep.bytes_max;
  return fits ? Rejection::kNone : Rejection::kBytesFull;
}

std::uint64_t Entries::size_of(std::uint64_t position) const {
  const IndexedEntry* const entry = tables_.entries.entry(stream_.id, position);
  return entry == nullptr ? 0 : entry->size_bytes();
}

bool Entries::displaces_of_subject(const PostTerms& terms) const {
  const std::uint64_t most = terms.rollup != Rollup::kNone ? 1 : rules_.subject_entries_max;
  return most != 0 && tables_.entries.count(stream_.id, terms.subject) >= most;
}

bool Entries::displaces_entry(const PostTerms& terms) const {
  return displaces_of_subject(terms) ||
         (drops_oldest() && limit_met(1, terms.size_bytes) != Rejection::kNone);
}

// Whether the stream ends up with no more entries, expiries and memory for subjects. The entries
// may still spread over more blocks, up to one for each.
bool Entries::replaces_as_much(const PostTerms& terms) const {
  const EntryIndex& index = tables_.entries;
  const bool replaces_all = terms.rollup == Rollup::kAll;
  if (!replaces_all && !displaces_entry(terms)) return false;
  const std::uint64_t position =
      displaces_of_subject(terms) ? index.next_of(stream_.id, terms.subject) : stream_.first;
  const IndexedEntry* const old = index.entry(stream_.id, position);
  if (old == nullptr) return false;
  if (replaces_all) return true;
  if (terms.time_to_live != Nanos{} && tables_.expiries.find({stream_.id, position}) == nullptr)
    return false;
  return index.count(stream_.id, terms.subject) > 0 ||
         (index.count(stream_.id, old->subject.bytes()) == 1 &&
          subject_memory_bytes(terms.subject.size()) <= subject_memory_bytes(old->subject.size()));
}

bool Entries::has_space_for(const PostItem& item, const PostTerms& terms) const {
  constexpr std::uint64_t kBucketHistoryMax = 64;
  const Shares& shares = tables_.shares;
  const HolderId holder = stream_.id.value;
  const bool has_expiry =
      terms.time_to_live == Nanos{} || shares.admits_row(holder, StateTable::kExpiries);
  if (has_expiry && shares.admits_row(holder, StateTable::kIndexBytes)) return true;
  if (!shares.has_reserves()) return has_expiry && displaces_entry(terms);
  const std::uint64_t of_subject = tables_.entries.count(stream_.id, terms.subject);
  const std::uint64_t limit = shares.limit(StateTable::kMemory);
  const bool has_reserve = shares.used(StateTable::kMemory) < with_reserve(limit);
  // A bucket's key is deleted by an entry without data. One of the same size is likely a repeat.
  if (const auto body = PayloadBody::of(item.payload);
      body && body->data.empty() && is_mirrored(terms.subject) && of_subject > 0 &&
      of_subject <= kBucketHistoryMax &&
      (has_reserve || displaces_entry(terms) ||
       size_of(tables_.entries.previous_of(stream_.id, terms.subject)) != terms.size_bytes)) {
    return true;
  }
  // Within the reserve, the new entry may take more memory than the one that it displaces.
  return (has_expiry && displaces_entry(terms) &&
          shares.admits(holder, StateTable::kMemory, limit + limit / 16) && has_reserve) ||
         replaces_as_much(terms);
}

Answer Entries::admit(const PostItem& item, const PostTerms& terms) {
  const EntryIndex& index = tables_.entries;
  if (rules_.is_sealed) return rejected(Rejection::kSealed);
  if (terms.expected_of_subject != kAnyPosition) {
    const std::uint64_t last = index.previous_of(stream_.id, terms.subject);
    if (last != terms.expected_of_subject) return rejected(Rejection::kOtherLastOfSubject, last);
  }
  if (terms.expected_last != kAnyPosition && terms.expected_last != stream_.last) {
    return rejected(Rejection::kOtherLast, stream_.last);
  }
  if (!terms.expected_key.empty() &&
      !same_bytes(terms.expected_key, stream_.index.last_key.bytes())) {
    return rejected(Rejection::kOtherLastKey);
  }
  if (terms.rollup != Rollup::kNone && !rules_.allows_rollups)
    return rejected(Rejection::kNoRollups);
  if (!has_space_for(item, terms)) return rejected(Rejection::kIndexFull);
  // As in nats-server, a stream that refuses stays below its bytes.
  const std::uint64_t bytes = terms.size_bytes + 1;
  if (drops_oldest() || (!rules_.refuses_full_subject && limit_met(1, bytes) == Rejection::kNone))
    return {};
  if (rules_.keeps_for_groups && !is_needed(stream_, tables_, stream_.last + 1, terms.subject))
    return {};
  const bool replaces = rules_.subject_entries_max != 0 &&
                        index.count(stream_.id, terms.subject) >= rules_.subject_entries_max;
  if (replaces && rules_.refuses_full_subject) return rejected(Rejection::kSubjectFull);
  if (replaces) {
    const bool fits = index.totals(stream_.id).bytes + bytes <= stream_.keep.bytes_max ||
                      size_of(index.next_of(stream_.id, terms.subject)) >= bytes;
    return fits ? Answer{} : rejected(Rejection::kBytesFull);
  }
  for (;; remove(stream_.first)) {
    const Rejection limit = limit_met(1, bytes);
    if (limit == Rejection::kNone) return {};
    const bool may_drop = stream_.followers.empty()
                              ? stream_.keeps_unread(tables_.rules)
                              : stream_.when_full(tables_.rules) == WhenFull::kWait &&
                                    stream_.slowest()->second > stream_.first;
    if (!may_drop || stream_.entries() == 0 || !may_remove()) return rejected(limit);
  }
}

void Entries::index_last(const PostItem& item, const PostTerms& terms) {
  IndexState& index = stream_.index;
  const EntryKey at{stream_.id, stream_.last};
  tables_.entries.insert(at, terms.subject, terms.size_bytes, now_);
  if (terms.time_to_live != Nanos{})
    tables_.expiries.add(at, now_ + terms.time_to_live + kClockStep);
  index.last_key = item.key.empty() ? Blob() : Blob(item.key);
  index.last_time_ns = load_le<std::uint64_t>(item.payload.data());
  index.clock_zero_ns = index.last_time_ns - now_.count;
  tables_.groups.for_each(stream_.id, [&](auto group) {
    Group(stream_, tables_, news_, now_, group).on_append(terms.subject);
  });
}

bool Entries::is_mirrored(Bytes subject) const {
  const std::string_view prefix = text_in(stream_.index.mirrored_subjects.bytes());
  return !prefix.empty() && text_in(subject).starts_with(prefix);
}

void Entries::mirror(const PostItem& item, const PostTerms& terms) {
  if (!is_mirrored(terms.subject)) return;
  tables_.work.add(kRowWork);
  news_.keys.push_back({bucket_key_of(text_in(terms.subject)), std::nullopt});
  if (const auto body = PayloadBody::of(item.payload)) {
    news_.keys.back().value.emplace(text_in(terms.mirror_head)).append(text_in(body->data));
  }
}

void Entries::apply_rules(const PostTerms& terms) {
  const std::uint64_t position = stream_.last;
  if (rules_.keeps_for_groups && !is_needed(stream_, tables_, position, terms.subject)) {
    return remove(position);
  }
  if (rules_.subject_entries_max != 0 &&
      tables_.entries.count(stream_.id, terms.subject) > rules_.subject_entries_max) {
    remove(tables_.entries.next_of(stream_.id, terms.subject));
  }
  trim();
  if (terms.rollup == Rollup::kSubject && tables_.work.is_bounded()) {
    if (!roll_up(terms.subject, position))
      tables_.tasks.add({stream_.id, {TaskKind::kRollup, position}}, {.text = Blob(terms.subject)});
    return;
  }
  const bool is_all = terms.rollup == Rollup::kAll;
  while (terms.rollup != Rollup::kNone) {
    const auto oldest = is_all ? stream_.first : tables_.entries.next_of(stream_.id, terms.subject);
    if (oldest == 0 || oldest >= position) return;
    // The sweep takes one rollup at a time. A second large one is done here.
    if (IndexState& index = stream_.index; !may_remove() && (is_all || index.rollup_end == 0)) {
      index.rollup_end = position;
      index.rollup_subject = is_all ? Blob() : Blob(terms.subject);
      index.sweep_from = stream_.first;
      return;
    }
    remove(oldest);
  }
}

bool Entries::roll_up(Bytes subject, std::uint64_t end) {
  for (;;) {
    const std::uint64_t oldest = tables_.entries.next_of(stream_.id, subject);
    if (oldest == 0 || oldest >= end) return true;
    if (!may_remove()) return false;
    remove(oldest);
  }
}

// ---- retention ----

void Entries::trim() {
  while (drops_oldest() && stream_.entries() > 0 && limit_met(0, 0) != Rejection::kNone) {
    remove(stream_.first);
    if (may_remove()) continue;
    if (stream_.index.sweep_from == 0) stream_.index.sweep_from = stream_.last + 1;
    return;
  }
}

bool Entries::is_displaced(std::uint64_t position, const IndexedEntry& entry) {
  const Bytes subject = entry.subject.bytes(), rolled = stream_.index.rollup_subject.bytes();
  if (position < stream_.index.rollup_end && (rolled.empty() || same_bytes(rolled, subject)))
    return true;
  if (rules_.keeps_for_groups && !is_needed(stream_, tables_, position, subject)) return true;
  return rules_.subject_entries_max != 0 &&
         tables_.entries.count(stream_.id, subject) > rules_.subject_entries_max;
}

void Entries::begin_sweep() {
  // One that has not ended is large, and the clock continues it.
  if (std::exchange(stream_.index.sweep_from, stream_.first) == 0) on_clock();
}

void Entries::sweep() {
  IndexState& index = stream_.index;
  trim();
  Scan scan{.position = index.sweep_from, .end = stream_.last + 1, .budget = kRowsPerReading};
  if (!rules_.keeps_for_groups && rules_.subject_entries_max == 0) scan.end = index.rollup_end;
  std::int64_t readers = std::ssize(stream_.followers);
  tables_.groups.for_each(stream_.id, [&](auto) { ++readers; });
  if (rules_.keeps_for_groups) scan.budget /= 1 + readers / kGroupsPerRemoval;
  while (may_remove()) {
    tables_.entries.scan(stream_.id, {}, scan, [&](std::uint64_t position, const auto& entry) {
      return !is_displaced(position, entry);
    });
    index.sweep_from = scan.is_done() ? 0 : scan.position;
    if (scan.is_done()) index.rollup_end = 0;
    if (scan.is_done()) return;
    if (scan.budget <= 0) {
      // Readers restart the sweep for groups all the time, so it hurries only while it removes.
      if (!rules_.keeps_for_groups || removals_left_ < kRowsPerReading) tables_.work.postpone();
      return;
    }
    remove(scan.position);
  }
}

void Entries::drop_by_age() {
  for (update_span(); first_expires_at(stream_) <= now_ && may_remove(); update_span()) {
    remove(stream_.first);
  }
}

void Entries::on_clock() {
  if (tables_.work.is_bounded()) drop_by_age();  // a sweep may use up the work without a removal
  if (stream_.index.sweep_from != 0) sweep();
  drop_by_age();
}

void Entries::update_span() {
  stream_.lost.erase(stream_.lost.begin(), stream_.lost.lower_bound(stream_.first));
  stream_.bytes = tables_.entries.totals(stream_.id).bytes;
  stream_.spans.clear();
  if (stream_.entries() == 0) return;
  const IndexedEntry* const first = tables_.entries.entry(stream_.id, stream_.first);
  const Nanos time = first == nullptr ? Nanos{} : std::min(first->stored_at(), now_);
  stream_.spans.push_back(
      {.last = stream_.last, .bytes = stream_.bytes, .begun = time, .ended = time});
}

}  // namespace ringroad::machine
