// Reads a stream or the ordered log ahead of a program that goes through it, a page at a time.
//
// At the end of the stream, one request waits at the node. While pages come back full, it asks for
// several at once, so that a reader that is behind is faster than the writers.
//
// Pure; one thread's. It allocates nothing once its buffers have grown.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "consensus/client/registry_client.h"

namespace ringroad {

// How many entries to ask for, after `count` of them have taken `bytes`. A little less than fits
// into `bytes_max`, since sizes vary.
std::uint32_t entries_in_page(std::size_t bytes_max, std::uint32_t count, std::size_t bytes);

class PageReader {
 public:
  static constexpr std::size_t kPagesMax = 8;

  // It uses the tags from `first_tag` to before `first_tag + kPagesMax`. `client` outlives it.
  PageReader(RegistryClient& client, std::uint64_t first_tag);

  // A `read log` or `read stream` without a position. Its key stays valid until the next call.
  void set_source(const machine::Request& read, std::uint8_t consistency);
  // Asks for the entries from `position` on, unless it has asked already.
  void want(std::uint64_t position, Nanos now);
  // Whether take() has entries or an error for that position.
  bool has_result(std::uint64_t position) const;
  void on_end(const RegistryEnd& end);
  // Swaps the answer into `page`, and asks for what follows. Invariant: has_result().
  dist_registry_error_t take(std::vector<std::byte>& page, Nanos now);

 private:
  struct Part {
    std::uint64_t tag = 0, position = 0;
    std::uint32_t limit = 0;  // 0: the request waits, and takes all that fits
    RegistryClient::Place place = 0;
    bool has_ended = false, has_news = false;
    dist_registry_error_t error = DIST_REGISTRY_OK;
    std::vector<std::byte> answer = {};
  };

  void ask(std::uint64_t position, std::uint32_t limit, Nanos now);
  void keep_parts(std::size_t count);
  void restart_if_at_end();

  RegistryClient& client_;
  machine::Request read_;
  std::uint8_t consistency_ = DIST_REGISTRY_LINEARIZABLE;
  std::array<Part, kPagesMax> parts_;  // the first `used_`, by position
  std::size_t used_ = 0;
  std::size_t full_pages_ = 0;  // in a row
  std::size_t page_bytes_ = 0;  // of the largest one
};

}  // namespace ringroad
