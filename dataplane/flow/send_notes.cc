// What the sender hears in records, and says in notes. A flow has one note in flight at a time.
#include <algorithm>
#include <bit>
#include <utility>

#include "dataplane/flow/send_ledger.h"

namespace ringroad::flow {
namespace {

constexpr std::uint32_t kLookAhead = 64;  // messages, for the longest that a note names
constexpr std::uint16_t kNoOwner = 0xffff;
constexpr std::uintptr_t kOfStarter = 0;  // as a note's token; others have their flow's address

void raise(Amount& limit, const CreditRecord& record) {
  if (is_before(limit.messages, record.messages)) limit.messages = record.messages;
  if (is_before(limit.bytes, record.bytes)) limit.bytes = record.bytes;
}

}  // namespace

void SendLedger::on_record(NodeId node, const CreditRecord& record, std::uint64_t packet_number) {
  if ((record.flags & kRecordOfStarter) != 0)
    return raise(links_[node.value].starter_limit, record);
  Flow* const flow =
      flows_.find(FlowKey{node, Priority{record.priority}, MessageType{record.type}}.word());
  if (flow == nullptr || !flow->is_open || is_before(record.note, flow->first_note) ||
      packet_number < flow->packet_number) {
    return;
  }
  const Amount limit = flow->limit;
  const std::uint32_t block_max = flow->block_max;
  raise(flow->limit, record);
  flow->block_max = record.block_order < 32 ? 1U << record.block_order : 0;
  if (flow->limit != limit || flow->block_max != block_max) {
    flow->has_asked = flow->is_blocked = false;
  }

  Stream& stream = stream_of(node, flow->key.priority);
  const bool waits = (record.flags & kRecordWait) != 0 && flow->queues != nullptr &&
                     !is_before(record.note, stream.calm_note);
  if (waits && (!stream.may_pass || is_before(stream.pass_epoch, record.epoch))) {
    stream.may_pass = true;
    stream.pass_epoch = record.epoch;
  }
  const bool has_new_route =
      (flow->flags & kRecordReroute) == 0 || !record.receivers.without(flow->receivers).is_empty();
  const unsigned wait = waits ? kRecordWait : flow->flags & kRecordWait;
  flow->flags = static_cast<std::uint8_t>((record.flags & ~kRecordWait) | wait);
  flow->is_known = true;
  flow->epoch = record.epoch;
  flow->packet_number = packet_number;
  flow->receivers = record.receivers;
  if ((record.flags & kRecordReroute) != 0 && has_new_route) plan_reroute(*flow);
  make_due(*flow);
}

void SendLedger::plan_reroute(Flow& flow) const {
  flow.reroute_at = flow.receivers.is_empty() ? flow.asked_at : 0;
  for (const Queue* queue = flow.queues; queue != nullptr; queue = queue->next_of_flow) {
    if (queue->first->number < queue->line->passed) flow.reroute_at = next_number_;
  }
}

void SendLedger::on_cancelled(NodeId node, Priority priority) {
  stream_of(node, priority).needs_sync = true;
  changed_ |= bit_of(node);
  flows_.for_each(node, [&](Flow& flow) {
    if (flow.key.priority != priority || flow.needs_sync) return;
    flow.needs_sync = true;
    make_due(flow);
  });
}

void SendLedger::make_due(Flow& flow) {
  changed_ |= bit_of(flow.key.node);
  if (!std::exchange(flow.is_due, true)) due_.push_back(&flow);  // has room
}

std::uint32_t SendLedger::send_notes(std::uint64_t nodes) {
  std::uint32_t sent = 0;
  std::erase_if(due_, [&](Flow* flow) {
    const Peer kind = links_[flow->key.node.value].kind;
    if ((nodes & bit_of(flow->key.node)) == 0 || kind == Peer::kUnknown) return false;
    flow->is_due = false;
    if (!flow->is_open && flow->queues == nullptr) {
      remove(*flow);
      return true;
    }
    const bool is_needed = note_flags(*flow) != 0 || flow->needs_sync || !flow->is_open ||
                           (flow->is_blocked && !flow->has_asked);
    if (kind != Peer::kGrants || !is_needed || flow->is_note_in_flight) return true;
    changed_ |= bit_of(flow->key.node);
    flow->is_due = !send_note(*flow);
    sent += flow->is_due ? 0 : 1;
    return !flow->is_due;
  });
  for (std::uint64_t left = nodes; left != 0; left &= left - 1) {
    const NodeId node{static_cast<std::uint16_t>(std::countr_zero(left) + 1)};
    for (std::uint8_t p = 1; p < kPriorities && links_[node.value].kind == Peer::kGrants; ++p) {
      sent += send_starter_note(node, Priority{p}) ? 1 : 0;
    }
  }
  return sent;
}

std::uint8_t SendLedger::note_flags(const Flow& flow) const {
  bool is_rerouted = (flow.flags & kRecordReroute) != 0;
  for (const Queue* queue = flow.queues; queue != nullptr; queue = queue->next_of_flow) {
    is_rerouted = is_rerouted && queue->first->number >= flow.reroute_at;
  }
  if (!is_rerouted && (flow.flags & kRecordRecall) == 0) return 0;
  return kNoteReturns | (is_rerouted ? kNoteRerouted : 0) |
         (flow.queues == nullptr ? kNoteCloses : 0);
}

// False: the link has no room for it.
bool SendLedger::send_note(Flow& flow) {
  Link& link = links_[flow.key.node.value];
  Note& note = flow.note = {
      .number = link.notes + 1, .flags = note_flags(flow), .used = flow.used, .epoch = flow.epoch};
  const bool asks = flow.is_blocked || (note.flags & kNoteRerouted) != 0;
  std::uint64_t bytes = 0;
  std::uint32_t block = kSmallBlockBytes, weight = 0;
  for (const Queue* queue = flow.queues; asks && queue != nullptr; queue = queue->next_of_flow) {
    note.demand.messages += queue->amount.messages;
    bytes += queue->amount.bytes;
    const Waiting* next = queue->first;
    for (std::uint32_t i = 0; i < kLookAhead && next != nullptr; ++i, next = next->next) {
      block = std::max(block, block_bytes_of(next->message.length));
    }
    weight += std::max(kWholeSender / queue->line->queue_count, 1);
  }
  note.demand.bytes = static_cast<std::uint32_t>(std::min<std::uint64_t>(bytes, 1U << 30));
  note.block_order = static_cast<std::uint8_t>(std::countr_zero(block));
  note.weight = static_cast<std::uint16_t>(weight);
  if (!carry_note(flow.key, note, reinterpret_cast<std::uintptr_t>(&flow))) return false;

  if (!flow.is_open || (note.flags & kNoteReturns) != 0) flow.first_note = note.number;
  if ((note.flags & kNoteReturns) != 0) {
    flow.limit = flow.used;
    flow.block_max = 0;
    flow.flags &= static_cast<std::uint8_t>(~kRecordRecall);
  }
  if ((note.flags & kNoteRerouted) != 0) flow.flags &= static_cast<std::uint8_t>(~kRecordReroute);
  flow.is_open = flow.is_note_in_flight = true;
  flow.needs_sync = false;
  flow.has_asked = note.demand.messages != 0;
  flow.asked_at = next_number_;
  if ((note.flags & kNoteCloses) != 0) flows_.hide(flow);
  return true;
}

bool SendLedger::send_starter_note(NodeId node, Priority priority) {
  Stream& stream = stream_of(node, priority);
  const bool is_calm = stream.may_pass && stream.queue_count == 0;
  if (stream.is_note_in_flight || !(is_calm || stream.needs_sync)) return false;
  stream.note = {.number = links_[node.value].notes + 1,
                 .flags = static_cast<std::uint8_t>(kNoteOfStarter | (is_calm ? kNoteCalm : 0)),
                 .used = stream.starter_used};
  if (!carry_note({node, priority}, stream.note, kOfStarter)) {
    changed_ |= bit_of(node);
    return false;
  }
  stream.is_note_in_flight = true;
  stream.needs_sync = false;
  if (is_calm) {
    stream.may_pass = false;
    stream.calm_note = stream.note.number;
  }
  return true;
}

bool SendLedger::carry_note(const FlowKey& key, const Note& note, std::uintptr_t token) {
  const OutboundMessage message{.to = key.node,
                                .type = key.type,
                                .priority = key.priority,
                                .marks = kMarkNote,
                                .owner = kNoOwner,
                                .length = sizeof note,
                                .payload = reinterpret_cast<const std::byte*>(&note),
                                .token = token};
  SendResult refusal = SendResult::kAccepted;
  if (carrier_.carry({&message, 1}, refusal) == 0) return false;
  ++links_[key.node.value].notes;
  return true;
}

void SendLedger::on_note_ended(const OutboundMessage& note) {
  changed_ |= bit_of(note.to);
  if (note.token == kOfStarter) {
    stream_of(note.to, note.priority).is_note_in_flight = false;
    return;
  }
  Flow& flow = *reinterpret_cast<Flow*>(note.token);
  flow.is_note_in_flight = false;
  if ((flow.note.flags & kNoteCloses) == 0) return make_due(flow);
  --links_[note.to.value].flow_count;
  flows_.release(flow);
}

void SendLedger::remove(Flow& flow) {
  --links_[flow.key.node.value].flow_count;
  flows_.remove(flow);
}

}  // namespace ringroad::flow
