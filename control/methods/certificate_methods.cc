// The first certificate of a new machine: an invitation, and its use.
#include "control/methods/method.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

Issuer issuer_of(const MethodParts& parts) {
  const NodeConfig& config = parts.state.config();
  return {.directory = config.security.tls_issuer,
          .cluster = config.cluster_name,
          .own = config.security.tls_directory};
}

RpcResult invite(MethodParts& parts, const Json& params) {
  const std::string listen = parts.process().remote_listen;
  if (listen.empty()) {
    return RpcError::failed(
        "no other machine can ask this node; mend: an address and port in /control/remote/listen");
  }
  const auto invitation = parts.joining.invite(
      issuer_of(parts), NodeId{params.at("node_id").get<std::uint16_t>()}, monotonic_now());
  if (!invitation.ok()) return RpcError::of(invitation.status());
  return Json{{"schema_version", 1},
              {"secret", invitation->secret},
              {"authority_sha256", invitation->authority},
              {"listen", listen},
              {"valid_seconds", kInvitationLasts.count / 1'000'000'000}};
}

RpcResult join(MethodParts& parts, const Json& params) {
  const auto joined = parts.joining.join(issuer_of(parts), params.at("secret").get<std::string>(),
                                         params.at("request").get<std::string>(), monotonic_now());
  if (!joined.ok()) return RpcError::of(joined.status());
  return Json{{"schema_version", 1},
              {"certificate", joined->certificate},
              {"authority", joined->authority},
              {"above", joined->above},
              {"revocations", joined->revocations}};
}

}  // namespace

std::vector<Method> certificate_methods() {
  return {{.name = "certificate.invite", .read = invite},
          {.name = "certificate.join", .read = join}};
}

}  // namespace ringroad::control
