// Drives the forwarder of a node without a consensus log. See RegistryLcore for threads.
#pragma once

#include <atomic>
#include <memory>

#include "absl/status/statusor.h"
#include "consensus/forward/forwarder.h"
#include "consensus/lcore/registry_lcore.h"

namespace ringroad::consensus {

class ForwardingLcore final : public RegistryLcore {
 public:
  // The lanes and the loop outlive it.
  static absl::StatusOr<std::unique_ptr<ForwardingLcore>> create(Lanes& lanes, Loop& loop,
                                                                 std::size_t unsent_bytes_max);

  std::uint32_t poll(Nanos now) override;
  Nanos next_deadline() const override {
    return std::min(forwarder_.next_deadline(), rights_deadline());
  }
  // Before a stop: asks the cluster to keep the leases of this node's programs. Call it until it
  // returns true.
  bool announce_restart();
  // From any thread: the member that serves this node, or kNoNode.
  NodeId member() const { return member_.load(std::memory_order_relaxed); }
  // From any thread: replies that found no buffer. Their programs ask again.
  std::uint64_t replies_lost() const { return replies_lost_.load(std::memory_order_relaxed); }

 private:
  ForwardingLcore(Node& node, Loop& loop, std::size_t unsent_bytes_max);

  void on_peer_message(NodeId from, std::span<const std::byte> bytes, Nanos now) override;
  void on_unreachable(NodeId peer) override { forwarder_.on_unreachable(peer); }
  void on_request(const ProgramRequest& request, Nanos now) override;
  void on_program(const ProgramName& program, std::string_view name) override {
    forwarder_.set_name({program.owner, program.lane, program.generation}, name);
  }
  void on_programs_gone(std::uint16_t owner, std::uint32_t generation, Nanos) override {
    forwarder_.end_programs(owner, generation);
  }
  void on_reply(const forward::Asker& asker, const host::RegistryReplyHeader& reply,
                forward::Bytes body);

  forward::Forwarder forwarder_;
  bool has_had_member_ = false;
  enum class Announcement : std::uint8_t { kUnsent, kSent, kAnswered } announcement_{};
  std::atomic<bool> is_forwarding_ = true;
  std::atomic<NodeId> member_ = kNoNode;
  std::atomic<std::uint64_t> replies_lost_ = 0;
};

}  // namespace ringroad::consensus
