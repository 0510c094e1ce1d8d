// Requests to the cluster's record and its reconciler: stopping, shared settings, and tokens.
#include "absl/strings/str_cat.h"
#include "control/cluster/record_keeper.h"
#include "control/methods/method.h"
#include "dataplane/config/shared_settings.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Client = std::shared_ptr<RpcClient>;

// ---- stopping ----

asio::awaitable<RpcResult> may_stop(MethodParts& parts, Json params, Client client) {
  if (auto fault = fault_of_consensus_access(parts, client.get())) co_return *fault;
  RecordKeeper& keeper = parts.keeper;
  const NodeId self = parts.state.table().self();
  const Nanos timeout = seconds_in(params, "timeout_seconds", 5);
  std::string reason;
  // A control process that has just started may not have found its dataplane yet.
  const auto is_live = [&] {
    parts.refresh();
    return parts.state.is_live();
  };
  co_await keeper.until(is_live, seconds(2));
  if (params.value("cancel", false)) {
    keeper.reconciler().cancel_stop(monotonic_now());
    const auto is_over = [&] {
      return !keeper.record() || !keeper.record()->claim(self, kTurnClaim);
    };
    co_await keeper.until(is_over, timeout);
    reason = "its request was cancelled";
  } else if (parts.channel.is_turned_away()) {
    reason = "its dataplane runs, but refuses its control process: " + parts.channel.away_reason();
  } else if (parts.state.is_live()) {  // otherwise the cluster does without it already
    const auto is_granted = [&] {
      reason = keeper.reconciler().ask_to_stop(params.value("leave", false), keeper.record(),
                                               keeper.observe(), monotonic_now());
      return reason.empty();
    };
    co_await keeper.until(is_granted, timeout);
  }
  Json result = {{"schema_version", 1},
                 {"node_id", self.value},
                 {"may_stop", reason.empty()},
                 {"reason", reason}};
  co_return result;
}

// ---- settings ----

bool is_at_or_below(std::string_view key, std::string_view pointer) {
  return key.starts_with(pointer) && (key.size() == pointer.size() || key[pointer.size()] == '/');
}

// Why a voter's word cannot change the record here.
std::optional<RpcError> fault_of_vote(const MethodParts& parts) {
  const Record* const record = parts.keeper.record();
  if (record != nullptr && has_node(record->members().voters, parts.state.table().self()) &&
      parts.credentials() != nullptr) {
    return std::nullopt;
  }
  return RpcError::failed(
      "in the Byzantine mode, only running voters with certificates can change the cluster's "
      "record; fix: run this on such a node");
}

// The error while fewer than f + 1 voters have asked for the same.
RpcError needs_votes(const RecordKeeper& keeper, const std::string& name, NodeId self) {
  const Record* const record = keeper.record();
  if (record == nullptr || record->entry_of(self, name) == nullptr)
    return RpcError::timed_out("the record takes no writes; next: ringroad consensus status");
  return RpcError::conflict(absl::StrCat(
      "nothing is changed yet: in the Byzantine mode, ", record->members().liars_max + 1,
      " voters must ask for it; fix: run the same command on further voters, within "
      "10 minutes"));
}

// Whether the vote is in the record, and other voters' are still missing.
bool awaits_votes(const RecordKeeper& keeper, const std::string& name, const Fact& vote,
                  NodeId self) {
  const Record* const record = keeper.record();
  const RecordEntry* const entry = record == nullptr ? nullptr : record->entry_of(self, name);
  return entry != nullptr && entry->content == vote && !record->requests().contains(name) &&
         !covers(record->facts(), name, vote);
}

// Returns whether the record has the value.
asio::awaitable<RpcResult> share_setting(MethodParts& parts, std::string pointer, std::string value,
                                         Nanos timeout) {
  RecordKeeper& keeper = parts.keeper;
  const NodeId self = parts.state.table().self();
  const std::string name = std::string(kSettingFacts) + pointer;
  const auto known = keeper.copy().facts.find(name);
  Fact fact{(known == keeper.copy().facts.end() ? 0 : known->second.version) + 1, std::move(value)};
  const bool is_byzantine = parts.state.config().consensus.mode == ConsensusMode::kByzantine;
  if (is_byzantine) {
    if (auto fault = fault_of_vote(parts)) co_return *fault;
    // A further voter may come after the change is complete.
    if (known != keeper.copy().facts.end() && known->second.value == fact.value &&
        setting_value_in(parts.configuration.applied(), pointer) == fact.value) {
      co_return Json(true);
    }
    keeper.reconciler().propose(name, fact, monotonic_now());
  } else {
    // By the clock, so that it also replaces changes that this node has missed.
    fact.version =
        std::max(fact.version, static_cast<std::uint64_t>(wall_clock_now().count / 1'000));
    keeper.learn({{name, fact}});
  }
  const auto is_applied = [&] {
    const auto applied = keeper.copy().applied.find(name);
    return applied != keeper.copy().applied.end() && applied->second.fact >= fact;
  };
  const auto is_recorded = [&] {
    return keeper.record() != nullptr && covers(keeper.record()->facts(), name, fact);
  };
  const auto is_over = [&] {
    if (is_byzantine && awaits_votes(keeper, name, fact, self)) return true;
    return is_applied() && (is_recorded() || parts.state.table().voters() == 0);
  };
  co_await keeper.until(is_over, timeout);
  if (is_byzantine && !is_recorded()) co_return needs_votes(keeper, name, self);
  if (!is_applied()) {
    co_return RpcError::failed(
        absl::StrCat("the cluster takes the new value, but this node does "
                     "not yet: ",
                     parts.state.known().record_fault));
  }
  if (keeper.copy().facts.at(name).value != fact.value)
    co_return RpcError::conflict("another node has changed that setting meanwhile");
  co_return Json(is_recorded());
}

asio::awaitable<RpcResult> set_key(MethodParts& parts, Json params, Client client) {
  const std::string key = params.at("key");
  std::string shared;
  for (const std::string_view pointer : shared_setting_pointers()) {
    if (is_at_or_below(key, pointer)) {
      shared = pointer;
    } else if (is_at_or_below(pointer, key)) {
      co_return RpcError::invalid_params(
          absl::StrCat(key, " includes ", std::string(pointer),
                       ", which all nodes share; fix: change its keys one at a time"));
    }
  }
  const auto edited = parts.configuration.edit(
      key, params.contains("value") ? std::optional(params["value"]) : std::nullopt);
  if (!edited.ok()) {
    co_return RpcError::invalid_config("the configuration would be wrong; nothing was changed",
                                       split_lines(message_of(edited.status())));
  }
  ApplyRequest request{
      .document = edited->document, .by_owner = client->is_owner(), .dry_run = !shared.empty()};
  const RpcResult applied = co_await parts.configuration.apply(std::move(request));
  if (std::holds_alternative<RpcError>(applied)) co_return applied;

  Json result = {{"schema_version", 1},
                 {"shared", !shared.empty()},
                 {"recorded", false},
                 {"changes", std::get<Json>(applied).at("changes")}};
  if (shared.empty()) co_return result;
  if (auto fault = fault_of_consensus_access(parts, client.get())) co_return *fault;
  const RpcResult recorded =
      co_await share_setting(parts, shared, setting_value_in(edited->config, shared),
                             seconds_in(params, "timeout_seconds", 5));
  if (std::holds_alternative<RpcError>(recorded)) co_return recorded;
  result["recorded"] = std::get<Json>(recorded);
  co_return result;
}

// ---- tokens ----

// This node's own are known here before the record has them.
std::map<std::string, Record::Token> unused_tokens(MethodParts& parts) {
  const NodeId self = parts.state.table().self();
  std::map<std::string, Record::Token> tokens;
  if (parts.keeper.record() != nullptr) tokens = parts.keeper.record()->tokens();
  std::erase_if(tokens, [self](const auto& token) { return token.second.inviter == self; });
  for (const auto& [id, description] : parts.keeper.observe().tokens)
    tokens[id] = {self, description};
  return tokens;
}

RpcResult list_tokens(MethodParts& parts, const Json&) {
  Json rows = Json::array();
  for (const auto& [id, token] : unused_tokens(parts)) {
    const std::optional<TokenTerms> terms = parse_token_terms(token.description);
    const std::int64_t left = terms ? terms->ends - wall_clock_now().count / seconds(1).count : 0;
    if (left <= 0) continue;
    rows.push_back({{"id", printable(id)},
                    {"inviter_id", token.inviter.value},
                    {"node_id", terms->node == kNoNode ? Json() : Json(terms->node.value)},
                    {"left_seconds", left}});
  }
  return Json{{"schema_version", 1}, {"tokens", std::move(rows)}};
}

asio::awaitable<RpcResult> withdraw_token(MethodParts& parts, Json params, Client client) {
  const std::string id = params.at("id");
  Json result = {{"schema_version", 1}, {"id", id}};
  if (parts.joining.withdraw(id)) co_return result;
  if (auto fault = fault_of_consensus_access(parts, client.get())) co_return *fault;

  RecordKeeper& keeper = parts.keeper;
  const auto tokens = unused_tokens(parts);
  if (!tokens.contains(id)) {
    co_return RpcError::not_found(
        absl::StrCat("no unused token has the id ", id, "; next: ringroad token list"));
  }
  const bool is_byzantine = keeper.record()->members().is_byzantine;
  if (auto fault = is_byzantine ? fault_of_vote(parts) : std::nullopt) co_return *fault;
  const NodeId self = parts.state.table().self();
  const std::string name = std::string(kWithdrawRequests) + id;
  const Fact vote{.value = "asked"};
  keeper.reconciler().propose(name, vote, monotonic_now());
  const auto is_gone = [&] { return keeper.record() && !keeper.record()->tokens().contains(id); };
  const auto is_over = [&] { return is_gone() || awaits_votes(keeper, name, vote, self); };
  co_await keeper.until(is_over, seconds_in(params, "timeout_seconds", 5));
  if (is_gone()) co_return result;
  if (awaits_votes(keeper, name, vote, self)) co_return needs_votes(keeper, name, self);
  co_return RpcError::timed_out(absl::StrCat("node ", tokens.at(id).inviter.value,
                                             " has the token, and has not confirmed; fix: run this "
                                             "on that node, or stop its control process"));
}

}  // namespace

std::vector<Method> record_methods() {
  return {{.name = "node.may_stop", .act = may_stop},
          {.name = "config.set", .act = set_key},
          {.name = "token.list", .read = list_tokens},
          {.name = "token.withdraw", .act = withdraw_token}};
}

}  // namespace ringroad::control
