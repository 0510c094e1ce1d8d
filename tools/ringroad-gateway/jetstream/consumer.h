// A consumer as this gateway serves it: its clients' pulls, or its push subscriber. What was
// delivered and acknowledged is in the consumer's group, so any number of gateways serve it at
// once.
#pragma once

#include <list>

#include "consensus/agent/group_reader.h"
#include "tools/ringroad-gateway/cluster/mailbox.h"
#include "tools/ringroad-gateway/core/shares.h"
#include "tools/ringroad-gateway/jetstream/advisory.h"
#include "tools/ringroad-gateway/jetstream/catalog.h"

namespace ringroad::gateway {

// The gateway's clients.
class Outlet {
 public:
  virtual void send(const std::string& subject, OwnedMessage message) = 0;
  virtual bool has_room() = 0;
  virtual bool hears_pull(const std::string& subject) = 0;
  // A subscription to exactly that subject, and in the queue group if there is one.
  virtual bool hears_push(const std::string& subject, const std::string& group) = 0;
  // For the router, in order with the messages.
  virtual void put(Letter letter) = 0;

 protected:
  ~Outlet() = default;
};

// What an acknowledgement says. None: nothing that is known.
std::optional<machine::Settlement> read_verdict(std::uint64_t sequence, std::uint32_t attempt,
                                                std::string_view text);

// What all consumers of a gateway share.
struct ConsumerShares {
  Shares<std::uint64_t> pulls{1 << 20};  // by client
  // By stream. With the reserve, 768 of the node's 12,288 are left for other programs.
  Shares<std::string> waiting_reads{10'240};
  machine::LeaseId lease;  // the gateway's, which stands for its push consumers' subscribers
};

struct Pull {
  // Returns the status that refuses the request; else nothing.
  std::string read(std::string_view request, const ConsumerSettings& settings, Nanos now);
  // The headers that end it.
  std::string status(std::string_view text) const;

  std::string to;
  std::uint64_t messages = 0, bytes = 0;  // still wanted; 0 bytes: any number
  Nanos expires = kNever, heartbeat, heartbeat_at = kNever;
  bool is_hasty = false, is_served = false;
  bool was_unheard = false;  // at the latest sweep
  std::uint64_t check = 0;   // GroupReader::check(), for a hasty one
  // Of the round in flight.
  std::uint64_t planned = 0, planned_bytes = 0;
  bool is_too_small = false;

  Shares<std::uint64_t>::Claim claim;
};

class Consumer final : agent::GroupReader::Host {
 public:
  // Publishes them, and calls back with whether all were stored and sent.
  using Advise = std::function<void(std::vector<Advisory>, std::function<void(bool)>)>;

  // `on_missing`: the engine has no such group. `on_unused`: has_clients() is false.
  Consumer(agent::Line& line, agent::Appenders& appenders, const std::string& gateway,
           Outlet& outlet, ConsumerShares& shares, const Stream& stream, ConsumerPointer record,
           std::function<void()> on_missing, std::function<void()> on_unused, Advise advise);
  ~Consumer();
  Consumer(const Consumer&) = delete;
  Consumer& operator=(const Consumer&) = delete;

  void change(ConsumerPointer record);
  void on_pull(const std::string& to, std::string_view request, std::uint64_t client);
  void on_acknowledgement(std::uint64_t sequence, std::uint32_t attempt, std::uint64_t time_ns,
                          std::string_view verdict, const std::string& reply, std::uint64_t client);
  void on_flow_answer();
  // Ends the pulls with a status such as "409 Consumer Deleted".
  void dismiss(std::string_view status);
  // When the group knows all that this gateway does. Drops the pulls without a subscription.
  Future<dist_registry_error_t> flush();
  // It continues with the line's next pass, so that requests that came together share a command.
  void wake() { wake_at({}); }

  std::size_t pull_count() const { return pulls_.size(); }
  bool has_clients() const { return !pulls_.empty() || is_subscribed_; }
  bool is_busy() const { return !reader_->is_idle(); }

 private:
  using Pulls = std::list<Pull>;

  const ConsumerSettings& settings() const { return record_->settings; }
  bool is_pushed() const { return !settings().deliver_subject.empty(); }
  void wake_at(Nanos time);
  void poll();
  Nanos poll_push(Nanos now);
  Nanos poll_pulls(Nanos now);
  Nanos touch(Nanos now);
  void end_pull(Pull& pull, std::string_view status);
  void send_heartbeat(const std::string& to);
  OwnedMessage message_of(const agent::Delivery& delivery) const;
  void push(OwnedMessage message);

  std::size_t wanted() override;
  std::size_t choose(std::span<const agent::Delivery> offered) override;
  void on_delivered(std::span<agent::Delivery> delivered) override;
  void on_empty(std::uint64_t check) override;
  void on_error(const agent::Reply& reply) override;
  bool ignores_drain() const override { return true; }
  bool has_acks() const override { return settings().acks != machine::Acks::kNone; }
  bool may_wait() override;
  bool reports_spent() const override { return true; }
  void report_spent(std::span<const agent::Delivery> spent,
                    const std::function<void(bool)>& on_end) override;

  agent::Line& line_;
  Outlet& outlet_;
  ConsumerShares& shares_;
  Shares<std::string>::Claim waiting_read_;
  const std::string stream_key_;
  ConsumerPointer record_;
  const std::function<void()> on_missing_, on_unused_;
  const Advise advise_;
  const std::shared_ptr<agent::GroupReader> reader_;
  agent::Line::Timer timer_{kNever, 0};
  std::uint64_t describe_tag_ = 0;

  Pulls pulls_;  // one that has ended wants no messages
  // Who gets each message of the round in flight, and its size. These are not erased meanwhile.
  std::vector<std::pair<Pulls::iterator, std::uint64_t>> plan_;
  std::uint64_t last_number_ = 0, last_sequence_ = 0;  // for heartbeats
  bool is_subscribed_ = false;
  bool checks_inboxes_ = false;  // the next poll drops the pulls without a subscription
  Nanos push_at_, touch_at_, sent_at_, sweep_at_;
  std::size_t unanswered_bytes_ = 0;  // of flow control
  std::string flow_subject_;
};

}  // namespace ringroad::gateway
