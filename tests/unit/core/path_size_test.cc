// How long frames are: the search by itself, and links over a path that carries less than both ends
// take.
#include "dataplane/core/path_size.h"

#include <gtest/gtest.h>

#include "dataplane/core/frame_codec.h"
#include "dataplane/core/link.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

constexpr std::uint32_t kJumboFrame = 8'972;     // an MTU of 9,000
constexpr std::uint32_t kOrdinaryFrame = 1'472;  // an MTU of 1,500
constexpr Nanos kSearchStart = seconds(5);

struct JumboPath : PathSize {
  JumboPath() { begin(kJumboFrame, kChecksumBytes, kOrdinaryFrame); }
};

// Searches over a path that carries `hop` bytes a frame. Returns how many probes that took.
int search(PathSize& path, std::uint32_t hop, Nanos now) {
  int probes = 0;
  while (const std::uint32_t bytes = path.next_probe(now)) {
    EXPECT_EQ(path.next_probe(now), 0u) << "one at a time";
    bytes <= hop ? path.on_probe_acked(bytes) : path.on_probe_lost(bytes);
    if (++probes > 100) break;
  }
  return probes;
}

TEST(PathSize, UsesAllThatBothEndsTakeOnceAProbeHasArrived) {
  JumboPath path;
  EXPECT_EQ(path.frame_bytes(), PathSize::kFirstBytes);
  EXPECT_EQ(search(path, kJumboFrame, kSearchStart), 1);
  EXPECT_EQ(path.frame_bytes(), kJumboFrame);
  EXPECT_FALSE(path.is_narrow());
}

TEST(PathSize, ProbesOrdinaryFramesBeforeTheirUseAndNoneThatEveryPathCarries) {
  PathSize path;
  path.begin(kOrdinaryFrame, kChecksumBytes, kOrdinaryFrame);
  EXPECT_EQ(path.frame_bytes(), PathSize::kFirstBytes);
  EXPECT_EQ(search(path, kOrdinaryFrame, kSearchStart), 1);
  EXPECT_EQ(path.frame_bytes(), kOrdinaryFrame);
  path.begin(/*agreed_bytes=*/500, kChecksumBytes, kOrdinaryFrame);
  EXPECT_EQ(path.frame_bytes(), 500u);
  EXPECT_EQ(search(path, kOrdinaryFrame, kSearchStart), 0);
}

TEST(PathSize, FindsWhatAShorterHopCarries) {
  for (const std::uint32_t hop : {kOrdinaryFrame, 2'000u, 4'000u, 8'900u}) {
    JumboPath path;
    EXPECT_LE(search(path, hop, kSearchStart), 40) << hop;
    EXPECT_LE(path.frame_bytes(), hop);
    EXPECT_GE(path.frame_bytes() + 100, hop);
    EXPECT_EQ(path.sure_bytes(), path.frame_bytes());
    EXPECT_EQ(search(path, kJumboFrame, kSearchStart + seconds(59)), 0) << "it rests";
    EXPECT_EQ(search(path, kJumboFrame, kSearchStart + seconds(60)), 1);
    EXPECT_EQ(path.frame_bytes(), kJumboFrame);
  }
}

TEST(PathSize, DoesNotTakeAPeerThatWasBusyAtFirstForANarrowPath) {
  JumboPath path;
  for (int i = 0; i < 3; ++i) path.on_probe_lost(path.next_probe(kSearchStart));
  EXPECT_LE(search(path, kJumboFrame, kSearchStart), 15);
  EXPECT_EQ(path.frame_bytes(), kJumboFrame);
}

TEST(PathSize, TriesWhatARouterNamesAndBelievesItDownToTheFirstSize) {
  JumboPath path;
  EXPECT_GT(path.next_probe(kSearchStart), 4'000u);
  EXPECT_TRUE(path.on_limit(4'000));
  EXPECT_FALSE(path.on_limit(4'000)) << "told already";
  EXPECT_EQ(search(path, 4'000, kSearchStart), 1);
  EXPECT_GT(path.frame_bytes(), 4'000u - kRecordSlotBytes);
  EXPECT_FALSE(path.on_limit(5'000)) << "of a frame that is no longer sent";
  EXPECT_TRUE(path.on_limit(100));
  EXPECT_EQ(path.frame_bytes(), PathSize::kFirstBytes);
}

// An ordinary frame is longer than that by less than a record.
TEST(PathSize, SendsNoLongerFramesThanARouterNames) {
  constexpr std::uint32_t kDslFrame = 1'464;  // an MTU of 1,492
  JumboPath path;
  EXPECT_GT(path.next_probe(kSearchStart), kOrdinaryFrame);
  EXPECT_TRUE(path.on_limit(kDslFrame));
  EXPECT_EQ(search(path, kDslFrame, kSearchStart), 1);
  EXPECT_LE(path.frame_bytes(), kDslFrame);
  EXPECT_GT(path.frame_bytes(), kDslFrame - kRecordSlotBytes);
}

TEST(PathSize, FindsLongerFramesThoughItsOwnAreAlmostOrdinary) {
  JumboPath path;
  EXPECT_GT(path.next_probe(kSearchStart), kOrdinaryFrame);
  EXPECT_TRUE(path.on_limit(1'450));
  search(path, 1'450, kSearchStart);
  search(path, 4'000, kSearchStart + seconds(60));
  EXPECT_GT(path.frame_bytes(), 3'900u);
}

TEST(PathSize, UsesAllThatBothEndsTakeWhereNoProbeIsLongerThanTheFirstSize) {
  constexpr std::uint32_t kTagBytes = 16;
  PathSize path;
  path.begin(/*agreed_bytes=*/1'210, kTagBytes, kOrdinaryFrame);
  EXPECT_EQ(search(path, 1'210, kSearchStart), 0);
  EXPECT_EQ(path.frame_bytes(), 1'210u);
}

TEST(PathSize, FallsWhenLongFramesVanishAndShorterOnesArrive) {
  JumboPath path;
  search(path, kJumboFrame, kSearchStart);
  for (const std::uint32_t next : {kOrdinaryFrame, PathSize::kFirstBytes, PathSize::kLeastBytes}) {
    const std::uint32_t bytes = path.frame_bytes();
    for (int i = 0; i < 5; ++i) {
      EXPECT_FALSE(path.has_black_hole());
      path.on_ack();
      path.on_acked(500);
      path.on_lost(bytes);
      path.on_lost(bytes);
    }
    ASSERT_TRUE(path.has_black_hole());
    path.fall();
    EXPECT_EQ(path.frame_bytes(), next);
  }
  for (int i = 0; i < 10; ++i) path.on_unanswered(PathSize::kLeastBytes);
  EXPECT_FALSE(path.has_black_hole()) << "there is nothing to fall to";
}

TEST(PathSize, SilenceCountsOnceUntilAFrameIsAcknowledged) {
  JumboPath path;
  search(path, kJumboFrame, kSearchStart);
  for (int i = 0; i < 100; ++i) path.on_unanswered(kJumboFrame);
  for (int i = 0; i < 4; ++i) {
    EXPECT_FALSE(path.has_black_hole());
    path.on_acked(100);
    path.on_unanswered(kJumboFrame);
  }
  EXPECT_TRUE(path.has_black_hole());
}

TEST(PathSize, OrdinaryLossIsNoBlackHole) {
  JumboPath path;
  search(path, kJumboFrame, kSearchStart);
  for (int i = 0; i < 100; ++i) {
    path.on_ack();
    path.on_acked(kJumboFrame);
    path.on_lost(kJumboFrame);
    EXPECT_FALSE(path.has_black_hole());
  }
}

// ---- links ----

constexpr LinkConfig kJumboLink{.frame_bytes_max = kJumboFrame};

TEST(LinkPath, CarriesAllMessagesThroughAShorterHop) {
  LinkPair pair(kJumboLink);
  pair.hop_frame_bytes = kOrdinaryFrame;
  pair.connect();
  pair.expect_all_sizes_to_arrive(*pair.a, *pair.b);
  EXPECT_EQ(pair.a->link->frame_bytes_max(), kJumboFrame);
  EXPECT_EQ(pair.a->link->path_frame_bytes(), kOrdinaryFrame);
  EXPECT_EQ(pair.a->link->statistics().frames_lost, 0u) << "probes are not counted";
}

TEST(LinkPath, CarriesAllMessagesOfOrdinaryEndsThroughATunnel) {
  constexpr std::uint32_t kTunnelFrame = 1'372;  // an MTU of 1,400
  LinkPair pair({.frame_bytes_max = kOrdinaryFrame});
  pair.hop_frame_bytes = kTunnelFrame;
  pair.connect();
  pair.expect_all_sizes_to_arrive(*pair.a, *pair.b);
  EXPECT_LE(pair.a->link->path_frame_bytes(), kTunnelFrame);
  EXPECT_GE(pair.a->link->path_frame_bytes() + 100, kTunnelFrame);
  EXPECT_EQ(pair.a->link->statistics().frames_lost, 0u) << "only probes were too long";
}

TEST(LinkPath, CarriesAllMessagesThroughAHopThatTakesLessThanTheFirstFrames) {
  for (const std::uint32_t hop : {1'172u, 1'100u, 800u, PathSize::kLeastBytes}) {
    for (const bool is_there_at_first : {true, false}) {
      SCOPED_TRACE(testing::Message() << hop << " " << is_there_at_first);
      // Network ports keep copies of frames, which the longest messages need here.
      LinkPair pair({.frame_bytes_max = kOrdinaryFrame, .copied_frames_max = 6'000});
      if (is_there_at_first) pair.hop_frame_bytes = hop;
      pair.connect();
      pair.hop_frame_bytes = hop;
      pair.expect_all_sizes_to_arrive(*pair.a, *pair.b);
      EXPECT_LE(pair.a->link->path_frame_bytes(), hop);
      EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
    }
  }
}

TEST(LinkPath, MessagesUnderWayArriveWhenAHopTakesShorterFramesFromNowOn) {
  for (const std::uint32_t hop : {4'000u, kOrdinaryFrame}) {
    SCOPED_TRACE(hop);
    ConnectedPair pair(kJumboLink);
    EXPECT_EQ(pair.a->link->path_frame_bytes(), kJumboFrame);
    pair.hop_frame_bytes = hop;
    pair.expect_all_sizes_to_arrive(*pair.a, *pair.b);
    EXPECT_LE(pair.a->link->path_frame_bytes(), hop);
  }
}

// Few frames may be under way, and so few fragments may wait. Many more messages no longer go
// whole, and the parts of some have to be cut again.
TEST(LinkPath, MessagesUnderWayArriveWhenFramesBecomeShorterTwice) {
  LinkConfig config = kJumboLink;
  config.flight_frames_max = 16;
  LinkPair pair(config);
  pair.connect();
  std::string expected;
  for (std::size_t i = 0; i < 200; ++i) {
    const std::string payload(1'430, static_cast<char>('a' + i % 26));
    ASSERT_EQ(pair.a->send(payload), SendResult::kAccepted);
    expected += payload;
  }
  const LinkStatistics& counts = pair.a->link->statistics();
  const auto header = load_record<FrameHeader>(pair.a->poll(pair.now).at(0).data());
  for (const std::uint32_t hop : {kOrdinaryFrame, PathSize::kFirstBytes}) {
    pair.hop_frame_bytes = hop;
    pair.exchange();  // what is under way arrives
    pair.exchange();  // and longer frames that leave now do not
    pair.a->link->on_path_limit(SessionId{header.source_session}, hop, pair.now);
    const std::uint64_t some = counts.messages_retransmitted + 60;
    for (int i = 0; i < 10'000 && counts.messages_retransmitted < some; ++i) pair.exchange();
  }
  pair.settle(10'000);
  EXPECT_TRUE(pair.b->received() == expected);
  EXPECT_EQ(pair.a->outcomes.size(), 200u);
  EXPECT_EQ(counts.sessions, 1u);
}

// A hop that takes less than a link ever sends. Messages under way end, and short ones go on.
TEST(LinkPath, ALinkWhosePartsNeverArriveBeginsAnew) {
  ConnectedPair pair(kJumboLink);
  pair.hop_frame_bytes = 400;
  for (int round = 0; round < 5; ++round) {
    for (const std::size_t size : {20'000u, 10u, 1'300u, 1'430u, 5'000u, 8'800u, 65'536u}) {
      ASSERT_EQ(pair.a->send(std::string(size, 'x')), SendResult::kAccepted);
    }
  }
  for (int i = 0; i < 1'000 && pair.a->outcomes.size() < 35; ++i) pair.settle(1'000);  // 10 s
  const auto& counts = pair.a->link->statistics();
  EXPECT_EQ(pair.a->outcomes.size(), 35u) << counts.messages_retransmitted << " sent again";
  pair.settle(10'000);
  ASSERT_EQ(pair.a->link->state(), LinkState::kUp);
  EXPECT_EQ(pair.a->link->statistics().sessions, 2u);
  pair.b->arrivals.clear();
  ASSERT_EQ(pair.a->send(std::string(100, 'y')), SendResult::kAccepted);
  pair.settle(1'000);
  EXPECT_TRUE(pair.b->received() == std::string(100, 'y'));
}

// The first copy of a fragment comes late, among the parts that follow it.
TEST(LinkPath, FragmentsAndTheirPartsFitTogetherInAnyOrder) {
  ConnectedPair pair(kJumboLink);
  std::string payload(30'000, '\0');
  for (std::size_t i = 0; i < payload.size(); ++i) payload[i] = static_cast<char>(i * 7 + i / 251);
  ASSERT_EQ(pair.a->send(payload), SendResult::kAccepted);
  const auto late = pair.a->poll(pair.now);
  ASSERT_EQ(late.size(), 4u);
  const auto header = load_record<FrameHeader>(late[0].data());
  pair.a->link->on_path_limit(SessionId{header.source_session}, kOrdinaryFrame, pair.now);
  std::size_t next = 0;
  for (int i = 0; i < 10'000; ++i) {
    pair.exchange();
    if (i % 300 == 299 && next < late.size()) pair.b->receive(late[next++], pair.now);
  }
  EXPECT_TRUE(pair.b->received() == payload);
  EXPECT_EQ(pair.a->outcomes.at(0), Outcome::kDelivered);
}

TEST(LinkPath, ObeysARouterOnlyAboutItsOwnSession) {
  ConnectedPair pair(kJumboLink);
  ASSERT_EQ(pair.a->send("x"), SendResult::kAccepted);
  const auto header = load_record<FrameHeader>(pair.a->poll(pair.now).at(0).data());
  pair.a->link->on_path_limit(SessionId{header.source_session + 1}, 2'000, pair.now);
  EXPECT_EQ(pair.a->link->path_frame_bytes(), kJumboFrame);
  pair.a->link->on_path_limit(SessionId{header.source_session}, 2'000, pair.now);
  EXPECT_EQ(pair.a->link->path_frame_bytes(), 2'000u);
}

// 8 frames for each priority are enough for this message in long frames only.
TEST(LinkPath, WhatThePeerCannotKeepInShortFramesIsNotSent) {
  LinkPair pair({.frame_bytes_max = kJumboFrame, .held_frames_max = 72});
  pair.hop_frame_bytes = kOrdinaryFrame;
  pair.connect();
  ASSERT_EQ(pair.a->send(std::string(60'000, 'x')), SendResult::kAccepted);
  ASSERT_EQ(pair.a->send("behind it"), SendResult::kAccepted);
  pair.settle(10'000);
  EXPECT_EQ(pair.a->outcomes.at(0), Outcome::kNotSent);
  EXPECT_EQ(pair.a->outcomes.at(1), Outcome::kDelivered);
  EXPECT_EQ(pair.a->send(std::string(60'000, 'x')), SendResult::kTooLarge);
  ASSERT_EQ(pair.a->send(std::string(10'000, 'y')), SendResult::kAccepted);
  pair.settle(1'000);
  EXPECT_EQ(pair.b->received(), "behind it" + std::string(10'000, 'y'));
}

}  // namespace
}  // namespace ringroad::test
