#include "tests/sim/lifecycle/machine.h"

#include "dataplane/host/registry_protocol.h"

namespace ringroad::lifecycle_sim {
namespace {

constexpr Nanos kGossipLasts = seconds(5) * kClockSpeed;

RecordMembers members_at(RestoringCluster& cluster, NodeId node) {
  const raft::Configuration& now = cluster.replica(node.value).raft().tracker().configuration();
  return {.voters = now.voters.bits(), .learners = now.learners.bits()};
}

}  // namespace

std::optional<Record> record_at(RestoringCluster& cluster, NodeId node) {
  if (!cluster.runs(node.value) || members_at(cluster, node).all() == 0) return std::nullopt;
  std::vector<RecordEntry> entries;
  for (const auto& [key, item] : cluster.any(node.value).machine().state().registry.keys().map()) {
    const std::string name(machine::text_of(key.bytes()));
    if (!name.starts_with(host::kRecordKeys)) continue;
    entries.push_back(parse_record_entry(name.substr(host::kRecordKeys.size()),
                                         machine::text_of(item.value.bytes()),
                                         item.modified.value));
  }
  return Record(std::move(entries), members_at(cluster, node));
}

bool is_in_sync(RestoringCluster& cluster, NodeId node) {
  if (!cluster.runs(node.value)) return false;
  const ConsensusCounts counts = cluster.any(node.value).counts();
  return counts.leader != kNoNode && counts.behind_for == Nanos{} && !counts.is_stopped &&
         has_node(counts.members, node);
}

Observations observe(RestoringCluster& cluster, const Machines& machines, NodeId node,
                     std::uint64_t linked, Nanos clock) {
  const Machine& own = machines.at(node);
  Observations seen;
  seen.self = seen.membership.leader = node;
  seen.takes_any_role = seen.do_voters_issue = true;
  seen.run = own.run;
  seen.tokens = own.tokens;
  seen.renewal = {.is_node_due = own.certificate_ends - clock < kCertificateLasts / 3,
                  .lacks_issuer_key = !own.can_issue,
                  .can_issue = own.can_issue};
  if (cluster.runs(node.value)) {
    const RecordMembers members = members_at(cluster, node);
    seen.membership.voters = members.voters;
    seen.membership.learners = members.learners;
    seen.leads = cluster.replica(node.value).raft().role() == raft::Role::kLeader;
    seen.is_drained = cluster.any(node.value).is_drained();
    seen.is_in_sync = is_in_sync(cluster, node);
  }
  const std::uint64_t members = seen.membership.voters | seen.membership.learners;
  std::uint64_t in_sync = node_bit(node), agreeing = 0;
  for (const auto& [id, other] : machines) {
    if (!has_node(linked, id) || clock - other.gossip.at >= kGossipLasts) continue;
    seen.membership.living |= node_bit(id);
    if (other.gossip.is_in_sync) in_sync |= node_bit(id);
    if (other.gossip.setting == own.setting) agreeing |= node_bit(id);
    if (other.can_issue) seen.issuers.push_back(id);
  }
  seen.membership.caught_up = in_sync & seen.membership.learners;
  if ((members & ~in_sync) != 0) seen.stop_obstacle = "another member is not in sync";
  seen.settings = {{kSetting, own.setting, (members & ~agreeing) == 0}};
  return seen;
}

std::uint64_t submit(RestoringCluster& cluster, NodeId node, const RecordWrite& write) {
  const std::string key = std::string(host::kRecordKeys) + write.name;
  const std::string value = write.content ? record_text(*write.content) : "";
  const int flags = (write.revision == 0 ? machine::kIfAbsent : machine::kIfRevision) |
                    (write.content ? 0 : machine::kThenDelete);
  const auto bytes = machine::encoded({.kind = machine::Kind::kCompareAndSwap,
                                       .flags = static_cast<std::uint16_t>(flags),
                                       .key = machine::bytes_of(key),
                                       .value = machine::bytes_of(value),
                                       .revision = machine::Revision{write.revision}});
  const Nanos deadline = cluster.now() + seconds(1);
  return cluster.submit(node.value, {.bytes = bytes, .deadline = deadline, .is_of_record = true})
      .value();
}

}  // namespace ringroad::lifecycle_sim
