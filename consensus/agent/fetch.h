// Reads chosen entries of a stream whole: with their pieces, or the value that they refer to.
#pragma once

#include "consensus/agent/line.h"

namespace ringroad::agent {

struct StoredEntry {
  std::uint64_t position = 0, time_ns = 0, id = 0, results = 0;
  std::string sender = {}, headers = {}, data = {};
  std::size_t data_bytes = 0;  // also where the data was not read
  bool is_lost = false;        // no member has it, or its pieces have gone meanwhile
};

struct Fetch {
  std::string stream;
  machine::StreamId id;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> ranges = {};  // each from first to last
  Bytes items = {};  // entries that an answer has brought already
  bool wants_data = true;
  std::uint8_t consistency = DIST_REGISTRY_LEASE;
};

struct Fetched {
  dist_registry_error_t error = DIST_REGISTRY_OK;
  std::vector<StoredEntry> entries = {};  // by position, without those that the stream has dropped
  machine::StreamId id = {};              // of the stream, if `ranges` has brought an entry
};

// `on_end` may be called at once.
void fetch_entries(Line& line, const Fetch& fetch, std::function<void(Fetched)> on_end);

}  // namespace ringroad::agent
