#include "consensus/stream/remote_reads.h"

#include <utility>

namespace ringroad::stream {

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
    read.is_lacking =
        message.last == 0 || message.first < read.first || message.first > read.last + 1;
    if (!read.is_lacking) read.first = message.first;
  } else {
    machine::for_each_item<machine::LogItem>(message.items, [&](const machine::LogItem& item) {
      const std::uint64_t position = read.first + read.count;
      if (item.position.value != position || position > read.last) return false;
      const std::size_t before = read.items.size();
      machine::append_item(item, read.items);
      const bool fits = read.count == 0 || read.items.size() <= items_bytes_max_;
      read.items.resize(fits ? read.items.size() : before);
      read.count += fits ? 1 : 0;
      return fits;
    });
    read.is_lacking = read.count == 0;
  }
  if (read.is_lacking) return ask_next(std::move(asked), now);
  host_.on_read(read);
}

void RemoteReads::on_time(Nanos now) {
  while (next_deadline() <= now) ask_next(std::move(asked_.extract(asked_.begin()).mapped()), now);
}

}  // namespace ringroad::stream
