#include "consensus/stream/store.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_format.h"
#include "dataplane/kernels/crc32c.h"

namespace ringroad::stream {

namespace {

using raft::durable::OpenMode;

constexpr std::size_t kHeadBytes = 8;
constexpr std::size_t kItemHeadBytes = 16;  // of a LogItem
constexpr std::uint32_t kLandmarkBytes = 32 * 1024;
constexpr std::size_t kFileBytesMax = Store::kFileBytes + kHeadBytes + machine::kPayloadBytesMax;
constexpr std::size_t kOpenFilesMax = 64;
constexpr std::size_t kFlushesAtOnce = 4;

std::string name_of(const std::pair<StreamId, std::uint64_t>& key) {
  return absl::StrFormat("stream-%016x-%016x", key.first.value, key.second);
}

std::optional<std::pair<StreamId, std::uint64_t>> key_of(const std::string& name) {
  std::pair<StreamId, std::uint64_t> key;
  if (name.size() != 40) return std::nullopt;
  std::from_chars(&name[7], &name[23], key.first.value, 16);
  std::from_chars(&name[24], name.data() + 40, key.second, 16);
  const bool is_ours = key.second <= machine::kKeptBytesMax && name == name_of(key);
  return is_ours ? std::optional(key) : std::nullopt;
}

std::uint32_t crc_of(StreamId stream, std::uint64_t position, Bytes payload) {
  std::array<std::byte, 20> front;
  Writer writer(front);
  writer.number(stream.value);
  writer.number(position);
  writer.number(static_cast<std::uint32_t>(payload.size()));
  return crc32c_extend(crc32c(front), payload);
}

// Of the entry at the front of `bytes`, with its head. More than there is if the head is cut.
std::size_t size_of_first(Bytes bytes) {
  return kHeadBytes + (bytes.size() < kHeadBytes ? 0 : load_le<std::uint32_t>(bytes.data() + 4));
}

bool is_intact(StreamId stream, std::uint64_t position, Bytes entry) {
  return entry.size() >= kHeadBytes + machine::kEntryBytesMin &&
         entry.size() <= kHeadBytes + machine::kPayloadBytesMax &&
         load_le<std::uint32_t>(entry.data()) ==
             crc_of(stream, position, entry.subspan(kHeadBytes));
}

}  // namespace

void Store::Segment::count(std::size_t entry_bytes) {
  if (landmarks.empty() || bytes - landmarks.back().offset >= kLandmarkBytes) {
    landmarks.push_back({entries, bytes});
  }
  ++entries;
  bytes += static_cast<std::uint32_t>(entry_bytes);
}

Store::Store(FileSystem& files) : files_(files) {
  const auto names = files_.list();
  fail(names.status());
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    if (const auto key = key_of(name)) segments_[*key];
  }
}

// ---- files ----

raft::durable::File* Store::open(const Key& key, bool is_new, absl::Status& why) {
  const auto found = std::ranges::find(open_, key, [](const auto& one) { return one.first; });
  if (found != open_.end()) {
    open_.splice(open_.begin(), open_, found);
    return found->second.get();
  }
  if (open_.size() == kOpenFilesMax) open_.pop_back();
  auto file = files_.open(name_of(key), is_new ? OpenMode::kCreate : OpenMode::kWrite);
  why = file.status();
  return file.ok() ? open_.emplace_front(key, *std::move(file)).second.get() : nullptr;
}

Store::Place Store::remove(Place place) {
  const Key key = place->first;
  open_.remove_if([&](const auto& one) { return one.first == key; });
  for (auto* const set : {&to_write_, &unflushed_, &to_flush_}) set->erase(key);
  if (const absl::Status status = files_.remove(name_of(key)); !absl::IsNotFound(status)) {
    fail(status);
  }
  return segments_.erase(place);
}

Bytes Store::load(Place place, std::uint32_t offset, std::size_t bytes) {
  const Segment& segment = place->second;
  const std::size_t written =
      segment.is_scanned ? segment.bytes - segment.unwritten.size() : kFileBytesMax;
  const std::size_t end = std::min(offset + bytes, written + segment.unwritten.size());
  has_load_failed_ = false;
  if (end <= offset) return {};
  if (buffer_.size() < end - offset) buffer_.resize(end - offset);
  std::size_t at = offset;
  if (at < written) {
    absl::Status why;
    raft::durable::File* const file = open(place->first, false, why);
    has_load_failed_ = file == nullptr && !absl::IsNotFound(why);
    if (file == nullptr) return {};
    const auto count = file->read(at, std::span(buffer_).first(std::min(end, written) - at));
    has_load_failed_ = !count.ok();
    at += count.value_or(0);
  }
  if (at >= written && at < end) {
    std::copy_n(&segment.unwritten[at - written], end - at, &buffer_[at - offset]);
    at = end;
  }
  return Bytes(buffer_).first(at - offset);
}

// A killed process may have left the file unflushed.
void Store::scan(Place place) {
  const auto [stream, first] = place->first;
  Segment& segment = place->second = {};
  for (Bytes rest = load(place, 0, kFileBytesMax);;) {
    const std::size_t size = size_of_first(rest);
    if (size > rest.size() || !is_intact(stream, first + segment.entries, rest.first(size))) break;
    segment.count(size);
    rest = rest.subspan(size);
  }
  segment.is_scanned = true;
  segment.is_doubtful = has_load_failed_;
  if (segment.entries > 0) unflushed_.insert(place->first);
  ++files_scanned_;
}

Store::Place Store::place_of(StreamId stream, std::uint64_t position) {
  auto place = segments_.upper_bound({stream, position});
  if (place == segments_.begin() || (--place)->first.first != stream) return segments_.end();
  if (!place->second.is_scanned || place->second.is_doubtful) scan(place);
  return place;
}

// ---- writing ----

void Store::append(StreamId stream, std::uint64_t position, Bytes payload) {
  Place place = place_of(stream, position);
  const std::uint64_t end =
      place == segments_.end() ? 0 : place->first.second + place->second.entries;
  if (position < end) return;
  if (position != end || !place->second.grows || place->second.bytes >= kFileBytes) {
    if (place != segments_.end() && place->first.second == position) remove(place);
    place = segments_.try_emplace({stream, position}).first;
    place->second.is_scanned = place->second.grows = true;
  }
  Segment& segment = place->second;
  if (segment.unwritten.empty()) {
    to_write_.insert(place->first);
    segment.unwritten.swap(spare_);
  }
  std::array<std::byte, kHeadBytes> head;
  Writer writer(head);
  writer.number(crc_of(stream, position, payload));
  writer.number(static_cast<std::uint32_t>(payload.size()));
  segment.unwritten.insert(segment.unwritten.end(), head.begin(), head.end());
  segment.unwritten.insert(segment.unwritten.end(), payload.begin(), payload.end());
  segment.count(kHeadBytes + payload.size());
}

bool Store::write() {
  while (!to_write_.empty()) {
    const Key key = *to_write_.begin();
    Segment& segment = segments_.at(key);
    const std::size_t written = segment.bytes - segment.unwritten.size();
    absl::Status status;
    raft::durable::File* const file = open(key, written == 0, status);
    if (file != nullptr) status = file->write(written, segment.unwritten);
    if (!status.ok()) {
      if (!absl::IsResourceExhausted(status)) fail(status);
      return false;
    }
    if (segment.bytes >= kFileBytes) file->begin_flush();
    spare_ = std::exchange(segment.unwritten, std::vector<std::byte>());
    spare_.clear();
    unflushed_.insert(key);
    to_write_.erase(to_write_.begin());
  }
  return true;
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
    if (!absl::IsNotFound(status)) fail(file == nullptr ? status : file->flush());
    to_flush_.erase(to_flush_.begin());
  }
  if (!to_flush_.empty()) return false;
  fail(files_.flush_folder());
  return failure_.ok();
}

void Store::drop(StreamId stream, std::uint64_t first) {
  const auto is_before = [&](Place at) {
    return at != segments_.end() && at->first.first == stream && at->first.second <= first;
  };
  for (Place place = segments_.lower_bound({stream, 0}); is_before(place);) {
    if (first <= machine::kKeptBytesMax && !is_before(std::next(place))) {
      if (place->first.second == first || held_until(stream, first) > first) return;
      if (place->second.is_doubtful) return;
    }
    place = remove(place);
  }
}

void Store::drop_others(const std::vector<StreamId>& kept, StreamId last) {
  for (Place place = segments_.begin(); place != segments_.end() && place->first.first <= last;) {
    place = std::ranges::binary_search(kept, place->first.first) ? std::next(place) : remove(place);
  }
}

// ---- reading ----

std::uint64_t Store::held_until(StreamId stream, std::uint64_t position) {
  const Place place = place_of(stream, position);
  if (place == segments_.end()) return position;
  return std::max(position, place->first.second + place->second.entries);
}

std::uint32_t Store::read(StreamId stream, std::uint64_t first, std::uint64_t last,
                          std::size_t bytes_max, std::vector<std::byte>& items) {
  const Place place = place_of(stream, first);
  if (place == segments_.end() || first > last ||
      first >= place->first.second + place->second.entries) {
    return 0;
  }
  Segment& segment = place->second;
  const std::uint64_t base = place->first.second;
  const bool goes_on = base + segment.read_until.entry == first;
  auto [entry, offset] = goes_on
                             ? segment.read_until
                             : *std::prev(std::ranges::upper_bound(segment.landmarks, first - base,
                                                                   {}, &Segment::Landmark::entry));
  const auto behind =
      std::ranges::upper_bound(segment.landmarks, last - base, {}, &Segment::Landmark::entry);
  const std::uint32_t end = behind == segment.landmarks.end() ? segment.bytes : behind->offset;
  Bytes rest = load(
      place, offset,
      std::min<std::size_t>(end - offset, bytes_max + (goes_on ? kHeadBytes : kLandmarkBytes)));
  items.reserve(items.size() + std::min(2 * rest.size(), bytes_max));
  std::uint32_t count = 0;
  for (std::size_t used = 0; entry < segment.entries && base + entry <= last; ++entry) {
    const std::size_t size = size_of_first(rest);
    const std::size_t item_bytes = size - kHeadBytes + kItemHeadBytes;
    if (count > 0 && (size > rest.size() || used + item_bytes > bytes_max)) break;
    if (size > rest.size()) rest = load(place, offset, size + kLandmarkBytes);
    const bool is_wanted = base + entry >= first;
    if (size > rest.size() || (is_wanted && !is_intact(stream, base + entry, rest.first(size)))) {
      if (has_load_failed_ && !segment.unwritten.empty()) break;
      // The damage may lie further ahead. What is only in memory has to come from peers, too.
      to_write_.erase(place->first);
      scan(place);
      return count;
    }
    if (is_wanted) {
      const Bytes payload = rest.first(size).subspan(kHeadBytes);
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
    if (read(stream, middle, middle, 0, item) == 0) return middle;
    if (load_le<std::uint64_t>(&item[kItemHeadBytes]) < time_ns) {
      first = middle + 1;
    } else {
      end = middle;
    }
  }
  return first;
}

}  // namespace ringroad::stream
