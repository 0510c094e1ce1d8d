#include "consensus/stream/remote_reads.h"

#include <algorithm>
#include <utility>

namespace ringroad::stream {

bool Read::add(const machine::LogItem& item, std::size_t items_bytes_max) {
  if (item.position.value != first + count || item.position.value > last) return false;
  const std::size_t before = items.size();
  machine::append_item(item, items);
  if (count > 0 && items.size() > items_bytes_max) {
    items.resize(before);
    return false;
  }
  ++count;
  is_lacking = false;
  return true;
}

void RemoteReads::begin(Read read, raft::NodeSet keepers, Nanos now) {
  ask_next({.read = std::move(read), .keepers = keepers, .tried = {}, .peer = {}, .due = {}}, now);
}

void RemoteReads::ask_next(Asked asked, Nanos now) {
  const raft::NodeSet left = host_.peers() - asked.tried;
  if (left.empty()) return host_.on_read(asked.read);
  asked.peer = *((left & asked.keepers).empty() ? left : left & asked.keepers).begin();
  asked.tried.insert(asked.peer);
  asked.due = now + kFetchPatience;
  host_.send(asked.peer, {.type = PeerMessage::Type::kFetch,
                          .stream = asked.read.stream,
                          .first = asked.read.first,
                          .last = asked.read.last,
                          .token = ++last_token_,
                          .since_ns = asked.read.since_ns});
  asked_.emplace(last_token_, std::move(asked));
}

void RemoteReads::on_entries(NodeId from, const PeerMessage& message, Nanos now) {
  const auto at = asked_.find(message.token);
  if (at == asked_.end() || at->second.peer != from || at->second.read.stream != message.stream) {
    return;
  }
  Asked asked = std::move(asked_.extract(at).mapped());
  Read& read = asked.read;
  if (read.since_ns != 0) {
    const bool is_in_range = message.first >= read.first && message.first <= read.last + 1;
    read.is_lacking = message.last == 0 || !is_in_range;
    if (is_in_range) read.first = message.first;
  } else {
    machine::for_each_item<machine::LogItem>(message.items, [&](const machine::LogItem& item) {
      return read.add(item, items_bytes_max_);
    });
    read.gap_until = std::min(read.gap_until, std::max(message.since_ns, read.first + 1));
  }
  if (read.is_lacking) return ask_next(std::move(asked), now);
  host_.on_read(read);
}

void RemoteReads::on_time(Nanos now) {
  while (next_deadline() <= now) ask_next(std::move(asked_.extract(asked_.begin()).mapped()), now);
}

}  // namespace ringroad::stream
