// A node's share of balancing. Ten times a second it reads programs' results and publishes the
// table. Once a second it measures this machine, for the node's record.
// core/balancer decides how much each node gets. For the event loop's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "control/balance/machine_load.h"
#include "control/balance/result_socket.h"
#include "control/base/log.h"
#include "control/base/published_file.h"
#include "control/core/balance_news.h"
#include "control/core/balancer.h"
#include "control/core/node_table.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class ServiceLister {
 public:
  virtual ~ServiceLister() = default;
  // The same object for as long as no service changes.
  virtual std::shared_ptr<const ServiceList> services() const = 0;
};

class Balancing {
 public:
  Balancing(const NodeConfig& config, const ServiceLister& services, Log& log);

  // Without the file or the socket there is no balancing, and the log says why. Messages go on.
  void start();
  void set_config(const NodeConfig& config);
  // The nodes on a side of the network with a quorum.
  void set_quorum(std::uint64_t nodes) { balancer_.set_quorum(nodes); }
  // Takes over the other nodes' loads and orders, and who has failed or is suspected.
  void read(const NodeTable& table, Nanos now, std::int64_t wall_clock_ms);

  // The dataplane's knowledge of this machine.
  struct Traffic {
    std::uint64_t links_up = 0;
    float busy_share = 0;  // of the busiest io lcore
    std::uint64_t messages_per_second = 0;
  };
  void tick(Nanos now);  // ten times a second
  // Once a second. Returns what the other nodes are told.
  BalanceNews measure(const Traffic& traffic);

  // Orders of people. They reach all nodes.
  void order(NodeId node, float weight, bool draining, std::int64_t wall_clock_ms);
  const BalanceOrder& order_of(NodeId node) const { return news_.orders[node.value - 1u]; }

  const Balancer& balancer() const { return balancer_; }
  BalanceCounts counts() const;
  std::size_t programs() const { return results_.programs(); }
  bool is_published() const { return file_ != nullptr; }

 private:
  void apply_orders();
  BalanceFile& file() { return *static_cast<BalanceFile*>(file_->memory()); }
  void publish();
  void publish_services();

  const std::string host_socket_, group_;
  const ServiceLister& services_;
  Log& log_;
  Balancer balancer_;
  std::array<Nanos, kNodesMax> read_{};  // when the records were told that read() has seen
  BalanceNews news_;
  std::size_t next_order_ = 0;  // the index of the first one that is told next
  MachineLoadReader machine_;
  ResultSocket results_;
  std::unique_ptr<PublishedFile> file_;
  std::unique_ptr<BalancePool> nodes_ = std::make_unique<BalancePool>();
  NodeWeights hashed_{};  // what the published hash was built from
  std::shared_ptr<const ServiceList> listed_;
  std::uint32_t groups_reserved_ = 0;  // for which the file has space
  bool lacks_space_ = false;
};

BalanceOptions balance_options(const BalanceConfig& config);

}  // namespace ringroad::control
