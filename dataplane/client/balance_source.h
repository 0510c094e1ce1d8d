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

#include "dataplane/base/balance_table.h"
#include "dataplane/base/ids.h"
#include "dataplane/client/fork.h"
#include "dataplane/client/open_table.h"
#include "dataplane/core/balance_choice.h"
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
  const BalanceTable* table() const { return view_.table(); }
  BalanceResults& results() { return results_; }

  // Cheap when called too often. One thread at a time does the work, and no other one waits.
  void maintain(Nanos now);

  // The nodes of a service. 0: none has it.
  std::uint64_t find_service(const char* name) const;

 private:
  friend class BalanceThread;

  void before_fork() override { mutex_.lock(); }
  void after_fork(bool is_child) override;
  void look_for_newer_file(Nanos now);
  bool connect_to_control(Nanos now);
  void report_to_control();
  // Requests of other threads at near nodes, as far as these threads have chosen lately. The caller
  // holds the mutex.
  std::uint32_t near_requests_besides(const BalanceThread& own, Nanos now) const;

  const std::string host_socket_;
  host::BalanceView view_;
  BalanceResults results_;
  std::atomic<std::int64_t> maintain_at_{0};
  std::mutex mutex_;  // of all below
  FileDescriptor socket_;
  Nanos look_at_, connect_at_;
  std::vector<const BalanceThread*> threads_;
  std::array<std::uint64_t, kBalanceAlgorithms> decisions_ended_{};  // of threads that have ended
  ForkWatch fork_watch_{*this};
};

// Has its cache lines to itself, since each choice writes to them.
class alignas(kCacheLineBytes) BalanceThread {
 public:
  BalanceThread(BalanceSource& source, std::uint64_t seed);
  ~BalanceThread();
  BalanceThread(const BalanceThread&) = delete;
  BalanceThread& operator=(const BalanceThread&) = delete;

  // An id, or 0.
  std::uint32_t choose(BalanceAlgorithm algorithm, const BalanceFilter& filter, const void* key,
                       std::size_t size) {
    keep_fresh();
    count(algorithm);
    const std::uint32_t node = caller_.choose(algorithm, filter, *table_, key, size);
    publish_near_requests();
    return node;
  }
  std::uint32_t choose(BalanceAlgorithm algorithm, const void* key, std::size_t size) {
    keep_fresh();
    count(algorithm);
    const std::uint32_t node = choose_of_all(algorithm, key, size);
    publish_near_requests();
    return node;
  }
  void report(std::size_t node, bool success, std::uint64_t latency_ns);
  // The request was not made. Other nodes are preferred for a moment.
  void take_back(std::size_t node);
  void hear(std::size_t node, std::uint32_t queue_depth, float load);

  // With the latest table.
  const BalanceCaller& caller() {
    keep_fresh();
    return caller_;
  }

 private:
  friend class BalanceSource;

  // Choices after which a thread looks at the clock, if no new table does it.
  static constexpr std::uint32_t kChoicesPerLook = 65'536;

  std::uint32_t choose_of_all(BalanceAlgorithm algorithm, const void* key, std::size_t size) {
    switch (algorithm) {
      case BalanceAlgorithm::kRoundRobin:
        return caller_.round_robin();
      case BalanceAlgorithm::kLeastLoaded:
        return caller_.least_loaded();
      case BalanceAlgorithm::kLatency:
        return caller_.latency();
      case BalanceAlgorithm::kAdaptive:
        return caller_.adaptive();
      case BalanceAlgorithm::kConsistentHash:
        return caller_.consistent_hash(*table_, key, size);
    }
    return 0;
  }
  void end(std::size_t node) {
    if (!caller_.end(node)) source_.results().give_back(node);
    publish_near_requests();
  }
  // A store to the thread's own memory, which the others read when they refresh().
  void publish_near_requests() {
    near_requests_.store(caller_.near_requests(), std::memory_order_relaxed);
  }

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
  void refresh();
  void forget_lost(Nanos now);

  BalanceSource& source_;
  const BalanceTable* table_;
  std::uint32_t choices_left_ = kChoicesPerLook;
  std::array<std::atomic<std::uint64_t>, kBalanceAlgorithms> decisions_{};
  std::atomic<std::uint32_t> near_requests_{0};
  std::atomic<std::int64_t> refreshed_at_{0};
  Nanos forgot_at_;
  std::array<std::uint64_t, kNodesMax> latency_before_{};
  BalanceCaller caller_;
};

}  // namespace ringroad::client
