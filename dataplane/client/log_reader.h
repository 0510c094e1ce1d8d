// Reads the ordered log ahead of a program that goes through it. While the program works on one
// page, the request for the next one is in flight. Pure; one thread's.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "consensus/client/registry_client.h"

namespace ringroad::client {

class LogReader {
 public:
  static constexpr std::uint64_t kTag = std::uint64_t{1} << 61;

  // `client` outlives it.
  explicit LogReader(RegistryClient& client) : client_(client) {}

  // Asks for the entries from `position` on, unless it has them or has asked already.
  void want(std::uint64_t position, Nanos now);
  // Whether take() has entries or an error for that position.
  bool has_result(std::uint64_t position) const;
  void on_end(const RegistryEnd& end);
  // Makes this answer the present page. It takes over the body's buffer.
  void set_page(std::uint64_t position, std::vector<std::byte>& body);

  struct Result {
    dist_registry_error_t error = DIST_REGISTRY_OK;
    std::uint32_t count = 0;
    std::uint64_t compacted = 0;  // with DIST_REGISTRY_COMPACTED
  };
  // The entries point into the present page, until the next take() or set_page().
  Result take(std::uint64_t position, std::span<dist_registry_entry_t> entries, Nanos now);

 private:
  bool is_in_page(std::uint64_t position) const { return position == next_ && next_ < end_; }

  RegistryClient& client_;
  std::vector<std::byte> page_;
  machine::Bytes rest_;               // of its items
  std::uint64_t next_ = 0, end_ = 0;  // their positions
  std::uint64_t asked_ = 0;           // the position of the request; 0: there is none
  RegistryClient::Place place_ = 0;
  std::optional<dist_registry_error_t> error_;  // once that has ended
  std::vector<std::byte> answer_;
};

}  // namespace ringroad::client
