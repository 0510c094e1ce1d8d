// The registry's client against the real replicated state, with a way between them that loses
// requests, replies and nodes as the test says.
#include "consensus/client/registry_client.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "consensus/client/consensus_questions.h"
#include "dataplane/base/prng.h"
#include "tests/unit/consensus_client/client_fixture.h"

namespace ringroad {
namespace {

using host::RegistryOutcome;
using machine::Kind;

RegistryQuestion put(std::string_view key) {
  return {.request = {.kind = Kind::kPut, .key = bytes_in(key), .value = bytes_in("value")}};
}

RegistryQuestion watch(std::string_view key) {
  return {.request = {.kind = Kind::kWatch, .key = bytes_in(key)}, .flags = host::kWaits};
}

class RegistryClientTest : public testing::Test, protected ClientFixture {
 protected:
  void ask(const RegistryQuestion& question, std::uint64_t tag, Nanos patience = seconds(10)) {
    client_.ask(question, tag, now_ + patience);
  }

  Sent send_one() {
    std::vector<Sent> all = send();
    EXPECT_EQ(all.size(), 1U);
    return all.empty() ? Sent{} : all.front();
  }

  void take_ends() override {
    while (const auto end = client_.poll_end()) {
      EXPECT_TRUE(ends_.emplace(end->tag, end->error).second) << "twice: " << end->tag;
      next_ = end->next;
    }
  }
  void open_session() {
    ask({.request = {.kind = Kind::kOpenSession}}, 1'000'000);
    answer_all();
    ends_.clear();
  }
  std::uint64_t revision() { return registry_.machine().revision().value; }
  std::size_t sessions() { return registry_.machine().state().sessions.map().size(); }

  using Ends = std::map<std::uint64_t, dist_registry_error_t>;
  Ends ends_;
  machine::Next next_;
};

TEST_F(RegistryClientTest, TheGroupsOfOneStreamTakeTurnsWithOtherWrites) {
  open_session();
  for (std::uint64_t tag = 0; tag < 3'000; ++tag) {
    ask({.request = {.kind = Kind::kAcknowledge, .key = bytes_in("t/a"), .end = bytes_in("g")}},
        tag);
  }
  ask(put("first"), 3'000);
  ask(put("second"), 3'001);
  const std::vector<Sent> window = send();
  for (const Sent& sent : std::span(window).first(5)) answer(sent);
  std::string keys;
  for (const Sent& sent : send()) keys.append(text_in(sent.request().key)).append(" ");
  EXPECT_EQ(keys, "t/a t/a first t/a second ");
}

TEST_F(RegistryClientTest, EachTimeoutGivesTheNextAttemptMoreTime) {
  open_session();
  ask(put("a"), 1, seconds(60));
  for (const std::uint32_t patience_ms : {1'000U, 2'000U, 4'000U, 8'000U, 8'000U}) {
    const Sent sent = send_one();
    EXPECT_EQ(sent.header.patience_ms, patience_ms);
    pass(milliseconds(patience_ms));
    reply(sent, RegistryOutcome::kTimedOut);
    pass(milliseconds(5));
  }
}

TEST_F(RegistryClientTest, ARestoreEndsTheWritesThatMoveAReaderButAnUpgradeDoesNot) {
  const RegistryQuestion seek{.request = {.kind = Kind::kSeek,
                                          .key = bytes_in("t/news"),
                                          .end = bytes_in("reader"),
                                          .position = machine::LogPosition{3}}};
  open_session();
  restore_tag_ = 1;
  ask(put("a"), 1);
  answer_all();
  EXPECT_EQ(client_.restores(), 0U);

  ask(put("b"), 2);
  ask(seek, 3);
  machine::begin_new_history(registry_.machine().state(), {}, {});
  EXPECT_EQ(registry_.machine().state().sessions.size(), 0U);
  restore_tag_ = 7;
  answer_all();
  EXPECT_EQ(ends_.at(2), DIST_REGISTRY_OK);
  EXPECT_EQ(ends_.at(3), DIST_REGISTRY_SESSION_UNKNOWN);
}

TEST_F(RegistryClientTest, WritesShareOneSessionWhichReadsDoNotNeed) {
  ask({.request = {.kind = Kind::kGet, .key = bytes_in("a")}}, 0);
  answer_all();
  EXPECT_EQ(sessions(), 0U);
  ask(put("a"), 1);
  ask(put("b"), 2);
  answer_all();
  EXPECT_EQ(ends_,
            (Ends{{0, DIST_REGISTRY_NOT_FOUND}, {1, DIST_REGISTRY_OK}, {2, DIST_REGISTRY_OK}}));
  EXPECT_EQ(sessions(), 1U);
  client_.close_session(now_ + seconds(1));
  answer_all();
  EXPECT_EQ(sessions(), 0U);
  EXPECT_EQ(client_.next_deadline(), kNever);
}

TEST_F(RegistryClientTest, WritesWaitForRoomInTheSessionsWindow) {
  open_session();
  constexpr std::uint64_t kWindow = machine::Limits{}.session_window;
  for (std::uint64_t i = 0; i < 3 * kWindow; ++i) ask(put("key"), i);
  const std::vector<Sent> first = send();
  ASSERT_EQ(first.size(), kWindow);
  for (std::size_t i = 1; i < first.size(); ++i) answer(first[i]);
  EXPECT_TRUE(send().empty()) << "the first one holds the window";
  answer(first.front());
  answer_all();
  EXPECT_EQ(revision(), 3 * kWindow);
}

TEST_F(RegistryClientTest, OpensAnotherSessionWhenItsOwnExpiredWhileItWasIdle) {
  open_session();
  registry_.apply(machine::clock_at(seconds(1)));
  registry_.apply(machine::clock_at(seconds(1'000)));
  ASSERT_EQ(sessions(), 0U);
  ask(put("a"), 1);
  ask(put("b"), 2);
  answer_all();
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_OK}, {2, DIST_REGISTRY_OK}}));
  EXPECT_EQ(sessions(), 1U);
}

TEST_F(RegistryClientTest, DoesNotRepeatInAnotherSessionWhatMayBeDone) {
  open_session();
  ask(put("a"), 1);
  (void)execute(send_one());
  client_.on_lost();
  registry_.apply(machine::clock_at(seconds(1)));
  registry_.apply(machine::clock_at(seconds(1'000)));
  answer_all();
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_SESSION_UNKNOWN}}));
  EXPECT_EQ(revision(), 1U);
}

TEST_F(RegistryClientTest, WritesEndAsTheirOpeningDoesUnlessTheyHaveMoreTime) {
  ask(put("a"), 1, seconds(1));
  ask(put("b"), 2, seconds(9));
  ask(put("c"), 3, seconds(10));
  const Sent opening = send_one();
  pass(seconds(1));
  reply(opening, RegistryOutcome::kNoLeader);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_NO_LEADER}}));
  reply(send_one(), RegistryOutcome::kNoQuorum);
  EXPECT_EQ(ends_[2], DIST_REGISTRY_NO_QUORUM);
  EXPECT_EQ(ends_[3], DIST_REGISTRY_NO_QUORUM);
  EXPECT_TRUE(client_.is_idle());
}

// The node's patience is whole milliseconds, so its last answer comes just before the deadline.
TEST_F(RegistryClientTest, AChangeOfMembersThatTakesTooLongIsNotSaidToWaitForAnother) {
  const host::MembershipRequest removal{.verb = host::MembershipVerb::kRemove, .node = 3};
  ask(question_of(removal), 1, seconds(4));
  const Sent sent = send_one();
  EXPECT_EQ(sent.header.patience_ms, 4'000U);
  pass(seconds(4) - microseconds(500));
  reply(sent, RegistryOutcome::kTimedOut);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_TIMED_OUT}}));

  ask(question_of(removal), 2, seconds(4));
  reply(send_one(), RegistryOutcome::kTimedOut);
  pass(milliseconds(10));
  reply(send_one(), RegistryOutcome::kOtherChange);
  EXPECT_EQ(ends_[2], DIST_REGISTRY_TIMED_OUT) << "the other one may be its own";
}

TEST_F(RegistryClientTest, AWatchLearnsItsPositionFirstAndMovesOnWhileItIsQuiet) {
  registry_.apply(machine::put("other", "1"));
  ask(watch("key"), 1, seconds(60));
  const Sent first = send_one();
  EXPECT_EQ(first.header.flags & host::kWaits, 0);
  answer(first);
  const Sent second = send_one();
  EXPECT_EQ(second.header.flags & host::kWaits, host::kWaits);
  EXPECT_EQ(second.request().revision.value, 2U);
  registry_.apply(machine::put("other", "2"));
  answer(second);
  reply(send_one(), RegistryOutcome::kNoQuorum);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_NO_QUORUM}}));
  EXPECT_EQ(next_.number, 3U) << "also after an error";
}

TEST_F(RegistryClientTest, AWatchWithoutTimeStillLetsTheNodeFindItsPosition) {
  registry_.apply(machine::put("other", "1"));
  ask(watch("key"), 1, Nanos{});
  const Sent first = send_one();
  ASSERT_EQ(first.header.patience_ms, 50U);
  pass(milliseconds(50));
  answer(first);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_OK}}));
  EXPECT_EQ(next_.number, 2U);
  RegistryQuestion later = watch("key");
  later.request.revision = machine::Revision{next_.number};
  ask(later, 2, Nanos{});
  EXPECT_EQ(send_one().header.patience_ms, 0U) << "a watch with a position only polls";
}

TEST_F(RegistryClientTest, AWriteWaitsThroughADrainAndARestart) {
  client_ = RegistryClient({.outlasts_restarts = true});
  open_session();
  const auto refuse = [this](RegistryOutcome outcome) {
    reply(send_one(), outcome);
    pass(seconds(1));
  };
  ask(put("a"), 1);
  refuse(RegistryOutcome::kDraining);
  client_.on_lost();
  refuse(RegistryOutcome::kNoQuorum);
  answer_all();
  EXPECT_EQ(ends_.at(1), DIST_REGISTRY_OK);

  ask(put("b"), 2);
  refuse(RegistryOutcome::kNoQuorum);
  EXPECT_EQ(ends_.at(2), DIST_REGISTRY_NO_QUORUM) << "a minority still says so at once";

  ask(put("c"), 3, seconds(2));
  for (int i = 0; i < 3; ++i) refuse(RegistryOutcome::kDraining);
  EXPECT_EQ(ends_.at(3), DIST_REGISTRY_DRAINING);
}

TEST_F(RegistryClientTest, APageIsNotAskedForTwiceWhileItsNodeStandsStill) {
  ask({.request = {.kind = Kind::kReadAll}}, 1, seconds(10));
  const Sent page = send_one();
  for (int i = 0; i < 9; ++i) pass(seconds(1));
  EXPECT_TRUE(send().empty());
  answer(page);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_OK}}));
}

TEST_F(RegistryClientTest, AWriteThatTheNextNodeDoesNotTakeMayBeDoneByTheLastOne) {
  open_session();
  ask(put("a"), 1);
  (void)execute(send_one());
  client_.on_lost();
  reply(send_one(), RegistryOutcome::kTooLarge);
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_TIMED_OUT}}));
}

TEST_F(RegistryClientTest, SaysWhyAQuestionNeverLeft) {
  for (const auto error : {DIST_REGISTRY_LOG_FULL, DIST_REGISTRY_DISCONNECTED}) {
    ends_.clear();
    ask(put("a"), 1, seconds(1));
    ASSERT_TRUE(client_.poll_request(now_).has_value());
    client_.on_unsent(error, now_);
    EXPECT_GT(client_.next_deadline(), now_) << "a driver sleeps meanwhile";
    pass(seconds(2));
    EXPECT_EQ(ends_, (Ends{{1, error}}));
    EXPECT_TRUE(client_.is_idle());
  }
}

TEST_F(RegistryClientTest, SaysThatTheNodeHasComeBackAsAnotherVersion) {
  client_.set_other_version(true);
  ask(put("a"), 1, seconds(1));
  ASSERT_TRUE(client_.poll_request(now_).has_value());
  client_.on_unsent(DIST_REGISTRY_DISCONNECTED, now_);
  pass(seconds(2));
  EXPECT_EQ(ends_, (Ends{{1, DIST_REGISTRY_OTHER_VERSION}}));
}

TEST_F(RegistryClientTest, AForgottenQuestionNeitherEndsNorHoldsOthersUp) {
  open_session();
  ask(put("a"), 1);
  const Sent forgotten = send_one();
  client_.forget(1, 1);
  ask(put("b"), 2);
  const Sent next = send_one();
  EXPECT_EQ(next.request().answered.value, 1U);
  reply(forgotten, RegistryOutcome::kNoQuorum);
  EXPECT_EQ(ends_, Ends{}) << "though the second one has its place";
  answer(next);
  EXPECT_EQ(ends_, (Ends{{2, DIST_REGISTRY_OK}}));
}

// Each write has a key of its own, whose version tells how often it was done.
TEST_F(RegistryClientTest, EachWriteEndsOnceAndItsErrorIsTrueWhateverGetsLost) {
  constexpr std::uint64_t kWrites = 20'000;
  Prng prng(7);
  std::vector<Sent> on_the_way;
  for (std::uint64_t asked = 0; asked < kWrites || !client_.is_idle() || !on_the_way.empty();) {
    for (auto more = prng.below(8); more > 0 && asked < kWrites; --more, ++asked) {
      ask(put(std::to_string(asked)), asked, milliseconds(std::int64_t(prng.below(3'000))));
    }
    for (Sent& sent : send()) on_the_way.push_back(std::move(sent));
    for (auto more = prng.below(12); more > 0 && !on_the_way.empty(); --more) {
      std::swap(on_the_way[prng.below(on_the_way.size())], on_the_way.back());
      const Sent sent = std::move(on_the_way.back());
      on_the_way.pop_back();
      const auto fate = prng.below(16);
      if (fate > 5) answer(sent);
      if (fate == 5 || fate == 4) (void)execute(sent);
      if (fate == 4 || fate == 3) reply(sent, RegistryOutcome::kTimedOut);
      if (fate == 2) reply(sent, RegistryOutcome::kNoLeader);
      if (fate == 1) reply(sent, RegistryOutcome::kNoQuorum);
    }
    if (prng.below(500) == 0) client_.on_lost();
    pass(milliseconds(std::int64_t(prng.below(20))));
  }
  ASSERT_EQ(ends_.size(), kWrites);
  std::map<dist_registry_error_t, int> counts;
  for (const auto& [tag, error] : ends_) {
    ++counts[error];
    const std::string key = std::to_string(tag);
    const machine::Request get{.kind = Kind::kGet, .key = bytes_in(key)};
    Sent read{.header = {}, .body = std::vector<std::byte>(machine::encoded_bytes(get))};
    machine::encode(get, read.body);
    const std::vector<std::byte> answer = execute(read);
    machine::KeyItem item;
    const std::uint64_t times = machine::AnswerReader(answer).take(item) ? item.version : 0;
    const bool is_open = error == DIST_REGISTRY_TIMED_OUT || error == DIST_REGISTRY_DISCONNECTED;
    ASSERT_LE(times, 1U) << key;
    if (!is_open) {
      ASSERT_EQ(times, error == DIST_REGISTRY_OK ? 1U : 0U) << key << ": " << error;
    }
  }
  for (const auto error : {DIST_REGISTRY_OK, DIST_REGISTRY_TIMED_OUT, DIST_REGISTRY_NO_QUORUM}) {
    EXPECT_GT(counts[error], 100) << error;
  }
}

}  // namespace
}  // namespace ringroad
