// Counts what one client has in flight to JetStream. The server stops reading a client that is over
// its limit, so that one client cannot use up the gateway's capacity. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

namespace ringroad::gateway {

class InFlight {
  struct Release {
    std::shared_ptr<void> keeps_counter;
    std::size_t bytes;
    void operator()(std::atomic<std::size_t>* counter) const { *counter -= bytes; }
  };

 public:
  // Counts until it is destroyed or reset. It may outlive the client.
  using Charge = std::unique_ptr<std::atomic<std::size_t>, Release>;

  // An API request or an acknowledgement counts as so many bytes more than its size.
  static constexpr std::size_t kBytesMax = 8 << 20, kRequestBytes = kBytesMax / 1024,
                               kAckBytes = 1024;

  bool is_full() const { return *bytes_ >= kBytesMax; }
  Charge charge(std::size_t bytes) const {
    *bytes_ += bytes;
    return {bytes_.get(), Release{bytes_, bytes}};
  }
  // Keeps the client of that charge at its limit, if there is one.
  static Charge pause(const Charge& charge) {
    if (charge == nullptr) return {};
    *charge += kBytesMax;
    return {charge.get(), Release{charge.get_deleter().keeps_counter, kBytesMax}};
  }

 private:
  std::shared_ptr<std::atomic<std::size_t>> bytes_ = std::make_shared<std::atomic<std::size_t>>();
};

}  // namespace ringroad::gateway
