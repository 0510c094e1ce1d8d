#include "consensus/machine/index_queries.h"

#include "consensus/machine/groups.h"
#include "consensus/machine/retention.h"

namespace ringroad::machine {
namespace {

Answer describe_index(const Streams& streams, const Stream& stream, const Request& request,
                      AnswerWriter& out) {
  const IndexState& index = stream.index;
  const IndexItem item{
      .first = stream.first,
      .last = stream.last,
      .entries = stream.entries() - (stream.is_indexed() ? count_lost(streams, stream) : 0),
      .bytes = stream.bytes,
      .subjects = streams.tables().entries.totals(stream.id).subjects,
      .last_time_ns = index.last_time_ns,
      .backfill_from = index.backfill_from,
      .backfill_end = index.backfill_end,
      .last_key = index.last_key.bytes()};
  if (!out.add(item)) return {.status = Status::kTooLarge};
  for (std::uint64_t at = request.position.value; at != 0;) {
    const PositionRange range = streams.tables().deleted.from(stream.id, at);
    if (range.first == kEndOfStream) break;
    if (out.items() > kScanMax || !out.add(PositionItem{range.first}) ||
        !out.add(PositionItem{range.last}))
      return {.more = true};
    at = range.last + 1;
  }
  return {};
}

// As for `read stream`, the entry itself is on the disk.
Answer find_entry(const EntryIndex& index, const Stream& stream, const Request& request,
                  Next& next) {
  const bool is_backwards = request.has(kBackwards);
  Scan scan{request.position.value, is_backwards ? 0 : kEndOfStream, is_backwards};
  bool is_found = false;
  next.skip = request.limit;
  index.scan(stream.id, request.value, scan, [&](auto, auto&) {
    is_found = next.skip == 0;
    if (!is_found) --next.skip;
    return !is_found;
  });
  next.number = scan.position;
  return {.more = !is_found && !scan.is_done(), .count = is_found ? 1U : 0U};
}

Answer list_subjects(const StreamTables& tables, const Stream& stream, const Request& request,
                     AnswerWriter& out) {
  const auto search = item_in<SubjectSearch>(request.value);
  const std::string_view pattern = text_in(search.pattern);
  const std::string_view prefix = pattern.substr(0, pattern.find_first_of("*>"));
  const EntryIndex::Subjects& all = tables.entries.subjects();
  auto at = search.after.empty() ? all.lower_bound(std::pair{stream.id, bytes_in(prefix)})
                                 : all.upper_bound(std::pair{stream.id, search.after});
  for (std::uint32_t seen = 1; at != all.end() && at->first.first == stream.id; ++at, ++seen) {
    const Bytes subject = at->first.second.bytes();
    if (!text_in(subject).starts_with(prefix)) break;
    tables.work.add(match_work(search.pattern, subject));
    const bool is_last = seen == kScanMax || tables.work.is_spent();
    const LogPosition count{matches(pattern, text_in(subject)) ? at->second : 0};
    if ((count.value > 0 || is_last) && !out.add(LogItem{count, subject})) {
      return out.items() > 0 ? Answer{.more = true} : Answer{.status = Status::kTooLarge};
    }
    if (is_last) return {.more = true};
  }
  return {};
}

Answer query_group(const State& state, const Stream& stream, const Request& request,
                   AnswerWriter& out, Next& next) {
  const GroupRecord* const record = state.streams.tables().groups.named(stream.id, request.end);
  if (record == nullptr) return {.status = Status::kNotFound};
  const GroupView group(stream, state.streams.tables(), *record);
  Answer answer{.more = !group.is_counted()};
  std::vector<OfferItem> offers;
  if (request.kind == Kind::kListOffers) {
    offers = group.offers(request.limit, request.position.value, answer.more);
    if (offers.empty() && !answer.more) return answer;
    next.number = record->missed - record->reported;
  }
  GroupItem item = group.describe(state.clock);
  item.has_subscriber |= std::ranges::any_of(record->subscribers, [&](LeaseId lease) {
    return state.registry.leases().find(lease) != nullptr;
  });
  if (!out.add(item)) return {.status = Status::kTooLarge};
  for (const OfferItem& offer : offers) {
    if (!out.add(offer)) break;
  }
  return answer;
}

}  // namespace

// The value of each answer is the stream's id.
Answer query_index(const State& state, const Request& request, AnswerWriter& out, Next& next) {
  const Stream* const stream = state.streams.find(request.key);
  if (stream == nullptr) return {.status = Status::kNotFound};
  const EntryIndex& index = state.streams.tables().entries;
  Answer answer = rejected(Rejection::kNoIndex);
  if (state.streams.tables().tasks.has(stream->id, TaskKind::kImport)) return answer;
  if (request.kind == Kind::kDescribeIndex || request.kind == Kind::kListOffers)
    next.skip = state.level.value;
  if (request.kind == Kind::kDescribeGroup || request.kind == Kind::kListOffers) {
    answer = query_group(state, *stream, request, out, next);
  } else if (request.kind == Kind::kDescribeIndex) {
    if (stream->index.is_on) answer = describe_index(state.streams, *stream, request, out);
  } else if (stream->is_indexed()) {
    answer = request.kind == Kind::kFindEntry
                 ? find_entry(index, *stream, request, next)
                 : list_subjects(state.streams.tables(), *stream, request, out);
  }
  answer.value = stream->id.value;
  return answer;
}

}  // namespace ringroad::machine
