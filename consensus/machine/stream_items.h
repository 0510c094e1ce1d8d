// What requests and answers about streams hold (request.h, answer.h), little-endian:
//
//   keep        is queue 1, is temporary 1, when full 1, copies 1, attempts 4, bytes 8, age 8 (ns),
//               patience 8 (ns)
//   entry       size 4, payload. A payload begins with its time 8 (ns since 1970)
//   settlement  position 8, attempt 4, verdict 1, zero 1, name size 2, result size 4, name, result,
//               and with kRetry, kPostponed or kSpent: delay 8 (ns), error size 2, error
//   stream      keep, first 8, last 8, bytes 8, waiting 8, in work 8, oldest age 8 (ns),
//               followers 4, name size 2, slowest's size 2, name, slowest
#pragma once

#include <string_view>

#include "consensus/machine/answer.h"

namespace ringroad::machine {

// The index of the entry that made it.
using StreamId = StrongId<struct StreamIdTag, std::uint64_t>;

inline constexpr std::size_t kStreamNameBytesMax = 255 + 2;  // with its kind in front
inline constexpr std::size_t kFollowerNameBytesMax = 255;
inline constexpr std::uint64_t kStreamsMax = 100'000;
inline constexpr std::uint64_t kFollowersMax = 1'000'000;
inline constexpr std::uint64_t kStreamFollowersMax = 1024;
inline constexpr std::uint32_t kAttemptsMax = 1000;
inline constexpr std::uint32_t kTakenMax = 1024;  // jobs of one request
// Jobs that were given out and are not done: of a queue, and of all. Each queue may have one.
inline constexpr std::uint64_t kQueueOpenJobsMax = 16'384;
inline constexpr std::uint64_t kOpenJobsMax = 65'536;
inline constexpr std::uint64_t kKeptBytesMax = std::uint64_t{1} << 60;
inline constexpr Nanos kKeptTimeMax = kClockMax / 2;

// An entry that no message holds has its bytes in a stream of their own: its pieces. The writer
// fills a temporary stream with the first prefix. The entry takes it over, under the second.
inline constexpr std::string_view kStagedPrefix = "s/", kPiecesPrefix = "p/";
// From level 7 on, the results of a queue's jobs are in the stream of its name with this prefix.
inline constexpr std::string_view kEndedPrefix = "e/";
// As a settlement's `results`: no submitter waits. No stream has this name.
inline constexpr std::string_view kNoSubmitter = "r/0";
// Members of release 0.5.0 wrote this in its place while a disk was nearly full.
inline constexpr std::string_view kDiscardedResult = "r/-";
// A large result that goes to a submitter too is staged twice. The second name ends in this.
inline constexpr std::string_view kSecondCopy = "+";
// Publishers of a stream that can have several requests under way at a time.
inline constexpr std::size_t kRowsMax = 8;

// Only a publisher tells kWait from kRefuse.
enum class WhenFull : std::uint8_t { kDropOldest, kWait, kRefuse };

// A topic's jobs have no timeout, so this value of it can mean something else: see keeps_unread().
inline constexpr Nanos kKeepsUnreadMark = seconds(30) + Nanos{1};

struct Keep {
  bool is_queue = false;      // entries stay until they are acknowledged
  bool is_temporary = false;  // the stream itself goes `age_max` after its last use
  WhenFull when_full = WhenFull::kDropOldest;
  std::uint8_t copies = 0;  // members that keep the payloads: 1, 3 or 5; 0: all
  std::uint32_t attempts_max = 5;
  std::uint64_t bytes_max = 1 << 30;
  Nanos age_max;  // 0: none
  Nanos patience = seconds(30);

  // It drops old entries that all named followers have read, and otherwise waits for them. Level 7
  // stores this setting, and drops. So a topic declared during an upgrade gets the rule afterwards.
  constexpr bool keeps_unread() const {
    return when_full == WhenFull::kDropOldest && patience == kKeepsUnreadMark;
  }

  constexpr bool operator==(const Keep&) const = default;
};

// Bits of a mask that names settings of a Keep.
inline constexpr std::uint32_t kSetsWhenFull = 1, kSetsCopies = 2, kSetsAttempts = 4,
                               kSetsBytes = 8, kSetsAge = 16, kSetsPatience = 32, kAllSettings = 63;

constexpr Keep with_settings(Keep keep, const Keep& from, std::uint32_t settings) {
  if ((settings & kSetsWhenFull) != 0) keep.when_full = from.when_full;
  if ((settings & kSetsCopies) != 0) keep.copies = from.copies;
  if ((settings & kSetsAttempts) != 0) keep.attempts_max = from.attempts_max;
  if ((settings & kSetsBytes) != 0) keep.bytes_max = from.bytes_max;
  if ((settings & kSetsAge) != 0) keep.age_max = from.age_max;
  if ((settings & kSetsPatience) != 0) keep.patience = from.patience;
  return keep;
}

inline constexpr Keep kUsualTopic{
    .bytes_max = kKeptBytesMax, .age_max = {}, .patience = kKeepsUnreadMark};
// What a first job or letter makes.
inline constexpr Keep kUsualQueue{.is_queue = true, .when_full = WhenFull::kWait, .age_max = {}};

constexpr bool is_valid(const Keep& k) {
  if (k.is_queue && (k.when_full == WhenFull::kDropOldest || k.age_max != Nanos{})) return false;
  if (k.copies != 0 && k.copies != 1 && k.copies != 3 && k.copies != 5) return false;
  return k.attempts_max >= 1 && k.attempts_max <= kAttemptsMax && k.bytes_max >= 1 &&
         k.bytes_max <= kKeptBytesMax && k.age_max >= Nanos{k.is_temporary ? 1 : 0} &&
         k.age_max <= kKeptTimeMax && k.patience > Nanos{} && k.patience <= kKeptTimeMax;
}

template <typename C, Coded<Keep> K>
void code(C& c, K& k) {
  code_flag(c, k.is_queue);
  code_flag(c, k.is_temporary);
  code_enum(c, k.when_full, 3);
  c.number(k.copies);
  c.number(k.attempts_max);
  c.number(k.bytes_max);
  code_nanos(c, k.age_max);
  code_nanos(c, k.patience);
  if constexpr (C::kReads) c.require(is_valid(k));
}

// Of a `declare` or `configure` that was decoded.
inline Keep keep_in(const Request& request) {
  Keep keep;
  Reader reader(request.value);
  code(reader, keep);
  return keep;
}

// What a reader gets instead of an entry that no member has. To libraries that do not know it, it
// is an entry (consensus/agent/formats.h) whose pieces are gone, so they skip it as missed.
inline constexpr std::string_view kLostEntry{
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\1\1\15ringroad.lost\1\0\0\0", 49};

struct EntryItem {
  Bytes payload;
};

template <typename C, Coded<EntryItem> E>
void code(C& c, E& e) {
  c.template size<std::uint32_t>(e.payload, kPayloadBytesMax);
  c.bytes(e.payload);
  if constexpr (C::kReads) c.require(e.payload.size() >= kEntryBytesMin);
}

enum class Verdict : std::uint8_t {
  kDone,
  kFailed,   // it is given out again
  kUntried,  // likewise, and this attempt does not count
  kWorking,  // the worker needs more time; a job that waited starts now
  // From level 4 on.
  kWaiting,  // the worker keeps it, and no handler has it: it uses no attempt
  kPassed,   // as kUntried, and another worker comes first
  kRetry,    // as kFailed, with an error and a delay
  kDead,     // as kDone, though it has failed
  // From level 7 on.
  kPostponed,  // as kRetry, and this attempt does not count
  kRejected,   // as kDead, and not the worker's fault
  // From level 8 on.
  kAhead,     // as kWorking, but a handler may not have it yet
  kUnstored,  // it is finished, and its result waits for space
  kSpent,     // it has failed for good, and its dead letter waits for space
};
inline constexpr std::size_t kJobErrorBytesMax = 512;
// As a delay: it grows with the attempts (dispatch.h).
inline constexpr Nanos kBackoff{-1};

// A worker repeats kUnstored well within this time. If it cannot, another worker gets the job.
inline constexpr Nanos kUnstoredTimeout = seconds(60);
constexpr bool is_dead(Verdict verdict) {
  return verdict == Verdict::kDead || verdict == Verdict::kRejected;
}
constexpr bool ends_job(Verdict verdict) { return verdict == Verdict::kDone || is_dead(verdict); }
constexpr bool keeps_hold(Verdict verdict) {
  return verdict == Verdict::kWorking || verdict == Verdict::kWaiting ||
         verdict == Verdict::kAhead || verdict == Verdict::kUnstored;
}

// What became of a job. With the first kDone, `result` is appended to the stream `results`, if that
// exists, and to the queue's kept results.
struct Settlement {
  std::uint64_t position = 0;
  std::uint32_t attempt = 0;  // of a claimed job: its ticket
  Verdict verdict = Verdict::kDone;
  Bytes results = {};
  Bytes result = {};
  Nanos delay = kBackoff;
  Bytes error = {};
};

template <typename C, Coded<Settlement> S>
void code(C& c, S& s) {
  c.number(s.position);
  c.number(s.attempt);
  code_enum(c, s.verdict, 13);
  c.zeros(1);
  c.template size<std::uint16_t>(s.results, kStreamNameBytesMax);
  c.template size<std::uint32_t>(s.result, kPayloadBytesMax);
  c.bytes(s.results);
  c.bytes(s.result);
  if (s.verdict == Verdict::kRetry || s.verdict == Verdict::kPostponed ||
      s.verdict == Verdict::kSpent) {
    code_nanos(c, s.delay);
    c.template size<std::uint16_t>(s.error, kJobErrorBytesMax);
    c.bytes(s.error);
  }
  if constexpr (C::kReads) {
    c.require(s.delay >= kBackoff && s.delay <= kKeptTimeMax);
    c.require(s.results.empty() ? s.result.empty() : s.result.size() >= kEntryBytesMin);
  }
}

struct StreamItem {
  Keep keep;
  std::uint64_t first = 0, last = 0, bytes = 0, waiting = 0, in_work = 0;
  Nanos oldest_age;
  std::uint32_t followers = 0;
  Bytes name, slowest;
};

template <typename C, Coded<StreamItem> S>
void code(C& c, S& s) {
  code(c, s.keep);
  for (auto* field : {&s.first, &s.last, &s.bytes, &s.waiting, &s.in_work}) c.number(*field);
  code_nanos(c, s.oldest_age);
  c.number(s.followers);
  c.template size<std::uint16_t>(s.name, kStreamNameBytesMax);
  c.template size<std::uint16_t>(s.slowest, kFollowerNameBytesMax);
  c.bytes(s.name);
  c.bytes(s.slowest);
}

// Jobs in a row, of one attempt. It fits into an Answer, so that a session remembers it. Below
// level 8, an attempt above `attempts_max` asks the taker to move the job to the dead letters.
struct Taken {
  std::uint64_t first = 0;
  std::uint32_t count = 0, attempt = 0, attempts_max = 0;

  // It may be what kills its workers. So it comes alone, and its worker takes no others meanwhile:
  // they would lose their attempts with it.
  constexpr bool is_suspect() const { return attempt >= std::clamp(attempts_max, 2U, 3U); }
  constexpr Answer answer() const {
    return {.count = count | attempt << 11 | attempts_max << 21, .value = first};
  }
  static constexpr Taken of(const Answer& a) {
    return {a.value, a.count & 0x7ff, a.count >> 11 & 0x3ff, a.count >> 21};
  }
};
static_assert(kTakenMax <= 0x7ff && kAttemptsMax + 1 <= 0x3ff);

// Calls `with` for each item of a row, until it returns false. Returns false if one is malformed.
template <typename Item, typename With>
bool for_each_item(Bytes row, With with) {
  while (!row.empty()) {
    Reader reader(row);
    Item item;
    code(reader, item);
    if (reader.wrong() != Wrong::kNothing) return false;
    if (!with(item)) break;
    row = reader.rest();
  }
  return true;
}

// Returns the first item of a valid row, and moves behind it.
template <typename Item>
[[gnu::flatten]] Item take_item(Bytes& row) {
  Reader reader(row);
  Item item;
  code(reader, item);
  row = reader.rest();
  return item;
}

// The payloads of consecutive entries: one, and a valid row of EntryItem right behind it.
struct EntryRun {
  static constexpr std::size_t kSizeBytes = 4;

  Bytes first, others;

  // Invariant: the row is valid, and not empty.
  static EntryRun of_row(Bytes row) {
    const std::size_t end = kSizeBytes + load_le<std::uint32_t>(row.data());
    return {row.first(end).subspan(kSizeBytes), row.subspan(end)};
  }
  Bytes bytes() const { return {first.data(), first.size() + others.size()}; }
  // Calls `with` for each payload, until it returns false.
  template <typename With>
  void for_each(With with) const {
    for (EntryRun rest = *this; with(rest.first) && !rest.others.empty();)
      rest = of_row(rest.others);
  }
  // False: the payload is not the next item of the same row.
  bool extend(Bytes payload) {
    const std::byte* const end = first.data() + first.size() + others.size();
    if (reinterpret_cast<std::uintptr_t>(end) + kSizeBytes !=
            reinterpret_cast<std::uintptr_t>(payload.data()) ||
        load_le<std::uint32_t>(end) != payload.size()) {
      return false;
    }
    others = {first.data() + first.size(), others.size() + kSizeBytes + payload.size()};
    return true;
  }
};

// Appends the item to a vector of bytes.
template <typename Item, typename Row>
void append_item(const Item& item, Row& row) {
  Counter counter;
  code(counter, item);
  const std::size_t before = row.size();
  row.resize(before + counter.counted());
  Writer writer{std::span(row).subspan(before)};
  code(writer, item);
}

}  // namespace ringroad::machine
