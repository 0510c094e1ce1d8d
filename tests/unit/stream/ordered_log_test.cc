// The ordered log as a stream on three replicas.
#include "consensus/machine/batch_items.h"
#include "consensus/machine/memory.h"
#include "consensus/machine/stream_names.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

class OrderedLog : public testing::Test {
 protected:
  explicit OrderedLog(const ReplicaConfig& config = short_log_of_streams()) : cluster_(1, config) {}

  void await_level(machine::Level level) {
    ASSERT_TRUE(cluster_.run_until(
        [&] {
          return std::ranges::all_of(kNodes, [&](std::uint16_t node) {
            return !cluster_.runs(node) || cluster_.any(node).machine().level() == level;
          });
        },
        "the level"));
  }
  std::string next_payload(std::size_t padding) {
    return all_[all_.size() + 1] = std::to_string(all_.size()) + std::string(padding, '.');
  }
  void append_one(std::size_t padding = 0) {
    const Told said = cluster_.told(1, machine::append(next_payload(padding)));
    EXPECT_EQ(said.answer.value, all_.size());
  }
  void append_batch(std::uint32_t count, std::size_t padding) {
    std::vector<std::byte> row;
    for (std::uint32_t i = 0; i < count; ++i)
      machine::append_item(machine::EntryItem{bytes_in("8 bytes " + next_payload(padding))}, row);
    const Told said = cluster_.told(1, {.kind = machine::Kind::kAppendBatch, .value = row});
    EXPECT_EQ(said.answer.count, count);
    EXPECT_EQ(said.answer.value + count - 1, all_.size());
  }
  Entries read_from(std::uint16_t node, std::uint64_t position) {
    Entries read;
    for (;; position = read.rbegin()->first + 1) {
      const Told said = cluster_.told(node, machine::read_log(position));
      EXPECT_TRUE(is_ok(said)) << "at " << position << ": " << static_cast<int>(said.outcome)
                               << ", " << static_cast<int>(said.answer.status);
      if (said.answer.count == 0) return read;
      read.merge(entries_in(said));
    }
  }

  StreamCluster cluster_;
  Entries all_;
};

TEST_F(OrderedLog, NoSnapshotHoldsItAndAMemberThatWasAwayFetchesIt) {
  await_level(machine::kLevelKnown);
  cluster_.kill(3);
  for (int i = 0; i < 300; ++i) {
    append_batch(300, 50);
    append_one();
  }
  all_[all_.size() + 1] = "";
  EXPECT_TRUE(is_ok(cluster_.told(1, machine::append(""))));
  EXPECT_LT(machine::memory_bytes(cluster_.any(1).machine().state()), 100'000U);
  EXPECT_GT(cluster_.any(1).counts().snapshots_made, 0U);
  cluster_.cut_power(2, raft::durable::Unflushed::kSome);
  cluster_.start(2);
  cluster_.start(3);
  for (const std::uint16_t node : kNodes) EXPECT_EQ(read_from(node, 1), all_) << node;
}

TEST_F(OrderedLog, EntriesOfThePreviousLevelStayUntilTheLimitDropsThem) {
  cluster_.set_release_level(3, machine::kLevelPrevious);
  await_level(machine::kLevelPrevious);
  for (int i = 0; i < 150; ++i) append_one(100);
  cluster_.kill(3);
  cluster_.set_release_level(3, machine::kLevelKnown);
  cluster_.run_for(milliseconds(100));
  cluster_.start(3);
  await_level(machine::kLevelKnown);
  for (int i = 0; i < 150; ++i) append_batch(10, 100);
  cluster_.kill(2);
  cluster_.start(2);
  EXPECT_EQ(read_from(2, 1), all_);

  std::vector<std::byte> keep;
  machine::append_item(machine::Keep{.bytes_max = 50'000}, keep);
  ASSERT_TRUE(is_ok(cluster_.told(1, {.kind = machine::Kind::kConfigure,
                                      .key = bytes_in(machine::kOrderedLogStream),
                                      .value = keep,
                                      .limit = machine::kSetsBytes})));
  append_one();
  const Told said = cluster_.told(1, machine::read_log(1));
  ASSERT_EQ(said.answer.status, Status::kCompacted);
  const Entries kept(all_.upper_bound(said.answer.value), all_.end());
  EXPECT_NEAR(static_cast<double>(kept.size()), 430, 30);
  EXPECT_EQ(read_from(1, said.answer.value + 1), kept);
  EXPECT_EQ(cluster_.any(1).machine().state().log.bytes(), 0U);
}

class OrderedLogOfLargeMessages : public OrderedLog {
 protected:
  OrderedLogOfLargeMessages() : OrderedLog(large_messages()) {}

  static ReplicaConfig large_messages() {
    ReplicaConfig config = short_log_of_streams();
    config.message_bytes_max = 2 << 20;
    return config;
  }
};

TEST_F(OrderedLogOfLargeMessages, ALargePayloadIsReadFromItsFile) {
  await_level(machine::kLevelKnown);
  append_one(200'000);  // these replicas have segments of 256 KiB
  for (int i = 0; i < 250; ++i) append_one(2'000);
  cluster_.kill(1);
  cluster_.start(1);
  EXPECT_EQ(read_from(1, 1), all_);
  EXPECT_EQ(cluster_.any(1).counts().streams.entries_fetched, 0U);
}

TEST_F(OrderedLog, AReaderThatGoesThroughTheFilesDoesNotWaitForEachPage) {
  await_level(machine::kLevelKnown);
  for (int i = 0; i < 400; ++i) append_batch(4, 1'000);
  cluster_.kill(1);
  cluster_.start(1);
  std::uint64_t next = 1;
  for (int page = 0; page < 4; ++page) {
    if (page == 3) {
      cluster_.run_for(milliseconds(10));
      cluster_.stall_disk(1, true);
    }
    for (const auto& [position, payload] : entries_in(cluster_.told(1, machine::read_log(next)))) {
      ASSERT_EQ(position, next++);
      ASSERT_EQ(payload, all_[position]);
    }
    ASSERT_GT(next, 50U * (page + 1U));
  }
}

TEST_F(OrderedLog, TheRaftLogCountsEachPutOfABatchAsAnEntry) {
  await_level(machine::kLevelKnown);
  std::vector<std::byte> row;
  for (int i = 0; i < 200; ++i)
    machine::append_item(machine::PutItem{{}, bytes_in("key"), bytes_in("value")}, row);
  ASSERT_EQ(cluster_.told(1, {.kind = machine::Kind::kPutBatch, .value = row}).answer.count, 200U);
  cluster_.run_for(seconds(1));
  const ConsensusCounts counts = cluster_.any(1).counts();
  EXPECT_EQ(counts.snapshots_made, 1U);
  EXPECT_GT(counts.first_index + 3, counts.snapshot_index);
}

TEST(OrderedLogFile, HoldsTheLargestPayloadBehindItsHead) {
  const std::vector<std::byte> entry(machine::kEntryBytesMin + machine::kPayloadBytesMax);
  std::vector<std::byte> file;
  stream::append_entry(machine::StreamId{1}, 1, entry, file);
  EXPECT_TRUE(stream::begins_with_entry(machine::StreamId{1}, 1, file));
}

TEST_F(OrderedLog, AMemberThatIsCutOffGivesItsEntriesButDoesNotSayThatThereAreNoMore) {
  await_level(machine::kLevelKnown);
  append_batch(3, 0);
  const std::uint16_t node = cluster_.follower();
  EXPECT_EQ(read_from(node, 1), all_);
  cluster_.isolate(node);
  EXPECT_EQ(entries_in(cluster_.told(node, machine::read_log(1))), all_);
  for (const bool waits : {false, true}) {
    const std::uint64_t read =
        cluster_.ask(node, machine::read_log(4), seconds(5), Consistency::kLinearizable, waits);
    EXPECT_EQ(cluster_.await(read).outcome, RegistryOutcome::kNoQuorum);
  }
}

TEST_F(OrderedLog, NoCommandOfStreamsWritesOrRemovesIt) {
  await_level(machine::kLevelKnown);
  append_one();
  const std::string payload = machine::entry_of("forged", 1);
  EXPECT_EQ(cluster_.told(1, machine::publish(machine::kOrderedLogStream, {payload})).answer.status,
            Status::kBadRequest);
  const machine::Request removal{.kind = machine::Kind::kRemoveStream,
                                 .key = bytes_in(machine::kOrderedLogStream)};
  EXPECT_EQ(cluster_.told(1, removal).answer.status, Status::kBadRequest);
  EXPECT_EQ(read_from(1, 1), all_);
}

}  // namespace
}  // namespace ringroad::consensus
