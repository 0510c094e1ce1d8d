// The slow thread's changes of a running node: programs and peers that come and go. An io
// lcore may not allocate, and a link is megabytes. So the slow thread makes and destroys all of
// them, and hands them in and out by Loop::call().
//
// It is a member of lane 0's loop, too, behind the node. There it rings the slow thread when a
// peer is due or the lanes have to follow, and lets the bells of programs end the loop's sleep.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <vector>

#include "dataplane/host/host_server.h"
#include "dataplane/lanes/lanes.h"
#include "dataplane/process/control_endpoint.h"
#include "dataplane/process/program_bells.h"

namespace ringroad {

class NodeChanges final : public host::HostedNode, public ProgramBells {
 public:
  // What it points to outlives the object.
  struct Parts {
    Lanes& lanes;
    int slow_bell = -1;  // an eventfd that the slow thread waits on
    // Null: the node serves no programs, or no control process.
    host::HostServer* server = nullptr;
    ControlEndpoint* control = nullptr;
    // Whether there are buffers for so many links.
    std::function<bool(std::size_t links)> has_room;
    std::function<std::uint64_t()> next_seed;  // of a link's sessions
  };
  explicit NodeChanges(Parts parts);

  // The slow thread's, after its bell.
  void serve(Nanos now);

  void attach(std::uint16_t index, Endpoint& program, std::size_t home) override;
  void detach(std::uint16_t index) override;
  BindResult bind(std::uint16_t index, MessageType type, BindMode mode) override;
  void unbind(std::uint16_t index, MessageType type, BindMode mode) override;
  void set_control(host::ControlChannel* channel) override;

  std::uint32_t poll(Nanos now) override;
  void on_idle(IdlePolicy idle) override;

 private:
  void serve_peer(Nanos now);

  const Parts parts_;
  Node& node_;  // of lane 0
  Loop& loop_;  // of lane 0
  std::atomic<bool> is_rung_{false};
  // The slow thread's.
  std::vector<NodeId> peers_;  // ascending
};

}  // namespace ringroad
