// The first certificate of a new machine: an invitation, and its use. A new member is then
// added to consensus by the same secret, which may also replace a member or readmit one.
#include <algorithm>
#include <bit>
#include <cstdlib>
#include <optional>

#include "absl/strings/str_cat.h"
#include "control/cluster/record_keeper.h"
#include "control/core/lifecycle/membership_policy.h"
#include "control/core/partition.h"
#include "control/methods/method.h"
#include "control/tls/issuers.h"
#include "control/tls/revocation_service.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/config/shared_settings.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

// Well within what beacons and certificates tolerate, also between two later members.
constexpr std::int64_t kClockOffsetSecondsMax = 120;
constexpr int kStrangerSeconds = 4;  // a client without a certificate is served for five
// By then the other voters know of the id from their lists.
constexpr int kIdClaimSeconds = 120;

bool is_in_byzantine_mode(const MethodParts& parts) {
  return parts.state.config().consensus.mode == ConsensusMode::kByzantine;
}

// ringroad join chooses its advice by the reason.
RpcError with_reason(RpcError error, const char* reason) {
  error.details = {{"reason", reason}};
  return error;
}

RpcError error_of_joining(const absl::Status& status) {
  const std::string text(status.message());
  if (absl::IsUnauthenticated(status)) return with_reason(RpcError::denied(text), "node_is_void");
  if (absl::IsAlreadyExists(status)) return with_reason(RpcError::denied(text), "id_in_use");
  return RpcError::of(status);
}

// An error of consensus must not look like a refusal of the token, or an unreachable inviter.
RpcError as_failure(const RpcError& error) {
  RpcError failure = RpcError::failed(error.message);
  failure.details = error.details;
  return failure;
}

std::uint64_t members_of(const MethodParts& parts) {
  return parts.state.is_live() ? parts.state.report().consensus.members : 0;
}

bool has_link(const MethodParts& parts, NodeId node) {
  const NodeReport::LinkRow* const link = parts.state.find_link(node);
  return link != nullptr && link->state == LinkState::kUp;
}

// A node that is only listed in /cluster_nodes does not use its id yet: a machine may ask for it.
Issuer issuer_of(const MethodParts& parts, NodeId wanted = kNoNode) {
  const NodeConfig& config = parts.state.config();
  std::uint64_t taken = node_bit(config.local_node.node_id) | members_of(parts);
  for (const PeerConfig& peer : config.cluster_nodes) {
    if (peer.node_id != wanted || has_link(parts, wanted)) taken |= node_bit(peer.node_id);
  }
  return {.directory = config.security.tls_issuer,
          .cluster = config.cluster_name,
          .own = config.security.tls_directory,
          .taken = taken,
          .wanted = wanted,
          .reuses_ids = !is_in_byzantine_mode(parts)};
}

NodeId wanted_in(const Json& params) { return NodeId{params.value("node_id", kNoNode.value)}; }

RpcResult make_token(MethodParts& parts, const Json& params) {
  const std::string listen = parts.process().remote_listen;
  if (listen.empty()) {
    return RpcError::failed(
        "no other machine can ask this node; fix: an address and port in /control/remote/listen");
  }
  std::uint64_t first = 0;
  for (const Json& id : params.value("first_members", Json::array()))
    first |= node_bit(NodeId{id.get<std::uint16_t>()});
  if (params.contains("node_id") == (first != 0))
    return RpcError::invalid_params("/params: expected node_id or first_members");
  const auto invitation =
      first != 0 ? parts.joining.invite_member(issuer_of(parts), first, monotonic_now())
                 : parts.joining.invite(issuer_of(parts),
                                        NodeId{params.at("node_id").get<std::uint16_t>()},
                                        monotonic_now());
  if (!invitation.ok()) return RpcError::of(invitation.status());
  return Json{{"schema_version", 1},  {"secret", invitation->secret},
              {"id", invitation->id}, {"authority_sha256", invitation->authority},
              {"listen", listen},     {"valid_seconds", kInvitationLasts.count / 1'000'000'000}};
}

// A token names this node's issuing key. If that key is new, it has yet to sign the certificate
// that the node shows to a joining machine.
asio::awaitable<RpcResult> invite(MethodParts& parts, Json params, std::shared_ptr<RpcClient>) {
  const auto is_current = [&] {
    const RenewalFacts facts = parts.keys.renewal_facts();
    return !facts.can_issue || !facts.is_node_due;
  };
  if (!is_current()) co_await parts.keeper.until(is_current, seconds(3));
  co_return make_token(parts, params);
}

// Why no member can join now. Nothing: one can.
std::optional<RpcError> refusal_of_member(const MethodParts& parts, const Json& params) {
  const auto its_seconds = params.at("clock_seconds").get<std::int64_t>();
  const std::int64_t offset = its_seconds - wall_clock_now().count / seconds(1).count;
  if (std::abs(offset) > kClockOffsetSecondsMax) {
    return RpcError::failed(absl::StrCat(
        "this machine's clock is ", std::abs(offset), " s ", offset > 0 ? "ahead of" : "behind",
        " that of the inviting node, and ", kClockOffsetSecondsMax,
        " s are allowed; fix: set both clocks, as by timedatectl set-ntp true"));
  }
  if (params.contains("certificate")) return std::nullopt;  // the quorum may be waiting for it
  if (members_of(parts) == 0 || parts.state.report().consensus.leader == kNoNode) {
    return RpcError::failed(
        "the cluster has no leader; fix: start its nodes, as ringroad cluster status says there");
  }
  const std::size_t nodes_max = parts.configuration.running().peers_planned() + 1;
  if (static_cast<std::size_t>(std::popcount(members_of(parts))) < nodes_max ||
      params.contains("replaces"))
    return std::nullopt;
  const std::string text =
      absl::StrCat("the cluster has its limit of ", nodes_max,
                   " nodes; fix: raise /limits/nodes_max on each node, up to 64, and restart it");
  return with_reason(RpcError::failed(text), "cluster_full");
}

// Defaults are left out: in the new node's file they would outlast a release that changes them.
Json settings_to_copy(const NodeConfig& config) {
  Json settings = shared_settings(parse_json(print_started_config(config)));
  // A node with a smaller MTU needs more, and has to know from where to start.
  if (settings.contains("limits")) settings["limits"]["held_frames"] = config.limits.held_frames;
  return settings;
}

// What a new member needs for its configuration.
Json cluster_json(const MethodParts& parts, const Joining::Joined& joined) {
  const NodeConfig& config = parts.state.config();
  Json members = Json::array();
  const auto add = [&](NodeId node, const IpAddress& address, const std::string& zone, bool is_up) {
    if (!has_node(members_of(parts), node)) return;
    members.push_back({{"node_id", node.value},
                       {"address", to_string(address)},
                       {"zone", zone},
                       {"is_up", is_up}});
  };
  const LocalNodeConfig& own = config.local_node;
  add(own.node_id, own.advertised(own.bind_address), own.zone, true);
  for (const PeerConfig& peer : config.cluster_nodes)
    add(peer.node_id, peer.address, peer.zone, has_link(parts, peer.node_id));
  return {{"name", config.cluster_name},
          {"node_id", joined.node.value},
          {"first_members", ids_of(joined.first_members)},
          {"members", members},
          {"mtu", config.ports[0].mtu},
          {"voters_issue", !joined.issuers.empty()},
          {"nodes_max", parts.configuration.running().peers_planned() + 1},
          {"mode", is_in_byzantine_mode(parts) ? "byzantine" : "raft"},
          {"shared_keys", shared_setting_pointers()},
          {"settings", settings_to_copy(parts.configuration.running())}};
}

RpcResult result_of(const MethodParts& parts, const absl::StatusOr<Joining::Joined>& joined) {
  if (!joined.ok()) return error_of_joining(joined.status());
  Json result = {{"schema_version", 1},
                 {"certificate", joined->certificate},
                 {"authority", joined->authority},
                 {"above", joined->above},
                 {"revocations", joined->revocations}};
  // The lists lack what the authority cannot sign, or has not signed yet.
  if (const auto credentials = parts.credentials()) {
    result["trust"] = print_trust(verdicts_in(credentials->issuers()->facts()));
  }
  if (!joined->issuers.empty()) result["issuers"] = joined->issuers;
  if (joined->first_members != 0) result["cluster"] = cluster_json(parts, *joined);
  return result;
}

RpcResult readmit(MethodParts& parts, const Json& params) {
  const Certificate old = certificate_in(params.at("certificate").get<std::string>());
  if (old == nullptr) return RpcError::invalid_params("/params/certificate: expected PEM");
  const auto check = [&](NodeId node) {
    if (members_of(parts) != 0 && !has_node(members_of(parts), node)) {
      return absl::UnauthenticatedError(absl::StrCat(
          "node ", node.value, " was removed; fix: ringroad deploy destroy, then join again"));
    }
    const Certificate shown = certificate_of(parts.state.config(), node);
    const bool is_in_use = has_link(parts, node) || node == parts.state.table().self();
    if (is_in_use && shown != nullptr &&
        EVP_PKEY_eq(X509_get0_pubkey(shown.get()), X509_get0_pubkey(old.get())) != 1) {
      return absl::UnauthenticatedError(
          absl::StrCat("another machine runs as node ", node.value,
                       "; fix: ringroad deploy destroy, then join again"));
    }
    return absl::OkStatus();
  };
  return result_of(
      parts, parts.joining.readmit(issuer_of(parts), params.at("secret"), params.at("request"),
                                   old.get(), monotonic_now(), check));
}

// Removes the old member, and ends its access. A repeated request continues.
asio::awaitable<std::optional<RpcError>> remove_replaced(MethodParts& parts, const Json& params) {
  const NodeId node{params.at("replaces").get<std::uint16_t>()};
  const std::string secret = params.at("secret"), request = params.at("request");
  const auto replaced =
      parts.joining.replaced_by(issuer_of(parts), secret, request, monotonic_now());
  if (!replaced.ok()) co_return RpcError::of(replaced.status());
  if (*replaced == node) co_return std::nullopt;
  if (*replaced != kNoNode) {
    co_return RpcError::denied(absl::StrCat("this machine has replaced node ", replaced->value,
                                            " already; fix: repeat that command"));
  }
  // Any other id is checked first, so that a refusal removes nobody.
  const NodeId wanted = wanted_in(params);
  const bool keeps_id = parts.joining.may_inherit(secret, node) && !is_in_byzantine_mode(parts) &&
                        (wanted == kNoNode || wanted == node);
  if (wanted != kNoNode && !keeps_id) {
    const auto id =
        parts.joining.next_id(issuer_of(parts, wanted), secret, request, monotonic_now());
    if (!id.ok()) co_return error_of_joining(id.status());
  }
  if (node == parts.state.table().self() || has_link(parts, node)) {
    co_return RpcError::conflict(absl::StrCat(
        "node ", node.value, " is running; fix: stop it first, or join without --replace"));
  }
  Json change = {
      {"node_id", node.value}, {"issued", "keep"}, {"timeout_seconds", kStrangerSeconds}};
  Removal remove = [&parts](Json rest) {
    return parts.registry.run(remove_member, std::move(rest), nullptr);
  };
  RpcResult removed = co_await remove_and_revoke(parts, std::move(change), std::move(remove));
  if (const auto* error = std::get_if<RpcError>(&removed)) co_return *error;
  co_await see_report(
      parts, [node](const NodeReport& now) { return !has_node(now.consensus.members, node); });
  // Another request for that id may have got ahead meanwhile.
  if (parts.joining.replaced_by(issuer_of(parts), secret, request, monotonic_now())
          .value_or(node) != kNoNode)
    co_return std::nullopt;
  const absl::Status status =
      parts.joining.replace(secret, request, node, monotonic_now(), keeps_id);
  if (!status.ok()) co_return RpcError::of(status);
  co_return std::nullopt;
}

// Several voters may be admitting machines at this moment. The registry gives an id to one of them.
asio::awaitable<RpcResult> admit_member(MethodParts& parts, const Json& params) {
  const std::string secret = params.at("secret"), request = params.at("request");
  std::uint64_t refused = 0, claimed = 0;
  for (;;) {
    Issuer issuer = issuer_of(parts, wanted_in(params));
    issuer.taken |= refused;
    const auto node = parts.joining.next_id(issuer, secret, request, monotonic_now());
    if (!node.ok()) co_return error_of_joining(node.status());
    if (*node == kNoNode || has_node(claimed, *node))
      co_return result_of(parts,
                          parts.joining.join(issuer, secret, request, monotonic_now(), true));
    Json claim = {{"key", absl::StrCat("ringroad/node-ids/", node->value)},
                  {"ttl_seconds", kIdClaimSeconds},
                  {"timeout_seconds", kStrangerSeconds}};
    RpcResult result = co_await parts.registry.run(claim_key, std::move(claim), nullptr);
    const auto* error = std::get_if<RpcError>(&result);
    if (error != nullptr && error->kind != "conflict") co_return RpcError::failed(error->message);
    (error == nullptr ? claimed : refused) |= node_bit(*node);
  }
}

asio::awaitable<RpcResult> join(MethodParts& parts, Json params, std::shared_ptr<RpcClient>) {
  parts.refresh();
  const std::string secret = params.at("secret"), request = params.at("request");
  if (!params.contains("clock_seconds")) {
    co_return result_of(parts,
                        parts.joining.join(issuer_of(parts), secret, request, monotonic_now()));
  }
  if (parts.joining.knows(secret)) {
    if (auto refusal = refusal_of_member(parts, params)) co_return *refusal;
  }
  if (params.contains("certificate")) co_return readmit(parts, params);
  if (params.contains("replaces")) {
    const std::optional<RpcError> error = co_await remove_replaced(parts, params);
    if (error) co_return *error;
  }
  RpcResult result = co_await admit_member(parts, params);
  Json* const answer = std::get_if<Json>(&result);
  if (answer == nullptr || !is_in_byzantine_mode(parts)) co_return result;
  Json question = {{"timeout_seconds", kStrangerSeconds}};
  RpcResult founding = co_await parts.registry.run(current_founding, std::move(question), nullptr);
  if (const auto* error = std::get_if<RpcError>(&founding)) co_return as_failure(*error);
  (*answer)["cluster"]["founding"] = std::get<Json>(founding);
  co_return result;
}

// Under Raft the leader promotes. In the Byzantine mode no single node may, so the inviter adds its
// request to those of other voters.
bool is_to_promote(const MethodParts& parts, NodeId node) {
  const std::uint64_t voters = parts.state.report().consensus.byzantine.voters;
  return is_in_byzantine_mode(parts) && has_node(members_of(parts) & ~voters, node) &&
         std::popcount(voters) < kVotersMax;
}

asio::awaitable<RpcResult> enroll(MethodParts& parts, Json params, std::shared_ptr<RpcClient>) {
  const bool promotes = params.value("promote", false);
  const auto node =
      parts.joining.member_of(params.at("secret").get<std::string>(),
                              params.at("request").get<std::string>(), monotonic_now(), promotes);
  if (!node.ok()) co_return RpcError::of(node.status());
  parts.refresh();
  const bool is_member = has_node(members_of(parts), *node);
  if (is_member) {
    parts.joining.spend(*node);
  } else if (promotes) {
    co_return RpcError::denied(
        absl::StrCat("this token is for node ", node->value, ", which is no member"));
  } else if (members_of(parts) == 0 || !has_link(parts, *node)) {
    co_return RpcError::failed("the inviting node has no link to this one");
  }
  // Adding a voter again would make it a learner.
  if (promotes ? is_to_promote(parts, *node) : !is_member) {
    Json change = {{"node_id", node->value}, {"timeout_seconds", kStrangerSeconds}};
    RpcResult changed = co_await parts.registry.run(promotes ? promote_member : add_learner,
                                                    std::move(change), nullptr);
    if (const auto* error = std::get_if<RpcError>(&changed)) co_return as_failure(*error);
    parts.joining.spend(*node);
  }
  Json result = {{"schema_version", 1}, {"node_id", node->value}};
  co_return result;
}

}  // namespace

std::vector<Method> certificate_methods() {
  return {{.name = "certificate.invite", .act = invite},
          {.name = "certificate.join", .act = join},
          {.name = "cluster.enroll", .act = enroll}};
}

}  // namespace ringroad::control
