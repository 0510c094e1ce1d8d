#include "consensus/agent/reliable_sender.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

namespace {

constexpr std::size_t kPendingBytesMax = 256 << 20, kEntryBytes = 256;
constexpr std::size_t kReceiversWithLossesMax = 65'536;  // from then on, all count as such
constexpr Nanos kPauseMin = milliseconds(20), kPauseMax = seconds(2);

}  // namespace

void ReliableSender::send(const Address& to, std::uint64_t call, Buffer note, Nanos deadline) {
  if (bytes_ > kPendingBytesMax) {
    (void)line_.send(to, note);
    return record_loss(to);
  }
  const Nanos now = line_.now();
  bytes_ += note.size() + kEntryBytes;
  transmit(pending_.emplace_hint(
      pending_.end(), ++last_token_,
      Pending{to, call, std::move(note), now, std::min(deadline, now + kRetryTime)}));
}

void ReliableSender::transmit(Map::iterator at) {
  if (line_.send(at->second.to, at->second.note, at->first) != DIST_NET_SUCCESS) retry_later(at);
}

// Invariant: a pending note waits either for its outcome or for one timer.
void ReliableSender::on_outcome(std::uint64_t token, dist_net_outcome_t outcome) {
  const auto at = pending_.find(token);
  if (at == pending_.end()) return;
  outcome == DIST_NET_DELIVERED ? erase(at) : retry_later(at);
}

// The pause grows with the note's age, so a receiver that has died costs few attempts.
void ReliableSender::retry_later(Map::iterator at) {
  const Nanos now = line_.now();
  if (now >= at->second.deadline) {
    record_loss(at->second.to);
    return erase(at);
  }
  line_.later(std::clamp((now - at->second.first_sent_at) / 4, kPauseMin, kPauseMax),
              [this, at] { transmit(at); });
}

void ReliableSender::erase(Map::iterator at) {
  bytes_ -= at->second.note.size() + kEntryBytes;
  pending_.erase(at);
}

void ReliableSender::record_loss(const Address& to) {
  if (with_losses_.size() < kReceiversWithLossesMax) with_losses_.insert(to);
}

bool ReliableSender::is_sending(const Address& to, std::uint64_t call) const {
  return std::ranges::any_of(
      pending_, [&](const auto& one) { return one.second.call == call && one.second.to == to; });
}

bool ReliableSender::may_have_lost(const Address& to) const {
  return with_losses_.size() == kReceiversWithLossesMax || with_losses_.contains(to);
}

}  // namespace ringroad::agent
