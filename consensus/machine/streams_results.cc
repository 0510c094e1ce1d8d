// What remains of a job that has ended: its result for the submitter, its result by its id, and its
// dead letter. Also the command that changes a queue's rules.
//
// Invariant from level 8 on: the command that takes a job out of its queue stores all of these, or
// is refused as a whole. Only an end without a result is never refused, so it may go unrecorded.
#include <algorithm>

#include "consensus/machine/entries.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/retention.h"
#include "consensus/machine/streams.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// A queue's kept results may take this part of its own limit, in addition to it.
constexpr std::uint64_t kResultsPart = 4;
// Each result counts at least this much, which bounds the memory of their ids.
constexpr std::uint64_t kResultBytesMin = 1024;

std::string with_prefix(std::string_view prefix, Bytes queue) {
  return std::string(prefix).append(text_in(queue).substr(2));
}

// Old results give way long before their ids could take memory that other data needs.
bool must_give_way(const Stream& results, const StreamTables& tables) {
  constexpr std::uint64_t kFewIds = 4096;
  const Shares& shares = tables.shares;
  const auto is_scarce = [&](StateTable table) {
    return shares.used(table) >= shares.limit(table) / 3 * 2;
  };
  return (is_scarce(StateTable::kMemory) || is_scarce(StateTable::kJobIds)) &&
         results.spans.size() > 2 &&
         shares.used_by(results.id.value, StateTable::kJobIds) > kFewIds &&
         !tables.tasks.has(results.id, TaskKind::kDropRows);
}

}  // namespace

Answer Streams::set_queue(Map::Iterator at, const Request& request, Nanos now) {
  if (!at->second.is_scheduled || at->second.is_inbox) return {.status = Status::kBadRequest};
  change(at, [&](Stream& queue) {
    Queue(queue, tables_, news_, now).set_rules(item_in<QueueRules>(request.value), request.limit);
    return Answer{};
  });
  (void)results_of(request.key, {}, now);
  return {};
}

// ---- results ----

// Their stream follows the queue's settings, and goes with the queue.
Streams::Map::Iterator Streams::results_of(Bytes queue_name, Index index, Nanos now) {
  if (!rules().keeps_results || !text_in(queue_name).starts_with("q/")) return map_.end();
  const std::string name = with_prefix(kEndedPrefix, queue_name);
  const Stream* const queue = find(queue_name);
  auto at = map_.find(bytes_in(name));
  if (queue == nullptr || queue->rules.results_age == Nanos{}) {
    if (at != map_.end()) remove(at);
    return map_.end();
  }
  const Keep keep{.is_temporary = true,
                  .copies = queue->keep.copies,
                  .bytes_max = std::max<std::uint64_t>(queue->keep.bytes_max / kResultsPart, 1),
                  .age_max = queue->rules.results_age};
  if (at == map_.end() && index != Index{}) {
    program_ = queue->creator;
    return find_or_make(bytes_in(name), keep, index);
  }
  if (at == map_.end() || at->second.keep.is_queue) return map_.end();
  if (at->second.keep != keep) configure(at, keep, now);
  return map_.find(bytes_in(name));
}

bool Streams::stores_result(const Request& report) const {
  const Stream* const queue = find(report.key);
  if (report.kind != Kind::kReport || queue == nullptr || queue->id.value != report.after)
    return false;
  const bool keeps_results = !queue->is_inbox && queue->rules.results_age != Nanos{};
  bool stores = false;
  for_each_item<Settlement>(report.value, [&](const Settlement& job) {
    stores = has_result(job) && (keeps_results || text_in(job.results) != kNoSubmitter) &&
             keeps(*queue, tables_, job.position);
    return !stores;
  });
  return stores;
}

// A submitter's stream always has space, since it drops its oldest results.
Status Streams::admit_results(const Request& report, Index index, Nanos now) {
  const bool has_submitter = text_in(item_in<Settlement>(report.value).results) != kNoSubmitter;
  const std::string second = std::string(text_in(report.end)).append(kSecondCopy);
  const auto results = results_of(report.key, index, now);
  if (results != map_.end()) {
    const StreamId id = results->second.id;
    if (!tables_.shares.admits_row(id.value, StateTable::kJobIds) &&
        must_give_way(results->second, tables_)) {
      change(results, [](Stream& stream) {
        drop_span(stream);
        return Answer{};
      });
    }
    if (!tables_.shares.admits_row(id.value, StateTable::kJobIds)) return Status::kNoRoom;
  } else if (text_in(report.key).starts_with("q/") &&
             find(report.key)->rules.results_age != Nanos{}) {
    return Status::kNoRoom;
  }
  const bool has_pieces =
      report.end.empty() ||
      (bytes_staged(report.end) && (!has_submitter || bytes_staged(bytes_in(second))));
  return has_pieces ? Status::kOk : Status::kCompacted;
}

// With `staged`, there is one end, whose result is in pieces.
void Streams::deliver_results(Bytes queue, std::span<const Settlement> ends, Bytes staged,
                              Index index, Nanos now, bool are_admitted) {
  for (const Settlement& job : ends) {
    if (!rules().keeps_results || text_in(job.results) != kNoSubmitter)
      append_result(job, staged, now);
  }
  const auto results = ends.empty() ? map_.end() : results_of(queue, index, now);
  const std::string second = std::string(text_in(staged)).append(kSecondCopy);
  if (results != map_.end()) {
    const Bytes pieces = staged.empty() || find(staged) != nullptr ? staged : bytes_in(second);
    const std::uint64_t pieces_bytes = bytes_staged(pieces).value_or(0);
    const Blob name = results->first;
    change(results, [&](Stream& stream) {
      if (must_give_way(stream, tables_)) drop_span(stream);
      for (const Settlement& job : ends) {
        if (text_in(job.results) != kDiscardedResult)
          keep_result(stream, job.result, pieces_bytes, now, are_admitted);
      }
      return Answer{};
    });
    if (pieces_bytes != 0) take_over(pieces, name.bytes());
  }
  if (staged.empty() || !rules().keeps_results) return;
  for (const Bytes unused : {staged, bytes_in(second)}) {
    if (const auto at = map_.find(unused); at != map_.end()) remove(at);
  }
}

void Streams::append_result(const Settlement& job, Bytes staged, Nanos now) {
  const auto results = map_.find(job.results);
  const std::string_view name = text_in(job.results);
  if (results == map_.end() || results->second.index.is_on || name.starts_with(kPiecesPrefix) ||
      name.starts_with(kStagedPrefix)) {
    return;
  }
  const std::uint64_t pieces_bytes = bytes_staged(staged).value_or(0);
  const Answer kept = change(results, [&](Stream& stream) {
    return Answer{.more = append(stream, job.result, pieces_bytes, now)};
  });
  if (kept.more && !staged.empty()) take_over(staged, job.results);
}

void Streams::keep_result(Stream& results, Bytes result, std::uint64_t pieces_bytes, Nanos now,
                          bool is_admitted) {
  const std::uint64_t id = job_id_of(result);
  JobIds& ids = tables_.ids;
  tables_.work.add(kLookupWork);
  if (!append(results, result, pieces_bytes, now, kResultBytesMin) || id == 0 ||
      ids.enter(results.id, id, results.last, is_admitted)) {
    return;
  }
  if (ids.position_of(results.id, id) == 0) return;  // the table of ids is full
  ids.forget(results.id, id);                        // a dead letter was submitted again
  (void)ids.enter(results.id, id, results.last, is_admitted);
}

// ---- dead letters ----

// After a refusal the job stays, and the leader or its worker tries again.
Answer Streams::bury(Map::Iterator at, const Request& request, Index index, Nanos now) {
  const auto [end, letter] = item_in<Burial>(request.value);
  const StreamId id = at->second.id;
  if (id.value != request.after || request.key.size() <= 2 ||
      !may_bury(at->second, tables_, request, end)) {
    return {.status = Status::kStale};
  }
  const bool is_of_leader = request.kind == Kind::kBury;
  const std::uint64_t counted_bytes = counted_pieces_bytes(at->second, end.position);
  const Blob pieces = is_of_leader ? pieces_name(id, end.position) : Blob(request.end);
  if (!bytes_staged(request.end)) return {.status = Status::kCompacted};
  const Stream* const large = find(pieces.bytes());
  const std::uint64_t pieces_bytes = large == nullptr ? 0 : large->bytes;
  const std::string dead = with_prefix("d/", request.key);
  program_ = at->second.creator;
  const auto letters = find_or_make(bytes_in(dead), {}, index);
  if (letters == map_.end()) return {.status = Status::kNoRoom};
  // A command can make only one stream, since its index is the id. The results may need one too.
  if (letters->second.id.value == index.value)
    return {.status = is_of_leader ? Status::kStale : Status::kOk};
  const Answer kept = change(letters, [&](Stream& stream) {
    if (!append(stream, letter.payload, pieces_bytes, now))
      return Answer{.status = Status::kNoRoom};
    const std::uint64_t job_id = job_id_of(letter.payload);
    if (job_id != 0 && !index_last_job(stream, job_id)) stream.unindexed_until = stream.last;
    return Answer{};
  });
  if (kept.status != Status::kOk) return kept;
  if (pieces_bytes != 0) take_over(pieces.bytes(), bytes_in(dead));
  change(map_.find(request.key), [&](Stream& stream) {
    Queue queue(stream, tables_, news_, now);
    return Answer{.more = request.lease == kNoLease
                              ? queue.cancel(end.position, counted_bytes)
                              : queue.settle(end, request.lease, counted_bytes, index)};
  });
  if (!end.results.empty()) deliver_results(request.key, {&end, 1}, {}, index, now);
  return {.count = is_of_leader ? 0U : 1U};
}

// Of jobs that are in their queue again, so that none is in both places.
void Streams::delete_letters(Bytes queue, std::span<const std::uint64_t> ids, Nanos now) {
  if (ids.empty() || queue.size() <= 2) return;
  const auto at = map_.find(bytes_in(with_prefix("d/", queue)));
  if (at == map_.end() || at->second.keep.is_queue) return;
  change(at, [&](Stream& letters) {
    for (const std::uint64_t id : ids) {
      if (const std::uint64_t position = position_of_job(letters, id))
        Entries(letters, tables_, news_, now).erase({position, position}, 0);
    }
    return Answer{};
  });
}

Answer Streams::delete_letter(Map::Iterator at, const Request& request, Nanos now) {
  const std::uint64_t position = request.position.value;
  if (!text_in(request.key).starts_with("d/") || at->second.keep.is_queue)
    return {.status = Status::kBadRequest};
  if (at->second.id.value != request.after || !keeps(at->second, tables_, position))
    return {.status = Status::kNotFound};
  return change(at, [&](Stream& letters) {
    Entries(letters, tables_, news_, now).erase({position, position}, 0);
    return Answer{};
  });
}

}  // namespace ringroad::machine
