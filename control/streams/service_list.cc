#include "control/streams/service_list.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "control/streams/stream_table.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {
namespace {

double service_seconds(Nanos time) { return static_cast<double>(time.count) / 1e9; }

const char* state_of(const machine::ServiceReplica& replica) {
  using Phase = machine::ReplicaReport::Phase;
  if (replica.is_outvoted) return "stopped";
  if (replica.differs_from != machine::kNoLease) return "differs";
  if (!replica.report.problem.empty()) return "blocked";
  const Phase phase = replica.report.phase;
  return phase == Phase::kLoading ? "loading" : phase == Phase::kStoring ? "saving" : "running";
}

}  // namespace

ListedService listed_service(const machine::ServiceItem& item) {
  const machine::ServiceStatus& status = item.status;
  ListedService service{.name = shown_name(item.name.substr(machine::kServicePrefix.size())),
                        .log_first = item.first,
                        .log_last = item.last,
                        .bytes = item.bytes,
                        .clients = item.clients,
                        .events = status.events,
                        .outvoted_total = status.outvoted_total,
                        .commit_time = status.commit_time,
                        .has_difference = status.has_difference(),
                        .snapshot = {.log_position = status.snapshot.position(),
                                     .position = status.snapshot.commands,
                                     .bytes = status.snapshot.bytes,
                                     .version = status.snapshot.version,
                                     .time = status.snapshot.time}};
  for (const machine::ServiceReplica& replica : status.replicas) {
    const machine::ReplicaReport& report = replica.report;
    // A restarted replica is there twice until its earlier lease has ended.
    std::string name = shown_name(report.name);
    if (std::ranges::contains(service.replicas, name, &ListedReplica::name))
      name += " (" + std::to_string(service.replicas.size() + 1) + ")";
    service.replicas.push_back({.name = std::move(name),
                                .state = state_of(replica),
                                .problem = absl::Utf8SafeCEscape(report.problem),
                                .node = report.node,
                                .version = report.version,
                                .position = report.commands,
                                .lag = item.last - std::min(item.last, report.position)});
  }
  return service;
}

nlohmann::json json_of(const ListedService& service) {
  nlohmann::json replicas = nlohmann::json::array();
  for (const ListedReplica& replica : service.replicas) {
    replicas.push_back(
        {{"name", replica.name},
         {"node_id", replica.node},
         {"state", replica.state},
         {"problem", replica.problem.empty() ? nlohmann::json() : nlohmann::json(replica.problem)},
         {"version", replica.version},
         {"position", replica.position},
         {"lag_batches", replica.lag}});
  }
  const ListedService::Snapshot& stored = service.snapshot;
  const nlohmann::json snapshot = {{"position", stored.position},
                                   {"log_position", stored.log_position},
                                   {"version", stored.version},
                                   {"bytes", stored.bytes},
                                   {"unix_seconds", service_seconds(stored.time)}};
  return {{"name", service.name},
          {"log_first", service.log_first},
          {"log_last", service.log_last},
          {"bytes", service.bytes},
          {"clients", service.clients},
          {"events", service.events},
          {"commit_seconds", service.commit_time == Nanos{}
                                 ? nlohmann::json()
                                 : nlohmann::json(service_seconds(service.commit_time))},
          {"differs", service.has_difference},
          {"stopped_replicas_total", service.outvoted_total},
          {"snapshot", stored.log_position == 0 ? nlohmann::json() : snapshot},
          {"replicas", std::move(replicas)}};
}

asio::awaitable<RegistryReply> list_services(AskRegistry ask, std::string name,
                                             std::size_t count_max,
                                             std::vector<ListedService>& services) {
  std::string from = std::string(machine::kServicePrefix) + name;
  const std::string end = name.empty() ? "" : machine::successor(bytes_in(from));
  for (;;) {
    const RegistryQuestion question{.request = {.kind = machine::Kind::kListServices,
                                                .key = bytes_in(from),
                                                .end = bytes_in(end)}};
    RegistryReply reply = co_await ask(question);
    if (!reply.ok()) co_return reply;
    machine::AnswerReader page = reply.reader();
    for (machine::ServiceItem item; services.size() < count_max && page.take(item);) {
      services.push_back(listed_service(item));
      from = machine::successor(bytes_in(item.name));
    }
    if (!page.answer().more || services.size() == count_max) co_return reply;
  }
}

}  // namespace ringroad::control
