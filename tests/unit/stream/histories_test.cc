// Histories of a queue and a topic, drawn by seed. Publishers, workers and a follower send requests
// that are delayed, reordered, repeated and lost. Workers are late, fail and die. A checker sees
// each request as the state applies it. It must pass each history, and find each planted mistake.
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <map>
#include <set>

#include "consensus/machine/planted.h"
#include "dataplane/base/prng.h"
#include "tests/unit/stream/requests.h"

namespace ringroad::machine {
namespace {

constexpr std::uint64_t kSeeds = 1000;
constexpr Nanos kPatience = seconds(3);
constexpr std::uint32_t kEntriesOfPublisher = 24;

class Checker {
 public:
  // The first broken promise; empty if there is none.
  const std::string& fault() const { return fault_; }
  void expect(bool holds, const char* promise) {
    if (!holds && fault_.empty()) fault_ = promise;
  }

  // A payload names its key and counts within it.
  void on_appended(std::string_view stream, Bytes payload) {
    const auto key = static_cast<char>(payload[kEntryBytesMin]);
    const auto number = static_cast<std::uint32_t>(payload[kEntryBytesMin + 1]);
    if (stream == "r") return expect(results_.insert({key, number}).second, "one result for a job");
    expect(number == counts_[key]++, "the entries of a key keep their order, each once");
  }
  void on_taken(const Taken& taken, LeaseId lease, const State& state) {
    for (std::uint64_t at = taken.first; at < taken.first + taken.count; ++at) {
      Job& job = jobs_[at];
      expect(!job.is_done, "a job that is done does not come again");
      expect(taken.attempt > job.attempt, "a repeat is marked");
      expect(job.due <= state.clock || state.registry.leases().find(job.lease) == nullptr,
             "a job has one worker at a time, unless that is late or dead");
      expect(at >= state.streams.find(bytes_of("q"))->first, "a job can be read");
      job = {.attempt = taken.attempt, .lease = lease, .due = state.clock + kPatience};
    }
  }
  void on_settled(const Settlement& settled, LeaseId lease, Nanos now) {
    Job& job = jobs_[settled.position];
    job.is_done |= settled.verdict == Verdict::kDone;
    if (job.lease != lease || job.attempt != settled.attempt || job.due <= now) return;
    job.due = settled.verdict == Verdict::kWorking ? now + kPatience : Nanos{};
  }
  std::size_t results() const { return results_.size(); }

 private:
  struct Job {
    std::uint32_t attempt = 0;
    LeaseId lease = {};
    Nanos due = {};
    bool is_done = false;
  };

  std::string fault_;
  std::map<char, std::uint32_t> counts_;
  std::map<std::uint64_t, Job> jobs_;
  std::set<std::pair<char, std::uint32_t>> results_;
};

class History {
 public:
  // The level rises to 4 at that step.
  History(std::uint64_t seed, int upgrade_step) : chance_(seed), upgrade_step_(upgrade_step) {
    driven_.apply(raise_level(2));
    session_ = driven_.apply(open_session(seconds(86'000))).value;
    driven_.apply(declare("q", {.is_queue = true,
                                .when_full = WhenFull::kWait,
                                .attempts_max = kAttemptsMax,
                                .bytes_max = 200,
                                .age_max = {},
                                .patience = kPatience}));
    driven_.apply(declare("t", {.when_full = WhenFull::kWait, .bytes_max = 80, .age_max = {}}));
    driven_.apply(declare("r"));
    driven_.apply(seek("t", "f", 1));
    for (std::uint64_t& lease : leases_) lease = driven_.apply(grant(seconds(86'000))).value;
  }

  // Troubles end after a while. Then all has to be done.
  std::string run() {
    for (int step = 0; step < 20'000 && checker_.fault().empty() && !is_done(); ++step) {
      is_calm_ = step > 600;
      if (step == upgrade_step_) driven_.apply(raise_level(4));
      for (int i = 0; i < 3; ++i) deliver();
      const std::uint64_t what = chance_.below(10);
      if (what < 3) publish_more(publishers_.at(chance_.below(publishers_.size())));
      if (what >= 3 && what < 5) take_jobs();
      if (what >= 5 && what < 8) end_job();
      if (what == 8) follow();
      if (what == 9) pass_time();
    }
    checker_.expect(is_done(), "each job that was kept is done, and each event is read");
    return checker_.fault();
  }

 private:
  using OnAnswer = std::function<void(const Answer&)>;
  struct Asked {
    std::vector<std::byte> bytes;
    OnAnswer on_answer;
  };
  struct Publisher {
    std::string stream;
    char key;
    std::uint32_t kept = 0, sent = 0, row_begin = 0, under_way = 0;
    std::uint64_t row = 0;
  };
  struct Held {
    std::uint64_t position, lease;
    std::uint32_t attempt;
  };

  const State& state() const { return driven_.machine().state(); }
  const Stream& stream(std::string_view name) const {
    return *state().streams.find(bytes_of(name));
  }
  bool is_done() const {
    return checker_.results() == 2 * kEntriesOfPublisher && next_event_ > 2 * kEntriesOfPublisher;
  }
  bool is_unlucky(std::uint64_t one_in) { return !is_calm_ && chance_.below(one_in) == 0; }

  void ask(const Request& request, OnAnswer on_answer = [](const Answer&) {}) {
    const std::uint64_t number = ++last_number_;
    const std::uint64_t answered = open_.empty() ? number - 1 : *open_.begin() - 1;
    open_.insert(number);
    asked_.push_back({encoded(numbered(request, session_, number, answered)),
                      [this, number, on_answer = std::move(on_answer)](const Answer& answer) {
                        open_.erase(number);
                        on_answer(answer);
                      }});
  }

  // Any request is next. One whose answer is lost is sent again.
  void deliver() {
    if (asked_.empty()) return;
    const auto at = asked_.begin() + static_cast<std::ptrdiff_t>(chance_.below(asked_.size()));
    const Answer answer = driven_.apply(at->bytes);
    if (!answer.repeated) observe(at->bytes, answer);
    if (is_unlucky(4)) return;
    const OnAnswer on_answer = std::move(at->on_answer);
    asked_.erase(at);
    on_answer(answer);
  }

  void observe(Bytes bytes, const Answer& answer) {
    Request request;
    checker_.expect(decode(bytes, kLevelKnown, request) == Status::kOk, "a request is good");
    for (const StreamNews::Appended& one : state().streams.news().appended) {
      std::uint64_t position = one.position;
      one.entries.for_each([&](Bytes payload) {
        checker_.on_appended(one.stream == stream("r").id ? "r" : "", payload);
        if (one.stream == stream("q").id) jobs_[position++] = text_of(payload);
        return true;
      });
    }
    if (answer.status != Status::kOk) return;
    if (request.kind == Kind::kTake) checker_.on_taken(Taken::of(answer), request.lease, state());
    if (request.kind != Kind::kSettle) return;
    for_each_item<Settlement>(request.value, [&](const Settlement& job) {
      checker_.on_settled(job, request.lease, state().clock);
      return true;
    });
  }

  // As the library does: a row of requests, and a new one from the last kept entry on.
  void publish_more(Publisher& one) {
    if (one.under_way == 0) {
      one.row = ++last_row_;
      one.row_begin = one.sent = one.kept;
    }
    for (std::uint64_t left = chance_.below(3); left > 0 && one.under_way < 4; --left) {
      std::vector<std::string> payloads;
      const std::uint32_t first = one.sent;
      for (std::uint64_t n = 1 + chance_.below(3); n > 0 && one.sent < kEntriesOfPublisher; --n) {
        payloads.push_back(entry_of(std::string{one.key, static_cast<char>(one.sent++)}));
      }
      if (payloads.empty()) return;
      OfStream request = publish(one.stream, payloads);
      request.request.after = one.row;
      request.request.position = LogPosition{first - one.row_begin};
      ++one.under_way;
      ask(request, [&one, first](const Answer& answer) {
        --one.under_way;
        if (answer.status == Status::kOk) one.kept = std::max(one.kept, first + answer.count);
      });
    }
  }

  void take_jobs() {
    const std::uint64_t lease = leases_.at(chance_.below(leases_.size()));
    ask(take("q", lease, 3), [this, lease](const Answer& answer) {
      const Taken taken = Taken::of(answer);
      for (std::uint64_t i = 0; i < taken.count; ++i) {
        held_.push_back({taken.first + i, lease, taken.attempt});
      }
    });
  }

  // Also one that is overdue, or whose worker counts as dead.
  void end_job() {
    if (held_.empty()) return;
    const auto at = held_.begin() + static_cast<std::ptrdiff_t>(chance_.below(held_.size()));
    const Held job = *at;
    const Verdict verdict = is_unlucky(3)   ? Verdict::kFailed
                            : is_unlucky(4) ? Verdict::kWorking
                                            : Verdict::kDone;
    if (verdict != Verdict::kWorking) held_.erase(at);
    if (is_unlucky(8)) return;
    ask(settle("q", stream("q").id.value, job.lease,
               {job.position, job.attempt, verdict, bytes_of("r"), bytes_of(jobs_[job.position])}));
  }

  void follow() {
    const Stream& topic = stream("t");
    checker_.expect(topic.first <= next_event_, "a topic that waits keeps what is not read");
    next_event_ = std::min(next_event_ + chance_.below(4), topic.last + 1);
    ask(seek("t", "f", next_event_, topic.id.value));
  }

  void pass_time() {
    if (is_unlucky(6)) {
      std::uint64_t& lease = leases_.at(chance_.below(leases_.size()));
      driven_.apply(of_lease(Kind::kRevokeLease, lease));
      lease = driven_.apply(grant(seconds(86'000))).value;
    }
    driven_.apply(clock_at(state().clock + seconds(1)));
  }

  Prng chance_;
  const int upgrade_step_;
  Driven driven_;
  Checker checker_;
  bool is_calm_ = false;
  std::uint64_t session_ = 0, last_number_ = 0, last_row_ = 0, next_event_ = 1;
  std::set<std::uint64_t> open_;
  std::deque<Asked> asked_;
  std::array<Publisher, 4> publishers_{{{"q", 'a'}, {"q", 'b'}, {"t", 'c'}, {"t", 'd'}}};
  std::array<std::uint64_t, 3> leases_{};
  std::vector<Held> held_;
  std::map<std::uint64_t, std::string> jobs_;
};

constexpr int kNoUpgrade = -1;

TEST(Histories, AThousandKeepEachPromise) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const int upgrade_step = seed % 3 == 0 ? kNoUpgrade : static_cast<int>(seed % 200);
    ASSERT_EQ(History(seed, upgrade_step).run(), "") << seed;
  }
}

#ifdef RINGROAD_PLANTED_STREAM_BUGS
TEST(Histories, EachPlantedMistakeIsFound) {
  for (std::uint8_t bug = 1; bug < kBugs; ++bug) {
    planted_bug = static_cast<Bug>(bug);
    for (const int upgrade_step : {kNoUpgrade, 0}) {
      std::string fault;
      for (std::uint64_t seed = 1; seed <= 100 && fault.empty(); ++seed)
        fault = History(seed, upgrade_step).run();
      EXPECT_NE(fault, "") << "mistake " << int{bug};
      std::printf("mistake %d breaks: %s\n", bug, fault.c_str());
    }
  }
  planted_bug = Bug::kNone;
}
#endif

}  // namespace
}  // namespace ringroad::machine
