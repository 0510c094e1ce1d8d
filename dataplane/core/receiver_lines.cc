#include "dataplane/core/receiver_lines.h"

#include <algorithm>

#include "dataplane/base/check.h"

namespace ringroad {
namespace {

// A try that comes back has cost the link a whole message, and others wait behind that. So a line
// of long messages may wait up to 8 times kRetryMost. It then sends one at a time, and keeps its
// delay for more of them: a receiver that has needed so long for some room will again.
Nanos retry_most(std::uint32_t length) {
  return ReceiverLines::kRetryMost * std::clamp<std::int64_t>(length / 8'192, 1, 8);
}
// Each delivery takes this part off such a delay: about 1 MB of them undoes a doubling.
std::int64_t part_regained(std::uint32_t length) {
  return std::clamp<std::int64_t>((1 << 20) / (std::int64_t{length} + 1), 2, 16);
}

// Of `all` for one line. All lines together stay near half of it, however many they are.
std::uint32_t share(std::uint32_t all, std::uint32_t of_others, std::uint32_t parts) {
  return std::max(1u, (all / 2 - std::min(all / 2, of_others)) * 2 / parts);
}

}  // namespace

ReceiverLines::ReceiverLines(std::uint32_t messages_max, std::uint32_t bytes_max)
    : most_{messages_max, bytes_max},
      lines_(kLinesMax),
      nodes_(std::make_unique_for_overwrite<Node[]>(messages_max)) {
  free_.reserve(kLinesMax);   // at start
  used_.reserve(kLinesMax);   // at start
  types_.reserve(kTypesMax);  // at start
  for (std::size_t i = kLinesMax; i-- > 0;) {
    free_.push_back(static_cast<std::uint16_t>(i));  // at start
  }
}

std::uint16_t ReceiverLines::find(NodeId node, Priority priority, MessageType type) const {
  for (const Type& one : types_) {
    if (one.type != type) continue;
    const Receiver& receiver = lines_[one.line].receiver;
    if (receiver.node == node && receiver.priority == priority) return one.line;
  }
  return kNone;
}

std::uint16_t ReceiverLines::find(const Receiver& receiver) const {
  for (const std::uint16_t index : used_) {
    const Receiver& other = lines_[index].receiver;
    if (other.node == receiver.node && other.priority == receiver.priority &&
        other.program == receiver.program) {
      return index;
    }
  }
  return kNone;
}

void ReceiverLines::join(std::uint16_t line, const Message& message) {
  note_type(line, message.type);
  insert(line, message);
}

bool ReceiverLines::on_returned(const Receiver& receiver, const Message& message, bool was_in_line,
                                Nanos now) {
  std::uint16_t index = find(receiver);
  if (index == kNone) {
    if (free_.empty()) return false;
    index = free_.back();
    free_.pop_back();
    used_.push_back(index);  // has room
    lines_[index] = {.receiver = receiver, .retry_time = now + kRetryLeast, .used = now};
  }
  Line& line = lines_[index];
  if (was_in_line) --lines_[nodes_[message.index].line].under_way;
  // Once for all that had left together.
  if (line.is_begun) {
    line.is_begun = false;
    line.window = 1;
    line.delay = std::min(line.delay * 2, retry_most(message.length));
    line.retry_time = now + line.delay;
  }
  join(index, message);
  return true;
}

void ReceiverLines::on_ended(std::uint16_t index, bool is_delivered, Nanos now) {
  Line& line = lines_[nodes_[index].line];
  line.used = now;
  --line.under_way;
  if (!is_delivered) return;
  if (line.delay > kRetryMost) {
    line.delay = line.delay - line.delay / part_regained(nodes_[index].length);
    return;
  }
  line.window = std::min(line.window + 1, kWindowMost);
  line.delay = std::max(line.delay / 2, kRetryLeast);
}

// A receiver without a place for one more type keeps those that it has: the others come back first.
// A type that has moved to another program has the line of that one.
void ReceiverLines::note_type(std::uint16_t line, MessageType type) {
  const Receiver& receiver = lines_[line].receiver;
  for (Type& one : types_) {
    const Receiver& other = lines_[one.line].receiver;
    if (one.type != type || other.node != receiver.node || other.priority != receiver.priority) {
      continue;
    }
    one.line = line;
    return;
  }
  if (types_.size() < kTypesMax) types_.push_back({type, line});  // has room
  type_bits_ |= bit_of(type);
}

// Mostly the newest. Those that came back have their place among the others.
void ReceiverLines::insert(std::uint16_t index, const Message& message) {
  Line& line = lines_[index];
  std::uint16_t before = kNone, after = line.first;
  if (line.last != kNone && is_before(nodes_[line.last].number, message.number)) {
    before = line.last;
    after = kNone;
  }
  while (after != kNone && is_before(nodes_[after].number, message.number)) {
    before = after;
    after = nodes_[after].next;
  }
  nodes_[message.index] = {message.number, message.length, after, index};
  (before == kNone ? line.first : nodes_[before].next) = message.index;
  if (after == kNone) line.last = message.index;
  count(line, 1, message.length, true);
}

void ReceiverLines::count(Line& line, std::uint32_t messages, std::uint32_t bytes, bool is_more) {
  const std::uint32_t sign = is_more ? 1u : ~0u;  // unsigned: adds or takes away
  for (Waiting* sum : {&line.waiting, &waiting_[line.receiver.node.value], &waiting_[0]}) {
    sum->messages += sign * messages;
    sum->bytes += sign * bytes;
  }
  has_changed_ = true;
  const Waiting &own = line.waiting, &all = waiting_[0];
  const Waiting most{share(most_.messages, all.messages - own.messages, kShareOfMessages),
                     share(most_.bytes, all.bytes - own.bytes, kShareOfBytes)};
  const bool is_above = own.messages >= most.messages || own.bytes >= most.bytes;
  const bool is_below = own.messages <= most.messages / 2 && own.bytes <= most.bytes / 2;
  line.is_full = is_above || (line.is_full && !is_below);
}

std::uint32_t ReceiverLines::poll(Nanos now, std::uint32_t newest, Carrier& carrier) {
  std::uint32_t left = 0;
  for (std::size_t i = 0; i < used_.size();) {
    const std::uint16_t index = used_[i];
    left += advance(index, now, newest, carrier);
    const Line& line = lines_[index];
    if (line.waiting.messages == 0 && line.under_way == 0 && now - line.used >= kForgotten) {
      end(index);
      used_.erase(used_.begin() + static_cast<std::ptrdiff_t>(i));
    } else {
      ++i;
    }
  }
  return left;
}

void ReceiverLines::end(std::uint16_t index) {
  std::erase_if(types_, [index](const Type& type) { return type.line == index; });
  type_bits_ = 0;
  for (const Type& type : types_) type_bits_ |= bit_of(type.type);
  free_.push_back(index);  // has room
  has_changed_ = true;
}

std::uint32_t ReceiverLines::advance(std::uint16_t index, Nanos now, std::uint32_t newest,
                                     Carrier& carrier) {
  Line& line = lines_[index];
  line.is_blocked = false;
  std::uint32_t left = 0;
  while (line.first != kNone && line.under_way < line.window) {
    if (!may_leave(line, now, newest, carrier)) break;
    const std::uint16_t message = line.first;
    const Node node = nodes_[message];
    const std::uint8_t marks =
        line.is_begun ? kMarkInLine : std::uint8_t{kMarkInLine | kMarkBeginsLine};
    // First, since it may end within the call.
    line.first = node.next;
    if (line.first == kNone) line.last = kNone;
    count(line, 1, node.length, false);
    const bool was_begun = std::exchange(line.is_begun, true);
    ++line.under_way;
    line.used = now;
    const SendResult result = carrier.send_in_line(message, marks);
    if (result == SendResult::kAccepted) {
      ++left;
      continue;
    }
    --line.under_way;
    line.is_begun = was_begun;
    line.is_blocked = result == SendResult::kQueueFull;
    if (!line.is_blocked) {
      carrier.on_refused(message, result);
      continue;
    }
    nodes_[message].next = line.first;
    line.first = message;
    if (line.last == kNone) line.last = message;
    count(line, 1, node.length, true);
    break;
  }
  return left;
}

bool ReceiverLines::may_leave(Line& line, Nanos now, std::uint32_t newest, Carrier& carrier) {
  if (!line.is_begun) {
    if (line.under_way > 0 || now < line.retry_time) return false;
    if (std::exchange(line.has_looked, true) && line.newest == newest && !line.has_limit) {
      return true;
    }
    line.newest = newest;
  } else if (!line.has_limit || is_before(nodes_[line.first].number, line.limit)) {
    return true;
  } else if (now < line.retry_time) {
    return false;
  }
  line.has_limit =
      carrier.find_oldest(line.receiver.node, line.receiver.priority, line.newest, line.limit);
  if (!line.has_limit || is_before(nodes_[line.first].number, line.limit)) return true;
  line.retry_time = now + kLookAgain;
  return false;
}

Nanos ReceiverLines::next_deadline() const {
  Nanos deadline = kNever;
  for (const std::uint16_t index : used_) {
    const Line& line = lines_[index];
    const bool waits_for_time = line.first != kNone && !line.is_blocked &&
                                line.under_way < line.window &&
                                (!line.is_begun ? line.under_way == 0 : line.has_limit);
    if (waits_for_time) deadline = std::min(deadline, line.retry_time);
  }
  return deadline;
}

}  // namespace ringroad
