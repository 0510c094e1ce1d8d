#include "consensus/stream/backup_source.h"

#include <algorithm>
#include <limits>

namespace ringroad::stream {

BackupSource::BackupSource(machine::State& state, std::size_t page_bytes)
    : page_bytes_(page_bytes),
      writer_(std::make_unique<machine::SnapshotWriter>(state)),
      bytes_expected_(state.registry.keys().bytes() + state.registry.history().bytes() +
                      state.log.bytes()) {
  for (const auto& [name, stream] : state.streams.map()) {
    if (stream.first > stream.last) continue;
    for (auto kept = state.streams.kept_from(stream, 0); kept.first <= kept.last;
         kept = state.streams.kept_from(stream, kept.last + 1)) {
      auto end = stream.lost.lower_bound(kept.last);
      if (end != stream.lost.end()) ++end;
      parts_.push_back({name, stream.id, stream.keep.copies, kept.first, kept.last,
                        machine::LostRanges(stream.lost.lower_bound(kept.first), end)});
    }
    if (machine::home_of(name.bytes(), stream.id) == stream.id) bytes_expected_ += stream.bytes;
  }
}

void BackupSource::copy_state() {
  std::vector<std::byte>& page = state_pages_.emplace_back(page_bytes_);
  page.resize(writer_->write(page));
  if (writer_->is_done()) writer_.reset();
}

std::optional<Read> BackupSource::make_page() {
  if (state_pages_.empty() && uses_state()) copy_state();
  if (state_pages_.empty() && !parts_.empty()) {
    const Part& part = parts_.front();
    return Read{.stream = part.id,
                .home = machine::home_of(part.name.bytes(), part.id),
                .copies = part.copies,
                .first = part.first,
                .last = part.last,
                .is_known_lost = machine::lost_until(part.lost, part.first) > part.first};
  }
  std::vector<std::byte> bytes;
  if (!state_pages_.empty()) {
    bytes.swap(state_pages_.front());
    state_pages_.pop_front();
  }
  set_page({}, bytes, 0);
  return std::nullopt;
}

bool BackupSource::on_read(const Read& read, const machine::Streams& now) {
  if (parts_.empty() || parts_.front().id != read.stream || parts_.front().first != read.first) {
    return true;
  }
  Part& part = parts_.front();
  std::uint64_t lost = 0;
  if (read.is_lacking) {
    std::uint64_t until = machine::lost_until(part.lost, part.first);
    const machine::Stream* const stream = now.find(part.name.bytes());
    if (stream != nullptr && stream->id == part.id)
      until = std::max(until, stream->lost_until(part.first));
    lost = std::min<std::uint64_t>(std::min({until, read.gap_until, part.last + 1}) - part.first,
                                   std::numeric_limits<std::uint32_t>::max());
    if (lost == 0) return false;
  }
  part.first += read.count + lost;
  if (part.first > part.last) parts_.pop_front();
  set_page(read.stream, read.items, static_cast<std::uint32_t>(lost));
  return true;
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
