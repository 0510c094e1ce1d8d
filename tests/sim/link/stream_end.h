// One end of a link whose payloads nobody looks at: it copies and sums nothing, so that a second of
// virtual time takes a fraction of one. Counts what arrives, and takes the time of urgent messages.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/core/link.h"
#include "tests/sim/link/simulated_path.h"

namespace ringroad::sim {

// Neither copies nor sums.
inline std::uint32_t gather_nothing(std::uint32_t, std::byte*, const Piece*, std::size_t,
                                    std::size_t) {
  return 0;
}
inline constexpr Kernels kIdleKernels{
    KernelSet::kPortable, [](std::uint32_t, const std::byte*, std::size_t) { return 0u; },
    gather_nothing, gather_nothing};

class StreamEnd final : public LinkSink {
 public:
  StreamEnd(const LinkConfig& config, std::uint64_t seed, Nanos now, RingShares* ring = nullptr)
      : heard(now), ring_(ring), link(config, *this, Prng{seed}, now) {}

  DeliverResult on_message(const InboundMessage& message) override {
    if ((stalled >> message.priority.value & 1) != 0) return DeliverResult::kBusy;
    received_bytes += message.length;
    if (message.priority.value == 0) urgent_times.push_back(time_of(heard) - message.type.value);
    return DeliverResult::kDelivered;
  }
  void on_outcome(const OutboundMessage&, Outcome) override { may_offer = true; }
  void release_frame(std::uintptr_t handle) override {
    released_.emplace_back(reinterpret_cast<Buffer*>(handle));
  }
  void on_link_state(NodeId, LinkState) override { may_offer = true; }
  const Kernels& kernels() const override { return kIdleKernels; }
  RingShares* ring_shares() override { return ring_; }

  // A frame off the wire. Buffers that are no longer needed go back to `pool`.
  void receive(std::unique_ptr<Buffer> frame, Nanos now, SimulatedPath& pool,
               Nanos waited_max = kNever) {
    if (has_busy_port) waited_max = microseconds(1);
    Buffer* const buffer = frame.release();
    ReceivedFrame received{.bytes = std::span(buffer->bytes).first(buffer->size),
                           .handle = reinterpret_cast<std::uintptr_t>(buffer)};
    link.on_frame(
        received, now,
        {.silence = waited_max != kNever ? Nanos{} : now - heard, .waited_max = waited_max});
    heard = now;
    if (received.disposition == FrameDisposition::kDone) released_.emplace_back(buffer);
    for (auto& done : released_) pool.give_back(std::move(done));
    released_.clear();
  }

  // The type of an urgent message says when it was offered.
  static std::uint32_t time_of(Nanos now) { return static_cast<std::uint32_t>(now.count); }

  std::uint64_t received_bytes = 0;
  std::vector<std::uint32_t> urgent_times;  // from an offer to its arrival, in nanoseconds
  bool may_offer = false;                   // something ended since this was cleared
  bool has_busy_port = false;               // which is never empty, and quickly served
  std::uint32_t stalled = 0;                // priorities that it does not read, a bit each
  Nanos heard;                              // the latest frame

 private:
  RingShares* const ring_;
  std::vector<std::unique_ptr<Buffer>> released_;

 public:
  Link link;  // the last: it uses the others to its end
};

}  // namespace ringroad::sim
