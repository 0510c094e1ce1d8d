// The loops over blocks that the files of the index share (entry_index.h).
#pragma once

#include <algorithm>

#include "consensus/machine/entry_index.h"

namespace ringroad::machine {

inline std::uintptr_t address_of(const Blob& name) {
  return reinterpret_cast<std::uintptr_t>(name.bytes().data());
}

inline bool is_literal(Bytes filter) {
  return !filter.empty() && text_in(filter).find_first_of(" *>") == std::string_view::npos;
}

// Takes the first pattern off a filter.
template <typename Block>
auto slot_of(Block& block, std::uint64_t position) {
  return std::ranges::lower_bound(block, position % IndexedEntry::kBlock, {},
                                  &IndexedEntry::offset);
}

// False: the scan ends in this block.
template <typename Visit>
bool scan_block(std::uint64_t number, const EntryIndex::Value& block, Scan& scan, std::int64_t cost,
                const Visit& visit) {
  const auto size = std::ssize(block);
  std::ptrdiff_t at = scan.is_backwards ? size - 1 : 0;
  if (scan.position / IndexedEntry::kBlock == number) {
    at = slot_of(block, scan.position) - block.begin();
    if (scan.is_backwards &&
        (at == size || block[at].offset() != scan.position % IndexedEntry::kBlock))
      --at;
  }
  for (; at >= 0 && at < size; at += scan.is_backwards ? -1 : 1) {
    scan.position = number * IndexedEntry::kBlock + block[at].offset();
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
  auto at = rows.lower_bound(
      std::pair{owner, scan.position / IndexedEntry::kBlock + (scan.is_backwards ? 1 : 0)});
  while (at != (scan.is_backwards ? rows.begin() : rows.end())) {
    const auto& row = scan.is_backwards ? *--at : *at++;
    if (key_of(row).first != owner) break;
    if (!visit(row)) return;
  }
  scan.position = scan.end;
}

template <typename Visit>
void scan_entries(const EntryIndex::Map& blocks, StreamId stream, Scan& scan, std::int64_t cost,
                  const Visit& visit) {
  const auto key_of = [](const auto& row) { return row.first; };
  scan_rows(blocks, stream, scan, key_of, [&](const auto& row) {
    return scan_block(row.first.second, row.second, scan, cost, visit);
  });
}

}  // namespace ringroad::machine
