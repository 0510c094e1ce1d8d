// How Raft's replica takes inputs, and runs its passes.
#include "consensus/replica/raft_replica.h"

#include <algorithm>

namespace ringroad::consensus {

namespace {

constexpr Nanos kRoundTripInterval = milliseconds(10);
// A step of postponed work takes about a quarter of this.
constexpr Nanos kBacklogInterval = milliseconds(4);

}  // namespace

RaftReplica::~RaftReplica() {
  for (std::size_t i = 0; i < jobs_; ++i) RaftReplica::release((first_job_ + i) % kJobs);
  for (const std::byte* const payload : unstored_payloads_) raft_->arena().release(payload);
}

// ---- inputs ----

void RaftReplica::tick(Nanos now) {
  now_ = std::max(now_, now);
  if (is_stopped()) return;
  if (now_ >= read_round_trips_at_) read_round_trips();
  raft_->tick(now_);
}

void RaftReplica::read_round_trips() {
  read_round_trips_at_ = now_ + kRoundTripInterval;
  raft::RoundTrips round_trips{};
  raft::NodeSet heard;
  for (const NodeId id : linked_members()) {
    const Nanos round_trip = round_trips[id.value] = outbox_.round_trip(id);
    if (outbox_.silence(id) < config_.raft.election_timeout_for(round_trip)) heard.insert(id);
  }
  raft_->set_round_trips(round_trips, heard);
  for (const NodeId id : all_members() - linked_members()) catch_ups_.at(id.value) = {};
}

void RaftReplica::on_message(NodeId from, std::span<const std::byte> bytes) {
  if (is_stopped() || note_mode(from, bytes, false)) return;
  std::optional<HistoryStamp> stamp;
  if (const auto stamped = decode_stamped(bytes)) {
    if (!accept_stamp(from, *stamped)) return;
    stamp = stamped->stamp;
    bytes = stamped->inner;
  }
  if (const auto of_streams = stream::decode(bytes)) {
    const bool needs_stamp = cluster().history != 0 || cluster().origin != 0;
    const bool is_accepted = stamp || !needs_stamp || of_streams->is_greeting();
    if (is_accepted && !on_memory_message(from, *of_streams)) on_stream_message(from, *of_streams);
    return;
  }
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
  if (!accept_sender(from, stamp, message)) {
    ++counts_.refused;
    return;
  }
  if (message.type == raft::MessageType::kSnapshot && !take_arrival(message)) return;
  if (is_refused(message)) return;
  note_progress(message);
  step(message);
}

// A full log drops new entries of other nodes, as if they were lost. They are sent again. A member
// without its files must not count towards a write's majority, so it takes only committed writes.
bool RaftReplica::is_refused(const raft::Message& message) const {
  const auto is_open_write = [&](const raft::Entry& entry) {
    const auto bytes = entry.payload();
    return entry.type == raft::EntryType::kNormal && bytes.size() >= kEnvelopeBytes + 2 &&
           needs_log_files(static_cast<machine::Kind>(bytes[kEnvelopeBytes + 1])) &&
           (message.type == raft::MessageType::kPropose || entry.index > message.commit);
  };
  if (has_lost_files() && std::ranges::any_of(message.entries, is_open_write)) return true;
  if (message.entries.empty() || !(is_log_full() || is_log_at_bound())) return false;
  return message.type == raft::MessageType::kPropose ||
         message.entries.back().index > raft_->log().last_index();
}

void RaftReplica::step(const raft::Message& message) {
  const raft::StepResult result = raft_->step(message);
  maybe_name_history();
  check_newer_members();
  if (result == raft::StepResult::kOk) return;
  ++counts_.refused;
  if (result == raft::StepResult::kLostLog) {
    stop("the leader knows of entries that this node has stored and no longer has",
         StopCause::kLostLog);
  }
}

void RaftReplica::on_unreachable(NodeId peer) {
  if (is_stopped()) return;
  raft_->report_unreachable(peer);
  if (peer == leader_) has_lost_to_leader_ = true;
  // It may have come back as a forwarding node, which refuses reports.
  if (!all_members().contains(peer)) stamping_.erase(peer);
}

// The next send may be refused at once, too, so this happens at most once in a heartbeat interval.
void RaftReplica::repeat_lost_requests() {
  if (!has_lost_to_leader_ || now_ < repeat_lost_at_) return;
  has_lost_to_leader_ = false;
  repeat_lost_at_ = now_ + config_.raft.heartbeat_interval;
  propose_again();
  ask_reads_again();
}

void RaftReplica::transfer_leader(NodeId to) {
  if (!is_stopped()) raft_->transfer_leader(to);
}

void RaftReplica::on_stop() {
  while (!changes_.empty()) end_change(0, RegistryOutcome::kStopped);
}

bool RaftReplica::hears_quorum() const {
  const auto hears = [this](NodeId id) -> std::uint64_t {
    return id == config_.raft.id || outbox_.is_connected(id) ? 1 : 0;
  };
  return raft::committed_index(raft_->tracker().configuration().quorum(), hears) > 0;
}

// The node has fetched all lost entries: it votes again, also after a restart.
std::uint32_t RaftReplica::maybe_readmit() {
  if (!raft_->has_awaited() || !can_take_ready()) return 0;
  raft_->readmit();
  claim().readmits = true;
  channel_.submit();
  return 1;
}

// ---- passes ----

std::uint32_t RaftReplica::poll(Nanos now) {
  std::uint32_t work = take_stored(now);
  if (is_stopped()) return work;
  maybe_give_way();
  work += maybe_readmit();
  report_clock();
  report_absences();
  propose_clock();  // before requests, which may fill the log
  maybe_raise_level();
  maybe_name_history();
  maybe_describe_self();
  maybe_order_digest();
  maybe_probe(all_members().contains(self()));
  repeat_lost_requests();
  share_renewals();
  const bool is_settling = awaits_downtime();
  // Leases and sessions do not count downtime, so their renewals need not wait for it.
  work += is_settling ? propose_from(to_renew_) : propose_requests();
  if (!is_settling || wants_room()) {
    work += start_reads(raft::ReadMode::kLease);
    work += start_reads(raft::ReadMode::kSafe);
  }
  apply_work_ = 0;
  raft_->hold_committed(keeper_.has_backlog());
  for (std::uint32_t i = 0;
       i < kReadysPerPass && apply_work_ < kPassWork && may_take_ready() && raft_->has_ready();
       ++i) {
    take_ready();
    ++work;
    if (is_stopped()) return work;
    update_zones();
  }
  confirm_renewals();
  work += answer_reads();
  work += answer_watches();
  work += close_sessions();
  work += change_members_on();
  work += update_readings();
  work += continue_digest();
  work += write_snapshot();
  work += trim_log();
  work += discard_machines();
  work += expire();
  work += serve_streams();
  send_reports();
  has_caught_up_ = has_caught_up_ || (leader_ != kNoNode && is_up_to_date());
  vitals_.look({.applied = machine_->applied(),
                .committed_by_leader = raft_->committed_by_leader(),
                .needs_clock = needs_clock(),
                .arrived_bytes = arrival_.bytes},
               now_);
  return work;
}

// Readings that do not commit, or are not applied, must not pile up in front of other commands.
bool RaftReplica::has_clock_backlog() const {
  const Nanos slack = timeout() - config_.raft.election_timeout + kBacklogInterval * 4;
  return machine_->has_backlog() && raft_->role() == raft::Role::kLeader &&
         clock_term_ == raft_->term() && needs_clock() &&
         clock_base_ + (clock_proposed_at_ - clock_since_) - machine_->cluster_time() < slack;
}

void RaftReplica::propose_clock() {
  // Programs' requests wait meanwhile, so the time of their leases and jobs must not pass.
  if (awaits_downtime()) {
    clock_base_ = machine_->cluster_time();
    clock_since_ = now_;
    return;
  }
  const Nanos interval = has_clock_backlog() ? kBacklogInterval : config_.clock_interval;
  if (raft_->role() != raft::Role::kLeader || clock_term_ != raft_->term() ||
      now_ - clock_proposed_at_ < interval || !needs_clock()) {
    return;
  }
  const auto bytes = clock_entry(clock_base_ + (now_ - clock_since_), clock_term_);
  const raft::Entry entry{.data = bytes.data(),
                          .size_bytes = static_cast<std::uint32_t>(bytes.size())};
  const bool is_taken = raft_->propose({&entry, 1}) == raft::StepResult::kOk;
  if (is_taken || durable::planted(durable::Bug::kClockWaitsForWriters)) clock_proposed_at_ = now_;
}

Nanos RaftReplica::next_deadline() const {
  if (is_stopped()) return kNever;
  // On a long path, a link that goes silent shortens the timeout.
  const Nanos look_at =
      timeout() == config_.raft.election_timeout ? kNever : now_ + config_.raft.heartbeat_interval;
  const Nanos deadline = std::min({raft_->next_deadline(), look_at, own_deadline(!changes_.empty()),
                                   hashing_ != nullptr ? hash_at_ : kNever,
                                   may_propose() ? shared_renewals_.due_at : kNever,
                                   has_clock_backlog() ? now_ + kBacklogInterval / 4 : kNever});
  const bool gathers = jobs_ >= kJobs / 2 && can_take_ready() && raft_->has_ready();
  return gathers ? std::min(deadline, next_ready_at()) : deadline;
}

// ---- what it knows ----

ConsensusCounts RaftReplica::counts() const {
  const raft::Status raft = raft_->status();
  const bool is_member = raft.tracker->contains(raft.id);
  ConsensusCounts counts = shared_counts(is_member);
  counts.is_leader = raft.soft_state.role == raft::Role::kLeader;
  counts.is_voter = raft.tracker->configuration().all_voters().contains(raft.id);
  counts.term = raft.hard_state.term.value;
  counts.first_index = raft.first.value;
  counts.last_index = raft.last.value;
  counts.stable_index = raft.stable.value;
  counts.commit_index = raft.hard_state.commit.value;
  const Index lacks = is_member ? raft_->committed_by_leader() : Index{};
  counts.entries_behind = lacks.value - std::min(lacks, machine_->applied()).value;
  counts.arriving_bytes = is_arriving() ? arrival_.bytes : 0;
  counts.arriving_bytes_total = is_arriving() ? arrival_.size_bytes : 0;
  counts.change_waits_for = change_waits_for();
  counts.voters_without_zone = voters_without_zone().bits();
  if (!is_stopped()) reports_.fill_in(counts.agreement, now_);
  return counts;
}

bool RaftReplica::has_whole_streams() const {
  return has_caught_up_ && !is_stopped() && !is_arriving() && !is_installing_ &&
         all_members().contains(config_.raft.id) && keeper_.is_whole();
}

void RaftReplica::fill_in(host::ConsensusReport& report) const {
  const raft::Tracker& tracker = raft_->tracker();
  const raft::Configuration& configuration = tracker.configuration();
  report.role = static_cast<std::uint8_t>(raft_->role());
  report.is_joint = configuration.joint() ? 1 : 0;
  report.zone_rule_degraded = raft_->status().zone_rule_degraded ? 1 : 0;
  report.voters = configuration.all_voters().bits();
  report.learners = configuration.learners.bits();
  for (const NodeId id : tracker.members()) {
    const raft::Progress& progress = tracker.progress(id);
    host::ConsensusReport::Member& member = report.members[id.value - 1];
    member.match = progress.match.value;
    member.next = progress.next.value;
    member.state = static_cast<std::uint8_t>(progress.state);
    member.is_active = progress.recent_active ? 1 : 0;
  }
}

}  // namespace ringroad::consensus
