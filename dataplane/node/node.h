// A node: its links, a queue of its port, the bindings of message types to endpoints, and the loop
// that moves messages between them. An object, not a set of globals: one process may hold several.
//
// Each io lcore has one. It runs that lcore's lane of each link, and knows of no other lane
// (lanes/lanes.h).
//
// Owned by one io lcore, which calls poll(); attach, bind and detach are called by that lcore too
// (the slow thread calls into its loop). Nothing is allocated after construction.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/config/config.h"
#include "dataplane/core/endpoint.h"
#include "dataplane/core/link.h"
#include "dataplane/core/local_service.h"
#include "dataplane/loop/pollable.h"
#include "dataplane/node/delivery.h"
#include "dataplane/node/node_report.h"
#include "drivers/port.h"

struct rte_mempool;

namespace ringroad {

class MessageTrace;

// Sees every packet of a node's port, both ways, while it is set.
class PacketTap {
 public:
  virtual void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) = 0;
  // So many could not be shown.
  virtual void on_missed(std::uint64_t /*packets*/) {}

 protected:
  ~PacketTap() = default;
};

// Gets the datagrams that anybody sends to kDiscoveryPort.
class DatagramSink {
 public:
  virtual void on_datagram(const IpAddress& from, std::uint16_t port,
                           std::span<const std::byte> bytes) = 0;

 protected:
  ~DatagramSink() = default;
};

// Told of frames that name this node or a peer as their source, and do not come from there. Nobody
// has checked them. SourceShares limits how many a second.
class UnknownSourceSink {
 public:
  // `frame` has a whole header. The rest may be missing if that names a secret.
  virtual void on_unknown_source(NodeId named, const IpAddress& from, std::uint16_t port,
                                 std::span<const std::byte> frame) = 0;

 protected:
  ~UnknownSourceSink() = default;
};

class Node final : public Pollable {
 public:
  // A peer to be added while the node runs, with all it needs allocated.
  struct PeerDraft {
    PeerConfig config;
    std::unique_ptr<Link> link;
  };

  // `port` and `pool` outlive the node. The pool's buffers hold the port's longest packets.
  // The links of a `lane` above 0 are closed until they follow().
  Node(const NodeConfig& config, Port& port, rte_mempool* pool, std::uint64_t seed, Nanos now,
       std::uint8_t lane = 0);
  ~Node() override;

  // One pass: receive, endpoints, timers, transmit.
  std::uint32_t poll(Nanos now) override;
  bool arm() override;
  void disarm() override;
  Nanos next_deadline() const override;
  int wait_descriptor() const override;  // its queue's
  bool has_signal() const override;
  Traffic take_traffic() override;

  // Endpoints live until detach() returned, and `index` (below kEndpointsMax) names them.
  void attach(std::uint16_t index, Endpoint& endpoint);
  // Ends its messages, removes its bindings; its memory may go afterwards.
  void detach(std::uint16_t index);
  BindResult bind(std::uint16_t index, MessageType type, BindMode mode);
  bool unbind(std::uint16_t index, MessageType type, BindMode mode);

  // The system's own endpoint, with the owner index kSystemIndex. It gets every message of priority
  // 0, of any type, and lives as long as the node.
  static constexpr std::uint16_t kSystemIndex = Delivery::kSystemIndex;
  void attach_system(Endpoint& endpoint);
  // Consensus, likewise, and alone with its own type of message at priority 0: kConsensusMessage.
  // Programs of this node send their requests to `service` (local_service.h).
  static constexpr std::uint16_t kConsensusIndex = Delivery::kConsensusIndex;
  static constexpr MessageType kConsensusMessage = Delivery::kConsensusMessage;
  void attach_consensus(Endpoint& endpoint, LocalService& service);
  // The service's reply to a program. kNoReceiver: it is gone.
  DeliverResult answer(std::uint16_t owner, const InboundMessage& message);

  // Null: no tap.
  void set_tap(PacketTap* tap);
  PacketTap* tap() const;
  // Follows the messages of its links; null: none. `of_programs`: also from
  // the programs of this node on, whenever they come. Links that come later are left out until
  // the next call.
  void set_trace(MessageTrace* trace, bool of_programs);
  MessageTrace* program_trace() const;
  // While there is one, the first port is in the discovery groups. Null: none.
  void set_datagram_sink(DatagramSink* sink);
  // Null: none.
  void set_unknown_source_sink(UnknownSourceSink* sink);
  // By the first port, as Stack::send_datagram().
  [[nodiscard]] bool send_datagram(const IpAddress& to, std::uint16_t port,
                                   std::span<const std::byte> bytes);
  // For all links, and for those that are added later.
  void set_dead_after(Nanos dead_after);
  Nanos dead_after() const;

  // From any one thread: allocates what add_peer() needs.
  PeerDraft draft_peer(const PeerConfig& peer, std::uint64_t seed, Nanos now) const;
  // False when there is such a peer. Endpoints are told.
  [[nodiscard]] bool add_peer(PeerDraft draft);
  // Removes a peer. Returns its link, or null without such a peer. The caller destroys it on
  // another thread. Call close() first, and let a pass go by, so that the peer learns of it.
  std::unique_ptr<Link> remove_peer(NodeId peer);

  // As of Link. False when there is no such peer.
  [[nodiscard]] bool install_secret(NodeId peer, const LinkSecret& secret, bool sends, Nanos now);
  [[nodiscard]] bool end_secrets(NodeId peer, Nanos now);
  void follow(NodeId peer, const LinkLead& first);
  // Counts changes of its links' leads, of its tap, and of program_trace().
  std::uint64_t changes() const;

  // A second port, of /ports/1; before the loop runs. It outlives the node. Its queue's signals
  // come by second_port(), which the loop has to poll, too; null: there is none.
  absl::Status add_port(Port& port);
  Pollable* second_port();

  // Before close(), so that it leaves no outcome unknown. From now on messages of programs to peers
  // are refused (kNotConnected), and those of peers wait undelivered. Consensus and control go on.
  void leave();
  // Whether all that was under way has ended.
  bool has_left() const;

  // Before the node is destroyed: says goodbye to its peers, and reports the outcomes of all
  // messages to the endpoints.
  void close(Nanos now);

  Sender& sender();
  const NodeConfig& config() const;
  const Link* link(NodeId peer) const;  // null: there is no such peer
  Link* link(NodeId peer);
  NodeStatistics statistics() const;
  void report(NodeReport& out) const;
  // From any thread: whether the port has a link, and which links are up (bit n: node n + 1).
  bool is_port_up() const;  // the first
  bool is_second_port_up() const;
  std::uint64_t links_up() const;
  // Likewise: the peers that were refused for their release since the last call.
  std::uint64_t take_outdated_peers();
  Port& port();
  rte_mempool* pool() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace ringroad
