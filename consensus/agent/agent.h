// An agent (dist_agent.h): its line, its place in the directory, and the sources that give it
// messages. Pure: the host of its line supplies time, randomness and waiting.
//
// Files: agent.cc (notes, presence), source.cc, request_source.cc, calls.cc, worker.cc (services
// and inboxes), job_control.cc, job_watcher.cc, follower.cc (topics and results), hearing.cc (live
// events), writing.cc, group_member.cc, ordered_log.cc, terms.cc.
#pragma once

#include <deque>
#include <forward_list>
#include <memory>

#include "consensus/agent/appender.h"
#include "consensus/agent/live.h"
#include "consensus/agent/reliable_sender.h"
#include "consensus/agent/request_state.h"
#include "consensus/agent/topic_routes.h"

namespace ringroad::agent {

class Agent;
class Source;

// A follower reads no further while its source has so much.
inline constexpr std::size_t kReadAheadBytes = 4 << 20;

// Events as they came in one note, or in one reply of a topic. Their messages point into it.
struct EventBatch {
  Address from;
  std::string sender;
  Buffer events;
  Directory::Sync sync = 0;
  std::forward_list<std::string> names = {};  // with the zero that a message needs

  std::size_t weight() const { return sizeof(EventBatch) + sender.size() + events.size(); }
};

// Who holds a job, as the cluster knows it.
struct Hold {
  machine::StreamId stream;
  machine::LeaseId lease;
  std::uint32_t ticket = 0;    // of its claim
  std::uint32_t restores = 0;  // of the line. After another one, the position may be another job's
};

// How a handler gives up a job.
struct Failure {
  machine::Verdict verdict = machine::Verdict::kRetry;  // or kDead, kPassed or kPostponed
  Nanos delay = machine::kBackoff;
  std::string_view why = {};
};

// What each message uses. It stands together, so that an event touches few cache lines.
struct MessageCore {
  std::shared_ptr<Source> source;           // once the program has it
  std::shared_ptr<const EventBatch> batch;  // of an event, in place of `bytes`
  machine::StreamId stream;
  Directory::Sync sync = 0;  // the program gets it when that is over
  Nanos deadline = kNever;
  std::size_t weight = 0;
  std::uint32_t pieces_bytes = 0;  // of an entry whose body has to be read
  bool is_lost = false;            // it is a machine::kLostEntry
};

struct MessageState {
  // Of calls and jobs.
  mutable RequestState progress;
  std::optional<std::size_t> taken_slot;  // in its source, once the program has it
  Nanos run_until = kNever;               // as the program has chosen at the start
  Address caller;
  std::uint64_t call = 0, results = 0;
  mutable std::uint32_t parts = 0;  // of the reply, so far
  mutable bool has_lost_part = false;
  bool is_known_queued = false;  // to its caller
  Hold hold;
  bool is_reserved = false;         // it uses no attempt yet, so the program must not get it
  bool is_ahead = false;            // the cluster knows only that it may have started
  std::uint64_t start_report = 0;   // it starts when the cluster has confirmed this report
  std::uint64_t holds_checked = 0;  // its worker's count of revocations, when it still held the job
  std::string error_text;
  bool is_last_attempt = false, is_spent = false;
  Nanos taken_at, extended_at, started_at;
  // Of an entry whose body has to be read.
  std::uint32_t headers_bytes = 0;
  std::string pieces_stream;
};

// Agent::make_message() makes it.
struct Message : dist_agent_message_t, MessageCore, MessageState {
  Message() : dist_agent_message_t{} {}
  Message(const Message&) = delete;
  Message& operator=(const Message&) = delete;

  void begin(dist_agent_kind_t of_kind, std::string_view of_name, std::string_view from,
             Bytes body);
  // To its body, whose first bytes are the headers.
  void append(Bytes bytes, std::size_t all_headers_bytes = 0);
  // Points the public fields into `bytes`.
  void show(std::size_t all_headers_bytes);
  void clear_body();
  void set_last_error(std::string_view text) { last_error = error_text.assign(text).c_str(); }
  // Takes the entry's public numbers.
  void place(const Entry& entry, machine::StreamId of_id, std::uint64_t at);
  // Takes all its numbers, and its body.
  void fill(const Entry& entry, const std::string& of_stream, machine::StreamId of_id,
            std::uint64_t at);
  std::size_t body_bytes() const { return headers.size + size; }
  std::string_view text() const { return {static_cast<const char*>(data), size}; }

  std::string bytes;  // name, zero, sender, zero, body
  std::size_t sender_at = 0, body_at = 0;
};
using MessagePointer = std::unique_ptr<Message>;

// A queue of messages that a subclass fills. Its callbacks and its messages keep it alive.
class Source : public std::enable_shared_from_this<Source> {
 public:
  explicit Source(std::shared_ptr<Agent> agent);
  virtual ~Source() = default;
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

  Agent& agent() const { return *agent_; }
  // `wanted`: how many the caller would take now. Without `starts`, a request is only taken.
  dist_agent_error_t next(Nanos deadline, std::unique_ptr<Message>& message, std::size_t wanted = 1,
                          bool starts = true);
  bool has_message() const { return !queue_.empty(); }
  std::uint64_t skipped() const { return queue_.empty() ? lost_ : 0; }
  void notify(std::function<void()> on_ready);
  void close();
  // These are for requests (request_source.h). `run_time` 0: the queue's rules hold.
  virtual dist_agent_error_t start(const Message& /*request*/, Nanos /*run_time*/) {
    return DIST_AGENT_OK;
  }
  virtual bool is_revoked(const Message& /*request*/) { return false; }
  // `type` is kPart, kReply or kFailure.
  virtual dist_agent_error_t answer(const Message& message, Note::Type type, Bytes data);
  virtual dist_agent_error_t give_up(const Message& job, const Failure& failure);
  virtual dist_agent_error_t extend(const Message& message);
  // Of a listener.
  virtual dist_agent_error_t want(const std::string& pattern, bool is_wanted);
  virtual void on_release(const Message& /*message*/) {}
  // Of a service. See dist_agent_revocations().
  virtual std::uint64_t revocations() { return 0; }
  // Of a watcher of jobs.
  virtual dist_agent_error_t watch_job(const std::string& queue, std::uint64_t id);
  // Of results: what names their stream.
  virtual std::uint64_t results() const { return 0; }
  // Before jobs are submitted with it.
  virtual dist_agent_error_t expect_results(Nanos deadline);

  // What the agent tells all open sources.
  virtual void on_named() {}
  virtual void on_directory(std::string_view /*key*/, const Address& /*address*/, bool /*came*/) {}
  virtual void on_synced();
  // What next() returns once the queue is empty.
  void end(dist_agent_error_t error, std::string why);
  // And what it tells the one that is meant.
  virtual void on_note(const Address& /*from*/, const Note& /*note*/) {}
  virtual void on_outcome(dist_net_outcome_t /*outcome*/) {}
  // The caller of one of a service's open calls wants it back, or waits no longer.
  virtual void on_withdrawn(Message& /*call*/, Note::Type /*why*/) {}
  virtual void on_revoked(const Message& /*request*/) {}

 protected:
  virtual void on_taken() {}
  // The program would take so many messages. It asks for `asked` now, with its threads that wait.
  virtual void on_demand(std::size_t /*wanted*/, std::size_t /*asked*/) {}
  // The program gets this message now.
  virtual void on_handed_out(Message& /*message*/, bool /*starts*/) {}
  // Or never, since its deadline has passed.
  virtual void on_expired(const Message& /*call*/) {}
  // A message is whole and admitted. Each one ends in enqueue() or discard().
  virtual void on_whole(MessagePointer message) { enqueue(std::move(message)); }
  void enqueue(MessagePointer message);
  // It may lead to on_whole().
  void discard(const Message& message);
  virtual void on_close() {}
  // An entry is about to be ready. False: the program does not get it.
  virtual bool admits(Message& /*entry*/, bool is_whole) { return is_whole; }
  // Entries keep their order, also while the pieces of one are read.
  void push(MessagePointer message);
  // For an entry that has its `history` and `sync` already.
  void push_stamped(MessagePointer message);
  // Keeps entries packed until the program is about to take them. `push_next` pushes one, and
  // returns whether there are more. They count as `bytes` until then.
  void defer(std::size_t bytes, std::move_only_function<bool()> push_next);
  // The next entry reports so many more missed ones.
  void add_missed(std::uint64_t entries);
  // This node cannot return an entry of the stream, so trying again would not help.
  void end_as_too_large(const std::string& stream);
  // Ends it if the cluster was restored since it began: its positions are another history's.
  bool end_if_restored();
  bool is_closed() const { return is_closed_; }
  // A thread waits in next().
  bool is_awaited() const { return waiters_ > 0; }
  std::size_t waiters() const { return waiters_; }
  bool has_ended() const { return end_ != DIST_AGENT_OK; }
  std::size_t queued_bytes() const { return queued_bytes_; }
  template <typename Own>
  std::shared_ptr<Own> self() {
    return std::static_pointer_cast<Own>(shared_from_this());
  }

  std::deque<std::unique_ptr<Message>> queue_, unfinished_;

 private:
  // next() need not wait. The first message may be held until the directory has caught up.
  bool is_ready() const;
  void make_ready(MessagePointer message, bool is_whole);
  void finish_entries();
  void read_pieces();
  void push_deferred();

  struct Deferred {
    std::size_t bytes;
    std::move_only_function<bool()> push_next;
  };
  std::deque<Deferred> deferred_;
  bool is_pushing_deferred_ = false;
  std::shared_ptr<Agent> agent_;
  const std::uint32_t restores_;
  Signal filled_;
  std::size_t queued_bytes_ = 0;
  dist_agent_error_t end_ = DIST_AGENT_OK;
  std::string why_;
  bool is_closed_ = false, is_reading_pieces_ = false;
  Directory::Sync last_sync_ = 0;  // of its messages, until it is over
  std::size_t large_ready_ = 0, waiters_ = 0;
  std::uint64_t lost_ = 0;  // entries since the last one that was ready
  std::function<void()> on_ready_;
};
using SourceOut = std::shared_ptr<Source>&;

// A source that takes live events.
class Hearer : public Source {
 public:
  using Source::Source;
  void on_events(const Address& from, const Note& note);

 protected:
  // Those that match, and come to that type.
  void hear(std::string pattern, std::uint32_t type);
  // Others on the node may still get the events of a shared type.
  virtual bool has_lost_right() const { return false; }
  std::uint32_t type() const { return type_; }
  std::string pattern_key(std::string_view pattern) const;
  void on_taken() override;
  void on_close() override;

 private:
  void unpack(const std::shared_ptr<EventBatch>& note);

  // Events wait as they came, since that takes a fifth of the memory of messages.
  std::deque<std::shared_ptr<EventBatch>> packed_;
  std::size_t packed_bytes_ = 0;
  std::string heard_;
  std::uint32_t type_ = 0;
  std::map<std::pair<Address, std::string>, std::uint64_t> published_;  // the next event's number
};

struct Term {
  std::shared_ptr<Agent> agent;
  std::string key, value;
  machine::LeaseId lease;
  machine::Revision number;
  Nanos asked_at;
  bool is_lost = false;
};

// What a caller knows of the agents that serve one name.
struct Servers {
  std::uint64_t turn = 0;
  std::map<Address, Nanos> busy_until = {};
  std::set<std::uint64_t> queued = {};  // its calls that wait at a busy one
  bool is_asking = false;               // which of them is idle
  Nanos resend_at = {};                 // the latest turn of a call that they had no space for
};

// A call that a service has received, and not answered.
struct OpenCall {
  Message* message = nullptr;
  Source* service = nullptr;
};

class Agent final : public std::enable_shared_from_this<Agent>, private Line::Listener {
 public:
  Agent(std::unique_ptr<Line> line, std::string name, Nanos time_to_live);

  // Once the line has begun. See DIST_AGENT_LAZY.
  dist_agent_error_t open(bool is_lazy, Nanos deadline);
  // Before the line stops, also after a failed open().
  void close();
  // After the line has stopped. Drops what would keep the agent alive.
  void clear();

  Line& line() { return line_; }
  Directory& directory() { return directory_; }
  Presence& presence() { return presence_; }
  Appenders& appenders() { return appenders_; }
  LivePublisher& live() { return live_; }
  TopicRoutes& routes() { return routes_; }
  ReliableSender& reliable_sender() { return reliable_sender_; }
  const std::string& name() const { return presence_.name(); }
  // With the agent's name and address.
  Buffer encode_note(Note note) const;
  // Sends a short note. One about a call is sent until it arrives; others may be lost.
  void tell(const Address& to, const Note& note);
  // The first of so many new ids. Those of one stream count up, so the cluster stores ranges.
  std::uint64_t take_job_ids(const std::string& stream, std::size_t count);
  // With the agent's name and the time.
  Entry new_entry(std::uint64_t id = 0) const;
  MessagePointer make_message(dist_agent_kind_t kind, std::string_view name,
                              std::string_view sender, Bytes data = {});
  // The other arguments point into the batch.
  MessagePointer make_event(std::shared_ptr<const EventBatch> batch, const std::string& topic,
                            const std::string& sender, Bytes headers, Bytes data);
  void recycle(MessagePointer message);

  // Open sources. A service or a call is found by its name or number, too.
  std::set<std::shared_ptr<Source>> sources;
  std::map<std::string, Source*, std::less<>> services;
  std::map<std::uint64_t, Source*> calls;
  std::map<std::string, Servers, std::less<>> servers;
  // By their caller and number. They outlast a service that has stopped.
  std::map<std::pair<Address, std::uint64_t>, OpenCall> open_calls;
  // Closed sources of the inbox that still give letters back. The next one waits, to keep the
  // order.
  std::set<std::shared_ptr<Source>> closing_inboxes;
  std::set<Source*> revocation_watchers;
  std::uint64_t last_call = 0, last_request = 0;
  std::uint32_t claims = 0;
  // Of its callers. Its own calls pass it on, since it may call for them.
  RecentRevision callers_revision;

  std::set<std::pair<std::uint32_t, Hearer*>> hearers;  // by their type

 private:
  void on_note(const Address& sender, std::uint32_t type, const Note& note) override;
  void on_outcome(std::uint64_t token, dist_net_outcome_t outcome) override;
  void on_other_version(const std::string& why) override;
  void on_rights() override { presence_.on_rights(); }
  MessagePointer spare_message();
  void on_directory(std::string_view key, const Address& address, bool came);
  void on_synced();
  void on_note_to_service(const Address& caller, const Note& note);
  void answer_whether_arrived(const Address& caller, const Note& question);

  bool is_lazy_ = false;
  const std::unique_ptr<Line> owned_line_;
  Line& line_ = *owned_line_;
  Directory directory_;
  Presence presence_;
  Appenders appenders_{line_};
  ReliableSender reliable_sender_{line_};
  LivePublisher live_{line_, directory_, presence_};
  TopicRoutes routes_{line_};
  std::vector<MessagePointer> spare_messages_;
  std::map<std::string, std::uint64_t> next_job_ids_;
};

// ---- The verbs of dist_agent.h. Their arguments are checked. ----

// agent.cc
dist_agent_error_t watch_presence(Agent& agent, const char* service, Nanos deadline,
                                  SourceOut source);
// calls.cc
dist_agent_error_t begin_call(Agent& agent, const std::string& name, Bytes data, Nanos deadline,
                              SourceOut source);
// `server` has so many idle handlers for that name.
void move_calls(Agent& agent, const std::string& name, const Address& server,
                std::uint32_t handlers);
// worker.cc. An empty `service` gets no calls, and an empty `queue` no jobs.
dist_agent_error_t serve(Agent& agent, const std::string& service, const std::string& queue,
                         std::uint32_t window, Nanos deadline, SourceOut source);
// request_source.cc
dist_agent_error_t watch_revocations(Agent& agent, SourceOut source);
// job_control.cc
dist_agent_error_t inspect_job(Agent& agent, const std::string& queue, std::uint64_t id,
                               Nanos deadline,
                               const std::function<void(const dist_agent_job_t&)>& visit);
dist_agent_error_t cancel_job(Agent& agent, const std::string& queue, std::uint64_t id,
                              Nanos deadline);
dist_agent_error_t resubmit_dead_letters(Agent& agent, dist_agent_stream_t kind,
                                         const std::string& name, Nanos step_timeout,
                                         std::uint64_t& count);
dist_agent_error_t list_job_page(Agent& agent, dist_agent_stream_t kind, const std::string& queue,
                                 std::uint64_t after, std::uint32_t limit, Nanos deadline,
                                 const std::function<void(const dist_agent_job_t&)>& visit);
dist_agent_error_t delete_dead_letter(Agent& agent, const std::string& queue, std::uint64_t id,
                                      bool resubmits, Nanos deadline);
dist_agent_error_t set_queue(Agent& agent, const std::string& queue,
                             const machine::QueueRules& rules, std::uint32_t which, Nanos deadline);
// job_watcher.cc
dist_agent_error_t watch_jobs(Agent& agent, SourceOut source);
dist_agent_error_t await_result(Agent& agent, const std::string& queue, std::uint64_t id,
                                Nanos deadline, MessagePointer& result);
// follower.cc
// Where `how` begins in a stream that ends at `last`. From the beginning, `start` stays as it is.
dist_agent_error_t find_start(Line& line, const std::string& stream, const dist_agent_follow_t& how,
                              std::uint64_t last, Nanos deadline, std::uint64_t& start);
dist_agent_error_t fail_ahead(const std::string& what, std::uint64_t position, std::uint64_t last);
// Fails if the cluster has another history now. An unknown one, on either side, passes.
dist_agent_error_t check_history(Line& line, std::uint64_t history, Nanos deadline);
dist_agent_error_t follow(Agent& agent, const std::string& pattern, const dist_agent_follow_t& how,
                          Nanos deadline, SourceOut source);
dist_agent_error_t await_results(Agent& agent, Nanos deadline, SourceOut source);
dist_agent_error_t await_kept_results(Agent& agent, SourceOut source);

// group_member.cc
dist_agent_error_t consume(Agent& agent, const std::string& topic, const dist_agent_follow_t& how,
                           std::uint32_t window, Nanos deadline, SourceOut source);
// hearing.cc
dist_agent_error_t listen(Agent& agent, SourceOut source);
// ordered_log.cc
dist_agent_error_t follow_ordered_log(Agent& agent, const dist_agent_follow_t& how, Nanos deadline,
                                      SourceOut source);
dist_agent_error_t limit_ordered_log(Agent& agent, std::uint64_t bytes_max, Nanos deadline);
dist_agent_error_t append_to_ordered_log(Agent& agent, std::span<const dist_agent_bytes_t> events,
                                         Nanos deadline, dist_agent_written_t& written);

// writing.cc
// Creates the stream unless it exists. Afterwards each publish to a topic is stored, or fails.
dist_agent_error_t declare(Agent& agent, const std::string& stream, const machine::Keep& keep,
                           Nanos deadline);
// `written` does not count duplicates.
dist_agent_error_t append_each(Agent& agent, const std::string& stream, std::size_t count,
                               const std::function<Draft(std::size_t)>& draft_of, Nanos deadline,
                               dist_agent_written_t& written);
// Appends an entry for each of `data`, like `model` and with ids from its own on.
dist_agent_error_t append(Agent& agent, const std::string& stream, const Entry& model,
                          std::span<const dist_agent_bytes_t> data, Nanos deadline,
                          dist_agent_written_t& written, const WriteOptions& options = {});
// `results` may be null.
dist_agent_error_t submit(Agent& agent, const std::string& queue,
                          std::span<const dist_agent_bytes_t> jobs, Source* results,
                          const WriteOptions& options, Nanos deadline,
                          dist_agent_written_t& written);
dist_agent_error_t publish(Agent& agent, const std::string& topic,
                           std::span<const dist_agent_bytes_t> events, std::int64_t timeout_ms,
                           dist_agent_written_t& written, const WriteOptions& options = {});
// `results` may be null.
dist_agent_error_t begin_write(Agent& agent, dist_agent_stream_t kind, const std::string& name,
                               std::span<const dist_agent_bytes_t> entries, Source* results,
                               const WriteOptions& options, Nanos deadline, SourceOut receipt);
dist_agent_error_t await_receipts(Agent& agent, Nanos patience, SourceOut source);
// `receipts` may be null. The posts are checked.
dist_agent_error_t post(Agent& agent, std::span<const dist_agent_post_t> posts, Source* receipts,
                        std::size_t& taken);
dist_agent_error_t last_stored(Source& receipts, Nanos deadline, std::uint64_t& token);
std::uint32_t audience_of(Agent& agent, std::string_view name);
// Of the streams in [from, end). `visit` may let other callers in.
dist_agent_error_t list_streams(Agent& agent, std::string from, const std::string& end,
                                Nanos deadline,
                                const std::function<void(const machine::StreamItem&)>& visit);

// terms.cc
void begin_lead(Agent& agent, const std::string& name, Nanos deadline, SourceOut source);
dist_agent_error_t await_lead(Source& source, Term& term);
bool is_lost(Term& term);
dist_agent_error_t put_while_leading(Term& term, Bytes key, Bytes value, Nanos deadline);
void resign(const Term& term);

}  // namespace ringroad::agent
