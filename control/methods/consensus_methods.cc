// The node's part in consensus: its state, its log, the members of the cluster, and draining.
#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "control/core/partition.h"
#include "control/methods/method.h"
#include "dataplane/client/registry.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr std::uint64_t kEntriesUnlessAsked = 20;
constexpr std::chrono::milliseconds kLookPause{50};  // between two looks at who leads
constexpr std::chrono::seconds kAskAgain{1};         // that a node shall lead

// By the numbers of dist_registry.h.
constexpr const char* kRoles[] = {"follower", "candidate", "leader", "pre-candidate"};
constexpr const char* kEntryKinds[] = {"empty", "request", "members"};
constexpr const char* kChanges[] = {"votes", "follows", "is removed", "leads"};

Json node_or_null(raft_node_id_t node) { return node == 0 ? Json(nullptr) : Json(node); }

// Only the leader knows how far the others are.
Json members_json(const dist_consensus_status_t& status) {
  const bool leads = status.role == DIST_CONSENSUS_LEADER;
  Json members = Json::array();
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const bool votes = (status.voters >> i & 1) != 0;
    if (!votes && (status.learners >> i & 1) == 0) continue;
    const bool is_active = i + 1 == status.node || status.is_active[i];
    members.push_back({{"node_id", i + 1},
                       {"votes", votes},
                       {"match_index", leads ? Json(status.match[i]) : Json(nullptr)},
                       {"active", leads ? Json(is_active) : Json(nullptr)},
                       {"snapshot_received_bytes", nullptr},
                       {"snapshot_expected_bytes", nullptr}});
  }
  return members;
}

Json status_json(const dist_consensus_status_t& s) {
  return Json{{"schema_version", 1},
              {"node_id", s.node},
              {"role", kRoles[s.role % std::size(kRoles)]},
              {"leader_id", node_or_null(s.leader)},
              {"term", s.term},
              {"commit_index", s.commit},
              {"applied_index", s.applied},
              {"first_index", s.first},
              {"last_index", s.last},
              {"durable_index", s.durable},
              {"snapshot_index", s.snapshot},
              {"voters", ids_of(s.voters)},
              {"learners", ids_of(s.learners)},
              {"joint", s.is_joint},
              {"members", members_json(s)},
              {"drained", s.is_drained},
              {"wants_room", s.wants_room},
              {"zone_rule_degraded", s.zone_rule_degraded},
              {"stopped", s.stopped[0] == '\0' ? Json(nullptr) : Json(s.stopped)},
              {"elections_won_total", s.elections_won},
              {"entries_applied_total", s.entries_applied},
              {"reads_total", s.reads},
              {"snapshots_made_total", s.snapshots_made},
              {"snapshots_installed_total", s.snapshots_installed},
              {"requests_waiting", s.requests_waiting},
              {"requests",
               {{"answered", s.answered},
                {"no_leader", s.no_leader},
                {"no_quorum", s.no_quorum},
                {"log_full", s.log_full},
                {"timed_out", s.timed_out}}},
              {"registry_revision", s.revision},
              {"log_position", s.log_position},
              {"keys", s.keys},
              {"leases", s.leases},
              {"sessions", s.sessions},
              // Control knows these: add_trouble().
              {"entries_behind", nullptr},
              {"behind_seconds", nullptr},
              {"leader_changes_in_a_minute", nullptr},
              {"leases_still_seconds", nullptr},
              {"flush_seconds", nullptr},
              {"disk_slow", nullptr},
              {"change_waits_seconds", nullptr}};
}

// How full the replicated state is. Null: the dataplane is of an earlier release.
void add_room(const host::ConsensusReport& report, Json& result) {
  using Room = host::ConsensusReport::Room;
  const auto add = [&result](const char* used_key, const char* most_key, const Room& room) {
    const bool is_known = room.most > 0;
    if (used_key != nullptr) result[used_key] = is_known ? Json(room.used) : Json(nullptr);
    result[most_key] = is_known ? Json(room.most) : Json(nullptr);
  };
  add(nullptr, "keys_max", report.keys_room);
  add("registry_bytes", "registry_bytes_max", report.bytes_room);
  add(nullptr, "leases_max", report.leases_room);
  add(nullptr, "sessions_max", report.sessions_room);
  add("log_bytes", "log_bytes_max", report.log_bytes_room);
  add("history_bytes", "history_bytes_max", report.history_bytes_room);
}

RpcResult status(dist_registry_t* registry, const Json& params) {
  dist_consensus_status_t s{};
  auto error = dist_consensus_status(registry, timeout_ms(params), &s);
  host::ConsensusReport report{};
  if (error == DIST_REGISTRY_OK) error = registry->report(timeout_ms(params), report);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  Json result = status_json(s);
  add_room(report, result);
  return result;
}

Json bytes_or_null(std::uint64_t bytes, const ConsensusTrouble& trouble) {
  return trouble.arriving_bytes_total == 0 ? Json(nullptr) : Json(bytes);
}

// What lies behind the problems that cluster.status names, and whom the leader sends a snapshot.
void add_trouble(const ConsensusTrouble& trouble, const ClusterView& view, Json& result) {
  result["entries_behind"] = trouble.entries_behind;
  result["behind_seconds"] = seconds_of(trouble.behind_for);
  result["leader_changes_in_a_minute"] = trouble.leader_changes;
  result["leases_still_seconds"] = seconds_of(trouble.clock_still_for);
  result["flush_seconds"] = seconds_of(trouble.flush_time);
  result["disk_slow"] = (trouble.problems & kProblemDiskSlow) != 0;
  result["change_waits_seconds"] = seconds_of(trouble.change_waits_for);
  for (Json& member : result["members"]) {
    const NodeId id{member["node_id"].get<std::uint16_t>()};
    const NodeView* node = view.find(id);
    const ConsensusTrouble its = id == view.self() ? trouble
                                 : node == nullptr ? ConsensusTrouble{}
                                                   : node->trouble_at(monotonic_now());
    member["snapshot_received_bytes"] = bytes_or_null(its.arriving_bytes, its);
    member["snapshot_expected_bytes"] = bytes_or_null(its.arriving_bytes_total, its);
  }
}

// The last stage that an entry has reached; each includes those before it.
const char* stage_text(std::uint64_t index, const dist_consensus_log_t& log) {
  if (index <= log.applied) return "applied";
  if (index <= log.commit) return "committed";
  return index <= log.durable ? "durable" : "in memory";
}

Json entry_json(const dist_consensus_entry_t& entry, const dist_consensus_log_t& log) {
  return {{"index", entry.index},
          {"term", entry.term},
          {"kind", entry.kind < std::size(kEntryKinds) ? kEntryKinds[entry.kind] : "unknown"},
          {"stage", stage_text(entry.index, log)},
          {"asked_at_node_id", node_or_null(entry.node)},
          {"size_bytes", entry.size},
          {"what", entry.what}};
}

RpcResult log(dist_registry_t* registry, const Json& params) {
  const std::uint64_t wanted = params.value("count", kEntriesUnlessAsked);
  dist_consensus_log_t log{};
  std::uint32_t count = 0;
  auto error = dist_consensus_log(registry, 0, timeout_ms(params), nullptr, &count, &log);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  const std::uint64_t last_ones = log.last + 1 - std::min(wanted, log.last + 1 - log.first);
  std::uint64_t next = std::max(params.value("from", last_ones), log.first);
  std::array<dist_consensus_entry_t, 64> page;
  Json entries = Json::array();
  while (entries.size() < wanted && next <= log.last) {
    count = static_cast<std::uint32_t>(std::min(page.size(), wanted - entries.size()));
    error = dist_consensus_log(registry, next, timeout_ms(params), page.data(), &count, &log);
    // The log was compacted between two pages: the entries that are left follow.
    if (error == DIST_REGISTRY_COMPACTED) {
      next = log.first;
      continue;
    }
    if (error != DIST_REGISTRY_OK) return error_of(error);
    if (count == 0) break;
    for (std::uint32_t i = 0; i < count; ++i) entries.push_back(entry_json(page[i], log));
    next = page[count - 1].index + 1;
  }
  return Json{
      {"schema_version", 1},        {"first_index", log.first},     {"last_index", log.last},
      {"commit_index", log.commit}, {"durable_index", log.durable}, {"applied_index", log.applied},
      {"entries", entries}};
}

Json changed(const dist_consensus_status_t& status, raft_node_id_t node,
             dist_consensus_change_t change) {
  return {{"schema_version", 1},
          {"node_id", node},
          {"change", kChanges[change]},
          {"voters", ids_of(status.voters)},
          {"learners", ids_of(status.learners)},
          {"leader_id", node_or_null(status.leader)}};
}

// The voters that would be left, and which of them the leader has not heard of lately.
RpcError loses_quorum(const dist_consensus_status_t& status, raft_node_id_t node,
                      dist_consensus_change_t change) {
  const std::uint64_t bit = node_bit(NodeId{static_cast<std::uint16_t>(node)});
  const std::uint64_t left =
      change == DIST_CONSENSUS_ADD ? status.voters | bit : status.voters & ~bit;
  std::uint64_t silent = 0;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const bool is_silent = status.role == DIST_CONSENSUS_LEADER && !status.is_active[i];
    if (is_silent && i + 1 != status.node) silent |= left & (std::uint64_t{1} << i);
  }
  if (left == 0) return RpcError::conflict("nothing is changed: it is the only voter");
  std::string text = absl::StrCat("nothing is changed: the voters would be ", describe_nodes(left),
                                  ", of which no majority answers and stores");
  if (silent != 0) absl::StrAppend(&text, " (silent: ", describe_nodes(silent), ")");
  return RpcError::conflict(absl::StrCat(text,
                                         "; mend: start those that are down, or mend their disks; "
                                         "or insist with --force: nothing can be written then "
                                         "until they are back"));
}

// Answers when the members are so.
template <dist_consensus_change_t kChange>
RpcResult change(dist_registry_t* registry, const Json& params) {
  const auto node = params.at("node_id").get<raft_node_id_t>();
  const std::uint32_t patience_ms = timeout_ms(params);
  const bool may_lose_quorum = params.value("may_lose_quorum", false);
  const auto error = registry->change(kChange, node, patience_ms, may_lose_quorum);
  if (error != DIST_REGISTRY_OK && error != DIST_REGISTRY_LOSES_QUORUM) return error_of(error);
  dist_consensus_status_t s{};
  const auto unknown = dist_consensus_status(registry, patience_ms, &s);
  if (unknown != DIST_REGISTRY_OK) return error_of(unknown);
  if (error != DIST_REGISTRY_OK) return loses_quorum(s, node, kChange);
  return changed(s, node, kChange);
}

// Answers when the node leads. A leader gives a hand-over up after an election timeout, so it is
// asked again.
RpcResult transfer(dist_registry_t* registry, const Json& params) {
  using Clock = std::chrono::steady_clock;
  const auto node = params.at("node_id").get<raft_node_id_t>();
  const std::uint32_t patience_ms = timeout_ms(params);
  const Clock::time_point deadline = Clock::now() + std::chrono::milliseconds(patience_ms);
  Clock::time_point next_ask = Clock::now();
  for (;;) {
    if (Clock::now() >= next_ask) {
      const auto error = registry->change(DIST_CONSENSUS_TRANSFER, node, patience_ms);
      if (error != DIST_REGISTRY_OK && error != DIST_REGISTRY_TRANSFERRING) return error_of(error);
      next_ask = Clock::now() + kAskAgain;
    }
    dist_consensus_status_t s{};
    const auto error = dist_consensus_status(registry, patience_ms, &s);
    if (error != DIST_REGISTRY_OK) return error_of(error);
    if (s.leader == node) return changed(s, node, DIST_CONSENSUS_TRANSFER);
    if (Clock::now() >= deadline) {
      return RpcError::timed_out(absl::StrCat(
          "node ", node, " was asked to lead, and does not yet: it is down, or lacks entries; ",
          "next: ringroad raft status --node ", node));
    }
    std::this_thread::sleep_for(kLookPause);
  }
}

bool has_handed_over(const dist_consensus_status_t& status) {
  return status.role != DIST_CONSENSUS_LEADER && status.leader != status.node;
}

RpcError still_leads(const dist_consensus_status_t& status) {
  return RpcError::timed_out(
      absl::StrCat("node ", status.node, " takes no new work, and ",
                   has_handed_over(status) ? "nobody leads yet"
                                           : "still leads: no other voter answers that has all of "
                                             "its log",
                   "; next: ringroad raft status --node ", status.node,
                   "; undo: ringroad node undrain ", status.node));
}

// Drains this node, or ends that. A node that led has handed over when another one leads.
template <dist_consensus_change_t kChange>
RpcResult drain(dist_registry_t* registry, const Json& params) {
  using Clock = std::chrono::steady_clock;
  const std::uint32_t patience_ms = timeout_ms(params);
  const Clock::time_point begun = Clock::now();
  dist_consensus_status_t s{};
  auto error = dist_consensus_status(registry, patience_ms, &s);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  const bool led = s.role == DIST_CONSENSUS_LEADER;
  error = dist_consensus_change(registry, kChange, s.node, patience_ms);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  const bool hands_over = led && kChange == DIST_CONSENSUS_DRAIN;
  const Clock::time_point deadline = Clock::now() + std::chrono::milliseconds(patience_ms);
  for (;;) {
    error = dist_consensus_status(registry, patience_ms, &s);
    if (error != DIST_REGISTRY_OK) return error_of(error);
    if (!hands_over || (has_handed_over(s) && s.leader != 0)) break;
    if (Clock::now() >= deadline) return still_leads(s);
    std::this_thread::sleep_for(kLookPause);
  }
  return Json{{"schema_version", 1},
              {"node_id", s.node},
              {"drained", s.is_drained},
              {"led", led},
              {"leader_id", node_or_null(s.leader)},
              {"requests_waiting", s.requests_waiting},
              {"seconds", std::chrono::duration<double>(Clock::now() - begun).count()}};
}

// A drained node hands leadership over again at once. What nodes tell may be some seconds old.
std::string refuses_to_lead(const ClusterView& view, const Json& params) {
  const auto id = params.at("node_id").get<std::uint16_t>();
  const NodeView* node = view.find(NodeId{id});
  const bool is_drained = node != nullptr && node->is_fresh(monotonic_now()) &&
                          node->summary->consensus == ConsensusPart::kDrained;
  if (!is_drained) return "";
  return absl::StrCat("node ", id, " is drained, and would hand leadership over again; mend: ",
                      "ringroad node undrain ", id);
}

// A drained node that still leads is a state in between, which nobody needs to see.
template <bool kIsDrained>
bool shows(const NodeReport& report, NodeId self) {
  const ConsensusCounts& consensus = report.consensus;
  return !consensus.is_here ||
         (consensus.is_drained == kIsDrained && !(kIsDrained && consensus.leader == self));
}

}  // namespace

std::vector<Method> consensus_methods() {
  return {
      {.name = "raft.status", .ask = status, .adds = add_trouble},
      {.name = "raft.log", .ask = log},
      {.name = "cluster.add", .ask = change<DIST_CONSENSUS_ADD_LEARNER>},
      {.name = "cluster.promote", .ask = change<DIST_CONSENSUS_ADD>},
      {.name = "cluster.remove", .ask = change<DIST_CONSENSUS_REMOVE>},
      {.name = "cluster.transfer_leader", .ask = transfer, .refuses = refuses_to_lead},
      {.name = "node.drain", .ask = drain<DIST_CONSENSUS_DRAIN>, .shows = shows<true>},
      {.name = "node.undrain", .ask = drain<DIST_CONSENSUS_UNDRAIN>, .shows = shows<false>},
  };
}

}  // namespace ringroad::control
