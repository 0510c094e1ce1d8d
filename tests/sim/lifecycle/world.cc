#include "tests/sim/lifecycle/world.h"

#include <bit>
#include <list>
#include <set>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "tests/sim/lifecycle/machine.h"

namespace ringroad::lifecycle_sim {
namespace {

using absl::StrCat;
using consensus::RegistryOutcome;
using raft::ConfChangeType;

constexpr std::uint16_t kMachinesMax = 6;
constexpr Nanos kTick = milliseconds(50);
// By then links and gossip have told everybody.
constexpr Nanos kNoticedAfter = seconds(2);

void require(bool holds, const auto&... what) {
  if (!holds) throw std::runtime_error(StrCat(what...));
}

// What an operator or a script is in the middle of.
struct Script {
  enum class Kind : std::uint8_t { kJoin, kRemove, kLeave, kRestart };
  Kind kind = Kind::kJoin;
  NodeId node, at;  // the machine that it is about, and the one whose control it asks
  bool keeps_access = false;
  bool has_turn = false;
  int stage = 0;
  Nanos until{};  // of its stage
  std::uint64_t request = 0;
};

class World {
 public:
  World(std::uint64_t seed, Tally& tally) : chance_(~seed), cluster_(1, seed), tally_(tally) {
    cluster_.set_step(milliseconds(25));
    install(NodeId{1}).can_issue = true;
  }

  void run() {
    const bool is_rough = !one_in(3);
    for (int i = 0; i < 40; ++i) {
      is_rough&& one_in(4) ? disturb() : operate();
      for (auto ticks = 1 + chance_.below(one_in(4) ? 60 : 10); ticks > 0; --ticks) tick();
    }
    heal();
    crashes_ = false;
    if (one_in(4) && backup_) restore();
    await_convergence();
  }

  std::string story() {
    for (const auto& [id, machine] : machines_) {
      const std::optional<Record> record = record_at(cluster_, id);
      absl::StrAppend(&story_, "node ", id.value, record ? ":" : ": no record\n");
      if (!record) continue;
      const ConsensusCounts counts = cluster_.any(id.value).counts();
      absl::StrAppend(&story_, " voters ", record->members().voters, ", learners ",
                      record->members().learners, ", leader ", counts.leader.value, ", applied ",
                      counts.applied_index, " ", cluster_.any(id.value).why_stopped());
      for (const auto& [key, entry] : record->entries())
        absl::StrAppend(&story_, key.starts_with(kRevokedFacts) ? "" : ", " + key);
      story_ += "\n";
    }
    return story_;
  }

 private:
  bool one_in(std::uint64_t count) { return chance_.below(count) == 0; }
  Nanos clock() const { return cluster_.now() * kClockSpeed; }
  Nanos soon(std::uint64_t ms_max) {
    return cluster_.now() + milliseconds(static_cast<std::int64_t>(chance_.below(ms_max)));
  }
  NodeId some_of(std::uint64_t nodes) {
    for (auto skip = chance_.below(std::uint64_t(std::popcount(nodes))); skip > 0; --skip)
      nodes &= nodes - 1;
    return lowest_node(nodes);
  }
  void note(const char* what, const auto&... details) {
    ++tally_[what];
    story_ += StrCat(cluster_.now().count / 1'000'000, " ms: ", what, " ", details..., "\n");
  }
  std::uint64_t mask_of(auto&& is_so) {
    std::uint64_t nodes = 0;
    for (auto& [id, machine] : machines_) nodes |= is_so(machine) ? node_bit(id) : 0;
    return nodes;
  }
  // As the node with the most entries knows them.
  void look_at_members() {
    for (const auto& [id, machine] : machines_) {
      if (!cluster_.runs(id.value) || cluster_.any(id.value).machine().applied() <= applied_)
        continue;
      applied_ = cluster_.any(id.value).machine().applied();
      const raft::Configuration& now = cluster_.replica(id.value).raft().tracker().configuration();
      if (!now.joint()) members_ = {.voters = now.voters.bits(), .learners = now.learners.bits()};
    }
  }
  bool has_link(const Machine& one, const Machine& other) {
    return cluster_.runs(one.id.value) && cluster_.runs(other.id.value) &&
           !has_node(isolated_, one.id) && !has_node(isolated_, other.id) &&
           !one.copy.facts.contains(other.identity) && !other.copy.facts.contains(one.identity);
  }
  Observations observed_at(Machine& own) {
    const auto is_heard = [&](Machine& other) { return &other == &own || has_link(own, other); };
    return observe(cluster_, machines_, own.id, mask_of(is_heard), clock());
  }

  // ---- machines ----

  Machine& install(NodeId id) {
    if (id.value != 1) cluster_.format(id.value, /*joins=*/true);
    Machine& machine = machines_[id] = {};
    machine.id = id;
    machine.identity = StrCat(std::string(kRevokedFacts), "machine-", ++identities_);
    machine.certificate_ends = clock() + kCertificateLasts / (one_in(2) ? 1 : 2);
    start(machine);
    return machine;
  }
  void start(Machine& machine) {
    if (!cluster_.runs(machine.id.value)) cluster_.start(machine.id.value);
    machine.run = ++identities_;
    machine.running_setting = machine.setting;
    if (!machine.control) machine.control.emplace();
  }
  void crash_control(Machine& machine) {
    machine.control.reset();
    machine.tokens.clear();
    machine.writes.clear();
    machine.changes.clear();
  }
  void kill(Machine& machine) {
    cluster_.kill(machine.id.value);
    crash_control(machine);
  }
  void heal() {
    isolated_ = 0;
    for (auto& [id, machine] : machines_) {
      cluster_.stall_disk(id.value, false);
      if (!cluster_.runs(id.value) && !has_node(stopped_ | lost_, id)) start(machine);
    }
  }

  void tick() {
    cluster_.heal();
    for (auto& [id, one] : machines_) {
      for (auto& [other_id, other] : machines_) {
        if (id < other_id && !has_link(one, other)) cluster_.cut(id.value, other_id.value);
      }
    }
    cluster_.run_for(kTick);
    look_at_members();
    for (auto& [id, machine] : machines_) {
      const bool is_down = !cluster_.runs(id.value) || has_node(isolated_, id);
      machine.down_since =
          is_down ? std::optional(machine.down_since.value_or(cluster_.now())) : std::nullopt;
      if (cluster_.runs(id.value) && !machine.control && one_in(10)) machine.control.emplace();
      if (!machine.control) continue;
      if (clock() - machine.gossip.at >= seconds(1) * kClockSpeed)
        machine.gossip = {clock(), is_in_sync(cluster_, id), machine.running_setting};
      if (one_in(3)) reconcile(machine);
    }
    std::erase_if(scripts_, [this](Script& script) { return !advance(script); });
    check_always();
  }

  // ---- control ----

  bool is_interrupted(Machine& machine) {
    if (!crashes_ || !one_in(25)) return false;
    ++tally_["steps interrupted"];
    crash_control(machine);
    return true;
  }

  void reconcile(Machine& machine) {
    const auto is_answered = [this](std::uint64_t number) {
      return cluster_.take_answer(number).has_value();
    };
    std::erase_if(machine.writes, is_answered);
    std::erase_if(machine.changes, is_answered);
    for (int i = 0; i < 8 && machine.writes.empty(); ++i) {
      const std::optional<Record> record = record_at(cluster_, machine.id);
      const Step step = machine.control->next(record ? &*record : nullptr, machine.copy,
                                              observed_at(machine), clock());
      if (step.kind == Step::Kind::kNone || is_interrupted(machine)) return;
      take(machine, step);
      if (!machine.control || is_interrupted(machine)) return;
    }
  }

  void take(Machine& machine, const Step& step) {
    using enum Step::Kind;
    const std::uint16_t id = machine.id.value;
    if (step.kind == kLearn) merge(machine.copy.facts, step.facts);
    if (step.kind == kWithdrawToken) machine.tokens.erase(step.name);
    if (step.kind == kDrain || step.kind == kUndrain) cluster_.any(id).drain(step.kind == kDrain);
    if (step.kind == kApplySetting) {
      const Fact fact = machine.copy.facts.at(step.name);
      machine.setting = fact.value;
      if (!is_interrupted(machine)) machine.copy.applied[step.name] = {fact, fact.value};
    }
    if (step.kind == kRenew && !step.issuers.empty() && !one_in(4)) {
      for (const CertificateKind kind : step.certificates) {
        ++tally_[kind == CertificateKind::kNode ? "renewed" : "issuing keys"];
        if (kind == CertificateKind::kNode) machine.certificate_ends = clock() + kCertificateLasts;
        if (kind == CertificateKind::kIssuer) machine.can_issue = true;
      }
    }
    for (const RecordWrite& write : step.writes) {
      machine.writes.push_back(submit(cluster_, machine.id, write));
      if (is_interrupted(machine)) return;
    }
    if (step.kind == kChangeMembers && machine.changes.empty()) {
      require(step.change.kind == MembershipStep::Kind::kPromote, "a change that nobody wants");
      note("promote", step.change.node.value, " at ", id);
      machine.changes.push_back(cluster_.ask(id, promotion_of(step.change.node)));
    }
  }
  static consensus::MemberChange promotion_of(NodeId node) {
    return {.type = ConfChangeType::kAddNode, .node = node, .needs_member = true};
  }

  // ---- operators ----

  std::uint64_t busy() const {
    std::uint64_t nodes = 0;
    for (const Script& script : scripts_) nodes |= node_bit(script.node);
    return nodes;
  }
  bool is_running(Script::Kind kind) const {
    return std::ranges::contains(scripts_, kind, &Script::kind);
  }

  void operate() {
    using enum Script::Kind;
    const std::uint64_t working =
        members_.all() & mask_of([](Machine& one) { return one.control.has_value(); });
    const std::uint64_t idle = members_.all() & ~busy();
    if (working == 0 || idle == 0) return heal();
    Machine& at = machines_.at(some_of(working));
    const NodeId node = some_of(idle);
    const std::uint64_t what = chance_.below(20);
    if (what < 5 || std::popcount(members_.all()) < 2) return join(at);
    if (what < 10) return scripts_.push_back({kRestart, node, node, false, false, 0, soon(20'000)});
    if (what < 11) return scripts_.push_back({kLeave, node, node, false, false, 0, soon(20'000)});
    if (what < 13) return remove(node, at);
    if (what < 15) return change_setting(at);
    if (what < 16) return revoke_somebody(at);
    if (what < 18) return use_tokens(at);
    if (what < 19) return heal();
    if (cluster_.any(at.id.value).machine().applied() != raft::Index{})
      backup_ = cluster_.back_up(at.id.value);
  }

  // An id serves again once its earlier machine is revoked everywhere.
  void join(Machine& at) {
    for (std::uint16_t id = 2; id <= kMachinesMax; ++id) {
      const auto old = machines_.find(NodeId{id});
      if (old != machines_.end()) {
        const std::uint64_t knowing =
            mask_of([&](Machine& one) { return one.copy.facts.contains(old->second.identity); });
        if (has_node(members_.all() | busy(), old->first) || (members_.all() & ~knowing) != 0)
          continue;
        cluster_.kill(id);
        std::erase_if(scripts_, [&](const Script& script) { return script.at == old->first; });
        lost_ &= ~node_bit(old->first);
      }
      note(old == machines_.end() ? "join" : "replacement", id, " at ", at.id.value);
      Machine& machine = install(NodeId{id});
      machine.setting = machine.running_setting = at.running_setting;
      return scripts_.push_back({Script::Kind::kJoin, machine.id, at.id});
    }
  }

  // Half of the machines are lost for good first.
  void remove(NodeId node, Machine& at) {
    if (node == at.id) return;
    // A voter that has not yet applied the third one's promotion still needs both of the first two.
    const std::uint64_t informed = mask_of([&](Machine& one) {
      const std::optional<Record> record = record_at(cluster_, one.id);
      return record && record->members().voters == members_.voters;
    });
    const bool is_spare = std::popcount(members_.voters & informed) >= 3;
    if (is_spare && lost_ == 0 && !is_running(Script::Kind::kRemove) &&
        !is_running(Script::Kind::kLeave) && one_in(2)) {
      note("lost", node.value);
      lost_ |= node_bit(node);
      kill(machines_.at(node));
    }
    if ((lost_ & members_.all() & ~node_bit(node)) != 0) return;
    scripts_.push_back({Script::Kind::kRemove, node, at.id, one_in(4)});
  }

  void change_setting(Machine& at) {
    const std::string value = StrCat("value ", ++identities_);
    if (one_in(4)) {
      note("file edited", at.id.value);
      at.setting = value;
      return;
    }
    note("setting", value, " at ", at.id.value);
    const Fact fact{static_cast<std::uint64_t>(clock().count), value};
    merge(at.copy.facts, {{kSetting, fact}});
  }

  void revoke_somebody(Machine& at) {
    note("revocation", at.id.value);
    at.copy.facts[StrCat(std::string(kRevokedFacts), "operator-", ++identities_)] = {};
  }

  void use_tokens(Machine& at) {
    const std::optional<Record> record = record_at(cluster_, at.id);
    if (!record || record->tokens().empty()) {
      at.tokens[StrCat(++identities_)] = "token";
      return;
    }
    note("withdrawal", at.id.value);
    at.control->propose(std::string(kWithdrawRequests) + record->tokens().begin()->first,
                        {.value = "asked"}, clock());
  }

  void disturb() {
    const std::uint64_t running =
        mask_of([&](Machine& one) { return cluster_.runs(one.id.value); });
    if (running == 0 || one_in(3)) return heal();
    Machine& machine = machines_.at(some_of(running));
    const std::uint64_t what = chance_.below(5);
    note(std::array{"partition", "kill", "power cut", "disk stall", "control crash"}[what],
         machine.id.value);
    if (what == 0) isolated_ |= node_bit(machine.id);
    if (what == 1) cluster_.kill(machine.id.value);
    if (what == 2) cluster_.cut_power(machine.id.value, consensus::durable::Unflushed::kSome);
    if (what == 3) cluster_.stall_disk(machine.id.value, true);
    if (what == 1 || what == 2 || what == 4) crash_control(machine);
  }

  // ---- scripts; each returns whether it goes on ----

  bool advance(Script& script) {
    if (script.kind == Script::Kind::kRestart && script.stage > 0) return restart(script);
    Machine& at = machines_.at(script.at);
    if (!at.control || (crashes_ && one_in(300))) return false;
    if (script.kind == Script::Kind::kJoin) return enroll(script);
    if (script.kind != Script::Kind::kRemove && script.stage == 0) return await_turn(script, at);
    return take_out(script, at);
  }

  std::optional<RegistryOutcome> outcome_of(Script& script, ConfChangeType change) {
    if (script.request == 0) script.request = cluster_.ask(script.at.value, {change, script.node});
    const auto told = cluster_.take_answer(script.request);
    return told ? std::optional(told->outcome) : std::nullopt;
  }

  bool enroll(Script& script) { return !outcome_of(script, ConfChangeType::kAddLearner); }

  bool await_turn(Script& script, Machine& at) {
    const std::optional<Record> record = record_at(cluster_, at.id);
    const bool is_leaving = script.kind == Script::Kind::kLeave;
    const Observations seen = observed_at(at);
    if (!has_node(seen.membership.voters | seen.membership.learners, at.id)) return false;
    if (!at.control->ask_to_stop(is_leaving, record ? &*record : nullptr, seen, clock()).empty())
      return cluster_.now() < script.until;

    note("turn", at.id.value, is_leaving ? " to leave" : "");
    // The only member takes no turn, and a machine that is no member needs none.
    const bool takes_turns =
        std::popcount(record->members().all()) > 1 && has_node(members_.all(), at.id);
    for (const Script& other : scripts_) {
      require(!takes_turns || !other.has_turn || !has_node(members_.all(), other.node), "nodes ",
              at.id.value, " and ", other.node.value, " have the turn");
    }
    for (const auto& [id, other] : machines_) {
      const bool is_missed = other.down_since && cluster_.now() - *other.down_since > kNoticedAfter;
      require(is_leaving || id == at.id || !is_missed || !has_node(record->members().all(), id),
              "node ", at.id.value, " may stop while node ", id.value, " is down");
    }
    script.has_turn = !is_leaving && takes_turns;
    needed_ &= ~node_bit(at.id);
    if (!takes_turns || (has_node(members_.voters, at.id) && std::popcount(members_.voters) < 3))
      needed_ |= node_bit(at.id);
    script.stage = 1;
    script.until = soon(2'000);
    return !is_leaving || std::popcount(members_.all()) > 1;
  }

  bool restart(Script& script) {
    Machine& machine = machines_.at(script.node);
    // The script of a machine that has crashed is gone with it.
    if (script.stage == 1 && (!cluster_.runs(machine.id.value) || (crashes_ && one_in(300))))
      return false;
    if (cluster_.now() < script.until) return true;
    if (script.stage++ == 1) {
      note("restart", machine.id.value);
      stopped_ |= node_bit(machine.id);
      kill(machine);
      script.until = soon(3'000);
      return true;
    }
    stopped_ &= ~node_bit(machine.id);
    start(machine);
    return false;
  }

  // As control's cluster.remove.
  bool take_out(Script& script, Machine& at) {
    const std::string name = StrCat(std::string(kRemoveRequests), script.node.value);
    const std::string& identity = machines_.at(script.node).identity;
    const std::optional<Record> record = record_at(cluster_, at.id);
    if (script.stage < 2) {
      note("remove", script.node.value, " at ", at.id.value, script.keeps_access ? ", keeps" : "");
      at.control->request_removal(script.node, script.keeps_access ? "" : identity,
                                  record ? &*record : nullptr, clock());
      if (!script.keeps_access) may_be_revoked_.insert(identity);
      script.stage = 2;
      script.until = cluster_.now() + seconds(2);
    }
    if (script.stage == 2 && !at.control->is_written(name, record ? &*record : nullptr, at.id)) {
      if (cluster_.now() >= script.until) at.control->retract(name);
      return cluster_.now() < script.until;
    }
    if (script.stage == 2 &&
        Reconciler::delays_removal(script.node, *record, observed_at(at)) != kNoNode) {
      at.control->retract(name);
      return false;
    }
    if (std::exchange(script.stage, 3) == 2) {
      to_revoke_.erase(script.node);
      if (!script.keeps_access) to_revoke_[script.node] = identity;
    }
    const auto outcome = outcome_of(script, ConfChangeType::kRemoveNode);
    if (!outcome) return true;
    if (*outcome != RegistryOutcome::kDone && *outcome != RegistryOutcome::kTimedOut)
      at.control->retract(name);
    if (*outcome == RegistryOutcome::kDone)
      note(script.at == script.node ? "left" : "removed", script.node.value);
    return false;
  }

  // The machines keep their copies of the record, and get older keys.
  void restore() {
    while (!scripts_.empty()) tick();
    await_convergence();
    note("restore");
    for (auto& [id, machine] : machines_) kill(machine);
    lost_ = mask_of([&](Machine& one) { return !has_node(members_.voters, one.id); });
    members_.learners = 0;
    applied_ = {};
    to_revoke_.clear();
    is_restored_ = true;
    for_each_node(members_.voters, [&](NodeId id) {
      cluster_.restore(id.value, *backup_, raft::NodeSet{members_.voters});
      start(machines_.at(id));
    });
  }

  // ---- checks ----

  void check_always() {
    const std::uint64_t left = members_.voters & ~(stopped_ & ~needed_);
    require(std::popcount(left) * 2 > std::popcount(members_.voters), "the stop of ", stopped_,
            " costs the quorum of ", members_.voters);
    for (const auto& [id, machine] : machines_) {
      for (const auto& [other_id, other] : machines_) {
        if (!other.copy.facts.contains(machine.identity)) continue;
        require(may_be_revoked_.contains(machine.identity), "node ", other_id.value,
                " revokes node ", id.value, ", which nobody has asked for");
        require(!has_node(members_.all(), id), "node ", id.value, " is revoked, and is a member");
      }
    }
    for (auto at = to_revoke_.begin(); at != to_revoke_.end();) {
      if (!has_node(members_.all(), at->first)) known_[at->second] = {};
      at = has_node(members_.all(), at->first) ? std::next(at) : to_revoke_.erase(at);
    }
  }

  // What is still wrong; empty if nothing is.
  std::string unconverged() {
    if (!scripts_.empty()) return "a script runs";
    const int count = std::popcount(members_.all()), voters = std::popcount(members_.voters);
    if (voters < ((count - 1) | 1)) return StrCat(voters, " of ", count, " members vote");
    std::string wrong;
    for_each_node(members_.all(), [&](NodeId id) { merge(known_, machines_.at(id).copy.facts); });
    for_each_node(members_.all(), [&](NodeId id) {
      const std::string text = unconverged(machines_.at(id));
      if (!text.empty()) wrong = StrCat("node ", id.value, " ", text);
    });
    return wrong;
  }

  std::string unconverged(Machine& machine) {
    const std::optional<Record> record = record_at(cluster_, machine.id);
    if (!record || !machine.control || !is_in_sync(cluster_, machine.id)) return "is not in sync";
    const Observations seen = observed_at(machine);
    if (seen.is_drained) return "is drained";
    if (!seen.issuers.empty() && (seen.renewal.is_node_due ||
                                  (has_node(members_.voters, machine.id) && !machine.can_issue))) {
      return "lacks a certificate";
    }
    for (const auto& [name, fact] : known_) {
      if (!covers(machine.copy.facts, name, fact) || !covers(record->facts(), name, fact))
        return StrCat("lacks ", name);
    }
    const auto fact = known_.find(kSetting);
    if (fact != known_.end() && machine.copy.applied[kSetting].fact != fact->second)
      return "has not applied the setting";
    for (const auto& [key, entry] : record->entries()) {
      const NodeId node = node_named_in(key);
      const bool is_of_member = node != kNoNode && has_node(members_.all(), node);
      if (key.ends_with(kTurnClaim) || key.ends_with(kDrainClaim) ||
          key.starts_with(kWithdrawRequests) || (node != kNoNode && !is_of_member)) {
        return StrCat("sees ", key);
      }
    }
    return "";
  }

  void await_convergence() {
    const Nanos deadline = cluster_.now() + seconds(150);
    for (int i = 0;; ++i) {
      tick();
      if (i % 10 != 0) continue;
      const std::uint64_t gone = lost_ & members_.all(), working = members_.all() & ~lost_;
      if (gone != 0 && scripts_.empty())
        scripts_.push_back({Script::Kind::kRemove, lowest_node(gone), some_of(working)});
      const std::string wrong = gone != 0 ? "a lost machine is a member" : unconverged();
      if (wrong.empty()) break;
      require(cluster_.now() < deadline, "it does not converge: ", wrong);
    }
    ++tally_[is_restored_ ? "converged after a restore" : "converged"];
  }

  Prng chance_;
  RestoringCluster cluster_;
  Tally& tally_;
  std::string story_;
  Machines machines_;
  std::list<Script> scripts_;
  RecordMembers members_{.voters = 1};
  raft::Index applied_;
  std::uint64_t identities_ = 0;
  bool crashes_ = true, is_restored_ = false;
  std::uint64_t isolated_ = 0, lost_ = 0;
  std::uint64_t stopped_ = 0;  // by a script
  std::uint64_t needed_ = 0;   // whose stop may cost the quorum, since nothing can prevent that
  std::set<std::string> may_be_revoked_;
  std::map<NodeId, std::string> to_revoke_;  // as soon as that node is no member
  Facts known_;                              // that all members must end up with
  std::optional<history_sim::Backup> backup_;
};

}  // namespace

std::string run_world(std::uint64_t seed, Tally& tally) {
  World world(seed, tally);
  try {
    world.run();
  } catch (const std::runtime_error& broken) {
    return StrCat(broken.what(), "\n", world.story());
  }
  return "";
}

}  // namespace ringroad::lifecycle_sim
