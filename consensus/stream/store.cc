#include "consensus/stream/store.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "consensus/machine/planted.h"

namespace ringroad::stream {

namespace {

using raft::durable::OpenMode;

constexpr std::uint32_t kLandmarkBytes = 32 * 1024;
constexpr std::size_t kPageBytes = 4096;
// It goes to the disk at once. A whole file at a time would hold up the log's next flush.
constexpr std::size_t kLargeWriteBytes = 128 * 1024;
constexpr std::size_t kOpenFilesMax = 512;
constexpr std::size_t kFlushesAtOnce = 4;
constexpr std::uint32_t kNoEntry = std::numeric_limits<std::uint32_t>::max();

// Returns how many bytes the file has there. Pages that cannot be read become zeros.
std::size_t read_by_pages(raft::durable::File& file, std::size_t offset, std::span<std::byte> to) {
  const std::size_t end = std::clamp(file.size().value_or(0), offset, offset + to.size());
  for (std::size_t at = offset; at < end;) {
    const auto page = to.subspan(at - offset, std::min(kPageBytes - at % kPageBytes, end - at));
    std::ranges::fill(page.subspan(file.read(at, page).value_or(0)), std::byte{});
    at += page.size();
  }
  return end - offset;
}

}  // namespace

// ---- what a file holds ----

void Store::Segment::count(std::uint32_t entry, std::size_t offset, Bytes entry_bytes) {
  if (entry != entries) gaps.push_back({entries, entry});
  if (entry != entries || landmarks.empty() || offset - landmarks.back().offset >= kLandmarkBytes) {
    landmarks.push_back({entry, static_cast<std::uint32_t>(offset), digest});
  }
  entries = entry + 1;
  bytes = static_cast<std::uint32_t>(offset + entry_bytes.size());
  digest += digest_of_crc(load_le<std::uint32_t>(entry_bytes.data()));
}

void Store::Segment::count_all(const Key& key, Bytes file) {
  EntryScanner scanner(key, file);
  while (const auto entry = scanner.next()) {
    if (planted(machine::Bug::kDamageHidesTheRest) && entry->position != key.second + entries)
      break;
    count(static_cast<std::uint32_t>(entry->position - key.second), entry->offset, entry->bytes);
  }
  is_scanned = true;
}

std::uint32_t Store::Segment::intact_entries() const {
  std::uint32_t intact = entries;
  for (const Gap& gap : gaps) intact -= gap.end - gap.entry;
  return intact;
}

Store::Segment::Gap Store::Segment::gap_from(std::uint64_t entry) const {
  const auto gap = std::ranges::upper_bound(gaps, entry, {}, &Gap::end);
  return gap == gaps.end() ? Gap{entries, kNoEntry} : *gap;
}

Store::Segment::Landmark Store::Segment::landmark_before(std::uint64_t entry) const {
  return *std::prev(std::ranges::upper_bound(landmarks, entry, {}, &Landmark::entry));
}

Store::Store(FileSystem& files, OpenMode mode) : files_(files), mode_(mode) {
  const auto names = files_.list();
  fail(names.status());
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    if (const auto key = file_key_of(name)) segments_[*key];
  }
}

// ---- files ----

raft::durable::File* Store::open(const Key& key, bool is_new, absl::Status& why) {
  const auto found = std::ranges::find(open_, key, [](const auto& one) { return one.first; });
  if (found != open_.end()) {
    open_.splice(open_.begin(), open_, found);
    return found->second.get();
  }
  if (open_.size() >= kOpenFilesMax) {
    const auto clean = std::find_if(open_.rbegin(), open_.rend(),
                                    [&](const auto& one) { return !dirty_.contains(one.first); });
    close(Key(clean == open_.rend() ? open_.back().first : clean->first));
  }
  const OpenMode mode = is_new ? OpenMode::kCreate : mode_;
  auto file = files_.open(file_name_of(key), mode);
  if (absl::IsResourceExhausted(file.status()) && !open_.empty()) {  // perhaps of descriptors
    while (!open_.empty()) close(Key(open_.back().first));
    file = files_.open(file_name_of(key), mode);
  }
  why = file.status();
  return file.ok() ? open_.emplace_front(key, *std::move(file)).second.get() : nullptr;
}

void Store::close(const Key& key) {
  for (const auto& [open, file] : open_) {
    if (open == key && dirty_.contains(key)) fail(file->flush());
  }
  discard(key);
}

void Store::discard(const Key& key) {
  dirty_.erase(key);
  open_.remove_if([&](const auto& one) { return one.first == key; });
}

Store::Place Store::remove(Place place) {
  const Key key = place->first;
  discard(key);
  patches_.erase(patches_.lower_bound(key),
                 patches_.lower_bound({key.first, key.second + place->second.entries}));
  for (auto* const set : {&to_write_, &unflushed_, &to_flush_, &to_scrub_, &to_compact_})
    set->erase(key);
  to_erase_.erase(key);
  if (const absl::Status status = files_.remove(file_name_of(key)); !absl::IsNotFound(status)) {
    fail(status);
  }
  return segments_.erase(place);
}

Bytes Store::load(Place place, std::uint32_t offset, std::size_t bytes) {
  const Segment& segment = place->second;
  const std::size_t written =
      segment.unwritten.empty() ? kFileBytesMax : segment.bytes - segment.unwritten.size();
  const std::size_t end = std::min(offset + bytes, written + segment.unwritten.size());
  has_load_failed_ = has_open_failed_ = must_load_again_ = false;
  if (end <= offset) return {};
  if (buffer_.size() < end - offset) buffer_.resize(end - offset);
  const auto from_file =
      std::span(buffer_).first(std::clamp<std::size_t>(written, offset, end) - offset);
  std::size_t count = 0;
  if (!from_file.empty()) {
    absl::Status why;
    if (raft::durable::File* const file = open(place->first, false, why)) {
      const auto read = file->read(offset, from_file);
      why = read.status();
      count = read.ok() ? *read : read_by_pages(*file, offset, from_file);
    } else {
      has_open_failed_ = !absl::IsNotFound(why);
    }
    has_load_failed_ = !why.ok() && !absl::IsNotFound(why);
    must_load_again_ = absl::IsResourceExhausted(why) || (has_load_failed_ && end > written);
  }
  if (end <= written) return from_file.first(count);
  std::ranges::fill(from_file.subspan(count), std::byte{});
  const std::size_t at = offset + from_file.size();
  std::copy_n(&segment.unwritten[at - written], end - at, &buffer_[from_file.size()]);
  return Bytes(buffer_).first(end - offset);
}

void Store::scan(Place place) {
  Segment& known = place->second;
  const Bytes file = load(place, 0, kFileBytesMax);
  bytes_scanned_ += std::max(file.size(), kPageBytes);
  if (must_load_again_ && known.is_scanned) return;
  Segment found;
  found.count_all(place->first, file);
  found.is_doubtful = has_load_failed_;
  found.is_unread = must_load_again_ || has_open_failed_;
  if (found.intact_entries() < known.intact_entries()) ++damages_found_;
  // A killed process may have left the file unflushed.
  if (found.intact_entries() > known.intact_entries()) unflushed_.insert(place->first);
  if (found.bytes == known.bytes && found.intact_entries() == known.intact_entries()) {
    found.grows = known.grows;
    found.replaces_file = known.replaces_file;
    found.unwritten = std::move(known.unwritten);
  } else if (!known.unwritten.empty()) {
    found.replaces_file = true;
    found.unwritten.assign(file.begin(), file.begin() + found.bytes);
  }
  known = std::move(found);
}

Store::Place Store::place_of(StreamId stream, std::uint64_t position) {
  auto place = segments_.upper_bound({stream, position});
  if (place == segments_.begin() || (--place)->first.first != stream) return segments_.end();
  const Segment& segment = place->second;
  const std::uint64_t entry = position - place->first.second;
  const bool may_have_more = segment.is_doubtful && segment.gap_from(entry).entry <= entry;
  if (!segment.is_scanned || (may_have_more && std::exchange(may_scan_again_, false))) scan(place);
  return place;
}

void Store::begin_scrub() {
  to_scrub_.clear();
  for (const auto& [key, segment] : segments_) to_scrub_.insert(to_scrub_.end(), key);
}

void Store::scrub_next() {
  if (to_scrub_.empty()) return;
  scan_from_disk(segments_.find(to_scrub_.extract(to_scrub_.begin()).value()));
}

void Store::distrust(StreamId stream) {
  for (Place place = segments_.lower_bound({stream, 0});
       place != segments_.end() && (stream.value == 0 || place->first.first == stream); ++place) {
    place->second.is_distrusted = true;
  }
}

void Store::scan_from_disk(Place place) {
  close(place->first);  // an open file would hide that it was deleted
  absl::Status ignored;
  if (raft::durable::File* const file = open(place->first, false, ignored)) file->drop_cache();
  scan(place);
}

// ---- writing ----

void Store::append(StreamId stream, std::uint64_t position, Bytes payload) {
  Place place = place_of(stream, position);
  if (place != segments_.end()) {
    const std::uint64_t entry = position - place->first.second;
    if (entry < place->second.gap_from(entry).entry && !place->second.grows) {
      write_again(place, position);
      if (has_payload(stream, position, payload)) return;
    } else if (entry < place->second.gap_from(entry).entry) {
      return;
    }
    if (entry < place->second.entries) {
      patches_[{stream, position}].assign(payload.begin(), payload.end());
      return;
    }
  }
  if (place == segments_.end() || !may_continue(place, position) || !place->second.grows ||
      place->second.bytes >= kFileBytes) {
    if (place != segments_.end() && place->first.second == position) remove(place);
    place = segments_.try_emplace({stream, position}).first;
    place->second.is_scanned = place->second.grows = true;
  }
  Segment& segment = place->second;
  if (segment.unwritten.empty()) {
    to_write_.insert(place->first);
    segment.unwritten.swap(spare_);
  }
  const std::size_t before = segment.unwritten.size();
  const std::uint64_t base = place->first.second;
  for (std::uint64_t at = base + segment.entries; at < position; ++at)
    append_filler(stream, at, segment.unwritten);
  const std::size_t offset = segment.bytes + (segment.unwritten.size() - before);
  append_entry(stream, position, payload, segment.unwritten);
  segment.count(static_cast<std::uint32_t>(position - base), offset,
                Bytes(segment.unwritten).last(kEntryHeadBytes + payload.size()));
}

// Once an entry has gone to the end of a stream's last file, the next ones follow without a search.
void Store::append(StreamId stream, std::uint64_t position, machine::EntryRun entries,
                   std::uint64_t count) {
  using machine::EntryRun;
  for (const std::uint64_t end = position + count;;) {
    append(stream, position++, entries.first);
    if (position == end) return;
    const Place place = place_of(stream, position);
    if (place != segments_.end() && place->second.grows && !place->second.unwritten.empty() &&
        place->first.second + place->second.entries == position &&
        next_file_at(stream, position) == kNoPosition) {
      Segment& segment = place->second;
      std::size_t used = segment.unwritten.size();
      segment.unwritten.resize(used + entries.others.size() +
                               (end - position) * (kEntryHeadBytes - EntryRun::kSizeBytes));
      for (; position != end && segment.bytes < kFileBytes; ++position) {
        entries = EntryRun::of_row(entries.others);
        const auto to =
            std::span(segment.unwritten).subspan(used, kEntryHeadBytes + entries.first.size());
        write_entry(stream, position, entries.first, to.data());
        segment.count(segment.entries, segment.bytes, to);
        used += to.size();
      }
      segment.unwritten.resize(used);
      if (position == end) return;
    }
    entries = EntryRun::of_row(entries.others);
  }
}

bool Store::has_payload(StreamId stream, std::uint64_t position, Bytes payload) {
  std::vector<std::byte> item;
  return read(stream, position, position, payload.size(), item) == 1 &&
         std::ranges::equal(Bytes(item).subspan(kItemHeadBytes), payload);
}

// The log replays an entry that the file seems to have. But after a failed flush, Linux keeps pages
// in its cache that never reach the disk. So the file is written again from there on.
void Store::write_again(Place place, std::uint64_t position) {
  Segment& segment = place->second;
  const std::uint32_t offset = segment.landmark_before(position - place->first.second).offset;
  if (offset >= segment.rewritten_from || segment.bytes - offset <= segment.unwritten.size())
    return;
  const Bytes rest = load(place, offset, segment.bytes - offset);
  if (has_load_failed_ || rest.size() != segment.bytes - offset) return scan(place);
  segment.unwritten.assign(rest.begin(), rest.end());
  segment.rewritten_from = offset;
  to_write_.insert(place->first);
}

// Merges the file's intact entries with its patches. False: it cannot be read now.
bool Store::patch(Place place) {
  const auto [stream, first] = place->first;
  const Bytes file = load(place, 0, kFileBytesMax);
  bytes_scanned_ += file.size();
  if (must_load_again_ || has_open_failed_) return false;
  Segment patched;
  std::uint32_t merged = 0;
  EntryScanner scanner(place->first, file);
  std::optional<EntryScanner::Entry> intact = scanner.next();
  for (std::uint64_t at = first; intact || at < first + place->second.entries; ++at) {
    const auto payload = patches_.extract({stream, at});
    const bool is_intact = intact && intact->position == at;
    if (payload) {
      append_entry(stream, at, payload.mapped(), patched.unwritten);
    } else if (is_intact) {
      patched.unwritten.append_range(intact->bytes);
    } else {
      if (at - first < place->second.gap_from(at - first).entry) ++damages_found_;
      append_filler(stream, at, patched.unwritten);
    }
    if (payload || is_intact) ++merged;
    if (is_intact) intact = scanner.next();
  }
  patched.count_all(place->first, patched.unwritten);
  // Invariant: each merged entry can be read from the new file.
  RR_CHECK(patched.intact_entries() == merged || planted(machine::Bug::kDamageHidesTheRest));
  patched.unwritten.resize(patched.bytes);
  patched.replaces_file = true;
  place->second = std::move(patched);
  to_write_.insert(place->first);
  return true;
}

absl::Status Store::write_file(const Key& key, const Segment& segment) {
  if (segment.replaces_file) {
    discard(key);
    return raft::durable::replace_file(files_, file_name_of(key), segment.unwritten);
  }
  const std::size_t written = segment.bytes - segment.unwritten.size();
  absl::Status status;
  raft::durable::File* file = open(key, segment.grows && written == 0, status);
  if (absl::IsNotFound(status)) file = open(key, true, status);  // deleted: its front is a gap now
  if (file == nullptr) return status;
  dirty_.insert(key);
  status = file->write(written, segment.unwritten);
  if (status.ok() && (segment.bytes >= kFileBytes || segment.unwritten.size() >= kLargeWriteBytes))
    file->begin_flush();
  return status;
}

bool Store::write() {
  while (!patches_.empty()) {
    const auto [stream, position] = patches_.begin()->first;
    const Place place = place_of(stream, position);
    if (place != segments_.end() && position < place->first.second + place->second.entries) {
      if (!patch(place)) break;
    } else {  // the file has become shorter
      append(stream, position, patches_.extract(patches_.begin()).mapped());
    }
  }
  while (!to_write_.empty()) {
    const Key key = *to_write_.begin();
    Segment& segment = segments_.at(key);
    if (const absl::Status status = write_file(key, segment); !status.ok()) {
      if (!absl::IsResourceExhausted(status)) fail(status);
      return false;
    }
    segment.replaces_file = false;
    spare_ = std::exchange(segment.unwritten, std::vector<std::byte>());
    spare_.clear();
    unflushed_.insert(key);
    to_write_.erase(to_write_.begin());
  }
  may_scan_again_ = true;
  return patches_.empty();
}

void Store::begin_flush() {
  to_flush_.insert(to_write_.begin(), to_write_.end());
  to_flush_.merge(unflushed_);
  unflushed_.clear();
}

bool Store::flush_some() {
  for (std::size_t i = 0; i < kFlushesAtOnce && !to_flush_.empty(); ++i) {
    absl::Status status;
    raft::durable::File* const file = open(*to_flush_.begin(), false, status);
    if (absl::IsResourceExhausted(status)) return false;  // no descriptor now
    if (!absl::IsNotFound(status)) fail(file == nullptr ? status : file->flush());
    dirty_.erase(*to_flush_.begin());
    to_flush_.erase(to_flush_.begin());
  }
  if (!to_flush_.empty()) return false;
  fail(files_.flush_folder());
  return failure_.ok();
}

std::size_t Store::drop(StreamId stream, std::uint64_t first, std::size_t files_max) {
  (void)deleted_.absorb(stream, {1, std::min(first - 1, machine::kKeptBytesMax)});
  const auto is_before = [&](Place at) {
    return at != segments_.end() && at->first.first == stream && at->first.second <= first;
  };
  std::size_t removed = 0;
  for (Place place = segments_.lower_bound({stream, 0}); is_before(place) && removed < files_max;
       ++removed) {
    if (first <= machine::kKeptBytesMax && !is_before(std::next(place))) {
      if (place->first.second == first) break;
      if (first < place->first.second + place_of(stream, first)->second.entries) break;
      if (place->second.is_doubtful) break;
    }
    place = remove(place);
  }
  return removed;
}

void Store::drop_others(const std::vector<StreamId>& kept, StreamId last) {
  for (Place place = segments_.begin(); place != segments_.end() && place->first.first <= last;) {
    const bool is_kept = std::ranges::binary_search(kept, place->first.first);
    if (!is_kept) (void)deleted_.absorb(place->first.first, {1, machine::kKeptBytesMax});
    place = is_kept ? std::next(place) : remove(place);
  }
}

// ---- reading ----

std::uint64_t Store::next_file_at(StreamId stream, std::uint64_t position) const {
  const auto next = segments_.upper_bound({stream, position});
  return next != segments_.end() && next->first.first == stream ? next->first.second : kNoPosition;
}

std::uint64_t Store::held_until(StreamId stream, std::uint64_t position) {
  const Place place = place_of(stream, position);
  if (place == segments_.end()) return position;
  if (place->second.is_distrusted) scan_from_disk(place);
  const std::uint64_t base = place->first.second;
  return std::clamp(base + place->second.gap_from(position - base).entry, position,
                    next_file_at(stream, position));
}

std::uint64_t Store::gap_until(StreamId stream, std::uint64_t position) {
  const std::uint64_t next_file = next_file_at(stream, position);
  const Place place = place_of(stream, position);
  if (place == segments_.end()) return next_file;
  const std::uint64_t base = place->first.second;
  const std::uint32_t end = place->second.gap_from(position - base).end;
  return end == kNoEntry ? next_file : std::min(next_file, base + end);
}

bool Store::may_hold(StreamId stream, std::uint64_t position) {
  if (held_until(stream, position) != position || patches_.contains({stream, position}))
    return true;
  const Place place = place_of(stream, position);
  return place != segments_.end() && place->second.is_unread;
}

std::uint32_t Store::read(StreamId stream, std::uint64_t first, std::uint64_t last,
                          std::size_t bytes_max, std::vector<std::byte>& items) {
  const Place place = place_of(stream, first);
  if (place == segments_.end() || first > last) return 0;
  Segment& segment = place->second;
  const std::uint64_t base = place->first.second;
  const std::uint64_t gap = base + segment.gap_from(first - base).entry;
  if (gap <= first) return 0;
  last = std::min(last, gap - 1);
  const bool goes_on = base + segment.read_until.entry == first;
  const Segment::Landmark start =
      goes_on ? segment.read_until : segment.landmark_before(first - base);
  std::uint32_t entry = start.entry, offset = start.offset;
  const auto behind =
      std::ranges::upper_bound(segment.landmarks, last - base, {}, &Segment::Landmark::entry);
  const std::uint32_t end = behind == segment.landmarks.end() ? segment.bytes : behind->offset;
  Bytes rest = load(place, offset,
                    std::min<std::size_t>(
                        end - offset, bytes_max + (goes_on ? kEntryHeadBytes : kLandmarkBytes)));
  items.reserve(items.size() + std::min(2 * rest.size(), bytes_max));
  std::uint32_t count = 0;
  for (std::size_t used = 0; base + entry <= last; ++entry) {
    const std::size_t size = size_of_first(rest);
    const std::size_t item_bytes = size - kEntryHeadBytes + kItemHeadBytes;
    if (count > 0 && (size > rest.size() || used + item_bytes > bytes_max)) break;
    if (size > rest.size()) rest = load(place, offset, size + kLandmarkBytes);
    const bool is_wanted = base + entry >= first;
    if (size > rest.size() || (is_wanted && !begins_with_entry(stream, base + entry, rest))) {
      const std::uint64_t known = damages_found_;
      scan(place);
      // The damage may have been in an entry before the first.
      if (count > 0 || damages_found_ == known) return count;
      return read(stream, first, last, bytes_max, items);
    }
    if (is_wanted) {
      const Bytes payload = rest.first(size).subspan(kEntryHeadBytes);
      machine::append_item(machine::LogItem{machine::LogPosition{base + entry}, payload}, items);
      used += item_bytes;
      ++count;
    }
    offset += static_cast<std::uint32_t>(size);
    rest = rest.subspan(size);
  }
  if (count > 0) segment.read_until = {entry, offset};
  return count;
}

std::uint64_t Store::first_since(StreamId stream, std::uint64_t first, std::uint64_t last,
                                 std::uint64_t time_ns) {
  std::vector<std::byte> item;
  for (std::uint64_t end = last + 1; first < end;) {
    const std::uint64_t middle = first + (end - first) / 2;
    item.clear();
    std::uint64_t held = middle;
    while (held < end && read(stream, held, held, 0, item) == 0) held = gap_until(stream, held);
    if (held < end && load_le<std::uint64_t>(&item[kItemHeadBytes]) < time_ns) {
      first = held + 1;
    } else {
      end = middle;
    }
  }
  return first;
}

}  // namespace ringroad::stream
