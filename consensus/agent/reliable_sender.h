// Sends the notes of calls again until the receiver's node confirms them, so that a restart or a
// broken link loses no reply. A note may therefore arrive twice, or after a later one.
#pragma once

#include <map>
#include <set>

#include "consensus/agent/line.h"

namespace ringroad::agent {

class ReliableSender {
 public:
  // Longer than a planned restart may take.
  static constexpr Nanos kRetryTime = seconds(150);

  explicit ReliableSender(Line& line) : line_(line) {}

  // Gives up at `deadline`, or after kRetryTime.
  void send(const Address& to, std::uint64_t call, Buffer note, Nanos deadline = kNever);
  // Ignores the tokens of others.
  void on_outcome(std::uint64_t token, dist_net_outcome_t outcome);
  bool is_sending(const Address& to, std::uint64_t call) const;
  // Whether it has ever given up a note to that receiver.
  bool may_have_lost(const Address& to) const;

 private:
  struct Pending {
    Address to;
    std::uint64_t call = 0;
    Buffer note;
    Nanos first_sent_at, deadline;
  };
  using Map = std::map<std::uint64_t, Pending>;  // by token

  void transmit(Map::iterator at);
  void retry_later(Map::iterator at);
  void erase(Map::iterator at);
  void record_loss(const Address& to);

  Line& line_;
  Map pending_;
  std::size_t bytes_ = 0;
  std::uint64_t last_token_ = std::uint64_t{1} << 45;  // above the numbers of calls
  std::set<Address> with_losses_;
};

}  // namespace ringroad::agent
