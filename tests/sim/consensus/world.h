// A cluster in virtual time: nodes, a network, clients, an operator who changes the membership, and
// faults. First the scenario's troubles happen for a while. Then all is healed, and the cluster has
// to recover within a bound. Deterministic: a scenario gives the same run, event for event, with
// every compiler.
//
// Owns everything and runs in one thread. Members are declared in the order of their dependence.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "tests/sim/consensus/clients.h"
#include "tests/sim/consensus/invariants.h"
#include "tests/sim/consensus/network.h"
#include "tests/sim/consensus/node.h"
#include "tests/sim/consensus/operations.h"
#include "tests/sim/consensus/scenario.h"
#include "tests/sim/consensus/scheduler.h"
#include "tests/sim/consensus/timeline.h"

namespace ringroad::raft::sim {

struct Report {
  std::string failure;  // empty: all held
  std::uint64_t hash = 0;
  std::uint64_t events = 0;
  std::uint64_t elections = 0;
  std::uint64_t committed = 0;
  std::uint64_t requests = 0;  // answered
  // Damage hit more voters than the cluster could do without. It kept its promises and stays
  // silent.
  bool is_quorum_lost = false;
  bool has_slowed_writers = false;  // liveness.h says when
  Nanos recovery{};                 // from healing until all were alike
  Tally tally;
  Pairs pairs;
};

// How a node goes down.
struct Crash {
  bool power = true;  // else only the process
  // These ruin the disk, where the cluster can do without it.
  bool misdirects = false;
  bool rots = false;
  Nanos down_min{};
  Nanos down_max = milliseconds(600);
};

class Membership;
class Troubles;

class World {
 public:
  // `lines_max`: of the timeline.
  explicit World(const Scenario& scenario, std::size_t lines_max = 0);
  ~World();

  Report run();
  // The same in steps, for callers with troubles of their own: begin, let time pass, heal, and
  // finish with the recovery and the check of the history.
  void begin();
  void advance(Nanos span) { run_until(scheduler_.now() + span, false); }
  // Ends all trouble; clients continue. finish() calls it if nobody did.
  void heal();
  Report finish();
  Timeline& timeline() { return timeline_; }

  // For its parts.
  const Scenario& scenario() const { return scenario_; }
  Scheduler& scheduler() { return scheduler_; }
  Network& network() { return *network_; }
  NodeSet nodes() const { return nodes_; }
  Node& node(NodeId id) { return *node_[id.value]; }
  const Node& node(NodeId id) const { return *node_[id.value]; }
  // The running leader of the highest term, or none.
  NodeId leader() const;
  // The nodes that follow the leader in its term, and the leader.
  NodeSet following() const;
  NodeSet running() const;
  NodeId some_node();  // for a client to ask, running or not
  Clients& clients() { return clients_; }
  Invariants& invariants() { return invariants_; }
  Sessions& sessions() { return sessions_; }
  // Elections won so far.
  std::uint64_t elections() const { return invariants_.elections(); }
  NodeSet damaged() const;
  // A new node with an empty disk. kNoNode when there is no id left; some ids are reserved for
  // replacements.
  NodeId add_node(bool is_replacement);
  void note(NodeId node, std::string text) { timeline_.record(node, std::move(text)); }
  void crash(NodeId id, const Crash& how);
  Tally& tally() { return tally_; }
  Operations& operations() { return operations_; }
  Membership& membership() { return *membership_; }
  // Whether the cluster can recover without this node's disk.
  bool may_damage(NodeId id) const;
  // Nodes with a ruined disk that have not been up since.
  NodeSet ruined() const { return ruined_; }
  bool is_healed() const { return is_healed_; }

  // From a node. It takes part with a vote.
  void on_running(NodeId id) { ruined_.erase(id); }
  // Its disk refused: start it again.
  void on_stopped(NodeId id);
  // Crash it now.
  void on_tripwire(NodeId id, Fault at);
  // It found damage and cannot take part.
  void on_damaged(NodeId id);
  // Its disk has lost something durable.
  void on_ruined(NodeId id);

 private:
  Node& add(NodeId id);
  void restart_later(NodeId id, Nanos down_min, Nanos down_max);
  bool can_commit(NodeSet voters, NodeSet alive) const;
  bool is_quorum_lost() const;
  void check_leases();
  std::string why_not_recovered() const;
  void run_until(Nanos end, bool until_recovered);
  void check_history();

  Scenario scenario_;
  Prng prng_;
  Scheduler scheduler_;
  Tally tally_;
  Operations operations_;
  Timeline timeline_;
  Invariants invariants_;
  std::unique_ptr<Network> network_;
  NodeSet nodes_;
  NodeSet ruined_;
  std::uint32_t times_ruined_ = 0;
  std::uint64_t elections_seen_ = 0;
  // Every disk is formatted with these, also that of a node that joins later.
  ConfState first_members_;
  Sessions sessions_{};
  std::array<std::unique_ptr<Node>, kNodesMax + 1> node_;
  Clients clients_;
  std::unique_ptr<Troubles> troubles_;
  std::unique_ptr<Membership> membership_;
  Report report_;
  bool is_healed_ = false;
};

}  // namespace ringroad::raft::sim
