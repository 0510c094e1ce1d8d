// The extensions of a session: how they are agreed, full frames, and delayed acknowledgements.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tests/unit/core/frame_records.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

constexpr std::size_t kFullFrameBytes = 1'432;

LinkConfig socket_config() { return {.features = kFeatureRuns, .pads_frames = true}; }

// Offers about 100 frames of messages. Returns their payloads.
std::string offer_stream(End& from, std::size_t least, std::size_t most) {
  Prng prng{least};
  std::string all;
  for (std::size_t count = 0; all.size() < 140'000 && count < 2'000; ++count) {
    std::string payload(least + prng.below(most - least + 1), '\0');
    for (char& byte : payload) byte = static_cast<char>(prng.next());
    EXPECT_EQ(from.send(payload), SendResult::kAccepted);
    all += payload;
  }
  return all;
}

std::set<std::size_t> sizes_before_last(const std::vector<Frame>& frames) {
  std::set<std::size_t> sizes;
  for (std::size_t i = 0; i + 1 < frames.size(); ++i) sizes.insert(frames[i].size());
  return sizes;
}

TEST(FullFrames, AreEqualWhateverTheSizesOfMessages) {
  const std::pair<std::size_t, std::size_t> kRanges[] = {
      {1, 16},        {32, 96},       {100, 200}, {640, 1'408},     {1'024, 1'024},
      {1'380, 1'380}, {1'381, 1'381}, {1, 5'000}, {16'384, 16'384}, {60'000, 65'000}};
  for (const auto& [least, most] : kRanges) {
    SCOPED_TRACE(testing::Message() << least << " to " << most << " bytes");
    ConnectedPair pair(socket_config());
    const std::string sent = offer_stream(*pair.a, least, most);
    const std::vector<Frame> frames = pair.a->poll(pair.now);
    EXPECT_EQ(sizes_before_last(frames), std::set{kFullFrameBytes});
    if (least > 600) {
      EXPECT_GT(sent.size(), (frames.size() - 1) * kFullFrameBytes * 9 / 10);
    }
    pair.b->receive_run(frames, pair.now);
    EXPECT_TRUE(pair.b->received() == sent);
    EXPECT_TRUE(pair.b->held.empty());
  }
}

TEST(FullFrames, ALoneMessageLeavesAtOnceWithoutPadding) {
  ConnectedPair pair(socket_config());
  ASSERT_EQ(pair.a->send(std::string(1'300, 'x')), SendResult::kAccepted);
  const std::vector<Frame> frames = pair.a->poll(pair.now);
  ASSERT_EQ(frames.size(), 1u);
  EXPECT_EQ(frames[0].size(), kFrameBytesMin + 1'300);
  pair.b->receive_run(frames, pair.now);
  EXPECT_TRUE(pair.b->link->has_work()) << "it is acknowledged at once";
}

TEST(FullFrames, ARunIsDeliveredInBursts) {
  ConnectedPair pair(socket_config());
  offer_stream(*pair.a, 1'024, 1'024);
  pair.b->receive_run(pair.a->poll(pair.now), pair.now);
  EXPECT_EQ(pair.b->arrivals.size(), 137u);
  EXPECT_LE(pair.b->bursts, 6u);
  EXPECT_GT(pair.b->bursts, 0u);
}

TEST(FullFrames, ALostFrameIsRepairedWithoutItsNeighbours) {
  for (std::size_t lost = 0; lost < 12; ++lost) {
    ConnectedPair pair(socket_config());
    const std::string sent = offer_stream(*pair.a, 300, 3'000);
    std::vector<Frame> frames = pair.a->poll(pair.now);
    frames.erase(frames.begin() + static_cast<std::ptrdiff_t>(lost));
    pair.b->receive_run(frames, pair.now);
    pair.settle();
    EXPECT_TRUE(pair.b->received() == sent) << lost;
    EXPECT_EQ(pair.b->link->statistics().duplicate_messages, 0u) << lost;
    EXPECT_EQ(pair.b->link->statistics().fragments_refused, 0u) << lost;
  }
}

TEST(FullFrames, AReceiverThatStopsInARunGetsTheRestLater) {
  for (std::size_t taken = 0; taken < 40; ++taken) {
    ConnectedPair pair(socket_config());
    const std::string sent = offer_stream(*pair.a, 300, 3'000);
    pair.b->arrivals_max = taken;
    pair.b->receive_run(pair.a->poll(pair.now), pair.now);
    ASSERT_EQ(pair.b->arrivals.size(), taken);
    pair.b->arrivals_max = ~std::size_t{0};
    pair.b->link->redeliver(pair.now);
    pair.settle(500);
    EXPECT_TRUE(pair.b->received() == sent) << taken;
    EXPECT_TRUE(pair.b->held.empty());
  }
}

// While it lacks a message, the receiver holds each fragment. Its reserve has room for two.
TEST(FullFrames, DeliveredFramesOfARunMakeRoomForItsNextOnes) {
  LinkConfig config = socket_config();
  config.message_bytes_max = 2'600;
  config.held_frames_max = 18;
  ConnectedPair pair(config);
  offer_stream(*pair.a, 1'000, 1'200);
  const std::vector<Frame> frames = pair.a->poll(pair.now);
  pair.b->receive_run({frames[60], frames[61]}, pair.now);
  pair.b->receive_run({frames.begin(), frames.begin() + 60}, pair.now);
  EXPECT_EQ(pair.b->link->statistics().held_frames_full, 0u);
  EXPECT_GT(pair.b->received().size(), 61 * 1'300u);
}

TEST(Extensions, ALostOfferIsRepeated) {
  LinkPair pair(socket_config(), socket_config());
  for (int round = 0; round < 10; ++round) {
    for (const Frame& frame : pair.a->poll(pair.now)) pair.carry(frame, *pair.b);
    for (const Frame& frame : pair.b->poll(pair.now)) {
      if (frame[offsetof(FrameHeader, kind)] == std::byte(FrameKind::kHello))
        pair.carry(frame, *pair.a);
    }
  }
  ASSERT_EQ(pair.b->link->state(), LinkState::kUp);
  pair.settle(2'000);
  offer_stream(*pair.a, 640, 1'380);
  EXPECT_EQ(sizes_before_last(pair.a->poll(pair.now)), std::set{kFullFrameBytes});
}

TEST(Extensions, AFrameWithFragmentsHasConsecutiveMessages) {
  const auto check = [](std::uint32_t second, const auto&... more) {
    const FrameHeader header{.kind = static_cast<std::uint8_t>(FrameKind::kData),
                             .source_node = 2,
                             .destination_node = 1,
                             .destination_session = 6,
                             .source_session = 5};
    const MessageRecord whole{.sequence = second, .length = 1};
    const Frame frame =
        frame_of(header, std::string(2 + sizeof...(more), 'x'),
                 FragmentRecord{
                     .message = {.kind = 2, .sequence = 7, .length = 9}, .offset = 8, .length = 1},
                 whole, more...);
    FrameShape shape{.header = load_record<FrameHeader>(frame.data())};
    return check_records(frame, kChecksumBytes, {.message_bytes_max = 9}, shape);
  };
  const auto start = [](std::uint32_t sequence, std::uint8_t priority = 0) {
    return FragmentRecord{
        .message = {.kind = 2, .priority = priority, .sequence = sequence, .length = 9},
        .length = 1};
  };
  EXPECT_EQ(check(8, start(9)), FrameError::kNone);
  EXPECT_EQ(check(9), FrameError::kRecord);
  EXPECT_EQ(check(8, start(9, 1)), FrameError::kRecord);
  EXPECT_EQ(check(8, start(9), start(10)), FrameError::kRecord);
}

// Each frame arrives by itself. Returns the positions of those that were answered at once.
std::vector<std::size_t> answered(LinkPair& pair, const std::vector<Frame>& frames) {
  std::vector<std::size_t> positions;
  for (std::size_t i = 0; i < frames.size(); ++i) {
    pair.carry(frames[i], *pair.b);
    if (!pair.b->poll(pair.now).empty()) positions.push_back(i);
  }
  return positions;
}

TEST(DelayedAcks, AStreamIsAcknowledgedSeldomAndAtItsEnd) {
  ConnectedPair pair(socket_config());
  offer_stream(*pair.a, 1'024, 1'024);
  const std::vector<Frame> frames = pair.a->poll(pair.now);
  EXPECT_EQ(answered(pair, frames), std::vector{frames.size() - 1});
}

TEST(DelayedAcks, AGapIsReportedAtOnce) {
  ConnectedPair pair(socket_config());
  offer_stream(*pair.a, 1'024, 1'024);
  const std::vector<Frame> frames = pair.a->poll(pair.now);
  EXPECT_EQ(answered(pair, {frames[0], frames[1], frames[5]}), std::vector<std::size_t>{2});
}

TEST(DelayedAcks, AStreamThatBreaksOffIsAcknowledgedSoon) {
  ConnectedPair pair(socket_config());
  offer_stream(*pair.a, 1'024, 1'024);
  ASSERT_TRUE(answered(pair, {pair.a->poll(pair.now).front()}).empty());
  const Nanos due = pair.b->link->next_deadline();
  EXPECT_LE(due, pair.now + microseconds(200));
  pair.b->link->on_time(due);
  EXPECT_EQ(pair.b->poll(due).size(), 1u);
}

}  // namespace
}  // namespace ringroad::test
