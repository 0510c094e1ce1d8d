// The part of ConsensusLcore that exchanges messages with the other members.
//
// A message that fits its link leaves at once, and its entries are not copied. A larger one is cut
// into smaller messages (message_parts.h). These go through the splitter's queue, which sends an
// entry that is still too large in pieces. Raft's messages also wait there for a free buffer.
#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/lcore/consensus_lcore.h"
#include "consensus/replica/message_parts.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {

// On a link that takes even less, each part goes in pieces.
constexpr std::size_t kPartBytesMin = 1024;
// A smaller cluster leaves a part for a node that joins.
constexpr std::uint32_t kSharingPeersMin = 2;

// Heartbeats, votes and responses do not wait for large entries.
bool may_overtake(const raft::Message& message) {
  return message.entries.empty() && message.type != raft::MessageType::kAppend &&
         message.type != raft::MessageType::kSnapshot;
}

}  // namespace

// ---- links ----

void ConsensusLcore::take_link_changes() {
  const raft::NodeSet changed{endpoint_->take_changed_links()};
  for (const NodeId peer : changed) {
    const LinkLimit link = endpoint_->link_limit(peer);
    if (link.bytes_max == 0) {
      splitter_.on_link_down(peer);
    } else {
      splitter_.on_link_up(peer, link.session, link.bytes_max);
    }
  }
}

raft::NodeSet ConsensusLcore::other_members() const {
  const raft::NodeSet members =
      raft_ != nullptr ? raft_->raft().tracker().members() : byzantine_->core().members().all();
  return members - raft::NodeSet{config_.replica.raft.id};
}

// Half of the outbound buffers are for the links to members, in equal parts. A dead peer holds its
// part until the link is closed. The other half is for answers. A link drops what its queue cannot
// hold. Appends take half of a part; the rest is for streams and forwarded proposals.
void ConsensusLcore::share_buffers() {
  const std::uint32_t peers = std::max(other_members().count(), kSharingPeersMin);
  if (std::exchange(sharing_peers_, peers) == peers) return;
  const std::uint32_t queue_messages = node_.config().limits.queue_messages;
  buffers_per_peer_ = std::min(std::max(2U, kBuffers / 2 / peers), queue_messages);
  small_buffers_per_peer_ = std::min(kSmallBuffers / peers, queue_messages - buffers_per_peer_);
  splitter_.limit_queues(config_.memory.peer_bytes() / peers);
  if (raft_ != nullptr) raft_->limit_inflight(std::max(1U, buffers_per_peer_ / 2));
}

bool ConsensusLcore::has_spare_buffers(NodeId peer) const {
  return endpoint_->buffers_toward(peer) < std::max(1U, buffers_per_peer_ / 2);
}

bool ConsensusLcore::has_room(NodeId peer) const {
  return has_spare_buffers(peer) && !splitter_.has_queue(peer) &&
         endpoint_->buffers_toward(peer, true) <= small_buffers_per_peer_ / 2;
}

bool ConsensusLcore::is_connected(NodeId peer) const {
  return (node_.links_up() & std::uint64_t{1} << (peer.value - 1)) != 0;
}

void ConsensusLcore::on_unreachable(NodeId peer) {
  server_.on_unreachable(peer);
  replica_->on_unreachable(peer);
}

// ---- in ----

void ConsensusLcore::on_peer_message(NodeId from, std::span<const std::byte> bytes, Nanos) {
  if (const auto forwarded = forward::decode(bytes)) return server_.on_message(from, *forwarded);
  if (!forward::MessageSplitter::is_piece(bytes)) return replica_->on_message(from, bytes);
  if (const auto whole = splitter_.receive(from, bytes)) replica_->on_message(from, *whole);
}

// ---- out ----

void ConsensusLcore::send(const raft::Message& message) {
  const std::size_t bytes = raft::encoded_bytes(message);
  const std::size_t bytes_max = splitter_.link_bytes_max(message.to);
  if (bytes <= bytes_max && (!splitter_.has_queue(message.to) || may_overtake(message)) &&
      send_in_place(message, bytes)) {
    return;
  }
  for_each_part(message, std::max(bytes_max, kPartBytesMin), [this](const raft::Message& part) {
    std::vector<std::byte> encoded(raft::encoded_bytes(part));
    raft::encode(part, encoded);
    queue(part.to, std::move(encoded));
  });
}

void ConsensusLcore::queue(NodeId to, std::vector<std::byte> message) {
  if (splitter_.queue(to, std::move(message))) return;
  ++not_sent_;
  refused_.insert(to);
}

// A message that the queue refuses counts as lost, so that later ones get their turn.
bool ConsensusLcore::send_bytes(NodeId to, std::span<const std::byte> message) {
  const std::size_t bytes_max = splitter_.link_bytes_max(to);
  if (message.size() <= bytes_max && !splitter_.has_queue(to))
    return send_parts(to, message, {}, true);
  if (!splitter_.has_room(to)) return false;
  message = with_entries_that_fit(message, bytes_max);
  if (!splitter_.queue(to, {message.begin(), message.end()})) ++not_sent_;
  return true;
}

bool ConsensusLcore::send_urgent(NodeId to, std::span<const std::byte> message) {
  if (message.size() > splitter_.link_bytes_max(to)) return send_bytes(to, message);
  return send_parts(to, message, {}, true, true);
}

// The response to a heartbeat makes the leader repeat a probe or a snapshot's chunks. So the
// heartbeat must not pass those.
bool ConsensusLcore::is_urgent(const raft::Message& message) const {
  if (message.type != raft::MessageType::kHeartbeat) return may_overtake(message);
  const raft::Tracker& tracker = raft_->raft().tracker();
  return tracker.contains(message.to) &&
         tracker.progress(message.to).state == raft::ProgressState::kReplicate;
}

// False: no buffer is free for this peer.
bool ConsensusLcore::send_in_place(const raft::Message& message, std::size_t bytes) {
  const std::size_t copied = bytes - raft::payload_bytes(message.entries);
  // Proposals have no window of their own, so large ones have to count against the large buffers.
  const std::size_t counted = message.type == raft::MessageType::kPropose ? bytes : copied;
  LcoreBuffer* const buffer =
      take_empty_for(message.to, bytes, counted <= LcoreBuffers::kSmallBytes);
  if (buffer == nullptr) return false;
  buffer->is_urgent = is_urgent(message);
  std::size_t own_bytes = raft::encode_head(message, {buffer->data, copied});
  if (message.chunk_bytes > 0) {
    // The chunk's buffer is used again, so it is copied. Such a message has no entries.
    RR_CHECK(message.entries.empty());
    std::memcpy(buffer->data + own_bytes, message.chunk, message.chunk_bytes);
    own_bytes += message.chunk_bytes;
  }
  buffer->pieces.emplace_back(buffer->data, own_bytes);
  raft::payload_pieces(message.entries, [this, buffer](std::span<const std::byte> piece) {
    raft_->payloads().reference(piece.data());
    buffer->pieces.push_back(piece);
  });
  outbound_->give_full(buffer);
  return true;
}

// The first piece is the head, which lies in the buffer.
void ConsensusLcore::let_go(LcoreBuffer& buffer) {
  for (std::size_t i = 1; i < buffer.pieces.size(); ++i) {
    raft_->payloads().release(buffer.pieces[i].data());
  }
  buffer.pieces.clear();
}

}  // namespace ringroad::consensus
