// The rules by which the machine applies entries, as flags that follow from the cluster's level.
//
// A log keeps its entries through an upgrade, and each must do again what it did when it was
// written. So a level's rules never change once a release has it, and none can be removed. Only
// this file knows which level has which rule; the machine tests the flags. tests/compat replays a
// log of each release to a fixed digest.
//
// To change what an entry does, add a flag for kLevelKnown, or a kind of request (request.h).
#pragma once

#include "consensus/machine/ids.h"

namespace ringroad::machine {

inline constexpr Level kLevelFirst{1};    // release 0.1.0, and the Byzantine mode
inline constexpr Level kLevelStreams{2};  // 0.3.0
inline constexpr Level kLevelLosses{3};   // 0.4.0
inline constexpr Level kLevelJobs{4};     // 0.4.0
inline constexpr Level kLevelHistory{5};  // 0.5.0
inline constexpr Level kLevelBounds{6};   // 0.5.0
inline constexpr Level kLevelResults{7};  // 0.5.0
// The level of this release. Its rules may change until the release.
inline constexpr Level kLevelKnown{8};
// The level of the previous release, which every member knows. Raft serves no streams below it.
inline constexpr Level kLevelPrevious = kLevelResults;

struct Rules {
  bool has_streams = false;

  // A topic's spans stay small, so a lower limit keeps the newest entries that fit (retention.h).
  bool has_fine_spans = false;
  // An age drops nothing that a follower of a `wait` topic has not read.
  bool age_keeps_unread = false;

  // Queues follow queue.h. Before, they followed level2_queue.h.
  bool schedules_jobs = false;
  // The tables of stream_tables.h: ids of jobs, idempotency keys, subjects and groups.
  bool has_entry_tables = false;

  bool has_cluster_record = false;  // cluster_record.h

  // A command stops when its work is used up, and tasks continue it (work.h, tasks.h).
  bool bounds_work = false;
  // The state has a memory budget, and its tables have shares and reserves (shares.h).
  bool bounds_memory = false;
  // A snapshot names a subject only once (snapshot_records.h).
  bool packs_index = false;
  // A write to a bucket's key replaces that key's earlier writes in the same command.
  bool merges_key_writes = false;

  // Queues have settings, and keep their jobs' results. Single dead letters can be deleted.
  bool has_queue_settings = false;
  bool keeps_results = false;
  bool deletes_dead_letters = false;
  // A job or entry without attempts stays until it is buried or reported.
  bool keeps_spent = false;
  // A failure that may be the worker's fault uses no attempt (dispatch.h). A handler can also
  // postpone or reject a job, which does not count against its worker.
  bool judges_workers = false;
  bool cancel_frees_key = false;  // the job's idempotency key
  // Delays count the cluster's downtime, and leases outlast a planned restart (downtime.h).
  bool counts_downtime = false;

  // A full topic waits for its named followers, if Keep::keeps_unread() says so.
  bool keeps_unread = false;
  bool keeps_dead_letters = false;  // whatever their size
  // No entry exceeds its stream's limit, and without a limit a large one counts just its bytes.
  bool has_exact_limits = false;
  bool remembers_followers = false;  // subscriptions.h
  bool reports_gaps = false;         // to consumer groups
  // Only a stream's creator, an agent or the gateway, changes its settings (stream.h).
  bool has_creators = false;
  bool stores_by_subject = false;  // routes.h
  bool erases_payloads = false;    // of single entries, on request
  // One command ends a job, and stores its result or dead letter. Only the leader gets spent jobs.
  bool ends_jobs_once = false;
  // A job that may not have started, or whose result found no space, keeps its attempts (queue.h).
  bool tracks_starts = false;
  bool remembers_job_ids = false;  // so that an expired result differs from an unknown id
  bool binds_groups = false;       // a lease stands for a group's subscriber (group_tables.h)

  bool spares_record_keys = false;  // a range delete passes over them (record_keys.h)
  // A restart holds only agents' leases, and not their roles (absences.h).
  bool holds_only_agents = false;

  bool has_batches = false;         // and requests that follow each other (sessions.h)
  bool stores_ordered_log = false;  // as a stream (ordered_log.h)
  bool has_services = false;        // streams_services.cc
};

constexpr Rules rules_of(Level level) {
  return {.has_streams = level >= kLevelStreams,
          .has_fine_spans = level >= kLevelLosses,
          .age_keeps_unread = level >= kLevelLosses,
          .schedules_jobs = level >= kLevelJobs,
          .has_entry_tables = level >= kLevelJobs,
          .has_cluster_record = level >= kLevelHistory,
          .bounds_work = level >= kLevelBounds,
          .bounds_memory = level >= kLevelBounds,
          .packs_index = level >= kLevelBounds,
          .merges_key_writes = level >= kLevelBounds,
          .has_queue_settings = level >= kLevelResults,
          .keeps_results = level >= kLevelResults,
          .deletes_dead_letters = level >= kLevelResults,
          .keeps_spent = level >= kLevelResults,
          .judges_workers = level >= kLevelResults,
          .cancel_frees_key = level >= kLevelResults,
          .counts_downtime = level >= kLevelResults,
          .keeps_unread = level >= kLevelKnown,
          .keeps_dead_letters = level >= kLevelKnown,
          .has_exact_limits = level >= kLevelKnown,
          .remembers_followers = level >= kLevelKnown,
          .reports_gaps = level >= kLevelKnown,
          .has_creators = level >= kLevelKnown,
          .stores_by_subject = level >= kLevelKnown,
          .erases_payloads = level >= kLevelKnown,
          .ends_jobs_once = level >= kLevelKnown,
          .tracks_starts = level >= kLevelKnown,
          .remembers_job_ids = level >= kLevelKnown,
          .binds_groups = level >= kLevelKnown,
          .spares_record_keys = level >= kLevelKnown,
          .holds_only_agents = level >= kLevelKnown,
          .has_batches = level >= kLevelKnown,
          .stores_ordered_log = level >= kLevelKnown,
          .has_services = level >= kLevelKnown};
}

}  // namespace ringroad::machine
