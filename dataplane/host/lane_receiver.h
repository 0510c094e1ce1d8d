// A program on an io lcore that is not its home: it only receives there, into that lane's ring.
// Owned by that lcore. A program's doorbell wakes only its home, so here flow control looks for
// space by the clock.
#pragma once

#include "dataplane/core/endpoint.h"
#include "dataplane/host/receive_ring.h"
#include "dataplane/system/core_distance.h"

namespace ringroad::host {

class alignas(kCacheLineBytes) LaneReceiver final : public Endpoint {
 public:
  // `is_pinned`: the lcore keeps its core, so its distance from the reader is worth knowing.
  LaneReceiver(const LaneArea& area, std::size_t lane, RingReader& reader, bool is_pinned)
      : reader_(reader), is_pinned_(is_pinned), ring_(area, lane, reader) {}
  ReceiveRing& ring() { return ring_; }

  DeliverResult on_message(const InboundMessage& message) override { return ring_.put(message); }
  std::size_t on_messages(const InboundBurst& burst) override {
    return ring_.put(burst, is_pinned_ && distance_.is_far());
  }
  Inbox* inbox() override { return &ring_; }
  void on_outcome(NodeId /*peer*/, std::uint64_t /*token*/, Outcome /*outcome*/) override {}

  std::uint32_t poll(Nanos /*now*/, Sender& /*sender*/) override {
    if (ring_.slots_in_use() == 0) return 0;
    (void)distance_.read([this] { return ring_.return_tail(); });
    return ring_.take_returns();
  }
  void publish() override {
    if (!ring_.has_unpublished()) return;
    ring_.publish();
    full_fence();
    reader_.wake();
  }
  bool arm() override { return true; }
  void disarm() override {}

 private:
  RingReader& reader_;
  const bool is_pinned_;
  CoreDistance distance_;
  ReceiveRing ring_;
};

}  // namespace ringroad::host
