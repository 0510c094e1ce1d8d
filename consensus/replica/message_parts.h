// Cuts a message into smaller ones of the same protocol, for a link with a low limit. An
// entry is never cut, so a result with one entry can still be too large:
// that takes a MessageSplitter (consensus/forward/message_splitter.h). Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "consensus/core/codec.h"
#include "consensus/machine/answer.h"
#include "consensus/replica/history_stamp.h"
#include "consensus/stream/peer_message.h"

namespace ringroad::consensus {

// Calls `take(part)` with messages that together do what `whole` does, in order. A part's
// encoded_bytes() are at most `bytes_max`. Invariant: that is more than a head with a snapshot.
template <typename Take>
void for_each_part(const raft::Message& whole, std::size_t bytes_max, Take take) {
  if (whole.entries.empty() && whole.chunk_bytes == 0) return take(whole);
  raft::Message part = whole;
  part.entries = {};
  part.chunk_bytes = 0;
  RR_CHECK(bytes_max > raft::encoded_bytes(part));
  const std::size_t room = bytes_max - raft::encoded_bytes(part);
  for (std::size_t done = 0; done < whole.chunk_bytes; done += part.chunk_bytes) {
    part.chunk = whole.chunk + done;
    part.chunk_offset = whole.chunk_offset + done;
    part.chunk_bytes = static_cast<std::uint32_t>(std::min(room, whole.chunk_bytes - done));
    take(part);
  }
  for (auto rest = whole.entries; !rest.empty(); rest = rest.subspan(part.entries.size())) {
    std::size_t count = 1;
    for (std::uint64_t bytes = raft::stored_bytes(rest.first(1)); count < rest.size(); ++count) {
      bytes += raft::stored_bytes(rest.subspan(count, 1));
      if (bytes > room) break;
    }
    part.entries = rest.first(count);
    take(part);
    if (whole.type != raft::MessageType::kAppend) continue;
    part.index = part.entries.back().index;
    part.log_term = part.entries.back().term;
  }
}

// An encoded message without the entries of a stream that go beyond `bytes_max`, except the first.
// Its receiver asks for the rest. Other messages stay whole.
inline machine::Bytes with_entries_that_fit(machine::Bytes message, std::size_t bytes_max) {
  const auto stamped = decode_stamped(message);
  const auto decoded = stream::decode(stamped ? stamped->inner : message);
  if (!decoded || decoded->type != stream::PeerMessage::Type::kEntries) return message;
  std::size_t kept = 0;
  machine::for_each_item<machine::LogItem>(decoded->items, [&](const machine::LogItem& item) {
    const auto end =
        static_cast<std::size_t>(item.payload.data() - message.data()) + item.payload.size();
    if (kept == 0 || end <= bytes_max) kept = end;
    return end <= bytes_max;
  });
  return kept == 0 ? message : message.first(kept);
}

}  // namespace ringroad::consensus
