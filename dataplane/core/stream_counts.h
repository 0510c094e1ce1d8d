// How a member's streams are. control/metrics/README.md describes each figure.
#pragma once

#include <array>
#include <cstdint>

namespace ringroad {

enum class StreamState : std::uint8_t {
  kChecking,         // it reads its files, and has found nothing wrong so far
  kRepairing,        // it fetches entries that it lacks
  kUnderReplicated,  // it cannot get some entries, or a member that keeps some is away
  kLost,             // no member has some entries, and no operator has accepted that
  kDiskFull,
  kLimitReached,  // of the cluster's streams or named followers
  kJobsWait,      // finished jobs wait until their results can be stored
};
inline constexpr std::array kStreamStateNames = {
    "checking", "repairing", "under_replicated", "lost", "disk_full", "limit_reached", "jobs_wait"};

struct StreamHealth {
  // Publishers are refused while a member's disk has less room, so that the log can go on.
  static constexpr std::uint64_t kReserveBytes = 128 << 20;

  std::uint16_t states = 0;        // bit n: StreamState n
  std::uint64_t entries_left = 0;  // to check or fetch
  std::uint64_t entries_missing = 0, entries_lost = 0;
  std::uint64_t keepers_away = 0;  // bit n - 1: node n
  std::uint64_t free_bytes = 0;    // on the disk; 0 before the cluster's first stream

  constexpr bool is(StreamState state) const {
    return (states >> static_cast<int>(state) & 1) != 0;
  }
  constexpr void set(StreamState state, bool is_so = true) {
    if (is_so) states |= static_cast<std::uint16_t>(1 << static_cast<int>(state));
  }
  bool operator==(const StreamHealth&) const = default;
};

struct StreamCounts {
  StreamHealth health;
  std::uint64_t streams = 0, streams_max = 0;
  std::uint64_t entries_fetched = 0, damaged_files = 0, bytes_scrubbed = 0;
};

}  // namespace ringroad
