// Signatures with the node's key, and whose others are. For programs: dist_net_sign() asks here.
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "control/methods/method.h"
#include "control/tls/signature.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Client = std::shared_ptr<RpcClient>;
using Keys = std::shared_ptr<const Credentials>;

// The bytes that a parameter holds in base64.
std::optional<RpcError> read_bytes(const Json& params, const char* key, std::size_t bytes_max,
                                   std::string& bytes) {
  if (!absl::Base64Unescape(params.at(key).get_ref<const std::string&>(), &bytes)) {
    return RpcError::invalid_params(absl::StrCat("/params/", key, ": this is not base64"));
  }
  if (bytes.size() <= bytes_max) return std::nullopt;
  return RpcError::invalid_params(
      absl::StrCat("/params/", key, ": ", bytes.size(), " bytes; at most ", bytes_max));
}

RpcError no_certificate() {
  return RpcError::failed(
      "the node has no certificate in force, so it neither signs nor checks; next: ringroad "
      "cluster "
      "status    fix: ringroad cert create, and no \"enabled\": false in /security/tls");
}

RpcResult make_now(const Keys& keys, const std::string& data) {
  const auto signature = make_signature(*keys, data);
  if (!signature.ok()) return RpcError::failed(std::string(signature.status().message()));
  return Json{{"schema_version", 1}, {"signature", absl::Base64Escape(*signature)}};
}

RpcResult check_now(const Keys& keys, const std::string& cluster, NodeId self,
                    const std::string& data, const std::string& signature) {
  const auto signer = check_signature(*keys, cluster, self, data, signature);
  Json answer = {
      {"schema_version", 1}, {"valid", signer.ok()}, {"node_id", nullptr}, {"fault", ""}};
  if (signer.ok()) {
    answer["node_id"] = signer->value;
  } else {
    answer["fault"] = std::string(signer.status().message());
  }
  return answer;
}

asio::awaitable<RpcResult> make(MethodParts& parts, Json params, Client) {
  const Keys keys = parts.credentials();
  if (keys == nullptr) co_return no_certificate();
  std::string data;
  if (auto error = read_bytes(params, "data", kSignedBytesMax, data)) co_return *error;
  Work work = [keys, data] { return make_now(keys, data); };
  RpcResult result = co_await parts.worker.run(std::move(work));
  co_return result;
}

asio::awaitable<RpcResult> check(MethodParts& parts, Json params, Client) {
  const Keys keys = parts.credentials();
  if (keys == nullptr) co_return no_certificate();
  std::string data, signature;
  if (auto error = read_bytes(params, "data", kSignedBytesMax, data)) co_return *error;
  if (auto error = read_bytes(params, "signature", kSignatureBytesMax, signature)) co_return *error;
  const std::string cluster = parts.state.config().cluster_name;
  const NodeId self = parts.state.config().local_node.node_id;
  Work work = [keys, cluster, self, data, signature] {
    return check_now(keys, cluster, self, data, signature);
  };
  RpcResult result = co_await parts.worker.run(std::move(work));
  co_return result;
}

}  // namespace

std::vector<Method> signature_methods() {
  return {{.name = "signature.make", .act = make}, {.name = "signature.check", .act = check}};
}

}  // namespace ringroad::control
