// One port as several: one for the node of each lane.
//
// Lane n has queue n of the port. A card gives it the frames of that lane (net/lane_port.h).
// Packets that come to another queue are handed on by a ring. Where the port has fewer queues than
// there are lanes, lane 0 sends and receives for the others.
//
// Lane 0 answers for the node (packet_lane.h). Nothing is allocated after construction.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/loop/loop.h"
#include "drivers/port.h"

namespace ringroad {

class SplitPort {
 public:
  // Frames come to `udp_port`. There is a lane for each of `loops`, which outlive this, as the port
  // does.
  SplitPort(Port& port, std::uint16_t udp_port, std::span<Loop* const> loops);
  ~SplitPort();  // gives the packets between lanes back to their pool

  // For that lane's loop alone. Starting and stopping lane 0's starts and stops the port.
  Port& lane(std::size_t number);

 private:
  class Queue;
  class Part;

  Port& port_;
  const std::uint16_t udp_port_;
  std::vector<std::unique_ptr<Queue>> queues_;  // by lane
  std::vector<std::unique_ptr<Part>> parts_;    // by lane
  std::atomic<bool> is_link_up_{false};         // as lane 0 has seen it
  std::atomic<std::uint64_t> dropped_{0};       // received for a lane whose ring was full
};

}  // namespace ringroad
