// Sending programs on several nodes and receiving programs on one, joined by real links and the
// real delivery, under virtual time.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/core/link.h"
#include "dataplane/core/receiver_lines.h"
#include "dataplane/host/block_allocator.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/node/delivery.h"

namespace ringroad::receiver_sim {

inline constexpr std::uint32_t kTypesEach = 2;
inline constexpr NodeId kReceiving{64};
inline constexpr std::uint32_t kMessages = 4'096;  // under way at most, of a sender

struct Payload {
  std::uint32_t sender, priority, number, microsecond;
};

struct Shape {
  std::uint16_t nodes = 1, senders_each = 3;
  std::uint32_t programs = 6;
  std::uint32_t message_bytes = sizeof(Payload);
  std::vector<std::uint32_t> message_bytes_by_node;  // empty: all have `message_bytes`
  double loss_share = 0;
  std::uint32_t frame_bytes = 8'192;
  // Whether they offer kFeatureReturns.
  bool senders_take_returns = true, receiver_returns = true;
};

inline std::uint32_t microsecond_of(Nanos time) {
  return static_cast<std::uint32_t>(time.count / 1'000);
}

class Link1 : public LinkSink {
 public:
  void release_frame(std::uintptr_t handle) override { held.erase(handle); }
  void on_link_state(NodeId, LinkState) override {}
  const Kernels& kernels() const override { return best_kernels(); }
  void make(const LinkConfig& config, std::uint64_t seed) {
    link = std::make_unique<Link>(config, *this, Prng{seed}, Nanos{});
  }
  void receive(const std::vector<std::byte>& frame, Nanos now) {
    auto kept = std::make_unique<std::vector<std::byte>>(frame);
    const std::uintptr_t handle = next_handle++;
    const std::span<std::byte> bytes(*kept);
    held[handle] = std::move(kept);
    ReceivedFrame received{.bytes = bytes, .handle = handle};
    link->on_frame(received, now);
    if (received.disposition == FrameDisposition::kDone) held.erase(handle);
  }

  std::map<std::uintptr_t, std::unique_ptr<std::vector<std::byte>>> held;
  std::uintptr_t next_handle = 1;
  std::unique_ptr<Link> link;
};

// Programs with room for a few messages each.
class ReceivingPrograms {
 public:
  struct Program final : Endpoint {
    bool has_room(std::uint32_t length) override {
      if (inbox.size() >= room || !arena) return inbox.size() < room;
      const std::uint32_t offset = arena->allocate(length);
      if (offset != host::BlockAllocator::kNone) arena->release(offset, length);
      return offset != host::BlockAllocator::kNone;
    }
    std::optional<Occupancy> occupancy() override {
      constexpr std::uint64_t kFull = Occupancy::kFull;
      const std::uint64_t of_slots = room == 0 ? kFull : inbox.size() * kFull / room;
      const std::uint64_t of_bytes =
          arena ? arena->bytes_in_use() * kFull / arena->arena_bytes() : 0;
      return Occupancy{static_cast<std::uint32_t>(std::max(of_slots, of_bytes)),
                       static_cast<std::uint32_t>(taken)};
    }
    DeliverResult on_message(const InboundMessage& message) override {
      if (!has_room(message.length)) return DeliverResult::kBusy;
      Payload payload{};
      bytes.resize(message.length);
      message.copy_to(bytes.data());
      std::memcpy(&payload, bytes.data(), sizeof payload);
      auto& before = latest[{payload.sender, payload.priority}];
      EXPECT_GT(payload.number, before) << "type " << message.type.value << ", sender "
                                        << payload.sender << ", priority " << payload.priority;
      before = payload.number;
      inbox.push_back(payload);
      ++received_by_sender[payload.sender];
      if (arena) blocks.emplace_back(arena->allocate(message.length), message.length);
      return DeliverResult::kDelivered;
    }
    void on_outcome(NodeId, std::uint64_t, Outcome) override {}
    std::uint32_t poll(Nanos, Sender&) override { return 0; }
    void publish() override {}
    bool arm() override { return true; }
    void disarm() override {}
    std::uint64_t received() const { return taken + inbox.size(); }

    std::size_t room = 64;
    std::deque<Payload> inbox;
    std::optional<host::BlockAllocator> arena;  // empty: only `room` limits the inbox
    std::deque<std::pair<std::uint32_t, std::uint32_t>> blocks;  // of the inbox: offset, length
    std::map<std::uint32_t, std::uint64_t> received_by_sender;
    Nanos every{};  // kNever: halted
    Nanos next{};
    std::uint64_t taken = 0;
    std::vector<std::uint32_t> microseconds;  // from sending to taking
    std::map<std::pair<std::uint32_t, std::uint32_t>, std::uint32_t> latest;
    std::vector<std::byte> bytes;
  };

  explicit ReceivingPrograms(std::uint32_t count) : programs(count) {
    for (std::uint16_t index = 0; index < static_cast<std::uint16_t>(count); ++index) {
      delivery->attach(index, programs[index]);
      for (std::uint32_t i = 0; i < kTypesEach; ++i) {
        bind({index}, MessageType{index * kTypesEach + i}, BindMode::kExclusive);
      }
    }
  }
  void bind(std::initializer_list<std::uint16_t> indices, MessageType type, BindMode mode) const {
    for (const std::uint16_t index : indices) {
      EXPECT_EQ(delivery->bind(index, type, mode), BindResult::kBound);
    }
  }

  void run(Nanos now) {
    for (Program& program : programs) {
      while (program.every != kNever && program.next <= now && !program.inbox.empty()) {
        program.microseconds.push_back(microsecond_of(now) - program.inbox.front().microsecond);
        program.inbox.pop_front();
        if (program.arena) {
          program.arena->release(program.blocks.front().first, program.blocks.front().second);
          program.blocks.pop_front();
        }
        ++program.taken;
        program.next = std::max(program.next, now - program.every) + program.every;
      }
    }
  }

  std::vector<Program> programs;
  std::unique_ptr<Delivery> delivery = std::make_unique<Delivery>(kReceiving, 1 << 20);
};

class ReceivingEnd final : public Link1 {
 public:
  explicit ReceivingEnd(ReceivingPrograms& receivers) : receivers_(receivers) {}
  DeliverResult on_message(const InboundMessage& message) override {
    return receivers_.delivery->on_message(message);
  }
  void on_outcome(const OutboundMessage&, Outcome) override {}

 private:
  ReceivingPrograms& receivers_;
};

// A program that sends, as the application's channel does it.
class SendingProgram final : public ReceiverLines::Carrier {
 public:
  // `name` is unique among all nodes' senders.
  SendingProgram(std::uint16_t owner, std::uint32_t name, Link1& node, std::uint32_t message_bytes)
      : owner_(owner), name_(name), node_(node), filler_(message_bytes - sizeof(Payload)) {
    for (std::uint16_t i = 0; i < kMessages; ++i) free_.push_back(i);
  }

  // False: no room, or the type's receiver has enough.
  bool send(Priority priority, MessageType type, Nanos now) {
    bool is_full = false;
    lines_.for_each_full([&](NodeId, MessageType full) { is_full |= full == type; });
    if (is_full || free_.empty()) return false;
    const std::uint16_t index = free_.back();
    free_.pop_back();
    units_[index] = {.payload = {name_, priority.value, ++number_, microsecond_of(now)},
                     .pieces = {std::as_bytes(std::span(&units_[index].payload, 1)), filler_},
                     .type = type,
                     .priority = priority,
                     .is_used = true,
                     .is_in_line = false};
    ++sent;
    const std::uint16_t line = lines_.find(kReceiving, priority, type);
    if (line != ReceiverLines::kNone) {
      lines_.join(line, message_of(index));
      units_[index].is_in_line = true;
    } else if (offer(index, 0) != SendResult::kAccepted) {
      --sent;
      --number_;
      end(index);
      return false;
    }
    return true;
  }
  void on_outcome(std::uint16_t index, Outcome outcome, Nanos now) {
    Unit& unit = units_[index];
    ASSERT_TRUE(unit.is_used);
    if (is_returned(outcome)) {
      ++returned;
      ASSERT_TRUE(lines_.on_returned({kReceiving, unit.priority, returner_of(outcome)},
                                     message_of(index), unit.is_in_line, now));
      unit.is_in_line = true;
      return;
    }
    EXPECT_EQ(outcome, Outcome::kDelivered);
    if (unit.is_in_line) lines_.on_ended(index, true, now);
    end(index);
    ++delivered;
  }
  void poll(Nanos now) { (void)lines_.poll(now, number_, *this); }

  SendResult send_in_line(std::uint16_t index, std::uint8_t marks) override {
    return offer(index, marks);
  }
  bool find_oldest(NodeId, Priority priority, std::uint32_t newest,
                   std::uint32_t& number) override {
    number = ~0u;
    for (const Unit& unit : units_) {
      if (!unit.is_used || unit.is_in_line || unit.priority != priority) continue;
      if (unit.payload.number <= newest) number = std::min(number, unit.payload.number);
    }
    return number != ~0u;
  }
  void on_refused(std::uint16_t, SendResult) override { FAIL(); }

  std::uint64_t sent = 0, delivered = 0, returned = 0;

 private:
  struct Unit {
    Payload payload;
    std::array<std::span<const std::byte>, 2> pieces;
    MessageType type;
    Priority priority;
    bool is_used, is_in_line;
  };

  ReceiverLines::Message message_of(std::uint16_t index) const {
    const Unit& unit = units_[index];
    return {index, unit.payload.number, unit.type, length()};
  }
  SendResult offer(std::uint16_t index, std::uint8_t marks) {
    const Unit& unit = units_[index];
    return node_.link->offer({.to = kReceiving,
                              .piece_count = static_cast<std::uint16_t>(filler_.empty() ? 1 : 2),
                              .type = unit.type,
                              .priority = unit.priority,
                              .marks = marks,
                              .owner = owner_,
                              .length = length(),
                              .pieces = unit.pieces.data(),
                              .token = index});
  }
  std::uint32_t length() const {
    return static_cast<std::uint32_t>(sizeof(Payload) + filler_.size());
  }
  void end(std::uint16_t index) {
    units_[index].is_used = false;
    free_.push_back(index);
  }

  const std::uint16_t owner_;
  const std::uint32_t name_;
  Link1& node_;
  const std::vector<std::byte> filler_;
  ReceiverLines lines_{kMessages, 4 << 20};
  std::vector<Unit> units_{kMessages};
  std::vector<std::uint16_t> free_;
  std::uint32_t number_ = 0;
};

class Senders final : public Link1 {
 public:
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    senders[message.owner]->on_outcome(static_cast<std::uint16_t>(message.token), outcome, now);
  }
  std::vector<std::unique_ptr<SendingProgram>> senders;
  Nanos now{};
};

// Each node that sends has a link to the one of the receivers.
struct World {
  struct Path {
    explicit Path(ReceivingPrograms& receivers) : far(receivers) {}
    Senders near;
    ReceivingEnd far;
  };

  World(std::uint64_t seed, const Shape& of_shape)
      : prng(seed), shape(of_shape), receivers(shape.programs) {
    for (std::uint16_t node = 1; node <= shape.nodes; ++node) {
      Path& path = paths.emplace_back(receivers);
      LinkConfig config;
      const std::uint64_t earlier = config.features;
      config.features = earlier | (shape.senders_take_returns ? kFeatureReturns : 0);
      config.frame_bytes_max = config.ordinary_frame_bytes = shape.frame_bytes;
      config.self = NodeId{node};
      config.peer = kReceiving;
      path.near.make(config, seed + 2 * node);
      std::swap(config.self, config.peer);
      config.features = earlier | (shape.receiver_returns ? kFeatureReturns : 0);
      path.far.make(config, seed + 2 * node + 1);
      const std::uint32_t bytes = shape.message_bytes_by_node.empty()
                                      ? shape.message_bytes
                                      : shape.message_bytes_by_node[node - 1];
      for (std::uint16_t i = 0; i < shape.senders_each; ++i) {
        const auto name = static_cast<std::uint32_t>(senders.size());
        path.near.senders.push_back(std::make_unique<SendingProgram>(i, name, path.near, bytes));
        senders.push_back(path.near.senders.back().get());
      }
    }
    while (!std::ranges::all_of(
        paths, [](const Path& path) { return path.near.link->state() == LinkState::kUp; })) {
      step();
    }
  }

  void exchange(Link1& from, Link1& to) {
    frame.resize(from.link->config().frame_bytes_max);
    while (const std::size_t size = from.link->poll_frame(now, frame)) {
      if (prng.below(1'000'000) < static_cast<std::uint64_t>(shape.loss_share * 1e6)) continue;
      to.receive({frame.begin(), frame.begin() + static_cast<std::ptrdiff_t>(size)}, now);
    }
  }
  // 20 us.
  void step() {
    now = now + microseconds(20);
    receivers.delivery->begin_pass(now);
    for (Path& path : paths) {
      path.near.now = now;
      path.near.link->on_time(now);
      path.far.link->on_time(now);
      for (const auto& sender : path.near.senders) sender->poll(now);
      exchange(path.near, path.far);
    }
    receivers.run(now);
    if (send_locally) send_locally();
    for (Path& path : paths) {
      if (path.far.link->has_stalled()) (void)path.far.link->redeliver(now);
      exchange(path.far, path.near);
    }
  }
  // A message of each sender, by one of the program's types.
  void send(std::uint64_t program, Priority priority = Priority{4}) {
    for (SendingProgram* const sender : senders) {
      const auto type = static_cast<std::uint32_t>(program * kTypesEach + prng.below(kTypesEach));
      (void)sender->send(priority, MessageType{type}, now);
    }
  }
  // Each sender sends one of `types`, chosen at random, every `steps`.
  void send_for(Nanos duration, std::initializer_list<MessageType> types, int steps) {
    for (const Nanos end = now + duration; now < end;) {
      for (SendingProgram* const sender : senders) {
        const MessageType type = std::data(types)[prng.below(types.size())];
        if (!sender->send(Priority{4}, type, now)) ++refused;
      }
      for (int i = 0; i < steps; ++i) step();
    }
  }
  bool is_all_delivered() const {
    return std::ranges::all_of(
        senders, [](const SendingProgram* one) { return one->sent == one->delivered; });
  }
  // All that was sent arrives once everybody reads.
  void expect_all_in_the_end() {
    for (auto& program : receivers.programs) program.every = {};
    for (int i = 0; i < 50'000 && !is_all_delivered(); ++i) step();
    EXPECT_TRUE(is_all_delivered());
  }

  Prng prng;
  const Shape shape;
  Nanos now{};
  std::uint64_t refused = 0;  // by send_for()
  ReceivingPrograms receivers;
  std::deque<Path> paths;
  std::vector<SendingProgram*> senders;
  std::function<void()> send_locally;  // programs of the receiving node, once a step
  std::vector<std::byte> frame;
};

}  // namespace ringroad::receiver_sim
