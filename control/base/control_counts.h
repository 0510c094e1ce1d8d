// Counters of the parts of a control process, since its start. Each part counts into its struct,
// and /metrics has the rows of metrics/control_families.cc.
#pragma once

#include <atomic>
#include <cstdint>

namespace ringroad::control {

struct ChannelCounts {
  std::uint64_t attachments = 0;                   // to a dataplane
  std::uint64_t events = 0, malformed_events = 0;  // from it
};

struct HandshakeCounts {     // with other nodes
  std::uint64_t agreed = 0;  // gave a link a secret
  std::uint64_t failed = 0;
};

// One thread counts. Others may read and copy it meanwhile.
class SharedCount {
 public:
  SharedCount() = default;
  SharedCount(const SharedCount& other) : count_(other) {}
  SharedCount& operator=(const SharedCount& other) {
    if (this != &other) count_ = std::uint64_t{other};
    return *this;
  }
  operator std::uint64_t() const { return count_.load(std::memory_order_relaxed); }
  std::uint64_t operator++() { return ++count_; }
  void operator+=(std::uint64_t more) { count_ += more; }

 private:
  std::atomic<std::uint64_t> count_{0};
};

struct RpcCounts {
  SharedCount requests, errors;  // answered; of these, with an error
  SharedCount connections;       // accepted
  SharedCount refused;           // not allowed
  SharedCount displaced;         // made room for another
  SharedCount closed_slow, closed_too_long;
};

}  // namespace ringroad::control
