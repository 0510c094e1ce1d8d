// When commands and reads go to the leader again. Links are reliable, so a copy is sent at once
// only after a new leader or a reported loss. A leader may also drop a proposal in silence, for
// example during a transfer. A timeout covers that, and backs off, since copies slow a slow path
// further.
//
// For the same reason, a proposed command outlives its client's timeout. When the client asks
// again, it waits for the first copy.
#include <algorithm>
#include <iterator>

#include "consensus/replica/replica.h"

namespace ringroad::consensus {

namespace {

constexpr std::int64_t kElectionsUntilAgain = 4;
constexpr std::uint32_t kDoublingsMax = 3;
constexpr Nanos kAbandonedTimeMax = seconds(10);

std::pair<std::uint64_t, std::uint64_t> key_of(const machine::Request& command) {
  return {command.session.value, command.number.value};
}

}  // namespace

Nanos Replica::repeat_timeout(std::uint32_t repeats) const {
  return timeout() * (kElectionsUntilAgain << std::min(repeats, kDoublingsMax));
}

// The leader may lack any proposal. Repeats those that are safe to repeat.
void Replica::propose_again() {
  if (!std::exchange(has_proposed_, false)) return;
  for (std::size_t i = 0; i < requests_.slots(); ++i) {
    const auto slot = requests_.used(i);
    if (!slot) continue;
    Request& request = requests_.at(*slot);
    if (request.state != Request::State::kProposed || !request.may_repeat) continue;
    request.repeats = 0;
    repeat(*slot);
  }
}

// The questions or their answers were lost, or the leader has changed.
void Replica::ask_reads_again() {
  read_repeats_ = 0;
  std::erase_if(reads_, [this](const ReadGroup& group) {
    if (!group.index) std::ranges::copy(group.members, std::back_inserter(to_read(group.mode)));
    return !group.index;
  });
}

// Proposals commit in order. So one that stands behind others has its time from their last commit.
void Replica::maybe_repeat(RequestSlot slot) {
  if (!may_lose_proposals()) return;
  Request& request = requests_.at(slot);
  const bool is_overtaken = request.proposed_at < latest_commit_.proposed_at;
  const Nanos since = std::max(request.proposed_at,
                               is_overtaken ? request.proposed_at : latest_commit_.committed_at);
  if (now_ - since <= repeat_timeout(request.repeats)) return;
  if (request.repeats < kDoublingsMax) ++request.repeats;
  repeat(slot);
}

void Replica::repeat(RequestSlot slot) {
  Request& request = requests_.at(slot);
  if (request.is_abandoned) return answer(slot, RegistryOutcome::kTimedOut, {});
  request.state = Request::State::kQueued;
  queue_for(request).push_back(slot);
}

// At a request's deadline. True: its client has been answered, and the request stays.
bool Replica::abandon(RequestSlot slot) {
  Request& request = requests_.at(slot);
  if (request.state != Request::State::kProposed || request.is_abandoned) return false;
  const machine::Request command = request.decoded();
  if (command.session == machine::kNoClient || command.number.value == 0 ||
      !abandoned_.emplace(key_of(command), slot).second) {
    return false;
  }
  request.is_abandoned = true;
  request.deadline = now_ + kAbandonedTimeMax;
  ++counts_.answers[static_cast<std::size_t>(RegistryOutcome::kTimedOut)];
  sink_.on_answer(request.client, RegistryOutcome::kTimedOut, {}, {});
  return true;
}

// True: the request repeats an abandoned one, and gets that one's answer.
bool Replica::resume(const ClientRequest& request, const machine::Request& decoded) {
  const auto found = abandoned_.find(key_of(decoded));
  if (found == abandoned_.end()) return false;
  Request& first = requests_.at(found->second);
  if (first.kind != decoded.kind || first.program != request.program) return false;
  abandoned_.erase(found);
  first.is_abandoned = false;
  first.client = request.client;
  first.deadline = request.deadline;
  first_deadline_ = std::min(first_deadline_, request.deadline);
  return true;
}

void Replica::forget_abandoned(const Request& request) {
  abandoned_.erase(key_of(request.decoded()));
}

}  // namespace ringroad::consensus
