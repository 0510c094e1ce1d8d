// Who gets a program's space. Flows that want credit are served by priority, and within one by what
// they have got so far (start-time fair queueing). A flow that does not fit keeps its claim against
// later ones, so that short messages cannot keep a long one out.
//
// A flow's credit is described by its level: it is for so many messages of the flow's mean size, of
// which one may be of the largest.
#include <algorithm>
#include <limits>

#include "dataplane/flow/receive_ledger.h"

namespace ringroad::flow {
namespace {

// Where space is short, a grant is for about so many bytes, counted as in kShareBytesMin.
constexpr std::uint32_t kTurnBytes = 64 * kShareBytesMin;
// Flows leave this, and an eighth of the bytes, for the replies of this node's consensus.
constexpr std::int64_t kMarginMessages = 256;
// A sender may get no CPU for so long, besides the round trips.
constexpr Nanos kSenderPause = milliseconds(1);
// Nothing signals that a program has received a message. So a program that something waits for is
// looked at by the clock, and less often the longer it has released nothing.
constexpr Nanos kLookSoonest = microseconds(50), kLookLatest = milliseconds(20);
constexpr std::int64_t kLiveRecoveryFactor = 10;

using Flow = ReceiveLedger::Flow;

bool comes_before(const Flow* a, const Flow* b) {
  return std::pair{a->key.priority, a->served} < std::pair{b->key.priority, b->served};
}
std::uint32_t slack_of(const Flow& flow) { return (1U << flow.asked_order) - flow.mean_bytes; }
Amount credit_at(const Flow& flow, std::uint32_t level) {
  return {level, level * flow.mean_bytes + slack_of(flow)};
}
std::int64_t level_of(const Flow& flow, std::int64_t messages, std::int64_t bytes) {
  return std::clamp<std::int64_t>((bytes - slack_of(flow)) / flow.mean_bytes, 0, messages);
}

}  // namespace

void ReceiveLedger::want(Flow& flow) {
  if (flow.window == 0) return;
  if (flow.is_wanting) {
    has_news_ = has_news_ || flow.demand != 0;
    return;
  }
  flow.is_wanting = has_news_ = true;
  flow.active.for_each([&](std::size_t program) {
    flow.served = std::max(flow.served, programs_[program].served[flow.key.priority.value]);
  });
  wanting_.insert(std::ranges::upper_bound(wanting_, &flow, comes_before), &flow);  // has room
}

ReceiveLedger::Spare ReceiveLedger::spare_of(std::size_t program, std::uint8_t order,
                                             std::uint64_t bytes_wanted, Margin margin) {
  constexpr std::int64_t kPlenty = std::numeric_limits<std::int32_t>::max();
  constexpr Spare kUnlimited{kPlenty, kPlenty, kPlenty, false, true, false};
  Inbox* const inbox = node_.inbox_of(program);
  if (inbox == nullptr) return kUnlimited;
  Program& own = programs_[program];
  // Whatever has credit must still fit afterwards, so the longest of it decides what is free.
  order = std::max(order, kSmallOrder);
  std::uint8_t largest = kOrders - 1;
  while (largest > std::max(order, own.awaited_order) && own.flows_by_order[largest] == 0)
    --largest;
  const Amount promised = own.reserved + own.awaited;
  const std::optional<Space> space = inbox->space(1U << largest, promised.bytes + bytes_wanted);
  if (!space) return kUnlimited;

  if (std::exchange(own.released, space->released) != space->released) own.moved_at = now_;
  const Amount used = space->used;
  const bool is_full = used.messages >= kQueueMessages;
  const bool keeps_up = used.messages < kQueueMessages / 4 && used.bytes < space->bytes_max / 4;
  own.is_behind = is_full || used.bytes >= space->bytes_max / 2 || (own.is_behind && !keeps_up);
  Spare spare{.messages = space->free_messages - promised.messages,
              .bytes = space->free_bytes - promised.bytes,
              .bytes_max = space->bytes_max,
              .is_full = is_full,
              .keeps_up = keeps_up,
              .is_stopped = asked_.has(program) && used.messages != 0 &&
                            now_ - own.moved_at >= kStoppedAfter};
  if (margin == Margin::kUsed) return spare;
  spare.messages -= kMarginMessages;
  spare.bytes -= space->bytes_max / 8;
  if (own.is_behind) {
    spare.messages = std::min<std::int64_t>(
        spare.messages, std::int64_t{kQueueMessages} - used.messages - promised.messages);
  }
  return spare;
}

bool ReceiveLedger::has_spare(std::size_t program, Amount cost, std::uint32_t block_bytes,
                              bool is_reply) {
  Inbox* const inbox = node_.inbox_of(program);
  if (inbox == nullptr) return true;
  const auto order = static_cast<std::uint8_t>(std::countr_zero(block_bytes));
  const Spare spare = spare_of(program, order, cost.bytes, Margin::kUsed);
  const bool needs_margin = !is_reply && spare.bytes - cost.bytes < spare.bytes_max / 8;
  // While flows with credit are blocked, such messages get one turn for each of theirs.
  std::uint32_t& taken = programs_[program].taken_without_credit;
  const bool has_turn = !asked_.has(program) || taken < kTurnBytes || inbox->has_read_all();
  if (spare.messages >= cost.messages && spare.bytes >= cost.bytes &&
      (is_reply || (!spare.is_full && has_turn)) && (!needs_margin || inbox->has_read_all())) {
    if (!is_reply) taken = std::min(taken + std::max(cost.bytes, kShareBytesMin), kTurnBytes);
    return true;
  }
  inbox->await_space(true);
  if (spare.keeps_up || inbox->has_read_all()) recall_unused(EndpointSet::of(program));
  if (!starved_.has(program)) has_news_ = true;
  starved_.add(program);
  refused_.add(program);
  return false;
}

// ---- a pass ----

void ReceiveLedger::poll_wants() {
  bool is_due = std::exchange(has_news_, false) || now_ >= look_at_;
  starved_.for_each([&](std::size_t program) {
    Inbox* const inbox = node_.inbox_of(program);
    if (is_due || inbox == nullptr) return;
    const std::optional<Space> space = inbox->space(kSmallBlockBytes, 0);
    is_due = !space || space->released != programs_[program].released;
  });
  if (is_due) schedule();
  starved_.for_each([&](std::size_t program) {
    if (Inbox* const inbox = node_.inbox_of(program)) inbox->await_space(asked_.has(program));
  });
}

void ReceiveLedger::schedule() {
  found_ = {};
  for (std::size_t at = 0; at < wanting_.size();) {
    const auto place = wanting_.begin() + static_cast<std::ptrdiff_t>(at);
    Flow& flow = **place;
    if (!serve(flow)) {
      ++at;
    } else if (!flow.is_wanting) {
      wanting_.erase(place);
    } else {
      std::rotate(place, place + 1,
                  std::upper_bound(place + 1, wanting_.end(), &flow, comes_before));
    }
  }
  found_.claimed.for_each([this](std::size_t program) {
    programs_[program].awaited = {};
    programs_[program].awaited_order = 0;
  });
  found_.asked.without(asked_).for_each([this](std::size_t at) { programs_[at].moved_at = now_; });
  asked_ = found_.asked;
  if (!found_.short_of_credit.is_empty()) recall_unused(found_.short_of_credit);
  judge_subscribers();

  starved_ = found_.starved;
  starved_.add(lagging_);
  starved_.add(std::exchange(refused_, {}));
  Nanos pause = kLookLatest;
  starved_.for_each(
      [&](std::size_t at) { pause = std::min(pause, (now_ - programs_[at].moved_at) / 2); });
  look_at_ = now_ + std::max(pause, kLookSoonest);
}

// Returns whether the flow has got credit, or wants none.
bool ReceiveLedger::serve(Flow& flow) {
  const Amount left = left_of(flow.limit, flow.used);
  const std::int64_t level =
      flow.window == 0 ? 0 : level_of(flow, left.messages, std::int64_t{left.bytes});
  if (flow.window == 0 || (flow.flags & kRecordRecall) != 0 ||
      (flow.demand == 0 && (level >= flow.window || flow.told.is_empty()))) {
    flow.is_wanting = false;
    return true;
  }
  const std::int64_t turn = std::max(1U, kTurnBytes / std::max(flow.mean_bytes, kShareBytesMin));
  const std::int64_t least = std::min<std::int64_t>(
      flow.window, flow.demand != 0 ? std::min<std::int64_t>(turn, flow.demand) : level + turn);
  std::int64_t most = flow.window;
  EndpointSet lacking;
  bool may_get_more = false;
  flow.active.for_each([&](std::size_t program) {
    const std::uint64_t wanted = credit_at(flow, flow.window).bytes + kStarterSpace.bytes;
    const auto level_within = [&](const Spare& spare) {
      if (spare.messages < 0 || spare.bytes < 0 || spare.is_full) return std::int64_t{0};
      return level_of(flow, left.messages + spare.messages, left.bytes + spare.bytes);
    };
    std::int64_t possible =
        level_within(spare_of(program, flow.asked_order, wanted, Margin::kKept));
    if (possible < least && !node_.inbox_of(program)->has_read_all()) {
      possible = 0;
      may_get_more = true;
    } else if (possible < least && flow.demand != 0) {
      // A program may hold its messages until it gets more. Then it gets whatever fits.
      const Spare rest = spare_of(program, flow.asked_order, wanted, Margin::kUsed);
      possible = std::min(level_within(rest), least);
    }
    if (possible == 0) lacking.add(program);
    most = std::min(most, possible);
  });
  // No reading will make space for it. Its sender asks when it needs more.
  if (flow.demand == 0 && most <= level && !may_get_more) {
    flow.is_wanting = false;
    return true;
  }
  if (most == 0) {
    leave_waiting(flow, lacking, left_of(credit_at(flow, static_cast<std::uint32_t>(least)), left));
    return false;
  }
  // Plenty of space is divided in few steps.
  const std::int64_t share = level + (most - level) / static_cast<std::int64_t>(wanting_.size());
  grant(flow, static_cast<std::uint32_t>(std::min(most, std::max(least, share))));
  return true;
}

void ReceiveLedger::grant(Flow& flow, std::uint32_t level) {
  const Amount left = left_of(flow.limit, flow.used);
  const Amount more = left_of(credit_at(flow, level), left);
  set_credit(flow, flow.used + left + more, flow.asked_order);
  flow.active.for_each([&](std::size_t program) {
    std::uint64_t& served = programs_[program].served[flow.key.priority.value];
    served = std::max(served, flow.served);
    programs_[program].taken_without_credit = 0;
  });
  const std::uint64_t cost =
      std::max<std::uint64_t>(std::uint64_t{more.messages} * kShareBytesMin, more.bytes);
  // What nobody else wanted is not held against it.
  if (wanting_.size() > 1) flow.served += cost * kWholeSender / flow.weight;
  flow.granted_at = now_;
  flow.low = credit_at(flow, flow.window - flow.window / 4);
  flow.flags &= static_cast<std::uint8_t>(~(kRecordWait | kRecordStopped));
  tell(flow, flow.demand != 0 || left.messages < flow.window / 2);
  flow.demand = 0;
}

void ReceiveLedger::leave_waiting(Flow& flow, const EndpointSet& lacking, Amount need) {
  found_.starved.add(lacking);
  EndpointSet stopped, hopeless;
  bool does_any_keep_up = false;
  flow.active.for_each([&](std::size_t program) {
    Inbox* const inbox = node_.inbox_of(program);
    const Spare spare = spare_of(program, flow.asked_order, 0, Margin::kKept);
    if (!lacking.has(program)) {
      does_any_keep_up = does_any_keep_up || spare.keeps_up;
      return;
    }
    if (spare.is_stopped) stopped.add(program);
    if (flow.demand != 0 && !spare.is_full && (spare.keeps_up || inbox->has_read_all())) {
      found_.short_of_credit.add(program);
    }
    // Others need not wait if not even all of the space is enough, and the program waits for more.
    const std::uint32_t block = 1U << flow.asked_order;
    const std::optional<Space> space = inbox->space(block, block);
    if (space && space->free_bytes < block && inbox->has_read_all()) hopeless.add(program);
  });
  // A claim on a program with space would be in vain while another one has stopped.
  const EndpointSet claimed = (stopped.is_empty() ? flow.active : lacking).without(hopeless);
  found_.claimed.add(claimed);
  claimed.for_each([&](std::size_t at) {
    Program& program = programs_[at];
    program.awaited.messages += need.messages;
    program.awaited.bytes = std::min(program.awaited.bytes + need.bytes, 1U << 30);
    program.awaited_order = std::max(program.awaited_order, flow.asked_order);
  });
  if (flow.demand == 0) return;
  found_.asked.add(lacking);
  set_flag(flow, kRecordWait, true);
  set_flag(flow, kRecordStopped, !stopped.is_empty());
  if (!flow.is_live) return;
  found_.stopped_subscribers.add(stopped);
  if (does_any_keep_up) found_.holding_up.add(lacking);
}

void ReceiveLedger::recall_unused(const EndpointSet& programs) {
  flows_.for_each([&](Flow& flow) {
    if (flow.block_order == 0 || !flow.active.meets(programs)) return;
    const Nanos unused_for = now_ - flow.granted_at;
    if (unused_for > node_.round_trip(flow.key.node) * 2 + kSenderPause) {
      set_flag(flow, kRecordRecall, true);
    }
  });
}

// ---- subscribers of live types ----

void ReceiveLedger::judge_subscribers() {
  EndpointSet lagging = found_.stopped_subscribers;
  EndpointSet judged = holding_up_;
  judged.add(found_.holding_up);
  judged.for_each([&](std::size_t at) {
    Program& program = programs_[at];
    const Nanos elapsed = now_ - std::exchange(program.held_up_at, now_);
    program.held_up =
        std::clamp(holding_up_.has(at) ? program.held_up + elapsed
                                       : program.held_up - elapsed / kLiveRecoveryFactor,
                   Nanos{}, kLivePatience);
    if (program.held_up == kLivePatience && found_.holding_up.has(at)) lagging.add(at);
  });
  holding_up_ = found_.holding_up.without(lagging);
  lagging_.for_each([&](std::size_t at) {
    programs_[at].held_up_at = now_;  // it earns nothing back while it is skipped
    if (!spare_of(at, kSmallOrder, 0, Margin::kKept).keeps_up) lagging.add(at);
  });
  if (std::exchange(lagging_, lagging) != lagging) update_routes();
}

}  // namespace ringroad::flow
