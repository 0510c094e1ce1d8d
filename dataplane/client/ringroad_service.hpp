// Replicated services in C++20. dist_service.h has the contract of each call, and the manual's
// services.md builds an example.
//
// Only one thread at a time may use a Replica or a Client, and it makes progress only during calls.
// Their constructors block until the service is ready, and throw NetError.
#ifndef RINGROAD_SERVICE_HPP
#define RINGROAD_SERVICE_HPP

#include <exception>
#include <string>

#include "dist_service.h"
#include "ringroad_result.hpp"

namespace ringroad::inline agents_v1 {

// ---- Replicas ----------------------------------------------------------------------------------

// A command, an expired timer, or the end of a client. It is valid only during the callback that
// receives it.
class Entry {
 public:
  explicit Entry(const dist_service_entry_t& entry) noexcept : entry_(&entry) {}

  std::string_view text() const noexcept {
    return {static_cast<const char*>(entry_->data), entry_->size};
  }
  std::span<const std::byte> bytes() const noexcept { return std::as_bytes(std::span(text())); }
  std::uint64_t position() const noexcept { return entry_->position; }
  Time time() const noexcept { return Time(std::chrono::nanoseconds(entry_->time_ns)); }
  std::uint64_t client() const noexcept { return entry_->client; }
  std::string_view client_name() const noexcept { return entry_->client_name; }
  // The number of the client's command, or the timer's id.
  std::uint64_t number() const noexcept { return entry_->number; }

 private:
  const dist_service_entry_t* entry_;
};

// Lets a callback reply, publish events and set timers. If reply() or publish() fails, the client
// gets that error in place of a reply.
class Context {
 public:
  explicit Context(dist_service_replica_t* replica) noexcept : replica_(replica) {}

  // Appends to the reply to the current command. Call it only from apply().
  Status reply(Data data) noexcept {
    return dist_service_reply(replica_, data.data(), data.size());
  }
  Status publish(std::string_view topic, Data data) noexcept {
    return dist_service_publish(replica_, topic.data(), topic.size(), data.data(), data.size());
  }
  void schedule(std::uint64_t timer, Time time) noexcept {
    dist_service_schedule(replica_, timer, time.time_since_epoch().count());
  }
  void cancel(std::uint64_t timer) noexcept { dist_service_cancel(replica_, timer); }

 private:
  dist_service_replica_t* replica_;
};

// Appends to a snapshot during save(). Its calls may block, and throw NetError.
class SnapshotWriter {
 public:
  explicit SnapshotWriter(dist_service_replica_t* replica) noexcept : replica_(replica) {}

  void write(Data data) { Status(dist_service_write(replica_, data.data(), data.size())).check(); }
  template <typename T>
  void write_value(const T& value) {
    write(to_bytes(value));
  }

 private:
  dist_service_replica_t* replica_;
};

// Reads a snapshot during load(). Do not catch its exceptions: if the snapshot was only
// unavailable, load() is called again.
class SnapshotReader {
 public:
  SnapshotReader(dist_service_replica_t* replica, std::uint32_t version) noexcept
      : replica_(replica), version_(version) {}

  // The ReplicaOptions::version of the replica that saved the snapshot.
  std::uint32_t version() const noexcept { return version_; }
  // Fills all of `to`, or throws NetError.
  void read(std::span<std::byte> to) {
    if (dist_service_read(replica_, to.data(), to.size()) != to.size())
      throw NetError(DIST_NET_BAD_SNAPSHOT, "load reads more than save has written");
  }
  template <typename T>
  T read_value() {
    std::array<std::byte, sizeof(T)> bytes;
    read(bytes);
    return std::bit_cast<T>(bytes);
  }

 private:
  dist_service_replica_t* replica_;
  std::uint32_t version_;
};

// Your service. Its functions must be deterministic, and run in the thread that calls
// Replica::poll(). An exception ends the replica, and poll() rethrows it.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  virtual void apply(const Entry& command, Context& context) = 0;
  virtual void on_timer(const Entry& /*timer*/, Context& /*context*/) {}
  virtual void on_client_end(const Entry& /*end*/, Context& /*context*/) {}
  // Writes the whole state. Equal states must give equal bytes.
  virtual void save(SnapshotWriter& snapshot) const = 0;
  // Replaces the whole state, which need not be empty.
  virtual void load(SnapshotReader& snapshot) = 0;
};

// See dist_service_machine_t for `version`, `name` and `snapshot_every`.
struct ReplicaOptions {
  NodeOptions node = {};
  std::uint32_t version = 0;
  std::string name = {};
  std::uint64_t snapshot_every = 0;
  Duration timeout = kDefaultTimeout;  // for joining, and for a node that is starting
};

class Replica {
 public:
  // `machine` must be in its initial state, and must outlive the Replica.
  Replica(const std::string& service, StateMachine& machine, const ReplicaOptions& options = {})
      : machine_(machine) {
    const dist_service_machine_t functions{this,
                                           on_entry<&StateMachine::apply>,
                                           on_entry<&StateMachine::on_timer>,
                                           on_entry<&StateMachine::on_client_end>,
                                           on_save,
                                           on_load,
                                           options.version,
                                           options.name.empty() ? nullptr : options.name.c_str(),
                                           options.snapshot_every};
    dist_service_replica_t* replica = nullptr;
    Status(dist_service_open(&options.node, service.c_str(), &functions,
                             Timeout(options.timeout).microseconds(), &replica))
        .check();
    replica_.reset(replica);
  }
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Waits for an entry, and applies all that have arrived. Call it at least once a second. Returns
  // the number of applied batches, or an error, which is final. It throws only what the machine's
  // functions throw.
  Result<std::size_t> poll(Timeout timeout = std::chrono::milliseconds(100)) {
    const auto count = internal::counted(dist_service_poll(replica_.get(), timeout.microseconds()));
    if (thrown_) {
      const std::exception_ptr thrown = std::exchange(thrown_, nullptr);
      if (count.code() == DIST_NET_CALLBACK_FAILED) std::rethrow_exception(thrown);
    }
    return count;
  }
  std::uint64_t position() const noexcept { return dist_service_position(replica_.get()); }

 private:
  // An exception must not pass through C, so it waits here.
  template <typename Call>
  static bool guarded(void* user, Call call) noexcept {
    auto& self = *static_cast<Replica*>(user);
    try {
      call(self.machine_);
      return true;
    } catch (...) {
      self.thrown_ = std::current_exception();
      return false;
    }
  }
  template <auto kFunction>
  static bool on_entry(void* user, const dist_service_entry_t* entry,
                       dist_service_replica_t* replica) noexcept {
    Context context(replica);
    return guarded(user,
                   [&](StateMachine& machine) { (machine.*kFunction)(Entry(*entry), context); });
  }
  static bool on_save(void* user, dist_service_replica_t* replica) noexcept {
    SnapshotWriter writer(replica);
    return guarded(user, [&](const StateMachine& machine) { machine.save(writer); });
  }
  static bool on_load(void* user, std::uint32_t version, dist_service_replica_t* replica) noexcept {
    SnapshotReader reader(replica, version);
    return guarded(user, [&](StateMachine& machine) { machine.load(reader); });
  }

  StateMachine& machine_;
  std::exception_ptr thrown_;
  internal::Owned<dist_service_replica_t, dist_service_close> replica_;
};

// ---- Clients -----------------------------------------------------------------------------------

// The reply to one command. Its bytes are valid until the client's next poll().
struct Reply : dist_service_reply_t {
  std::string_view text() const noexcept { return {static_cast<const char*>(data), size}; }
  std::span<const std::byte> bytes() const noexcept { return std::as_bytes(std::span(text())); }
};

// See dist_service_connect() for `name` and `window`.
struct ClientOptions {
  NodeOptions node = {};
  std::string name = {};
  std::uint32_t window = 0;
  Duration timeout = kDefaultTimeout;  // until a replica has answered
};

class Client {
 public:
  static constexpr std::uint32_t kRepliesAtOnce = 1024;

  explicit Client(const std::string& service, const ClientOptions& options = {}) {
    dist_service_client_t* client = nullptr;
    Status(dist_service_connect(&options.node, service.c_str(),
                                options.name.empty() ? nullptr : options.name.c_str(),
                                options.window, Timeout(options.timeout).microseconds(), &client))
        .check();
    client_.reset(client);
  }

  // The number of the latest command. A named client continues the numbering of its earlier runs.
  std::uint64_t last_number() const noexcept { return dist_service_last_number(handle()); }
  // Copies the command, and returns its number. Never blocks. If the result's would_block() is
  // true, poll for replies and try again.
  Result<std::uint64_t> submit(Data command) noexcept {
    std::uint64_t number = 0;
    const Status status = dist_service_submit(handle(), command.data(), command.size(), &number);
    return {status, number};
  }
  // Waits for a reply, and calls `on_reply` with each available one, in the order of the commands.
  // Returns their number. If `on_reply` throws, the next call delivers the remaining replies.
  template <typename OnReply>
  Result<std::size_t> poll(OnReply&& on_reply, Timeout timeout = Duration::zero()) {
    auto count = internal::counted(dist_service_poll_replies(
        handle(), replies_->data(), kRepliesAtOnce, timeout.microseconds()));
    struct Unread {
      ~Unread() {
        if (count > 0) dist_service_put_back(client, static_cast<std::uint32_t>(count));
      }
      dist_service_client_t* client;
      std::size_t count;
    } unread{handle(), *count};
    while (unread.count > 0) on_reply(Reply{(*replies_)[*count - unread.count--]});
    return count;
  }

  // The C handle, for the event loop functions of dist_service.h. The Client owns it.
  dist_service_client_t* handle() const noexcept { return client_.get(); }

 private:
  using Replies = std::array<dist_service_reply_t, kRepliesAtOnce>;

  internal::Owned<dist_service_client_t, dist_service_disconnect> client_;
  std::unique_ptr<Replies> replies_ = std::make_unique<Replies>();
};

}  // namespace ringroad::inline agents_v1

#endif
