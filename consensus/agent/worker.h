// A service or an inbox: it takes calls as they come, and jobs as far as its window has room.
//
//   await work ─> claim ─> read ─> reserved ─> start confirmed ─> ready ─> running ─> report
//
// A claim starts as many jobs as start_limit.h allows, and those are ready at once. Those for which
// no handler is free start ahead: they keep their attempts if the worker is lost (machine/queue.h).
//
// Invariants: jobs reach the program in the order of their claims. In `held_back_`, the reserved
// jobs are the last ones.
//
// Files: worker.cc (answers, the window), worker_calls.cc, worker_claims.cc (getting jobs),
// worker_timeouts.cc (extending jobs, and learning that they are revoked).
#pragma once

#include "consensus/agent/job_reports.h"
#include "consensus/agent/job_timeout.h"
#include "consensus/agent/request_source.h"
#include "consensus/agent/start_limit.h"

namespace ringroad::agent {

inline bool is_job(const MessagePointer& message) { return message->kind == DIST_AGENT_JOB; }

class Worker final : public RequestSource {
 public:
  Worker(std::shared_ptr<Agent> agent, std::string service, std::string queue, std::uint32_t window)
      : RequestSource(std::move(agent)),
        service_(std::move(service)),
        stream_(std::move(queue)),
        window_(window) {}

  dist_agent_error_t begin(Nanos deadline);

  void on_named() override { go_on(); }
  void on_note(const Address& from, const Note& note) override;
  void on_withdrawn(Message& call, Note::Type why) override;

 private:
  // The jobs of the latest claim. Those from `next` to before `end` are not read yet.
  struct Batch {
    machine::Claimed claimed = {};
    Hold hold = {};
    std::uint64_t next = 0, ahead_from = 0, started_end = 0, end = 0;
    Nanos claimed_at = {};
    std::uint64_t holds_checked = 0;
    std::map<std::uint64_t, std::string> errors = {};
  };

  Line& line() { return agent().line(); }
  bool is_inbox() const { return service_.empty(); }

  // worker.cc
  void on_close() override;
  bool admits(Message& job, bool is_whole) override;
  void on_whole(MessagePointer message) override;
  dist_agent_error_t send_result(const Message& request, Note::Type type, Bytes data) override;
  dist_agent_error_t send_failure(const Message& request, const Failure& failure) override;
  Failure unanswered() const override;
  void on_demand(std::size_t wanted, std::size_t asked) override;
  void on_take(Message& request) override;
  void decline(const Message& message);
  std::uint64_t report(const Message& job, machine::Verdict verdict);
  void forget(const Message& job);
  void go_on();
  void note_closing();
  std::size_t free_handlers() const { return starts_.free_handlers(open_ - reserved_); }
  void start_more();
  void on_confirmed(std::uint64_t request, bool is_whole);
  void reserve_again(Message& job);
  void hold_back_ready();
  void return_held_back();

  // worker_timeouts.cc
  void on_start(Message& request) override;
  void send_extension(Message& job) override;
  void renew(Message& job, Nanos now);
  bool has_jobs() const { return is_taking_ || (is_closed() ? running_ : open_) > 0; }
  bool counts_as_started(const Message& job) const;
  void check_soon(Nanos now);
  void check_after(Nanos pause);
  void check();
  void await_revocation();
  void on_revocation(const RegistryEnd& end);
  bool is_overdue(Nanos taken_at, Nanos now);
  void extend_running(Nanos now);
  void check_waiting(Nanos now);
  void check_holds();

  // worker_calls.cc
  void on_expired(const Message& call) override { close_call(call); }
  dist_agent_error_t reply(const Message& call, Note::Type type, Bytes data);
  void tell_caller(const Message& call, Note::Type type);
  void close_call(const Message& call);
  void check_calls_later();
  void check_calls();
  void tell_idle();

  // worker_claims.cc
  std::uint32_t room() const;
  void maybe_ask();
  void await_work();
  void claim();
  void on_claimed(const machine::Claimed& claimed, Batch batch, std::uint64_t starting,
                  std::uint64_t ahead);
  void read_batch();
  void on_entry(machine::StreamId stream, const machine::LogItem& item);
  void reserve_unread();
  void finish_asking(dist_registry_error_t error);

  const std::string service_, stream_;
  const std::uint32_t window_;
  const std::shared_ptr<JobReports> reports_ = std::make_shared<JobReports>(agent(), stream_);
  std::string key_;  // in the directory

  std::uint32_t open_ = 0, reserved_ = 0;  // jobs that are read and have no answer
  std::uint64_t alone_ = 0;                // the position of one of them that runs alone
  std::deque<MessagePointer> held_back_;
  std::uint32_t running_ = 0;  // of the open jobs, those that the program has
  StartLimit starts_;
  JobTimeout timeout_;
  Nanos last_start_;
  bool is_hungry_ = false;     // the program has asked, and got nothing since
  bool has_returned_ = false;  // jobs that had to wait, and has started none since
  std::size_t wanted_ = 0;     // how many it asked for

  std::optional<Line::Timer> check_timer_;  // while it has jobs
  Hold latest_hold_, watched_;
  std::uint64_t watch_tag_ = 0, watched_index_ = 0;  // of the log: it knows the revocations so far
  std::uint64_t revocation_news_ = 0;                // counts the replies that may tell of one
  bool is_checking_holds_ = false;

  bool is_checking_calls_ = false;
  std::set<Address> idle_askers_;

  Batch batch_;
  machine::StreamId queue_id_;
  std::uint32_t step_ = machine::kTakenMax;  // jobs that one reply holds
  bool is_asking_ = false, is_taking_ = false, may_have_jobs_ = false;
  std::uint64_t awaiting_ = 0;
};

}  // namespace ringroad::agent
