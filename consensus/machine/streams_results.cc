// What remains of a job that has ended: its result for the submitter, its result by its id, and its
// dead letter. Also the command that changes a queue's rules.
#include <algorithm>

#include "consensus/machine/entries.h"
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

// With `staged`, there is one end, whose result is in pieces.
void Streams::deliver_results(Bytes queue, std::span<const Settlement> ends, Bytes staged,
                              Index index, Nanos now) {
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
          keep_result(stream, job.result, pieces_bytes, now);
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

void Streams::keep_result(Stream& results, Bytes result, std::uint64_t pieces_bytes, Nanos now) {
  const std::uint64_t id = job_id_of(result);
  JobIds& ids = tables_.ids;
  tables_.work.add(kLookupWork);
  if (!append(results, result, pieces_bytes, now, kResultBytesMin) || id == 0 ||
      ids.enter(results.id, id, results.last)) {
    return;
  }
  if (ids.position_of(results.id, id) == 0) return;  // the table of ids is full
  ids.forget(results.id, id);                        // a dead letter was submitted again
  (void)ids.enter(results.id, id, results.last);
}

// ---- dead letters ----

// The leader proposes it again while the job is spent, so a refusal loses nothing.
Answer Streams::bury(Map::Iterator at, const Request& request, Index index, Nanos now) {
  const auto [end, letter] = item_in<Burial>(request.value);
  const StreamId id = at->second.id;
  const JobRecord* const job = tables_.jobs.find({id, end.position});
  if (id.value != request.after || job == nullptr || !job->is_spent || request.key.size() <= 2)
    return {.status = Status::kStale};
  const std::uint64_t counted_bytes = counted_pieces_bytes(at->second, end.position);
  const Blob pieces = pieces_name(id, end.position);
  const Stream* const large = find(pieces.bytes());
  const std::uint64_t pieces_bytes = large == nullptr ? 0 : large->bytes;
  const std::string dead = with_prefix("d/", request.key);
  program_ = at->second.creator;
  const auto letters = find_or_make(bytes_in(dead), {}, index);
  if (letters == map_.end()) return {.status = Status::kNoRoom};
  // A command can make only one stream, since its index is the id. The results may need one too.
  if (letters->second.id.value == index.value) return {.status = Status::kStale};
  const Answer kept = change(letters, [&](Stream& stream) {
    if (!append(stream, letter.payload, pieces_bytes, now))
      return Answer{.status = Status::kNoRoom};
    const std::uint64_t job_id = job_id_of(letter.payload);
    if (job_id != 0 && !index_last_job(stream, job_id)) stream.unindexed_until = stream.last;
    return Answer{};
  });
  if (kept.status != Status::kOk) return kept;
  if (pieces_bytes != 0) take_over(pieces.bytes(), bytes_in(dead));
  change(map_.find(request.key), [&](Stream& queue) {
    return Answer{.more = Queue(queue, tables_, news_, now).cancel(end.position, counted_bytes)};
  });
  if (!end.results.empty()) deliver_results(request.key, {&end, 1}, {}, index, now);
  return {};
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
