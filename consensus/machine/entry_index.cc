#include "consensus/machine/entry_index.h"

#include <algorithm>

#include "consensus/machine/entries.h"
#include "consensus/machine/entry_scan.h"

namespace ringroad::machine {
namespace {

constexpr std::uint64_t kBlock = IndexedEntry::kBlock;

// Behind each subject: the latest walk of a snapshot that has met it, and at which position.
constexpr std::size_t kMarkBytes = 16;

// A block may be half empty, so an entry takes twice its size.
constexpr std::uint64_t kEntryMemoryBytes = 32, kSubjectInBlockMemoryBytes = 32;

}  // namespace

std::uint64_t subject_memory_bytes(std::size_t size) { return 48 + blob_bytes(size + kMarkBytes); }

bool passes(Bytes filter, Bytes subject) {
  for (std::string_view rest = text_in(filter); !rest.empty();) {
    if (matches(take_pattern(rest), text_in(subject))) return true;
  }
  return filter.empty();
}

IndexedEntry IndexedEntry::of(std::uint64_t position, std::uint64_t size_bytes, Nanos time) {
  const auto steps = std::min<std::uint64_t>(time.count / kClockStep.count, kEndOfStream >> 31);
  return {{}, position % kBlock | std::min(size_bytes, kBytesMax) << 6 | steps << 31};
}

// ---- queries ----

EntryIndex::Totals EntryIndex::totals(StreamId stream) const {
  const auto at = totals_.find(stream);
  return at == totals_.end() ? Totals{} : at->second;
}

std::uint64_t EntryIndex::count(StreamId stream, Bytes subject) const {
  work_->add(kLookupWork);
  const auto at = subjects_.find(std::pair{stream, subject});
  return at == subjects_.end() ? 0 : at->second;
}

const IndexedEntry* EntryIndex::entry(StreamId stream, std::uint64_t position) const {
  const Value* const block = find({stream, position / kBlock});
  if (block == nullptr) return nullptr;
  const auto slot = slot_of(*block, position);
  return slot != block->end() && slot->offset() == position % kBlock ? &*slot : nullptr;
}

std::uint64_t EntryIndex::next_of(StreamId stream, Bytes subject, std::uint64_t position) const {
  Scan scan{.position = position + 1};
  scan_subject(stream, subject, scan, 1, [](auto, auto&) { return false; });
  return scan.is_done() ? 0 : scan.position;
}

std::uint64_t EntryIndex::previous_of(StreamId stream, Bytes subject,
                                      std::uint64_t position) const {
  Scan scan{.position = position - 1, .end = 0, .is_backwards = true};
  scan_subject(stream, subject, scan, 1, [](auto, auto&) { return false; });
  return scan.position;
}

void EntryIndex::scan_subject(StreamId stream, Bytes subject, Scan& scan, std::int64_t cost,
                              Visitor visit) const {
  const auto found = subjects_.find(std::pair{stream, subject});
  const std::uintptr_t name = found == subjects_.end() ? 0 : address_of(found->first.second);
  const auto visit_own = [&](std::uint64_t position, const IndexedEntry& entry) {
    return address_of(entry.subject) != name || visit(position, entry);
  };
  scan_rows(blocks_, name, scan, std::identity{}, [&](const auto& row) {
    work_->add(3 * kLookupWork);
    return scan_block(row.second, *find({stream, row.second}), scan, cost, visit_own);
  });
}

void EntryIndex::scan(StreamId stream, Bytes filter, Scan& scan, Visitor visit) const {
  work_->add(kLookupWork);
  if (work_->is_bounded()) return scan_bounded(stream, filter, scan, visit);
  if (is_literal(filter)) return scan_subject(stream, filter, scan, 1, visit);
  const auto visit_passing = [&](std::uint64_t position, const IndexedEntry& entry) {
    work_->add(match_work(filter, entry.subject.bytes()));
    return !passes(filter, entry.subject.bytes()) || visit(position, entry);
  };
  scan_entries(map_, stream, scan, 1 + std::ssize(filter) / 32, visit_passing);
}

std::uint64_t EntryIndex::mark(const IndexedEntry& entry, std::uint64_t walk,
                               std::uint64_t position) {
  std::byte* const mark = entry.subject.extra();
  const auto before = load_le<std::uint64_t>(mark) == walk ? load_le<std::uint64_t>(mark + 8) : 0;
  store_le(mark, walk);
  store_le(mark + 8, position);
  return before;
}

// ---- changes ----

void EntryIndex::count_subject(std::int64_t sign, StreamId stream, std::size_t size) {
  work_->add(kRowWork / 2);
  count_row(sign, stream, subject_memory_bytes(size), StateTable::kIndexBytes,
            kSubjectBytes + size);
}

void EntryIndex::count_entry(std::int64_t sign, StreamId stream, bool is_only_of_subject) {
  work_->add(kRowWork);
  count_row(sign, stream, kEntryMemoryBytes + (is_only_of_subject ? kSubjectInBlockMemoryBytes : 0),
            StateTable::kIndexBytes, kEntryBytes + (is_only_of_subject ? kSubjectInBlockBytes : 0));
}

void EntryIndex::enter(const Key& block, Bytes subject, IndexedEntry& entry) {
  Totals& totals = totals_[block.first];
  const std::pair wanted{block.first, subject};
  auto at = subjects_.lower_bound(wanted);
  if (at == subjects_.end() || NameInStreamLess{}(wanted, at->first)) {
    at = subjects_.insert(at, {{block.first, Blob::with_extra(subject, kMarkBytes)}, 0});
    ++totals.subjects;
    count_subject(1, block.first, subject.size());
  }
  ++at->second;
  totals.bytes += entry.size_bytes();
  entry.subject = at->first.second;
  count_entry(1, block.first, blocks_.insert({address_of(entry.subject), block.second}).second);
}

void EntryIndex::leave(StreamId stream, const IndexedEntry& entry) {
  Totals& totals = totals_[stream];
  totals.bytes -= entry.size_bytes();
  const auto at = subjects_.find(std::pair{stream, entry.subject.bytes()});
  if (--at->second > 0) return;
  subjects_.erase(at);
  count_subject(-1, stream, entry.subject.size());
  if (--totals.subjects == 0) totals_.erase(stream);
}

void EntryIndex::insert(const EntryKey& at, Bytes subject, std::uint64_t size_bytes, Nanos time) {
  const Key key{at.first, at.second / kBlock};
  auto row = map_.lower_bound(key);
  if (row == map_.end() || row->first != key) {
    row = map_.insert(row, key, {});
    count_block(1, key.first);
  }
  Value& block = map_.change(row);
  enter(key, subject,
        *block.insert(slot_of(block, at.second), IndexedEntry::of(at.second, size_bytes, time)));
}

void EntryIndex::remove(const EntryKey& at) {
  const auto row = map_.find(Key{at.first, at.second / kBlock});
  if (row->second.size() == 1) return erase(row);
  Value& block = map_.change(row);
  const auto slot = slot_of(block, at.second);
  const std::uintptr_t name = address_of(slot->subject);
  leave(at.first, *slot);
  block.erase(slot);
  const bool was_only =
      std::ranges::none_of(block, [&](const auto& one) { return address_of(one.subject) == name; });
  if (was_only) blocks_.erase({name, row->first.second});
  count_entry(-1, at.first, was_only);
  if (block.size() < block.capacity() / 2) block.shrink_to_fit();
}

void EntryIndex::add(const Key& key, Value block) {
  count_block(1, key.first);
  for (IndexedEntry& entry : block) enter(key, entry.subject.bytes(), entry);
  map_.insert(map_.lower_bound(key), key, std::move(block));
}

void EntryIndex::erase(Map::Iterator at) {
  count_block(-1, at->first.first);
  for (const IndexedEntry& entry : at->second) {
    count_entry(-1, at->first.first,
                blocks_.erase({address_of(entry.subject), at->first.second}) == 1);
    leave(at->first.first, entry);
  }
  map_.erase(at);
}

// ---- expiries ----

std::optional<EntryKey> Expiries::first_due(Nanos now) const {
  if (by_time_.empty() || by_time_.begin()->first > now) return std::nullopt;
  return by_time_.begin()->second;
}

void Expiries::remove(const Key& key) {
  if (const auto at = map_.find(key); at != map_.end()) erase(at);
}

void Expiries::add(const Key& key, Value time) {
  count_row(1, key.first, kRowBytes, StateTable::kExpiries, 1);
  by_time_.insert({time, key});
  map_.insert(map_.lower_bound(key), key, time);
}

void Expiries::erase(Map::Iterator at) {
  count_row(-1, at->first.first, kRowBytes, StateTable::kExpiries, 1);
  by_time_.erase({at->second, at->first});
  map_.erase(at);
}

}  // namespace ringroad::machine
