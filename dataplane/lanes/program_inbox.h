// Messages that other io lcores have received for a program with only one receive ring, as released
// libraries have. The lanes' rings then lie in the dataplane's memory, and the program's home lcore
// copies their messages on.
//
// These count as delivered, since the inbox is a part of the program's queue. The home delivers
// past it only while it is empty, which keeps the order of host/lane_layout.h.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "dataplane/host/lane_reader.h"
#include "dataplane/host/lane_receiver.h"
#include "dataplane/loop/loop.h"

namespace ringroad {

class ProgramInbox final : public host::RingReader {
 public:
  // `program` and `home`, its loop, outlive this. `rings`: one for each lane.
  ProgramInbox(Endpoint& program, Loop& home, NodeId node, std::uint32_t rings,
               std::uint32_t message_bytes_max);

  // For the lcore that has this ring.
  Endpoint& receiver(std::size_t ring) { return *receivers_[ring]; }

  // ---- the home lcore

  // Delivers what it can. False: the program has no room for the rest.
  bool drain();
  // Messages, since the last call.
  std::uint32_t take_delivered() { return std::exchange(delivered_, 0); }
  // A program without room wakes the lcore when it has some again.
  bool is_idle() const { return is_full_ || !reader_.has_messages(); }

 private:
  struct alignas(kCacheLineBytes) CacheLine {
    std::array<std::byte, kCacheLineBytes> bytes;
  };

  host::LaneArea make_area(std::uint32_t rings, std::uint32_t message_bytes_max);
  std::size_t deliver(const host::LaneReader::Run& run);
  NodeId node() const override { return node_; }
  void wake() override { home_.wake(); }
  void violation(std::uint32_t /*weight*/) override { RR_CHECK(false); }

  Endpoint& program_;
  Loop& home_;
  const NodeId node_;
  std::unique_ptr<CacheLine[]> memory_;
  host::LaneReader reader_;
  std::vector<std::unique_ptr<host::LaneReceiver>> receivers_;
  std::uint32_t delivered_ = 0;
  bool is_full_ = false;
};

}  // namespace ringroad
