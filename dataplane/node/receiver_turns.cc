#include "dataplane/node/receiver_turns.h"

#include <new>
#include <optional>
#include <utility>

namespace ringroad {

ReceiverTurns::ReceiverTurns()
    : entries_(static_cast<Entry*>(std::calloc(kEndpointsMax * kFlowsMax, sizeof(Entry))),
               &std::free) {
  if (entries_ == nullptr) throw std::bad_alloc();
}

template <typename Predicate>
void ReceiverTurns::remove_if(std::size_t program, Predicate predicate) {
  const auto removed = std::ranges::remove_if(entries_of(program), predicate);
  counts_[program] = static_cast<std::uint16_t>(counts_[program] - removed.size());
}

ReceiverTurns::Entry* ReceiverTurns::find(std::size_t program, Flow flow) const {
  const std::span entries = entries_of(program);
  const auto found = std::ranges::find(entries, flow, &Entry::flow);
  return found == entries.end() ? nullptr : &*found;
}

// A new flow is level with the first of its priority. In a full list it replaces the last flow.
ReceiverTurns::Entry& ReceiverTurns::add(std::size_t program, Flow flow) {
  std::optional<std::uint64_t> least;
  for (const Entry& other : entries_of(program)) {
    if (other.flow.priority != flow.priority) continue;
    least = std::min(least.value_or(other.served), other.served);
  }
  const bool is_full = counts_[program] == kFlowsMax;
  if (!is_full) ++counts_[program];
  const std::span entries = entries_of(program);
  const auto rank = [](const Entry& one) { return std::pair{one.flow.priority, one.served}; };
  Entry& entry = is_full ? *std::ranges::max_element(entries, {}, rank) : entries.back();
  entry.flow = flow;
  entry.served = least.value_or(0);
  return entry;
}

ReceiverTurns::Ahead ReceiverTurns::ahead_of(std::size_t program, Flow flow) const {
  const Entry* const own = find(program, flow);
  Ahead ahead;
  for (const Entry& other : entries_of(program)) {
    const bool has_got_less = own == nullptr || other.served + kQuantum <= own->served;
    const bool is_ahead =
        other.flow.priority == flow.priority ? has_got_less : other.flow.priority < flow.priority;
    if (!is_ahead) continue;
    ++ahead.count;
    if (!other.is_waiting) continue;
    ahead.length_max = std::max(ahead.length_max, other.length);
    ahead.is_any_here |= other.here_until >= pass_;
  }
  return ahead;
}

bool ReceiverTurns::admits(std::size_t program, Endpoint& endpoint, Flow flow) {
  remove_if(program, [this](const Entry& one) { return now_ - one.refused_at >= kListed; });
  const Ahead ahead = ahead_of(program, flow);
  if (ahead.count == 0) return true;
  const std::optional<Occupancy> occupancy = endpoint.occupancy();
  if (!occupancy) return true;
  Progress& progress = progress_[program];
  const bool has_released = occupancy->released != progress.released;
  if (has_released) progress = {.released = occupancy->released, .at = now_};
  if (now_ - progress.at >= kPatience) return true;

  const std::uint32_t fill_max =
      Occupancy::kFull - Occupancy::kFull / 4 * 3 * ahead.count / counts_[program];
  const bool is_too_full = occupancy->fill >= fill_max;
  if (is_too_full) endpoint.on_held_back();
  const bool has_room = !is_too_full && endpoint.has_room(ahead.length_max);
  if (has_room && !ahead.is_any_here) return true;
  // A flow ahead may have had its try in this pass before there was room.
  deadline_ = std::min(deadline_, has_room || has_released ? now_ : progress.at + kPatience);
  return false;
}

void ReceiverTurns::on_refused(std::size_t program, Flow flow, std::uint32_t length, Retry retry) {
  Entry* const listed = find(program, flow);
  Entry& entry = listed != nullptr ? *listed : add(program, flow);
  entry.is_waiting = true;
  entry.length = length;
  entry.here_until = retry == Retry::kNextPass ? pass_ + 1 : 0;
  entry.refused_at = now_;
}

void ReceiverTurns::on_taken(std::size_t program, Flow flow, std::uint64_t cost) {
  Entry* const own = find(program, flow);
  if (own != nullptr) {
    const std::uint64_t least = own->served - std::min(own->served, kCreditMax);
    for (Entry& other : entries_of(program)) {
      if (other.flow.priority == flow.priority) other.served = std::max(other.served, least);
    }
    own->served += cost;
    own->is_waiting = false;
  }
  const bool is_alone = own != nullptr && counts_[program] == 1;
  const auto is_calm = [this](const Entry& one) {
    return !one.is_waiting && now_ - one.refused_at >= kCalm;
  };
  if (is_alone || std::ranges::all_of(entries_of(program), is_calm)) counts_[program] = 0;
}

void ReceiverTurns::forget(std::size_t program, Flow flow) {
  remove_if(program, [flow](const Entry& one) { return one.flow == flow; });
}

void ReceiverTurns::forget_peer(NodeId peer) {
  for (std::size_t program = 0; program < kEndpointsMax; ++program) {
    remove_if(program, [peer](const Entry& one) { return one.flow.node == peer; });
  }
}

}  // namespace ringroad
