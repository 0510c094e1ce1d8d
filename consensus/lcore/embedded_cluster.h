// A cluster in one process: one io loop runs all nodes, and ConsensusThreads their consensus.
//
// ringroad-cluster opens configured nodes, with their ports and their sockets for programs.
// Measurements and tests create new nodes. rte_rings join these, and one program in this process is
// attached to all of them.
//
// kill() ends a node as `kill -9` does: its peers get no notice, and the unflushed part of its log
// can be lost.
//
// One thread makes all calls. While it is in run(), another one may call take_events().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/lcore/consensus_threads.h"
#include "dataplane/core/consensus_counts.h"
#include "dataplane/process/runtime.h"
#include "drivers/segment.h"
#include "hugepages/eal.h"
#include "hugepages/mempool.h"

namespace ringroad::consensus {

// New nodes for EmbeddedCluster::create().
struct EmbeddedOptions {
  std::size_t nodes = 3;
  std::string directory;  // of the logs; node N's is in its folder node-N, made if missing
  NodeConfig config;      // of each node; its addresses, ports and folder are replaced
  raft::durable::LogConfig log;
  std::uint64_t seed = 1;                // 0: from the operating system
  std::optional<std::uint32_t> spin_us;  // before an idle loop sleeps; default: by its CPUs
  Endpoint* program = nullptr;           // must be set; the io loop calls it; outlives the cluster
  bool starts_eal = false;               // for as long as the cluster lives; else EAL is up
};

class EmbeddedCluster {
 public:
  // All nodes run when it returns. Errors name the folder, the value and the mend.
  static absl::StatusOr<std::unique_ptr<EmbeddedCluster>> create(const EmbeddedOptions& options);

  // As Runtime::Options::on_event, for each node.
  using EventHandler = std::function<void(NodeId, const std::string&)>;
  // Starts EAL. The nodes run during run(). They have the same /cpu, /memory/mode and /eal_extra.
  static absl::StatusOr<std::unique_ptr<EmbeddedCluster>> open(std::vector<NodeConfig> configs,
                                                               EventHandler on_event);
  ~EmbeddedCluster();
  EmbeddedCluster(const EmbeddedCluster&) = delete;
  EmbeddedCluster& operator=(const EmbeddedCluster&) = delete;

  // For opened nodes. Returns after loop().stop(), when the nodes have closed their links.
  void run();
  // That of the io lcore.
  Loop& loop() { return io_; }
  const RuntimePlan& plan() const { return plan_; }

  std::size_t size() const { return members_.size(); }
  // Its messages to the program end without an outcome.
  void kill(NodeId node);
  // With the log in its folder.
  absl::Status restart(NodeId node);

  // The node must run, and take part in consensus.
  ConsensusCounts counts(NodeId node);
  // The running leader of the highest term; kNoNode if there is none.
  NodeId leader();
  void transfer_leader(NodeId node, NodeId to);
  // As of ConsensusThreads.
  std::vector<ConsensusThreads::Event> take_events() { return consensus_.take_events(); }

 private:
  struct Member {
    NodeConfig config;
    std::unique_ptr<Runtime> runtime;  // null while the node is killed
    ConsensusLcore* lcore = nullptr;   // likewise, and if the node takes no part
  };

  EmbeddedCluster(const EmbeddedOptions& options, std::vector<NodeConfig> configs, RuntimePlan plan,
                  std::unique_ptr<Eal> eal);
  static absl::StatusOr<std::unique_ptr<EmbeddedCluster>> start(const EmbeddedOptions& options,
                                                                std::vector<NodeConfig> configs,
                                                                EventHandler on_event);
  absl::Status make_network();
  absl::Status start_node(std::size_t i);
  void start_io_thread();
  std::uint64_t next_seed();  // 0: from the operating system
  Member& member_of(NodeId node);

  EmbeddedOptions options_;
  EventHandler on_event_;
  std::uint64_t seeds_ = 0;  // drawn so far
  RuntimePlan plan_;
  std::unique_ptr<Eal> eal_;  // null: the program's
  Loop io_;
  Mempool pool_;                      // of the rings, as is:
  std::unique_ptr<Segment> segment_;  // null if the nodes have their configured ports
  std::vector<Member> members_;
  ConsensusThreads consensus_;  // ends before the nodes
  std::thread io_thread_;
};

}  // namespace ringroad::consensus
