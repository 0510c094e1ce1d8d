// Pipelined writes in C++20. dist_registry.h has their contract.
//
//   ringroad::Writer writer({.node_id = 1});
//   const auto token = writer.put("greeting", "hello");
//   for (const auto& write : writer.poll()) { /* write.token == *token, write.error */ }
//
// One thread at a time may use a Writer.
#ifndef RINGROAD_WRITES_HPP
#define RINGROAD_WRITES_HPP

#include "ringroad.hpp"
#include "ringroad_keys.hpp"

namespace ringroad::inline agents_v1 {

// Starts writes without waiting for them. poll() reports each write's success or failure. All other
// failures throw NetError or RegistryError.
class Writer {
 public:
  // The options are those of dist_registry_open().
  explicit Writer(const dist_net_options_t& options)
      : registry_(internal::open_registry(options)) {}

  // put() and propose() copy their data, and return the write's token, counted from 1. They return
  // std::nullopt if the window is full, so poll and try again.
  [[nodiscard]] std::optional<std::uint64_t> put(Data key, Data value,
                                                 Duration timeout = kDefaultTimeout,
                                                 std::uint64_t lease = 0) {
    return token_of(dist_registry_put_async(handle(), key.data(), key.size(), value.data(),
                                            value.size(), lease, internal::to_short_ms(timeout),
                                            next_token_));
  }
  [[nodiscard]] std::optional<std::uint64_t> propose(Data data,
                                                     Duration timeout = kDefaultTimeout) {
    return token_of(dist_registry_propose_async(handle(), data.data(), data.size(),
                                                internal::to_short_ms(timeout), next_token_));
  }

  // See dist_registry_set_window().
  void set_window(std::uint32_t writes_max, std::size_t bytes_max = SIZE_MAX) {
    check(dist_registry_set_window(handle(), writes_max, bytes_max));
  }

  // Returns the token of the last stored write, or 0 if none was stored. See
  // dist_registry_last_stored().
  std::uint64_t last_stored(Duration timeout = kDefaultTimeout) {
    std::uint64_t token = 0;
    const auto error = dist_registry_last_stored(handle(), internal::to_short_ms(timeout), &token);
    if (error != DIST_REGISTRY_NOT_FOUND) check(error);
    return token;
  }

  // Returns the writes that have finished. The span is valid until the next poll(). If any write is
  // in flight, it waits up to `wait` for the first one.
  std::span<const dist_registry_write_t> poll(Duration wait = kForever) {
    std::uint32_t count = DIST_REGISTRY_WRITES_MAX;
    ended_.resize(count);
    check(dist_registry_poll_writes(handle(), internal::to_short_ms(wait), ended_.data(), &count));
    return {ended_.data(), count};
  }

  // The C handle, for the blocking functions of dist_registry.h. The Writer owns it.
  dist_registry_t* handle() const { return registry_.get(); }

 private:
  void check(dist_registry_error_t error) const { internal::check_registry(handle(), error); }
  std::optional<std::uint64_t> token_of(dist_registry_error_t error) {
    if (error == DIST_REGISTRY_BUSY) return std::nullopt;
    check(error);
    return next_token_++;
  }

  internal::RegistryHandle registry_;
  std::vector<dist_registry_write_t> ended_;
  std::uint64_t next_token_ = 1;
};

}  // namespace ringroad::inline agents_v1

#endif
