// Agents in C++20. This header wraps dist_agent.h, which has the contract of each operation.
//
//   ringroad::Agent me("alice");
//   const auto server = me.serve("greet", [](const ringroad::Message& call) {
//     return "hello, " + std::string(call.text());
//   });
//   std::cout << me.call("greet", "world").text();
//
// Errors. Every failure throws ringroad::Error.
//
// Ownership. Each object releases its own resources, and objects may be destroyed in any order. The
// agent leaves the cluster when the Agent and all objects that it has returned are destroyed.
//
// Threads. Any thread may use any object, but not while it is being moved, closed or destroyed.
//
// The file is long because most programs need only this header. ringroad_jobs.hpp adds the settings
// of queues, and the results of jobs by id.
#ifndef RINGROAD_HPP
#define RINGROAD_HPP

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "dist_agent.h"
#include "ringroad_data.hpp"

// The inline namespace keeps these symbols apart from the library's own.
namespace ringroad::inline agents_v1 {

using Written = dist_agent_written_t;

class Error : public std::runtime_error {
 public:
  Error(dist_agent_error_t code, const std::string& text, Written written = {},
        std::uint64_t last = 0)
      : std::runtime_error(text), code_(code), written_(written), last_(last) {}

  dist_agent_error_t code() const noexcept { return code_; }
  // For a failed write of several entries: what had been written before the failure.
  Written written() const noexcept { return written_; }
  // For DIST_AGENT_NOT_LAST: the topic's last position.
  std::uint64_t last() const noexcept { return last_; }

 private:
  dist_agent_error_t code_;
  Written written_;
  std::uint64_t last_;
};

namespace internal {

using SharedAgent = std::shared_ptr<dist_agent_t>;

// Keeps the agent open for as long as one of its handles is.
template <typename T, void (*kClose)(T*)>
struct Closer {
  SharedAgent agent;
  void operator()(T* handle) {
    kClose(handle);
    agent.reset();
  }
};
template <typename T, void (*kClose)(T*)>
using Handle = std::unique_ptr<T, Closer<T, kClose>>;

inline void check(dist_agent_error_t error, Written written = {}) {
  if (error != DIST_AGENT_OK) throw Error(error, dist_agent_last_error(), written);
}

// As check(), but DIST_AGENT_NOT_FOUND is no error.
inline bool was_found(dist_agent_error_t error) {
  if (error != DIST_AGENT_NOT_FOUND) check(error);
  return error == DIST_AGENT_OK;
}

inline std::int64_t to_ms(Duration timeout) {
  return timeout == kForever ? -1 : std::max<std::int64_t>(timeout.count(), 0);
}

inline std::uint64_t to_long_ms(Duration time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
}

// A name for C, where a zero byte would cut it short.
class Name {
 public:
  explicit Name(std::string_view name) : name_(name) {
    if (name_.find('\0') != std::string::npos) {
      throw Error(DIST_AGENT_INVALID_ARGUMENT, "a name has a zero byte");
    }
  }
  const char* get() const { return name_.c_str(); }
  const char* or_null() const { return name_.empty() ? nullptr : get(); }

 private:
  std::string name_;
};

// The entries of one write. It views a range's elements, and copies those that the range computes.
class Batch {
 public:
  template <typename Range>
  explicit Batch(Range& entries) {
    using At = decltype(std::begin(entries));
    if constexpr (std::forward_iterator<At> && std::is_reference_v<std::iter_reference_t<At>>) {
      for (const auto& entry : entries) view(entry);
    } else {
      for (const auto& entry : entries)
        copies_.emplace_back(Data(entry).data(), Data(entry).size());
      for (const std::string& copy : copies_) view(copy);
    }
  }
  Batch(const Batch&) = delete;

  const dist_agent_bytes_t* data() const { return views_.data(); }
  std::size_t size() const { return views_.size(); }

 private:
  void view(Data entry) { views_.push_back({entry.data(), entry.size()}); }

  std::vector<std::string> copies_;
  std::vector<dist_agent_bytes_t> views_;
};

// Collects what the library visits. An exception must not pass through C, so it waits here.
template <typename T>
struct Collector {
  std::vector<T> items;
  std::exception_ptr failure;

  template <typename Add>
  static void visit(void* context, Add add) noexcept {
    auto& self = *static_cast<Collector*>(context);
    try {
      add(self.items);
    } catch (...) {
      self.failure = std::current_exception();
    }
  }
  std::vector<T> take() {
    if (failure) std::rethrow_exception(failure);
    return std::move(items);
  }
};

}  // namespace internal

// See dist_agent_write_t.
struct WriteOptions {
  std::optional<std::string> key = {};  // an idempotency key
  Duration key_window{};
  Duration delay{};  // of jobs
  Duration timeout = kDefaultTimeout;

  // The result points into this object.
  dist_agent_write_t to_c() const {
    if (key && key->find('\0') != std::string::npos)
      throw Error(DIST_AGENT_INVALID_ARGUMENT, "a key has a zero byte");
    return {key ? key->c_str() : nullptr,
            internal::to_long_ms(key_window),
            internal::to_long_ms(delay),
            {}};
  }
};

// ---- Messages ----------------------------------------------------------------------------------

// A call, job, event, reply or change of presence. Its views are valid for as long as it exists.
// When it is destroyed, an event counts as read, and an unanswered call or job fails.
class Message {
 public:
  Message(internal::SharedAgent agent, const dist_agent_message_t* message)
      : message_(message, {std::move(agent)}) {}

  dist_agent_kind_t kind() const { return message_->kind; }
  std::string_view text() const { return {static_cast<const char*>(message_->data), size()}; }
  std::span<const std::byte> bytes() const { return std::as_bytes(std::span(text())); }
  const void* data() const { return message_->data; }
  std::size_t size() const { return message_->size; }
  std::string_view name() const { return message_->name; }  // of the service, queue or topic
  std::string_view sender() const { return message_->sender; }
  std::uint64_t position() const { return message_->position; }
  std::uint64_t history() const { return message_->history; }  // see Since::position()
  std::uint64_t missed() const { return message_->missed; }
  std::uint64_t id() const { return message_->id; }
  Time time() const { return Time(std::chrono::nanoseconds(message_->time_ns)); }
  std::uint32_t attempt() const { return message_->attempt; }  // above 1, it may be a repeat
  std::string_view last_error() const { return message_->last_error; }  // of a job or dead letter
  raft_node_id_t node() const { return message_->node; }
  dist_agent_job_state_t state() const { return message_->state; }  // of Queue::result()
  std::uint64_t request() const { return message_->request; }       // see Agent::revocations()
  const dist_agent_message_t* handle() const { return message_.get(); }

  // Starts a request from Source::take(). Returns false if it is revoked and must not run. See
  // dist_agent_start().
  bool start(Duration run_time = Duration::zero()) const {
    const auto error = dist_agent_start(message_.get(), internal::to_long_ms(run_time));
    if (error != DIST_AGENT_LOST) internal::check(error);
    return error == DIST_AGENT_OK;
  }
  // Replies to a call, or acknowledges a job.
  void finish(Data result = {}) const {
    internal::check(dist_agent_finish(message_.get(), result.data(), result.size()));
  }
  void reply_part(Data part) const {
    internal::check(dist_agent_reply_part(message_.get(), part.data(), part.size()));
  }
  // Restarts the timeout of a running job.
  void extend() const { internal::check(dist_agent_extend(message_.get())); }
  // Fails a call, or this attempt of a job.
  void fail(std::string_view why) const {
    internal::check(dist_agent_fail(message_.get(), std::string(why).c_str()));
  }
  // Fails this attempt of a job. The next one starts after `delay`.
  void retry(Duration delay, std::string_view why = {}) const {
    internal::check(
        dist_agent_retry(message_.get(), internal::to_long_ms(delay), std::string(why).c_str()));
  }
  // Like retry(), but uses no attempt. Use it for a rate limit or an outage.
  void postpone(Duration delay, std::string_view why = {}) const {
    internal::check(
        dist_agent_postpone(message_.get(), internal::to_long_ms(delay), std::string(why).c_str()));
  }
  // Fails a job permanently.
  void reject(std::string_view why) const {
    internal::check(dist_agent_reject(message_.get(), std::string(why).c_str()));
  }
  // Hands the request to another agent, without using an attempt.
  void pass() const { internal::check(dist_agent_pass(message_.get())); }
  // Returns whether the handler should stop, because its answer is no longer wanted. That happens
  // after a cancellation or a timeout, when the caller has gone, or after the grace period of
  // Server::stop().
  bool revoked() const {
    return (is_abandoned_ != nullptr && *is_abandoned_) || dist_agent_revoked(message_.get());
  }

 private:
  friend class Server;

  internal::Handle<const dist_agent_message_t, dist_agent_release> message_;
  const std::atomic<bool>* is_abandoned_ = nullptr;  // of its Server
};

// A source of messages. A `for` loop over it waits for each one. A loop over a call's replies ends
// after the last part. Other loops end only by `break` or an Error.
class Source {
 public:
  enum class Of { kMany, kCall };
  Source(internal::SharedAgent agent, dist_agent_source_t* source, Of of = Of::kMany)
      : source_(source, {std::move(agent)}), of_(of) {}

  Message next(Duration timeout = kForever) const {
    const dist_agent_message_t* message = nullptr;
    internal::check(dist_agent_next(source_.get(), internal::to_ms(timeout), &message));
    return {source_.get_deleter().agent, message};
  }
  // Like next(), but returns std::nullopt after a timeout.
  std::optional<Message> poll(Duration timeout = Duration::zero()) const {
    const dist_agent_message_t* message = nullptr;
    const auto error = dist_agent_next(source_.get(), internal::to_ms(timeout), &message);
    if (error == DIST_AGENT_TIMEOUT) return std::nullopt;
    internal::check(error);
    return Message(source_.get_deleter().agent, message);
  }
  // Like poll(), but does not start a request. Call Message::start() for that.
  std::optional<Message> take(Duration timeout = Duration::zero()) const {
    const dist_agent_message_t* message = nullptr;
    std::size_t count = 0;
    const auto error =
        dist_agent_take(source_.get(), internal::to_ms(timeout), &message, 1, &count);
    if (error == DIST_AGENT_TIMEOUT) return std::nullopt;
    internal::check(error);
    return Message(source_.get_deleter().agent, message);
  }
  // See dist_agent_skipped().
  std::uint64_t skipped() const { return dist_agent_skipped(source_.get()); }
  // Stops serving or following. The messages that it has returned stay valid.
  void close() { source_.reset(); }
  dist_agent_source_t* handle() const { return source_.get(); }

  class Iterator {
   public:
    using value_type = Message;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(const Source& source) : source_(&source), message_(source.next()) {}
    Message& operator*() const { return *message_; }
    Iterator& operator++() {
      const bool is_last = source_->of_ == Of::kCall && message_->kind() != DIST_AGENT_PART;
      message_.reset();  // before the wait, so that it counts as read
      if (!is_last) message_ = source_->next();
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !message_; }

   private:
    const Source* source_;
    mutable std::optional<Message> message_;
  };
  Iterator begin() const { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

 private:
  internal::Handle<dist_agent_source_t, dist_agent_source_close> source_;
  Of of_;
};

// ---- Serving -----------------------------------------------------------------------------------

struct ServeOptions {
  std::uint32_t workers = 1;  // threads that call the handler concurrently
  std::uint32_t window = 0;   // jobs that the agent holds at most; 0: one for each worker
  Duration timeout = kDefaultTimeout;
};

// Runs threads that pass a source's calls and jobs to a handler. The handler takes a `const
// Message&`, and returns void or anything that converts to Data. Returning replies to the call, or
// acknowledges the job. Throwing fails the call, or this attempt of the job. If the handler has
// already answered, as with Message::retry(), that answer counts. The destructor waits for running
// handlers.
class [[nodiscard]] Server {
 public:
  template <typename Handler>
  Server(Source source, Handler handler, std::uint32_t workers)
      : owner_(std::make_unique<Owner>(std::move(source), std::max(workers, 1U))) {
    const auto shared = std::make_shared<Handler>(std::move(handler));
    for (Worker& worker : owner_->state->workers) {
      worker.thread = std::thread([state = owner_->state, &worker, shared] {
        work(*state, worker, *shared);
        const std::lock_guard lock(state->mutex);
        worker.has_ended = true;
        state->worker_ended.notify_all();
      });
    }
  }

  // Stops taking requests, and returns at once. Running handlers continue, and may use the agent.
  // After `grace`, wait() and the destructor abandon them, and their requests fail and become
  // revoked(). An abandoned handler keeps running in its thread, so everything that it refers to
  // must stay alive.
  void stop(Duration grace = kForever) const { owner_->state->stop(grace); }
  // Blocks until stop() or Agent::interrupt(). Throws if an error has ended the workers. Only one
  // thread may call it.
  void wait() const {
    owner_->state->join();
    if (owner_->state->failure) std::rethrow_exception(owner_->state->failure);
  }
  // Whether wait() has abandoned a handler.
  bool has_abandoned() const { return owner_->state->has_abandoned; }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr Duration kTurn{50};  // between two looks whether the server ends

  struct Worker {
    std::thread thread;
    const Message* message = nullptr;  // that its handler has
    bool has_ended = false;
  };

  // Shared with the threads, since abandoned ones outlive the Server.
  struct State {
    State(Source served, std::uint32_t count) : source(std::move(served)), workers(count) {}

    void stop(Duration grace) {
      dist_agent_source_stop(source.handle());
      if (grace == kForever) return;
      const std::lock_guard lock(mutex);
      deadline = std::min(deadline, Clock::now() + Duration(internal::to_short_ms(grace)));
    }
    void join() {
      std::unique_lock lock(mutex);
      const auto is_awaited = [this](const Worker& worker) {
        return worker.thread.joinable() && !worker.has_ended &&
               (worker.message == nullptr || Clock::now() < deadline);
      };
      while (std::ranges::any_of(workers, is_awaited)) worker_ended.wait_for(lock, kTurn);
      for (Worker& worker : workers) {
        if (!worker.thread.joinable()) continue;
        worker.has_ended ? worker.thread.join() : abandon(worker);
      }
    }
    void abandon(Worker& worker) {
      is_ending = has_abandoned = true;
      (void)dist_agent_retry(worker.message->handle(), 0, "its worker was stopped");
      worker.thread.detach();
    }
    void set_message(Worker& worker, const Message* message) {
      const std::lock_guard lock(mutex);
      worker.message = message;
    }
    void end_by_exception() {
      if (!is_ending.exchange(true)) failure = std::current_exception();
    }

    Source source;
    std::atomic<bool> is_ending = false, has_abandoned = false;
    std::exception_ptr failure;
    std::mutex mutex;  // for the members below
    std::condition_variable worker_ended;
    std::vector<Worker> workers;
    Clock::time_point deadline = Clock::time_point::max();
  };

  struct Owner {
    Owner(Source source, std::uint32_t workers)
        : state(std::make_shared<State>(std::move(source), workers)) {}
    ~Owner() {
      state->is_ending = true;
      state->stop(kForever);
      state->join();
    }
    std::shared_ptr<State> state;
  };

  template <typename Handler>
  static void work(State& state, Worker& worker, Handler& handler) try {
    while (!state.is_ending) {
      std::optional<Message> message = state.source.poll(kTurn);
      if (!message) continue;
      message->is_abandoned_ = &state.has_abandoned;
      state.set_message(worker, &*message);
      const auto clear = [&state](Worker* busy) { state.set_message(*busy, nullptr); };
      const std::unique_ptr<Worker, decltype(clear)> at_end(&worker, clear);
      answer(*message, handler);
    }
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_INTERRUPTED) state.end_by_exception();
  } catch (const std::exception&) {
    state.end_by_exception();
  }

  template <typename Handler>
  static void answer(const Message& message, Handler& handler) {
    std::string why = "the handler has thrown";
    try {
      if constexpr (std::is_void_v<decltype(handler(message))>) {
        handler(message);
        return message.finish();
      } else {
        return message.finish(handler(message));
      }
    } catch (const std::exception& thrown) {
      why = thrown.what();
    } catch (...) {
      // It has no words of its own.
    }
    try {
      message.fail(why);
    } catch (const Error&) {
      // The handler has answered by itself, or the release of the message fails it.
    }
  }

  std::unique_ptr<Owner> owner_;
};

// ---- Streams -----------------------------------------------------------------------------------

// A stream's settings; see dist_agent_keep_t. Zero leaves a setting unchanged, or selects its
// default for a new stream. kForever removes an age limit, and DIST_AGENT_ALL_COPIES stores the
// stream on all members again.
struct Keep {
  std::uint64_t bytes_max = 0;
  Duration age_max{};
  dist_agent_full_t when_full = DIST_AGENT_FULL_DEFAULT;
  std::uint32_t attempts_max = 0;
  Duration patience{};
  std::uint32_t copies = 0;  // 1, 3 or 5 members keep it on their disks; by default all
};

// See dist_agent_queue_settings_t.
struct QueueSettings {
  bool is_paused = false;
  double rate = 0;  // attempts that start per second, over all workers; 0: no limit
  Duration backoff{}, backoff_max{};
  Duration keep_results{};
};

// See dist_agent_stream_info_t.
struct StreamInfo {
  std::string name;
  Keep keep;
  std::uint64_t first = 1, last = 0;
  std::uint64_t bytes = 0;
  std::uint64_t waiting = 0;
  std::uint64_t in_work = 0;
  Duration oldest_age{};
  std::uint32_t followers = 0;
  std::string slowest;
  std::uint64_t delayed = 0;  // of the waiting jobs, those that are not due
  QueueSettings queue = {};
  std::uint64_t deleted = 0;  // of a queue or dead letters: positions that are gone since `first`
};

// Where a follower begins.
struct Since {
  dist_agent_from_t from = DIST_AGENT_FROM_NOW;
  std::uint64_t at = 0;
  std::uint64_t history = 0;

  static Since now() { return {}; }
  static Since beginning() { return {DIST_AGENT_FROM_BEGINNING}; }
  // If you pass the event's history() too, follow() throws DIST_AGENT_NOT_FOUND after a restore.
  static Since position(std::uint64_t first, std::uint64_t of_history = 0) {
    return {DIST_AGENT_FROM_POSITION, first, of_history};
  }
  static Since time(Time first) {
    const auto ns = std::max<std::int64_t>(first.time_since_epoch().count(), 0);
    return {DIST_AGENT_FROM_TIME, static_cast<std::uint64_t>(ns)};
  }
};

struct FollowOptions {
  Since since = {};
  std::string follower = {};                    // a name whose stored position overrides `since`
  dist_agent_stream_t kind = DIST_AGENT_TOPIC;  // or DIST_AGENT_DEAD_LETTERS
  Duration timeout = kDefaultTimeout;
};

// Refers to a topic by name. For following, the name may be a pattern.
class Topic {
 public:
  Topic(internal::SharedAgent agent, std::string_view name)
      : agent_(std::move(agent)), name_(name) {}

  // Returns the event's position, or 0 for a live topic.
  std::uint64_t publish(Data event, Duration timeout = kDefaultTimeout) const {
    return publish_all(std::span(&event, 1), timeout).first;
  }
  // For a repeated key, the count is 0, and `first` is the earlier event's position.
  Written publish_with(Data event, const WriteOptions& options) const {
    const dist_agent_bytes_t one{event.data(), event.size()};
    const dist_agent_write_t how = options.to_c();
    Written written{};
    internal::check(dist_agent_publish_with(agent_.get(), name_.get(), &one, 1, &how,
                                            internal::to_ms(options.timeout), &written));
    return written;
  }
  // Publishes a range of values that convert to Data. That is much faster than a publish() for
  // each.
  template <typename Range>
  Written publish_all(Range&& events, Duration timeout = kDefaultTimeout) const {
    const internal::Batch batch(events);
    Written written{};
    if (batch.size() == 0) return written;
    const auto error = dist_agent_publish(agent_.get(), name_.get(), batch.data(), batch.size(),
                                          internal::to_ms(timeout), &written);
    internal::check(error, written);
    return written;
  }
  // Publishes only if the durable topic's last position is still `last`, which is 0 for a new
  // topic. Returns the event's position, or throws DIST_AGENT_NOT_LAST.
  std::uint64_t publish_if_last(std::uint64_t last, Data event,
                                Duration timeout = kDefaultTimeout) const {
    const std::uint32_t patience_ms = std::max(internal::to_short_ms(timeout), 1U);
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_receipts(agent_.get(), patience_ms, &source));
    const Source receipts(agent_, source);
    dist_agent_post_t post{};
    post.kind = DIST_AGENT_TOPIC;
    post.flags = DIST_AGENT_IF_LAST;
    post.name = name_.get();
    post.data = {event.data(), event.size()};
    post.last = last;
    std::size_t taken = 0;
    // Other writes of this agent may take all its room.
    for (std::uint32_t waited_ms = 0; taken == 0; ++waited_ms) {
      const auto error = dist_agent_post(agent_.get(), &post, 1, source, &taken);
      if (error != DIST_AGENT_FULL || waited_ms == patience_ms) internal::check(error);
      if (taken == 0) std::this_thread::sleep_for(Duration(1));
    }
    const Message receipt = receipts.next();
    const dist_agent_error_t error = receipt.handle()->error;
    if (error == DIST_AGENT_OK) return receipt.position();
    throw Error(error, std::string(receipt.text()), {}, receipt.position());
  }

  // Joins the consumer group `options.follower`. See dist_agent_consume().
  [[nodiscard]] Source consume(const FollowOptions& options, std::uint32_t window = 1) const {
    const internal::Name group(options.follower);
    const dist_agent_follow_t how{options.kind, options.since.from, options.since.at, group.get()};
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_consume(agent_.get(), name_.get(), &how, window,
                                       internal::to_ms(options.timeout), &source));
    return {agent_, source};
  }

  [[nodiscard]] Source follow(const FollowOptions& options = {}) const {
    const internal::Name follower(options.follower);
    const dist_agent_follow_t how{options.kind, options.since.from, options.since.at,
                                  follower.or_null()};
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_resume(agent_.get(), name_.get(), &how, options.since.history,
                                      internal::to_ms(options.timeout), &source));
    return {agent_, source};
  }

 private:
  internal::SharedAgent agent_;
  internal::Name name_;
};

// See dist_agent_job_t.
struct JobInfo {
  std::uint64_t id;
  dist_agent_job_state_t state;
  std::string state_name;
  std::uint32_t attempts;
  Duration due_in;
  Time time;
  std::size_t size;
  std::string sender, last_error;
  std::uint64_t position = 0;
};

namespace internal {

inline StreamInfo info_of(const dist_agent_stream_info_t& stream) {
  const dist_agent_keep_t& keep = stream.keep;
  const dist_agent_queue_settings_t& queue = stream.queue;
  return {.name = stream.name,
          .keep = {keep.bytes_max, Duration(keep.age_max_ms), keep.when_full, keep.attempts_max,
                   Duration(keep.patience_ms), keep.copies},
          .first = stream.first,
          .last = stream.last,
          .bytes = stream.bytes,
          .waiting = stream.waiting,
          .in_work = stream.in_work,
          .oldest_age = Duration(stream.oldest_age_ms),
          .followers = stream.followers,
          .slowest = stream.slowest,
          .delayed = stream.delayed,
          .queue = {queue.is_paused, queue.rate, Duration(queue.backoff_ms),
                    Duration(queue.backoff_max_ms), Duration(queue.results_ms)},
          .deleted = stream.deleted};
}

// Visitors for the library. `context` is a Collector of StreamInfo or of JobInfo.
inline void collect_stream(void* context, const dist_agent_stream_info_t* stream) {
  Collector<StreamInfo>::visit(context, [&](auto& all) { all.push_back(info_of(*stream)); });
}
inline void collect_job(void* context, const dist_agent_job_t* job) {
  Collector<JobInfo>::visit(context, [&](auto& all) {
    all.push_back({job->id, job->state, job->state_name, job->attempts, Duration(job->due_in_ms),
                   Time(std::chrono::nanoseconds(job->time_ns)), job->size, job->sender,
                   job->last_error, job->position});
  });
}

}  // namespace internal

struct MapOptions {
  std::size_t window = 64;       // jobs that are submitted and have no result yet
  Duration deadline = kForever;  // for all jobs, counted from the call
};

// The result of one job of Agent::map().
struct Done {
  std::size_t index;  // of its payload
  Message message;

  bool ok() const { return message.kind() == DIST_AGENT_REPLY; }
  // Why its last attempt has failed; empty if it is ok().
  std::string_view error() const { return ok() ? std::string_view() : message.text(); }
  // Throws unless it is ok().
  std::string_view result() const {
    if (!ok()) throw Error(DIST_AGENT_FAILED, std::string(error()));
    return message.text();
  }
  std::uint32_t attempts() const { return message.attempt(); }
};

// ---- Leaders -----------------------------------------------------------------------------------

// The agent is the leader until this object is destroyed, or until lost() returns true.
class [[nodiscard]] Term {
 public:
  Term(internal::SharedAgent agent, dist_agent_term_t* term) : term_(term, {std::move(agent)}) {}

  bool lost() const { return dist_agent_term_lost(term_.get()); }
  std::uint64_t number() const { return dist_agent_term_number(term_.get()); }
  // Puts a key of the registry. Throws DIST_AGENT_LOST if the term is over.
  void put(Data key, Data value, Duration timeout = kDefaultTimeout) const {
    internal::check(dist_agent_term_put(term_.get(), key.data(), key.size(), value.data(),
                                        value.size(), internal::to_ms(timeout)));
  }

 private:
  internal::Handle<dist_agent_term_t, dist_agent_resign> term_;
};

// ---- The agent ---------------------------------------------------------------------------------

// The first four members are those of dist_net_options_t. Empty strings and zeros select the
// defaults.
struct AgentOptions {
  raft_node_id_t node = DIST_NET_ANY_NODE;
  std::string socket = {};
  std::string config_file = {};
  bool is_tool = false;
  Duration lease{};
  Duration timeout = kDefaultTimeout;  // for the node, and for a name that is taken
  bool is_lazy = false;                // see DIST_AGENT_LAZY
};

struct AgentInfo {
  std::string name;
  raft_node_id_t node = 0;
  std::vector<std::string> services;
};

class Agent {
 public:
  // An empty name selects a random one.
  explicit Agent(std::string_view own_name = {}, const AgentOptions& options = {}) {
    const internal::Name socket(options.socket), config_file(options.config_file);
    dist_net_options_t where{};
    where.config_file = config_file.or_null();
    where.socket = socket.or_null();
    where.node_id = options.node;
    where.flags = (options.is_tool ? DIST_NET_TOOL : 0) | (options.is_lazy ? DIST_AGENT_LAZY : 0);
    dist_agent_t* agent = nullptr;
    internal::check(dist_agent_open(internal::Name(own_name).or_null(), &where,
                                    internal::to_short_ms(options.lease),
                                    internal::to_ms(options.timeout), &agent));
    agent_.reset(agent, dist_agent_close);
  }

  std::string_view name() const { return dist_agent_name(handle()); }
  std::size_t data_bytes_max() const { return dist_agent_data_bytes_max(handle()); }
  // Makes all current and future waits throw DIST_AGENT_INTERRUPTED. Servers take no more work.
  void interrupt() const { dist_agent_interrupt(handle()); }
  dist_agent_t* handle() const { return agent_.get(); }
  const internal::SharedAgent& shared_handle() const { return agent_; }  // keeps the agent open

  // Serves the calls and jobs of a name. An empty name serves the calls to the agent's own name.
  template <typename Handler>
  Server serve(std::string_view service, Handler handler, const ServeOptions& options = {}) const {
    return {take(service, window_of(options), options.timeout), std::move(handler),
            options.workers};
  }
  template <typename Handler>
  Server serve_inbox(Handler handler, const ServeOptions& options = {}) const {
    return {inbox(window_of(options)), std::move(handler), options.workers};
  }
  // Like the two functions above, but without threads. The caller answers each message itself.
  [[nodiscard]] Source take(std::string_view service, std::uint32_t window = 1,
                            Duration timeout = kDefaultTimeout) const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_serve(handle(), internal::Name(service).or_null(), window,
                                     internal::to_ms(timeout), &source));
    return {agent_, source};
  }
  [[nodiscard]] Source inbox(std::uint32_t window = 1) const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_inbox(handle(), window, &source));
    return {agent_, source};
  }

  // Calls an agent or a service, and returns the whole reply.
  Message call(std::string_view whom, Data request = {}, Duration timeout = kDefaultTimeout) const {
    const dist_agent_message_t* reply = nullptr;
    internal::check(dist_agent_call(handle(), internal::Name(whom).get(), request.data(),
                                    request.size(), internal::to_ms(timeout), &reply));
    return {agent_, reply};
  }
  // Starts a call. The source yields the parts of the reply as they arrive, and then a
  // DIST_AGENT_REPLY or a DIST_AGENT_FAILURE.
  [[nodiscard]] Source begin_call(std::string_view whom, Data request = {},
                                  Duration timeout = kDefaultTimeout) const {
    dist_agent_source_t* replies = nullptr;
    internal::check(dist_agent_begin_call(handle(), internal::Name(whom).get(), request.data(),
                                          request.size(), internal::to_ms(timeout), &replies));
    return {agent_, replies, Source::Of::kCall};
  }
  // Stores data in the inbox of an agent, which need not be running.
  void send(std::string_view to, Data data, Duration timeout = kDefaultTimeout) const {
    internal::check(dist_agent_send(handle(), internal::Name(to).get(), data.data(), data.size(),
                                    internal::to_ms(timeout)));
  }

  // Puts a job into a queue, and returns its id. Its result goes to `results_to`, if that is given.
  std::uint64_t submit(std::string_view queue, Data job, const Source* results_to = nullptr,
                       Duration timeout = kDefaultTimeout) const {
    return submit_all(queue, std::span(&job, 1), results_to, timeout).first;
  }
  template <typename Range>
  Written submit_all(std::string_view queue, Range&& jobs, const Source* results_to = nullptr,
                     Duration timeout = kDefaultTimeout) const {
    return submit_all_with(queue, jobs, {.timeout = timeout}, results_to);
  }
  // For a repeated key, the count is 0, and `first` is the earlier job's id.
  Written submit_with(std::string_view queue, Data job, const WriteOptions& options,
                      const Source* results_to = nullptr) const {
    return submit_all_with(queue, std::span(&job, 1), options, results_to);
  }
  template <typename Range>
  Written submit_all_with(std::string_view queue, Range&& jobs, const WriteOptions& options,
                          const Source* results_to = nullptr) const {
    const dist_agent_write_t how = options.to_c();
    const internal::Batch batch(jobs);
    Written written{};
    if (batch.size() == 0) return written;
    const auto error =
        dist_agent_submit_with(handle(), internal::Name(queue).get(), batch.data(), batch.size(),
                               results_to != nullptr ? results_to->handle() : nullptr, &how,
                               internal::to_ms(options.timeout), &written);
    internal::check(error, written);
    return written;
  }
  // Returns std::nullopt if the job is done or cancelled, or never existed. See Queue::result().
  std::optional<JobInfo> inspect(std::string_view queue, std::uint64_t id,
                                 Duration timeout = kDefaultTimeout) const {
    internal::Collector<JobInfo> found;
    const auto error = dist_agent_inspect(handle(), internal::Name(queue).get(), id,
                                          internal::to_ms(timeout), internal::collect_job, &found);
    if (!internal::was_found(error)) return std::nullopt;
    return found.take().front();
  }
  // Returns false if the job has already ended, or never existed.
  bool cancel(std::string_view queue, std::uint64_t id, Duration timeout = kDefaultTimeout) const {
    return internal::was_found(
        dist_agent_cancel(handle(), internal::Name(queue).get(), id, internal::to_ms(timeout)));
  }
  // Moves the dead letters back into their queue, and returns their number.
  std::uint64_t resubmit(std::string_view queue, dist_agent_stream_t kind = DIST_AGENT_QUEUE,
                         Duration timeout = kDefaultTimeout) const {
    Written written{};
    const auto error = dist_agent_resubmit(handle(), kind, internal::Name(queue).get(),
                                           internal::to_ms(timeout), &written.count);
    internal::check(error, written);
    return written.count;
  }

  [[nodiscard]] Source results(Duration timeout = kDefaultTimeout) const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_results(handle(), internal::to_ms(timeout), &source));
    return {agent_, source};
  }

  // A source of results that survive the program. It also yields the results of jobs that earlier
  // runs of this agent submitted with such a source.
  [[nodiscard]] Source kept_results() const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_kept_results(handle(), &source));
    return {agent_, source};
  }

  // Yields a DIST_AGENT_REVOKED for each of this agent's requests that is revoked from now on.
  [[nodiscard]] Source revocations() const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_watch_revocations(handle(), &source));
    return {agent_, source};
  }

  // Submits a job for each payload, and calls `on_done(Done)` once for each job as it ends. It
  // reads the range only as fast as the window allows. After an Error, the submitted jobs still
  // run. If results were dropped unread, it finishes all other jobs, and then throws
  // DIST_AGENT_FULL.
  template <typename Range, typename OnDone>
  void map(std::string_view queue, Range&& payloads, OnDone on_done,
           const MapOptions& options = {}) const {
    const auto left = [&options, begun = std::chrono::steady_clock::now()] {
      const auto spent = std::chrono::floor<Duration>(std::chrono::steady_clock::now() - begun);
      return options.deadline == kForever ? kForever : options.deadline - spent;
    };
    const Source source = results(left());
    const std::size_t window = std::max<std::size_t>(options.window, 1);
    std::map<std::uint64_t, std::size_t> open;  // a job's id, and the index of its payload
    std::size_t submitted = 0, missed = 0;      // the missed ones stay in `open`
    for (auto at = std::begin(payloads); at != std::end(payloads) || open.size() > missed;) {
      std::vector<std::string> jobs;
      for (; at != std::end(payloads) && open.size() + jobs.size() < window + missed; ++at) {
        const auto& payload = *at;
        jobs.emplace_back(Data(payload).data(), Data(payload).size());
      }
      const Written written = submit_all(queue, jobs, &source, left());
      for (std::uint64_t i = 0; i < written.count; ++i)
        open.emplace(written.first + i, submitted++);
      std::optional<Message> result = source.poll(left());
      if (!result) {
        throw Error(DIST_AGENT_TIMEOUT, std::string(queue) + ": the deadline has passed; jobs " +
                                            "without a result: " + std::to_string(open.size()));
      }
      for (; result; result = source.poll()) {
        missed += result->missed();
        const auto job = open.extract(result->id());
        if (job) on_done(Done{job.mapped(), *std::move(result)});
      }
    }
    if (!open.empty()) {
      throw Error(DIST_AGENT_FULL,
                  std::string(queue) +
                      ": jobs whose results were dropped unread: " + std::to_string(open.size()));
    }
  }

  Topic topic(std::string_view topic_name) const { return {agent_, topic_name}; }
  // Declares the topic with those settings, and returns it.
  Topic topic(std::string_view topic_name, const Keep& keep,
              Duration timeout = kDefaultTimeout) const {
    declare(DIST_AGENT_TOPIC, topic_name, keep, timeout);
    return topic(topic_name);
  }
  // Creates a stream, or changes its settings.
  void declare(dist_agent_stream_t kind, std::string_view stream, const Keep& keep = {},
               Duration timeout = kDefaultTimeout) const {
    const auto age_ms = internal::to_ms(keep.age_max);  // -1 is DIST_AGENT_NO_AGE
    const dist_agent_keep_t limits{
        keep.bytes_max,    static_cast<std::uint64_t>(age_ms),   keep.when_full,
        keep.attempts_max, internal::to_short_ms(keep.patience), keep.copies};
    internal::check(dist_agent_declare(handle(), kind, internal::Name(stream).get(), &limits,
                                       internal::to_ms(timeout)));
  }
  // Removes a stream and all its entries.
  void remove(dist_agent_stream_t kind, std::string_view stream,
              Duration timeout = kDefaultTimeout) const {
    internal::check(dist_agent_remove(handle(), kind, internal::Name(stream).get(), nullptr,
                                      internal::to_ms(timeout)));
  }
  void remove_follower(dist_agent_stream_t kind, std::string_view stream, std::string_view follower,
                       Duration timeout = kDefaultTimeout) const {
    // The library might take an empty name for none, and remove the stream.
    if (follower.empty()) throw Error(DIST_AGENT_INVALID_ARGUMENT, "the follower's name is empty");
    internal::check(dist_agent_remove(handle(), kind, internal::Name(stream).get(),
                                      internal::Name(follower).get(), internal::to_ms(timeout)));
  }
  std::vector<StreamInfo> streams(dist_agent_stream_t kind,
                                  Duration timeout = kDefaultTimeout) const {
    internal::Collector<StreamInfo> found;
    internal::check(dist_agent_list_streams(handle(), kind, internal::to_ms(timeout),
                                            internal::collect_stream, &found));
    return found.take();
  }

  // Yields the agents that serve the name, and then reports agents as they come and go. An empty
  // name selects all agents.
  [[nodiscard]] Source presence(std::string_view service = {},
                                Duration timeout = kDefaultTimeout) const {
    dist_agent_source_t* source = nullptr;
    internal::check(dist_agent_presence(handle(), internal::Name(service).or_null(),
                                        internal::to_ms(timeout), &source));
    return {agent_, source};
  }
  // Returns all agents, ordered by name.
  std::vector<AgentInfo> agents(Duration timeout = kDefaultTimeout) const {
    internal::Collector<AgentInfo> found;
    const auto visit = [](void* context, const char* agent, raft_node_id_t node,
                          const char* service) {
      internal::Collector<AgentInfo>::visit(context, [&](auto& all) {
        if (all.empty() || all.back().name != agent) all.push_back({agent, node, {}});
        if (*service != '\0') all.back().services.emplace_back(service);
      });
    };
    internal::check(dist_agent_list_agents(handle(), internal::to_ms(timeout), visit, &found));
    std::vector<AgentInfo> all = found.take();
    std::ranges::sort(all, {}, &AgentInfo::name);
    return all;
  }

  // Waits until the agent is the leader for that name.
  Term lead(std::string_view role, Duration timeout = kForever) const {
    dist_agent_term_t* term = nullptr;
    internal::check(
        dist_agent_lead(handle(), internal::Name(role).get(), internal::to_ms(timeout), &term));
    return {agent_, term};
  }

 private:
  static std::uint32_t window_of(const ServeOptions& options) {
    return options.window != 0 ? options.window : options.workers;
  }

  internal::SharedAgent agent_;
};

}  // namespace ringroad::inline agents_v1

#endif
