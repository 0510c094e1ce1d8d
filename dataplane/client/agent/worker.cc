// A service or an inbox: it takes calls as they come, and jobs as far as its window has room.
//
//   await jobs ──> take ──> read their entries ──> the program ──> settle
//                                                      └─> after the last attempt: dead letters
#include <algorithm>
#include <utility>

#include "dataplane/client/agent/agent.h"
#include "dataplane/system/clock.h"

namespace ringroad::agent {

namespace {

using machine::Verdict;

constexpr std::size_t kWaitingCallsBytesMax = 64 << 20;
// For room to reply, if the call has as much time left.
constexpr Nanos kReplyPatience = seconds(5);
// A node of an earlier release knows no queues.
constexpr Nanos kUnsupportedPause = seconds(1);

class Worker final : public Source {
 public:
  Worker(std::shared_ptr<Agent> agent, std::string service, std::string queue, std::uint32_t window)
      : Source(std::move(agent)),
        service_(std::move(service)),
        stream_(std::move(queue)),
        window_(window) {}

  dist_agent_error_t begin(Lock& lock, Nanos deadline) {
    if (!service_.empty()) agent().services[service_] = this;
    if (!service_.empty() && !stream_.empty()) {
      const std::string key = join(kServes, service_, " ", agent().name());
      if (const auto error = agent().presence().announce(lock, key, deadline);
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
    auto call =
        std::make_unique<Message>(DIST_AGENT_CALL, service_, text_in(note.sender), note.data);
    call->caller = from;
    call->call = note.number;
    call->deadline = monotonic_now() + note.time_left;
    if (queued_bytes() > kWaitingCallsBytesMax) return decline(*call);
    push(std::move(call));
  }

  dist_agent_error_t answer(Lock& lock, const Message& message, Note::Type type,
                            Bytes data) override {
    if (message.is_answered) return fail(DIST_AGENT_INVALID_ARGUMENT, "it is answered already");
    if (message.kind == DIST_AGENT_CALL) return reply(lock, message, type, data);
    if (type == Note::Type::kPart) {
      return fail(DIST_AGENT_INVALID_ARGUMENT, "the result of a job has no parts");
    }
    message.is_answered = true;
    if (type == Note::Type::kFailure && message.is_last_attempt) {
      bury(message, text_in(data));
    } else {
      settle(message.stream,
             settlement_of(message, type == Note::Type::kReply ? Verdict::kDone : Verdict::kFailed,
                           data, false));
    }
    --open_;
    if (message.position == suspect_) suspect_ = 0;
    go_on();
    return DIST_AGENT_OK;
  }

  void on_release(Lock& lock, const Message& message) override {
    if (message.is_answered) return;
    (void)answer(lock, message, Note::Type::kFailure, bytes_in("the agent gave no answer"));
  }

 private:
  Line& line() { return agent().line(); }

  void on_close() override {
    agent().services.erase(service_);
    if (!key_.empty()) agent().presence().withdraw(key_);
    line().forget(awaiting_);
    for (const auto& message : queue_) decline(*message);
  }

  // The program has not seen it, so another agent may have it.
  void decline(const Message& message) {
    if (message.kind == DIST_AGENT_JOB) {
      return settle(message.stream, settlement_of(message, Verdict::kUntried, {}, false));
    }
    (void)line().send(message.caller, agent().encode_note({.type = Note::Type::kNotServed,
                                                           .number = message.call,
                                                           .name = bytes_in(service_)}));
  }

  dist_agent_error_t reply(Lock& lock, const Message& call, Note::Type type, Bytes data) {
    call.is_answered = type != Note::Type::kPart;
    const Buffer note = agent().encode_note({.type = type,
                                             .number = call.call,
                                             .part = call.parts++,
                                             .name = bytes_in(service_),
                                             .data = data});
    const Nanos deadline = std::min(call.deadline, monotonic_now() + kReplyPatience);
    const dist_net_error_t error = line().send(lock, call.caller, note, deadline);
    if (error == DIST_NET_SUCCESS) return DIST_AGENT_OK;
    return fail(DIST_AGENT_NO_RECEIVER,
                join("the reply does not reach ", call.sender, ": ", dist_net_strerror(error)));
  }

  // ---- taking jobs ----

  void go_on() {
    if (stream_.empty() || is_closed() || is_asking_ || open_ >= window_ || suspect_ != 0 ||
        !agent().presence().is_named()) {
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
    const auto again = [worker = self<Worker>()] {
      worker->is_asking_ = false;
      worker->go_on();
    };
    if (error == DIST_REGISTRY_OK) return again();
    line().later(error == DIST_REGISTRY_UNSUPPORTED ? kUnsupportedPause : Line::kRetryPause, again);
  }

  void take() {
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

  void read(const machine::Taken& taken, machine::LeaseId lease) {
    line().ask({.request = {.kind = Kind::kReadStream,
                            .key = bytes_in(stream_),
                            .position = machine::LogPosition{taken.first},
                            .limit = taken.count},
                .consistency = DIST_REGISTRY_LEASE},
               [worker = self<Worker>(), taken, lease](const RegistryEnd& end) {
                 worker->on_entries(end, taken, lease);
               });
  }

  // A job that cannot be read here goes to another worker, after the queue's patience.
  void on_entries(const RegistryEnd& end, machine::Taken taken, machine::LeaseId lease) {
    machine::AnswerReader reader = end.reader();
    const std::uint64_t behind = taken.first + taken.count;
    if (end.error != DIST_REGISTRY_OK || reader.answer().count == 0)
      return finish_asking(end.error);
    for (machine::LogItem item; reader.take(item) && item.position.value < behind;) {
      const std::optional<Entry> decoded = decode_entry(item.payload);
      const Entry entry = decoded.value_or(Entry{.data = item.payload});
      auto job = std::make_unique<Message>(DIST_AGENT_JOB, std::string_view(stream_).substr(2),
                                           text_in(entry.sender), entry.data);
      job->stream = machine::StreamId{reader.answer().value};
      job->lease = lease;
      job->position = item.position.value;
      job->id = entry.id;
      job->time_ns = entry.time_ns;
      job->results = entry.results;
      job->attempt = std::min(taken.attempt, taken.attempts_max);
      job->is_last_attempt = taken.attempt >= taken.attempts_max;
      if (taken.attempt > taken.attempts_max) {
        bury(*job, "the worker of its last attempt died or was late");
      } else if (is_closed()) {
        decline(*job);
      } else {
        ++open_;
        if (taken.is_suspect()) suspect_ = job->position;
        push(std::move(job));
      }
    }
    taken.first = reader.next().number;
    if (taken.first >= behind) return finish_asking(DIST_REGISTRY_OK);
    taken.count = static_cast<std::uint32_t>(behind - taken.first);
    read(taken, lease);
  }

  // ---- what became of them ----

  struct Settled {
    machine::LeaseId lease;
    Buffer bytes;
  };

  Settled settlement_of(const Message& job, Verdict verdict, Bytes result, bool is_failure) {
    machine::Settlement settlement{
        .position = job.position, .attempt = job.attempt, .verdict = verdict};
    const std::string results = results_name(job.results);
    Buffer entry;
    if (verdict == Verdict::kDone && job.results != 0) {
      entry = agent().encode_entry(
          {.id = job.id, .attempt = job.attempt, .is_failure = is_failure, .data = result});
      settlement.results = bytes_in(results);
      settlement.result = entry;
    }
    Settled settled{job.lease, {}};
    machine::append_item(settlement, settled.bytes);
    return settled;
  }

  // Those that gather while one request is under way share the next.
  void settle(machine::StreamId stream, const Settled& settled) {
    const bool joins = rows_.size() > 1 && rows_.back().stream == stream &&
                       rows_.back().lease == settled.lease &&
                       rows_.back().count < machine::kTakenMax &&
                       rows_.back().bytes.size() + settled.bytes.size() <= line().value_bytes_max();
    if (!joins) rows_.push_back({stream, settled.lease, 0, {}});
    Row& row = rows_.back();
    row.bytes.insert(row.bytes.end(), settled.bytes.begin(), settled.bytes.end());
    ++row.count;
    if (rows_.size() == 1) send_row();
  }

  void send_row() {
    const Row& row = rows_.front();
    line().ask({.request = {.kind = Kind::kSettle,
                            .key = bytes_in(stream_),
                            .value = row.bytes,
                            .lease = row.lease,
                            .after = row.stream.value}},
               [worker = self<Worker>()](const RegistryEnd& end) {
                 if (end.error < 0 || end.error == DIST_REGISTRY_SESSION_UNKNOWN) {
                   return worker->line().later(Line::kRetryPause, [worker] { worker->send_row(); });
                 }
                 worker->rows_.pop_front();
                 if (!worker->rows_.empty()) worker->send_row();
               });
  }

  // The job is done only when the dead letters have it. After a failure it is given out again, and
  // its next taker tries the same.
  void bury(const Message& job, std::string_view why) {
    const std::string dead = stream_name(DIST_AGENT_DEAD_LETTERS, job.name_text);
    const Buffer entry = agent().encode_entry({.time_ns = job.time_ns,
                                               .id = job.id,
                                               .attempt = job.attempt,
                                               .sender = bytes_in(job.sender_text),
                                               .data = bytes_in(job.data_text)});
    Buffer entries, keep;
    machine::append_item(machine::EntryItem{entry}, entries);
    const auto on_kept =
        [worker = self<Worker>(), stream = job.stream,
         done = settlement_of(job, Verdict::kDone, bytes_in(why), true)](const RegistryEnd& end) {
          if (end.error == DIST_REGISTRY_OK) worker->settle(stream, done);
        };
    line().ask(declaration(dead, default_keep(dead), true, keep),
               [worker = self<Worker>(), dead, entries, on_kept](const RegistryEnd&) {
                 worker->line().ask(
                     {.request = {.kind = Kind::kPublish, .key = bytes_in(dead), .value = entries},
                      .flags = host::kGoesOn},
                     on_kept);
               });
  }

  struct Row {
    machine::StreamId stream;
    machine::LeaseId lease;
    std::uint32_t count = 0;
    Buffer bytes;
  };

  const std::string service_, stream_;
  const std::uint32_t window_;
  std::string key_;            // in the directory
  std::uint32_t open_ = 0;     // jobs without an answer
  std::uint64_t suspect_ = 0;  // the position of one of them: see Taken
  bool is_asking_ = false, may_have_jobs_ = false;
  std::uint64_t awaiting_ = 0;
  std::deque<Row> rows_;  // the first one is under way
};

}  // namespace

dist_agent_error_t serve(Agent& agent, Lock& lock, const std::string& service,
                         const std::string& queue, std::uint32_t window, Nanos deadline,
                         SourceOut source) {
  if (agent.services.contains(service)) {
    return fail(DIST_AGENT_NAME_TAKEN,
                "this agent serves " + service + " already; mend: let threads share its source");
  }
  const auto worker = std::make_shared<Worker>(agent.shared_from_this(), service, queue, window);
  agent.sources.insert(source = worker);
  return worker->begin(lock, deadline);
}

}  // namespace ringroad::agent
