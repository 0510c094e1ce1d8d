// The last checks before the store deletes payloads. The keeper collects what to delete from the
// index's news, over many entries. These compare the result with the index itself, and end the
// process if the index still needs a payload. Pure.
#pragma once

#include <span>

#include "consensus/machine/streams.h"
#include "consensus/stream/placement.h"

namespace ringroad::stream {

// Invariant: the stream is gone, or has no entry before `first`.
void check_drop(const machine::Streams& streams, machine::StreamId stream, std::uint64_t first);

// Invariant: the stream is gone, or has no entry in the range.
void check_deleted(const machine::Streams& streams, machine::StreamId stream,
                   machine::PositionRange range);

// Invariant: `kept`, which ascends, has each stream whose id is at most `last`.
void check_retained(const machine::Streams& streams, std::span<const machine::StreamId> kept,
                    machine::StreamId last);

// Invariant: only other members are assigned to the stream, and each has reported a flush since.
void check_shed(const machine::Streams& streams, machine::StreamId stream,
                const Placement& placement);

}  // namespace ringroad::stream
