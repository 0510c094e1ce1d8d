// Node 1 beside a node 2 of an earlier release. The bytes are those that the release sends and
// reads.
#include "control/core/earlier_releases.h"

#include <gtest/gtest.h>

#include <string_view>

#include "summaries.h"

namespace ringroad::control {
namespace {

class Earlier : public testing::Test {
 protected:
  using Bytes = std::vector<std::byte>;

  // Of that node: links to the nodes 1 and 3, two applications, up for a minute.
  static std::string summary_of(const std::string& node) {
    return "52524353 0100 5000" + node +
           "00 0000 02000000"
           "0500000000000000 0000000000000000 0200 0000 00000000 40420f0000000000 d007000000000000"
           "2823000000000000 60ea000000000000 0100000000000000";
  }
  static std::string hearing_of(const std::string& node) {
    return "52524348 0100 1800" + node + "00 000000000000 0800000000000000";
  }
  bool hear(std::uint32_t type, std::string_view hex) {
    return earlier.on_message(kTwo, type, bytes_of(hex), now);
  }
  std::vector<Bytes> sent() {
    std::vector<Bytes> messages;
    for (auto& message : earlier.poll()) messages.push_back(std::move(message.bytes));
    return messages;
  }

  Nanos now = kStart;
  NodeTable table{kOne, std::array{kTwo, kThree}, kStart};
  EarlierReleases earlier{table, InstanceId{9}};
  const NodeEntry& two = table.at(kTwo);
};

TEST_F(Earlier, MessagesBecomeARecordAndPassingFactsEnd) {
  EXPECT_TRUE(hear(16, hearing_of("02")));
  EXPECT_TRUE(hear(16, "52524352 0100 2000 0200 0200 00000000 00000000000000000000ffff0a000109"));
  EXPECT_TRUE(hear(24, "1100000000000000" + std::string(64, 'a')));
  EXPECT_TRUE(
      hear(26, "5252424e 0100 0000 07000000 f401 0000 0000 0000 00000000 0000000000000000"));
  EXPECT_TRUE(hear(27,
                   "5247 01 04 00000000 00 000000"  // news: its name and services
                   "01 00 1c00 02 0700000000000000 0000000000000000 01000000 010162 06020300"));
  EXPECT_FALSE(two.is_fresh(now)) << "a summary is the sign of life";
  EXPECT_TRUE(hear(16, summary_of("02")));
  ASSERT_TRUE(two.is_fresh(now) && two.is_direct() && two.record.balance);
  EXPECT_EQ(two.record.summary->uptime, seconds(60));
  EXPECT_EQ(two.record.hears, bits({kOne, kThree, NodeId{4}}));
  EXPECT_EQ(to_string(two.record.second_addresses.at(0).address), "10.0.1.9");
  EXPECT_EQ(two.record.audit.sequence, 17u);
  EXPECT_EQ(two.record.balance->load.cpu, 0.5f);
  EXPECT_EQ(two.record.identity.name, "b");
  EXPECT_EQ(two.record.services, 3);

  hear(16, summary_of("02"));
  EXPECT_EQ(two.record.hears, bits({kOne, kThree}));
  EXPECT_TRUE(two.record.second_addresses.empty());
  hear(27, "5247 01 04 00000000 00 000000 02 00 1a00 02 03" + std::string(48, '0'));
  EXPECT_TRUE(two.record.has_left);
  EXPECT_FALSE(hear(16, summary_of("03"))) << "of another node";
  EXPECT_FALSE(hear(27, "5247 01 00 00000000 41 000000")) << "about no node";
}

TEST_F(Earlier, OnlyTheirNodesGetTheOwnFactsOnceASecond) {
  hear(16, summary_of("02"));
  table.own().record = {.hears = bits({NodeId{4}}), .summary = two.record.summary};
  earlier.tick(now, bits({kTwo, kThree}));
  earlier.tick(now + milliseconds(999), bits({kTwo, kThree}));
  EXPECT_EQ(sent(), (std::vector{bytes_of(hearing_of("01")), bytes_of(summary_of("01"))}));
}

TEST_F(Earlier, ANodeThatSendsRecordsIsNoneOfThem) {
  tell(table, told(kTwo, 0), now);
  EXPECT_TRUE(hear(16, summary_of("02")));
  EXPECT_FALSE(two.is_earlier_release);
  now = now + seconds(2);
  hear(16, summary_of("02"));
  EXPECT_TRUE(two.is_earlier_release) << "it was downgraded";
}

TEST_F(Earlier, PingsAreAnsweredSuspicionsDeniedAndTheEndIsTold) {
  // A ping with the claim that an earlier run of node 1 has left, in its fourth incarnation.
  hear(27,
       "5247 01 00 2a000000 00 000000"
       "02 00 1a00 01 03 0700000000000000 0400000000000000 0000000000000000");
  EXPECT_EQ(sent(), std::vector<Bytes>{bytes_of("5247 01 01 2a000000 01 000000 01 00 1500"
                                                "01 0900000000000000 0500000000000000 01000000")});
  for (const auto& [state, kind] :
       {std::pair{MemberState::kAlive, 1}, {MemberState::kSuspect, 3}}) {
    table.at(kThree).member = state;
    hear(27, "5247 01 02 2b000000 03 000000");  // ping node 3 for me
    const Bytes answer = sent().at(0);
    EXPECT_EQ(std::to_integer<int>(answer[3]), kind);
    EXPECT_EQ(answer[8], std::byte{3});
  }
  hear(16, summary_of("02"));
  earlier.leave(bits({kTwo, kThree}));
  EXPECT_EQ(sent(), std::vector<Bytes>{
                        bytes_of("5247 01 04 00000000 00 000000 02 00 1a00"
                                 "01 03 0900000000000000 0500000000000000 0000000000000000")});
}

TEST_F(Earlier, ALinkVouchesForANodeWhoseRecordCannotCome) {
  hear(16, summary_of("02"));
  table.at(kTwo).member = MemberState::kAlive;
  const auto vouched_after = [&](int passed) {
    return earlier.vouched_for(seconds(1), now + seconds(passed));
  };
  tell(table, told(kThree, bits({kTwo, NodeId{4}})), now);
  table.on_links(bits({kTwo, kThree}), {}, now);
  EXPECT_EQ(vouched_after(3), bits({kThree})) << "our link to it may be cut";
  EXPECT_EQ(vouched_after(4), 0u) << "our link works, so its control process is silent";
  table.on_links(bits({kTwo}), {}, now);
  EXPECT_EQ(vouched_after(60), bits({kThree}));
  table.on_links(bits({kTwo, kThree}), {}, now + seconds(60));
  EXPECT_EQ(vouched_after(62), bits({kThree})) << "its next record is still to come";
  table.at(kThree).member = MemberState::kAlive;
  EXPECT_EQ(vouched_after(0), bits({kTwo, kThree})) << "node 3 passes on the records of node 4";
  table.at(kTwo).member = MemberState::kSuspect;
  EXPECT_EQ(vouched_after(2), bits({kTwo, kThree})) << "a record of node 2 is only late";
  EXPECT_EQ(vouched_after(3), bits({kTwo}));
}

}  // namespace
}  // namespace ringroad::control
