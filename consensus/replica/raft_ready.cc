// How Raft's replica handles a Ready: it sends messages, stores entries by a job, sends responses
// when the job is durable, and applies committed entries. A Ready's data is valid until the next
// call of the core. A job references the payloads that it needs longer.

#include "consensus/machine/memory.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

// Half of the jobs are for a disk that keeps up. If it does not, entries gather for one job. The
// other jobs then last some seconds for heartbeats and other messages that need no disk.
bool RaftReplica::may_take_ready() const {
  return jobs_ < kJobs / 2 || (can_take_ready() && now_ >= next_ready_at());
}

void RaftReplica::take_ready() {
  ready_taken_at_ = now_;
  const raft::Ready& ready = raft_->ready();
  if (ready.soft_state) {
    leader_ = ready.soft_state->leader;
    if (ready.soft_state->role == raft::Role::kLeader) {
      ++counts_.elections_won;
      if (raft_->log().term(Index{1}) == raft_->term()) founded_at_ = now_;
    }
  }
  if (leader_ != kNoNode && leader_term_ != raft_->term()) {
    leader_term_ = raft_->term();
    ++counts_.leader_changes;
    propose_again();
    ask_reads_again();
  }
  for (const raft::Entry& entry : ready.entries) note_entry(entry);
  for (const raft::Message& message : ready.messages) send(message);
  store(ready);
  for (const raft::ReadState& read : ready.reads) {
    on_change_read(read);
    on_read(read);
  }
  // The next calls change the core and invalidate the Ready, but not the payloads.
  std::optional<raft::Message> applied = ready.applied;
  committing_.assign(ready.committed.begin(), ready.committed.end());
  const std::span<const raft::Entry> rest = apply(committing_);
  if (!applied || is_stopped()) return;
  if (!rest.empty()) raft_->postpone(rest, *applied);
  step(*applied);
}

// The answer to an append that only raises the commit index repeats the previous one. If that one
// was lost, the leader asks again, and then nothing commits. But a leader that has been removed
// waits to hear that its removal is known.
bool RaftReplica::only_repeats_response(const raft::Ready& ready) {
  bool repeats = !ready.committed.empty() &&
                 std::ranges::none_of(ready.committed, &raft::Entry::is_conf_change);
  for (const raft::Message& response : ready.responses) {
    if (response.type == raft::MessageType::kStorageAppendResponse) continue;
    const bool accepts = response.type == raft::MessageType::kAppendResponse && !response.reject;
    const raft::EntryId id =
        accepts ? raft::EntryId{response.term, response.index} : raft::EntryId{};
    repeats &= std::exchange(acknowledged_, id) == id && accepts;
  }
  return repeats;
}

void RaftReplica::store(const raft::Ready& ready) {
  if (ready.hard_state) hard_state_to_store_ = *ready.hard_state;
  const bool repeats = only_repeats_response(ready);
  const bool writes = ready.must_sync || !ready.chunks.empty() || ready.snapshot != nullptr;
  if (!writes) {
    // A new commit index alone is stored with the next batch. Responses that need all earlier jobs
    // to be durable wait for the last of them.
    const auto is_own = [](const raft::Message& response) { return response.to == response.from; };
    if (ready.responses.empty() || (repeats && std::ranges::none_of(ready.responses, is_own)))
      return;
    if (jobs_ > 0) {
      Sequel& last = sequels_[last_place()];
      last.responses.append_range(ready.responses);
      return;
    }
  }
  durable::LogJob& job = claim();
  Sequel& sequel = sequels_[last_place()];
  // Pieces of a snapshot count for nothing before the last one, so they need not be durable.
  job.must_sync = ready.must_sync || ready.snapshot != nullptr;
  if (writes) {
    job.hard_state = std::exchange(hard_state_to_store_, std::nullopt);
    job.configuration = std::exchange(conf_to_store_, std::nullopt);
    const bool is_early = durable::planted(durable::Bug::kReleasedTooEarly);
    job.release = is_early ? machine_->applied() : previous_snapshot_;
    job.entries.assign(ready.entries.begin(), ready.entries.end());
    ++counts_.batches_stored;
    counts_.entries_stored += ready.entries.size();
    stored_[last_place()].is_batch = true;
  }
  for (const raft::Entry& e : ready.entries) {
    raft_->arena().reference(e.data);
    sequel.payloads.push_back(e.data);
  }
  take_chunks(ready, job, sequel);
  for (const raft::Message& response : ready.responses) {
    if (durable::planted(durable::Bug::kAnsweredBeforeStored) && response.to != config_.raft.id) {
      send(response);
    } else {
      sequel.responses.push_back(response);
    }
  }
  channel_.submit();
}

void RaftReplica::on_stored(std::size_t place, const durable::LogJob& job) {
  const Stored& stored = stored_[place];
  Sequel& sequel = sequels_[place];
  if (sequel.chunk) {
    finish_chunk(*sequel.chunk, stored.bytes.data(), job.reading && job.reading->is_done);
  }
  if (job.is_given_up) {
    give_up_snapshot();
  } else if (!stored.made.empty()) {
    finish_snapshot(stored.made);
  }
  if (sequel.state != nullptr) {
    ++counts_.snapshots_installed;
    conf_ = sequel.installed.conf;
    previous_snapshot_ = snapshot_.index;
    snapshot_ = sequel.installed;
    forget_sessions_if_planted(*sequel.state);
    backup_ = {};
    hashing_.reset();
    replace_machine(std::move(sequel.state));
    snapshot_state_bytes_ = machine::memory_bytes(machine_->state());
    vitals_.on_clock(machine_->cluster_time(), now_);
    on_new_streams();
    is_installing_ = is_outdated_ = false;
    given_up_ = 0;
    bytes_since_snapshot_ = bytes_in_snapshot_ = further_puts_ = 0;
  }
  for (const raft::Message& message : sequel.responses) {
    if (message.to == config_.raft.id) {
      step(message);
      if (is_stopped()) return;
    } else {
      send(message);
    }
  }
}

void RaftReplica::release(std::size_t place) {
  Sequel& sequel = sequels_[place];
  for (const std::byte* const payload : sequel.payloads) raft_->arena().release(payload);
  sequel.payloads.clear();
  sequel.responses.clear();
  sequel.state.reset();
  sequel.installed = {};
  sequel.chunk.reset();
}

void RaftReplica::on_errand(std::size_t place) {
  sequels_[place].payloads.swap(unstored_payloads_);
}

void RaftReplica::send(const raft::Message& message) {
  if (message.chunk_bytes > 0 && message.chunk == nullptr) {
    read_chunk(message);
  } else {
    send_stamped(message);
  }
}

// Returns the entries that this pass has no time for.
std::span<const raft::Entry> RaftReplica::apply(std::span<const raft::Entry> entries) {
  for (; !entries.empty() && apply_work_ < kPassWork; entries = entries.subspan(1)) {
    const raft::Entry& entry = entries.front();
    if (entry.index <= machine_->applied()) continue;  // a snapshot was faster
    ++counts_.entries_applied;
    bytes_since_snapshot_ += entry.size_bytes;
    bytes_since_piece_ += entry.size_bytes;
    if (entry.is_conf_change()) {
      machine_->pass(entry.index);
      apply_conf_change(entry);
      machine_->note_members({entry.term, entry.index}, all_members());
      continue;
    }
    const std::uint64_t stream_bytes = keeper_.applied_bytes();
    const machine::Answer result = apply_command(entry.index, entry.term, entry.payload(), true);
    note_renewal(entry, result);
    if (result.count > 1 &&
        static_cast<machine::Kind>(entry.payload()[kEnvelopeBytes + 1]) == machine::Kind::kPutBatch)
      further_puts_ += result.count - 1;
    if (keeper_.applied_bytes() != stream_bytes) {
      raft_->arena().reference(entry.data);
      unstored_payloads_.push_back(entry.data);
    }
    if (is_stopped()) break;
    if (request_of_kind(entry, machine::Kind::kTakeDigest)) begin_digest();
    follow_downtime();
    if (entry.term == raft_->term() && clock_term_ != entry.term) {
      clock_term_ = entry.term;
      // The time since the last reading counts, so that short terms do not stop the clock. But what
      // is longer than an election was a time without a leader.
      clock_base_ = machine_->cluster_time() +
                    std::min({vitals_.since_clock(now_), now_ - time_.downtime_added_at,
                              config_.raft.election_timeout * 2});
      if (durable::planted(durable::Bug::kClockBeginsAnew)) clock_base_ = {};
      clock_since_ = now_;
      clock_proposed_at_ = now_ - config_.clock_interval;
    }
  }
  return entries;
}

void RaftReplica::apply_conf_change(const raft::Entry& entry) {
  const auto change = raft::decode_conf_change(entry.payload());
  if (!change) return;  // refused by every node alike
  const auto conf = raft_->apply_conf_change(entry.index, *change);
  if (!conf.ok()) return;
  on_members_changed();
  conf_ = *conf;
  conf_to_store_ = durable::AppliedConfiguration{entry.index, conf_};
}

}  // namespace ringroad::consensus
