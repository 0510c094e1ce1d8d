// Passes what operators want to see from a further lane to lcore 0, which talks to control: the
// lane's counters, captured packets, and the programs' part of a trace. Nothing is allocated after
// construction, except for mbufs.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>

#include "dataplane/base/sequence_lock.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/lanes/lcore_ring.h"
#include "dataplane/loop/loop.h"
#include "dataplane/node/node.h"

namespace ringroad {

class LaneMonitor final : public PacketTap, public MessageTrace {
 public:
  // Both outlive it. `node` is that of the lane, and `first_loop` lcore 0's.
  LaneMonitor(Node& node, Loop& first_loop) : node_(node), first_loop_(first_loop) {}
  ~LaneMonitor();

  // ---- lcore 0

  // Either may be null. Returns how much it has passed on.
  std::uint32_t forward(PacketTap* tap, MessageTrace* trace);
  bool has_events() const { return !packets_.empty() || !steps_.empty(); }
  // As of up to 100 ms ago.
  const NodeReport& report();

  // ---- the lane's lcore

  // After each pass.
  void publish(Nanos now);
  void publish_report();
  Nanos next_deadline() const { return report_time_; }

  void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) override;
  void on_taken(const std::byte* payload, std::uint64_t stamp, Nanos now) override;
  void on_write(std::uint16_t owner, std::uint64_t token, const InboundMessage& message) override;
  void on_written(std::uint16_t owner, std::uint64_t token, Nanos flush) override;
  // Traced messages travel on lane 0.
  void on_packed(const Frame& /*frame*/, const OutboundMessage& /*message*/) override {}
  void on_closed() override {}
  void on_arrived() override {}
  void on_opened(const Frame& /*frame*/, Priority /*priority*/,
                 std::uint64_t /*sequence*/) override {}
  void on_published() override {}

 private:
  struct Packet {
    rte_mbuf* copy = nullptr;
    Nanos time;
    bool is_outgoing = false;
  };
  // The arguments of one call of the trace.
  struct Step {
    enum class Kind : std::uint8_t { kTaken, kWrite, kWritten } kind = Kind::kTaken;
    Priority priority;
    std::uint16_t owner = 0;
    std::uint32_t length = 0;
    const std::byte* payload = nullptr;  // only names the message
    std::uint64_t stamp_or_token = 0;
    Nanos time;
  };
  static void replay(const Step& step, MessageTrace& trace);

  LcoreRing<Packet, kLcoreRingPackets> packets_;
  LcoreRing<Step, 4'096> steps_;  // a trace takes samples, so it may miss some
  Node& node_;
  Loop& first_loop_;
  std::atomic<std::uint64_t> packets_missed_{0};
  SequenceLocked<NodeReport> published_;
  NodeReport read_{};  // lcore 0's
  NodeReport written_{};
  Nanos report_time_;
};

}  // namespace ringroad
