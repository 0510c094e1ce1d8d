// Each promise of a replicated service, in one situation.
#include "tests/sim/services/world.h"

namespace ringroad::service {
namespace {

class Service : public testing::Test {
 protected:
  void start(std::size_t count, const Replica::Options& options = {}) {
    for (std::size_t i = 0; i < count; ++i)
      replicas_.push_back(&world_.add_replica(consensus::kNodes[i % 3], options));
    await([&] {
      return std::ranges::all_of(replicas_,
                                 [](Recorder* one) { return one->replica.has_joined(); });
    });
  }
  void await(const std::function<bool()>& condition, Nanos limit = seconds(30)) {
    EXPECT_TRUE(world_.run_until(condition, limit));
  }
  std::uint64_t snapshot() {
    const std::uint64_t before = world_.status().snapshot.position();
    world_.wish_snapshot();
    await([&] { return world_.status().snapshot.position() > before; });
    return world_.status().snapshot.position();
  }
  std::size_t count(const std::string& text) {
    return std::ranges::count(replicas_[0]->lines, text, &Recorder::Line::text);
  }
  Nanos time_of(const std::string& text) {
    const auto line = std::ranges::find(replicas_[0]->lines, text, &Recorder::Line::text);
    return line == replicas_[0]->lines.end() ? kNever : line->time;
  }
  std::size_t streams_under(std::string_view prefix) {
    const auto& map = world_.cluster.any(1).machine().state().streams.map();
    return std::count_if(map.begin(), map.end(), [&](const auto& one) {
      return text_in(one.first.bytes()).starts_with(prefix);
    });
  }

  World world_;
  std::vector<Recorder*> replicas_;
};

TEST_F(Service, OneReplicaRepliesAndOnePublishes) {
  start(3);
  Caller& caller = world_.add_caller(1);
  for (int i = 0; i < 20; ++i) world_.call(caller, 1);
  world_.notes_sent = world_.requests[Kind::kPublishOutput] = 0;
  for (int i = 0; i < 100; ++i) world_.call(caller, 1);
  EXPECT_EQ(caller.replies[120], "c119");
  EXPECT_LT(world_.notes_sent, 110U);
  EXPECT_LT(world_.requests[Kind::kPublishOutput], 110U);
  await([&] { return world_.status().events == 120; });
  EXPECT_EQ(world_.events("odd"), World::events_of(*replicas_[0], "odd"));
  EXPECT_GT(world_.status().commit_time, Nanos{});
}

TEST_F(Service, CommandsAndRepliesOfAllSizesPass) {
  start(1);
  Caller& caller = world_.add_caller(2);
  caller.commands = {"", std::string(kDataBytesMax, 'x'), "huge", std::string(kDataBytesMax, 'y'),
                     "z"};
  world_.call(caller, 0);
  for (const std::uint64_t number : {1, 2, 4, 5})
    EXPECT_EQ(caller.replies[number], caller.commands[number - 1]);
  EXPECT_EQ(caller.replies[3], std::to_string(DIST_NET_TOO_LARGE));
}

TEST_F(Service, AnotherReplicaAnswersAndPublishesSoonAfterOneIsKilled) {
  start(3);
  Caller& caller = world_.add_caller(1);
  for (Recorder* const replica : std::span(replicas_).first(2)) {
    world_.call(caller, 10);
    replica->is_halted = true;
    const Nanos killed_at = world_.cluster.now();
    world_.call(caller, 10);
    EXPECT_LT(world_.cluster.now() - killed_at, milliseconds(100));
    await([&] { return world_.status().events == caller.commands.size(); }, milliseconds(400));
  }
}

TEST_F(Service, ANamedClientContinuesBehindItsLastCommandAndReplacesItsEarlierRun) {
  start(2);
  Caller& first = world_.add_caller(1, "gate");
  world_.call(first, 5);
  Caller& second = world_.add_caller(2, "gate");
  second.commands = first.commands;
  world_.call(second, 3);
  EXPECT_EQ(second.replies.begin()->first, 1U) << "they were not confirmed";
  EXPECT_EQ(count("gate#5 c4"), 1U);
  EXPECT_EQ(count("end gate"), 1U);
  first.commands.emplace_back("late");
  await([&] { return first.error() == DIST_NET_REPLACED; });
  EXPECT_EQ(replicas_[0]->lines.size(), 9U);
}

TEST_F(Service, ReplicasSeeTheEndOfAKilledClientButNotOfAnIdleOne) {
  start(2);
  Caller &killed = world_.add_caller(1, "killed"), &idle = world_.add_caller(1, "idle");
  world_.call(killed, 1);
  world_.call(idle, 1);
  killed.is_halted = true;
  world_.run_for(seconds(20));
  EXPECT_EQ(count("end killed"), 1U);
  EXPECT_EQ(count("end idle"), 0U);
  EXPECT_GT(time_of("end killed") - time_of("killed#1 c0"), seconds(2));
  killed.is_halted = false;
  world_.call(killed, 1);
  EXPECT_EQ(count("killed#2 c1"), 1U);
}

TEST_F(Service, ATimerFiresOnceOnTimeAndOutlastsItsReplicas) {
  start(3);
  Caller& caller = world_.add_caller(1, "a");
  caller.commands = {"timer 1 500", "timer 2 500", "cancel 2", "timer 3 20000"};
  world_.call(caller, 0);
  await([&] { return count("timer 1") == 1; });
  EXPECT_GE(time_of("timer 1") - time_of("a#1 timer 1 500"), milliseconds(500));
  EXPECT_LT(time_of("timer 1") - time_of("a#1 timer 1 500"), milliseconds(520));
  snapshot();
  for (Recorder* const replica : std::exchange(replicas_, {})) replica->is_halted = true;
  world_.run_for(seconds(10));
  start(1);
  const std::uint64_t entries = world_.stream().last;
  world_.run_for(seconds(15));
  EXPECT_EQ(count("timer 1") + count("timer 2"), 1U);
  EXPECT_LT(time_of("timer 3") - time_of("a#4 timer 3 20000"), milliseconds(20'020));
  EXPECT_LT(world_.stream().last - entries, 5U);
}

TEST_F(Service, OneWrongClockDoesNotMoveItsTime) {
  start(1);
  Caller &right = world_.add_caller(1, "right"), &wrong = world_.add_caller(2, "wrong");
  world_.call(right, 1);
  world_.run_for(seconds(2));
  world_.cluster.set_clock_error(2, seconds(86'400));
  for (int i = 0; i < 3; ++i, world_.run_for(seconds(1))) world_.call(wrong, 1);
  EXPECT_LT(time_of("wrong#3 c2") - time_of("right#1 c0"), seconds(5));
  EXPECT_GT(time_of("wrong#3 c2") - time_of("wrong#1 c0"), milliseconds(1'500));
}

TEST_F(Service, ALateReplicaLoadsALargeSnapshotWhileTheOthersServe) {
  start(2);
  for (Recorder* const replica : replicas_) replica->padding_bytes = 12 << 20;
  Caller& caller = world_.add_caller(1);
  world_.call(caller, 100);
  Recorder& late = world_.add_replica(3);
  await([&] { return late.lines.size() == 100; });
  late.is_halted = true;
  await([&] { return world_.status().replicas.size() == 2; });
  EXPECT_EQ(world_.stream().first, 1U);
  for (int i = 0; i < 2; ++i) {
    world_.call(caller, 100);
    const std::uint64_t position = snapshot();
    await([&] { return world_.stream().first == position + 1; });
  }
  EXPECT_EQ(streams_under("p/") + streams_under("s/"), 1U);
  late.is_halted = false;
  world_.call(caller, 100);
  await([&] { return late.lines == replicas_[0]->lines; });
  EXPECT_EQ(late.loaded_versions.size(), 1U);
}

TEST_F(Service, ASnapshotWhoseReplicaDiesIsMadeAgain) {
  start(3);
  for (Recorder* const replica : replicas_) {
    replica->padding_bytes = 10 << 20;
    replica->on_saved = [this, replica] {
      if (world_.stream().service.value().storer != replica->replica.lease()) return;
      replica->is_halted = true;
      for (Recorder* const other : replicas_) {
        if (other != replica) other->on_saved = {};
      }
    };
  }
  snapshot();
  EXPECT_EQ(std::ranges::count(replicas_, true, &Recorder::is_halted), 1);
  EXPECT_EQ(streams_under("s/"), 0U);
}

TEST_F(Service, AReplicaThatAMajorityContradictsStops) {
  for (const auto fault : {&Recorder::reply_fault, &Recorder::snapshot_fault}) {
    start(3 - replicas_.size());
    Recorder& odd = *replicas_.back();
    odd.*fault = " ";
    world_.call(world_.add_caller(1), 10);
    const std::uint64_t first = world_.stream().first;
    world_.wish_snapshot();
    await([&] { return odd.error() == DIST_NET_DIVERGED; });
    world_.wish_snapshot();
    world_.run_for(seconds(5));
    EXPECT_TRUE(world_.status().has_difference());
    if (fault == &Recorder::reply_fault) {
      EXPECT_EQ(world_.stream().first, first);
    }
    EXPECT_EQ(replicas_[0]->error() | replicas_[1]->error(), DIST_NET_SUCCESS);
    odd.is_halted = true;
    replicas_.pop_back();
    await([&] { return world_.stream().first + 2 >= world_.stream().last; });
  }
  EXPECT_EQ(world_.status().outvoted_total, 2U);
}

TEST_F(Service, TwoReplicasThatDifferKeepTheLog) {
  start(2);
  replicas_[0]->snapshot_fault = " ";
  world_.call(world_.add_caller(1), 10);
  world_.wish_snapshot();
  world_.run_for(seconds(10));
  EXPECT_TRUE(world_.status().has_difference());
  EXPECT_EQ(world_.stream().first, 1U);
  EXPECT_EQ(replicas_[0]->error() | replicas_[1]->error(), DIST_NET_SUCCESS);
  EXPECT_LE(streams_under("p/"), 1U);

  replicas_[1]->is_halted = true;
  world_.run_for(seconds(20));
  EXPECT_EQ(world_.stream().first, 1U) << "the one that is left may be wrong";
  replicas_[0]->is_halted = true;
  start(2);
  await([&] { return world_.stream().first > 1; });
}

TEST_F(Service, ASaveMayComputeForLongerThanALease) {
  start(1);
  int saves = 0;
  replicas_[0]->on_saved = [&] {
    ++saves;
    world_.run_for(seconds(20));
  };
  const LeaseId lease = replicas_[0]->replica.lease();
  snapshot();
  world_.run_for(seconds(5));
  EXPECT_EQ(saves, 1);
  EXPECT_EQ(replicas_[0]->replica.lease(), lease);
}

TEST(ServiceClients, TheOneThatEndedFirstIsForgottenFirst) {
  Clients clients;
  const auto end = [&clients](ClientRecord* client, std::uint64_t position) {
    client->ended_at = position;
    clients.set_lease(*client, machine::kNoLease);
  };
  ClientRecord* const oldest = clients.add(1, "", 1);
  for (std::uint64_t id = 2; id < 2000; ++id) end(clients.add(id, "", id), id);
  end(oldest, 2000);
  EXPECT_NE(clients.find(1), nullptr);
  EXPECT_EQ(clients.find(2), nullptr);
}

TEST_F(Service, SnapshotsHaveTheLowestVersionDuringAnUpgrade) {
  start(2, {.version = 1});
  start(2, {.version = 2});
  replicas_[2]->snapshot_fault = replicas_[3]->snapshot_fault = " ";
  world_.call(world_.add_caller(1), 10);
  world_.run_for(seconds(1));
  for (int i = 0; i < 4; ++i) {
    snapshot();
    EXPECT_EQ(world_.status().snapshot.version, 1U);
  }
  replicas_[0]->is_halted = replicas_[1]->is_halted = true;
  snapshot();
  EXPECT_EQ(world_.status().snapshot.version, 2U);
  EXPECT_FALSE(world_.status().has_difference());
  const Recorder& old = world_.add_replica(1, {.version = 1});
  await([&] { return old.error() == DIST_NET_BAD_SNAPSHOT; });
}

TEST_F(Service, AFullTopicHoldsBackTheSnapshotAndNamesItself) {
  start(2);
  const machine::Keep small{.when_full = machine::WhenFull::kRefuse, .bytes_max = 1000};
  ASSERT_TRUE(is_ok(world_.cluster.told(1, machine::declare("t/odd", small))));
  world_.call(world_.add_caller(1), 200);
  world_.wish_snapshot();
  world_.run_for(seconds(5));
  EXPECT_EQ(world_.stream().first, 1U);
  EXPECT_TRUE(std::ranges::any_of(world_.status().replicas, [](const auto& one) {
    return one.report.problem.contains("odd") && one.report.problem.contains("of at most 1000");
  }));
  ASSERT_TRUE(is_ok(world_.cluster.told(1, machine::declare("t/odd"))));
  await([&] { return world_.stream().first > 1; });
  EXPECT_EQ(world_.events("odd"), World::events_of(*replicas_[0], "odd"));
}

TEST_F(Service, OnlyItsRemovalChangesItsLogFromOutside) {
  start(1);
  Caller& caller = world_.add_caller(1);
  world_.call(caller, 1);
  snapshot();
  EXPECT_FALSE(is_ok(world_.cluster.told(1, machine::declare("v/book"))));
  EXPECT_FALSE(is_ok(world_.cluster.told(1, machine::publish("v/book", {machine::entry_of("")}))));
  ASSERT_TRUE(is_ok(world_.cluster.told(1, machine::remove_stream("v/book"))));
  caller.commands.emplace_back("late");
  await([&] {
    return caller.error() == DIST_NET_NO_SUCH_SERVICE && replicas_[0]->error() == caller.error();
  });
  EXPECT_EQ(streams_under("v/") + streams_under("p/"), 0U);
}

}  // namespace
}  // namespace ringroad::service
