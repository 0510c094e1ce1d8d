// Pipelined writes against the real replicated state, over a way that loses, repeats and reorders.
#include "consensus/client/write_pipeline.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <string>

#include "consensus/client/registry_words.h"
#include "dataplane/base/prng.h"
#include "tests/unit/consensus_client/client_fixture.h"

namespace ringroad {
namespace {

// Each write's value begins with its token.
class PipelinedWriter : public ClientFixture {
 public:
  using ClientFixture::answer_all;
  using ClientFixture::send;

  explicit PipelinedWriter(machine::Level level = machine::kLevelKnown) { raise_level(level); }

  void raise_level(machine::Level level) { registry_.apply(machine::raise_level(level.value)); }

  bool add(bool is_put, Nanos timeout = seconds(10), std::uint64_t lease = 0,
           std::size_t padding = 0) {
    const std::string value = std::to_string(next_token) + std::string(padding, ' ');
    const bool is_taken = pipeline.add({.is_put = is_put,
                                        .key = bytes_in("key"),
                                        .value = bytes_in(value),
                                        .lease = machine::LeaseId{lease},
                                        .token = next_token},
                                       now_, timeout);
    next_token += is_taken ? 1 : 0;
    pipeline.send(now_, false);
    return is_taken;
  }
  void poll() {
    for (dist_registry_write_t report{}; pipeline.take_reports({&report, 1}) == 1;)
      EXPECT_TRUE(reports.emplace(report.token, report).second) << "twice: " << report.token;
  }
  void finish() {
    for (int i = 0; i < 100'000 && !pipeline.is_settled(); ++i) {
      pass(milliseconds(1));
      answer_all();
    }
    poll();
  }
  // A request may also be applied long after it was answered in some way, or twice.
  void carry_badly(Prng& prng, bool is_cut_off) {
    for (Sent& sent : send()) on_the_way_.push_back(std::move(sent));
    for (auto more = prng.below(4); more > 0 && !on_the_way_.empty() && !is_cut_off; --more) {
      const auto at =
          on_the_way_.begin() + (prng.below(8) == 0 ? prng.below(on_the_way_.size()) : 0);
      const Sent sent = std::move(*at);
      const auto fate = prng.below(40);
      if (fate > 4 || fate == 0) answer(sent);
      if (fate == 4 || fate == 3) (void)execute(sent);
      if (fate == 3 || fate == 2) reply(sent, host::RegistryOutcome::kTimedOut);
      // A node proposes nothing that it has called unsupported.
      const bool stays = fate == 2 || (fate == 0 && registry_.machine().state().has_batches());
      on_the_way_.erase(at);
      if (stays) on_the_way_.insert(on_the_way_.begin() + prng.below(on_the_way_.size() + 1), sent);
    }
    if (prng.below(300) == 0) client_.on_lost();
    pass(microseconds(std::int64_t(prng.below(20'000))));
  }
  void deliver_late_copies() {
    for (const Sent& sent : std::exchange(on_the_way_, {})) (void)execute(sent);
  }

  WritePipeline pipeline{client_, 8'192};
  std::uint64_t next_token = 1, commands = 0;
  std::vector<std::uint64_t> stored;  // in the order in which they took effect
  std::map<std::uint64_t, dist_registry_write_t> reports, truth;

 private:
  void take_ends() override {
    while (const auto end = client_.poll_end()) pipeline.on_end(*end, now_);
    pipeline.send(now_, true);
  }

  machine::Answer apply(machine::Bytes command) override {
    const machine::State& state = registry_.machine().state();
    const auto& events = state.registry.history().events();
    std::uint64_t event = events.last(), position = last_in_log(state).value;
    const machine::Answer answer = registry_.apply(command);
    ++commands;
    const auto note = [this](machine::Bytes value, dist_registry_write_t write) {
      stored.push_back(std::stoull(machine::text_of(value)));
      truth[stored.back()] = write;
      return true;
    };
    while (event < events.last()) {
      const machine::Event& put = events.at(++event);
      note(put.value.bytes(), {.revision = put.revision.value, .version = put.version});
    }
    while (position < state.log.last().value) {
      ++position;
      note(state.log.item(machine::LogPosition{position}).payload, {.position = position});
    }
    for (const auto& run : state.streams.news().appended) {
      run.entries.for_each([&](machine::Bytes entry) {
        return note(entry.subspan(machine::kEntryBytesMin), {.position = ++position});
      });
    }
    return answer;
  }

  std::vector<Sent> on_the_way_;
};

std::vector<std::uint64_t> tokens_up_to(std::uint64_t last) {
  std::vector<std::uint64_t> tokens(last);
  std::ranges::iota(tokens, 1);
  return tokens;
}

TEST(WritePipeline, ALoneWriteLeavesAtOnceAndLaterOnesShareABatch) {
  PipelinedWriter writer;
  writer.add(true);
  writer.finish();
  writer.commands = 0;
  writer.add(true);
  writer.answer_all();
  EXPECT_EQ(writer.commands, 1U);
  for (int i = 0; i < 200; ++i) writer.add(true);
  writer.finish();
  EXPECT_EQ(writer.commands, 3U);
  for (std::uint64_t token = 1; token <= 202; ++token) {
    EXPECT_EQ(writer.reports.at(token).version, token);
    EXPECT_EQ(writer.reports.at(token).revision, token);
  }
}

TEST(WritePipeline, TheWindowCountsWritesUntilTheyArePolledAndBytesUntilTheyEnd) {
  PipelinedWriter writer;
  while (writer.add(false)) {
  }
  EXPECT_EQ(writer.next_token - 1, DIST_REGISTRY_WRITES_MAX);
  writer.answer_all();
  EXPECT_FALSE(writer.add(false));
  writer.finish();
  writer.pipeline.set_window(1'000'000, 10'000);
  EXPECT_TRUE(writer.add(false, seconds(10), 0, 20'000)) << "a lone write always fits";
  EXPECT_FALSE(writer.add(false));
}

TEST(WritePipeline, ARefusedWriteGetsItsOwnErrorAndTheOthersKeepTheirOrder) {
  PipelinedWriter writer;
  std::vector<std::uint64_t> good;
  for (std::uint64_t token = 1; token <= 500; ++token) {
    writer.add(true, seconds(10), token % 97 == 0 ? 12'345 : 0);
    if (token % 97 != 0) good.push_back(token);
  }
  writer.finish();
  EXPECT_EQ(writer.stored, good);
  for (const auto& [token, report] : writer.reports)
    EXPECT_EQ(report.error, token % 97 == 0 ? DIST_REGISTRY_LEASE_UNKNOWN : DIST_REGISTRY_OK);
}

TEST(WritePipeline, AClusterOfThePreviousLevelGetsSingleWritesInOrder) {
  PipelinedWriter writer(machine::kLevelPrevious);
  for (int i = 0; i < 300; ++i) writer.add(i % 100 < 50);
  writer.finish();
  EXPECT_EQ(writer.stored, tokens_up_to(300));
}

// The writer continues behind the last stored write after each failure, so nothing may be missing.
TEST(WritePipeline, AWriterThatContinuesAfterTheLastStoredWriteLeavesNoHoleAndNoDuplicate) {
  constexpr std::uint64_t kWrites = 3'000;
  std::uint64_t failures = 0, stored_after_all = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    Prng prng(seed);
    PipelinedWriter writer(seed % 4 == 0 ? machine::kLevelPrevious : machine::kLevelKnown);
    bool is_put = false, has_failed = false;
    for (std::uint64_t step = 0; writer.next_token <= kWrites || !writer.pipeline.is_settled() ||
                                 writer.pipeline.has_reports() || has_failed;
         ++step) {
      ASSERT_LT(step, 1'000'000U);
      if (step == 500) writer.raise_level(machine::kLevelKnown);
      for (auto more = prng.below(10); more > 0 && !has_failed && writer.next_token <= kWrites;
           --more) {
        if (prng.below(50) == 0) is_put = !is_put;
        writer.add(is_put, milliseconds(seed % 2 == 0 ? 3'000 : 700), 0, prng.below(600));
      }
      writer.carry_badly(prng, step % 400 > 330);
      if (prng.below(3) != 0) continue;
      writer.poll();
      for (const auto& [token, report] : writer.reports) {
        if (report.error != DIST_REGISTRY_OK) {
          ASSERT_TRUE(is_doubtful(report.error)) << report.error;
          has_failed = true;
          continue;
        }
        const dist_registry_write_t& truth = writer.truth.at(token);
        ASSERT_EQ(report.position, truth.position);
        if (truth.position != 0) continue;
        ASSERT_EQ(report.revision, truth.revision);
        ASSERT_TRUE(report.version == truth.version || report.version == 0);
      }
      const auto first_failed = std::ranges::find_if(
          writer.reports, [](const auto& one) { return one.second.error != DIST_REGISTRY_OK; });
      if (!has_failed) writer.reports.clear();
      if (!has_failed || !writer.pipeline.is_settled()) continue;
      std::uint64_t last = 0;
      ASSERT_NE(writer.pipeline.last_stored(last), DIST_REGISTRY_SESSION_UNKNOWN);
      ++failures;
      stored_after_all += last >= first_failed->first ? 1 : 0;
      writer.next_token = last + 1;
      writer.reports.clear();
      has_failed = false;
    }
    writer.deliver_late_copies();
    ASSERT_EQ(writer.stored, tokens_up_to(kWrites));
  }
  EXPECT_GT(failures, 50U);
  EXPECT_GT(stored_after_all, 10U);
}

}  // namespace
}  // namespace ringroad
