// Readers and the publisher of a balancing table, in threads. It has no EAL, so that
// ThreadSanitizer can judge it.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <memory>
#include <new>
#include <thread>
#include <vector>

#include "dataplane/base/balance_table.h"
#include "dataplane/core/balance_choice.h"

namespace ringroad {
namespace {

using Hash = std::vector<std::uint8_t>;

// Every part of a version names the same node.
void publish(BalanceTable& table, std::uint8_t node) {
  const auto nodes = std::make_unique<BalancePool>();
  nodes->hash_version =
      table.write_hash(std::span<const std::uint8_t, kHashEntries>{Hash(kHashEntries, node)});
  nodes->known = nodes->usable = nodes->near = balance_bit(node - 1u);
  nodes->rounds.fill(nodes->known);
  nodes->rows.fill({.share = 1, .load = static_cast<float>(node)});
  table.write(*nodes);
}

bool is_whole(const BalancePool& nodes) {
  const int node = std::countr_zero(nodes.usable) + 1;
  return std::ranges::count(nodes.rounds, nodes.usable) == std::ssize(nodes.rounds) &&
         std::ranges::all_of(nodes.rows, [node](const BalanceRow& row) {
           return row.load == static_cast<float>(node);
         });
}

TEST(BalanceTable, NobodyUsesHalfATable) {
  const auto table = std::make_unique<BalanceTable>();
  publish(*table, 1);
  std::atomic<bool> is_over{false};
  std::atomic<std::uint64_t> choices{0}, halves{0}, unusable{0};
  const auto read = [&](std::uint64_t seed) {
    BalanceResults results;
    const auto caller = std::make_unique<BalanceCaller>(results, seed);
    const auto nodes = std::make_unique<BalancePool>();
    // A copy fails where the writer is interrupted in the middle of its own.
    while (!table->read(*nodes)) std::this_thread::yield();
    caller->adopt(*nodes, {});
    while (!is_over) {
      if (!caller->has_version(table->version()) && table->read(*nodes)) {
        if (!is_whole(*nodes)) ++halves;
        caller->adopt(*nodes, {});
      }
      const std::uint64_t usable = caller->nodes().usable;
      const std::uint32_t turn = caller->choose(BalanceAlgorithm::kRoundRobin);
      const std::uint32_t hashed =
          caller->consistent_hash(*table, BalanceCaller::hash_key(&seed, sizeof seed));
      ++seed;
      if (turn == 0 || (usable & balance_bit(turn - 1)) == 0) ++unusable;
      // It may have taken over a later table meanwhile.
      if (hashed == 0 || (caller->nodes().usable & balance_bit(hashed - 1)) == 0) ++unusable;
      caller->end(turn - 1);
      if (hashed != 0) caller->end(hashed - 1);
      ++choices;
    }
  };
  std::vector<std::thread> readers;
  for (std::uint64_t i = 0; i < 2; ++i) readers.emplace_back(read, i * 1'000'000);
  for (std::uint32_t i = 0; i < 200 || choices < 1'000; ++i) {
    publish(*table, static_cast<std::uint8_t>(i % kNodesMax + 1));
  }
  is_over = true;
  for (std::thread& reader : readers) reader.join();
  EXPECT_EQ(halves, 0u);
  EXPECT_EQ(unusable, 0u);
}

TEST(BalanceTable, AReaderThatSleptFindsAReplacedHashAgain) {
  const auto table = std::make_unique<BalanceTable>();
  publish(*table, 1);
  BalanceResults results;
  const auto caller = std::make_unique<BalanceCaller>(results, 1);
  const auto nodes = std::make_unique<BalancePool>();
  ASSERT_TRUE(table->read(*nodes));
  caller->adopt(*nodes, {});
  for (std::uint8_t node = 2; node <= 4; ++node) publish(*table, node);
  EXPECT_EQ(caller->consistent_hash(*table, BalanceCaller::hash_key("key", 3)), 4u);
}

TEST(BalanceTable, LeadsNoReaderPastItsEnds) {
  const auto table = std::make_unique<BalanceTable>();
  const auto nodes = std::make_unique<BalancePool>();
  nodes->hash_version =
      table->write_hash(std::span<const std::uint8_t, kHashEntries>{Hash(kHashEntries, 200)});
  nodes->known = nodes->usable = nodes->near = ~std::uint64_t{0};
  table->write(*nodes);
  ASSERT_TRUE(table->read(*nodes));
  EXPECT_EQ(BalanceTurns{}.next(*nodes, kAllMembers), 0u) << "no round has a member";
  EXPECT_EQ(table->hashed(nodes->hash_version, 0), 0u);
}

TEST(BalanceTable, AWriterThatDiedInTheMiddleHoldsNobodyUp) {
  struct Value {
    std::uint64_t words[2];
  };
  using Locked = SequenceLocked<Value>;
  alignas(Locked) std::byte memory[sizeof(Locked)];
  auto* const value = new (memory) Locked{};
  const std::uint64_t odd = 7;  // the sequence comes first
  std::memcpy(memory, &odd, sizeof odd);
  Value read{};
  EXPECT_FALSE(value->read(read));
  Value last{{3, 4}};
  value->update(last);
  EXPECT_EQ(last.words[1], 4u) << "counters must not fall";
  value->write({{1, 2}});
  value->update(last);
  EXPECT_EQ(last.words[1], 2u);
  ASSERT_TRUE(value->read(read));
  EXPECT_EQ(read.words[1], 2u);
}

// Programs of several releases must find the same node for a key.
TEST(BalanceKey, HasAFixedHash) {
  const char key[] = "s\351ssion-\3770123456789";
  EXPECT_EQ(BalanceCaller::hash_key(key, 0), 0u);
  EXPECT_EQ(BalanceCaller::hash_key(key, 3), 0xf7ed'4f2b'5eeb'c259u);
  EXPECT_EQ(BalanceCaller::hash_key(key, 8), 0x7783'd561'ba85'4852u);
  EXPECT_EQ(BalanceCaller::hash_key(key, 15), 0x1b4b'cd8f'93d7'cd8bu);
}

}  // namespace
}  // namespace ringroad
