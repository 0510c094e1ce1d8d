#include "tools/ringroad-gateway/jetstream/engine.h"

#include "dataplane/system/text.h"

namespace ringroad::gateway {

using machine::LogPosition;
using machine::Rejection;

Refusal refusal_of(Rejection rejection, std::uint64_t value, std::string_view reason) {
  const auto reason_or = [reason](std::string_view usual) {
    return std::string(reason.empty() ? usual : reason);
  };
  switch (rejection) {
    case Rejection::kOtherLast:
    case Rejection::kOtherLastOfSubject:
      return {400, 10071, cat("wrong last sequence: ", value)};
    case Rejection::kOtherLastKey:
      return {400, 10070, "wrong last msg ID: "};
    case Rejection::kEntriesFull:
      return {503, 10077, "maximum messages exceeded"};
    case Rejection::kBytesFull:
      return {503, 10077, "maximum bytes exceeded"};
    case Rejection::kSubjectFull:
      return {503, 10077, "maximum messages per subject exceeded"};
    case Rejection::kNoRollups:
      return {500, 10111, "rollup not permitted"};
    case Rejection::kSealed:
      return sealed();
    case Rejection::kOtherRecord:
      return {503, 10008, "too many changes at once; try again", true, true};
    case Rejection::kIndexFull:
      return {503, 10023,
              reason_or("the cluster's index of messages is full; fix: let streams keep less")};
    case Rejection::kRegistryFull:
      return {503, 10077,
              reason_or("the cluster's registry is full; fix: purge buckets, or delete keys")};
    case Rejection::kPiecesFull:
      return {503, 10023,
              reason_or("the cluster keeps 90000 large messages; fix: delete some, or raise "
                        "/limits/message_bytes_max")};
    case Rejection::kOtherCreator:
      return bad_stream(
          "agents have created this stream's topic or queue, so only they can limit, purge or "
          "delete its messages; fix: leave the limits out, or use another name and subject");
    case Rejection::kOverlap:
      return {400, 10065, "subjects overlap with a durable topic of agents"};
    case Rejection::kGroupsFull:
      return {400, 10026,
              cat("maximum consumers limit reached", reason.empty() ? "" : ": ", reason)};
    default:
      return outdated();
  }
}

Refusal refusal_of(const agent::Reply& reply) {
  if (reply.error == DIST_REGISTRY_NOT_FOUND) return outdated();
  if (reply.error == DIST_REGISTRY_COMPARE_FAILED)
    return refusal_of(rejection_in(reply.answer()), reply.answer().value, reply.reason());
  Refusal refusal = unavailable();
  (void)reply.fail(refusal.description);
  refusal.description = agent::last_error();
  return refusal;
}

Future<agent::Reply> Engine::send(const machine::Request& request, Nanos timeout) {
  Future<agent::Reply> reply;
  line_.ask(
      {.request = request}, [set = reply.setter()](const auto& end) { set(agent::Reply::of(end)); },
      timeout);
  return reply;
}

Task<agent::Reply> Engine::ask(machine::Request request) {
  agent::Reply reply = co_await send(request);
  if (!reply.ok()) co_return refusal_of(reply);
  co_return reply;
}

Future<Done> Engine::pause(Nanos time) {
  Future<Done> over;
  line_.later(time, [set = over.setter()] { set({}); });
  return over;
}

Future<Done> Engine::await_publishers() {
  Future<Done> over;
  agent::await_publishers(line_, [set = over.setter()] { set({}); });
  return over;
}

Task<std::uint64_t> Engine::count_members() {
  const agent::Reply reply = co_await ask(
      {.kind = machine::Kind::kListStreams, .key = bytes_in("t/"), .end = bytes_in("t/")});
  co_return reply.reader().next().number;
}

Task<StreamState> Engine::describe(std::string stream) {
  const agent::Reply reply =
      co_await ask({.kind = machine::Kind::kDescribeIndex, .key = bytes_in(stream)});
  StreamState state{.id = machine::StreamId{reply.answer().value}};
  if (!reply.reader().take(state.index)) co_return unavailable();
  state.last_key = text_in(std::exchange(state.index.last_key, {}));
  co_return state;
}

Task<machine::GroupItem> Engine::describe_group(std::string stream, std::string group) {
  for (;;) {
    machine::Request request{
        .kind = machine::Kind::kDescribeGroup, .key = bytes_in(stream), .end = bytes_in(group)};
    const agent::Reply reply = co_await ask(request);
    machine::GroupItem item;
    if (!reply.reader().take(item)) co_return unavailable();
    if (!reply.answer().more) co_return item;
    request.kind = machine::Kind::kDeliver;
    request.revision = machine::Revision{item.deliveries};
    request.after = item.id;
    co_await ask(request);
  }
}

Task<std::vector<agent::StoredEntry>> Engine::fetch(agent::Fetch fetch, Nanos timeout) {
  Future<agent::Fetched> future;
  const auto timer = line_.at(line_.now() + timeout,
                              [set = future.setter()] { set({.error = DIST_REGISTRY_TIMED_OUT}); });
  fetch_entries(line_, fetch, future.setter());
  agent::Fetched fetched = co_await future;
  line_.cancel(timer);
  if (fetched.error != DIST_REGISTRY_OK) co_return refusal_of({.error = fetched.error});
  co_return std::move(fetched.entries);
}

Task<agent::StoredEntry> Engine::find(std::string stream, std::string filter, Search search) {
  for (machine::Next next{search.from, search.skip};;) {
    const machine::Request request{
        .kind = machine::Kind::kFindEntry,
        .flags = static_cast<std::uint16_t>(search.is_backwards ? machine::kBackwards : 0),
        .key = bytes_in(stream),
        .value = bytes_in(filter),
        .position = LogPosition{next.number},
        .limit = next.skip};
    const agent::Reply reply = co_await ask(request);
    next = reply.reader().next();
    if (reply.answer().count == 0 && reply.answer().more) continue;
    const agent::Fetch found{.stream = stream,
                             .id = machine::StreamId{reply.answer().value},
                             .items = reply.reader().rest(),
                             .wants_data = search.wants_data};
    std::vector<agent::StoredEntry> entries = co_await fetch(found);
    entries.resize(1);
    co_return std::move(entries.front());
  }
}

Task<std::uint64_t> Engine::erase(std::string stream, std::string filter, std::uint64_t first,
                                  std::uint64_t last, std::uint16_t flags) {
  std::uint64_t count = 0;
  for (bool more = first <= last; more;) {
    const agent::Reply reply = co_await ask({.kind = machine::Kind::kErase,
                                             .flags = flags,
                                             .key = bytes_in(stream),
                                             .value = bytes_in(filter),
                                             .revision = machine::Revision{last},
                                             .position = LogPosition{first}});
    count += reply.answer().count;
    first = reply.answer().value;
    more = reply.answer().more;
  }
  co_return count;
}

Task<> Engine::shorten_key_window(std::string stream, Nanos window) {
  co_await ask({.kind = machine::Kind::kShortenKeyWindow, .key = bytes_in(stream), .time = window});
  co_return Done{};
}

}  // namespace ringroad::gateway
