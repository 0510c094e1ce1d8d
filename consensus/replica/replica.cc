// How a replica starts from its folder, takes inputs, and runs its passes.
#include "consensus/replica/replica.h"

#include <algorithm>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "consensus/log/snapshot_store.h"

namespace ringroad::consensus {

namespace {

constexpr std::uint32_t kReadysPerPass = 16;

// The restored log owns the payloads until Raft has copied them.
struct RestoredLog {
  std::deque<std::vector<std::byte>> payloads;
  std::vector<raft::Entry> entries;
};

absl::StatusOr<RestoredLog> read_entries(durable::FileSystem& files,
                                         const durable::Recovered& recovered) {
  RestoredLog log;
  durable::EntryReader reader(files, recovered);
  for (;;) {
    const auto run = reader.next();
    if (!run.ok()) return run.status();
    if (run->empty()) return log;
    for (raft::Entry e : *run) {
      // Entries after a lost one are fetched again with it.
      if (e.index > recovered.intact_last()) return log;
      log.payloads.emplace_back(e.payload().begin(), e.payload().end());
      e.data = log.payloads.back().data();
      log.entries.push_back(e);
    }
  }
}

absl::StatusOr<std::unique_ptr<machine::Machine>> read_machine(durable::FileSystem& files,
                                                               const raft::Snapshot& snapshot,
                                                               const machine::Limits& limits) {
  if (snapshot.empty()) return std::make_unique<machine::Machine>(limits);
  auto source = durable::SnapshotReader::open(files, snapshot.last());
  if (!source.ok()) return source.status();
  machine::SnapshotReader reader;
  for (std::size_t i = 0; i < (*source)->chunks(); ++i) {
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

// The state after damage that leaves no usable log.
std::string admit_anew(NodeId self) {
  const std::string node = absl::StrCat(self.value);
  return absl::StrCat("; mend, while a majority of the others runs: ringroad cluster remove ", node,
                      ", an empty folder, ringroad-log format, a start of this node, then ringroad "
                      "cluster add ",
                      node, " and, when it has caught up, ringroad cluster promote ", node);
}

absl::Status may_take_part(const durable::Recovered& recovered, NodeId self) {
  if (recovered.standing == durable::Standing::kFresh) {
    return absl::FailedPreconditionError("there is no log here yet");
  }
  if (recovered.standing == durable::Standing::kDamaged) {
    return absl::DataLossError(absl::StrCat(recovered.why, admit_anew(self)));
  }
  if (recovered.identity.node != self) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the log is node ", recovered.identity.node.value, "'s, not node ", self.value, "'s"));
  }
  if (!recovered.hard_state) {
    return absl::DataLossError(absl::StrCat(
        "its latest term and vote cannot be read, so it might vote twice", admit_anew(self)));
  }
  if (recovered.snapshot.empty() && !recovered.first_members_are_known) {
    return absl::DataLossError(absl::StrCat(
        "neither the cluster's first members nor a snapshot can be read", admit_anew(self)));
  }
  return absl::OkStatus();
}

}  // namespace

void forget_sessions_if_planted(machine::State& state) {
  if (!durable::planted(durable::Bug::kSessionsLostInSnapshot)) return;
  while (state.sessions.map().size() > 0) (void)state.sessions.close(state.sessions.last());
}

Replica::Replica(const ReplicaConfig& config, durable::LogChannel& channel, Outbox& outbox,
                 RequestSink& requests, Nanos now)
    : config_(config),
      channel_(channel),
      outbox_(outbox),
      sink_(requests),
      now_(now),
      vitals_(now),
      requests_(config.requests),
      answer_buffer_(config.answer_bytes_max) {}

absl::StatusOr<std::unique_ptr<Replica>> Replica::start(
    const ReplicaConfig& config, durable::FileSystem& files, const durable::Recovered& recovered,
    durable::LogChannel& channel, Outbox& outbox, RequestSink& requests, Prng prng, Nanos now) {
  if (absl::Status status = may_take_part(recovered, config.raft.id); !status.ok()) return status;
  auto log = read_entries(files, recovered);
  if (!log.ok()) return log.status();
  auto state = read_machine(files, recovered.snapshot, config.limits);
  if (!state.ok()) return state.status();

  std::unique_ptr<Replica> replica(new Replica(config, channel, outbox, requests, now));
  replica->life_ = static_cast<std::uint32_t>(prng.next());
  replica->last_context_ = std::uint64_t{replica->life_} << 32;
  replica->machine_ = std::move(*state);
  raft::Restored restored{.hard_state = recovered.hard_state.value_or(raft::HardState{}),
                          .snapshot = recovered.snapshot,
                          .entries = log->entries,
                          .applied = recovered.snapshot.index,
                          .awaited = recovered.state.awaited};
  restored.hard_state.commit =
      std::min(restored.hard_state.commit, std::max(recovered.intact_last(), restored.applied));
  if (restored.snapshot.empty()) restored.snapshot.conf = recovered.state.first_members;
  replica->conf_ = restored.snapshot.conf;
  replica->snapshot_ = recovered.snapshot;
  try {
    replica->raft_ =
        std::make_unique<raft::Raft>(replica->config_.raft, restored, prng.fork(), now);
  } catch (const std::invalid_argument& e) {
    return absl::DataLossError(e.what());
  }
  return replica;
}

std::unique_ptr<Replica> Replica::stopped(const ReplicaConfig& config, durable::LogChannel& channel,
                                          Outbox& outbox, RequestSink& requests, Prng prng,
                                          Nanos now, std::string why) {
  std::unique_ptr<Replica> replica(new Replica(config, channel, outbox, requests, now));
  replica->machine_ = std::make_unique<machine::Machine>(config.limits);
  replica->raft_ =
      std::make_unique<raft::Raft>(replica->config_.raft, raft::Restored{}, prng.fork(), now);
  replica->stop(std::move(why));
  return replica;
}

Replica::~Replica() {
  for (std::size_t i = 0; i < jobs_; ++i) release(stored_[(first_job_ + i) % kJobs]);
}

// ---- inputs ----

void Replica::tick(Nanos now) {
  now_ = std::max(now_, now);
  if (!is_stopped()) raft_->tick(now_);
}

void Replica::on_message(NodeId from, std::span<const std::byte> bytes) {
  if (is_stopped()) return;
  raft::Message message;
  const raft::DecodeResult result = raft::decode(bytes, decoded_, message);
  if (result != raft::DecodeResult::kOk) {
    ++counts_.undecodable;
    return;
  }
  // A request for a transfer names the successor as its sender.
  if (message.to != config_.raft.id ||
      (message.from != from && message.type != raft::MessageType::kTransferLeader)) {
    ++counts_.misaddressed;
    return;
  }
  if (message.type == raft::MessageType::kSnapshot && !take_arrival(message)) return;
  if (is_refused(message)) return;
  step(message);
}

// A full log drops new entries of other nodes, as if they were lost. They are sent again.
bool Replica::is_refused(const raft::Message& message) const {
  if (message.entries.empty() || !is_log_full()) return false;
  return message.type == raft::MessageType::kPropose ||
         message.entries.back().index > raft_->log().last_index();
}

void Replica::step(const raft::Message& message) {
  const raft::StepResult result = raft_->step(message);
  if (result == raft::StepResult::kOk) return;
  ++counts_.refused;
  if (result == raft::StepResult::kLostLog) {
    stop("the leader knows of entries that this node has stored and no longer has");
  }
}

void Replica::on_unreachable(NodeId peer) {
  if (!is_stopped()) raft_->report_unreachable(peer);
}

void Replica::transfer_leader(NodeId to) {
  if (!is_stopped()) raft_->transfer_leader(to);
}

// Stops for good. The content of the disk is unknown, so the node must not promise anything.
void Replica::stop(std::string why) {
  if (is_stopped()) return;
  stopped_ = why.empty() ? "its log could not be written" : std::move(why);
  writing_.reset();
  reads_.clear();
  watches_ = {};
  for (std::size_t i = 0; i < requests_.slots(); ++i) {
    const auto slot = requests_.used(i);
    if (!slot) continue;
    requests_.at(*slot).state = Request::State::kReading;  // `watches_` has let go of it
    answer(*slot, RegistryOutcome::kStopped, {});
  }
  while (!changes_.empty()) end_change(0, RegistryOutcome::kStopped);
}

// The node has fetched all lost entries: it votes again, also after a restart.
std::uint32_t Replica::maybe_readmit() {
  if (!raft_->has_awaited() || !can_take_ready()) return 0;
  raft_->readmit();
  Stored* stored = nullptr;
  claim(stored).readmits = true;
  channel_.submit();
  return 1;
}

// ---- passes ----

// Time comes first, so that heartbeats are never late.
std::uint32_t Replica::take_stored(Nanos now) {
  tick(now);
  return finish_jobs();
}

std::uint32_t Replica::poll(Nanos now) {
  std::uint32_t work = take_stored(now);
  if (is_stopped()) return work;
  maybe_give_way();
  work += maybe_readmit();
  propose_clock();  // before requests, which may fill the log
  work += propose_requests();
  work += start_reads(raft::ReadMode::kLease);
  work += start_reads(raft::ReadMode::kSafe);
  for (std::uint32_t i = 0; i < kReadysPerPass && may_take_ready() && raft_->has_ready(); ++i) {
    take_ready();
    ++work;
    if (is_stopped()) return work;
  }
  work += answer_reads();
  work += answer_watches();
  work += close_sessions();
  work += change_members_on();
  work += update_readings();
  work += write_snapshot();
  work += expire();
  const machine::State& state = machine_->state();
  vitals_.look({.applied = machine_->applied(),
                .committed_by_leader = raft_->committed_by_leader(),
                .needs_clock = state.sessions.map().size() + state.registry.leases().size() > 0},
               now_);
  return work;
}

Nanos Replica::next_deadline() const {
  if (is_stopped()) return kNever;
  Nanos deadline = raft_->next_deadline();
  if (writing_ != nullptr && jobs_ < kJobsOfABusyDisk)
    deadline = std::min(deadline, next_piece_at_);
  if (jobs_ >= kJobs / 2 && can_take_ready() && raft_->has_ready()) {
    deadline = std::min(deadline, next_ready_at());
  }
  if (may_propose()) deadline = std::min(deadline, programs_.next_due());
  if (requests_.size() > 0 || !changes_.empty()) {
    deadline = std::min(deadline, now_ + milliseconds(10));
  }
  return deadline;
}

ConsensusCounts Replica::counts() const {
  ConsensusCounts counts = counts_;
  const raft::Status raft = raft_->status();
  counts.is_leader = raft.soft_state.role == raft::Role::kLeader;
  counts.is_voter = raft.tracker->configuration().all_voters().contains(raft.id);
  counts.is_stopped = is_stopped();
  counts.wants_room = wants_room();
  counts.leader = raft.soft_state.leader;
  counts.term = raft.hard_state.term.value;
  counts.first_index = raft.first.value;
  counts.last_index = raft.last.value;
  counts.stable_index = raft.stable.value;
  counts.commit_index = raft.hard_state.commit.value;
  counts.applied_index = machine_->applied().value;
  counts.requests_waiting = requests_.size();
  counts.snapshot_index = snapshot_.index.value;
  counts.snapshot_bytes = snapshot_.size_bytes;
  counts.is_drained = is_drained_;
  // A removed node gets no news, and lacks none.
  const bool is_member = raft.tracker->contains(raft.id);
  counts.behind_for = is_member ? vitals_.behind_for(now_) : Nanos{};
  const Index lacks = is_member ? raft_->committed_by_leader() : Index{};
  counts.entries_behind = lacks.value - std::min(lacks, machine_->applied()).value;
  counts.arriving_bytes = is_arriving() ? arrival_.bytes : 0;
  counts.arriving_bytes_total = is_arriving() ? arrival_.size_bytes : 0;
  counts.clock_still_for = is_member ? vitals_.clock_still_for(now_) : Nanos{};
  counts.flush_time = vitals_.flush_time();
  counts.is_disk_slow = vitals_.is_disk_slow();
  counts.change_waits_for = change_waits_for();
  const machine::State& state = machine_->state();
  const machine::KeyTable& keys = state.registry.keys();
  counts.keys = {keys.map().size(), state.limits.keys_max};
  counts.key_bytes = {keys.bytes(), state.limits.registry_bytes_max};
  counts.leases = {state.registry.leases().size(), state.limits.leases_max};
  counts.sessions = {state.sessions.size(), state.limits.sessions_max};
  counts.program_log_bytes = {state.log.bytes(), state.limits.log_bytes_max};
  return counts;
}

}  // namespace ringroad::consensus
