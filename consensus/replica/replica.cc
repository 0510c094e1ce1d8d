// What replicas of both modes do alike at their start and end, and what they count.
#include "consensus/replica/replica.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "consensus/byzantine/items.h"
#include "consensus/replica/history_stamp.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kOtherModeTold = seconds(10);

// The state after damage that leaves no usable log.
std::string admit_anew(NodeId self, bool is_byzantine) {
  if (is_byzantine) {
    return "; fix: add a member with a new id and a new key, and remove this one, as the manual's "
           "page on the Byzantine mode says";
  }
  const std::string node = absl::StrCat(self.value);
  return absl::StrCat(
      "; fix, while a majority of the others runs: ringroad cluster remove ", node,
      " --keep-access, an empty directory, ringroad log format --join, a start of this node, then "
      "ringroad cluster add ",
      node, " and, when it has caught up, ringroad cluster promote ", node);
}

}  // namespace

Replica::Replica(const ReplicaConfig& config, durable::LogChannel& channel, Outbox& outbox,
                 RequestSink& requests, Nanos now)
    : config_(config),
      channel_(channel),
      outbox_(outbox),
      sink_(requests),
      now_(now),
      vitals_(now),
      requests_(config.requests),
      answer_buffer_(config.answer_bytes_max),
      keeper_(keeper_host_,
              std::min(config.answer_bytes_max, config.message_bytes_max) -
                  std::max(machine::kAnswerHeaderBytes,
                           HistoryStamp::kBytes + stream::PeerMessage::kHeadBytes),
              config.raft.id, config.read_ahead_bytes_max) {}

absl::Status Replica::may_take_part(const durable::Recovered& recovered, NodeId self) {
  const std::string mend = admit_anew(self, recovered.identity.is_byzantine);
  if (recovered.standing == durable::Standing::kFresh) {
    return absl::FailedPreconditionError("there is no log here yet");
  }
  if (recovered.standing == durable::Standing::kDamaged) {
    return absl::DataLossError(absl::StrCat(recovered.why, mend));
  }
  if (recovered.identity.node != self) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the log is node ", recovered.identity.node.value, "'s, not node ", self.value, "'s"));
  }
  if (!recovered.hard_state) {
    return absl::DataLossError(
        absl::StrCat("its latest term and vote cannot be read, so it might vote twice", mend));
  }
  // A log that was made for joining has no members until its first snapshot.
  const bool is_unused = recovered.last_index() == Index{} && recovered.is_intact();
  if (recovered.snapshot.empty() && !recovered.first_members_are_known && !is_unused) {
    return absl::DataLossError(
        absl::StrCat("neither the cluster's first members nor a snapshot can be read", mend));
  }
  return absl::OkStatus();
}

void Replica::draw_life(Prng& prng) {
  life_ = static_cast<std::uint32_t>(prng.next());
  last_context_ = std::uint64_t{life_} << 32;
}

// Stops for good. The content of the disk is unknown, so the node must not promise anything.
void Replica::stop(std::string why, StopCause cause) {
  if (is_stopped()) return;
  stopped_ = why.empty() ? "its log could not be written" : std::move(why);
  stop_cause_ = cause;
  writing_.reset();
  hashing_.reset();
  backup_ = {};
  reads_.clear();
  postponed_.clear();
  watches_ = {};
  for (std::size_t i = 0; i < requests_.slots(); ++i) {
    const auto slot = requests_.used(i);
    if (!slot) continue;
    requests_.at(*slot).state = Request::State::kReading;  // `watches_` has let go of it
    answer(*slot, RegistryOutcome::kStopped, {});
  }
  on_stop();
}

// Time comes first, so that heartbeats are never late.
std::uint32_t Replica::take_stored(Nanos now) {
  tick(now);
  return finish_jobs();
}

raft::Reluctance Replica::reluctance() const {
  if (is_leaving_) return raft::Reluctance::kLeaving;
  if (wants_room() || has_lost_files()) return raft::Reluctance::kFullDisk;
  if (is_drained_) return raft::Reluctance::kDrained;
  return vitals_.is_disk_slow() ? raft::Reluctance::kSlowDisk : raft::Reluctance::kNone;
}

bool Replica::needs_clock() const {
  const machine::State& state = machine_->state();
  return state.sessions.map().size() + state.registry.leases().size() > 0 ||
         state.streams.needs_clock();
}

bool Replica::note_mode(NodeId from, std::span<const std::byte> message, bool is_byzantine) {
  if (byzantine::is_byzantine(message) == is_byzantine) return false;
  ++counts_.undecodable;
  if (raft::is_node(from)) other_mode_until_[from.value] = now_ + kOtherModeTold;
  return true;
}

Nanos Replica::own_deadline(bool has_change) const {
  if (!postponed_.empty()) return now_;
  Nanos deadline = writing_ != nullptr && jobs_ < kJobsOfABusyDisk ? next_piece_at_ : kNever;
  deadline = std::min(deadline, watches_.workers.next_deadline());
  if (may_propose()) deadline = std::min(deadline, programs_.next_due());
  if (can_take_ready()) deadline = std::min({deadline, keeper_.next_deadline(), read_gaps_at_});
  const Nanos soon = now_ + milliseconds(10);
  if (requests_.size() > watches_.size() || has_change) return std::min(deadline, soon);
  // A watch needs no look before its deadline, and control always has one.
  return requests_.size() > 0 ? std::min(deadline, std::max(soon, first_deadline_)) : deadline;
}

ConsensusCounts Replica::shared_counts(bool is_member) const {
  ConsensusCounts counts = counts_;
  counts.is_stopped = is_stopped();
  counts.wants_room = wants_room();
  counts.lost_files = channel_.lost_files();
  counts.leader = leader();
  counts.applied_index = machine_->applied().value;
  counts.requests_waiting = requests_.size() - abandoned_.size();
  counts.snapshot_index = snapshot_.index.value;
  counts.snapshot_bytes = snapshot_.size_bytes;
  counts.is_drained = is_drained_;
  counts.behind_for = is_member ? vitals_.behind_for(now_) : Nanos{};
  counts.clock_still_for = is_member ? vitals_.clock_still_for(now_) : Nanos{};
  counts.flush_time = vitals_.flush_time();
  counts.is_disk_slow = vitals_.is_disk_slow();
  const machine::State& state = machine_->state();
  count_room(state, counts);
  count_tables(state, holders_, programs_, counts);
  counts.members = all_members().bits();
  if (is_member && !is_stopped()) counts.streams = keeper_.counts(state.streams, now_);
  counts.agreement.history = state.cluster.history;
  counts.agreement.awaits_history = state.cluster.awaits_name();
  counts.agreement.stop_cause = stop_cause_;
  if (is_member && !is_stopped()) {
    counts.agreement.commit_waits_for = vitals_.commit_waits_for(config_.probe_interval, now_);
    counts.agreement.streams_differ_from = keeper_.differing_peers().bits();
  }
  for (std::size_t id = 1; id <= kNodesMax; ++id) {
    if (now_ < other_mode_until_[id]) counts.of_other_mode |= std::uint64_t{1} << (id - 1);
  }
  return counts;
}

}  // namespace ringroad::consensus
