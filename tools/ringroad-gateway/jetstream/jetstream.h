// Translates JetStream's requests for the cluster's stream engine. It keeps the configurations
// (catalog.h) and the requests in flight, and nothing about stored messages.
//
// All of it runs inside its agent::Line, and never blocks. Streams and consumers may change during
// any co_await, so a task holds shared pointers to their records, and no reference into a map.
#pragma once

#include <atomic>
#include <unordered_map>

#include "tools/ringroad-gateway/cluster/mailbox.h"
#include "tools/ringroad-gateway/jetstream/advisory.h"
#include "tools/ringroad-gateway/jetstream/consumer.h"
#include "tools/ringroad-gateway/jetstream/records.h"

namespace ringroad::gateway {

class JetStream final : private agent::RouteLease::Holder {
 public:
  // `name` is the sender of its entries.
  JetStream(agent::Line& line, Outlet& outlet, std::string name);

  // A message to "$JS.>", or to a stream's subject. flush() follows a series of them.
  void on_letter(Letter letter);
  void flush();
  // Frees finished tasks, and starts the deferred messages that have space now. flush() follows.
  void poll();
  bool has_deferred() const { return !deferred_.empty(); }
  // A subscription with that pattern has come or gone.
  void on_interest(const std::string& pattern);
  // Tells the waiting pulls that they have to ask another gateway.
  void dismiss(std::string_view status);
  // Before the gateway ends, so that no declaration waits for it.
  void leave();
  // When a majority of the cluster has last answered. 0: never. Any thread may call it.
  Nanos answered_at() const { return answered_at_; }

 private:
  // A message to "$JS.>", with the names in its subject.
  struct Request {
    const Letter& letter;
    std::string stream_name, consumer_name;
    std::string_view rest;  // of the subject
    Json json;              // its data
    // If its method needs them.
    StreamPointer stream;
    ConsumerPointer consumer;
  };
  struct Method {
    std::string_view subject;  // up to the names
    const char* type;          // of its answer; null: it sends its own, without JSON
    Task<Json> (JetStream::*handle)(Request&);
    bool (Stream::*is_allowed)(const Permissions&) const = nullptr;  // null: it needs no stream
    bool needs_consumer = false;
  };
  struct Capture {  // a subject of a stream
    StreamPointer stream;
    std::size_t slot = 0;
  };
  using OnEnd = std::function<void(std::optional<Refusal>)>;
  struct Post {
    StreamPointer stream = {};
    Letter letter;
    bool is_repeated = false;  // after a migration
    Nanos held_at = {};
    Shares<std::string>::Claim claim = {};
    // An advisory has these in place of a message id and a reply subject.
    std::string key = {};
    OnEnd on_end = {};
  };
  // A message whose stream has used up its share. Its client is not read meanwhile.
  struct Deferred {
    Letter letter;
    InFlight::Charge pause;
  };
  // Messages of one lane start in order. Pulls and acknowledgements do not wait behind posts.
  struct Lane {
    std::string stream;
    bool is_of_consumers = false;
    auto operator<=>(const Lane&) const = default;
  };
  struct Migration {
    std::vector<OnEnd> waiters;
    std::vector<Post> posts;
    std::size_t posts_bytes = 0;
  };

  // jetstream.cc
  static const Method* find_method(std::string_view& subject);
  void start(Task<> task);
  Lane lane_of(const Letter& letter);
  bool has_space_for(const Letter& letter, const Lane& lane) const;
  void admit(Letter letter);
  Task<> serve(Letter received);
  Future<Done> await_turn(const std::string& directory);
  void end_turn(const std::string& directory);
  Task<Json> attempt(const Method& method, Request& request, int number);
  void warn_of_unused_settings(const Json& config);
  void tidy_later();
  void tidy();
  void sweep_tasks();
  void migrate_legacy();
  Task<> catch_up();
  void on_stream_record(const std::string& name, std::string_view value, std::uint64_t revision);
  void on_consumer_record(const std::string& path, std::string_view value, std::uint64_t revision);
  void on_current();
  Migration& migration_of(const std::string& stream, bool may_create);
  Task<> migrate(std::string name, bool may_create);
  Task<> run_migration(std::string stream, bool may_create);
  Task<> await_migration(std::string stream);
  StreamPointer find_stream(std::string_view name) const;
  ConsumerPointer find_consumer(std::string_view stream, std::string_view name) const;
  std::vector<ConsumerPointer> consumers_of(const std::string& stream) const;
  // With an empty list as `member`. Cuts `all` down to the items of the page.
  template <typename T>
  static Json page_of(const Request& request, const char* member, std::vector<T>& all);

  // stream_api.cc
  Task<Json> account_info(Request& request);
  Task<Json> create_stream(Request& request);
  Task<Json> update_stream(Request& request);
  Task<Json> write_stream(Request& request, Stream stream, bool sets_copies);
  Task<Json> stream_info(Request& request);
  Task<Json> stream_names(Request& request);
  Task<Json> list_streams(Request& request);
  Task<Json> delete_stream(Request& request);
  Task<Json> purge_stream(Request& request);
  Task<Json> delete_message(Request& request);
  Task<Json> get_message(Request& request);
  Task<Json> get_directly(Request& request);
  Task<Json> info_of(StreamPointer stream, bool needs_index);
  Task<agent::StoredEntry> find_message(Request& request);
  std::string free_topic(Stream stream) const;
  std::vector<StreamPointer> streams_for(const Request& request) const;

  // routing.cc
  // Null: nothing stores that subject.
  StreamPointer stream_for(const std::string& subject);
  void on_routes(const std::vector<machine::RouteChange>& changes,
                 std::function<void(bool)> done) override;
  static Task<> report_to(std::function<void(bool)> done, Task<> task);
  Task<> apply_routes(std::vector<machine::RouteChange> changes);
  Task<> list_topics();
  void set_topic(const std::string& topic, bool is_durable);
  void redeclare_some();
  Task<> redeclare(StreamPointer stream);
  void on_renewed() override;
  void read_at(Nanos time);
  void on_unsure(Letter letter);
  void store_unsure();

  // publishing.cc
  void publish(Post post);
  void append(Post post, machine::PostTerms terms);
  void hold(Post post);
  void refuse_overdue(Migration& migration);
  void on_written(const agent::Written& written);
  void refuse(const Post& post, const Refusal& refusal);
  void notify(const Post& post, std::optional<Refusal> refusal);
  Task<> refuse_with_last_id(Post post);
  Task<> advise(Advisory advisory);
  Task<> advise_all(std::vector<Advisory> advisories, std::function<void(bool)> on_end);

  // consumer_api.cc
  Task<Json> create_consumer(Request& request);
  Task<Json> make_consumer(StreamPointer stream, ConsumerPointer consumer);
  Task<Json> update_consumer(StreamPointer stream, ConsumerPointer old, ConsumerPointer consumer);
  Task<Json> consumer_info(Request& request);
  Task<Json> consumer_names(Request& request);
  Task<Json> list_consumers(Request& request);
  Task<Json> delete_consumer(Request& request);
  Task<Json> pull(Request& request);
  Task<Json> acknowledge(Request& request);
  Task<Json> answer_flow(Request& request);
  Task<Json> info_of(StreamPointer stream, ConsumerPointer consumer);
  void wake_consumer(const std::string& path);
  void maybe_push(const ConsumerPointer& consumer);
  void on_unused(const std::string& path);
  void stop_unused();
  Consumer& running(const Stream& stream, const ConsumerPointer& consumer);

  agent::Line& line_;
  Outlet& outlet_;
  const std::string name_;
  Engine engine_{line_};
  agent::Appenders appenders_{line_};
  Records stream_records_, consumer_records_;
  std::atomic<Nanos> answered_at_;
  bool is_tidy_due_ = false, may_have_legacy_ = false;
  std::set<std::string> warned_of_;

  Shares<std::string> post_bytes_, requests_;  // in flight, by stream
  ConsumerShares consumer_shares_;
  agent::Line::Timer read_timer_;
  std::map<Lane, std::deque<Deferred>> deferred_;
  Lane last_admitted_;
  // Requests that wait to repeat a conflicting change, by its directory of records. Each entry also
  // stands for one that is running.
  std::map<std::string, std::deque<std::function<void(Done)>>> turns_;

  std::map<std::string, StreamPointer, std::less<>> streams_;
  std::map<std::string, ConsumerPointer> consumers_;  // by path, as is the next
  std::map<std::string, Consumer> running_;
  std::set<std::string> unused_;           // paths of running ones that may have no client
  std::multiset<std::string> unanswered_;  // they push nothing before their creation is answered
  std::set<std::pair<std::string, std::string>> push_targets_;  // delivery subject and path
  std::set<std::string> changed_consumers_;                     // paths, until on_current()
  bool have_streams_changed_ = true;
  std::deque<Capture> captures_;
  SubjectIndex<Capture> subjects_;
  std::map<std::string, Migration> migrations_;

  agent::RouteLease route_lease_{line_, *this};
  std::map<std::string, StreamPointer> topics_;  // of agents; null until a message comes
  std::set<std::string> to_redeclare_;
  std::function<void(Done)> on_echo_;
  std::vector<Letter> unsure_;
  std::size_t unsure_bytes_ = 0;

  const std::shared_ptr<agent::Author> author_ = std::make_shared<agent::Author>();
  std::set<std::shared_ptr<agent::Appender>> unflushed_;
  std::unordered_map<std::uint64_t, Post> posts_;  // in flight, by token
  // Each stream's latest one. A request about the stream waits for it.
  std::map<std::string, std::uint64_t> last_posts_;
  std::multimap<std::uint64_t, std::function<void(Done)>> after_posts_;
  std::uint64_t last_token_ = 0, last_job_;
  std::list<Task<>> tasks_;
  std::size_t tasks_after_sweep_ = 0;
};

template <typename T>
Json JetStream::page_of(const Request& request, const char* member, std::vector<T>& all) {
  constexpr std::size_t kPageItems = 256;
  const std::size_t total = all.size(),
                    offset = std::min(Fields(request.json).count("offset"), total);
  all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(offset));
  all.resize(std::min(all.size(), kPageItems));
  return {{"total", total}, {"offset", offset}, {"limit", kPageItems}, {member, Json::array()}};
}

}  // namespace ringroad::gateway
