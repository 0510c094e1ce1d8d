// Takes connections until their acceptor is closed.
#pragma once

#include <string>
#include <utility>

#include "asio/awaitable.hpp"
#include "asio/redirect_error.hpp"
#include "asio/steady_timer.hpp"
#include "asio/use_awaitable.hpp"
#include "control/base/wait_for_call.h"

namespace ringroad::control {

// Hands each socket to `receive`, and the reason to `tell` when there is none. The code that closes
// the acceptor also cancels `pause`. Both outlive the coroutine.
template <typename Acceptor, typename Tell, typename Receive>
asio::awaitable<void> accept_loop(Acceptor& acceptor, asio::steady_timer& pause, Tell tell,
                                  Receive receive) {
  while (acceptor.is_open()) {
    typename Acceptor::protocol_type::socket socket(acceptor.get_executor());
    asio::error_code error;
    co_await acceptor.async_accept(socket, asio::redirect_error(asio::use_awaitable, error));
    if (!acceptor.is_open()) break;
    if (!error) {
      receive(std::move(socket));
      continue;
    }
    // There are no free descriptors, or the client has left already. Other clients are still
    // served.
    tell(error.message());
    co_await wait_for(pause, milliseconds(100));
  }
}

}  // namespace ringroad::control
