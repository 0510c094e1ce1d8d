#include "consensus/forward/message_splitter.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace ringroad::forward {

MessageSplitter::MessageSplitter(std::uint32_t own_bytes_max, std::uint32_t first_number, Send send)
    : own_bytes_max_(own_bytes_max), number_(first_number), send_(std::move(send)) {
  for (Peer& peer : peers_) peer.link_bytes_max = own_bytes_max;
}

// ---- links ----

void MessageSplitter::on_link_up(NodeId peer, std::uint32_t session, std::uint32_t bytes_max) {
  Peer& state = at(peer);
  if (state.session != session) {
    state = {};
    queued_.erase(peer);
  }
  state.is_up = true;
  state.session = session;
  // A peer's hello can state any limit.
  state.link_bytes_max =
      std::min(std::max<std::uint32_t>(bytes_max, 2 * sizeof(PieceHeader)), own_bytes_max_);
}

void MessageSplitter::on_link_down(NodeId peer) {
  Peer& state = at(peer);
  state.is_up = false;
  state.queue.clear();
  state.queue_bytes = 0;
  state.sending = {};
  state.received = std::vector<std::byte>();
  queued_.erase(peer);
  welcomes_.erase(peer);
}

// ---- sending ----

bool MessageSplitter::queue(NodeId peer, std::vector<std::byte> message) {
  Peer& state = at(peer);
  if (!state.is_up || !has_room(peer) || message.size() > kMessageBytesMaxLimit) return false;
  state.queue_bytes += message.size();
  state.queue.push_back(std::move(message));
  queued_.insert(peer);
  return true;
}

void MessageSplitter::flush() {
  const PieceHeader welcome{.type = PieceHeader::Type::kWelcome};
  for (const NodeId id : raft::NodeSet{welcomes_}) {
    if (send_(id, raw_bytes(welcome), {})) welcomes_.erase(id);
  }
  for (const NodeId id : raft::NodeSet{queued_}) {
    Peer& peer = at(id);
    while (!peer.queue.empty() && send_first(id)) {
      peer.queue_bytes -= peer.queue.front().size();
      peer.queue.pop_front();
      peer.sending = {};
    }
    if (peer.queue.empty()) queued_.erase(id);
  }
}

// False: the link has no room for the rest of it now.
bool MessageSplitter::send_first(NodeId to) {
  Peer& peer = at(to);
  const Bytes message = peer.queue.front();
  PieceHeader& header = peer.sending;
  if (header.offset == 0) {
    if (message.size() <= peer.link_bytes_max) return send_(to, message, {});
    header = {.type = PieceHeader::Type::kPiece,
              .number = number_++,
              .message_bytes = static_cast<std::uint32_t>(message.size())};
  }
  while (header.offset < message.size()) {
    const std::size_t bytes =
        std::min(message.size() - header.offset, peer.link_bytes_max - sizeof header);
    if (!send_(to, raw_bytes(header), message.subspan(header.offset, bytes))) return false;
    header.offset += static_cast<std::uint32_t>(bytes);
  }
  return true;
}

// ---- receiving ----

std::optional<std::vector<std::byte>> MessageSplitter::receive(NodeId from, Bytes piece) {
  PieceHeader header;
  if (piece.size() >= sizeof header) std::memcpy(&header, piece.data(), sizeof header);
  if (piece.size() < sizeof header || !raft::is_node(from) ||
      header.type > PieceHeader::Type::kPiece || header.message_bytes > kMessageBytesMaxLimit ||
      header.offset + (piece.size() - sizeof header) > header.message_bytes) {
    ++malformed_;
    return std::nullopt;
  }
  if (header.type == PieceHeader::Type::kHello) welcomes_.insert(from);
  if (header.type != PieceHeader::Type::kPiece) return std::nullopt;
  return add_piece(at(from), header, piece.subspan(sizeof header));
}

// Memory grows with the bytes that have arrived, not with the size that the header claims.
std::optional<std::vector<std::byte>> MessageSplitter::add_piece(Peer& peer,
                                                                 const PieceHeader& header,
                                                                 Bytes bytes) {
  if (header.offset == 0) {
    peer.receiving = header;
    peer.received.clear();
  }
  if (header.number != peer.receiving.number || header.offset != peer.received.size() ||
      header.message_bytes != peer.receiving.message_bytes) {
    return std::nullopt;
  }
  peer.received.append_range(bytes);
  if (peer.received.size() < header.message_bytes) return std::nullopt;
  return std::exchange(peer.received, {});
}

}  // namespace ringroad::forward
