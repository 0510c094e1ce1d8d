// The ordered log: programs' payloads in the order on which the cluster has agreed, numbered from 1
// without gaps.
//
// From level 8 on it is the stream kOrderedLogStream, so its payloads are on disk and in no
// snapshot. Below that level, and so in the Byzantine mode, they are in State::log. What that has
// when the level rises stays there, until the stream drops its own first entry.
//
// Pure.
#pragma once

#include "consensus/machine/state.h"

namespace ringroad::machine {

inline constexpr std::uint64_t kOrderedLogBytes = std::uint64_t{2} << 30;  // unless configured

// Null before its first entry or setting.
const Stream* ordered_stream(const State& state);
LogPosition last_in_log(const State& state);
// The entries up to this one are gone.
LogPosition compacted_in_log(const State& state);

// Executes an `append` or an `append batch`. Invariant: it points into the bytes of the request.
Answer append_to_log(State& state, const Request& request, Index index);
// Executes a command that names the stream.
Answer change_ordered_stream(State& state, const Request& request, Index index);

}  // namespace ringroad::machine
