// The record of one stream in the index (streams.h). It does not grow with the entries: it knows
// their sizes and ages only in spans (retention.h).
//
// Invariant of a queue: `first` is the lowest position that is not done. Each one from there to
// before `next` is held, returned or done.
#pragma once

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "consensus/machine/service_items.h"
#include "consensus/machine/stream_tables.h"

namespace ringroad::machine {

inline constexpr std::size_t kSpansMax = 1024, kSpansMin = 4;
// Beyond so many ranges of lost entries in one stream, the two closest are joined.
inline constexpr std::size_t kLostRangesMax = 4096;

inline constexpr std::size_t kIdRangesMax = 1024;

// A job that a worker has.
struct JobHold {
  enum class Phase : std::uint8_t {
    kReserved,  // `attempt` does not count yet
    kStarted,
    // From level 8 on. If the worker is lost, the job may have run, but gets another attempt.
    kAhead,
    kUnstored,  // it has kUnstoredTimeout at least
  };

  std::uint32_t attempt = 0;
  LeaseId lease;
  Nanos due;  // in uptime (downtime.h)
  // From level 4 on.
  std::uint32_t ticket = 0;  // tells this hold from the worker's earlier ones of the job
  Phase phase = Phase::kStarted;

  bool has_started() const { return phase != Phase::kReserved; }
};

// A lease that has worked on a queue lately.
struct WorkerRecord {
  // Since its last success. Retries are those with a delay of the handler's choice, from level 7
  // on.
  std::uint16_t failures = 0, retries = 0;
  Nanos seen_at;
};
inline constexpr std::size_t kQueueWorkersMax = 1024;

// The token bucket of a queue's rate limit. Each start takes one start interval of it.
struct StartCredit {
  Nanos time, filled_at;
  bool operator==(const StartCredit&) const = default;
};

// Entries that no member had: the last position of each range, with the first.
using LostRanges = absl::btree_map<std::uint64_t, std::uint64_t>;
// The position behind the range that has `position`; without one, `position` itself.
std::uint64_t lost_until(const LostRanges& lost, std::uint64_t position);

// Who has made an indexed stream. kUnknown: it got its index before level 8, and both may change
// it.
enum class Creator : std::uint8_t { kUnknown, kAgent, kGateway };

// Of a stream whose entries are in the EntryIndex (entries.h).
struct IndexState {
  bool is_on = false;
  Creator creator = Creator::kUnknown;
  Blob subjects;  // patterns with spaces between them (routes.h)
  // The entries that were erased from the files lie in this range. 0: there are none.
  std::uint64_t erased_first = 0, erased_last = 0;
  IndexRules rules;
  // Older entries that the index still lacks. Both 0: none.
  std::uint64_t backfill_from = 0, backfill_end = 0;
  std::uint64_t sweep_from = 0;  // from here on, entries may break the rules; 0: none does
  // A rollup that the sweep has to finish: it replaces the earlier entries of that subject, or all.
  std::uint64_t rollup_end = 0;
  Blob rollup_subject;
  Blob last_key;
  std::uint64_t last_time_ns = 0;
  std::uint64_t clock_zero_ns = 0;  // since 1970, as the latest writer's clock had it
  Blob mirrored_subjects;           // their prefix (key_mirror.h); follows from the name
};

struct Stream {
  struct Span {
    std::uint64_t last = 0, bytes = 0;
    Nanos begun, ended;
    std::uint64_t entries = 0;  // of a scheduled queue: those that are not deleted
  };
  // Requests of one publisher that keep their order, though several are under way.
  struct Row {
    std::uint64_t name = 0, entries = 0;
  };

  StreamId id;
  Keep keep;
  std::uint64_t first = 1, last = 0;
  std::uint64_t next = 1;  // of a queue: the first that was never given out
  Nanos used_at;
  std::vector<Span> spans;
  std::array<Row, kRowsMax> rows{};  // the one used last is the first
  absl::btree_map<std::uint64_t, JobHold> held;
  absl::btree_map<std::uint64_t, std::uint32_t> returned;   // with the attempts so far
  absl::btree_map<Blob, std::uint64_t, KeyLess> followers;  // with the position they read next
  std::uint64_t bytes = 0;                                  // follows from the spans
  LostRanges lost;
  std::uint64_t lost_entries = 0;  // since an operator last accepted them

  // A queue under the rules of level 4 (queue.h). Its `returned` is empty.
  bool is_scheduled = false;
  absl::btree_map<LeaseId, WorkerRecord> workers;
  std::uint64_t unindexed_until = 0;               // JobIds has the ids of all later entries
  std::uint64_t deleted_entries = 0;               // behind `first`; follows from DeletedRanges
  bool is_inbox = false, is_dead_letters = false;  // follow from the name
  // From level 7 on.
  QueueRules rules;
  StartCredit credit;
  // From level 8 on.
  std::vector<PositionRange> job_ids;  // of its submitters' jobs; the latest submitter is the last
  std::uint64_t unstored_jobs = 0;     // follows from `held`
  std::optional<ServiceRecord> service;

  IndexState index;
  std::uint32_t creator = 0;  // the stamp of that program (shares.h), from level 6 on

  // Then the index decides what goes, and one span only repeats its totals.
  bool is_indexed() const { return index.is_on && index.backfill_end == 0; }
  bool is_of_agents() const { return !index.is_on || index.creator == Creator::kAgent; }
  bool keeps_unread(const Rules& level) const { return level.keeps_unread && keep.keeps_unread(); }
  // As its publishers see it.
  WhenFull when_full(const Rules& level) const {
    if (is_dead_letters && level.keeps_dead_letters) return WhenFull::kRefuse;
    return keeps_unread(level) ? WhenFull::kWait : keep.when_full;
  }
  std::uint64_t entries() const { return last + 1 - first - deleted_entries; }
  std::uint64_t lost_until(std::uint64_t position) const {
    return machine::lost_until(lost, position);
  }
  std::uint64_t open_jobs() const { return held.size() + returned.size(); }
  // The bucket holds one start, and those of two readings of the clock.
  Nanos credit_max() const { return rules.start_interval + kClockStep * 2; }
  bool lacks_credit() const {
    return rules.start_interval != Nanos{} && credit.time < credit_max();
  }
  // How many jobs a pause and the rate limit allow now.
  std::uint64_t starts_allowed() const {
    if (rules.is_paused) return 0;
    return rules.start_interval == Nanos{} ? kEndOfStream
                                           : credit.time.count / rules.start_interval.count;
  }
  // The end of `followers` if there is none.
  decltype(followers)::const_iterator slowest() const;
};

// What the latest entry did. Payloads point into it.
struct StreamNews {
  struct Appended {
    StreamId stream;
    std::uint64_t position = 0;  // of the first
    EntryRun entries;
    std::uint64_t count = 1;
    Blob owned = {};  // a payload that the machine has made, and the log does not have
  };
  struct Changed {
    Blob name;
    StreamId stream;
    std::uint64_t first = 0;  // kAllGone: the stream was removed
  };
  // Behind the stream's first position, with the deleted entries next to them.
  struct Deleted {
    StreamId stream;
    PositionRange range;
  };
  // For the registry (key_mirror.h). Without a value the key goes.
  struct KeyWrite {
    std::string key;
    std::optional<std::string> value;
    StreamId bucket = {};  // whose entry has gone
  };
  // A worker has lost a job. kNoLease: the queue's timeout has changed, or the queue is gone.
  struct Revoked {
    StreamId queue;
    LeaseId worker;
  };
  struct Claim {
    Blob queue;
    LeaseId worker;
    std::uint32_t limit = 0, jobs = 0;
    bool has_more = false;
  };
  static constexpr std::uint64_t kAllGone = ~std::uint64_t{0};

  // Entries that follow each other in the command share one Appended.
  void add_entry(StreamId stream, std::uint64_t position, Bytes payload) {
    Appended* const last = appended.empty() ? nullptr : &appended.back();
    if (last != nullptr && last->stream == stream && last->position + last->count == position &&
        last->entries.extend(payload)) {
      ++last->count;
    } else {
      appended.push_back({stream, position, {payload, {}}});
    }
  }

  std::vector<Appended> appended;
  std::vector<Changed> changed;
  std::vector<Blob> made_or_renamed;  // the second by their former names
  std::vector<Deleted> deleted;
  std::vector<Deleted> erased;  // no file may keep the payloads of those that have gone
  std::vector<KeyWrite> keys;
  std::vector<Revoked> revoked;
  std::optional<Claim> claim;
  bool has_other_copies = false;  // a stream is kept by another number of members now
};

// The first entries in a row from that position on that the stream keeps. At its end, `first` is
// above `last`.
PositionRange kept_from(const Stream& stream, const StreamTables& tables, std::uint64_t position);
inline bool keeps(const Stream& stream, const StreamTables& tables, std::uint64_t position) {
  return position <= stream.last && kept_from(stream, tables, position).first == position;
}

}  // namespace ringroad::machine
