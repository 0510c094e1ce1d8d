#include "consensus/byzantine/tally.h"

#include <algorithm>

#include "consensus/byzantine/planted.h"

namespace ringroad::byzantine {

Tally::Ballot& Tally::hold(const Signed& vote, NodeId sender, std::size_t share) {
  const auto is_same = [&vote](const Ballot& ballot) {
    return ballot.vote.signer == vote.signer && ballot.vote.statement == vote.statement &&
           (ballot.state == State::kGood || ballot.vote.signature == vote.signature);
  };
  auto same = std::ranges::find_if(ballots_, is_same);
  if (same != ballots_.end() && same->senders.contains(sender)) return *same;
  if (ballots_.size() >= share) {
    make_room(sender, share);
    same = std::ranges::find_if(ballots_, is_same);
  }
  Ballot& ballot = same != ballots_.end() ? *same : ballots_.emplace_back(Ballot{vote, {}});
  ballot.senders.insert(sender);
  return ballot;
}

// The vote that came first goes, whatever its slot. If the lowest slot went, the votes of a late
// certificate would displace each other.
void Tally::make_room(NodeId sender, std::size_t share) {
  const auto is_its = [sender](const Ballot& ballot) { return ballot.senders.contains(sender); };
  if (static_cast<std::size_t>(std::ranges::count_if(ballots_, is_its)) < share) return;
  const auto oldest = std::ranges::find_if(ballots_, is_its);
  oldest->senders.erase(sender);
  if (oldest->senders.empty()) ballots_.erase(oldest);
}

NodeSet Tally::drop(const Signed& vote) {
  const auto at = std::ranges::find(ballots_, vote, &Ballot::vote);
  if (at == ballots_.end()) return {};
  const NodeSet senders = at->senders;
  ballots_.erase(at);
  return senders;
}

void Tally::drop_held_of(NodeSet senders) {
  for (Ballot& ballot : ballots_) {
    if (ballot.state == State::kHeld) ballot.senders = ballot.senders - senders;
  }
  std::erase_if(ballots_, [](const Ballot& ballot) { return ballot.senders.empty(); });
}

void Tally::drop_up_to(Slot slot) {
  std::erase_if(ballots_, [slot](const Ballot& one) { return one.vote.statement.last() <= slot; });
}

NodeSet Tally::signers(const Statement& statement, State at_least) const {
  NodeSet signers;
  for (const Ballot& ballot : ballots_) {
    if (ballot.state >= at_least && ballot.vote.statement == statement) {
      signers.insert(ballot.vote.signer);
    }
  }
  return signers;
}

NodeSet Tally::skippers(Slot slot, State at_least) const {
  NodeSet signers;
  for (const Ballot& ballot : ballots_) {
    if (ballot.state >= at_least && ballot.vote.statement.skips(slot)) {
      signers.insert(ballot.vote.signer);
    }
  }
  return signers;
}

std::vector<Signed> Tally::certificate(const Statement& statement, std::uint32_t quorum) const {
  const auto counts = [&statement](const Statement& one) {
    if (statement.kind != Kind::kSkip) return one == statement;
    return one.kind == Kind::kSkip &&
           (one.extent == statement.extent || planted(Bug::kCountedAcrossSlots));
  };
  std::vector<Signed> votes;
  for (const Ballot& ballot : ballots_) {
    if (ballot.state == State::kGood && counts(ballot.vote.statement)) votes.push_back(ballot.vote);
  }
  if (votes.size() < quorum) return {};
  std::ranges::sort(votes, {},
                    [](const Signed& vote) { return std::pair(vote.statement.slot, vote.signer); });
  NodeSet signers;
  std::vector<Signed> chosen;
  for (const Signed& vote : votes) {
    if (signers.contains(vote.signer)) continue;
    signers.insert(vote.signer);
    chosen.push_back(vote);
    if (chosen.size() == quorum) return chosen;
  }
  return {};
}

Tally::Ballot* Tally::contradiction(const Signed& vote, State at_least) {
  const auto at = std::ranges::find_if(ballots_, [&](const Ballot& ballot) {
    return ballot.vote.signer == vote.signer && ballot.state >= at_least &&
           contradict(ballot.vote.statement, vote.statement);
  });
  return at == ballots_.end() ? nullptr : &*at;
}

}  // namespace ringroad::byzantine
