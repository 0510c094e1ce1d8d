// Messages: those that leave at once, and those that wait.
#include "dataplane/flow/send_ledger.h"

#include <algorithm>
#include <utility>

#include "dataplane/core/message_queue.h"

namespace ringroad::flow {
namespace {

constexpr std::uint64_t kNoNumber = ~std::uint64_t{0};
constexpr SendLedger::Credit kNoLimit{kAnyCredit, kMessageBytesMaxLimit};

FlowKey flow_of(const OutboundMessage& message) {
  return {message.to, message.priority, message.type};
}

}  // namespace

SendLedger::SendLedger(Carrier& carrier, TableMemory* memory)
    : carrier_(carrier),
      flows_(kNodesMax * kLinkFlowsMax, memory),
      lines_(kQueuesMax, memory),
      queues_(kQueuesMax, memory),
      waiting_(kWaitingMax, memory),
      free_waiting_(kWaitingMax, memory) {
  turns_.reserve(kQueuesMax);               // at start
  due_.reserve(kNodesMax * kLinkFlowsMax);  // at start
}

// ---- new messages ----

[[gnu::hot]] SendLedger::Credit SendLedger::credit_of(std::uint16_t owner, const FlowKey& key) {
  Link& link = links_[key.node.value];
  if (link.streams[key.priority.value].queue_count != 0 &&
      lines_.find(key_of({key.node, key.priority}, owner)) != nullptr) {
    return {};
  }
  if (link.kind == Peer::kUnlimited) return kNoLimit;
  Flow* const flow = flows_.find(key.word());
  if (flow == nullptr) return {left_of(link.starter_limit, link.starter_used), kSmallBlockBytes};
  if (flow->queues != nullptr || (flow->flags & kRecordReroute) != 0) return {};
  return {left_of(flow->limit, flow->used), flow->block_max, &flow->used};
}

[[gnu::hot]] std::uint32_t SendLedger::send(std::span<const OutboundMessage> messages,
                                            std::uint32_t length_max, SendResult& refusal) {
  const OutboundMessage& first = messages.front();
  const auto goes_along = [&](const OutboundMessage& message) {
    return message.type == first.type && are_of_one_flow(message, first) &&
           message.length <= length_max;
  };
  const Credit credit = credit_of(first.owner, flow_of(first));
  // Mostly they are all alike, which two compares show.
  Amount cost;
  while (cost.messages < messages.size() && goes_along(messages[cost.messages])) {
    const std::span rest = messages.subspan(cost.messages);
    std::uint32_t alike = 1;
    if (rest.size() > 1) {
      const Likeness likeness = Likeness::of(rest.front());
      const auto differs = [&](const OutboundMessage& one) {
        return Likeness::of(one) != likeness;
      };
      alike = static_cast<std::uint32_t>(std::find_if(rest.begin(), rest.end(), differs) -
                                         rest.begin());
    }
    const Amount more = cost_within(credit.left - cost, credit.block_max, alike, rest[0].length);
    cost += more;
    if (more.messages != alike) break;
  }
  refusal = SendResult::kAccepted;
  std::uint32_t accepted = 0;
  if (cost.messages == 0) [[unlikely]] {
    for (; accepted < messages.size() && goes_along(messages[accepted]); ++accepted) {
      if (!keep(messages[accepted])) refusal = SendResult::kQueueFull;
      if (refusal != SendResult::kAccepted) break;
    }
    return accepted;
  }
  accepted = carrier_.carry(messages.first(cost.messages), refusal);
  for (const OutboundMessage& left : messages.first(cost.messages).subspan(accepted)) {
    cost -= {1, block_bytes_of(left.length)};
  }
  use(flow_of(first), credit, cost);
  return accepted;
}

bool SendLedger::keep(const OutboundMessage& message) {
  const FlowKey key = flow_of(message);
  if (free_waiting_.empty()) return false;
  Queue* queue = queues_.find(key_of(key, message.owner));
  if (queue == nullptr) {
    Flow* const flow =
        queues_.is_full() || lines_.is_full() ? nullptr : find_or_add_flow(key, message.owner);
    if (flow == nullptr) return false;
    const std::uint64_t line_key = key_of({key.node, key.priority}, message.owner);
    Line* line = lines_.find(line_key);
    if (line == nullptr) {
      line = &lines_.add(line_key, {key.node, key.priority, message.owner});
      turns_.push_back(line);  // has room
    }
    queue = &queues_.add(key_of(key, message.owner),
                         {.flow = flow, .line = line, .next_of_flow = flow->queues});
    flow->queues = queue;
    Queue** end = &line->first;
    while (*end != nullptr) end = &(*end)->next_in_line;
    *end = queue;
    ++line->queue_count;
    ++stream_of(key.node, key.priority).queue_count;
  }
  Waiting& waiting = waiting_[free_waiting_.take()] = {message, next_number_++, nullptr};
  (queue->first == nullptr ? queue->first : queue->last->next) = &waiting;
  queue->last = &waiting;
  queue->amount += {1, block_bytes_of(message.length)};
  changed_ |= bit_of(key.node);
  return true;
}

// Null: the link has too many. Idle flows are closed before that. A program waits in no more flows
// than it leaves to the others.
SendLedger::Flow* SendLedger::find_or_add_flow(const FlowKey& key, std::uint16_t owner) {
  if (Flow* const found = flows_.find(key.word())) return found;
  Link& link = links_[key.node.value];
  if (link.flow_count >= kLinkFlowsMax * 3 / 4) {
    flows_.for_each(key.node, [&](Flow& flow) {
      if (flow.queues != nullptr) return;
      flow.flags |= kRecordRecall;
      make_due(flow);
    });
  }
  std::uint32_t own = 0;
  for (std::uint8_t p = 1; p < kPriorities; ++p) {
    if (const Line* line = lines_.find(key_of({key.node, Priority{p}}, owner)))
      own += line->queue_count;
  }
  if (link.flow_count + own >= kLinkFlowsMax) return nullptr;
  ++link.flow_count;
  Flow& flow = flows_.add(key.word(), {.key = key, .is_blocked = true});
  make_due(flow);
  return &flow;
}

// ---- waiting messages ----

std::uint32_t SendLedger::poll_changed() {
  const std::uint64_t nodes = std::exchange(changed_, 0);
  std::uint32_t sent = 0;
  // A line that has sent goes to the back, and so has another turn after all the others.
  for (std::size_t at = 0; at < turns_.size();) {
    Line& line = *turns_[at];
    const bool has_changed = (nodes & bit_of(line.node)) != 0;
    const std::uint32_t count = has_changed ? advance(line) : 0;
    sent += count;
    if (count == 0) {
      if (has_changed) tell_backlogs(line);
      ++at;
      continue;
    }
    const auto place = turns_.begin() + static_cast<std::ptrdiff_t>(at);
    std::rotate(place, place + 1, turns_.end());
    if (line.first != nullptr) continue;
    turns_.pop_back();
    lines_.remove(line);
  }
  return sent + send_notes(nodes);
}

bool SendLedger::knows_receivers(const Flow& flow) {
  const Stream& stream = stream_of(flow.key.node, flow.key.priority);
  return stream.may_pass && flow.is_known && !is_before(flow.epoch, stream.pass_epoch);
}

// One turn of a line. Returns how many messages have left it.
std::uint32_t SendLedger::advance(Line& line) {
  std::uint32_t sent = 0;
  std::uint64_t turn_bytes = 0;
  EndpointSet awaited;  // by the queues that stay
  for (Queue** place = &line.first; *place != nullptr && turn_bytes < kTurnBytes;) {
    Queue& queue = **place;
    const Flow& flow = *queue.flow;
    const bool is_passing = place != &line.first;
    if (is_passing && !knows_receivers(flow)) break;
    if (!flow.receivers.meets(awaited)) {
      if (const std::uint32_t count = send_front(queue, turn_bytes, is_passing); count != 0) {
        sent += count;
        settle(*place);
        continue;
      }
    }
    if (!knows_receivers(flow)) break;
    awaited.add(flow.receivers);
    place = &queue.next_in_line;
  }
  return sent;
}

// Sends the queue's messages that are older than those of the next queue, as far as there is
// credit. Returns how many have left the queue.
std::uint32_t SendLedger::send_front(Queue& queue, std::uint64_t& turn_bytes, bool is_passing) {
  Flow& flow = *queue.flow;
  std::uint64_t end = queue.next_in_line == nullptr ? kNoNumber : queue.next_in_line->first->number;
  if ((flow.flags & kRecordReroute) != 0) end = std::min(end, flow.reroute_at);
  std::array<OutboundMessage, kTurnMessages> burst;
  std::size_t count = 0;
  std::uint64_t bytes = turn_bytes;
  for (const Waiting* at = queue.first; at != nullptr && at->number < end && bytes < kTurnBytes;
       at = at->next) {
    burst[count++] = at->message;
    bytes += std::max(block_bytes_of(at->message.length), kShareBytesMin);
  }
  if (count == 0) return 0;
  const Credit credit = links_[flow.key.node.value].kind == Peer::kUnlimited
                            ? kNoLimit
                            : Credit{left_of(flow.limit, flow.used), flow.block_max};
  count = cost_within(credit.left, credit.block_max, count, [&burst](std::size_t i) {
            return burst[i].length;
          }).messages;
  if (count == 0) {
    flow.is_blocked = true;
    if (!flow.has_asked) make_due(flow);
    return 0;
  }
  SendResult refusal = SendResult::kAccepted;
  std::uint32_t done = carrier_.carry(std::span(burst).first(count), refusal);
  for (std::uint32_t i = 0; i < done; ++i) {
    if (is_passing) queue.line->passed = std::max(queue.line->passed, queue.first->number);
    const std::uint32_t block = block_bytes_of(pop(queue).length);
    flow.used += {1, block};
    turn_bytes += std::max(block, kShareBytesMin);
  }
  if (done < count && refusal == SendResult::kQueueFull) {
    changed_ |= bit_of(flow.key.node);
  } else if (done < count) {
    carrier_.on_not_sent(pop(queue));
    ++done;
  }
  if ((flow.flags & kRecordReroute) != 0) make_due(flow);
  return done;
}

OutboundMessage SendLedger::pop(Queue& queue) {
  const Waiting& waiting = *std::exchange(queue.first, queue.first->next);
  free_waiting_.give_back(static_cast<std::uint32_t>(&waiting - waiting_.data()));
  queue.amount -= {1, block_bytes_of(waiting.message.length)};
  return waiting.message;
}

// Moves the queue at `place` of its line to where its first message belongs, or ends it.
void SendLedger::settle(Queue*& place) {
  Queue& queue = *place;
  place = queue.next_in_line;
  if (queue.first != nullptr) {
    Queue** later = &place;
    while (*later != nullptr && (*later)->first->number < queue.first->number) {
      later = &(*later)->next_in_line;
    }
    queue.next_in_line = std::exchange(*later, &queue);
    return;
  }
  tell_backlog(queue, {}, false);
  Flow& flow = *queue.flow;
  Queue** of_flow = &flow.queues;
  while (*of_flow != &queue) of_flow = &(*of_flow)->next_of_flow;
  *of_flow = queue.next_of_flow;
  --queue.line->queue_count;
  --stream_of(flow.key.node, flow.key.priority).queue_count;
  queues_.remove(queue);
  if (flow.queues != nullptr) return;
  flow.is_blocked = flow.has_asked = false;
  flow.flags &= static_cast<std::uint8_t>(~(kRecordWait | kRecordStopped));
  make_due(flow);
}

// A message that only waits for an answer from the receiver is no backlog.
void SendLedger::tell_backlogs(const Line& line) {
  EndpointSet full, stopped;  // receivers of earlier messages
  for (Queue* queue = line.first; queue != nullptr; queue = queue->next_in_line) {
    const Flow& flow = *queue->flow;
    const bool waits = (flow.flags & kRecordWait) != 0 || flow.receivers.meets(full);
    const bool is_stopped = (flow.flags & kRecordStopped) != 0 || flow.receivers.meets(stopped);
    if (waits) full.add(flow.receivers);
    if (is_stopped) stopped.add(flow.receivers);
    tell_backlog(*queue, waits ? queue->amount : Amount{}, waits && is_stopped);
  }
}

void SendLedger::tell_backlog(Queue& queue, Amount amount, bool is_stopped) {
  if (queue.told == amount && queue.is_told_stopped == is_stopped) return;
  const FlowKey& key = queue.flow->key;
  stream_of(key.node, key.priority).backlog += amount.messages - queue.told.messages;
  queue.told = amount;
  queue.is_told_stopped = is_stopped;
  carrier_.on_backlog({key.node, key.priority, is_stopped, key.type, queue.line->owner, amount});
}

bool SendLedger::expects_credit(NodeId except) {
  bool expects = false;
  queues_.for_each([&](const Queue& queue) {
    expects = expects || (queue.line->node != except && queue.told.messages == 0);
  });
  return expects;
}

// ---- ends ----

template <typename Matches>
void SendLedger::drop_lines(Matches matches) {
  std::erase_if(turns_, [&](Line* line) {
    if (!matches(*line)) return false;
    while (line->first != nullptr) {
      while (line->first->first != nullptr) carrier_.on_not_sent(pop(*line->first));
      // What blocked the flow may be gone. The receiver does not answer a question about messages
      // that have credit, so the flow's other queues find out anew.
      Flow& flow = *line->first->flow;
      flow.is_blocked = flow.has_asked = false;
      make_due(flow);
      settle(line->first);
    }
    lines_.remove(*line);
    return true;
  });
}

void SendLedger::forget_owner(std::uint16_t owner) {
  drop_lines([owner](const Line& line) { return line.owner == owner; });
}

void SendLedger::forget_peer(NodeId node) {
  drop_lines([node](const Line& line) { return line.node == node; });
  std::erase_if(due_, [node](const Flow* flow) { return flow->key.node == node; });
  flows_.for_each(node, [this](Flow& flow) { flows_.remove(flow); });
  links_[node.value] = {};
}

void SendLedger::set_peer(NodeId node, Peer kind) {
  links_[node.value].kind = kind;
  changed_ |= bit_of(node);
}

}  // namespace ringroad::flow
