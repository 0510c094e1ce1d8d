#include "consensus/agent/fetch.h"

#include <algorithm>
#include <memory>

#include "consensus/agent/reading.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::agent {
namespace {

class Fetching final : public std::enable_shared_from_this<Fetching> {
 public:
  Fetching(Line& line, const Fetch& fetch, std::function<void(Fetched)> on_end)
      : line_(line),
        stream_(fetch.stream),
        id_(fetch.id),
        wants_data_(fetch.wants_data),
        on_end_(std::move(on_end)) {}

  void begin(const Fetch& fetch) {
    const auto self = shared_from_this();
    machine::for_each_item<machine::LogItem>(fetch.items, [this](const machine::LogItem& item) {
      take(item);
      return true;
    });
    for (const auto& [first, last] : fetch.ranges) {
      ++in_flight_;
      const auto step =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(last + 1 - first, machine::kScanMax));
      read_range(
          line_,
          {.stream = stream_,
           .id = id_,
           .first = first,
           .end = last + 1,
           .step = step,
           .consistency = fetch.consistency},
          [self](machine::StreamId id, const machine::LogItem& item) {
            self->fetched_.id = id;
            self->take(item);
          },
          [self](dist_registry_error_t error, std::uint32_t) { self->end_one(error); });
    }
    end_one(DIST_REGISTRY_OK);
  }

 private:
  void take(const machine::LogItem& item) {
    const Entry entry = decode_entry(item.payload).value_or(Entry{.body = item.payload});
    StoredEntry& stored = fetched_.entries.emplace_back(
        StoredEntry{item.position.value, entry.time_ns, entry.id, entry.results,
                    std::string(text_in(entry.sender))});
    stored.is_lost = text_in(item.payload) == machine::kLostEntry;
    if (stored.is_lost) return;
    stored.data_bytes = entry.pieces_bytes + entry.body.size() - entry.headers_bytes;
    if (entry.pieces_bytes != 0) return read_pieces(entry.headers_bytes);
    stored.headers = text_in(entry.body.first(entry.headers_bytes));
    if (!wants_data_) return;
    stored.data = text_in(entry.body.subspan(entry.headers_bytes));
    if (entry.results == machine::kMirroredReference) read_value();
  }

  // Of the latest entry, as is read_value().
  void read_pieces(std::size_t headers_bytes) {
    const std::size_t at = fetched_.entries.size() - 1;
    const std::size_t bytes = headers_bytes + (wants_data_ ? fetched_.entries[at].data_bytes : 0);
    const auto self = shared_from_this();
    const auto on_piece = [self, at, bytes](machine::StreamId, const machine::LogItem& piece) {
      std::string& body = self->fetched_.entries[at].data;
      body +=
          text_in(piece.payload)
              .substr(std::min(piece.payload.size(), machine::kEntryBytesMin), bytes - body.size());
    };
    const auto on_end = [self, at, bytes, headers_bytes](dist_registry_error_t error,
                                                         std::uint32_t) {
      StoredEntry& entry = self->fetched_.entries[at];
      entry.is_lost = entry.data.size() < bytes;
      entry.headers = entry.data.substr(0, headers_bytes);
      entry.data.erase(0, headers_bytes);
      self->end_one(error);
    };
    ++in_flight_;
    read_range(line_,
               {.stream = stream_,
                .id = id_,
                .pieces_of = fetched_.entries[at].position,
                .end = 2 + bytes / 1024},
               on_piece, on_end);
  }

  // Only the key's present value can be had.
  void read_value() {
    const std::size_t at = fetched_.entries.size() - 1;
    const std::string_view subjects = machine::bucket_subjects_of(stream_);
    const std::string_view subject =
        text_in(machine::PayloadBody{bytes_in(fetched_.entries[at].headers), {}}.subject());
    if (subjects.empty() || !subject.starts_with(subjects)) return;
    const std::string key = machine::bucket_key_of(subject);
    ++in_flight_;
    line_.ask({.request = {.kind = Kind::kGet, .key = bytes_in(key)}},
              [self = shared_from_this(), at](const RegistryEnd& end) {
                StoredEntry& entry = self->fetched_.entries[at];
                machine::KeyItem item;
                entry.is_lost = !end.reader().take(item) || item.modified.value != entry.id;
                entry.data = text_in(item.value);
                entry.data_bytes = entry.data.size();
                self->end_one(end.error == DIST_REGISTRY_NOT_FOUND ? DIST_REGISTRY_OK : end.error);
              });
  }

  void end_one(dist_registry_error_t error) {
    if (error != DIST_REGISTRY_OK) fetched_.error = error;
    if (--in_flight_ > 0) return;
    if (!std::ranges::is_sorted(fetched_.entries, {}, &StoredEntry::position)) {
      std::ranges::sort(fetched_.entries, {}, &StoredEntry::position);
    }
    on_end_(std::move(fetched_));
  }

  Line& line_;
  const std::string stream_;
  const machine::StreamId id_;
  const bool wants_data_;
  std::function<void(Fetched)> on_end_;
  Fetched fetched_;
  std::size_t in_flight_ = 1;  // begin() counts as one
};

}  // namespace

void fetch_entries(Line& line, const Fetch& fetch, std::function<void(Fetched)> on_end) {
  std::make_shared<Fetching>(line, fetch, std::move(on_end))->begin(fetch);
}

}  // namespace ringroad::agent
