// A node's summary, which its control process sends to all others once a second: a fixed,
// little-endian struct, one message of the system's type kSystemControl.
//
//   offset  size
//        0    10  head (letter_head.h), "RRCS"
//       10     2  problems, a mask of kProblem...
//       12     4  applications attached
//       16     8  links up, bit n-1 for node n
//       24     8  links whose messages wait for the peer's programs, likewise
//       32     2  links configured
//       34     2  its part in consensus, a ConsensusPart
//       36     4  packets dropped as malformed or for want of buffers, a second
//       40     8  messages sent, a thousandth of one a second
//       48     8  messages received, likewise
//       56     8  round-trip p99 in nanoseconds; 0: not known
//       64     8  uptime of the dataplane in milliseconds
//       72     8  version of the sender's configuration
//
// Pure. Input from other nodes is hostile: decode() refuses values out of range.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "dataplane/base/ids.h"

namespace ringroad::control {

inline constexpr std::uint16_t kProblemPortDown = 1;
inline constexpr std::uint16_t kProblemBuffersLow = 2;
inline constexpr std::uint16_t kProblemDropsGrowing = 4;
inline constexpr std::uint16_t kProblemUnread = 8;  // messages wait for a program there to read
inline constexpr std::uint16_t kProblemNoReceiver = 16;    // messages come, and no program is bound
inline constexpr std::uint16_t kProblemLoss = 32;          // a link loses much of what it sends
inline constexpr std::uint16_t kProblemNoRoom = 64;        // on its disk, for consensus's log
inline constexpr std::uint16_t kProblemCertificate = 128;  // it or its revocation list ends
// Of consensus; control/core/consensus_trouble.h has the limits.
inline constexpr std::uint16_t kProblemBehind = 256;             // it lacks entries
inline constexpr std::uint16_t kProblemLeaderChanges = 512;      // too many
inline constexpr std::uint16_t kProblemLeasesStill = 1'024;      // their time stands still
inline constexpr std::uint16_t kProblemDiskSlow = 2'048;         // its flushes, for a leader
inline constexpr std::uint16_t kProblemChangeWaits = 4'096;      // of the members
inline constexpr std::uint16_t kProblemSnapshotDamaged = 8'192;  // on its disk
inline constexpr std::uint16_t kConsensusProblems = kProblemBehind | kProblemLeaderChanges |
                                                    kProblemLeasesStill | kProblemDiskSlow |
                                                    kProblemChangeWaits | kProblemSnapshotDamaged;
inline constexpr std::uint16_t kProblemSlowReader = 16'384;  // messages wait for a slow program
// Releases that don't know a problem ignore it.
inline constexpr std::uint16_t kProblemsKnown =
    kProblemPortDown | kProblemBuffersLow | kProblemDropsGrowing | kProblemUnread |
    kProblemNoReceiver | kProblemLoss | kProblemNoRoom | kProblemCertificate | kConsensusProblems |
    kProblemSlowReader;

enum class ConsensusPart : std::uint16_t {
  kNone,  // or not known
  kFollower,
  kLearner,
  kLeader,
  kDrained,
  kStopped,  // it takes part no more: what it wrote, or is to apply, failed
};
const char* consensus_part_name(ConsensusPart part);  // "follower"; of none: "-"

struct Summary {
  NodeId node;
  std::uint16_t problems = 0;
  std::uint32_t applications = 0;
  std::uint64_t links_up = 0;
  std::uint64_t links_waiting = 0;
  std::uint16_t links_configured = 0;
  ConsensusPart consensus = ConsensusPart::kNone;
  std::uint32_t drops_per_second = 0;
  double messages_sent_per_second = 0;
  double messages_received_per_second = 0;
  std::optional<Nanos> round_trip_p99;
  Nanos uptime;
  std::uint64_t config_version = 0;

  bool operator==(const Summary&) const = default;
};

inline constexpr std::size_t kSummaryBytes = 80;

std::array<std::byte, kSummaryBytes> encode(const Summary& summary);

// Nothing when it is no summary of `from`, of a version we know.
std::optional<Summary> decode_summary(NodeId from, std::span<const std::byte> bytes);

constexpr std::uint64_t node_bit(NodeId node) { return std::uint64_t{1} << (node.value - 1); }

}  // namespace ringroad::control
