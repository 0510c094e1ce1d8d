// The io lcores of a node, as one. Each runs a Node in a Loop: its lane of each link, with its part
// of the port (split_port.h). Each program has one of them as its home (spread_program.h).
// Control, and the messages between members of consensus, stay on lane 0.
//
// The further lanes follow lane 0: its sessions, secrets and settings. The slow thread carries
// these over. With one lane, programs are attached to its node directly.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/lanes/lane.h"
#include "dataplane/loop/loop.h"
#include "dataplane/node/node.h"

namespace ringroad {

class SpreadProgram;

class Lanes {
 public:
  // Nodes and loops outlive it. Nothing polls the nodes after its end.
  Lanes(Node& first, Loop& loop);
  ~Lanes();
  // The next lane, before a program is attached or a loop runs.
  void add(Node& node, Loop& loop);

  Node& first() const { return first_; }
  Loop& loop() const { return loop_; }  // of `first`
  std::size_t count() const { return lanes_.size(); }
  // With more than one, each has to be a member of its loop.
  Lane& lane(std::size_t number) const { return *lanes_[number]; }

  // ---- One thread that runs none of the loops. Each call returns when all lanes have changed.

  // As of Node.
  void attach(std::uint16_t index, Endpoint& program, std::size_t home = 0);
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

  bool must_follow() const {
    return count() > 1 && (first_.changes() != followed_changes_ || loop_.idle() != followed_idle_);
  }
  // Sums of all lanes.
  void report(NodeReport& out);

  // After all loops have ended: Node::close() of all.
  void close(Nanos now);

 private:
  // Calls change(lane) in the loop of each lane but one.
  template <typename Change>
  void change_others(Change&& change, std::size_t except = 0);

  Node& first_;
  Loop& loop_;
  Lane::All lanes_;
  std::array<std::unique_ptr<SpreadProgram>, kEndpointsMax> spread_;  // the changing thread's

  // Lane 0's.
  std::uint64_t followed_changes_ = 0;
  IdlePolicy followed_idle_;
};

}  // namespace ringroad
