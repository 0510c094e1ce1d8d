// Chooses which of a lane's UDP source ports its frames leave from. Routers and bonds pick a path
// by the ports, so another port usually means another path.
//
// A round of trials is one small frame from each of the other ports. A lane moves only to a port
// whose trial was acknowledged. Messages stay on the present port until then, so a firewall that
// drops the trials costs nothing. There are two reasons for a round:
//   - Probes go unanswered. The lane moves if a trial arrives and the probe before it does not.
//   - The lane is on a port that it shares with lane 0, and wants one of its own.
//
// Pure; owned by a Link.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "dataplane/base/ids.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/link_types.h"

namespace ringroad {

class SourcePorts {
 public:
  // A peer that was only busy has usually answered before this probe.
  static constexpr std::uint32_t kProbesUntilTrial = 2;
  // Between the rounds for a port of its own. The pause doubles.
  static constexpr Nanos kRetryMin = milliseconds(100), kRetryMax = seconds(60);

  explicit SourcePorts(SourcePortUse use) : use_(use) {}

  // Below kSourcePorts.
  std::uint8_t present() const { return present_; }
  // The other ports, in turns.
  std::uint8_t next_other() {
    do {
      tried_ = static_cast<std::uint8_t>((tried_ + 1) % kSourcePorts);
    } while (tried_ == present_);
    return tried_;
  }

  // Returns to port 0, about which nothing is known. `now` is kNever if there is no session.
  void restart(Nanos now) {
    move_to(0, now);
    was_answered_ = false;
  }
  // A probe is about to leave, the `count`th without an answer.
  void on_probe(std::uint32_t count) {
    if (use_ != SourcePortUse::kFixed && (count >= kProbesUntilTrial || !was_answered_))
      trials_due_ = kOthers;
  }
  Nanos next_deadline() const { return retry_time_; }
  // Returns whether a round has become due.
  bool on_time(Nanos now) {
    if (now < retry_time_) return false;
    retry_time_ = now + retry_;
    retry_ = std::min(retry_ * 2, kRetryMax);
    trials_due_ = kOthers;
    return true;
  }

  bool has_trial() const { return trials_due_ != 0; }
  // From the latest next_other(). A round directly follows a frame from the present port.
  void on_trial_sent(std::uint64_t packet_number) {
    if (trials_due_-- == kOthers) round_began_ = packet_number;
    trials_[trial_count_++ % trials_.size()] = {packet_number, round_began_ - 1, tried_};
  }

  // Whether on_ack() needs to be called.
  bool is_watching() const { return has_trial() || trial_count_ != 0 || !was_answered_; }
  enum class Move : std::uint8_t { kNone, kToOwnPort, kAfterSilence };
  // `is_answer`: it acknowledges a frame in flight, which has left from the present port.
  Move on_ack(std::span<const PacketRange> ranges, bool is_answer, Nanos now) {
    const auto has_arrived = [ranges](std::uint64_t number) {
      return std::ranges::any_of(ranges, [number](const PacketRange& range) {
        return range.first <= number && number <= range.last;
      });
    };
    const bool is_shared = retry_time_ != kNever;
    was_answered_ = was_answered_ || is_answer;
    if (is_answer && !is_shared) forget_trials();
    for (const Trial& trial : std::span(trials_).first(std::min(trial_count_, trials_.size()))) {
      if (!has_arrived(trial.number) || (!is_shared && has_arrived(trial.probe))) continue;
      move_to(trial.port, now);
      was_answered_ = true;
      return is_shared ? Move::kToOwnPort : Move::kAfterSilence;
    }
    return Move::kNone;
  }

 private:
  static constexpr std::uint8_t kOthers = kSourcePorts - 1;

  struct Trial {
    std::uint64_t number = 0;
    std::uint64_t probe = 0;  // the number of the frame before its round
    std::uint8_t port = 0;
  };

  void forget_trials() { trial_count_ = trials_due_ = 0; }
  void move_to(std::uint8_t port, Nanos now) {
    present_ = port;
    forget_trials();
    retry_ = kRetryMin;
    retry_time_ = port == 0 && use_ == SourcePortUse::kFirstIsShared ? now : kNever;
  }

  const SourcePortUse use_;
  std::uint8_t present_ = 0, tried_ = 0;
  std::uint8_t trials_due_ = 0;
  bool was_answered_ = false;  // on the present port
  std::size_t trial_count_ = 0;
  Nanos retry_time_ = kNever, retry_ = kRetryMin;
  std::uint64_t round_began_ = 0;
  // A ring. If the peer's path is broken too, the answer comes only with its own next round.
  std::array<Trial, std::size_t{3} * kOthers> trials_;
};

}  // namespace ringroad
