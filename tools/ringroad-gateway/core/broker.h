// The clients of one gateway: it reads their operations, keeps their subscriptions, and fills their
// backlogs. Pure: the host moves the bytes, tells the time, and decides where publications go.
//
// Errors have the words of nats-server, since clients look for them.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"
#include "tools/ringroad-gateway/core/backlog.h"
#include "tools/ringroad-gateway/core/operation.h"
#include "tools/ringroad-gateway/core/permissions.h"

namespace ringroad::gateway {

struct BrokerLimits {
  std::size_t payload_bytes_max = 1 << 20;
  std::size_t pending_bytes_max = 64 << 20;       // of one backlog
  std::size_t subscription_bytes_max = 64 << 20;  // of one client
  std::size_t held_bytes_max = 2ULL << 30;        // of all clients, for whatever purpose
  // Of all different queue groups, without the reserve (shares.h). So their announcement fits one
  // event.
  std::size_t group_bytes_max = 32 << 20;
  Nanos greeting_patience = seconds(10);
  Nanos writing_patience = seconds(10);  // for a client that reads nothing of its backlog
  Nanos ping_interval = seconds(30);
  std::uint8_t pings_max = 2;  // without an answer
};

// What a client says in CONNECT. The defaults hold until then.
struct Greeting {
  bool is_verbose = true, is_pedantic = true, wants_echo = true;
  bool knows_headers = false, wants_no_responders = false;
  bool takes_news = false;  // further INFOs
};

struct Client;

struct Subscription {
  Client* client = nullptr;
  std::string_view id;  // its key in the client's map
  std::string pattern, group;
  std::uint64_t delivered = 0, messages_max = 0;
  std::size_t slot = 0;
};

// Does not move while the broker knows it.
struct Client {
  enum class State : std::uint8_t {
    kNew,
    kAdmitted,
    kClosing,  // the host sends the backlog, and then hangs up
    kClosed    // the host hangs up now
  };

  explicit Client(BlockPool& pool) : backlog(pool) {}
  bool is_open() const { return state <= State::kAdmitted; }

  std::uint64_t id = 0;
  State state = State::kNew;
  bool is_listed = false;                     // among those that need the host
  bool has_spoken = false, has_read = false;  // since the last tick
  bool has_pinged = false;                    // before that, it expects no INFO but the first
  bool has_subscribed = false;                // since its last PING, and to no inbox
  std::uint8_t pings = 0, greetings = 0;
  std::uint16_t held_pongs = 0;
  Greeting greeting;
  Permissions permissions;
  Backlog backlog;
  std::string partial;  // the beginning of an operation
  std::map<std::string, Subscription, std::less<>> subscriptions;
  std::size_t subscription_bytes = 0;
  std::size_t group_bytes = 0;  // the part of them that is in queue groups
  Nanos ping_at;                // of a new client: when its time is over
  Nanos stuck_since = kNever;
  std::string_view fate;  // why it is closed: a constant
};

// Whom a delivery is for.
struct Reach {
  bool subscribers = true;  // those without a queue group
  bool groups = true;
  const std::function<bool(std::string_view)>* takes_group = nullptr;  // null: all
  const Client* except = nullptr;
};

class Broker {
 public:
  class Host {
   public:
    // For CONNECT: sets the client's greeting and permissions. Returns the error to close it with.
    virtual std::optional<std::string_view> admit(Client& client, std::string_view json) = 0;
    // For PUB: calls deliver(), and passes it on. False: nobody is there to get it.
    virtual bool route(const Client& from, const Message& message, const Reach& reach) = 0;
    // The first subscription with that pattern and group has come, or the last one has gone.
    virtual void on_interest(const Subscription& subscription, bool has_come) = 0;
    // For a PING after a SUB. Returns the time now if the PONG has to wait for release_pongs(),
    // because publishers elsewhere cannot know of the subscription yet.
    virtual std::optional<Nanos> hold_pong() = 0;

   protected:
    ~Host() = default;
  };

  Broker(Host& host, const BrokerLimits& limits, Prng prng)
      : host_(host), limits_(limits), prng_(prng) {}

  BlockPool& pool() { return pool_; }

  // With `permissions`, it may begin without CONNECT.
  void open(Client& client, std::optional<Permissions> permissions, Nanos now);
  void receive(Client& client, std::string_view input);
  // About once a second.
  void tick(Client& client, Nanos now);
  // Gives it new permissions, and ends the subscriptions that they don't allow.
  void permit(Client& client, Permissions permissions);
  void send(Client& client, std::string_view text);
  // Sends the error, if there is one, and takes nothing more. `error` is a constant.
  void close(Client& client, std::string_view error);

  bool holds_pongs() const { return !held_pongs_.empty(); }
  // Sends those that were held before that time.
  void release_pongs(Nanos before);

  // Returns how many subscriptions got it.
  std::size_t deliver(const Message& message, const Reach& reach);
  // The queue groups that the latest delivery has reached.
  const std::vector<std::string>& served_groups() const { return served_groups_; }
  // The ids of the clients that got it for those groups.
  const std::vector<std::uint64_t>& served_clients() const { return served_clients_; }
  // Whether it has reached a subscription below kInboxPrefix.
  bool has_reached_inbox() const { return has_reached_inbox_; }

  // So that poll_client() returns it.
  void list(Client& client);
  // Takes the next client that has got something to send, or is to be closed. Null: there is none.
  // Only such a client may be destroyed, and only if it is not open.
  Client* poll_client();
  // After the host has sent the beginning of its backlog.
  void on_sent(Client& client, std::size_t bytes);

  // While all clients together hold too much, the host evicts the one that holds most.
  bool is_overfull() const { return pool_.used_bytes() + held_bytes_ > limits_.held_bytes_max; }
  static std::size_t bytes_of(const Client& client);
  void evict(Client& client);

 private:
  using Index = SubjectIndex<Subscription>;
  struct HeldPong {
    Client* client;
    Nanos since;
  };

  // Returns how much of the input it has used.
  std::size_t take_operations(Client& client, std::string_view input);
  void on_connect(Client& client, std::string_view json);
  void on_ping(Client& client);
  void on_publish(Client& client, const Message& message);
  void on_subscribe(Client& client, const Operation& operation);
  void on_unsubscribe(Client& client, const Operation& operation);
  void on_interest(const Subscription& subscription, bool has_come);
  void confirm(Client& client);
  void complain(Client& client, std::string_view error);
  void deny_subscription(Client& client, std::string_view pattern, std::string_view group);

  std::size_t deliver_to_groups(const Message& message, const Reach& reach);
  bool deliver_to(Subscription& subscription, const Message& message, const Reach& reach);
  void tell_no_responders(Client& client, std::string_view reply);
  void end_finished();
  void end(Subscription& subscription);
  void release(Client& client);

  Host& host_;
  const BrokerLimits limits_;
  Prng prng_;
  BlockPool pool_;
  Index index_;
  std::size_t held_bytes_ = 0;  // of subscriptions and partial operations
  std::size_t group_bytes_ = 0;
  std::vector<Client*> listed_;
  std::deque<HeldPong> held_pongs_;  // the oldest first
  // Of one delivery.
  std::vector<const Index::Group*> groups_;
  std::vector<std::string> served_groups_;
  std::vector<std::uint64_t> served_clients_;
  std::vector<Subscription*> finished_;
  bool has_reached_inbox_ = false;
};

}  // namespace ringroad::gateway
