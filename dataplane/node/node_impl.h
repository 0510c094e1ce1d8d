// The inside of a node, for node.cc (endpoints and peers), node_lanes.cc (further lanes),
// node_turns.cc (those of this lcore in a pass), node_lcores.cc (further io lcores), node_paths.cc
// (a second port) and node_loop.cc (a pass of the loop). Included by nothing else. Owned by the io
// lcore that polls the node.
#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <memory>
#include <vector>

#include "dataplane/core/lane_choice.h"
#include "dataplane/core/lane_turns.h"
#include "dataplane/core/link.h"
#include "dataplane/core/path_choice.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/net/lane_port.h"
#include "dataplane/net/source_shares.h"
#include "dataplane/net/stack.h"
#include "dataplane/node/delivery.h"
#include "dataplane/node/lane_lcore.h"
#include "dataplane/node/node.h"
#include "dataplane/node/node_lane.h"
#include "dataplane/node/node_wire.h"
#include "dataplane/node/spare_buffers.h"

struct rte_mbuf;
struct rte_mempool;

namespace ringroad {

struct Node::Impl final : Sender, LinkSink {
  // A port with the queue that lcore 0 has there. The second one stands in the loop beside the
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
    bool has_signal() const override { return wait_descriptor() >= 0; }

    Port& port;
    Wire wire;
    Nanos since;                     // of `is_up`
    std::atomic<bool> is_up{false};  // for other threads to read, too
  };

  Impl(const NodeConfig& node_config, Port& node_port, rte_mempool* mempool, std::uint64_t seed,
       Nanos now);
  ~Impl();

  // One pass, in this order; see poll().
  std::uint32_t receive(NodePort& from, Nanos now);
  std::uint32_t poll_endpoints(Nanos now);
  std::uint32_t send(Nanos now);
  std::uint32_t service_ports(Nanos now);
  bool run_timers(Nanos now);
  static bool run_timers_of(Link& link, Nanos now);
  std::uint32_t transmit(Nanos now);
  void publish();
  void close_links(Nanos now);

  // Sender
  SendResult send(const OutboundMessage& message) override;
  std::uint32_t send_burst(std::span<const OutboundMessage> messages, SendResult& refusal) override;
  std::size_t deliver_local(const InboundBurst& messages) override {
    return delivery.send_burst(messages);
  }
  NodeId self() const override { return config.local_node.node_id; }
  std::span<const NodeId> peers() const override { return peer_ids; }
  bool is_connected(NodeId peer) const override;
  std::uint16_t receiver_of(MessageType type) const override { return delivery.receiver_of(type); }
  std::uint64_t queue_bytes(NodeId peer) override;
  Backpressure backpressure(NodeId peer, Priority priority) const override;

  // LinkSink, of lane 0 of each link
  DeliverResult on_message(const InboundMessage& message) override {
    const bool waits = exchange != nullptr && waits_for_lanes(message.from, message.priority);
    const DeliverResult result = waits ? DeliverResult::kBusy : delivery.on_message(message);
    if (result == DeliverResult::kBusy && !peer_lanes.empty()) [[unlikely]]
      peer_lanes[message.from.value].stalled |= 1;
    return result;
  }
  std::size_t on_messages(const InboundBurst& messages) override {
    if (exchange != nullptr && waits_for_lanes(messages.from, messages.priority)) [[unlikely]]
      return 0;
    return delivery.on_messages(messages);
  }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    on_outcomes({&message, 1}, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    if (!peer_lanes.empty()) [[unlikely]]
      note_ended(messages, outcome);
    delivery.on_outcomes(messages, outcome);
  }
  void release_frame(std::uintptr_t handle) override;
  bool can_spare_frames() const override { return spare_buffers.has_any(); }
  void on_link_state(NodeId peer, LinkState state) override;
  void on_handshake(NodeId peer, std::span<const std::byte> bytes) override {
    if (Endpoint* system = delivery.system()) system->on_handshake(peer, bytes);
  }
  AeadLibrary* aead() override { return library.get(); }
  const Kernels& kernels() const override {
    return config.kernels == nullptr ? best_kernels() : *config.kernels;
  }

  class OwnLane;
  // The further lanes of a link. Those of a peer that is not there are all kNone.
  struct PeerLanes {
    enum class State : std::uint8_t {
      kNone,
      kAsked,    // another thread makes it
      kOpening,  // saying hello
      kUp,
      kClosing,  // saying goodbye
    };
    struct Lane {
      State state = State::kNone;
      Nanos since;                     // of `state`
      std::unique_ptr<NodeLane> link;  // from kOpening on
      bool is_peers = false;           // a hello asked for it, which may be forged
      std::uint32_t last_session = 0;
      std::uint64_t moved = 0;       // messages, at the last look
      Stack::Destination way, told;  // of a lane on another lcore, and as that one knows it
    };
    explicit PeerLanes(std::uint32_t lanes_max);
    // Something has happened to that lane.
    void wake(std::uint8_t number) {
      awake |= 1u << number;
      sending |= 1u << number;
      may_be_urgent = may_be_urgent || number == 0;
    }

    // Lanes that this lcore runs, a bit each: all; those whose deadline may have changed; those
    // that may have frames to send; those whose receiver was busy. Others cost a pass nothing.
    std::uint32_t own = 1, awake = 1, sending = 1, stalled = 1;
    bool may_be_urgent = true;  // lane 0 may have messages of the most urgent priority
    std::array<OwnLane*, kLanesMax> own_lanes{};  // of `own`, without lane 0
    LaneTurns turns;
    Nanos due = kNever;  // not after any of:
    std::array<Nanos, kLanesMax> deadlines{};
    Nanos deadlines_look;  // of lanes that wait for their turn

    LaneChoice choice;
    std::array<Lane, kLanesMax> lanes;  // without lane 0
    LinkStatistics ended;               // sums of lanes that are gone
    bool is_over = false;               // lane 0's session has ended, and these have to
    bool is_ending = false;             // since then, until all have
  };
  struct Peer {
    // Lane 0. The caller may change the link, and so its deadline and its need to send.
    Link& woken_link() const {
      if (lanes != nullptr) lanes->wake(0);
      return *link;
    }

    PeerConfig config;
    std::unique_ptr<Link> link;  // lane 0, for those who change nothing, or note what they change
    Stack::Destination destination;
    Nanos since;                 // of the link's state
    PeerLanes* lanes = nullptr;  // null: this node has lane 0 alone
    PathChoice way;
  };

  template <typename Use>
  void for_each_port(Use&& use) {
    use(first_port);
    if (second_port != nullptr) [[unlikely]]
      use(*second_port);
  }
  void insert_peer(const PeerConfig& peer, std::unique_ptr<Link> link, Nanos now);
  void index_peers();
  // `header_bytes`: what header_bytes_to() says.
  LinkConfig link_config(NodeId peer, std::uint32_t header_bytes) const;
  static std::uint32_t header_bytes_to(const PeerConfig& peer);  // of IP and UDP
  void on_inbound(rte_mbuf* packet, const Inbound& inbound, std::optional<std::uint32_t> checksum,
                  const std::byte* rest, Nanos now);
  void on_frame(rte_mbuf* packet, const Inbound& inbound, std::optional<std::uint32_t> checksum,
                const std::byte* rest, Nanos now);
  void on_too_long(const Inbound& inbound, Nanos now);
  [[gnu::cold]] void on_unknown_source(NodeId named, const Inbound& inbound, Nanos now);
  // How long there was nothing where the packet came from that is looked at.
  Nanos silence_before() const {
    if (is_handed) [[unlikely]]
      return handed_silence;
    return is_on_second_port ? second_port->wire.silence() : first_port.wire.silence();
  }
  // How long it may have waited in its port; kNever: that is not known.
  Nanos waited_max() const {
    if (is_handed) [[unlikely]]
      return kNever;
    return is_on_second_port ? second_port->wire.waited_max() : first_port.wire.waited_max();
  }
  Peer* find_peer(NodeId id) {
    return id.value <= kNodesMax && peer_index[id.value] >= 0 ? &peers_[peer_index[id.value]]
                                                              : nullptr;
  }
  const Peer* find_peer(NodeId id) const { return const_cast<Impl*>(this)->find_peer(id); }

  // node_lanes.cc
  std::uint32_t offer_by_lane(Peer& peer, std::span<const OutboundMessage> messages,
                              SendResult& refusal);
  void note_ended(std::span<const OutboundMessage> flow, Outcome outcome);
  NodeLane* find_lane(const Peer& peer, std::uint8_t number) const;
  // Whether another lcore may still deliver older messages, of a session that has ended.
  bool waits_for_lanes(NodeId from, Priority priority) const {
    if (priority.value == 0 || peer_lanes.empty()) return false;
    const PeerLanes& all = peer_lanes[from.value];
    return all.is_over || all.is_ending;
  }
  void forget_in_lanes(std::uint16_t owner);
  std::uint64_t queue_bytes_of_lanes(const Peer& peer);
  void report_lanes(const PeerLanes& all, NodeReport::LinkRow& row) const;
  void make_room_for_lanes();
  Link* link_for_frame(const Peer& peer, const std::byte* header);
  [[gnu::cold]] void update_lanes(Nanos now);
  bool update_lane(PeerLanes& all, std::uint8_t number, bool is_over, Nanos now);
  bool end_session(PeerLanes& all);
  void look_at_lanes(Nanos now);
  bool look_at_peer(Peer& peer, Nanos now);
  [[gnu::cold]] void ask_for_lane(const Peer& peer, std::uint8_t number, bool is_peers);
  void close_lane(PeerLanes& all, std::uint8_t number, Nanos now);
  void end_lane(PeerLanes& all, std::uint8_t number);
  void remove_lanes(PeerLanes& all);
  void index_lanes();
  bool tell_way(const Peer& peer, PeerLanes::Lane& lane, Nanos now);

  // node_turns.cc
  static OwnLane& own_lane(const PeerLanes& all, std::uint8_t number);
  static Link& quiet_link(const Peer& peer, std::uint8_t number);
  std::uint32_t redeliver_by_lanes(Nanos now);
  bool run_timers_of_lanes(Nanos now);
  void send_by_lanes(Peer& peer, Wire& out, Nanos now);

  // node_paths.cc
  bool is_from(const Peer& peer, const Inbound& inbound) const {
    return peer.config.address == inbound.source ||
           (has_ways && peer.config.second_address == inbound.source);
  }
  Wire& wire_of(const Peer& peer);
  Stack::Destination way_to(const Peer& peer, std::uint8_t lane);
  void choose_ways(Nanos now);
  void change_ways(const Peer& peer);
  static Nanos owed_since(const Peer& peer);
  Nanos ways_due() const;
  void note_way(Peer& peer, const Inbound& inbound, Nanos now);
  std::uint32_t drop_for_lcores();

  // node_lcores.cc
  [[gnu::cold]] void announce_change();
  std::uint32_t take_from_lcores(Nanos now);
  std::uint32_t take_ended(LaneLcore& lcore);
  [[gnu::cold]] void show_tapped(LaneLcore& lcore);
  bool hand_on(rte_mbuf* packet, const Peer& peer, const std::byte* header);
  void tell_lcores();
  void send_for_lcores(Nanos now);
  bool has_news_of_lcores() const;
  void report_lcores(NodeReport& out) const;

  Nanos pass_time;                        // of the pass under way
  MessageTrace* trace = nullptr;          // of links
  MessageTrace* program_trace = nullptr;  // likewise, or null
  Nanos started;
  NodeConfig config;
  rte_mempool* pool;
  const SpareBuffers spare_buffers;
  const std::unique_ptr<AeadLibrary> library;  // null: frames are plain
  NodePort first_port;
  Delivery delivery;
  // Its endpoints in a row, which ends with null. Each pass visits them twice, and a search among
  // all places shows in the time of a round trip.
  std::array<Endpoint*, kEndpointsMax + 3> endpoints{};
  void list_endpoints() {
    Endpoint** next = endpoints.data();
    delivery.for_each_endpoint([&](Endpoint& endpoint) { *next++ = &endpoint; });
    *next = nullptr;
  }
  DatagramSink* datagram_sink = nullptr;
  NodeStatistics statistics;
  LinkStatistics removed_links;  // sums of what they counted

  std::vector<Peer> peers_;
  std::vector<NodeId> peer_ids;
  std::array<std::int8_t, kNodesMax + 1> peer_index;
  std::size_t first_link = 0;  // round robin

  // Where links may have further lanes: those by node id, each one that has a link, and what
  // another thread has to do for them.
  std::deque<PeerLanes> peer_lanes;
  std::vector<OwnLane*> lanes;
  std::vector<LaneWish> lane_wishes;
  std::vector<std::unique_ptr<NodeLane>> leaving_lanes;  // of peers that were removed
  std::vector<std::unique_ptr<NodeLane>> ended_lanes;
  Nanos lanes_due = kNever;  // for update_lanes()
  Nanos lanes_look{};        // for look_at_lanes()

  std::unique_ptr<NodePort> second_port;  // null: there is one port
  bool has_ways = false;                  // some peer may be reached on two
  bool is_on_second_port = false;         // the packet that is looked at

  // The other io lcores; none: null.
  LcoreExchange* exchange = nullptr;
  std::vector<LaneLcore*> lcores;
  std::uint32_t state_changes = 0;    // of their lanes, seen
  std::uint32_t handed_to = 0;        // a bit an lcore that is to be woken
  bool is_handed = false;             // the packet that is looked at came from another lcore
  Nanos handed_quiet_since = kNever;  // the first of the latest passes without such packets
  Nanos handed_silence;               // before this pass

  Nanos dead_after;
  bool is_leaving = false;

  std::atomic<std::uint64_t> links_up{0};  // for other threads to read

  UnknownSourceSink* unknown_source_sink = nullptr;
  SourceShares strangers;  // that it was told of in this second
};

// A further lane of a link that this lcore runs.
class Node::Impl::OwnLane final : public LinkSink, public NodeLane {
 public:
  OwnLane(Impl& node, const LinkConfig& config, Prng prng, Nanos now)
      : node_(node),
        all_(node.peer_lanes[config.peer.value]),
        number_(config.lane),
        link_(config, *this, prng, now) {}

  // LinkSink. Messages of priority 0 come by lane 0 alone.
  DeliverResult on_message(const InboundMessage& message) override {
    if (message.priority.value == 0) return DeliverResult::kNoReceiver;
    const DeliverResult result = node_.delivery.on_message(message, number_);
    if (result == DeliverResult::kBusy) all_.stalled |= 1u << number_;
    return result;
  }
  std::size_t on_messages(const InboundBurst& messages) override {
    return node_.delivery.on_messages(messages, number_);
  }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    node_.on_outcome(message, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    node_.on_outcomes(messages, outcome);
  }
  void release_frame(std::uintptr_t handle) override { node_.release_frame(handle); }
  bool can_spare_frames() const override { return node_.can_spare_frames(); }
  void on_link_state(NodeId peer, LinkState) override {
    node_.delivery.forget_peer(peer, number_);
    node_.lanes_due = {};
  }
  AeadLibrary* aead() override { return node_.aead(); }
  const Kernels& kernels() const override { return node_.kernels(); }

  // NodeLane
  void open(const Stack::Destination& to) override { destination = to; }
  void close(Nanos now) override {
    closed_ = now;
    link().close(now);
  }
  bool has_left(Nanos now) override {
    return !link_.has_work() || now - closed_ >= milliseconds(5);  // it may not get its goodbye out
  }
  LinkState state() const override { return link_.state(); }
  std::uint32_t offer_burst(std::span<const OutboundMessage> messages,
                            SendResult& refusal) override {
    return link().offer_burst(messages, refusal);
  }
  std::uint64_t queue_bytes(Nanos now) override { return link_.queue_bytes(now); }
  Nanos owed_since() const override { return link_.owed_since(); }
  void install_secret(const LinkSecret& secret, bool sends, Nanos now) override {
    link().install_secret(secret, sends, now);
  }
  void end_secrets(Nanos now) override { link().end_secrets(now); }
  void set_dead_after(Nanos time) override { link().set_dead_after(time); }
  void on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now) override {
    link().on_path_limit(session, frame_bytes, now);
  }
  Load load() const override { return load_of(link_); }
  void add_to(NodeReport::LinkRow& row) const override;
  // The caller may change the link, and so its deadline and its need to send.
  Link& link() override {
    all_.wake(number_);
    return link_;
  }
  Link* own_link() override { return &link(); }
  // For those who change nothing, or note what they change.
  Link& quiet_link() { return link_; }

  Stack::Destination destination;

 private:
  Impl& node_;
  PeerLanes& all_;
  const std::uint8_t number_;
  Link link_;
  Nanos closed_;
};

inline Node::Impl::PeerLanes::PeerLanes(std::uint32_t lanes_max) : choice(lanes_max) {}
inline Node::Impl::OwnLane& Node::Impl::own_lane(const PeerLanes& all, std::uint8_t number) {
  return *all.own_lanes[number];
}
// For a lane that this lcore runs.
inline Link& Node::Impl::quiet_link(const Peer& peer, std::uint8_t number) {
  return number == 0 ? *peer.link : own_lane(*peer.lanes, number).quiet_link();
}

// Where frames of a lane go, with its UDP source port.
inline Stack::Destination destination_of(const Stack& stack, const IpAddress& address,
                                         std::uint16_t udp_port, std::uint8_t lane) {
  const StackConfig& own = stack.config();
  const IpAddress from = address.is_ipv4() ? IpAddress{own.address} : own.ipv6.address;
  return stack.destination(address, udp_port, lane_port(lane, from, address, udp_port));
}

}  // namespace ringroad
