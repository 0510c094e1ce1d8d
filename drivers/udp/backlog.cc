#include "drivers/udp/backlog.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

namespace ringroad::udp_port {
namespace {

constexpr std::uint64_t kSocketBytesMin = 8'192;  // that turn the limits on, for:
constexpr Nanos kOnFor = seconds(1);
constexpr std::uint64_t kLimitMax = std::uint64_t{4} << 20;
constexpr std::uint64_t kMarkBytesMin = 1'024;    // between marks, so that short messages have few
constexpr Nanos kPeriod = milliseconds(2);        // between two changes of a limit
constexpr Nanos kShrinkPause = milliseconds(20);  // after the queue has run empty
constexpr Nanos kShrinkTime = milliseconds(5);    // in which a limit loses half of its excess

constexpr std::uint64_t kRoundLimits = 6;  // that leave in one round of BacklogFloor
constexpr std::uint64_t kFloorMin = 2'048;
constexpr Nanos kRoundMin = milliseconds(10), kRoundGapMax = milliseconds(200);
constexpr Nanos kTrialPause = milliseconds(500), kFloorHalfLife = milliseconds(100);

}  // namespace

void BacklogFloor::on_left(std::uint64_t bytes, std::uint64_t limit, Nanos now) {
  if (now - std::exchange(reported_, now) > kRoundGapMax || stale_bytes_ != 0) {
    stale_bytes_ -= std::min(stale_bytes_, bytes);
    round_ = {.began = now};
    return;
  }
  round_.bytes += bytes;
  round_.limits += limit;
  const Nanos span = now - round_.began;
  const std::uint64_t mean = round_.limits / ++round_.reports;
  if (round_.bytes < mean * kRoundLimits || span < kRoundMin) return;

  const double rate = static_cast<double>(round_.bytes) / static_cast<double>(span.count);
  // Both factors are of the round with the larger limit, over the other one.
  double step = static_cast<double>(mean) / std::max(previous_limit_, 1.0);
  double gain = rate / std::max(previous_rate_, 1e-9);
  if (step < 1) {
    step = 1 / step;
    gain = 1 / gain;
  }
  if (bytes_ == 0 ? now >= next_trial_ : step > 1.2 && gain * gain >= step) {
    bytes_ = std::min(mean * 2, kLimitMax);
  } else if (bytes_ != 0) {
    bytes_ = bytes_ / 2 < kFloorMin ? 0 : bytes_ / 2;
    next_trial_ = now + kTrialPause;
  }
  previous_limit_ = static_cast<double>(mean);
  previous_rate_ = rate;
  stale_bytes_ = mean * 3 / 2;
}

void BacklogFloor::maybe_shrink(Nanos now) {
  const std::int64_t halvings = (now - needed_at_).count / kFloorHalfLife.count;
  if (halvings <= 0) return;
  bytes_ >>= std::min<std::int64_t>(halvings, 63);
  if (bytes_ < kFloorMin) bytes_ = 0;
  needed_at_ = now;
}

void Backlog::on_socket_bytes(std::uint64_t bytes, Nanos now) {
  if (bytes >= kSocketBytesMin) on_until_ = now + kOnFor;
  is_on_ = now < on_until_;
}

std::size_t Backlog::room(const IpEndpoint& to, std::size_t frame_bytes, Nanos now) {
  Peer& peer = peer_of(to);
  peer.frame_bytes = frame_bytes;
  if (peer.timeouts >= kTimeoutsMax) return std::numeric_limits<std::size_t>::max() / frame_bytes;
  const std::uint64_t gone = std::max(peer.left, peer.excused);
  if (gone < peer.marked && peer.sent - gone >= limit_of(peer)) {
    if (now - peer.heard_at < kReportTimeout) {
      peer.was_held = true;
      floor_.on_held(now);
      on_until_ = now + kOnFor;
      return 0;
    }
    peer.excused = peer.sent;
    ++peer.timeouts;
  }
  // One half of the limit keeps the interface busy while the other is refilled.
  return limit_of(peer) / 2 / frame_bytes;
}

bool Backlog::wants_mark(const IpEndpoint& to, std::size_t bytes, Nanos now) {
  const Peer& peer = peer_of(to);
  const std::uint64_t unmarked = peer.sent + bytes - peer.marked;
  // The last send before a peer is held has a mark, or its bytes would count until the next one.
  const bool is_last = peer.timeouts < kTimeoutsMax &&
                       peer.sent + bytes - std::max(peer.left, peer.excused) >= limit_of(peer);
  return unmarked >= kMarkBytesMin &&
         (is_last || unmarked >= limit_of(peer) / 4 || now - peer.marked_at >= kWait);
}

void Backlog::on_sent(const IpEndpoint& to, std::size_t bytes, bool is_marked, Nanos now) {
  Peer& peer = peer_of(to);
  peer.sent += bytes;
  if (!is_marked) return;
  if (std::max(peer.left, peer.excused) >= peer.marked) {
    // A pause says nothing about the interface's rate.
    if (now - peer.heard_at > kPeriod) peer.period = {.began = now, .left = peer.left};
    peer.heard_at = now;
  }
  peer.marked = peer.sent;
  peer.marked_at = now;
  marks_[next_id_ % marks_.size()] = {&peer, next_id_, peer.sent, now};
  ++next_id_;
}

void Backlog::restart() {
  for (Peer& peer : peers_) peer.excused = peer.sent;
  marks_.fill({});
  next_id_ = 0;
}

void Backlog::on_report(std::uint32_t id, Nanos now) {
  const Mark& mark = marks_[id % marks_.size()];
  if (mark.peer == nullptr || mark.id != id || mark.end <= mark.peer->left) return;
  Peer& peer = *mark.peer;
  if (peer.was_held) floor_.on_left(mark.end - peer.left, limit_of(peer), now);
  floor_.maybe_shrink(now);
  peer.left = mark.end;
  peer.excused = 0;  // what has timed out was only slow
  peer.heard_at = now;
  peer.timeouts = 0;
  peer.period.was_late = peer.period.was_late || now - mark.sent_at > kWait;
  adjust_limit(peer, now);
}

// The limit follows the rate, but shrinks only while datagrams wait too long. It also grows if the
// queue has run empty behind a peer that was held, since the loop may be slow to refill it.
void Backlog::adjust_limit(Peer& peer, Nanos now) {
  const bool has_starved = peer.left == peer.marked && std::exchange(peer.was_held, false);
  const Nanos span = now - peer.period.began;
  if (has_starved && now - peer.grown_at >= kPeriod) {
    peer.limit = std::min(limit_of(peer) * 3 / 2, kLimitMax);
    peer.grown_at = now;
  } else if (span >= kPeriod) {
    const auto scaled = [](std::uint64_t bytes, Nanos part, Nanos whole) {
      return bytes * static_cast<std::uint64_t>(part.count) /
             static_cast<std::uint64_t>(whole.count);
    };
    const std::uint64_t target = scaled(peer.left - peer.period.left, kWait, span);
    if (target > peer.limit) {
      peer.limit = std::min({target, limit_of(peer) * 2, kLimitMax});
    } else if (peer.period.was_late && now - peer.grown_at >= kShrinkPause) {
      peer.limit = target + scaled(peer.limit - target, kShrinkTime, kShrinkTime + span);
    }
  } else {
    return;
  }
  peer.period = {.began = now, .left = peer.left};
}

std::uint64_t Backlog::limit_of(const Peer& peer) const {
  return std::max({peer.limit, floor_.bytes(), 2 * peer.frame_bytes});
}

Backlog::Peer& Backlog::peer_of(const IpEndpoint& to) {
  for (Peer& peer : std::span(peers_).first(std::min(peers_added_, peers_.size()))) {
    if (peer.to.address == to.address && peer.to.port == to.port) return peer;
  }
  // The positions continue, so that the marks of the slot's previous peer count as reported.
  Peer& peer = peers_[peers_added_++ % peers_.size()];
  peer = {.to = to, .sent = peer.sent, .marked = peer.sent, .left = peer.sent};
  return peer;
}

}  // namespace ringroad::udp_port
