// What requests and answers of level 4 hold, in addition to stream_items.h. Little-endian:
//
//   post      zero 3, key size 1, payload size 4, delay 8 (ns), key window 8 (ns), key, payload
//   position  8
//   job       position 8, state 1, zero 1, error size 2, attempts 4, ticket 4, lease 8,
//             due in 8 (ns), error
#pragma once

#include "consensus/machine/stream_items.h"

namespace ringroad::machine {

inline constexpr std::size_t kIdempotencyKeyBytesMax = 255;
inline constexpr std::size_t kPostHeadBytes = 24;

// A payload has its id behind its time. 0: none.
inline std::uint64_t job_id_of(Bytes payload) {
  return payload.size() < 16 ? 0 : load_le<std::uint64_t>(&payload[8]);
}

// An entry with options.
struct PostItem {
  Bytes payload = {};
  Bytes key = {};  // for `key_window`, the stream takes no other entry with it
  Nanos key_window = {};
  Nanos delay = {};  // of a job
};

template <typename C, Coded<PostItem> P>
void code(C& c, P& p) {
  c.zeros(3);
  c.template size<std::uint8_t>(p.key, kIdempotencyKeyBytesMax);
  c.template size<std::uint32_t>(p.payload, kPayloadBytesMax);
  for (auto* time : {&p.delay, &p.key_window}) {
    code_nanos(c, *time);
    if constexpr (C::kReads) c.require(*time >= Nanos{} && *time <= kKeptTimeMax);
  }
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

}  // namespace ringroad::machine
