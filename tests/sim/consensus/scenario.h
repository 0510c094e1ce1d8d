// A run of the simulated cluster as data. All of it follows from the seed. A seed has a random
// subset of the kinds of trouble (swarm testing: Groce and others, 2012), since faults mask each
// other. A smaller subset can be chosen, to find the kinds that a failure needs.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/log/log_state.h"
#include "consensus/replica/raft_replica.h"
#include "tests/sim/consensus/disk.h"
#include "tests/sim/consensus/network.h"

namespace ringroad::raft::sim {

enum class Mode : std::uint8_t { kLinks, kDirect };

enum class Trouble : std::uint8_t {
  kLoss,
  kDuplicate,
  kReorder,
  kPartition,
  kPause,
  kCrash,      // the power goes: unflushed writes are lost, or some of them
  kKill,       // the process ends; the disk keeps everything
  kTripwire,   // a crash at a chosen operation of the disk
  kTornWrite,  // crashes leave parts of writes
  kMisdirect,  // crashes leave writes in the wrong place
  kRot,        // durable data changes while the power is off
  kSlowDisk,
  kStuckDisk,
  kFullDisk,
  kDiskError,
  kReadError,
  kClockDrift,
  kMembership,
  kTransfer,
  kCompaction,
  kForget,       // a core is told to forget chunks, leaders or peers for no reason
  kCampaign,     // nodes campaign for no reason
  kLeaseEdge,    // a lost leader's successor is elected just before the old lease ends
  kDrain,        // nodes are drained: they hand leadership over, and do so until it is taken back
  kBadSnapshot,  // a running node's latest snapshot changes on its disk
  kMeeting,      // an operation begins while another one is under way (meetings.h)
};
inline constexpr std::size_t kTroubles = static_cast<std::size_t>(Trouble::kMeeting) + 1;
std::string_view name_of(Trouble trouble);

class TroubleSet {
 public:
  constexpr TroubleSet() = default;
  constexpr explicit TroubleSet(std::uint32_t bits) : bits_(bits) {}
  constexpr bool has(Trouble t) const { return (bits_ >> static_cast<unsigned>(t) & 1) != 0; }
  constexpr TroubleSet with(Trouble t) const {
    return TroubleSet{bits_ | 1u << static_cast<unsigned>(t)};
  }
  constexpr TroubleSet without(Trouble t) const {
    return TroubleSet{bits_ & ~(1u << static_cast<unsigned>(t))};
  }
  constexpr std::uint32_t bits() const { return bits_; }

 private:
  std::uint32_t bits_ = 0;
};
inline constexpr TroubleSet kAllTroubles{(1u << kTroubles) - 1};
std::string describe(TroubleSet troubles);

// Clients that write without a pause, also while the cluster recovers. Their large values fill a
// log whose limits are small, so that members which are away need snapshots, and new ones are
// always due. Their keys are their own, and in no history.
struct Load {
  std::uint32_t writers = 0;
  std::uint32_t think_us_max = 0;
  std::uint32_t keys = 0;  // of each writer
  std::uint32_t value_bytes_max = 0;
  bool are_all_large = false;  // otherwise a quarter of the values are
};

struct Scenario {
  std::uint64_t seed = 1;
  Mode mode = Mode::kDirect;
  TroubleSet troubles;

  std::uint32_t voters = 3;
  std::uint32_t clients = 3;
  std::uint32_t keys = 3;
  std::uint32_t think_us_max = 20'000;  // between two requests of a client
  Nanos patience = milliseconds(250);   // of a client with a silent node
  std::uint32_t padding_bytes_max = 0;  // of a value
  Load load;
  // The clients rest as soon as all is healed. What only the next writes would mend stays broken.
  bool is_quiet = false;
  std::uint64_t given_up_kept = 0;  // requests that a session still expects after the next ones
  std::uint32_t trouble_interval_us = 50'000;  // on average
  std::int64_t drift_ppm_max = 0;
  bool drifts_at_bound = false;  // every clock is as fast or as slow as it may be
  durable::LogConfig log;
  consensus::ReplicaConfig replica;  // each node sets its own id
  bool zones = false;
  // Links have a node's default settings, and run over Network::set_routes(). A client stays with
  // its node for as long as that runs.
  bool has_routes = false;
  // Until all is healed, each node is told of round trips up to this, which jump at random.
  Nanos told_round_trip_max{};
  WireTiming wire;
  WireFaults wire_faults;
  DiskFaults disk_faults;
  DiskPace disk_pace;

  Nanos trouble_time = seconds(4);  // then all is healed
  // From healing on: a write commits, all members catch up, all states are equal.
  Nanos recovery_time_max = seconds(60);
};

Scenario draw_scenario(std::uint64_t seed, Mode mode, TroubleSet allowed = kAllTroubles);
// Without any trouble but the caller's. Snapshots are frequent, and several chunks long.
Scenario calm_scenario(std::uint64_t seed, std::uint32_t voters);
// The longest timeout that a node may draw.
inline Nanos election_timeout_max(const Scenario& scenario) {
  return scenario.replica.raft.election_timeout * 2;
}
std::string describe(const Scenario& scenario);

}  // namespace ringroad::raft::sim
