// The messages of a stream, whatever keeps them: a topic, a queue, or keys of the registry.
// It belongs to JetStream's thread, and its calls may wait for the cluster.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "dataplane/base/ids.h"

namespace ringroad::gateway {

struct Entry {
  std::uint64_t sequence = 0;
  std::string subject, headers, data;
  Nanos time;                          // since 1970
  std::uint32_t earlier_attempts = 0;  // of a job
};

struct StoreState {
  std::uint64_t messages = 0, bytes = 0, first = 0, last = 0;
  Nanos first_time, last_time;
  std::uint64_t subjects = 0;
};

class Store {
 public:
  // Returns whether to go on.
  using Visitor = std::function<bool(std::uint64_t sequence, std::string_view subject)>;

  virtual ~Store() = default;

  // Takes what has arrived, without waiting.
  virtual void poll() {}
  // About once a second.
  virtual void tick(Nanos) {}
  // Waits until it knows all that was kept before. False: the cluster does not answer.
  [[nodiscard]] virtual bool catch_up() = 0;
  virtual StoreState state() = 0;
  virtual std::uint64_t last() const = 0;
  // Changes when its sequences begin anew: an agent has removed what kept the messages.
  virtual std::uint64_t generation() const { return 0; }
  // False: that message is of an earlier generation. `time` may be 0.
  virtual bool has_had(std::uint64_t /*sequence*/, Nanos /*time*/) { return true; }
  // 0: there is none, or the store cannot tell.
  virtual std::uint64_t last_of(std::string_view /*subject*/) const { return 0; }

  // The messages behind `after`, in order.
  virtual void visit(std::uint64_t after, const Visitor& visitor) = 0;
  // How many these are, if it knows without a visit.
  virtual std::optional<std::uint64_t> count(std::uint64_t) const { return std::nullopt; }
  // Changes when messages behind `after` have gone.
  virtual std::uint64_t removals(std::uint64_t after) const = 0;
  virtual bool has(std::uint64_t sequence) const = 0;
  // Valid until the next call. Null: it has gone, or cannot be read now.
  virtual const Entry* get(std::uint64_t sequence) = 0;
  // The sequence before the first message of that time or later.
  virtual std::optional<std::uint64_t> last_before(Nanos time) = 0;
  virtual void on_delivered(std::uint64_t) {}
  // Its consumer is finished with it.
  virtual void settle(std::uint64_t, bool /*is_done*/) {}
};

}  // namespace ringroad::gateway
