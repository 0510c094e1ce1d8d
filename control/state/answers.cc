// Builds the results of RPC methods from the model and the time. Tests compare each one with its
// description in ringroad.rpc.json.
//
// Rules for all results: times are seconds and never negative. Unknown values are null, not 0. A
// table of reasons leaves out zeros. Without a dataplane that moves there are no links, and
// counters are null. Names come from the configuration, all else of a link from the dataplane.
#include "control/state/answers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "control/methods/byzantine_answers.h"
#include "control/state/cores.h"
#include "control/state/counts_by_reason.h"
#include "dataplane/config/names.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

Json seconds_or_null(std::optional<Nanos> time) {
  return time && time->count > 0 ? Json(seconds_of(*time)) : Json(nullptr);
}

Json cipher_json(LinkCipher cipher) {
  const std::string_view name = cipher_name(cipher);
  return name.empty() ? Json(nullptr) : Json(std::string(name));
}

// Why a queue waits.
const char* backpressure_name(Backpressure backpressure) {
  switch (backpressure) {
    case Backpressure::kNone:
      return "nothing";
    case Backpressure::kMessageCredit:
      return "message credit";
    case Backpressure::kByteCredit:
      return "byte credit";
    case Backpressure::kFlight:
      return "flight";
  }
  return "nothing";
}

Json queues(const NodeReport::LinkRow& link) {
  Json json = Json::array();
  for (std::size_t p = 0; p < kPriorities; ++p) {
    json.push_back({{"priority", p},
                    {"messages", link.unresolved[p]},
                    {"waits_for", backpressure_name(link.backpressure[p])}});
  }
  return json;
}

Json problem_json(const Problem& problem, const RestartCommands& restart_commands, Nanos now) {
  const ProblemRule& rule = rule_of(problem.kind);
  Json json = {{"name", rule.name},
               {"unready", rule.has(ProblemRule::kUnready)},
               {"unsynced", rule.has(ProblemRule::kUnsynced)},
               {"blocks_stop", blocks_stop(rule.name)},
               {"severity", problem.severity == ProblemSeverity::kWrong ? "wrong" : "warning"},
               {"subject", subject_name(problem.subject)},
               {"text", problem.text},
               {"node_id", problem.node.value},
               {"peer_id", problem.peer == kNoNode ? Json(nullptr) : Json(problem.peer.value)},
               {"next", problem.next},
               {"mend", restart_commands.restart_command(problem.node, problem.restart)}};
  if (problem.port) {
    json["port_index"] = problem.port->index;
    if (problem.port->member.empty()) json["since_seconds"] = seconds_of(now - problem.port->since);
  }
  return json;
}

// All problems, found once for a result. Each part of the result lists its own.
class ProblemList {
 public:
  ProblemList(const NodeModel& state, const RestartCommands& restart_commands, Nanos now)
      : restart_commands_(restart_commands),
        now_(now),
        problems_(find_problems(state.table(), state.local_facts(), now)) {}

  template <typename Wanted>
  Json json(Wanted wanted) const {
    Json json = Json::array();
    for (const Problem& problem : problems_) {
      if (wanted(problem)) json.push_back(problem_json(problem, restart_commands_, now_));
    }
    return json;
  }

 private:
  const RestartCommands& restart_commands_;
  Nanos now_;
  std::vector<Problem> problems_;
};

// Problems of a link: its own, its peer's, and those of the node that cut it.
bool explains(const Problem& problem, NodeId self, const NodeReport::LinkRow& link) {
  const bool is_up = link.state == LinkState::kUp;
  if (problem.subject == ProblemSubject::kLink) {
    const bool is_partition = problem.peer == kNoNode && !is_up;
    const bool is_named = problem.peer == link.peer || has_node(problem.concerned, link.peer);
    const bool is_ours = problem.node == self && (is_named || is_partition);
    return is_ours ||
           (problem.node == link.peer && (problem.peer == kNoNode || problem.peer == self));
  }
  if (problem.subject == ProblemSubject::kPort) return problem.node == self && !is_up;
  return problem.subject == ProblemSubject::kProgram && problem.node == link.peer;
}

// Empty unless both paths to the peer are tested.
Json paths_json(const NodeReport::LinkRow& link, const PeerConfig* peer) {
  Json paths = Json::array();
  if (!link.has_echoes || peer == nullptr || !peer->second_address) return paths;
  for (const IpAddress& address : {link.address, *peer->second_address}) {
    const std::size_t index = paths.size();
    const std::uint32_t silence = link.path_silent_seconds[index];
    const bool is_in_use = link.is_at_second == (index == 1);
    paths.push_back({{"port_index", index},
                     {"address", to_string(address)},
                     {"state", silence != 0 ? "silent"
                               : is_in_use  ? "in use"
                                            : "spare"},
                     {"silent_seconds", silence != 0 ? Json(silence) : Json(nullptr)}});
  }
  return paths;
}

// Problems that hide links, ports and programs. There are none while the dataplane moves.
bool hides_all(const Problem& problem, const NodeModel& state) {
  return !state.is_live() && problem.subject == ProblemSubject::kNode &&
         problem.node == state.config().local_node.node_id;
}

// Problems of a port or a program of this node.
auto about(ProblemSubject subject, const NodeModel& state) {
  return [subject, &state](const Problem& problem) {
    return hides_all(problem, state) ||
           (problem.subject == subject && problem.node == state.config().local_node.node_id);
  };
}

Json link_json(const NodeModel& state, const NodeReport::LinkRow& link, const ProblemList& problems,
               Nanos now) {
  const PeerConfig* peer = state.find_peer(link.peer);
  const PeerPlace place = state.place_of(link);
  const LinkStatistics& counts = link.statistics;
  const LinkRates& rates = state.link_rates(link.peer);
  const LatencyHistogram recent = rates.round_trip.recent(counts.round_trip);
  const bool is_up = link.state == LinkState::kUp;
  const NodeId self = state.config().local_node.node_id;
  // A link that is down has no current values.
  const auto measured = [&](Nanos time) { return is_up ? seconds_or_null(time) : Json(nullptr); };
  const auto bytes_or_null = [](std::uint32_t bytes) {
    return bytes > 0 ? Json(bytes) : Json(nullptr);
  };
  const auto quantile = [&](double fraction) -> Json {
    if (!is_up || recent.count() == 0) return nullptr;
    return static_cast<double>(recent.quantile(fraction)) / 1e9;
  };
  const auto group = state.groups().find(link.peer);
  const bool has_group =
      is_up && link.cipher != LinkCipher::kPlain && group != state.groups().end();
  return {{"peer_id", link.peer.value},
          {"name", peer == nullptr ? "" : peer->name},
          {"address", to_string(place.address)},
          {"port", place.port},
          {"state", link_state_name(link.state)},
          {"since_seconds", seconds_of(now - link.since)},
          {"sessions", counts.sessions},
          {"cipher", cipher_json(link.cipher)},
          {"group", has_group ? Json(group->second) : Json(nullptr)},
          {"lanes", std::max<int>(link.lanes, is_up ? 1 : 0)},
          {"frame_bytes_max", bytes_or_null(link.frame_bytes_max)},
          {"peer_frame_bytes_max", bytes_or_null(link.peer_frame_bytes_max)},
          {"path_frame_bytes", bytes_or_null(link.path_frame_bytes)},
          {"paths", paths_json(link, peer)},
          {"round_trip_seconds", measured(counts.smoothed_rtt)},
          {"round_trip_smallest_seconds", measured(counts.smallest_rtt)},
          {"round_trip_p50_seconds", quantile(0.5)},
          {"round_trip_p99_seconds", quantile(0.99)},
          {"messages_sent_per_second", rates.traffic.messages_sent},
          {"messages_received_per_second", rates.traffic.messages_received},
          {"payload_bytes_sent_per_second", rates.traffic.bytes_sent},
          {"payload_bytes_received_per_second", rates.traffic.bytes_received},
          {"messages_sent_total", counts.messages_sent},
          {"messages_received_total", counts.messages_received},
          {"payload_bytes_sent_total", counts.payload_bytes_sent},
          {"payload_bytes_received_total", counts.payload_bytes_received},
          {"frames_sent_total", counts.frames_sent},
          {"frames_received_total", counts.frames_received},
          {"frames_lost_total", counts.frames_lost},
          {"limited_by", is_up && rates.limited_by ? Json(rates.limited_by) : Json(nullptr)},
          {"loss_share", is_up ? Json(rates.loss.recent().share()) : Json(nullptr)},
          {"resent_share", is_up ? Json(rates.loss.recent().resent_share()) : Json(nullptr)},
          {"messages_retransmitted_total", counts.messages_retransmitted},
          {"probes_sent_total", counts.probes_sent},
          {"outcomes", outcomes(counts.outcomes)},
          {"refused", link_drops(counts)},
          {"queues", queues(link)},
          {"problems",
           problems.json([&](const Problem& problem) { return explains(problem, self, link); })}};
}

Json application_json(const NodeModel& state, const host::ApplicationsReport::Row& row, Nanos now) {
  const host::ChannelCounts& counts = row.counts;
  const ProgramRates rates = state.program_rates(row.application_id);
  const auto live = [&](auto figure) { return state.is_live() ? Json(figure) : Json(nullptr); };
  return {{"application_id", row.application_id},
          {"name", std::string(row.name, ::strnlen(row.name, sizeof row.name))},
          {"process_id", row.process_id},
          {"user_id", row.user_id},
          {"attached_seconds", seconds_of(now - Nanos{static_cast<std::int64_t>(row.attached)})},
          {"lcore", row.lcore},
          {"bindings", row.binding_count},
          {"messages_sent_total", counts.messages_taken},
          {"messages_received_total", counts.messages_received},
          {"bytes_sent_total", counts.bytes_taken},
          {"bytes_received_total", counts.bytes_received},
          {"messages_sent_per_second", live(rates.traffic.messages_sent)},
          {"messages_received_per_second", live(rates.traffic.messages_received)},
          {"does_read", live(!rates.is_unread())},
          {"refused_total", counts.messages_refused},
          {"waited_total", counts.messages_waited},
          {"receive_busy_total", counts.receive_busy},
          {"violations_total", counts.violations},
          {"outcomes", outcomes(std::span(counts.outcomes).last<4>())}};
}

std::uint32_t links_total(const NodeModel& state) {
  return static_cast<std::uint32_t>(state.config().cluster_nodes.size());
}

// Null without consensus or without a leader.
Json leader_json(const NodeModel& state) {
  const ConsensusCounts& consensus = state.report().consensus;
  const bool has_leader =
      state.is_live() && consensus.is_here && !consensus.is_stopped && consensus.leader != kNoNode;
  return has_leader ? Json(consensus.leader.value) : Json(nullptr);
}

const char* own_role(const NodeModel& state) {
  return consensus_part_name(state.is_live() ? part_in(state.report().consensus)
                                             : ConsensusPart::kNone);
}

// Other nodes' summaries may be a second old, so this node's own view decides who leads, unless
// another claim lasts.
const char* role_of(const NodeModel& state, const NodeEntry& node, Nanos now) {
  if (node.node == state.config().local_node.node_id) return own_role(state);
  const Json leader = leader_json(state);
  const bool is_told = state.is_live() && node.is_fresh(now) && node.state != NodeState::kDown;
  const ConsensusPart part = is_told ? node.record.summary->consensus : ConsensusPart::kNone;
  if (state.report().consensus.byzantine.is_on) {
    // The turn also comes to voters that are down or drained.
    const bool takes_turns = part == ConsensusPart::kLeader || part == ConsensusPart::kFollower;
    return consensus_part_name(!takes_turns                ? part
                               : leader == node.node.value ? ConsensusPart::kLeader
                                                           : ConsensusPart::kFollower);
  }
  if (leader == node.node.value) return consensus_part_name(ConsensusPart::kLeader);
  const bool is_outdated = part == ConsensusPart::kLeader && !leader.is_null() &&
                           !has_node(lasting_leaders(state.disagreements()), node.node);
  return consensus_part_name(is_outdated ? ConsensusPart::kNone : part);
}

// Null while the node's history has no id, or the node has not reported it.
Json history_json(const NodeModel& state, const NodeEntry& node, Nanos now) {
  const bool is_known = state.is_live() && node.is_fresh(now) && node.record.history.id != 0;
  return is_known ? Json(describe_history(node.record.history.id)) : Json(nullptr);
}

// A node outside consensus shows the id of the members, if they have only one.
Json cluster_history_json(const NodeModel& state, Nanos now) {
  const ConsensusCounts& consensus = state.report().consensus;
  if (state.is_live() && consensus.is_here) {
    const std::uint64_t own = consensus.agreement.history;
    return own == 0 ? Json(nullptr) : Json(describe_history(own));
  }
  Json common;
  for (const NodeEntry& node : state.table().nodes()) {
    const Json history = history_json(state, node, now);
    if (common.is_null()) common = history;
    if (!history.is_null() && history != common) return nullptr;
  }
  return common;
}

Json consensus_json(const NodeModel& state) {
  const ConsensusCounts& consensus = state.report().consensus;
  if (!state.is_live() || !consensus.is_here) return nullptr;
  return {{"role", own_role(state)},
          {"leader_id", leader_json(state)},
          {"term", consensus.term},
          {"drained", consensus.is_drained}};
}

Json mode_json(const NodeModel& state) {
  const ConsensusCounts& consensus = state.report().consensus;
  if (!state.is_live() || !consensus.is_here) return nullptr;
  return mode_name(consensus.byzantine.is_on);
}

Json slots_json(const NodeModel& state) {
  const ConsensusCounts::Byzantine& mode = state.report().consensus.byzantine;
  if (!state.is_live() || !mode.is_on) return nullptr;
  return {{"epoch", mode.epoch},
          {"slot", mode.slot},
          {"finalized_slot", mode.finalized_slot},
          {"voters", ids_of(mode.voters)},
          {"quorum", mode.quorum},
          {"accused", ids_of(mode.accused)}};
}

Json summary_json(const NodeModel& state, const NodeEntry& entry, Nanos now) {
  const NodeReport::LinkRow* link = state.find_link(entry.node);
  const LocalNodeConfig& local = state.config().local_node;
  const PeerConfig* peer = state.find_peer(entry.node);
  Json json = {{"node_id", entry.node.value},
               {"name", peer == nullptr ? local.name : peer->name},
               {"zone", peer == nullptr ? local.zone : peer->zone},
               {"state", node_state_name(entry.state)},
               {"role", role_of(state, entry, now)},
               {"history", history_json(state, entry, now)},
               {"messages_sent_per_second", nullptr},
               {"messages_received_per_second", nullptr},
               {"round_trip_p99_seconds", nullptr},
               {"links_up", nullptr},
               {"links_total",
                entry.record.summary ? entry.record.summary->links_configured : links_total(state)},
               {"cipher", link == nullptr ? Json(nullptr) : cipher_json(link->cipher)},
               {"sees", nullptr},
               {"since_seconds", seconds_of(now - entry.since)},
               {"told_seconds", nullptr}};
  if (!entry.record.summary) return json;
  json["told_seconds"] = seconds_of(now - entry.told);
  // The summary of a node that is down is outdated.
  if (!entry.is_fresh(now) || entry.state == NodeState::kDown) return json;
  const Summary& summary = *entry.record.summary;
  json["messages_sent_per_second"] = summary.messages_sent_per_second;
  json["messages_received_per_second"] = summary.messages_received_per_second;
  json["round_trip_p99_seconds"] = seconds_or_null(summary.round_trip_p99);
  json["links_up"] = std::popcount(summary.links_up);
  json["sees"] = ids_of(summary.links_up);
  return json;
}

Json dataplane_json(const NodeModel& state, const ProcessFacts& process,
                    const RestartCommands& restart_commands, Nanos now) {
  const bool attached = state.is_attached();
  const bool is_well = attached && !state.is_still();
  const NodeId self = state.config().local_node.node_id;
  Json json = {
      {"attached", attached},
      {"moves", is_well},
      {"process_id", nullptr},
      {"uptime_seconds", nullptr},
      {"kernels", nullptr},
      {"away_seconds", nullptr},
      {"reason", state.is_still() ? describe_stillness(state.still_for()) : state.away_reason()},
      {"mend", is_well ? "" : restart_commands.restart_command(self, Restart::kDataplane)}};
  if (attached) {
    json["process_id"] = process.dataplane_process;
    if (!process.kernels.empty()) json["kernels"] = process.kernels;
    if (state.has_report()) json["uptime_seconds"] = seconds_of(now - state.report().started);
  } else {
    json["away_seconds"] = seconds_of(now - state.attached_since());
  }
  return json;
}

Json programs_json(const host::ApplicationsReport& report, std::size_t lcore) {
  Json names = Json::array();
  for (const auto& row : std::span(report.rows).first(std::min(report.count, kEndpointsMax))) {
    if (row.lcore == lcore)
      names.push_back(std::string(row.name, ::strnlen(row.name, sizeof row.name)));
  }
  return names;
}

Json loops_json(const NodeModel& state) {
  if (!state.is_live()) return Json::array();
  Json loops = Json::array();
  for (const LoopReport& loop : state.report().present_loops()) {
    const LoopRates& rates = state.loop_rates(loops.size());
    loops.push_back(
        {{"name", absl::StrCat("io-", loops.size())},
         {"busy_share", rates.busy_share},
         {"asleep_share", rates.asleep_share},
         {"passes_per_second", rates.passes},
         {"sleeps_total", loop.sleeps},
         {"busy_seconds_total", seconds_of(Nanos{static_cast<std::int64_t>(loop.busy_ns)})},
         {"messages_crossed_total", loop.messages_crossed},
         {"packets_crossed_total", loop.packets_crossed},
         {"programs", programs_json(state.applications(), loops.size())}});
  }
  return loops;
}

Json cores_json(const CpuConfig& config, const ProcessFacts& process) {
  Json cores = Json::array();
  for (const CoreUse& use : core_uses(config, process.dataplane_process, process.process_id)) {
    cores.push_back({{"role", use.role}, {"cpus", use.cpus}, {"why", use.why}});
  }
  return cores;
}

Json queues_json(const NodeReport::PortRow& port) {
  Json queues = Json::array();
  for (const PortStatistics& queue : port.present_queues()) {
    queues.push_back({{"index", queues.size()},
                      {"packets_sent_total", queue.packets_sent},
                      {"packets_received_total", queue.packets_received},
                      {"bytes_sent_total", queue.bytes_sent},
                      {"bytes_received_total", queue.bytes_received}});
  }
  return queues;
}

Json cards_json(const std::vector<CardReading>& cards, std::size_t port) {
  Json list = Json::array();
  for (const CardReading& card : cards) {
    if (card.port != port) continue;
    Json counters = Json::object();
    for (const CardCounter& counter : card.counters) counters[counter.name] = counter.value;
    list.push_back({{"device", card.device},
                    {"driver", card.driver},
                    {"firmware", card.firmware.empty() ? Json(nullptr) : Json(card.firmware)},
                    {"counters", std::move(counters)},
                    {"counters_omitted", card.omitted}});
  }
  return list;
}

Json members_json(const PortConfig& config, const NodeReport::PortRow& port, bool is_live) {
  Json members = Json::array();
  for (std::size_t i = 0; config.members && i < config.members->size(); ++i) {
    members.push_back({{"device", (*config.members)[i]},
                       {"state", is_live ? Json(row_of(port.members.at(i)).name) : Json()}});
  }
  return members;
}

// `index` is below kPortsMax and names a port of the configuration.
Json port_json(const NodeModel& state, std::size_t index, const ProblemList& problems, Nanos now) {
  const LocalNodeConfig& local = state.config().local_node;
  const PortConfig& config = state.config().ports[index];
  const NodeReport::PortRow& port = state.report().ports[index];
  const PortRates& rates = state.port_rates(index);
  const bool is_live = state.is_live();
  // Without a dataplane that moves, ports are down since it went or stopped.
  const Nanos since = is_live            ? port.since
                      : state.is_still() ? state.last_moved()
                                         : state.attached_since();
  const auto live = [&](const auto& figure) { return is_live ? Json(figure) : Json(nullptr); };
  return {{"index", index},
          {"kind", word_of(config.kind)},
          {"up", is_live && port.is_up},
          {"since_seconds", seconds_of(now - since)},
          {"address", to_string(config.address.value_or(local.bind_address))},
          {"prefix_length", config.prefix_length},
          {"mtu", is_live && port.mtu != 0 ? std::uint32_t{port.mtu} : config.mtu},
          {"packets_sent_total", live(port.statistics.packets_sent)},
          {"packets_received_total", live(port.statistics.packets_received)},
          {"bytes_sent_total", live(port.statistics.bytes_sent)},
          {"bytes_received_total", live(port.statistics.bytes_received)},
          {"packets_sent_per_second", live(rates.packets_sent)},
          {"packets_received_per_second", live(rates.packets_received)},
          {"bytes_sent_per_second", live(rates.bytes_sent)},
          {"bytes_received_per_second", live(rates.bytes_received)},
          {"link_changes_total", live(port.statistics.link_changes)},
          {"drops", live(port_drops(state.report(), index))},
          {"waits", live(port_waits(port.statistics))},
          {"queues", is_live ? queues_json(port) : Json::array()},
          {"cards", is_live ? cards_json(state.cards(), index) : Json::array()},
          {"members", members_json(config, port, is_live)},
          {"problems", problems.json([&](const Problem& problem) {
             // The first port lists what concerns them all.
             return problem.subject == ProblemSubject::kPort && problem.node == local.node_id &&
                    (problem.port ? problem.port->index : 0) == index;
           })}};
}

}  // namespace

Json node_status(const NodeModel& state, const ProcessFacts& process,
                 const RestartCommands& restart_commands, Nanos now) {
  const NodeConfig& config = state.config();
  const NodeReport& report = state.report();
  const NodeEntry* self = state.table().find(config.local_node.node_id);
  // A dataplane that is gone or stands still has no current values.
  const auto live = [&](const auto& figure) {
    return state.is_live() ? Json(figure) : Json(nullptr);
  };
  const NodeId id = config.local_node.node_id;
  const HealthVerdict verdict = state.verdict(now);
  return {{"schema_version", 1},
          {"node_id", config.local_node.node_id.value},
          {"name", config.local_node.name},
          {"zone", config.local_node.zone},
          {"region", config.local_node.region},
          {"cluster", config.cluster_name},
          {"address", to_string(config.local_node.bind_address)},
          {"port", config.local_node.bind_port},
          {"state", node_state_name(self->state)},
          {"ready", verdict.unready.empty()},
          {"in_sync", verdict.unsynced.empty()},
          {"unsynced_reason", verdict.unsynced},
          {"version", process.version},
          {"plain", !config.security.tls_enabled},
          {"dataplane", dataplane_json(state, process, restart_commands, now)},
          {"control",
           {{"process_id", process.process_id},
            {"uptime_seconds", seconds_of(now - process.started)},
            {"socket", config.control.socket}}},
          {"host_socket", config.host.socket},
          {"metrics_listen", process.metrics_listen},
          {"config_file", process.config_file},
          {"config_version", process.config_version},
          {"config_gaps", describe(state.known().gaps)},
          {"consensus", consensus_json(state)},
          {"idle", word_of(state.has_report() ? report.idle : config.cpu.idle_of_io())},
          {"links_up", std::popcount(state.links_up())},
          {"links_total", links_total(state)},
          {"applications", live(state.applications().count)},
          {"buffers_total", live(report.buffers)},
          {"buffers_free", live(report.buffers_free)},
          {"loops", loops_json(state)},
          {"cores", cores_json(config.cpu, process)},
          {"messages_delivered_total", live(report.node.messages_delivered)},
          {"messages_local_total", live(report.node.messages_local)},
          {"drops", live(node_drops(report))},
          {"problems", ProblemList(state, restart_commands, now).json([id](const Problem& problem) {
             return concerns(problem, id);
           })}};
}

Json cluster_status(const NodeModel& state, const RestartCommands& restart_commands, Nanos now) {
  Json nodes = Json::array();
  for (const NodeEntry& entry : state.table().nodes())
    nodes.push_back(summary_json(state, entry, now));
  return {{"schema_version", 1},
          {"cluster", state.config().cluster_name},
          {"plain", !state.config().security.tls_enabled},
          {"leader", leader_json(state)},
          {"history", cluster_history_json(state, now)},
          {"mode", mode_json(state)},
          {"byzantine", slots_json(state)},
          {"seen_by", state.config().local_node.node_id.value},
          {"nodes", std::move(nodes)},
          {"problems",
           ProblemList(state, restart_commands, now).json([](const Problem&) { return true; })}};
}

Json port_list(const NodeModel& state, const RestartCommands& restart_commands, Nanos now) {
  const ProblemList problems(state, restart_commands, now);
  Json ports = Json::array();
  for (std::size_t i = 0; i < state.config().ports.size() && i < NodeReport::kPortsMax; ++i) {
    ports.push_back(port_json(state, i, problems, now));
  }
  return {{"schema_version", 2},
          {"ports", std::move(ports)},
          {"problems",
           problems.json([&](const Problem& problem) { return hides_all(problem, state); })}};
}

Json link_list(const NodeModel& state, std::optional<NodeId> peer,
               const RestartCommands& restart_commands, Nanos now) {
  Json links = Json::array();
  const ProblemList problems(state, restart_commands, now);
  for (const NodeReport::LinkRow& link : state.links()) {
    if (!peer || link.peer == *peer) links.push_back(link_json(state, link, problems, now));
  }
  return {{"schema_version", 1},
          {"node_id", state.config().local_node.node_id.value},
          {"links", std::move(links)},
          {"problems",
           problems.json([&](const Problem& problem) { return hides_all(problem, state); })}};
}

Json app_list(const NodeModel& state, const RestartCommands& restart_commands, Nanos now) {
  Json applications = Json::array();
  const host::ApplicationsReport& report = state.applications();
  for (std::size_t i = 0; state.is_attached() && i < report.count; ++i) {
    applications.push_back(application_json(state, report.rows[i], now));
  }
  return {{"schema_version", 1},
          {"node_id", state.config().local_node.node_id.value},
          {"applications", std::move(applications)},
          {"problems",
           ProblemList(state, restart_commands, now).json(about(ProblemSubject::kProgram, state))}};
}

}  // namespace ringroad::control
