// Three replicas under requests that are costly in sum. ReplicaCluster fails a test in which a pass
// does too much work.
#include "tests/unit/stream/index_commands.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

class Overload : public testing::Test {
 protected:
  Overload() : cluster_(1, {}) {
    EXPECT_TRUE(is_ok(cluster_.told(cluster_.leader(), machine::index_of("t/t"))));
  }

  // Each with a subject of its own.
  Told post(int count, std::size_t padding = 0, Nanos time_to_live = {}) {
    const std::string payload = machine::entry_of("");
    machine::OfStream made{{.kind = machine::Kind::kPost, .key = machine::bytes_of("t/t")}};
    for (int i = 0; i < count; ++i) {
      const std::string subject = std::to_string(++posted_).append(padding, 'x').append(".user");
      machine::append_item(
          machine::PostItem{.payload = machine::bytes_of(payload),
                            .terms = machine::PostTerms{.subject = machine::bytes_of(subject),
                                                        .time_to_live = time_to_live}},
          made.value);
    }
    return cluster_.told(1, made);
  }
  const machine::Machine& first() { return cluster_.any(1).machine(); }

  // Returns the work that node 1 does until it has answered `bystander`, which comes last.
  std::uint64_t work_ahead(const std::vector<std::uint64_t>& others,
                           const machine::Request& bystander) {
    const std::uint64_t before = first().work();
    EXPECT_EQ(cluster_.told(1, bystander).outcome, RegistryOutcome::kDone);
    const std::uint64_t work = first().work() - before;
    for (const std::uint64_t one : others) EXPECT_TRUE(is_ok(cluster_.await(one)));
    EXPECT_GE(first().work() - before, others.size() * machine::kStepWork);
    return work;
  }

  StreamCluster cluster_;
  int posted_ = 0;
};

TEST_F(Overload, AWriteAndAReadPassManyCostlyRequests) {
  for (int i = 0; i < 50; ++i) post(500);
  std::vector<std::uint64_t> commands(100), queries(100);
  for (std::size_t i = 0; i < commands.size(); ++i) {
    commands[i] = cluster_.ask(
        1, machine::group_of("t/t", std::to_string(i), {.filter = machine::bytes_of("*.user")}));
  }
  EXPECT_LT(work_ahead(commands, machine::put("key", "value")), 20 * machine::kStepWork);
  for (std::uint64_t& query : queries) {
    query = cluster_.ask(1, machine::Request{.kind = machine::Kind::kFindEntry,
                                             .key = machine::bytes_of("t/t"),
                                             .value = machine::bytes_of("*.model"),
                                             .position = machine::LogPosition{1}});
  }
  EXPECT_LT(work_ahead(queries, machine::get("key")), 4 * machine::kStepWork);
}

TEST_F(Overload, MassExpiryDoesNotWaitForTheUsualClock) {
  for (int i = 0; i < 50; ++i) post(500, 0, seconds(1));
  cluster_.run_until([&] { return first().state().streams.tables().rows() == 0; }, "all expired",
                     seconds(2));
}

TEST_F(Overload, ALargeAcknowledgementIsDoneInSteps) {
  const machine::Bytes topic = machine::bytes_of("t/t"), name = machine::bytes_of("g");
  const auto group = [&] {
    const machine::Streams& streams = first().state().streams;
    return *streams.tables().groups.named(streams.find(topic)->id, name);
  };
  for (int i = 0; i < 40; ++i) post(500);
  cluster_.told(1, machine::group_of("t/t", "g", {.rules = {.acks = machine::Acks::kAll}}));
  for (int i = 0; i < 100 && group().pending < 20'000; ++i) {
    machine::OfStream delivery{{.kind = machine::Kind::kDeliver,
                                .key = topic,
                                .end = name,
                                .revision = machine::Revision{group().deliveries},
                                .after = group().id}};
    for (std::uint64_t at = 1; at <= 500; ++at)
      machine::append_item(machine::OfferItem{group().delivered + at}, delivery.value);
    cluster_.told(1, delivery);
  }
  ASSERT_EQ(group().pending, 20'000U);
  machine::OfStream acknowledgement{
      {.kind = machine::Kind::kAcknowledge, .key = topic, .end = name}};
  for (const std::uint64_t position : {1U, 10'000U, 19'990U})
    machine::append_item(machine::Settlement{.position = position}, acknowledgement.value);
  int steps = 0;
  for (bool has_more = true; has_more && steps < 100; ++steps) {
    const Told told = cluster_.told(1, acknowledgement);
    ASSERT_TRUE(is_ok(told));
    has_more = told.answer.more;
  }
  EXPECT_EQ(group().pending, 10U);
  EXPECT_GT(steps, 2);
}

TEST_F(Overload, OneProgramsWatchesAndLeasesLeaveSomeToAnother) {
  ReplicaConfig config;
  config.requests.waiting_max = 64;
  config.limits.leases_max = 256;
  StreamCluster cluster(1, config);
  cluster.told(cluster.leader(), machine::index_of("t/t"));
  const auto watch =
      machine::encoded({.kind = machine::Kind::kWatch, .key = machine::bytes_of("k")});
  for (const std::uint32_t place : {1U, 2U}) {
    const Program program{place, 1};
    cluster.any(1).programs().set_name(program, place == 1 ? "greedy" : "modest");
    cluster.ask_as(program);
    int watches = 0, leases = 0;
    while (cluster.submit(
        1, {.bytes = watch, .consistency = Consistency::kStale, .waits = true, .program = program}))
      ++watches;
    while (is_ok(cluster.told(1, machine::grant(seconds(99))))) ++leases;
    EXPECT_EQ(watches, place == 1 ? 64 : 5);
    EXPECT_EQ(leases, place == 1 ? 224 : 15);
  }
}

TEST(LargestHolders, FindAProgramWhileItCreatesStreamsFasterThanTheSearchGoes) {
  machine::State state({});
  machine::Shares& shares = state.streams.tables().shares;
  LargestHolders largest;
  machine::HolderId stream = 0;
  for (int round = 1; round <= 4; ++round) {
    for (int i = 0; i < 5000; ++i) shares.add(++stream, StateTable::kMemory, 100);
    shares.add(machine::program_holder(0), StateTable::kMemory, 500'000);
    largest.update(state, milliseconds(20 * round));
    EXPECT_EQ(largest.of(StateTable::kMemory, state, Programs()).name, "an unnamed program");
  }
}

class SmallMember : public Overload {
 protected:
  void restart_with(std::uint64_t state_bytes_max) {
    ReplicaConfig config;
    config.state_bytes_max = state_bytes_max;
    cluster_.configure(config);
    cluster_.kill(3);
    cluster_.start(3);
    cluster_.run_until(
        [&] { return first().state().shares().state_bytes_max() == state_bytes_max; },
        "the new limit");
  }
};

TEST_F(SmallMember, SetsTheLimitOfAllAndTheRefusalNamesAFixThatWorks) {
  restart_with(machine::kStateBytesMin);
  Told last;
  while (is_ok(last) && posted_ < 10'000) last = post(12, 4000);
  EXPECT_NE(reason_in(last).find("budget of node 3; largest holder: topic t; fix: "),
            std::string::npos)
      << reason_in(last);
  const StateTableUse memory = cluster_.any(1).counts().tables.front();
  EXPECT_GE(memory.used, memory.limit);
  EXPECT_STREQ(memory.holder.data(), "topic t");
  restart_with(2 * machine::kStateBytesMin);
  EXPECT_TRUE(is_ok(post(12, 4000)));
}

TEST_F(SmallMember, AProgramWithManyKeyPrefixesLeavesTheReserve) {
  restart_with(machine::kStateBytesMin);
  const std::string value(50'000, 'v');
  cluster_.ask_as({1, 1});
  for (int i = 0; i < 450; ++i) cluster_.told(1, machine::put(std::to_string(i) + "/state", value));
  cluster_.ask_as({2, 1});
  for (int i = 0; i < 10; ++i)
    EXPECT_TRUE(is_ok(cluster_.told(1, machine::put("other/" + std::to_string(i), value))));
}

TEST_F(SmallMember, AProgramWhoseKeysAreGoneMayUseTheReserve) {
  restart_with(machine::kStateBytesMin);
  const std::string value(50'000, 'v');
  for (int i = 0; i < 200; ++i) {
    cluster_.ask_as({1, 1});
    cluster_.told(1, machine::put("own/key", value));
    cluster_.ask_as({2, 1});
    cluster_.told(1, machine::erase("own/key"));
  }
  while (is_ok(post(12, 4000)) && posted_ < 10'000) continue;
  cluster_.ask_as({1, 1});
  EXPECT_TRUE(is_ok(cluster_.told(1, machine::put("own/key", value))));
}

}  // namespace
}  // namespace ringroad::consensus
