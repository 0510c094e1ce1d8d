// Judges the node from its model. The first reason found is the one that is reported.
#include "control/state/readiness.h"

#include "absl/strings/str_cat.h"
#include "control/core/stream_trouble.h"
#include "control/core/table_problems.h"

namespace ringroad::control {
namespace {

std::string dataplane_fault(const NodeModel& state) {
  if (!state.is_attached()) return absl::StrCat("no dataplane: ", state.away_reason());
  if (!state.has_report()) return "the dataplane has not reported yet";
  if (state.is_still()) return "the dataplane does not move";
  if (!state.report().is_any_port_up()) return "the port is down";
  return "";
}

// Whether programs on this node may read wrong data, or cannot write although there is a leader. A
// member that only refuses a faulty peer still works.
bool makes_unready(const Disagreement& found, const NodeModel& state) {
  const NodeId self = state.table().self();
  const bool has_leader = state.report().consensus.leader != kNoNode;
  switch (found.kind) {
    case DisagreementKind::kOtherHistory:
      return has_node(found.nodes | found.others, self) && !has_leader;
    case DisagreementKind::kTwoLeaders:
      return has_node(found.nodes, self);
    case DisagreementKind::kStateDiffers:
    case DisagreementKind::kStreamsDiffer:
      return has_node(found.is_minority ? found.nodes : found.nodes | found.others, self);
    case DisagreementKind::kCommitStalled:
      return has_node(found.nodes, self) && has_leader;
    case DisagreementKind::kSettingsDiffer:
      break;
  }
  return false;
}

// Without the fix, which status gives.
std::string cause_of(const Disagreement& found) {
  return absl::StrCat("node ", found.subject().value, ": ",
                      found.text.substr(0, found.text.find("; fix: ")));
}

}  // namespace

std::string unsynced_reason(const NodeModel& state) {
  if (std::string fault = dataplane_fault(state); !fault.empty()) return fault;
  const ConsensusCounts& consensus = state.report().consensus;
  std::string reason = unsynced_reason(consensus);
  if (!reason.empty() || !consensus.is_here) return reason;
  // What only gossip shows.
  for (const Disagreement& found : state.disagreements()) {
    const bool is_about_data = found.kind != DisagreementKind::kSettingsDiffer &&
                               found.kind != DisagreementKind::kOtherHistory;
    if (is_about_data && has_node(found.concerned(), state.table().self())) return cause_of(found);
  }
  return "";
}

std::string unready_reason(const NodeModel& state, std::span<const PeerConfig> required) {
  if (std::string fault = dataplane_fault(state); !fault.empty()) return fault;
  for (const PeerConfig& peer : required) {
    const NodeReport::LinkRow* link = state.find_link(peer.node_id);
    if (link == nullptr || link->state != LinkState::kUp) {
      return absl::StrCat("the link to node ", peer.node_id.value, " is down");
    }
  }
  const ConsensusCounts& consensus = state.report().consensus;
  if (consensus.is_here && consensus.is_stopped) return "its consensus has stopped";
  if (consensus.lost_files != LostFiles::kNone) return describe(consensus.lost_files);
  if (consensus.leader != kNoNode && consensus.members != 0 &&
      !has_node(consensus.members, state.table().self())) {
    return "it is no member of consensus";
  }
  for (const Disagreement& found : state.disagreements()) {
    if (makes_unready(found, state)) return cause_of(found);
  }
  if (is_catching_up(consensus, state.report().time - state.report().started)) {
    return describe_lag(state.trouble());
  }
  return "";
}

std::vector<std::string> warnings(const NodeModel& state) {
  std::vector<std::string> texts;
  if (!state.is_live()) return texts;
  const ConsensusCounts& consensus = state.report().consensus;
  for (const TroubleText& told : describe(state.trouble(), consensus.byzantine.is_on)) {
    if (told.problem != kProblemBehind) texts.push_back(told.text);
  }
  for (const StreamProblem& told : describe(consensus.streams.health)) texts.push_back(told.text);
  for (const TableProblem& found : describe(consensus.tables, consensus.smallest_member))
    texts.push_back(found.text);
  for (const Disagreement& found : state.disagreements()) {
    if (!makes_unready(found, state)) texts.push_back(cause_of(found));
  }
  for (const PortFault& fault : state.port_faults())
    texts.push_back(describe(fault, state.report().time));
  for (const SilentPath& path : state.silent_paths()) texts.push_back(describe(path));
  return texts;
}

}  // namespace ringroad::control
