#include "control/base/worker.h"

#include <exception>
#include <utility>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "asio/use_awaitable.hpp"

namespace ringroad::control {
namespace {

asio::awaitable<RpcResult> result_of(Work work) {
  try {
    co_return work();
  } catch (const std::exception& failure) {
    co_return RpcError::internal(failure.what());
  }
}

}  // namespace

asio::awaitable<RpcResult> Worker::run(Work work) {
  if (waiting_ >= kWorkWaitingMax) {
    co_return RpcError::busy(absl::StrCat(waiting_, " requests wait already; fix: try again"));
  }
  ++waiting_;
  RpcResult result =
      co_await asio::co_spawn(thread_, result_of(std::move(work)), asio::use_awaitable);
  --waiting_;
  co_return result;
}

}  // namespace ringroad::control
