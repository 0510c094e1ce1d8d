// The inside of a node, for node.cc (endpoints and peers), node_paths.cc (a second port) and
// node_loop.cc (a pass of the loop). Included by nothing else. Owned by the io lcore that polls it.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <vector>

#include "dataplane/core/link.h"
#include "dataplane/core/path_choice.h"
#include "dataplane/core/path_watch.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/net/source_shares.h"
#include "dataplane/net/stack.h"
#include "dataplane/node/delivery.h"
#include "dataplane/node/mapped_tables.h"
#include "dataplane/node/node.h"
#include "dataplane/node/node_wire.h"
#include "dataplane/node/router.h"
#include "dataplane/node/spare_buffers.h"

struct rte_mbuf;
struct rte_mempool;

namespace ringroad {

struct Node::Impl final : Sender, LinkSink, DatagramsSink, Router::Links {
  // A port with its queue. The second one stands in the loop beside the
  // node, so that its packets end a sleep, too.
  struct NodePort final : Pollable {
    NodePort(Port& used, rte_mempool* pool, const StackConfig& stack, Nanos now)
        : port(used), wire(used, used.queue(0), pool, stack), since(now) {
      port.join(wire.stack().groups());
    }
    std::uint32_t poll(Nanos) override { return 0; }  // the node's pass does all
    bool arm() override { return wire.queue().arm(); }
    void disarm() override { wire.queue().disarm(); }
    Nanos next_deadline() const override { return kNever; }
    int wait_descriptor() const override { return wire.queue().wait_descriptor(); }
    bool has_signal() const override { return wire.queue().has_signal(); }

    Port& port;
    Wire wire;
    Nanos since;                     // of `is_up`
    std::atomic<bool> is_up{false};  // for other threads to read, too
  };

  Impl(const NodeConfig& node_config, Port& node_port, rte_mempool* mempool, std::uint64_t seed,
       Nanos now, std::uint8_t number);
  ~Impl();

  // One pass, in this order; see poll().
  std::uint32_t receive(NodePort& from, Nanos now);
  std::uint32_t poll_endpoints(Nanos now);
  std::uint32_t send(Nanos now);
  std::uint32_t service_ports(Nanos now);
  bool run_timers(Nanos now);
  std::uint32_t transmit(Nanos now);
  void publish();

  // Sender
  SendResult send(const OutboundMessage& message) override;
  std::uint32_t send_burst(std::span<const OutboundMessage> messages, SendResult& refusal) override;
  std::size_t deliver_local(std::uint16_t owner, const InboundBurst& messages) override {
    return router.deliver_local(owner, messages);
  }
  NodeId self() const override { return config.local_node.node_id; }
  std::span<const NodeId> peers() const override { return peer_ids; }
  bool is_connected(NodeId peer) const override;
  std::uint16_t receiver_of(MessageType type) const override { return delivery.receiver_of(type); }
  std::uint64_t queue_bytes(NodeId peer) override;
  Backpressure backpressure(NodeId peer, Priority priority) const override;

  SendResult fault_of(const OutboundMessage& message, std::uint32_t& length_max) const;

  // Router::Links
  std::uint32_t offer(std::span<const OutboundMessage> messages, SendResult& refusal) override;
  void note_credit(NodeId id, bool is_urgent) override;

  // LinkSink
  DeliverResult on_message(const InboundMessage& message) override {
    return delivery.on_message(message);
  }
  std::size_t on_messages(const InboundBurst& messages) override {
    return delivery.on_messages(messages);
  }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    router.on_outcomes({&message, 1}, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    router.on_outcomes(messages, outcome);
  }
  void on_offer(NodeId peer, bool has_credit) override { router.on_offer(peer, has_credit); }
  void on_note(const InboundMessage& message) override { router.on_note(message); }
  bool poll_credit(NodeId peer, CreditRecord& record) override {
    return router.poll_credit(peer, record);
  }
  void on_credit(NodeId peer, const CreditRecord& record, std::uint64_t packet_number) override {
    router.on_credit(peer, record, packet_number);
  }
  void on_credit_lost(NodeId peer) override { router.on_credit_lost(peer); }
  void on_cancelled(NodeId peer, Priority priority) override {
    router.on_cancelled(peer, priority);
  }
  void release_frame(std::uintptr_t handle) override;
  const std::byte* copy_frame(std::span<const std::byte> frame, std::uintptr_t& handle) override;
  bool can_spare_frames() const override {
    return (frame_pool == pool ? spare_buffers : SpareBuffers(frame_pool, config)).has_any();
  }
  void on_link_state(NodeId peer, LinkState state) override;
  void on_handshake(NodeId peer, std::span<const std::byte> bytes) override {
    if (Endpoint* system = delivery.system()) system->on_handshake(peer, bytes);
  }
  void on_echo(NodeId peer, Echo echo) override;
  void on_source_port(NodeId id) override {
    if (Peer* const peer = find_peer(id)) peer->destination = way_to(*peer);
  }
  void on_peer_outdated(NodeId peer) override {
    newly_outdated |= std::uint64_t{1} << (peer.value - 1);
  }
  AeadLibrary* aead() override { return library.get(); }
  RingShares* ring_shares() override { return &ring; }
  const Kernels& kernels() const override {
    return config.kernels == nullptr ? best_kernels() : *config.kernels;
  }

  // DatagramsSink
  bool on_datagrams(const Datagrams& datagrams) override;

  struct Peer {
    PeerConfig config;
    std::unique_ptr<Link> link;
    Stack::Destination destination;
    Nanos since;  // of the link's state
    PathChoice way;
    PathWatch watch;
  };

  template <typename Use>
  void for_each_port(Use&& use) {
    use(first_port);
    if (second_port != nullptr) [[unlikely]]
      use(*second_port);
  }
  void insert_peer(const PeerConfig& peer, std::unique_ptr<Link> link, Nanos now);
  void index_peers();
  void pace_keepalives();
  std::unique_ptr<Link> make_link(const PeerConfig& peer, Prng prng, Nanos now);
  void on_inbound(rte_mbuf* packet, const Inbound& inbound, Nanos now);
  void on_frame(rte_mbuf* packet, const Inbound& inbound, Nanos now);
  void pass_run(const FrameArrival& arrival, Nanos now);
  void on_too_long(const Inbound& inbound, Nanos now);
  [[gnu::cold]] void on_unknown_source(NodeId named, const Inbound& inbound, Nanos now);
  Peer* find_peer(NodeId id) {
    return id.value <= kNodesMax && peer_index[id.value] >= 0 ? &peers_[peer_index[id.value]]
                                                              : nullptr;
  }
  const Peer* find_peer(NodeId id) const { return const_cast<Impl*>(this)->find_peer(id); }

  // node_paths.cc
  bool is_from(const Peer& peer, const IpAddress& source) const {
    return peer.config.address == source || (has_ways && peer.config.second_address == source);
  }
  NodePort& port_of(std::uint8_t path) {
    return second_port != nullptr && path == 1 ? *second_port : first_port;
  }
  Wire& wire_of(const Peer& peer);
  Stack::Destination way_to(const Peer& peer) {
    return way_to(peer, peer.way.path(), peer.link->source_port());
  }
  Stack::Destination way_to(const Peer& peer, std::uint8_t path, std::uint8_t source_port);
  [[gnu::cold]] void send_trials(Peer& peer, Nanos now);
  [[gnu::cold]] void send_with_copies(Peer& peer, Nanos now);
  void choose_ways(Nanos now);
  Nanos ways_due() const;
  void note_way(Peer& peer, const IpAddress& source, Nanos now);
  [[gnu::cold]] void begin_echo_round(Nanos now);
  [[gnu::cold]] void send_echoes(Nanos now);

  const std::uint8_t lane;
  Nanos pass_time;                        // of the pass under way
  MessageTrace* trace = nullptr;          // of links
  MessageTrace* program_trace = nullptr;  // likewise, or null
  Nanos started;
  NodeConfig config;
  rte_mempool* pool;
  const rte_mempool* frame_pool =
      pool;  // of the latest frame, which another lane may have received
  const SpareBuffers spare_buffers;
  const std::unique_ptr<AeadLibrary> library;  // null: frames are plain
  NodePort first_port;
  MappedTables ledger_tables;
  RingShares ring{first_port.port.capabilities().card_ring_packets};
  Delivery delivery;
  Router router{delivery, *this, &ledger_tables};
  // Its endpoints in a row, which ends with null. Each pass visits them twice, and a search among
  // all places shows in the time of a round trip.
  std::array<Endpoint*, kEndpointsMax + 3> endpoints{};
  void list_endpoints() {
    Endpoint** next = endpoints.data();
    delivery.for_each_endpoint([&](Endpoint& endpoint) { *next++ = &endpoint; });
    *next = nullptr;
    resting_turn = 0;
  }
  // Each pass polls one endpoint even if it rests, which shows it the states of the links.
  std::size_t resting_turn = 0;
  DatagramSink* datagram_sink = nullptr;
  NodeStatistics statistics;
  LinkStatistics removed_links;  // sums of what they counted

  std::vector<Peer> peers_;
  std::vector<NodeId> peer_ids;
  std::array<std::int8_t, kNodesMax + 1> peer_index;
  std::size_t first_link = 0;  // round robin

  std::unique_ptr<NodePort> second_port;  // null: there is one port
  bool has_ways = false;                  // some peer may be reached on two
  bool has_echoes_due = false;
  Nanos echo_time = kNever;           // of the next round of PathWatch
  NodePort* receiving = &first_port;  // the packet that is looked at

  // Received frames of one peer, from one address, which go to its link together.
  struct {
    Peer* peer = nullptr;
    IpAddress source;
    std::size_t count = 0;
    std::size_t echoes = 0;  // among those that the link has accepted
    std::array<ReceivedFrame, kRunFramesMax> frames;
  } run;

  std::uint64_t messages_out = 0, delivered_before = 0;  // for take_traffic()
  Nanos sent_at;  // the latest pass in which a port took packets
  Nanos dead_after;
  bool is_leaving = false;
  std::uint64_t changes = 0;

  std::atomic<std::uint64_t> links_up{0};        // for other threads to read
  std::atomic<std::uint64_t> newly_outdated{0};  // for another thread to take

  UnknownSourceSink* unknown_source_sink = nullptr;
  SourceShares unknown_sources;  // that it was told of in this second
};

}  // namespace ringroad
