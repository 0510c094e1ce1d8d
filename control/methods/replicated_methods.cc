// The status of replicated services, and what an operator can do to one.
#include "consensus/machine/stream_names.h"
#include "control/methods/method.h"
#include "control/streams/service_list.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Result = asio::awaitable<RpcResult>;

constexpr std::size_t kServicesInAnswerMax = 1000;

RpcError error_of_service(const RegistryReply& reply, const std::string& name) {
  if (reply.error == DIST_REGISTRY_UNSUPPORTED)
    return RpcError::failed("replicated services need Raft, and release 0.6.0 on all members");
  if (!reply.ok() && reply.error != DIST_REGISTRY_NOT_FOUND) return error_of(reply);
  return RpcError::not_found("no replicated service is named " + name +
                             "; next: ringroad service status");
}

Result service_status(RegistryCall& call, const Json& params) {
  const std::string name = params.value("name", "");
  std::vector<ListedService> services;
  const AskRegistry ask = [&call](RegistryQuestion question) { return call.ask(question); };
  const RegistryReply reply = co_await list_services(ask, name, kServicesInAnswerMax + 1, services);
  if (!reply.ok() || (services.empty() && !name.empty())) co_return error_of_service(reply, name);
  Json answer = {{"schema_version", 1}, {"more", services.size() > kServicesInAnswerMax}};
  services.resize(std::min(services.size(), kServicesInAnswerMax));
  answer["services"] = Json::array();
  for (const ListedService& service : services) answer["services"].push_back(json_of(service));
  co_return answer;
}

template <machine::Kind kKind>
Result change_service(RegistryCall& call, const Json& params) {
  const std::string name = params.at("name"), stream = std::string(machine::kServicePrefix) + name;
  std::vector<std::byte> entry;
  if constexpr (kKind == machine::Kind::kSubmit)
    machine::append_item(machine::ServiceEntry{.kind = machine::ServiceEntry::Kind::kSnapshotWish},
                         entry);
  const RegistryQuestion question{
      .request = {.kind = kKind, .key = bytes_in(stream), .value = entry}};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of_service(reply, name);
  Json answer = {{"schema_version", 1}, {"name", name}};
  if constexpr (kKind == machine::Kind::kSubmit) answer["log_position"] = reply.answer().value;
  co_return answer;
}

}  // namespace

std::vector<Method> replicated_methods() {
  return {
      {.name = "service.status", .ask = service_status},
      {.name = "service.snapshot", .ask = change_service<machine::Kind::kSubmit>},
      {.name = "service.remove", .ask = change_service<machine::Kind::kRemoveStream>},
  };
}

}  // namespace ringroad::control
