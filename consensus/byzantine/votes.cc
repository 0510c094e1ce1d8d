// From votes to certificates and to evidence. A certificate that arrives is only several votes:
// each is held, checked and counted as if it had come alone.
#include <utility>

#include "consensus/byzantine/planted.h"
#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {
namespace {

using State = Tally::State;

// Room for the certificates of one repair, and for the votes of some slots.
std::size_t share_of(const Members& members) { return 4 * members.voters.count() + 32; }

}  // namespace

void Simplex::on_votes(NodeId from, const Votes& item) {
  const Signed& first = item.votes.front();
  if (first.statement.kind == Kind::kCheckpoint) return on_vouch(from, first);
  if (!is_member() || !(members().all() | former_members_).contains(from)) return;
  for (const Signed& vote : item.votes) {
    if (!is_of_use(vote)) continue;
    if (from == config_.id || planted(Bug::kActsBeforeCheck)) {
      has_voted_since_seal_ = has_voted_since_seal_ || vote.statement.kind == Kind::kNotarize;
      count(vote, from);
      continue;
    }
    Tally::Ballot& ballot = tally_.hold(vote, from, share_of(members()));
    if (ballot.state == State::kGood) continue;
    const Statement& statement = vote.statement;
    Tally::Ballot* const other = tally_.contradiction(vote, State::kHeld);
    if (other != nullptr && !accused().contains(vote.signer)) {
      check_ballot(ballot);
      check_ballot(*other);
    }
    // A few skip votes already tell that a window has failed.
    if (statement.kind == Kind::kSkip && !has_certificate(statement) &&
        !tally_.skippers(statement.slot, State::kGood).contains(vote.signer)) {
      check_ballot(ballot);
    }
    check_for_quorum(statement);
  }
}

// A vote has one form, and is a voter's, in an open slot of this epoch.
bool Simplex::is_of_use(const Signed& vote) const {
  const Statement& statement = vote.statement;
  if (!statement.is_vote() || !members().voters.contains(vote.signer)) return false;
  if (epoch_of(statement.slot) != ledger_.epoch() || number_of(statement.slot) == 0) return false;
  const bool has_form =
      statement.kind == Kind::kSkip
          ? statement.last() == window_end(statement.slot) && statement.digest == Digest{}
          : statement.extent == 0;
  return has_form && statement.last() > finalized().slot;
}

// A liar may repeat the votes of others, and keep its own line full. So the signer's line is first.
void Simplex::check_ballot(Tally::Ballot& ballot) {
  const NodeSet signer = ballot.senders & NodeSet{ballot.vote.signer};
  for (const NodeSet senders : {signer, ballot.senders - signer}) {
    for (const NodeId id : senders) {
      if (ballot.state != State::kHeld) return;
      if (id != ballot.vote.signer && checks_.slow().contains(id)) continue;
      if (checks_.add({.sender = id, .epoch = ledger_.epoch(), .signatures = {ballot.vote}})) {
        ballot.state = State::kChecking;
      }
    }
  }
}

// Checks as many held votes as a quorum lacks, once there are enough of them. It does not wait for
// one that stands in a long line.
void Simplex::check_for_quorum(const Statement& statement) {
  const std::uint32_t quorum = members().quorum();
  if (statement.kind == Kind::kSkip || has_certificate(statement) ||
      tally_.signers(statement, State::kHeld).count() < quorum) {
    return;
  }
  const NodeSet slow = checks_.slow();
  NodeSet chosen = tally_.signers(statement, State::kGood) |
                   (tally_.signers(statement, State::kChecking) - slow);
  for (Tally::Ballot& ballot : tally_.ballots()) {
    if (chosen.count() >= quorum) return;
    if (chosen.contains(ballot.vote.signer) || ballot.vote.statement != statement) continue;
    check_ballot(ballot);
    if (ballot.state == State::kChecking) chosen = chosen | (NodeSet{ballot.vote.signer} - slow);
  }
}

// Invariant: its signature holds.
void Simplex::count(const Signed& vote, NodeId from) {
  if (!is_of_use(vote)) return;
  tally_.hold(vote, from, share_of(members())).state = State::kGood;
  if (const Tally::Ballot* other = tally_.contradiction(vote, State::kGood)) {
    accuse({members().keys[vote.signer.value], other->vote, vote});
  }
  if (has_certificate(vote.statement)) return;
  const std::vector<Signed> votes = tally_.certificate(vote.statement, members().quorum());
  if (votes.empty()) {
    check_for_quorum(vote.statement);
  } else if (!has_certificate(votes.back().statement)) {
    on_certificate(votes);
  }
}

// No honest member passes on what it has not checked. So whoever sent this is ignored for a while,
// and other votes take the place of the forged one.
void Simplex::on_forged(const CheckQueue::Job& job) {
  ++counts_.signatures_bad;
  if (planted(Bug::kInvalidHidesValid)) return;
  const Signed& first = job.signatures.front();
  const bool is_ballot = job.is_ballot();
  const NodeSet senders = NodeSet{job.sender} | (is_ballot ? tally_.drop(first) : NodeSet{});
  for (const NodeId id : senders) peers_[id].forged_at = now_;
  tally_.drop_held_of(senders);
  if (is_ballot) check_for_quorum(first.statement);
}

bool Simplex::has_certificate(const Statement& statement) const {
  if (statement.last() <= finalized().slot) return true;
  if (statement.kind == Kind::kNotarize) return notarized_.contains(statement.slot);
  if (statement.kind == Kind::kFinalize) return false;
  const auto at = skipped_.find(statement.last());
  return at != skipped_.end() && at->second.id.slot <= statement.slot;
}

// ---- evidence ----

void Simplex::on_evidence(NodeId from, const Evidence& evidence, Bytes item) {
  const NodeId liar = evidence.first.signer;
  const NodeSet all = members().all();
  if (!all.contains(from) || !(all - accused()).contains(liar) || evidence.second.signer != liar ||
      evidence.key != members().keys[liar.value] ||
      !contradict(evidence.first.statement, evidence.second.statement)) {
    return;
  }
  check(from, {evidence.first, evidence.second}, copy_of(item));
}

// One piece of evidence against a member is enough.
void Simplex::accuse(const Evidence& evidence) {
  if (accused().contains(evidence.first.signer)) return;
  evidence_[evidence.first.signer] = evidence;
  const Item item = encode(evidence);
  next_.records.push_back(item);
  next_.must_sync = true;
  send(members().all(), item);
}

NodeSet Simplex::accused() const {
  NodeSet accused;
  for (const auto& [id, evidence] : evidence_) {
    if (evidence.key == members().keys[id.value]) accused.insert(id);
  }
  return accused & members().all();
}

const Evidence* Simplex::evidence(NodeId id) const {
  const auto at = evidence_.find(id);
  return at == evidence_.end() ? nullptr : &at->second;
}

}  // namespace ringroad::byzantine
