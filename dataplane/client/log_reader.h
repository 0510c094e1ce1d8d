// Hands a program the entries of the ordered log, as views into pages that are read ahead.
// Pure; one thread's.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "consensus/client/page_reader.h"

namespace ringroad::client {

class LogReader {
 public:
  // Its questions have this bit in their tags.
  static constexpr std::uint64_t kTagBit = std::uint64_t{1} << 61;

  // `client` outlives it.
  explicit LogReader(RegistryClient& client);

  // Asks for the entries from `position` on, unless it has them or has asked already.
  void want(std::uint64_t position, Nanos now);
  // Whether take() has entries or an error for that position.
  bool has_result(std::uint64_t position) const {
    return is_in_page(position) || pages_.has_result(position);
  }
  void on_end(const RegistryEnd& end) { pages_.on_end(end); }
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

  PageReader pages_;
  std::vector<std::byte> page_, spare_;
  machine::Bytes rest_;               // of the page's items
  std::uint64_t next_ = 0, end_ = 0;  // their positions
};

}  // namespace ringroad::client
