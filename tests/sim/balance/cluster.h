// What the fleets of a simulation share: one control process (control/core/balancer.h), its table,
// and the programs that choose by it (dataplane/core/service_choice.h). All are on node 1.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "control/core/balancer.h"
#include "dataplane/core/service_choice.h"

namespace ringroad::sim {

inline constexpr Nanos kControlTick = milliseconds(100);

class BalancedCluster {
 public:
  struct Program {
    explicit Program(std::uint64_t seed) : nodes(results, seed), services(service_results, seed) {}

    BalanceResults results;
    ServiceResults service_results;
    BalanceCaller nodes;
    ServiceCaller services;
  };

  // A node for each of the zones' names.
  BalancedCluster(const std::vector<std::string>& zones, std::size_t programs, std::uint64_t seed,
                  const control::BalanceOptions& options = {.slow_start = milliseconds(500)});

  // Programs report their results, and control publishes.
  void tick(Nanos now);
  // Takes some time, so only for those that need it.
  void build_hash();

  control::Balancer& balancer() { return balancer_; }
  control::ServiceList& services() { return services_; }
  const BalanceFile& file() const { return *file_; }
  Program& program(std::size_t index) { return *programs_[index]; }

 private:
  struct Free {
    void operator()(BalanceFile* file) const;
  };

  control::Balancer balancer_;
  control::ServiceList services_;
  std::unique_ptr<BalanceFile, Free> file_;
  BalancePool nodes_;
  std::vector<std::unique_ptr<Program>> programs_;
};

}  // namespace ringroad::sim
