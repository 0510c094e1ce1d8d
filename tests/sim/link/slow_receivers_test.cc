// Several programs of one node send to several of another, over a path that loses frames. Some
// receivers are halted, and some slow: the others get everything, as if those were not there, and
// each gets what it takes once, in the order of each sender and priority.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/core/link.h"
#include "dataplane/core/receiver_lines.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/node/delivery.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kTypesEach = 2;
constexpr NodeId kReceiving{64};
constexpr std::uint32_t kMessages = 4'096;  // under way at most, of a sender

struct Payload {
  std::uint32_t sender, priority, number, microsecond;
};

struct Shape {
  std::uint16_t nodes = 1, senders_each = 3;
  std::uint32_t programs = 6;
  std::uint32_t message_bytes = sizeof(Payload);
  double loss_share = 0;
  std::uint32_t frame_bytes = 8'192;
  // Nodes of earlier releases know no returns.
  bool senders_take_returns = true, receiver_returns = true;
};

std::uint32_t microsecond_of(Nanos time) { return static_cast<std::uint32_t>(time.count / 1'000); }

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
    bool has_room(std::uint32_t) override { return inbox.size() < room; }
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
      for (std::uint16_t i = 0; i < shape.senders_each; ++i) {
        const auto name = static_cast<std::uint32_t>(senders.size());
        path.near.senders.push_back(
            std::make_unique<SendingProgram>(i, name, path.near, shape.message_bytes));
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
  std::vector<std::byte> frame;
};

#ifdef RINGROAD_SLOW_BUILD
constexpr int kSeeds = 3, kRounds = 100;
constexpr std::uint16_t kSendingNodes = 4;
#else
constexpr int kSeeds = 12, kRounds = 1'500;
constexpr std::uint16_t kSendingNodes = 63;
#endif

class SlowReceivers : public testing::TestWithParam<int> {};

TEST_P(SlowReceivers, DelayNobodyButThemselves) {
  const auto seed = static_cast<std::uint64_t>(GetParam());
  World world(seed, {.loss_share = seed % 3 == 0 ? 0 : 0.02});
  auto& programs = world.receivers.programs;
  programs[0].every = kNever;           // halted
  programs[1].every = milliseconds(2);  // slow
  programs[2].every = microseconds(50 + 10 * (seed % 10));
  const int steps = 5'000;
  for (int i = 0; i < 2 * steps; ++i) {
    world.send(world.prng.below(programs.size()),
               Priority{static_cast<std::uint8_t>(1 + world.prng.below(2))});
    if (i % 2 == 1) world.step();
  }
  // 3 senders, 2 messages each in 20 us, and a sixth of them for each program.
  const std::uint64_t wanted = steps;
  for (std::size_t i = 3; i < programs.size(); ++i) {
    EXPECT_GT(programs[i].taken, wanted * 9 / 10) << "program " << i << " waits for others";
  }
  EXPECT_GT(programs[1].taken, 40u);
  EXPECT_GT(programs[2].taken, wanted / 10);
  world.expect_all_in_the_end();
}

constexpr MessageType kCommon{1'000}, kOtherCommon{1'001};
constexpr MessageType own_type(std::uint32_t program) { return MessageType{program * kTypesEach}; }

// Programs 0 and 2 share nothing, but each shares a type with program 1. Each program checks order.
TEST_P(SlowReceivers, KeepOrderAcrossSharedAndOwnTypesWhicheverPauses) {
  const auto seed = static_cast<std::uint64_t>(GetParam());
  World world(seed, {.loss_share = seed % 3 == 0 ? 0 : 0.02});
  auto& programs = world.receivers.programs;
  world.receivers.bind({0, 1}, kCommon, BindMode::kShared);
  world.receivers.bind({1, 2}, kOtherCommon, BindMode::kShared);
  for (std::size_t turn = 0; turn < 3; ++turn) {
    for (const Nanos every : {kNever, Nanos{}}) {
      programs[(seed + turn) % 3].every = every;
      const std::uint64_t before = programs[3].taken;
      world.send_for(milliseconds(30),
                     {kCommon, kOtherCommon, own_type(0), own_type(1), own_type(2), own_type(3)},
                     2);
      EXPECT_GT(programs[3].taken - before, 250u) << "of 375, for a program that shares nothing";
    }
  }
  world.expect_all_in_the_end();
  EXPECT_GT(world.senders[0]->returned, 0u);
}

TEST_P(SlowReceivers, KeepOrderWhileAProgramThatSharesATypeComesPausesAndGoes) {
  const auto seed = static_cast<std::uint64_t>(GetParam());
  World world(seed, {.loss_share = seed % 3 == 0 ? 0 : 0.02});
  auto& programs = world.receivers.programs;
  Delivery& delivery = *world.receivers.delivery;
  const auto send = [&] { world.send_for(milliseconds(30), {kCommon, own_type(1)}, 2); };
  programs[1].every = microseconds(50);
  world.receivers.bind({1}, kCommon, BindMode::kShared);
  if (seed % 2 == 0) send();
  world.receivers.bind({0}, kCommon, BindMode::kShared);
  programs[0].every = kNever;
  send();
  delivery.detach(0);
  // The next program at that index is still full, and must not hold up program 1.
  delivery.attach(0, programs[0]);
  world.receivers.bind({0}, own_type(0), BindMode::kExclusive);
  world.send_for(milliseconds(1), {own_type(0)}, 2);
  const std::uint64_t before = programs[1].taken;
  send();
  send();
  EXPECT_GT(programs[1].taken - before, 300u);
  world.expect_all_in_the_end();
}

INSTANTIATE_TEST_SUITE_P(Seeds, SlowReceivers, testing::Range(1, kSeeds + 1));

TEST(SharedTypes, PutAllLocalMessagesOfTheirProgramsInOneLine) {
  const ReceivingPrograms receivers(3);
  Delivery& delivery = *receivers.delivery;
  receivers.bind({0, 1}, kCommon, BindMode::kShared);
  receivers.bind({0, 2}, kOtherCommon, BindMode::kLive);
  const std::uint16_t line = delivery.receiver_of(kCommon);
  EXPECT_GE(line, kEndpointsMax) << "it is no program's own address";
  EXPECT_EQ(delivery.receiver_of(own_type(0)), line);
  EXPECT_EQ(delivery.receiver_of(own_type(1)), line);
  EXPECT_NE(delivery.receiver_of(kOtherCommon), line);
  EXPECT_EQ(delivery.receiver_of(own_type(2)), 2);
  EXPECT_TRUE(delivery.unbind(0, kCommon, BindMode::kShared));
  EXPECT_EQ(delivery.receiver_of(own_type(0)), 0);
  EXPECT_EQ(delivery.receiver_of(kCommon), 1);
}

// Programs 0 and 1 subscribe to a live type, of which one sender has 25,000 messages a second.
class LiveSubscribers : public testing::Test {
 protected:
  LiveSubscribers() { world_.receivers.bind({0, 1}, kCommon, BindMode::kLive); }
  void send_for(Nanos duration) { world_.send_for(duration, {kCommon}, 2); }
  std::uint64_t sent() const { return world_.senders[0]->sent; }
  std::uint64_t missed() const { return world_.receivers.delivery->statistics().missed; }
  void pause_second_for(Nanos duration) {
    second_.every = kNever;
    send_for(duration);
    second_.every = {};
  }
  void expect_no_delay_of_first() {
    first_.microseconds.clear();
    world_.refused = 0;
    send_for(milliseconds(600));
    EXPECT_EQ(world_.refused, 0u);
    ASSERT_EQ(first_.microseconds.size(), 15'000u);
    EXPECT_LE(std::ranges::max(first_.microseconds), 20u);
  }

  World world_{1, {.senders_each = 1}};
  ReceivingPrograms::Program &first_ = world_.receivers.programs[0],
                             &second_ = world_.receivers.programs[1];
};

TEST_F(LiveSubscribers, ASteadilySlowerOneDelaysTheOtherOnceAndItsLossesAreCounted) {
  second_.every = microseconds(200);
  send_for(milliseconds(100));
  expect_no_delay_of_first();
  EXPECT_EQ(first_.received(), sent());
  EXPECT_GE(second_.taken, 3'400u) << "of the 3,500 that it can read";
  EXPECT_EQ(missed(), sent() - second_.received());
}

// As with long messages, of which an arena holds few: a burst fills the faster one, too.
TEST_F(LiveSubscribers, ASteadilySlowerOneIsSkippedThoughBothHaveLittleRoom) {
  first_.room = second_.room = 8;
  second_.every = microseconds(200);
  send_for(milliseconds(800));
  EXPECT_GT(first_.taken, second_.taken * 3 / 2);
  world_.expect_all_in_the_end();
  EXPECT_EQ(first_.received(), sent());
}

TEST_F(LiveSubscribers, AStalledOneDelaysTheOtherOnceThoughItsOwnMessagesWait) {
  second_.every = kNever;
  world_.send_for(milliseconds(100), {kCommon, own_type(1)}, 2);
  expect_no_delay_of_first();
}

TEST_F(LiveSubscribers, OneThatHiccupsAgainAndAgainLosesNothing) {
  for (int i = 0; i < 4; ++i) {
    pause_second_for(milliseconds(40));
    send_for(LivePatience::kRecovery);
  }
  EXPECT_EQ(missed(), 0u);
  EXPECT_EQ(second_.received(), sent());
}

TEST_F(LiveSubscribers, OneThatWasSkippedIsWaitedForAgainWhenItHasKeptUp) {
  pause_second_for(milliseconds(100));
  send_for(LivePatience::kRecovery);
  const std::uint64_t before = missed();
  EXPECT_GT(before, 0u);
  pause_second_for(milliseconds(40));
  EXPECT_EQ(missed(), before);
}

TEST_F(LiveSubscribers, SlowTheSenderAndLoseNothingWhenAllAreBehind) {
  first_.every = second_.every = microseconds(200);
  send_for(milliseconds(600));
  world_.expect_all_in_the_end();
  EXPECT_GT(world_.refused, 0u);
  EXPECT_EQ(missed(), 0u);
}

TEST_F(LiveSubscribers, TheFastestSetsThePaceWhenTheSenderIsFasterThanAll) {
  first_.every = microseconds(100);
  second_.every = milliseconds(1);
  send_for(milliseconds(600));
  EXPECT_GT(first_.taken, 4'000u) << "of the 6,000 that it can read";
  world_.expect_all_in_the_end();
  EXPECT_EQ(first_.received(), sent());
}

// Nothing else wakes a node whose own program sends to a stalled subscriber.
TEST_F(LiveSubscribers, ALocalMessageThatWaitsHasADeadline) {
  Delivery& delivery = *world_.receivers.delivery;
  second_.room = 0;
  const Payload payload{.sender = 0, .priority = 4, .number = 1, .microsecond = 0};
  const OutboundMessage message{.to = kReceiving,
                                .type = kCommon,
                                .priority = Priority{4},
                                .length = sizeof payload,
                                .payload = std::as_bytes(std::span(&payload, 1)).data()};
  EXPECT_EQ(delivery.send(message), SendResult::kQueueFull);
  ASSERT_EQ(delivery.next_deadline(), world_.now + LivePatience::kPatience);
  delivery.begin_pass(delivery.next_deadline());
  EXPECT_EQ(delivery.send(message), SendResult::kAccepted);
  EXPECT_EQ(first_.received(), 1u);
  EXPECT_EQ(delivery.next_deadline(), kNever);
}

TEST(HaltedReceivers, KeepTheirMessagesInTheStreamWhereOneEndKnowsNoReturns) {
  for (const bool is_sender_new : {false, true}) {
    World world(1, {.loss_share = 0.02,
                    .senders_take_returns = is_sender_new,
                    .receiver_returns = !is_sender_new});
    auto& programs = world.receivers.programs;
    programs[0].every = kNever;
    for (int i = 0; i < 1'000; ++i) {
      world.send(world.prng.below(programs.size()));
      world.step();
    }
    EXPECT_EQ(programs[0].inbox.size(), programs[0].room);
    EXPECT_FALSE(world.is_all_delivered());
    world.expect_all_in_the_end();
    for (const SendingProgram* const sender : world.senders) EXPECT_EQ(sender->returned, 0u);
  }
}

// Others wait behind each try.
TEST(SlowReceiverOfLongMessages, GetsAllThatItTakesByFewTries) {
  World world(1, {.senders_each = 1, .message_bytes = 65'536});
  ReceivingPrograms::Program& slow = world.receivers.programs[0];
  slow.every = milliseconds(20);
  const auto send_for = [&](Nanos duration) {
    for (const Nanos end = world.now + duration; world.now < end;) {
      world.send(0);
      for (int i = 0; i < 10; ++i) world.step();
    }
  };
  send_for(milliseconds(500));
  const std::uint64_t taken = slow.taken, returned = world.senders[0]->returned;
  send_for(seconds(1));
  EXPECT_GE(slow.taken - taken, 49u);
  EXPECT_LE(world.senders[0]->returned - returned, 12u);
  world.expect_all_in_the_end();
}

struct Served {
  std::size_t messages;
  std::uint32_t p99_us;
};

// What 14 of 16 programs get. The other two get nothing, or are halted and slow. A message is sent
// every `steps`.
Served serve_fourteen(std::uint32_t message_bytes, std::uint32_t frame_bytes, int steps,
                      bool has_slow_ones) {
  World world(message_bytes, {.senders_each = 1,
                              .programs = 16,
                              .message_bytes = message_bytes,
                              .loss_share = 0.01,
                              .frame_bytes = frame_bytes});
  auto& programs = world.receivers.programs;
  programs[0].every = kNever;
  programs[1].every = milliseconds(20);
  const int rounds_to_fill = 100;
  for (int round = 0; round < rounds_to_fill + kRounds; ++round) {
    for (std::size_t i = 0; i < programs.size(); ++i) {
      if (round == rounds_to_fill) programs[i].microseconds.clear();
      if (i >= 2 || has_slow_ones) world.send(i);
      for (int step = 0; step < steps; ++step) world.step();
    }
  }
  std::vector<std::uint32_t> all;
  for (std::size_t i = 2; i < programs.size(); ++i) {
    all.insert(all.end(), programs[i].microseconds.begin(), programs[i].microseconds.end());
  }
  EXPECT_EQ(world.senders[0]->returned > 0, has_slow_ones);
  world.expect_all_in_the_end();
  std::ranges::sort(all);
  return {all.size(), all.at(all.size() * 99 / 100)};
}

TEST(SixteenReceivers, KeepTheirRateAndP99BesideAHaltedAndASlowOneAtEverySize) {
  for (const std::uint32_t bytes : {16u, 1'024u, 16'384u, 65'536u}) {
    for (const std::uint32_t frame_bytes : {1'432u, 8'192u}) {
      const int steps = bytes / frame_bytes > 16 ? 3 : 1;  // 9 Gb/s, not 26
      const Served alone = serve_fourteen(bytes, frame_bytes, steps, false);
      const Served beside = serve_fourteen(bytes, frame_bytes, steps, true);
      std::printf(
          "%u B in frames of %u: %zu messages and p99 %u us; beside the two %zu and %u us\n", bytes,
          frame_bytes, alone.messages, alone.p99_us, beside.messages, beside.p99_us);
      EXPECT_GE(beside.messages * 100, alone.messages * 95) << bytes;
      EXPECT_LE(beside.p99_us * 95, (alone.p99_us + 20) * 100) << bytes;  // a step more
    }
  }
}

// At 26 Gb/s and with loss, the receiver has no room for most frames, and acknowledges only pings.
// That is no path which loses long frames: in shorter ones the next message would never be whole.
TEST(SixteenReceivers, GetAllThoughTheirNodeRefusesMostFrames) {
  // It expects all in the end. While they are sent, repeats take a part of the link's time.
  EXPECT_GT(serve_fourteen(65'536, 1'432, 1, true).messages, 14u * kRounds / 2);
}

TEST(HaltedReceivers, LeaveNoFrameAtTheirNodeAndRoomAtAllTheirSenders) {
  const std::size_t halted = 64;
  World world(1, {.nodes = kSendingNodes, .senders_each = 1, .programs = halted + 1});
  auto& programs = world.receivers.programs;
  for (std::size_t i = 0; i < halted; ++i) programs[i].every = kNever;
  programs[halted].room = kMessages;
  const auto flood = [&](int rounds) {
    for (int round = 0; round < rounds; ++round) {
      for (std::size_t i = 0; i < halted; ++i) world.send(i);
      for (int i = 0; i < 100; ++i) world.step();
    }
  };
  flood(60);
  const std::uint64_t sent = world.senders[0]->sent;
  flood(2);
  EXPECT_EQ(world.senders[0]->sent, sent) << "senders are refused";
  for (const SendingProgram* const sender : world.senders) {
    EXPECT_LT(sender->sent - sender->delivered, kMessages * 3 / 4);
  }
  for (const World::Path& path : world.paths) EXPECT_EQ(path.far.held.size(), 0u);
  world.send(halted);
  world.step();
  EXPECT_EQ(programs[halted].taken, kSendingNodes);
}

}  // namespace
}  // namespace ringroad
