#include "consensus/machine/entry_index.h"

#include <algorithm>

namespace ringroad::machine {
namespace {

constexpr std::uint64_t kBlock = IndexedEntry::kBlock;

std::uintptr_t address_of(const Blob& name) {
  return reinterpret_cast<std::uintptr_t>(name.bytes().data());
}

template <typename Block>
auto slot_of(Block& block, std::uint64_t position) {
  return std::ranges::lower_bound(block, position % kBlock, {}, &IndexedEntry::offset);
}

// False: the scan ends in this block.
template <typename Visit>
bool scan_block(std::uint64_t number, const EntryIndex::Value& block, Scan& scan, std::int64_t cost,
                const Visit& visit) {
  const auto size = std::ssize(block);
  std::ptrdiff_t at = scan.is_backwards ? size - 1 : 0;
  if (scan.position / kBlock == number) {
    at = slot_of(block, scan.position) - block.begin();
    if (scan.is_backwards && (at == size || block[at].offset() != scan.position % kBlock)) --at;
  }
  for (; at >= 0 && at < size; at += scan.is_backwards ? -1 : 1) {
    scan.position = number * kBlock + block[at].offset();
    if (scan.is_done()) scan.position = scan.end;
    if (scan.is_done() || scan.budget <= 0 || !visit(scan.position, block[at])) return false;
    scan.budget -= cost;
  }
  return true;
}

// Calls `visit` for the rows of `owner`, from the scan's block on. `key_of` gives a row's key.
template <typename Rows, typename Owner, typename KeyOf, typename Visit>
void scan_rows(const Rows& rows, Owner owner, Scan& scan, KeyOf key_of, Visit visit) {
  if (scan.is_done()) return;
  auto at =
      rows.lower_bound(std::pair{owner, scan.position / kBlock + (scan.is_backwards ? 1 : 0)});
  while (at != (scan.is_backwards ? rows.begin() : rows.end())) {
    const auto& row = scan.is_backwards ? *--at : *at++;
    if (key_of(row).first != owner) break;
    if (!visit(row)) return;
  }
  scan.position = scan.end;
}

}  // namespace

bool passes(Bytes filter, Bytes subject) {
  for (std::string_view rest = text_in(filter); !rest.empty();) {
    const std::string_view pattern = rest.substr(0, rest.find(' '));
    if (matches(pattern, text_in(subject))) return true;
    rest.remove_prefix(std::min(rest.size(), pattern.size() + 1));
  }
  return filter.empty();
}

IndexedEntry IndexedEntry::of(std::uint64_t position, std::uint64_t size_bytes, Nanos time) {
  const auto steps = std::min<std::uint64_t>(time.count / kClockStep.count, kEndOfStream >> 31);
  return {{}, position % kBlock | std::min(size_bytes, kBytesMax) << 6 | steps << 31};
}

// ---- queries ----

std::uint64_t EntryIndex::counted_bytes() const {
  return entries_ * kEntryBytes + map_.size() * kBlockBytes + subjects_.size() * kSubjectBytes +
         blocks_.size() * kSubjectInBlockBytes + names_bytes_;
}

EntryIndex::Totals EntryIndex::totals(StreamId stream) const {
  const auto at = totals_.find(stream);
  return at == totals_.end() ? Totals{} : at->second;
}

std::uint64_t EntryIndex::count(StreamId stream, Bytes subject) const {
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
  scan_subject(stream, subject, scan, [](auto, auto&) { return false; });
  return scan.is_done() ? 0 : scan.position;
}

std::uint64_t EntryIndex::previous_of(StreamId stream, Bytes subject,
                                      std::uint64_t position) const {
  Scan scan{.position = position - 1, .end = 0, .is_backwards = true};
  scan_subject(stream, subject, scan, [](auto, auto&) { return false; });
  return scan.position;
}

void EntryIndex::scan_subject(StreamId stream, Bytes subject, Scan& scan, Visitor visit) const {
  const auto found = subjects_.find(std::pair{stream, subject});
  const std::uintptr_t name = found == subjects_.end() ? 0 : address_of(found->first.second);
  const auto visit_own = [&](std::uint64_t position, const IndexedEntry& entry) {
    return address_of(entry.subject) != name || visit(position, entry);
  };
  scan_rows(blocks_, name, scan, std::identity{}, [&](const auto& row) {
    return scan_block(row.second, *find({stream, row.second}), scan, 1, visit_own);
  });
}

void EntryIndex::scan(StreamId stream, Bytes filter, Scan& scan, Visitor visit) const {
  if (!filter.empty() && text_in(filter).find_first_of(" *>") == std::string_view::npos) {
    return scan_subject(stream, filter, scan, visit);
  }
  const auto visit_passing = [&](std::uint64_t position, const IndexedEntry& entry) {
    return !passes(filter, entry.subject.bytes()) || visit(position, entry);
  };
  const auto key_of = [](const auto& row) { return row.first; };
  scan_rows(map_, stream, scan, key_of, [&](const auto& row) {
    return scan_block(row.first.second, row.second, scan, 1 + std::ssize(filter) / 32,
                      visit_passing);
  });
}

// ---- changes ----

void EntryIndex::enter(const Key& block, Bytes subject, IndexedEntry& entry) {
  Totals& totals = totals_[block.first];
  const std::pair wanted{block.first, subject};
  auto at = subjects_.lower_bound(wanted);
  if (at == subjects_.end() || NameInStreamLess{}(wanted, at->first)) {
    at = subjects_.insert(at, {{block.first, Blob(subject)}, 0});
    ++totals.subjects;
    names_bytes_ += subject.size();
  }
  ++at->second;
  ++entries_;
  totals.bytes += entry.size_bytes();
  entry.subject = at->first.second;
  blocks_.insert({address_of(entry.subject), block.second});
}

void EntryIndex::leave(StreamId stream, const IndexedEntry& entry) {
  Totals& totals = totals_[stream];
  totals.bytes -= entry.size_bytes();
  --entries_;
  const auto at = subjects_.find(std::pair{stream, entry.subject.bytes()});
  if (--at->second > 0) return;
  subjects_.erase(at);
  names_bytes_ -= entry.subject.size();
  if (--totals.subjects == 0) totals_.erase(stream);
}

void EntryIndex::insert(const EntryKey& at, Bytes subject, std::uint64_t size_bytes, Nanos time) {
  const Key key{at.first, at.second / kBlock};
  auto row = map_.lower_bound(key);
  if (row == map_.end() || row->first != key) row = map_.insert(row, key, {});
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
  if (std::ranges::none_of(block,
                           [&](const auto& one) { return address_of(one.subject) == name; })) {
    blocks_.erase({name, row->first.second});
  }
  if (block.size() <= block.capacity() / 4) block.shrink_to_fit();
}

void EntryIndex::add(const Key& key, Value block) {
  for (IndexedEntry& entry : block) enter(key, entry.subject.bytes(), entry);
  map_.insert(map_.lower_bound(key), key, std::move(block));
}

void EntryIndex::erase(Map::Iterator at) {
  for (const IndexedEntry& entry : at->second) {
    blocks_.erase({address_of(entry.subject), at->first.second});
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
  by_time_.insert({time, key});
  map_.insert(map_.lower_bound(key), key, time);
}

void Expiries::erase(Map::Iterator at) {
  by_time_.erase({at->second, at->first});
  map_.erase(at);
}

}  // namespace ringroad::machine
