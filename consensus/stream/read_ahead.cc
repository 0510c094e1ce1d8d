#include "consensus/stream/read_ahead.h"

#include <algorithm>

namespace ringroad::stream {

namespace {

constexpr std::size_t kUnreadPartsMax = 64;
// Each part counts with at least this size, which also limits their number.
constexpr std::uint64_t kPartBytesMin = 1024;
constexpr double kWeightOfOlderResults = 0.75;
// A read aims at this share of a message, so that entries of similar sizes leave no rest.
constexpr double kMessageFill = 0.95;

}  // namespace

bool ReadAhead::wants_range() const { return unread_.size() < kUnreadPartsMax; }

void ReadAhead::add(Read range) {
  range.token = next_token_++;
  insert_unread({range.token, range.first}, range.last);
  const auto bytes = static_cast<double>(std::max<std::uint64_t>(range.item_bytes, 1));
  ranges_.push_back({.read = std::move(range), .bytes = bytes, .entries = 1});
}

void ReadAhead::insert_unread(const Key& key, std::uint64_t last) {
  if (key.second > last) return;
  parts_[key] = {.last = last};
  unread_.insert(key);
}

void ReadAhead::set_bytes(Part& part, std::uint64_t bytes) {
  bytes_ -= part.bytes;
  part.bytes = std::max(bytes, kPartBytesMin);
  bytes_ += part.bytes;
}

std::optional<Read> ReadAhead::next_read() {
  if (unread_.empty()) return std::nullopt;
  const Key key = *unread_.begin();
  // Half of the memory is reserved for the rests of short results, which hold up all later parts.
  const std::uint64_t bytes_max = key < furthest_ ? bytes_max_ : bytes_max_ / 2;
  if (bytes_ >= bytes_max && key != parts_.begin()->first) return std::nullopt;
  unread_.erase(unread_.begin());
  furthest_ = std::max(furthest_, key);

  const Range& range = range_of(key);
  const double item_bytes = range.bytes / range.entries;
  const double fitting = kMessageFill * static_cast<double>(items_bytes_max_) / item_bytes;
  Part& part = parts_.at(key);
  Read read = range.read;
  read.first = key.second;
  read.last =
      std::min(part.last, read.first + static_cast<std::uint64_t>(std::max(fitting, 1.0)) - 1);
  read.item_bytes = static_cast<std::uint64_t>(item_bytes);
  insert_unread({key.first, read.last + 1}, std::exchange(part.last, read.last));
  set_bytes(part, read.expected_bytes(items_bytes_max_));
  return read;
}

void ReadAhead::on_read(Read read) {
  const Key key{read.token, read.first};
  const auto at = parts_.find(key);
  if (at == parts_.end()) return;
  Part& part = at->second;
  Range& range = range_of(key);
  if (part.bytes == 0 || part.result || part.last != read.last ||
      range.read.stream != read.stream) {
    return;
  }
  if (read.count > 0) {
    const std::uint64_t end = read.first + read.count;
    insert_unread({key.first, end}, std::exchange(part.last, end - 1));
    set_bytes(part, read.items.capacity());
    range.bytes = range.bytes * kWeightOfOlderResults + static_cast<double>(read.items.size());
    range.entries = range.entries * kWeightOfOlderResults + read.count;
    range.read.source = read.source;
  }
  part.result = std::move(read);
}

ReadAhead::Front ReadAhead::front() const {
  const auto& [key, part] = *parts_.begin();
  return {&ranges_.front().read, key.second, part.result ? &*part.result : nullptr};
}

std::uint64_t ReadAhead::first_found() const {
  const Read& range = ranges_.front().read;
  for (const auto& [key, part] : parts_) {
    if (key.first != range.token) break;
    if (part.result && part.result->count > 0) return key.second;
  }
  return range.last + 1;
}

void ReadAhead::pop(std::uint64_t until) {
  const Key end{ranges_.front().read.token, until};
  while (!parts_.empty() && parts_.begin()->first < end) {
    const auto popped = parts_.extract(parts_.begin());
    unread_.erase(popped.key());
    bytes_ -= popped.mapped().bytes;
    insert_unread(end, popped.mapped().last);
  }
  if (until > ranges_.front().read.last) ranges_.pop_front();
}

void ReadAhead::retry() {
  for (auto& [key, part] : parts_) {
    if (!part.result || part.result->count > 0) continue;
    bytes_ -= part.bytes;
    part = {.last = part.last};
    unread_.insert(key);
  }
}

void ReadAhead::clear() {
  ranges_.clear();
  parts_.clear();
  unread_.clear();
  bytes_ = 0;
}

}  // namespace ringroad::stream
