// The receive rings of several lanes, and the reader that merges them.
#include <gtest/gtest.h>

#include <deque>
#include <thread>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/prng.h"
#include "dataplane/host/lane_reader.h"
#include "dataplane/host/receive_ring.h"
#include "dataplane/host/shared_segment.h"

namespace ringroad::host {
namespace {

class MergedRings : public testing::Test, public RingReader {
 protected:
  static constexpr std::uint32_t kLanes = 3;

  LaneArea make_area() {
    LaneArea area{.lanes = kLanes, .arena_bytes = 1 << 20};
    segment_ = *SharedSegment::create("lanes", area.bytes());
    EXPECT_TRUE(segment_.map().ok());
    area.base = segment_.data();
    for (std::uint32_t lane = 0; lane < kLanes; ++lane) rings_.emplace_back(area, lane, *this);
    return area;
  }
  NodeId node() const override { return node_; }
  void wake() override {}
  void violation(std::uint32_t weight) override { violations_ += weight; }

  bool put(std::size_t lane, std::uint32_t number) {
    const std::span<const std::byte> bytes = std::as_bytes(std::span(&number, 1));
    return rings_[lane].put({.from = NodeId{2}, .length = sizeof number, .pieces = {&bytes, 1}}) ==
           DeliverResult::kDelivered;
  }
  // Expects the numbers from 0 on.
  void read(std::uint32_t most) {
    const auto [lane, run] = reader_.peek(most);
    for (const ReceiveDescriptor& one : run) {
      EXPECT_EQ(load_le<std::uint32_t>(reader_.area().arena(lane) + one.offset), read_++);
      reader_.give_back(lane, one.handle());
    }
    reader_.pop(lane, run.size());
    reader_.publish_returns();
  }

  NodeId node_{1};
  SharedSegment segment_;
  std::deque<ReceiveRing> rings_;
  LaneReader reader_{make_area()};
  std::uint32_t read_ = 0, violations_ = 0;
};

TEST_F(MergedRings, MessagesComeInTheOrderInWhichTheyWerePublished) {
  Prng prng{1};
  for (std::uint32_t written = 0; read_ < 100'000 && !HasFailure();) {
    const std::size_t lane = prng.below(kLanes);
    for (auto left = prng.below(40); left != 0 && put(lane, written); --left) ++written;
    rings_[lane].publish();
    read(1 + static_cast<std::uint32_t>(prng.below(60)));
  }
  EXPECT_EQ(violations_, 0U);
}

TEST_F(MergedRings, LocalMessagesComeInTheOrderInWhichTheyWereDelivered) {
  node_ = NodeId{2};
  ASSERT_TRUE(put(1, 0) && put(2, 1));
  rings_[2].publish();
  read(8);
  read(8);
  EXPECT_EQ(read_, 2U);
  EXPECT_TRUE(rings_[1].has_unpublished()) << "the reader is still to be woken";
}

TEST_F(MergedRings, AMessageThatIsPublishedDuringAScanIsNotOvertaken) {
  constexpr std::uint32_t kMessages = 200'000;
  const std::jthread writer([&](const std::stop_token& stop) {
    for (std::uint32_t number = 0; number < kMessages && !stop.stop_requested();) {
      if (put(number % kLanes, number)) rings_[number++ % kLanes].publish();
    }
  });
  while (read_ < kMessages && !HasFailure()) read(8);
}

TEST_F(MergedRings, AFullLaneLeavesTheOthersRoomAndAHandleOfAnotherLaneIsAViolation) {
  for (std::uint32_t i = 0; i < kReceiveSlots; ++i) ASSERT_TRUE(put(1, i));
  EXPECT_FALSE(put(1, 0));
  EXPECT_TRUE(put(0, 0));
  rings_[1].publish();
  EXPECT_EQ(reader_.memory_in_use().data(), reader_.area().start(1));
  EXPECT_EQ(reader_.memory_in_use().size(), reader_.area().lane_bytes());
  reader_.give_back(2, reader_.peek(1).descriptors.front().handle());
  reader_.publish_returns();
  rings_[2].take_returns();
  EXPECT_EQ(violations_, 1U);
}

}  // namespace
}  // namespace ringroad::host
