#include "consensus/machine/ordered_log.h"

#include "consensus/machine/stream_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// An `append` has 8 bytes before its payload, which serve as the entry's head.
EntryRun entries_of(const Request& request) {
  if (request.kind == Kind::kAppend)
    return {{request.value.data() - kEntryBytesMin, request.value.size() + kEntryBytesMin}, {}};
  return EntryRun::of_row(request.value);
}

bool has_dropped_entries(const Stream& stream, const ApplicationLog& earlier) {
  return stream.first > earlier.last().value + 1;
}

bool make_ordered_stream(State& state, Index index) {
  return state.streams.make(bytes_in(kOrderedLogStream), {.bytes_max = kOrderedLogBytes}, index,
                            state.log.last().value + 1);
}

}  // namespace

const Stream* ordered_stream(const State& state) {
  return state.rules().stores_ordered_log ? state.streams.find(bytes_in(kOrderedLogStream))
                                          : nullptr;
}

LogPosition last_in_log(const State& state) {
  const Stream* const stream = ordered_stream(state);
  return stream == nullptr ? state.log.last() : LogPosition{stream->last};
}

LogPosition compacted_in_log(const State& state) {
  const Stream* const stream = ordered_stream(state);
  return stream != nullptr && has_dropped_entries(*stream, state.log)
             ? LogPosition{stream->first - 1}
             : state.log.compacted();
}

Answer append_to_log(State& state, const Request& request, Index index) {
  const LogPosition before = last_in_log(state);
  if (!state.rules().stores_ordered_log) {
    entries_of(request).for_each([&](Bytes entry) {
      state.log.append(entry.subspan(kEntryBytesMin), state.limits,
                       state.shares().bytes_of_part(kOrderedLogPart));
      return true;
    });
  } else if (make_ordered_stream(state, index)) {
    state.streams.append_all(bytes_in(kOrderedLogStream), entries_of(request), state.clock);
    if (has_dropped_entries(*ordered_stream(state), state.log)) state.log.drop_oldest(kDeletesMax);
  } else {
    return {.status = Status::kNoRoom};
  }
  const auto count = static_cast<std::uint32_t>(last_in_log(state).value - before.value);
  return {.count = request.kind == Kind::kAppend ? 0 : count, .value = before.value + 1};
}

Answer change_ordered_stream(State& state, const Request& request, Index index) {
  if (request.kind == Kind::kConfigure && request.limit == kSetsBytes) {
    if (!make_ordered_stream(state, index)) return {.status = Status::kNoRoom};
  } else if (request.kind != Kind::kRecordLoss && request.kind != Kind::kAcceptLosses) {
    return {.status = Status::kBadRequest};
  }
  return state.streams.execute(request, index, state.clock, state.registry.leases());
}

}  // namespace ringroad::machine
