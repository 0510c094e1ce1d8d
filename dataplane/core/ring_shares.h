// Shares the receive ring of a card among the peers that send to it. A congestion window cannot
// protect that ring: it takes the time there for the receiver's own work (queue_delay.h).
//
// Each acknowledgement tells a peer its share: how many of its frames may wait in the ring. A
// quarter of the ring is split evenly among all peers, so each can begin to send without asking.
// Half goes to those whose frames claim more (kFlagClaimsRing), in equal parts. The last quarter is
// for acknowledgements and heartbeats.
//
// A claim grows only by what the others have given back. A peer whose share was cut may still have
// all of the old one on its way. It gives back one place with each frame that arrives, and the rest
// when the ring has gone round.
//
// RingShares is the receiver's side, one for all links of an io lcore. RingLimit is the sender's.
// Invariant: the claims that count hold at most half of the ring.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/base/ids.h"

namespace ringroad {

// A sender goes back to its even share this long after it was last told a larger one.
inline constexpr Nanos kRingShareLifetime = milliseconds(1);

// A share in one byte: exact up to 64 frames, and in steps of 16 above. 0: there is no limit.
constexpr std::uint8_t ring_share_code(std::uint32_t frames) {
  return static_cast<std::uint8_t>(frames <= 64 ? frames : std::min(64 + (frames - 64) / 16, 255u));
}
constexpr std::uint32_t ring_share_frames(std::uint8_t code) {
  return code <= 64 ? code : 64 + (code - 64u) * 16;
}

class RingShares {
 public:
  // What one peer holds beyond its even share. Its link keeps it. A claim that is not renewed stops
  // counting by itself, so a link may go away at any time.
  struct Claim {
    std::uint64_t period = 0;  // of its latest renewal
    std::uint32_t frames = 0;
    std::uint32_t granted_max = 0;  // since the ring had seen so many claiming frames:
    std::uint64_t since = 0;
  };

  // `ring_frames` is 0 for a port without such a ring.
  explicit RingShares(std::uint32_t ring_frames = 0) : ring_frames_(ring_frames) {}
  void set_peers(std::size_t peers) {
    const auto each =
        static_cast<std::uint32_t>(ring_frames_ / 4 / std::max<std::size_t>(peers, 1));
    even_ = ring_frames_ == 0 ? 0 : std::max(each, 1u);
  }

  // Returns the share of a peer, in frames; 0: there is no limit. So many of its frames have
  // claimed more since the last call. They came no earlier than `came`.
  std::uint32_t share(Claim& claim, std::uint32_t claiming_frames, Nanos came, Nanos now) {
    if (claiming_frames == 0 || even_ == 0) return even_;
    frames_ += claiming_frames;
    if (came - renewed_ >= kPeriodMin) {  // the ring has been empty since all claims ran out
      begin_period(now);
      begin_period(now);
    } else if (frames_ - frames_before_ >= ring_frames_ && now - began_ >= kPeriodMin) {
      begin_period(now);
    }
    renewed_ = now;

    if (claim.period + 1 < period_) {
      claim = {.since = frames_};
    } else {
      (claim.period == period_ ? present_ : previous_).remove(claim);
    }
    const std::uint32_t all = ring_frames_ / 2;
    const std::uint32_t fair = all / (present_.claims + previous_.claims + 1);
    const std::uint32_t left = all - present_.frames - previous_.frames;
    const std::uint32_t granted = std::min(fair, left);
    claim.frames -= std::min(claim.frames, claiming_frames);
    if (frames_ - claim.since >= ring_frames_) {
      claim.frames = std::min(claim.frames, std::exchange(claim.granted_max, 0));
      claim.since = frames_;
    }
    claim.frames = std::max(claim.frames, granted);
    claim.granted_max = std::max(claim.granted_max, granted);
    claim.period = period_;
    present_.add(claim);
    return even_ + granted;
  }

 private:
  static constexpr Nanos kPeriodMin = kRingShareLifetime * 2;

  // The claims that were last renewed in one period.
  struct Sum {
    std::uint32_t claims = 0, frames = 0;

    void add(const Claim& claim) { ++claims, frames += claim.frames; }
    void remove(const Claim& claim) { --claims, frames -= claim.frames; }
  };

  // A period also lasts until the ring has gone round, since a renewal may be waiting in it.
  void begin_period(Nanos now) {
    previous_ = std::exchange(present_, {});
    ++period_;
    began_ = now;
    frames_before_ = frames_;
  }

  const std::uint32_t ring_frames_;
  std::uint32_t even_ = 0;
  std::uint64_t period_ = 2;  // so that a new claim is older than the previous one
  std::uint64_t frames_ = 0, frames_before_ = 0;  // that have claimed: all, and before this period
  Nanos began_, renewed_;
  Sum present_, previous_;
};

// How many frames a sender may have in flight: its share of the peer's ring, and those that are in
// the network.
class RingLimit {
 public:
  // On a longer path, the rate of the previous round trip would slow the start too much. Frames are
  // paced there, and most of them are in the network.
  static constexpr Nanos kTransitMax = microseconds(750);

  bool is_on() const { return is_on_; }
  // Needs is_on().
  std::uint32_t frames(Nanos now) const { return now < expires_ ? share_ + in_network_ : even_; }
  // Whether a frame asks for more than the even share. `flight` includes it.
  bool claims(std::uint32_t flight) const { return is_on_ && flight * 2 > even_; }

  // An acknowledgement has measured a round trip, of which the two ends may have taken `waited`.
  // The minimum round trip would not do: it includes the ring while other senders keep that full.
  void on_round_trip(Nanos round_trip, Nanos waited) {
    transit_ = std::clamp(transit_, round_trip - waited, round_trip);
  }
  // It covers so many new frames, and names a share.
  void on_ack(std::uint32_t acked_frames, std::uint32_t share, Nanos round_trip, Nanos now) {
    is_on_ = transit_ < kTransitMax;
    if (!is_on_) return;
    even_ = std::min(even_, share);
    share_ = share;
    expires_ = now + kRingShareLifetime;
    acked_ += acked_frames;
    if (const Nanos span = now - counted_; span >= round_trip) {
      in_network_ =
          static_cast<std::uint32_t>(std::exchange(acked_, 0) * transit_.count / span.count);
      counted_ = now;
    }
  }

 private:
  bool is_on_ = false;
  std::uint32_t share_ = 0, in_network_ = 0;
  std::uint32_t even_ = ~std::uint32_t{0};  // the smallest share that was told
  Nanos expires_;
  Nanos transit_;            // of a frame and its acknowledgement, without the waits in both ends
  std::uint32_t acked_ = 0;  // frames, since:
  Nanos counted_;
};

}  // namespace ringroad
