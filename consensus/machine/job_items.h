// What requests and answers of level 4 hold, in addition to stream_items.h. Little-endian:
//
//   post      has terms 1, zero 2, key size 1, payload size 4, delay 8 (ns), key window 8 (ns),
//             terms, key, payload
//   terms     rollup 1, size 4, time to live 8 (ns), expected last 8, expected last of the subject
//   8,
//             and with a size 2 each: subject, expected key, head of the mirrored value
//   position  8
//   job       position 8, state 1, zero 1, error size 2, attempts 4, ticket 4, lease 8,
//             due in 8 (ns), error
//
// Level 7 adds:
//
//   rules     is paused 1, and 8 (ns) each: start interval, backoff, longest backoff, results' age
//   queue     rules, delayed 8, deleted 8, name size 2, name
//   burial    settlement, entry
#pragma once

#include <optional>

#include "consensus/machine/stream_items.h"

namespace ringroad::machine {

inline constexpr std::size_t kIdempotencyKeyBytesMax = 255;
inline constexpr std::size_t kPostHeadBytes = 24;

// A payload has its id behind its time. 0: none.
inline std::uint64_t job_id_of(Bytes payload) {
  return payload.size() < 16 ? 0 : load_le<std::uint64_t>(&payload[8]);
}

// Drawn ids stay below 2^53 for readers of JSON, and above the counted ones in old stored data.
inline constexpr std::uint64_t kJobIdsFirst = 2'000'000'000'000'000;
// A job with such an idempotency key is a dead letter that is submitted again.
inline constexpr std::string_view kResubmitKeys = "ringroad.dead.";

inline constexpr std::size_t kSubjectBytesMax = 4096;
inline constexpr std::uint64_t kAnyPosition = ~std::uint64_t{0};

// Bytes with their size 2 in front.
template <typename C, typename B>
void code_sized(C& c, B& bytes, std::size_t bytes_max) {
  auto size = static_cast<std::uint16_t>(bytes.size());
  c.number(size);
  if constexpr (C::kReads) {
    c.require(size <= bytes_max);
    bytes = c.take(size);
  } else {
    c.bytes(bytes);
  }
}

template <typename C, typename N>
void code_duration(C& c, N& duration) {
  code_nanos(c, duration);
  if constexpr (C::kReads) c.require(duration >= Nanos{} && duration <= kKeptTimeMax);
}

// The earlier entries that a new one replaces.
enum class Rollup : std::uint8_t { kNone, kSubject, kAll };

// What a post asks of an indexed stream (entries.h).
struct PostTerms {
  Bytes subject = {};
  std::uint32_t size_bytes = 0;  // what it counts towards the stream's limit
  Rollup rollup = Rollup::kNone;
  Nanos time_to_live = {};  // 0: none of its own
  std::uint64_t expected_last = kAnyPosition, expected_of_subject = kAnyPosition;
  Bytes expected_key = {};  // of the last entry
  Bytes mirror_head = {};   // precedes the data in the registry (key_mirror.h)
};

template <typename C, Coded<PostTerms> T>
void code(C& c, T& t) {
  code_enum(c, t.rollup, 3);
  c.number(t.size_bytes);
  code_duration(c, t.time_to_live);
  c.number(t.expected_last);
  c.number(t.expected_of_subject);
  code_sized(c, t.subject, kSubjectBytesMax);
  code_sized(c, t.expected_key, kIdempotencyKeyBytesMax);
  code_sized(c, t.mirror_head, UINT16_MAX);
  if constexpr (C::kReads) c.require(!t.subject.empty());
}

// Why a post with terms, or a request of index_items.h, was refused: the `count` of kCompareFailed.
enum class Rejection : std::uint8_t {
  kNone,
  kOtherLast,  // `value` has the actual position, here and next
  kOtherLastOfSubject,
  kOtherLastKey,
  kEntriesFull,
  kBytesFull,
  kSubjectFull,
  kNoRollups,
  kSealed,
  kNoIndex,
  kOtherRecord,
  // Limits of the cluster.
  kIndexFull,
  kRegistryFull,
  kGroupsFull,
  kPiecesFull,
  kOtherCreator,  // it would change a stream that the other API has made
  kOverlap,       // a stream of the other API has that subject
};

constexpr Answer rejected(Rejection why, std::uint64_t value = 0) {
  return {
      .status = Status::kCompareFailed, .count = static_cast<std::uint32_t>(why), .value = value};
}
constexpr Rejection rejection_in(const Answer& answer) {
  return static_cast<Rejection>(answer.status == Status::kCompareFailed ? answer.count : 0);
}

// An entry with options.
struct PostItem {
  Bytes payload = {};
  Bytes key = {};  // for `key_window`, the stream takes no other entry with it
  Nanos key_window = {};
  Nanos delay = {};  // of a job
  std::optional<PostTerms> terms = {};
};

template <typename C, Coded<PostItem> P>
void code(C& c, P& p) {
  bool has_terms = p.terms.has_value();
  code_flag(c, has_terms);
  c.zeros(2);
  c.template size<std::uint8_t>(p.key, kIdempotencyKeyBytesMax);
  c.template size<std::uint32_t>(p.payload, kPayloadBytesMax);
  code_duration(c, p.delay);
  code_duration(c, p.key_window);
  if constexpr (C::kReads) {
    if (has_terms) p.terms.emplace();
  }
  if (p.terms) code(c, *p.terms);
  c.bytes(p.key);
  c.bytes(p.payload);
  if constexpr (C::kReads) {
    c.require(p.payload.size() >= kEntryBytesMin && p.key.empty() == (p.key_window == Nanos{}));
  }
}

// As for_each_item(), over the value of a publish or a post.
template <typename With>
void for_each_post(Kind kind, Bytes value, With with) {
  if (kind == Kind::kPost) {
    for_each_item<PostItem>(value, with);
  } else {
    for_each_item<EntryItem>(value, [&](const EntryItem& e) { return with(PostItem{e.payload}); });
  }
}

// The answer to a claim.
struct Claimed {
  Taken jobs;
  // Its last worker died with it, so it may be the cause. See Taken::is_suspect().
  bool runs_alone = false;
  bool has_more = false;  // another claim would get jobs

  constexpr Answer answer() const {
    Answer answer = jobs.answer();
    answer.count |= runs_alone ? kAlone : 0;
    answer.more = has_more;
    return answer;
  }
  static constexpr Claimed of(const Answer& a) {
    return {Taken::of({.count = a.count & ~kAlone, .value = a.value}), a.count >= kAlone, a.more};
  }
  static constexpr std::uint32_t kAlone = 1U << 31;
};

struct PositionItem {
  std::uint64_t position = 0;
};

template <typename C, Coded<PositionItem> P>
void code(C& c, P& p) {
  c.number(p.position);
}

enum class JobState : std::uint8_t {
  kGone,  // finished, cancelled, or never there
  kWaiting,
  kDelayed,
  kReserved,  // in a worker's window
  kRunning,
};

struct JobItem {
  std::uint64_t position = 0;
  JobState state = JobState::kGone;
  std::uint32_t attempts = 0;  // that have started
  std::uint32_t ticket = 0;    // with `lease`: who has it
  LeaseId lease = {};
  Nanos due_in = {};  // until its delay ends
  Bytes error = {};   // of the last attempt that failed
};

template <typename C, Coded<JobItem> J>
void code(C& c, J& j) {
  c.number(j.position);
  code_enum(c, j.state, 5);
  c.zeros(1);
  c.template size<std::uint16_t>(j.error, kJobErrorBytesMax);
  c.number(j.attempts);
  c.number(j.ticket);
  code_id(c, j.lease);
  code_nanos(c, j.due_in);
  c.bytes(j.error);
}

// The settings of a queue that Keep lacks.
struct QueueRules {
  bool is_paused = false;
  Nanos start_interval = {};  // between two attempts, on average; 0: there is no rate limit
  Nanos backoff = seconds(1), backoff_max = seconds(64);
  Nanos results_age = seconds(3600);  // 0: they are not kept

  constexpr bool operator==(const QueueRules&) const = default;
};
// Bits of a mask that names them, in that order.
inline constexpr std::uint32_t kSetsPaused = 1, kSetsRate = 2, kSetsBackoff = 4,
                               kSetsBackoffMax = 8, kSetsResults = 16, kAllRules = 31;

template <typename C, Coded<QueueRules> R>
void code(C& c, R& r) {
  code_flag(c, r.is_paused);
  for (auto* time : {&r.start_interval, &r.backoff, &r.backoff_max, &r.results_age})
    code_duration(c, *time);
  if constexpr (C::kReads) c.require(r.backoff >= milliseconds(1));
}

struct QueueItem {
  QueueRules rules;
  std::uint64_t delayed = 0, deleted = 0;
  Bytes name = {};
};

template <typename C, Coded<QueueItem> Q>
void code(C& c, Q& q) {
  code(c, q.rules);
  c.number(q.delayed);
  c.number(q.deleted);
  code_sized(c, q.name, kStreamNameBytesMax);
}

// A job's end, and its dead letter. The leader's letter takes over the job's pieces.
struct Burial {
  Settlement end;
  EntryItem letter;
};

template <typename C, Coded<Burial> B>
void code(C& c, B& b) {
  code(c, b.end);
  code(c, b.letter);
}

// Of an answer to `bury job` with kOk. False: the command has only prepared the burial.
constexpr bool has_buried(const Answer& answer) { return answer.count == 1 && answer.value == 0; }

}  // namespace ringroad::machine
