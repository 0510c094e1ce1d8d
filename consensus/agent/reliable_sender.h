// Sends the notes of calls again until the receiver's node confirms them, so that a restart or a
// broken link loses no reply. A note may therefore arrive twice, or after a later one.
#pragma once

#include <map>
#include <set>

#include "consensus/agent/line.h"
#include "consensus/agent/lost_calls.h"

namespace ringroad::agent {

class ReliableSender {
 public:
  // Longer than a planned restart may take.
  static constexpr Nanos kRetryTime = seconds(150);

  explicit ReliableSender(Line& line) : line_(line) {}

  // For a reply or a part of one. Gives up at `deadline`, or after kRetryTime.
  void send(const Address& to, std::uint64_t call, Buffer note, Nanos deadline) {
    add({{to, call}, std::move(note), line_.now(), deadline, true});
  }
  // For other notes. Losing one cannot make a call run twice, so that is not recorded.
  void tell(const Address& to, std::uint64_t call, Buffer note) {
    add({{to, call}, std::move(note), line_.now(), kNever, false});
  }
  // Ignores the tokens of others.
  void on_outcome(std::uint64_t token, dist_net_outcome_t outcome);
  bool is_sending(const Address& to, std::uint64_t call) const {
    return pending_counts_.contains({to, call});
  }
  LostCalls& lost_calls() { return lost_calls_; }
  // False: so much of this call waits for a retry that its handler should wait too.
  bool has_space(const Address& to, std::uint64_t call) const;
  // For an agent that closes.
  void retry_now();
  bool awaits_outcomes() const { return in_flight_ > 0; }

 private:
  using Key = std::pair<Address, std::uint64_t>;  // a receiver and a call
  struct Pending {
    Key key;
    Buffer note;
    Nanos first_sent_at, deadline;
    bool is_reply;
  };
  using Map = std::map<std::uint64_t, Pending>;  // by token
  // Later notes of the call join it, so that a receiver that is away costs one timer.
  struct Retry {
    std::set<std::uint64_t> tokens;
    std::size_t bytes = 0;
    Line::Timer timer;
  };

  void add(Pending pending);
  void record_loss(const Pending& pending);
  void transmit(Map::iterator at);
  void retry_later(Map::iterator at);
  void retry(const Key& key);
  void erase(Map::iterator at);

  Line& line_;
  Map pending_;  // each is in flight or in `retries_`
  std::map<Key, std::size_t> pending_counts_;
  std::map<Key, Retry> retries_;
  std::size_t bytes_ = 0, in_flight_ = 0;
  std::uint64_t last_token_ = std::uint64_t{1} << 45;  // above the numbers of calls
  LostCalls lost_calls_;
};

}  // namespace ringroad::agent
