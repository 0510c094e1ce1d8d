// Several programs of one node send to several of another, over a path that loses frames. Some
// receivers are halted, and some slow: the others get everything, as if those were not there, and
// each gets what it takes once, in the order of each sender and priority.
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/sim/link/receiver_world.h"

namespace ringroad::receiver_sim {
namespace {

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
}  // namespace ringroad::receiver_sim
