// A service or an inbox: it takes calls as they come, and jobs as far as its window has room.
//
//   await jobs ──> take ──> read their entries ──> the program ──> settle
//                                                      └─> after the last attempt: dead letters
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/agent/job_timeout.h"
#include "consensus/agent/reading.h"

namespace ringroad::agent {

namespace {

using machine::Verdict;

constexpr std::size_t kWaitingCallsBytesMax = 64 << 20;
// For room to reply, if the call has as much time left.
constexpr Nanos kReplyPatience = seconds(5);
// A node of an earlier release knows no queues.
constexpr Nanos kUnsupportedPause = seconds(1);
// Jobs that are done sooner cost no question for their queue's timeout.
constexpr Nanos kFirstCheck = milliseconds(20);

class Worker final : public Source {
 public:
  Worker(std::shared_ptr<Agent> agent, std::string service, std::string queue, std::uint32_t window)
      : Source(std::move(agent)),
        service_(std::move(service)),
        stream_(std::move(queue)),
        window_(window) {}

  dist_agent_error_t begin(Nanos deadline) {
    if (!service_.empty()) agent().services[service_] = this;
    if (!service_.empty() && !stream_.empty()) {
      const std::string key = join(kAgentServices, service_, " ", agent().name());
      if (const auto error = agent().presence().announce(key, line().address().type, deadline);
          error != DIST_AGENT_OK) {
        return error;
      }
      key_ = key;
    }
    go_on();
    return DIST_AGENT_OK;
  }

  void on_named() override { go_on(); }

  void on_note(const Address& from, const Note& note) override {
    auto call = agent().make_message(DIST_AGENT_CALL, service_, text_in(note.sender), note.data);
    call->caller = from;
    call->call = note.number;
    call->deadline = line().now() + note.time_left;
    if (queued_bytes() > kWaitingCallsBytesMax) return decline(*call);
    push(std::move(call));
  }

  dist_agent_error_t answer(const Message& message, Note::Type type, Bytes data) override {
    if (message.is_answered) return fail(DIST_AGENT_INVALID_ARGUMENT, "it is answered already");
    if (message.kind == DIST_AGENT_CALL) return reply(message, type, data);
    if (type == Note::Type::kPart) {
      return fail(DIST_AGENT_INVALID_ARGUMENT, "the result of a job has no parts");
    }
    conclude(message, type == Note::Type::kReply, data);
    return DIST_AGENT_OK;
  }

  dist_agent_error_t extend(const Message& job) override {
    if (job.kind != DIST_AGENT_JOB || job.is_answered) return Source::extend(job);
    settle(settlement_of(job, Verdict::kWorking));
    return DIST_AGENT_OK;
  }

  void on_release(const Message& message) override {
    if (message.is_answered) return;
    (void)answer(message, Note::Type::kFailure, bytes_in("the agent gave no answer"));
  }

 private:
  Line& line() { return agent().line(); }

  void on_close() override {
    agent().services.erase(service_);
    if (!key_.empty()) agent().presence().withdraw(key_);
    line().forget(awaiting_);
    for (const auto& message : queue_) decline(*message);
    for (const auto& message : unfinished_) decline(*message);
    note_closing();
  }

  bool admits(Message& job, bool is_whole) override {
    if (is_whole && !job.is_spent) return true;
    std::string why = "the worker of its last attempt died or was late";
    if (!is_whole) {  // the dead letter has the reason instead of the data
      why = join("entry ", std::to_string(job.position), " of ", stream_words(stream_)) +
            (job.is_lost ? " is lost" : " is lost: its pieces are gone");
      job.clear_body();
      job.append(bytes_in(why));
      job.is_last_attempt |= job.is_lost;
      if (job.is_lost) job.time_ns = agent().new_entry(0).time_ns;
    }
    conclude(job, false, bytes_in(why));
    return false;
  }

  void conclude(const Message& job, bool is_done, Bytes result) {
    job.is_answered = true;
    forget(job);
    if (is_done) {
      acknowledge(job, result, false)();
    } else if (job.is_last_attempt) {
      bury(job, result);
    } else {
      settle(settlement_of(job, Verdict::kFailed));
    }
    go_on();
  }

  void forget(const Message& job) {
    --open_;
    if (job.position == suspect_) suspect_ = 0;
    if (!job.running_slot) return;
    const std::size_t slot = *job.running_slot;
    running_[slot] = running_.back();
    running_[slot]->running_slot = slot;
    running_.pop_back();
  }

  // After each change of `is_taking_` and `rows_`.
  void note_closing() {
    if (!is_closed() || !service_.empty()) return;
    if (is_taking_ || !rows_.empty()) {
      agent().closing_inboxes.insert(this);
    } else if (agent().closing_inboxes.erase(this) == 1) {
      for (const auto& source : agent().sources) source->on_named();
    }
  }

  // The program has not seen it, so another agent may have it.
  void decline(const Message& message) {
    if (message.kind == DIST_AGENT_JOB) return settle(settlement_of(message, Verdict::kUntried));
    if (line().courier().room(message.caller, line().now()) != Room::kFree) return;
    (void)line().send(message.caller, agent().encode_note({.type = Note::Type::kNotServed,
                                                           .number = message.call,
                                                           .name = bytes_in(service_)}));
  }

  dist_agent_error_t reply(const Message& call, Note::Type type, Bytes data) {
    call.is_answered = type != Note::Type::kPart;
    const Buffer note = agent().encode_note({.type = type,
                                             .number = call.call,
                                             .part = call.parts++,
                                             .name = bytes_in(service_),
                                             .data = data});
    const Nanos deadline = std::min(call.deadline, line().now() + kReplyPatience);
    const dist_net_error_t error = line().send(call.caller, note, deadline);
    if (error == DIST_NET_SUCCESS) return DIST_AGENT_OK;
    return fail(DIST_AGENT_NO_RECEIVER,
                join("the reply does not reach ", call.sender, ": ", dist_net_strerror(error)));
  }

  // ---- timeouts ----

  void on_demand() override {
    if (std::exchange(is_stalled_, false)) go_on();
  }

  void on_start(Message& job) override {
    last_start_ = job.started_at = line().now();
    job.running_slot = running_.size();
    running_.push_back(&job);
    if (timeout_.extends_at_start(last_start_ - job.extended_at)) renew(job, last_start_);
  }

  void renew(Message& job, Nanos now) {
    job.extended_at = now;
    settle(settlement_of(job, Verdict::kWorking));
  }

  // Goes on after close(), while handlers run.
  void check_after(Nanos pause) {
    line().later(pause, [worker = self<Worker>()] {
      worker->is_checking_ = worker->is_closed() ? !worker->running_.empty() : worker->open_ > 0;
      if (worker->is_checking_) worker->ask_for_timeout();
    });
  }

  void ask_for_timeout() {
    const std::string behind = machine::successor(bytes_in(stream_));
    line().ask(
        {.request = {.kind = Kind::kListStreams, .key = bytes_in(stream_), .end = bytes_in(behind)},
         .consistency = DIST_REGISTRY_STALE},
        [worker = self<Worker>()](const RegistryEnd& end) {
          machine::StreamItem queue;
          if (end.error == DIST_REGISTRY_OK && end.reader().take(queue)) {
            worker->timeout_ = JobTimeout(queue.keep.patience);
            worker->check_jobs(worker->line().now());
          }
          worker->check_after(worker->timeout_.check_interval());
        });
  }

  void check_jobs(Nanos now) {
    for (Message* const job : running_) {
      if (timeout_.extends_running(now - job->extended_at, now - job->started_at)) renew(*job, now);
    }
    const auto is_job = [](const auto& message) { return message->kind == DIST_AGENT_JOB; };
    const auto first = std::ranges::find_if(queue_, is_job);
    // Jobs whose pieces cannot be read here are not extended, so another worker gets them.
    if (first == queue_.end()) return;
    // An inbox has no other worker.
    if (timeout_.returns_waiting(now - std::max(last_start_, (*first)->taken_at)) &&
        !is_awaited() && !service_.empty()) {
      is_stalled_ = true;
      for (const auto& job : withdraw(DIST_AGENT_JOB)) {
        decline(*job);
        forget(*job);
      }
    }
    for (const auto* const waiting : {&queue_, &unfinished_}) {
      for (const auto& job : *waiting) {
        if (is_job(job) && timeout_.extends_waiting(now - job->extended_at)) renew(*job, now);
      }
    }
  }

  // ---- taking jobs ----

  void go_on() {
    if (stream_.empty() || is_closed() || is_asking_ || open_ >= window_ || suspect_ != 0 ||
        is_stalled_ || !agent().presence().is_named() ||
        (service_.empty() && !agent().closing_inboxes.empty())) {
      return;
    }
    is_asking_ = true;
    if (may_have_jobs_) return take();
    awaiting_ = line().ask({.request = {.kind = Kind::kAwaitJobs, .key = bytes_in(stream_)},
                            .consistency = DIST_REGISTRY_STALE,
                            .flags = host::kWaits},
                           [worker = self<Worker>()](const RegistryEnd& end) {
                             worker->may_have_jobs_ = end.reader().answer().count > 0;
                             worker->finish_asking(end.error);
                           });
  }

  void finish_asking(dist_registry_error_t error) {
    is_taking_ = false;
    note_closing();
    const auto again = [worker = self<Worker>()] {
      worker->is_asking_ = false;
      worker->go_on();
    };
    if (error == DIST_REGISTRY_OK) return again();
    line().later(error == DIST_REGISTRY_UNSUPPORTED ? kUnsupportedPause : Line::kRetryPause, again);
  }

  void take() {
    is_taking_ = true;
    const std::uint32_t wanted = window_ - open_;
    const machine::LeaseId lease = agent().presence().lease();
    line().ask({.request = {.kind = Kind::kTake,
                            .key = bytes_in(stream_),
                            .lease = lease,
                            .limit = wanted}},
               [worker = self<Worker>(), wanted, lease](const RegistryEnd& end) {
                 const auto taken = machine::Taken::of(end.reader().answer());
                 const bool has_jobs = end.error == DIST_REGISTRY_OK && taken.count > 0;
                 worker->may_have_jobs_ = has_jobs && taken.count == wanted;
                 if (!has_jobs) return worker->finish_asking(end.error);
                 worker->read(taken, lease);
               });
  }

  // A job that cannot be read here goes to another worker, after the queue's patience.
  void read(const machine::Taken& taken, machine::LeaseId lease) {
    const auto worker = self<Worker>();
    read_range(
        line(),
        {.stream = stream_,
         .id = {},
         .first = taken.first,
         .end = taken.first + taken.count,
         .step = step_},
        [worker, taken, lease, now = line().now()](machine::StreamId stream,
                                                   const machine::LogItem& item) {
          worker->on_entry(stream, item, taken, lease, now);
        },
        [worker](dist_registry_error_t error, std::uint32_t step) {
          worker->step_ = step;
          worker->finish_asking(error);
        });
  }

  void on_entry(machine::StreamId stream, const machine::LogItem& item, const machine::Taken& taken,
                machine::LeaseId lease, Nanos taken_at) {
    const Entry entry = decode_entry(item.payload).value_or(Entry{.body = item.payload});
    auto job = agent().make_message(DIST_AGENT_JOB, std::string_view(stream_).substr(2),
                                    text_in(entry.sender));
    job->fill(entry, stream_, stream, item.position.value);
    job->lease = lease;
    job->taken_at = job->extended_at = taken_at;
    job->attempt = std::min(taken.attempt, taken.attempts_max);
    job->is_last_attempt = taken.attempt >= taken.attempts_max;
    job->is_spent = taken.attempt > taken.attempts_max;
    if (is_closed()) return decline(*job);
    ++open_;
    if (!std::exchange(is_checking_, true)) check_after(kFirstCheck);
    if (taken.is_suspect()) suspect_ = job->position;
    push(std::move(job));
  }

  // ---- what became of them ----

  // Settlements of one request.
  struct Row {
    machine::StreamId stream;
    machine::LeaseId lease;
    std::uint32_t count = 1;
    Buffer bytes = {};
    std::string staged = {};  // the pieces of its one result
  };

  static Row settlement_of(const Message& job, Verdict verdict, Bytes result = {}) {
    const std::string results = result.empty() ? "" : results_name(job.results, job.sender);
    Row row{job.stream, job.lease};
    machine::append_item(
        machine::Settlement{job.position, job.attempt, verdict, bytes_in(results), result},
        row.bytes);
    return row;
  }

  // Returns what does it, which outlives the message. A job whose large result is not kept comes
  // again.
  std::function<void()> acknowledge(const Message& job, Bytes result, bool is_failure) {
    Buffer entry, large;
    if (job.results != 0) {
      Entry head = agent().new_entry(job.id);
      head.attempt = static_cast<std::uint16_t>(job.attempt);
      head.is_failure = is_failure;
      if (agent().appenders().fits(result.size())) {
        head.body = result;
      } else {
        head.pieces_bytes = static_cast<std::uint32_t>(result.size());
        append_bytes(result, large);
      }
      entry = encode(head);
    }
    return [worker = self<Worker>(), row = settlement_of(job, Verdict::kDone, entry),
            large = std::move(large)] {
      if (large.empty()) return worker->settle(row);
      worker->agent().appenders().stage(
          large, worker->line().now() + Line::kPatience,
          [worker, row](const std::string& staged, dist_agent_error_t error, std::string_view) {
            if (error == DIST_AGENT_OK)
              worker->settle({row.stream, row.lease, 1, row.bytes, staged});
          });
    };
  }

  // Those that gather while one request is under way share the next.
  void settle(const Row& one) {
    Row* const last = rows_.size() > 1 ? &rows_.back() : nullptr;
    if (last != nullptr && last->stream == one.stream && last->lease == one.lease &&
        last->staged.empty() && one.staged.empty() && last->count < machine::kTakenMax &&
        last->bytes.size() + one.bytes.size() <= line().value_bytes_max()) {
      append_bytes(one.bytes, last->bytes);
      ++last->count;
      return;
    }
    rows_.push_back(one);
    if (rows_.size() == 1) send_row();
    note_closing();
  }

  void send_row() {
    const Row& row = rows_.front();
    line().ask({.request = {.kind = Kind::kSettle,
                            .key = bytes_in(stream_),
                            .end = bytes_in(row.staged),
                            .value = row.bytes,
                            .lease = row.lease,
                            .after = row.stream.value}},
               [worker = self<Worker>()](const RegistryEnd& end) {
                 if (end.error < 0 || end.error == DIST_REGISTRY_SESSION_UNKNOWN) {
                   return worker->line().later(Line::kRetryPause, [worker] { worker->send_row(); });
                 }
                 worker->rows_.pop_front();
                 if (!worker->rows_.empty()) worker->send_row();
                 worker->note_closing();
               });
  }

  // The job is done only when the dead letters have it. After a failure it is given out again, and
  // its next taker tries the same.
  void bury(const Message& job, Bytes why) {
    const auto author = std::make_shared<Author>();
    author->on_written = [then = acknowledge(job, why, true)](const Written& written) {
      if (written.error == DIST_AGENT_OK) then();
    };
    const auto appender = agent().appenders().of(stream_name(DIST_AGENT_DEAD_LETTERS, job.name));
    appender->add(author, {.head = {.time_ns = job.time_ns,
                                    .id = job.id,
                                    .attempt = static_cast<std::uint16_t>(job.attempt),
                                    .sender = bytes_in(job.sender)},
                           .headers = bytes_of(job.headers),
                           .data = bytes_in(job.text()),
                           .deadline = line().now() + Line::kPatience});
    appender->go_on();
  }

  const std::string service_, stream_;
  const std::uint32_t window_;
  std::string key_;                          // in the directory
  std::uint32_t open_ = 0;                   // jobs without an answer
  std::uint64_t suspect_ = 0;                // the position of one of them: see Taken
  std::uint32_t step_ = machine::kTakenMax;  // jobs that one reply holds
  bool is_asking_ = false, is_taking_ = false, may_have_jobs_ = false;
  std::vector<Message*> running_;  // the program's jobs; each is answered before it is freed
  JobTimeout timeout_;
  Nanos last_start_;
  bool is_checking_ = false;
  bool is_stalled_ = false;  // it takes no jobs until the program asks for one
  std::uint64_t awaiting_ = 0;
  std::deque<Row> rows_;  // the first one is under way
};

}  // namespace

dist_agent_error_t serve(Agent& agent, const std::string& service, const std::string& queue,
                         std::uint32_t window, Nanos deadline, SourceOut source) {
  agent.presence().enter();
  if (agent.services.contains(service)) {
    return fail(DIST_AGENT_NAME_TAKEN,
                "this agent serves " + service + " already; mend: let threads share its source");
  }
  const auto worker = std::make_shared<Worker>(agent.shared_from_this(), service, queue, window);
  agent.sources.insert(source = worker);
  return worker->begin(deadline);
}

}  // namespace ringroad::agent
