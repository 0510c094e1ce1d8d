// A service or an inbox: it takes calls as they come, and jobs as far as its window has room.
//
//   await work ─> claim ─> read ─> reserved ─> start confirmed ─> ready ─> running ─> report
//
// A claim starts as many jobs as start_limit.h allows, and those are ready at once.
//
// Invariants: jobs reach the program in the order of their claims. In `held_back_`, the reserved
// jobs are the last ones.
//
// Files: worker.cc (answers, the window), worker_calls.cc, worker_claims.cc (getting jobs).
#pragma once

#include "consensus/agent/job_reports.h"
#include "consensus/agent/job_timeout.h"
#include "consensus/agent/start_limit.h"

namespace ringroad::agent {

// As is_revoked(), but the program is not told. So a late result of a job still counts.
bool has_lost(Agent& agent, const Message& message);

class Worker final : public Source {
 public:
  Worker(std::shared_ptr<Agent> agent, std::string service, std::string queue, std::uint32_t window)
      : Source(std::move(agent)),
        service_(std::move(service)),
        stream_(std::move(queue)),
        window_(window) {}

  dist_agent_error_t begin(Nanos deadline);

  void on_named() override { go_on(); }
  void on_note(const Address& from, const Note& note) override;
  dist_agent_error_t answer(const Message& message, Note::Type type, Bytes data) override;
  dist_agent_error_t give_up(const Message& job, const Failure& failure) override;
  dist_agent_error_t extend(const Message& job) override;
  void on_release(const Message& message) override;
  void on_withdrawn(Message& call, Note::Type why) override;
  std::uint64_t revocations() override;
  // The program has kept a job waiting, and its handler may start only now. The job's timeout and
  // its run time (job_timeout.h) begin anew.
  void restart(const Message& job);

 private:
  // The jobs of the latest claim. Those from `next` to before `end` are not read yet.
  struct Batch {
    machine::Claimed claimed;
    Hold hold;
    std::uint64_t next = 0, started_end = 0, end = 0;
    Nanos claimed_at;
    std::map<std::uint64_t, std::string> errors = {};
  };

  Line& line() { return agent().line(); }
  bool is_inbox() const { return service_.empty(); }

  // worker.cc
  void on_close() override;
  bool admits(Message& job, bool is_whole) override;
  void on_whole(MessagePointer message) override;
  void on_demand(std::size_t wanted) override;
  void on_start(Message& message) override;
  void start_timeout(Message& job, Nanos now);
  void decline(const Message& message);
  std::uint64_t report(const Message& job, machine::Verdict verdict);
  void forget(const Message& job);
  void go_on();
  void note_closing();
  void start_more();
  void on_confirmed(std::uint64_t request, bool is_whole);
  void reserve_again(Message& job);
  void hold_back_ready();
  void return_held_back();
  void renew(Message& job, Nanos now);
  void check_after(Nanos pause);
  void ask_for_timeout();
  bool is_overdue(Nanos taken_at, Nanos now);
  void check_jobs(Nanos now);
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
  void on_claimed(const machine::Claimed& claimed, Hold hold, std::uint64_t starting);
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
  std::vector<Message*> running_;  // the program's jobs; each is answered before it is freed
  StartLimit starts_;
  JobTimeout timeout_;
  Nanos last_start_;
  bool is_checking_ = false, is_checking_holds_ = false;
  bool is_hungry_ = false;     // the program has asked, and got nothing since
  bool has_returned_ = false;  // jobs that had to wait, and has started none since
  std::size_t wanted_ = 0;     // how many it asked for
  std::uint64_t revocations_ = 0;

  bool is_checking_calls_ = false;
  std::set<Address> idle_askers_;

  Batch batch_;
  machine::StreamId queue_id_;
  std::uint32_t step_ = machine::kTakenMax;  // jobs that one reply holds
  bool is_asking_ = false, is_taking_ = false, may_have_jobs_ = false;
  std::uint64_t awaiting_ = 0;
};

}  // namespace ringroad::agent
