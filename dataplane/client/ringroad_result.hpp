// How the C++20 headers report the errors of dist_net.h. Calls on a hot path return a Status or a
// Result, and neither allocates. Constructors and check() throw NetError.
#ifndef RINGROAD_RESULT_HPP
#define RINGROAD_RESULT_HPP

#include <memory>
#include <stdexcept>

#include "dist_net.h"
#include "ringroad_data.hpp"

namespace ringroad::inline agents_v1 {

// Which node to attach to. Empty: the only one on this machine.
using NodeOptions = dist_net_options_t;

class NetError : public std::runtime_error {
 public:
  // With the text of this thread's last error.
  explicit NetError(dist_net_error_t code) : NetError(code, dist_net_last_error()) {}
  NetError(dist_net_error_t code, const char* text) : std::runtime_error(text), code_(code) {}

  dist_net_error_t code() const noexcept { return code_; }

 private:
  dist_net_error_t code_;
};

class Status {
 public:
  Status(dist_net_error_t code = DIST_NET_SUCCESS) noexcept : code_(code) {}

  explicit operator bool() const noexcept { return code_ == DIST_NET_SUCCESS; }
  dist_net_error_t code() const noexcept { return code_; }
  bool would_block() const noexcept { return code_ == DIST_NET_WOULD_BLOCK; }
  // The cause and the fix. Valid until this thread's next error.
  const char* text() const noexcept { return *this ? "" : dist_net_last_error(); }
  // Call it before this thread's next error.
  void check() const {
    if (!*this) throw NetError(code_);
  }

 private:
  dist_net_error_t code_;
};

// A value, or why there is none.
template <typename T>
class [[nodiscard]] Result : public Status {
 public:
  Result(Status status, T value) noexcept : Status(status), value_(std::move(value)) {}

  // After an error, the value is zero or empty.
  T& operator*() noexcept { return value_; }
  const T& operator*() const noexcept { return value_; }
  T* operator->() noexcept { return &value_; }
  // As check(), and then gives the value away.
  T value() {
    check();
    return std::move(value_);
  }

 private:
  T value_;
};

// A timeout in any unit. A negative one counts as zero, and kForever never ends.
class Timeout {
 public:
  template <typename Count, typename Period>
  constexpr Timeout(std::chrono::duration<Count, Period> time) noexcept
      : microseconds_(time <= time.zero() ? 0
                      : std::chrono::duration<double>(time).count() > 1e9
                          ? -1
                          : std::chrono::ceil<std::chrono::microseconds>(time).count()) {}

  // As the C functions take it.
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

// Of a C function that returns a count or an error.
inline Result<std::size_t> counted(std::int32_t count) noexcept {
  if (count < 0) return {static_cast<dist_net_error_t>(count), 0};
  return {{}, static_cast<std::size_t>(count)};
}

}  // namespace internal

}  // namespace ringroad::inline agents_v1

#endif
