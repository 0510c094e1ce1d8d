// A work queue in a queue of the cluster. The gateway serves the queue while its consumer wants
// jobs, beside any agents. It holds those that it has handed out, until they are settled.
#pragma once

#include "tools/ringroad-gateway/cluster/mailbox.h"
#include "tools/ringroad-gateway/jetstream/store.h"

namespace ringroad::gateway {

class QueueStore final : public Store {
 public:
  QueueStore(dist_agent_t* agent, std::string queue, Bell& bell)
      : agent_(agent), queue_(std::move(queue)), bell_(bell) {}

  // Gives back all that it holds.
  void release();

  void tick(Nanos now) override;
  bool catch_up() override;
  StoreState state() override;
  std::uint64_t last() const override { return described_.last; }
  // Only the next job, which may be an earlier one.
  void visit(std::uint64_t after, const Visitor& visitor) override;
  std::optional<std::uint64_t> count(std::uint64_t) const override { return unsent_; }
  std::uint64_t removals(std::uint64_t) const override { return 0; }
  bool has(std::uint64_t sequence) const override { return held_.contains(sequence); }
  const Entry* get(std::uint64_t sequence) override;
  std::optional<std::uint64_t> last_before(Nanos) override { return 0; }
  void on_delivered(std::uint64_t sequence) override;
  void settle(std::uint64_t sequence, bool is_done) override;

  // If the queue has jobs, it waits until one is here.
  void await_job();

 private:
  void take(int timeout_ms);
  bool is_source_blocked() const;

  dist_agent_t* const agent_;
  const std::string queue_;
  Bell& bell_;
  Source source_;
  Nanos served_at_, wanted_at_;
  std::map<std::uint64_t, Arrival> held_;
  std::uint64_t next_ = 0;     // of them, the one that is not handed out
  std::uint64_t delayed_ = 0;  // jobs that waited, and did not come
  std::size_t taken_ = 0;      // from this source
  std::uint64_t suspect_ = 0;  // of these, a job beside which it gives no other
  Entry read_;
  dist_agent_stream_info_t described_{};
  std::uint64_t unsent_ = 0;
};

}  // namespace ringroad::gateway
