// Load on a registry's nodes while a test does things to them, everything recorded:
//
//   workers  two a node, each with a handle of its own: get, put and compare-and-swap at random on
//            a few keys that all share, other keys every few seconds (so that each is judged
//            quickly);
//   probe    writes due by a schedule that waits for nobody, so many a second, spread over handles
//            of all nodes. A write that is not answered in 100 ms is given up; one that no handle
//            is free for within 10 ms is left out and counted.
//
// start() attaches and starts the threads, which are the object's own; stop() ends them, and reads
// all keys once more, each at one of the nodes in turn.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tests/e2e/consensus/registry_client.h"

namespace ringroad::e2e {

struct LoadOptions {
  std::vector<std::string> sockets;  // a node each
  std::uint64_t seed = 1;            // also a part of all keys
  Nanos work_pause = milliseconds(15);
  std::uint32_t probe_rate = 1000;
  std::uint32_t probe_handles = 96;  // in all
};

class RegistryLoad {
 public:
  explicit RegistryLoad(const LoadOptions& options) : options_(options) {}

  // Throws when a node does not answer.
  void start();
  // False when a key could not be read in the end.
  [[nodiscard]] bool stop();

  std::vector<RecordedOperation> records() const;
  std::uint64_t acknowledged() const { return acknowledged_; }
  std::uint64_t probes_due() const { return slots_; }
  std::uint64_t probes_left_out() const { return left_out_; }

 private:
  void work(RegistryClient& client, std::uint64_t seed);
  void probe(RegistryClient& client, const std::string& key);
  // False when the load is to end.
  bool wait_until(Nanos time);
  Nanos due_at(std::uint64_t slot) const;

  LoadOptions options_;
  std::vector<std::unique_ptr<RegistryClient>> workers_, probes_;
  std::vector<std::thread> threads_;
  Nanos started_{};
  std::atomic<std::uint64_t> slots_ = 0, left_out_ = 0, acknowledged_ = 0;
  std::mutex mutex_;
  std::condition_variable ended_;
  bool is_ending_ = false;
};

}  // namespace ringroad::e2e
