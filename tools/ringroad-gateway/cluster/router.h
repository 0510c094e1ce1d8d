// Where messages go: to this gateway's clients, to agents and other gateways as live events, to
// services, and to JetStream. It belongs to the loop's thread, and never waits.
//
// A queue group is served here if it has a member here. Otherwise one other gateway is told to.
#pragma once

#include <deque>
#include <unordered_map>
#include <unordered_set>

#include "tools/ringroad-gateway/cluster/interest.h"
#include "tools/ringroad-gateway/cluster/mailbox.h"
#include "tools/ringroad-gateway/core/broker.h"
#include "tools/ringroad-gateway/core/peers.h"

namespace ringroad::gateway {

// The rest of the gateway, as the router sees it. All of it outlives the router.
struct Cluster {
  dist_agent_t* agent;
  const Source& listener;
  Mailbox &loop, &services, &jetstream;
  Interest& interest;
};

class Router {
 public:
  Router(Broker& broker, const Cluster& cluster, std::string address, Prng prng);

  // After each read from a client, before its messages are routed.
  void on_read(Nanos now) { is_sure_ = now < sure_until_; }
  // As in Broker::Host.
  bool route(const Client& from, const InFlight& in_flight, const Message& message,
             const Reach& reach);
  void on_interest(const Subscription& subscription, bool has_come);
  std::optional<Nanos> hold_pong();
  // After the client's subscriptions have ended.
  void on_disconnect(const Client& client);

  // When the loop's bell has rung: delivers what the cluster and the other threads have sent.
  void receive(Nanos now);
  // Why nothing more will come from the cluster; empty while it can.
  const std::string& failure() const { return failure_; }
  // At the end of each pass: hands the cluster what is for it. Returns when to call it again.
  Nanos flush(Nanos now);
  // After flush(): sends the PONGs whose subscriptions are announced. Returns when to call it
  // again.
  Nanos release_pongs();
  void tick(Nanos now);
  void say_farewell();

  // A set of the queues that take clients' messages. A full one pauses only those who send to it.
  using Queues = std::uint8_t;
  static constexpr Queues kToCluster = 1, kToServices = 2, kToJetStream = 4;
  Queues full_queues() const;
  // The full ones that have taken a client's message since the last call.
  Queues take_overloaded() { return std::exchange(used_queues_, 0) & full_queues(); }
  Peers& peers() { return peers_; }

 private:
  struct Post {
    std::string topic, to, headers, data;
    std::size_t size() const { return sizeof *this + topic.size() + headers.size() + data.size(); }
  };
  struct Capture {          // a subject of a stream
    bool is_topic = false;  // the stream's topic has this name
    std::size_t slot = 0;
  };

  Nanos unannounced_since(Nanos now);
  const Capture* capture_of(std::string_view subject);
  bool spread(const Message& message, const Reach& reach, bool is_kept_there, bool& has_group);
  void return_delivery(const Message& message);
  void post(const Message& message, std::string_view topic, std::string_view to,
            std::string_view groups = {});
  void post_to_gateways(const Message& message, std::string_view except);
  void enqueue(std::string_view topic, std::string_view to, std::string headers,
               std::string_view data);
  void pass(Mailbox& mailbox, Letter letter);
  std::uint32_t audience_of(std::string_view subject);
  const std::string* asker_of(std::string_view subject) const;
  void on_event(const dist_agent_message_t& event, Nanos now);
  void on_letter(const Letter& letter);
  void hand_to_groups(const Message& request);
  void capture(std::string_view lines);

  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using Askers = std::unordered_map<std::string, std::string, Hash, std::equal_to<>>;

  Broker& broker_;
  const Cluster cluster_;
  Peers peers_;
  std::deque<Post> posts_;
  std::size_t posts_bytes_ = 0;
  Queues used_queues_ = 0;
  bool has_left_letters_ = false;
  std::string failure_;
  bool has_new_interest_ = false;   // in this pass
  Nanos new_group_since_ = kNever;  // until the next announcement
  // The latest answer of the library, which holds for one pass.
  std::string audience_subject_;
  std::uint32_t audience_ = 0;
  // The gateways and agents that have asked, by inbox. A reply goes straight there.
  Askers askers_, earlier_askers_;
  Nanos askers_since_;
  std::deque<Capture> captures_;
  SubjectIndex<Capture> capture_index_;
  std::unordered_set<std::string, Hash, std::equal_to<>> durable_topics_;  // of agents
  // The lease of these copies.
  Nanos sure_until_;
  bool is_sure_ = false;
};

}  // namespace ringroad::gateway
