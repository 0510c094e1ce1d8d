// Serves dist_net_propose(). The proposals of threads that wait at the same time share a batch: one
// of them sends all, and wakes the others. Any thread may call it.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <semaphore>
#include <vector>

#include "dataplane/client/dist_registry.h"

namespace ringroad::client {

class Proposer {
 public:
  // Opens the handle unless it has one.
  dist_net_error_t open();
  // Not beside another call.
  void close() { registry_.reset(); }
  // As dist_registry_append(), after open() has succeeded.
  dist_registry_error_t propose(const void* data, std::size_t size, std::uint32_t timeout_ms);

 private:
  struct Proposal {
    const void* data = nullptr;
    std::size_t size = 0;
    std::uint32_t timeout_ms = 0;
    dist_registry_error_t error = DIST_REGISTRY_OK;
    bool has_ended = false;
    std::binary_semaphore turn{0};  // it has ended, or its thread sends the next round
  };

  void send(const std::vector<Proposal*>& round);

  std::mutex mutex_;
  std::vector<Proposal*> waiting_;
  bool is_sending_ = false;
  std::unique_ptr<dist_registry_t, decltype(&dist_registry_close)> registry_{nullptr,
                                                                             &dist_registry_close};
};

}  // namespace ringroad::client
