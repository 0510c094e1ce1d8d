#include "consensus/stream/backup_source.h"

#include <algorithm>
#include <limits>

namespace ringroad::stream {

namespace {
constexpr std::size_t kListing = machine::kSnapshotReading + 1;
// In a snapshot, no stream or deleted range is smaller. So the listing ends before the state does.
constexpr std::size_t kRowBytesMin = 16;
}  // namespace

BackupSource::BackupSource(machine::State& state, std::size_t page_bytes,
                           std::size_t items_bytes_max, std::uint64_t ahead_bytes_max)
    : page_bytes_(page_bytes),
      ahead_bytes_max_(ahead_bytes_max),
      listed_(&state.streams),
      writer_(std::make_unique<machine::SnapshotWriter>(state)),
      ahead_(items_bytes_max, ahead_bytes_max),
      bytes_expected_(state.registry.keys().bytes() + state.registry.history().bytes() +
                      state.log.bytes()) {
  listed_->map().freeze(kListing);
  listed_->tables().deleted.map().freeze(kListing);
}

BackupSource::~BackupSource() {
  if (listed_ != nullptr) end_listing();
}

void BackupSource::list_streams(std::uint64_t rows_max) {
  const auto add_stream = [this](const machine::Blob& name, const machine::Stream& stream) {
    if (stream.first > stream.last) return true;
    streams_.push_back({name, stream.id, stream.keep.copies, stream.first, stream.last,
                        mean_item_bytes(stream), stream.lost});
    if (machine::home_of(name.bytes(), stream.id) == stream.id) bytes_expected_ += stream.bytes;
    return true;
  };
  const auto add_range = [this](const machine::EntryKey& last, std::uint64_t first) {
    deleted_.emplace_back(last, first);
    return true;
  };
  if (!listed_->map().read(kListing, rows_max, add_stream) &&
      !listed_->tables().deleted.map().read(kListing, rows_max, add_range)) {
    end_listing();
  }
}

void BackupSource::end_listing() {
  listed_->map().thaw(kListing);
  listed_->tables().deleted.map().thaw(kListing);
  listed_ = nullptr;
}

bool BackupSource::copy_state() {
  if (state_pages_.size() * page_bytes_ > ahead_bytes_max_) return false;
  std::vector<std::byte>& page = state_pages_.emplace_back(page_bytes_);
  page.resize(writer_->write_some(page));
  if (writer_->is_done()) writer_.reset();
  if (listed_ != nullptr) list_streams(uses_state() ? page_bytes_ / kRowBytesMin : SIZE_MAX);
  return true;
}

// Moves the next consecutive entries to `parts_`. False: there are none, or none yet.
bool BackupSource::cut_part() {
  const std::size_t before = parts_.size();
  while (listed_ == nullptr && !streams_.empty() && parts_.size() == before) {
    Part& rest = streams_.front();
    const auto gap = std::ranges::lower_bound(deleted_, machine::EntryKey{rest.id, rest.first}, {},
                                              [](const auto& range) { return range.first; });
    const bool has_gap = gap != deleted_.end() && gap->first.first == rest.id;
    const std::uint64_t last = has_gap ? std::min(rest.last, gap->second - 1) : rest.last;
    if (rest.first <= last) {
      auto end = rest.lost.lower_bound(last);
      if (end != rest.lost.end()) ++end;
      parts_.push_back({rest.name, rest.id, rest.copies, rest.first, last, rest.item_bytes,
                        machine::LostRanges(rest.lost.lower_bound(rest.first), end)});
    }
    rest.first = (has_gap ? gap->first.second : last) + 1;
    if (rest.first > rest.last) streams_.pop_front();
  }
  return parts_.size() > before;
}

std::optional<Read> BackupSource::next_read() {
  for (; ahead_.wants_range() && (parts_ahead_ < parts_.size() || cut_part()); ++parts_ahead_) {
    const Part& part = parts_[parts_ahead_];
    ahead_.add({.stream = part.id,
                .home = machine::home_of(part.name.bytes(), part.id),
                .copies = part.copies,
                .first = part.first,
                .last = part.last,
                .purpose = Read::Purpose::kBackup,
                .item_bytes = part.item_bytes});
  }
  std::optional<Read> read = ahead_.next_read();
  if (read) {
    const Part& part = parts_.at(read->token - parts_done_);
    read->is_known_lost = machine::lost_until(part.lost, read->first) > read->first;
  }
  return read;
}

BackupSource::Page BackupSource::make_page(const machine::Streams& now) {
  if (state_pages_.empty() && uses_state()) copy_state();
  if (!state_pages_.empty() || (parts_.empty() && !cut_part())) {
    std::vector<std::byte> bytes;
    if (!state_pages_.empty()) {
      bytes.swap(state_pages_.front());
      state_pages_.pop_front();
    }
    set_page({}, bytes, 0);
    return Page::kMade;
  }
  const Read* const read = ahead_.empty() ? nullptr : ahead_.front().result;
  if (read == nullptr) return Page::kAwaitsRead;
  const std::uint64_t lost = read->is_lacking ? count_lost(*read, now) : 0;
  if (read->is_lacking && lost == 0) {
    // The read may be much older than this request, so only a second failure counts.
    ahead_.retry();
    has_retried_ = !has_retried_;
    return has_retried_ ? Page::kAwaitsRead : Page::kLacking;
  }
  has_retried_ = false;
  const std::uint64_t end = read->first + read->count + lost;
  if (end > parts_.front().last) {
    parts_.pop_front();
    --parts_ahead_;
    ++parts_done_;
  }
  set_page(read->stream, read->items, static_cast<std::uint32_t>(lost));
  ahead_.pop(end);
  return Page::kMade;
}

std::uint64_t BackupSource::count_lost(const Read& read, const machine::Streams& now) const {
  const Part& part = parts_.front();
  std::uint64_t until = machine::lost_until(part.lost, read.first);
  const machine::Stream* const stream = now.find(part.name.bytes());
  if (stream != nullptr && stream->id == part.id)
    until = std::max(until, stream->lost_until(read.first));
  return std::min<std::uint64_t>(
      std::min({until, read.gap_until, ahead_.first_found()}) - read.first,
      std::numeric_limits<std::uint32_t>::max());
}

void BackupSource::set_page(machine::StreamId stream, machine::Bytes bytes, std::uint32_t lost) {
  ++pages_;
  page_.resize(machine::kAnswerHeaderBytes + bytes.size());
  machine::AnswerWriter(page_).finish(machine::Kind::kBackUp,
                                      {.more = !is_done(), .count = lost, .value = stream.value},
                                      {bytes_expected_});
  std::ranges::copy(bytes, page_.begin() + machine::kAnswerHeaderBytes);
}

}  // namespace ringroad::stream
