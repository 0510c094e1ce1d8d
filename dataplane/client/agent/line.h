// An agent's line to its node: the attachment, the registry's client, and the one thread that
// drives both. All else of an agent runs under this object's mutex: in the program's threads, which
// may wait, or in callbacks, which never wait.
//
// A thread of the program that waits drives the line itself for a while, and the line's thread
// dozes meanwhile. So a quick reply costs no system call and no change of threads.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "consensus/client/registry_client.h"
#include "dataplane/base/rights.h"
#include "dataplane/client/agent/courier.h"
#include "dataplane/host/spin.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::agent {

using Lock = std::unique_lock<std::mutex>;
using machine::Kind;

// Records the error for this thread, and returns it.
dist_agent_error_t fail(dist_agent_error_t error, std::string text);
const std::string& last_error();

// Of a timeout in dist_agent.h.
Nanos deadline_in(std::int64_t timeout_ms, Nanos now = monotonic_now());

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

   protected:
    ~Listener() = default;
  };
  // Of questions that nobody waits for, and that are asked again afterwards.
  static constexpr Nanos kPatience = seconds(30);
  static constexpr Nanos kRetryPause = milliseconds(100);

  Line() = default;
  ~Line() { dist_net_close(context_); }
  Line(const Line&) = delete;
  Line& operator=(const Line&) = delete;

  // Attaches, and starts the thread. Without the mutex, as is stop().
  dist_agent_error_t start(const dist_net_options_t* where, Listener& listener);
  // Waits until `deadline` for the questions under way but those for news. Then no callback is
  // called any more, and the attachment is closed.
  void finish_questions(Lock& lock, Nanos deadline);
  void stop();

  Lock lock() { return Lock(mutex_); }
  const Address& address() const { return address_; }
  // Of data that needs no pieces.
  std::size_t inline_bytes_max() const { return inline_bytes_max_; }
  // Of the value of one request.
  std::size_t value_bytes_max() const { return inline_bytes_max_ + 1024; }
  // For calls and live events. The node itself checks all other rights.
  dist_agent_error_t require(Right right, std::string_view name) const;

  // A type that all followers of the pattern on this node share; else the agent's own.
  std::uint32_t bind_pattern(std::string_view pattern);
  void unbind_pattern(std::uint32_t type);
  // The program has an event loop, which would wait for a thread that dozes.
  void never_doze() { may_doze_ = false; }

  // Returns a tag for forget().
  std::uint64_t ask(const RegistryQuestion& question, OnEnd on_end, Nanos patience = kPatience);
  void forget(std::uint64_t tag);
  using Timer = std::pair<Nanos, std::uint64_t>;
  Timer at(Nanos time, std::function<void()> action);
  void later(Nanos pause, std::function<void()> action);
  void cancel(const Timer& timer) { timers_.erase(timer); }

  Reply ask(Lock& lock, const RegistryQuestion& question, Nanos deadline,
            bool is_interruptible = true);
  // DIST_AGENT_OK once `is_done()`, which whoever changes it signals; _TIMEOUT; or _INTERRUPTED.
  dist_agent_error_t wait(Lock& lock, std::condition_variable& changed, Nanos deadline,
                          const std::function<bool()>& is_done);
  dist_agent_error_t pause(Lock& lock, Nanos time);
  void interrupt();
  bool is_interrupted() const { return is_interrupted_; }

  Courier& courier() { return *courier_; }
  // As Courier::send(). With a token, the listener gets the outcome.
  dist_net_error_t send(const Address& to, Bytes note, std::uint64_t token = 0);
  // Waits for room until `deadline`.
  dist_net_error_t send(Lock& lock, const Address& to, Bytes note, Nanos deadline);
  // Lets others run for a moment, while a receiver catches up.
  void give_way(Lock& lock);

 private:
  struct Asked {
    OnEnd on_end;
    bool waits = false;
  };

  void run();
  Nanos pass();
  Nanos exchange();
  void on_message(const dist_net_message_t& message);
  void on_end(const RegistryEnd& end);
  void ask_for_rights();
  dist_net_error_t transmit(const Address& to, Bytes note, std::uint64_t token);
  bool await(Lock& lock, std::condition_variable& changed, Nanos deadline,
             const std::function<bool()>& is_over);
  void sleep_until(Lock& lock, Nanos deadline);
  void wake_before(Nanos time);

  std::mutex mutex_;
  dist_net_context_t* context_ = nullptr;
  Listener* listener_ = nullptr;
  Address address_;
  std::size_t inline_bytes_max_ = 0;
  std::optional<Courier> courier_;
  std::map<std::uint32_t, std::uint32_t> bound_;  // types of patterns, with their followers
  Rights rights_;
  bool may_share_types_ = false;
  RegistryClient client_{{.insists = true}};
  std::map<std::uint64_t, Asked> asked_;
  std::uint64_t last_tag_ = 0;
  std::map<Timer, std::function<void()>> timers_;
  std::multiset<std::condition_variable*> waiting_;
  std::condition_variable answered_;
  FileDescriptor bell_;
  bool is_attached_ = true, is_interrupted_ = false, is_stopped_ = false;
  bool is_in_pass_ = false, is_driven_ = false, is_dozing_ = false, may_doze_ = true;
  Nanos attach_at_, driven_at_;
  host::Spin spin_ = host::spin_on(1);  // of the thread that drives; it yields to its siblings
  Nanos asleep_until_;                  // 0: the line's thread is awake, or its bell has rung
  std::thread thread_;
};

}  // namespace ringroad::agent
