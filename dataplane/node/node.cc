#include "dataplane/node/node.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/aead/libraries.h"
#include "dataplane/base/add_counters.h"
#include "dataplane/base/check.h"
#include "dataplane/node/link_limits.h"
#include "dataplane/node/node_impl.h"
#include "drivers/frame_bytes.h"

namespace ringroad {
namespace {

LinkCipher cipher_of(const Link& link) {
  if (link.state() != LinkState::kUp) return LinkCipher::kUnknown;
  if (!link.is_sealed()) return LinkCipher::kPlain;
  const AeadSuite suite = link.config().suite;
  if (suite == AeadSuite::kAes256GcmRandomNonce) return LinkCipher::kAes256GcmRandomNonce;
  return suite == AeadSuite::kAes256Gcm ? LinkCipher::kAes256Gcm : LinkCipher::kChaCha20Poly1305;
}

constexpr std::uint32_t kOrdinaryMtu = 1'500;  // which most paths carry
constexpr Nanos kKeepaliveTurn = milliseconds(20);

}  // namespace

Node::Impl::Impl(const NodeConfig& node_config, Port& port, rte_mempool* mempool,
                 std::uint64_t seed, Nanos now, std::uint8_t number)
    : lane(number),
      config(node_config),
      pool(mempool),
      spare_buffers(mempool, node_config),
      library(node_config.security.tls_enabled
                  ? make_aead(node_config.security.fips ||
                              node_config.security.suite == AeadSuite::kAes256GcmRandomNonce)
                  : nullptr),
      first_port(port, mempool, stack_config(node_config, port), now),
      delivery(node_config.local_node.node_id, node_config.limits.message_bytes_max,
               &ledger_tables) {
  RR_CHECK(rte_pktmbuf_data_room_size(pool) >=
           RTE_PKTMBUF_HEADROOM + frame_bytes(port.capabilities().mtu));
  pass_time = started = now;
  peer_index.fill(-1);
  dead_after = milliseconds(config.limits.dead_after_ms);
  Prng prng{seed};
  peers_.reserve(kNodesMax);
  peer_ids.reserve(kNodesMax);
  for (const PeerConfig& peer : config.cluster_nodes) {
    insert_peer(peer, make_link(peer, prng.fork(), now), now);
  }
}

// Reads only what no pass changes.
std::unique_ptr<Link> Node::Impl::make_link(const PeerConfig& peer, Prng prng, Nanos now) {
  // Frames fit the way to either endpoint.
  const auto header_bytes = static_cast<std::uint32_t>(
      std::max(Stack::ip_and_udp_bytes(peer.address),
               Stack::ip_and_udp_bytes(peer.second_address.value_or(peer.address))));
  const PortCapabilities& port = first_port.port.capabilities();
  const LimitsConfig& limits = config.limits;
  LinkConfig link = link_config_of(
      limits, config.ports.front(),
      static_cast<std::uint32_t>(std::min<std::size_t>(port.mtu - header_bytes, kFrameBytesMax)));
  link.self = config.local_node.node_id;
  link.peer = peer.node_id;
  link.lane = lane;
  link.ordinary_frame_bytes = kOrdinaryMtu - header_bytes;
  link.encrypts = config.security.tls_enabled;
  link.accepts_plain = config.security.accept_plain;
  // waited_max() does not count the wait for another lcore.
  if (port.is_relayed) link.features &= ~kFeatureWaits;
  link.card_hold = port.card_hold;
  if (port.is_socket) fit_to_socket(link, port.receive_buffer_bytes);
  if (lane == 0 && config.ports.size() > 1 && peer.second_address) {
    link.extensions |= kExtensionEchoes;
  }
  link.suite = config.security.suite;
  link.secret_lifetime = seconds(config.security.keys_last_s);
  link.features |= lanes_feature(config.lanes());
  return std::make_unique<Link>(link, static_cast<LinkSink&>(*this), prng, now,
                                std::make_unique<MappedTables>());
}

// Within the reserved memory: there are at most kNodesMax peers.
void Node::Impl::insert_peer(const PeerConfig& peer, std::unique_ptr<Link> link, Nanos now) {
  const auto place =
      std::ranges::find_if(peers_, [&](const Peer& p) { return p.config.node_id > peer.node_id; });
  Peer& added = *peers_.insert(place, {.config = peer,
                                       .link = std::move(link),
                                       .since = now,
                                       .way = PathChoice(self() < peer.node_id)});
  added.destination = way_to(added);
  has_ways = has_ways || peer.second_address.has_value();
  if ((added.link->config().extensions & kExtensionEchoes) != 0) {
    echo_time = std::min(echo_time, now + PathWatch::kRound);
  }
  index_peers();
  if (lane != 0) added.link->close(now);
}

void Node::Impl::index_peers() {
  peer_index.fill(-1);
  peer_ids.clear();
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    peer_index[peers_[i].config.node_id.value] = static_cast<std::int8_t>(i);
    peer_ids.push_back(peers_[i].config.node_id);
  }
  ring.set_peers(peers_.size());
  pace_keepalives();
}

// An idle node pings no more often with 63 peers than with five. In a large cluster the records of
// gossip come before a ping is due. A link with messages under way does not depend on pings.
void Node::Impl::pace_keepalives() {
  const Nanos round = kKeepaliveTurn * static_cast<std::int64_t>(peers_.size());
  for (Peer& peer : peers_) peer.link->set_keepalive_interval(std::min(round, dead_after * 5 / 4));
}

Node::Impl::~Impl() {
  peers_.clear();  // links give their held frames back
}

// ---- sending ----

[[gnu::hot]] SendResult Node::Impl::send(const OutboundMessage& message) {
  SendResult refusal = SendResult::kAccepted;
  (void)send_burst({&message, 1}, refusal);
  return refusal;
}

[[gnu::hot]] std::uint32_t Node::Impl::send_burst(std::span<const OutboundMessage> messages,
                                                  SendResult& refusal) {
  std::uint32_t accepted = 0;
  for (refusal = SendResult::kAccepted;
       accepted < messages.size() && refusal == SendResult::kAccepted;) {
    std::uint32_t length_max = 0;
    refusal = fault_of(messages[accepted], length_max);
    if (refusal != SendResult::kAccepted) break;
    accepted += router.send(messages.subspan(accepted), length_max, refusal);
  }
  return accepted;
}

// Why no credit could help the message. Otherwise `length_max` is its destination's limit.
SendResult Node::Impl::fault_of(const OutboundMessage& message, std::uint32_t& length_max) const {
  const Peer* const peer = find_peer(message.to);
  if (peer == nullptr && message.to != self()) return SendResult::kNoSuchNode;
  if (message.priority.value >= kPriorities) return SendResult::kBadPriority;
  if (peer != nullptr &&
      (peer->link->state() != LinkState::kUp || (is_leaving && message.priority.value != 0))) {
    return SendResult::kNotConnected;
  }
  length_max = peer == nullptr ? config.limits.message_bytes_max : peer->link->message_bytes_max();
  return message.length > length_max ? SendResult::kTooLarge : SendResult::kAccepted;
}

std::uint32_t Node::Impl::offer(std::span<const OutboundMessage> messages, SendResult& refusal) {
  Link& link = *find_peer(messages.front().to)->link;
  messages_out += messages.size();
  if (messages.size() > 1) return link.offer_burst(messages, refusal);
  refusal = link.offer(messages.front());
  return refusal == SendResult::kAccepted ? 1 : 0;
}

void Node::Impl::note_credit(NodeId id, bool is_urgent) {
  Peer* const peer = find_peer(id);
  if (peer == nullptr) return;
  peer->link->note_credit(is_urgent);
  delivery.set_round_trip(id, peer->link->statistics().smoothed_rtt);
}

bool Node::Impl::is_connected(NodeId id) const {
  if (id == self()) return true;
  const Peer* peer = find_peer(id);
  return peer != nullptr && peer->link->state() == LinkState::kUp;
}

std::uint64_t Node::Impl::queue_bytes(NodeId id) {
  Peer* peer = find_peer(id);
  return peer == nullptr ? Sender::queue_bytes(id) : peer->link->queue_bytes(pass_time);
}

Backpressure Node::Impl::backpressure(NodeId id, Priority priority) const {
  const Peer* peer = find_peer(id);
  return peer == nullptr ? Backpressure::kNone : peer->link->backpressure(priority);
}

// ---- from links ----

void Node::Impl::release_frame(std::uintptr_t handle) {
  rte_pktmbuf_free(reinterpret_cast<rte_mbuf*>(handle));
}

const std::byte* Node::Impl::copy_frame(std::span<const std::byte> frame, std::uintptr_t& handle) {
  rte_mbuf* const buffer = rte_pktmbuf_alloc(pool);
  if (buffer == nullptr) return nullptr;
  RR_CHECK(frame.size() <= rte_pktmbuf_tailroom(buffer));  // the port drops longer ones
  handle = reinterpret_cast<std::uintptr_t>(buffer);
  auto* const copy = rte_pktmbuf_mtod(buffer, std::byte*);
  std::memcpy(copy, frame.data(), frame.size());
  return copy;
}

void Node::Impl::on_link_state(NodeId id, LinkState state) {
  const std::uint64_t bit = std::uint64_t{1} << (id.value - 1);
  const std::uint64_t others = links_up.load(std::memory_order_relaxed) & ~bit;
  links_up.store(state == LinkState::kUp ? others | bit : others, std::memory_order_relaxed);
  Peer* peer = find_peer(id);
  if (peer == nullptr) return;
  peer->since = pass_time;
  peer->watch = {};
  router.on_link_state(id, state == LinkState::kUp);
  ++changes;
}

// ---- the node ----

Node::Node(const NodeConfig& config, Port& port, rte_mempool* pool, std::uint64_t seed, Nanos now,
           std::uint8_t lane)
    : impl_(std::make_unique<Impl>(config, port, pool, seed, now, lane)) {}
Node::~Node() = default;

void Node::attach(std::uint16_t index, Endpoint& endpoint) {
  impl_->delivery.attach(index, endpoint);
  impl_->list_endpoints();
  endpoint.on_peers(*impl_);
  if (impl_->program_trace != nullptr) endpoint.set_trace(impl_->program_trace);
}

void Node::detach(std::uint16_t index) {
  for (Impl::Peer& peer : impl_->peers_) peer.link->forget_owner(index);
  impl_->router.forget_owner(index);
  impl_->delivery.detach(index);
  impl_->list_endpoints();
}

void Node::attach_system(Endpoint& endpoint) {
  impl_->delivery.attach_system(endpoint);
  impl_->list_endpoints();
}
void Node::attach_consensus(Endpoint& endpoint, LocalService& service) {
  impl_->delivery.attach_consensus(endpoint, service);
  impl_->list_endpoints();
}
DeliverResult Node::answer(std::uint16_t owner, const InboundMessage& message) {
  return impl_->delivery.answer(owner, message);
}

void Node::set_tap(PacketTap* tap) {
  impl_->for_each_port([tap](Impl::NodePort& one) { one.wire.set_tap(tap); });
  ++impl_->changes;
}
PacketTap* Node::tap() const { return impl_->first_port.wire.tap(); }

void Node::set_trace(MessageTrace* trace, bool of_programs) {
  impl_->trace = trace;
  MessageTrace* const wanted = of_programs ? trace : nullptr;
  if (std::exchange(impl_->program_trace, wanted) != wanted) ++impl_->changes;
  for (Impl::Peer& peer : impl_->peers_) peer.link->set_trace(trace);
  impl_->delivery.for_each_endpoint(
      [this](Endpoint& endpoint) { endpoint.set_trace(impl_->program_trace); });
}

MessageTrace* Node::program_trace() const { return impl_->program_trace; }

void Node::set_datagram_sink(DatagramSink* sink) {
  impl_->datagram_sink = sink;
  impl_->first_port.wire.stack().listen(sink != nullptr, impl_->pass_time);
}

void Node::set_unknown_source_sink(UnknownSourceSink* sink) { impl_->unknown_source_sink = sink; }

bool Node::send_datagram(const IpAddress& to, std::uint16_t port,
                         std::span<const std::byte> bytes) {
  return impl_->first_port.wire.stack().send_datagram(to, port, bytes, impl_->pass_time);
}

void Node::set_dead_after(Nanos dead_after) {
  impl_->dead_after = dead_after;
  for (Impl::Peer& peer : impl_->peers_) peer.link->set_dead_after(dead_after);
  impl_->pace_keepalives();
  ++impl_->changes;
}
Nanos Node::dead_after() const { return impl_->dead_after; }

bool Node::install_secret(NodeId peer, const LinkSecret& secret, bool sends, Nanos now) {
  Link* const found = link(peer);
  if (found != nullptr) found->install_secret(secret, sends, now);
  ++impl_->changes;
  return found != nullptr;
}

bool Node::end_secrets(NodeId peer, Nanos now) {
  Link* const found = link(peer);
  if (found != nullptr) found->end_secrets(now);
  ++impl_->changes;
  return found != nullptr;
}

void Node::follow(NodeId peer, const LinkLead& first) {
  if (Link* const found = link(peer)) found->follow(first, impl_->pass_time);
}
std::uint64_t Node::changes() const { return impl_->changes; }

Node::PeerDraft Node::draft_peer(const PeerConfig& peer, std::uint64_t seed, Nanos now) const {
  return {peer, impl_->make_link(peer, Prng{seed}, now)};
}

bool Node::add_peer(PeerDraft draft) {
  const NodeId id = draft.config.node_id;
  if (id == impl_->self() || impl_->find_peer(id) != nullptr) return false;
  draft.link->set_dead_after(impl_->dead_after);
  impl_->insert_peer(draft.config, std::move(draft.link), impl_->pass_time);
  impl_->delivery.for_each_endpoint([this](Endpoint& endpoint) { endpoint.on_peers(*impl_); });
  return true;
}

std::unique_ptr<Link> Node::remove_peer(NodeId id) {
  Impl::Peer* peer = impl_->find_peer(id);
  if (peer == nullptr) return nullptr;
  std::unique_ptr<Link> link = std::move(peer->link);
  impl_->router.on_link_state(id, false);
  impl_->removed_links.add(link->statistics());
  impl_->peers_.erase(impl_->peers_.begin() + impl_->peer_index[id.value]);
  impl_->index_peers();
  impl_->first_link = 0;
  impl_->delivery.for_each_endpoint([this](Endpoint& endpoint) { endpoint.on_peers(*impl_); });
  return link;
}

BindResult Node::bind(std::uint16_t index, MessageType type, BindMode mode) {
  return impl_->delivery.bind(index, type, mode);
}
bool Node::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  return impl_->delivery.unbind(index, type, mode);
}

Sender& Node::sender() { return *impl_; }
const NodeConfig& Node::config() const { return impl_->config; }
Link* Node::link(NodeId peer) {
  Impl::Peer* found = impl_->find_peer(peer);
  return found == nullptr ? nullptr : found->link.get();
}
const Link* Node::link(NodeId peer) const {
  const Impl::Peer* found = impl_->find_peer(peer);
  return found == nullptr ? nullptr : found->link.get();
}
NodeStatistics Node::statistics() const {
  const DeliveryStatistics& delivered = impl_->delivery.statistics();
  NodeStatistics all = impl_->statistics;
  all.messages_delivered = delivered.delivered;
  all.messages_no_receiver = delivered.no_receiver;
  all.deliveries_busy = delivered.busy;
  all.messages_local = delivered.local;
  all.messages_missed = delivered.missed;
  impl_->for_each_port([&all](const auto& one) {
    one.wire.statistics().add_to(all);
    all.next_hop_unresolved += one.wire.queue().unroutable();
  });
  return all;
}
void Node::report(NodeReport& out) const {
  out.time = impl_->pass_time;
  out.started = impl_->started;
  out.node = statistics();
  out.stack = {};
  out.port_count = 0;
  impl_->for_each_port([&out](const Impl::NodePort& one) {
    NodeReport::PortRow& row = out.ports[out.port_count++];
    row.is_up = one.is_up.load(std::memory_order_relaxed);
    row.mtu = static_cast<std::uint16_t>(one.port.capabilities().mtu);
    row.since = one.since;
    row.members = one.port.member_states();
    row.statistics = one.port.statistics();
    row.queue_count = one.port.capabilities().is_relayed ? 0 : 1;
    row.queues.front() = one.wire.queue().statistics();
    add_counters(out.stack, one.wire.stack().statistics());
  });
  out.consensus = {};
  if (const auto service = impl_->delivery.service()) service->report(out.consensus);
  const std::uint32_t reserve = impl_->spare_buffers.reserve();
  out.buffers = impl_->pool->size - reserve;
  out.buffers_free = std::max(rte_mempool_avail_count(impl_->pool), reserve) - reserve;
  out.dead_after = impl_->dead_after;
  out.link_count = impl_->peers_.size();
  for (std::size_t i = 0; i < out.link_count; ++i) {
    const Impl::Peer& peer = impl_->peers_[i];
    const Link& link = *peer.link;
    NodeReport::LinkRow& row = out.links[i];
    row.peer = peer.config.node_id;
    row.address = peer.config.address;
    row.port = peer.config.port;
    row.state = link.state();
    row.since = peer.since;
    row.has_stalled = link.has_stalled();
    row.cipher = cipher_of(link);
    row.encrypts_otherwise = link.state() != LinkState::kUp && link.encrypts_otherwise();
    row.is_peer_outdated = link.state() != LinkState::kUp && link.is_peer_outdated();
    row.frame_bytes_max = link.frame_bytes_max();
    row.peer_frame_bytes_max = link.peer_frame_bytes_max();
    row.path_frame_bytes = static_cast<std::uint16_t>(link.path_frame_bytes());
    for (std::uint8_t p = 0; p < kPriorities; ++p) {
      row.unresolved[p] = link.unresolved(Priority{p});
      // An idle link whose messages wait for a program over there is not itself to blame.
      const bool waits = row.unresolved[p] == 0 && impl_->router.has_backlog(row.peer, Priority{p});
      row.backpressure[p] = waits ? Backpressure::kMessageCredit : link.backpressure(Priority{p});
    }
    row.statistics = link.statistics();
    row.lanes = std::uint8_t{link.state() == LinkState::kUp};
    row.is_at_second = peer.way.path() == 1 && peer.config.second_address.has_value();
    row.has_echoes = link.has_echoes();
    row.path_silent_seconds = {peer.watch.silent_seconds(0), peer.watch.silent_seconds(1)};
    row.silence_ms = link.state() == LinkState::kUp
                         ? 1 + static_cast<std::uint32_t>(
                                   std::max(out.time - link.last_received(), Nanos{}).count /
                                   milliseconds(1).count)
                         : 0;
  }
  NodeReport::LinkRow& removed = out.links[out.link_count];
  removed = {};
  removed.statistics = impl_->removed_links;
  out.loop_count = 1;
}
bool Node::is_port_up() const { return impl_->first_port.is_up.load(std::memory_order_relaxed); }
bool Node::is_second_port_up() const {
  return impl_->second_port != nullptr && impl_->second_port->is_up.load(std::memory_order_relaxed);
}
std::uint64_t Node::take_outdated_peers() { return impl_->newly_outdated.exchange(0); }
std::uint64_t Node::links_up() const { return impl_->links_up.load(std::memory_order_relaxed); }
Port& Node::port() { return impl_->first_port.port; }
rte_mempool* Node::pool() const { return impl_->pool; }
int Node::wait_descriptor() const { return impl_->first_port.wait_descriptor(); }
bool Node::has_signal() const { return impl_->first_port.has_signal(); }

}  // namespace ringroad
