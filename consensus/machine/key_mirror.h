// Where streams and the registry change in one step.
//
// A declaration writes its record (index_items.h). And the last entry of each subject of a bucket
// is also a key of the registry, which programs read and write:
//
//   topic "$KV.notes.>", subject "$KV.notes.color"  <──>  key "nats/kv/notes/color"
//
// A program's change of such a key becomes an entry (payload.h). A new bucket begins with the keys
// that are there, and their revisions are their positions. An entry in pieces has no key.
//
// Pure.
#pragma once

#include "consensus/machine/state.h"

namespace ringroad::machine {

// Streams::execute(), with the request's record.
Answer execute_with_record(State& state, const Request& request, Index index);

// Whether a program's write of a bucket's key needs neither a larger value nor a further entry.
bool replaces_bucket_value(const State& state, Bytes key, std::size_t value_bytes);

// Continues the tasks (tasks.h) at a reading of the clock.
void continue_tasks(State& state);

// After each command. `events_before` is the number of the registry's last event before it.
void mirror_keys(State& state, std::uint64_t events_before);

}  // namespace ringroad::machine
