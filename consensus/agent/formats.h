// What agents write for each other: notes, which are messages, and entries of streams. Both come
// from other programs, and are checked before use. Little-endian:
//
//   note    version 1, type 1, name size 1, sender size 1, reply type 4, number 8, time left 8,
//           part 4, name, sender, data. That of live events is a row of them
//   event   number 8, zero 1, name size 1, headers size 2, data size 4, name, headers, data
//   entry   time 8 (ns since 1970), id 8, results 8, attempt 2, headers size 2, version 1,
//           is failure 1, has pieces 1, sender size 1, sender, and then headers and data, or the
//           size 4 of the pieces that hold them
//
// A note names its sender's recent change of the directory (directory.h) in a field that has
// no other use there: `part` of a call and of live events, and a reply's `time_left`, as the
// nanoseconds above ReliableSender::kRetryTime.
//
// The index reads an entry's subject and data, too (machine/payload.h).
//
// A dead letter's last header is "Ringroad-Error: TEXT\r\n". Its `results` has that line's size 2,
// and then a bit each for "of an inbox" and "the job's data is lost". Stored ones may have 0.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/machine/job_items.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/client/dist_agent.h"

namespace ringroad::agent {

using machine::Bytes;
using machine::kStreamLetters;
using machine::stream_words;
using Buffer = std::vector<std::byte>;

inline constexpr std::size_t kNameBytesMax = 255;
inline constexpr std::size_t kDataBytesMax = 16 << 20;
// Without names.
inline constexpr std::size_t kNoteHeadBytes = 28, kEventHeadBytes = 16;
// With its size in a row, the sender and the size of pieces.
inline constexpr std::size_t kEntryHeadBytesMax = 4 + 32 + kNameBytesMax + 4;

// An agent's first id for a queue is machine::kJobIdsFirst plus less than this.
inline constexpr std::uint64_t kJobIdsDrawn = 6'900'000'000'000'000;
using machine::kJobIdsFirst;

struct Note {
  enum class Type : std::uint8_t {
    kCall,
    kPart,
    kReply,
    kFailure,
    kNotServed,
    kEvents,
    kPiece,
    // calls.cc explains the following ones. To a callee:
    kAbandon,
    kRecall,
    kAskIdle,
    // To a caller:
    kQueued,
    kDequeued,
    kRecalled,
    kIdle,  // `part`: handlers
    // To a callee:
    kAskArrived,
  };

  Type type = Type::kCall;
  std::uint32_t reply_type = 0;  // the message type of its sender
  std::uint64_t number = 0;      // of the call; of a piece: the whole note's size
  Nanos time_left = {};          // of a call; of a reply: for retries; of a piece: a serial
  std::uint32_t part = 0;        // of a reply: how many came before; of a piece: bytes
  Bytes name = {}, sender = {}, data = {};
};

struct LiveEvent {
  std::uint64_t number = 0;  // counts those of its sender and topic; 0: it is for one agent
  Bytes name = {}, headers = {}, data = {};
};

template <typename C, Coded<LiveEvent> E>
void code(C& c, E& e) {
  c.number(e.number);
  c.zeros(1);
  c.template size<std::uint8_t>(e.name, kNameBytesMax);
  c.template size<std::uint16_t>(e.headers, DIST_AGENT_HEADERS_BYTES_MAX);
  c.template size<std::uint32_t>(e.data, kDataBytesMax);
  c.bytes(e.name);
  c.bytes(e.headers);
  c.bytes(e.data);
}

struct Entry {
  std::uint64_t time_ns = 0;
  std::uint64_t id = 0;       // of a job and its result
  std::uint64_t results = 0;  // names the stream for a job's result; 0: none
  std::uint16_t attempt = 0;  // of a result
  bool is_failure = false;
  std::uint16_t headers_bytes = 0;
  std::uint32_t pieces_bytes = 0;  // not 0: `body` is empty
  Bytes sender = {}, body = {};    // headers, then data
};

struct DeadLetter {
  std::string_view error;
  bool is_of_inbox = false, is_lost = false;
  std::size_t header_bytes = 0;  // of the error's line; set by decode_dead_letter()
};
// A job that has failed for good.
struct DeadJob {
  Entry entry;  // its body may be larger than a message
  std::uint64_t position = 0;
  std::uint32_t attempt = 0;
  DeadLetter marks;
  std::uint32_t ticket = 0;  // of its worker's claim
  machine::Verdict verdict = machine::Verdict::kDead;
};
// Its dead letter. With `body`, which then holds the letter's bytes, the headers have the error.
Entry letter_of(const DeadJob& job, Buffer* body);
// The value of a `bury` or `bury job`. The job's result gets the time and sender of `signature`.
Buffer burial_of(const DeadJob& job, const Entry& letter, Entry signature);
// The error points into the headers.
DeadLetter decode_dead_letter(std::uint64_t results, Bytes headers);
// At most so many bytes, without half a character of UTF-8.
std::string_view shortened(std::string_view text, std::size_t bytes_max);

inline Bytes bytes_of(const dist_agent_bytes_t& data) {
  return {static_cast<const std::byte*>(data.data), data.size};
}
void append_bytes(Bytes bytes, Buffer& to);
// As an item of a row. `head` has no body.
void append_entry(const Entry& head, Bytes headers, Bytes data, Buffer& row);
void append_note(const Note& note, Buffer& to);
Buffer encode(const Note& note);
Buffer encode(const Entry& entry);
// The results point into `bytes`.
std::optional<Note> decode_note(Bytes bytes);
// A sender that equals `valid_name` is not checked again.
std::optional<Entry> decode_entry(Bytes bytes, std::string_view valid_name = {});

// Why it is no name, or with `is_pattern` no pattern; empty if it is one.
std::string_view fault_of_name(std::string_view name, bool is_pattern = false);

std::string stream_name(dist_agent_stream_t kind, std::string_view name);
// As a job's `results`: they are kept for its sender. Other streams of results have odd numbers.
inline constexpr std::uint64_t kKeptResults = 2;
// As a result's `results`: its job was cancelled.
inline constexpr std::uint64_t kCancelledJob = 10;
// For the number 0 it is machine::kNoSubmitter.
std::string results_name(std::uint64_t results, std::string_view submitter = {});
// The first text behind all that begin with `prefix`. Invariant: it ends in a byte below 0xff.
std::string end_of(std::string prefix);

}  // namespace ringroad::agent
