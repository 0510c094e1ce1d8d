// The zone rule after the loss of a zone. If the voters are in two availability zones or more, an
// entry commits only when two zones have it, or Config::quorum_zones (quorum.h,
// Tracker::committed()). So nothing commits while all zones but one are silent, unless the operator
// chose otherwise: Config::zone_loss, or set_zone_loss() while the node runs.
//
// Only a leader decides this, by the messages that it received (heard_at_), and again in every
// term. No disk remembers a lost zone. Invariant: lost voters relax the zone rule, and never the
// quorum. So each decision here is as safe as Raft. The rule is ours, and not in the thesis.
#include "consensus/core/raft.h"

namespace ringroad::raft {

// The voters of one half of the configuration that are in lost zones. All zones but one are lost if
// no node there sent a message for an election timeout. Nodes without a zone do not count.
NodeSet Raft::zones_lost_in(NodeSet voters) const {
  Zone heard = kNoZone;
  for (const NodeId id : voters) {
    const Zone zone = config_.zones[id.value];
    const bool is_heard = id == config_.id || now_ - heard_at_[id.value] < timeout_for(id);
    if (zone == kNoZone || zone == kUnknownZone || !is_heard) continue;
    if (heard != kNoZone && zone != heard) return {};
    heard = zone;
  }
  NodeSet lost;
  for (const NodeId id : voters) {
    const Zone zone = config_.zones[id.value];
    if (zone != kNoZone && zone != heard) lost.insert(id);
  }
  return lost;
}

// Each half is asked for two zones (quorum.h), so each may lose one. Under kDegrade the rule then
// requires nothing in that half, from the next heartbeat on, until a lost voter answers again. An
// answer of such a voter commits entries in two zones.
void Raft::observe_zones() {
  const Configuration& configuration = tracker_.configuration();
  const NodeSet lost =
      config_.zone_loss == ZoneLossPolicy::kDegrade
          ? zones_lost_in(configuration.voters) | zones_lost_in(configuration.outgoing)
          : NodeSet{};
  if (lost == tracker_.zones().lost) return;
  tracker_.set_zones({config_.zones, lost, config_.quorum_zones});
  if (maybe_commit()) {
    release_waiting_reads();
    broadcast_append();
  }
}

bool Raft::is_zone_rule_degraded() const {
  return role_ == Role::kLeader && !tracker_.zones().lost.empty();
}

void Raft::set_zones(const std::array<Zone, kNodesMax + 1>& zones) {
  if (zones == config_.zones) return;
  config_.zones = zones;
  tracker_.set_zones({zones, {}, config_.quorum_zones});
  if (role_ != Role::kLeader) return;
  observe_zones();
  if (maybe_commit()) {
    release_waiting_reads();
    broadcast_append();
  }
}

void Raft::set_zone_loss(ZoneLossPolicy policy) {
  config_.zone_loss = policy;
  if (role_ == Role::kLeader) observe_zones();
}

}  // namespace ringroad::raft
