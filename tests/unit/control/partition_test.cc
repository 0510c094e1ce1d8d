// Sides, one-way cuts and bridges are named rightly: each shape of five nodes, and random ones of
// 16 and 64, by the records that reach each node. tests/sim/gossip shows that they do.
#include "control/core/partition.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/base/prng.h"
#include "summaries.h"
#include "tests/sanitized.h"

namespace ringroad::control {
namespace {

constexpr NodeId kFour{4}, kFive{5};

// ---- what is true ----

// hears[a] has the nodes whose frames reach a. By node id.
using Hears = std::array<std::uint64_t, kNodesMax + 1>;

std::uint64_t all_nodes(std::uint16_t nodes) { return kEveryNode >> (kNodesMax - nodes); }

Hears all_hear(std::uint16_t nodes) {
  Hears hears{};
  for_each_node(all_nodes(nodes),
                [&](NodeId node) { hears[node.value] = all_nodes(nodes) & ~node_bit(node); });
  return hears;
}

// Frames of `from` no longer reach `to`.
void cut(Hears& hears, NodeId from, NodeId to) { hears[to.value] &= ~node_bit(from); }

std::uint64_t links_of(const Hears& hears, std::uint16_t id, std::uint16_t nodes) {
  std::uint64_t links = 0;
  for (std::uint16_t to = 1; to <= nodes; ++to) {
    const bool is_mutual =
        (hears[to] & node_bit(NodeId{id})) != 0 && (hears[id] & node_bit(NodeId{to})) != 0;
    if (is_mutual) links |= node_bit(NodeId{to});
  }
  return links;
}

std::uint64_t side_of(const Hears& hears, std::uint16_t self, std::uint16_t nodes) {
  std::uint64_t side = node_bit(NodeId{self});
  for (std::uint64_t before = 0; before != side;) {
    before = side;
    for (std::uint16_t id = 1; id <= nodes; ++id) {
      if ((before & node_bit(NodeId{id})) != 0) side |= links_of(hears, id, nodes);
    }
  }
  return side;
}

std::uint64_t nodes_at(const NetworkShape& shape, Reach reach) {
  for (const NetworkSide& side : shape.sides) {
    if (side.reach == reach) return side.nodes;
  }
  return 0;
}

// The error in the shape as `self` names it; empty: none.
std::string fault_of(const NetworkShape& shape, const Hears& hears, NodeId self,
                     std::uint16_t nodes) {
  const std::uint64_t side = side_of(hears, self.value, nodes);
  std::uint64_t heard = 0;
  for (std::uint16_t id = 1; id <= nodes; ++id) {
    if ((side & node_bit(NodeId{id})) != 0) heard |= hears[id];
  }
  heard &= ~side;
  if (nodes_at(shape, Reach::kReached) != side) return "side";
  if (nodes_at(shape, Reach::kHeard) != heard) return "heard";
  if (nodes_at(shape, Reach::kSilent) != (all_nodes(nodes) & ~side & ~heard)) return "silent";
  const bool has_quorum = std::popcount(side) * 2 > nodes;
  if (shape.sides.front().quorum != (has_quorum ? Quorum::kYes : Quorum::kNo)) return "quorum";
  if (shape.with_quorum() != (has_quorum ? side : 0)) return "nodes with quorum";

  std::size_t cuts = 0;
  for (std::uint16_t a = 1; a <= nodes; ++a) {
    for (auto b = static_cast<std::uint16_t>(a + 1); b <= nodes; ++b) {
      const bool are_here = (side & node_bit(NodeId{a})) != 0 && (side & node_bit(NodeId{b})) != 0;
      const bool is_a_deaf = (hears[a] & node_bit(NodeId{b})) == 0;
      const bool is_b_deaf = (hears[b] & node_bit(NodeId{a})) == 0;
      if (!are_here || (!is_a_deaf && !is_b_deaf)) continue;
      ++cuts;
      const NodeId to{is_b_deaf ? b : a};
      const auto cut = std::ranges::find_if(shape.cuts, [&](const CutLink& found) {
        return found.to == to && found.from == NodeId{is_b_deaf ? a : b};
      });
      if (cut == shape.cuts.end()) return "missing cut";
      if (cut->is_one_way != (is_a_deaf != is_b_deaf)) return "one way";
      if (cut->bridges != (links_of(hears, a, nodes) & links_of(hears, b, nodes))) return "bridges";
    }
  }
  return cuts == shape.cuts.size() ? "" : "too many cuts";
}

// ---- what the nodes find ----

NodeTable table_of(NodeId self, std::uint16_t nodes) {
  std::vector<NodeId> peers;
  for_each_node(all_nodes(nodes), [&](NodeId node) { peers.push_back(node); });
  return {self, peers, kStart};
}

// The record of a voter.
void record_links(NodeTable& table, NodeId node, std::uint64_t links, std::uint64_t heard,
                  Nanos now) {
  tell(table, {.node = node, .links_up = links, .consensus = ConsensusPart::kFollower}, now);
  table.at(node).record.hears |= heard;
}

// Lets a whole network become so, and asks every node, or every `stride`-th. A node gets the
// records of its side, and keeps the last ones of the others. Returns the first error; empty: none.
std::string name_shape(const Hears& hears, std::uint16_t nodes, std::uint16_t stride) {
  for (std::uint16_t id = stride; id <= nodes; id = static_cast<std::uint16_t>(id + stride)) {
    NodeTable table = table_of(NodeId{id}, nodes);
    PartitionDetector detector(seconds(3));
    for (const int second : {0, 1, 5, 8}) {
      const Hears now_hears = second == 0 ? all_hear(nodes) : hears;
      const Nanos now = kStart + seconds(second);
      for_each_node(side_of(now_hears, id, nodes), [&](NodeId node) {
        record_links(table, node, links_of(now_hears, node.value, nodes), now_hears[node.value],
                     now);
      });
      detector.look(table, DetectorKind::kHybrid, now);
    }
    const std::string fault = fault_of(detector.shape(), hears, NodeId{id}, nodes);
    if (!fault.empty()) return "node " + std::to_string(id) + ": " + fault;
  }
  return "";
}

// Each way in which frames between five nodes may be lost, one-way cuts among them. Of those that
// differ by the names of nodes alone there is one.
std::vector<Hears> all_shapes_of_five() {
  constexpr std::uint16_t kNodes = 5;
  using Names = std::array<std::uint16_t, kNodes>;  // counted from 0
  // A bit for each node and each other one that does not hear it.
  const auto bit_of = [](std::uint16_t from, std::uint16_t to) {
    return std::uint32_t{1} << (from * (kNodes - 1) + (to > from ? to - 1 : to));
  };
  constexpr std::uint32_t kShapes = 1u << (kNodes * (kNodes - 1));
  std::vector<bool> is_known(kShapes);
  std::vector<Hears> shapes;
  for (std::uint32_t shape = 0; shape < kShapes; ++shape) {
    if (is_known[shape]) continue;
    Hears hears = all_hear(kNodes);
    std::vector<std::pair<std::uint16_t, std::uint16_t>> cuts;
    for (std::uint16_t from = 0; from < kNodes; ++from) {
      for (std::uint16_t to = 0; to < kNodes; ++to) {
        if (from == to || (shape & bit_of(from, to)) == 0) continue;
        cuts.emplace_back(from, to);
        cut(hears, NodeId{static_cast<std::uint16_t>(from + 1)},
            NodeId{static_cast<std::uint16_t>(to + 1)});
      }
    }
    shapes.push_back(hears);
    Names names = {0, 1, 2, 3, 4};
    do {
      std::uint32_t same = 0;
      for (const auto& [from, to] : cuts) same |= bit_of(names[from], names[to]);
      is_known[same] = true;
    } while (std::ranges::next_permutation(names).found);
  }
  return shapes;
}

// Up to four sides, some of them with a node in common or cut in one direction only, and single
// links that are cut.
Hears random_shape(std::uint16_t nodes, Prng& prng) {
  Hears hears = all_hear(nodes);
  const std::uint64_t sides = 1 + prng.below(4);
  const bool is_one_way = prng.chance_ppm(200'000);
  const auto bridge = static_cast<std::uint16_t>(prng.below(2) * (1 + prng.below(nodes)));
  std::vector<std::uint64_t> side_of_node(nodes + std::size_t{1});
  for (std::uint64_t& side : side_of_node) side = prng.below(sides);
  for (std::uint16_t a = 1; a <= nodes; ++a) {
    for (std::uint16_t b = 1; b <= nodes; ++b) {
      if (a == b || a == bridge || b == bridge) continue;
      const bool is_apart =
          is_one_way ? side_of_node[a] < side_of_node[b] : side_of_node[a] != side_of_node[b];
      if (is_apart) cut(hears, NodeId{a}, NodeId{b});
    }
  }
  for (std::uint64_t i = prng.below(nodes); i > 0; --i) {
    const NodeId a{static_cast<std::uint16_t>(1 + prng.below(nodes))};
    const NodeId b{static_cast<std::uint16_t>(1 + prng.below(nodes))};
    cut(hears, a, b);
    if (prng.chance_ppm(500'000)) cut(hears, b, a);
  }
  return hears;
}

// ---- each shape, and random ones ----

TEST(Partition, OfFiveNodesIsNamedRightlyInEachShape) {
  constexpr int kShapes = 9'608;  // directed graphs with five nodes, but for their names
  const std::vector<Hears> shapes = all_shapes_of_five();
  ASSERT_EQ(shapes.size(), std::size_t{kShapes});
  for (std::size_t i = 0; i < shapes.size(); i += kShapes / sampled(kShapes)) {
    ASSERT_EQ(name_shape(shapes[i], 5, 1), "") << "shape " << i;
  }
}

void name_random_shapes(std::uint16_t nodes, int shapes, std::uint16_t stride) {
  // 0, but with --gtest_shuffle.
  const int round = testing::UnitTest::GetInstance()->random_seed();
  Prng prng(nodes + static_cast<std::uint64_t>(round));
  for (int i = 0; i < shapes; ++i) {
    ASSERT_EQ(name_shape(random_shape(nodes, prng), nodes, stride), "") << "shape " << i;
  }
}

TEST(Partition, Of16NodesIsNamedRightlyInRandomShapes) { name_random_shapes(16, sampled(300), 2); }
TEST(Partition, Of64NodesIsNamedRightlyInRandomShapes) { name_random_shapes(64, sampled(100), 16); }

// ---- one detector ----

class Detector : public testing::Test {
 protected:
  struct Told {
    NodeId observer;
    std::uint64_t links = 0, hears = 0;
    NodeId by = observer;
  };
  // This is node 1 of five, which all vote.
  std::vector<PartitionEvent::Kind> look(std::initializer_list<Told> records,
                                         DetectorKind kind = DetectorKind::kHybrid) {
    for (const Told& each : records) {
      record_links(table_, each.observer, each.links, each.hears, now_);
      table_.at(each.observer).told_by = each.by;
    }
    std::vector<PartitionEvent::Kind> kinds;
    for (const PartitionEvent& event : detector_.look(table_, kind, now_, byzantine_)) {
      kinds.push_back(event.kind);
    }
    now_ = now_ + seconds(1);
    return kinds;
  }
  const NetworkShape& shape() const { return detector_.shape(); }

  Nanos now_ = kStart;
  NodeTable table_ = table_of(kOne, 5);
  PartitionDetector detector_{seconds(3)};
  ConsensusCounts::Byzantine byzantine_;
};

using Kinds = std::vector<PartitionEvent::Kind>;
using enum PartitionEvent::Kind;

TEST_F(Detector, TakesAMajorityForNoQuorumInTheByzantineMode) {
  const Told three{.observer = kOne, .links = bits({kTwo, kThree})};
  for (int i = 0; i < 4; ++i) look({three});
  EXPECT_EQ(shape().sides[0].quorum, Quorum::kYes);
  byzantine_ = {.is_on = true, .voters = all_nodes(5), .liars_max = 1, .quorum = 4};
  look({three});
  EXPECT_EQ(shape().sides[0].quorum, Quorum::kNo);
  EXPECT_EQ(shape().sides[1].quorum, Quorum::kNo);
  for (int i = 0; i < 4; ++i) look({{.observer = kOne, .links = bits({kTwo, kThree, kFour})}});
  EXPECT_EQ(shape().sides[0].quorum, Quorum::kYes);
}

TEST_F(Detector, NamesAPartitionOnceItHasHeldAndTellsItsBeginAndEnd) {
  const Told whole{.observer = kOne, .links = bits({kTwo, kThree, kFour, kFive})};
  const Told cut_off{.observer = kOne, .links = bits({kTwo})};
  const Told other{.observer = kTwo, .links = bits({kOne})};
  EXPECT_EQ(look({whole}), Kinds{});
  const Nanos begun = now_;
  for (int i = 0; i < 3; ++i) EXPECT_EQ(look({cut_off, other}), Kinds{});
  EXPECT_FALSE(shape().has_partition());
  EXPECT_EQ(look({cut_off, other}), Kinds{kPartitionBegan});
  ASSERT_EQ(shape().sides.size(), 2u);
  EXPECT_EQ(shape().sides[0].nodes, bits({kOne, kTwo}));
  EXPECT_EQ(shape().sides[0].quorum, Quorum::kNo);
  EXPECT_EQ(shape().sides[1].reach, Reach::kSilent);
  // Three that are silent may have lost each other too.
  EXPECT_EQ(shape().sides[1].quorum, Quorum::kUnknown);
  EXPECT_EQ(shape().partition_since(), begun);
  EXPECT_TRUE(shape().is_likely());
  EXPECT_FALSE(shape().is_certain());
  const Told other_whole{.observer = kTwo, .links = bits({kOne, kThree, kFour, kFive})};
  for (int i = 0; i < 3; ++i) EXPECT_EQ(look({whole, other_whole}), Kinds{});
  EXPECT_EQ(look({whole, other_whole}), Kinds{kPartitionEnded});
  EXPECT_FALSE(shape().has_partition());
}

TEST_F(Detector, DoesNotCallOneSilentNodeAPartitionForCertain) {
  for (int i = 0; i < 5; ++i) {
    look({{.observer = kOne, .links = bits({kTwo, kThree, kFour})},
          {.observer = kTwo, .links = bits({kOne, kThree, kFour})}});
  }
  EXPECT_EQ(shape().lost(), bits({kFive}));
  EXPECT_FALSE(shape().is_likely());
}

TEST_F(Detector, KnowsThatANodeLivesWhoseFramesStillArrive) {
  for (int i = 0; i < 5; ++i) {
    look({{.observer = kOne, .links = bits({kTwo, kThree, kFour}), .hears = bits({kFive})}});
  }
  ASSERT_EQ(shape().sides.size(), 2u);
  EXPECT_EQ(shape().sides[1].reach, Reach::kHeard);
  EXPECT_TRUE(shape().is_certain());
}

TEST_F(Detector, NamesBridgesByHeartbeatsAlone) {
  Kinds events;
  for (int i = 0; i < 4; ++i) {
    events = look({{.observer = kOne, .links = bits({kTwo, kFour, kFive})},
                   {.observer = kTwo, .links = bits({kOne, kThree, kFour, kFive})},
                   {.observer = kThree, .hears = bits({kOne}), .by = kTwo}},
                  DetectorKind::kHeartbeat);
  }
  EXPECT_EQ(events, Kinds{kCutsBegan});
  EXPECT_FALSE(shape().has_partition());
  ASSERT_EQ(shape().cuts.size(), 1u);
  EXPECT_EQ(shape().cuts[0].from, kOne);
  EXPECT_EQ(shape().cuts[0].to, kThree);
  EXPECT_FALSE(shape().cuts[0].is_one_way);
  EXPECT_EQ(shape().cuts[0].bridges, bits({kTwo}));
}

TEST_F(Detector, BelievesNoRecordThatIsOld) {
  record_links(table_, kTwo, bits({kOne, kThree, kFour, kFive}), 0, now_);
  for (int i = 0; i < 9; ++i) {
    look({{.observer = kOne, .links = bits({kTwo})}});
    EXPECT_EQ(shape().has_partition(), i == 8) << i;
  }
}

TEST_F(Detector, ByGossipLosesANodeWhoseControlProcessHasFailed) {
  table_.at(kThree).member = MemberState::kSuspect;
  table_.at(kFour).member = MemberState::kFailed;
  const Told whole{.observer = kOne, .links = bits({kTwo, kThree, kFour, kFive})};
  for (int i = 0; i < 5; ++i) look({whole});
  EXPECT_EQ(shape().lost(), 0u);
  for (int i = 0; i < 5; ++i) look({whole}, DetectorKind::kGossip);
  EXPECT_EQ(shape().lost(), bits({kFour}));
}

TEST(NetworkShape, KnowsWhichVotersNeedANodeAsTheirBridge) {
  NetworkShape shape{.sides = {{.nodes = all_nodes(5)}}, .cuts = {{.from = kTwo, .to = kThree}}};
  EXPECT_EQ(shape.stranded_without(kOne, all_nodes(3)), 0b110u);
  EXPECT_EQ(shape.stranded_without(kTwo, all_nodes(3)), 0u);
  EXPECT_EQ(shape.stranded_without(kOne, all_nodes(5)), 0u);
  shape.sides = {{.nodes = all_nodes(4)}, {.reach = Reach::kSilent, .nodes = node_bit(kFive)}};
  EXPECT_EQ(shape.stranded_without(kOne, all_nodes(5)), 0u) << "node 4 reaches 2 and 3";
  EXPECT_EQ(shape.stranded_without(kFour, all_nodes(5) & ~node_bit(kOne)), 0b10110u);
  EXPECT_EQ(shape.stranded_without(kOne, 0b10011), 0u) << "consensus reports voters that are down";
}

TEST(DescribeNodes, ListsThem) {
  EXPECT_EQ(describe_nodes(bits({kTwo})), "node 2");
  EXPECT_EQ(describe_nodes(bits({kOne, kThree})), "nodes 1 and 3");
  EXPECT_EQ(describe_nodes(bits({kOne, kTwo, NodeId{64}})), "nodes 1, 2 and 64");
}

}  // namespace
}  // namespace ringroad::control
