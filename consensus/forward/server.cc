#include "consensus/forward/server.h"

#include <algorithm>
#include <utility>

namespace ringroad::forward {

Header Server::header_of(Header::Type type, std::uint64_t applied) const {
  return {
      .type = type, .health = health_, .message_bytes_max = message_bytes_max_, .applied = applied};
}

void Server::set_history(History history) {
  if (std::exchange(history_, history) == history) return;
  for (const auto& [node, channel] : channels_) to_offer_.insert(node);
}

void Server::on_message(NodeId from, const Message& message) {
  const Header& header = message.header;
  if (header.type == Header::Type::kProbe) return to_offer_.insert(from);
  if (header.type != Header::Type::kRequests && header.type != Header::Type::kPing) return;
  if (health_ == Health::kNoMember) return reset(from, header.connection);
  auto at = channels_.find(from);
  if (at == channels_.end() || at->second.id() != header.connection) {
    const std::uint32_t bytes_max = std::min(message_bytes_max_, header.message_bytes_max);
    if (at != channels_.end()) unsent_bytes_ -= at->second.unsent_bytes();
    to_reset_.erase(from);
    at = channels_.insert_or_assign(from, Channel(from, header.connection, bytes_max)).first;
    handler_.on_connected(from);
  }
  const bool is_intact = at->second.receive(message, [&](const Record& record, Bytes body) {
    return handler_.on_record(from, header.connection, record, body);
  });
  if (!is_intact) return reset(from, header.connection);
  if (header.type != Header::Type::kPing) return;
  at->second.force_message();
  to_flush_.insert(from);
}

void Server::on_unreachable(NodeId node) {
  if (const auto ended = channels_.extract(node)) unsent_bytes_ -= ended.mapped().unsent_bytes();
  to_reset_.erase(node);
  to_flush_.erase(node);
  to_offer_.erase(node);
}

// If the link has no room for the notice, the forwarder's next ping causes another one.
void Server::reset(NodeId node, std::uint64_t connection) {
  on_unreachable(node);
  Header header = header_of(Header::Type::kReset, 0);
  header.connection = connection;
  send_(node, raw_bytes(header), {});
}

bool Server::reply(NodeId node, std::uint64_t connection, Bytes bytes) {
  const auto at = channels_.find(node);
  if (at == channels_.end() || at->second.id() != connection || to_reset_.contains(node)) {
    return false;
  }
  at->second.write({.type = Record::Type::kReply}, bytes);
  unsent_bytes_ += sizeof(Record) + bytes.size();
  to_flush_.insert(node);
  if (unsent_bytes_ > unsent_bytes_max_) drop_longest_queue();
  return !to_reset_.contains(node);
}

// The channel may be delivering a record now, so only flush() removes it.
void Server::drop_longest_queue() {
  auto& [node, channel] = *std::ranges::max_element(
      channels_, {}, [](const auto& one) { return one.second.unsent_bytes(); });
  unsent_bytes_ -= channel.unsent_bytes();
  channel.drop_unsent();
  to_reset_.insert(node);
}

void Server::flush(std::uint64_t applied) {
  const Header offer = header_of(Header::Type::kOffer, applied);
  for (const NodeId node : to_offer_) {
    if (send_(node, raw_bytes(offer), raw_bytes(history_))) to_offer_.erase(node);
  }
  for (const NodeId node : to_flush_) {
    Channel& channel = channels_.at(node);
    if (to_reset_.contains(node)) {
      reset(node, channel.id());
      continue;
    }
    unsent_bytes_ -= channel.unsent_bytes();
    channel.flush(header_of(Header::Type::kReplies, applied), send_);
    unsent_bytes_ += channel.unsent_bytes();
    if (!channel.has_unsent()) to_flush_.erase(node);
  }
}

}  // namespace ringroad::forward
