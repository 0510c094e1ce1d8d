#include "consensus/replica/peer_reports.h"

#include <algorithm>

namespace ringroad::consensus {

namespace {
constexpr raft::NodeSet kEveryNode{~std::uint64_t{0}};
}

void PeerReports::on_report(NodeId node, const Report& report, Nanos now) {
  Peer& peer = peers_.at(node.value);
  if (report.led_term != peer.report.led_term) peer.leads_since = now;
  peer.report = report;
  peer.reported_at = now;
  if (node != self_) return compare_digests(node);
  for (const NodeId id : kEveryNode - raft::NodeSet{self_}) compare_digests(id);
}

void PeerReports::compare_digests(NodeId peer) {
  const Report &own = peers_.at(self_.value).report, &other = peers_.at(peer.value).report;
  if (own.digest_index == raft::Index{} || own.digest_index != other.digest_index) return;
  if (compared_at_.at(peer.value) != own.digest_index) ++digests_compared_;
  compared_at_.at(peer.value) = own.digest_index;
  (own.digest == other.digest ? same_ : different_).insert(peer);
  (own.digest == other.digest ? different_ : same_).erase(peer);
}

void PeerReports::on_other_history(NodeId peer, Nanos now) {
  peers_.at(peer.value).other_history_until = now + kValidFor;
}

void PeerReports::on_same_history(NodeId peer) { peers_.at(peer.value).other_history_until = {}; }

void PeerReports::keep_members(raft::NodeSet members) {
  same_ = same_ & members;
  different_ = different_ & members;
}

// Those that have led at the same time as another one, for kTwoLeadersMax.
raft::NodeSet PeerReports::lasting_leaders(Nanos now) const {
  raft::NodeSet leaders, lasting;
  for (const NodeId id : kEveryNode) {
    const Peer& peer = peers_.at(id.value);
    if (peer.report.led_term != raft::Term{} && now - peer.reported_at < kValidFor) {
      leaders.insert(id);
    }
  }
  for (const NodeId one : leaders) {
    for (const NodeId other : leaders - raft::NodeSet{one}) {
      const Peer &a = peers_.at(one.value), &b = peers_.at(other.value);
      const Nanos together =
          std::min(a.reported_at, b.reported_at) - std::max(a.leads_since, b.leads_since);
      if (together >= kTwoLeadersMax) lasting.insert(one);
    }
  }
  return lasting;
}

void PeerReports::fill_in(ConsensusCounts::Agreement& agreement, Nanos now) const {
  raft::NodeSet other_history;
  for (const NodeId id : kEveryNode) {
    if (now < peers_.at(id.value).other_history_until) other_history.insert(id);
  }
  agreement.of_other_history = other_history.bits();
  agreement.state_differs_from = different_.bits();
  agreement.state_equals = same_.bits();
  agreement.digests_compared = digests_compared_;
  agreement.lasting_leaders = lasting_leaders(now).bits();
}

}  // namespace ringroad::consensus
