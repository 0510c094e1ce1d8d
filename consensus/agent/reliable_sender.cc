#include "consensus/agent/reliable_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace ringroad::agent {

namespace {

constexpr std::size_t kPendingBytesMax = 256 << 20, kCallBytesMax = 8 << 20, kEntryBytes = 256;
constexpr Nanos kPauseMin = milliseconds(20), kPauseMax = seconds(2);

}  // namespace

void ReliableSender::add(Pending pending) {
  const Address to = pending.key.first;
  const Nanos now = pending.first_sent_at;
  lost_calls_.expire(now);
  if (bytes_ > kPendingBytesMax) {
    if (line_.courier().room(to, now) != Room::kNone) (void)line_.send(to, pending.note);
    return record_loss(pending);
  }
  bytes_ += pending.note.size() + kEntryBytes;
  ++pending_counts_[pending.key];
  transmit(pending_.emplace_hint(pending_.end(), ++last_token_, std::move(pending)));
}

void ReliableSender::record_loss(const Pending& pending) {
  const Nanos now = line_.now();
  if (pending.is_reply && now < pending.deadline)
    lost_calls_.add(pending.key.first, pending.key.second, pending.deadline, now);
}

void ReliableSender::transmit(Map::iterator at) {
  const Pending& pending = at->second;
  if (retries_.contains(pending.key) ||
      line_.send(pending.key.first, pending.note, at->first) != DIST_NET_SUCCESS) {
    return retry_later(at);
  }
  ++in_flight_;
}

void ReliableSender::on_outcome(std::uint64_t token, dist_net_outcome_t outcome) {
  const auto at = pending_.find(token);
  if (at == pending_.end()) return;
  --in_flight_;
  outcome == DIST_NET_DELIVERED ? erase(at) : retry_later(at);
}

// The pause grows with the note's age, so a receiver that has died costs few attempts.
void ReliableSender::retry_later(Map::iterator at) {
  const Pending& pending = at->second;
  const Nanos now = line_.now(), age = now - pending.first_sent_at;
  if (now >= pending.deadline || age >= kRetryTime) {
    record_loss(pending);
    return erase(at);
  }
  Retry& next = retries_[pending.key];
  if (next.tokens.empty()) {
    next.timer = line_.at(now + std::clamp(age / 4, kPauseMin, kPauseMax),
                          [this, key = pending.key] { retry(key); });
  }
  next.tokens.insert(at->first);
  next.bytes += pending.note.size() + kEntryBytes;
}

void ReliableSender::retry(const Key& key) {
  const auto due = retries_.extract(key);
  line_.cancel(due.mapped().timer);
  for (const std::uint64_t token : due.mapped().tokens) transmit(pending_.find(token));
}

void ReliableSender::retry_now() {
  std::vector<Key> keys;
  keys.reserve(retries_.size());
  for (const auto& one : retries_) keys.push_back(one.first);
  for (const Key& key : keys) retry(key);
}

void ReliableSender::erase(Map::iterator at) {
  bytes_ -= at->second.note.size() + kEntryBytes;
  const auto count = pending_counts_.find(at->second.key);
  if (--count->second == 0) pending_counts_.erase(count);
  pending_.erase(at);
}

bool ReliableSender::has_space(const Address& to, std::uint64_t call) const {
  const auto at = retries_.find({to, call});
  return at == retries_.end() ||
         (at->second.bytes < kCallBytesMax && bytes_ < kPendingBytesMax / 2);
}

}  // namespace ringroad::agent
