// Messages as bytes, for peers. Pure functions over the caller's memory. Encoding writes into a
// buffer of exactly encoded_bytes(). Decoding checks all bytes first. Its results point into the
// input. Nothing is allocated but room in the caller's vector of entries, which is kept from
// message to message.
//
// On the wire, little-endian:
//
//    0  version, 1 byte                     32  index, 8
//    1  type, 1                             40  commit, 8
//    2  header_bytes, 2                     48  reject_hint, 8
//    4  from, 2                             56  context, 8
//    6  to, 2                               64  sent_at, 8
//    8  flags, 1                            72  chunk_offset, 8
//    9  zero, 3                             80  chunk_bytes, 4
//   12  entries, 4: how many                84  zero, 4
//   16  term, 8                             88  known_commit, 8
//   24  log_term, 8                         96
//
//   then, if the flag says so, the snapshot: index, term, size_bytes, voters, learners,
//   voters_outgoing, learners_next, 8 bytes each; auto_leave, 1; zero, 7
//   then for each entry: term, 8; index, 8; size_bytes, 4; type, 1; zero, 3
//   then the payloads of all of them, side by side
//   then chunk_bytes bytes of the snapshot
//
// So all but the payloads stands in front, and a sender can leave those where they lie: as a rule
// side by side too, in few pieces.
//
// How it grows. The first byte is its sender's version, in every message; a reader of any version
// reads those of all others:
//
// - A newer version appends to the header and says so in header_bytes. A reader skips fields that
//   it does not know. Fields that the sender did not know read as 0, so 0 has to mean "not told".
// - So nobody has to ask what a peer reads before writing to it, and a peer that was upgraded, or
//   taken back, is known for what it is by its next message.
// - A flag or a type changes how the rest is read, so an unknown one is refused, which to a Raft is
//   a message lost. A version that adds one sends it only to peers whose last message was of that
//   version or a later one.
//
// `size_bytes` of a message never travels. Two fields share a place with another one: the `promise`
// of a kHeartbeatResponse with chunk_offset, and the index of a kReadIndex, which says what a lease
// may answer.
//
// It says nothing about whether a message makes sense: Raft::step() judges that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "consensus/core/message.h"

namespace ringroad::raft {

inline constexpr std::uint8_t kMessageVersion = 2;
// The header's size in the current version.
inline constexpr std::size_t kMessageHeaderBytes = 96;
// Every version has at least the fields up to `term`.
inline constexpr std::size_t kMessageHeaderBytesMin = 24;
inline constexpr std::size_t kSnapshotBytes = 64;

enum class DecodeResult : std::uint8_t {
  kOk,
  kTooShort,       // no header
  kVersion,        // 0
  kType,           // unknown, or none that travels
  kHeaderBytes,    // shorter than any version's, or longer than the message
  kFlags,          // an unknown one
  kNode,           // from or to is no node
  kReserved,       // not zero
  kSnapshotShort,  // ends within the snapshot
  kSnapshotFlag,   // auto_leave is no truth value
  kEntriesShort,   // ends within the entries, or before as many as promised
  kEntryType,      // unknown
  kChunkShort,     // ends within the chunk
  kTrailingBytes,  // goes on behind the chunk
};
inline constexpr std::size_t kDecodeResults = 14;
std::string_view name_of(DecodeResult result);

std::size_t encoded_bytes(const Message& message);
// Writes encoded_bytes() bytes, for which `to` has room (Invariant), and returns how many.
// Invariant: a message with chunk_bytes has its chunk; the driver has filled it in.
std::size_t encode(const Message& message, std::span<std::byte> to);

// The same without copying payloads: writes the part before them to `to`, and returns its size.
// `to` has room for encoded_bytes() without payloads and chunk. Behind it go payload_pieces() and
// the chunk.
std::size_t encode_head(const Message& message, std::span<std::byte> to);
// Calls `take(piece)` for the payloads in order, those that lie side by side as one.
template <typename Take>
void payload_pieces(std::span<const Entry> entries, Take take) {
  std::span<const std::byte> piece;
  for (const Entry& entry : entries) {
    if (entry.size_bytes == 0) continue;
    if (entry.data == piece.data() + piece.size()) {
      piece = {piece.data(), piece.size() + entry.size_bytes};
      continue;
    }
    if (!piece.empty()) take(piece);
    piece = entry.payload();
  }
  if (!piece.empty()) take(piece);
}

// On kOk, the entries of `message` stand in `entries`, and its payloads and chunk in `bytes`: it
// lives as long as both stay as they are.
[[nodiscard]] DecodeResult decode(std::span<const std::byte> bytes, std::vector<Entry>& entries,
                                  Message& message);

}  // namespace ringroad::raft
