// The CPU of one end of a link. It works in passes, as a node does (dataplane/node/node_wire.cc):
// it takes a burst from its ring, then builds a burst, and each frame costs time.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "tests/sim/link/stream_end.h"

namespace ringroad::sim {

struct HostCpu {
  Nanos frame_time{};        // to build or to open a full frame; 0: the host takes no time
  Nanos other_work{};        // after each pass, such as its program's
  bool times_frames = true;  // false: all frames get the time at which their pass began
};

class BusyHost {
 public:
  explicit BusyHost(const HostCpu& cpu) : cpu_(cpu) {}

  void on_arrival(std::unique_ptr<Buffer> frame) { ring_.push_back(std::move(frame)); }
  Nanos free_time() const { return time_; }
  bool has_frames() const { return !ring_.empty(); }

  // Does nothing while the last pass still runs. `owner` marks its frames, and `pool` has all
  // buffers.
  void run_pass(StreamEnd& end, SimulatedPath& port, SimulatedPath& pool, std::size_t owner,
                Nanos now) {
    if (now < time_) return;
    if (now > time_) emptied_ = now - kEmptyPass;  // it has been polling
    time_ = now;
    for (int i = 0; i < kBurst && has_frames(); ++i, ring_.pop_front()) {
      charge(end, *ring_.front());
      end.receive(std::move(ring_.front()), now, pool, now - emptied_);
    }
    if (!has_frames()) emptied_ = now;
    if (now >= end.link.next_deadline()) end.link.on_time(now);
    Nanos burst_began;
    for (int i = 0; i < kBurst && end.link.has_work() && port.has_room(time_); ++i) {
      const Nanos time = cpu_.times_frames ? time_ : now;
      auto frame = pool.take_buffer(end.link.config().frame_bytes_max);
      frame->size = end.link.poll_frame(time, frame->bytes);
      frame->owner = owner;
      if (frame->size == 0) break;
      charge(end, *frame);
      if (burst_.empty()) burst_began = time;
      burst_.push_back(std::move(frame));
      if (time - burst_began >= CongestionWindow::kBurstWaitMax) flush(port);
    }
    flush(port);
    if (time_ > now) time_ = time_ + cpu_.other_work;
  }

 private:
  static constexpr int kBurst = 32;
  static constexpr Nanos kEmptyPass{200};

  // A third of the time is the same for any size.
  void charge(const StreamEnd& end, const Buffer& frame) {
    const std::int64_t full = end.link.config().frame_bytes_max;
    time_ =
        time_ + cpu_.frame_time * (full + 2 * static_cast<std::int64_t>(frame.size)) / (3 * full);
  }
  void flush(SimulatedPath& port) {
    for (auto& frame : burst_) port.send(std::move(frame), time_);
    burst_.clear();
  }

  const HostCpu cpu_;
  std::deque<std::unique_ptr<Buffer>> ring_;
  std::vector<std::unique_ptr<Buffer>> burst_;
  Nanos time_;  // until which it is busy
  Nanos emptied_;
};

}  // namespace ringroad::sim
