// Which lanes of a link send in a pass, where one lcore runs several of them.
//
// All of them together send as much in a pass as a link with one lane. More would pile up at the
// peer, which receives no more, and would push buffers out of the cache. So lanes that have much to
// send take turns. A turn is all that may leave in a pass: few frames of many lanes would take an
// acknowledgement each.
//
// A lane that had nothing to send, and now has, does not wait for its turn: a frame of it leaves at
// once. Pure. Owned by an io lcore.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace ringroad {

class LaneTurns {
 public:
  struct Sent {
    std::uint32_t frames = 0;
    bool has_more = false;
  };

  // How many frames may leave in the pass that begins.
  void begin_pass(std::uint32_t frames) { room_ = frames; }

  // `ready` has a bit for each lane that has frames to send, `urgent` for those of them that don't
  // wait. Calls send(lane, most) for each lane whose turn it is, which sends at most so many frames
  // and returns a Sent. A port that is full has sent `most`.
  template <typename Send>
  void run(std::uint32_t ready, std::uint32_t urgent, Send&& send) {
    waiting_ &= ready;
    // One alone has no turn to wait for.
    const bool is_alone = std::has_single_bit(ready) && room_ != 0;
    for (std::uint32_t left = is_alone ? 0 : (ready & ~waiting_) | urgent; left != 0;
         left &= left - 1) {
      const Sent sent = visit(std::countr_zero(left), 1, send);
      // The lane whose turn it is has one frame in any case.
      room_ -= std::min(sent.frames, std::max(room_, 1u) - 1);
    }
    bool is_first = true;
    for (std::uint32_t left = is_alone ? ready : waiting_; left != 0 && room_ != 0;) {
      const std::uint32_t later = left >> turn_ << turn_;
      const int lane = std::countr_zero(later != 0 ? later : left);
      left &= ~(1u << lane);
      const Sent sent = visit(lane, room_, send);
      room_ -= std::min(sent.frames, room_);
      // A lane that had only what others left of the pass goes first in the next.
      const bool was_cut_short = sent.has_more && room_ == 0 && !is_first;
      turn_ = static_cast<std::uint32_t>(was_cut_short ? lane : lane + 1);
      is_first = false;
    }
  }

  // Lanes that have more to send and wait for their turn, a bit each.
  std::uint32_t waiting() const { return waiting_; }

 private:
  template <typename Send>
  Sent visit(int lane, std::uint32_t most, Send&& send) {
    const Sent sent = send(static_cast<std::uint8_t>(lane), most);
    const std::uint32_t bit = 1u << lane;
    waiting_ = sent.has_more ? waiting_ | bit : waiting_ & ~bit;
    return sent;
  }

  std::uint32_t room_ = 0;  // frames, in this pass
  std::uint32_t waiting_ = 0;
  std::uint32_t turn_ = 0;  // the lane that goes first
};

}  // namespace ringroad
