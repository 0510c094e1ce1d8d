// Frees the space of entries that are deleted between kept ones. A file is rewritten when at most a
// quarter of its entries are needed, or one of the others has to be erased. Each of those leaves a
// filler of 16 bytes.
#include <algorithm>

#include "consensus/machine/planted.h"
#include "consensus/stream/store.h"

namespace ringroad::stream {

void Store::forget(StreamId stream, machine::PositionRange range) {
  auto place = segments_.upper_bound({stream, range.first});
  if (place != segments_.begin()) --place;
  for (; place != segments_.end() && place->first <= Key{stream, range.last}; ++place) {
    if (place->first.first == stream) to_compact_.insert(place->first);
  }
  range = deleted_.absorb(stream, range);
  deleted_.add({stream, range.last}, range.first);
}

void Store::erase(StreamId stream, machine::PositionRange range, std::uint64_t first) {
  auto place = segments_.upper_bound({stream, range.first});
  if (place != segments_.begin()) --place;
  for (; place != segments_.end() && place->first <= Key{stream, range.last}; ++place) {
    if (place->first.first == stream) to_erase_[place->first] = first;
  }
}

// False: all files have to wait.
bool Store::erase_next() {
  for (auto at = to_erase_.begin(); at != to_erase_.end(); ++at) {
    const auto [key, first_kept] = *at;
    const Place place = place_of(key.first, key.second);
    if (!place->second.unwritten.empty()) return false;  // the disk is full
    if (rewrite(place, first_kept)) {
      to_erase_.erase(key);
      if (place->second.entries == 0 && !place->second.is_doubtful) remove(place);
      return true;
    }
    if (!has_load_failed_) break;
  }
  return false;
}

// Fillers bridge a few deleted entries. Else a repair would make a file for each run of kept ones.
bool Store::may_continue(Place place, std::uint64_t position) const {
  constexpr std::uint64_t kFillersMax = 256,
                          kFillerBytes = kEntryHeadBytes + machine::kEntryBytesMin;
  const std::uint64_t end = place->first.second + place->second.entries;
  if (position == end) return true;
  const machine::PositionRange deleted = deleted_.from(place->first.first, end);
  return deleted.first <= end && position - 1 <= deleted.last && position - end <= kFillersMax &&
         place->second.bytes + kFillersMax * kFillerBytes < kFileBytes;
}

// With those that it lacks.
std::uint64_t Store::needed_entries(Place place) const {
  const auto [stream, first] = place->first;
  const std::uint64_t end = first + place->second.entries;
  std::uint64_t needed = 0;
  for (std::uint64_t at = first; at < end;) {
    const machine::PositionRange deleted = deleted_.from(stream, at);
    needed += std::clamp(deleted.first, at, end) - at;
    at = std::min(deleted.last, end) + 1;
  }
  return needed;
}

bool Store::compact_next() {
  if (has_erasures() && erase_next()) return true;
  for (const std::uint64_t scanned = bytes_scanned_, before = files();
       !to_compact_.empty() && bytes_scanned_ == scanned && before - files() < kRemovalsAtOnce;) {
    const Key key = to_compact_.extract(to_compact_.begin()).value();
    const Place place = place_of(key.first, key.second);
    const Segment& segment = place->second;
    const bool is_open = segment.grows && segment.bytes < kFileBytes &&
                         next_file_at(key.first, key.second) == kNoPosition;
    if (is_open || segment.is_doubtful) continue;
    const std::uint64_t needed = needed_entries(place);
    if (needed == 0) {
      remove(place);
    } else if (needed <= segment.intact_entries() / 4 && segment.unwritten.empty()) {
      rewrite(place);
    }
  }
  return !to_compact_.empty();
}

// False: the file stays as it is, since it cannot be read or the disk is full.
bool Store::rewrite(Place place, std::uint64_t first_kept) {
  const auto [stream, first] = place->first;
  const Bytes file = load(place, 0, kFileBytesMax);
  bytes_scanned_ += file.size();
  if (has_load_failed_) return false;
  std::vector<std::byte> kept;
  std::uint64_t next = first, intact = 0, copied = 0;
  for (EntryScanner scanner(place->first, file); const auto entry = scanner.next(); ++intact) {
    if (entry->position < first_kept || deleted_.has(stream, entry->position)) continue;
    for (; next < entry->position; ++next) append_filler(stream, next, kept);
    kept.append_range(entry->bytes);
    ++next;
    ++copied;
  }
  if (first_kept != 0 && copied == intact) return true;  // it was erased before
  // Invariant: each copied entry can be read from the new file.
  Segment rewritten;
  rewritten.count_all(place->first, kept);
  RR_CHECK(rewritten.intact_entries() == copied || planted(machine::Bug::kDamageHidesTheRest));
  if (intact < place->second.intact_entries()) ++damages_found_;
  close(place->first);
  const absl::Status status = raft::durable::replace_file(files_, file_name_of(place->first), kept);
  if (status.ok()) {
    place->second = std::move(rewritten);
  } else if (absl::IsResourceExhausted(status)) {
    files_.remove(file_name_of(place->first) + ".part").IgnoreError();
    scan(place);  // it may have been replaced all the same
  } else {
    fail(status);
  }
  return status.ok();
}

}  // namespace ringroad::stream
