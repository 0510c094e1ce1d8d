// Which entries a stream keeps. The index knows their sizes and ages only in spans, and drops a
// span as a whole. A span holds at most about a sixteenth of the stream's limit.
//
// From level 3 on, a topic's span also holds at most a sixteenth of the bytes behind it, or 4 KiB,
// or one entry (an exponential histogram: Datar, Gionis, Indyk and Motwani, 2002). So the spans fit
// any smaller limit, too. One that is too large all the same is cut as if its entries were equal.
//
// Pure.
#pragma once

#include "absl/functional/function_ref.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

// Counts a further entry. Without `may_grow`, it joins spans instead of taking more memory, unless
// a topic would later drop too much at once.
void add_to_spans(Stream& stream, std::uint64_t bytes, Nanos now, const Rules& rules,
                  absl::FunctionRef<bool()> may_grow);
// Whether a topic's spans would take more memory for that entry even without `may_grow`.
bool needs_more_spans(const Stream& stream, std::uint64_t bytes, Nanos now, const Rules& rules);
// Drops old entries, as far as it may, until `bytes` more fit. An empty stream takes any size.
[[nodiscard]] bool make_room(Stream& stream, std::uint64_t bytes, const Rules& rules);
void drop_span(Stream& stream);
// Of a topic. Returns how many entries it has dropped.
std::uint64_t drop_before(Stream& stream, std::uint64_t position);
// Of a scheduled queue. Each entry counts as the average of its span, or as its pieces.
void remove_from_spans(Stream& queue, PositionRange range, std::uint64_t pieces_bytes);
// When the stream next needs a reading of the clock.
Nanos due_of(const Stream& stream, const Rules& rules);
bool has_valid_spans(const Stream& stream, Nanos clock);

// Enters a range into `stream.lost`. Returns how many of its entries are new there, without jobs
// that are done.
std::uint64_t add_lost(const Streams& streams, Stream& stream, std::uint64_t first,
                       std::uint64_t last);
// Of those that an indexed stream keeps.
std::uint64_t count_lost(const Streams& streams, const Stream& stream);
bool has_valid_losses(const Stream& stream);

}  // namespace ringroad::machine
