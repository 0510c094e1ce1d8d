// The library's agents (consensus/agent) on three real replicas, in one thread and virtual time.
//
// A call that waits runs the world meanwhile. So only the test itself may make one, and the actions
// of each step must not.
#pragma once

#include <list>

#include "consensus/agent/agent.h"
#include "tests/sim/client_link.h"

namespace ringroad::agent {

class SimulatedLine;

using consensus::random_path;

class World {
 public:
  explicit World(std::uint64_t seed = 1);
  ~World();

  // It has its name on return.
  Agent& open(const std::string& name, std::uint16_t node = 1, Nanos lease = seconds(3));
  // As SIGSTOP. To the cluster, an agent that never goes on was killed.
  static void halt(Agent& agent, bool is_halted = true);
  static bool is_halted(Agent& agent);

  // Sets the path between all nodes, whose timers then follow it. Call it before the first open().
  void set_paths(const consensus::ReplicaCluster::Path& path,
                 consensus::ReplicaConfig config = consensus::short_log_of_streams());

  void each_step(std::function<void()> action) { actions_.push_back(std::move(action)); }
  void step();
  void run_for(Nanos time);
  [[nodiscard]] bool run_until(const std::function<bool()>& condition, Nanos limit = seconds(60));
  Nanos now() const { return cluster.now(); }
  Nanos soon() const { return now() + seconds(60); }
  const machine::Streams& index(std::uint16_t node = 1) {
    return cluster.any(node).machine().state().streams;
  }

  consensus::StreamCluster cluster;
  Prng prng;
  std::map<Kind, std::uint64_t> requests;    // that all agents have sent
  bool names_programs = false;               // as a real node does, so that leases have a holder
  std::uint32_t message_faults_percent = 0;  // as when links break and nodes restart
  bool loses_messages = false;               // all, with an unknown outcome
  std::uint16_t drained_node = 0;            // it refuses new work
  // The nodes' answers to agents, by kind of request. A watch counts only if it has an event.
  std::map<Kind, std::size_t> answered;

 private:
  friend class SimulatedLine;
  std::vector<std::shared_ptr<Agent>> agents_;
  std::list<std::function<void()>> actions_;
};

}  // namespace ringroad::agent
