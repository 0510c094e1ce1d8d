// Reads the firmware version and DPDK's extended statistics of a port's cards. Some drivers take
// milliseconds for that, so the port's own thread reads, and no io lcore calls this class.
#pragma once

#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "dataplane/base/ids.h"
#include "drivers/card_reading.h"

namespace ringroad {

struct DeviceCalls;  // drivers/device_calls.h

class CardReader {
 public:
  static constexpr Nanos kInterval = seconds(1);

  // Reads the devices with these DPDK port ids, unless it has done so within kInterval. A card
  // whose counters cannot be read keeps its previous ones.
  void maybe_read(const DeviceCalls& calls, std::span<const std::uint16_t> devices, Nanos now);
  // The card may be another one now: the next call reads at once, and the firmware version too.
  void on_restart() { has_read_ = false; }

  // Appends the latest readings, whose `port` is 0. Any thread; it does not wait for a driver.
  void add_to(std::vector<CardReading>& cards) const;

 private:
  bool has_read_ = false;
  Nanos read_at_;
  mutable std::mutex mutex_;  // for changes of latest_, and for other threads that read it
  std::vector<CardReading> latest_;
};

}  // namespace ringroad
