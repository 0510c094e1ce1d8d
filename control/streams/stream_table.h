// Turns looks at all streams into their figures. Rates and waits come from comparing a look with
// the one before, so it remembers some numbers of each stream.
//
// Of each kind it lists those first whose jobs nobody takes. Then it goes by what waits, and then
// by size. It reads no clock.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "consensus/machine/stream_items.h"
#include "control/streams/stream_figures.h"

namespace ringroad::control {

// Only the library checks names, and Prometheus refuses a whole scrape for one that is no UTF-8.
// No valid name has a space, so two names never become one.
std::string shown_name(std::string_view name);

class StreamTable {
 public:
  // A look: begin(), add() for each stream, and finish(). One that is not finished has no effect.
  void begin(Nanos now);
  void add(const machine::StreamItem& item);
  StreamFigures finish();

 private:
  struct Seen {
    std::uint64_t first = 0, appended = 0, done = 0;
    Nanos oldest_since = kNever;   // kNever: it was empty
    Nanos untaken_since = kNever;  // kNever: nothing waited, or something was in work
  };
  struct Look {
    Nanos time = kNever;
    std::unordered_map<std::size_t, Seen> seen;  // by the hash of the name
    decltype(StreamFigures::kinds) kinds;
    std::array<std::vector<ListedStream>, kStreamKindNames.size()> heaps;  // the least on top
  };

  Seen compare(const machine::StreamItem& item, const Seen& before, ListedStream& stream) const;

  Look before_, look_;
};

}  // namespace ringroad::control
