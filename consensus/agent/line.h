// An agent's connection to its node: requests to the registry, notes to other agents, and timers.
//
// A subclass is the host. It supplies time, randomness, the transport and a way to wait: the
// library with a thread (dataplane/client/agent/threaded_line.h), the simulator by running its
// world.
//
// Invariant: one caller at a time is inside an agent. Others enter only while that one waits in
// await() or give_way(). Callbacks never wait.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "consensus/agent/courier.h"
#include "consensus/agent/signal.h"
#include "consensus/client/registry_client.h"
#include "dataplane/base/rights.h"

namespace ringroad::agent {

using machine::Kind;

// Records the error for this thread, and returns it.
dist_agent_error_t fail(dist_agent_error_t error, std::string text);
const std::string& last_error();

// Of a timeout in dist_agent.h.
Nanos deadline_in(std::int64_t timeout_ms, Nanos now);

// How a question ended, with a copy of its bytes.
struct Reply {
  dist_registry_error_t error = DIST_REGISTRY_TIMED_OUT;
  bool is_interrupted = false;
  Buffer body;

  static Reply of(const RegistryEnd& end) {
    return {end.error, false, {end.body.begin(), end.body.end()}};
  }
  bool ok() const { return error == DIST_REGISTRY_OK; }
  machine::AnswerReader reader() const { return machine::AnswerReader(body); }
  machine::Answer answer() const { return reader().answer(); }
  // Of a refusal for a limit: the node's text with cause, largest holder and fix. May be empty.
  std::string_view reason() const { return text_in(reader().rest()); }
  // As an error of `what`, which is a topic or the like.
  dist_agent_error_t fail(const std::string& what) const;
};

class Line {
 public:
  using OnEnd = std::function<void(const RegistryEnd&)>;
  class Listener {
   public:
    // `type` is the one that it was sent to.
    virtual void on_note(const Address& from, std::uint32_t type, const Note& note) = 0;
    // Of a note that was sent with a token.
    virtual void on_outcome(std::uint64_t token, dist_net_outcome_t outcome) = 0;
    // The user's rights have changed.
    virtual void on_rights() = 0;
    // The node has come back as another release, which refuses this library.
    virtual void on_other_version(const std::string& /*why*/) {}

   protected:
    ~Listener() = default;
  };
  // Of questions that nobody waits for, and that are asked again afterwards.
  static constexpr Nanos kPatience = seconds(30);
  static constexpr Nanos kRetryPause = milliseconds(100);

  Line() = default;
  virtual ~Line() = default;
  Line(const Line&) = delete;
  Line& operator=(const Line&) = delete;

  virtual Nanos now() const = 0;
  virtual Nanos wall_clock() const = 0;  // since 1970
  virtual std::uint64_t draw() = 0;      // a random number

  void set_listener(Listener& listener) { listener_ = &listener; }
  // Waits until `deadline` for the requests in flight, except for those that wait for news.
  // It also waits while `is_busy()`.
  void finish_questions(Nanos deadline, const std::function<bool()>& is_busy = nullptr);

  // How often the cluster was restored from a backup while this line was open.
  std::uint32_t restores() const { return client_.restores(); }
  // Changes with each restore. 0: no reply has named it.
  std::uint64_t history() const { return client_.restore_tag(); }
  bool is_other_history(std::uint64_t seen) const {
    return seen != 0 && history() != 0 && seen != history();
  }
  // How long a write has taken lately. Timeouts add it, since the cluster may be far away.
  Nanos write_time() const { return write_time_; }
  void on_write_time(Nanos time);
  // Asks for a renewal, which may wait at the node to share a log entry with others.
  void renew(machine::LeaseId lease, OnEnd on_end, Nanos patience);
  // The highest revision of the registry that an answer has named.
  machine::Revision revision() const { return revision_; }
  const Address& address() const { return address_; }
  // Of data that needs no pieces.
  std::size_t inline_bytes_max() const { return inline_bytes_max_; }
  // Of the value of one request.
  std::size_t value_bytes_max() const { return inline_bytes_max_ + 1024; }
  // Adds to that metric of the node.
  void count(host::Loss loss, std::uint64_t count);

  // For calls and live events. The node checks them too, but tells no reason.
  dist_agent_error_t require(Right right, std::string_view name) const;
  bool is_restricted() const { return !rights_.rules.empty(); }

  // A type that all followers of the pattern on this node share; else the agent's own.
  std::uint32_t bind_pattern(std::string_view pattern);
  void unbind_pattern(std::uint32_t type);
  // The program has an event loop, which would wait for a thread that dozes.
  virtual void never_doze() {}

  // Returns a tag for forget().
  std::uint64_t ask(const RegistryQuestion& question, OnEnd on_end, Nanos patience = kPatience);
  void forget(std::uint64_t tag);
  using Timer = std::pair<Nanos, std::uint64_t>;
  Timer at(Nanos time, std::function<void()> action);
  void later(Nanos pause, std::function<void()> action);
  void cancel(const Timer& timer) { timers_.erase(timer); }

  Reply ask(const RegistryQuestion& question, Nanos deadline, bool is_interruptible = true);
  // DIST_AGENT_OK once `is_done()`, which whoever changes it signals; _TIMEOUT; _INTERRUPTED; or
  // _UNAVAILABLE at a node of another release.
  dist_agent_error_t wait(Signal& changed, Nanos deadline, const std::function<bool()>& is_done);
  dist_agent_error_t pause(Nanos time);
  void interrupt();
  bool is_interrupted() const { return is_interrupted_; }

  Courier& courier() { return *courier_; }
  // As Courier::send(). With a token, the listener gets the outcome.
  dist_net_error_t send(const Address& to, Bytes note, std::uint64_t token = 0);
  // False: there is none by `deadline`.
  bool await_space(Nanos deadline, const std::function<bool()>& has_space);
  // False while the node's dataplane is gone.
  bool is_attached() const { return is_attached_; }
  // Lets others run for a moment, while a receiver catches up.
  virtual void give_way() = 0;

 protected:
  // ---- What the host supplies. ----

  // Drives the line until `is_over()`. False: the deadline has come.
  virtual bool await(Signal& changed, Nanos deadline, const std::function<bool()>& is_over) = 0;
  // Each await() checks its condition again.
  virtual void wake_all() = 0;
  // The line has work at that time.
  virtual void wake_before(Nanos time) = 0;
  // `client_` has a new request.
  virtual void on_request(Nanos now) = 0;
  virtual dist_net_error_t transmit(const Address& to, Bytes note, std::uint64_t token) = 0;
  // Binds or unbinds a type that several programs of the node share. False: refused.
  virtual bool bind_shared(std::uint32_t type, bool is_bound) = 0;

  // ---- What the host calls. A pass is run_timers(), the on_ methods, and end_pass(). ----

  void begin(const Address& address, std::size_t message_bytes_max);
  void run_timers(Nanos now);
  void on_message(raft_node_id_t node, std::uint32_t type, Bytes payload);
  void on_outcome(std::uint64_t token, dist_net_outcome_t outcome) {
    if (const auto of_note = courier_->on_outcome(token, outcome))
      listener_->on_outcome(token, *of_note);
  }
  void on_end(const RegistryEnd& end);
  // Returns when the next pass is due.
  Nanos end_pass(Nanos now);
  // After each attempt to attach again.
  void on_reconnected(dist_net_error_t error);
  // They keep sources alive, and those the agent.
  void drop_callbacks();

  RegistryClient client_{{.insists = true}};
  bool is_attached_ = true, is_stopped_ = false;

 private:
  struct Asked {
    OnEnd on_end;
    bool waits = false;
    Nanos written_at = kNever;  // of a command
    bool is_of_registry = false;
    RegistryClient::Place slot = 0;
    Nanos delay_max = {};  // for which the node may hold it back
  };

  void ask_for_rights();

  Listener* listener_ = nullptr;
  Address address_;
  machine::Revision revision_;
  std::size_t inline_bytes_max_ = 0;
  std::optional<Courier> courier_;
  std::map<std::uint32_t, std::uint32_t> bound_;  // types of patterns, with their followers
  Rights rights_;
  Timer rights_timer_;
  std::uint64_t rights_tag_ = 0;
  std::string rights_digest_;
  bool may_share_types_ = false, is_interrupted_ = false;
  std::map<std::uint64_t, Asked> asked_;
  std::uint64_t last_tag_ = 0;
  std::array<std::uint64_t, host::kLosses> losses_{};  // that the node has not confirmed
  Nanos write_time_, latest_write_time_ = kNever;
  std::map<Timer, std::function<void()>> timers_;
  Signal answered_;
};

}  // namespace ringroad::agent
