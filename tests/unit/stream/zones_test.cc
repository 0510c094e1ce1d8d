// A stream's copies cover as many zones as possible, and move without loss when zones change.
#include <gmock/gmock.h>

#include "absl/strings/str_cat.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using raft::NodeSet;
using Zones = std::vector<std::uint64_t>;  // of the nodes from 1 on; 0: none

machine::ClusterRecord record_of(const Zones& zones) {
  machine::ClusterRecord cluster;
  for (std::size_t i = 0; i < zones.size(); ++i) cluster.members[i + 1].zone = zones[i];
  return cluster;
}

NodeSet first_nodes(std::size_t count) { return NodeSet{(std::uint64_t{1} << count) - 1}; }

stream::Placement placement_in(const Zones& zones) {
  stream::Placement placement(NodeId{1});
  placement.set_members(first_nodes(zones.size()), record_of(zones));
  return placement;
}

std::size_t zones_covered(NodeSet nodes, const Zones& zones) {
  std::set<std::uint64_t> covered;
  for (const NodeId id : nodes) covered.insert(zones.at(id.value - 1U));
  covered.erase(0);
  return covered.size();
}

// Stored streams lie on these nodes.
NodeSet released_keepers(NodeSet members, machine::StreamId stream, std::uint8_t copies) {
  std::map<std::uint64_t, NodeId> ranked;
  for (const NodeId id : members) ranked[Prng(stream.value << 8 | id.value).next()] = id;
  NodeSet first;
  for (const auto& [rank, id] : ranked) {
    if (first.count() < copies) first.insert(id);
  }
  return first;
}

TEST(PlacementInZones, IsAsReleasedWithFewerThanTwoZones) {
  for (const Zones& zones : {Zones(7, 0), Zones(7, 9), Zones{0, 9, 0, 0, 9, 0, 0}}) {
    const stream::Placement placement = placement_in(zones);
    EXPECT_EQ(placement.zones_digest(), 0U);
    for (machine::StreamId id{1}; id.value <= 300; ++id.value) {
      for (const std::uint8_t copies : std::array<std::uint8_t, 3>{1, 3, 5})
        ASSERT_EQ(placement.keepers(id, copies), released_keepers(first_nodes(7), id, copies));
    }
  }
}

TEST(PlacementInZones, CoversAsManyAsPossibleAndANewMemberTakesOnlyItsOwnShare) {
  Prng prng(1);
  for (machine::StreamId id{1}; id.value <= 3000; ++id.value) {
    Zones zones{1, 2};
    const std::uint64_t zones_max = 2 + prng.below(5);
    for (auto count = prng.below(10); count > 0; --count)
      zones.push_back(prng.below(zones_max + 1));
    const stream::Placement before = placement_in(zones);
    zones.push_back(prng.below(zones_max + 1));
    const stream::Placement after = placement_in(zones);
    const NodeSet members = after.members(), joined = members - before.members();
    ASSERT_EQ(after.keepers(id, 1), released_keepers(members, id, 1));
    for (const std::uint8_t copies : std::array<std::uint8_t, 2>{3, 5}) {
      const NodeSet keepers = after.keepers(id, copies);
      ASSERT_EQ(keepers.count(), std::min<std::size_t>(copies, zones.size()));
      ASSERT_EQ(zones_covered(keepers, zones),
                std::min<std::size_t>(copies, zones_covered(members, zones)));
      ASSERT_TRUE((keepers - before.keepers(id, copies) - joined).empty());
    }
  }
}

TEST(PlacementInZones, AFlushUnderOtherZonesDoesNotCount) {
  stream::Placement placement = placement_in({1, 1, 2, 2});
  const NodeSet members = placement.members();
  const NodeId peer{2};
  const std::uint64_t earlier = placement.zones_digest();
  placement.on_kept(peer, raft::Index{9}, members, earlier);
  ASSERT_TRUE(placement.set_members(members, record_of({1, 2, 1, 2})));
  placement.on_applied(raft::Index{9});
  placement.on_kept(peer, raft::Index{9}, members, earlier);
  EXPECT_FALSE(placement.has_kept(peer));
  placement.on_kept(peer, raft::Index{9}, members, placement.zones_digest());
  EXPECT_TRUE(placement.has_kept(peer));
}

// Seven voters that have no zones yet, and 150 topics with three copies.
class SevenVoters : public testing::Test {
 protected:
  static constexpr int kTopics = 150;

  SevenVoters() {
    cluster_.set_step(milliseconds(2));
    cluster_.leader();
    for (int i = 0; i < kTopics; ++i) {
      const std::string name = absl::StrCat(i);
      EXPECT_TRUE(is_ok(cluster_.told(1, machine::declare(name, {.copies = 3}))));
      EXPECT_TRUE(is_ok(cluster_.told(1, machine::publish(name, {machine::entry_of(name)}))));
    }
    cluster_.run_for(seconds(8));
  }

  void restart_in_zones(NodeSet nodes = first_nodes(7)) {
    for (const NodeId id : nodes) {
      ReplicaConfig config = short_log();
      config.zone = zones_.at(id.value - 1U);
      cluster_.configure(config);
      cluster_.kill(id.value);
      cluster_.start(id.value);
      cluster_.run_for(seconds(1));
    }
  }
  // By topic, the nodes that have a file of it.
  std::map<machine::StreamId, NodeSet> holders() {
    std::map<machine::StreamId, NodeSet> all;
    for (const NodeId id : first_nodes(7)) {
      const std::vector<std::string> names = *cluster_.files(id.value).list();
      for (const std::string& name : names) {
        if (const auto key = stream::file_key_of(name)) all[key->first].insert(id);
      }
    }
    return all;
  }
  // How many topics have exactly three copies, in that many zones.
  std::ptrdiff_t topics_in(std::size_t zones) {
    return std::ranges::count_if(holders(), [&](const auto& topic) {
      return topic.second.count() == 3 && zones_covered(topic.second, zones_) == zones;
    });
  }

  const Zones zones_{1, 1, 1, 2, 2, 3, 3};
  ReplicaCluster cluster_{7, short_log()};
};

TEST_F(SevenVoters, TopicsMoveToThreeZonesAndOutlastTheLossOfOne) {
  ASSERT_GT(topics_in(1), 0);
  restart_in_zones();
  cluster_.run_for(seconds(12));
  EXPECT_EQ(topics_in(3), kTopics);
  for (const NodeId id : first_nodes(3)) cluster_.kill(id.value);
  cluster_.leader();
  for (int i = 0; i < kTopics; ++i) {
    const std::string name = absl::StrCat(i);
    ASSERT_EQ(entries_in(cluster_.told(4, machine::read_stream(name, 1)))[1],
              machine::entry_of(name));
  }
}

TEST_F(SevenVoters, OldCopiesStayWhileTheNewKeepersCannotFetch) {
  const auto before = holders();
  cluster_.tamper([](NodeId, NodeId, std::vector<std::byte>& bytes) {
    const auto message = stream::decode(bytes);
    if (message && message->type == stream::PeerMessage::Type::kEntries) bytes.resize(2);
  });
  restart_in_zones();
  cluster_.run_for(seconds(12));
  const auto after = holders();
  for (const auto& [topic, nodes] : before) ASSERT_TRUE((nodes - after.at(topic)).empty());
  EXPECT_EQ(cluster_.await(cluster_.ask(1, {raft::ConfChangeType::kRemoveNode, NodeId{7}})).outcome,
            RegistryOutcome::kLosesStream);
  cluster_.tamper({});
  cluster_.run_for(seconds(45));
  EXPECT_EQ(topics_in(3), kTopics);
}

TEST_F(SevenVoters, KeepersVerifyTheirFilesWhenTheZonesChange) {
  cluster_.run_for(seconds(10));
  std::vector<machine::StreamId> damaged;
  for (const auto& [topic, nodes] : holders()) {
    if (!nodes.contains(NodeId{4})) continue;
    cluster_.files(4).bytes_of(stream::file_name_of({topic, 1})).back() ^= std::byte{1};
    damaged.push_back(topic);
  }
  restart_in_zones({NodeId{1}, NodeId{7}});
  const Replica& replica = cluster_.any(4);
  cluster_.run_until([&] { return replica.has_whole_streams(); }, "the check");
  const auto kept = std::ranges::count_if(
      damaged, [&](machine::StreamId id) { return replica.keeper().placement().keeps(id, 3); });
  ASSERT_GT(kept, 0);
  EXPECT_GE(replica.counts().streams.damaged_files, static_cast<std::uint64_t>(kept));
}

TEST_F(SevenVoters, AMemberConfirmsARemovalOnlyUnderTheSameZones) {
  restart_in_zones();
  cluster_.run_for(seconds(5));
  cluster_.tamper([](NodeId, NodeId, std::vector<std::byte>& bytes) {
    auto message = stream::decode(bytes);
    if (!message || message->type != stream::PeerMessage::Type::kSurvey) return;
    ++message->since_ns;
    bytes = stream::encode(*message);
  });
  const MemberChange removal{raft::ConfChangeType::kRemoveNode, NodeId{7}};
  EXPECT_EQ(cluster_.await(cluster_.ask(1, removal)).outcome, RegistryOutcome::kLosesStream);
  cluster_.tamper({});
  EXPECT_TRUE(is_ok(cluster_.await(cluster_.ask(1, removal))));
}

}  // namespace
}  // namespace ringroad::consensus
