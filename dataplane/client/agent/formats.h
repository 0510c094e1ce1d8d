// What agents write for each other: notes, which are messages, and entries of streams. Both come
// from other programs, and are checked before use. Little-endian:
//
//   note    version 1, type 1, name size 1, sender size 1, reply type 4, number 8, time left 8
//   (ns),
//           part 4, name, sender, data
//   entry   time 8 (ns since 1970), id 8, results 8, attempt 4, version 1, is failure 1, zero 1,
//           sender size 1, sender, data
//
// Streams are named by a letter for their kind, a slash, and the program's name for them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/machine/stream_items.h"
#include "dataplane/client/dist_agent.h"

namespace ringroad::agent {

using machine::Bytes;
using Buffer = std::vector<std::byte>;

inline constexpr std::size_t kNameBytesMax = 255;

struct Note {
  enum class Type : std::uint8_t { kCall, kPart, kReply, kFailure, kNotServed, kEvent };

  Type type = Type::kCall;
  std::uint32_t reply_type = 0;  // the message type of its sender
  std::uint64_t number = 0;      // of the call; of an event: counts those of its sender and topic
  Nanos time_left = {};          // of a call
  std::uint32_t part = 0;        // of a reply: how many came before
  Bytes name = {}, sender = {}, data = {};
};

struct Entry {
  std::uint64_t time_ns = 0;
  std::uint64_t id = 0;       // of a job and its result
  std::uint64_t results = 0;  // names the stream for a job's result; 0: none
  std::uint32_t attempt = 0;  // of a result
  bool is_failure = false;
  Bytes sender = {}, data = {};
};

Buffer encode(const Note& note);
Buffer encode(const Entry& entry);
// The results point into `bytes`.
std::optional<Note> decode_note(Bytes bytes);
std::optional<Entry> decode_entry(Bytes bytes);

// Why it is no name, or with `is_pattern` no pattern; empty if it is one.
std::string_view fault_of_name(std::string_view name, bool is_pattern = false);
bool matches(std::string_view pattern, std::string_view name);

std::string stream_name(dist_agent_stream_t kind, std::string_view name);
std::string results_name(std::uint64_t results);
// "topic news"
std::string stream_words(std::string_view stream);
// The first text behind all that begin with `prefix`. Invariant: it ends in a byte below 0xff.
std::string end_of(std::string prefix);

}  // namespace ringroad::agent
