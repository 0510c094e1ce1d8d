// How Raft's replica starts from its directory. The log on disk can be much longer than the one in
// memory. Its older entries are applied as they are read, and only the rest goes to the core.
#include <algorithm>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "consensus/log/snapshot_store.h"
#include "consensus/machine/memory.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

// The end of the last record that does not fit into `bytes_max` with those after it, and is
// committed. Without one, the snapshot's index.
Index last_to_replay(const durable::Recovered& recovered, Index commit, std::uint64_t bytes_max) {
  std::uint64_t bytes = 0;
  for (auto run = recovered.runs.rbegin(); run != recovered.runs.rend(); ++run) {
    bytes += run->bytes + (run->last.value + 1 - run->first.value) * ReplicaConfig::kLogEntryBytes;
    if (bytes > bytes_max && run->last <= commit) return run->last;
  }
  return recovered.snapshot.index;
}

// A change that cannot be applied was refused by every node alike.
raft::ConfState conf_after(const raft::ConfState& conf, const raft::Entry& entry) {
  const auto change = raft::decode_conf_change(entry.payload());
  const auto before = raft::restore(conf);
  if (!change || !before.ok()) return conf;
  const auto after = raft::apply(before->configuration, *change);
  return after.ok() ? raft::conf_state(after->configuration) : conf;
}

}  // namespace

absl::StatusOr<std::unique_ptr<machine::Machine>> read_machine(
    durable::FileSystem& files, const raft::Snapshot& snapshot, const machine::Limits& limits,
    const durable::OnProgress& on_progress) {
  if (snapshot.empty()) return std::make_unique<machine::Machine>(limits);
  auto source = durable::SnapshotReader::open(files, snapshot.last());
  if (!source.ok()) return source.status();
  machine::SnapshotReader reader;
  for (std::size_t i = 0; i < (*source)->chunks(); ++i) {
    if (on_progress) on_progress("loading the snapshot, MiB", i, (*source)->chunks());
    const auto chunk = (*source)->chunk(i);
    if (!chunk.ok()) return chunk.status();
    if (!reader.feed(*chunk)) break;
  }
  std::unique_ptr<machine::State> state = reader.finish();
  if (state == nullptr || state->applied != snapshot.index) {
    return absl::DataLossError(absl::StrCat("the snapshot at ", snapshot.index.value,
                                            " holds no state that this program understands"));
  }
  forget_sessions_if_planted(*state);
  return std::make_unique<machine::Machine>(std::move(state));
}

void forget_sessions_if_planted(machine::State& state) {
  if (!durable::planted(durable::Bug::kSessionsLostInSnapshot)) return;
  while (state.sessions.map().size() > 0) (void)state.sessions.close(state.sessions.last());
}

absl::StatusOr<std::unique_ptr<RaftReplica>> RaftReplica::start(
    const ReplicaConfig& config, durable::FileSystem& files, const durable::Recovered& recovered,
    durable::LogChannel& channel, Outbox& outbox, RequestSink& requests, Prng prng, Nanos now) {
  if (absl::Status status = may_take_part(recovered, config.raft.id); !status.ok()) return status;
  auto state = read_machine(files, recovered.snapshot, config.limits, config.on_progress);
  if (!state.ok()) return state.status();

  std::unique_ptr<RaftReplica> replica(new RaftReplica(config, channel, outbox, requests, now));
  replica->draw_life(prng);
  replica->machine_ = std::move(*state);
  replica->on_new_streams();
  raft::Restored restored{.hard_state = recovered.hard_state.value_or(raft::HardState{}),
                          .snapshot = recovered.snapshot,
                          .entries = {},
                          .applied = recovered.snapshot.index,
                          .awaited = recovered.state.awaited};
  restored.hard_state.commit =
      std::min(restored.hard_state.commit, std::max(recovered.intact_last(), restored.applied));
  if (restored.snapshot.empty()) restored.snapshot.conf = recovered.state.first_members;
  replica->snapshot_ = recovered.snapshot;
  replica->snapshot_state_bytes_ = machine::memory_bytes(replica->machine_->state());
  durable::EntryReader reader(files, recovered);
  restored.applied =
      last_to_replay(recovered, restored.hard_state.commit, config.log_bytes_max / 2);
  absl::Status status = replica->replay(files, reader, restored.applied, restored.snapshot);
  // Entries after a lost one are fetched again with it.
  if (status.ok())
    status = replica->make_core(restored, reader, recovered.intact_last(), prng.fork());
  if (!status.ok()) return status;
  replica->conf_ = restored.snapshot.conf;
  replica->history_to_propose_ = std::max<std::uint64_t>(prng.next(), 1);
  return replica;
}

std::unique_ptr<RaftReplica> RaftReplica::stopped(const ReplicaConfig& config,
                                                  durable::LogChannel& channel, Outbox& outbox,
                                                  RequestSink& requests, Prng prng, Nanos now,
                                                  std::string why) {
  std::unique_ptr<RaftReplica> replica(new RaftReplica(config, channel, outbox, requests, now));
  replica->machine_ = std::make_unique<machine::Machine>(config.limits);
  replica->raft_ =
      std::make_unique<raft::Raft>(replica->config_.raft, raft::Restored{}, prng.fork(), now);
  replica->stop(std::move(why));
  return replica;
}

// Applies the entries up to `last`, and moves `base` there. It ends early if the replica stops.
absl::Status RaftReplica::replay(durable::FileSystem& files, durable::EntryReader& reader,
                                 Index last, raft::Snapshot& base) {
  while (base.index < last) {
    if (config_.on_progress)
      config_.on_progress("replaying log entries", base.index.value, last.value);
    const auto run = reader.next();
    if (!run.ok()) return run.status();
    for (const raft::Entry& entry : *run) {
      bytes_since_snapshot_ += entry.size_bytes;
      base.index = entry.index;
      base.term = entry.term;
      if (entry.is_conf_change()) {
        base.conf = conf_after(base.conf, entry);
        conf_to_store_ = durable::AppliedConfiguration{entry.index, base.conf};
        machine_->pass(entry.index);
        machine_->note_members(base.last(),
                               base.conf.voters | base.conf.voters_outgoing | base.conf.learners);
        continue;
      }
      apply_command(entry.index, entry.term, entry.payload(), false);
      if (is_stopped()) break;
    }
    keeper_.copy_payloads();
    if (is_stopped()) return absl::OkStatus();
    if (!keeper_.has_backlog() && base.index < last) continue;
    if (auto status = keeper_.store_now(machine_->state().streams, files); !status.ok())
      return status;
    if (base.index == last) on_new_streams();
  }
  return absl::OkStatus();
}

// Makes the core, with the entries that `reader` has left, up to `last`.
absl::Status RaftReplica::make_core(raft::Restored restored, durable::EntryReader& reader,
                                    Index last, Prng prng) {
  absl::Status status;
  restored.more_entries = [&] {
    const auto run = reader.next();
    status = run.status();
    if (!run.ok() || run->empty() || run->front().index > last)
      return std::span<const raft::Entry>{};
    if (config_.on_progress)
      config_.on_progress("loading log entries", run->front().index.value, last.value);
    return *run;
  };
  try {
    raft_ = std::make_unique<raft::Raft>(config_.raft, is_stopped() ? raft::Restored{} : restored,
                                         prng, now_);
  } catch (const std::invalid_argument& e) {
    status.Update(absl::DataLossError(e.what()));
  }
  if (!status.ok()) return status;
  if (restored.snapshot.index != snapshot_.index) raft_->snapshot_lost();  // no file has that one
  const raft::Log& log = raft_->log();
  for (const raft::Entry& entry : log.entries(log.first_index(), raft::kNoLimit, raft::kNoLimit))
    note_entry(entry);
  return status;
}

}  // namespace ringroad::consensus
