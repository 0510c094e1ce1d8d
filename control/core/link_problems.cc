#include "control/core/link_problems.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/core/problem_finder.h"

namespace ringroad::control {
namespace {

// Within this time the live nodes notice that another one is missing, and report it.
constexpr Nanos kOthersTell = seconds(4);
// Within so many looks, a second apart, a peer notices that a program of its does not read.
constexpr int kLooksUntilTold = 6;

std::string show_link(NodeId node, NodeId peer) {
  return absl::StrFormat("ringroad link show %d --node %d", peer.value, node.value);
}

class LinkFinder : ProblemFinder {
 public:
  using ProblemFinder::ProblemFinder;

  void find_own(NodeId self) {
    const auto is_up = [](const LocalFacts::Link& link) { return link.up; };
    const auto is_explained = [](const LocalFacts::Link& link) { return !link.refusal.empty(); };
    const bool is_alone = local_.links.size() > 1 && std::ranges::none_of(local_.links, is_up) &&
                          std::ranges::none_of(local_.links, is_explained);
    if (is_alone) alone(self);
    const bool is_cut_off = !is_alone && has_partition();
    if (is_cut_off) partition(self);
    for (const LocalFacts::Link& link : local_.links) {
      const bool is_told =
          is_cut_off && link.refusal.empty() && (local_.network.lost() & node_bit(link.peer)) != 0;
      if (!link.up && !is_alone && !is_told) {
        if (link.refusal.empty() && is_down(link.peer)) {
          node_down(link.peer, now_ - link.since);
        } else {
          link_down(self, link.peer, now_ - link.since, link.refusal);
        }
      }
      if (link.up && link.is_plain) plain(self, link.peer);
      if (link.up && link.loss.is_much()) loses(self, link.peer, link.loss);
      if (link.up && link.path_frame_bytes != 0) is_narrow(self, link);
      if (link.waiting) {
        waits(self, link.peer,
              absl::StrFormat("%d messages at priority %d wait for node %d", link.waiting_messages,
                              link.waiting_priority, link.peer.value),
              link.waiting_looks);
      }
    }
    for (const SilentPath& path : local_.silent_paths) {
      silent_path(self, path.peers,
                  absl::StrCat(describe(path),
                               "; fix: check that port's cable, switch, route and "
                               "firewall at both ends, and endpoints/",
                               path.index, " in /cluster_nodes"));
    }
  }

  void find_remote(const NodeEntry& node) {
    const Summary& summary = *node.record.summary;
    for (const NodeEntry& peer : table_.nodes()) {
      if (peer.node == node.node) continue;
      if ((summary.links_waiting & node_bit(peer.node)) != 0) {
        waits(node.node, peer.node, absl::StrFormat("messages wait for node %d", peer.node.value),
              std::nullopt);
      }
      // A link between two other nodes is reported once: by its lower end, if that one reports.
      const bool told_by_peer = peer.link_up && peer.is_fresh(now_) && peer.node < node.node &&
                                peer.node != table_.self() &&
                                (peer.record.summary->links_up & node_bit(node.node)) == 0;
      if (peer.node == table_.self() || told_by_peer || is_down(peer.node)) continue;
      if ((summary.links_up & node_bit(peer.node)) == 0) {
        link_down(node.node, peer.node, std::nullopt);
      }
    }
    find_silent_paths(node);
  }

 private:
  // Both ends notice a silent path. This node reports its own, and else the lower end does.
  void find_silent_paths(const NodeEntry& node) {
    std::uint64_t peers = node.record.silent_paths & ~node_bit(table_.self());
    for (const NodeEntry& peer : table_.nodes()) {
      const bool is_told = peer.node < node.node && peer.link_up && peer.is_fresh(now_) &&
                           has_node(peer.record.silent_paths, node.node);
      if (is_told) peers &= ~node_bit(peer.node);
    }
    if (peers == 0) return;
    silent_path(node.node, peers,
                absl::StrCat("one of its two paths to ", describe_nodes(peers),
                             " is silent, and no spare is left; fix: check the network of the "
                             "port that `link show` names there"));
  }

  void silent_path(NodeId node, std::uint64_t peers, const std::string& text) {
    const NodeId first = lowest_node(peers);
    Problem& problem = add(kPathSilent, kWarning, kLink, node, first, text,
                           {show_link(node, first), at_node("port show", node)});
    problem.concerned = peers;
  }

  bool is_down(NodeId node) const {
    const NodeEntry* entry = table_.find(node);
    return entry != nullptr && entry->state == NodeState::kDown;
  }

  // Whether a program there is known to read nothing, or too slowly.
  bool has_unread(NodeId node) const {
    if (node == table_.self()) return local_.unread || !local_.slow_programs.empty();
    const NodeEntry* entry = table_.find(node);
    return entry != nullptr && entry->is_fresh(now_) &&
           (entry->record.summary->problems & (kProblemUnread | kProblemSlowReader)) != 0;
  }

  // Nodes that may hear a node that we do not, but report nothing. Their control process is dead,
  // or only we are cut off from them. A node that is down itself is reported as such.
  std::vector<NodeId> silent_witnesses(NodeId node) const {
    std::vector<NodeId> silent;
    for (const NodeEntry& entry : table_.nodes()) {
      const bool is_other = entry.node != node && entry.node != table_.self();
      if (is_other && !entry.is_fresh(now_) && entry.state != NodeState::kDown) {
        silent.push_back(entry.node);
      }
    }
    return silent;
  }

  // One node that is not heard is told as that node, and all of them as this node's own trouble.
  bool has_partition() const {
    return local_.network.is_likely() && std::popcount(local_.network.sides.front().nodes) > 1;
  }

  void partition(NodeId self) {
    const NetworkShape& network = local_.network;
    const NetworkSide& ours = network.sides.front();
    const char* const quorum = ours.quorum == Quorum::kYes  ? ", which has the quorum"
                               : ours.quorum == Quorum::kNo ? ", which has no quorum"
                                                            : "";
    const NodeId first = lowest_node(network.lost());
    add(kPartition, kWrong, kLink, self, kNoNode,
        absl::StrCat("no link leads to ", describe_nodes(network.lost()), " from this side (",
                     describe_nodes(ours.nodes), ")", quorum, ", for ",
                     describe_age(now_ - network.partition_since()),
                     network.is_certain() ? ": the network is cut"
                                          : ": the network is cut, or they are down"),
        {at_node("cluster partitions", self), at_node("doctor", first)})
        .affected = network.lost();
  }

  void node_down(NodeId node, Nanos age) {
    const std::vector<NodeId> silent = silent_witnesses(node);
    if (!silent.empty()) return node_perhaps_down(node, age, silent);
    add(kNodeDown, kWrong, kLink, node, kNoNode,
        absl::StrCat("down for ", describe_age(age),
                     ": no other node hears it; its dataplane is dead or stopped, or its network "
                     "is cut"),
        {at_node("node show", node), at_node("doctor", node)}, kDataplane);
  }

  // With no restart named: the node may run as well as it should.
  void node_perhaps_down(NodeId node, Nanos age, const std::vector<NodeId>& silent) {
    const std::string who = silent.size() == 1
                                ? absl::StrCat("node ", silent.front().value, " tells nothing")
                                : absl::StrCat(silent.size(), " others tell nothing");
    add(kNodeDown, kWrong, kLink, node, kNoNode,
        absl::StrCat("not heard by node ", table_.self().value, " for ", describe_age(age),
                     ", and ", who, ": whether it is down, or only a link to it, is not known"),
        {show_link(table_.self(), node), at_node("doctor", node)});
  }

  void alone(NodeId self) {
    Nanos since = local_.links.front().since;
    for (const LocalFacts::Link& link : local_.links) since = std::max(since, link.since);
    add(kIsolated, kWrong, kPort, self, kNoNode,
        absl::StrCat("all its ", local_.links.size(), " links are down for ",
                     describe_age(now_ - since),
                     ", and its port is up: no other node is heard, its network is cut, or they "
                     "are all down"),
        {at_node("port show", self), at_node("doctor", self)}, kNetwork)
        .affected = ~node_bit(self);
  }

  void link_down(NodeId node, NodeId peer, std::optional<Nanos> age,
                 const std::string& reason = "") {
    // A link to a node that is no member does not weaken consensus.
    const std::uint64_t ends = node_bit(node) | node_bit(peer);
    const std::uint64_t affected = (ends & ~local_.members) == 0 ? ends : 0;
    std::string text = absl::StrFormat("link to node %d is down", peer.value);
    if (age) absl::StrAppend(&text, " for ", describe_age(*age));
    if (!reason.empty()) {
      // The peer is there: it is its certificates or its release that need somebody.
      add(kLinkRefused, kWrong, kLink, node, peer, absl::StrCat(text, ": ", reason),
          {show_link(node, peer)})
          .affected = affected;
      return;
    }
    if (const NodeId witness = table_.witness(peer, node, now_); witness != kNoNode) {
      absl::StrAppend(&text, "; node ", witness.value, " sees node ", peer.value);
    } else if (node == table_.self() && silent_witnesses(peer).empty()) {
      absl::StrAppend(&text, "; nobody else sees node ", peer.value);
    }
    // Until the other nodes have reported whether they miss the peer too, the fault may be at the
    // peer.
    const bool is_told = age && *age >= kOthersTell;
    add(kLinkDown, kWrong, kLink, node, peer, text,
        {show_link(node, peer), at_node("doctor", peer)}, is_told ? kNetwork : kNothing)
        .affected = affected;
  }

  void plain(NodeId node, NodeId peer) {
    add(kLinkPlain, kWarning, kLink, node, peer,
        absl::StrFormat("link to node %d is plain: frames are NOT encrypted, since that node does "
                        "not encrypt; set /security/tls/enabled to true there, and then "
                        "/security/tls/accept_plain to false here",
                        peer.value),
        {show_link(node, peer), at_node("config show", peer)});
  }

  // Credit runs out at a program that does not read, and on a slow link as well, which is long in
  // bringing it. Only the peer knows whether its program is slow. So the link is not blamed before
  // the peer had time to report, nor if it reports nothing.
  void waits(NodeId node, NodeId peer, const std::string& what, std::optional<int> looks) {
    if (has_unread(peer)) return;
    const NodeEntry* entry = table_.find(peer);
    const bool has_told = entry != nullptr && entry->is_fresh(now_);
    const bool is_link = has_told && looks && *looks >= kLooksUntilTold;
    add(kLinkWaits, kWarning, kLink, node, peer,
        absl::StrCat(what, ": the link does not carry them fast enough, ",
                     is_link ? "and no program there is behind with reading"
                             : "or a program there does not read"),
        {show_link(node, peer),
         at_node(is_link ? "port show" : "app show", is_link ? node : peer)});
  }

  // Each is sent again: the link works, and is slower than it could be.
  void loses(NodeId node, NodeId peer, const LossWindow::Counts& loss) {
    if (has_unread(peer)) return;  // it refuses frames for that program, which is named itself
    if (!loss.loses_much()) return resends(node, peer, loss);
    add(kLoss, kWarning, kLink, node, peer,
        absl::StrFormat("link to node %d loses %.1f %% of its frames (%d of %d in %d s), and sends "
                        "them again",
                        peer.value, loss.share() * 100, loss.lost, loss.sent, LossWindow::kTicks),
        {show_link(node, peer), at_node("port show", peer)});
  }

  void resends(NodeId node, NodeId peer, const LossWindow::Counts& loss) {
    const char* const cause =
        loss.lost != 0 ? "since frames are lost"
                       : "since they were not acknowledged in time; no frame is known to be lost";
    add(kLoss, kWarning, kLink, node, peer,
        absl::StrFormat("link to node %d sends %.1f %% of its messages again (%d of %d in %d s), "
                        "%s",
                        peer.value, loss.resent_share() * 100, loss.resent, loss.messages_sent,
                        LossWindow::kTicks, cause),
        {show_link(node, peer), at_node("doctor", peer)});
  }

  void is_narrow(NodeId node, const LocalFacts::Link& link) {
    add(kPathNarrow, kWarning, kLink, node, link.peer,
        absl::StrFormat("the path to node %d carries frames of %d bytes, where both ends take %d: "
                        "something between them has a smaller MTU; fix: raise it, or lower "
                        "/ports/0/mtu at both ends",
                        link.peer.value, link.path_frame_bytes, link.frame_bytes_max),
        {show_link(node, link.peer), at_node("doctor", node)});
  }
};

}  // namespace

void find_own_link_problems(const NodeTable& table, const LocalFacts& local, Nanos now,
                            std::vector<Problem>& problems) {
  LinkFinder(table, local, now, problems).find_own(table.self());
}

void find_link_problems_of(const NodeEntry& node, const NodeTable& table, const LocalFacts& local,
                           Nanos now, std::vector<Problem>& problems) {
  LinkFinder(table, local, now, problems).find_remote(node);
}

}  // namespace ringroad::control
