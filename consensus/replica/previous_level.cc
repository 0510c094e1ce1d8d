#include "consensus/replica/previous_level.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "consensus/machine/index_items.h"
#include "consensus/machine/queue.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

std::vector<std::byte> bytes_of_request(const machine::Request& request) {
  std::vector<std::byte> bytes(machine::encoded_bytes(request));
  machine::encode(request, bytes);
  return bytes;
}

// Whether the topic was made after the follower had subscribed to it.
bool is_newer_than_mark(const machine::State& state, const machine::Request& seek) {
  const machine::Stream* const topic = state.streams.find(seek.key);
  if (topic == nullptr) return false;
  const machine::KeyTable& keys = state.registry.keys();
  const auto has_prefix = [&](std::string_view prefix) {
    const auto at = keys.map().lower_bound(bytes_in(prefix));
    return at != keys.map().end() && text_in(at->first.bytes()).starts_with(prefix);
  };
  bool is_newer = false;
  std::string prefix(kFollowerMarks);
  for_each_pattern_of(text_in(seek.key).substr(2), prefix, has_prefix, [&](std::string_view key) {
    const auto* const mark = keys.find(bytes_in(std::string(key).append(text_in(seek.end))));
    is_newer |= mark != nullptr && topic->id > machine::mark_in(*mark);
  });
  return is_newer;
}

// Level 7 has no subscriptions. It marks the newest stream in a key, which the machine imports when
// the level rises. Until then, a follower begins a newer topic at its first position.
std::vector<std::byte> seek_with_marks(const machine::State& state,
                                       const machine::Request& request) {
  if (!request.has(machine::kIfAbsent) || !text_in(request.key).starts_with("t/")) return {};
  if (!request.has(machine::kOfRange)) {
    machine::Request from_first = request;
    from_first.position = machine::LogPosition{1};
    return is_newer_than_mark(state, request) ? bytes_of_request(from_first)
                                              : std::vector<std::byte>();
  }
  const std::string key = std::string(kFollowerMarks)
                              .append(text_in(request.key).substr(2))
                              .append(" ")
                              .append(text_in(request.end));
  const std::string newest = absl::StrCat(state.applied.value);
  return bytes_of_request({.kind = machine::Kind::kCompareAndSwap,
                           .flags = machine::kIfAbsent,
                           .session = request.session,
                           .number = request.number,
                           .answered = request.answered,
                           .key = bytes_in(key),
                           .value = bytes_in(newest)});
}

// At level 7 a job has started or not, and only its attempts make it spent.
std::vector<std::byte> report_with_old_verdicts(machine::Request report) {
  using machine::Verdict;
  std::vector<std::byte> value;
  machine::for_each_item<machine::Settlement>(report.value, [&](machine::Settlement job) {
    if (job.verdict == Verdict::kSpent) job.verdict = Verdict::kRetry;
    if (job.verdict > Verdict::kRejected) job.verdict = Verdict::kWorking;
    machine::append_item(job, value);
    return true;
  });
  report.value = value;
  return bytes_of_request(report);
}

// Level 7 needs up to three commands: it creates the dead letters, stores the letter under a key,
// and ends the job. The client repeats its request, and gets the next one each time.
std::vector<std::byte> next_step_of_burial(const machine::State& state,
                                           const machine::Request& request) {
  using machine::Kind;
  constexpr Nanos kKeyWindow = seconds(600);
  const auto [end, letter] = machine::item_in<machine::Burial>(request.value);
  const std::string dead = std::string("d").append(text_in(request.key).substr(1));
  const std::string key = absl::StrCat(request.after, " ", end.position);
  const machine::Streams& streams = state.streams;
  const machine::Stream *const queue = streams.find(request.key), *const letters =
                                                                      streams.find(bytes_in(dead));
  const bool may_bury = queue != nullptr && queue->id.value == request.after &&
                        machine::may_bury(*queue, streams.tables(), request, end);
  machine::Request step{.session = request.session,
                        .number = request.number,
                        .answered = request.answered,
                        .key = bytes_in(dead)};
  std::vector<std::byte> value;
  if (may_bury && letters == nullptr) {
    step.kind = Kind::kDeclare;
    step.flags = machine::kIfAbsent;
    machine::append_item(machine::Keep{}, value);
  } else if (may_bury &&
             streams.tables().keys.find({letters->id, machine::Blob(bytes_in(key))}) == nullptr) {
    step.kind = Kind::kPost;
    step.end = request.end;
    machine::append_item(machine::PostItem{letter.payload, bytes_in(key), kKeyWindow}, value);
  } else {
    step.kind = request.lease == machine::kNoLease ? Kind::kCancel : Kind::kReport;
    step.key = request.key;
    step.lease = request.lease;
    step.after = may_bury ? request.after : UINT64_MAX;  // no queue has that id: kNotFound
    machine::Settlement ending = end;
    if (step.kind == Kind::kCancel) ending.verdict = machine::Verdict::kDead;
    machine::append_item(ending, value);
  }
  step.value = value;
  return bytes_of_request(step);
}

}  // namespace

std::vector<std::byte> for_previous_level(const machine::State& state,
                                          const machine::Request& request) {
  const machine::Rules& rules = state.rules();
  if (request.kind == machine::Kind::kSeek && !rules.remembers_followers)
    return seek_with_marks(state, request);
  if (request.kind == machine::Kind::kIndex && !rules.stores_by_subject) {
    machine::Request older = request;
    older.flags = 0;
    older.value = older.value.first(older.value.size() - machine::subjects_in(older.value).size());
    return bytes_of_request(older);
  }
  if (request.kind == machine::Kind::kErase && !rules.erases_payloads) {
    machine::Request older = request;
    older.flags = 0;
    return bytes_of_request(older);
  }
  if (request.kind == machine::Kind::kClaim && !rules.tracks_starts) {
    machine::Request older = request;
    older.value = {};
    return bytes_of_request(older);
  }
  if (request.kind == machine::Kind::kAcknowledge && request.lease != machine::kNoLease &&
      !rules.binds_groups) {
    machine::Request older = request;
    older.lease = machine::kNoLease;
    return bytes_of_request(older);
  }
  if (request.kind == machine::Kind::kReport && !rules.tracks_starts)
    return report_with_old_verdicts(request);
  if (request.kind == machine::Kind::kBuryJob && !rules.ends_jobs_once)
    return next_step_of_burial(state, request);
  return {};
}

}  // namespace ringroad::consensus
