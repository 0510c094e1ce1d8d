// The io lcores of a node, as one. Each runs a Node in a Loop: its lane of each link, with its part
// of the port (split_port.h). Control, consensus and the programs' rings are lane 0's. A relay
// joins each further lane to them (lane_relay.h).
//
// The further lanes follow lane 0: its sessions, secrets and settings. The slow thread carries
// these over. With one lane, programs are attached to its node directly.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/loop/loop.h"
#include "dataplane/node/node.h"

namespace ringroad {

class LaneRelay;
class SpreadProgram;

class Lanes {
 public:
  // Nodes and loops outlive it. Nothing polls the nodes after its end.
  Lanes(Node& first, Loop& loop);
  ~Lanes();
  // The next lane, before a program is attached or a loop runs. `pool`: of its packets.
  void add(Node& node, Loop& loop, rte_mempool* pool);

  Node& first() const { return first_; }
  Loop& loop() const { return loop_; }  // of `first`

  // ---- One thread that runs none of the loops. Each call returns when all lanes have changed.

  // As of Node.
  void attach(std::uint16_t index, Endpoint& program);
  void detach(std::uint16_t index);
  BindResult bind(std::uint16_t index, MessageType type, BindMode mode);
  void unbind(std::uint16_t index, MessageType type, BindMode mode);
  // Before lane 0 gets the peer, and after its link there was closed.
  void add_to_others(const PeerConfig& peer, std::uint64_t seed, Nanos now);
  void remove_from_others(NodeId peer);
  // After must_follow().
  void follow();

  // ---- Any thread that runs none of the loops.

  // Node::leave() of all. Whether all have left, or their loops are stuck.
  bool leave();

  // ---- Lane 0's loop.

  // After each pass of its node. Returns how much it did.
  std::uint32_t poll();
  bool is_idle() const;
  bool must_follow() const {
    return !relays_.empty() &&
           (first_.changes() != followed_changes_ || loop_.idle() != followed_idle_);
  }
  // Sums of all lanes.
  void report(NodeReport& out);

  // After all loops have ended: Node::close() of all.
  void close(Nanos now);

 private:
  // Calls change(relay) in the loop of each further lane.
  template <typename Change>
  void change_others(Change&& change);
  void share_inbox_frames();

  Node& first_;
  Loop& loop_;
  std::vector<std::unique_ptr<LaneRelay>> relays_;                    // from lane 1 on
  std::array<std::unique_ptr<SpreadProgram>, kEndpointsMax> spread_;  // the changing thread's

  // Lane 0's.
  std::array<Endpoint*, kEndpointsMax> programs_{};  // of `spread_`
  std::uint64_t followed_changes_ = 0;
  IdlePolicy followed_idle_;
};

}  // namespace ringroad
