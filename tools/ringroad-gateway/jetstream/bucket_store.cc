#include "tools/ringroad-gateway/jetstream/bucket_store.h"

#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {
namespace {

constexpr std::string_view kWithHeaders{"\0NATS/1.0", 9};
constexpr std::string_view kHeadersEnd = "\r\n\r\n";
constexpr int kMarkerTicks = 5;

// Those that only state a condition of the write are not worth keeping.
bool has_lasting_headers(std::string_view headers) {
  if (!headers.starts_with(kWithHeaders.substr(1)) || !headers.ends_with(kHeadersEnd)) return false;
  for (take_until(headers, '\n'); headers.size() > kLineEnd.size();) {
    if (!take_until(headers, '\n').starts_with("Nats-Expected-")) return true;
  }
  return false;
}

}  // namespace

std::string encode_value(const Message& message) {
  std::string value;
  if (has_lasting_headers(message.headers)) {
    value.append(1, '\0').append(message.headers);
  } else if (message.data.starts_with(kWithHeaders)) {
    value.append(kWithHeaders).append(kHeadersEnd);
  }
  return value.append(message.data);
}

void BucketStore::put(std::string subject, std::string_view value, std::uint64_t revision,
                      Nanos time) {
  const std::size_t end = value.starts_with(kWithHeaders) ? value.find(kHeadersEnd) : value.npos;
  const std::size_t begin = end == value.npos ? 0 : end + kHeadersEnd.size();
  add({.sequence = revision,
       .subject = std::move(subject),
       .headers = std::string(begin == 0 ? std::string_view() : value.substr(1, begin - 1)),
       .data = std::string(value.substr(begin)),
       .time = time});
}

void BucketStore::erase(const std::string& subject, std::uint64_t revision, Nanos time) {
  const Entry* const old = get(last_of(subject));
  if (old == nullptr) return;
  // Watchers know of a deletion that had a marker. And keys that go together share a revision.
  if (header_of(old->headers, "KV-Operation") || has(revision)) return remove(old->sequence);
  Entry marker{.sequence = revision, .subject = subject, .time = time};
  add_header(marker.headers, "KV-Operation", "DEL");
  add(std::move(marker));
  markers_[revision] = 0;
}

void BucketStore::add(Entry entry) {
  const std::uint64_t old = last_of(entry.subject), sequence = entry.sequence;
  if (old >= sequence || has(sequence)) return;
  if (old != 0) remove(old);
  last_ = std::max(last_, sequence);
  bytes_ += entry.subject.size() + entry.headers.size() + entry.data.size();
  sequences_[entry.subject] = sequence;
  entries_[sequence] = std::move(entry);
}

void BucketStore::remove(std::uint64_t sequence) {
  const Entry entry = std::move(entries_.extract(sequence).mapped());
  bytes_ -= entry.subject.size() + entry.headers.size() + entry.data.size();
  sequences_.erase(entry.subject);
  markers_.erase(sequence);
  ++removals_;
}

void BucketStore::tick(Nanos) {
  for (auto& [sequence, age] : markers_) ++age;
  while (!markers_.empty() && markers_.begin()->second > kMarkerTicks) {
    remove(markers_.begin()->first);
  }
}

std::uint64_t BucketStore::last_of(std::string_view subject) const {
  const auto found = sequences_.find(subject);
  return found == sequences_.end() ? 0 : found->second;
}

StoreState BucketStore::state() {
  if (entries_.empty()) return {.first = last_ == 0 ? 0 : last_ + 1, .last = last_};
  const Entry &first = entries_.begin()->second, &last = entries_.rbegin()->second;
  const std::size_t keys = entries_.size() - markers_.size();
  return {keys, bytes_, first.sequence, last_, first.time, last.time, keys};
}

void BucketStore::visit(std::uint64_t after, const Visitor& visitor) {
  for (auto at = entries_.upper_bound(after); at != entries_.end(); ++at) {
    if (!visitor(at->first, at->second.subject)) return;
  }
}

const Entry* BucketStore::get(std::uint64_t sequence) {
  const auto found = entries_.find(sequence);
  return found == entries_.end() ? nullptr : &found->second;
}

std::optional<std::uint64_t> BucketStore::last_before(Nanos time) {
  for (const auto& [sequence, entry] : entries_) {
    if (entry.time >= time) return sequence - 1;
  }
  return last_;
}

}  // namespace ringroad::gateway
