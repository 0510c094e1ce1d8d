// Finds the other nodes of the cluster. It sends beacons to the multicast groups, to listed
// addresses and to those from DNS. It answers the beacons of others, and keeps the peers that it
// heard of.
//
// A beacon may ask for answers. A node then sends its own beacon and the latest ones of the others.
// So one living address leads to all. In an encrypted cluster a beacon counts when it is signed by
// the node that it names; a link still needs a handshake. A plain cluster believes everybody, but
// for beacons that would move a node whose link is up (core/peer_book.h).
//
// Nor does a signed beacon move a node whose link is up, since a clone of its machine has its key.
// The beacon is set aside, and counts once the link is down: then the node has really moved.
//
// Without discovery it finds nobody. But it still greets machines that may run as this same node,
// and answers such greetings, so that both know of each other. These beacons travel in frames
// (dataplane/core/frame.h), since nobody listens at kDiscoveryPort then.
//
// The event loop's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "asio/io_context.hpp"
#include "control/base/log.h"
#include "control/core/discovery_counts.h"
#include "control/core/peer_book.h"
#include "control/discovery/desired_peers.h"
#include "control/discovery/dns_peers.h"
#include "control/tls/credentials.h"
#include "dataplane/base/limits.h"
#include "dataplane/config/config.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {

class Discovery {
 public:
  // The parts of the node that it uses.
  struct Surroundings {
    // Sends a datagram to kDiscoveryPort or another; false: it can't now.
    std::function<bool(const IpAddress& to, std::uint16_t port, std::span<const std::byte>)> send;
    std::function<void(bool)> receive;  // whether datagrams are wanted
    // The node's certificate and key in force; null: there are none.
    std::function<std::shared_ptr<const Credentials>()> credentials;
    std::function<void()> on_change;  // with_peers() gives others
    std::vector<std::string> files;   // where peers are kept: the first that can be written
    std::function<Nanos()> wall_clock = wall_clock_now;
  };
  // `loop` and `log` outlive it.
  Discovery(asio::io_context& loop, Log& log, Surroundings node);

  // The configuration as people wrote it. Does not call on_change.
  void set_config(const NodeConfig& config);
  // A dataplane is attached anew.
  void on_attached(Nanos now);
  // Once a second while a dataplane runs, with all links that are up. Nodes in the mask `kept` are
  // not forgotten.
  void tick(Nanos now, std::span<const PeerLink> links, std::uint64_t kept = 0);
  void on_datagram(const IpAddress& from, std::span<const std::byte> datagram, Nanos now);
  // Asks whether a machine there runs as this same node. If so, duplicates() has it after two
  // answers.
  void greet(const IpAddress& address, bool wants_answer = true);

  bool is_on() const { return config_.discovery.is_on(); }
  // Whether others can believe its beacons: it has a certificate, or needs none.
  bool has_identity() const {
    return !config_.security.tls_enabled || node_.credentials() != nullptr;
  }
  // Asks that address who is there. False: it can't be sent now.
  bool ask(const IpAddress& address, std::uint16_t port);
  // The node at that address, if it was heard since; else null.
  const DiscoveredPeer* find_at(const IpAddress& address, Nanos since) const;

  // `config` with the discovered peers beside its own.
  NodeConfig with_peers(const NodeConfig& config) const;
  // Null: it was not heard.
  const DiscoveredPeer* find(NodeId node) const;
  std::vector<DuplicateId> duplicates(Nanos now) const { return book_.duplicates(now); }
  // Problems that people have to fix, a sentence each.
  std::vector<std::string> problems(Nanos now) const;
  DiscoveryCounts counts() const;

 private:
  void begin();
  void remember_peers();
  void keep_peers();
  std::uint64_t wall_clock_ms() const;
  std::uint64_t next_time_ms();
  std::vector<std::byte> make_beacon(const IpAddress& own_address, std::uint16_t flags);
  bool send_to(std::span<const IpAddress> targets, std::uint16_t flags,
               std::uint16_t port = kDiscoveryPort);
  // The addresses of the configuration and of DNS.
  std::set<IpAddress> listed_addresses() const;
  void tell(Nanos now);
  void search(Nanos now, std::span<const PeerLink> links, std::uint64_t links_up);
  std::string silence_of_addresses(Nanos now) const;
  bool is_signed_right(const ReceivedBeacon& received, const IpAddress& from, Nanos now);
  bool is_second_address(const Beacon& beacon, Nanos now) const;
  bool is_held(const Beacon& beacon, Nanos now) const;
  bool is_duplicate(NodeId node, Nanos now) const;
  bool take(const Beacon& beacon, std::span<const std::byte> datagram, std::uint8_t means,
            Nanos now);
  bool take_deferred(Nanos now);
  std::uint8_t means_of(const Beacon& beacon, const IpAddress& from) const;
  void answer(const Beacon& beacon, const IpAddress& from, bool is_news, Nanos now);
  void pass_on(NodeId asker, const IpAddress& to, Nanos now);
  void on_news();

  Log& log_;
  Surroundings node_;
  NodeConfig config_;
  DnsPeers dns_;
  PeerBook book_{kNoNode};
  struct Deferred {
    Beacon beacon;
    std::vector<std::byte> datagram;
    std::uint8_t means = 0;
  };
  std::map<NodeId, Deferred> deferred_;  // the latest signed beacon that would move a held node
  Nanos attached_;                       // when the dataplane was
  BeaconTimes times_;
  Nanos search_at_;  // 0: not set yet
  std::uint32_t searches_ = 0;
  DiscoveryCounts counts_;
  std::uint64_t instance_ = 0;
  std::uint64_t last_ms_ = 0;  // of the latest beacon
  std::size_t passed_on_ = 0;  // where the next one that asks for others begins
  int found_ = 0;              // nodes, since the last tick
  std::string signing_fault_;
  std::optional<Nanos> asked_;  // when a listed address was asked first
  bool is_content_ = false;     // it has links, or is the only member
  bool is_file_old_ = false;
  Nanos next_file_;
};

}  // namespace ringroad::control
