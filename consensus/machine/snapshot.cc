#include "consensus/machine/snapshot.h"

#include <algorithm>

#include "consensus/machine/snapshot_records.h"

namespace ringroad::machine {

namespace {

template <typename Item>
void encode_record(const Item& item, std::vector<std::byte>& record) {
  Counter counter;
  code(counter, item);
  record.resize(counter.counted());
  Writer writer(record);
  code(writer, item);
}

SnapshotHeader header_of(const State& s) {
  return {.magic = kSnapshotMagic,
          .level = s.level,
          .has_agreed_on_batches = s.has_agreed_on_batches,
          .limits = s.limits,
          .applied = s.applied,
          .clock = s.clock,
          .revision = s.registry.revision(),
          .compacted = s.registry.history().compacted(),
          .log_first = s.log.first(),
          .counts = {s.registry.leases().size(), s.sessions.map().size(),
                     s.registry.keys().map().size(), s.registry.history().events().size(),
                     s.log.entries().size(), s.streams.map().size(), s.streams.tables().rows()},
          .cluster = s.cluster,
          .turns = s.streams.turns(),
          .downtime = s.streams.tables().downtime,
          .resumed_at = s.streams.tables().resumed_at,
          .absences = s.registry.absences()};
}

// Calls `with` for the row's record. `previous` gives the position of the entry before that one
// with the same subject, or 0.
template <typename Table, typename Previous, typename With>
void with_row(Level level, std::uint8_t table, const typename Table::Key& key,
              const typename Table::Value& value, Previous previous, With with) {
  if constexpr (std::same_as<Table, EntryIndex>) {
    if (rules_of(level).packs_index) {
      BlockRow row{.table = table, .key = key, .entries = {}};
      for (const IndexedEntry& entry : value) {
        const std::uint64_t position = key.second * IndexedEntry::kBlock + entry.offset();
        const std::uint64_t before = previous(key.first, entry, position);
        row.entries[row.count++] = {entry.packed, before == 0 ? 0 : position - before,
                                    entry.subject.bytes()};
      }
      return with(row);
    }
  }
  with(TableRow<Table>{table, key, value});
}

}  // namespace

std::uint64_t hash_of(const State& state) {
  StateHash hash;
  std::vector<std::byte> record;
  const auto add = [&](const auto& item) {
    encode_record(item, record);
    hash.add(record);
  };
  add(header_of(state));
  for (const auto& [id, lease] : state.registry.leases().map()) add(LeaseItem{id, lease});
  for (const auto& [id, session] : state.sessions.map()) add(SessionItem{id, session});
  for (const auto& [key, value] : state.registry.keys().map()) add(item_of(key.bytes(), value));
  const auto& events = state.registry.history().events();
  for (std::uint64_t i = 0; i < events.size(); ++i) add(events.at(events.first() + i).item());
  for (LogPosition at = state.log.first(); at <= state.log.last(); at = next(at)) {
    add(state.log.item(at));
  }
  for (const auto& [name, stream] : state.streams.map()) add(StreamRecord{name, stream});
  // Without marks, since a writer may be using them.
  const auto previous = [&](StreamId stream, const IndexedEntry& entry, std::uint64_t position) {
    return state.streams.tables().entries.previous_of(stream, entry.subject.bytes(), position);
  };
  for_each_table(state.streams.tables(), [&]<typename T>(std::uint8_t number, const T& table) {
    for (const auto& [key, value] : table.map())
      with_row<T>(state.level, number, key, value, previous, add);
  });
  return hash.value();
}

SnapshotWriter::SnapshotWriter(State& state)
    : state_(&state),
      index_(state.applied),
      walk_(state.streams.tables().entries.begin_walk()),
      header_(header_of(state)) {
  state.registry.leases_.map().freeze(kSnapshotReading);
  state.sessions.map().freeze(kSnapshotReading);
  state.registry.keys_.map().freeze(kSnapshotReading);
  state.registry.history_.events().freeze();
  state.log.entries().freeze();
  state.streams.map().freeze(kSnapshotReading);
  for_each_table(state.streams.tables(),
                 [](auto, auto& table) { table.map().freeze(kSnapshotReading); });
}

SnapshotWriter::~SnapshotWriter() {
  state_->registry.leases_.map().thaw(kSnapshotReading);
  state_->sessions.map().thaw(kSnapshotReading);
  state_->registry.keys_.map().thaw(kSnapshotReading);
  state_->registry.history_.events().thaw();
  state_->log.entries().thaw();
  state_->streams.map().thaw(kSnapshotReading);
  for_each_table(state_->streams.tables(),
                 [](auto, auto& table) { table.map().thaw(kSnapshotReading); });
}

std::size_t SnapshotWriter::write(std::span<std::byte> to) {
  std::size_t written = 0;
  while (written < to.size() && !is_done()) written += write_some(to.subspan(written));
  return written;
}

std::size_t SnapshotWriter::write_some(std::span<std::byte> to) {
  std::size_t written = 0;
  for (std::uint64_t rows = 0; written < to.size();) {
    if (taken_ == record_.size()) {
      if (section_ == Section::kEnd || ++rows > kStepWork / kLookupWork) break;
      next_record();
      continue;
    }
    const std::size_t count = std::min(to.size() - written, record_.size() - taken_);
    std::memcpy(to.data() + written, record_.data() + taken_, count);
    taken_ += count;
    written += count;
  }
  return written;
}

template <typename Item>
void SnapshotWriter::set_record(const Item& item) {
  encode_record(item, record_);
  if (section_ != Section::kTrailer) hash_.add(record_);
}

// Takes the next record of the section, or the first one of the next section. It overwrites the
// last one without clearing it.
void SnapshotWriter::next_record() {
  taken_ = 0;
  if (section_ == Section::kHeader) {
    set_record(header_);
    section_ = next(section_);
  } else if (section_ == Section::kTrailer) {
    set_record(TrailerItem{hash_.value()});
    section_ = Section::kEnd;
  } else if (!read_out()) {
    record_.clear();
    section_ = next(section_);
  }
}

// A row that is newer than the snapshot gives an empty record. False: the map has ended.
template <typename Map, typename Take>
bool SnapshotWriter::read_one(Map& map, Take take) {
  bool is_taken = false;
  const bool has_more = map.read(kSnapshotReading, 1, [&](const auto& key, const auto& value) {
    take(key, value);
    return is_taken = true;
  });
  if (!is_taken) record_.clear();
  return has_more;
}

bool SnapshotWriter::read_out() {
  Registry& registry = state_->registry;
  if (section_ == Section::kLeases) {
    return read_one(registry.leases_.map(),
                    [this](LeaseId id, const Lease& lease) { set_record(LeaseItem{id, lease}); });
  }
  if (section_ == Section::kSessions) {
    return read_one(state_->sessions.map(), [this](ClientId id, const Session& session) {
      set_record(SessionItem{id, session});
    });
  }
  if (section_ == Section::kKeys) {
    return read_one(registry.keys_.map(), [this](const Blob& key, const KeyRecord& record) {
      set_record(item_of(key.bytes(), record));
    });
  }
  if (section_ == Section::kEvents) {
    const auto event = registry.history_.events().next();
    if (event) set_record(event->item());
    return event.has_value();
  }
  if (section_ == Section::kStreams) {
    return read_one(state_->streams.map(), [this](const Blob& name, const Stream& stream) {
      set_record(StreamRecord{name, stream});
    });
  }
  if (section_ == Section::kRows) {
    const auto previous = [this](StreamId, const IndexedEntry& entry, std::uint64_t position) {
      return EntryIndex::mark(entry, walk_, position);
    };
    const auto set = [this](const auto& row) { set_record(row); };
    bool has_row = false;
    for_each_table(state_->streams.tables(), [&]<typename T>(std::uint8_t number, T& table) {
      if (has_row || number <= tables_done_) return;
      has_row = read_one(table.map(), [&](const auto& key, const auto& value) {
        with_row<T>(header_.level, number, key, value, previous, set);
      });
      if (!has_row) tables_done_ = number;
    });
    return has_row;
  }
  auto& entries = state_->log.entries();
  const LogPosition position{entries.cursor()};
  const auto payload = entries.next();
  if (payload) set_record(LogItem{position, payload->bytes()});
  return payload.has_value();
}

}  // namespace ringroad::machine
