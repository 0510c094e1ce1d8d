// Messages that wait for receivers without room, each receiver's in a line of its own. Here they
// are units of the application, which its quotas do not count.
#include "dataplane/core/receiver_lines.h"

#include <algorithm>

#include "dataplane/host/application.h"

namespace ringroad::host {

struct Application::LineCarrier final : ReceiverLines::Carrier {
  LineCarrier(Application& owner, Sender& node) : application(owner), sender(node) {}

  SendResult send_in_line(std::uint16_t index, std::uint8_t marks) override {
    const Unit& unit = application.units_[index];
    const std::size_t at = application.queue_index(unit.to, unit.priority);
    const bool is_local = unit.to == application.config_.self.value;
    // Some of its receivers may have a message that waits there, and no other may come between.
    if (is_local && application.queues_[at].first != kNoUnit) return SendResult::kQueueFull;
    application.quota_.take(unit.to, unit.length);
    const std::uint16_t to = unit.to;
    const std::uint32_t length = unit.length;
    const SendResult result = application.offer(index, sender, is_local ? std::uint8_t{0} : marks);
    if (result == SendResult::kQueueFull) application.quota_.give_back(to, length);
    return result;
  }

  bool find_oldest(NodeId node, Priority priority, std::uint32_t newest,
                   std::uint32_t& number) override {
    if (node == application.config_.self) return false;
    bool is_found = false;
    for (const Unit& unit : application.units_) {
      if (!unit.in_use || unit.to != node.value || unit.priority != priority.value ||
          (unit.flags & kInLine) != 0 || static_cast<std::int32_t>(newest - unit.number) < 0) {
        continue;
      }
      if (is_found && static_cast<std::int32_t>(unit.number - number) >= 0) continue;
      is_found = true;
      number = unit.number;
    }
    return is_found;
  }

  void on_refused(std::uint16_t index, SendResult why) override {
    application.units_[index].flags &= static_cast<std::uint8_t>(~kInLine);
    application.refuse(index, why);
  }

  Application& application;
  Sender& sender;
};

std::uint32_t Application::poll_lines(Sender& sender) {
  LineCarrier carrier(*this, sender);
  const std::uint32_t left = lines_.poll(now_, number_, carrier);
  if (lines_.has_changed()) show_lines();
  return left;
}

ReceiverLines::Message Application::message_of(std::uint16_t index) const {
  const Unit& unit = units_[index];
  return {.index = index,
          .number = unit.number,
          .type = MessageType{unit.type},
          .length = BlockAllocator::block_bytes(unit.length)};
}

// On this node it is known which types go to one receiver.
std::uint16_t Application::find_line(NodeId node, Priority priority, MessageType type,
                                     const Sender& sender) const {
  const std::uint16_t line = lines_.find(node, priority, type);
  if (line != ReceiverLines::kNone || node != config_.self) return line;
  const std::uint16_t program = sender.receiver_of(type);
  return program == ReceiverLines::kNone ? line : lines_.find({node, priority, program});
}

// Whether the message has a line, and waits there now.
bool Application::join_line(std::uint16_t index, const Sender& sender) {
  Unit& unit = units_[index];
  const std::uint16_t line =
      find_line(NodeId{unit.to}, Priority{unit.priority}, MessageType{unit.type}, sender);
  if (line == ReceiverLines::kNone) return false;
  lines_.join(line, message_of(index));
  unit.flags |= kInLine;
  quota_.give_back(unit.to, unit.length);
  add(counters_.messages_waited);
  return true;
}

void Application::take_back(std::uint16_t index, std::uint16_t program) {
  Unit& unit = units_[index];
  const bool was_in_line = (unit.flags & kInLine) != 0;
  const ReceiverLines::Receiver receiver{NodeId{unit.to}, Priority{unit.priority}, program};
  if (!lines_.on_returned(receiver, message_of(index), was_in_line, now_)) {
    add(counters_.outcomes[static_cast<std::size_t>(Outcome::kNotSent)]);
    return end_unit(index, static_cast<std::uint8_t>(Outcome::kNotSent));
  }
  unit.flags |= kInLine;
  quota_.give_back(unit.to, unit.length);
  add(counters_.messages_waited);
}

// What the library has to know of lines. News may mean room for somebody who waits.
void Application::show_lines() {
  ChannelControl& shown = control();
  for (std::uint16_t node = 0; node <= kNodesMax; ++node) {
    const ReceiverLines::Waiting& waiting = lines_.waiting(NodeId{node});
    shown.waiting[node].messages.store(waiting.messages, std::memory_order_relaxed);
    shown.waiting[node].bytes.store(waiting.bytes, std::memory_order_relaxed);
  }
  std::uint32_t count = 0;
  lines_.for_each_full([&](NodeId node, MessageType type) {
    if (count == kFullReceiversMax) return;
    shown.full[count++].store(std::uint64_t{node.value} << 32 | type.value,
                              std::memory_order_relaxed);
  });
  shown.verdict.lines.store(lines_.empty() ? 0 : count + 1, std::memory_order_release);
  state_changed_ = true;
}

}  // namespace ringroad::host
