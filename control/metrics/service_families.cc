// The metrics of replicated services. Programs choose their names, so only the first few services
// have series (stream_figures.h).
#include <functional>

#include "control/metrics/node_collector.h"

namespace ringroad::control {

void add_service_families(const std::vector<ListedService>& services, FamilyList& families) {
  const auto add = [&](auto figure_of) {
    for (const ListedService& one : services)
      families.add(std::invoke(figure_of, one), {{"service", one.name}});
  };
  const auto add_for_replicas = [&](std::uint64_t ListedReplica::* figure) {
    for (const ListedService& one : services) {
      for (const ListedReplica& replica : one.replicas)
        families.add(replica.*figure, {{"service", one.name}, {"replica", replica.name}});
    }
  };
  families.gauge("dist_service_replicas", "Replicas of the replicated service.");
  add([](const ListedService& one) { return std::uint64_t{one.replicas.size()}; });
  families.gauge("dist_service_clients", "Clients whose leases have not ended.");
  add(&ListedService::clients);
  families.gauge("dist_service_bytes", "Bytes of the service's log and snapshots on each member.");
  add(&ListedService::bytes);
  families.gauge(
      "dist_service_commit_seconds",
      "Smoothed time from sending a batch until it is stored, as clients last measured it.");
  add(&ListedService::commit_time);
  families.gauge("dist_service_differs", "1 while replicas differ. The log is not cut meanwhile.");
  add(&ListedService::has_difference);
  families.counter("dist_service_stopped_replicas_total",
                   "Replicas that a majority has contradicted.");
  add(&ListedService::outvoted_total);
  families.gauge("dist_service_snapshot_position",
                 "The position of the last snapshot; 0 without one.");
  add([](const ListedService& one) { return one.snapshot.position; });
  families.gauge("dist_service_snapshot_time_seconds",
                 "When the last snapshot was taken, since 1970.");
  add([](const ListedService& one) { return one.snapshot.time; });
  families.gauge("dist_service_replica_position",
                 "Commands, timers and client ends that the replica has applied.");
  add_for_replicas(&ListedReplica::position);
  families.gauge("dist_service_replica_lag_batches",
                 "Batches in the log behind the replica's latest report.");
  add_for_replicas(&ListedReplica::lag);
}

}  // namespace ringroad::control
