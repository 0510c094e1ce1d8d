#include "control/methods/methods.h"

#include "absl/strings/str_cat.h"
#include "asio/steady_timer.hpp"
#include "asio/this_coro.hpp"
#include "control/base/wait_for_call.h"
#include "control/cluster/record_keeper.h"
#include "dataplane/base/check.h"
#include "dataplane/host/permits.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

// What /rights allows the caller of one method. It has its own copy of the rules, since they can be
// reloaded during the call.
class CallerRights {
 public:
  CallerRights(const MethodParts& parts, const RpcClient* client, RpcRights needed) {
    if (needed == RpcRights::kNone || !is_restricted(parts, client)) return;
    const PeerIdentity* const user = client->user();
    const Rights& rights = parts.state.config().rights;
    std::vector<gid_t> groups = user->groups;
    groups.push_back(user->group);
    permit_ = permits_.emplace(rights).slot_of(user->user, std::move(groups)).load();
  }

  // Null if the caller is unrestricted.
  const Permit* permit() const { return permit_; }

 private:
  std::optional<host::Permits> permits_;
  const Permit* permit_ = nullptr;
};

asio::awaitable<RpcResult> ask_consensus(MethodParts& parts, const Method& method,
                                         nlohmann::json params, std::shared_ptr<RpcClient> client,
                                         const Permit* permit) {
  // A dataplane that stands still would not answer. One that control has not found yet may be
  // there all the same.
  if (parts.state.is_attached()) {
    if (auto fault = fault_of_dataplane(parts)) co_return *fault;
  }
  if (method.refuses != nullptr) {
    parts.refresh();
    const NodeModel& state = parts.state;
    const std::optional<RpcError> refusal =
        method.refuses(state.table(), state.network(), state.verdict(monotonic_now()), params);
    if (refusal) co_return *refusal;
  }
  RpcResult result =
      co_await parts.registry.run(method.ask, std::move(params), std::move(client), permit);
  if (method.shows != nullptr && !std::holds_alternative<RpcError>(result)) {
    const NodeId self = parts.state.config().local_node.node_id;
    co_await see_report(
        parts, [&method, self](const NodeReport& report) { return method.shows(report, self); });
  }
  if (auto* answer = std::get_if<nlohmann::json>(&result); answer && method.adds != nullptr) {
    parts.refresh();
    const NodeModel& state = parts.state;
    if (state.is_live())
      method.adds(state.report().consensus, state.trouble(), state.table(),
                  state.verdict(monotonic_now()), *answer);
    if (answer->contains("voters_settled")) {
      (*answer)["voters_settled"] =
          Reconciler::are_voters_settled(parts.keeper.record(), parts.keeper.observe());
    }
  }
  co_return result;
}

}  // namespace

Methods::Methods(MethodParts parts) : parts_(std::move(parts)) {
  for (const auto& group :
       {status_methods(), member_methods(), link_methods(), network_methods(), config_methods(),
        capture_methods(), certificate_methods(), consensus_methods(), registry_methods(),
        signature_methods(), balance_methods(), service_methods(), stream_methods(),
        replicated_methods(), trace_methods(), record_methods(), removal_methods()}) {
    for (const Method& method : group) {
      RR_CHECK(parts_.interface.has_method(method.name));
      RR_CHECK(method.ask != nullptr ||
               parts_.interface.rights_of(method.name) != RpcRights::kRequests);
      methods_.emplace(method.name, method);
    }
  }
  RR_CHECK(methods_.size() == parts_.interface.methods().size());
}

asio::awaitable<RpcResult> Methods::call(std::string name, nlohmann::json params,
                                         std::shared_ptr<RpcClient> client) {
  const Method& method = methods_.at(name);
  const RpcRights needed = parts_.interface.rights_of(name);
  const CallerRights caller(parts_, client.get(), needed);
  if (needed == RpcRights::kUnrestricted && caller.permit() != nullptr) {
    co_return RpcError::denied(absl::StrCat(name, " concerns all users, and /rights restricts ",
                                            client->who(),
                                            "; fix: ask as root or the user that runs the node"));
  }
  if (method.read) {
    parts_.refresh();
    co_return method.read(parts_, params);
  }
  if (method.ask == remove_member) {
    if (auto fault = fault_of_consensus_access(parts_, client.get())) co_return *fault;
    Removal remove = [this, &method, client](nlohmann::json rest) {
      return ask_consensus(parts_, method, std::move(rest), client, nullptr);
    };
    RpcResult answer = co_await remove_and_revoke(parts_, std::move(params), std::move(remove));
    co_return answer;
  }
  if (method.ask != nullptr) {
    RpcResult answer =
        co_await ask_consensus(parts_, method, std::move(params), client, caller.permit());
    co_return answer;
  }
  RpcResult result = co_await method.act(parts_, std::move(params), std::move(client));
  co_return result;
}

bool Methods::serves(const RpcClient& client) const { return parts_.capture.serves(client); }

void Methods::on_hung_up(const RpcClient& client) { parts_.capture.on_hung_up(client); }

void Methods::on_gone(const RpcClient& client) {
  parts_.registry.on_gone(client);
  parts_.trace.on_gone(client);
}

bool is_restricted(const MethodParts& parts, const RpcClient* client) {
  return client != nullptr && client->user() != nullptr && !client->is_owner() &&
         !parts.state.config().rights.rules.empty();
}

std::optional<RpcError> fault_of_consensus_access(const MethodParts& parts,
                                                  const RpcClient* client) {
  const std::string& socket = parts.state.config().host.socket;
  if (client == nullptr || client->may_open(socket)) return std::nullopt;
  return may_not_open(absl::StrCat(socket, ": ", std::strerror(EACCES)));
}

std::optional<RpcError> fault_of_dataplane(const MethodParts& parts) {
  const std::string fault = parts.dataplane_fault();
  if (fault.empty()) return std::nullopt;
  return RpcError::unreachable(fault);
}

asio::awaitable<void> see_report(MethodParts& parts, std::function<bool(const NodeReport&)> shows) {
  asio::steady_timer timer(co_await asio::this_coro::executor);
  const Nanos begun = monotonic_now();
  while (monotonic_now() - begun < seconds(1)) {
    parts.refresh();
    if (parts.state.is_attached() && shows(parts.state.report())) co_return;
    co_await wait_for(timer, milliseconds(10));
  }
}

}  // namespace ringroad::control
