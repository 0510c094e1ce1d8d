// Ends a machine's access: together with its removal from consensus, or afterwards.
//
// A removal first writes a request into the cluster's record. So the members revoke the machine as
// soon as it is no member, also if this process ends before it has answered.
#include "absl/strings/str_cat.h"
#include "control/cluster/record_keeper.h"
#include "control/methods/method.h"
#include "control/tls/list_exchange.h"
#include "control/tls/revocation_lists.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

Facts facts_of(const RemovalPlan& plan, std::string_view prefix = "") {
  Facts facts;
  for (const std::string& name : plan.facts) {
    if (name.starts_with(prefix)) facts[name] = {};
  }
  return facts;
}

RpcError needs_choice(NodeId node, const RemovalPlan& plan) {
  RpcError error = RpcError::conflict(absl::StrCat(
      "nothing is changed: node ", node.value,
      " has issued the certificates below; fix: add --issued keep, or --issued revoke if the "
      "machine may have been misused"));
  error.details = {{"issued", Json::array()}};
  for (const RemovalPlan::Issued& one : plan.people) {
    error.faults.push_back(absl::StrCat(
        one.uri.empty() ? "one whose name is not recorded" : one.uri, ", valid until ", one.ends));
    error.details["issued"].push_back({{"uri", one.uri}, {"valid_until", one.ends}});
  }
  return error;
}

RpcError delayed_by(NodeId node) {
  const std::string reason = absl::StrCat("node ", node.value, " has its turn to stop");
  RpcError error = RpcError::conflict("nothing is changed yet: " + reason);
  error.details = {{"risks", Json::array({reason})}, {"waits_for", reason}};
  return error;
}

bool is_member(const MethodParts& parts, NodeId node) {
  return parts.state.is_live() && has_node(parts.state.report().consensus.members, node);
}

// Only a node that can issue acts on it. Its new list also reaches nodes that have no quorum.
void ask_for_list(MethodParts& parts, NodeId node) {
  for_each_node(parts.state.links_up(), [&](NodeId peer) {
    (void)parts.channel.send(peer, host::kSystemRenewal, make_revoke_request(node));
  });
}

std::uint64_t nodes_linked_to(MethodParts& parts, NodeId node) {
  parts.refresh();
  const NodeTable& table = parts.state.table();
  if (node == table.self()) return parts.state.links_up();
  const Nanos now = monotonic_now();
  return table.mask_of([&](const NodeEntry& entry) {
    if (entry.node == table.self()) return has_node(parts.state.links_up(), node);
    return entry.is_fresh(now) && has_node(entry.record.summary->links_up, node);
  });
}

// Needs no quorum. Answers when the revocation holds on this node, and all links to the revoked one
// are down.
asio::awaitable<RpcResult> revoke(MethodParts& parts, Json params, std::shared_ptr<RpcClient>) {
  const NodeId node{params.at("node_id").get<std::uint16_t>()};
  const bool is_self = node == parts.state.table().self();
  const Nanos timeout = seconds_in(params, "timeout_seconds", 5);
  co_await see_report(
      parts, [node](const NodeReport& now) { return !has_node(now.consensus.members, node); });
  if (!parts.state.config().security.tls_enabled) {
    co_return RpcError::failed(
        "this cluster uses no certificates; fix: stop the node, or block its address");
  }
  if (!is_self && is_member(parts, node)) {
    co_return RpcError::failed(absl::StrCat(
        "node ", node.value, " is a member; fix: ringroad cluster remove ", node.value));
  }
  const auto plan = parts.keys.plan_removal(node, false, false);
  if (!plan.ok()) co_return RpcError::of(plan.status());
  ask_for_list(parts, node);
  if (plan->facts.empty()) {
    co_return RpcError::not_found(
        absl::StrCat("no certificate of node ", node.value,
                     " is known; fix: if it has one, revoke that with ringroad cert revoke"));
  }
  parts.keeper.learn(facts_of(*plan));
  const auto holds_here = [&] {
    return std::ranges::all_of(plan->facts, [&](const std::string& name) {
      return parts.keys.trust_facts().contains(name);
    });
  };
  const auto is_over = [&] { return holds_here() && nodes_linked_to(parts, node) == 0; };
  co_await parts.keeper.until(is_over, timeout * 3);
  if (!holds_here()) {
    co_return RpcError::timed_out(
        "this node has not stored the revocation; fix: see the log of its control process");
  }
  Json result = {{"schema_version", 1},
                 {"node_id", node.value},
                 {"still_linked", ids_of(nodes_linked_to(parts, node))},
                 {"other_roots", other_roots(parts.state.config().security.tls_directory)}};
  co_return result;
}

}  // namespace

asio::awaitable<RpcResult> remove_and_revoke(MethodParts& parts, Json params, Removal remove) {
  const NodeId node{params.at("node_id").get<std::uint16_t>()}, self = parts.state.table().self();
  const Nanos begun = monotonic_now(), timeout = seconds_in(params, "timeout_seconds", 5);
  co_await parts.keeper.catch_up(timeout / 2);
  const bool keeps_access = params.value("keep_access", false);
  const auto plan =
      parts.keys.plan_removal(node, keeps_access, params.value("issued", "") == "revoke");
  if (!plan.ok()) co_return RpcError::of(plan.status());
  if (!plan->people.empty() && !params.contains("issued")) co_return needs_choice(node, *plan);

  const bool has_authority = parts.state.table().at(node).record.can_issue() &&
                             !parts.state.known().certificate.do_voters_issue;
  // An empty request still replaces an earlier one that was not to keep the access.
  RecordKeeper& keeper = parts.keeper;
  std::string revocations;
  for (const auto& [fact, nothing] : facts_of(*plan, kRevokedFacts)) revocations += fact + " ";
  keeper.learn(facts_of(*plan, kValidFacts));
  const std::string name =
      keeper.reconciler().request_removal(node, revocations, keeper.record(), monotonic_now());
  const auto is_written = [&] {
    return keeper.reconciler().is_written(name, keeper.record(), self);
  };
  const auto is_over = [&] {
    return is_written() || !is_member(parts, node) || !is_member(parts, self) ||
           parts.state.report().consensus.leader == kNoNode;
  };
  co_await keeper.until(is_over, timeout / 2);
  const NodeId stopping = is_written() && !params.value("may_lose_quorum", false)
                              ? Reconciler::delays_removal(node, *keeper.record(), keeper.observe())
                              : kNoNode;
  params["timeout_seconds"] =
      seconds_of(std::max(timeout - (monotonic_now() - begun), timeout / 2));

  // Without the request, consensus is still asked, since its refusal says more than a timeout. But
  // a node that is no member could not record its own revocation.
  RpcResult removed = RpcError::failed(
      "nothing is changed: the cluster's record takes no writes; next: ringroad cluster status");
  if (stopping != kNoNode) {
    removed = delayed_by(stopping);
  } else if (is_written() || node != self || revocations.empty() || !is_member(parts, self)) {
    removed = co_await remove(std::move(params));
  }
  const bool is_byzantine = parts.state.config().consensus.mode == ConsensusMode::kByzantine;
  if (auto* const result = std::get_if<Json>(&removed)) {
    const bool has_none = keeps_access || !parts.state.config().security.tls_enabled;
    if (has_none || !plan->facts.empty()) (*result)["revoked"] = !has_none;
    // A new machine with that id must not find the request.
    const auto is_tidy = [&] {
      const Record* const record = keeper.record();
      return node == self || !is_member(parts, self) ||
             (record != nullptr && !has_node(record->members().all(), node) &&
              record->entry_of(self, name) == nullptr);
    };
    const bool was_written = is_written();
    if (!was_written) keeper.reconciler().retract(name);
    if (!keeps_access && has_authority) (*result)["has_authority"] = true;
    co_await keeper.until(is_tidy, seconds(1));
    // The only voter has to store the removal first, which its reconciler sees to.
    if (!was_written || keeper.membership().voters != node_bit(self)) keeper.learn(facts_of(*plan));
  } else if (std::get<RpcError>(removed).kind != "timed_out" && !is_byzantine) {
    keeper.reconciler().retract(name);
  }
  co_return removed;
}

std::vector<Method> removal_methods() { return {{.name = "certificate.revoke", .act = revoke}}; }

}  // namespace ringroad::control
