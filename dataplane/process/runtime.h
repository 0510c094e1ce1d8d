// Everything a node needs around it, put up in order and taken down in the opposite one: CPU and
// memory plan, EAL, packet pool, port, node, the applications' channel and the loop. Used by
// ringroad-dataplane, by consensus/lcore/embedded_cluster.h for several nodes, and by programs that
// host a node themselves (the generator inline, perf/).
//
// Threads: run() is the io lcore (the thread that called create(), EAL's main one), and starts one
// for each further io lcore. Meanwhile one slow thread serves the applications' socket, and
// changes the node (node_changes.h). stop() may come from any thread or from a signal handler.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "dataplane/lanes/lanes.h"
#include "dataplane/process/runtime_plan.h"
#include "drivers/card_reading.h"

struct rte_mempool;

namespace ringroad {

class Runtime {
 public:
  // Shared by the nodes of one process, and outlives them. EAL is up.
  struct Shared {
    const RuntimePlan& plan;  // for all of them
    Loop& loop;
    // A started port and the pool of its packets; null: the configured port, and a pool for it.
    Port* port = nullptr;
    rte_mempool* pool = nullptr;
  };
  struct Options {
    bool applications = true;  // serve the host channel
    std::uint64_t seed = 0;    // of the links' sessions; 0: from the operating system
    // Called on the slow thread with news for an operator: ports and links that come and go, and a
    // port that does not come up. Needs `applications`.
    std::function<void(const std::string&)> on_event = nullptr;
    // For one of several nodes in a process. join() and leave() stand for run() and stop() then.
    const Shared* shared = nullptr;
  };
  static absl::StatusOr<std::unique_ptr<Runtime>> create(const NodeConfig& config,
                                                         const Options& options);
  ~Runtime();
  Runtime(const Runtime&) = delete;
  Runtime& operator=(const Runtime&) = delete;

  // Runs the other io lcores, too, each on a thread of its own. Returns after stop() and close().
  // `prepare` runs on the thread of each, before its loop.
  using Prepare = std::function<void(std::size_t lane, Loop& loop)>;
  void run(const Prepare& prepare = nullptr);
  void stop();
  // After the loop's end: says goodbye to the peers, and reports to programs the outcomes of their
  // messages.
  void close();

  // The shared loop polls the node from join() to leave(), or until the node is destroyed. Once.
  absl::Status join();
  void leave();

  // From any thread but an io lcore. False when the loop did not answer within a second.
  bool report(NodeReport& out);
  // Likewise: the latest readings of the ports' cards.
  std::vector<CardReading> cards() const;
  // From any other thread, before stop(): Node::leave(). Ask until it returns true: all that was
  // under way has ended, or the loop is stuck.
  bool finish_messages();

  Lanes& lanes();
  // Of lane 0. Endpoints that were attached before run() may wake it.
  Node& node();
  Loop& loop();
  const Port* second_port() const;  // null: there is one port
  rte_mempool* pool();              // of lane 0; null where nodes share one
  const RuntimePlan& plan() const;

 private:
  struct Impl;
  explicit Runtime(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace ringroad
