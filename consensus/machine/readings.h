// Readings of all keys as they were at one moment, a page at a time, while the registry goes on
// changing (snapshot_map.h). They belong to one node and are no part of the replicated state.
//
// A reading's number has the index of the entry up to which it reads. The state after an entry is
// the same on every node and after every restart. So a page never mixes two states, even if a
// client continues with a number that another reading got since then.
//
// A client continues behind the last key that it has. A page is kept until the next one is asked
// for, since its answer may be lost. A client that asks for several pages at once sees by the
// number of keys before each whether one is missing.
#pragma once

#include <array>
#include <vector>

#include "consensus/machine/answer.h"
#include "consensus/machine/state.h"

namespace ringroad::machine {

class Readings {
 public:
  // The answer to a request of kind kReadAll; returns its bytes. Invariant: room for an answer's
  // header. kNoRoom: there are as many readings as there may be. kCompacted: the reading has ended,
  // or it has gone on from there.
  std::size_t answer(State& state, const Request& request, std::span<std::byte> to);
  // Ends those that nobody has continued since the last call.
  void end_idle(State& state);
  // Ends the largest one if all together keep more old values than the keys themselves may take.
  void limit_memory(State& state);

 private:
  struct Reading {
    ReadingId id;  // none: this place is free
    Revision revision;
    std::uint64_t keys = 0;       // then
    std::uint32_t told = 0;       // of them
    Blob had, has;                // the client's last key before the page, and with it
    std::vector<std::byte> page;  // the latest answer
    bool is_whole = false;        // nothing follows the page
    bool is_idle = false;
  };

  static constexpr std::size_t kNowhere = kReadings;

  std::size_t begin(State& state);
  std::size_t place_of(ReadingId id) const;
  std::size_t write_page(State& state, std::size_t place, std::span<std::byte> to);
  void end(State& state, std::size_t place);

  // By their numbers in the map of the keys; the one for snapshots stays free.
  std::array<Reading, kReadings> readings_;
};

}  // namespace ringroad::machine
