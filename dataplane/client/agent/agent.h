// An agent (dist_agent.h): its line, its place in the directory, and the sources that give it
// messages. Everything here is used under the line's mutex.
//
// Files: agent.cc (sources, notes, presence), calls.cc, worker.cc (services and inboxes),
// follower.cc (topics and results), writing.cc (into streams and live topics), terms.cc.
#pragma once

#include <unistd.h>

#include <deque>
#include <memory>

#include "dataplane/client/agent/directory.h"

namespace ringroad::agent {

class Agent;
class Source;

struct Message : dist_agent_message_t {
  Message(dist_agent_kind_t of_kind, std::string_view of_name, std::string_view from, Bytes bytes);
  Message(const Message&) = delete;
  Message& operator=(const Message&) = delete;

  std::string name_text, sender_text, data_text;
  std::shared_ptr<Source> source;  // once the program has it
  machine::StreamId stream;
  // Of calls and jobs.
  mutable bool is_answered = false;
  Address caller;
  std::uint64_t call = 0, results = 0;
  Nanos deadline = kNever;
  mutable std::uint32_t parts = 0;  // of the reply, so far
  machine::LeaseId lease;           // that a job was taken with
  bool is_last_attempt = false;
};

// A queue of messages that a subclass fills. Its callbacks and its messages keep it alive.
class Source : public std::enable_shared_from_this<Source> {
 public:
  explicit Source(std::shared_ptr<Agent> agent) : agent_(std::move(agent)) {}
  virtual ~Source() = default;
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

  Agent& agent() const { return *agent_; }
  dist_agent_error_t next(Lock& lock, Nanos deadline, std::unique_ptr<Message>& message);
  void close();
  // Of a call or a job. `type` is kPart, kReply or kFailure.
  virtual dist_agent_error_t answer(Lock& lock, const Message& message, Note::Type type,
                                    Bytes data);
  virtual void on_release(Lock& /*lock*/, const Message& /*message*/) {}
  // Of results: what names their stream.
  virtual std::uint64_t results() const { return 0; }

  // What the agent tells all open sources.
  virtual void on_named() {}
  virtual void on_directory(std::string_view /*key*/, const Address& /*address*/, bool /*came*/) {}
  virtual void on_event(const Address& /*from*/, const Note& /*note*/) {}
  // And what it tells the one that is meant.
  virtual void on_note(const Address& /*from*/, const Note& /*note*/) {}
  virtual void on_outcome(dist_net_outcome_t /*outcome*/) {}

 protected:
  virtual void on_taken() {}
  virtual void on_close() {}
  void push(std::unique_ptr<Message> message);
  // What next() returns once the queue is empty.
  void end(dist_agent_error_t error, std::string why);
  bool is_closed() const { return is_closed_; }
  bool has_ended() const { return end_ != DIST_AGENT_OK; }
  std::size_t queued_bytes() const { return queued_bytes_; }
  template <typename Own>
  std::shared_ptr<Own> self() {
    return std::static_pointer_cast<Own>(shared_from_this());
  }

  std::deque<std::unique_ptr<Message>> queue_;

 private:
  std::shared_ptr<Agent> agent_;
  std::condition_variable filled_;
  std::size_t queued_bytes_ = 0;
  dist_agent_error_t end_ = DIST_AGENT_OK;
  std::string why_;
  bool is_closed_ = false;
};
using SourceOut = std::shared_ptr<Source>&;

struct Term {
  std::shared_ptr<Agent> agent;
  std::string key, value;
  machine::LeaseId lease;
  machine::Revision number;
  bool is_lost = false;
};

class Agent final : public std::enable_shared_from_this<Agent>, private Line::Listener {
 public:
  Agent(std::string name, Nanos time_to_live);

  // These two take the mutex themselves. close() follows open(), also one that failed.
  dist_agent_error_t open(const dist_net_options_t* where, Nanos deadline);
  void close();

  // The agent belongs to the process that forked this one, and so may its mutex.
  bool is_of_parent() const { return process_ != ::getpid(); }
  Line& line() { return line_; }
  Directory& directory() { return directory_; }
  Presence& presence() { return presence_; }
  const std::string& name() const { return presence_.name(); }
  // With the agent's name and address.
  Buffer encode_note(Note note) const;
  Buffer encode_entry(Entry entry) const;

  // Open sources. A service or a call is found by its name or number, too.
  std::set<std::shared_ptr<Source>> sources;
  std::map<std::string, Source*, std::less<>> services;
  std::map<std::uint64_t, Source*> calls;
  std::uint64_t last_call = 0, last_job = 0;

  // A topic that keeps nothing, as its publisher knows it.
  struct LiveTopic {
    Nanos known_until;  // that it keeps nothing
    std::uint64_t events = 0;
    std::uint64_t directory_version = 0;
    std::vector<Address> followers;
  };
  std::map<std::string, LiveTopic, std::less<>> live_topics;
  std::set<std::string, std::less<>> kept_topics;
  std::set<Address> stuck_followers;  // they are not waited for

 private:
  void on_note(raft_node_id_t from, const Note& note) override;
  void on_outcome(std::uint64_t token, dist_net_outcome_t outcome) override;

  const pid_t process_ = ::getpid();
  Line line_;
  Directory directory_;
  Presence presence_;
};

// ---- The verbs of dist_agent.h. Their arguments are checked. ----

// agent.cc
dist_agent_error_t watch_presence(Agent& agent, Lock& lock, const char* service, Nanos deadline,
                                  SourceOut source);
// calls.cc
dist_agent_error_t begin_call(Agent& agent, Lock& lock, const std::string& name, Bytes data,
                              Nanos deadline, SourceOut source);
// worker.cc. An empty `service` gets no calls, and an empty `queue` no jobs.
dist_agent_error_t serve(Agent& agent, Lock& lock, const std::string& service,
                         const std::string& queue, std::uint32_t window, Nanos deadline,
                         SourceOut source);
// follower.cc
dist_agent_error_t follow(Agent& agent, Lock& lock, const std::string& pattern,
                          const dist_agent_follow_t& how, Nanos deadline, SourceOut source);
dist_agent_error_t await_results(Agent& agent, Lock& lock, Nanos deadline, SourceOut source);

// writing.cc
machine::Keep default_keep(const std::string& stream);
// The question points into `value`.
RegistryQuestion declaration(const std::string& stream, const machine::Keep& keep,
                             bool is_only_if_absent, Buffer& value);
// Its answer's value is the stream's id, or 0.
RegistryQuestion look_at(const std::string& stream, bool may_be_stale);
// Appends an entry for each of `data`, like `model` and with ids from its own on.
dist_agent_error_t append(Agent& agent, Lock& lock, const std::string& stream, Entry model,
                          std::span<const dist_agent_bytes_t> data, Nanos deadline,
                          dist_agent_written_t& written);
dist_agent_error_t publish(Agent& agent, Lock& lock, const std::string& topic,
                           std::span<const dist_agent_bytes_t> events, Nanos deadline,
                           dist_agent_written_t& written);
// Of the streams in [from, end). `visit` may release the mutex.
dist_agent_error_t list_streams(Agent& agent, Lock& lock, std::string from, const std::string& end,
                                Nanos deadline,
                                const std::function<void(const machine::StreamItem&)>& visit);

// terms.cc
dist_agent_error_t lead(Agent& agent, Lock& lock, const std::string& name, Nanos deadline,
                        Term& term);
bool is_lost(Term& term);
dist_agent_error_t put_while_leading(Term& term, Lock& lock, Bytes key, Bytes value,
                                     Nanos deadline);
void resign(const Term& term);

}  // namespace ringroad::agent
