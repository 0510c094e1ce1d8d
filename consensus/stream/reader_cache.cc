#include "consensus/stream/reader_cache.h"

#include <algorithm>
#include <utility>

namespace ringroad::stream {

namespace {

constexpr std::size_t kReadersMax = 16;
// Twice the payloads that one errand stores, so a reader gains on the writers.
constexpr std::size_t kBytesInErrandMax = 4 << 20;

}  // namespace

ReaderCache::ReaderCache(std::size_t items_bytes_max, std::uint64_t bytes_max)
    : items_bytes_max_(items_bytes_max), pages_max_(bytes_max / items_bytes_max) {}

void ReaderCache::move_on(Reader& reader, const Read& read) const {
  reader.next = read.first + read.count;
  reader.end = std::max(reader.end, reader.next);
  reader.stream_last = read.stream_last;
  reader.pages_wanted = std::min(2 * reader.pages_wanted + 1, pages_max_);
  reader.is_idle = false;
  while (!reader.pages.empty() &&
         reader.pages.front().first + reader.pages.front().count <= reader.next) {
    reader.pages.pop_front();
  }
}

// A reader with several requests in flight skips a few entries when an answer is short.
ReaderCache::Reader* ReaderCache::reader_of(const Read& read) {
  Reader* nearest = nullptr;
  for (Reader& one : readers_) {
    if (one.stream == read.stream && one.next <= read.first &&
        read.first - one.next <= read.last + 1 - read.first &&
        (nearest == nullptr || one.next > nearest->next)) {
      nearest = &one;
    }
  }
  return nearest;
}

[[gnu::flatten]] void ReaderCache::serve(Read& read) {
  Reader* const reader = reader_of(read);
  if (reader == nullptr || read.since_ns != 0) return;
  bool has_room = true;
  for (auto page = reader->pages.begin(); has_room && page != reader->pages.end(); ++page) {
    machine::for_each_item<machine::LogItem>(page->items, [&](const machine::LogItem& item) {
      return item.position.value < read.first || (has_room = read.add(item, items_bytes_max_));
    });
  }
  // An answer that ends with the cache would cost the reader a further round trip.
  if (has_room && read.first + read.count <= read.last) {
    read.count = 0;
    read.items.clear();
  } else {
    move_on(*reader, read);
  }
}

void ReaderCache::on_stored_read(const Read& read) {
  if (read.count == 0 || read.first + read.count > read.stream_last) return;
  if (Reader* const known = reader_of(read)) return move_on(*known, read);
  // Single reads must not push out those that go on.
  if (readers_.size() == kReadersMax) {
    const auto single = std::ranges::find(readers_, std::size_t{0}, &Reader::pages_wanted);
    if (single == readers_.end()) return;
    readers_.erase(single);
  }
  const std::uint64_t next = read.first + read.count;
  readers_.push_back({.id = ++last_id_, .stream = read.stream, .next = next, .end = next});
}

void ReaderCache::take_fetches(std::vector<Fetch>& fetches) {
  std::size_t active = 0, held = 0;
  for (const Reader& reader : readers_) {
    active += reader.pages_wanted > 0 ? 1 : 0;
    held += reader.pages.size();
  }
  for (const Reader& reader : readers_) {
    if (reader.pages_wanted == 0 || reader.end > reader.stream_last) continue;
    const std::size_t share = std::min(reader.pages_wanted, pages_max_ / active);
    if (2 * reader.pages.size() > share) continue;
    const std::size_t pages = std::min({share - reader.pages.size(), pages_max_ - held,
                                        kBytesInErrandMax / items_bytes_max_ / active});
    if (pages == 0) continue;
    held += pages;
    fetches.push_back({reader.id, reader.stream, reader.end, reader.stream_last, pages});
  }
}

void ReaderCache::on_fetched(Fetch& fetch) {
  const auto reader = std::ranges::find(readers_, fetch.reader, &Reader::id);
  if (reader == readers_.end()) return;
  // At a gap, only the reader's own read finds the entries.
  if (fetch.pages.empty()) reader->stream_last = 0;
  // Reads of the same errand may have passed the first pages.
  for (Read& page : fetch.pages) {
    if (page.first + page.count <= reader->end) continue;
    reader->end = page.first + page.count;
    reader->pages.push_back(std::move(page));
  }
}

void ReaderCache::forget_idle() {
  std::erase_if(readers_, [](const Reader& reader) { return reader.is_idle; });
  for (Reader& reader : readers_) reader.is_idle = true;
}

}  // namespace ringroad::stream
