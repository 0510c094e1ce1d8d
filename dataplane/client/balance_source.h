// Where a process's choices come from: the table that control publishes, mapped read-only, and what
// the process's own requests showed. Tells control the results in batches (balance_protocol.h).
// Runs no thread: the threads that choose or report call maintain() now and then.
//
// A BalanceThread is one thread's share of it, with the fast path.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/instance_table.h"
#include "dataplane/client/fork.h"
#include "dataplane/client/open_table.h"
#include "dataplane/client/service_nodes.h"
#include "dataplane/core/balance_choice.h"
#include "dataplane/core/service_choice.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/host/table_view.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::client {

class BalanceThread;

class BalanceSource final : private Forkable {
 public:
  explicit BalanceSource(const std::string& host_socket);
  BalanceSource(const BalanceSource&) = delete;
  BalanceSource& operator=(const BalanceSource&) = delete;

  const std::string& host_socket() const { return host_socket_; }
  // Maps the table. An error names the file.
  dist_net_error_t open() { return open_table(view_, " (is ringroad-control running?)", false); }
  const BalanceFile* table() const { return view_.table(); }
  BalanceResults& results() { return results_; }

  // Cheap when called too often. One thread at a time does the work, and no other one waits.
  void maintain(Nanos now);

 private:
  friend class BalanceThread;

  void before_fork() override { mutex_.lock(); }
  void after_fork(bool is_child) override;
  void look_for_newer_file(Nanos now);
  bool connect_to_control(Nanos now);
  void report_to_control();
  void fill_report();

  const std::string host_socket_;
  host::BalanceView view_;
  BalanceResults results_;
  ServiceResults service_results_;
  std::atomic<std::int64_t> maintain_at_{0};
  std::mutex mutex_;  // of all below
  FileDescriptor socket_;
  Nanos look_at_, connect_at_;
  std::vector<const BalanceThread*> threads_;
  std::array<std::uint64_t, kBalanceAlgorithms> decisions_ended_{};  // of threads that have ended
  std::array<std::uint64_t, kBalanceAlgorithms> decisions_told_{};
  host::BalanceReport report_;
  bool is_report_due_ = false;    // the socket had no room for it
  std::uint32_t next_group_ = 0;  // whose results are reported first
  ForkWatch fork_watch_{*this};
};

// Has its cache lines to itself, since each choice writes to them.
class alignas(kCacheLineBytes) BalanceThread {
 public:
  BalanceThread(BalanceSource& source, std::uint64_t seed);
  ~BalanceThread();
  BalanceThread(const BalanceThread&) = delete;
  BalanceThread& operator=(const BalanceThread&) = delete;

  // Each returns a node's id, or 0.
  std::uint32_t choose(BalanceAlgorithm algorithm, const BalanceFilter& filter, const void* key,
                       std::size_t size) {
    keep_fresh();
    count(algorithm);
    return algorithm == BalanceAlgorithm::kConsistentHash
               ? caller_.consistent_hash(*table_, BalanceCaller::hash_key(key, size), filter)
               : caller_.choose(algorithm, filter);
  }
  std::uint32_t choose(BalanceAlgorithm algorithm, const void* key, std::size_t size) {
    keep_fresh();
    count(algorithm);
    return algorithm == BalanceAlgorithm::kConsistentHash
               ? caller_.consistent_hash(*table_, BalanceCaller::hash_key(key, size))
               : caller_.choose(algorithm);
  }
  // `service` is from services().
  ChosenInstance choose(ServiceRef service, BalanceAlgorithm algorithm, const BalanceFilter& filter,
                        const void* key, std::size_t size) {
    count(algorithm);
    return services_.choose(service, algorithm, filter, BalanceCaller::hash_key(key, size));
  }

  // Of a choice at that node, with a service or without.
  void report(std::size_t node, bool success, std::uint64_t latency_ns);
  void take_back(std::size_t node);
  void hear(std::size_t node, std::uint32_t queue_depth, float load);

  void report(const ChosenInstance& instance, bool success, std::uint64_t latency_ns);
  void take_back(const ChosenInstance& instance);
  void hear(const ChosenInstance& instance, std::uint32_t queue_depth);

  // Each with the latest table.
  const BalanceCaller& caller() {
    keep_fresh();
    return caller_;
  }
  ServiceCaller& services() {
    if (table_ != &source_.table()->nodes || table_->version() != looked_version_ ||
        --choices_left_ == 0) [[unlikely]] {
      look();
    }
    return services_;
  }
  // Memory for targets_of_service().
  std::vector<ServiceTargets::Target>& targets() { return targets_; }

 private:
  friend class BalanceSource;

  // Choices after which a thread looks at the clock, if no new table does it.
  static constexpr std::uint32_t kChoicesPerLook = 65'536;

  void keep_fresh() {
    if (!caller_.is_fresh() || !caller_.has_version(table_->version()) || --choices_left_ == 0)
        [[unlikely]] {
      refresh();
    }
  }
  void count(BalanceAlgorithm algorithm) {  // the only writer
    std::atomic<std::uint64_t>& decisions = decisions_[static_cast<std::size_t>(algorithm)];
    decisions.store(decisions.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  // Does the source's maintenance, and follows it to a newer file. Returns the time.
  Nanos look();
  void refresh();

  BalanceSource& source_;
  const BalanceTable* table_;
  std::uint32_t choices_left_ = kChoicesPerLook;
  std::array<std::atomic<std::uint64_t>, kBalanceAlgorithms> decisions_{};
  BalanceCaller caller_;
  const BalanceTable* adopted_ = nullptr;  // the table that `caller_` has copied
  std::uint64_t looked_version_ = 0;
  ServiceCaller services_;
  std::vector<ServiceTargets::Target> targets_;
};

}  // namespace ringroad::client
