// What one of several io lcores exchanges with the others: the states of its links, relayed
// messages, and what its monitor collects. A member of that lcore's loop, behind its node.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/lanes/lane_monitor.h"
#include "dataplane/lanes/lane_relay.h"

namespace ringroad {

class Lane final : public Pollable {
 public:
  using All = std::vector<std::unique_ptr<Lane>>;

  // It becomes the next of `all`, before any loop runs. All three outlive it.
  Lane(Node& node, Loop& loop, const All& all);

  // ---- any thread

  std::size_t number() const { return number_; }
  Node& node() const { return node_; }
  Loop& loop() const { return loop_; }
  LaneMonitor* monitor() const { return monitor_.get(); }  // null: this is lane 0
  // Null: programs of this home never take that lane.
  LaneRelay* relay_to(std::size_t lane) const { return relays_[lane].get(); }

  // These describe the present session with a peer, as of the lanes' latest passes.
  std::uint32_t lanes_to(NodeId peer) const { return link(0, peer).lanes; }  // 0: there is none
  std::uint32_t message_bytes_max(NodeId peer) const { return link(0, peer).message_bytes_max; }
  bool is_up(std::size_t lane, NodeId peer) const {
    return lane == 0 || link(lane, peer).session == link(0, peer).session;
  }

  // ---- its lcore

  // For the outcomes of relayed messages.
  void set_program(std::uint16_t index, Endpoint* program) { programs_[index] = program; }
  // As Node::follow().
  void follow(NodeId peer, const LinkLead& first);
  // The part of poll() that needs no time.
  std::uint32_t exchange();

  std::uint32_t poll(Nanos now) override;
  bool arm() override;
  void disarm() override {}
  Nanos next_deadline() const override {
    return monitor_ == nullptr ? kNever : monitor_->next_deadline();
  }

 private:
  // `session` and `lanes` are 0 unless the link is up.
  struct LinkView {
    std::atomic<std::int64_t> session{0};  // when the session of lane 0 began that it belongs to
    std::atomic<std::uint32_t> lanes{0}, message_bytes_max{0};
  };

  const LinkView& link(std::size_t lane, NodeId peer) const {
    return all_[lane]->links_[peer.value];
  }
  void publish_link(NodeId peer);

  // Seldom written, and read by all lcores.
  Node& node_;
  Loop& loop_;
  const All& all_;
  const std::size_t number_;
  std::unique_ptr<LaneMonitor> monitor_;
  std::array<std::unique_ptr<LaneRelay>, kLanesMax> relays_;
  std::vector<LaneRelay*> outgoing_, incoming_;
  std::vector<LaneMonitor*> monitors_;  // of the others; lane 0 has them
  std::array<LinkView, kNodesMax + 1> links_;
  std::atomic<bool> has_link_changes_{false};  // on any lane, since its latest pass

  // Its own.
  std::array<Endpoint*, kEndpointsMax> programs_{};
  std::array<Nanos, kNodesMax + 1> followed_{};  // the sessions of lane 0
  std::uint64_t published_changes_ = 0;
};

}  // namespace ringroad
