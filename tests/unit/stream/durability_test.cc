// What keeps acknowledged entries: the guard of member changes, the report of losses, the states of
// health, and backups. tests/sim/streams draws these in combination.
#include <gmock/gmock.h>

#include "tests/unit/stream/index_commands.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using raft::ConfChangeType;
using testing::HasSubstr;

class Durability : public testing::Test {
 protected:
  Durability() {
    cluster_.told(1, machine::declare("t"));
    cluster_.add(1, 450);
    cluster_.set_step(milliseconds(1));
    cluster_.run_for(seconds(3));
  }

  Told change(ConfChangeType type, std::uint16_t node, bool is_forced = false) {
    return cluster_.await(cluster_.ask(1, MemberChange{type, NodeId{node}, is_forced}));
  }
  void damage(std::uint16_t node, std::uint64_t position) {
    durable::Bytes& file = cluster_.files(node).bytes_of(cluster_.stream_files(node).at(0));
    file.at(machine::text_of(file).find(cluster_.kept.at(position))) ^= std::byte{1};
  }
  void drop_fetched_entries() {
    cluster_.tamper([](NodeId, NodeId, std::vector<std::byte>& bytes) {
      const auto message = stream::decode(bytes);
      if (message && message->type == stream::PeerMessage::Type::kEntries) bytes.resize(2);
    });
  }
  void await_only(std::uint16_t node, StreamState state) {
    StreamHealth wanted;
    wanted.set(state);
    cluster_.run_until([&] { return cluster_.health(node).states == wanted.states; },
                       kStreamStateNames.at(static_cast<std::size_t>(state)));
  }
  Told page(std::uint16_t node, std::uint64_t backup, std::uint64_t number) {
    return cluster_.told(node, {.kind = machine::Kind::kBackUp,
                                .position = machine::LogPosition{number},
                                .after = backup});
  }

  StreamCluster cluster_;
};

TEST_F(Durability, NobodyIsPromotedOrRemovedBeforeANewMemberHasAllEntries) {
  drop_fetched_entries();
  cluster_.format(4);
  cluster_.start(4);
  cluster_.run_for(seconds(1));
  EXPECT_FALSE(cluster_.any(4).has_whole_streams()) << "it is no member";
  ASSERT_TRUE(is_ok(change(ConfChangeType::kAddLearner, 4)));
  await_only(4, StreamState::kRepairing);
  await_only(4, StreamState::kUnderReplicated);
  for (const Told& said :
       {change(ConfChangeType::kAddNode, 4), change(ConfChangeType::kRemoveNode, 3)}) {
    EXPECT_EQ(said.outcome, RegistryOutcome::kLosesStream);
    EXPECT_THAT(reason_in(said), HasSubstr("node 4 lacks "));
  }
  cluster_.tamper({});
  EXPECT_TRUE(is_ok(change(ConfChangeType::kAddNode, 4)));
  EXPECT_TRUE(cluster_.any(4).has_whole_streams());
  EXPECT_TRUE(is_ok(change(ConfChangeType::kRemoveNode, 3)));
}

TEST(Replay, ALogAboveTheBoundRestoresStreamsAndMembersWithinIt) {
  ReplicaConfig config;
  StreamCluster cluster(1, config);
  cluster.told(1, machine::declare("t"));
  cluster.add(1, 100, 10'000);
  cluster.format(4);
  ASSERT_TRUE(
      is_ok(cluster.await(cluster.ask(1, MemberChange{ConfChangeType::kAddLearner, NodeId{4}}))));
  cluster.add(1, 300, 10'000);
  config.log_bytes_max = 400'000;
  std::set<std::string> steps;
  config.on_progress = [&](const char* step, std::uint64_t, std::uint64_t) { steps.insert(step); };
  cluster.configure(config);
  for (const std::uint16_t node : kNodes) {
    ASSERT_EQ(cluster.any(node).counts().snapshots_made, 0u);
    cluster.kill(node);
    for (const std::string& name : cluster.stream_files(node))
      ASSERT_TRUE(cluster.files(node).remove(name).ok());
    cluster.start(node);
    EXPECT_LT(cluster.replica(node).log_memory_bytes(), config.log_bytes_max);
  }
  EXPECT_TRUE(steps.contains("replaying log entries"));
  cluster.start(4);
  for (std::uint16_t node = 1; node <= 4; ++node)
    EXPECT_TRUE(cluster.read(node) == cluster.kept) << node;
}

TEST(Backup, ASnapshotWaitsForAStateThatIsTooLargeToCopy) {
  ReplicaConfig config = short_log_of_streams();
  config.read_ahead_bytes_max = 100'000;
  config.log_bytes_max = 400'000;
  StreamCluster cluster(1, config);
  for (int i = 0; i < 10; ++i)
    cluster.told(1, machine::put(std::to_string(i), std::string(20'000, 'x')));
  machine::Request page{.kind = machine::Kind::kBackUp};
  page.after = cluster.told(1, page).answer.value;
  page.position = machine::LogPosition{1};
  ASSERT_TRUE(is_ok(cluster.told(1, page)));
  cluster.told(1, machine::declare("t"));
  cluster.add(1, 300, 4'000);
  EXPECT_EQ(cluster.any(1).counts().snapshots_made, 0u);
  EXPECT_LT(cluster.replica(1).log_memory_bytes(), config.log_bytes_max);
  for (bool has_more = true; has_more; page.position = next(page.position)) {
    const Told said = cluster.told(1, page);
    ASSERT_TRUE(is_ok(said));
    has_more = said.answer.more;
  }
  cluster.run_until([&] { return cluster.any(1).counts().snapshots_made > 0; }, "the snapshot");
}

TEST(Backup, ListsManyDeletedRangesInStepsAsTheyWereAtItsStart) {
  ReplicaConfig config;
  config.message_bytes_max = 8192;
  ReplicaCluster cluster(1, config);
  ASSERT_TRUE(is_ok(cluster.told(1, machine::index_of("t/t"))));
  const std::string payload = machine::entry_of("x");
  for (int i = 0; i < 3'000; ++i) {
    const machine::PostItem item{
        .payload = machine::bytes_of(payload),
        .terms = machine::PostTerms{machine::bytes_of(i % 2 == 0 ? "a" : "b"), 1}};
    cluster.told(1, machine::with_item(
                        {.kind = machine::Kind::kPost, .key = machine::bytes_of("t/t")}, item));
  }
  const auto erase = [&](std::string_view subject) {
    const machine::Request request{.kind = machine::Kind::kErase,
                                   .key = machine::bytes_of("t/t"),
                                   .value = machine::bytes_of(subject),
                                   .revision = machine::Revision{4'000},
                                   .position = machine::LogPosition{1}};
    while (cluster.told(1, request).answer.more) continue;
  };
  erase("b");
  machine::Request page{.kind = machine::Kind::kBackUp};
  page.after = cluster.told(1, page).answer.value;
  std::uint64_t expected = 1;
  for (bool has_more = true; has_more;) {
    page.position = next(page.position);
    const Told said = cluster.told(1, page);
    ASSERT_TRUE(is_ok(said));
    if (page.position.value == 1) erase("a");
    has_more = said.answer.more;
    if (said.answer.value == 0) continue;
    machine::for_each_item<machine::LogItem>(
        machine::AnswerReader(said.bytes).rest(), [&](const auto& item) {
          EXPECT_EQ(item.position.value, std::exchange(expected, expected + 2));
          return true;
        });
  }
  EXPECT_EQ(expected, 3'001u);
}

TEST(StreamFiles, ThoseOfARemovedStreamGoAFewAtATime) {
  StreamCluster cluster;
  cluster.told(1, machine::declare("t"));
  for (int i = 0; i < 6; ++i) {  // each start begins a file
    cluster.add(1, 1);
    cluster.run_for(milliseconds(5));
    cluster.kill(1);
    cluster.start(1);
  }
  cluster.told(1, machine::remove_stream("t"));
  ASSERT_EQ(cluster.stream_files(1).size(), 6u);
  cluster.run_until([&] { return cluster.stream_files(1).size() < 6; }, "the first removal");
  EXPECT_EQ(cluster.stream_files(1).size(), 6 - stream::Store::kRemovalsAtOnce);
  cluster.run_until([&] { return cluster.stream_files(1).empty(); }, "the rest", milliseconds(10));
}

TEST_F(Durability, ARemovalFindsDamageThatMakesTheLeavingCopyTheLastOne) {
  damage(1, 7);
  damage(2, 7);
  ASSERT_TRUE(is_ok(change(ConfChangeType::kRemoveNode, 3)));
  cluster_.kill(3);
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept);
}

TEST_F(Durability, AnEntryIsOnlyMissingWhileAMemberIsAwayAndLostAfterItsForcedRemoval) {
  damage(1, 7);
  damage(2, 7);
  cluster_.kill(3);
  EXPECT_EQ(cluster_.told(1, machine::read_stream("t", 7)).outcome, RegistryOutcome::kTimedOut);
  await_only(1, StreamState::kUnderReplicated);
  EXPECT_THAT(reason_in(change(ConfChangeType::kRemoveNode, 3)),
              HasSubstr("lacks 1 entry, some of stream t"));
  ASSERT_TRUE(is_ok(change(ConfChangeType::kRemoveNode, 3, true)));
  cluster_.kept[7] = machine::kLostEntry;
  EXPECT_TRUE(cluster_.read(2) == cluster_.kept);
  await_only(1, StreamState::kLost);
}

TEST_F(Durability, TheLogRepairsWhatAllFilesHaveLost) {
  cluster_.kept.insert({{451, machine::entry_of("first")}, {452, machine::entry_of("second")}});
  cluster_.told(1, machine::publish("t", {cluster_.kept[451], cluster_.kept[452]}));
  cluster_.run_for(seconds(1));
  const std::string file = cluster_.stream_files(1).at(0);
  for (const auto node : kNodes) {
    for (const std::uint64_t position : {449U, 452U}) damage(node, position);
  }
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept);
  cluster_.run_for(seconds(3));
  EXPECT_EQ(cluster_.health(1).states, 0);
  stream::Store store(cluster_.files(1));
  for (const std::uint64_t at : {449U, 452U})
    EXPECT_GT(store.held_until(stream::file_key_of(file)->first, at), at);
}

TEST_F(Durability, ALossOutlastsRestartsUntilItIsAccepted) {
  for (const auto node : kNodes) damage(node, 226);
  cluster_.kept[226] = machine::kLostEntry;
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept);
  for (const auto& [time, position] : {std::pair{1235, 124U}, {2260, 226U}, {3000, 300U}}) {
    const Told said = cluster_.told(2, machine::read_stream("t", 1, Nanos{time}));
    EXPECT_EQ(machine::AnswerReader(said.bytes).next().number, position);
  }
  cluster_.add(1, 300);
  for (const bool is_accepted : {false, true}) {
    if (is_accepted) cluster_.told(1, machine::accept_losses("t"));
    for (const auto node : kNodes) cluster_.kill(node);
    for (const auto node : kNodes) cluster_.start(node);
    cluster_.run_for(seconds(5));
    for (const auto node : kNodes) {
      EXPECT_EQ(cluster_.health(node).states == 0, is_accepted);
      EXPECT_TRUE(cluster_.any(node).has_whole_streams());
    }
  }
}

TEST_F(Durability, ALongCheckAndAnIdleFullDiskAreStatesOfTheirOwn) {
  cluster_.kill(2);
  cluster_.start(2);
  cluster_.stall_disk(2, true);
  await_only(2, StreamState::kChecking);
  cluster_.files(1).room_bytes = cluster_.files(1).used_bytes() + (100 << 20);
  await_only(1, StreamState::kDiskFull);
}

TEST(StreamStates, TheLimitOfStreamsIsOne) {
  machine::Driven driven;
  driven.apply(machine::raise_level(2));
  StreamCluster cluster;
  for (std::uint64_t i = 0; i <= machine::kStreamsMax; ++i) {
    const StreamCounts counts =
        cluster.any(1).keeper().counts(driven.machine().state().streams, {});
    ASSERT_EQ(counts.health.is(StreamState::kLimitReached), i == machine::kStreamsMax);
    driven.apply(machine::declare(std::to_string(i)));
  }
}

TEST_F(Durability, ABackupHasOneMomentThoughItsStreamIsOnAnotherMemberAndIsRemovedMeanwhile) {
  cluster_.told(1, machine::declare("t", {.copies = 1}));
  for (int i = 0; i < 20; ++i)
    cluster_.told(1, machine::put(std::to_string(i), std::string(9000, 'v')));
  cluster_.run_for(seconds(11));  // between two of the members' own entries, which change the hash
  const std::uint16_t node = cluster_.stream_files(1).empty() ? 1 : 2;
  const std::uint64_t hash = hash_of(cluster_.any(node).machine().state());
  const std::uint64_t id = page(node, 0, 0).answer.value;
  EXPECT_THAT(reason_in(page(node, 0, 0)), HasSubstr("another backup"));
  std::string state = reason_in(page(node, id, 1));
  const std::uint64_t snapshots = cluster_.any(node).counts().snapshots_made;
  cluster_.told(1, machine::remove_stream("t"));
  for (int i = 0; i < 200; ++i) cluster_.told(1, machine::put("9", std::string(5000, 'w')));
  cluster_.run_for(seconds(20));
  EXPECT_GT(cluster_.any(node).counts().snapshots_made, snapshots) << "it holds up no snapshot";
  Entries entries;
  for (std::uint64_t number = 2;; ++number) {
    const Told said = page(node, id, number);
    ASSERT_TRUE(is_ok(said));
    EXPECT_TRUE(page(node, id, number).bytes == said.bytes) << "a repeated request";
    if (said.answer.value == 0) state += reason_in(said);
    if (said.answer.value != 0) entries.merge(entries_in(said));
    if (!said.answer.more) break;
  }
  const auto restored = machine::restored(machine::bytes_of(state));
  ASSERT_NE(restored, nullptr);
  EXPECT_EQ(hash_of(*restored), hash);
  EXPECT_TRUE(entries == cluster_.kept);
  cluster_.run_for(seconds(12));
  for (const auto each : kNodes) EXPECT_THAT(cluster_.stream_files(each), testing::IsEmpty());
}

}  // namespace
}  // namespace ringroad::consensus
