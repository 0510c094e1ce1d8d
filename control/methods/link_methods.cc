// The links to other nodes: their state, a new session, a message there and back.
#include "absl/strings/str_cat.h"
#include "control/methods/method.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Client = std::shared_ptr<RpcClient>;

constexpr std::uint64_t kPingBytes = 64;

NodeId peer_in(const Json& params) { return NodeId{params.at("peer_id").get<std::uint16_t>()}; }

std::string no_peer(const MethodParts& parts, NodeId peer) {
  std::string ids;
  for (const PeerConfig& known : parts.state.config().cluster_nodes) {
    absl::StrAppend(&ids, ids.empty() ? "" : ", ", known.node_id.value);
  }
  return absl::StrCat("no peer with id ", peer.value,
                      " is configured; those that are: ", ids.empty() ? "none" : ids);
}

// Nothing when such a peer is configured, and a dataplane is there to ask.
std::optional<RpcError> peer_fault(const MethodParts& parts, NodeId peer) {
  if (peer == parts.state.config().local_node.node_id) {
    return RpcError::not_found(
        absl::StrCat("node ", peer.value, " is this node itself: it has no link to itself"));
  }
  if (parts.state.find_peer(peer) == nullptr) return RpcError::not_found(no_peer(parts, peer));
  return fault_of_dataplane(parts);
}

// Nothing when the dataplane did what it was told.
std::optional<RpcError> outcome_fault(const MethodParts& parts,
                                      const DataplaneChannel::Outcome& outcome, NodeId peer) {
  using host::ControlResult;
  switch (outcome.answer) {
    case DataplaneChannel::Answer::kUnreachable:
      return RpcError::unreachable("the dataplane went away meanwhile");
    case DataplaneChannel::Answer::kTimedOut:
      // The dataplane may have stopped just before the command.
      if (auto fault = fault_of_dataplane(parts)) return fault;
      return RpcError::timed_out(absl::StrCat("node ", peer.value, ": no answer in time"));
    case DataplaneChannel::Answer::kBusy:
      return RpcError::busy("the dataplane has too many commands in flight; try again");
    case DataplaneChannel::Answer::kAnswered:
      break;
  }
  switch (outcome.result) {
    case ControlResult::kDone:
      return std::nullopt;
    case ControlResult::kNoSuchNode:
      return RpcError::not_found(no_peer(parts, peer));
    case ControlResult::kNotConnected:
      return RpcError::unreachable(absl::StrCat("the link to node ", peer.value, " is not up"));
    case ControlResult::kNotSent:
    case ControlResult::kUnknown:
      return RpcError::unreachable(
          absl::StrCat("the link to node ", peer.value, " went down meanwhile"));
    case ControlResult::kNoReceiver:
      return RpcError::unreachable(
          absl::StrCat("node ", peer.value, " has nobody there who answers"));
    case ControlResult::kBusy:
      return RpcError::busy("the dataplane has too many requests in flight; try again");
    default:
      return RpcError::failed(describe(outcome.result));
  }
}

RpcResult list(MethodParts& parts, const Json& params) {
  std::optional<NodeId> peer;
  if (params.contains("peer_id")) peer = peer_in(params);
  if (peer && parts.state.find_peer(*peer) == nullptr) {
    return RpcError::not_found(no_peer(parts, *peer));
  }
  return link_list(parts.state, peer, parts.restart_commands, monotonic_now());
}

asio::awaitable<RpcResult> reset(MethodParts& parts, Json params, Client) {
  const NodeId peer = peer_in(params);
  if (auto fault = peer_fault(parts, peer)) co_return *fault;
  const host::ControlCommand command = make_command(host::ControlCommandKind::kResetLink, peer);
  const DataplaneChannel::Outcome outcome =
      co_await parts.channel.request(command, kAnswerPatience);
  if (auto fault = outcome_fault(parts, outcome, peer)) co_return *fault;
  const Nanos done = monotonic_now();
  co_await see_report(parts, [done](const NodeReport& report) { return report.time > done; });
  co_return Json{{"schema_version", 1}, {"peer_id", peer.value}};
}

asio::awaitable<RpcResult> ping(MethodParts& parts, Json params, Client) {
  const NodeId peer = peer_in(params);
  if (auto fault = peer_fault(parts, peer)) co_return *fault;
  host::ControlCommand command = make_command(host::ControlCommandKind::kPing, peer);
  command.length = static_cast<std::uint32_t>(params.value("bytes", kPingBytes));
  for (std::uint32_t i = 0; i < command.length; ++i) command.payload[i] = static_cast<std::byte>(i);
  const Nanos timeout = seconds_in(params, "timeout_seconds", 1);
  const DataplaneChannel::Outcome outcome = co_await parts.channel.request(command, timeout);
  if (auto fault = outcome_fault(parts, outcome, peer)) co_return *fault;
  co_return Json{{"schema_version", 1},
                 {"peer_id", peer.value},
                 {"bytes", command.length},
                 {"round_trip_seconds", static_cast<double>(outcome.value) / 1e9}};
}

}  // namespace

std::vector<Method> link_methods() {
  return {{.name = "link.list", .read = list},
          {.name = "link.reset", .act = reset},
          {.name = "ping", .act = ping}};
}

}  // namespace ringroad::control
