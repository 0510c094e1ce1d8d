#include "consensus/machine/machine.h"

#include <algorithm>
#include <charconv>

#include "consensus/machine/batch_items.h"
#include "consensus/machine/key_mirror.h"
#include "consensus/machine/renewal_item.h"
#include "consensus/machine/routes.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

StreamId mark_in(const KeyRecord& record) {
  const std::string_view text = text_in(record.value.bytes());
  StreamId newest;
  std::from_chars(text.data(), text.data() + text.size(), newest.value);
  return newest;
}

State::State(const Limits& l) : limits(l) {
  RR_CHECK(is_valid(limits));
  sessions.map().count_work_in(work());
}
State::~State() = default;

void State::raise_level(Level to) {
  level = std::max(level, to);
  streams.set_rules(rules_of(level));
}

void Machine::pass(Index index) {
  if (is_halted_) return;
  RR_CHECK(index == next(state_->applied));
  state_->applied = index;
}

Answer Machine::apply(Index index, Term term, Bytes payload) {
  if (is_halted_) return {.status = Status::kHalted};
  RR_CHECK(index == next(state_->applied));
  state_->streams.forget_news();
  state_->shares().set_refused(std::nullopt);
  state_->work().add(kRowWork + payload.size() / 64);
  state_->work().begin(kStepWork);
  Answer answer;
  if (!payload.empty()) {
    Request request;
    answer.status = decode(payload, state_->level, request);
    if (answer.status == Status::kUnsupported && state_->has_batches() && needs_batches(request))
      answer.status = decode(payload, kLevelKnown, request);
    const std::uint64_t events = state_->registry.history().events().last();
    const std::uint64_t events_bytes = state_->registry.history().memory_bytes();
    if (answer.status == Status::kOk) answer = execute(request, index, term);
    if (is_halted_) return answer;
    if (answer.status == Status::kOk && rules().remembers_followers &&
        (request.kind == Kind::kRaiseLevel || text_in(request.key).starts_with(kFollowerMarks))) {
      import_marks();
    }
    const Streams& streams = state_->streams;
    if (streams.has_buckets() || !streams.news().keys.empty()) mirror_keys(*state_, events);
    if (state_->registry.history().events().last() != events)
      state_->registry.limit_history(events_bytes);
    stream_changes_.note(streams.news(), index, answer.status == Status::kNoRoom);
  }
  state_->applied = index;
  if (!answer.repeated) answer.revision = revision();
  return answer;
}

Answer Machine::execute(const Request& request, Index index, Term term) {
  switch (request.kind) {
    case Kind::kAdvanceClock:
      return advance_clock(request, term);
    case Kind::kRaiseLevel:
      return raise_level(request);
    case Kind::kNameHistory:
      return name_history(request, {term, index});
    case Kind::kDescribeMember:
      return describe_member(request);
    case Kind::kLimitState:
      return limit_state(request);
    case Kind::kReportClock:
      return report_clock(request, term);
    case Kind::kTakeDigest:
      return {};  // the replica's work
    case Kind::kOpenSession:
      return state_->sessions.open(ClientId{state_->cluster.number_base + index.value},
                                   request.time);
    case Kind::kKeepSession:
      return state_->sessions.keep(request.session);
    case Kind::kCloseSession:
      return state_->sessions.close(request.session);
    default:
      break;
  }
  if (is_query(request.kind)) return {.status = Status::kBadRequest};
  if (request.session == kNoClient) return execute_once(request, index);
  return state_->sessions.once(request, [&] {
    Answer answer = execute_once(request, index);
    answer.revision = revision();
    return answer;
  });
}

bool Machine::has_memory_for(const Request& write) const {
  return state_->registry.has_memory_for(write.key, write.value.size()) ||
         replaces_bucket_value(*state_, write.key, write.value.size());
}

Answer Machine::execute_once(const Request& request, Index index) {
  Registry& registry = state_->registry;
  if (writes_value(request) && !has_memory_for(request)) return {.status = Status::kNoRoom};
  switch (request.kind) {
    case Kind::kPut:
      return registry.put(request);
    case Kind::kDelete:
      return registry.erase(request, rules().spares_record_keys);
    case Kind::kCompareAndSwap:
      return registry.compare_and_swap(request);
    case Kind::kGrantLease:
      return registry.grant(LeaseId{state_->cluster.number_base + index.value}, request.time);
    case Kind::kKeepLease:
      return registry.keep(request.lease);
    case Kind::kKeepLeases:
      for_each_item<RenewalItem>(request.value, [&](const RenewalItem& renewal) {
        (void)registry.keep(renewal.lease);
        return true;
      });
      return {};
    case Kind::kRevokeLease:
      return registry.revoke(request.lease);
    case Kind::kPutBatch:
      return put_batch(request);
    case Kind::kAppend:
    case Kind::kAppendBatch:
      return append_to_log(*state_, request, index);
    case Kind::kJumpRevision:
      return jump_revision(request);
    case Kind::kHoldLeases:
      return hold_leases(request);
    case Kind::kPutWhile: {
      const KeyRecord* const guard = registry.keys().find(request.end);
      const bool holds = guard != nullptr && guard->created == request.revision;
      return holds ? registry.put(request) : Answer{.status = Status::kCompareFailed};
    }
    default:  // execute() has dealt with all but those of streams
      return rules().stores_ordered_log && text_in(request.key) == kOrderedLogStream
                 ? change_ordered_stream(*state_, request, index)
                 : execute_by_subject(*state_, request, index);
  }
}

// Each put takes the next revision.
Answer Machine::put_batch(const Request& batch) {
  Answer stored{.value = next(revision()).value}, latest;
  KeyTable::Place previous = state_->registry.before_batch();
  stored.more = !for_each_write(batch, [&](const Request& put) {
    latest = has_memory_for(put) ? state_->registry.put_next(put, previous)
                                 : Answer{.status = Status::kNoRoom};
    stored.count += latest.status == Status::kOk ? 1 : 0;
    return latest.status == Status::kOk;
  });
  return stored.count > 0 ? stored : latest;
}

// A session remembers only the first revision.
std::size_t Machine::describe_puts(const Answer& answer, std::span<std::byte> to) const {
  const History& history = state_->registry.history();
  AnswerWriter writer(to);
  std::uint64_t at = history.first_from(Revision{answer.value});
  for (std::uint64_t i = 0; i < answer.count; ++i) {
    const bool is_kept =
        at <= history.events().last() && history.events().at(at).revision.value == answer.value + i;
    RR_CHECK(writer.add(PositionItem{is_kept ? history.events().at(at++).version : 0}));
  }
  return writer.finish(Kind::kPutBatch, answer);
}

Answer Machine::advance_clock(const Request& request, Term term) {
  if (request.term != term) return {.status = Status::kStale};
  const Nanos clock = std::min(request.time + state_->streams.tables().downtime, kClockMax);
  state_->clock = std::max(state_->clock, clock);
  state_->registry.on_clock(state_->uptime(), rules());
  state_->sessions.on_clock(state_->uptime(), state_->registry.absences());
  state_->streams.on_clock(state_->clock, state_->registry.leases());
  continue_tasks(*state_);
  has_backlog_ = state_->work().has_postponed();
  return {.value = static_cast<std::uint64_t>(state_->uptime().count)};
}

Answer Machine::raise_level(const Request& request) {
  if (request.level > known_) {
    is_halted_ = true;
    return {.status = Status::kHalted};
  }
  const bool stored_by_subject = rules().stores_by_subject;
  state_->raise_level(request.level);
  if (!stored_by_subject && rules().stores_by_subject) tell_publishers(*state_, {});
  return {.value = state_->level.value};
}

// Level 7 keeps subscriptions as keys. An entry that writes one may follow the level's rise.
void Machine::import_marks() {
  Registry& registry = state_->registry;
  for (;;) {
    const auto at = registry.keys().map().lower_bound(bytes_in(kFollowerMarks));
    if (at == registry.keys().map().end() ||
        !text_in(at->first.bytes()).starts_with(kFollowerMarks))
      return;
    const Blob key = at->first;
    const std::string_view text = text_in(key.bytes()).substr(kFollowerMarks.size());
    const std::size_t space = text.find(' ');
    if (space - 1 < kFollowerNameBytesMax && text.size() - space - 2 < kFollowerNameBytesMax)
      state_->streams.import_mark(text.substr(0, space), text.substr(space + 1),
                                  mark_in(at->second));
    (void)registry.erase({.key = key.bytes()});
  }
}

std::size_t Machine::tidy() {
  readings_.limit_memory(*state_);
  std::size_t rows = 0;
  for_each_table(state_->streams.tables(),
                 [&](auto, auto& table) { rows += table.map().tidy(kTidyMax); });
  return rows + state_->registry.tidy(kTidyMax) + state_->sessions.map().tidy(kTidyMax) +
         state_->streams.map().tidy(kTidyMax);
}

}  // namespace ringroad::machine
