// A follower of topics, of dead letters, or of results. It has a cursor in each stream that
// matches, and reads there while its queue has room. Events of live topics come as notes.
//
// The read of a single stream waits at the node. A follower of a pattern has one waiting request
// for all its streams instead, and reads those that the answer names. It lists them only if the
// node no longer knows which have changed.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "consensus/agent/agent.h"
#include "consensus/agent/reading.h"
#include "consensus/agent/unread.h"

namespace ringroad::agent {

class Follower : public Hearer {
 public:
  // `pattern` has the kind of stream in front. `name` is empty, or that of a kept position.
  Follower(std::shared_ptr<Agent> agent, std::string pattern, std::string name)
      : Hearer(std::move(agent)),
        pattern_(std::move(pattern)),
        name_(std::move(name)),
        prefix_(pattern_.substr(0, pattern_.find_first_of("*>"))) {}

  dist_agent_error_t begin(const dist_agent_follow_t& how, Nanos deadline);
  void on_release(const Message& message) override { count_as_read(message); }

 protected:
  Line& line() { return agent().line(); }
  const std::string& pattern() const { return pattern_; }
  // A stream that comes later is read from its beginning.
  void read_from_here() { is_pattern() ? await_changes() : read(followed(pattern_)); }
  // The node reports that the last entries are gone.
  virtual void on_dropped(const std::function<void()>& read_on) { read_on(); }
  bool has_lost_right() const override { return agent().presence().is_denied(key_); }
  void on_close() override;
  // Of a follower of one stream: the position that it reads next.
  std::uint64_t& next_position() { return followed(pattern_)->cursor.next; }

 private:
  struct Cursor {
    machine::StreamId stream;  // 0: not known yet
    std::uint64_t next = 1;
    std::uint64_t reading = 0;  // the question's tag
    // Of a named follower.
    bool is_entered = false, is_saving = false;
    std::uint64_t saved = 0;
    Unread unread;
  };
  // Callbacks share it, so it outlives the removal of its stream.
  struct Followed {
    std::string name;
    Cursor cursor = {};
    // With a pattern.
    std::uint64_t last = 0;    // the stream's last position, as the node has reported it
    bool is_reading = false;   // a request, a timer or `resting_` will continue
    bool has_changed = false;  // since the latest read began
  };
  using At = std::shared_ptr<Followed>;

  bool is_pattern() const { return prefix_ != pattern_; }
  const At& followed(const std::string& stream);
  void count_as_read(const Message& message);
  bool admits(Message& entry, bool is_whole) override;
  std::string list_end() const { return is_pattern() ? end_of(prefix_) : prefix_ + '\0'; }
  bool is_wanted(std::string_view stream) const;
  std::string too_many() const;
  RegistryQuestion entering(const std::string& stream, std::uint64_t position) const;
  dist_agent_error_t place(const std::string& stream, std::uint64_t last,
                           const dist_agent_follow_t& how, Nanos deadline);
  dist_agent_error_t subscribe(Nanos deadline);

  // ---- the streams of a pattern ----
  void await_changes();
  void on_changes(const RegistryEnd& ended);
  bool note_last(const std::string& stream, std::uint64_t last);
  void list_later();
  void list(const std::string& from, std::size_t count);
  void on_list(const RegistryEnd& ended, std::size_t count);
  void wake(const At& at);
  void doubt(const At& at);

  // ---- reading ----
  void on_taken() override;
  static RegistryQuestion reading(const At& at);
  void read(const At& at);
  void read_on(const At& at);
  void on_end_of_stream(const At& at, std::uint64_t end);
  void read_later(const At& at);
  bool end_if_denied(const At& at, const RegistryEnd& ended);
  void on_entries(const At& at, const RegistryEnd& ended);

  // The entries of one reply, until they have all become messages.
  struct Page {
    At at;
    machine::StreamId stream;
    std::uint64_t history, expected;
    std::shared_ptr<EventBatch> batch;  // its last name is the topic's, and others are senders'
    const std::string* topic;
    Bytes rest;
  };

  Bytes advance(Cursor& cursor, Bytes items) const;
  void take(const At& at, Bytes items);
  void push_next(Page& page);

  // ---- a named follower's position ----
  void enter(const At& at);
  void save(const At& at);

  const std::string pattern_, name_;
  const std::string prefix_;  // of all streams that match
  std::string key_;           // in the directory
  std::map<std::string, At> cursors_;
  std::set<std::string> reported_;    // removed topics whose gap it has counted by its own cursor
  machine::LogPosition next_change_;  // in the cluster's log. 0: the streams have to be listed
  std::uint64_t awaiting_ = 0;        // the tag of the request for changes
  std::set<std::string> unlisted_;    // streams with a cursor that the present list has not shown
  bool lacks_cursor_ = false;         // for a stream of the present list
  std::deque<At> resting_;            // until the queue has room
  bool is_catching_up_ = false;       // in one stream at a time
};

}  // namespace ringroad::agent
