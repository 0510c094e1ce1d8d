// What finished jobs and inboxes leave behind, the order of an inbox, and room for lease renewals.
#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

std::uint64_t queue_file_bytes(Team& team, std::uint16_t node) {
  std::uint64_t bytes = 0;
  for (const std::string& name : team.cluster.stream_files(node)) {
    if (stream::file_key_of(name).value_or(stream::FileKey{}).first != team.queue().id) continue;
    bytes += *(*team.cluster.files(node).open(name, raft::durable::OpenMode::kRead))->size();
  }
  return bytes;
}

void send(Team& team, const std::string& to, const std::string& text) {
  const dist_agent_bytes_t data{text.data(), text.size()};
  dist_agent_written_t written{};
  ASSERT_EQ(
      append(*team.boss, "i/" + to, team.boss->new_entry(1), {&data, 1}, team.soon(), written),
      DIST_AGENT_OK);
}

// Opens the inbox for one message.
std::string read_one(Team& team, Agent& reader, std::uint32_t window,
                     Note::Type answer = Note::Type::kReply) {
  std::shared_ptr<Source> inbox;
  MessagePointer message;
  RR_CHECK(serve(reader, "", "i/" + reader.name(), window, {}, inbox) == DIST_AGENT_OK);
  RR_CHECK(inbox->next(team.soon(), message) == DIST_AGENT_OK);
  EXPECT_EQ(inbox->answer(*message, answer, {}), DIST_AGENT_OK);
  inbox->close();
  return std::string(message->text());
}

TEST(Space, FinishedJobsBehindOpenOnesFreeTheLimitAndTheDisk) {
  Team team;
  team.declare([](auto& keep) {
    keep.bytes_max = 8 << 20;
    keep.when_full = machine::WhenFull::kRefuse;
  });
  team.hire("only", [](const Message& job) { return Plan{seconds(job.text() == "slow" ? 90 : 0)}; },
            {.threads = 2, .window = 64});
  team.submit(1, "slow");
  team.cluster.kill(3);
  for (std::size_t round = 1; round <= 20; ++round) {
    team.submit(100, std::string(10'000, 'j'));
    if (round % 8 == 0) team.submit(1, "delayed", {.delay = seconds(60)});
    ASSERT_TRUE(team.run_until([&] { return team.results.size() == 100 * round; }));
  }
  team.submit(1, std::string(1 << 20, 'j'));
  team.run_for(seconds(3));
  EXPECT_LT(team.queue().bytes, 50'000U);
  EXPECT_LT(queue_file_bytes(team, 1), 5U << 20) << "only the last file stays whole";
  team.cluster.start(3);
  team.cluster.cut_power(1, raft::durable::Unflushed::kSome);
  team.cluster.start(1);
  for (const std::uint16_t node : consensus::kNodes) {
    ASSERT_TRUE(team.run_until([&] { return team.cluster.any(node).has_whole_streams(); }));
    EXPECT_EQ(team.cluster.any(node).counts().streams.damaged_files, 0U);
  }
  EXPECT_EQ(team.finish(seconds(90)), 2004U);
  EXPECT_EQ(team.index().lost_entries() + team.index().tables().has_rows(team.queue().id), 0U);
}

TEST(Space, AMemberFetchesScatteredJobsIntoFewFiles) {
  Team team;
  team.cluster.kill(3);
  for (int i = 0; i < 400; ++i) {
    const std::uint64_t id = team.submit(2);
    ASSERT_EQ(team.cancel(id), DIST_AGENT_OK);
  }
  team.cluster.start(3);
  ASSERT_TRUE(team.run_until([&] { return team.cluster.any(3).has_whole_streams(); }));
  EXPECT_GT(team.cluster.any(3).counts().streams.entries_fetched, 400U);
  EXPECT_LT(team.cluster.stream_files(3).size(), 10U);
  team.cluster.kill(3);
  team.cluster.start(3);
  team.hire("only", always({}), {.node = 3});
  EXPECT_EQ(team.finish(), 400U);
  EXPECT_EQ(team.cluster.any(3).counts().streams.entries_fetched, 0U);
}

TEST(Space, ARemovedQueueLeavesNoRows) {
  Team team;
  team.submit(20'000, "job", {.delay = seconds(100)});
  EXPECT_EQ(team.cancel(team.submit(1, "job", {.key = "key"})), DIST_AGENT_OK);
  team.cluster.told(1, machine::remove_stream("q/work"));
  EXPECT_GT(team.index().tables().rows(), 0U);
  EXPECT_TRUE(team.run_until([&] { return team.index().tables().rows() == 0; }, seconds(1)));
}

TEST(Inboxes, EmptyOnesWithoutSettingsAreRemoved) {
  Team team;
  const std::size_t before = team.index().map().size();
  team.declare([](auto& keep) { keep.attempts_max = 9; }, "i/declared");
  send(team, "away", "kept");
  for (int i = 0; i < 200; ++i) {
    Agent& reader = team.open(join("reader", std::to_string(i)));
    send(team, reader.name(), "hello");
    EXPECT_EQ(read_one(team, reader, 1), "hello");
    reader.close();
    World::halt(reader);
  }
  team.run_for(seconds(61));
  EXPECT_EQ(team.index().map().size(), before + 2);
  send(team, "reader0", "again");
  EXPECT_EQ(read_one(team, team.open("reader0"), 1), "again");
  EXPECT_EQ(read_one(team, team.open("away"), 1), "kept");
}

TEST(Inboxes, KeepTheirOrderOverReopeningAndFailures) {
  for (const std::uint32_t window : {1, 8}) {
    Team team;
    Agent& reader = team.open("reader", 2);
    for (int i = 0; i < 30; ++i) send(team, "reader", std::to_string(i));
    for (int i = 0; i < 30; ++i) {
      if (i % 7 == 3) {
        EXPECT_EQ(read_one(team, reader, window, Note::Type::kFailure), std::to_string(i));
      }
      EXPECT_EQ(read_one(team, reader, window), std::to_string(i));
    }
  }
}

TEST(Inboxes, KeepOrderAndAttemptsWhenAClosedReaderPasses) {
  Team team;
  Agent& reader = team.open("reader", 2);
  for (const char* text : {"first", "second"}) send(team, "reader", text);
  for (int i = 0; i < 8; ++i) {
    std::shared_ptr<Source> inbox;
    MessagePointer message;
    ASSERT_EQ(serve(reader, "", "i/reader", 1, team.soon(), inbox), DIST_AGENT_OK);
    ASSERT_EQ(inbox->next(team.now() + milliseconds(500), message), DIST_AGENT_OK);
    EXPECT_EQ(message->text(), "first");
    EXPECT_EQ(message->attempt, 1U);
    inbox->close();
    ASSERT_EQ(inbox->give_up(*message, {.verdict = machine::Verdict::kPassed}), DIST_AGENT_OK);
  }
}

TEST(StreamBytes, ALeaseRenewalPassesWaitingWrites) {
  Team team;
  team.declare([](auto&) {}, "t/bulk");
  const std::string entry = machine::entry_of(std::string(60'000, 'e'));
  for (int i = 0; i < 200; ++i) team.cluster.ask(1, machine::publish("t/bulk", {entry}));
  EXPECT_TRUE(is_ok(
      team.cluster.told(1, {.kind = Kind::kKeepLease, .lease = team.boss->presence().lease()})));
  const auto entries = [&] { return team.index().find(bytes_in("t/bulk"))->last; };
  EXPECT_LE(entries(), 35U) << "2 MiB";
  EXPECT_TRUE(team.run_until([&] { return entries() == 200; }));
}

}  // namespace
}  // namespace ringroad::agent
