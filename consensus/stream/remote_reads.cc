#include "consensus/stream/remote_reads.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/stream/stream_file.h"

namespace ringroad::stream {

namespace {

constexpr std::uint64_t kReplyOverheadBytes = 128;
constexpr std::uint32_t kLossesMax = 3;

}  // namespace

std::uint64_t mean_item_bytes(const machine::Stream& stream) {
  return stream.bytes / std::max<std::uint64_t>(stream.entries(), 1) + kItemHeadBytes;
}

std::uint64_t Read::expected_bytes(std::size_t items_bytes_max) const {
  const std::uint64_t most = items_bytes_max;
  const std::uint64_t entries = since_ns != 0 ? 0 : std::min(last + 1 - first, most);
  return std::min(entries * std::min(item_bytes, most) + kReplyOverheadBytes, most);
}

bool Read::add(const machine::LogItem& item, std::size_t items_bytes_max) {
  if (item.position.value != first + count || item.position.value > last) return false;
  if (count > 0 && items.size() + kItemHeadBytes + item.payload.size() > items_bytes_max)
    return false;
  machine::append_item(item, items);
  ++count;
  is_lacking = false;
  return true;
}

// ---- requests ----

void RemoteReads::begin(Read read, raft::NodeSet keepers, Nanos now) {
  ask_next({.read = std::move(read), .keepers = keepers});
  send_waiting(now);
}

NodeId RemoteReads::choose_peer(const Fetch& fetch, raft::NodeSet among) const {
  const auto rank = [&](NodeId id) {
    const auto peer = peers_.find(id);
    return std::tuple(peer != peers_.end() && peer->second.window.is_silent(),
                      id != fetch.read.source, !fetch.keepers.contains(id), id != source_,
                      host_.round_trip(id));
  };
  NodeId best = *among.begin();
  for (const NodeId id : among) {
    if (rank(id) < rank(best)) best = id;
  }
  return best;
}

void RemoteReads::ask_next(Fetch fetch) {
  const raft::NodeSet left = host_.peers() - fetch.read.tried;
  if (left.empty()) return on_done_(std::move(fetch.read));
  Peer& peer = peers_.try_emplace(choose_peer(fetch, left), items_bytes_max_).first->second;
  fetch.losses = 0;
  ++waiting(fetch);
  peer.waiting.push_back(std::move(fetch));
}

bool RemoteReads::may_send(NodeId id, const Peer& peer, std::uint64_t bytes) const {
  return peer.in_flight.empty() || (peer.window.has_room(bytes) && host_.has_room(id));
}

void RemoteReads::send_waiting(Nanos now) {
  for (auto& [id, peer] : peers_) {
    while (!peer.waiting.empty()) {
      const std::uint64_t bytes = peer.waiting.front().read.expected_bytes(items_bytes_max_);
      if (!may_send(id, peer, bytes)) break;
      Fetch fetch = std::move(peer.waiting.front());
      peer.waiting.pop_front();
      --waiting(fetch);
      const Read& read = fetch.read;
      if (read.purpose == Read::Purpose::kProgram && !host_.is_awaited(read)) continue;
      const Nanos round_trip = host_.round_trip(id);
      if (peer.in_flight.empty()) peer.due = now + peer.window.timeout(round_trip);
      fetch.token = read.purpose == Read::Purpose::kWalk ? 0 : ++last_token_;
      fetch.sent = peer.window.on_sent(bytes, round_trip, now);
      host_.send(id, {.type = PeerMessage::Type::kFetch,
                      .stream = read.stream,
                      .first = read.first,
                      .last = read.last,
                      .token = fetch.token,
                      .since_ns = read.since_ns,
                      .items = read.name.bytes()});
      peer.in_flight.push_back(std::move(fetch));
    }
  }
}

// ---- replies ----

bool RemoteReads::Fetch::is_answered_by(const PeerMessage& reply) const {
  return token == reply.token && read.stream == reply.stream &&
         (read.since_ns != 0 || read.first == reply.first);
}

void RemoteReads::on_entries(NodeId from, const PeerMessage& message, Nanos now) {
  const auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  const auto at = std::ranges::find_if(
      peer.in_flight, [&](const Fetch& fetch) { return fetch.is_answered_by(message); });
  if (at != peer.in_flight.end()) {
    repeat_lost(from, peer, static_cast<std::size_t>(at - peer.in_flight.begin()), now);
    Fetch fetch = std::move(peer.in_flight.front());
    peer.in_flight.pop_front();
    take_reply(from, message, fetch.read);
    peer.window.on_reply(fetch.sent, fetch.read.count > 0, now);
    if (fetch.read.is_lacking) {
      ask_next(std::move(fetch));
    } else {
      source_ = fetch.read.source = from;
      on_done_(std::move(fetch.read));
    }
  }
  // A late reply restarts the timer too, because the awaited ones are queued behind it.
  peer.due = now + peer.window.timeout(host_.round_trip(from));
  send_waiting(now);
}

// A peer replies in order, so the first `count` fetches in flight will get no reply.
void RemoteReads::repeat_lost(NodeId id, Peer& peer, std::size_t count, Nanos now) {
  for (std::ptrdiff_t repeated = 0; count > 0; --count) {
    Fetch fetch = std::move(peer.in_flight.front());
    peer.in_flight.pop_front();
    peer.window.on_lost(fetch.sent, now);
    if (++fetch.losses > kLossesMax) {
      fetch.read.tried.insert(id);
      ask_next(std::move(fetch));
    } else {
      ++waiting(fetch);
      peer.waiting.insert(peer.waiting.begin() + repeated++, std::move(fetch));
    }
  }
}

void RemoteReads::take_reply(NodeId from, const PeerMessage& reply, Read& read) const {
  read.tried.insert(from);
  if (read.since_ns != 0) {
    const bool is_in_range = reply.first >= read.first && reply.first <= read.last + 1;
    read.is_lacking = reply.last == 0 || !is_in_range;
    if (is_in_range) read.first = reply.first;
    return;
  }
  read.items.reserve(reply.items.size());
  machine::for_each_item<machine::LogItem>(reply.items, [&](const machine::LogItem& item) {
    return item.payload.size() >= machine::kEntryBytesMin && read.add(item, items_bytes_max_);
  });
  if (reply.type == PeerMessage::Type::kLacks) read.lacking.insert(from);
  if (reply.since_ns != 0 || read.purpose != Read::Purpose::kWalk) {
    read.gap_until = std::min(read.gap_until, std::max(reply.since_ns, read.first + 1));
  }
}

// ---- timeouts ----

void RemoteReads::on_time(Nanos now) {
  if (next_deadline() == kNever) return;
  const raft::NodeSet linked = host_.peers();
  for (auto& [id, peer] : peers_) {
    if (peer.in_flight.empty() || (now < peer.due && linked.contains(id))) continue;
    give_up(id, peer, !peer.window.is_silent());
  }
  send_waiting(now);
}

// After its first timeout, a peer is asked once more, when all others have been.
void RemoteReads::give_up(NodeId id, Peer& peer, bool may_ask_again) {
  peer.window.on_timeout();
  std::deque<Fetch> fetches = std::exchange(peer.in_flight, {});
  for (Fetch& fetch : std::exchange(peer.waiting, {})) {
    --waiting(fetch);
    fetches.push_back(std::move(fetch));
  }
  for (Fetch& fetch : fetches) {
    if (!may_ask_again) fetch.read.tried.insert(id);
    ask_next(std::move(fetch));
  }
}

Nanos RemoteReads::next_deadline() const {
  Nanos deadline = kNever;
  for (const auto& [id, peer] : peers_) {
    if (!peer.in_flight.empty()) deadline = std::min(deadline, peer.due);
  }
  return deadline;
}

}  // namespace ringroad::stream
