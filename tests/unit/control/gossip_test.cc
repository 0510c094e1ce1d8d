// A node's record, the message of gossip, and what one Gossip does. Whole clusters are tested in
// tests/sim/gossip.
#include "control/core/gossip.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <vector>

#include "dataplane/base/name.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

constexpr NodeId kFourth{4};

NodeRecord full_record(const std::string& label) {
  NodeRecord record{
      .identity = {label, label, label, label, {.address = Ipv4Address{0x0a00'0102}, .port = 8801}},
      .services = 3,
      .load = 250,
      .hears = bits({kOne, NodeId{64}}),
      .summary =
          Summary{kTwo, kProblemsKnown, 3, bits({kOne, kThree}), bits({kOne}), 2,
                  ConsensusPart::kLearner, 12, 412'000.5, 0.25, microseconds(9), seconds(77), 4},
      .trouble = ConsensusTrouble{kProblemBehind, 3, 1'546'072, milliseconds(38'001), 49, 157,
                                  milliseconds(2), microseconds(310'007), seconds(12), 6},
      .balance = BalanceNews{.region = label},
      .audit = {.sequence = 17, .hash = std::string(kAuditHashDigits, 'a')},
      .second_addresses = std::vector(kSecondAddressesMax, SecondAddress{kThree, Ipv4Address{9}}),
      .has_left = true};
  std::fill_n(record.balance->orders.begin(), kOrdersToldMax, BalanceOrder{.when_ms = 1});
  return record;
}

TEST(NodeRecord, ReadsAsWrittenAndFitsAMessage) {
  const NodeRecord record = full_record(std::string(kNameBytesMax, 'x'));
  const std::vector<std::byte> fields = encode(record);
  EXPECT_LE(fields.size() + 100, kFieldsBytesMax) << "with room for later fields";
  const auto read = decode_record(kTwo, fields);
  ASSERT_TRUE(read);
  EXPECT_EQ(encode(*read), fields);
  EXPECT_EQ(read->identity, record.identity);
  EXPECT_EQ(read->summary, record.summary);
  EXPECT_EQ(read->trouble, record.trouble);
  EXPECT_EQ(read->audit, record.audit);
  EXPECT_EQ(read->second_addresses, record.second_addresses);
  EXPECT_TRUE(encode(NodeRecord{}).empty());
}

TEST(NodeRecord, LeavesOutOnlyItsSettingsIfAllOtherFieldsAreAtTheirLargest) {
  NodeRecord record = full_record(std::string(kNameBytesMax, 'x'));
  record.streams.states = 1;
  record.history.id = 7;
  record.agreement = {.lasting_leaders = 3};
  record.settings.values.assign(16, 1);
  EXPECT_LE(encode(record).size(), kFieldsBytesMax);
  const NodeRecord read = decode_record(kTwo, encode(record)).value();
  EXPECT_EQ(read.history, record.history);
  EXPECT_EQ(read.agreement.value().lasting_leaders, 3U);
  record.identity.version = "0.5.0";
  EXPECT_EQ(decode_record(kTwo, encode(record))->settings, record.settings);
}

TEST(NodeRecord, SkipsFieldsThatAreUnknownOrOutOfRange) {
  // A later field; no label; no endpoint; no count; no node; and then a load.
  const auto read = decode_record(kTwo, bytes_of("c803010203 0102610a 05020000 060100"
                                                 "0d16410000000000 00000000000000000000000000000000"
                                                 "0702fa00"));
  ASSERT_TRUE(read);
  EXPECT_EQ(encode(*read), bytes_of("0702fa00"));
  EXPECT_FALSE(decode_record(kTwo, bytes_of("01"))) << "no length";
  EXPECT_FALSE(decode_record(kTwo, bytes_of("010261"))) << "cut off";
}

TEST(NodeRecord, HasNoSummaryThatCannotBeTrue) {
  const std::vector<std::byte> good = encode(NodeRecord{.summary = told(kTwo, bits({kOne, kTwo}))});
  EXPECT_EQ(decode_record(kTwo, good)->summary->links_up, bits({kOne})) << "no link to itself";
  for (const std::size_t at : {5u, 25u, 26u, 39u, 47u, 55u, 63u}) {
    std::vector<std::byte> bad = good;
    bad[at] = std::byte{0xff};
    EXPECT_FALSE(decode_record(kTwo, bad)->summary) << "byte " << at;
  }
}

TEST(GossipMessage, SpreadsRecordsOverMessagesAndIsRefusedWhole) {
  const std::vector<std::byte> fields(kFieldsBytesMax), none;
  const auto messages = encode(kTwo, {.wanted = 5,
                                      .digest = 6,
                                      .records = {{kOne, InstanceId{7}, 8, seconds(99), fields},
                                                  {kThree, InstanceId{7}, 9, seconds(1), none}}});
  ASSERT_EQ(messages.size(), 2u);
  EXPECT_EQ(messages[0].size(), kGossipBytesMax);
  EXPECT_EQ(decode_gossip(kTwo, messages[0])->wanted, 5u);
  EXPECT_EQ(decode_gossip(kTwo, messages[0])->records.at(0).age, milliseconds(0xffff));
  const std::vector<std::byte>& good = messages[1];
  EXPECT_EQ(good, bytes_of("5252434e 0100 2f00 0200 0000000000000000 0600000000000000"
                           "03 0700000000000000 0900000000000000 e803 0000"));
  EXPECT_TRUE(decode_gossip(kTwo, good));
  EXPECT_FALSE(decode_gossip(kThree, good)) << "of another node";
  // Magic, version, length, node, instance, and fields that are not there.
  for (const auto& [at, value] :
       {std::pair{0u, 0}, {4u, 2}, {6u, 1}, {26u, 65}, {27u, 0}, {45u, 1}}) {
    std::vector<std::byte> bad = good;
    bad[at] = static_cast<std::byte>(value);
    EXPECT_FALSE(decode_gossip(kTwo, bad)) << "byte " << at;
  }
}

// Node 1, to which the tests speak in the name of all others.
class OneGossip : public testing::Test {
 protected:
  using enum GossipEventKind;

  struct Said {
    NodeId node;
    std::uint64_t instance = 7;
    std::uint64_t version = 0;  // 0: the next one
    std::vector<std::byte> fields;
  };
  void hear(NodeId from, const Said& said, std::uint64_t wanted = 0) {
    const GossipRecord record{said.node, InstanceId{said.instance},
                              said.version != 0 ? said.version : ++version, Nanos{}, said.fields};
    EXPECT_TRUE(gossip.on_message(
        from, encode(from, GossipMessage{.wanted = wanted, .records = {record}}).front(), now));
  }
  // The nodes of `living` send their records at the start of each second.
  void pass(Nanos duration, std::initializer_list<NodeId> living = {}) {
    for (Nanos passed; passed < duration; passed = passed + gossip.tick_interval()) {
      for (const NodeId node : living) {
        if (passed.count % seconds(1).count == 0) hear(node, {node});
      }
      now = now + gossip.tick_interval();
      const Gossip::Output output = gossip.tick(now, links);
      sent.insert(sent.end(), output.messages.begin(), output.messages.end());
      events.insert(events.end(), output.events.begin(), output.events.end());
    }
  }
  std::ptrdiff_t count(GossipEventKind kind) const {
    return std::ranges::count(events, kind, &GossipEvent::kind);
  }
  // The peers that were asked for nothing but that node's record.
  std::uint64_t asked_for(NodeId node) const {
    std::uint64_t peers = 0;
    for (const auto& [to, bytes] : sent) {
      if (decode_gossip(kOne, bytes)->wanted == node_bit(node)) peers |= node_bit(to);
    }
    return peers;
  }
  std::vector<GossipRecord> passed_on(NodeId node) const {
    std::vector<GossipRecord> records;
    for (const auto& [to, bytes] : sent) {
      const auto message = decode_gossip(kOne, bytes);
      for (const GossipRecord& record : message->records) {
        if (record.node == node) records.push_back(record);
      }
    }
    return records;
  }
  std::optional<MemberState> state_of(NodeId node) const { return table.at(node).member; }

  const std::vector<std::byte> left = encode(NodeRecord{.has_left = true});
  Nanos now = kStart;
  NodeTable table{kOne, {}, kStart};
  Gossip gossip{table, 1, kLanTimers, kStart};
  std::uint64_t links = bits({kTwo, kThree, kFourth}), version = 0;
  std::vector<Gossip::Outgoing> sent;
  std::vector<GossipEvent> events;
};

TEST_F(OneGossip, AsksForAnOverdueRecordBeforeItsNodeIsSuspectedAndFails) {
  pass(seconds(1), {kTwo, kThree});
  EXPECT_EQ(count(kJoined), 2);
  sent.clear();
  pass(milliseconds(150), {kTwo});
  EXPECT_EQ(asked_for(kThree), bits({kThree}));
  pass(milliseconds(100), {kTwo});
  EXPECT_EQ(asked_for(kThree), bits({kTwo, kThree}));
  EXPECT_EQ(state_of(kThree), MemberState::kAlive);
  pass(milliseconds(850), {kTwo});
  EXPECT_EQ(state_of(kThree), MemberState::kSuspect);
  pass(milliseconds(50), {kTwo});
  EXPECT_EQ(state_of(kThree), MemberState::kFailed);
  pass(seconds(1), {kTwo, kThree});
  EXPECT_EQ(count(kFailed), 1);
  EXPECT_EQ(count(kReturned), 1);
}

TEST_F(OneGossip, PassesARecentRecordOnAsItCameWithItsAge) {
  const std::vector<std::byte> later = bytes_of("c803010203");
  hear(kThree, {.node = kThree, .fields = later});
  pass(milliseconds(400));
  hear(kTwo, {kTwo}, bits({kThree}));
  pass(seconds(1));
  ASSERT_EQ(passed_on(kThree).size(), 1u);
  EXPECT_TRUE(std::ranges::equal(passed_on(kThree)[0].fields, later));
  EXPECT_EQ(passed_on(kThree)[0].age, milliseconds(450));
  hear(kTwo, {kTwo}, bits({kThree}));
  pass(milliseconds(100));
  EXPECT_EQ(passed_on(kThree).size(), 1u) << "it is overdue here, too";
  pass(milliseconds(50), {kThree});
  EXPECT_EQ(passed_on(kThree).size(), 2u);
}

TEST_F(OneGossip, NoMemberCanMakeAnotherOneFailOrLeave) {
  for (int i = 0; i < 20; ++i) {
    pass(seconds(1), {kTwo, kThree});
    hear(kTwo, {.node = kThree, .version = ~std::uint64_t{0} - 99 + version, .fields = left});
    EXPECT_FALSE(table.at(kThree).record.has_left) << "we hear node 3 ourselves";
    // Node 4 is heard through node 3.
    if (i == 5) hear(kTwo, {.node = kFourth, .version = ~std::uint64_t{0}, .fields = left});
    hear(kThree, {kFourth});
  }
  EXPECT_EQ(count(kFailed) + count(kLeft), 0);
  EXPECT_FALSE(table.at(kFourth).record.has_left);
  hear(kThree, {.node = kThree, .fields = left});
  pass(milliseconds(50));
  EXPECT_EQ(state_of(kThree), MemberState::kLeft) << "its own word counts at once";
}

TEST_F(OneGossip, TellsARestartAndANewName) {
  pass(seconds(1), {kTwo});
  hear(kTwo, {.node = kTwo, .fields = encode(NodeRecord{.load = 1})});
  pass(milliseconds(50));
  EXPECT_EQ(count(kChanged), 0) << "its load changes all the time";
  hear(kTwo, {.node = kTwo, .fields = encode(NodeRecord{.identity = {.name = "two"}})});
  pass(milliseconds(50));
  EXPECT_EQ(count(kChanged), 1);
  for (int i = 0; i < 5; ++i) {
    hear(kTwo, {.node = kTwo, .instance = 8});
    hear(kThree, {.node = kTwo, .version = 3});  // of the run before, which comes late
    pass(seconds(1));
  }
  EXPECT_EQ(count(kReplaced), 1);
  EXPECT_EQ(count(kDuplicate), 0);
}

TEST_F(OneGossip, NamesTwoRunsThatSendAtOnceUntilOneIsSilentForAMinute) {
  for (int i = 0; i < 5; ++i) {
    hear(kThree, {.node = kTwo, .instance = 8});
    hear(kThree, {.node = kOne, .instance = 8});
    pass(seconds(1), {kTwo, kThree});
  }
  EXPECT_EQ(count(kDuplicate), 2) << "once for each id";
  EXPECT_TRUE(table.at(kTwo).duplicate && table.own().duplicate);
  pass(seconds(60), {kTwo, kThree});
  EXPECT_FALSE(table.at(kTwo).duplicate || table.own().duplicate);
}

TEST_F(OneGossip, BlamesNobodyForTheTimeThatItSlept) {
  pass(seconds(1), {kTwo, kThree});
  for (int i = 0; i < 4; ++i) {
    now = now + seconds(5);
    pass(milliseconds(100));
  }
  EXPECT_EQ(count(kFailed), 0);
  EXPECT_GT(gossip.health(), 0u);
  pass(seconds(9), {kTwo});
  EXPECT_EQ(count(kFailed), 1) << "node 3 is silent while this one is awake";
  EXPECT_EQ(gossip.health(), 0u);
}

TEST_F(OneGossip, BlamesNobodyForAWhileWhenItHearsNobody) {
  pass(seconds(1), {kTwo, kThree, kFourth});
  pass(seconds(10));
  pass(seconds(1), {kTwo});  // one link is back before the others
  pass(seconds(1), {kTwo, kThree, kFourth});
  EXPECT_EQ(count(kFailed), 0);
  pass(seconds(12));
  EXPECT_EQ(count(kFailed), 3) << "it is cut off for good";
}

TEST_F(OneGossip, ForgetsWhoIsGoneForAnHourAndOldNewsBringsNobodyBack) {
  pass(seconds(1), {kTwo, kThree});
  pass(seconds(5), {kThree});
  EXPECT_TRUE(table.at(kTwo).is_listed(now + seconds(3'590)));
  now = now + seconds(3'600);
  hear(kThree, {.node = kTwo, .version = 1});
  pass(seconds(1), {kThree});
  EXPECT_FALSE(table.at(kTwo).is_listed(now));
  EXPECT_EQ(table.members_in(MemberState::kFailed), bits({kTwo})) << "so it gets no requests yet";
  pass(seconds(1), {kTwo, kThree});
  EXPECT_EQ(count(kJoined), 3);
}

TEST_F(OneGossip, SendsBoundedMessagesAndOutlivesInventedMembers) {
  links = kEveryNode;
  const std::vector<std::byte> longest(kFieldsBytesMax - 1);
  for_each_node(kEveryNode & ~bits({kOne}),
                [&](NodeId node) { hear(node, {.node = node, .fields = longest}, kEveryNode); });
  pass(gossip.tick_interval());
  EXPECT_LE(sent.size(), 2 * kNodesMax);
  EXPECT_EQ(passed_on(kOne).size(), kNodesMax - 1) << "the own record waits for no other";
  pass(seconds(5), {kTwo});
  EXPECT_EQ(table.mask_of(&NodeEntry::lives), bits({kOne, kTwo}));
}

}  // namespace
}  // namespace ringroad::control
