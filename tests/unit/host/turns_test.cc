// Peers take turns at the real receive rings of a program that reads too slowly, through the real
// delivery of each lane.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "dataplane/host/lane_reader.h"
#include "dataplane/host/lane_receiver.h"
#include "dataplane/host/shared_segment.h"
#include "dataplane/node/delivery.h"

namespace ringroad::host {
namespace {

class SlowProgram final : public RingReader {
 public:
  static constexpr std::uint32_t kArenaBytes = 1 << 20;
  static constexpr MessageType kType{7};

  struct Peer {
    std::uint32_t bytes = 64;
    std::uint32_t lane = 0;
    Priority priority{4};
    bool sends_bursts = false;
  };

  explicit SlowProgram(std::uint32_t lanes) : reader_(make_area(lanes)) {
    for (std::uint32_t lane = 0; lane < lanes; ++lane) {
      receivers.emplace_back(reader_.area(), lane, *this, false);
      deliveries.emplace_back(node(), 65'536).attach(0, receivers.back());
      EXPECT_EQ(deliveries.back().bind(0, kType, BindMode::kExclusive), BindResult::kBound);
    }
  }

  void begin_pass(Nanos time) {
    now = time;
    for (Delivery& delivery : deliveries) delivery.begin_pass(now);
  }
  // Offers messages of peer number `index` until one is refused. Returns how many were taken.
  std::uint64_t flood(std::size_t index, const Peer& peer) {
    Delivery& delivery = deliveries[peer.lane];
    const NodeId from{static_cast<std::uint16_t>(2 + index)};
    const std::vector payloads(8, std::span<const std::byte>(bytes_).first(peer.bytes));
    for (std::uint64_t taken = 0;; ++taken) {
      if (peer.sends_bursts) taken += delivery.on_messages({from, kType, peer.priority, payloads});
      const InboundMessage one{from, kType, peer.priority, peer.bytes,
                               std::span(payloads).first(1)};
      if (delivery.on_message(one) == DeliverResult::kBusy) return taken;
    }
  }
  // How many messages of each peer are taken while the program reads so many, `batch` in a pass.
  std::vector<std::uint64_t> run(const std::vector<Peer>& peers, std::uint32_t messages,
                                 std::uint32_t batch) {
    std::vector<std::uint64_t> taken(peers.size());
    for (std::uint32_t done = 0; done < messages;) {
      begin_pass(now + microseconds(100));
      for (LaneReceiver& receiver : receivers) receiver.ring().take_returns();
      for (std::size_t i = 0; i < peers.size(); ++i) taken[i] += flood(i, peers[i]);
      for (LaneReceiver& receiver : receivers) receiver.publish();
      done += std::max(read(batch), 1U);
    }
    return taken;
  }

  Nanos now{};
  std::deque<LaneReceiver> receivers;
  std::deque<Delivery> deliveries;

 private:
  LaneArea make_area(std::uint32_t lanes) {
    LaneArea area{.lanes = lanes, .arena_bytes = kArenaBytes};
    segment_ = *SharedSegment::create("turns", area.bytes());
    EXPECT_TRUE(segment_.map().ok());
    area.base = segment_.data();
    return area;
  }
  std::uint32_t read(std::uint32_t most) {
    std::uint32_t count = 0;
    while (count < most && reader_.has_messages()) {
      const auto [lane, run] = reader_.peek(most - count);
      for (const ReceiveDescriptor& one : run) reader_.give_back(lane, one.handle());
      reader_.pop(lane, run.size());
      count += static_cast<std::uint32_t>(run.size());
    }
    reader_.publish_returns();
    return count;
  }
  NodeId node() const override { return NodeId{1}; }
  void wake() override {}
  void violation(std::uint32_t /*weight*/) override { ADD_FAILURE(); }

  SharedSegment segment_;
  LaneReader reader_;
  std::vector<std::byte> bytes_ = std::vector<std::byte>(65'536);
};

// Messages that the program releases at a time: up to all that it has.
class Turns : public testing::TestWithParam<std::uint32_t> {};

TEST_P(Turns, PeersOfEachLaneGetEqualSharesWhateverTheirSizes) {
  for (const std::uint32_t lanes : {1U, 2U}) {
    for (const auto& sizes : std::vector<std::vector<std::uint32_t>>{
             {64, 64, 64}, {5'000, 5'000, 60'000}, {60'000, 1'000, 64, 16'000, 8'000}}) {
      std::vector<SlowProgram::Peer> peers;
      for (std::uint32_t lane = 0; lane < lanes; ++lane) {
        for (const std::uint32_t bytes : sizes) {
          peers.push_back({.bytes = bytes, .lane = lane, .sends_bursts = peers.size() % 2 == 0});
        }
      }
      SlowProgram program(lanes);
      (void)program.run(peers, 5'000, GetParam());
      std::vector<std::uint64_t> shares = program.run(peers, 5'000, GetParam());
      const std::string counts = testing::PrintToString(shares);
      for (std::size_t i = 0; i < peers.size(); ++i) shares[i] *= std::max(peers[i].bytes, 4'096U);
      EXPECT_GT(std::ranges::min(shares) * 3, std::ranges::max(shares) * 2) << counts;
    }
  }
}

TEST_P(Turns, TheMostUrgentPeerGetsAllWhateverItsSize) {
  for (const std::uint32_t bytes : {64U, 5'000U, 60'000U}) {
    const std::vector<SlowProgram::Peer> peers{
        {.bytes = 5'000, .sends_bursts = true}, {}, {.bytes = bytes, .priority = Priority{3}}};
    SlowProgram program(1);
    (void)program.run(peers, 3'000, GetParam());
    const std::vector<std::uint64_t> taken = program.run(peers, 3'000, GetParam());
    EXPECT_EQ(taken[0] + taken[1], 0U) << bytes;
    EXPECT_GT(taken[2], 0U) << bytes;
  }
}

INSTANTIATE_TEST_SUITE_P(Batches, Turns, testing::Values(1U, 16U, kReceiveSlots));

// The program may wait for the short messages before it releases any.
TEST(TurnsOfAProgramThatKeepsItsMessages, EndAtADeadlineSoThatAllItsRoomIsUsed) {
  SlowProgram program(1);
  Delivery& delivery = program.deliveries[0];
  ASSERT_EQ(delivery.on_message({NodeId{4}, SlowProgram::kType, Priority{4}, 0, {}}),
            DeliverResult::kDelivered);
  const SlowProgram::Peer large{.bytes = 65'536, .priority = Priority{1}}, small{.bytes = 64};
  EXPECT_EQ(program.flood(0, large), 15U);
  EXPECT_EQ(program.flood(1, small), 0U);
  ASSERT_EQ(delivery.next_deadline(), ReceiverTurns::kPatience);
  program.begin_pass(ReceiverTurns::kPatience);
  EXPECT_EQ(program.flood(0, large), 0U);
  EXPECT_EQ(program.flood(1, small), 1'023U);
  EXPECT_EQ(delivery.next_deadline(), kNever);
}

TEST(TurnsOfAPeerThatIsGone, HoldNobodyBack) {
  for (const bool has_session_ended : {false, true}) {
    SlowProgram program(1);
    const SlowProgram::Peer gone{.priority = Priority{1}}, other{};
    EXPECT_EQ(program.flood(0, gone), kReceiveSlots);
    if (has_session_ended) program.deliveries[0].forget_peer(NodeId{2});
    const std::uint32_t passes = has_session_ended ? 10 : 5'010;  // of 100 us
    (void)program.run({}, passes, 1);
    program.receivers[0].ring().take_returns();
    (void)program.flood(1, other);
    EXPECT_EQ(program.receivers[0].ring().slots_in_use(), kReceiveSlots);
  }
}

}  // namespace
}  // namespace ringroad::host
