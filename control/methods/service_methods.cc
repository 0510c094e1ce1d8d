// Services of programs. For programs: service_discovery_register_service() asks here.
#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/methods/method.h"
#include "control/services/program_life.h"
#include "control/services/service_text.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Client = std::shared_ptr<RpcClient>;

constexpr std::size_t kServicesOfAnswer = 256;

RpcError no_such_process() {
  return RpcError::denied(
      "the control process does not see the program that asks: it runs in another container; fix: "
      "let both share their process ids");
}

asio::awaitable<RpcResult> enroll_service(MethodParts& parts, Json params, Client client) {
  const auto service = std::make_unique<ServiceRecord>();
  const std::string fault = read_service(params, *service);
  if (!fault.empty()) co_return RpcError::invalid_params(absl::StrCat("/params", fault));
  const LocalNodeConfig& node = parts.state.config().local_node;
  service->node = node.node_id.value;
  node.zone.copy(service->zone, kServiceZoneBytes - 1);
  service->process = client->process();
  service->process_started = start_of_process(service->process);
  service->registered_ms = static_cast<std::uint64_t>(wall_clock_now().count / 1'000'000);
  if (service->process_started == 0) co_return no_such_process();
  RpcResult result = co_await parts.services.registry().enroll(*service);
  co_return result;
}

asio::awaitable<RpcResult> withdraw(MethodParts& parts, const Json& params, const Client& client) {
  return parts.services.registry().withdraw(params.at("type").get<std::string>(),
                                            params.at("name").get<std::string>(),
                                            client->process());
}

Json listed_service(const ServiceTable& table, std::uint32_t slot, std::int64_t now_ms) {
  ServiceRecord record;
  if (!table.read(slot, record) || record.type[0] == '\0') return {};
  const bool is_up = (table.nodes_up() >> (record.node - 1) & 1) != 0;
  const std::int64_t age_ms = now_ms - static_cast<std::int64_t>(record.registered_ms);
  return {{"type", record.type},
          {"name", record.name},
          {"node_id", record.node},
          {"zone", record.zone},
          {"health", is_up ? "healthy" : "unreachable"},
          {"registered_seconds", static_cast<double>(std::max<std::int64_t>(age_ms, 0)) / 1e3},
          {"message_type", kServiceMessageTypes + slot},
          {"process_id", record.process},
          {"endpoints", endpoints_json(record)},
          {"metadata", record.metadata}};
}

RpcResult list_services(MethodParts& parts, const Json& params) {
  const ServiceTable* table = parts.services.table();
  if (table == nullptr) {
    const std::string& fault = parts.services.fault();
    return RpcError::unreachable(absl::StrCat(
        "this node knows no services: ",
        fault.empty() ? "it takes no part in consensus, or has just been started" : fault,
        "; next: ringroad raft status"));
  }
  const std::string type = params.value("type", std::string());
  const std::uint32_t from = params.value("from", 0u);
  std::vector<std::uint32_t> slots;
  table->read_steadily([&] {
    slots.clear();
    table->for_each(type, [&](std::uint32_t slot, const ServiceFacts&) {
      if (slot >= from) slots.push_back(slot);
      return true;
    });
  });
  std::ranges::sort(slots);
  const std::size_t count = std::min(slots.size(), kServicesOfAnswer);
  Json services = Json::array();
  const std::int64_t now_ms = wall_clock_now().count / 1'000'000;
  for (std::size_t i = 0; i < count; ++i) {
    Json service = listed_service(*table, slots[i], now_ms);
    if (!service.is_null()) services.push_back(std::move(service));
  }
  const Nanos now = monotonic_now();
  return Json{{"schema_version", 1},
              {"node_id", table->node()},
              {"age_seconds",
               table->confirmed() == Nanos{} ? Json() : Json(seconds_of(now - table->confirmed()))},
              {"stale", table->is_stale(now)},
              {"partitioned", table->is_partitioned()},
              {"services", std::move(services)},
              {"next", count < slots.size() ? Json(slots[count]) : Json()}};
}

}  // namespace

std::vector<Method> service_methods() {
  return {{.name = "service.register", .act = enroll_service},
          {.name = "service.deregister", .act = withdraw},
          {.name = "service.list", .read = list_services}};
}

}  // namespace ringroad::control
