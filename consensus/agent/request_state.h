// The life of a call, a job or a group's event in the program that got it. Pure.
//
//   queued ──take──> taken ──start──> started ──answer──> answered
//     └────────────────┴──────revoke─────┴──> revoked ──────┘
//
// Only a start uses a job's attempt. A request that is answered or released without one goes back
// untried, unless the answer ends it.
#pragma once

#include <cstdint>

namespace ringroad::agent {

class RequestState {
 public:
  // Each step returns false if the request is past it, and then changes nothing.
  bool take() { return phase_ == Phase::kQueued && enter(Phase::kTaken); }
  // A request can start again, which only restarts its timeout.
  bool start() {
    if (phase_ != Phase::kTaken && phase_ != Phase::kStarted) return false;
    return has_started_ = enter(Phase::kStarted);
  }
  bool revoke() { return phase_ < Phase::kRevoked && (is_revoked_ = enter(Phase::kRevoked)); }
  bool answer() { return phase_ != Phase::kAnswered && enter(Phase::kAnswered); }
  // The program asks whether it is revoked. Once it knows, it may have stopped early, so its result
  // no longer counts.
  bool tell_revoked() { return knows_revoked_ = is_revoked_; }

  bool is_answered() const { return phase_ == Phase::kAnswered; }
  // These stay true in later phases.
  bool has_started() const { return has_started_; }
  bool is_revoked() const { return is_revoked_; }
  bool knows_revoked() const { return knows_revoked_; }

 private:
  enum class Phase : std::uint8_t { kQueued, kTaken, kStarted, kRevoked, kAnswered };

  bool enter(Phase phase) {
    phase_ = phase;
    return true;
  }

  Phase phase_ = Phase::kQueued;
  bool has_started_ = false, is_revoked_ = false, knows_revoked_ = false;
};

}  // namespace ringroad::agent
