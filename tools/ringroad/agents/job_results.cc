#include "tools/ringroad/agents/job_results.h"

#include <map>

#include "dataplane/client/ringroad_jobs.hpp"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/streams.h"

namespace ringroad::cli {
namespace {

constexpr std::size_t kOpenJobsMax = 1'024;  // beyond them, submit --wait reads no more input
constexpr Duration kInputTurn{20};           // between two looks at the input, while jobs are open

// The results of jobs, printed in the order of the jobs.
class Results {
 public:
  Results(Session& session, const Given& given, ringroad::Source source)
      : session_(session), printer_(session, given), source_(std::move(source)) {}

  const ringroad::Source& source() const { return source_; }
  std::size_t open_count() const { return open_.size(); }
  bool has_failed() const { return has_failed_; }

  void expect(Written written) {
    for (std::uint64_t i = 0; i < written.count; ++i) open_[written.first + i];
    unanswered_ += written.count;
  }

  // In place of any other job.
  void expect_earlier(const Agent& agent, const std::string& queue, std::uint64_t id) {
    session_.tell(cat("job ", id, " has that key already; the result is that job's"));
    source_ = job_watcher(agent);
    is_watching_ = true;
    Queue(agent, queue).watch(id, source_);
    expect({.count = 1, .first = id});
  }

  // Waits for one result, and prints those whose turn it is.
  void await(Duration timeout) {
    std::optional<Message> result = source_.poll(timeout);
    if (result) missed_ += result->missed();
    const auto job = result ? open_.find(result->id()) : open_.end();
    if (job != open_.end() && !job->second) {
      job->second = std::move(result);
      --unanswered_;
    }
    for (; !open_.empty(); open_.erase(open_.begin())) {
      if (open_.begin()->second) {
        print(*open_.begin()->second);
      } else if (unanswered_ <= missed_) {  // only now is it known which ones were dropped
        tell_dropped();
      } else {
        break;
      }
    }
  }

 private:
  void tell_dropped() {
    --unanswered_;
    --missed_;
    has_failed_ = true;
    session_.tell(cat("job ", with_commas(++printed_),
                      " has ended, but its result was dropped: up to 1 GiB of them waits for an "
                      "hour; fix: read the output sooner"));
  }

  void print(const Message& result) {
    if (is_watching_ &&
        (result.state() == DIST_AGENT_JOB_UNKNOWN || result.state() == DIST_AGENT_JOB_EXPIRED)) {
      throw Error(DIST_AGENT_NOT_FOUND,
                  cat("job ", result.id(),
                      " has ended, but its result is no longer kept; fix: use another key, or "
                      "keep results longer with queue declare --keep-results"));
    }
    has_failed_ |= !print_result(session_, printer_, result, "job " + with_commas(++printed_));
  }

  Session& session_;
  EntryPrinter printer_;
  ringroad::Source source_;
  std::map<std::uint64_t, std::optional<Message>> open_;  // by id, which rises with each job
  std::uint64_t unanswered_ = 0;                          // of these
  std::uint64_t missed_ = 0;  // of those: they have ended, and their results were dropped
  std::uint64_t printed_ = 0;
  bool has_failed_ = false, is_watching_ = false;
};

// With a duplicate key, the result is that of the key's first job.
void submit_once(const Agent& agent, const std::string& queue, const std::string& job,
                 const WriteOptions& options, Results& results) {
  const Written written = agent.submit_with(queue, job, options, &results.source());
  if (written.count == 0) return results.expect_earlier(agent, queue, written.first);
  results.expect(written);
}

}  // namespace

absl::StatusOr<ExitCode> submit_and_wait(Session& session, const Given& given, const Agent& agent,
                                         EntryReader& reader, Deadline deadline) {
  Results results(session, given, agent.results(timeout_of(session)));
  const std::string& queue = given.text("QUEUE");
  const WriteOptions options = write_options_of(session, given);
  if (options.key) {
    const auto job = only_entry(agent, reader, "--idempotency-key", "job");
    if (!job.ok()) return job.status();
    submit_once(agent, queue, *job, options, results);
  }
  const auto write = [&](const std::vector<std::string>& jobs) {
    const Written written = agent.submit_all_with(queue, jobs, options, &results.source());
    results.expect(written);
    return written;
  };
  Written total{};
  absl::Status status;  // after wrong input, the results of the jobs before it are still printed
  const auto has_input = [&] { return status.ok() && !reader.is_at_end(); };
  while ((has_input() || results.open_count() != 0) && !session.out.is_closed()) {
    if (session.interrupts.stop_signal() != 0) return interrupted();
    if (results.open_count() != 0 && Clock::now() >= deadline) {
      return absl::DeadlineExceededError(
          cat("no result in time for ", plural(results.open_count(), "job"),
              "; the queue keeps what is not done; next: ringroad queue list"));
    }
    const bool may_read = has_input() && results.open_count() < kOpenJobsMax;
    if (may_read && (results.open_count() == 0 || !reader.would_wait())) {
      status = write_batch(agent, reader, total, write);
    } else {
      results.await(may_read ? kInputTurn : time_until(deadline));
    }
  }
  if (!status.ok()) return with_count(status, total.count, "job", "submitted");
  return results.has_failed() ? ExitCode::kFailed : ExitCode::kOk;
}

bool print_result(Session& session, const EntryPrinter& printer, const Message& result,
                  const std::string& job) {
  const bool is_failure = result.kind() == DIST_AGENT_FAILURE;
  if (!is_failure || session.is_json()) printer.print(result);
  if (!is_failure) return true;
  const bool is_cancelled = result.state() == DIST_AGENT_JOB_CANCELLED;
  session.tell(cat(job, is_cancelled ? "" : " failed after " + plural(result.attempt(), "attempt"),
                   ": ", printable(result.text())));
  return false;
}

}  // namespace ringroad::cli
