// Which agent gets a call, and how its handler learns that the caller has left.
#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

using Call = std::shared_ptr<Source>;

Call call(Team& team, Agent& caller, const std::string& name = "work",
          Nanos timeout = seconds(600)) {
  Call made;
  EXPECT_EQ(begin_call(caller, name, bytes_in("call"), team.now() + timeout, made), DIST_AGENT_OK)
      << last_error();
  return made;
}

bool have_replies(const std::vector<Call>& calls) {
  return std::ranges::all_of(calls, &Source::has_message);
}

TEST(Calls, GoToAWorkerThatIsFullOfJobs) {
  Team team;
  team.hire("only",
            [](const Message& one) { return Plan{seconds(one.kind == DIST_AGENT_JOB ? 1 : 0)}; },
            {.window = 16});
  team.submit(16);
  team.run_for(milliseconds(500));
  const std::string data(300'000, 'c');
  std::shared_ptr<Source> call;
  MessagePointer reply;
  ASSERT_EQ(begin_call(*team.boss, "work", bytes_in(data), team.now() + seconds(2), call),
            DIST_AGENT_OK);
  ASSERT_EQ(call->next(team.soon(), reply), DIST_AGENT_OK);
  EXPECT_TRUE(reply->text() == data);
}

TEST(Calls, WaitForSpaceAtAFullAgentUntilTheirTimeout) {
  Team team;
  std::shared_ptr<Source> service;
  ASSERT_EQ(serve(team.open("full", 2), "work", "q/work", 1, team.soon(), service), DIST_AGENT_OK);
  const std::string data(kDataBytesMax, 'c');
  std::vector<Call> calls(4);
  for (Call& one : calls)
    ASSERT_EQ(begin_call(*team.boss, "work", bytes_in(data), team.soon(), one), DIST_AGENT_OK);
  team.run_for(seconds(1));
  calls.push_back(call(team, *team.boss));

  MessagePointer message;
  EXPECT_EQ(call(team, *team.boss, "work", seconds(3))->next(team.soon(), message),
            DIST_AGENT_FULL);
  EXPECT_NE(std::string_view(last_error()).find("has not run; fix:"), std::string_view::npos);

  for (std::size_t i = 0; i < calls.size(); ++i) {
    ASSERT_EQ(service->next(team.soon(), message), DIST_AGENT_OK);
    ASSERT_EQ(service->answer(*message, Note::Type::kReply, {}), DIST_AGENT_OK);
  }
  EXPECT_TRUE(team.run_until([&] { return have_replies(calls); }));
  EXPECT_EQ(service->next(team.now() + seconds(5), message), DIST_AGENT_TIMEOUT);
}

TEST(Calls, ThatWaitForSpaceAreSentAgainAtALimitedRate) {
  Team team;
  std::shared_ptr<Source> service;
  ASSERT_EQ(serve(team.open("full", 2), "work", "q/work", 1, team.soon(), service), DIST_AGENT_OK);
  const std::string data(8 << 20, 'c');
  std::vector<Call> calls(40);
  for (Call& one : calls) {
    ASSERT_EQ(begin_call(*team.boss, "work", bytes_in(data), team.now() + seconds(600), one),
              DIST_AGENT_OK);
  }
  team.run_for(seconds(5));
  const std::uint64_t before = team.boss->last_call;  // each sending takes a number
  team.run_for(seconds(5));
  EXPECT_GT(team.boss->last_call, before);
  EXPECT_LE(team.boss->last_call - before, 21U) << "32 MiB a second";
}

TEST(Calls, AvoidAnAgentThatRunsALongJob) {
  Team team;
  const auto handler = [](const Message& one) {
    return Plan{seconds(one.kind == DIST_AGENT_JOB ? 25 : 0)};
  };
  for (const char* name : {"ann", "ben"}) team.hire(name, handler);
  team.submit(1);
  team.run_for(seconds(1));
  for (int i = 0; i < 10; ++i) {
    const Call one = call(team, *team.boss);
    EXPECT_TRUE(team.run_until([&] { return one->has_message(); }, milliseconds(100)));
  }
  EXPECT_EQ(team.starts.size(), 11U) << "each runs once";
}

TEST(Calls, StarveNoJob) {
  for (const Nanos time : {milliseconds(300), seconds(5)}) {
    Team team;
    team.hire("only", always({time}));
    std::vector<Call> calls = {call(team, *team.boss), call(team, *team.boss)};
    team.submit(3);
    EXPECT_TRUE(team.run_until(
        [&] {
          for (Call& one : calls) one = one->has_message() ? call(team, *team.boss) : one;
          return team.results.size() == 3;
        },
        time * 20));
  }
}

TEST(Calls, ThatWaitMoveToAnAgentThatComesLater) {
  for (const std::size_t count : {1, 10, 1000}) {
    Team team;
    team.hire("hung", always({seconds(500)}));
    const Call first = call(team, *team.boss);
    std::vector<Call> calls;
    for (std::size_t i = 0; i < count; ++i) calls.push_back(call(team, *team.boss));
    team.run_for(seconds(5));
    team.hire("new", always({}), {.threads = 4});
    EXPECT_TRUE(team.run_until([&] { return have_replies(calls); }, seconds(3)));
    EXPECT_EQ(team.starts.size(), count + 1);
  }
}

TEST(Calls, ToTwoServicesInTurnReachAllAgents) {
  Team team;
  std::vector<std::shared_ptr<Source>> services(4);
  for (std::size_t i = 0; i < services.size(); ++i) {
    const std::string name = i % 2 == 0 ? "even" : "odd";
    ASSERT_EQ(serve(team.open(join("w", std::to_string(i))), name, "q/" + name, 1, team.soon(),
                    services[i]),
              DIST_AGENT_OK);
  }
  for (int i = 0; i < 4; ++i) call(team, *team.boss, i % 2 == 0 ? "even" : "odd");
  EXPECT_TRUE(team.run_until([&] { return have_replies(services); }, milliseconds(10)));
}

TEST(Calls, NeverWaitWhileAHandlerIsIdle) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    Team team(seed);
    for (const char* name : {"a", "b", "c"}) {
      team.hire(name,
                [&](const Message&) {
                  return Plan{milliseconds(team.prng.below(team.prng.below(5) == 0 ? 5000 : 100))};
                },
                {.threads = 1 + team.prng.below(3)});
    }
    const std::array callers = {team.boss, &team.open("other", 3)};
    std::vector<Call> calls;
    Nanos all_started_at;
    while (calls.size() < 100 || !have_replies(calls)) {
      if (calls.size() < 100 && team.prng.below(50) == 0)
        calls.push_back(call(team, *callers[team.prng.below(2)]));
      team.step();
      if (team.starts.size() == calls.size()) all_started_at = team.now();
      for (const auto& [worker, since] : team.idle_since)
        ASSERT_LT(team.now() - std::max(since, all_started_at), milliseconds(700))
            << "seed " << seed;
    }
    EXPECT_EQ(team.starts.size(), 100U);
  }
}

// Each call's data is its number and padding. The handler returns it in three parts.
TEST(Calls, RunOnceAndGetAllPartsInOrderWhileLinksBreak) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    Team team(seed);
    std::multiset<int> runs;
    for (const char* name : {"a", "b"}) {
      team.hire(name, [&](const Message& one) {
        runs.insert(std::stoi(std::string(one.text())));
        for (const char* part : {"0", "1"})
          EXPECT_EQ(one.source->answer(one, Note::Type::kPart, bytes_in(part)), DIST_AGENT_OK);
        return Plan{milliseconds(team.prng.below(team.prng.below(20) == 0 ? 1000 : 5))};
      });
    }
    team.message_faults_percent = 15;
    std::vector<std::string> sent;
    std::vector<Call> calls(200);
    for (Call& one : calls) {
      sent.push_back(
          std::to_string(sent.size()).append(team.prng.below(20) == 0 ? 70'000 : 0, '.'));
      ASSERT_EQ(begin_call(*team.boss, "work", bytes_in(sent.back()), team.soon(), one),
                DIST_AGENT_OK);
      team.run_for(milliseconds(team.prng.below(20)));
    }
    for (std::size_t i = 0; i < calls.size(); ++i) {
      for (const std::string& expected : {std::string("0"), std::string("1"), sent[i]}) {
        MessagePointer part;
        ASSERT_EQ(calls[i]->next(team.soon(), part), DIST_AGENT_OK) << last_error();
        ASSERT_TRUE(part->text() == expected) << part->text().substr(0, 100);
      }
    }
    team.run_for(seconds(5));
    EXPECT_EQ(runs.size(), calls.size());
  }
}

TEST(Calls, GetTheirReplyAfterAnOutageAsLongAsARestart) {
  Team team;
  team.hire("only", always({seconds(1)}));
  const Call one = call(team, *team.boss);
  team.run_for(milliseconds(500));
  team.message_faults_percent = 100;
  team.run_for(seconds(120));
  team.message_faults_percent = 0;
  MessagePointer reply;
  ASSERT_EQ(one->next(team.now() + seconds(3), reply), DIST_AGENT_OK);
  EXPECT_EQ(reply->kind, DIST_AGENT_REPLY);
}

TEST(Calls, GetTheReplyOfAnAgentThatClosesJustAfterAnOutage) {
  Team team;
  Agent& worker = team.hire("only", always({seconds(1)}));
  const Call one = call(team, *team.boss);
  team.run_for(milliseconds(500));
  team.message_faults_percent = 100;
  team.run_for(seconds(20));
  team.message_faults_percent = 0;
  worker.close();
  MessagePointer reply;
  ASSERT_EQ(one->next(team.soon(), reply), DIST_AGENT_OK);
  EXPECT_EQ(reply->kind, DIST_AGENT_REPLY);
}

TEST(LostCalls, OfACallerThatDiedDoNotCountAgainstLaterCallsOrOtherCallers) {
  const Address dead{1, 10}, other{2, 10};
  constexpr std::uint64_t kFirst = 123'456'789, kCount = 3 * LostCalls::kEntriesMax;
  LostCalls lost;
  for (std::uint64_t i = 0; i < kCount; ++i) lost.add(dead, kFirst + i, kNever, {});
  EXPECT_TRUE(lost.contains(dead, kFirst) && lost.contains(dead, kFirst + kCount - 1));
  EXPECT_FALSE(lost.contains(dead, kFirst + kCount));
  EXPECT_FALSE(lost.contains(other, kFirst) || lost.forgotten_at());
}

TEST(LostCalls, AreRecordedOnlyForRepliesAndUntilTheirDeadline) {
  Team team;
  const Address away = team.open("away", 2).line().address();
  ReliableSender& sender = team.boss->reliable_sender();
  team.message_faults_percent = 100;
  const Nanos deadline = team.now() + ReliableSender::kRetryTime + seconds(5);
  sender.send(away, 1, {}, deadline);
  sender.tell(away, std::uint64_t{1} << 30, {});
  team.run_for(deadline - team.now() - seconds(1));
  EXPECT_EQ(sender.lost_calls().size(), 1U);
  team.run_for(seconds(1));
  sender.tell(away, 2, {});
  EXPECT_EQ(sender.lost_calls().size(), 0U);
}

TEST(LostCalls, ThatOverflowPutOnlyEarlierCallsInDoubt) {
  for (const bool is_earlier : {true, false}) {
    Team team;
    Agent& worker = team.hire("only", always({}));
    LostCalls& lost = worker.reliable_sender().lost_calls();
    const auto overflow = [&] {
      for (std::uint32_t type = 0; type <= LostCalls::kEntriesMax; ++type)
        lost.add({3, type}, 1, kNever, team.now());
      team.run_for(seconds(1));
    };
    if (!is_earlier) overflow();
    ASSERT_EQ(team.boss->directory().sync(team.soon()), DIST_AGENT_OK);
    team.loses_messages = true;
    const Call one = call(team, *team.boss);
    if (is_earlier) overflow();
    team.loses_messages = false;
    MessagePointer reply;
    ASSERT_EQ(one->next(team.soon(), reply), DIST_AGENT_OK);
    EXPECT_EQ(reply->kind, is_earlier ? DIST_AGENT_FAILURE : DIST_AGENT_REPLY);
    EXPECT_EQ(team.starts.size(), is_earlier ? 0U : 1U);
    EXPECT_EQ(lost.size(), LostCalls::kEntriesMax);
  }
}

TEST(Courier, KeepsNothingOfANoteThatWasDroppedBetweenTwoPieces) {
  std::vector<std::uint64_t> sent, unsent;
  Courier courier(
      [&](const Address&, Bytes, std::uint64_t token) {
        sent.push_back(token);
        return sent.size() == 1 ? DIST_NET_SUCCESS : DIST_NET_NOT_CONNECTED;
      },
      1, 1024);
  ASSERT_EQ(courier.send({2, 2}, Buffer(4096), 7, {}), DIST_NET_SUCCESS);
  courier.poll({}, unsent);
  EXPECT_EQ(courier.on_outcome(unsent.at(0), DIST_NET_NOT_SENT), DIST_NET_NOT_SENT);
  EXPECT_FALSE(courier.on_outcome(sent.front(), DIST_NET_UNKNOWN));
  EXPECT_EQ(courier.on_outcome(7, DIST_NET_DELIVERED), DIST_NET_DELIVERED);
}

TEST(Calls, OfACallerThatWasAwayFailIfTheHandlerStoppedEarly) {
  for (const bool stops : {true, false}) {
    Team team;
    team.hire("only", always({seconds(8)}), {.heeds_revocation = stops});
    Agent& caller = team.open("caller", 3);
    const Call one = call(team, caller);
    team.run_for(seconds(1));
    World::halt(caller);
    team.run_for(seconds(6));
    World::halt(caller, false);
    MessagePointer reply;
    ASSERT_EQ(one->next(team.soon(), reply), DIST_AGENT_OK);
    EXPECT_EQ(reply->kind, stops ? DIST_AGENT_FAILURE : DIST_AGENT_REPLY) << reply->text();
  }
}

TEST(Calls, AreRevokedWhenTheCallerLeaves) {
  enum class How : std::uint8_t { kClosesCall, kClosesAgent, kTimesOut, kIsKilled };
  for (const How how : {How::kClosesCall, How::kClosesAgent, How::kTimesOut, How::kIsKilled}) {
    Team team;
    Agent& worker = team.hire("only", always({seconds(100)}), {.heeds_revocation = true});
    Source& service = *worker.services.at("work");
    Agent& caller = team.open("caller", 3);
    ASSERT_EQ(caller.directory().sync(team.soon()), DIST_AGENT_OK);  // for equal deadlines
    const Nanos timeout = seconds(how == How::kTimesOut ? 2 : 600);
    const std::array calls = {call(team, caller, "work", timeout),
                              call(team, caller, "work", timeout)};
    team.run_for(milliseconds(1900));
    EXPECT_EQ(team.revocations + service.revocations(), 0U);
    if (how == How::kClosesCall) std::ranges::for_each(calls, &Source::close);
    if (how == How::kClosesAgent) caller.close();
    if (how == How::kIsKilled) World::halt(caller);
    team.run_for(milliseconds(how == How::kIsKilled ? 3500 : 500));
    EXPECT_EQ(team.revocations, 1U);
    EXPECT_EQ(team.starts.size(), 1U) << "the waiting call never starts";
    EXPECT_TRUE(worker.open_calls.empty());
  }
}

}  // namespace
}  // namespace ringroad::agent
