// Passes an unexpected exception of a coroutine on to its loop. It ends the loop and the process.
#pragma once

#include <exception>

namespace ringroad::control {

// For asio::co_spawn.
inline void rethrow(const std::exception_ptr& error) {
  if (error) std::rethrow_exception(error);
}

}  // namespace ringroad::control
