// Random paths, jobs, handlers and faults. RINGROAD_SEEDS says how many seeds.
#include "consensus/machine/dispatch.h"
#include "consensus/machine/queue.h"
#include "tests/sim/agents/team.h"
#include "tests/sim/seed_range.h"

namespace ringroad::agent {
namespace {

class ChaosRun {
 public:
  explicit ChaosRun(std::uint64_t seed) : path_(random_path(seed)), team_(seed, path_) {}

  void run() {
    team_.declare([&](machine::Keep& keep) {
      keep.attempts_max = attempts_max_;
      if (draw(2) == 0) keep.patience = seconds(2);
    });
    for (int i = 0; i < 3; ++i) hire();
    team_.each_step([this] {
      note_excuses();
      check_that_no_job_waits();
    });
    for (int i = 0; i < 40; ++i) {
      act();
      team_.run_for(milliseconds(draw(400)));
      team_.check_snapshot();
    }
    is_calm_ = true;
    team_.run_for(seconds(5));
    hire();
    team_.finish(seconds(600));
    team_.run_for(seconds(5));
    check_jobs();
    check_cost_of_a_job();
    EXPECT_EQ(team_.queue().bytes + team_.queue().entries() + team_.index().lost_entries(), 0U);
    // On a long path, the nodes reach the same state at different times.
    std::map<std::uint64_t, std::set<std::uint16_t>> nodes_by_hash;
    const auto all_had_one_state = [&] {
      return std::ranges::any_of(consensus::kNodes, [&](std::uint16_t node) {
        auto& nodes = nodes_by_hash[hash_of(team_.cluster.any(node).machine().state())];
        nodes.insert(node);
        return nodes.size() == consensus::kNodes.size();
      });
    };
    EXPECT_TRUE(team_.run_until(all_had_one_state, seconds(5)));
  }

 private:
  struct Submitted {
    std::string data;
    Nanos not_before;
    bool is_cancelled = false, has_kept_result = false;
    std::uint32_t passes = 0;
    std::uint32_t excused = 0;  // as far as seen
  };

  std::uint32_t draw(std::size_t bound) {
    return static_cast<std::uint32_t>(team_.prng.below(bound));
  }
  std::uint16_t any_node() { return static_cast<std::uint16_t>(1 + draw(3)); }

  Plan plan_for(const Message& job) {
    if (is_instant_) return {};
    Plan plan{milliseconds(draw(10) == 0 ? draw(3000) : draw(5))};
    const std::uint32_t choice = is_calm_ ? 99 : draw(100);
    if (choice < 20)
      plan.failure = Failure{.delay = choice < 15 ? machine::kBackoff : seconds(draw(3))};
    if (choice < 6)
      plan.failure = Failure{choice < 4 ? machine::Verdict::kPassed : machine::Verdict::kDead};
    if (choice == 21) plan.failure = Failure{machine::Verdict::kPostponed, seconds(draw(3))};
    if (choice < 4 || choice == 21) ++jobs_[job.id].passes;
    plan.crashes = choice == 20;
    return plan;
  }

  void hire() {
    workers_.push_back(&team_.hire(join("w", std::to_string(workers_.size())),
                                   [this](const Message& job) { return plan_for(job); },
                                   {.threads = 1 + draw(4),
                                    .window = 1U << draw(6),
                                    .node = any_node(),
                                    .heeds_revocation = draw(2) == 0}));
  }

  void submit() {
    const bool is_large = draw(8) == 0;
    const std::size_t count = 1 + draw(is_large ? 3 : 30);
    const std::string data = std::to_string(jobs_.size()).append(is_large ? 70'000 : 0, '.');
    const Nanos delay = draw(3) != 0 ? Nanos{} : milliseconds(draw(5000)), now = team_.now();
    const std::uint64_t first = team_.submit(count, data, {.delay = delay});
    for (std::uint64_t id = first; id < first + count; ++id) {
      jobs_[id].data = data;
      jobs_[id].has_kept_result = id == first;
      ids_.push_back(id);
      jobs_[id].not_before = now + delay;
    }
  }

  void act() {
    const std::uint32_t choice = draw(20);
    if (choice < 7 || jobs_.empty()) return submit();
    if (choice < 9) return hire();
    if (choice == 9) {
      Agent& worker = *workers_[draw(workers_.size())];
      World::halt(worker);
      team_.run_for(milliseconds(draw(5000)));
      World::halt(worker, false);
      calm_since_ = team_.now();  // it may have to get its name again
    } else if (choice == 10) {
      const std::uint16_t node = any_node();
      calm_since_ = kNever;
      team_.cluster.cut_power(node, raft::durable::Unflushed::kSome);
      team_.run_for(milliseconds(1 + draw(4000)));
      team_.cluster.start(node);
      EXPECT_TRUE(team_.run_until([&] { return team_.cluster.any(node).has_whole_streams(); }));
      calm_since_ = team_.now();
    } else if (choice == 11) {
      calm_since_ = kNever;
      team_.cluster.isolate(any_node());
      team_.run_for(milliseconds(draw(4000)));
      team_.cluster.heal();
      calm_since_ = team_.now();
    } else if (choice == 12) {
      World::halt(*workers_[draw(workers_.size())]);
      calm_since_ = team_.now();
      hire();
    } else if (choice == 13) {
      fill_a_disk();
    } else if (choice == 14) {
      cut_all_links();
    } else {
      cancel_a_job();
    }
  }

  // Each job is taken from the latest ones, which are likely to run.
  void cancel_a_job() {
    auto& [id, job] = *std::next(jobs_.rbegin(), draw(std::min<std::size_t>(jobs_.size(), 40)));
    job.is_cancelled |= team_.cancel(id) == DIST_AGENT_OK;
  }

  // Results have no space, and half of the time dead letters have none either.
  void fill_a_disk() {
    submit();
    const std::uint16_t node = any_node();
    calm_since_ = kNever;
    team_.leave_free(node, draw(2) == 0 ? 50 << 20 : 12 << 20);
    for (std::uint32_t left = draw(4); left > 0; --left) cancel_a_job();
    team_.run_for(milliseconds(draw(4000)));
    team_.leave_free(node, std::uint64_t{1} << 40);
    calm_since_ = team_.now();
  }

  // Now and then for longer than any request of the library waits.
  void cut_all_links() {
    submit();
    calm_since_ = kNever;
    for (const std::uint16_t node : consensus::kNodes) team_.cluster.isolate(node);
    team_.run_for(draw(8) == 0 ? Line::kPatience + seconds(5) : milliseconds(draw(4000)));
    team_.cluster.heal();
    calm_since_ = team_.now();
  }

  // Its submission, one claim and one report, however many workers wait. A lost message can make an
  // invited worker late, and then one more worker of each node claims.
  void check_cost_of_a_job() {
    constexpr std::size_t kJobs = 8;
    calm_since_ = kNever;
    for (int i = 0; i < 12; ++i)
      team_.hire(join("idle", std::to_string(i)), always({}), {.node = any_node()});
    is_instant_ = true;
    team_.commands_for_jobs(2);
    team_.run_for(seconds(5));  // after a late claim, members choose by themselves for a while
    const std::uint64_t commands = team_.commands_for_jobs(kJobs);
    EXPECT_GE(commands, 3 * kJobs);
    EXPECT_LE(commands, 3 * kJobs + (path_.loss_ppm == 0 ? 0 : kJobs));
  }

  // An excused job runs again at once, and its record may be gone a few steps later.
  void note_excuses() {
    for (const std::uint16_t node : consensus::kNodes) {
      if (!team_.cluster.runs(node)) continue;
      const machine::Streams& streams = team_.cluster.any(node).machine().state().streams;
      for (const auto& [key, record] : streams.tables().jobs.map()) {
        if (record.excused == 0 || key.second > ids_.size()) continue;
        std::uint32_t& excused = jobs_[ids_[key.second - 1]].excused;
        excused = std::max<std::uint32_t>(excused, record.excused);
      }
    }
  }

  // The first rule: no due job waits, in the queue or in a window, while a capable worker is idle.
  void check_that_no_job_waits() {
    const Nanos now = team_.now();
    if (now.count / 1'000'000 % 20 != 0 || !team_.cluster.runs(1)) return;
    const machine::State& state = team_.cluster.any(1).machine().state();
    const machine::Stream* const queue = state.streams.find(bytes_in("q/work"));
    if (queue == nullptr || !queue->is_scheduled) return;
    std::map<std::uint64_t, Nanos> due;
    for (std::uint64_t at = queue->first; at <= std::min<std::uint64_t>(queue->last, ids_.size());
         ++at) {
      const machine::JobItem job = describe_job(*queue, state.streams.tables(), at, state.clock);
      // A halted worker keeps its window until its lease ends.
      const bool waits = job.state == machine::JobState::kWaiting ||
                         (job.state == machine::JobState::kReserved && is_running(job.lease));
      if (waits) due[at] = due_since_.try_emplace(at, now).first->second;
    }
    due_since_ = std::move(due);
    if (calm_since_ == kNever) return;
    // A claim takes up to three round trips, and each of them may meet a loss.
    const Nanos limit = milliseconds(1500) + path_.round_trip * 16;
    for (const auto& [worker, idle_since] : team_.idle_since) {
      if (!is_capable(*queue, *worker, state)) continue;
      // A doubted worker leaves failed jobs to healthier ones for a backoff.
      const auto record = queue->workers.find(worker->presence().lease());
      if (record != queue->workers.end() && is_failing(record->second)) doubted_at_[worker] = now;
      for (const auto& [position, since] : due_since_) {
        const bool was_tried =
            describe_job(*queue, state.streams.tables(), position, state.clock).attempts > 0;
        const Nanos waited = now - std::max({since, idle_since, calm_since_ + seconds(5),
                                             was_tried ? doubted_at_[worker] : Nanos{}});
        if (waited <= limit) continue;
        ADD_FAILURE() << "job " << position << " waits next to " << worker->name() << " at "
                      << now.count;
        calm_since_ = kNever;
        return;
      }
    }
  }

  bool is_running(machine::LeaseId lease) const {
    return std::ranges::any_of(workers_, [lease](Agent* worker) {
      return worker->presence().lease() == lease && !World::is_halted(*worker);
    });
  }

  // It has not failed very many jobs, and runs no job that may kill it.
  bool is_capable(const machine::Stream& queue, Agent& worker, const machine::State& state) {
    const machine::LeaseId lease = worker.presence().lease();
    const auto record = queue.workers.find(lease);
    const bool has_suspect = std::ranges::any_of(queue.held, [&](const auto& hold) {
      const auto* const job = state.streams.tables().jobs.find({queue.id, hold.first});
      return hold.second.lease == lease && job != nullptr && job->has_crashed;
    });
    const bool is_capable = !has_suspect && (record == queue.workers.end() ||
                                             record->second.failures < machine::kLimitedAfter);
    if (!is_capable) team_.idle_since[&worker] = team_.now();
    return is_capable;
  }

  void check_jobs() {
    const std::vector<std::uint64_t> letters = all_ids(team_, DIST_AGENT_DEAD_LETTERS);
    for (const auto& [id, job] : jobs_) {
      const Team::Result& result = team_.results[id];
      const auto starts = team_.starts_of(id);
      EXPECT_EQ(result.text == "cancelled by boss", job.is_cancelled);
      EXPECT_TRUE(!result.is_ok || (result.text == job.data && !starts.empty()));
      const bool is_dead = !result.is_ok && !job.is_cancelled;
      EXPECT_EQ(std::ranges::count(letters, id), is_dead ? 1 : 0) << "job " << id;
      if (is_dead || job.is_cancelled) {
        EXPECT_EQ(team_.inspect(id).state, is_dead ? "dead" : "none");
      }
      if (MessagePointer kept; job.has_kept_result) {
        ASSERT_EQ(await_result(*team_.boss, "work", id, team_.soon(), kept), DIST_AGENT_OK)
            << last_error();
        EXPECT_TRUE(kept->text() == result.text) << kept->text().substr(0, 100);
        EXPECT_EQ(kept->state, result.is_ok       ? DIST_AGENT_JOB_DONE
                               : job.is_cancelled ? DIST_AGENT_JOB_CANCELLED
                                                  : DIST_AGENT_JOB_DEAD);
      }
      std::set<std::uint32_t> attempts;
      for (const Team::Start& start : starts) {
        EXPECT_GE(start.at.count, job.not_before.count);
        EXPECT_LE(start.attempt, attempts_max_ + job.excused);
        attempts.insert(start.attempt);
      }
      EXPECT_LE(starts.size(), attempts.size() + job.passes) << "an attempt ran twice";
    }
  }

  const consensus::ReplicaCluster::Path path_;
  Team team_;
  const std::uint32_t attempts_max_ = 1 + draw(5);
  bool is_calm_ = false, is_instant_ = false;
  Nanos calm_since_;                          // the latest fault of the cluster has ended
  std::map<std::uint64_t, Nanos> due_since_;  // by position
  std::vector<std::uint64_t> ids_;            // likewise, from 1 on
  std::vector<Agent*> workers_;
  std::map<Agent*, Nanos> doubted_at_;
  std::map<std::uint64_t, Submitted> jobs_;
};

TEST(Chaos, EachJobEndsOnceWithinItsAttemptsAndNeitherWaitsNorPaysForIdleWorkers) {
  const auto [first, count] = seed_range(6);
  for (std::uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE(join("seed ", std::to_string(seed)));
    ChaosRun(seed).run();
  }
}

}  // namespace
}  // namespace ringroad::agent
