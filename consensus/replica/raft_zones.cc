// Tells Raft the members' zones, for /consensus/quorum_zones. Each member records its own zone in
// the log (maybe_describe_self()), so every leader knows it, however that member was added.
//
// A zone counts as soon as its entry is in the log, since the commit of that entry may depend on
// it. Zones can only delay a commit, so Raft stays safe if such an entry is dropped.
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

void RaftReplica::note_zone(const raft::Entry& entry) {
  if (!config_.commits_by_zones || entry.is_conf_change()) return;
  const auto request = request_of_kind(entry, machine::Kind::kDescribeMember);
  if (!request || request->limit > kNodesMax) return;
  logged_zones_.at(request->limit) = {entry.index, request->after};
}

// Returns 0 if the zone is not known.
std::uint64_t RaftReplica::zone_of(NodeId member) const {
  if (member == self()) return config_.zone;
  const LoggedZone& logged = logged_zones_.at(member.value);
  const std::uint64_t recorded =
      logged.index > machine_->applied() ? logged.zone : cluster().members.at(member.value).zone;
  return recorded != 0 ? recorded : config_.listed_zones.at(member.value);
}

// Raft only compares zones, so they are numbered in the order of the members.
void RaftReplica::update_zones() {
  if (!config_.commits_by_zones) return;
  std::array<raft::Zone, kNodesMax + 1> zones;
  zones.fill(raft::kUnknownZone);
  std::array<std::uint64_t, kNodesMax> seen;
  std::size_t count = 0;
  for (const NodeId id : all_members()) {
    const std::uint64_t zone = zone_of(id);
    if (zone == 0) continue;
    std::size_t at = 0;
    while (at < count && seen.at(at) != zone) ++at;
    if (at == count) seen.at(count++) = zone;
    zones.at(id.value) = raft::Zone{static_cast<std::uint8_t>(at + 1)};
  }
  raft_->set_zones(zones);
}

raft::NodeSet RaftReplica::voters_without_zone() const {
  raft::NodeSet voters;
  if (!config_.commits_by_zones) return voters;
  for (const NodeId id : raft_->tracker().configuration().all_voters()) {
    if (zone_of(id) == 0) voters.insert(id);
  }
  return voters;
}

}  // namespace ringroad::consensus
