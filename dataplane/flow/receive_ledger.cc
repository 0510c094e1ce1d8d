// The accounts: flows, their routes and their records.
#include "dataplane/flow/receive_ledger.h"

#include <algorithm>
#include <numeric>

namespace ringroad::flow {
namespace {

// A first window has twice the demand, and at least one of these.
constexpr std::uint32_t kFirstWindowMessages = 256, kFirstWindowBytes = 1 << 20;
// Two programs can use their whole quota. An endpoint without a limit of its own gets more.
constexpr std::uint32_t kWindowMessagesMax = 4'096, kUnlimitedWindowMessages = 1 << 20;

}  // namespace

ReceiveLedger::ReceiveLedger(const Node& node, TableMemory* memory)
    : node_(node), flows_(kNodesMax * kLinkFlowsMax, memory) {
  wanting_.reserve(kNodesMax * kLinkFlowsMax);  // at start
}

// ---- credit ----

[[gnu::hot]] void ReceiveLedger::on_used(Flow& flow, Amount cost) {
  const Amount before = left_of(flow.limit, flow.used);
  flow.used += cost;
  const Amount left = left_of(flow.limit, flow.used);
  if (flow.only != kSeveral) [[likely]] {
    programs_[flow.only].reserved -= before - left;
  } else {
    flow.active.for_each([&](std::size_t at) { programs_[at].reserved -= before - left; });
  }
  if (left.messages < flow.low.messages || left.bytes < flow.low.bytes) want(flow);
}

void ReceiveLedger::set_credit(Flow& flow, Amount limit, std::uint8_t block_order) {
  const Amount change = left_of(limit, flow.used) - left_of(flow.limit, flow.used);
  flow.active.for_each([&](std::size_t at) {
    Program& program = programs_[at];
    program.reserved += change;
    --program.flows_by_order[flow.block_order];
    ++program.flows_by_order[block_order];
  });
  flow.limit = limit;
  flow.block_order = block_order;
}

void ReceiveLedger::on_used(const FlowKey& key, Amount cost, const EndpointSet& receivers) {
  Link& link = links_[key.node.value];
  link.starter_used[key.priority.value] += cost;
  link.starter_receivers.add(receivers);
  renew_starter(key.node);
}

// Only if the space that it took is free again. Otherwise the next note is the time to look.
void ReceiveLedger::renew_starter(NodeId node) {
  Link& link = links_[node.value];
  const Amount used = std::accumulate(link.starter_used.begin(), link.starter_used.end(), Amount{});
  const Amount left = left_of(link.starter_limit, used);
  if (left.messages > kStarterCredit.messages / 2 && left.bytes > kStarterCredit.bytes / 2) return;
  bool is_free = true;
  link.starter_receivers.for_each([&](std::size_t program) {
    const Spare spare = spare_of(program, kSmallOrder, 0, Margin::kUsed);
    is_free = is_free && spare.messages >= 0 && spare.bytes >= 0 && !spare.is_full;
  });
  if (!is_free) return;
  link.starter_limit = used + kStarterCredit;
  link.starter_receivers = {};
  link.is_starter_changed = true;
  changes_.nodes |= bit_of(node);
}

// ---- notes ----

void ReceiveLedger::on_note(const FlowKey& key, const Note& note) {
  if (!grants_to(key.node)) return;
  renew_starter(key.node);
  if ((note.flags & kNoteOfStarter) != 0) return on_starter_note(key, note);
  Flow* const flow = open(key);
  if (flow == nullptr) return;
  flow->note = note.number;
  has_news_ = true;
  on_used(*flow, left_of(note.used, flow->used));
  if ((note.flags & kNoteReturns) != 0) {
    set_credit(*flow, flow->used, 0);
    flow->window = flow->asked_order = 0;
    flow->low = {};
    set_flag(*flow, kRecordRecall, false);
    tell(*flow, true);
  }
  if ((note.flags & kNoteCloses) != 0) return close(*flow);
  if ((note.flags & kNoteRerouted) != 0 && !is_before(note.epoch, flow->route_epoch)) {
    set_active(*flow, flow->told);
    update_route(*flow);
  }
  on_demand(*flow, note);
}

void ReceiveLedger::on_starter_note(const FlowKey& key, const Note& note) {
  Link& link = links_[key.node.value];
  link.starter_used[key.priority.value] = note.used;
  renew_starter(key.node);
  if ((note.flags & kNoteCalm) == 0) return;
  link.may_pass &= static_cast<std::uint8_t>(~(1U << key.priority.value));
  flows_.for_each(key.node, [&](Flow& flow) {
    if (flow.key.priority != key.priority) return;
    flow.demand = 0;
    set_flag(flow, kRecordWait | kRecordStopped, false);
  });
}

void ReceiveLedger::on_demand(Flow& flow, const Note& note) {
  flow.demand = std::min(note.demand.messages, kUnlimitedWindowMessages / 2);
  // The sender may have ignored the latest record, so it gets another if it still has to wait.
  flow.flags &= static_cast<std::uint8_t>(~(kRecordWait | kRecordStopped));
  if (flow.demand == 0) return;
  const auto order = std::clamp<std::uint8_t>(note.block_order, kSmallOrder, kOrders - 1);
  flow.asked_order = std::max(flow.asked_order, order);
  flow.weight = std::max<std::uint16_t>(note.weight, 1);
  flow.mean_bytes = std::clamp((note.demand.bytes - 1) / note.demand.messages + 1,
                               block_bytes_of(0), 1U << flow.asked_order);
  std::uint32_t most = std::min(kUnlimitedWindowMessages, (1U << 30) / flow.mean_bytes);
  bool keeps_up = true;
  flow.active.for_each([&](std::size_t program) {
    if (node_.inbox_of(program) == nullptr) return;
    const Spare spare = spare_of(program, kSmallOrder, 0, Margin::kKept);
    const std::uint32_t bytes = spare.bytes_max / 4 * 3;
    const std::uint32_t longest = std::min(bytes, 1U << flow.asked_order);
    most = std::min({most, kWindowMessagesMax, 1 + (bytes - longest) / flow.mean_bytes});
    keeps_up = keeps_up && !programs_[program].is_behind;
  });
  const std::uint32_t least = std::min(kFirstWindowMessages, kFirstWindowBytes / flow.mean_bytes);
  const std::uint32_t window = std::max({least, 2 * flow.demand, (keeps_up ? 2 : 1) * flow.window});
  flow.window = std::clamp(flow.told.is_empty() ? flow.demand : window, 1U, std::max(most, 1U));
  // A grant that would let it go on may be on its way.
  const Amount left = left_of(flow.limit, flow.used);
  if (left.messages != 0 && left.bytes >> order != 0 && flow.block_order >= order) flow.demand = 0;
  want(flow);
}

// Null: the sender has more than it may.
ReceiveLedger::Flow* ReceiveLedger::open(const FlowKey& key) {
  if (Flow* const found = find(key)) return found;
  Link& link = links_[key.node.value];
  if (link.flow_count == kLinkFlowsMax) return nullptr;
  ++link.flow_count;
  Flow& flow = flows_.add(key.word(), {.key = key, .only = kSeveral});
  flow.told = served_by(node_.route_of(key.type));
  set_active(flow, flow.told);
  update_route(flow);
  tell(flow, true);
  return &flow;
}

void ReceiveLedger::close(Flow& flow) {
  set_active(flow, {});
  if (flow.is_wanting) std::erase(wanting_, &flow);
  Link& link = links_[flow.key.node.value];
  if (flow.is_changed) {
    Flow** at = &link.first_changed;
    while (*at != &flow) at = &(*at)->next_changed;
    *at = flow.next_changed;
  }
  --link.flow_count;
  flows_.remove(flow);
}

void ReceiveLedger::add_peer(NodeId node) {
  links_[node.value].grants = true;
  renew_starter(node);
  changes_.urgent |= bit_of(node);
}

void ReceiveLedger::forget_peer(NodeId node) {
  flows_.for_each(node, [this](Flow& flow) { close(flow); });
  links_[node.value] = {};
  has_news_ = true;
}

// ---- routes ----

void ReceiveLedger::set_active(Flow& flow, const EndpointSet& active) {
  const Amount left = left_of(flow.limit, flow.used);
  flow.active.without(active).for_each([&](std::size_t at) {
    programs_[at].reserved -= left;
    --programs_[at].flows_by_order[flow.block_order];
  });
  active.without(flow.active).for_each([&](std::size_t at) {
    programs_[at].reserved += left;
    ++programs_[at].flows_by_order[flow.block_order];
  });
  flow.active = active;
  flow.only = active.size() == 1 ? static_cast<std::uint16_t>(active.first()) : kSeveral;
}

// A program leaves a flow at once. It joins at once if it has space for the flow's credit, and no
// message can have passed another. Otherwise the sender has to make way first.
void ReceiveLedger::update_route(Flow& flow) {
  const Route route = node_.route_of(flow.key.type);
  const EndpointSet told = served_by(route);
  Link& link = links_[flow.key.node.value];
  EndpointSet active = flow.active.without(flow.active.without(told));
  if (!told.without(flow.told).is_empty()) {
    flow.route_epoch = ++link.epoch;
    repeat_records(flow.key.node);
    const Amount left = left_of(flow.limit, flow.used);
    const bool is_in_order = (link.may_pass >> flow.key.priority.value & 1) == 0;
    told.without(flow.told).for_each([&](std::size_t program) {
      const Spare spare = spare_of(program, flow.block_order, left.bytes, Margin::kUsed);
      if (is_in_order && spare.messages >= left.messages && spare.bytes >= left.bytes) {
        active.add(program);
      }
    });
  }
  if (told != flow.told) tell(flow, true);
  flow.told = told;
  set_active(flow, active);
  flow.is_live = route.is_live;
  flow.is_whole = active == route.receivers;
  set_flag(flow, kRecordReroute, active != told || told.is_empty());
}

void ReceiveLedger::update_routes() {
  flows_.for_each([this](Flow& flow) { update_route(flow); });
  has_news_ = true;
}

void ReceiveLedger::forget_program(std::size_t program) {
  programs_[program] = {};
  for (EndpointSet* const set : {&starved_, &asked_, &refused_, &holding_up_, &lagging_}) {
    set->remove(program);
  }
}

// ---- records ----

void ReceiveLedger::set_flag(Flow& flow, std::uint8_t flag, bool is_set) {
  const auto flags = static_cast<std::uint8_t>(is_set ? flow.flags | flag : flow.flags & ~flag);
  if (std::exchange(flow.flags, flags) != flags) tell(flow, true);
}

void ReceiveLedger::tell(Flow& flow, bool is_urgent) {
  changes_.nodes |= bit_of(flow.key.node);
  if (is_urgent) changes_.urgent |= bit_of(flow.key.node);
  if (std::exchange(flow.is_changed, true)) return;
  flow.next_changed = std::exchange(links_[flow.key.node.value].first_changed, &flow);
}

void ReceiveLedger::repeat_records(NodeId node) {
  links_[node.value].is_starter_changed = grants_to(node);
  changes_.nodes |= bit_of(node);
  flows_.for_each(node, [this](Flow& flow) { tell(flow, true); });
}

bool ReceiveLedger::poll_record(NodeId node, CreditRecord& record) {
  Link& link = links_[node.value];
  if (std::exchange(link.is_starter_changed, false)) {
    record = {.priority = 1,
              .flags = kRecordOfStarter,
              .messages = link.starter_limit.messages,
              .bytes = link.starter_limit.bytes};
    return true;
  }
  if (link.first_changed == nullptr) return false;
  Flow& flow = *std::exchange(link.first_changed, link.first_changed->next_changed);
  flow.is_changed = false;
  if ((flow.flags & kRecordWait) != 0) {
    link.may_pass |= static_cast<std::uint8_t>(1U << flow.key.priority.value);
  }
  record = {.priority = flow.key.priority.value,
            .flags = flow.flags,
            .block_order = flow.block_order,
            .type = flow.key.type.value,
            .messages = flow.limit.messages,
            .bytes = flow.limit.bytes,
            .note = flow.note,
            .epoch = link.epoch,
            .receivers = flow.told};
  return true;
}

}  // namespace ringroad::flow
