// An entry that is erased leaves the files of every member, also of one that was away.
#include <gtest/gtest.h>

#include "tests/unit/stream/index_commands.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using machine::LogPosition;

class Erasure : public testing::TestWithParam<std::uint64_t> {
 protected:
  static std::string secret(std::uint64_t position) {
    return "<secret " + std::to_string(position) + ">";
  }
  void add(std::uint64_t count, std::size_t padding = 0) {
    for (; count > 0; --count) {
      const std::string text = secret(++last_) + std::string(padding, '.');
      ASSERT_TRUE(is_ok(cluster_.told(1, machine::publish("t/s", {machine::entry_of(text)}))));
    }
  }
  void erase(std::uint16_t flags) {
    const machine::Request request{.kind = machine::Kind::kErase,
                                   .flags = flags,
                                   .key = bytes_in("t/s"),
                                   .revision = machine::Revision{GetParam()},
                                   .position = LogPosition{GetParam()}};
    ASSERT_EQ(cluster_.told(1, request).answer.count, 1U);
    cluster_.run_for(seconds(2));
  }
  bool has_it(std::uint16_t node) {
    return std::ranges::any_of(cluster_.stream_files(node), [&](const std::string& name) {
      const auto file = cluster_.files(node).open(name, raft::durable::OpenMode::kRead);
      std::vector<std::byte> bytes(*(*file)->size());
      EXPECT_TRUE((*file)->read(0, bytes).ok());
      return text_in(bytes).find(secret(GetParam())) != std::string_view::npos;
    });
  }
  void expect_gone() {
    for (const std::uint16_t node : kNodes) {
      EXPECT_FALSE(has_it(node)) << "node " << node;
      EXPECT_EQ(cluster_.read(node, "t/s").size(), last_ - 1) << "node " << node;
    }
  }
  void SetUp() override {
    ASSERT_TRUE(is_ok(cluster_.told(1, machine::index_of("t/s"))));
    add(9);
    cluster_.run_for(seconds(1));
  }

  StreamCluster cluster_;
  std::uint64_t last_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Position, Erasure, testing::Values(1, 5, 9));

TEST_P(Erasure, RewritesTheFileAndKeepsTheOtherEntries) {
  erase(machine::kFromFiles);
  add(2);
  expect_gone();
}

TEST_P(Erasure, HappensOnlyOnRequest) {
  erase(0);
  EXPECT_TRUE(has_it(1));
}

TEST_P(Erasure, ReachesAMemberThatReturnsWithASnapshot) {
  add(60, 10'000);
  cluster_.kill(3);
  erase(machine::kFromFiles);
  add(300, 10'000);
  ASSERT_TRUE(has_it(3));
  cluster_.start(3);
  cluster_.run_for(seconds(10));
  EXPECT_GT(cluster_.any(3).counts().snapshots_installed, 0U);
  expect_gone();
}

}  // namespace
}  // namespace ringroad::consensus
