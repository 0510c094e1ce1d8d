#include "tests/sim/streams/world.h"

#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "tests/sim/draw_between.h"
#include "tests/sim/streams/ledger.h"
#include "tests/unit/stream/index_commands.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::stream_sim {
namespace {

using namespace consensus;
using absl::StrCat;
using raft::ConfChangeType;
using raft::NodeSet;

constexpr NodeSet kAll{0b11111};
constexpr std::uint64_t kPlentyBytes = std::uint64_t{1} << 40;

ReplicaConfig tiny_log(Variant variant) {
  ReplicaConfig config = short_log();
  config.raft.follows_round_trips = variant == Variant::kRandomPaths;
  config.compaction_entries = 20;
  config.compaction_percent = 10;
  config.kept_entries = 2;
  config.answer_bytes_max = 8192;
  config.snapshot_piece_bytes = 8192;
  config.clock_interval = seconds(1);
  return config;
}

void require(bool holds, const auto&... what) {
  if (!holds) throw std::runtime_error(StrCat(what...));
}

class World {
 public:
  World(std::uint64_t seed, Tally& tally, Variant variant)
      : cluster_(3, tiny_log(variant), seed), chance_(~seed), tally_(tally), variant_(variant) {
    cluster_.set_step(milliseconds(5));
    for (const NodeId spare : kAll - members_) cluster_.format(spare.value);
    cluster_.tamper([this](NodeId from, NodeId, std::vector<std::byte>& bytes) {
      const auto message = stream::decode(bytes);
      const bool repairs =
          message && message->type == stream::PeerMessage::Type::kEntries && message->token == 0;
      if (repairs && cluster_.now() < repairs_fail_until_) bytes.resize(2);
      if (!message || !cluster_.runs(from.value)) return;
      if (message->type == stream::PeerMessage::Type::kDigest && message->last != 0)
        ++tally_["ranges compared"];
      if (message->type == stream::PeerMessage::Type::kCompare && is_forging_) {
        ++tally_["comparisons held back"];
        bytes.resize(2);
      }
      has_seen_difference_ |= !differing_peers(from).empty();
    });
  }

  void run() {
    const bool has_indexed_streams = variant_ == Variant::kIndexedStreams;
    has_few_copies_ = one_in(2);
    for (Ledger& ledger : ledgers_) {
      insist(
          machine::declare(ledger.name, &ledger == &queue() ? machine::kQueue : machine::Keep{}));
    }
    lease_ = insist(machine::grant(seconds(86'400))).answer.value;
    if (variant_ == Variant::kZones) grow_to_five();
    for (int i = 0; i < 20; ++i) publish(some_ledger());
    for (int i = 0; i < 60; ++i) {
      if (variant_ == Variant::kRandomPaths && i % 20 == 0) change_paths();
      step();
      if (has_indexed_streams) use_indexed_streams();
      if (variant_ == Variant::kZones && one_in(5)) change_zone(some_of(members_));
    }
    for (const std::string_view name : machine::kIndexedNames) {
      if (has_indexed_streams) remove_as_either_creator(name);
    }
    check_end();
    check_comparison();
  }
  const std::string& story() const { return story_; }

 private:
  bool one_in(std::uint64_t count) { return chance_.below(count) == 0; }
  Ledger& some_ledger() { return ledgers_.at(chance_.below(ledgers_.size())); }
  Ledger& queue() { return ledgers_.back(); }
  NodeId some_of(NodeSet nodes) {
    auto at = nodes.begin();
    for (auto skip = chance_.below(nodes.count()); skip > 0; --skip) ++at;
    return *at;
  }
  NodeSet running() const {
    NodeSet nodes;
    for (const NodeId id : members_) {
      if (cluster_.runs(id.value)) nodes.insert(id);
    }
    return nodes;
  }
  void note(const char* what, const auto&... details) {
    ++tally_[what];
    story_ += StrCat(cluster_.now().count / 1'000'000, " ms: ", what, " ", details..., "\n");
  }

  void step() {
    const std::uint64_t what = chance_.below(60);
    if (what < 20) return publish(some_ledger());
    if (what < 24) return read(some_of(running()), some_ledger(), false);
    if (what < 26) return work();
    if (what < 33) return damage(some_ledger());
    if (what < 38) return change_settings();
    if (what < 46) return disturb(some_of(members_));
    if (what < 48) return heal();
    if (what < 53) return cluster_.run_for(milliseconds(std::int64_t{100} << chance_.below(7)));
    if (what < 55) return remove(some_of(members_));
    if (what < 59) return join(some_of(kAll));
    if (one_in(2)) repairs_fail_until_ = cluster_.now() + seconds(10);
    for (const NodeId id : NodeSet(members_)) {
      remove(id);
      join(id);
    }
  }

  // ---- clients ----

  // For what may be done twice. Afterwards the world knows the members and the index.
  Told insist(const machine::Request& request) {
    for (int tries = 1;; ++tries) {
      const std::uint16_t node = some_of(running()).value;
      Told said = cluster_.told(node, request, milliseconds(400) + round_trip_ * 4);
      if (is_ok(said)) {
        const raft::Configuration& now = cluster_.replica(node).raft().tracker().configuration();
        members_ = now.members();
        voters_ = now.voters;
        witness_ = node;
        recorded_ = cluster_.any(node).machine().state().cluster;
        for (Ledger& ledger : ledgers_) ledger.learn(cluster_.any(node).machine().state().streams);
        return said;
      }
      require(tries < 100, "the cluster takes no request: ", std::string(name_of(said.outcome)));
      if (tries >= 2) heal();
    }
  }
  // Valid until time passes.
  const machine::Streams& latest_index() {
    insist(machine::put("barrier", ""));
    return cluster_.any(witness_).machine().state().streams;
  }

  void publish(Ledger& ledger) {
    const std::uint16_t node = some_of(running()).value;
    const auto ask = [&](const machine::Request& one) {
      return cluster_.told(node, one, milliseconds(200) + round_trip_ * 4);
    };
    const std::uint64_t first = ledger.acknowledged + 1,
                        count = ledger.pieces > 0 ? 1 : 1 + chance_.below(12);
    const std::string staged = ledger.pieces > 0 ? StrCat("s/", ++staged_) : "";
    std::vector<std::string> pieces, entries;
    for (std::uint64_t i = 1; i <= ledger.pieces; ++i) pieces.push_back(ledger.payload({first, i}));
    for (std::uint64_t i = 0; i < count; ++i) entries.push_back(ledger.payload({first + i}));
    if (!staged.empty() &&
        !(is_ok(ask(machine::declare(staged))) && is_ok(ask(machine::publish(staged, pieces)))))
      return;
    machine::OfStream request = machine::publish(ledger.name, entries);
    request.request.revision = machine::Revision{first};
    request.request.end = machine::bytes_of(staged);
    ledger.attempted = std::max(ledger.attempted, first + count - 1);
    ledger.apply_limit();
    const Told said = ask(request);
    if (is_ok(said)) ledger.acknowledged += said.answer.count;
    if (said.answer.status != Status::kCompareFailed) return;
    require(said.answer.value >= first, ledger.name, " has become shorter");
    ledger.acknowledged = said.answer.value;
  }

  void work() {
    insist(machine::take(queue().name, lease_, 4));
    const machine::Stream jobs = *latest_index().find(machine::bytes_of(queue().name));
    for (; queue().needed_from < jobs.next; ++queue().needed_from) {
      insist(
          machine::settle(queue().name, jobs.id.value, lease_, {.position = queue().needed_from}));
    }
  }

  // The commands are drawn against a copy of a member's state, so that they name what exists.
  void use_indexed_streams() {
    const std::uint16_t node = some_of(running()).value;
    if (cluster_.any(node).is_saving()) return;  // a state has one snapshot writer at a time
    machine::Driven copy(machine::restored(
        machine::snapshot_of(const_cast<machine::Machine&>(cluster_.any(node).machine()))));
    for (int i = 0; i < 10; ++i) {
      const auto command = machine::random_index_command(
          copy, [this](unsigned count) { return static_cast<unsigned>(chance_.below(count)); });
      if (static_cast<machine::Kind>(command[1]) == machine::Kind::kAdvanceClock) continue;
      (void)cluster_.submit(node, {.bytes = command, .deadline = cluster_.now() + seconds(1)});
    }
    cluster_.run_for(milliseconds(50));
    for (const NodeId id : running()) {
      for (const std::string_view name : machine::kIndexedNames) {
        tally_["indexed entries checked"] +=
            machine::check_index(cluster_.any(id.value).machine().state(), name);
      }
    }
  }

  void remove_as_either_creator(std::string_view name) {
    for (int tries = 0; latest_index().find(machine::bytes_of(name)) != nullptr; ++tries) {
      require(tries < 20, "nobody can remove ", std::string(name));
      cluster_.told(witness_, machine::index_of(name, {.removes = true}));
      cluster_.told(witness_, machine::remove_stream(name));
    }
  }

  void change_settings() {
    if (has_few_copies_ && !one_in(3)) {
      const auto copies = std::array<std::uint8_t, 4>{0, 1, 3, 5}.at(chance_.below(4));
      const Ledger& ledger = some_ledger();
      note("copies", ledger.name, " ", int{copies});
      insist(machine::configure(ledger.name, {.copies = copies}, machine::kSetsCopies));
      return;
    }
    Ledger& topic = ledgers_.at(one_in(3) ? 2 : 0);
    topic.bytes_max = one_in(3) ? machine::Keep{}.bytes_max : 8000 + chance_.below(30'000);
    topic.apply_limit();
    note("limit", topic.name, " ", topic.bytes_max);
    insist(machine::configure(topic.name, {.bytes_max = topic.bytes_max}, machine::kSetsBytes));
  }

  void read(NodeId node, const Ledger& ledger, bool must_succeed) {
    std::map<Item, std::string> got;
    for (const Item item : ledger.items(ledger.acknowledged)) {
      const std::string what =
          StrCat(ledger.name, " ", item.position, ".", item.piece, " at node ", node.value);
      if (!got.contains(item)) {
        const Told said =
            cluster_.told(node.value, ledger.read(item),
                          milliseconds(must_succeed ? 30'000 : 300) + round_trip_ * 4);
        if (!is_ok(said)) return require(!must_succeed, "unreadable: ", what);
        for (auto& [at, bytes] : entries_in(said))
          got[item.piece == 0 ? Item{at} : Item{item.position, at}] = std::move(bytes);
      }
      if (got[item] == ledger.payload(item)) continue;
      require(got[item] == (item.piece == 0 ? machine::kLostEntry : ""),
              "dropped or changed: ", what);
      require(ledger.destroyed.contains(item), "lost though it had a copy: ", what);
      require(health(node).is(StreamState::kLost), "healthy after the loss of ", what);
      ++tally_["loss told to a reader"];
    }
  }
  StreamHealth health(NodeId node) { return cluster_.any(node.value).counts().streams.health; }

  // ---- faults ----

  void heal() {
    cluster_.heal();
    for (const NodeId id : members_ - stopped_) {
      cluster_.files(id.value).room_bytes = kPlentyBytes;
      if (!cluster_.runs(id.value)) start(id);
    }
  }

  void change_paths() {
    round_trip_ = Nanos{draw_between(chance_, one_in(2) ? 5e3 : 3e7, 3e8)};
    const auto bits_per_second = static_cast<std::uint64_t>(draw_between(chance_, 1e7, 1e11));
    note("paths", round_trip_.count / 1000, " us, ", bits_per_second, " b/s");
    cluster_.set_all_paths({round_trip_, bits_per_second});
    for (const NodeId id : kAll) cluster_.limit_buffers(id.value, {});
  }

  void start(NodeId node) {
    ReplicaConfig config = tiny_log(variant_);
    config.zone = zones_[node];
    cluster_.configure(config);
    require(cluster_.try_start(node.value), "node ", node.value, " does not start");
  }

  void disturb(NodeId node) {
    const std::uint64_t what = chance_.below(7);
    if (what == 0) {
      note("partition", node.value);
      cluster_.isolate(node.value);
    } else if (what == 1) {
      note("kill", node.value);
      cluster_.kill(node.value);
    } else if (what == 2) {
      note("repairs fail");
      repairs_fail_until_ = cluster_.now() + seconds(4);
    } else if (what == 3) {
      note("full disk", node.value);
      auto& disk = cluster_.files(node.value);
      disk.room_bytes = disk.used_bytes() + (one_in(2) ? chance_.below(3000) : 50 << 20);
      if (!cluster_.runs(node.value) || !cluster_.any(node.value).has_whole_streams() || !one_in(3))
        return;
      cluster_.run_for(milliseconds(1100));
      require(health(node).is(StreamState::kDiskFull) || cluster_.any(node.value).wants_room(),
              "healthy with a full disk");
    } else {
      cut_power(what == 4 ? members_ : NodeSet{node});
    }
    if (running().empty()) heal();
  }

  // It can take back a repair whose source was damaged since.
  void cut_power(NodeSet nodes) {
    note("power cut", nodes.bits());
    std::vector<std::pair<Ledger*, Item>> before;
    for (Ledger& ledger : ledgers_) {
      for (const Item item : ledger.damaged) {
        for (const NodeId id : nodes) {
          if (ledger.find(item, cluster_.files(id.value))) before.emplace_back(&ledger, item);
        }
      }
    }
    for (const NodeId id : nodes) {
      cluster_.cut_power(id.value,
                         one_in(2) ? durable::Unflushed::kSome : durable::Unflushed::kNothing);
    }
    for (const auto& [ledger, item] : before) {
      if (!has_copy(*ledger, item)) ledger->destroyed.insert(item);
    }
  }

  NodeSet keepers(const Ledger& ledger) const {
    stream::Placement placement(kNoNode);
    placement.set_members(members_, recorded_);
    return placement.keepers(ledger.ids.at(0), ledger.copies);
  }

  // A removal reads the files once, also if it is asked for again soon. So damage in between must
  // not rely on the copy of that node.
  bool has_copy(const Ledger& ledger, Item item) {
    for (const NodeId id : keepers(ledger)) {
      if (cluster_.now() >= leaves_until_[id] && ledger.find(item, cluster_.files(id.value)))
        return true;
    }
    return false;
  }

  static bool is_recorded(const Ledger& ledger, Item item, const machine::Streams& index) {
    const machine::Request at = ledger.read(item);
    const machine::Stream* const stream = index.find_for(at);
    return stream != nullptr && stream->lost_until(at.position.value) > at.position.value;
  }

  // Notes what `harm` takes from the disks.
  void watch(NodeSet nodes, std::span<Ledger> ledgers, const auto& harm) {
    std::vector<std::tuple<Ledger*, Item, NodeId>> before;
    for (Ledger& ledger : ledgers) {
      for (const Item item : ledger.items(ledger.attempted)) {
        for (const NodeId id : nodes) {
          if (ledger.find(item, cluster_.files(id.value))) before.emplace_back(&ledger, item, id);
        }
      }
    }
    harm();
    for (const auto& [ledger, item, id] : before) {
      if (ledger->find(item, cluster_.files(id.value))) continue;
      ledger->damaged.insert(item);
      if (!has_copy(*ledger, item)) ledger->destroyed.insert(item);
    }
  }

  // Often the same entry on several members, or one on each.
  void damage(Ledger& ledger) {
    const machine::Streams& index = latest_index();
    std::erase_if(ledger.destroyed, [&](Item item) {
      return has_copy(ledger, item) && !is_recorded(ledger, item, index);
    });
    const std::vector<Item> items = ledger.items(ledger.acknowledged);
    if (items.empty()) return;
    const NodeSet nodes = one_in(2)   ? NodeSet{some_of(members_)}
                          : one_in(2) ? members_
                                      : members_ - NodeSet{some_of(members_)};
    const bool is_same = one_in(2);
    Item item = items[chance_.below(items.size())];
    watch(nodes, {&ledger, 1}, [&] {
      for (const NodeId id : nodes) {
        if (!is_same) item = items[chance_.below(items.size())];
        if (const auto copy = ledger.find(item, cluster_.files(id.value)))
          spoil(id, *copy, StrCat(ledger.name, " ", item.position, ".", item.piece));
      }
    });
  }

  // By a write, so that it outlasts a power cut.
  void spoil(NodeId node, const Ledger::Copy& copy, const std::string& what) {
    auto& disk = cluster_.files(node.value);
    const std::size_t within = chance_.below(one_in(3) ? stream::kEntryHeadBytes : copy.bytes);
    const std::size_t offset = copy.offset + within;
    const bool cuts = one_in(4);
    durable::Bytes bytes(cuts ? disk.bytes_of(copy.file).size() - offset : 1);
    bytes[0] = disk.bytes_of(copy.file)[offset] ^ std::byte{1} << chance_.below(8);
    note(cuts ? "cut file" : "flipped bit", what, " +", within, " at node ", node.value);
    const std::uint64_t room = std::exchange(disk.room_bytes, kPlentyBytes);
    const auto file = *disk.open(copy.file, durable::OpenMode::kWrite);
    require(file->write(offset, bytes).ok() && file->flush().ok(), "the damage was not written");
    if (cuts) disk.bytes_of(copy.file).resize(offset);
    disk.room_bytes = room;
  }

  // ---- members ----

  void change(ConfChangeType type, NodeId node, bool is_forced = false) {
    if ((running() - NodeSet{node}).empty()) heal();
    const NodeId asked = some_of(running() - NodeSet{node});
    const Told said = cluster_.await(cluster_.ask(asked.value, {type, node, is_forced}));
    if (said.outcome == RegistryOutcome::kLosesStream) note("change refused", reason_in(said));
    latest_index();
    await_zones();
  }

  void grow_to_five() {
    for (const NodeId id : kAll - members_) join(id);
    for (const Ledger& ledger : ledgers_)
      insist(machine::configure(ledger.name, {.copies = 3}, machine::kSetsCopies));
  }

  // The streams move during the following steps.
  void change_zone(NodeId node) {
    std::vector<NodeSet> before;
    for (const Ledger& ledger : ledgers_) before.push_back(keepers(ledger));
    zones_[node] = chance_.below(4);
    note("zone", zones_[node], " at node ", node.value);
    cluster_.kill(node.value);
    heal();
    await_zones();
    for (std::size_t i = 0; i < ledgers_.size(); ++i)
      tally_["streams moved by a zone"] += before[i] == keepers(ledgers_.at(i)) ? 0 : 1;
  }

  // The world has to know the keepers before it damages a copy.
  void await_zones() {
    const Nanos end = cluster_.now() + seconds(60);
    for (const NodeId id : NodeSet(members_)) {
      for (; recorded_.members[id.value].zone != zones_[id]; latest_index()) {
        require(cluster_.now() < end, "node ", id.value, " never records its zone");
        heal();
        cluster_.run_for(milliseconds(50));
      }
    }
  }

  void remove(NodeId node) {
    if (!members_.contains(node) || (voters_ - NodeSet{node}).count() < 2) return;
    const bool destroys = one_in(6);
    if (destroys || one_in(2)) {
      await_common_log();
      stopped_ = {node};
      cluster_.kill(node.value);
    }
    if (destroys) {
      note("destroyed disk", node.value);
      latest_index();
      watch({node}, ledgers_, [&] { cluster_.format(node.value); });
    }
    change(ConfChangeType::kRemoveNode, node);
    for (int tries = 0; destroys && members_.contains(node); ++tries) {
      require(tries < 5, "a forced removal fails");
      note("forced removal", node.value);
      change(ConfChangeType::kRemoveNode, node, true);
    }
    stopped_ = {};
    leaves_until_[node] = members_.contains(node) ? cluster_.now() + seconds(40) : Nanos{};
    if (members_.contains(node)) return;
    note("removed", node.value);
    cluster_.kill(node.value);
    cluster_.format(node.value);
  }

  void join(NodeId node) {
    if (voters_.contains(node)) return;
    if (!members_.contains(node)) {
      await_common_log();  // so that no member still counts on its vote
      if (!cluster_.runs(node.value)) start(node);
      note("added", node.value);
      change(ConfChangeType::kAddLearner, node);
    }
    if (!members_.contains(node)) return cluster_.kill(node.value);
    change(ConfChangeType::kAddNode, node);
    if (voters_.contains(node)) note("promoted", node.value);
  }

  void await_each(const char* what, const auto& holds) {
    const Nanos end = cluster_.now() + seconds(60);
    for (const NodeId id : members_) {
      for (; !holds(id); cluster_.run_for(milliseconds(20))) {
        require(cluster_.now() < end, "node ", id.value, " never ", what, " ",
                cluster_.any(id.value).why_stopped());
      }
    }
  }
  void await_common_log() {
    heal();
    latest_index();
    const Index index = cluster_.any(witness_).machine().applied();
    await_each("catches up",
               [&](NodeId id) { return cluster_.any(id.value).machine().applied() >= index; });
  }

  void await_whole() {
    await_each("gets whole", [&](NodeId id) { return cluster_.any(id.value).has_whole_streams(); });
  }

  // What a peer sends for a gap can reach over further damage. So it reads until it finds none.
  void read_everywhere() {
    for (const NodeId id : members_) {
      for (std::optional<std::uint64_t> found;; await_whole()) {
        for (const Ledger& ledger : ledgers_) read(id, ledger, true);
        const std::uint64_t now = cluster_.any(id.value).counts().streams.damaged_files;
        if (std::exchange(found, now) == now) break;
      }
    }
  }

  // Each entry is on the disks of its keepers, or all members say that it is lost.
  void check_disks() {
    await_whole();
    await_common_log();
    const machine::Streams& index = latest_index();
    for (const Ledger& ledger : ledgers_) {
      for (const Item item : ledger.items(ledger.acknowledged)) {
        const bool is_lost = is_recorded(ledger, item, index);
        ++tally_[is_lost ? "entries lost" : "entries kept"];
        require(!is_lost || ledger.destroyed.contains(item),
                "lost though it had a copy: ", ledger.name, " ", item.position);
        for (const NodeId id : is_lost ? members_ : keepers(ledger)) {
          require(is_lost ? health(id).is(StreamState::kLost)
                          : ledger.find(item, cluster_.files(id.value)).has_value(),
                  "neither repaired nor reported: ", ledger.name, " ", item.position, " at node ",
                  id.value);
        }
      }
    }
  }

  void check_end() {
    repairs_fail_until_ = {};
    await_common_log();
    if (one_in(20)) {
      note("scrub before any reader");
      cluster_.set_step(milliseconds(20));
      cluster_.run_for(seconds(630));
      check_disks();
    }
    read_everywhere();
    check_disks();
    for (const Ledger& ledger : ledgers_) insist(machine::accept_losses(ledger.name));
    for (; staged_ > 0; --staged_)
      cluster_.told(witness_, machine::remove_stream(StrCat("s/", staged_)));
    await_each("gets healthy", [&](NodeId id) {
      if (health(id).is(StreamState::kLost)) accept_unread_losses();
      return health(id).states == 0;
    });
  }

  // The world does not read entries that a limit may have dropped, so their loss can show late.
  void accept_unread_losses() {
    for (const Ledger& ledger : ledgers_) {
      if (latest_index().find(machine::bytes_of(ledger.name))->first < ledger.needed_from)
        insist(machine::accept_losses(ledger.name));
    }
  }

  NodeSet differing_peers(NodeId node) {
    return cluster_.any(node.value).keeper().differing_peers();
  }

  void check_comparison() {
    require(!has_seen_difference_, "equal contents were reported to differ");
    Ledger& ledger = ledgers_.at(1);
    const NodeSet nodes = keepers(ledger);
    if (nodes.count() < 2) return;
    is_forging_ = true;  // an entry that was compared already would wait for the scrub
    for (int tries = 0; tries < 2; ++tries) publish(ledger);  // the first may only learn the end
    await_common_log();
    cluster_.run_for(milliseconds(50));
    const NodeId forger = some_of(nodes);
    const auto copy = ledger.find({ledger.acknowledged}, cluster_.files(forger.value));
    if (!copy) return;
    note("forged entry", ledger.acknowledged, " at node ", forger.value);
    forge_entry(ledger.ids.at(0), ledger.acknowledged,
                std::span(cluster_.files(forger.value).bytes_of(copy->file)).subspan(copy->offset));
    const Nanos end = cluster_.now() + seconds(30);
    cluster_.run_for(milliseconds(50));
    is_forging_ = false;
    await_each("finds the forged entry", [&](NodeId id) {
      const NodeSet others = id == forger ? nodes - NodeSet{forger} : NodeSet{forger};
      return differing_peers(id) == (nodes.contains(id) ? others : NodeSet{});
    });
    require(cluster_.now() < end, "the forged entry was found late");
  }

  ReplicaCluster cluster_;
  Prng chance_;
  Tally& tally_;
  const Variant variant_;
  std::string story_;
  std::array<Ledger, 4> ledgers_{{{"t/limited"}, {"t/plain"}, {"t/large", 3}, {"q/jobs"}}};
  bool has_few_copies_ = false;
  NodeSet members_{0b111}, voters_{0b111};
  NodeSet stopped_;            // for their removal
  std::uint16_t witness_ = 1;  // of the latest request that insisted
  std::map<NodeId, Nanos> leaves_until_;
  std::map<NodeId, std::uint64_t> zones_;  // as configured
  machine::ClusterRecord recorded_;        // as of the latest request that insisted
  bool has_seen_difference_ = false, is_forging_ = false;
  Nanos repairs_fail_until_, round_trip_;
  std::uint64_t lease_ = 0, staged_ = 0;
};

}  // namespace

std::string run_world(std::uint64_t seed, Tally& tally, Variant variant) {
  World world(seed, tally, variant);
  try {
    world.run();
  } catch (const std::runtime_error& broken) {
    return StrCat(broken.what(), "\n", world.story());
  }
  return "";
}

}  // namespace ringroad::stream_sim
