// Rule 3. On a timeout or a bad block, vote skip, unless you have voted finalize for that slot. A
// quorum of skip votes closes the slot. One vote skips the rest of the leader's window.
//
// A skip vote is always safe. So all else here is about speed: not to wait for a leader in vain.
#include <algorithm>

#include "consensus/byzantine/planted.h"
#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {
namespace {

constexpr std::uint64_t kDoublingsMax = 6;
// A leader that has failed gets no time for so many timeouts, and twice as many after each further
// failure. Its failures are forgotten after a longer time without one.
constexpr std::int64_t kTimeoutsSuspect = 8;
constexpr std::int64_t kTimeoutsUntilForgotten = 1'024;

}  // namespace

std::uint64_t Simplex::windows_since_finalized() const {
  return window_of(slot_) - window_of(after(finalized().slot));
}

// Of f+1 leaders in a row one is honest. If that one has failed, too, the time was too short.
Nanos Simplex::timeout() const {
  const std::uint64_t windows = windows_since_finalized(), liars = members().liars();
  if (windows <= liars || planted(Bug::kTimeoutsDoNotGrow)) return config_.timeout;
  return config_.timeout * (std::int64_t{1} << std::min(windows - liars, kDoublingsMax));
}

// Follows the next batch of one origin until it is applied, and then that of the next origin.
bool Simplex::watch_commands() {
  const auto waits = [this](NodeId id) {
    return members().all().contains(id) &&
           pool_.following(id, ledger_.numbers[id.value]) != nullptr;
  };
  const NodeId before = watched_.origin;
  if (waits(before) && ledger_.numbers[before.value] == watched_.last) return true;
  NodeId next = kNoNode;
  for (const NodeId id : members().all()) {
    if ((next == kNoNode || (next <= before && id > before)) && waits(id)) next = id;
  }
  watched_ = {.origin = next, .last = ledger_.numbers[next.value], .since = now_};
  return next != kNoNode;
}

void Simplex::maybe_skip() {
  waits_since_ = watch_commands() ? std::min(waits_since_, now_) : kNever;
  const Statement skip{.kind = Kind::kSkip, .slot = slot_, .extent = window_end(slot_).value};
  if (!voted_.allows(skip)) return;
  const bool is_late = waits_since_ != kNever && now_ - waits_since_ >= timeout();
  // A leader that is just in time in each slot would hold its window for long.
  const bool is_slow = window_waited_ >= timeout() * 2;
  const std::uint64_t slots_done = (number_of(slot_) - 1) % window_slots_;
  if (is_late || has_bad_block_ || (is_slow && slots_done < window_slots_ / 4)) {
    counts_.timeouts += is_late ? 1 : 0;
    blamed_window_ = skip.last();
    return vote(skip);
  }
  // After a whole round without a finalized block, every leader gets its time.
  const bool may_hurry = windows_since_finalized() < members().voters.count() && hears_quorum();
  const bool is_of_no_use = leader() == config_.id ? gives_way() : is_suspect(leader());
  if ((may_hurry && is_of_no_use) || is_slow || is_hopeless()) return vote(skip);
  if (waits_since_ != kNever) wake_at(waits_since_ + timeout());
}

// The leader has given up, or too few are left to finalize. Liars alone cannot cause the second.
// A member whose status is overdue is not counted on: it may be the leader that just died.
bool Simplex::is_hopeless() const {
  const NodeSet skippers = tally_.skippers(slot_, Tally::State::kGood);
  if (skippers.empty()) return false;
  return skippers.contains(leader()) ||
         ((members().voters & heard_within(config_.timeout * 5 / 4)) - skippers).count() <
             members().quorum();
}

bool Simplex::is_suspect(NodeId id) const {
  if (!heard().contains(id) || accused().contains(id)) return true;
  const auto has_failed = [this](const auto& one) {
    const Peer& peer = one.second;
    if (peer.failures == 0) return false;
    const std::uint64_t doublings = std::min<std::uint64_t>(peer.failures - 1, kDoublingsMax);
    return now_ - peer.failed_at < config_.timeout * (kTimeoutsSuspect << doublings);
  };
  // While a batch is left out for long, the leaders that remain may be the liars. And if more than
  // f have failed, the cause is a slow disk or network.
  const bool is_starved = watched_.origin != kNoNode && now_ - watched_.since >= timeout() * 2;
  return has_failed(*peers_.find(id)) && !is_starved &&
         static_cast<std::uint32_t>(std::ranges::count_if(peers_, has_failed)) <= members().liars();
}

// Leadership moves only toward the willing, so reluctant members do not pass it round for ever. A
// member that lacks many blocks cannot lead at all.
bool Simplex::gives_way() const {
  if (is_far_behind()) return true;
  for (const NodeId id : (members().voters & heard()) - NodeSet{config_.id}) {
    if (peers_.at(id).status.reluctance < reluctance_ && !is_suspect(id)) return true;
  }
  return false;
}

// A window is skipped. One member's timeout alone may be that member's fault.
void Simplex::blame(Slot end) {
  ++counts_.windows_skipped;
  if (end != blamed_window_) return;
  Peer& peer = peers_[leader_of(end)];
  if (now_ - peer.failed_at > config_.timeout * kTimeoutsUntilForgotten) peer.failures = 0;
  ++peer.failures;
  peer.failed_at = now_;
}

}  // namespace ringroad::byzantine
