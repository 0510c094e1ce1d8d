// A method of the control interface: its name, and the function that answers it. Each source file
// of this folder holds the functions of one subject and, at its end, the table of their rows.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "control/balance/balancing.h"
#include "control/base/worker.h"
#include "control/capture/capture.h"
#include "control/capture/trace.h"
#include "control/config/configuration.h"
#include "control/discovery/discovery.h"
#include "control/process/dataplane_channel.h"
#include "control/registry/registry_calls.h"
#include "control/rpc/interface.h"
#include "control/rpc/server.h"
#include "control/services/services.h"
#include "control/state/answers.h"
#include "control/state/node_model.h"
#include "control/tls/credentials.h"
#include "control/tls/joining.h"

namespace ringroad::control {

class LinkKeys;
class RecordKeeper;

// The parts of the process that methods use. All outlive the methods.
struct MethodParts {
  const RpcInterface& interface;
  NodeModel& state;
  const RestartCommands& restart_commands;
  DataplaneChannel& channel;
  Configuration& configuration;
  Services& services;
  Capture& capture;
  Trace& trace;
  RegistryCalls& registry;
  Joining& joining;
  Balancing& balancing;
  std::function<ProcessFacts()> process;
  std::function<void()> refresh;  // reads the dataplane's latest report into `state`
  // Why the dataplane can't be asked, with the command that fixes it. Empty: it can.
  std::function<std::string()> dataplane_fault;
  Worker& worker;
  // The node's own credentials. Null: none are in force.
  std::function<std::shared_ptr<const Credentials>()> credentials;
  Discovery& discovery;
  LinkKeys& keys;
  RecordKeeper& keeper;
};

// Exactly one of `read`, `act` and `ask` is set. Parameters have passed the method's schema,
// without its defaults filled in.
struct Method {
  std::string name;
  // Answers at once from `state`, which was refreshed just before.
  std::function<RpcResult(MethodParts& parts, const nlohmann::json& params)> read = {};
  // Waits without blocking the event loop.
  std::function<asio::awaitable<RpcResult>(MethodParts& parts, nlohmann::json params,
                                           std::shared_ptr<RpcClient> client)>
      act = {};
  // Asks consensus, and nothing else of the process: so the CLI can do it while control is away.
  RegistryCalls::Method ask = nullptr;
  // Whether a report shows what `ask` changed. The answer waits for that, as see_report() does.
  bool (*shows)(const NodeReport& report, NodeId self) = nullptr;
  // Why `ask` would be in vain or harmful, by what is known here.
  std::optional<RpcError> (*refuses)(const NodeTable& table, const NetworkShape& network,
                                     const HealthVerdict& verdict,
                                     const nlohmann::json& params) = nullptr;
  // Adds to the result of `ask` what this process knows: of its own node, and of the others.
  void (*adds)(const ConsensusCounts& counts, const ConsensusTrouble& own, const NodeTable& table,
               const HealthVerdict& verdict, nlohmann::json& result) = nullptr;
};

std::vector<Method> status_methods();
std::vector<Method> link_methods();
std::vector<Method> member_methods();
std::vector<Method> network_methods();
std::vector<Method> config_methods();
std::vector<Method> capture_methods();
std::vector<Method> trace_methods();
std::vector<Method> certificate_methods();
std::vector<Method> service_methods();
std::vector<Method> consensus_methods();
std::vector<Method> registry_methods();
std::vector<Method> stream_methods();
std::vector<Method> replicated_methods();
std::vector<Method> signature_methods();
std::vector<Method> balance_methods();
std::vector<Method> record_methods();
std::vector<Method> removal_methods();

// The functions of raft.status, cluster.add, cluster.promote and cluster.remove.
asio::awaitable<RpcResult> consensus_status(RegistryCall& call, const nlohmann::json& params);
asio::awaitable<RpcResult> add_learner(RegistryCall& call, const nlohmann::json& params);
asio::awaitable<RpcResult> promote_member(RegistryCall& call, const nlohmann::json& params);
asio::awaitable<RpcResult> remove_member(RegistryCall& call, const nlohmann::json& params);
// In the Byzantine mode: the text of a founding file that lists the current voters.
asio::awaitable<RpcResult> current_founding(RegistryCall& call, const nlohmann::json& params);
// Takes a member out by `remove`, and ends its access as the parameters of cluster.remove say.
// `remove` gets the parameters with the time that is left.
using Removal = std::function<asio::awaitable<RpcResult>(nlohmann::json params)>;
asio::awaitable<RpcResult> remove_and_revoke(MethodParts& parts, nlohmann::json params,
                                             Removal remove);
// Makes "key", which goes after "ttl_seconds". The error is a conflict if the key exists.
asio::awaitable<RpcResult> claim_key(RegistryCall& call, const nlohmann::json& params);

// A time among the parameters, or `missing` seconds.
inline Nanos seconds_in(const nlohmann::json& params, const char* key, double missing) {
  return Nanos{static_cast<std::int64_t>(params.value(key, missing) * 1e9)};
}

// Whether /rights applies to the client now.
bool is_restricted(const MethodParts& parts, const RpcClient* client);

// The error for a local user who may not use consensus.
std::optional<RpcError> fault_of_consensus_access(const MethodParts& parts,
                                                  const RpcClient* client);
// The error while no dataplane is attached that moves.
std::optional<RpcError> fault_of_dataplane(const MethodParts& parts);

// Waits until `shows` accepts a report of the dataplane, or for a second. After that the client's
// next question sees the change that it asked for.
asio::awaitable<void> see_report(MethodParts& parts, std::function<bool(const NodeReport&)> shows);

}  // namespace ringroad::control
