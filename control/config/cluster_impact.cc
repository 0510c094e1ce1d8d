#include "control/config/cluster_impact.h"

#include <algorithm>
#include <bit>
#include <set>

#include "absl/strings/str_cat.h"
#include "control/core/partition.h"
#include "control/core/summary.h"

namespace ringroad::control {
namespace {

constexpr const char* kChangeAllAtOnce = "stop all nodes, edit their files, and start them again";

const PeerConfig* peer_in(const std::vector<PeerConfig>& peers, NodeId id) {
  const auto found = std::ranges::find(peers, id, &PeerConfig::node_id);
  return found == peers.end() ? nullptr : &*found;
}

class ImpactCheck {
 public:
  ImpactCheck(const ConfigWithPeers& running, const ConfigWithPeers& wanted,
              const ClusterFacts& facts)
      : running_(running.config),
        wanted_(wanted.config),
        running_peers_(running.peers),
        wanted_peers_(wanted.peers),
        facts_(facts) {}

  std::vector<std::string> run() && {
    check_log();
    check_name();
    check_encryption();
    check_own_endpoint();
    check_peers();
    check_timers();
    check_zones();
    return std::move(faults_);
  }

 private:
  using Link = ClusterFacts::Link;

  void refuse(const char* pointer, const std::string& cause, const std::string& fix) {
    faults_.push_back(absl::StrCat(pointer, ": ", cause, "; fix: ", fix));
  }
  // Does nothing without such peers.
  void refuse_for_links(std::uint64_t peers, const char* pointer, const char* why,
                        const std::string& fix) {
    if (peers == 0) return;
    refuse(
        pointer,
        absl::StrCat("this node would lose its link to ", describe_nodes(peers), ", since ", why),
        fix);
  }
  std::uint64_t peers_where(auto&& holds) const {
    std::uint64_t peers = 0;
    for (const Link& link : facts_.links) {
      if (holds(link)) peers |= node_bit(link.peer);
    }
    return peers;
  }
  std::uint64_t self() const { return node_bit(running_.local_node.node_id); }
  std::uint64_t linked() const {
    return peers_where([](const Link&) { return true; });
  }
  bool is_quorum(std::uint64_t nodes) const {
    return static_cast<std::uint64_t>(std::popcount(nodes & facts_.voters)) >= facts_.quorum;
  }
  bool keeps_log() const {
    const std::string& log = running_.consensus.directory;
    return !log.empty() && wanted_.consensus.directory == log;
  }

  void check_log() {
    const std::string& log = running_.consensus.directory;
    if (keeps_log() && wanted_.consensus.mode != running_.consensus.mode) {
      refuse("/consensus/mode",
             absl::StrCat("a cluster keeps its mode, and the dataplane would refuse its log in ",
                          log, " at the next start"),
             "keep the mode, or create a new cluster and restore a backup there");
    }
    if (facts_.is_voter && !log.empty() && !keeps_log()) {
      refuse("/consensus/directory", absl::StrCat("this node is a voter, and its log is in ", log),
             absl::StrCat("stop the node, move the log, edit the file, and start the node; or "
                          "first run ringroad cluster remove ",
                          running_.local_node.node_id.value, " --keep-access"));
    }
  }

  void check_name() {
    if (wanted_.cluster_name == running_.cluster_name) return;
    if (keeps_log()) {
      return refuse("/cluster/name",
                    absl::StrCat("\"", wanted_.cluster_name, "\" is not \"", running_.cluster_name,
                                 "\", and the dataplane would refuse its log in ",
                                 running_.consensus.directory, " at the next start"),
                    "keep the name, or give the node a new log in another /consensus/directory");
    }
    const auto needs_name = [this](const Link& link) {
      return link.is_encrypted || peer_in(wanted_.cluster_nodes, link.peer) == nullptr;
    };
    refuse_for_links(peers_where(needs_name), "/cluster/name",
                     "handshakes and discovery need the same name at both ends", kChangeAllAtOnce);
  }

  // The peers' accept_plain is not known here. This node's own stands in for it.
  void check_encryption() {
    const SecurityConfig &now = running_.security, &next = wanted_.security;
    const std::uint64_t encrypted = peers_where([](const Link& link) { return link.is_encrypted; });
    const std::uint64_t plain = linked() & ~encrypted;
    if (next.tls_enabled && !next.accept_plain && (!now.tls_enabled || now.accept_plain)) {
      refuse_for_links(plain,
                       now.tls_enabled ? "/security/tls/accept_plain" : "/security/tls/enabled",
                       "the other end does not encrypt",
                       "set /security/tls/accept_plain to true until all nodes encrypt");
    }
    if (!next.tls_enabled && now.tls_enabled && !now.accept_plain) {
      refuse_for_links(
          encrypted, "/security/tls/enabled", "the other end requires encryption",
          "first set /security/tls/accept_plain to true on all nodes, and restart them");
    }
    if (next.tls_enabled && next.post_quantum == PostQuantum::kRequired &&
        now.post_quantum != PostQuantum::kRequired) {
      refuse_for_links(peers_where([](const Link& link) { return link.lacks_post_quantum; }),
                       "/security/tls/post_quantum", "the other end has no such key exchange",
                       "first install OpenSSL 3.5 there, and restart it");
    }
    if (next.tls_enabled && next.suite != now.suite) {
      refuse_for_links(encrypted, "/security/tls/suite", "both ends need the same suite",
                       kChangeAllAtOnce);
    }
  }

  // A peer that this node lists is taken to list this node too. Other peers discover where it is.
  void check_own_endpoint() {
    const auto check = [this](const char* pointer, auto&& has_moved_for) {
      const auto loses = [&](const Link& link) {
        const PeerConfig* const peer = peer_in(running_.cluster_nodes, link.peer);
        return peer != nullptr && has_moved_for(*peer);
      };
      refuse_for_links(peers_where(loses), pointer, "/cluster_nodes there has the old endpoint",
                       "stop this node, change /cluster_nodes on the others, edit this node's "
                       "file, and start it");
    };
    const LocalNodeConfig &now = running_.local_node, &next = wanted_.local_node;
    const auto has_moved = [&](const IpAddress& old, const PeerConfig& peer) {
      return old.is_ipv4() == peer.address.is_ipv4() && old != next.bind_address &&
             old != next.bind_address6;
    };
    check("/local_node/bind_address",
          [&](const PeerConfig& peer) { return has_moved(now.bind_address, peer); });
    check("/local_node/bind_address6", [&](const PeerConfig& peer) {
      return now.bind_address6 && has_moved(*now.bind_address6, peer);
    });
    check("/local_node/bind_port",
          [&](const PeerConfig&) { return now.bind_port != next.bind_port; });
  }

  // A peer may be taken out, as long as this node still reaches a quorum.
  void check_peers() {
    const std::uint64_t lost = peers_where([this](const Link& link) {
      const PeerConfig* const now = peer_in(running_peers_, link.peer);
      const PeerConfig* const next = peer_in(wanted_peers_, link.peer);
      return now != nullptr &&
             (next == nullptr || next->address != now->address || next->port != now->port);
    });
    const std::uint64_t reached = self() | linked();
    if (is_quorum(reached) && !is_quorum(reached & ~lost)) {
      const bool ends_discovery = running_.discovery.is_on() && !wanted_.discovery.is_on();
      refuse(ends_discovery ? "/discovery" : "/cluster_nodes",
             absl::StrCat("without its link to ", describe_nodes(lost & facts_.voters),
                          ", this node would reach no quorum"),
             "list each voter in /cluster_nodes with the endpoint where it runs, or first remove "
             "it with ringroad cluster remove");
    }
    const auto kept = static_cast<std::size_t>(std::popcount(linked() & ~lost));
    if (wanted_.peers_planned() < std::min(kept, running_.peers_planned())) {
      refuse("/limits/nodes_max",
             absl::StrCat("this node would reserve memory for ", wanted_.peers_planned(),
                          " peers, and has links to ", kept),
             absl::StrCat("set it to at least ", kept + 1));
    }
  }

  // An election takes two round trips.
  void check_timers() {
    const auto beyond = [this](Nanos timeout) {
      return peers_where([timeout](const Link& link) { return link.round_trip * 2 > timeout; });
    };
    const Nanos election = wanted_.consensus.election_timeout();
    const std::uint64_t distant = beyond(election) & facts_.voters;
    const bool may_shrink = running_.consensus.follows_round_trips() ||
                            election < running_.consensus.election_timeout();
    if (may_shrink && !wanted_.consensus.follows_round_trips() && distant != 0) {
      const bool is_speed = wanted_.consensus.failover != running_.consensus.failover;
      refuse(is_speed ? "/consensus/failover" : "/consensus/election_timeout_ms",
             absl::StrCat("an election timeout of ", election.count / milliseconds(1).count,
                          " ms is less than two round trips to ", describe_nodes(distant)),
             "use a longer timeout, or the default, which follows the path; ringroad link show has "
             "the round trips");
    }
    if (wanted_.limits.dead_after_ms < running_.limits.dead_after_ms) {
      refuse_for_links(beyond(milliseconds(wanted_.limits.dead_after_ms)), "/limits/dead_after_ms",
                       "that is less than two round trips",
                       "use a longer time; ringroad link show has the round trips");
    }
  }

  // A leader needs so many zones, or all that have a voter if those are fewer.
  void check_zones() {
    if (wanted_.consensus.quorum_zones <= running_.consensus.quorum_zones) return;
    const auto zones_with = [this](std::uint64_t nodes) {
      std::set<std::string> zones;
      if ((nodes & self()) != 0) zones.insert(wanted_.local_node.zone);
      for (const PeerConfig& peer : wanted_peers_) {
        if (has_node(nodes, peer.node_id)) zones.insert(peer.zone);
      }
      zones.erase("");
      return zones.size();
    };
    const std::uint64_t reached = facts_.voters & (self() | linked());
    const std::size_t needed =
        std::min<std::size_t>(wanted_.consensus.quorum_zones, zones_with(facts_.voters));
    if (zones_with(reached) >= needed) return;
    refuse(
        "/consensus/quorum_zones",
        absl::StrCat("a write would need ", needed,
                     " zones, and the voters that this node reaches are in ", zones_with(reached)),
        absl::StrCat("first start ", describe_nodes(facts_.voters & ~reached)));
  }

  const NodeConfig& running_;
  const NodeConfig& wanted_;
  const std::vector<PeerConfig>& running_peers_;
  const std::vector<PeerConfig>& wanted_peers_;
  const ClusterFacts& facts_;
  std::vector<std::string> faults_;
};

}  // namespace

std::vector<std::string> cluster_faults(const ConfigWithPeers& running,
                                        const ConfigWithPeers& wanted, const ClusterFacts& facts) {
  return ImpactCheck(running, wanted, facts).run();
}

}  // namespace ringroad::control
