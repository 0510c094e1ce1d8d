// Reads a range of a stream in order, with several requests under way. It learns from each reply
// how many entries a message holds.
#pragma once

#include "consensus/agent/line.h"

namespace ringroad::agent {

struct Range {
  std::string stream;
  machine::StreamId id;         // 0: whichever stream has the name
  std::uint64_t pieces_of = 0;  // not 0: the pieces of the entry at that position
  std::uint64_t first = 1, end = 0;
  std::uint32_t step = 1;  // entries of the first request
  std::uint8_t consistency = DIST_REGISTRY_LEASE;
  std::uint64_t job = 0;  // for the pieces of a kept result: its id
};

using OnItem = std::function<void(machine::StreamId, const machine::LogItem&)>;
// Gets a row of machine::LogItem, which is not empty.
using OnItems = std::function<void(machine::StreamId, Bytes items)>;
// Follows the range's last item, the stream's, or an error. `step` is for the next range.
using OnRangeEnd = std::function<void(dist_registry_error_t, std::uint32_t step)>;

void read_rows(Line& line, Range range, OnItems on_items, OnRangeEnd on_end);
void read_range(Line& line, Range range, OnItem on_item, OnRangeEnd on_end);

}  // namespace ringroad::agent
