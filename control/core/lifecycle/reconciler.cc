#include "control/core/lifecycle/reconciler.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"

namespace ringroad::control {
namespace {

using Kind = Step::Kind;

constexpr std::size_t kWritesMax = 128;
constexpr Nanos kRetryPause = milliseconds(500), kSettingRetryPause = seconds(10);
// A node that leaves waits this long for another voter to get an issuing key.
constexpr Nanos kIssuerWait = seconds(20);

// The value of a turn's claim: the dataplane's run, and whether the turn has to undo its drain.
std::string turn_value(std::uint64_t run, bool was_drained) {
  return absl::StrCat(run, was_drained ? " drained" : " serving");
}
bool is_of_run(const std::string& turn, std::uint64_t run) {
  return turn.starts_with(absl::StrCat(run, " "));
}

bool is_member(const Record& record, NodeId node) {
  return node != kNoNode && has_node(record.members().all(), node);
}

// Whether its facts and requests count.
bool has_say(const Record& record, NodeId node) {
  return !record.members().is_byzantine || has_node(record.members().voters, node);
}

// The only voter has nobody to hand over to.
bool needs_drain(const Record& record, const Observations& seen) {
  return record.members().voters != node_bit(seen.self);
}

bool is_removal_done(const std::string& request, const Record& record) {
  return request.starts_with(kRemoveRequests) && record.members().all() != 0 &&
         !is_member(record, node_named_in(request));
}

// The facts that revoke the machines whose removal is done.
std::vector<std::string> revocations_due(const Record& record) {
  std::vector<std::string> due;
  for (const auto& [request, names] : record.requests()) {
    if (!is_removal_done(request, record)) continue;
    for (const std::string& name : names) {
      if (name.starts_with(kRevokedFacts)) due.push_back(name);
    }
  }
  return due;
}

// A voter stores a change of members with its next write. If the only one crashed before that, it
// would need the removed voter again. So such a revocation is written first, and learned from
// there.
bool records_revocations_first(const Record& record) {
  return !record.members().is_byzantine && std::popcount(record.members().voters) == 1;
}

// The members that somebody has asked to remove.
std::uint64_t being_removed(const Record& record) {
  std::uint64_t nodes = 0;
  for (auto at = record.entries().lower_bound(std::string(kRemoveRequests));
       at != record.entries().end() && at->first.starts_with(kRemoveRequests); ++at) {
    const NodeId node = node_named_in(at->first);
    if (is_member(record, node) && !record.members().is_byzantine) nodes |= node_bit(node);
  }
  return nodes;
}

// Whether the voters that are to stay have none to spare.
bool is_shrinking(const Record& record) {
  const std::uint64_t voters = record.members().voters, leaving = being_removed(record) & voters;
  return leaving != 0 && std::popcount(voters & ~leaving) < 3;
}

MembershipFacts with_roles(const Record& record, const Observations& seen) {
  MembershipFacts facts = seen.membership;
  facts.may_vote = record.claimants(kRoleClaim, kAnyRole) & ~record.claimants(kDrainClaim);
  facts.may_vote &= ~being_removed(record);
  facts.leaving = record.claimants(kRoleClaim, kLeavingRole);
  return facts;
}

bool is_promotion_due(const Record& record, const Observations& seen) {
  return !record.members().is_byzantine && voters_missing(with_roles(record, seen)) > 0;
}

std::vector<CertificateKind> certificates_due(const Observations& seen) {
  std::vector<CertificateKind> due;
  if (seen.renewal.is_node_due) due.push_back(CertificateKind::kNode);
  if (seen.renewal.lacks_issuer_key && has_node(seen.membership.voters, seen.self))
    due.push_back(CertificateKind::kIssuer);
  if (seen.renewal.is_gateway_due) due.push_back(CertificateKind::kGateway);
  return due;
}

}  // namespace

Step Reconciler::next(const Record* record, const RecordCopy& copy, const Observations& seen,
                      Nanos now) {
  forget_ended(record, copy, seen, now);
  const auto may = [&](Kind kind, const std::string& name = "") {
    return !paused_until_.contains({kind, name});
  };

  if (record != nullptr && may(Kind::kLearn)) {
    Facts facts = facts_to_learn(*record, copy, seen, now);
    if (!facts.empty()) return {.kind = Kind::kLearn, .facts = std::move(facts)};
  }
  for (const Observations::Setting& setting : seen.settings) {
    const auto fact = copy.facts.find(setting.name);
    const auto applied = copy.applied.find(setting.name);
    if (fact == copy.facts.end() || !may(Kind::kApplySetting, setting.name)) continue;
    if (applied == copy.applied.end() || applied->second.fact != fact->second)
      return {.kind = Kind::kApplySetting, .name = setting.name};
  }
  if (auto due = certificates_due(seen); !due.empty() && may(Kind::kRenew)) {
    paused_until_[{Kind::kRenew, ""}] = now + kRetryPause;  // the answer takes a while
    return {.kind = Kind::kRenew, .certificates = std::move(due), .issuers = seen.issuers};
  }
  if (record == nullptr) return {};

  for (const auto& [id, description] : seen.tokens) {
    if (record->requests().contains(std::string(kWithdrawRequests) + id))
      return {.kind = Kind::kWithdrawToken, .name = id};
  }
  if (must_undrain(*record, seen, now) && may(Kind::kUndrain)) return {.kind = Kind::kUndrain};
  if (may(Kind::kWrite)) {
    std::vector<RecordWrite> writes = writes_to_make(*record, copy, seen, now);
    if (!writes.empty()) return {.kind = Kind::kWrite, .writes = std::move(writes)};
  }
  if (has_turn(*record, seen, now) && !seen.is_drained && needs_drain(*record, seen) &&
      may(Kind::kDrain))
    return {.kind = Kind::kDrain};
  const MembershipStep change = change_of_members(*record, seen, now);
  if (change.kind == MembershipStep::Kind::kNone) return {};
  return {.kind = Kind::kChangeMembers, .change = change};
}

void Reconciler::on_failed(const Step& step, Nanos now) {
  const bool is_setting = step.kind == Kind::kApplySetting;
  paused_until_[{step.kind, step.name}] = now + (is_setting ? kSettingRetryPause : kRetryPause);
}

void Reconciler::propose(const std::string& name, Fact fact, Nanos now) {
  proposals_[name] = {.fact = std::move(fact), .until = now + kRequestLasts};
}

std::string Reconciler::request_removal(NodeId node, std::string revocations, const Record* record,
                                        Nanos now) {
  std::string name = absl::StrCat(std::string(kRemoveRequests), node.value);
  const auto own = proposals_.find(name);
  const bool is_open = own == proposals_.end()
                           ? record != nullptr && has_node(being_removed(*record), node)
                           : own->second.state != Proposal::State::kRetracted;
  // Its version tells it from an earlier request, whose removal may be on its way.
  propose(name, {static_cast<std::uint64_t>(now.count), std::move(revocations)}, now);
  proposals_[name].has_replaced = is_open;
  return name;
}

bool Reconciler::is_written(const std::string& name, const Record* record, NodeId self) const {
  const auto own = proposals_.find(name);
  const RecordEntry* const entry = record == nullptr ? nullptr : record->entry_of(self, name);
  return own != proposals_.end() && entry != nullptr && entry->content == own->second.fact;
}

void Reconciler::retract(const std::string& name) {
  const auto own = proposals_.find(name);
  if (own == proposals_.end()) return;
  own->second.state =
      own->second.has_replaced ? Proposal::State::kWritten : Proposal::State::kRetracted;
}

void Reconciler::forget_ended(const Record* record, const RecordCopy& copy,
                              const Observations& seen, Nanos now) {
  std::erase_if(paused_until_, [now](const auto& pause) { return pause.second <= now; });
  if (stop_ && (now >= stop_->until || stop_->run != seen.run)) cancel_stop(now);
  std::erase_if(proposals_, [&](const auto& each) {
    const auto& [name, proposal] = each;
    const bool is_removed = record != nullptr && is_removal_done(name, *record);
    return now >= proposal.until || covers(copy.facts, name, proposal.fact) ||
           (is_removed &&
            (proposal.state != Proposal::State::kWanted || is_written(name, record, seen.self)));
  });
  for (auto& [name, proposal] : proposals_) {
    const bool is_vote = record != nullptr && record->members().is_byzantine;
    if (!is_vote && proposal.state == Proposal::State::kWanted &&
        is_written(name, record, seen.self)) {
      proposal.state = Proposal::State::kWritten;
    }
  }
  if (record == nullptr) return;
  std::erase_if(requests_,
                [&](const auto& each) { return !record->entries().contains(each.first); });
}

// ---- facts ----

Facts Reconciler::facts_to_learn(const Record& record, const RecordCopy& copy,
                                 const Observations& seen, Nanos now) {
  Facts facts;
  const auto learn = [&](const std::string& name, const Fact& fact) {
    if (!covers(copy.facts, name, fact)) facts[name] = fact;
  };
  for (const auto& [name, fact] : record.facts()) learn(name, fact);
  if (!records_revocations_first(record)) {
    for (const std::string& name : revocations_due(record)) learn(name, {});
  }
  if (!facts.empty()) return facts;

  // The members' files seed the record, and a change that was made on each of them updates it.
  for (const Observations::Setting& setting : seen.settings) {
    const auto known = copy.facts.find(setting.name);
    const auto applied = copy.applied.find(setting.name);
    const Fact fact = known == copy.facts.end() ? Fact{} : known->second;
    const RecordCopy::Applied last =
        applied == copy.applied.end() ? RecordCopy::Applied{} : applied->second;
    const bool is_edited =
        last.fact == fact && setting.value != last.value && setting.value != fact.value;
    if (!is_edited || !setting.is_everywhere || !has_node(record.members().voters, seen.self)) {
      agreed_since_.erase(setting.name);
    } else if (now - agreed_since_.try_emplace(setting.name, now).first->second >= kSeedAfter) {
      const Fact next{fact.version + 1, setting.value};
      if (!record.members().is_byzantine) learn(setting.name, next);
      if (record.members().is_byzantine && !proposals_.contains(setting.name))
        propose(setting.name, next, now);
    }
  }
  return facts;
}

// ---- the record's keys ----

std::vector<RecordWrite> Reconciler::writes_to_make(const Record& record, const RecordCopy& copy,
                                                    const Observations& seen, Nanos now) {
  std::vector<RecordWrite> writes;
  const auto want = [&](const std::string& name, const Fact& fact) {
    const RecordEntry* const entry = record.entry_of(seen.self, name);
    if (writes.size() == kWritesMax || (entry != nullptr && entry->content == fact)) return;
    writes.push_back(
        {name, record.author(seen.self), fact, entry == nullptr ? 0 : entry->revision});
  };
  const auto want_facts = [&](std::string_view prefix) {
    for (const auto& [name, fact] : copy.facts) {
      if (!name.starts_with(prefix) || proposals_.contains(name)) continue;
      // A vote that has found no majority must not wait for a liar to complete it.
      const RecordEntry* const own = record.entry_of(seen.self, name);
      const bool has_old_vote = record.members().is_byzantine && own != nullptr;
      if (has_old_vote || !covers(record.facts(), name, fact)) want(name, fact);
    }
  };
  if (has_say(record, seen.self)) {
    // A reader must never see an issuer revoked without what stays valid.
    want_facts(kValidFacts);
    if (!writes.empty()) return writes;
    want_facts("");
    for (const std::string& name : revocations_due(record)) {
      if (records_revocations_first(record) && !copy.facts.contains(name)) want(name, {});
    }
    for (const auto& [name, proposal] : proposals_) {
      if (proposal.state == Proposal::State::kWanted) want(name, proposal.fact);
    }
  }
  const Facts claims = own_claims(record, seen, now);
  for (const auto& [name, claim] : claims) want(name, claim);

  for (const auto& [key, entry] : record.entries()) {
    const bool is_own = entry.author == record.author(seen.self);
    const auto proposal = proposals_.find(entry.name);
    bool must_go = false;
    if (is_own && proposal != proposals_.end() &&
        (proposal->second.state == Proposal::State::kWanted ||
         (proposal->second.state == Proposal::State::kRetracted &&
          entry.content == proposal->second.fact))) {
      must_go = proposal->second.state == Proposal::State::kRetracted;
    } else if (is_own && entry.name.starts_with(claim_name(seen.self, ""))) {
      must_go = !claims.contains(entry.name) && record.members().all() != 0;
    } else if (entry.name.starts_with(kClaims) || entry.name.starts_with(kRequests)) {
      must_go = is_obsolete(entry, record, seen, now);
    } else {
      must_go = is_own && record.members().is_byzantine && !copy.facts.contains(entry.name);
    }
    if (must_go && writes.size() < kWritesMax)
      writes.push_back({entry.name, entry.author, std::nullopt, entry.revision});
  }
  return writes;
}

Facts Reconciler::own_claims(const Record& record, const Observations& seen, Nanos now) {
  Facts claims;
  if (!is_member(record, seen.self)) return claims;
  const auto claim = [&](std::string_view what, std::string_view value) {
    claims[claim_name(seen.self, what)].value = value;
  };
  if (stop_ && stop_->is_leaving) {
    claim(kRoleClaim, kLeavingRole);
  } else if (seen.takes_any_role && !record.members().is_byzantine) {
    claim(kRoleClaim, kAnyRole);
  }
  if (seen.is_drained) claim(kDrainClaim, "");
  if (const auto turn = wanted_turn(record, seen, now)) {
    claims[claim_name(seen.self, kTurnClaim)] = *turn;
  } else if (stop_) {
    stop_->ticket = now;
  }
  for (const auto& [id, description] : seen.tokens)
    claim(std::string(kTokenClaims) + id, description);
  return claims;
}

// Of a request, or of another node's claim. One voter tidies up after the nodes that are gone.
bool Reconciler::is_obsolete(const RecordEntry& entry, const Record& record,
                             const Observations& seen, Nanos now) {
  const RecordMembers& members = record.members();
  const bool tidies = members.is_byzantine
                          ? members.voters != 0 && lowest_node(members.voters) == seen.self
                          : seen.leads;
  if (entry.name.starts_with(kClaims))
    return tidies && !is_member(record, node_named_in(entry.name));
  const bool may_remove = is_member(record, entry.author)
                              ? entry.author == seen.self
                              : tidies || (!members.is_byzantine && is_member(record, seen.self));
  if (!may_remove) return false;

  auto& [revision, since] = requests_[record_key(entry.name, entry.author)];
  if (revision != entry.revision) std::tie(revision, since) = std::pair(entry.revision, now);
  if (entry.name.starts_with(kWithdrawRequests)) {
    return !record.tokens().contains(entry.name.substr(kWithdrawRequests.size()));
  }
  const auto names = record.requests().find(entry.name);
  if (names == record.requests().end()) {
    return (!members.is_byzantine && is_removal_done(entry.name, record)) ||
           now - since >= kRequestLasts;
  }
  const auto is_recorded = [&](const std::string& name) {
    return !name.starts_with(kRevokedFacts) || record.facts().contains(name);
  };
  return std::ranges::all_of(names->second, is_recorded) ||
         (!is_removal_done(entry.name, record) && now - since >= kRequestLasts);
}

// ---- stopping ----

std::string Reconciler::ask_to_stop(bool is_leaving, const Record* record, const Observations& seen,
                                    Nanos now) {
  const std::uint64_t members = seen.membership.voters | seen.membership.learners;
  if (!has_node(members, seen.self)) return "";
  if (members == node_bit(seen.self)) return seen.stop_obstacle;

  if (!stop_ || stop_->run != seen.run || stop_->is_leaving != is_leaving || now >= stop_->until) {
    stop_ = {.since = now, .until = now, .run = seen.run, .is_leaving = is_leaving, .ticket = now};
  }
  stop_->until = std::max(stop_->until, now + kWaitLasts);

  if (record == nullptr) return "the cluster's record cannot be read";
  if (std::string why = why_not_stop(*record, seen, now); !why.empty()) return why;
  const NodeId turn = record->turn();
  if (turn != kNoNode && turn != seen.self)
    return absl::StrCat("it is the turn of node ", turn.value, " to stop");
  if (!has_turn(*record, seen, now)) return "its turn is not in the cluster's record yet";
  if (needs_drain(*record, seen) && (!seen.is_drained || seen.leads))
    return "it has not handed its work over yet";
  stop_->is_granted = true;
  stop_->until = now + kTurnLasts;
  return "";
}

void Reconciler::cancel_stop(Nanos now) {
  stop_.reset();
  turn_ends_ = now;
}

// Consensus itself refuses a removal that costs the quorum or data.
std::string Reconciler::why_not_stop(const Record& record, const Observations& seen,
                                     Nanos now) const {
  constexpr const char* kPromoting = "a learner has yet to become a voter";
  if (!stop_->is_leaving) {
    if (!seen.stop_obstacle.empty()) return seen.stop_obstacle;
    if (is_shrinking(record)) return "a voter is being removed";
    // On the way from one voter to three, the cluster needs both of the first two.
    const bool is_growing = std::popcount(record.members().voters) < 3;
    return is_growing && is_promotion_due(record, seen) ? kPromoting : "";
  }
  if (record.claim(seen.self, kRoleClaim) != kLeavingRole)
    return "its wish to leave is not in the cluster's record yet";
  if (is_promotion_due(record, seen)) return kPromoting;
  const bool is_last_issuer = seen.do_voters_issue && seen.issuers == std::vector{seen.self};
  return is_last_issuer && now - stop_->since < kIssuerWait
             ? "no other voter has an issuing key yet"
             : "";
}

bool Reconciler::has_turn(const Record& record, const Observations& seen, Nanos now) {
  return stop_ && record.turn() == seen.self && why_not_stop(record, seen, now).empty() &&
         record.entry_of(seen.self, claim_name(seen.self, kTurnClaim))->content ==
             wanted_turn(record, seen, now);
}

// A node asks for the turn only while it could use it, so it never blocks one that has to go first.
std::optional<Fact> Reconciler::wanted_turn(const Record& record, const Observations& seen,
                                            Nanos now) {
  const RecordEntry* const entry = record.entry_of(seen.self, claim_name(seen.self, kTurnClaim));
  std::optional<Fact> held = entry == nullptr ? std::nullopt : entry->content;
  const bool is_current = held && is_of_run(held->value, seen.run);
  if (stop_ && (stop_->is_granted || why_not_stop(record, seen, now).empty())) {
    return Fact{static_cast<std::uint64_t>(stop_->ticket.count),
                is_current ? held->value : turn_value(seen.run, seen.is_drained)};
  }
  // The next node must not rely on what gossip said before this one's restart.
  if (!is_current) return seen.is_in_sync ? std::nullopt : held;
  // Only control has restarted, and the dataplane may be about to stop.
  if (!turn_ends_) turn_ends_ = stop_ ? now : now + kTurnLasts;
  const bool has_drained = held->value == turn_value(seen.run, false) && seen.is_drained;
  return now < *turn_ends_ || has_drained ? held : std::nullopt;
}

bool Reconciler::must_undrain(const Record& record, const Observations& seen, Nanos now) {
  if (!seen.is_drained || record.claim(seen.self, kTurnClaim) != turn_value(seen.run, false))
    return false;
  if (stop_) return !stop_->is_granted && !why_not_stop(record, seen, now).empty();
  return turn_ends_ && now >= *turn_ends_;
}

// ---- members ----

bool Reconciler::are_voters_settled(const Record* record, const Observations& seen) {
  if (record == nullptr) return false;
  if (record->members().is_byzantine) return true;
  return (!seen.takes_any_role || record->claim(seen.self, kRoleClaim)) &&
         !is_promotion_due(*record, seen);
}

NodeId Reconciler::delays_removal(NodeId node, const Record& record, const Observations& seen) {
  const std::uint64_t others = record.claimants(kTurnClaim) & seen.membership.living &
                               ~node_bit(node) & ~record.claimants(kRoleClaim, kLeavingRole);
  return others != 0 && is_shrinking(record) ? lowest_node(others) : kNoNode;
}

MembershipStep Reconciler::change_of_members(const Record& record, const Observations& seen,
                                             Nanos now) {
  if (!seen.leads) {
    policy_.reset();
    return {};
  }
  MembershipFacts facts = with_roles(record, seen);
  if ((record.claimants(kTurnClaim) & facts.living) != 0) facts.may_vote = 0;
  return policy_.look(facts, now);
}

}  // namespace ringroad::control
