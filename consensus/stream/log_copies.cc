#include "consensus/stream/log_copies.h"

#include <algorithm>

namespace ringroad::stream {

void LogCopies::add(raft::Index index, const machine::StreamNews& news) {
  for (const machine::StreamNews::Appended& run : news.appended) {
    if (run.owned.size() > 0) continue;
    const Key key{run.stream, run.position + run.count - 1};
    runs_[key] = {run.position, run.entries};
    by_index_.emplace_back(index, key);
  }
}

void LogCopies::forget_before(raft::Index first) {
  for (; !by_index_.empty() && by_index_.front().first < first; by_index_.pop_front()) {
    runs_.erase(by_index_.front().second);
  }
}

[[gnu::flatten]] void LogCopies::serve(Read& read, std::size_t items_bytes_max) const {
  auto run = runs_.lower_bound({read.stream, read.first});
  if (run == runs_.end() || run->first.first != read.stream || read.since_ns != 0) return;
  std::uint64_t position = run->second.first;
  if (position > read.first) {
    read.gap_until = std::min(read.gap_until, position);
    return;
  }
  bool has_room = true;
  const auto take = [&](machine::Bytes payload) {
    const machine::LogItem item{machine::LogPosition{position++}, payload};
    if (item.position.value >= read.first) has_room = read.add(item, items_bytes_max);
    return has_room;
  };
  for (; has_room && run != runs_.end() && run->first.first == read.stream &&
         run->second.first == position;
       ++run) {
    run->second.entries.for_each(take);
  }
}

}  // namespace ringroad::stream
