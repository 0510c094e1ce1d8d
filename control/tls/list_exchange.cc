#include "control/tls/list_exchange.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "control/tls/renewal.h"
#include "control/tls/sha256.h"
#include "dataplane/base/byte_order.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kHeadBytes = 17, kPartBytesMax = kRenewalBytesMax - kHeadBytes;
constexpr std::uint32_t kQuickTries = 30;
constexpr Nanos kQuickRetry = milliseconds(900), kSlowRetry = seconds(60);

// It only tells versions apart. The lists' signatures protect them.
std::uint64_t digest_of(std::span<const std::byte> bytes) {
  const std::string hex = sha256_hex({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  std::uint64_t digest = 0;
  std::from_chars(hex.data(), hex.data() + 2 * sizeof digest, digest, 16);
  return digest;
}

std::vector<std::byte> head_of(RenewalMessage kind, std::uint64_t digest, std::size_t size,
                               std::size_t offset) {
  std::vector<std::byte> head(kHeadBytes, std::byte(kind));
  store_le(&head[1], digest);
  store_le(&head[9], static_cast<std::uint32_t>(size));
  store_le(&head[13], static_cast<std::uint32_t>(offset));
  return head;
}

}  // namespace

bool is_revocation_message(std::span<const std::byte> message) {
  return !message.empty() && message.front() >= std::byte(RenewalMessage::kRevoke) &&
         message.front() <= std::byte(RenewalMessage::kListAck);
}

std::vector<std::byte> make_revoke_request(NodeId node) {
  std::vector<std::byte> message(3, std::byte(RenewalMessage::kRevoke));
  store_le(&message[1], node.value);
  return message;
}

NodeId read_revoke_request(std::span<const std::byte> message) {
  if (message.size() != 3 || message.front() != std::byte(RenewalMessage::kRevoke)) return kNoNode;
  const auto id = load_le<std::uint16_t>(&message[1]);
  return id <= kNodesMax ? NodeId{id} : kNoNode;
}

void ListExchange::set_lists(Bytes lists) {
  if (lists == lists_) return;
  lists_ = std::move(lists);
  digest_ = digest_of(lists_);
  for (Peer& peer : peers_) peer.sending = {};
}

ListExchange::Bytes ListExchange::part_at(std::size_t offset) const {
  Bytes message = head_of(RenewalMessage::kListPart, digest_, lists_.size(), offset);
  const auto part =
      std::span(lists_).subspan(offset, std::min(kPartBytesMax, lists_.size() - offset));
  message.resize(kHeadBytes + part.size());
  std::ranges::copy(part, message.begin() + kHeadBytes);
  return message;
}

ListExchange::Bytes ListExchange::poll_message(NodeId peer, Nanos now) {
  Peer::Sending& sending = peer_of(peer).sending;
  if (lists_.empty() || sending.is_done || now < sending.next_try) return {};
  sending.next_try = now + (++sending.tries <= kQuickTries ? kQuickRetry : kSlowRetry);
  return lists_.size() <= kListBytesMax ? part_at(0) : Bytes{};
}

bool ListExchange::is_overdue(NodeId peer) const {
  const Peer::Sending& sending = peers_.at(peer.value - 1U).sending;
  return sending.has_shaken_hands && !sending.is_done && sending.tries > kQuickTries;
}

ListExchange::Bytes ListExchange::on_message(NodeId from, std::span<const std::byte> message,
                                             Install install) {
  if (message.size() < kHeadBytes) return {};
  const auto digest = load_le<std::uint64_t>(&message[1]);
  const std::size_t size = load_le<std::uint32_t>(&message[9]);
  const std::size_t offset = load_le<std::uint32_t>(&message[13]);
  const std::span<const std::byte> part = message.subspan(kHeadBytes);
  if (size == 0 || size > kListBytesMax || offset + part.size() > size) return {};
  Peer& peer = peer_of(from);
  const bool is_ours = digest == digest_ && size == lists_.size();

  if (message.front() == std::byte(RenewalMessage::kListAck)) {
    if (!is_ours || peer.sending.is_done) return {};
    peer.sending.is_done = offset == size;
    return peer.sending.is_done ? Bytes{} : part_at(offset);
  }
  if (message.front() != std::byte(RenewalMessage::kListPart) || part.empty()) return {};
  const auto ack = [&](std::size_t received) {
    return head_of(RenewalMessage::kListAck, digest, size, received);
  };
  if (is_ours) return ack(size);
  if (digest != peer.digest) peer.received.clear();
  peer.digest = digest;
  // A transfer that starts again continues where it was.
  if (offset != peer.received.size()) return offset == 0 ? ack(peer.received.size()) : Bytes{};
  peer.received.insert(peer.received.end(), part.begin(), part.end());
  if (peer.received.size() < size) return ack(peer.received.size());
  const Bytes whole = std::exchange(peer.received, {});
  return install(whole) ? ack(size) : Bytes{};
}

}  // namespace ringroad::control
