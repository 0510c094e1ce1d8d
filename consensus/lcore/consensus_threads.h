// The consensus of all nodes in a process: one thread runs their loop, and each log has a writer.
// ringroad-dataplane hosts one node, EmbeddedCluster several.
//
// One thread makes all calls.
#pragma once

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/log/on_progress.h"
#include "consensus/log/writer_thread.h"
#include "dataplane/config/config.h"
#include "dataplane/loop/loop.h"
#include "dataplane/process/runtime.h"

namespace ringroad::consensus {

// Their headers bring the state machine's B-trees, which cost each unit seconds to compile.
class ConsensusLcore;
class ForwardingLcore;

class ConsensusThreads {
 public:
  // Runs the consensus of a process's only node. Without a folder the node forwards requests to a
  // member; null if it cannot do that either. The runtime outlives it.
  static absl::StatusOr<std::unique_ptr<ConsensusThreads>> start(
      const NodeConfig& config, Runtime& runtime,
      const raft::durable::OnProgress& on_progress = {});

  explicit ConsensusThreads(const Loop::Options& options);
  ~ConsensusThreads();
  ConsensusThreads(const ConsensusThreads&) = delete;
  ConsensusThreads& operator=(const ConsensusThreads&) = delete;

  // While the loop runs or before. No loop polls the node yet, and none at its removal. The seed is
  // that of the election timers; 0: from the operating system. The pointer is valid until remove().
  absl::StatusOr<ConsensusLcore*> add(const NodeConfig& config, Runtime& runtime,
                                      const raft::durable::LogConfig& log, std::uint64_t seed = 0,
                                      const raft::durable::OnProgress& on_progress = {});
  void remove(const ConsensusLcore* lcore);
  void run(std::vector<std::uint32_t> cpus);
  void stop();
  Loop& loop() { return loop_; }

  // Before a stop, so that nobody has to wait for an election: all nodes hand leadership over. For
  // a restart, they also ask the cluster to keep their agents' leases. Call it until it returns
  // true.
  enum class Stop : std::uint8_t { kPlain, kRestart };
  bool hand_over(Stop stop);

  // Lines for the operator: first about the start, then about each change that keeps a node from
  // taking part.
  struct Event {
    NodeId node;
    std::string text;
  };
  std::vector<Event> take_events();

 private:
  struct Member {
    NodeId node;
    std::unique_ptr<raft::durable::WriterThread> writer;
    std::unique_ptr<ConsensusLcore> lcore;
    bool has_stopped = false, wanted_room = false, snapshot_lacked_room = false;
    bool had_lost_files = false;
    std::uint64_t entries_repaired = 0, entries_lost = 0;
  };

  absl::Status forward_from(const NodeConfig& config, Runtime& runtime);
  void look(Member& member);
  void look_at_forwarding();

  Loop loop_;
  std::vector<Member> members_;
  struct Forwarding {
    NodeId node, member;
    std::uint64_t replies_lost = 0;
    std::unique_ptr<ForwardingLcore> lcore;
  } forwarding_;
  std::thread thread_;
  std::vector<Event> events_;
};

}  // namespace ringroad::consensus
