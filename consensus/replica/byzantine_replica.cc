// How the Byzantine mode's replica starts from its folder, takes inputs, runs its passes, and
// changes members.
#include "consensus/replica/byzantine_replica.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace ringroad::consensus {

namespace {

using byzantine::Change;

// Between a message's limit and the batch in it.
constexpr std::uint32_t kBesideBatchBytes = 64;
constexpr std::uint32_t kBatchBytesMax = 256 * 1024;
// A compare-and-swap of two largest values fits, and the log takes it.
constexpr std::uint32_t kItemBytesMax = 3 << 20;
static_assert(kItemBytesMax > 2 * machine::kValueBytesMax + kBatchBytesMax);
// A link that has no room does not say when it has.
constexpr Nanos kLinkFullPause = microseconds(500);
constexpr Nanos kPathLookInterval = milliseconds(10);
// Voters repeat their wishes once a timeout, so after two all are known here.
constexpr std::int64_t kTimeoutsUntilWishesKnown = 2;

absl::StatusOr<std::vector<byzantine::Item>> read_records(durable::FileSystem& files,
                                                          const durable::Recovered& recovered) {
  std::vector<byzantine::Item> records;
  durable::EntryReader reader(files, recovered);
  for (;;) {
    const auto run = reader.next();
    if (!run.ok()) return run.status();
    if (run->empty()) return records;
    for (const raft::Entry& entry : *run) records.push_back(byzantine::copy_of(entry.payload()));
  }
}

Change::To part_after(raft::ConfChangeType type) {
  if (type == raft::ConfChangeType::kAddNode) return Change::To::kVoter;
  return type == raft::ConfChangeType::kAddLearner ? Change::To::kLearner : Change::To::kNothing;
}

host::MembershipVerb verb_of(Change::To to) {
  if (to == Change::To::kVoter) return host::MembershipVerb::kAdd;
  return to == Change::To::kLearner ? host::MembershipVerb::kAddLearner
                                    : host::MembershipVerb::kRemove;
}

}  // namespace

ByzantineReplica::ByzantineReplica(const ReplicaConfig& config, const Parts& parts,
                                   durable::LogChannel& channel, Outbox& outbox,
                                   RequestSink& requests, Nanos now)
    : Replica(config, channel, outbox, requests, now),
      signer_(parts.signer),
      checker_(parts.checker),
      founding_(parts.founding),
      committed_at_(now) {}

// Records that the disk has lost are fetched again. But they may have had votes: so the node casts
// none up to the last slot in which it has voted, which each record's header repeats.
absl::StatusOr<std::unique_ptr<ByzantineReplica>> ByzantineReplica::start(
    const ReplicaConfig& config, const Parts& parts, durable::FileSystem& files,
    const durable::Recovered& recovered, durable::LogChannel& channel, Outbox& outbox,
    RequestSink& requests, Prng prng, Nanos now) {
  const NodeId self = config.raft.id;
  if (absl::Status status = may_take_part(recovered, self); !status.ok()) return status;
  const auto records = read_records(files, recovered);
  if (!records.ok()) return records.status();
  std::unique_ptr<ByzantineReplica> replica(
      new ByzantineReplica(config, parts, channel, outbox, requests, now));
  replica->draw_life(prng);
  replica->machine_ = std::make_unique<machine::Machine>(config.limits);
  replica->snapshot_ = recovered.snapshot;
  const Term voted = recovered.state.hard_state.term;
  replica->last_ = {std::max({voted, recovered.state.last.term, Term{1}}), recovered.last_index()};
  replica->stable_ = recovered.last_index();
  replica->readmits_ = recovered.state.awaited != Index{};

  byzantine::Restored restored{.ledger = {}, .records = *records, .lost_until = {}};
  if (!recovered.faulty.empty()) restored.lost_until = byzantine::Slot{voted.value};
  byzantine::Statement checkpoint;
  if (!recovered.snapshot.empty()) {
    const auto ledger = replica->load_snapshot(files, checkpoint);
    if (!ledger.ok()) return ledger.status();
    restored.ledger = *ledger;
  }
  const byzantine::Config core{
      .id = self,
      .timeout = config.raft.election_timeout,
      .clock_interval = config.clock_interval,
      .batch_bytes_max = std::min(config.message_bytes_max - kBesideBatchBytes, kBatchBytesMax),
      .history_bytes = config.held_bytes_max / 4,
      .history_bytes_max = config.log_bytes_max};
  replica->core_ = std::make_unique<byzantine::Simplex>(core, parts.founding, restored,
                                                        parts.signer, prng.fork(), now);
  replica->run_ = replica->core_->run();
  if (restored.ledger) replica->keep_snapshot(recovered.snapshot, checkpoint);
  replica->previous_snapshot_ = {};
  return replica;
}

// ---- inputs ----

void ByzantineReplica::tick(Nanos now) {
  now_ = std::max(now_, now);
  core_->tick(now_);
  if (config_.raft.follows_round_trips && now_ >= read_round_trips_at_) read_round_trips();
}

void ByzantineReplica::read_round_trips() {
  read_round_trips_at_ = now_ + kPathLookInterval;
  raft::RoundTrips round_trips{};
  for (const NodeId id : core_->members().voters - raft::NodeSet{config_.raft.id}) {
    if (outbox_.is_connected(id)) round_trips[id.value] = outbox_.round_trip(id);
  }
  core_->set_round_trips(round_trips);
}

void ByzantineReplica::on_message(NodeId from, std::span<const std::byte> bytes) {
  if (is_stopped() || from == config_.raft.id || note_mode(from, bytes, true)) return;
  bytes = bytes.subspan(byzantine::kMessageFront.size());
  while (const auto item = byzantine::take_sized(bytes)) {
    if (const auto piece = byzantine::decode<byzantine::Piece>(*item)) {
      on_piece(from, *piece);
    } else if (const auto want = byzantine::decode<byzantine::WantPiece>(*item)) {
      on_want_piece(from, *want);
    } else if (item->size() + kBesideBatchBytes / 2 <= kItemBytesMax) {
      core_->step(from, *item);
    } else {
      ++counts_.refused;
    }
  }
  if (!bytes.empty()) ++counts_.undecodable;
}

bool ByzantineReplica::hears_quorum() const {
  const byzantine::Members& members = core_->members();
  std::uint32_t linked = 0;
  for (const NodeId id : members.voters) {
    if (id == config_.raft.id || outbox_.is_connected(id)) ++linked;
  }
  return linked >= members.quorum();
}

bool ByzantineReplica::may_propose() const {
  return leader_ != kNoNode && (!core_->is_member() || core_->has_room());
}

raft::StepResult ByzantineReplica::propose(std::span<const raft::Entry> entries) {
  if (!core_->is_member()) return raft::StepResult::kNotMember;
  for (const raft::Entry& entry : entries) core_->propose(entry.payload());
  return raft::StepResult::kOk;
}

// No clock is trusted, so a read by lease is a read like any other.
bool ByzantineReplica::ask_read(std::uint64_t context, raft::ReadMode /*mode*/) {
  if (!core_->is_member() || core_->reads_waiting() >= config_.requests.requests_max) return false;
  core_->read(context);
  return true;
}

// ---- passes ----

std::uint32_t ByzantineReplica::poll(Nanos now) {
  std::uint32_t work = take_stored(now);
  if (is_stopped()) return work;
  for (; const std::optional<bool> is_good = checker_.poll(); ++work) core_->on_checked(*is_good);
  leader_ = hears_quorum() ? core_->leader() : kNoNode;
  core_->set_reluctance(static_cast<std::uint8_t>(reluctance()));
  core_->set_needs_clock(needs_clock());
  maybe_probe(core_->is_member());
  offer_batches();
  work += propose_requests();
  work += start_reads(raft::ReadMode::kLease);
  work += start_reads(raft::ReadMode::kSafe);
  work += close_sessions();
  work += change_members_on();
  work += unpack_snapshot();
  fetch_snapshot();
  for (std::uint32_t i = 0; i < kReadysPerPass && may_take_ready() && core_->has_ready(); ++i) {
    take_ready();
    ++work;
    if (is_stopped()) return work;
  }
  // Only a flush shows that the disk stalls, and a learner has no vote that would request one.
  if (now_ >= write_at_ && may_take_ready()) store(jobs_ > 0);
  send_queues();
  if (leader_ != kNoNode) leader_ = core_->leader();
  work += answer_reads();
  work += answer_watches();
  work += update_readings();
  work += discard_machines();
  work += write_snapshot();
  work += expire();
  const byzantine::Slot latest = std::max(core_->finalized().slot, core_->applied_by_others());
  vitals_.look({.applied = Index{core_->ledger().tip.slot.value},
                .committed_by_leader = Index{latest.value},
                .needs_clock = needs_clock()},
               now_);
  return work;
}

Nanos ByzantineReplica::next_deadline() const {
  if (is_stopped()) return kNever;
  if (may_unpack()) return now_;
  Nanos deadline = own_deadline(change_ || arrival_);
  if (may_take_ready()) deadline = std::min({deadline, core_->next_deadline(), write_at_});
  return is_link_full_ ? std::min(deadline, now_ + kLinkFullPause) : deadline;
}

void ByzantineReplica::on_stop() {
  if (change_) end_change(RegistryOutcome::kStopped);
}

// ---- changes of members ----

bool ByzantineReplica::change_members(const MemberChange& change, std::uint64_t client,
                                      Nanos deadline) {
  if (is_stopped() || change_) {
    const auto outcome = is_stopped() ? RegistryOutcome::kStopped : RegistryOutcome::kOtherChange;
    sink_.on_answer(client, outcome, {}, {});
  } else if (!core_->is_member()) {
    sink_.on_answer(client, RegistryOutcome::kNotMember, {}, {});
  } else {
    change_ = {.asked = change,
               .client = client,
               .asked_at = now_,
               .deadline = deadline,
               .read = ++last_context_,
               .wished = {},
               .wished_at = {}};
    core_->read(last_context_);
  }
  return true;
}

std::uint32_t ByzantineReplica::change_members_on() {
  if (!change_) return 0;
  WaitingChange& change = *change_;
  const byzantine::Members& members = core_->members();
  std::optional<RegistryOutcome> outcome;
  if (!change.read && members.shows({change.asked.node, part_after(change.asked.type)})) {
    outcome = RegistryOutcome::kDone;
  } else if (now_ >= change.deadline) {
    outcome = change.wished ? RegistryOutcome::kTimedOut : RegistryOutcome::kNoQuorum;
  } else if (!change.read && !change.wished) {
    outcome = wish(change);
  } else if (change.wished && core_->wish_of(config_.raft.id) != change.wished) {
    outcome = RegistryOutcome::kOtherChange;  // it began a new epoch
  } else if (change.wished && core_->wishers(*change.wished).count() <= members.liars() &&
             now_ - change.wished_at >= timeout() * kTimeoutsUntilWishesKnown) {
    outcome = RegistryOutcome::kNeedsOthers;
  }
  if (outcome) end_change(*outcome);
  return outcome ? 1 : 0;
}

// Returns why it is not wished for.
std::optional<RegistryOutcome> ByzantineReplica::wish(WaitingChange& change) {
  if (!core_->is_voter()) return RegistryOutcome::kNotVoter;
  Change wished{change.asked.node, part_after(change.asked.type)};
  if (wished.to != Change::To::kNothing) {
    const std::optional<byzantine::PublicKey> key = core_->key_of(wished.node);
    if (!key || core_->has_outdated_founding(wished.node)) return RegistryOutcome::kUnknownKey;
    wished.key = *key;
  }
  byzantine::Members after = core_->members();
  if (after.voters == raft::NodeSet{wished.node}) return RegistryOutcome::kLosesQuorum;
  if (!after.allows(wished)) return RegistryOutcome::kUnknownKey;
  after.apply(wished);
  if (!change.asked.may_lose_quorum && (after.voters & core_->heard()).count() < after.quorum()) {
    return RegistryOutcome::kLosesQuorum;
  }
  core_->wish(wished);
  change.wished = wished;
  change.wished_at = now_;
  return std::nullopt;
}

void ByzantineReplica::end_change(RegistryOutcome outcome) {
  if (const auto change = std::exchange(change_, std::nullopt)) {
    sink_.on_answer(change->client, outcome, {}, {});
  }
}

// ---- what it knows ----

ConsensusCounts ByzantineReplica::counts() const {
  ConsensusCounts counts = shared_counts(core_->is_member());
  const byzantine::Status status = core_->status();
  const byzantine::Members& members = core_->members();
  const byzantine::Counts& own = core_->counts();
  counts.is_leader = leader_ == config_.raft.id;
  counts.is_voter = core_->is_voter();
  counts.members = members.all().bits();
  counts.term = core_->ledger().epoch();
  counts.first_index = next(snapshot_.index).value;
  counts.last_index = last_.index.value;
  counts.stable_index = stable_.value;
  counts.commit_index = counts.applied_index;
  // How many slots an earlier epoch still has is not known.
  const byzantine::Slot latest = std::max(status.finalized, core_->applied_by_others());
  if (latest > status.applied) {
    const bool is_same_epoch = epoch_of(latest) == epoch_of(status.applied);
    counts.entries_behind =
        is_same_epoch ? latest.value - status.applied.value : number_of(latest) + 1;
  }
  counts.undecodable += own.undecodable;
  counts.arriving_bytes = arrival_ ? arrival_->intake.bytes() : 0;
  counts.arriving_bytes_total = arrival_ ? arrival_->checkpoint.extent : 0;
  counts.change_waits_for = change_ ? now_ - change_->asked_at : Nanos{};
  counts.byzantine = {.is_on = true,
                      .abstains = core_->abstains(),
                      .epoch = counts.term,
                      .slot = number_of(status.slot),
                      .finalized_slot = number_of(status.finalized),
                      .applied_slot = number_of(status.applied),
                      .voters = members.voters.bits(),
                      .heard = (members.voters & core_->heard()).bits(),
                      .accused = status.accused.bits(),
                      .forgers = core_->forgers().bits(),
                      .liars_max = members.liars(),
                      .quorum = members.quorum(),
                      .blocks_proposed = own.blocks_proposed,
                      .blocks_committed = own.blocks_committed,
                      .windows_skipped = own.windows_skipped,
                      .timeouts = own.timeouts,
                      .signatures_checked = own.signatures_checked,
                      .signatures_bad = own.signatures_bad,
                      .repair_bytes = own.repair_bytes};
  return counts;
}

void ByzantineReplica::fill_in(host::ConsensusReport& report) const {
  const ConsensusCounts::Byzantine counted = counts().byzantine;
  const byzantine::Members& members = core_->members();
  const raft::Role role = leader_ == config_.raft.id ? raft::Role::kLeader : raft::Role::kFollower;
  report.role = static_cast<std::uint8_t>(role);
  report.voters = members.voters.bits();
  report.learners = members.learners.bits();
  host::ConsensusReport::Byzantine& own = report.byzantine;
  own.is_on = 1;
  own.slot = counted.slot;
  own.finalized_slot = counted.finalized_slot;
  own.applied_slot = counted.applied_slot;
  own.liars_max = counted.liars_max;
  own.quorum = counted.quorum;
  own.abstains = counted.abstains ? 1 : 0;
  own.accused = counted.accused;
  std::memcpy(own.cluster, core_->cluster().data(), sizeof own.cluster);
  const raft::NodeSet heard = core_->heard();
  for (const NodeId id : raft::NodeSet{~std::uint64_t{0}}) {
    const std::size_t i = id.value - 1U;
    if (core_->evidence(id) != nullptr) own.with_evidence |= raft::NodeSet{id}.bits();
    const auto key = id == config_.raft.id ? signer_.key() : core_->key_of(id);
    if (key) std::memcpy(own.nodes[i].key, key->data() + 1, sizeof own.nodes[i].key);
    if (const std::optional<Change> change = core_->wish_of(id)) {
      own.nodes[i].wishes_for_node = static_cast<std::uint8_t>(change->node.value);
      own.nodes[i].wishes_to = verb_of(change->to);
    }
    if (core_->has_outdated_founding(id)) own.with_outdated_founding |= raft::NodeSet{id}.bits();
    if (!members.all().contains(id)) continue;
    own.delay_ms[i] = static_cast<std::uint32_t>(
        std::min<std::int64_t>(core_->delay_by(id).count / milliseconds(1).count, UINT32_MAX));
    const byzantine::Slot applied = core_->applied_by(id);
    report.members[i].match = epoch_of(applied) == counted.epoch ? number_of(applied) : 0;
    report.members[i].is_active = heard.contains(id) ? 1 : 0;
  }
}

std::string ByzantineReplica::current_founding() const {
  byzantine::Founding current = founding_;
  current.members = core_->members();
  return text_of(current);
}

std::optional<host::EvidenceRow> ByzantineReplica::evidence(NodeId id) const {
  const byzantine::Evidence* const evidence = core_->evidence(id);
  if (evidence == nullptr) return std::nullopt;
  host::EvidenceRow row{};
  std::memcpy(row.key, evidence->key.data(), sizeof row.key);
  host::EvidenceRow::Signed* to = row.both;
  for (const byzantine::Signed& one : {evidence->first, evidence->second}) {
    const byzantine::SignedText text = text_of(core_->cluster(), one.statement, one.signer);
    static_assert(sizeof text == sizeof to->text);
    std::memcpy(to->text, text.data(), sizeof to->text);
    std::memcpy(to->signature, one.signature.data(), sizeof to->signature);
    ++to;
  }
  return row;
}

}  // namespace ringroad::consensus
