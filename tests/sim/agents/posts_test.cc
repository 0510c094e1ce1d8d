// Writes gather in batches, and those that run out of time leave no hole.
#include <gtest/gtest.h>

#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

TEST(Posts, OneForEachCallShareRequests) {
  World world;
  Agent& writer = world.open("writer");
  ASSERT_EQ(declare(writer, "t/numbers", machine::kUsualTopic, world.soon()), DIST_AGENT_OK);
  std::shared_ptr<Source> receipts;
  ASSERT_EQ(await_receipts(writer, seconds(5), receipts), DIST_AGENT_OK);
  for (std::uint64_t token = 1; token <= 500; ++token) {
    const dist_agent_post_t one{.kind = DIST_AGENT_TOPIC, .name = "numbers", .token = token};
    std::size_t taken = 0;
    ASSERT_EQ(post(writer, {&one, 1}, receipts.get(), taken), DIST_AGENT_OK);
  }
  for (std::uint64_t token = 1; token <= 500; ++token) {
    MessagePointer receipt;
    ASSERT_EQ(receipts->next(world.soon(), receipt), DIST_AGENT_OK);
    ASSERT_EQ(std::pair(receipt->id, receipt->position), std::pair(token, token));
  }
  EXPECT_LE(world.requests[Kind::kPublish], 6U);
}

TEST(Posts, APublishToTheOrderedLogSharesRequests) {
  World world;
  Agent& agent = world.open("writer");
  ASSERT_TRUE(
      world.run_until([&] { return world.cluster.any(1).machine().state().has_batches(); }));
  std::vector<std::string> texts;
  std::vector<dist_agent_bytes_t> events;
  for (int i = 0; i < 3'000; ++i) texts.push_back(std::to_string(i));
  for (const std::string& text : texts) events.push_back({text.data(), text.size()});
  dist_agent_written_t written{};
  ASSERT_EQ(append_to_ordered_log(agent, events, world.soon(), written), DIST_AGENT_OK);
  EXPECT_EQ(written.first, 1U);
  EXPECT_EQ(written.count, texts.size());
  EXPECT_LT(world.requests[Kind::kAppend] + world.requests[Kind::kAppendBatch], 30U);
  std::shared_ptr<Source> source;
  ASSERT_EQ(follow_ordered_log(agent, {.from = DIST_AGENT_FROM_BEGINNING}, world.soon(), source),
            DIST_AGENT_OK);
  for (const std::string& text : texts) {
    MessagePointer event;
    ASSERT_EQ(source->next(world.soon(), event), DIST_AGENT_OK);
    ASSERT_EQ(event->text(), text);
    ASSERT_EQ(event->missed, 0U);
  }
}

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
