// How programs' requests are spread over nodes and services, and people's orders for that.
#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "control/methods/method.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

Json positive_seconds(float nanoseconds) {
  return nanoseconds > 0 ? Json(static_cast<double>(nanoseconds) / 1e9) : Json();
}

// The most that an answer lists.
constexpr std::size_t kBalancedServicesMax = 100, kBalancedInstancesMax = 256;

Json balanced_node(const PoolBalancer::Status& status, NodeId id) {
  return {{"node_id", id.value},
          {"health", node_health_name(status.health)},
          {"used", status.is_used},
          {"near", status.is_near},
          {"draining", status.draining},
          {"weight", status.weight},
          {"share", status.share},
          {"load", status.load.combined()},
          {"cpu", status.load.cpu},
          {"memory", status.load.memory},
          {"network", status.load.network},
          {"tasks_waiting", status.load.queue_depth},
          {"requests_per_second", status.requests_per_second},
          {"error_share", status.error_share},
          {"latency_seconds", positive_seconds(status.latency_ns)},
          {"service_seconds", positive_seconds(status.service_ns)}};
}

// Keeps the first `most`: those with an instance that is out or unreachable, then the busiest.
template <typename Row, typename Rank>
void keep_notable(std::vector<Row>& rows, std::size_t most, Rank rank) {
  std::ranges::stable_sort(rows, std::greater{}, rank);
  rows.resize(std::min(rows.size(), most));
}

bool is_troubled(const ServiceBalancer::Instance& instance) {
  const NodeHealth health = instance.status.health;
  return health == NodeHealth::kOut || health == NodeHealth::kUnreachable;
}

struct ServiceSums {
  std::string_view name;
  std::size_t instances = 0, troubled = 0, used = 0;
  double requests = 0, errors = 0, latency_ns = 0;  // the last two are weighted by the first
};

ServiceSums sum_up(const ServiceBalancer& services, std::string_view name) {
  ServiceSums sums{.name = name};
  for (const ServiceBalancer::Instance& instance : services.instances(name)) {
    const auto requests = double{instance.status.requests_per_second};
    ++sums.instances;
    sums.troubled += is_troubled(instance) ? 1 : 0;
    sums.used += instance.status.is_used ? 1 : 0;
    sums.requests += requests;
    sums.errors += requests * double{instance.status.error_share};
    sums.latency_ns += requests * double{instance.status.latency_ns};
  }
  return sums;
}

Json balanced_services(const ServiceBalancer& services,
                       const std::vector<std::string_view>& names) {
  std::vector<ServiceSums> all;
  for (const std::string_view name : names) all.push_back(sum_up(services, name));
  if (all.size() > kBalancedServicesMax) {
    keep_notable(all, kBalancedServicesMax, [](const ServiceSums& sums) {
      return std::pair(sums.troubled != 0, sums.requests);
    });
    std::ranges::sort(all, {}, &ServiceSums::name);
  }
  Json rows = Json::array();
  for (const ServiceSums& sums : all) {
    const double requests = sums.requests > 0 ? sums.requests : 1;
    rows.push_back(
        {{"type", sums.name},
         {"instances", sums.instances},
         {"healthy", sums.instances - sums.troubled},
         {"used", sums.used},
         {"requests_per_second", sums.requests},
         {"error_share", std::min(sums.errors / requests, 1.0)},
         {"latency_seconds", positive_seconds(static_cast<float>(sums.latency_ns / requests))}});
  }
  return rows;
}

Json balanced_instances(const ServiceBalancer& services, std::string_view name) {
  std::vector<ServiceBalancer::Instance> all = services.instances(name);
  keep_notable(all, kBalancedInstancesMax, [](const ServiceBalancer::Instance& instance) {
    return std::pair(is_troubled(instance), instance.status.requests_per_second);
  });
  std::ranges::sort(all, {}, [](const ServiceBalancer::Instance& instance) {
    return std::pair(instance.node.value, instance.name);
  });
  Json rows = Json::array();
  for (const ServiceBalancer::Instance& instance : all) {
    rows.push_back(balanced_node(instance.status, instance.node));
    rows.back()["name"] = instance.name;
  }
  return rows;
}

RpcResult balance_status(MethodParts& parts, const Json& params) {
  const Balancer& balancer = parts.balancing.balancer();
  const ServiceBalancer& services = balancer.services();
  const std::string service = params.value("service", "");
  const BalanceModel* const own_model = services.model(service);
  if (!service.empty() && own_model == nullptr) {
    return RpcError::not_found(absl::StrCat("no service has the type \"", printable(service),
                                            "\"; next: ringroad service list"));
  }
  const std::vector<std::string_view> names = services.names();
  const BalanceModel& model = service.empty() ? balancer.model() : *own_model;
  const BalanceCounts counts = parts.balancing.counts();
  Json nodes = Json::array(), decisions = Json::object(), weights = Json::object();
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    if (balancer.is_member(NodeId{id}))
      nodes.push_back(balanced_node(balancer.status(NodeId{id}), NodeId{id}));
  }
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    if (counts.decisions[i] != 0) decisions[kBalanceAlgorithmNames[i]] = counts.decisions[i];
  }
  for (std::size_t i = 0; i < kModelFeatures; ++i) {
    weights[BalanceModel::kFeatureNames[i]] = model.weights()[i];
  }
  return Json{
      {"schema_version", 1},
      {"node_id", balancer.self().value},
      {"published", parts.balancing.is_published()},
      {"programs", parts.balancing.programs()},
      {"decisions_total", decisions},
      {"nodes", nodes},
      {"service_count", names.size()},
      {"services", balanced_services(
                       services, service.empty() ? names : std::vector<std::string_view>{service})},
      {"instances", balanced_instances(services, service)},
      {"model",
       {{"used", model.is_good()},
        {"error", model.error()},
        {"error_without", model.error_without()},
        {"weights", weights}}}};
}

RpcResult balance_order(MethodParts& parts, const Json& params) {
  const NodeId node{params.at("node_id").get<std::uint16_t>()};
  if (!parts.balancing.balancer().is_member(node)) {
    return RpcError::not_found(
        absl::StrCat("no node with id ", node.value, " is configured; next: ringroad lb show"));
  }
  const BalanceOrder before = parts.balancing.order_of(node);
  const float weight = params.value("weight", before.weight);
  const bool draining = params.value("draining", before.draining);
  parts.balancing.order(node, weight, draining, wall_clock_now().count / 1'000'000);
  return Json{
      {"schema_version", 1}, {"node_id", node.value}, {"weight", weight}, {"draining", draining}};
}

}  // namespace

std::vector<Method> balance_methods() {
  return {{.name = "lb.status", .read = balance_status},
          {.name = "lb.order", .read = balance_order}};
}

}  // namespace ringroad::control
