// Jobs' results and queues' settings in C++20. dist_agent.h has their contract.
//
//   const ringroad::Queue steps(me, "steps");
//   steps.configure({.rate = 10});
//   const auto id = me.submit_with("steps", "plan", {.key = "step-1"}).first;  // also of a repeat
//   std::cout << steps.result(id, ringroad::kForever)->text();
//
// Errors, ownership and threads are as in ringroad.hpp.
#ifndef RINGROAD_JOBS_HPP
#define RINGROAD_JOBS_HPP

#include "ringroad.hpp"

namespace ringroad::inline agents_v1 {

// New values for QueueSettings. An empty one leaves that setting as it is.
struct QueueChanges {
  std::optional<bool> is_paused = {};
  std::optional<double> rate = {};
  std::optional<Duration> backoff = {}, backoff_max = {}, keep_results = {};

  bool empty() const { return !is_paused && !rate && !backoff && !backoff_max && !keep_results; }
};

// A page with fewer jobs than `limit` is the last.
struct JobPage {
  std::uint64_t after = 0;  // the position of the previous page's last job
  std::uint32_t limit = 100;
  dist_agent_stream_t kind = DIST_AGENT_QUEUE;  // or DIST_AGENT_DEAD_LETTERS
};

// A source for Queue::watch(). It can watch jobs of any number of queues.
[[nodiscard]] inline Source job_watcher(const Agent& agent) {
  dist_agent_source_t* source = nullptr;
  internal::check(dist_agent_job_watcher(agent.handle(), &source));
  return {agent.shared_handle(), source};
}

// A queue by its name. `timeout` applies to each request to the cluster.
class Queue {
 public:
  Queue(const Agent& agent, std::string_view name, Duration timeout = kDefaultTimeout)
      : agent_(agent.shared_handle()), name_(name), timeout_ms_(internal::to_ms(timeout)) {}

  // The job's final state(), with its result or the reason for its failure as text(). Nothing: it
  // has not ended within `wait`. Throws DIST_AGENT_NOT_FOUND if the job is unknown.
  std::optional<Message> result(std::uint64_t id, Duration wait = Duration::zero()) const {
    const dist_agent_message_t* message = nullptr;
    const auto error =
        dist_agent_result(agent_.get(), name_.get(), id, internal::to_ms(wait), &message);
    if (error == DIST_AGENT_TIMEOUT) return std::nullopt;
    internal::check(error);
    return Message(agent_, message);
  }
  // Does not wait. The watcher gives that message when the job has ended.
  void watch(std::uint64_t id, const Source& watcher) const {
    internal::check(dist_agent_watch_job(watcher.handle(), name_.get(), id));
  }

  // Creates the queue if there is none. Agent::streams() shows the settings.
  void configure(const QueueChanges& changes) const {
    const auto ms = [](std::optional<Duration> time) {
      return internal::to_long_ms(time.value_or(Duration::zero()));
    };
    const dist_agent_queue_settings_t settings{changes.is_paused.value_or(false),
                                               changes.rate.value_or(0), ms(changes.backoff),
                                               ms(changes.backoff_max), ms(changes.keep_results)};
    const std::uint32_t which = (changes.is_paused ? DIST_AGENT_SET_PAUSED : 0) |
                                (changes.rate ? DIST_AGENT_SET_RATE : 0) |
                                (changes.backoff ? DIST_AGENT_SET_BACKOFF : 0) |
                                (changes.backoff_max ? DIST_AGENT_SET_BACKOFF_MAX : 0) |
                                (changes.keep_results ? DIST_AGENT_SET_RESULTS : 0);
    internal::check(dist_agent_set_queue(agent_.get(), name_.get(), &settings, which, timeout_ms_));
  }
  // A paused queue accepts jobs, but starts none. Running jobs continue.
  void pause() const { configure({.is_paused = true}); }
  void resume() const { configure({.is_paused = false}); }

  // Oldest first.
  std::vector<JobInfo> jobs(const JobPage& page = {}) const {
    internal::Collector<JobInfo> found;
    internal::check(dist_agent_list_jobs(agent_.get(), page.kind, name_.get(), page.after,
                                         page.limit, timeout_ms_, internal::collect_job, &found));
    return found.take();
  }

  // Both return false if no dead letter has that id.
  bool resubmit(std::uint64_t id) const {
    return internal::was_found(dist_agent_resubmit_one(agent_.get(), name_.get(), id, timeout_ms_));
  }
  bool delete_dead_letter(std::uint64_t id) const {
    return internal::was_found(
        dist_agent_delete_dead_letter(agent_.get(), name_.get(), id, timeout_ms_));
  }

 private:
  internal::SharedAgent agent_;
  internal::Name name_;
  std::int64_t timeout_ms_;
};

}  // namespace ringroad::inline agents_v1

#endif
