// One reader of a consumer group (machine/groups.h), for agents and the gateway alike. It keeps
// nothing that another reader would need.
//
// A round lists the offers, fetches their entries, lets the host choose, and has the cluster count
// the chosen ones as delivered. If another reader was faster, the round gets nothing.
//
// A bucket's next put may delete an entry within one round. So a group without acknowledgements
// reads ahead: it fetches the next round's entries while the cluster counts those of this one.
#pragma once

#include <deque>

#include "consensus/agent/appender.h"
#include "consensus/agent/fetch.h"
#include "consensus/machine/index_items.h"

namespace ringroad::agent {

struct Delivery {
  machine::OfferItem offer;
  StoredEntry entry;
  std::uint64_t number = 0;     // among the group's deliveries
  std::uint64_t remaining = 0;  // of the group, after this one
};

class GroupReader final : public std::enable_shared_from_this<GroupReader> {
 public:
  class Host {
   public:
    // How many entries it could take now.
    virtual std::size_t wanted() = 0;
    // How many of the first ones it takes. on_delivered() follows, perhaps with fewer.
    virtual std::size_t choose(std::span<const Delivery> offered) = 0;
    virtual void on_delivered(std::span<Delivery> delivered) = 0;
    // The group had nothing to offer, at some time after check() had returned that number.
    virtual void on_empty(std::uint64_t /*check*/) {}
    // Whether it also takes entries on a drained node.
    virtual bool ignores_drain() const { return false; }
    // False: the group has Acks::kNone.
    virtual bool has_acks() const { return true; }
    // Whether the reader may keep a waiting read at the node. If not, it polls.
    virtual bool may_wait() { return true; }
    // If not, entries without attempts end without a report.
    virtual bool reports_spent() const { return false; }
    // Only one reader at a time gets an entry. Unless `on_end` gets true, it is reported again.
    virtual void report_spent(std::span<const Delivery> /*spent*/,
                              const std::function<void(bool)>& /*on_end*/) {}
    // The reader tries again by itself.
    virtual void on_error(const Reply& reply) = 0;

   protected:
    ~Host() = default;
  };
  using OnSettled = std::function<void(dist_registry_error_t)>;

  // `name` is the sender of the results of jobs.
  GroupReader(Line& line, Appenders& appenders, std::string name, std::string stream,
              std::string group, Host& host)
      : line_(line),
        appenders_(appenders),
        name_(std::move(name)),
        stream_(std::move(stream)),
        group_(std::move(group)),
        host_(&host) {}

  // Sends the settlements, and begins a round if the host wants entries.
  void poll();
  // The host is called no more. Settlements are still sent, and entries in flight go back.
  void close();
  std::uint64_t check();

  // Its `error` outlives the reader. With one, a job that ends has failed.
  // Unless `entry_time_ns` is 0, it is dropped if the entry has another time. That costs a read.
  void settle(const machine::Settlement& settlement, std::uint64_t entry_time_ns = 0);
  // Keeps the group from being idle. Not 0: it has a subscriber for so long, or as long as
  // `lease` lasts once bound_by() returns that.
  void touch(Nanos subscribed_for, machine::LeaseId lease = {});
  machine::LeaseId bound_by() const { return bound_by_; }
  // Calls back when the cluster has applied all settlements so far, or has failed to.
  void after_settled(OnSettled on_settled);
  // During on_delivered(): the entries that the group has missed before these.
  std::uint64_t missed() const { return missed_; }
  // Each has up to 1,024 settlements.
  std::size_t batches_waiting() const { return batches_.size(); }
  bool is_idle() const { return batches_.empty() && state_ != State::kBusy; }

 private:
  enum class State : std::uint8_t { kIdle, kWaiting, kBusy };
  struct QueuedSettlement {
    machine::Settlement settlement;
    std::uint64_t entry_time_ns = 0;
  };
  struct Batch {
    std::vector<QueuedSettlement> settlements;
    Nanos subscribed_for;
    machine::LeaseId subscriber;
    std::vector<OnSettled> waiters;
    bool is_sent = false;
    std::uint32_t restores = 0;  // of the line, when the batch was opened
  };
  struct ReadAhead {
    std::uint64_t next_position = 0;
    std::vector<Delivery> fetched = {};
    bool is_fetching = false;
  };
  using Offers = std::vector<machine::OfferItem>;

  Batch& open_batch();
  bool is_of_queue() const { return stream_.starts_with(stream_name(DIST_AGENT_QUEUE, "")); }
  bool is_round_outdated() const { return round_restores_ != line_.restores(); }
  void begin_batch();
  void bury_given_up(const std::shared_ptr<Fetched>& fetched);
  void send_batch(const std::vector<StoredEntry>& entries);
  void acknowledge(Buffer settlements);
  void end_batch(dist_registry_error_t error);
  void wait_for_settlements();
  std::size_t wanted();
  RegistryQuestion list_offers(std::size_t count, std::uint64_t from) const;
  void wait_for_offers(std::size_t count, std::uint64_t from);
  void fetch_offers(machine::AnswerReader reader, std::size_t count_max,
                    std::function<void(const Offers&, Fetched)> on_end);
  void on_offers(const RegistryEnd& end, std::uint64_t check);
  void on_fetched(const Offers& offers, Fetched fetched);
  void offer_round();
  bool is_agents_job(const StoredEntry& entry) const;
  bool take_spent(const Offers& offers, Fetched& fetched);
  void reserve_spent();
  void on_reported(bool is_reported);
  void end_spent();
  void bury(machine::StreamId queue, const StoredEntry& job, std::uint32_t attempt,
            std::string_view why, std::function<void(bool)> on_end);
  RegistryQuestion delivery_of(Bytes offers) const;
  void deliver(bool is_for_host);
  void on_deliver(const RegistryEnd& end, bool is_for_host);
  void end_round(Nanos pause);
  void read_ahead();
  void on_offers_ahead(const RegistryEnd& end);
  void on_fetched_ahead(const Offers& offers, Fetched fetched);
  void continue_ahead();
  void discard_ahead();

  Line& line_;
  machine::LeaseId bound_by_;
  Appenders& appenders_;
  const std::string name_, stream_, group_;
  Host* host_;
  State state_ = State::kIdle;
  // Of the waiting read; 0: none. It outlasts checks and rounds, since the node would keep it
  // anyway.
  std::uint64_t waiting_tag_ = 0;
  std::uint64_t checks_ = 0, checks_answered_ = 0;
  machine::GroupItem seen_;
  std::vector<Delivery> round_;
  machine::StreamId round_stream_;
  std::uint32_t round_restores_ = 0;  // of the line, when the offers came
  std::uint64_t last_number_ = 0;     // of its own deliveries
  std::uint64_t missed_ = 0;          // as the offers say
  std::uint64_t maybe_lost_ = 0, maybe_deleted_ = 0;
  bool may_read_ahead_ = false;
  std::shared_ptr<ReadAhead> ahead_;  // only while the state is kBusy
  Nanos yields_until_ = kNever;
  std::deque<Batch> batches_;
  std::size_t batches_before_round_ = 0;
};

}  // namespace ringroad::agent
