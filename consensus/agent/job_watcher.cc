// Gives the results of jobs by their ids. One request waits for many jobs of a queue. When it names
// some that have ended, the watcher reads each from the queue's kept results, or else from its
// dead letters, which stay longer.
#include <algorithm>
#include <list>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kIdsInRequest = 256, kReadsInFlight = 32;
// Ids that come within the first time share a request. A node keeps a request that was replaced for
// some seconds, so one that is in flight is replaced only after the second.
constexpr Nanos kGatherTime = milliseconds(2), kReplaceTime = milliseconds(250);
// To learn a job's state, and to read a result that is known to be there.
constexpr Nanos kLookTime = seconds(10);

constexpr std::string_view kUnknown =
    "it is unknown: it never existed, its queue was removed, or it ended long ago; fix: check the "
    "id";
constexpr std::string_view kExpired =
    "it has ended, but its result is no longer kept; fix: raise the queue's `results` setting";

// The question points into `value`.
RegistryQuestion which_have_ended(const std::string& queue, const std::set<std::uint64_t>& ids,
                                  Buffer& value) {
  for (const std::uint64_t id : ids) machine::append_item(machine::PositionItem{id}, value);
  return {.request = {.kind = Kind::kAwaitEnds, .key = bytes_in(queue), .value = value}};
}

class JobWatcher final : public Source {
 public:
  using Source::Source;

  dist_agent_error_t watch_job(const std::string& queue, std::uint64_t id) override {
    if (has_ended()) return DIST_AGENT_OK;  // next() tells why
    if (id == 0) return fail(DIST_AGENT_INVALID_ARGUMENT, "no job has the id 0");
    const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
    auto wait = std::ranges::find_if(waits_, [&](const Wait& one) {
      return one.queue == stream && one.ids.size() < kIdsInRequest && !one.ids.contains(id);
    });
    if (wait == waits_.end()) wait = waits_.insert(wait, {stream});
    wait->ids.insert(id);
    if (wait->timer) return DIST_AGENT_OK;
    ask_after(wait->tag == 0 ? kGatherTime : kReplaceTime + line().write_time() * 2, wait);
    return DIST_AGENT_OK;
  }

 private:
  struct Wait {
    std::string queue;
    std::set<std::uint64_t> ids = {};
    std::uint64_t tag = 0;
    std::optional<Line::Timer> timer = {};
  };
  using At = std::list<Wait>::iterator;
  struct Ended {
    std::string stream;  // of results, or of dead letters
    std::uint64_t id = 0;
  };

  Line& line() { return agent().line(); }

  void ask_after(Nanos pause, At wait) {
    if (wait->timer) line().cancel(*wait->timer);
    wait->timer = line().at(line().now() + pause,
                            [watcher = self<JobWatcher>(), wait] { watcher->ask(wait); });
  }

  void ask(At wait) {
    wait->timer.reset();
    line().forget(wait->tag);
    if (wait->ids.empty() || has_ended()) {
      waits_.erase(wait);
      return;
    }
    Buffer value;
    RegistryQuestion question = which_have_ended(wait->queue, wait->ids, value);
    question.flags = host::kWaits;
    wait->tag =
        line().ask(question, [watcher = self<JobWatcher>(), wait](const RegistryEnd& ended) {
          watcher->on_ends(wait, ended);
        });
  }

  void on_ends(At wait, const RegistryEnd& ended) {
    if (end_if_refused(ended, wait->queue)) return;
    machine::AnswerReader reader = ended.reader();
    for (machine::PositionItem id; ended.error == DIST_REGISTRY_OK && reader.take(id);) {
      if (wait->ids.erase(id.position) == 1)
        to_read_.push_back({join(machine::kEndedPrefix, wait->queue.substr(2)), id.position});
    }
    ask_after(ended.error == DIST_REGISTRY_OK ? Nanos{} : Line::kRetryPause, wait);
    read_more();
  }

  bool end_if_refused(const RegistryEnd& ended, const std::string& stream) {
    if (ended.error != DIST_REGISTRY_DENIED && ended.error != DIST_REGISTRY_TOO_LARGE &&
        ended.error != DIST_REGISTRY_NO_CONSENSUS) {
      return false;
    }
    const auto error = Reply::of(ended).fail(stream_words(stream));
    end(error, last_error());
    return true;
  }

  void on_taken() override { read_more(); }

  void read_more() {
    for (; !to_read_.empty() && reads_ < kReadsInFlight && queued_bytes() < kReadAheadBytes &&
           !has_ended();
         to_read_.pop_front()) {
      ++reads_;
      read(to_read_.front());
    }
  }

  void read(const Ended& job) {
    line().ask({.request = {.kind = Kind::kReadJob,
                            .key = bytes_in(job.stream),
                            .revision = machine::Revision{job.id}}},
               [watcher = self<JobWatcher>(), job](const RegistryEnd& ended) {
                 watcher->on_result(job, ended);
               });
  }

  void on_result(const Ended& job, const RegistryEnd& ended) {
    const bool is_of_results = job.stream.starts_with(machine::kEndedPrefix);
    // A caller may not read dead letters that have old, counted ids.
    const bool is_missing = ended.error == DIST_REGISTRY_NOT_FOUND ||
                            (ended.error == DIST_REGISTRY_DENIED && !is_of_results);
    if (has_ended() || (!is_missing && end_if_refused(ended, job.stream))) return;
    if (ended.error != DIST_REGISTRY_OK && !is_missing)
      return line().later(Line::kRetryPause,
                          [watcher = self<JobWatcher>(), job] { watcher->read(job); });
    const std::string queue = job.stream.substr(2);
    machine::AnswerReader reader = ended.reader();
    machine::LogItem item;
    const auto entry = reader.take(item) ? decode_entry(item.payload) : std::nullopt;
    const bool is_found = entry && entry->id == job.id;
    if (!is_found && is_of_results)
      return read({stream_name(DIST_AGENT_DEAD_LETTERS, queue), job.id});
    --reads_;
    MessagePointer result;
    if (is_found && is_of_results) {
      result = agent().make_message(entry->is_failure ? DIST_AGENT_FAILURE : DIST_AGENT_REPLY,
                                    queue, text_in(entry->sender));
      result->fill(*entry, job.stream, machine::StreamId{reader.answer().value},
                   item.position.value);
      result->state = !entry->is_failure                ? DIST_AGENT_JOB_DONE
                      : entry->results == kCancelledJob ? DIST_AGENT_JOB_CANCELLED
                                                        : DIST_AGENT_JOB_DEAD;
    } else if (is_found) {
      result = failure(queue, DIST_AGENT_JOB_DEAD, error_in(*entry));
      result->attempt = entry->attempt;
    } else {
      result = reader.answer().more ? failure(queue, DIST_AGENT_JOB_EXPIRED, kExpired)
                                    : failure(queue, DIST_AGENT_JOB_UNKNOWN, kUnknown);
    }
    result->id = job.id;
    push(std::move(result));
    read_more();
  }

  MessagePointer failure(std::string_view queue, dist_agent_job_state_t state,
                         std::string_view why) {
    auto result = agent().make_message(DIST_AGENT_FAILURE, queue, "", bytes_in(why));
    result->state = state;
    return result;
  }

  // A large letter has its headers in its pieces.
  static std::string_view error_in(const Entry& letter) {
    const Bytes headers = letter.body.first(letter.pieces_bytes == 0 ? letter.headers_bytes : 0);
    const std::string_view error = decode_dead_letter(letter.results, headers).error;
    return error.empty() ? "it is a dead letter" : error;
  }

  bool admits(Message& result, bool is_whole) override {
    if (is_whole) return true;
    result.kind = DIST_AGENT_FAILURE;
    result.state = DIST_AGENT_JOB_EXPIRED;
    result.clear_body();
    result.append(bytes_in(kExpired));
    return true;
  }

  void on_close() override {
    for (const Wait& wait : waits_) line().forget(wait.tag);
  }

  std::list<Wait> waits_;  // each has a request in flight or a timer, and only the timer removes it
  std::deque<Ended> to_read_;
  std::size_t reads_ = 0;
};

}  // namespace

dist_agent_error_t watch_jobs(Agent& agent, SourceOut source) {
  agent.sources.insert(source = std::make_shared<JobWatcher>(agent.shared_from_this()));
  return DIST_AGENT_OK;
}

dist_agent_error_t await_result(Agent& agent, const std::string& queue, std::uint64_t id,
                                Nanos deadline, MessagePointer& result) {
  const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
  const std::string job = join("job ", std::to_string(id), " of ", stream_words(stream));
  const auto soon = [&] { return std::max(deadline, agent.line().now() + kLookTime); };
  if (id == 0) return fail(DIST_AGENT_NOT_FOUND, join(job, ": ", kUnknown));
  Buffer value;
  const Reply look = agent.line().ask(which_have_ended(stream, {id}, value), soon());
  if (!look.ok()) {  // a timeout would say that the job has not ended
    const auto error = look.fail(job);
    return error == DIST_AGENT_TIMEOUT ? DIST_AGENT_UNAVAILABLE : error;
  }
  std::shared_ptr<Source> watcher;
  (void)watch_jobs(agent, watcher);
  (void)watcher->watch_job(queue, id);
  const auto error = watcher->next(look.answer().count > 0 ? soon() : deadline, result);
  watcher->close();
  if (error == DIST_AGENT_TIMEOUT) return fail(error, job + " has not ended");
  if (error != DIST_AGENT_OK) return error;
  const bool is_kept =
      result->state != DIST_AGENT_JOB_UNKNOWN && result->state != DIST_AGENT_JOB_EXPIRED;
  return is_kept ? error : fail(DIST_AGENT_NOT_FOUND, join(job, ": ", result->text()));
}

}  // namespace ringroad::agent
