// How full the tables of the replicated state are. tools/manual/sizing.md explains their limits.
#pragma once

#include <array>
#include <cstdint>

namespace ringroad {

enum class StateTable : std::uint8_t {
  kMemory,  // bytes of all writers' data together; its limit follows the smallest member's budget
  kKeys,
  kKeyBytes,
  kLeases,
  kSessions,
  kStreams,
  kFollowers,
  kIndexBytes,
  kExpiries,        // messages with a time to live of their own
  kMessageIdBytes,  // including agents' idempotency keys
  kDelayedJobs,     // including those that are retried
  kJobIds,
  kRunningJobs,
  kConsumerBytes,
  kUnacknowledged,
};
inline constexpr std::array kStateTableNames = {
    "memory_bytes", "keys",      "key_bytes",    "leases",         "sessions",
    "streams",      "followers", "index_bytes",  "message_ttls",   "message_id_bytes",
    "delayed_jobs", "job_ids",   "running_jobs", "consumer_bytes", "unacknowledged"};

struct StateTableUse {
  // From `limit` on, the largest holder is refused. Smaller ones have a reserve above it, so `used`
  // can be higher. A limit of 0 is none.
  std::uint64_t used = 0, limit = 0;
  std::uint64_t holder_used = 0;
  // The largest holder, such as "bucket notes": users' bytes, possibly cut, with a zero at the end.
  // Empty if there is none.
  std::array<char, 72> holder{};
};

// By StateTable.
using TableUses = std::array<StateTableUse, kStateTableNames.size()>;

}  // namespace ringroad
