// The CPU and the card of a host with one link or several. It works in passes, as a node does
// (dataplane/node/node_wire.cc): it takes a burst from its ring, then builds a burst for each link,
// and each frame costs time.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "tests/sim/link/stream_end.h"

namespace ringroad::sim {

struct HostCpu {
  Nanos frame_time{};        // to build or to open a full frame; 0: the host takes no time
  Nanos other_work{};        // after each pass, such as its program's
  bool times_frames = true;  // false: all frames get the time at which their pass began
};

struct HostCard {
  std::size_t ring_frames = 1'024;  // it drops what finds the ring full
  // It shows the frames that have come when it has `group` of them, or else at a timer. The timer
  // starts with the first frame, or `is_periodic`. Intel's 700 series has one of 32 us.
  Nanos hold{};
  std::size_t group = 4;
  bool is_periodic = false;
  bool is_known = true;  // its links are told of that timer
};

class BusyHost {
 public:
  BusyHost(const HostCpu& cpu, const HostCard& card) : cpu_(cpu), card_(card) {}

  // `owner` marks the frames of that link. They leave through `port`.
  void add_link(std::size_t owner, StreamEnd& end, SimulatedPath& port) {
    links_[owner] = {&end, &port};
  }

  void on_arrival(std::unique_ptr<Buffer> frame, SimulatedPath& pool, Nanos now) {
    ++arrived_;
    if (ring_.size() == card_.ring_frames) {
      ++dropped_;
      return pool.give_back(std::move(frame));
    }
    ring_.push_back(std::move(frame));
    if (card_.hold == Nanos{}) return;
    if (now >= shown_time_) held_ = 0;
    if (held_++ == 0)
      shown_time_ = now + card_.hold - Nanos{card_.is_periodic ? now.count % card_.hold.count : 0};
    if (held_ == card_.group) held_ = 0;
  }
  Nanos free_time() const { return time_; }
  // When it can take the next frame from its ring.
  Nanos frame_time() const {
    return ring_.empty() ? kNever : ring_.size() > held_ ? Nanos{} : shown_time_;
  }
  double dropped_share() const {
    return static_cast<double>(dropped_) / static_cast<double>(arrived_);
  }

  // Does nothing while the last pass still runs. `pool` has all buffers.
  void run_pass(SimulatedPath& pool, Nanos now) {
    if (now < time_) return;
    if (now > time_) emptied_ = now - kEmptyPass;  // it has been polling
    time_ = now;
    if (now >= shown_time_) held_ = 0;
    for (int i = 0; i < kBurst && ring_.size() > held_; ++i, ring_.pop_front()) {
      StreamEnd& end = *links_[ring_.front()->owner].end;
      charge(end, *ring_.front());
      end.receive(std::move(ring_.front()), now, pool, now - emptied_);
    }
    if (ring_.size() == held_) emptied_ = now;
    for (const auto& [owner, link] : links_) send(*link.end, *link.port, pool, owner, now);
    if (time_ > now) time_ = time_ + cpu_.other_work;
  }

 private:
  struct HostLink {
    StreamEnd* end;
    SimulatedPath* port;
  };

  static constexpr int kBurst = 32;
  static constexpr Nanos kEmptyPass{200};

  void send(StreamEnd& end, SimulatedPath& port, SimulatedPath& pool, std::size_t owner,
            Nanos now) {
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
  }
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
  const HostCard card_;
  std::map<std::size_t, HostLink> links_;
  std::deque<std::unique_ptr<Buffer>> ring_;
  std::vector<std::unique_ptr<Buffer>> burst_;
  Nanos time_;  // until which it is busy
  Nanos emptied_;
  std::size_t held_ = 0;  // the newest frames of the ring, which the card hides until:
  Nanos shown_time_;
  std::uint64_t arrived_ = 0, dropped_ = 0;
};

}  // namespace ringroad::sim
