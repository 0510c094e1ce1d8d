#include "consensus/machine/retention.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include "consensus/machine/entries.h"
#include "consensus/machine/planted.h"

namespace ringroad::machine {

namespace {

constexpr std::uint64_t kSpansOfLimit = 16;
constexpr std::size_t kCoarseSpansMax = 64;
constexpr std::uint64_t kNewSpanBytesMax = 4096;
constexpr std::uint64_t kEntriesBetweenMerges = 128;
// A queue's spans tell the age of its oldest job.
constexpr Nanos kQueueSpanTime = seconds(1);
// An empty inbox with the default settings is removed after this time.
constexpr Nanos kUnusedInboxAge = seconds(60);

bool has_fine_spans(const Stream& stream, const Rules& rules) {
  return rules.has_fine_spans && !stream.keep.is_queue && !stream.keep.is_temporary &&
         !planted(Bug::kCoarseSpans);
}

bool is_too_long(const Stream& stream, Nanos time) {
  const Nanos most = stream.keep.is_queue ? kQueueSpanTime : stream.keep.age_max / kSpansOfLimit;
  return most > Nanos{} && time >= most;
}

bool needs_span(const Stream& stream, std::uint64_t bytes, Nanos now, bool is_fine) {
  if (stream.spans.empty()) return true;
  const Stream::Span& span = stream.spans.back();
  const std::uint64_t share = stream.keep.bytes_max / kSpansOfLimit;
  return (is_fine ? span.bytes + bytes > std::min(share, kNewSpanBytesMax) : span.bytes >= share) ||
         is_too_long(stream, now - span.begun);
}

// The memory of spans is counted in powers of two.
bool has_no_free_span(const Stream& stream) {
  return stream.spans.size() >= kSpansMin && std::has_single_bit(stream.spans.size());
}

// A topic within its limit has such a pair among any 32 spans. A queue drops no span.
bool has_spans_to_join(const Stream& stream) {
  const auto are_small = [&](const Stream::Span& older, const Stream::Span& newer) {
    return older.bytes + newer.bytes <= stream.keep.bytes_max / kSpansOfLimit + kNewSpanBytesMax;
  };
  return stream.keep.is_queue ||
         std::ranges::adjacent_find(stream.spans, are_small) != stream.spans.end();
}

void join_smallest_spans(std::vector<Stream::Span>& spans) {
  auto least = spans.begin();
  for (auto at = least; at + 1 != spans.end(); ++at) {
    if (at[0].bytes + at[1].bytes < least[0].bytes + least[1].bytes) least = at;
  }
  least[1].bytes += least->bytes;
  least[1].entries += least->entries;
  least[1].begun = least->begun;
  spans.erase(least);
}

void merge_older_spans(Stream& stream) {
  std::uint64_t newer_bytes = 0;
  auto merged = stream.spans.rbegin();
  for (auto older = merged + 1; older != stream.spans.rend(); ++older) {
    const std::uint64_t share = std::min(newer_bytes, stream.keep.bytes_max) / kSpansOfLimit;
    if (older->bytes + merged->bytes <= share &&
        !is_too_long(stream, merged->ended - older->begun)) {
      merged->bytes += older->bytes;
      merged->begun = older->begun;
    } else {
      newer_bytes += merged->bytes;
      *++merged = *older;
    }
  }
  stream.spans.erase(stream.spans.begin(), std::prev(merged.base()));
}

// False: the whole span has to go.
bool cut_first_span(Stream& stream, std::uint64_t excess_bytes, bool keeps_last) {
  Stream::Span& span = stream.spans.front();
  if (span.bytes <= stream.keep.bytes_max / kSpansOfLimit) return false;
  const std::uint64_t entries = span.last + 1 - stream.first;
  const std::uint64_t each = std::max<std::uint64_t>(span.bytes / entries, 1);
  const std::uint64_t wanted = (excess_bytes + each - 1) / each;
  if (wanted >= entries && !keeps_last) return false;
  const std::uint64_t count = std::min(wanted, entries - 1);
  const std::uint64_t bytes = std::min(count * each, span.bytes);
  stream.first += count;
  span.bytes -= bytes;
  stream.bytes -= bytes;
  return true;
}

bool is_first_span_unread(const Stream& stream) {
  return stream.slowest()->second + (planted(Bug::kUnreadDropped) ? 1 : 0) <=
         stream.spans.front().last;
}

// To make room.
bool may_drop_first_span(const Stream& stream, const Rules& rules) {
  if (stream.is_dead_letters && rules.keeps_dead_letters) return false;
  if (stream.when_full(rules) == WhenFull::kDropOldest) return true;
  return stream.followers.empty() ? stream.keeps_unread(rules) : !is_first_span_unread(stream);
}

std::uint64_t entries_needed(const Streams& streams, const Stream& stream, std::uint64_t first,
                             std::uint64_t last) {
  if (first > last) return 0;
  if (stream.is_scheduled || stream.is_indexed() || stream.deleted_entries > 0) {
    std::uint64_t needed = 0;
    for (auto kept = streams.kept_from(stream, first); kept.first <= last;
         kept = streams.kept_from(stream, kept.last + 1)) {
      needed += std::min(kept.last, last) + 1 - kept.first;
    }
    return needed;
  }
  const auto count = [&](const auto& jobs) {
    return static_cast<std::uint64_t>(
        std::distance(jobs.lower_bound(first), jobs.upper_bound(last)));
  };
  return count(stream.held) + count(stream.returned) + last + 1 -
         std::clamp(stream.next, first, last + 1);
}

void join_closest_losses(Stream& stream) {
  const auto gap_behind = [](auto range) { return std::next(range)->second - range->first; };
  auto closest = stream.lost.begin();
  for (auto at = closest; std::next(at) != stream.lost.end(); ++at) {
    if (gap_behind(at) < gap_behind(closest)) closest = at;
  }
  std::next(closest)->second = closest->second;
  stream.lost.erase(closest);
}

}  // namespace

void add_to_spans(Stream& stream, std::uint64_t bytes, Nanos now, const Rules& rules,
                  absl::FunctionRef<bool()> may_grow) {
  const bool is_fine = has_fine_spans(stream, rules);
  if (needs_span(stream, bytes, now, is_fine)) {
    if (stream.spans.size() >= (is_fine ? kSpansMax : kCoarseSpansMax) ||
        (has_no_free_span(stream) && !may_grow() && has_spans_to_join(stream))) {
      join_smallest_spans(stream.spans);
    }
    stream.spans.push_back({.begun = now, .ended = now});
  }
  Stream::Span& span = stream.spans.back();
  span.last = ++stream.last;
  span.bytes += bytes;
  span.ended = now;
  span.entries += stream.is_scheduled ? 1 : 0;
  stream.bytes += bytes;
  if (is_fine && stream.last % kEntriesBetweenMerges == 0) merge_older_spans(stream);
}

// An entry that exceeds the limit takes the place of the oldest span.
bool needs_more_spans(const Stream& stream, std::uint64_t bytes, Nanos now, const Rules& rules) {
  return has_fine_spans(stream, rules) && has_no_free_span(stream) &&
         stream.bytes + bytes <= stream.keep.bytes_max && needs_span(stream, bytes, now, true) &&
         !has_spans_to_join(stream);
}

bool make_room(Stream& stream, std::uint64_t bytes, const Rules& rules) {
  while (!stream.spans.empty() && stream.bytes + bytes > stream.keep.bytes_max) {
    if (!may_drop_first_span(stream, rules)) return false;
    const bool keeps_last = bytes == 0 && stream.spans.size() == 1;
    if (has_fine_spans(stream, rules) &&
        cut_first_span(stream, stream.bytes + bytes - stream.keep.bytes_max, keeps_last)) {
      break;
    }
    drop_span(stream);
  }
  return true;
}

void drop_span(Stream& stream) {
  stream.first = std::max(stream.first, stream.spans.front().last + 1);
  stream.bytes -= stream.spans.front().bytes;
  stream.spans.erase(stream.spans.begin());
  stream.lost.erase(stream.lost.begin(), stream.lost.lower_bound(stream.first));
}

std::uint64_t drop_before(Stream& stream, std::uint64_t position) {
  const std::uint64_t first = stream.first;
  while (!stream.spans.empty() && stream.spans.front().last < position) drop_span(stream);
  if (!stream.spans.empty() && stream.first < position) {
    Stream::Span& span = stream.spans.front();
    const std::uint64_t bytes =
        span.bytes / (span.last + 1 - stream.first) * (position - stream.first);
    span.bytes -= bytes;
    stream.bytes -= bytes;
    stream.first = position;
  }
  return stream.first - first;
}

void remove_from_spans(Stream& queue, PositionRange range, std::uint64_t pieces_bytes) {
  for (auto span = std::ranges::lower_bound(queue.spans, range.first, {}, &Stream::Span::last);
       span != queue.spans.end() && range.first <= range.last; ++span) {
    const std::uint64_t count =
        std::min(std::min(span->last, range.last) + 1 - range.first, span->entries);
    const std::uint64_t share =
        count == span->entries ? span->bytes : span->bytes / span->entries * count;
    const std::uint64_t bytes = std::clamp(pieces_bytes, share, span->bytes);
    span->entries -= count;
    span->bytes -= bytes;
    queue.bytes -= bytes;
    range.first = span->last + 1;
  }
}

// A stream with jobs in work needs each reading, since any lease may have ended.
Nanos due_of(const Stream& stream, const Rules& rules) {
  if (!stream.held.empty() || !stream.workers.empty() || stream.lacks_credit()) return Nanos{};
  if (const auto& service = stream.service)
    return service->clients.empty() && service->status.replicas.empty() ? kNever : Nanos{};
  if (stream.is_indexed())
    return stream.index.sweep_from != 0 ? Nanos{1} : first_expires_at(stream);
  const Keep& keep = stream.keep;
  if (stream.is_inbox && stream.is_scheduled && stream.spans.empty() && keep == kUsualQueue &&
      stream.lost_entries == 0) {
    return stream.used_at + kUnusedInboxAge;
  }
  if (keep.age_max == Nanos{}) return kNever;
  if (stream.spans.empty()) return keep.is_temporary ? stream.used_at + keep.age_max : kNever;
  const bool waits = rules.age_keeps_unread && keep.when_full == WhenFull::kWait &&
                     !keep.is_temporary && !stream.followers.empty() &&
                     is_first_span_unread(stream);
  return waits ? kNever : stream.spans.front().ended + keep.age_max;
}

bool has_valid_spans(const Stream& stream, Nanos clock) {
  std::uint64_t last = stream.first - 1, bytes = 0;
  for (const Stream::Span& span : stream.spans) {
    if (span.last <= last || span.bytes > 4 * kKeptBytesMax - bytes) return false;
    if (span.begun < Nanos{} || span.begun > span.ended || span.ended > clock) return false;
    last = span.last;
    bytes += span.bytes;
  }
  return last == stream.last;
}

// ---- lost entries ----

std::uint64_t lost_until(const LostRanges& lost, std::uint64_t position) {
  const auto range = lost.lower_bound(position);
  return range != lost.end() && range->second <= position ? range->first + 1 : position;
}

std::uint64_t add_lost(const Streams& streams, Stream& stream, std::uint64_t first,
                       std::uint64_t last) {
  first = std::max(first, stream.first);
  last = std::min(last, stream.last);
  if (first > last) return 0;
  std::uint64_t added = entries_needed(streams, stream, first, last), from = first, to = last;
  for (auto known = stream.lost.lower_bound(first - 1);
       known != stream.lost.end() && known->second <= last + 1; known = stream.lost.erase(known)) {
    added -= entries_needed(streams, stream, std::max(first, known->second),
                            std::min(last, known->first));
    from = std::min(from, known->second);
    to = std::max(to, known->first);
  }
  stream.lost[to] = from;
  if (stream.lost.size() > kLostRangesMax) join_closest_losses(stream);
  return added;
}

std::uint64_t count_lost(const Streams& streams, const Stream& stream) {
  std::uint64_t count = 0;
  for (const auto& [last, first] : stream.lost)
    count += entries_needed(streams, stream, first, last);
  return count;
}

bool has_valid_losses(const Stream& stream) {
  std::uint64_t before = 0;
  for (const auto& [last, first] : stream.lost) {
    if (first <= before || first > last) return false;
    before = last;
  }
  return before <= stream.last;
}

}  // namespace ringroad::machine
