#include "dataplane/node/node.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <bit>

#include "dataplane/aead/libraries.h"
#include "dataplane/base/add_counters.h"
#include "dataplane/base/check.h"
#include "dataplane/node/node_impl.h"
#include "drivers/frame_bytes.h"

namespace ringroad {
namespace {

LinkCipher cipher_of(const Link& link) {
  if (link.state() != LinkState::kUp) return LinkCipher::kUnknown;
  if (!link.is_sealed()) return LinkCipher::kPlain;
  return link.config().suite == AeadSuite::kAes256Gcm ? LinkCipher::kAes256Gcm
                                                      : LinkCipher::kChaCha20Poly1305;
}

constexpr std::uint32_t kOrdinaryMtu = 1'500;  // which most paths carry

}  // namespace

Node::Impl::Impl(const NodeConfig& node_config, Port& port, rte_mempool* mempool,
                 std::uint64_t seed, Nanos now)
    : config(node_config),
      pool(mempool),
      spare_buffers(mempool, node_config),
      library(node_config.security.tls_enabled ? make_aead(node_config.security.fips) : nullptr),
      first_port(port, mempool, stack_config(node_config, port), now),
      delivery(node_config.local_node.node_id, node_config.limits.message_bytes_max) {
  RR_CHECK(rte_pktmbuf_data_room_size(pool) >=
           RTE_PKTMBUF_HEADROOM + frame_bytes(port.capabilities().mtu));
  pass_time = started = now;
  peer_index.fill(-1);
  dead_after = milliseconds(config.limits.dead_after_ms);
  Prng prng{seed};
  peers_.reserve(kNodesMax);
  peer_ids.reserve(kNodesMax);
  if (config.lanes_max() > 1) make_room_for_lanes();
  for (const PeerConfig& peer : config.cluster_nodes) {
    insert_peer(peer,
                std::make_unique<Link>(link_config(peer.node_id, header_bytes_to(peer)),
                                       static_cast<LinkSink&>(*this), prng.fork(), now),
                now);
  }
}

// Frames fit the way to either endpoint.
std::uint32_t Node::Impl::header_bytes_to(const PeerConfig& peer) {
  return static_cast<std::uint32_t>(
      std::max(Stack::ip_and_udp_bytes(peer.address),
               Stack::ip_and_udp_bytes(peer.second_address.value_or(peer.address))));
}

LinkConfig Node::Impl::link_config(NodeId peer, std::uint32_t header_bytes) const {
  const LimitsConfig& limits = config.limits;
  LinkConfig link;
  link.self = config.local_node.node_id;
  link.peer = peer;
  link.frame_bytes_max = static_cast<std::uint32_t>(
      std::min<std::size_t>(first_port.port.capabilities().mtu - header_bytes, kFrameBytesMax));
  link.ordinary_frame_bytes = kOrdinaryMtu - header_bytes;
  link.message_bytes_max = limits.message_bytes_max;
  link.queue_messages_max = limits.queue_messages;
  link.window_messages = limits.window_messages;
  link.window_bytes = limits.window_bytes;
  link.window_bytes_max = limits.window_bytes_max;
  link.held_frames_max = limits.held_frames;
  link.flight_frames_max = limits.flight_frames;
  link.dead_after = milliseconds(limits.dead_after_ms);
  link.encrypts = config.security.tls_enabled;
  link.accepts_plain = config.security.accept_plain;
  // Elsewhere the round trip tells of busy processors, and not of a queue in the network. af_packet
  // and af_xdp are no better on a card: their packets wait for the kernel first, which waited_max()
  // does not count.
  if (config.ports.front().kind != PortKind::kNic) link.features &= ~kFeatureWaits;
  if (config.takes_returns) link.features |= kFeatureReturns;
  link.suite = config.security.suite;
  link.secret_lifetime = seconds(config.security.keys_last_s);
  if (!peer_lanes.empty()) link.features |= kFeatureLanes;
  return link;
}

// Within the reserved memory: there are at most kNodesMax peers.
void Node::Impl::insert_peer(const PeerConfig& peer, std::unique_ptr<Link> link, Nanos now) {
  const auto place =
      std::ranges::find_if(peers_, [&](const Peer& p) { return p.config.node_id > peer.node_id; });
  peers_.insert(place,
                {.config = peer,
                 .link = std::move(link),
                 .destination = destination_of(first_port.wire.stack(), peer.address, peer.port, 0),
                 .since = now,
                 .lanes = peer_lanes.empty() ? nullptr : &peer_lanes[peer.node_id.value],
                 .way = PathChoice(self() < peer.node_id)});
  has_ways = has_ways || peer.second_address.has_value();
  index_peers();
  (void)find_peer(peer.node_id)->woken_link();
}

void Node::Impl::index_peers() {
  peer_index.fill(-1);
  peer_ids.clear();
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    peer_index[peers_[i].config.node_id.value] = static_cast<std::int8_t>(i);
    peer_ids.push_back(peers_[i].config.node_id);
  }
}

Node::Impl::~Impl() {
  peers_.clear();  // links give their held frames back
  peer_lanes.clear();
  leaving_lanes.clear();
  ended_lanes.clear();
}

// ---- sending ----

[[gnu::hot]] SendResult Node::Impl::send(const OutboundMessage& message) {
  if (message.to == self()) return delivery.send(message);
  Peer* peer = find_peer(message.to);
  if (peer == nullptr) return SendResult::kNoSuchNode;
  if (is_leaving && message.priority.value != 0) [[unlikely]]
    return SendResult::kNotConnected;
  if (peer->lanes != nullptr) [[unlikely]] {
    SendResult refusal{};
    (void)offer_by_lane(*peer, {&message, 1}, refusal);
    return refusal;
  }
  return peer->link->offer(message);
}

std::uint32_t Node::Impl::send_burst(std::span<const OutboundMessage> messages,
                                     SendResult& refusal) {
  std::uint32_t accepted = 0;
  while (accepted < messages.size()) {
    const auto rest = messages.subspan(accepted);
    Peer* peer = find_peer(rest.front().to);
    if (peer == nullptr || is_leaving) [[unlikely]] {
      refusal = send(rest.front());
      if (refusal != SendResult::kAccepted) break;
      ++accepted;
      continue;
    }
    accepted += peer->lanes == nullptr ? peer->link->offer_burst(rest, refusal)
                                       : offer_by_lane(*peer, rest, refusal);
    if (refusal != SendResult::kAccepted) break;
  }
  return accepted;
}

bool Node::Impl::is_connected(NodeId id) const {
  if (id == self()) return true;
  const Peer* peer = find_peer(id);
  return peer != nullptr && peer->link->state() == LinkState::kUp;
}

std::uint64_t Node::Impl::queue_bytes(NodeId id) {
  Peer* peer = find_peer(id);
  if (peer == nullptr) return Sender::queue_bytes(id);
  std::uint64_t bytes = peer->link->queue_bytes(pass_time);
  if (peer->lanes != nullptr) [[unlikely]]
    bytes += queue_bytes_of_lanes(*peer);
  return bytes;
}

Backpressure Node::Impl::backpressure(NodeId id, Priority priority) const {
  const Peer* peer = find_peer(id);
  return peer == nullptr ? Backpressure::kNone : peer->link->backpressure(priority);
}

// ---- from links ----

void Node::Impl::release_frame(std::uintptr_t handle) {
  rte_pktmbuf_free(reinterpret_cast<rte_mbuf*>(handle));
}

void Node::Impl::on_link_state(NodeId id, LinkState state) {
  const std::uint64_t bit = std::uint64_t{1} << (id.value - 1);
  const std::uint64_t others = links_up.load(std::memory_order_relaxed) & ~bit;
  links_up.store(state == LinkState::kUp ? others | bit : others, std::memory_order_relaxed);
  Peer* peer = find_peer(id);
  if (peer == nullptr) return;
  peer->since = pass_time;
  delivery.forget_peer(id);
  if (peer->lanes == nullptr || state == LinkState::kUp) return;
  peer->lanes->is_over = true;
  lanes_due = {};
}

// ---- the node ----

Node::Node(const NodeConfig& config, Port& port, rte_mempool* pool, std::uint64_t seed, Nanos now)
    : impl_(std::make_unique<Impl>(config, port, pool, seed, now)) {}
Node::~Node() = default;

void Node::attach(std::uint16_t index, Endpoint& endpoint) {
  LcoreExchange* const exchange = impl_->exchange;
  impl_->delivery.attach(
      index, exchange == nullptr ? endpoint : exchange->inboxes[index].lead_to(endpoint));
  impl_->list_endpoints();
  endpoint.on_peers(*impl_);
  if (impl_->program_trace != nullptr) endpoint.set_trace(impl_->program_trace);
  impl_->announce_change();
}

void Node::detach(std::uint16_t index) {
  for (Impl::Peer& peer : impl_->peers_) peer.woken_link().forget_owner(index);
  impl_->forget_in_lanes(index);
  impl_->delivery.detach(index);
  impl_->list_endpoints();
  if (LcoreExchange* const exchange = impl_->exchange) {
    exchange->inboxes[index].leave();
    exchange->departures[index].fetch_add(1, std::memory_order_release);
    impl_->announce_change();
  }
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
  if (impl_->exchange != nullptr) {
    impl_->exchange->is_tapped.store(tap != nullptr, std::memory_order_relaxed);
  }
}

void Node::set_trace(MessageTrace* trace, bool of_programs) {
  impl_->trace = trace;
  impl_->program_trace = of_programs ? trace : nullptr;
  for (Impl::Peer& peer : impl_->peers_) peer.link->set_trace(trace);
  for (Impl::OwnLane* lane : impl_->lanes) lane->link().set_trace(trace);
  impl_->delivery.for_each_endpoint(
      [this](Endpoint& endpoint) { endpoint.set_trace(impl_->program_trace); });
}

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
  for (Impl::Peer& peer : impl_->peers_) peer.woken_link().set_dead_after(dead_after);
  for (Impl::PeerLanes& all : impl_->peer_lanes) {
    for (Impl::PeerLanes::Lane& lane : all.lanes) {
      if (lane.link != nullptr) lane.link->set_dead_after(dead_after);
    }
  }
}

// Reads only what no pass changes.
Node::PeerDraft Node::draft_peer(const PeerConfig& peer, std::uint64_t seed, Nanos now) const {
  const std::uint32_t header_bytes = Impl::header_bytes_to(peer);
  return {peer, std::make_unique<Link>(impl_->link_config(peer.node_id, header_bytes),
                                       static_cast<LinkSink&>(*impl_), Prng{seed}, now)};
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
  if (peer->lanes != nullptr) impl_->remove_lanes(*peer->lanes);  // tells outcomes
  std::unique_ptr<Link> link = std::move(peer->link);
  impl_->removed_links.add(link->statistics());
  impl_->peers_.erase(impl_->peers_.begin() + impl_->peer_index[id.value]);
  impl_->index_peers();
  impl_->first_link = 0;
  impl_->delivery.for_each_endpoint([this](Endpoint& endpoint) { endpoint.on_peers(*impl_); });
  return link;
}

BindResult Node::bind(std::uint16_t index, MessageType type, BindMode mode) {
  const BindResult result = impl_->delivery.bind(index, type, mode);
  impl_->announce_change();
  return result;
}

bool Node::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  const bool was_bound = impl_->delivery.unbind(index, type, mode);
  impl_->announce_change();
  return was_bound;
}

Sender& Node::sender() { return *impl_; }
const NodeConfig& Node::config() const { return impl_->config; }
Link* Node::link(NodeId peer) {
  Impl::Peer* found = impl_->find_peer(peer);
  return found == nullptr ? nullptr : &found->woken_link();
}
const Link* Node::link(NodeId peer) const {
  const Impl::Peer* found = impl_->find_peer(peer);
  return found == nullptr ? nullptr : found->link.get();
}
const Link* Node::link(NodeId peer, std::uint8_t lane) const {
  const Impl::Peer* const found = impl_->find_peer(peer);
  if (found == nullptr || lane == 0) return link(peer);
  NodeLane* const further = impl_->find_lane(*found, lane);
  return further == nullptr ? nullptr : further->own_link();
}
NodeStatistics Node::statistics() const {
  const DeliveryStatistics& delivered = impl_->delivery.statistics();
  NodeStatistics all = impl_->statistics;
  all.messages_delivered = delivered.delivered;
  all.messages_no_receiver = delivered.no_receiver;
  all.deliveries_busy = delivered.busy;
  all.messages_local = delivered.local;
  impl_->for_each_port([&all](const auto& one) { one.wire.statistics().add_to(all); });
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
    row.statistics = one.port.statistics();
    row.queue_count = 1;
    row.queues.front() = one.wire.queue().statistics();
    add_counters(out.stack, one.wire.stack().statistics());
  });
  out.consensus = {};
  if (const auto service = impl_->delivery.service()) service->report(out.consensus);
  out.buffers = impl_->pool->size;
  out.buffers_free = rte_mempool_avail_count(impl_->pool);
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
    row.frame_bytes_max = link.frame_bytes_max();
    row.peer_frame_bytes_max = link.peer_frame_bytes_max();
    row.path_frame_bytes = static_cast<std::uint16_t>(link.path_frame_bytes());
    for (std::uint8_t p = 0; p < kPriorities; ++p) {
      row.unresolved[p] = link.unresolved(Priority{p});
      row.backpressure[p] = link.backpressure(Priority{p});
    }
    row.statistics = link.statistics();
    row.lanes = std::uint8_t{link.state() == LinkState::kUp};
    row.is_at_second = peer.way.path() == 1 && peer.config.second_address.has_value();
    row.silence_ms = link.state() == LinkState::kUp
                         ? 1 + static_cast<std::uint32_t>(
                                   std::max(out.time - link.last_received(), Nanos{}).count /
                                   milliseconds(1).count)
                         : 0;
    if (peer.lanes != nullptr) impl_->report_lanes(*peer.lanes, row);
  }
  NodeReport::LinkRow& removed = out.links[out.link_count];
  removed = {};
  removed.statistics = impl_->removed_links;
  out.loop_count = static_cast<std::uint32_t>(impl_->lcores.size() + 1);
  impl_->report_lcores(out);
}
bool Node::is_port_up() const { return impl_->first_port.is_up.load(std::memory_order_relaxed); }
bool Node::is_second_port_up() const {
  return impl_->second_port != nullptr && impl_->second_port->is_up.load(std::memory_order_relaxed);
}
std::uint64_t Node::links_up() const { return impl_->links_up.load(std::memory_order_relaxed); }
Port& Node::port() { return impl_->first_port.port; }
int Node::wait_descriptor() const { return impl_->first_port.wait_descriptor(); }

}  // namespace ringroad
