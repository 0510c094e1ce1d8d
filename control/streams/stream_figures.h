// What /metrics and the live page tell of the cluster's streams: sums for each kind, and the few
// streams of each kind that matter most. Its size has a bound, however many streams there are.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::control {

// The first four are as in dist_agent_stream_t. kResults has the results that a queue keeps, under
// its name. kOther has the library's own streams, such as those that bring results to a submitter.
enum class StreamKind : std::uint8_t { kTopic, kQueue, kInbox, kDeadLetters, kResults, kOther };
inline constexpr std::array<const char*, 6> kStreamKindNames = {"topic",        "queue",   "inbox",
                                                                "dead_letters", "results", "other"};
inline constexpr std::size_t kListedOfKindMax = 25;

struct ListedStream {
  StreamKind kind = StreamKind::kTopic;
  std::string name;     // UTF-8 without control characters, and unique within its kind
  std::string slowest;  // of the named followers, likewise; empty while none is behind
  std::uint64_t entries = 0, bytes = 0, bytes_max = 0;
  std::uint64_t waiting = 0;  // jobs that no agent has; else what `slowest` has not read
  std::uint64_t in_work = 0, followers = 0;
  std::uint64_t appended = 0, done = 0;  // since the stream was made
  double appended_per_second = 0, done_per_second = 0;
  Nanos oldest_age;
  Nanos untaken_for;  // jobs have waited for so long, while none was in work or done

  bool has_jobs() const { return kind == StreamKind::kQueue || kind == StreamKind::kInbox; }
};

struct ListedReplica {
  std::string name;  // like a stream's, and unique within its service
  const char* state = "";
  std::string problem;
  std::uint64_t node = 0, version = 0, position = 0;
  std::uint64_t lag = 0;  // entries of the log
};

struct ListedService {
  struct Snapshot {
    std::uint64_t log_position = 0;  // 0: there is none
    std::uint64_t position = 0, bytes = 0, version = 0;
    Nanos time;  // since 1970
  };

  std::string name;
  std::uint64_t log_first = 0, log_last = 0, bytes = 0, clients = 0, events = 0, outvoted_total = 0;
  Nanos commit_time;
  bool has_difference = false;
  Snapshot snapshot;
  std::vector<ListedReplica> replicas = {};
};

struct StreamFigures {
  struct Sums {
    std::uint64_t streams = 0, bytes = 0, waiting = 0;
    std::uint64_t appended = 0;  // since the first look; it never falls
  };
  std::array<Sums, kStreamKindNames.size()> kinds;
  std::vector<ListedStream> listed;     // by kind, and then by name
  std::vector<ListedService> services;  // the first kListedOfKindMax by name

  std::uint64_t count() const {
    std::uint64_t streams = 0;
    for (const Sums& sums : kinds) streams += sums.streams;
    return streams;
  }
};

inline const char* name_of(StreamKind kind) {
  return kStreamKindNames[static_cast<std::size_t>(kind)];
}

}  // namespace ringroad::control
