// Readings of all keys at a replica: from which moment on, beside what else goes on there, and how
// they end.
#include <gtest/gtest.h>

#include "tests/unit/machine/reading_client.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

using machine::Keys;
using machine::ReadingClient;
using machine::Status;

ReplicaConfig short_log_and_pages() {
  ReplicaConfig config = short_log();
  config.answer_bytes_max = 400;
  return config;
}

// False: no page follows, or there was none.
bool read(ReplicaCluster& cluster, std::uint16_t node, ReadingClient& client,
          Consistency consistency = Consistency::kStale) {
  Told told = cluster.told(node, client.request(), seconds(1), consistency);
  EXPECT_EQ(told.outcome, RegistryOutcome::kDone);
  return told.outcome == RegistryOutcome::kDone && client.take(machine::told(told.bytes));
}

// Writes all keys again and again, and remembers what each revision held.
class Writer {
 public:
  Writer(ReplicaCluster& cluster, std::uint16_t node) : cluster_(cluster), node_(node) {}

  void write(int count) {
    for (; count > 0; --count) {
      const std::string key = "key-" + std::to_string(written_ % kKeys);
      keys_[key] = std::to_string(++written_);
      const Told told = cluster_.told(node_, machine::put(key, keys_[key]));
      ASSERT_EQ(told.answer.status, Status::kOk);
      at_[told.answer.revision.value] = keys_;
    }
  }
  const Keys& at(machine::Revision revision) { return at_[revision.value]; }
  machine::Revision latest() const { return machine::Revision{at_.rbegin()->first}; }

 private:
  static constexpr std::uint64_t kKeys = 60;

  ReplicaCluster& cluster_;
  const std::uint16_t node_;
  std::uint64_t written_ = 0;
  Keys keys_;
  std::map<std::uint64_t, Keys> at_;
};

TEST(ReplicaReadings, AreOfOneRevisionThoughSnapshotsAndWritesGoOn) {
  ReplicaCluster cluster(3, short_log_and_pages());
  Writer writer(cluster, cluster.leader());
  const std::uint16_t asked = cluster.follower();
  writer.write(120);
  const std::uint64_t snapshots = cluster.replica(asked).counts().snapshots_made;
  for (int i = 0; i < 10; ++i) {
    const machine::Revision before = writer.latest();
    ReadingClient client;
    bool more = read(cluster, asked, client, Consistency::kLinearizable);
    EXPECT_GE(client.revision, before) << "it lacks an acknowledged write";
    for (; more; more = read(cluster, asked, client)) writer.write(10);
    EXPECT_EQ(client.status, Status::kOk);
    EXPECT_EQ(client.keys, writer.at(client.revision));
  }
  EXPECT_GT(cluster.replica(asked).counts().snapshots_made, snapshots);
}

TEST(ReplicaReadings, OfANodeWithoutAMajorityAreOfWhatItHas) {
  ReplicaCluster cluster(3, short_log_and_pages());
  Writer writer(cluster, cluster.leader());
  writer.write(120);
  const std::uint16_t asked = cluster.leader();
  ReadingClient begun;
  ASSERT_TRUE(read(cluster, asked, begun, Consistency::kLinearizable));
  cluster.isolate(asked);
  EXPECT_NE(cluster.told(asked, machine::read_all()).outcome, RegistryOutcome::kDone);
  ReadingClient stale;
  while (read(cluster, asked, stale)) continue;
  EXPECT_EQ(stale.keys, writer.at(writer.latest()));
  // A reading that has begun needs no majority.
  while (read(cluster, asked, begun)) continue;
  EXPECT_EQ(begun.keys, stale.keys);
}

TEST(ReplicaReadings, EndWithTheStateThatTheyRead) {
  ReplicaCluster cluster(3, short_log_and_pages());
  const std::uint16_t leader = cluster.leader(), asked = cluster.follower();
  Writer writer(cluster, leader);
  writer.write(60);
  ReadingClient client;
  ASSERT_TRUE(read(cluster, asked, client, Consistency::kLinearizable));
  cluster.isolate(asked);
  writer.write(600);
  cluster.heal();
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.replica(asked).counts().snapshots_installed > 0; }, "a snapshot"));
  EXPECT_FALSE(read(cluster, asked, client));
  EXPECT_EQ(client.status, Status::kCompacted);

  ReadingClient second;
  ASSERT_TRUE(read(cluster, asked, second, Consistency::kLinearizable));
  cluster.kill(asked);
  cluster.start(asked);
  EXPECT_FALSE(read(cluster, asked, second));
  EXPECT_EQ(second.status, Status::kCompacted);
}

TEST(ReplicaReadings, MakeWayWhenTheyAreAbandoned) {
  ReplicaCluster cluster(1, short_log_and_pages());
  Writer writer(cluster, cluster.leader());
  writer.write(60);
  ReadingClient busy;
  ASSERT_TRUE(read(cluster, 1, busy));
  for (std::size_t i = 2; i < machine::kReadings; ++i) {
    ReadingClient abandoned;
    ASSERT_TRUE(read(cluster, 1, abandoned));
  }
  ReadingClient late;
  EXPECT_FALSE(read(cluster, 1, late));
  EXPECT_EQ(late.status, Status::kNoRoom);
  const machine::Revision then = writer.latest();
  for (int i = 0; i < 4; ++i) {
    cluster.run_for(seconds(10));
    writer.write(60);
    ASSERT_TRUE(read(cluster, 1, busy));
  }
  EXPECT_TRUE(read(cluster, 1, late));
  while (read(cluster, 1, busy)) continue;
  EXPECT_EQ(busy.keys, writer.at(then));
}

}  // namespace
}  // namespace ringroad::consensus
