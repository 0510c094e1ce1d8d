// Draws a scenario from its seed. Invariant: every value is drawn in one order, also when it does
// not count, so that a run with fewer kinds of trouble is otherwise the same. A draw that is added
// or moved changes all seeds, and with them the table in planted_bugs.cc.
#include "tests/sim/consensus/scenario.h"

#include <algorithm>
#include <array>

namespace ringroad::raft::sim {

namespace {

template <typename T, std::size_t N>
T pick(Prng& prng, const T (&values)[N]) {
  return values[prng.below(N)];
}

constexpr std::array<std::string_view, kTroubles> kTroubleNames = {
    "loss",         "duplicate",  "reorder",    "partition",  "pause",       "crash",
    "kill",         "tripwire",   "torn-write", "misdirect",  "rot",         "slow-disk",
    "stuck-disk",   "full-disk",  "disk-error", "read-error", "clock-drift", "membership",
    "transfer",     "compaction", "forget",     "campaign",   "lease-edge",  "drain",
    "bad-snapshot", "meeting"};

// A draw has one unused bit before kLeaseEdge, so that the seeds named in tests keep their
// troubles.
std::uint32_t trouble_bits_of(std::uint64_t draw) {
  constexpr std::uint32_t kBefore = (1U << static_cast<int>(Trouble::kLeaseEdge)) - 1;
  return static_cast<std::uint32_t>((draw & kBefore) | (draw >> 1 & ~kBefore));
}

// Each kind is in about every other seed. A third of the seeds have fewer kinds, so that more of
// each happens. Most have changes of the membership; a few seeds have no trouble at all.
TroubleSet draw_troubles(Prng& prng) {
  TroubleSet all{trouble_bits_of(prng.next()) & kAllTroubles.bits()};
  const std::uint64_t sparse = prng.next();
  if (prng.below(3) == 0) all = TroubleSet{all.bits() & trouble_bits_of(sparse)};
  if (prng.below(2) == 0) all = all.with(Trouble::kMembership);
  return prng.below(40) == 0 ? TroubleSet{} : all;
}

// Several nodes to a zone, so that a quorum can stand in one.
Zone draw_zone(std::uint64_t layout, std::size_t id) {
  switch (layout) {
    case 0:
      return Zone{static_cast<std::uint8_t>(id % 3 + 1)};
    case 1:
      return Zone{static_cast<std::uint8_t>(id % 2 + 1)};
    case 2:
      return Zone{static_cast<std::uint8_t>(id % 4 == 0 ? 2 : 1)};
    default:  // some nodes have no zone
      return id % 5 == 2 ? kNoZone : Zone{static_cast<std::uint8_t>(id % 2 + 1)};
  }
}

void draw_raft(Prng& prng, Scenario& s) {
  Config& raft = s.replica.raft;
  raft.heartbeat_interval = milliseconds(pick(prng, {20, 30, 45}));
  raft.pre_vote = prng.below(4) != 0;
  raft.check_quorum = prng.below(4) != 0;
  if (raft.check_quorum && prng.below(3) != 0) raft.read_mode = ReadMode::kLease;
  raft.clock_drift_ppm_max = pick(prng, {25'000u, 100'000u, 200'000u});
  raft.append_bytes_max = pick(prng, {200u, 2'000u, 30'000u});
  raft.append_entries_max = pick(prng, {1u, 4u, 64u});
  // With fewer the cluster is slower than its clients.
  raft.inflight_messages_max = pick(prng, {4u, 64u});
  raft.uncommitted_bytes_max = pick(prng, {kNoLimit, kNoLimit, std::uint64_t{600}});
  raft.applying_bytes_max = pick(prng, {kNoLimit, std::uint64_t{500}});
  raft.snapshot_chunk_bytes_max = pick(prng, {500u, 3'000u, 5'000u});
  s.zones = prng.below(4) == 0;
  const std::uint64_t layout = prng.below(4);
  const bool degrades = prng.below(2) == 0;
  if (!s.zones) return;
  for (std::size_t id = 1; id <= kNodesMax; ++id) raft.zones[id] = draw_zone(layout, id);
  raft.zone_loss = degrades ? ZoneLossPolicy::kDegrade : ZoneLossPolicy::kWait;
}

void draw_replica(Prng& prng, Scenario& s) {
  s.log.segment_bytes = pick(prng, {4'096u, 8'192u, 65'536u});
  s.log.segments_ahead_max = pick(prng, {1u, 4u});
  s.log.record_bytes_max = pick(prng, {512u, 1u << 20});
  s.log.compress = prng.below(2) == 0;
  consensus::ReplicaConfig& replica = s.replica;
  const std::uint64_t compaction = pick(prng, {7u, 40u, 150u});
  replica.compaction_entries = s.troubles.has(Trouble::kCompaction) ? compaction : 1'000'000;
  replica.kept_entries = prng.below(compaction + 1);
  replica.batch_requests_max = pick(prng, {1u, 4u, 256u});
  replica.clock_interval = milliseconds(pick(prng, {50, 200}));
  replica.limits.history_events_max = pick(prng, {4u, 64u});
  replica.limits.log_entries_max = pick(prng, {4u, 64u});
  s.given_up_kept = pick(prng, {0u, 3u});
}

void draw_faults(Prng& prng, Scenario& s) {
  const auto if_has = [&s](Trouble trouble, std::uint32_t ppm) {
    return s.troubles.has(trouble) ? ppm : 0;
  };
  s.wire_faults.loss_ppm = if_has(Trouble::kLoss, pick(prng, {1'000u, 20'000u, 150'000u}));
  s.wire_faults.duplicate_ppm = if_has(Trouble::kDuplicate, pick(prng, {10'000u, 200'000u}));
  s.wire_faults.reorder_ppm = if_has(Trouble::kReorder, pick(prng, {10'000u, 300'000u}));
  s.wire_faults.reorder_delay_max = milliseconds(pick(prng, {2, 30, 300}));
  s.disk_faults.write_error_ppm = if_has(Trouble::kDiskError, pick(prng, {200u, 2'000u}));
  s.disk_faults.flush_error_ppm = if_has(Trouble::kDiskError, pick(prng, {200u, 2'000u}));
  s.disk_faults.read_error_ppm = if_has(Trouble::kReadError, 200'000);
  s.disk_faults.read_flip_ppm = if_has(Trouble::kReadError, 200'000);
  s.drift_ppm_max = if_has(Trouble::kClockDrift, s.replica.raft.clock_drift_ppm_max);
  // A lease that ends matters only to clocks at the bound.
  const bool is_at_bound = prng.below(2) == 0 || s.troubles.has(Trouble::kLeaseEdge);
  s.drifts_at_bound = is_at_bound && s.troubles.has(Trouble::kClockDrift);
}

// Limits are as much smaller than the product's as the state and the rate of writes are.
void draw_load(Prng& prng, Scenario& s) {
  const bool is_loaded = prng.below(3) == 0;
  const Load load{.writers = pick(prng, {3u, 6u}),
                  .think_us_max = pick(prng, {4'000u, 12'000u}),
                  .keys = pick(prng, {10u, 30u}),
                  .value_bytes_max = pick(prng, {2'000u, 6'000u})};
  const std::uint32_t chunk_bytes = pick(prng, {500u, 2'000u});
  const std::uint32_t chunks = pick(prng, {1u, 4u, 32u});
  const std::uint64_t entries = pick(prng, {20u, 80u});
  Config& raft = s.replica.raft;
  // Without these a node that was removed, and does not know it, disturbs the others for good
  // (thesis 4.2.3).
  const bool may_be_well = raft.pre_vote && raft.check_quorum;
  const bool is_quiet = prng.below(4) != 0;
  s.is_quiet = !is_loaded && (is_quiet || !may_be_well);
  if (!is_loaded) return;
  raft.pre_vote = raft.check_quorum = true;
  s.load = load;
  s.trouble_time = seconds(3);
  s.log.segment_bytes = std::max<std::uint64_t>(s.log.segment_bytes, 32'768);
  raft.append_bytes_max = std::max<std::uint64_t>(raft.append_bytes_max, 2'000);
  raft.snapshot_chunk_bytes_max = chunk_bytes;
  raft.snapshot_chunks_inflight_max = chunks;
  consensus::ReplicaConfig& replica = s.replica;
  replica.compaction_entries = entries;
  replica.kept_entries = entries / 2;
  replica.held_entries_max = entries * 16;
  replica.held_bytes_max = 64'000;
  replica.log_bytes_max = 512'000;
  replica.snapshot_piece_bytes = chunk_bytes;
  replica.limits.history_events_max = 4;
  s.wire.latency_max = std::min(s.wire.latency_max, milliseconds(2));
}

// The values that no seed changes.
Scenario begin_scenario(std::uint64_t seed) {
  Scenario s;
  s.seed = seed;
  s.log.segment_bytes = 65'536;
  s.replica.raft.election_timeout = milliseconds(100);
  // A replica waits for a leader and passes its requests on.
  s.replica.raft.forward_proposals = true;
  s.replica.batch_bytes_max = 8'000;
  s.replica.requests.requests_max = 64;
  s.replica.answer_bytes_max = 8'000;
  // A digest of the state costs as much as the state is long.
  s.replica.limits.history_events_max = 64;
  s.replica.limits.log_entries_max = 64;
  return s;
}

}  // namespace

std::string_view name_of(Trouble trouble) {
  return kTroubleNames[static_cast<std::size_t>(trouble)];
}

std::string describe(TroubleSet troubles) {
  std::string all;
  for (std::size_t i = 0; i < kTroubles; ++i) {
    if (!troubles.has(static_cast<Trouble>(i))) continue;
    if (!all.empty()) all += ',';
    all += kTroubleNames[i];
  }
  return all.empty() ? "none" : all;
}

Scenario draw_scenario(std::uint64_t seed, Mode mode, TroubleSet allowed) {
  Prng prng{seed};
  Scenario s = begin_scenario(seed);
  s.mode = mode;
  s.troubles = TroubleSet{draw_troubles(prng).bits() & allowed.bits()};
  s.voters = pick(prng, {1u, 2u, 3u, 3u, 3u, 3u, 4u, 5u, 5u, 7u});
  s.clients = 1 + static_cast<std::uint32_t>(prng.below(5));
  s.keys = pick(prng, {1u, 2u, 5u});
  s.think_us_max = pick(prng, {2'000u, 20'000u, 60'000u});
  s.patience = milliseconds(pick(prng, {30, 100, 250}));
  if (prng.below(3) == 0) {
    // Many requests for one key find stale replies.
    s.keys = 1;
    s.clients = 5;
    s.think_us_max = 2'000;
  }
  s.padding_bytes_max = pick(prng, {0u, 64u, 64u, 1'000u});
  s.trouble_interval_us = pick(prng, {20'000u, 60'000u, 200'000u});
  s.wire.latency_min = microseconds(pick(prng, {20, 200}));
  s.wire.latency_max = microseconds(pick(prng, {250, 2'000, 12'000}));
  draw_raft(prng, s);
  draw_replica(prng, s);
  draw_faults(prng, s);
  const bool follows_round_trips = prng.below(4) == 0;
  draw_load(prng, s);
  // Clients that never rest fill a window of four entries. A member that is behind then gets
  // entries exactly as fast as they come, and no protocol lets it catch up.
  Config& raft = s.replica.raft;
  if (!s.is_quiet && raft.append_entries_max == 1) {
    raft.inflight_messages_max = std::max(raft.inflight_messages_max, 16u);
  }
  raft.follows_round_trips = follows_round_trips && raft.pre_vote;
  if (raft.follows_round_trips) s.told_round_trip_max = milliseconds(pick(prng, {60, 300}));
  return s;
}

Scenario calm_scenario(std::uint64_t seed, std::uint32_t voters) {
  Scenario s = begin_scenario(seed);
  s.voters = voters;
  s.clients = 2;
  s.is_quiet = true;
  s.replica.raft.heartbeat_interval = milliseconds(20);
  s.replica.raft.snapshot_chunk_bytes_max = 400;
  s.replica.compaction_entries = 100;
  s.replica.compaction_percent = 1;
  s.replica.kept_entries = 50;
  s.recovery_time_max = seconds(10);
  return s;
}

std::string describe(const Scenario& s) {
  const Config& raft = s.replica.raft;
  return std::to_string(s.voters) + " voters, " + std::to_string(s.clients) + " clients, " +
         (raft.read_mode == ReadMode::kLease ? "lease" : "safe") + " reads" +
         (raft.pre_vote ? "" : ", no pre-vote") + (raft.check_quorum ? "" : ", no quorum check") +
         (raft.follows_round_trips ? ", changing timers" : "") + (s.zones ? ", zones" : "") +
         (s.is_quiet ? ", quiet at the end" : "") +
         (s.load.writers > 0 ? ", " + std::to_string(s.load.writers) + " writers" : "") +
         ", troubles: " + describe(s.troubles);
}

}  // namespace ringroad::raft::sim
