// Streams on three replicas under virtual time: payloads outlast snapshots, power cuts, damage and
// a full disk. The last test draws faults and checks what workers and readers saw.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using machine::Verdict;
using testing::HasSubstr;

class Streams : public testing::Test {
 protected:
  Streams() { EXPECT_TRUE(is_ok(cluster_.told(1, machine::declare("t")))); }
  StreamCluster cluster_;
};

// It knows a new leader before it knows what is committed.
TEST(FirstStream, IsNotRefusedAgainByAMemberThatIsBehind) {
  StreamCluster cluster;
  cluster.stall_disk(3, true);  // so that it restarts at the first level
  cluster.run_for(seconds(1));
  cluster.kill(3);
  cluster.stall_disk(3, false);
  cluster.leader();
  ASSERT_TRUE(is_ok(cluster.told(1, machine::declare("t"))));
  cluster.kill(1);
  cluster.kill(2);
  cluster.start(3);
  const auto asked = cluster.ask(3, machine::publish("t", {machine::entry_of("")}));
  cluster.run_for(milliseconds(500));
  cluster.start(1);
  cluster.run_until([&] { return cluster.any(1).leader() != kNoNode; }, "a leader");
  cluster.stall_disk(3, true);
  cluster.run_for(milliseconds(100));
  cluster.stall_disk(3, false);
  const Told said = cluster.await(asked);
  EXPECT_TRUE(is_ok(said)) << name_of(said.outcome) << " " << reason_in(said);
}

TEST_F(Streams, AWaitingReaderGetsTheNextEntry) {
  const auto asked =
      cluster_.ask(2, machine::read_stream("t", 1), seconds(5), Consistency::kStale, true);
  cluster_.run_for(seconds(1));
  EXPECT_EQ(cluster_.answer(asked), nullptr);
  cluster_.add(1, 1);
  EXPECT_EQ(entries_in(cluster_.await(asked, milliseconds(100))), cluster_.kept);
}

TEST_F(Streams, AReaderFindsTheFirstEntrySinceATime) {
  cluster_.add(1, 300);
  for (const auto& [time, position] :
       {std::pair{1, 1U}, {1235, 124U}, {3000, 300U}, {3001, 301U}}) {
    const Told said = cluster_.told(2, machine::read_stream("t", 1, Nanos{time}));
    EXPECT_EQ(machine::AnswerReader(said.bytes).next().number, position);
  }
}

TEST_F(Streams, ANodeThatInstallsASnapshotFetchesThePayloadsUnasked) {
  cluster_.kill(3);
  cluster_.add(1, 500, 20'000);
  cluster_.start(3);
  const Replica& late = cluster_.any(3);
  cluster_.run_until([&] { return late.counts().snapshots_installed > 0; }, "a snapshot");
  cluster_.run_until([&] { return late.keeper().is_whole(); }, "all payloads");
  cluster_.run_for(milliseconds(100));
  for (const std::uint16_t node : {kNodes[0], kNodes[1]}) {
    for (const std::string& name : cluster_.stream_files(node)) {
      cluster_.files(node).bytes_of(name).clear();
    }
  }
  EXPECT_TRUE(cluster_.read(3) == cluster_.kept);
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept) << "and gives them back";
}

TEST_F(Streams, APowerCutOfAllNodesLosesNothingThatASnapshotHasReplaced) {
  cluster_.add(1, 450);
  ASSERT_GT(cluster_.any(1).counts().first_index, 200U);
  for (const auto node : kNodes) cluster_.cut_power(node, durable::Unflushed::kNothing);
  for (const auto node : kNodes) cluster_.start(node);
  for (const auto node : kNodes) EXPECT_TRUE(cluster_.read(node) == cluster_.kept);
}

TEST_F(Streams, ADamagedEntryComesFromAPeer) {
  cluster_.add(1, 300);
  cluster_.run_for(milliseconds(100));
  cluster_.files(2).bytes_of(cluster_.stream_files(2).at(0)).at(5000) ^= std::byte{1};
  EXPECT_TRUE(cluster_.read(2) == cluster_.kept);
}

// Each entry has two good copies.
TEST_F(Streams, DamageOnEachMemberIsReadPastAndRepaired) {
  cluster_.add(1, 300);
  cluster_.run_for(milliseconds(100));
  const std::string file = cluster_.stream_files(1).at(0);
  const durable::Bytes intact = cluster_.files(1).bytes_of(file);
  for (const auto node : kNodes)
    cluster_.files(node).bytes_of(file).at(node * 5000) ^= std::byte{1};
  for (const auto node : kNodes) EXPECT_TRUE(cluster_.read(node) == cluster_.kept);
  cluster_.run_for(seconds(3));
  for (const auto node : kNodes) {
    EXPECT_TRUE(cluster_.files(node).bytes_of(file) == intact) << node;
    EXPECT_TRUE(cluster_.any(node).keeper().is_whole());
  }
}

TEST_F(Streams, TheScrubRepairsWhatNobodyReadsAlsoBehindAnEntryThatAllHaveLost) {
  cluster_.add(1, 300);
  cluster_.run_for(milliseconds(100));
  const std::string file = cluster_.stream_files(1).at(0);
  for (const auto node : kNodes) cluster_.files(node).bytes_of(file).at(20) ^= std::byte{1};
  cluster_.files(2).bytes_of(file).resize(100);
  cluster_.set_step(milliseconds(2));
  cluster_.run_for(seconds(610));
  EXPECT_EQ(cluster_.health(2).entries_lost, 1U);
  stream::Store store(cluster_.files(2));
  EXPECT_EQ(store.held_until(stream::file_key_of(file)->first, 2), 301U);
}

TEST_F(Streams, AMemberThatFetchesLeavesRoomToItsLog) {
  cluster_.kill(3);
  cluster_.add(1, 500, 20'000);
  auto& disk = cluster_.files(3);
  disk.room_bytes = disk.used_bytes() + stream::kReserveBytes / 2 + (3 << 20);
  cluster_.start(3);
  cluster_.run_for(seconds(5));
  EXPECT_GT(*disk.free_bytes(), stream::kReserveBytes / 2 - (1 << 20));
  disk.room_bytes += stream::kReserveBytes;
  cluster_.run_until([&] { return cluster_.any(3).keeper().is_whole(); }, "all payloads");
}

TEST_F(Streams, AGapThatNobodyCanFillDoesNotKeepOtherStreamsFromTheirRepair) {
  cluster_.told(1, machine::declare("z"));
  cluster_.told(1, machine::publish("z", {machine::entry_of("lost")}));
  cluster_.add(1, 300);
  cluster_.run_for(milliseconds(100));
  for (const auto node : kNodes) cluster_.files(node).bytes_of(cluster_.stream_files(node)[1]) = {};
  const std::string file = cluster_.stream_files(2)[0];
  const std::size_t bytes = std::exchange(cluster_.files(2).bytes_of(file), {}).size();
  cluster_.kill(2);
  cluster_.start(2);
  const auto asked = cluster_.ask(2, machine::read_stream("z", 1), seconds(9), Consistency::kStale);
  cluster_.run_until([&] { return cluster_.files(2).bytes_of(file).size() > bytes / 4; },
                     "a repair");
  EXPECT_EQ(entries_in(cluster_.await(asked))[1], machine::kLostEntry);
}

TEST_F(Streams, WhatIsDroppedOrRemovedLeavesTheDisk) {
  cluster_.told(1, machine::declare("t", {.bytes_max = 1 << 20}));
  cluster_.add(1, 400, 50'000);
  cluster_.run_for(seconds(2));
  EXPECT_LE(cluster_.stream_files(2).size(), 2U);
  EXPECT_GT(cluster_.read(2).begin()->first, 370U);
  cluster_.kill(3);
  cluster_.told(1, machine::remove_stream("t"));
  for (int i = 0; i < 600; ++i) cluster_.told(1, machine::put("key", std::string(1000, 'v')));
  cluster_.start(3);
  cluster_.run_for(seconds(3));
  for (const auto node : kNodes) EXPECT_THAT(cluster_.stream_files(node), testing::IsEmpty());
}

TEST_F(Streams, AFullDiskRefusesPublishersWithTheReasonAndReadersGoOn) {
  cluster_.add(1, 20);
  auto& disk = cluster_.files(1);
  const std::uint64_t room = std::exchange(disk.room_bytes, disk.used_bytes());
  cluster_.add(2, 1);
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept) << "also what found no room";
  for (const auto node : kNodes) {
    cluster_.run_for(seconds(3));
    const Told refused = cluster_.told(node, machine::publish("t", {machine::entry_of("")}));
    EXPECT_EQ(refused.answer.status, Status::kNoRoom);
    EXPECT_THAT(reason_in(refused), HasSubstr("the disk of node 1 has 0 MiB free"));
  }
  disk.room_bytes = room;
  cluster_.run_for(seconds(3));
  cluster_.add(3, 20);
  EXPECT_TRUE(cluster_.read(1) == cluster_.kept);
}

TEST_F(Streams, NoPublisherPassesWhenTheFullerOfTwoFullDisksGetsRoom) {
  const std::uint64_t room = cluster_.files(2).room_bytes;
  cluster_.files(2).room_bytes = cluster_.files(2).used_bytes() + (50 << 20);
  cluster_.files(3).room_bytes = cluster_.files(3).used_bytes() + (100 << 20);
  cluster_.add(1, 1);
  cluster_.run_for(seconds(3));
  cluster_.files(2).room_bytes = room;
  for (int look = 0; look < 500; ++look) {
    cluster_.run_for(milliseconds(10));
    ASSERT_FALSE(is_ok(cluster_.told(1, machine::publish("t", {machine::entry_of("")})))) << look;
  }
}

TEST_F(Streams, DeadLettersGetMostOfTheReserveOfTheFullestDisk) {
  ASSERT_TRUE(is_ok(cluster_.told(1, machine::declare("d/q"))));
  const auto takes = [&](std::string_view name) {
    return is_ok(cluster_.told(1, machine::publish(name, {machine::entry_of("")})));
  };
  for (const auto node : kNodes) {
    cluster_.files(node).room_bytes = cluster_.files(node).used_bytes() + (100 << 20);
  }
  cluster_.add(1, 1);
  cluster_.run_for(seconds(3));
  EXPECT_FALSE(takes("t"));
  EXPECT_TRUE(takes("d/q"));
  cluster_.files(2).room_bytes -= 80 << 20;
  cluster_.run_for(seconds(3));
  EXPECT_TRUE(takes("d/q"));
  cluster_.files(2).room_bytes -= 10 << 20;
  cluster_.run_for(seconds(3));
  EXPECT_FALSE(takes("d/q"));
}

TEST_F(Streams, FewLargeEntriesCutTheLogButNotUnderAMemberThatIsAway) {
  cluster_.add(1, 30, 60'000);
  cluster_.run_for(seconds(1));
  EXPECT_GT(cluster_.any(1).counts().first_index, 10U);
  cluster_.kill(3);
  cluster_.leader();
  cluster_.add(1, 9, 60'000);
  cluster_.run_for(seconds(1));
  cluster_.start(3);
  EXPECT_TRUE(cluster_.read(3) == cluster_.kept);
  EXPECT_EQ(cluster_.any(3).counts().snapshots_installed, 0U);
}

class OneCopy : public Streams {
 protected:
  OneCopy() {
    cluster_.told(1, machine::declare("t", {.copies = 1}));
    cluster_.add(1, 50);
    cluster_.run_for(seconds(10));
  }
  std::vector<std::uint16_t> with_files() {
    std::vector<std::uint16_t> nodes;
    for (const auto node : kNodes) {
      if (!cluster_.stream_files(node).empty()) nodes.push_back(node);
    }
    return nodes;
  }
};

TEST_F(OneCopy, IsOnOneDiskAndIsReadOnAnyNode) {
  ASSERT_EQ(with_files().size(), 1U);
  for (const auto node : kNodes) {
    EXPECT_TRUE(cluster_.read(node) == cluster_.kept);
    const Told said = cluster_.told(node, machine::read_stream("t", 1, Nanos{205}));
    EXPECT_EQ(machine::AnswerReader(said.bytes).next().number, 21U);
  }
  EXPECT_EQ(with_files().size(), 1U);
  cluster_.told(1, machine::declare("t", {.copies = 3}));
  cluster_.run_for(seconds(5));
  EXPECT_EQ(with_files().size(), 3U);
}

TEST_F(OneCopy, StaysWithTheOthersUntilItsKeeperHasItDurably) {
  const std::uint16_t keeper = with_files().at(0), other = keeper == 1 ? 2 : 1;
  cluster_.kill(keeper);
  cluster_.leader();
  cluster_.add(other, 450);
  cluster_.run_for(seconds(10));
  ASSERT_GT(cluster_.any(other).counts().first_index, 200U);
  cluster_.start(keeper);
  cluster_.run_until([&] { return with_files().size() == 1; }, "the others to shed", seconds(30));
  cluster_.cut_power(keeper, durable::Unflushed::kNothing);
  cluster_.start(keeper);
  EXPECT_TRUE(cluster_.read(other) == cluster_.kept);
}

TEST_F(OneCopy, HasThePiecesOfItsEntriesOnTheSameDisk) {
  for (int i = 0; i < 6; ++i) {
    cluster_.told(1, machine::declare("s/1"));
    cluster_.told(1, machine::publish("s/1", {machine::entry_of("a piece")}));
    machine::OfStream entry = machine::publish("t", {machine::entry_of("")});
    entry.request.end = machine::bytes_of("s/1");
    ASSERT_TRUE(is_ok(cluster_.told(1, entry)));
  }
  cluster_.run_for(seconds(10));
  ASSERT_EQ(with_files().size(), 1U);
  EXPECT_EQ(cluster_.stream_files(with_files()[0]).size(), 7U);
}

TEST(Placement, SpreadsStreamsEvenlyAndMovesFewForANewMember) {
  stream::Placement five(NodeId{1}), six(NodeId{1});
  five.set_members(raft::NodeSet{0b011111});
  six.set_members(raft::NodeSet{0b111111});
  int own = 0;
  for (machine::StreamId id{1}; id.value <= 1000; ++id.value) {
    const raft::NodeSet before = five.keepers(id, 3);
    EXPECT_EQ(before.count(), 3U);
    EXPECT_TRUE((five.keepers(id, 1) - before).empty());
    EXPECT_TRUE((six.keepers(id, 3) - before - raft::NodeSet{NodeId{6}}).empty());
    own += five.keeps(id, 3) ? 1 : 0;
  }
  EXPECT_NEAR(own, 600, 60);
}

// Publishers and workers ask any node, while nodes die, lose power and are cut off.
class Troubled {
 public:
  explicit Troubled(std::uint64_t seed) : cluster_(seed), chance_(seed + 1) {
    machine::Keep keep = machine::kQueue;
    keep.patience = milliseconds(300);
    keep.attempts_max = machine::kAttemptsMax;
    keep.copies = seed % 4 == 0 ? 1 : 0;
    cluster_.told(1,
                  machine::declare("t", {.copies = seed % 2 == 0 ? std::uint8_t{1} : keep.copies}));
    cluster_.told(1, machine::declare("r"));
    cluster_.told(1, machine::declare("q", keep));
    lease_ = cluster_.told(1, machine::grant(seconds(3600))).answer.value;
  }

  void run() {
    for (int step = 0; step < 300; ++step) {
      const std::uint16_t node = kNodes.at(chance_.below(3));
      if (chance_.below(25) == 0) disturb(node);
      if (!cluster_.runs(node)) continue;
      if (const std::uint64_t what = chance_.below(3); what < 2) {
        publish(node, what == 0 ? "t" : "q", what == 0 ? events_ : jobs_);
      } else {
        work(node, chance_.below(4));
      }
    }
    mend();
    const auto is_done = [&] {
      const auto* const queue = cluster_.any(1).machine().state().streams.find(kQueueName);
      return cluster_.value_of(1, "none") == "-" && queue->first > queue->last;
    };
    cluster_.run_for(seconds(2));
    for (int round = 0; round < 2000 && !is_done(); ++round) work(1, 3);
    check();
  }

 private:
  static inline const machine::Bytes kQueueName = machine::bytes_of("q");

  Told ask(std::uint16_t node, const machine::Request& request) {
    return cluster_.told(node, request, milliseconds(60));
  }

  void mend() {
    cluster_.heal();
    for (const auto node : kNodes) {
      if (!cluster_.runs(node)) cluster_.start(node);
    }
  }

  void disturb(std::uint16_t node) {
    mend();
    if (chance_.below(12) == 0) cluster_.run_for(seconds(5));  // so that members shed
    const std::uint64_t what = chance_.below(5);
    if (what == 0) cluster_.isolate(node);
    if (what == 1) cluster_.kill(node);
    if (what == 2) cluster_.cut_power(node, durable::Unflushed::kSome);
    if (what != 3) return;
    for (const auto each : kNodes) cluster_.cut_power(each, durable::Unflushed::kSome);
    mend();
  }

  void publish(std::uint16_t node, std::string_view name, Entries& kept) {
    std::vector<std::string> payloads(1 + chance_.below(3));
    for (std::string& one : payloads) {
      one = machine::entry_of(std::to_string(++published_) + std::string(chance_.below(700), '.'));
    }
    const Told said = ask(node, machine::publish(name, payloads));
    if (!is_ok(said)) return;
    EXPECT_TRUE(kept.empty() || said.answer.value > kept.rbegin()->first) << "order";
    for (std::size_t i = 0; i < payloads.size(); ++i) kept[said.answer.value + i] = payloads[i];
  }

  // Fate 0: the worker forgets its jobs. 1: it gives them back. Else it does them.
  void work(std::uint16_t node, std::uint64_t fate) {
    const Told said = ask(node, machine::take("q", lease_, 8));
    const auto taken = machine::Taken::of(said.answer);
    if (!is_ok(said) || taken.count == 0) return cluster_.run_for(milliseconds(5));
    const Told read = ask(node, machine::read_stream("q", taken.first));
    const Entries entries = entries_in(read);
    for (std::uint64_t at = taken.first; at < taken.first + taken.count; ++at) {
      EXPECT_GT(taken.attempt, std::exchange(attempts_[at], taken.attempt)) << "repeats are marked";
      EXPECT_FALSE(done_.contains(at)) << "job " << at << " came after its acknowledgement";
      if (fate == 0 || !entries.contains(at)) continue;
      const machine::Settlement job{at, taken.attempt,
                                    fate == 1 ? Verdict::kFailed : Verdict::kDone,
                                    machine::bytes_of("r"), machine::bytes_of(entries.at(at))};
      if (is_ok(ask(node, machine::settle("q", read.answer.value, lease_, job))) && fate != 1) {
        done_.insert(at);
      }
    }
  }

  void check() {
    const Entries events = cluster_.read(1), results = cluster_.read(1, "r");
    EXPECT_TRUE(std::ranges::includes(events, events_)) << "an event was lost or changed";
    std::multiset<std::string> echoed;
    for (const auto& [at, payload] : results) echoed.insert(payload);
    for (const auto& [at, payload] : jobs_) EXPECT_EQ(echoed.count(payload), 1U) << "job " << at;
    for (const auto node : kNodes) {
      EXPECT_TRUE(cluster_.read(node) == events && cluster_.read(node, "r") == results) << node;
    }
    EXPECT_FALSE(jobs_.empty());
  }

  StreamCluster cluster_;
  Prng chance_;
  std::uint64_t lease_ = 0, published_ = 0;
  Entries events_, jobs_;  // that were said to be kept
  std::map<std::uint64_t, std::uint32_t> attempts_;
  std::set<std::uint64_t> done_;
};

// RINGROAD_SEEDS asks for more of them.
TEST(StreamsInTrouble, NothingKeptIsLostAndEachJobHasOneResult) {
  const char* const asked = std::getenv("RINGROAD_SEEDS");
  const std::uint64_t seeds = asked == nullptr ? 12 : std::strtoull(asked, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Troubled(seed).run();
  }
}

}  // namespace
}  // namespace ringroad::consensus
