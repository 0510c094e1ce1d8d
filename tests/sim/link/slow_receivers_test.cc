// Several programs of one node send to several of another, over a path that loses frames. Some
// receivers are halted, and some slow: the others get everything, as if those were not there, and
// each gets what it takes once, in the order of each sender and priority.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/core/link.h"
#include "dataplane/core/receiver_gates.h"
#include "dataplane/core/receiver_lines.h"
#include "dataplane/kernels/choose.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kPrograms = 6, kTypesEach = 2, kSenders = 3;
constexpr std::uint32_t kMessages = 4'096;  // under way at most, of a sender

struct Payload {
  std::uint32_t sender, priority, number;
};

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
    FrameError error{};
    if (link->on_frame({bytes, handle}, now, error) == FrameDisposition::kDone) held.erase(handle);
  }

  std::map<std::uintptr_t, std::unique_ptr<std::vector<std::byte>>> held;
  std::uintptr_t next_handle = 1;
  std::unique_ptr<Link> link;
};

// Programs with room for a few messages each.
class Receivers final : public Link1 {
 public:
  struct Program {
    std::size_t room = 64;
    std::deque<Payload> inbox;
    Nanos every{};  // kNever: halted
    Nanos next{};
    std::uint64_t taken = 0;
    std::map<std::pair<std::uint32_t, std::uint32_t>, std::uint32_t> latest;
  };

  DeliverResult on_message(const InboundMessage& message) override {
    const auto index = static_cast<std::uint16_t>(message.type.value / kTypesEach);
    const auto returned =
        static_cast<DeliverResult>(static_cast<std::uint16_t>(DeliverResult::kReturned) + index);
    if (!gates.lets_in(message, index)) return returned;
    Program& program = programs[index];
    if (program.inbox.size() >= program.room) {
      return gates.sends_back(message, index, false) ? returned : DeliverResult::kBusy;
    }
    gates.on_taken(index);
    Payload payload{};
    EXPECT_EQ(message.length, sizeof payload);
    message.copy_to(reinterpret_cast<std::byte*>(&payload));
    auto& latest = program.latest[{payload.sender, payload.priority}];
    EXPECT_GT(payload.number, latest) << "program " << index << ", sender " << payload.sender
                                      << ", priority " << payload.priority;
    latest = payload.number;
    program.inbox.push_back(payload);
    return DeliverResult::kDelivered;
  }
  void on_outcome(const OutboundMessage&, Outcome) override {}

  void run(Nanos now) {
    for (Program& program : programs) {
      while (program.every != kNever && program.next <= now && !program.inbox.empty()) {
        program.inbox.pop_front();
        ++program.taken;
        program.next = std::max(program.next, now - program.every) + program.every;
      }
    }
  }

  ReceiverGates gates;
  std::vector<Program> programs{kPrograms};
};

// A program that sends, as the application's channel does it.
class Sender final : public ReceiverLines::Carrier {
 public:
  Sender(std::uint16_t owner, Link1& node) : owner_(owner), node_(node) {
    for (std::uint16_t i = 0; i < kMessages; ++i) free_.push_back(i);
  }

  // False: no room, or the type's receiver has enough.
  bool send(Priority priority, MessageType type, Nanos now) {
    bool is_full = false;
    lines_.for_each_full([&](NodeId, MessageType full) { is_full |= full == type; });
    if (is_full || free_.empty()) return false;
    const std::uint16_t index = free_.back();
    free_.pop_back();
    units_[index] = {.payload = {owner_, priority.value, ++number_},
                     .type = type,
                     .priority = priority,
                     .is_used = true,
                     .is_in_line = false};
    ++sent;
    const std::uint16_t line = lines_.find(NodeId{2}, priority, type);
    if (line != ReceiverLines::kNone) {
      lines_.join(line, message_of(index));
      units_[index].is_in_line = true;
    } else if (offer(index, 0) != SendResult::kAccepted) {
      --sent;
      --number_;
      end(index);
      return false;
    }
    (void)now;
    return true;
  }
  void on_outcome(std::uint16_t index, Outcome outcome, Nanos now) {
    Unit& unit = units_[index];
    ASSERT_TRUE(unit.is_used);
    if (is_returned(outcome)) {
      ++returned;
      ASSERT_TRUE(lines_.on_returned({NodeId{2}, unit.priority, returner_of(outcome)},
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
    MessageType type;
    Priority priority;
    bool is_used, is_in_line;
  };

  ReceiverLines::Message message_of(std::uint16_t index) const {
    const Unit& unit = units_[index];
    return {index, unit.payload.number, unit.type, sizeof(Payload)};
  }
  SendResult offer(std::uint16_t index, std::uint8_t marks) {
    const Unit& unit = units_[index];
    return node_.link->offer({.to = NodeId{2},
                              .type = unit.type,
                              .priority = unit.priority,
                              .marks = marks,
                              .owner = owner_,
                              .length = sizeof(Payload),
                              .payload = reinterpret_cast<const std::byte*>(&unit.payload),
                              .token = index});
  }
  void end(std::uint16_t index) {
    units_[index].is_used = false;
    free_.push_back(index);
  }

  const std::uint16_t owner_;
  Link1& node_;
  ReceiverLines lines_{kMessages, 8 << 20};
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
  std::vector<std::unique_ptr<Sender>> senders;
  Nanos now{};
};

struct World {
  World(std::uint64_t seed, double loss) : prng(seed), loss_share(loss) {
    LinkConfig config;
    config.features |= kFeatureReturns;
    config.self = NodeId{1};
    config.peer = NodeId{2};
    a.make(config, seed + 1);
    std::swap(config.self, config.peer);
    b.make(config, seed + 2);
    for (std::uint16_t i = 0; i < kSenders; ++i) {
      a.senders.push_back(std::make_unique<Sender>(i, a));
    }
  }

  void exchange(Link1& from, Link1& to) {
    std::vector<std::byte> frame(from.link->config().frame_bytes_max);
    while (const std::size_t size = from.link->poll_frame(now, frame)) {
      if (prng.below(1'000'000) < static_cast<std::uint64_t>(loss_share * 1e6)) continue;
      to.receive({frame.begin(), frame.begin() + static_cast<std::ptrdiff_t>(size)}, now);
    }
  }
  // 20 us.
  void step(std::uint32_t load) {
    now = a.now = now + microseconds(20);
    a.link->on_time(now);
    b.link->on_time(now);
    b.gates.begin_pass(now);
    for (const auto& sender : a.senders) {
      sender->poll(now);
      for (std::uint32_t i = 0; i < load; ++i) {
        const MessageType type{static_cast<std::uint32_t>(prng.below(kPrograms * kTypesEach))};
        (void)sender->send(Priority{static_cast<std::uint8_t>(1 + prng.below(2))}, type, now);
      }
    }
    exchange(a, b);
    b.run(now);
    if (b.link->has_stalled()) (void)b.link->redeliver(now);
    exchange(b, a);
  }

  Prng prng;
  double loss_share;
  Nanos now{};
  Senders a;
  Receivers b;
};

class SlowReceivers : public testing::TestWithParam<int> {};

TEST_P(SlowReceivers, DelayNobodyButThemselves) {
  const auto seed = static_cast<std::uint64_t>(GetParam());
  World world(seed, seed % 3 == 0 ? 0 : 0.02);
  for (int i = 0; i < 50; ++i) world.step(0);
  auto& programs = world.b.programs;
  programs[0].every = kNever;           // halted
  programs[1].every = milliseconds(2);  // slow
  programs[2].every = microseconds(50 + 10 * (seed % 10));
  const int steps = 5'000;
  for (int i = 0; i < steps; ++i) world.step(2);
  // 3 senders, 2 messages each in 20 us, and a sixth of them for each program.
  const std::uint64_t wanted = steps;
  for (std::size_t i = 3; i < kPrograms; ++i) {
    EXPECT_GT(programs[i].taken, wanted * 9 / 10) << "program " << i << " waits for others";
  }
  EXPECT_GT(programs[1].taken, 40u);
  EXPECT_GT(programs[2].taken, wanted / 10);
  // All that was sent arrives once everybody reads.
  for (auto& program : programs) program.every = {};
  std::uint64_t sent = 0, delivered = 0;
  for (int i = 0; i < 50'000; ++i) {
    world.step(0);
    sent = delivered = 0;
    for (const auto& sender : world.a.senders) {
      sent += sender->sent;
      delivered += sender->delivered;
    }
    if (sent == delivered) break;
  }
  EXPECT_EQ(sent, delivered);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SlowReceivers, testing::Range(1, 13));

}  // namespace
}  // namespace ringroad
