// A node's part in the services of the cluster: registers those of its programs, and keeps the
// table that its programs read.
//
// The key of a service is "ringroad/service/" and its slot in five digits, so there can't be more
// services than slots. The node that creates the key has the slot. The keys of a node hang on a few
// leases, which its control process renews. So they go at once when their program ends, and with
// the leases when the node dies.
//
// A control process that starts takes over the registrations of the last one, from its file, if
// their programs still run.
//
// A program that does not come back after a restart of the dataplane (receivers.h) keeps its
// registrations, but they have no keys until it does. A second file tells the next control process.
//
// One thread's, and it blocks: for a Worker. Other threads may call start_over(), interrupt() and
// stop().
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "control/rpc/message.h"
#include "control/services/receivers.h"
#include "control/services/service_file.h"
#include "dataplane/client/dist_registry.h"

namespace ringroad::control {

// How long a dead node's services stay, but for the time of an election.
inline constexpr std::uint64_t kServiceLeaseMs = 3'000;

class ServiceRegistry {
 public:
  // `host_socket` is the dataplane's, and `group` may read the table.
  ServiceRegistry(std::string host_socket, NodeId node, std::string group = "");
  ~ServiceRegistry();

  // The event loop's knowledge of the network.
  struct Network {
    std::uint64_t nodes_up = 0;
    bool is_partitioned = false;
    Receivers::Seen receivers{};
  };
  // Takes what has changed in the cluster into the table, waiting for that for half a second, and
  // keeps this node's registrations. Its result is null, or why the table is not kept.
  RpcResult follow(const Network& network);

  // `service` has all its fields. An error names what is wrong; timed_out: it may be registered.
  RpcResult enroll(const ServiceRecord& service);
  RpcResult withdraw(const std::string& type, const std::string& name, std::uint32_t process);

  // The dataplane is another one, maybe of another cluster.
  void start_over() { is_new_ = true; }
  // While it is set, follow() does not wait.
  void interrupt(bool on) { is_interrupted_ = on; }
  // Ends what is under way.
  void stop() { is_stopped_ = is_interrupted_ = true; }

 private:
  // Keys of one lease. The registry has a limit of its own, 1,024.
  static constexpr std::uint32_t kKeysPerLease = 1'000;

  struct Key {                   // of a slot, as this node knows it
    std::uint64_t revision = 0;  // of its last change; 0: there is none
    std::uint64_t lease = 0;
    std::uint32_t node = 0;  // 0: its value is no service
  };
  struct Registration {  // of a program of this node
    std::uint32_t slot;
    std::uint32_t process;
    std::uint64_t process_started;
    std::string type, name;
    std::string value;
  };

  std::optional<RpcError> begin();
  void adopt_registrations();
  void adopt(std::uint32_t slot, const ServiceRecord& record);
  void adopt_receivers();
  dist_registry_error_t load();
  dist_registry_error_t watch(std::uint32_t timeout_ms);
  void apply(const dist_registry_item_t& item);
  void forget(std::uint32_t slot);

  void keep_leases(Nanos now);
  void keep_receivers(const Receivers::Seen& seen);
  void keep_registrations();
  dist_registry_error_t find_lease(std::uint32_t slot);
  dist_registry_error_t write(const Registration& registration);
  dist_registry_error_t try_to_write(const Registration& registration);
  dist_registry_error_t erase(const Registration& registration);
  std::uint64_t& lease_of(std::uint32_t slot) { return leases_[slot / kKeysPerLease]; }
  // It may have taken the slot after a lease of this node had ended.
  bool is_of_another_node(std::uint32_t slot) const {
    return keys_[slot].revision != 0 && keys_[slot].node != node_.value;
  }
  std::optional<std::uint32_t> next_free_slot();
  Registration* find(std::string_view type, std::string_view name);

  const std::string host_socket_;
  const std::string group_;
  const NodeId node_;
  std::atomic<bool> is_interrupted_{false}, is_stopped_{false}, is_new_{false};
  std::unique_ptr<dist_registry_t, decltype(&dist_registry_close)> registry_{nullptr,
                                                                             &dist_registry_close};
  std::unique_ptr<ServiceFile> file_;
  bool has_table_ = false;  // programs have one, of this process or an earlier one
  absl::Status room_;       // for the table
  std::vector<Key> keys_ = std::vector<Key>(kServiceSlots);
  dist_registry_watch_t position_{};  // next_revision 0: not known
  std::vector<Registration> registrations_;
  Receivers receivers_;
  std::optional<std::string> receivers_saved_;  // the text of their file; empty: there is none
  std::array<std::uint64_t, kServiceSlots / kKeysPerLease> leases_{};  // 0: none
  Nanos leases_kept_;
  std::uint32_t next_slot_;
};

}  // namespace ringroad::control
