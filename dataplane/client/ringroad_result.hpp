// How the C++20 headers report the errors of dist_net.h. Calls on a hot path return a Status or a
// Result, and neither allocates. Constructors and check() throw NetError.
#ifndef RINGROAD_RESULT_HPP
#define RINGROAD_RESULT_HPP

#include <memory>
#include <stdexcept>

#include "dist_net.h"
#include "ringroad_data.hpp"

namespace ringroad::inline agents_v1 {

// Selects the node to attach to. Empty options select the only node on this machine.
using NodeOptions = dist_net_options_t;

class NetError : public std::runtime_error {
 public:
  // Takes its text from this thread's last error.
  explicit NetError(dist_net_error_t code) : NetError(code, dist_net_last_error()) {}
  NetError(dist_net_error_t code, const char* text) : std::runtime_error(text), code_(code) {}

  dist_net_error_t code() const noexcept { return code_; }

 private:
  dist_net_error_t code_;
};

// Success or an error code. It converts to true on success.
class Status {
 public:
  Status(dist_net_error_t code = DIST_NET_SUCCESS) noexcept : code_(code) {}

  explicit operator bool() const noexcept { return code_ == DIST_NET_SUCCESS; }
  dist_net_error_t code() const noexcept { return code_; }
  bool would_block() const noexcept { return code_ == DIST_NET_WOULD_BLOCK; }
  // Describes the cause and the fix. The text is valid until this thread's next error.
  const char* text() const noexcept { return *this ? "" : dist_net_last_error(); }
  // Throws NetError on failure. Call it before this thread's next error replaces the text.
  void check() const {
    if (!*this) throw NetError(code_);
  }

 private:
  dist_net_error_t code_;
};

// A Status together with a value.
template <typename T>
class [[nodiscard]] Result : public Status {
 public:
  Result(Status status, T value) noexcept : Status(status), value_(std::move(value)) {}

  // These do not check the status. After an error, the value is zero or empty, unless the function
  // says otherwise.
  T& operator*() noexcept { return value_; }
  const T& operator*() const noexcept { return value_; }
  T* operator->() noexcept { return &value_; }
  // Throws like check(), or else moves the value out.
  T value() {
    check();
    return std::move(value_);
  }

 private:
  T value_;
};

// A timeout in any std::chrono unit. A negative one counts as zero, and kForever never expires.
class Timeout {
 public:
  template <typename Count, typename Period>
  constexpr Timeout(std::chrono::duration<Count, Period> time) noexcept
      : microseconds_(time <= time.zero() ? 0
                      : std::chrono::duration<double>(time).count() > 1e9
                          ? -1
                          : std::chrono::ceil<std::chrono::microseconds>(time).count()) {}

  // The timeout for the C functions, where -1 means forever.
  constexpr std::int64_t microseconds() const noexcept { return microseconds_; }

 private:
  std::int64_t microseconds_;
};

namespace internal {

template <auto kFree>
struct Freer {
  template <typename T>
  void operator()(T* handle) const noexcept {
    kFree(handle);
  }
};
template <typename T, auto kFree>
using Owned = std::unique_ptr<T, Freer<kFree>>;

// Converts the result of a C function that returns a count or a negative error.
inline Result<std::size_t> counted(std::int32_t count) noexcept {
  if (count < 0) return {static_cast<dist_net_error_t>(count), 0};
  return {{}, static_cast<std::size_t>(count)};
}

}  // namespace internal

}  // namespace ringroad::inline agents_v1

#endif
