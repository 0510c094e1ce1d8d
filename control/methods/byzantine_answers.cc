#include "control/methods/byzantine_answers.h"

#include <algorithm>
#include <bit>
#include <span>

#include "absl/strings/str_cat.h"
#include "control/core/partition.h"
#include "control/state/answers.h"
#include "dataplane/base/hex.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using host::ConsensusReport;
using host::MembershipRequest;
using host::MembershipVerb;

// As `ringroad cluster` calls the change.
const char* change_word(MembershipVerb verb) {
  return verb == MembershipVerb::kAddLearner ? "add"
         : verb == MembershipVerb::kAdd      ? "promote"
                                             : "remove";
}

const ConsensusReport::Byzantine::Node& told_of(const ConsensusReport& report, NodeId node) {
  return report.byzantine.nodes[node.value - 1];
}

bool has_key(const ConsensusReport& report, NodeId node) {
  return std::ranges::any_of(told_of(report, node).key, [](std::uint8_t one) { return one != 0; });
}

// The report leaves out the byte that all keys begin with. With it, this is a prefix of the key as
// the founding file has it.
std::string key_beginning(const ConsensusReport& report, NodeId node) {
  return absl::StrCat("04", hex_of(told_of(report, node).key));
}

bool is_heard(const ConsensusReport& report, NodeId node) {
  return node.value == report.node || report.members[node.value - 1].is_active != 0;
}

Json wish_json(const ConsensusReport::Byzantine::Node& node) {
  if (node.wishes_for_node == 0) return nullptr;
  return {{"change", change_word(node.wishes_to)}, {"node_id", node.wishes_for_node}};
}

// The voter that an operator should ask next: if there is one, a heard and honest bystander.
NodeId next_voter(const ConsensusReport& report, std::uint64_t voters, NodeId changed) {
  NodeId best;
  int best_rank = -1;
  for_each_node(voters, [&](NodeId node) {
    const int rank = (has_node(report.byzantine.accused, node) ? 0 : 4) +
                     (is_heard(report, node) ? 2 : 0) + (node == changed ? 0 : 1);
    if (rank <= best_rank) return;
    best = node;
    best_rank = rank;
  });
  return best;
}

std::string next_command(const ConsensusReport& report, const MembershipRequest& request,
                         std::uint64_t voters) {
  return absl::StrCat("; next: ringroad cluster ", change_word(request.verb), " ", request.node,
                      request.may_lose_quorum != 0 ? " --force" : "", " --node ",
                      next_voter(report, voters, NodeId{request.node}).value);
}

}  // namespace

Json byzantine_json(const ConsensusReport& report) {
  if (!is_byzantine(report)) return nullptr;
  const ConsensusReport::Byzantine& mode = report.byzantine;
  const std::uint64_t all = report.voters | report.learners;
  Json members = Json::array(), offers = Json::array();
  for_each_node(all, [&](NodeId node) {
    const bool is_self = node.value == report.node;
    members.push_back(
        {{"node_id", node.value},
         {"votes", has_node(report.voters, node)},
         {"key_begins_hex", key_beginning(report, node)},
         {"applied_slot", is_self ? mode.applied_slot : report.members[node.value - 1].match},
         {"heard", is_heard(report, node)},
         {"delay_ms", mode.delay_ms[node.value - 1]},
         {"wish", wish_json(told_of(report, node))}});
  });
  for_each_node(~all, [&](NodeId node) {
    if (!has_key(report, node)) return;
    offers.push_back({{"node_id", node.value}, {"key_begins_hex", key_beginning(report, node)}});
  });
  return {{"epoch", report.term},
          {"slot", mode.slot},
          {"finalized_slot", mode.finalized_slot},
          {"applied_slot", mode.applied_slot},
          {"liars_max", mode.liars_max},
          {"quorum", mode.quorum},
          {"abstains", mode.abstains != 0},
          {"accused", ids_of(mode.accused)},
          {"with_evidence", ids_of(mode.with_evidence)},
          {"members", std::move(members)},
          {"offered_keys", std::move(offers)}};
}

Json evidence_json(const ConsensusReport& report) {
  const bool is_on = is_byzantine(report);
  return {{"schema_version", 1},
          {"mode", mode_name(is_on)},
          {"cluster_hex", is_on ? Json(hex_of(report.byzantine.cluster)) : Json(nullptr)},
          {"evidence", Json::array()}};
}

Json piece_json(std::uint16_t node, const host::EvidenceRow& row) {
  Json statements = Json::array();
  for (const host::EvidenceRow::Signed& one : row.both) {
    statements.push_back(
        {{"text_hex", hex_of(one.text)}, {"signature_hex", hex_of(one.signature)}});
  }
  return {{"node_id", node}, {"key_hex", hex_of(row.key)}, {"statements", statements}};
}

RpcError needs_others(const ConsensusReport& report, const MembershipRequest& request) {
  std::uint64_t wishers = 0;
  for_each_node(report.voters, [&](NodeId node) {
    const auto& told = told_of(report, node);
    const bool is_alike = told.wishes_for_node == request.node && told.wishes_to == request.verb;
    if (is_alike || node.value == report.node) wishers |= node_bit(node);
  });
  const auto count = static_cast<std::uint64_t>(std::popcount(wishers));
  const std::string text =
      absl::StrCat("not done yet: ", describe_nodes(wishers), count == 1 ? " wishes" : " wish",
                   " to ", change_word(request.verb), " node ", request.node);
  // The last wish may have come since the answer.
  if (count > report.byzantine.liars_max) {
    return RpcError::conflict(
        absl::StrCat(text, ", which is enough; next: ringroad consensus status"));
  }
  const std::uint64_t missing = report.byzantine.liars_max + 1 - count;
  RpcError error = RpcError::conflict(
      absl::StrCat(text, "; ", missing, missing == 1 ? " more voter" : " more voters",
                   " must ask for the same within 10 minutes",
                   next_command(report, request, report.voters & ~wishers)));
  error.details = {{"reason", "needs_others"},
                   {"missing", missing},
                   {"voters", ids_of(report.voters & ~wishers)}};
  return error;
}

RpcError lacks_key(const ConsensusReport& report, std::uint16_t node) {
  if (has_node(report.byzantine.with_outdated_founding, NodeId{node})) {
    RpcError error = RpcError::conflict(absl::StrCat(
        "nothing is changed: node ", node, " has an outdated founding file, so liars could give ",
        "it a false state; fix: make its directory again, from a founding whose voter lines name ",
        describe_nodes(report.voters), "; next: ringroad consensus status"));
    error.details = {{"reason", "outdated_founding"}};
    return error;
  }
  if (has_key(report, NodeId{node})) {
    return RpcError::conflict(absl::StrCat(
        "nothing is changed: node ", node, " offers the key of another member; fix: make its ",
        "directory again with a key of its own; next: ringroad consensus status"));
  }
  return RpcError::conflict(absl::StrCat(
      "nothing is changed: node ", node, " has offered no key of its own to node ", report.node,
      "; fix: start it in the Byzantine mode, with a directory made from this cluster's founding ",
      "file; next: ringroad link show ", node));
}

RpcError may_not_wish(const ConsensusReport& report, const MembershipRequest& request) {
  return RpcError::conflict(absl::StrCat("nothing is changed: only voters change the members, and ",
                                         "node ", report.node, " is none",
                                         next_command(report, request, report.voters)));
}

}  // namespace ringroad::control
