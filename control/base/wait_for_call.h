// Coroutines wait on a timer. Other code of the event loop ends a wait early: it cancels the timer.
#pragma once

#include <chrono>

#include "asio/awaitable.hpp"
#include "asio/redirect_error.hpp"
#include "asio/steady_timer.hpp"
#include "asio/use_awaitable.hpp"
#include "dataplane/base/ids.h"

namespace ringroad::control {

inline asio::awaitable<void> wait_until(asio::steady_timer& timer,
                                        asio::steady_timer::time_point end) {
  asio::error_code ignored;
  timer.expires_at(end);
  co_await timer.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
}

inline asio::awaitable<void> wait_for(asio::steady_timer& timer, Nanos time) {
  return wait_until(timer,
                    asio::steady_timer::clock_type::now() + std::chrono::nanoseconds(time.count));
}

// The time to the next multiple of `beat` on the clock. Timers that end together cost one wake-up.
inline Nanos until_beat(Nanos beat, Nanos now) { return beat - Nanos{now.count % beat.count}; }

inline asio::awaitable<void> wait_for_call(asio::steady_timer& timer) {
  return wait_until(timer, asio::steady_timer::time_point::max());
}

}  // namespace ringroad::control
