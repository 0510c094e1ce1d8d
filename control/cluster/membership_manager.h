// Hands leadership to the preferred zone, by the method that people use.
//
// Also compares Raft's members with the nodes that are known, for cluster.status. And it writes to
// the log which zones lack a voter, as soon as all nodes have told whether they vote.
//
// One event loop's.
#pragma once

#include <memory>
#include <string>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "control/base/log.h"
#include "control/core/leader_choice.h"
#include "control/core/lifecycle/membership_policy.h"
#include "control/rpc/server.h"
#include "control/state/node_model.h"

namespace ringroad::control {

// From the result of raft.status, and the table of all nodes.
MembershipFacts membership_facts(const nlohmann::json& raft_status, const NodeModel& state,
                                 Nanos now);

class MembershipManager {
 public:
  // All of them outlive it.
  MembershipManager(asio::io_context& loop, RpcHandler& methods, NodeModel& state, Log& log,
                    Nanos now);

  // Once a second.
  void tick(const MembershipFacts& members, Nanos now);
  // Gives up what is under way.
  void stop();

 private:
  void report_zone_fault();
  asio::awaitable<void> hand_over(NodeId node);
  void find_member_gaps(const MembershipFacts& facts, Nanos now);

  asio::io_context& loop_;
  RpcHandler& methods_;
  NodeModel& state_;
  Log& log_;
  const std::shared_ptr<RpcClient> self_;
  bool is_busy_ = false, is_stopping_ = false;
  Nanos last_look_;  // at the members
  HandOverPace hand_overs_;
  std::string zone_fault_;
};

}  // namespace ringroad::control
