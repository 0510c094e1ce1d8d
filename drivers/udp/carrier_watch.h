// Follows the carrier of the kernel's interfaces that have a udp port's addresses. A thread of its
// own sleeps on a netlink socket, so the lcores only read a flag.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/net/address.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::udp_port {

class CarrierWatch {
 public:
  ~CarrierWatch() { stop(); }

  // An address that belongs to no interface, such as 127.0.0.2, always has a carrier. After an
  // error, so do all.
  absl::Status start(std::span<const IpEndpoint> local);
  void stop();

  // Whether any of the addresses has a carrier. Both may be called from any thread.
  bool has_carrier() const { return has_carrier_.load(std::memory_order_relaxed); }
  std::uint64_t changes() const { return changes_.load(std::memory_order_relaxed); }

 private:
  bool read_carrier() const;
  void run();

  std::vector<IpAddress> addresses_;
  FileDescriptor events_, stop_;
  std::atomic<bool> has_carrier_{true};
  std::atomic<std::uint64_t> changes_{0};
  std::thread thread_;
};

}  // namespace ringroad::udp_port
