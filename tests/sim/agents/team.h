// A submitter and workers around the queue "work", with a record of each run and result.
#pragma once

#include "tests/sim/agents/world.h"

namespace ringroad::agent {

// What a handler does with a job. Its result is the job's data.
struct Plan {
  Nanos time = {};
  std::optional<Failure> failure = {};
  bool crashes = false;
};
inline constexpr Plan kFails{.failure = Failure{.why = "wrong API key"}};
using Handler = std::function<Plan(const Message&)>;
inline Handler always(const Plan& plan) {
  return [plan](const Message&) { return plan; };
}

struct WorkerOptions {
  std::size_t threads = 1;
  std::uint32_t window = 0;  // 0: one for each thread
  std::uint16_t node = 2;
  bool heeds_revocation = false;
};

class Team : public World {
 public:
  struct Start {
    std::string worker, last_error;
    std::uint64_t id;
    std::uint32_t attempt;
    Nanos at;
  };
  struct Result {
    bool is_ok;
    std::string text;
    std::uint32_t attempts;
  };
  struct Job {
    std::string state, last_error;  // "none" if it is not found
    std::uint32_t attempts = 0;
    std::uint64_t due_in_ms = 0;
  };

  explicit Team(std::uint64_t seed = 1,
                const std::optional<consensus::ReplicaCluster::Path>& path = {},
                machine::Level level = machine::kLevelKnown);

  Agent& hire(const std::string& name, const Handler& handler, const WorkerOptions& options = {});
  void declare(const std::function<void(machine::Keep&)>& change,
               const std::string& stream = "q/work");
  void set(const machine::QueueRules& rules, std::uint32_t which) {
    EXPECT_EQ(set_queue(*boss, "work", rules, which, soon()), DIST_AGENT_OK) << last_error();
  }
  // Returns the first id.
  std::uint64_t submit(std::size_t count, const std::string& data = "job",
                       const WriteOptions& options = {});
  Job inspect(std::uint64_t id);
  dist_agent_error_t cancel(std::uint64_t id) { return cancel_job(*boss, "work", id, soon()); }
  // Waits until each job has a result. Returns how many have succeeded.
  std::size_t finish(Nanos limit = seconds(60));
  // Leaves so much space on the node's disk. Returns when all nodes know.
  void leave_free(std::uint16_t node, std::uint64_t bytes);
  // Submits `count` jobs, each after the previous one's result. Returns the commands for all of
  // them.
  std::uint64_t commands_for_jobs(std::size_t count);
  // Node 1's state is written and read again.
  void check_snapshot();
  std::vector<Start> starts_of(std::uint64_t id) const;
  const machine::Stream& queue(std::uint16_t node = 1) {
    return *index(node).find(bytes_in("q/work"));
  }

  Agent* boss = nullptr;  // on node 1
  std::vector<Start> starts;
  std::map<std::uint64_t, Result> results;
  std::size_t submitted = 0, revocations = 0;
  // Since when a worker has had a free thread without a break.
  std::map<Agent*, Nanos> idle_since;

 private:
  struct Thread {
    MessagePointer job;
    Plan plan;
    Nanos started_at;
  };
  void run_thread(Source& source, Thread& thread, const Handler& handler,
                  const WorkerOptions& options);

  std::shared_ptr<Source> results_;
};

struct Ending {
  dist_agent_job_state_t state = DIST_AGENT_JOB_UNKNOWN;
  std::string text = {};
  bool operator==(const Ending&) const = default;
};

// What `result()` says. It waits for the end.
Ending ending_of(Team& team, std::uint64_t id);
// No source waits for its result. Returns the id.
std::uint64_t submit_unawaited(Team& team, const std::string& data,
                               const WriteOptions& options = {});
// Of the open jobs or the dead letters, listed in pages.
std::vector<std::uint64_t> all_ids(Team& team, dist_agent_stream_t kind, std::uint32_t page = 100);

}  // namespace ringroad::agent
