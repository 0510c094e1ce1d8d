// Reading a snapshot, and all that must hold of one. The parts of the state take the records in, so
// that room, deadlines and the keys of leases are counted in one place. Mistakes that only a
// snapshot can have are checked here first.
#include <algorithm>
#include <utility>

#include "consensus/machine/memory.h"
#include "consensus/machine/ordered_log.h"
#include "consensus/machine/snapshot_records.h"

namespace ringroad::machine {

namespace {

bool is_time_to_live(Nanos t) { return t >= kTimeToLiveMin && t <= kTimeToLiveMax; }

// Dated by a reading of the clock, no later than the present one, or to be dated by the next.
bool is_deadline(Nanos t, Nanos time_to_live, Nanos clock) {
  return t == kNever || (t >= time_to_live && t <= clock + time_to_live);
}

bool is_valid(const ClusterRecord& cluster, const SnapshotHeader& h) {
  return (cluster.history == 0) == (cluster.changes == 0) &&
         cluster.named_at <= cluster.latest_change.index &&
         cluster.latest_change.index <= h.applied &&
         cluster.number_base <= std::min(h.revision.value, kNumberBaseMax);
}

// Without batches, each position of the log took an entry that was applied.
std::uint64_t log_positions_max(const SnapshotHeader& h) {
  return h.has_agreed_on_batches ? kKeptBytesMax : h.applied.value;
}

}  // namespace

bool SnapshotReader::feed(Bytes bytes) {
  if (is_bad_) return false;
  // A record that came in pieces is put together; one that is whole is read where it is.
  const bool is_pieced = !pending_.empty();
  if (is_pieced) pending_.append_range(bytes);
  Bytes rest = is_pieced ? Bytes(pending_) : bytes;
  for (;;) {
    const Taken taken = section_ == Section::kEnd ? (rest.empty() ? Taken::kNeedsMore : Taken::kBad)
                                                  : take_record(rest);
    if (taken == Taken::kRecord) continue;
    is_bad_ = taken == Taken::kBad || rest.size() > kRecordBytesMax;
    if (is_bad_) {
      state_.reset();
      pending_ = {};
      return false;
    }
    break;
  }
  pending_ = std::vector<std::byte>(rest.begin(), rest.end());
  return true;
}

std::unique_ptr<State> SnapshotReader::finish() {
  return section_ == Section::kEnd && !is_bad_ ? std::move(state_) : nullptr;
}

template <typename Item, typename Load>
SnapshotReader::Taken SnapshotReader::take(Bytes& rest, Load load) {
  Reader reader(rest);
  Item item;
  code(reader, item);
  if (reader.wrong() == Wrong::kShort) return Taken::kNeedsMore;
  if (reader.wrong() != Wrong::kNothing || !load(item)) return Taken::kBad;
  const Bytes record = rest.first(rest.size() - reader.rest().size());
  if (section_ != Section::kTrailer) hash_.add(record);
  rest = reader.rest();
  ++records_;
  skip_empty_sections();
  return Taken::kRecord;
}

// Moves on to the section that the next record belongs to.
void SnapshotReader::skip_empty_sections() {
  if (section_ == Section::kHeader || section_ == Section::kTrailer) {
    section_ = next(section_);
    records_ = 0;
  }
  while (section_ < Section::kTrailer && records_ == header_.count(section_)) {
    section_ = next(section_);
    records_ = 0;
  }
}

SnapshotReader::Taken SnapshotReader::take_record(Bytes& rest) {
  switch (section_) {
    case Section::kHeader:
      return take_header(rest);
    case Section::kLeases:
      return take<LeaseItem>(rest, [this](auto& item) { return load_lease(item); });
    case Section::kSessions:
      return take<SessionItem>(rest, [this](auto& item) { return load_session(item); });
    case Section::kKeys:
      return take<KeyItem>(rest, [this](auto& item) { return load_key(item); });
    case Section::kEvents:
      return take<EventItem>(rest, [this](auto& item) { return load_event(item); });
    case Section::kLog:
      return take<LogItem>(rest, [this](auto& item) { return load_log(item); });
    case Section::kStreams:
      return take<StreamRecord>(rest, [this](StreamRecord& item) {
        return state_->streams.load(item.name.bytes(), std::move(item.stream), header_.applied,
                                    header_.clock);
      });
    case Section::kRows:
      return take_row(rest);
    default:
      return take_trailer(rest);
  }
}

SnapshotReader::Taken SnapshotReader::take_header(Bytes& rest) {
  return take<SnapshotHeader>(rest, [this](const SnapshotHeader& h) {
    if (h.magic != kSnapshotMagic || h.level < kLevelFirst || h.level > kLevelKnown) return false;
    if (!is_valid(h.limits) || !is_valid(h.cluster, h)) return false;
    if (h.clock < Nanos{0} || h.clock > kClockMax || h.compacted > h.revision) return false;
    if (h.log_first.value == 0 || h.log_first.value - 1 > log_positions_max(h)) return false;
    const Limits& l = h.limits;
    const auto most = [&h](std::uint64_t limit) {
      return rules_of(h.level).bounds_memory ? with_reserve(limit) : limit;
    };
    const std::array maximum = {
        most(l.leases_max), most(l.sessions_max),
        most(l.keys_max),   l.history_events_max + 2 * std::uint64_t{kDeletesMax},
        l.log_entries_max,  most(kStreamsMax)};
    for (std::size_t i = 0; i < maximum.size(); ++i) {
      if (h.counts[i] > maximum[i]) return false;
    }
    header_ = h;
    state_ = std::make_unique<State>(h.limits);
    state_->raise_level(h.level);
    state_->has_agreed_on_batches = h.has_agreed_on_batches;
    state_->applied = h.applied;
    state_->clock = h.clock;
    state_->cluster = h.cluster;
    follow_smallest_member(*state_);
    state_->streams.turns() = h.turns;
    state_->streams.tables().downtime = h.downtime;
    state_->streams.tables().resumed_at = h.resumed_at;
    state_->registry.absences() = h.absences;
    state_->registry.revision_ = h.revision;
    state_->registry.history_.set_compacted(h.compacted);
    state_->log.entries().start_at(h.log_first.value);
    return true;
  });
}

template <typename Table>
bool SnapshotReader::load_row(Table& table, const typename Table::Key& key,
                              typename Table::Value value) {
  const bool is_good = key.first.value <= header_.applied.value && table.would_be_last(key) &&
                       state_->streams.accept_row(key, value);
  if (is_good) table.add(key, std::move(value));
  return is_good;
}

bool SnapshotReader::load_block(const BlockRow& row) {
  EntryIndex& index = state_->streams.tables().entries;
  const std::uint64_t base = row.key.second * IndexedEntry::kBlock;
  EntryIndex::Value block(row.count);
  std::array<const IndexedEntry*, IndexedEntry::kBlock> by_offset{};
  for (std::size_t i = 0; i < block.size(); ++i) {
    const auto& [packed, distance, subject] = row.entries[i];
    block[i].packed = packed;
    const std::uint64_t offset = block[i].offset();
    if ((i > 0 && block[i - 1].offset() >= offset) || distance >= base + offset) return false;
    by_offset[offset] = &block[i];
    const IndexedEntry* const before = distance <= offset
                                           ? by_offset[offset - distance]
                                           : index.entry(row.key.first, base + offset - distance);
    if (before == nullptr) return false;
    block[i].subject = distance == 0 ? Blob(subject) : before->subject;
  }
  if (!load_row(index, row.key, std::move(block))) return false;
  // A state has one encoding, so each distance must lead to the nearest entry.
  auto written = row.entries.begin();
  return std::ranges::all_of(*index.find(row.key), [&](const IndexedEntry& entry) {
    const std::uint64_t position = base + entry.offset(), distance = (written++)->distance;
    return EntryIndex::mark(entry, 0, position) == (distance == 0 ? 0 : position - distance);
  });
}

SnapshotReader::Taken SnapshotReader::take_row(Bytes& rest) {
  if (rest.empty()) return Taken::kNeedsMore;
  const auto wanted = std::to_integer<std::uint8_t>(rest.front());
  if (wanted < std::exchange(table_, wanted)) return Taken::kBad;
  Taken taken = Taken::kBad;
  for_each_table(state_->streams.tables(), [&]<typename T>(std::uint8_t number, T& table) {
    if (number != wanted) return;
    if (std::same_as<T, EntryIndex> && state_->rules().packs_index) {
      taken = take<BlockRow>(rest, [this](const BlockRow& row) { return load_block(row); });
      return;
    }
    taken = take<TableRow<T>>(
        rest, [&](TableRow<T>& row) { return load_row(table, row.key, std::move(row.value)); });
  });
  return taken;
}

SnapshotReader::Taken SnapshotReader::take_trailer(Bytes& rest) {
  return take<TrailerItem>(rest, [this](const TrailerItem& item) {
    return item.hash == hash_.value() && is_consistent();
  });
}

bool SnapshotReader::load_lease(const LeaseItem& item) {
  Leases& leases = state_->registry.leases_;
  const bool is_next = leases.size() == 0 || leases.last() < item.id;
  if (!is_next || item.id == kNoLease || item.id.value > highest_id()) return false;
  const Lease& lease = item.lease;
  if (!is_time_to_live(lease.time_to_live) ||
      !is_deadline(lease.expires_at, lease.time_to_live, state_->uptime())) {
    return false;
  }
  leases.add(item.id, lease);
  return true;
}

bool SnapshotReader::load_session(SessionItem& item) {
  Sessions& sessions = state_->sessions;
  Session& session = item.session;
  const bool is_next = sessions.map().size() == 0 || sessions.last() < item.id;
  if (!is_next || item.id == kNoClient || item.id.value > highest_id()) return false;
  if (!is_time_to_live(session.time_to_live) ||
      !is_deadline(session.expires_at, session.time_to_live, state_->uptime())) {
    return false;
  }
  // The highest is remembered unless the client has its answer.
  if (session.highest > session.answered && session.find(session.highest) == nullptr) return false;
  if (session.highest > session.answered &&
      session.highest.value - session.answered.value > header_.limits.session_window) {
    return false;
  }
  sessions.add(item.id, std::move(session));
  return true;
}

bool SnapshotReader::load_key(const KeyItem& item) {
  Registry& registry = state_->registry;
  KeyTable& keys = registry.keys_;
  if (item.key.empty() || item.version == 0) return false;
  if (keys.map().size() > 0 && compare_bytes(keys.last(), item.key) >= 0) return false;
  if (item.created.value == 0 || item.created > item.modified || item.modified > header_.revision) {
    return false;
  }
  if (item.version - 1 > item.modified.value - item.created.value) return false;
  const auto place = keys.map().end();
  if (!keys.has_room(place, false, item.key, item.value.size(), header_.limits)) return false;
  if (item.lease != kNoLease) {
    const Lease* lease = registry.leases_.find(item.lease);
    if (lease == nullptr || lease->keys >= header_.limits.lease_keys_max) return false;
  }
  const auto at = keys.put(place, false, item.key,
                           {.value = Blob(item.value),
                            .created = item.created,
                            .modified = item.modified,
                            .version = item.version,
                            .lease = item.lease});
  if (item.lease != kNoLease) registry.leases_.attach(item.lease, at->first);
  return true;
}

bool SnapshotReader::load_event(const EventItem& item) {
  History& history = state_->registry.history_;
  const KeyItem& key = item.key;
  const auto& events = history.events();
  const Revision before =
      events.empty() ? next(history.compacted()) : events.at(events.last()).revision;
  if (key.key.empty() || key.modified < before || key.modified > header_.revision) return false;
  const bool is_put = item.type == EventType::kPut;
  if (is_put != (key.version > 0) || is_put != (key.created.value > 0)) return false;
  if (is_put ? key.created > key.modified : !key.value.empty()) return false;
  history.append({.type = item.type,
                  .key = Blob(key.key),
                  .value = Blob(key.value),
                  .created = key.created,
                  .revision = key.modified,
                  .version = key.version,
                  .lease = key.lease});
  return true;
}

bool SnapshotReader::load_log(const LogItem& item) {
  ApplicationLog& log = state_->log;
  if (item.position != next(log.last()) || item.position.value > log_positions_max(header_) ||
      item.payload.size() > kPayloadBytesMax) {
    return false;
  }
  log.append(item.payload, header_.limits);
  return log.first() == header_.log_first;
}

bool SnapshotReader::is_consistent() const {
  const Stream* const ordered = ordered_stream(*state_);
  if (ordered != nullptr && ordered->first <= state_->log.last().value) return false;
  const History& history = state_->registry.history();
  const auto& events = history.events();
  // Every revision that is not gone has its events.
  Revision last = events.empty() ? history.compacted() : events.at(events.last()).revision;
  if (last != header_.revision) return false;
  for (std::uint64_t i = 0; i < events.size(); ++i) {
    const Revision revision = events.at(events.first() + i).revision;
    const Revision before =
        i == 0 ? history.compacted() : events.at(events.first() + i - 1).revision;
    if (revision != before && revision != next(before)) return false;
  }
  return history.is_trimmed(header_.limits);
}

}  // namespace ringroad::machine
