#include "tests/sim/histories/world.h"

#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "tests/sim/histories/restoring_cluster.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::history_sim {
namespace {

using absl::StrCat;

constexpr NodeSet kMachines{0b11111};

void require(bool holds, const auto&... what) {
  if (!holds) throw std::runtime_error(StrCat(what...));
}

class World {
 public:
  World(std::uint64_t seed, Tally& tally)
      : chance_(~seed), founders_(one_in(2) ? 1 : 3), cluster_(founders_, seed), tally_(tally) {
    cluster_.limit_links(splits_);
    for (const NodeId id : kMachines) {
      if (id.value > founders_) cluster_.format(id.value);
      if (id.value <= founders_) used_.insert(id);
    }
  }

  void run(bool is_indexed) {
    rolls_back_ = one_in(2);
    corrupts_ = one_in(4);
    cluster_.told(1, is_indexed ? machine::index_of("t/news") : machine::declare("t/news"));
    for (int i = 0; i < 30; ++i) {
      step();
      check_histories();
      check_indexes();
    }
    heal();
    check_health();
    check_histories();
    check_indexes();
    if (!rolls_back_) check_writes();
  }
  const std::string& story() const { return story_; }

 private:
  struct Disk {
    NodeId node;
    durable::Image files;
  };

  bool one_in(std::uint64_t count) { return chance_.below(count) == 0; }
  NodeId some_of(NodeSet nodes) {
    auto at = nodes.begin();
    for (auto skip = chance_.below(nodes.count()); skip > 0; --skip) ++at;
    return *at;
  }
  // Those that run, and take themselves for members.
  NodeSet working() {
    NodeSet nodes;
    for (const NodeId id : used_) {
      if (!cluster_.runs(id.value) || cluster_.any(id.value).is_stopped()) continue;
      if (members_at(id).contains(id)) nodes.insert(id);
    }
    return nodes;
  }
  NodeSet members_at(NodeId node) {
    return cluster_.replica(node.value).raft().tracker().members();
  }
  // A node that was removed while it was away still takes itself for a member.
  NodeSet members_of_latest() {
    NodeId latest = *working().begin();
    for (const NodeId id : working()) {
      if (state_at(id).applied > state_at(latest).applied) latest = id;
    }
    return members_at(latest);
  }
  const machine::State& state_at(NodeId node) { return cluster_.any(node.value).machine().state(); }
  void note(const char* what, const auto&... details) {
    ++tally_[what];
    story_ += StrCat(cluster_.now().count / 1'000'000, " ms: ", what, " ", details..., "\n");
  }

  void step() {
    const std::uint64_t what = chance_.below(30);
    if (what < 3 || working().empty()) return heal();
    const NodeId node = some_of(working());
    if (what < 11) return write(node);
    if (what < 14) return cluster_.run_for(milliseconds(std::int64_t{100} << chance_.below(5)));
    if (what < 18) return change_members(node);
    if (what < 21) return disturb(node);
    if (what < 23) return change_settings(node);
    if (what < 25) return back_up(node);
    if (what < 27) return restore();
    if (what < 29) return rolls_back_ ? roll_back(node) : write(node);
    if (!corrupts_) return;
    note("corrupted", node.value);
    cluster_.corrupt(node.value);
  }

  // ---- clients ----

  void write(NodeId node) {
    for (auto left = 1 + chance_.below(one_in(8) ? 120 : 4); left > 0; --left) {
      const std::string key = StrCat("key ", ++keys_), value(one_in(8) ? 12'000 : 10, '.');
      const Told said = cluster_.told(node.value, machine::put(key, value), milliseconds(400));
      check_histories();
      if (!is_ok(said)) return;
      const machine::ClusterRecord& record = state_at(node).cluster;
      acknowledged_[record.history].push_back(key);
      require(record.origin == 0 || said.answer.revision > floors_.at(record.history),
              "the revision went back to ", said.answer.revision.value);
      highest_ = std::max(highest_, said.answer.revision);
    }
    cluster_.told(node.value, machine::publish("t/news", {machine::entry_of(StrCat(keys_))}),
                  milliseconds(400));
  }

  // ---- faults ----

  void start(NodeId node) {
    if (cluster_.runs(node.value)) return;
    cluster_.configure(configs_.try_emplace(node, draw_config(false)).first->second);
    require(cluster_.try_start(node.value), "node ", node.value, " does not start");
  }
  void heal() {
    cluster_.heal();
    for (const NodeId id : used_) start(id);
    cluster_.run_for(milliseconds(50));
  }

  void disturb(NodeId node) {
    const std::uint64_t what = chance_.below(3);
    note(what == 0 ? "partition" : what == 1 ? "kill" : "power cut", node.value);
    if (what == 0) cluster_.isolate(node.value);
    if (what == 1) cluster_.kill(node.value);
    if (what == 2) cluster_.cut_power(node.value, durable::Unflushed::kSome);
  }

  ReplicaConfig draw_config(bool is_unusual) {
    ReplicaConfig config = short_log();
    if (is_unusual) {
      config.message_bytes_max = 8192U << chance_.below(5);
      config.compaction_entries = 20U << chance_.below(5);
      config.raft.election_timeout = milliseconds(std::int64_t{150} << chance_.below(3));
      config.zone = chance_.below(3);
    }
    config.raft.append_bytes_max = config.message_bytes_max - 512;
    config.batch_bytes_max = config.message_bytes_max / 2;
    return config;
  }
  void change_settings(NodeId node) {
    configs_[node] = draw_config(true);
    note("settings", node.value, " ", configs_[node].message_bytes_max);
    cluster_.kill(node.value);
    start(node);
  }

  void change_members(NodeId at) {
    const NodeId node = some_of(kMachines - NodeSet{at});
    const raft::Configuration& now = cluster_.replica(at.value).raft().tracker().configuration();
    const bool is_voter = now.voters.contains(node), is_member = now.members().contains(node);
    if (is_voter ? !one_in(3) : !is_member && used_.contains(node)) return;
    used_.insert(node);
    if (!is_member) start(node);
    const auto ask = [&](raft::ConfChangeType type) {
      const Told said = cluster_.await(cluster_.ask(at.value, {type, node}));
      return said.outcome == RegistryOutcome::kDone;
    };
    if (is_voter && ask(raft::ConfChangeType::kRemoveNode)) note("removed", node.value);
    if (!is_voter && (is_member || ask(raft::ConfChangeType::kAddLearner)) &&
        ask(raft::ConfChangeType::kAddNode)) {
      note("added", node.value);
    }
  }

  void back_up(NodeId node) {
    if (state_at(node).applied != Index{}) backups_.push_back(cluster_.back_up(node.value));
  }

  // Some of the new members are restored, at once or one by one. The other machines keep their
  // disks, and may keep running.
  void restore() {
    if (backups_.empty()) return;
    const Backup& backup = backups_.at(chance_.below(backups_.size()));
    const NodeSet members = one_in(3) ? NodeSet{some_of(kMachines)} : NodeSet{0b111};
    const NodeSet nodes =
        members.count() == 1 || one_in(2) ? members : members - NodeSet{some_of(members)};
    const bool is_at_once = !one_in(3);
    ++restores_;
    note("restore", "of nodes ", nodes.bits(), " as members ", members.bits(), " ", is_at_once);
    for (const NodeId id : is_at_once ? used_ : NodeSet{}) cluster_.kill(id.value);
    for (const NodeId id : nodes) {
      cluster_.restore(id.value, backup, members);
      histories_.erase(id);
      highest_at_restore_.at(id.value) = highest_;
      used_.insert(id);
      start(id);
      if (!is_at_once) cluster_.run_for(milliseconds(500));
      check_histories();
    }
  }

  // A snapshot of a virtual machine is taken, or put back. A clone is the same to the others, but
  // the original's disk can return later.
  void roll_back(NodeId node) {
    if (copies_.empty() || one_in(2)) {
      return copies_.push_back({node, cluster_.files(node.value).image()});
    }
    Disk& copy = copies_.at(chance_.below(copies_.size()));
    const bool is_clone = one_in(2);
    note(is_clone ? "clone" : "rollback", copy.node.value);
    const durable::Image original = cluster_.files(copy.node.value).image();
    cluster_.put_back(copy.node.value, copy.files);
    if (is_clone) copy.files = original;
    histories_.erase(copy.node);
    start(copy.node);
  }

  // ---- checks ----

  void check_histories() {
    for (const NodeId id : used_) {
      if (!cluster_.runs(id.value)) continue;
      const Replica& replica = cluster_.any(id.value);
      // Restores of one backup in quick succession can look like a rollback to a member that has no
      // id yet. It then refuses the other history by stopping.
      const bool is_left_over = restores_ > 1 && state_at(id).cluster.awaits_name();
      require(rolls_back_ || is_left_over || !replica.is_stopped(), "node ", id.value,
              " stopped: ", replica.why_stopped());
      const std::uint64_t history = state_at(id).cluster.history;
      const machine::Revision floor = highest_at_restore_.at(id.value);
      floors_.try_emplace(history, floor);
      require(history == 0 || histories_.try_emplace(id, history).first->second == history, "node ",
              id.value, " changed its history");
    }
  }

  void check_indexes() {
    for (const NodeId id : working()) {
      tally_["indexed entries checked"] += machine::check_index(state_at(id), "t/news");
    }
  }

  // By the state itself, and not by anything that the health checks use.
  std::string contents_of(NodeId node) {
    std::string contents = StrCat(state_at(node).cluster.history, " ");
    for (const auto& [key, record] : state_at(node).registry.keys().map()) {
      absl::StrAppend(&contents, machine::text_of(key.bytes()), " ", record.modified.value, " ",
                      machine::text_of(record.value.bytes()).substr(0, 8), " ");
    }
    return contents;
  }

  struct Truth {
    NodeSet stuck;  // cannot commit
    std::vector<std::pair<NodeId, NodeId>> different;
  };
  Truth find_truth() {
    Truth truth;
    std::map<NodeId, std::uint64_t> asked;
    for (const NodeId id : working()) {
      asked[id] = cluster_.ask(id.value, machine::erase("no such key"), seconds(1));
    }
    for (const auto& [id, number] : asked) {
      if (cluster_.await(number).outcome != RegistryOutcome::kDone) truth.stuck.insert(id);
    }
    const NodeSet committing = working() - truth.stuck;
    for (const NodeId one : committing) {
      for (const NodeId other : committing& members_at(one)) {
        if (contents_of(one) != contents_of(other)) truth.different.emplace_back(one, other);
      }
    }
    return truth;
  }

  // What is wrong with the health that the nodes show; empty if nothing is.
  std::string misjudged(const Truth& truth) {
    for (const NodeId id : truth.stuck& working()) {
      if (!cluster_.is_red(id.value)) return StrCat("node ", id.value, " cannot commit");
    }
    for (const auto& [one, other] : truth.different) {
      if (!cluster_.is_red(one.value) || !cluster_.is_red(other.value))
        return StrCat("nodes ", one.value, " and ", other.value, " differ");
    }
    if (working() != used_ || !truth.stuck.empty()) return "";
    for (const NodeId id : used_) {
      if (contents_of(id) != contents_of(*used_.begin())) return "";
    }
    for (const NodeId id : used_) {
      if (cluster_.is_red(id.value)) return StrCat("node ", id.value, " is red without a cause");
    }
    return "";
  }

  // It goes on for a round of digests, so that a false alarm has time to appear.
  void check_health() {
    const Nanos healed_at = cluster_.now();
    cluster_.run_for(seconds(2));
    for (std::optional<Nanos> right_after;; cluster_.run_for(seconds(1))) {
      const Truth truth = find_truth();
      const std::string wrong = misjudged(truth);
      const Nanos passed = cluster_.now() - healed_at;
      require(wrong.empty() || passed < kRedWithin, "health is wrong: ", wrong);
      right_after = wrong.empty() ? right_after.value_or(passed) : std::optional<Nanos>{};
      const bool is_well = truth.stuck.empty() && truth.different.empty();
      if (!right_after || (is_well && passed < seconds(13))) continue;
      const bool was_spared = splits_ && !rolls_back_ && restores_ == 0;
      require(!was_spared || (truth.stuck & members_of_latest()).empty(), "commits have stopped");
      ++tally_[!truth.different.empty() ? "ends different" : is_well ? "ends well" : "ends stuck"];
      auto& slowest = tally_["most seconds until health was right"];
      slowest = std::max(slowest, static_cast<std::uint64_t>(right_after->count / 1'000'000'000));
      for (const NodeId id : used_)
        tally_["stopped as rolled back"] += cluster_.is_rolled_back(id.value);
      return;
    }
  }

  void check_writes() {
    for (const NodeId id : working() - find_truth().stuck) {
      const std::uint64_t history = state_at(id).cluster.history;
      for (const std::string& key : acknowledged_[history]) {
        require(
            history == 0 || state_at(id).registry.keys().find(machine::bytes_of(key)) != nullptr,
            "node ", id.value, " lost ", key);
        ++tally_["acknowledged writes found"];
      }
    }
  }

  Prng chance_;
  const std::uint16_t founders_;
  const bool splits_ = !one_in(4);  // otherwise, unequal limits can stop the commits
  RestoringCluster cluster_;
  Tally& tally_;
  std::string story_;
  bool rolls_back_ = false, corrupts_ = false;
  int restores_ = 0;
  NodeSet used_;  // machines that were ever started
  std::map<NodeId, ReplicaConfig> configs_;
  std::vector<Backup> backups_;
  std::vector<Disk> copies_;
  std::map<NodeId, std::uint64_t> histories_;  // of the machines' present disks
  std::map<std::uint64_t, std::vector<std::string>> acknowledged_;  // by history
  std::uint64_t keys_ = 0;
  // The highest revision that was acknowledged at all, before each machine's latest restore, and
  // before the restore of the first machine that showed each history.
  machine::Revision highest_;
  std::array<machine::Revision, 6> highest_at_restore_{};
  std::map<std::uint64_t, machine::Revision> floors_;
};

}  // namespace

std::string run_world(std::uint64_t seed, Tally& tally) {
  World world(seed, tally);
  try {
    world.run(seed % 2 == 0);
  } catch (const std::runtime_error& broken) {
    return StrCat(broken.what(), "\n", world.story());
  }
  return "";
}

}  // namespace ringroad::history_sim
