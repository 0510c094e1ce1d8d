// A consumer of JetStream: what it has delivered, what waits for an acknowledgement, and who pulls.
// One gateway runs it at a time, and saves its progress in the registry. Time is an argument.
#pragma once

#include <deque>
#include <set>

#include "tools/ringroad-gateway/core/message.h"
#include "tools/ringroad-gateway/jetstream/settings.h"
#include "tools/ringroad-gateway/jetstream/store.h"

namespace ringroad::gateway {

// A subject to answer at, and the gateway of its client. Empty: this one.
struct ReplyTo {
  std::string subject, gateway;
};

class Outlet {
 public:
  virtual void send(const ReplyTo& to, OwnedMessage message) = 0;
  virtual bool has_room() = 0;
  virtual bool hears_pull(const ReplyTo& to) = 0;
  virtual bool hears_push(const std::string& subject) = 0;

 protected:
  ~Outlet() = default;
};

class Consumer {
 public:
  // `store` and `outlet` outlive it.
  Consumer(std::string stream, std::string name, ConsumerSettings settings, Store& store,
           Outlet& outlet, Nanos now);

  // One of these comes first. False: the store does not answer.
  [[nodiscard]] bool begin();
  void resume(const Json& progress, Nanos now);
  // For resume(). Of very many pending messages it names the first, and the others come again.
  Json progress() const;
  bool has_progressed() { return std::exchange(has_progressed_, false); }

  void change(ConsumerSettings settings);
  const ConsumerSettings& settings() const { return settings_; }
  bool lacks_subscriber() { return is_pushed() && !outlet_.hears_push(settings_.deliver_subject); }
  // The members of CONSUMER.INFO that tell its state.
  Json state();

  void on_pull(const ReplyTo& to, std::string_view request, Nanos now);
  void on_acknowledgement(std::uint64_t sequence, std::string_view verdict, Nanos now);
  void on_flow_answer() { unanswered_bytes_ = 0, flow_subject_.clear(); }
  // Delivers what it can. Returns when it has something to do again, if nothing comes.
  Nanos poll(Nanos now);
  bool is_abandoned(Nanos now) const;
  // Nobody uses it now, and nothing is lost if it is resumed later.
  bool is_idle();
  // Ends the pulls with a status such as "409 Consumer Deleted".
  void dismiss(std::string_view status);

 private:
  struct Pending {
    std::uint64_t number = 0;  // among the consumer's deliveries: of its first one
    std::uint64_t deliveries = 0;
    Nanos due;  // kNever: it is among those to deliver again
  };
  struct Pull {
    ReplyTo to;
    std::uint64_t messages = 0, bytes = 0;  // still wanted; 0 bytes: any number
    Nanos expires = kNever, heartbeat, heartbeat_at = kNever;
    bool is_hasty = false, is_served = false;
  };

  bool is_pushed() const { return !settings_.deliver_subject.empty(); }
  bool wants(std::uint64_t sequence, std::string_view subject) const;
  void follow_generation();
  void find_lasts();
  std::uint64_t count_unsent();
  const Entry* next_entry();
  OwnedMessage message_of(const Entry& entry) const;
  void deliver(const Entry& entry, OwnedMessage message, const ReplyTo& to, Nanos now);
  void await_acknowledgement(Pending& pending, Nanos due);
  Nanos patience_for(const Pending& pending) const;
  void finish(std::uint64_t sequence, bool is_done);
  void take_back(std::uint64_t sequence, std::string_view subject, Nanos now);
  void find_late(Nanos now);
  Nanos poll_push(Nanos now);
  Nanos poll_pulls(Nanos now);
  void end_pull(const Pull& pull, std::string_view status);
  void send_heartbeat(const ReplyTo& to);

  const std::string stream_, name_;
  ConsumerSettings settings_;
  Store& store_;
  Outlet& outlet_;
  std::uint64_t generation_;  // of the store
  std::uint64_t deliveries_ = 0;
  std::uint64_t delivered_ = 0;  // the highest sequence
  Nanos delivered_time_;         // of that message; 0: not known
  std::uint64_t looked_ = 0;     // up to here it wants no more
  // With "last per subject": up to `lasts_end_` it wants only `lasts_`.
  std::uint64_t lasts_end_ = 0;
  std::set<std::uint64_t> lasts_;
  // It wants `unsent_` messages behind `looked_`, up to `counted_`.
  std::uint64_t unsent_ = 0, counted_ = 0, removals_ = 0;
  std::map<std::uint64_t, Pending> pending_;
  std::set<std::uint64_t> again_;
  Nanos due_ = kNever;  // no pending one is earlier
  std::deque<Pull> pulls_;
  bool has_progressed_ = false;
  Nanos used_at_, sent_at_;
  std::size_t unanswered_bytes_ = 0;  // of flow control
  std::string flow_subject_;
};

}  // namespace ringroad::gateway
