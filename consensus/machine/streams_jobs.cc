// The index's commands about jobs, which follow queue.h or level2_queue.h, and the rows of level 4.
#include <algorithm>

#include "consensus/machine/dispatch.h"
#include "consensus/machine/level2_queue.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/stream_names.h"
#include "consensus/machine/streams.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// Most jobs in a row have one worker, so its lease is looked up once.
std::vector<std::uint64_t> lost_jobs(const Stream& queue, Nanos uptime, const Leases& leases) {
  std::vector<std::uint64_t> lost;
  LeaseId living, restarting;
  for (const auto& [position, hold] : queue.held) {
    const bool is_late = hold.due <= uptime;
    if (is_late && (hold.lease == restarting || leases.is_restarting(hold.lease, uptime))) {
      restarting = hold.lease;
    } else if (is_late || (hold.lease != living && leases.find(hold.lease) == nullptr)) {
      lost.push_back(position);
    } else {
      living = hold.lease;
    }
  }
  return lost;
}

bool is_on_clock(Nanos time) { return time >= Nanos{} && time <= kClockMax + kKeptTimeMax; }

}  // namespace

// ---- jobs ----

std::uint64_t Streams::room_for_jobs(const Stream& queue) const {
  const Shares& shares = tables_.shares;
  const std::uint64_t limit = shares.limit(StateTable::kRunningJobs),
                      used = shares.used(StateTable::kRunningJobs);
  const std::uint64_t free = used < limit ? limit - used
                             : shares.admits(queue.id.value, StateTable::kRunningJobs)
                                 ? (with_reserve(limit) - used) / 2
                                 : 0;
  const std::uint64_t room = std::min(kQueueOpenJobsMax - queue.open_jobs(), free);
  return room == 0 && queue.held.empty() ? 1 : room;
}

bool Streams::has_jobs_for(const Stream& stream, LeaseId lease, Nanos now,
                           const Leases& leases) const {
  const std::uint64_t room = std::min<std::uint64_t>(room_for_jobs(stream), 1);
  if (!stream.is_scheduled) return level2::jobs_to_take(stream, room) > 0;
  return next_jobs(stream, tables_, lease, room, now, leases).jobs.count > 0;
}

std::uint64_t Streams::position_of_job(const Stream& stream, std::uint64_t id) const {
  const std::uint64_t position = tables_.ids.position_of(stream.id, id);
  return kept_from(stream, position).first == position ? position : 0;
}

// A job that is submitted again may still be in the run of its first submit.
bool Streams::index_last_job(const Stream& stream, std::uint64_t id) {
  JobIds& ids = tables_.ids;
  if (ids.enter(stream.id, id, stream.last)) return true;
  if (!tables_.shares.admits_row(stream.id.value, StateTable::kJobIds) ||
      position_of_job(stream, id) != 0)
    return false;
  ids.forget(stream.id, id);
  return ids.enter(stream.id, id, stream.last);
}

// An agent counts the ids for each queue up, so its jobs share a range.
void Streams::remember_job_id(Stream& queue, std::uint64_t id) {
  if (!rules().remembers_job_ids || id < kJobIdsFirst) return;
  std::vector<PositionRange>& ranges = queue.job_ids;
  const auto own = std::find_if(ranges.rbegin(), ranges.rend(), [id](const PositionRange& ids) {
    return ids.first <= id && id - 1 <= ids.last;
  });
  tables_.work.add(static_cast<std::uint64_t>(own - ranges.rbegin()) / 16);
  if (own != ranges.rend()) {
    own->last = std::max(own->last, id);
    std::rotate(ranges.rbegin(), own, own + 1);
    return;
  }
  if (ranges.size() == kIdRangesMax ||
      (!ranges.empty() && !tables_.shares.admits(queue.id.value, StateTable::kMemory))) {
    ranges.erase(ranges.begin());
  }
  ranges.push_back({id, id});
}

bool Streams::has_had_job(const Stream& queue, std::uint64_t id) const {
  tables_.work.add(queue.job_ids.size() / 16);
  return std::ranges::any_of(
      queue.job_ids, [id](const PositionRange& ids) { return ids.first <= id && id <= ids.last; });
}

Answer Streams::take(Map::Iterator at, const Request& request, Nanos now, const Leases& leases) {
  const Stream& queue = at->second;
  const bool is_claim = request.kind == Kind::kClaim;
  if (leases.find(request.lease) == nullptr) return {.status = Status::kLeaseUnknown};
  if (is_claim && queue.id.value != request.after) return {.status = Status::kNotFound};
  const std::uint64_t limit = request.limit, room = room_for_jobs(queue);
  if (!queue.is_scheduled) {
    const std::uint64_t most = std::min(level2::jobs_to_take(queue, room), limit);
    if (most == 0) return {};
    return change(at, [&](Stream& stream) { return level2::take(stream, request, now, most); });
  }
  // `await jobs` has no lease, and a take must agree with it.
  const LeaseId asker = is_claim ? request.lease : kNoLease;
  Claimed claimed = next_jobs(queue, tables_, asker, std::min(room, limit), now, leases);
  const Taken& jobs = claimed.jobs;
  StreamNews::Claim& news =
      news_.claim.emplace(at->first, request.lease, request.limit, jobs.count);
  if (jobs.count == 0) return {};
  const auto ticket = is_claim ? static_cast<std::uint32_t>(request.revision.value) : jobs.attempt;
  const std::uint64_t starting = is_claim ? request.position.value : jobs.count;
  const std::uint64_t ahead =
      request.value.empty() ? 0 : std::min(item_in<PositionItem>(request.value).position, starting);
  change(at, [&](Stream& stream) {
    // A job that may kill its worker starts only when a handler is free, so its attempt counts.
    Queue(stream, tables_, news_, now)
        .give_out(jobs, request.lease, ticket, starting - (claimed.runs_alone ? ahead : 0),
                  claimed.runs_alone ? 0 : ahead);
    return Answer{};
  });
  claimed.has_more = news.has_more = has_jobs_for(queue, asker, now, leases);
  return is_claim ? claimed.answer() : jobs.answer();
}

Answer Streams::settle(Map::Iterator at, const Request& request, Index index, Nanos now) {
  const StreamId id = at->second.id;
  if (id.value != request.after || !at->second.keep.is_queue) return {.status = Status::kNotFound};
  const bool checks_space = rules().ends_jobs_once && request.kind == Kind::kReport;
  const bool needs_space = checks_space && stores_result(request);
  if (needs_space) {
    if (const Status status = admit_results(request, index, now); status != Status::kOk)
      return {.status = status};
    at = map_.find(request.key);
  } else if (!checks_space && !bytes_staged(request.end)) {
    return {.status = Status::kCompacted};
  }
  const bool cancels = request.kind == Kind::kCancel, has_large = has_pieces(id);
  const auto apply = [&](Stream& stream, const Settlement& job) {
    if (!stream.is_scheduled) return level2::settle(stream, job, request.lease, now);
    Queue queue(stream, tables_, news_, now);
    const std::uint64_t pieces_bytes = has_large ? counted_pieces_bytes(stream, job.position) : 0;
    if (!cancels) return queue.settle(job, request.lease, pieces_bytes, index);
    const std::uint64_t job_id = request.revision.value;
    if ((job_id != 0 && position_of_job(stream, job_id) != job.position) ||
        !queue.cancel(job.position, pieces_bytes)) {
      return false;
    }
    if (rules().cancel_frees_key)
      tables_.keys.forget_job({id, job.position}, rules().ends_jobs_once);
    return true;
  };
  tables_.work.ensure(kBatchWork);
  Answer answer;
  std::vector<Settlement> with_results;
  change(at, [&](Stream& queue) {
    for_each_item<Settlement>(request.value, [&](const Settlement& job) {
      if (!apply(queue, job)) return true;
      ++answer.count;
      if ((cancels || ends_job(job.verdict)) && !job.results.empty()) with_results.push_back(job);
      return true;
    });
    if (!queue.is_scheduled) level2::drop_done_jobs(queue);
    return answer;
  });
  deliver_results(request.key, with_results, request.end, index, now, needs_space);
  return answer;
}

void Streams::check_workers(Map::Iterator at, Nanos now, const Leases& leases) {
  const Stream& queue = at->second;
  tables_.work.add(queue.held.size() / 2 + queue.workers.size() * kLookupWork);
  const std::vector<std::uint64_t> lost = lost_jobs(queue, tables_.uptime(now), leases);
  const auto has_jobs = [&] {
    return queue.is_scheduled && has_jobs_for(queue, kNoLease, now, leases);
  };
  // A healthy worker that is busy with calls claims nothing, and must still count as a peer.
  const bool keeps_healthy =
      rules().judges_workers &&
      (std::ranges::any_of(queue.workers,
                           [now](const auto& worker) { return !is_stale(worker.second, now); }) ||
       has_jobs());
  const bool forgets = std::ranges::any_of(queue.workers, [&](const auto& worker) {
    return is_forgotten(worker.first, worker.second, leases, now, keeps_healthy);
  });
  if (lost.empty() && !forgets) {
    if (has_jobs()) wake(at);  // a worker's turn may have come by time alone
    return;
  }
  change(at, [&](Stream& stream) {
    tables_.work.ensure(kStepWork / 2);
    Queue scheduled(stream, tables_, news_, now);
    for (const std::uint64_t position : lost) {
      if (!tables_.work.allows_more()) break;
      tables_.work.add(kRowWork);
      if (stream.is_scheduled) {
        scheduled.take_back(position, leases.find(stream.held.at(position).lease) == nullptr);
      } else {
        level2::take_back(stream, position);
      }
    }
    if (forgets) scheduled.forget_workers(leases, keeps_healthy);
    return Answer{};
  });
}

// ---- rows ----

void Streams::upgrade_queues() {
  for (auto at = map_.lower_bound(Bytes{}); at != map_.end(); ++at) {
    const bool has_ids = has_job_ids(text_in(at->first.bytes()));
    if (!has_ids && !at->second.keep.is_queue) continue;
    const Blob name = at->first;
    change(at, [&](Stream& stream) {
      if (has_ids) stream.unindexed_until = stream.last;
      if (stream.keep.is_queue) Queue(stream, tables_, news_, stream.used_at).upgrade();
      return Answer{};
    });
    at = map_.find(name);  // the pieces of finished jobs may have been dropped
  }
}

Stream* Streams::owner_of_row(StreamId id) {
  const auto name = names_.find(id);
  if (name != names_.end()) return &map_.change(map_.find(name->second));
  removed_.insert(id);
  return nullptr;
}

bool Streams::accept_row(const EntryKey& last, std::uint64_t first) {
  Stream* const stream = owner_of_row(last.first);
  if (stream == nullptr) return true;
  stream->deleted_entries += last.second + 1 - first;
  const bool are_letters =
      rules().deletes_dead_letters && text_in(names_.at(stream->id).bytes()).starts_with("d/");
  return (stream->is_scheduled || stream->is_indexed() || are_letters) && stream->first < first &&
         first <= last.second && last.second <= stream->last &&
         (stream->next < first || stream->next > last.second) &&
         tables_.deleted.from(stream->id, first - 1).first == kEndOfStream &&
         stream->held.lower_bound(first) == stream->held.upper_bound(last.second);
}

bool Streams::accept_row(const EntryKey& job, const JobRecord& record) {
  const bool is_undated = record.phase == JobRecord::Phase::kUndated;
  if (!is_on_clock(record.due) || (is_undated && record.due > kKeptTimeMax)) return false;
  if ((record.is_spent && record.phase != JobRecord::Phase::kReady) ||
      (!rules().keeps_spent && (record.is_spent || record.excused != 0))) {
    return false;
  }
  const Stream* const queue = owner_of_row(job.first);
  return queue == nullptr ||
         (queue->is_scheduled && (job.second != queue->next || rules().bounds_work) &&
          job.second <= queue->last && kept_from(*queue, job.second).first == job.second &&
          queue->held.contains(job.second) == (record.phase == JobRecord::Phase::kHeld));
}

bool Streams::accept_row(const EntryKey& id, PositionRange positions) {
  const Stream* const stream = owner_of_row(id.first);
  return positions.first >= 1 && positions.first <= positions.last &&
         tables_.ids.position_of(id.first, id.second) == 0 &&
         (stream == nullptr || positions.last <= stream->last);
}

bool Streams::accept_row(const IdempotencyKeys::Key& key, const IdempotencyRecord& record) {
  const Stream* const stream = owner_of_row(key.first);
  return is_on_clock(record.expires_at) && (stream == nullptr || record.position <= stream->last);
}

}  // namespace ringroad::machine
