// Posts that run out of time leave no hole.
#include <gtest/gtest.h>

#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

TEST(Posts, AWriterThatContinuesAfterTheLastStoredPostLeavesNoHoleAndNoDuplicate) {
  constexpr std::uint64_t kPosts = 3'000;
  std::uint64_t failures = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    World world(seed);
    Agent& writer = world.open("writer", 1, seconds(30));
    ASSERT_EQ(declare(writer, "t/numbers", machine::kUsualTopic, world.soon()), DIST_AGENT_OK);
    std::shared_ptr<Source> receipts;
    ASSERT_EQ(await_receipts(writer, milliseconds(300), receipts), DIST_AGENT_OK);
    Nanos heals_at = kNever;
    world.each_step([&] {
      if (world.now() < heals_at) return;
      heals_at = kNever;
      world.cluster.heal();
      for (const std::uint16_t node : consensus::kNodes) {
        world.cluster.stall_disk(node, false);
        if (!world.cluster.runs(node)) world.cluster.start(node);
      }
    });

    for (std::uint64_t next = 1, last = 0; last < kPosts;) {
      if (heals_at == kNever && world.prng.below(150) == 0) {
        heals_at = world.now() + milliseconds(std::int64_t(world.prng.below(1'500)));
        const auto trouble = world.prng.below(3);
        if (trouble == 0) world.cluster.kill(1);
        if (trouble == 1) world.cluster.isolate(1);
        for (const std::uint16_t node : consensus::kNodes)
          world.cluster.stall_disk(node, trouble == 2);
      }
      if (next <= kPosts) {
        const std::string text = std::to_string(next);
        const dist_agent_post_t one{.kind = DIST_AGENT_TOPIC,
                                    .name = "numbers",
                                    .data = {text.data(), text.size()},
                                    .token = next++};
        std::size_t taken = 0;
        ASSERT_EQ(post(writer, {&one, 1}, receipts.get(), taken), DIST_AGENT_OK);
      }
      world.run_for(milliseconds(2));
      bool has_failed = false;
      for (const bool reads = world.prng.below(20) == 0; reads && receipts->has_message();) {
        MessagePointer receipt;
        ASSERT_EQ(receipts->next(world.soon(), receipt), DIST_AGENT_OK);
        has_failed |= receipt->error != DIST_AGENT_OK;
        if (receipt->error == DIST_AGENT_OK) last = receipt->id;
      }
      if (!has_failed) continue;
      ++failures;
      ASSERT_NE(last_stored(*receipts, world.soon(), last), DIST_AGENT_TIMEOUT);
      ASSERT_FALSE(receipts->has_message());
      next = last + 1;
    }

    world.run_for(seconds(3));
    const consensus::Entries stored = world.cluster.read(2, "t/numbers");
    ASSERT_EQ(stored.size(), kPosts);
    for (const auto& [position, payload] : stored)
      ASSERT_EQ(text_in(decode_entry(bytes_in(payload))->body), std::to_string(position));
  }
  EXPECT_GT(failures, 10U);
}

}  // namespace
}  // namespace ringroad::agent
