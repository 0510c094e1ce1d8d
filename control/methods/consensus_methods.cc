// The node's part in consensus: its state, its log, evidence, the cluster's members, and draining.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "asio/this_coro.hpp"
#include "consensus/client/consensus_questions.h"
#include "consensus/replica/needed_right.h"
#include "control/base/wait_for_call.h"
#include "control/core/partition.h"
#include "control/core/table_problems.h"
#include "control/methods/byzantine_answers.h"
#include "control/methods/method.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Result = asio::awaitable<RpcResult>;
using host::ConsensusReport;
using host::MembershipVerb;

constexpr std::uint64_t kEntriesUnlessAsked = 20;
constexpr Nanos kLookPause = milliseconds(50);  // between two looks at who leads
constexpr Nanos kAskAgain = seconds(1);         // that a node shall lead

// By the numbers of dist_registry.h.
constexpr const char* kRoles[] = {"follower", "candidate", "leader", "pre-candidate"};
constexpr const char* kEntryKinds[] = {"empty", "request", "members"};
constexpr const char* kChanges[] = {"votes", "follows", "is removed", "leads"};

Json node_or_null(raft_node_id_t node) { return node == 0 ? Json(nullptr) : Json(node); }
bool leads(const ConsensusReport& report) { return report.role == DIST_CONSENSUS_LEADER; }

RpcError malformed() { return error_of({.error = DIST_REGISTRY_BAD_REQUEST}); }

// Returns why there is no report.
asio::awaitable<std::optional<RpcError>> look(RegistryCall& call, ConsensusReport& report) {
  const RegistryQuestion question{.verb = host::RegistryVerb::kStatus};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of(reply);
  const auto read = read_report(reply.body);
  if (!read) co_return malformed();
  report = *read;
  co_return std::nullopt;
}

asio::awaitable<RegistryReply> ask_for_change(RegistryCall& call, MembershipVerb verb,
                                              std::uint16_t node, bool may_lose_quorum = false) {
  const host::MembershipRequest request{
      .verb = verb, .may_lose_quorum = static_cast<std::uint8_t>(may_lose_quorum), .node = node};
  const RegistryQuestion question = question_of(request);
  RegistryReply reply = co_await call.ask(question);
  co_return reply;
}

// Under Raft only the leader knows who answers.
bool knows_who_answers(const ConsensusReport& report) {
  return leads(report) || is_byzantine(report);
}

// Only Raft's leader knows how far the others' logs are.
Json members_json(const ConsensusReport& status) {
  const bool knows_logs = leads(status) && !is_byzantine(status);
  Json members = Json::array();
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const bool votes = (status.voters >> i & 1) != 0;
    if (!votes && (status.learners >> i & 1) == 0) continue;
    const bool is_active = i + 1 == status.node || status.members[i].is_active != 0;
    members.push_back({{"node_id", i + 1},
                       {"votes", votes},
                       {"match_index", knows_logs ? Json(status.members[i].match) : Json(nullptr)},
                       {"active", knows_who_answers(status) ? Json(is_active) : Json(nullptr)},
                       {"snapshot_received_bytes", nullptr},
                       {"snapshot_expected_bytes", nullptr}});
  }
  return members;
}

Json status_json(const ConsensusReport& s) {
  using enum host::RegistryOutcome;
  const auto ended = [&s](host::RegistryOutcome outcome) {
    return s.answers[static_cast<std::size_t>(outcome)];
  };
  return Json{{"schema_version", 1},
              {"node_id", s.node},
              {"mode", mode_name(is_byzantine(s))},
              {"byzantine", byzantine_json(s)},
              {"role", kRoles[s.role % std::size(kRoles)]},
              {"leader_id", node_or_null(s.leader)},
              {"term", s.term},
              {"level", s.level},
              {"commit_index", s.commit},
              {"applied_index", s.applied},
              {"first_index", s.first},
              {"last_index", s.last},
              {"durable_index", s.stable},
              {"snapshot_index", s.snapshot},
              {"voters", ids_of(s.voters)},
              {"learners", ids_of(s.learners)},
              {"joint", s.is_joint != 0},
              {"members", members_json(s)},
              {"drained", s.is_drained != 0},
              {"streams_whole", s.checks_streams == 0},
              {"wants_room", s.wants_room != 0},
              {"zone_rule_degraded", s.zone_rule_degraded != 0},
              {"stopped", s.stopped[0] == '\0' ? Json(nullptr) : Json(s.stopped)},
              {"elections_won_total", s.elections_won},
              {"entries_applied_total", s.entries_applied},
              {"reads_total", s.reads},
              {"snapshots_made_total", s.snapshots_made},
              {"snapshots_installed_total", s.snapshots_installed},
              {"requests_waiting", s.requests_waiting},
              {"requests",
               {{"answered", ended(kDone)},
                {"no_leader", ended(kNoLeader)},
                {"no_quorum", ended(kNoQuorum)},
                {"log_full", ended(kLogFull)},
                {"timed_out", ended(kTimedOut)}}},
              {"registry_revision", s.revision},
              {"log_position", s.log_position},
              {"keys", s.keys},
              {"leases", s.leases},
              {"sessions", s.sessions},
              // Control knows these: add_trouble().
              {"halted", nullptr},
              {"voters_settled", nullptr},
              {"entries_behind", nullptr},
              {"behind_seconds", nullptr},
              {"leader_changes_in_a_minute", nullptr},
              {"leases_still_seconds", nullptr},
              {"flush_seconds", nullptr},
              {"disk_slow", nullptr},
              {"files_lost", nullptr},
              {"streams",
               {{"states", nullptr},
                {"unchecked_entries", nullptr},
                {"missing_entries", nullptr},
                {"lost_entries", nullptr}}},
              {"change_waits_seconds", nullptr},
              {"tables", nullptr},
              {"smallest_member_id", nullptr}};
}

// How full the replicated state is.
void add_room(const ConsensusReport& report, Json& result) {
  using Room = ConsensusReport::Room;
  const auto add = [&result](const char* used_key, const char* most_key, const Room& room) {
    if (used_key != nullptr) result[used_key] = room.used;
    result[most_key] = room.most;
  };
  add(nullptr, "keys_max", report.keys_room);
  add("registry_bytes", "registry_bytes_max", report.bytes_room);
  add(nullptr, "leases_max", report.leases_room);
  add(nullptr, "sessions_max", report.sessions_room);
  add("log_bytes", "log_bytes_max", report.log_bytes_room);
  add("history_bytes", "history_bytes_max", report.history_bytes_room);
}

Result status(RegistryCall& call, const Json& /*params*/) {
  ConsensusReport report;
  const std::optional<RpcError> error = co_await look(call, report);
  if (error) co_return *error;
  Json result = status_json(report);
  add_room(report, result);
  co_return result;
}

// The node does not judge it: whoever gets the result checks the signatures.
Result evidence(RegistryCall& call, const Json& /*params*/) {
  ConsensusReport report;
  const std::optional<RpcError> error = co_await look(call, report);
  if (error) co_return *error;
  Json result = evidence_json(report);
  for (std::uint16_t node = 1; node <= kNodesMax; ++node) {
    if (!has_node(report.byzantine.with_evidence, NodeId{node})) continue;
    const RegistryQuestion question = question_for_evidence(node);
    const RegistryReply reply = co_await call.ask(question);
    if (!reply.ok()) co_return error_of(reply);
    const auto row = read_evidence_row(reply.body);
    if (row) result["evidence"].push_back(piece_json(node, *row));
  }
  co_return result;
}

Json bytes_or_null(std::uint64_t bytes, const ConsensusTrouble& trouble) {
  return trouble.arriving_bytes_total == 0 ? Json(nullptr) : Json(bytes);
}

Json streams_json(const StreamHealth& health) {
  Json states = Json::array();
  for (std::size_t i = 0; i < kStreamStateNames.size(); ++i) {
    if (health.is(static_cast<StreamState>(i))) states.push_back(kStreamStateNames[i]);
  }
  return {{"states", std::move(states)},
          {"unchecked_entries", health.entries_left},
          {"missing_entries", health.entries_missing},
          {"lost_entries", health.entries_lost}};
}

Json tables_json(const TableUses& tables) {
  Json rows = Json::array();
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const StateTableUse& use = tables[i];
    const bool has_holder = use.holder[0] != '\0';
    const char* const state = is_full(use) ? "full" : is_nearly_full(use) ? "nearly_full" : "ok";
    rows.push_back({{"name", kStateTableNames[i]},
                    {"state", state},
                    {"used", use.used},
                    {"limit", use.limit == 0 ? Json(nullptr) : Json(use.limit)},
                    {"holder", has_holder ? Json(use.holder.data()) : Json(nullptr)},
                    {"holder_used", has_holder ? Json(use.holder_used) : Json(nullptr)}});
  }
  return rows;
}

// What lies behind the problems that cluster.status names, and whom the leader sends a snapshot.
void add_trouble(const ConsensusCounts& counts, const ConsensusTrouble& trouble,
                 const NodeTable& table, const HealthVerdict& verdict, Json& result) {
  result["halted"] = verdict.is_halted;
  result["tables"] = tables_json(counts.tables);
  result["smallest_member_id"] = node_or_null(counts.smallest_member.value);
  result["entries_behind"] = trouble.entries_behind;
  result["behind_seconds"] = seconds_of(trouble.behind_for);
  result["leader_changes_in_a_minute"] = trouble.leader_changes;
  result["leases_still_seconds"] = seconds_of(trouble.clock_still_for);
  result["flush_seconds"] = seconds_of(trouble.flush_time);
  result["disk_slow"] = (trouble.problems & kProblemDiskSlow) != 0;
  result["files_lost"] = counts.lost_files != LostFiles::kNone;
  result["streams"] = streams_json(table.find(table.self())->record.streams);
  result["change_waits_seconds"] = seconds_of(trouble.change_waits_for);
  for (Json& member : result["members"]) {
    const NodeId id{member["node_id"].get<std::uint16_t>()};
    const NodeEntry* node = table.find(id);
    const ConsensusTrouble its = id == table.self() ? trouble
                                 : node == nullptr  ? ConsensusTrouble{}
                                                    : node->trouble_at(monotonic_now());
    member["snapshot_received_bytes"] = bytes_or_null(its.arriving_bytes, its);
    member["snapshot_expected_bytes"] = bytes_or_null(its.arriving_bytes_total, its);
  }
}

// The last stage that an entry has reached; each includes those before it.
const char* stage_text(std::uint64_t index, const host::LogPage& log) {
  if (index <= log.applied) return "applied";
  if (index <= log.commit) return "committed";
  return index <= log.stable ? "durable" : "in memory";
}

Json entry_json(host::LogRow entry, const host::LogPage& log, bool is_restricted) {
  if (is_restricted) consensus::redact(entry);
  const auto kind = static_cast<std::size_t>(entry.kind);
  return {{"index", entry.index},
          {"term", entry.term},
          {"kind", kind < std::size(kEntryKinds) ? kEntryKinds[kind] : "unknown"},
          {"stage", stage_text(entry.index, log)},
          {"asked_at_node_id", node_or_null(entry.node)},
          {"size_bytes", entry.size_bytes},
          {"what", entry.what}};
}

// The first question is for the log's bounds alone.
Result log(RegistryCall& call, const Json& params) {
  const std::uint64_t wanted = params.value("count", kEntriesUnlessAsked);
  host::LogRequest request{};
  host::LogPage page{};
  Json entries = Json::array();
  do {
    const RegistryQuestion question = question_of(request);
    const RegistryReply reply = co_await call.ask(question);
    if (reply.error == DIST_REGISTRY_OTHER_MODE) {
      co_return RpcError::failed(
          "the Byzantine mode orders blocks in slots, and has no list of entries to show; next: "
          "ringroad consensus status");
    }
    if (!reply.ok()) co_return error_of(reply);
    const auto read = read_log_rows(reply.body, request.count);
    if (!read) co_return malformed();
    page = read->page;
    for (const host::LogRow& row : read->rows)
      entries.push_back(entry_json(row, page, call.is_restricted()));
    if (request.count == 0) {
      const std::uint64_t last_ones = page.last + 1 - std::min(wanted, page.last + 1 - page.first);
      request.from = params.value("from", last_ones);
    } else if (read->rows.empty()) {
      break;
    } else {
      request.from = read->rows.back().index + 1;  // or the first that a compaction has left
    }
    request.count = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(host::kLogRowsMax, wanted - entries.size()));
  } while (request.count > 0 && request.from <= page.last);
  Json result = {{"schema_version", 1},          {"first_index", page.first},
                 {"last_index", page.last},      {"commit_index", page.commit},
                 {"durable_index", page.stable}, {"applied_index", page.applied}};
  result["entries"] = std::move(entries);
  co_return result;
}

Json changed(const ConsensusReport& status, std::uint16_t node, MembershipVerb verb) {
  return {{"schema_version", 1},
          {"node_id", node},
          {"change", kChanges[static_cast<std::size_t>(verb)]},
          {"voters", ids_of(status.voters)},
          {"learners", ids_of(status.learners)},
          {"liars_max", is_byzantine(status) ? Json(status.byzantine.liars_max) : Json(nullptr)},
          {"leader_id", node_or_null(status.leader)}};
}

// A refusal that the client may override. `make` gives the error its kind.
RpcError refusal(RpcError (*make)(std::string), const std::string& risk, const char* advice,
                 bool loses_entries = false) {
  RpcError error = make(absl::StrCat("nothing is changed: ", risk, advice));
  error.details = {{"risks", Json::array({risk})}, {"loses_entries", loses_entries}};
  return error;
}

// A refusal that ends by itself.
RpcError delay(RpcError (*make)(std::string), const std::string& progress, bool loses_entries) {
  RpcError error = refusal(make, progress, "", loses_entries);
  error.message = "nothing is changed yet: " + progress;
  error.details["waits_for"] = progress;
  return error;
}

// The voters that would be left, and which of them were not heard of lately.
RpcError loses_quorum(const ConsensusReport& status, std::uint16_t node, MembershipVerb verb) {
  const std::uint64_t bit = node_bit(NodeId{node});
  const std::uint64_t left =
      verb == MembershipVerb::kAdd ? status.voters | bit : status.voters & ~bit;
  std::uint64_t silent = 0;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const bool is_silent = knows_who_answers(status) && status.members[i].is_active == 0;
    if (is_silent && i + 1 != status.node) silent |= left & (std::uint64_t{1} << i);
  }
  if (left == 0) return refusal(RpcError::conflict, "it is the only voter", "");
  std::string text =
      absl::StrCat("the voters would be ", describe_nodes(left), ", of which no ",
                   is_byzantine(status) ? "quorum answers" : "majority answers and stores");
  if (silent != 0) absl::StrAppend(&text, " (silent: ", describe_nodes(silent), ")");
  return refusal(RpcError::conflict, text,
                 "; fix: start those that are down, or fix their disks; "
                 "or insist with --force: nothing can be written then "
                 "until they are back");
}

std::string reason_in(const RegistryReply& reply) {
  return std::string(reply.body.empty() ? "it may drop a needed copy of a stream"
                                        : text_in(reply.reader().rest()));
}

bool is_explained_by_report(dist_registry_error_t error) {
  return error == DIST_REGISTRY_LOSES_QUORUM || error == DIST_REGISTRY_NEEDS_OTHERS ||
         error == DIST_REGISTRY_UNKNOWN_KEY || error == DIST_REGISTRY_NOT_VOTER ||
         error == DIST_REGISTRY_NOT_MEMBER;
}

RpcError why_not_changed(const RegistryReply& reply, const ConsensusReport& report,
                         const host::MembershipRequest& request) {
  if (reply.error == DIST_REGISTRY_LOSES_QUORUM) {
    RpcError error = loses_quorum(report, request.node, request.verb);
    if (reply.body.empty()) return error;
    absl::StrAppend(&error.message, "; also, ", reason_in(reply));
    error.details["risks"].push_back(reason_in(reply));
    error.details["loses_entries"] = request.verb == MembershipVerb::kRemove;
    return error;
  }
  if (!is_byzantine(report) && reply.error == DIST_REGISTRY_NOT_VOTER) {
    return RpcError::failed(absl::StrCat("nothing is changed: node ", request.node,
                                         " is no member; fix: ringroad cluster add ",
                                         request.node));
  }
  if (!is_byzantine(report)) return error_of(reply);
  if (reply.error == DIST_REGISTRY_UNKNOWN_KEY) return lacks_key(report, request.node);
  if (!has_node(report.voters, NodeId{report.node})) return may_not_wish(report, request);
  return reply.error == DIST_REGISTRY_NEEDS_OTHERS ? needs_others(report, request)
                                                   : error_of(reply);
}

// Answers when the members are so.
Result change(RegistryCall& call, const Json& params, MembershipVerb verb) {
  const auto node = params.at("node_id").get<std::uint16_t>();
  const bool may_lose_quorum = params.value("may_lose_quorum", false);
  const RegistryReply reply = co_await ask_for_change(call, verb, node, may_lose_quorum);
  if (reply.error == DIST_REGISTRY_LOSES_STREAM) {
    const bool removes = verb == MembershipVerb::kRemove;
    if (reply.answer().more) co_return delay(RpcError::conflict, reason_in(reply), removes);
    co_return refusal(RpcError::conflict, reason_in(reply),
                      removes ? "; or insist with --force, and lose what only that node has"
                              : "; or insist with --force",
                      removes);
  }
  if (!reply.ok() && !is_explained_by_report(reply.error)) co_return error_of(reply);
  ConsensusReport report;
  const std::optional<RpcError> error = co_await look(call, report);
  if (error) co_return *error;
  if (reply.ok()) co_return changed(report, node, verb);
  const host::MembershipRequest request{
      .verb = verb, .may_lose_quorum = static_cast<std::uint8_t>(may_lose_quorum), .node = node};
  co_return why_not_changed(reply, report, request);
}

// Answers when the node leads. A leader gives a hand-over up after an election timeout, so it is
// asked again.
Result transfer(RegistryCall& call, const Json& params) {
  const auto node = params.at("node_id").get<std::uint16_t>();
  asio::steady_timer pause(co_await asio::this_coro::executor);
  const Nanos deadline = monotonic_now() + call.patience();
  ConsensusReport report;
  for (Nanos next_ask;;) {
    if (monotonic_now() >= next_ask) {
      const RegistryReply reply = co_await ask_for_change(call, MembershipVerb::kTransfer, node);
      if (reply.error == DIST_REGISTRY_OTHER_MODE) {
        co_return RpcError::failed(
            "in the Byzantine mode voters lead in turn; node drain passes a node's turns on");
      }
      if (!reply.ok() && reply.error != DIST_REGISTRY_TRANSFERRING) co_return error_of(reply);
      next_ask = monotonic_now() + kAskAgain;
    }
    const std::optional<RpcError> error = co_await look(call, report);
    if (error) co_return *error;
    if (report.leader == node) co_return changed(report, node, MembershipVerb::kTransfer);
    if (monotonic_now() >= deadline) {
      co_return RpcError::timed_out(absl::StrCat(
          "node ", node, " was asked to lead, and does not yet: it is down, or lacks entries; ",
          "next: ringroad raft status --node ", node));
    }
    co_await wait_for(pause, kLookPause);
  }
}

bool has_handed_over(const ConsensusReport& status) {
  return !leads(status) && status.leader != status.node;
}

RpcError still_leads(const ConsensusReport& status) {
  return RpcError::timed_out(absl::StrCat(
      "node ", status.node, " takes no new work, and ",
      has_handed_over(status) ? "nobody leads yet"
                              : "still leads: each other voter is drained, down or behind",
      "; next: ringroad raft status --node ", status.node, "; undo: ringroad node undrain ",
      status.node));
}

// Drains this node, or ends that. A node that led has handed over when another one leads. In the
// Byzantine mode there is nothing to wait for: a drained node passes each of its turns on.
Result drain(RegistryCall& call, const Json& /*params*/, MembershipVerb verb) {
  asio::steady_timer pause(co_await asio::this_coro::executor);
  const Nanos begun = monotonic_now();
  ConsensusReport report;
  std::optional<RpcError> error = co_await look(call, report);
  if (error) co_return *error;
  const bool led = leads(report) && !is_byzantine(report);
  const RegistryReply reply = co_await ask_for_change(call, verb, report.node);
  if (!reply.ok()) co_return error_of(reply);
  const bool hands_over = led && verb == MembershipVerb::kDrain;
  const Nanos deadline = monotonic_now() + call.patience();
  for (;;) {
    error = co_await look(call, report);
    if (error) co_return *error;
    if (!hands_over || (has_handed_over(report) && report.leader != 0)) break;
    if (monotonic_now() >= deadline) co_return still_leads(report);
    co_await wait_for(pause, kLookPause);
  }
  Json result = {{"schema_version", 1},
                 {"node_id", report.node},
                 {"drained", report.is_drained != 0},
                 {"led", led},
                 {"leader_id", node_or_null(report.leader)},
                 {"requests_waiting", report.requests_waiting},
                 {"seconds", seconds_of(monotonic_now() - begun)}};
  co_return result;
}

template <auto kMethod, MembershipVerb kVerb>
Result with(RegistryCall& call, const Json& params) {
  return kMethod(call, params, kVerb);
}

// A drained node hands leadership over again at once. What nodes tell may be some seconds old.
std::optional<RpcError> refuses_to_lead(const NodeTable& table, const NetworkShape& /*network*/,
                                        const HealthVerdict& /*verdict*/, const Json& params) {
  const auto id = params.at("node_id").get<std::uint16_t>();
  const NodeEntry* node = table.find(NodeId{id});
  const bool is_drained = node != nullptr && node->is_fresh(monotonic_now()) &&
                          node->record.summary->consensus == ConsensusPart::kDrained;
  if (!is_drained) return std::nullopt;
  return RpcError::failed(absl::StrCat(
      "node ", id,
      " is drained, and would hand leadership over again; fix: ", "ringroad node undrain ", id));
}

// Consensus checks only that the voters answer the present leader, which may be the one that goes.
std::optional<RpcError> refuses_to_remove(const NodeTable& table, const NetworkShape& network,
                                          const HealthVerdict& /*verdict*/, const Json& params) {
  const std::string risk =
      describe_stranding(table, network, NodeId{params.at("node_id").get<std::uint16_t>()});
  if (risk.empty() || params.value("may_lose_quorum", false)) return std::nullopt;
  return refusal(RpcError::failed, risk, "; or insist with --force");
}

std::optional<RpcError> refuses_to_drain(const NodeTable& /*table*/,
                                         const NetworkShape& /*network*/,
                                         const HealthVerdict& verdict, const Json& params) {
  if (verdict.drain_obstacle.empty() || params.value("force", false)) return std::nullopt;
  if (verdict.is_drain_delayed) return delay(RpcError::failed, verdict.drain_obstacle, false);
  return refusal(RpcError::failed, verdict.drain_obstacle, "; or insist with --force");
}

// A drained node that still leads is a state in between, which nobody needs to see.
template <bool kIsDrained>
bool shows(const NodeReport& report, NodeId self) {
  const ConsensusCounts& consensus = report.consensus;
  const bool still_has_lead = kIsDrained && consensus.leader == self && !consensus.byzantine.is_on;
  return !consensus.is_here || (consensus.is_drained == kIsDrained && !still_has_lead);
}

}  // namespace

Result consensus_status(RegistryCall& call, const Json& params) { return status(call, params); }

Result add_learner(RegistryCall& call, const Json& params) {
  return change(call, params, MembershipVerb::kAddLearner);
}

Result promote_member(RegistryCall& call, const Json& params) {
  return change(call, params, MembershipVerb::kAdd);
}

Result current_founding(RegistryCall& call, const Json& /*params*/) {
  const RegistryQuestion question = question_for_founding();
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of(reply);
  if (reply.body.empty()) co_return RpcError::failed("the cluster has too many voters to list");
  co_return Json(std::string(reinterpret_cast<const char*>(reply.body.data()), reply.body.size()));
}

Result remove_member(RegistryCall& call, const Json& params) {
  return change(call, params, MembershipVerb::kRemove);
}

std::vector<Method> consensus_methods() {
  using enum MembershipVerb;
  return {
      {.name = "raft.status", .ask = status, .adds = add_trouble},
      {.name = "raft.log", .ask = log},
      {.name = "consensus.evidence", .ask = evidence},
      {.name = "cluster.add", .ask = add_learner},
      {.name = "cluster.promote", .ask = promote_member},
      {.name = "cluster.remove", .ask = remove_member, .refuses = refuses_to_remove},
      {.name = "cluster.transfer_leader", .ask = transfer, .refuses = refuses_to_lead},
      {.name = "node.drain",
       .ask = with<drain, kDrain>,
       .shows = shows<true>,
       .refuses = refuses_to_drain},
      {.name = "node.undrain", .ask = with<drain, kUndrain>, .shows = shows<false>},
  };
}

}  // namespace ringroad::control
