#include "consensus/stream/fetch_server.h"

#include <algorithm>
#include <utility>

namespace ringroad::stream {

namespace {

// Of one peer.
constexpr std::size_t kFetchesWaitingMax = 4096;
// The peers share this many replies, which are being read or wait for room.
constexpr std::size_t kRepliesMax = 32;
// No event tells that a link has room again.
constexpr Nanos kRoomRetry = milliseconds(1);
constexpr Nanos kHoldMin = milliseconds(10);

PeerMessage reply_to(const Read& read) {
  const bool is_certain = read.is_lacking && read.certain_until != 0;
  return {.type = is_certain ? PeerMessage::Type::kLacks : PeerMessage::Type::kEntries,
          .stream = read.stream,
          .first = read.first,
          .last = read.is_lacking ? 0U : 1U,
          .token = read.token,
          .since_ns = is_certain ? std::min(read.gap_until, read.certain_until) : read.gap_until,
          .items = read.items};
}

}  // namespace

void FetchServer::on_fetch(Read read) {
  std::deque<Read>& fetches = peers_[read.peer].fetches;
  if (fetches.size() < kFetchesWaitingMax) fetches.push_back(std::move(read));
}

void FetchServer::take_reads(std::vector<Read>& reads) {
  for (auto& [id, peer] : peers_) {
    const std::size_t share = std::max<std::size_t>(kRepliesMax / peers_.size(), 1);
    for (; !peer.fetches.empty() && peer.reading + peer.replies.size() < share; ++peer.reading) {
      reads.push_back(std::move(peer.fetches.front()));
      peer.fetches.pop_front();
    }
  }
}

void FetchServer::on_read(Read read) {
  Peer& peer = peers_.at(read.peer);
  --peer.reading;
  peer.replies.push_back(std::move(read));
}

void FetchServer::send_replies(Nanos now) {
  retry_at_ = kNever;
  for (auto& [id, peer] : peers_) send_replies(id, peer, now);
  std::erase_if(peers_, [](const auto& one) {
    return one.second.fetches.empty() && one.second.reading == 0 && one.second.replies.empty();
  });
}

// Raft's appends alone can take all the room. Replies then still leave, below the slowest path's
// rate, into the buffers that appends may not use.
void FetchServer::send_replies(NodeId id, Peer& peer, Nanos now) {
  for (; !peer.replies.empty(); peer.replies.pop_front()) {
    const Read& read = peer.replies.front();
    if (now < peer.overdue_at && !host_.has_room(id)) {
      const Nanos hold = kHoldMin + host_.round_trip(id) + time_on_slow_path(read.items.size());
      peer.overdue_at = std::min(peer.overdue_at, now + hold);
      retry_at_ = now + kRoomRetry;
      if (!host_.peers().contains(id))
        peer = {.fetches = {}, .replies = {}, .reading = peer.reading};
      return;
    }
    host_.send(id, reply_to(read));
    peer.overdue_at = kNever;
  }
}

}  // namespace ringroad::stream
