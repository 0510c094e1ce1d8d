// Congestion control by loss, for links through a kernel socket. There, round trips vary with the
// scheduler by far more than CongestionWindow allows for a queue. This window also notices the
// peer's full socket buffer.
//
// It follows NewReno (RFC 9002, section 7.3), with CUBIC's milder cut (RFC 9438, section 4.6). Only
// the sender takes part. Owned by a link.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace ringroad {

class LossWindow {
 public:
  static constexpr std::uint64_t kFirstFrames = 32;
  static constexpr std::uint64_t kFramesMin = 4;  // three later frames reveal a lost one

  // A session begins. The counters are those of Acknowledgement, as they stand now.
  void begin(std::uint64_t frame_bytes, std::uint64_t frames_lost, std::uint64_t settled_bytes) {
    *this = {};
    frame_bytes_ = frame_bytes;
    bytes_ = kFirstFrames * frame_bytes;
    frames_lost_ = frames_lost;
    settled_bytes_ = settled_bytes;
  }

  // May be in flight.
  std::uint64_t bytes() const { return bytes_; }

  // A frame has left. `flight_bytes` includes it.
  void on_sent(std::uint64_t flight_bytes) { flight_max_ = std::max(flight_max_, flight_bytes); }

  struct Acknowledgement {
    std::uint64_t largest;        // the newest packet that it covers
    std::uint64_t next;           // the next packet to leave
    std::uint64_t settled_bytes;  // no longer in flight, in all
    std::uint64_t frames_lost;    // in all
    bool excuses_losses = false;
  };
  void on_acked(const Acknowledgement& ack) {
    const bool has_lost = std::exchange(frames_lost_, ack.frames_lost) != ack.frames_lost;
    const std::uint64_t acked =
        ack.settled_bytes - std::exchange(settled_bytes_, ack.settled_bytes);
    const bool ends_round = ack.largest >= round_end_;
    if (is_recovering_) {
      is_recovering_ = !ends_round;  // one cut for all losses of a round trip
    } else if (has_lost && !ack.excuses_losses) {
      bytes_ = std::max(bytes_ * 7 / 10, kFramesMin * frame_bytes_);
      is_recovering_ = was_cut_ = true;
      round_end_ = ack.next;
    } else if (!was_cut_) {
      // A window that the sender does not use says nothing about the path, so it does not grow.
      bytes_ = std::max(bytes_, std::min(bytes_ + acked, 2 * flight_max_));
    } else if (ends_round && flight_max_ >= bytes_) {
      bytes_ += frame_bytes_;
    }
    if (!ends_round) return;
    round_end_ = ack.next;
    if (was_cut_) flight_max_ = 0;
  }

 private:
  std::uint64_t bytes_ = 0, frame_bytes_ = 0;
  std::uint64_t frames_lost_ = 0, settled_bytes_ = 0;
  std::uint64_t round_end_ = 0;   // the round ends when this packet is acknowledged
  std::uint64_t flight_max_ = 0;  // in this round; before the first cut, in the session
  bool is_recovering_ = false, was_cut_ = false;
};

}  // namespace ringroad
