// The load on consensus that a run asks for.
#pragma once

#include <cstdint>
#include <vector>

#include "consensus/replica/consistency.h"
#include "tools/ringroad-gen/latency_recorder.h"

namespace ringroad::gen {

// A session's window limits the requests that a client may have under way.
inline constexpr std::uint32_t kDepthMax = 512;

inline const char* name_of(consensus::Consistency reads) {
  constexpr const char* kNames[] = {"linearizable", "lease", "stale"};
  return kNames[static_cast<std::size_t>(reads)];
}

struct ConsensusLoad {
  std::vector<NodeId> nodes;  // that it is attached to
  std::uint32_t clients = 1;
  std::uint32_t depth = 64;
  std::uint32_t batch = 1;
  std::uint32_t size = 256;        // bytes of a value, at least 8
  std::uint64_t rate_per_s = 0;    // 0: closed loop
  std::uint32_t read_percent = 0;  // of the requests
  consensus::Consistency reads = consensus::Consistency::kLinearizable;
  std::uint32_t message_bytes_max = 64 << 10;  // of the nodes; it limits a batch of writes
  bool is_compressible = false;
  bool spreads = false;  // over all nodes; otherwise the leader is asked, as far as it is known
  Nanos warmup{};
  Nanos duration = seconds(10);
  Nanos patience = seconds(1);  // for one answer
  Nanos give_up = seconds(30);  // for a request, however often repeated
  std::uint64_t seed = 1;
  LatencyRecorder::Clock clock = nullptr;  // the clock the polls' times come from
};

}  // namespace ringroad::gen
