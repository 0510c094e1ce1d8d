// The keys of the registry below "nats/": streams, consumers, and the keys of buckets. A thread
// watches them, so each gateway has them all. The other calls belong to JetStream's thread, and
// wait for the cluster.
#pragma once

#include <condition_variable>
#include <set>
#include <thread>

#include "dataplane/base/ids.h"
#include "tools/ringroad-gateway/cluster/mailbox.h"

namespace ringroad::gateway {

class Records {
 public:
  struct Change {
    std::string key;                   // without "nats/"
    std::optional<std::string> value;  // none: it has gone
    std::uint64_t revision = 0;
  };
  struct Written {
    dist_registry_error_t error = DIST_REGISTRY_OK;
    std::uint64_t revision = 0;
    bool ok() const { return error == DIST_REGISTRY_OK; }
  };

  // The changes begin with all keys that are there. `bell` rings when there are some.
  Records(RegistryHandle asking, RegistryHandle watching, Bell& bell);

  std::vector<Change> take_changes();
  // Waits until the changes have all that anybody has written before.
  bool catch_up();
  // The revision that it has last waited for. After a failure: the highest of all.
  std::uint64_t caught_up_to() const { return caught_up_to_; }
  // Waits for all up to a revision of one of these keys.
  bool await(std::uint64_t revision);

  // `expected` is the revision of the key's latest change, or 0 if it shall not be there.
  Written put(std::string_view key, std::string_view value, std::optional<std::uint64_t> expected);
  // The revision of the key's latest change.
  Written look_up(std::string_view key);
  Written remove(std::string_view key, std::optional<std::uint64_t> expected = std::nullopt);
  Written remove_below(std::string_view folder);

  // Whether a majority has answered lately. Any thread may ask.
  bool has_quorum(Nanos now) const;

 private:
  Written write(std::string_view key, const std::string_view* value,
                std::optional<std::uint64_t> expected);
  void watch(const std::stop_token& stop);
  std::uint64_t read_all();
  void hand_over(std::vector<Change> changes, std::uint64_t through);

  const RegistryHandle asking_, watching_;
  Bell& bell_;
  std::uint64_t caught_up_to_ = 0;
  std::set<std::string> keys_;  // the watching thread's
  std::atomic<std::int64_t> answered_at_ns_;
  std::mutex mutex_;
  std::condition_variable has_changed_;
  std::vector<Change> changes_;
  std::uint64_t through_ = 0;
  std::jthread thread_;
};

}  // namespace ringroad::gateway
