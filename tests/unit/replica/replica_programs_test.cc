// What programs hold in the cluster's state, and what their node does about it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "consensus/machine/holder.h"
#include "consensus/machine/record_keys.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using machine::Status;
using testing::HasSubstr;

constexpr Program kWorker{.place = 3, .generation = 5};

std::string reason_of(const Told& told) {
  return machine::text_of(machine::AnswerReader(told.bytes).rest());
}

std::vector<machine::EventItem> events_of(const Told& told) {
  machine::AnswerReader reader(told.bytes);
  std::vector<machine::EventItem> events;
  machine::EventItem event;
  while (reader.take(event)) events.push_back(event);
  return events;
}

struct OneReplica : testing::Test {
  explicit OneReplica(const ReplicaConfig& config = {}) : cluster(1, config) { cluster.leader(); }

  std::size_t sessions() { return cluster.replica(1).machine().state().sessions.size(); }
  std::uint64_t open() {
    const Told told = cluster.told(1, machine::open_session(seconds(60)));
    EXPECT_EQ(told.answer.status, Status::kOk);
    return told.answer.value;
  }

  ReplicaCluster cluster;
};

TEST_F(OneReplica, ClosesTheSessionsOfAProgramThatIsGone) {
  cluster.ask_as(kWorker);
  open();
  open();
  cluster.ask_as({.place = 4, .generation = 1});
  open();
  cluster.replica(1).end_programs(kWorker.place, kWorker.generation + 1, cluster.now());
  EXPECT_EQ(sessions(), 3);  // it may only have lost its connection
  cluster.run_until([&] { return sessions() == 1; }, "two closed sessions", seconds(2));
  cluster.run_for(seconds(5));
  EXPECT_EQ(sessions(), 1);
}

TEST_F(OneReplica, LeavesASessionOpenThatItsProgramUsesAgain) {
  cluster.ask_as(kWorker);
  const std::uint64_t session = open();
  cluster.replica(1).end_programs(kWorker.place, kWorker.generation + 1, cluster.now());
  cluster.ask_as({.place = 6, .generation = 1});
  const Told told = cluster.told(1, machine::numbered(machine::put("key", "v"), session, 1));
  EXPECT_EQ(told.answer.status, Status::kOk);
  cluster.run_for(seconds(5));
  EXPECT_EQ(sessions(), 1);
}

TEST_F(OneReplica, ClosesASessionWhoseProgramLeftBeforeTheAnswer) {
  cluster.ask_as(kWorker);
  cluster.replica(1).end_programs(kWorker.place, kWorker.generation + 1, cluster.now());
  open();
  cluster.run_until([&] { return sessions() == 0; }, "a closed session", seconds(2));
}

TEST_F(OneReplica, EndsTheReadsOfAProgramThatIsGone) {
  cluster.ask_as(kWorker);
  const std::uint64_t watch =
      cluster.ask(1, machine::watch("key", {1}), seconds(600), Consistency::kStale, true);
  cluster.replica(1).end_programs(kWorker.place, kWorker.generation + 1, cluster.now());
  EXPECT_EQ(cluster.await(watch).outcome, RegistryOutcome::kTimedOut);
}

TEST_F(OneReplica, WritesTheHolderIntoTheTimeToLive) {
  cluster.replica(1).programs().set_name(kWorker, "worker");
  cluster.ask_as(kWorker);
  const std::uint64_t lease = cluster.told(1, machine::grant(machine::kTimeToLiveMax)).answer.value;
  const Told list = cluster.told(1, {.kind = machine::Kind::kListLeases});
  machine::AnswerReader reader(list.bytes);
  machine::HoldItem item;
  ASSERT_TRUE(reader.take(item));
  EXPECT_EQ(item.id, lease);
  const machine::Holder holder = machine::holder_of(item.time_to_live);
  EXPECT_EQ(holder.node, NodeId{1});
  EXPECT_EQ(cluster.replica(1).programs().names().at(holder.program), "worker");
  EXPECT_GE(item.time_to_live, machine::kTimeToLiveMax - milliseconds(1));
  EXPECT_FALSE(reader.take(item));
}

TEST(Holder, IsReadBackFromAnyTimeToLive) {
  for (const Nanos time :
       {machine::kTimeToLiveMin, Nanos{10'999'999}, seconds(3), machine::kTimeToLiveMax}) {
    for (const NodeId node : {NodeId{1}, NodeId{2}, NodeId{64}}) {
      for (const std::uint32_t program : {1U, machine::kProgramNumbers - 1}) {
        const machine::Holder holder{.node = node, .program = program};
        const Nanos written = machine::with_holder(time, holder);
        EXPECT_EQ(machine::holder_of(written), holder);
        EXPECT_GE(written, machine::kTimeToLiveMin);
        EXPECT_LE(written, machine::kTimeToLiveMax);
        EXPECT_LE(time.count - written.count, 1'000'000);
      }
    }
  }
  EXPECT_EQ(machine::holder_of(seconds(60)), machine::Holder{});
}

// A watch of one key, and many changes of others.
struct ShortHistory : OneReplica {
  static ReplicaConfig config() {
    ReplicaConfig config;
    config.limits.history_events_max = 10;
    return config;
  }
  ShortHistory() : OneReplica(config()) {}
};

TEST_F(ShortHistory, AQuietWatchMissesNothingThoughTheEventsOfOthersAreGone) {
  const std::uint64_t watch =
      cluster.ask(1, machine::watch("quiet", {1}), seconds(600), Consistency::kStale, true);
  for (int i = 0; i < 30; ++i) cluster.told(1, machine::put("loud", std::to_string(i)));
  const auto& history = cluster.replica(1).machine().state().registry.history();
  ASSERT_EQ(history.compacted().value, 20) << "the watch began before that";
  EXPECT_EQ(cluster.answer(watch), nullptr);
  cluster.told(1, machine::put("quiet", "now"));
  const Told told = cluster.await(watch);
  EXPECT_EQ(told.answer.status, Status::kOk);
  const auto events = events_of(told);
  ASSERT_EQ(events.size(), 1);
  EXPECT_EQ(machine::text_of(events[0].key.value), "now");
}

TEST_F(OneReplica, AWatchInVainSaysWhereToGoOn) {
  const std::uint64_t watch =
      cluster.ask(1, machine::watch("quiet", {1}), seconds(1), Consistency::kStale, true);
  cluster.told(1, machine::put("loud", "1"));
  const Told told = cluster.await(watch);
  EXPECT_EQ(told.answer.status, Status::kOk);
  EXPECT_EQ(machine::AnswerReader(told.bytes).next().number, 2);
}

struct SmallState : OneReplica {
  static ReplicaConfig config() {
    ReplicaConfig config;
    config.limits.leases_max = 32;
    config.limits.sessions_max = 16;
    config.limits.registry_bytes_max = 64'000;
    return config;
  }
  SmallState() : OneReplica(config()) {
    cluster.replica(1).programs().set_name(kWorker, "worker");
    cluster.ask_as(kWorker);
  }
  // Until it is refused. Returns how many were granted.
  std::pair<int, Told> exhaust(const machine::Request& request) {
    for (int granted = 0;; ++granted) {
      const Told told = cluster.told(1, request);
      if (told.answer.status != Status::kOk) return {granted, told};
    }
  }
  bool is_full(StateTable table) {
    const auto use = cluster.replica(1).counts().tables.at(static_cast<std::size_t>(table));
    return use.used >= use.limit;
  }
};

TEST_F(SmallState, LeavesLeasesToServicesAndSaysWhoHasTheOthers) {
  const auto [granted, refusal] = exhaust(machine::grant(seconds(600)));
  EXPECT_EQ(granted, 28);
  EXPECT_EQ(refusal.answer.status, Status::kNoRoom);
  EXPECT_THAT(reason_of(refusal), HasSubstr("28 leases of at most 32"));
  EXPECT_THAT(reason_of(refusal), HasSubstr("worker of node 1 holds 28 of them"));
  EXPECT_TRUE(is_full(StateTable::kLeases));
  cluster.ask_as(kWorker, Share::kAgents);
  EXPECT_EQ(exhaust(machine::grant(seconds(600))).first, 2);
  cluster.ask_as(kWorker, Share::kServices);
  EXPECT_EQ(cluster.told(1, machine::grant(seconds(600))).answer.status, Status::kOk);
}

TEST_F(SmallState, LeavesBytesToTheNamesOfAgents) {
  const machine::LeaseId lease{cluster.told(1, machine::grant(seconds(600))).answer.value};
  const auto puts = [&](const machine::Request& request) {
    return cluster.told(1, request).answer.status == Status::kOk;
  };
  EXPECT_FALSE(is_full(StateTable::kKeyBytes));
  int written = 0;
  for (const std::size_t size : {5'000U, 500U, 1U}) {
    while (puts(machine::put(std::to_string(written), std::string(size, 'x')))) ++written;
  }
  EXPECT_TRUE(is_full(StateTable::kKeyBytes));
  EXPECT_FALSE(puts(machine::put("a key of a program", "1 7", lease)));
  EXPECT_TRUE(puts(machine::put("ringroad/agents/name/late", "1 7", lease)));
}

TEST_F(SmallState, LeavesSessionsToOperators) {
  const auto [opened, refusal] = exhaust(machine::open_session(seconds(600)));
  EXPECT_EQ(opened, 14);
  EXPECT_THAT(reason_of(refusal), HasSubstr("14 sessions of at most 16"));
  cluster.ask_as({.place = 7, .generation = 1}, Share::kOperators);
  open();
}

TEST_F(SmallState, LeavesBytesToServicesAndTellsTheLimit) {
  int written = 0;
  Told refusal;
  const std::string value(1'000, 'x');
  do {
    refusal = cluster.told(1, machine::put("key-" + std::to_string(written), value));
  } while (refusal.answer.status == Status::kOk && ++written < 100);
  EXPECT_EQ(refusal.answer.status, Status::kNoRoom);
  EXPECT_THAT(reason_of(refusal), HasSubstr("bytes of at most 64000"));
  // What does not grow is written, and there is room for a service.
  EXPECT_EQ(cluster.told(1, machine::put("key-0", value)).answer.status, Status::kOk);
  cluster.ask_as(kWorker, Share::kServices);
  EXPECT_EQ(cluster.told(1, machine::put("service", value)).answer.status, Status::kOk);
}

// Writes that are under way count, so they can't take the services' share together.
TEST_F(SmallState, CountsWhatIsUnderWay) {
  const std::string value(1'000, 'x');
  for (int i = 0; i < 32; ++i) cluster.told(1, machine::put("old-" + std::to_string(i), value));
  std::vector<std::uint64_t> asked;
  for (int i = 0; i < 60; ++i) {
    asked.push_back(cluster.ask(1, machine::put("key-" + std::to_string(i), value)));
  }
  for (const std::uint64_t number : asked) cluster.await(number);
  EXPECT_LE(cluster.replica(1).machine().state().registry.keys().bytes(), 62'000);
}

constexpr std::string_view kRecordKey = "ringroad/cluster/settings";

Told told_as_record(ReplicaCluster& cluster, const machine::Request& request) {
  const auto bytes = machine::encoded(request);
  return cluster.await(*cluster.submit(1, {.bytes = bytes, .is_of_record = true}));
}

TEST(RecordKeys, OnlyRequestsOfTheRecordChangeThem) {
  ReplicaCluster raft(3), byzantine(ReplicaCluster::Byzantine{});
  for (ReplicaCluster* const cluster : {&raft, &byzantine}) {
    const machine::LeaseId lease{cluster->told(1, machine::grant(seconds(60))).answer.value};
    ASSERT_TRUE(is_ok(told_as_record(*cluster, machine::put(kRecordKey, "old", lease))));
    machine::Request put_while = machine::put(kRecordKey, "new");
    put_while.kind = machine::Kind::kPutWhile;
    put_while.end = put_while.key;
    put_while.revision = cluster->any(1).machine().revision();
    for (const machine::Request& request :
         {machine::put(kRecordKey, "new"), machine::put("ringroad/cluster/", "", lease), put_while,
          machine::put_if_value(kRecordKey, "new", "old"), machine::erase(kRecordKey),
          machine::erase_if_revision(kRecordKey, put_while.revision.value),
          machine::erase_range("ringroad/cluster/", ""),
          machine::of_lease(machine::Kind::kRevokeLease, lease.value)}) {
      const Told told = cluster->told(1, request);
      EXPECT_EQ(told.answer.status, Status::kDenied) << static_cast<int>(request.kind);
      EXPECT_THAT(reason_of(told), HasSubstr("ringroad/cluster/; fix: "));
    }
    EXPECT_EQ(cluster->value_of(1, std::string(kRecordKey)), "old");
    const machine::Request all =
        machine::erase_range(machine::kRecordKeys, machine::kRecordKeysEnd);
    EXPECT_EQ(told_as_record(*cluster, all).answer.count, 1U);
  }
}

TEST(RecordKeys, ADeletionOfAllKeysLeavesThemAlone) {
  ReplicaCluster raft(3), byzantine(ReplicaCluster::Byzantine{});
  for (ReplicaCluster* const cluster : {&raft, &byzantine}) {
    cluster->run_for(seconds(2));
    ASSERT_TRUE(is_ok(told_as_record(*cluster, machine::put(kRecordKey, "old"))));
    for (const char* const key : {"a", "ringroad/cluster", "ringroad/cluster0", "z"})
      ASSERT_TRUE(is_ok(cluster->told(1, machine::put(key, ""))));
    const machine::Request all = machine::erase_range("", "");
    const Told told = cluster->told(1, all);
    if (cluster == &raft) {
      EXPECT_EQ(told.answer.count, 4U);
      EXPECT_EQ(cluster->told(1, all).answer.count, 0U);
    } else {
      EXPECT_EQ(told.answer.status, Status::kDenied);
      for (const machine::Request& part : machine::split_around_record(all))
        EXPECT_EQ(cluster->told(1, part).answer.count, 2U);
    }
    EXPECT_EQ(cluster->value_of(1, std::string(kRecordKey)), "old");
  }
}

}  // namespace
}  // namespace ringroad::consensus
