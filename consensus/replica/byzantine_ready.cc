// How the Byzantine mode's replica handles a Ready: it sends items, has signatures checked, stores
// records by a job, sends votes when the job is durable, and applies a block.
#include <algorithm>
#include <utility>

#include "consensus/machine/holder.h"
#include "consensus/replica/byzantine_replica.h"
#include "dataplane/base/byte_order.h"

namespace ringroad::consensus {

namespace {

// Records that need no flush are written when there are so many bytes of them, or after a timeout.
constexpr std::uint64_t kUnwrittenBytesMax = 1 << 20;
// For a peer whose link takes less than there is. What is dropped comes again by repair.
constexpr std::uint64_t kQueueBytesMax = 32 << 20;

// Why the machine does not get a command of that node. Only consensus itself moves the clock, or
// raises the level. And a session is its node's alone: whoever used its next number would have the
// true request answered as a repeat, with another one's result.
machine::Status judge(std::span<const std::byte> command, NodeId origin,
                      const machine::State& state) {
  constexpr std::size_t kKindAt = kEnvelopeBytes + 1, kSessionAt = kEnvelopeBytes + 8;
  if (command.size() < kSessionAt + sizeof(machine::ClientId) ||
      machine::is_internal(static_cast<machine::Kind>(command[kKindAt]))) {
    return machine::Status::kBadRequest;
  }
  const machine::ClientId id{load_le<std::uint64_t>(&command[kSessionAt])};
  const machine::Session* const session = state.sessions.find(id);
  const NodeId holder =
      session == nullptr ? kNoNode : machine::holder_of(session->time_to_live).node;
  const bool is_its_own = holder == kNoNode || holder == origin;
  return is_its_own ? machine::Status::kOk : machine::Status::kSessionUnknown;
}

}  // namespace

void ByzantineReplica::take_ready() {
  const byzantine::Ready& ready = core_->ready();
  for (const byzantine::Outgoing& message : ready.messages) send(message);
  if (!ready.checks.empty()) checker_.submit(ready.checks);
  for (const Item& record : ready.records) {
    unwritten_.push_back(record);
    unwritten_bytes_ += record->size();
    write_at_ = std::min(write_at_, now_ + config_.raft.election_timeout);
  }
  if (ready.must_sync || unwritten_bytes_ >= kUnwrittenBytesMax) store(ready.must_sync);
  for (const byzantine::Outgoing& response : ready.responses) {
    if (jobs_ > 0) {
      sequels_[last_place()].responses.push_back(response);
    } else {
      send(response);
    }
  }
  if (ready.committed != nullptr) apply(*ready.committed, ready.has_clock_moved);
  for (const std::uint64_t context : ready.reads) {
    if (change_ && change_->read == context) change_->read.reset();
    on_read({.context = context, .index = machine_->applied()});
  }
  if (std::exchange(run_, core_->run()) != core_->run()) propose_again();
  if (core_->is_forked()) {
    stop("two finalized blocks contradict each other: more members lie than the cluster survives");
  }
}

// ---- the log ----

// Writes all records that wait.
void ByzantineReplica::store(bool must_sync) {
  durable::LogJob& job = claim();
  must_sync = must_sync || !may_take_ready();  // no later job could show that the disk stalls
  Sequel& sequel = sequels_[last_place()];
  sequel.records.swap(unwritten_);
  unwritten_bytes_ = 0;
  write_at_ = kNever;
  last_.term = std::max(last_.term, Term{core_->voted().last().value});
  for (const Item& record : sequel.records) {
    last_.index = next(last_.index);
    job.entries.push_back({.term = last_.term,
                           .index = last_.index,
                           .data = record->data(),
                           .size_bytes = static_cast<std::uint32_t>(record->size())});
  }
  job.must_sync = must_sync;
  job.hard_state = {.term = last_.term, .commit = snapshot_.index};
  job.release = previous_snapshot_;
  job.readmits = std::exchange(readmits_, false);
  sequel.last = must_sync ? last_.index : Index{};
  stored_[last_place()].is_batch = must_sync;
  if (must_sync) ++counts_.batches_stored;  // control compares this with the flushes that ended
  counts_.entries_stored += job.entries.size();
  channel_.submit();
}

void ByzantineReplica::on_stored(std::size_t place, const durable::LogJob& job) {
  const Stored& stored = stored_[place];
  Sequel& sequel = sequels_[place];
  stable_ = std::max(stable_, sequel.last);
  for (const byzantine::Outgoing& response : sequel.responses) send(response);
  if (job.reading && job.reading->is_done) {
    sequel.piece.bytes = stored.bytes;
    send({{sequel.piece_for}, encode(sequel.piece)});
    ++counts_.snapshot_chunks_sent;
  }
  if (job.is_given_up && sequel.is_of_arrival) {
    if (arrival_) ++counts_.snapshots_given_up;
    arrival_.reset();
    next_offer_at_ = now_ + seconds(1);
  } else if (job.is_given_up) {
    if (job.pieces.front().id == to_write_.last()) give_up_snapshot();
  } else if (sequel.is_of_arrival && job.snapshot) {
    install();
  } else if (!stored.made.empty()) {
    count_snapshot();
    saving_.extent = stored.made.size_bytes;
    saving_.digest = saving_hash_->finish();
    keep_snapshot(stored.made, saving_);
  }
}

void ByzantineReplica::release(std::size_t place) {
  Sequel& sequel = sequels_[place];
  sequel.records.clear();
  sequel.responses.clear();
  sequel.last = {};
  sequel.is_of_arrival = false;
}

// ---- the links ----

void ByzantineReplica::send(const byzantine::Outgoing& outgoing) {
  for (const NodeId id : outgoing.to) {
    if (id == config_.raft.id) {
      core_->step(id, *outgoing.item);
      continue;
    }
    Queue& queue = queues_[id];
    if (queue.bytes >= kQueueBytesMax) {
      ++counts_.not_sent;
      continue;
    }
    queue.items.push_back(outgoing.item);
    queue.bytes += outgoing.item->size();
  }
}

// All items of a pass share as few messages as can be.
void ByzantineReplica::send_queues() {
  is_link_full_ = false;
  for (auto& [id, queue] : queues_) {
    if (queue.items.empty()) continue;
    if (!outbox_.is_connected(id)) {
      queue.items.clear();
      queue.bytes = 0;
    }
    while (!queue.items.empty()) {
      message_.assign(byzantine::kMessageFront.begin(), byzantine::kMessageFront.end());
      auto end = queue.items.begin();
      std::uint64_t bytes = 0;
      do {
        byzantine::append_sized(message_, **end);
        bytes += (*end)->size();
        ++end;
      } while (end != queue.items.end() &&
               message_.size() + byzantine::kSizeBytes + (*end)->size() <=
                   config_.message_bytes_max);
      // A single item may exceed this node's limit. The outbox then splits the message.
      if (!outbox_.send_bytes(id, message_)) {
        is_link_full_ = true;
        break;
      }
      queue.items.erase(queue.items.begin(), end);
      queue.bytes -= bytes;
    }
  }
}

// ---- the machine ----

// An envelope proves nothing: a program is answered only by a batch that this node has signed.
void ByzantineReplica::apply(const byzantine::Block& block, bool has_clock_moved) {
  const Term term{block.id.slot.value};
  const Index before = machine_->applied();
  for (const byzantine::BatchPtr& batch : block.batches) {
    const bool is_own = batch->id.origin == config_.raft.id;
    byzantine::Bytes commands = batch->body.commands;
    while (const auto command = byzantine::take_sized(commands)) {
      const Index index = next(machine_->applied());
      const machine::Status status = judge(*command, batch->id.origin, machine_->state());
      if (status == machine::Status::kOk) {
        apply_command(index, term, *command, is_own);
        continue;
      }
      machine_->pass(index);
      const raft::Entry entry{.data = command->data(),
                              .size_bytes = static_cast<std::uint32_t>(command->size())};
      if (request_of_kind(entry, machine::Kind::kRaiseLevel)) on_offer_of_batches(batch->id.origin);
      if (is_own) answer_command(*command, {.status = status, .revision = machine_->revision()});
    }
  }
  if (has_clock_moved) {
    apply_command(next(machine_->applied()), term, clock_entry(core_->ledger().clock, term), false);
  }
  machine_->pass(next(machine_->applied()));
  counts_.entries_applied += machine_->applied().value - before.value;
  on_block_applied(block);
}

// The offer is a command that the previous release passes over. That release also has to arrive at
// the same checkpoints, so no snapshot holds the offers, and each checkpoint voids them.
void ByzantineReplica::offer_batches() {
  constexpr std::int64_t kTimeoutsUntilAgain = 8;
  if (machine_->state().has_batches()) return;
  if (knows_batches_.contains(self())) {
    offer_batches_at_ = {};
  } else if (now_ >= offer_batches_at_ && core_->is_member() && may_propose()) {
    offer_batches_at_ = now_ + timeout() * kTimeoutsUntilAgain;
    propose_own({.kind = machine::Kind::kRaiseLevel, .level = machine::kLevelKnown});
  }
}

void ByzantineReplica::on_offer_of_batches(NodeId origin) {
  knows_batches_.insert(origin);
  if (!(core_->members().all() - knows_batches_).empty()) return;
  machine::State& state = machine_->state();
  state.has_agreed_on_batches = true;
  // The default bytes hold fewer entries than that, so they become the ordered log's only bound.
  state.limits.log_entries_max = machine::kLimitsCeiling.log_entries_max;
}

}  // namespace ringroad::consensus
