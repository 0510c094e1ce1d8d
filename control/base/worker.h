// Threads for work that would hold up the event loop.
#pragma once

#include <cstddef>
#include <functional>

#include "asio/awaitable.hpp"
#include "asio/thread_pool.hpp"
#include "control/rpc/message.h"

namespace ringroad::control {

// Runs in another thread, and is destroyed there; what it uses belongs to it.
using Work = std::function<RpcResult()>;

inline constexpr std::size_t kWorkWaitingMax = 64;

// One thread, for one piece of work after the other.
//
// Invariant: at most kWorkWaitingMax pieces wait or are being done. More are refused.
class Worker {
 public:
  // Returns the result to the caller's event loop, or the error busy. An exception becomes the
  // error internal.
  asio::awaitable<RpcResult> run(Work work);

 private:
  std::size_t waiting_ = 0;
  asio::thread_pool thread_{1};  // last: it ends before the rest
};

}  // namespace ringroad::control
