#include "consensus/stream/log_copies.h"

#include <algorithm>

namespace ringroad::stream {

void LogCopies::add(raft::Index index, const machine::StreamNews& news) {
  constexpr std::ptrdiff_t kSizeBytes = 4;  // before the payload of an EntryItem
  const auto end_of = [](const auto& one) { return one.payload.data() + one.payload.size(); };
  for (auto last = news.appended.begin(); last != news.appended.end(); ++last) {
    if (last->owned.size() > 0) continue;
    const auto first = last;
    while (last + 1 != news.appended.end() && last[1].payload.data() - end_of(*last) == kSizeBytes)
      ++last;
    const Key key{last->stream, last->position};
    runs_[key] = {first->position, first->payload, {end_of(*first), end_of(*last)}};
    by_index_.emplace_back(index, key);
  }
}

void LogCopies::forget_before(raft::Index first) {
  for (; !by_index_.empty() && by_index_.front().first < first; by_index_.pop_front()) {
    runs_.erase(by_index_.front().second);
  }
}

void LogCopies::serve(Read& read, std::size_t items_bytes_max) const {
  auto run = runs_.lower_bound({read.stream, read.first});
  if (run == runs_.end() || run->first.first != read.stream || read.since_ns != 0) return;
  std::uint64_t position = run->second.first;
  if (position > read.first) {
    read.gap_until = std::min(read.gap_until, position);
    return;
  }
  bool has_room = true;
  const auto take = [&](const machine::EntryItem& entry) {
    const machine::LogItem item{machine::LogPosition{position++}, entry.payload};
    if (item.position.value >= read.first) has_room = read.add(item, items_bytes_max);
    return has_room;
  };
  for (; has_room && run != runs_.end() && run->first.first == read.stream &&
         run->second.first == position;
       ++run) {
    if (take({run->second.payload}))
      machine::for_each_item<machine::EntryItem>(run->second.others, take);
  }
}

}  // namespace ringroad::stream
