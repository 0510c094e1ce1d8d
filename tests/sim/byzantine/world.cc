// Each copy takes all that is due in a tick, and then makes its passes. That is several times
// cheaper than a queue of single events, and it is what the consensus lcore does.
#include "tests/sim/byzantine/world.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <memory>
#include <utility>

#include "dataplane/base/coder.h"
#include "tests/sim/byzantine/copy.h"
#include "tests/sim/byzantine/fake_founding.h"
#include "tests/sim/byzantine/invariants.h"
#include "tests/sim/byzantine/summary.h"
#include "tests/sim/consensus/hash.h"

namespace ringroad::byzantine::twins {
namespace {

// Longer than the longest timeout, and than a forger is ignored. Repair has its turn in each one.
constexpr std::int64_t kStandstillTimeouts = 80;
constexpr std::int64_t kRecoveryTimeoutsMax = 1'500;
constexpr int kPassesAtOnceMax = 10'000;

class World {
 public:
  World(const Scenario& scenario, bool traces)
      : scenario_(scenario),
        traces_(traces),
        prng_(scenario.seed),
        founding_(sim::fake_founding(scenario.voters, scenario.window_slots)),
        invariants_(scenario, founding_.members, kStart) {
    copies_.reserve(scenario.copies.size());  // cores point to their signers
    for (const NodeId id : scenario.copies) {
      Copy& copy = copies_.emplace_back(copies_.size(), id);
      copy.is_honest = !scenario.liars.contains(id);
      if (!copy.is_honest && scenario.lies != Lies::kNone) {
        copy.liar = std::make_unique<Liar>(id, scenario.lies, prng_.fork());
      }
      if (!copy.is_honest && scenario.plan) {
        copy.saboteur = std::make_unique<Saboteur>(id, *scenario.plan, scenario);
      }
      copy.has_outdated_founding =
          !scenario.voters.contains(id) && !scenario.outdated_founders.empty();
      start(copy);
    }
  }

  Report run() {
    for (; round_ < scenario_.rounds.size() && is_sound(); ++round_) play(scenario_.rounds[round_]);
    report_.counts[kBlocksInTrouble] = invariants_.blocks();
    if (scenario_.load) apply_load(*scenario_.load);
    heal();
    for (Copy& copy : copies_) add_counts(copy);
    report_.counts[kBlocks] = invariants_.blocks();
    report_.counts[kChanges] = epoch_of(invariants_.applied());
    report_.counts[kEvidence] = accused_.count();
    report_.counts[kClockRounds] = clock_moves_;
    report_.failure = invariants_.failure();
    return report_;
  }

 private:
  bool is_sound() const { return invariants_.failure().empty(); }
  bool is_healed() const { return round_ >= scenario_.rounds.size(); }

  Nanos some_ticks(Nanos most) {
    const auto ticks = static_cast<std::uint64_t>(most.count / kTick.count);
    return ticks == 0 ? Nanos{} : kTick * static_cast<std::int64_t>(prng_.below(ticks + 1));
  }

  void trace(const Copy& copy, const std::string& text) const {
    std::printf("# %5" PRId64 "  %u%c %s\n", (now_ - kStart).count / kTick.count, copy.id.value,
                copy.place < scenario_.voters.count() || copy.is_honest ? ' ' : '\'', text.c_str());
  }

  // ---- the story ----

  void play(const Round& round) {
    round_ends_at_ = now_ + round.lasts;
    if (round_ == scenario_.seed % 2) wish();
    for (Copy& copy : copies_) {
      if ((round.crashes >> copy.place & 1) != 0) crash(copy);
      if (copy.core == nullptr || !copy.core->is_member()) continue;
      if ((round.writers >> copy.place & 1) != 0 && copy.core->has_room()) write(copy);
      if ((round.readers >> copy.place & 1) != 0) read(copy);
    }
    const auto is_beyond = [this](const Copy& copy) {
      return copy.core != nullptr && copy.core->slot().value > round_ + 1;
    };
    while (now_ < round_ends_at_ && is_sound()) {
      pass_time(round_ends_at_);
      if (scenario_.cuts_by_slot && std::ranges::any_of(copies_, is_beyond)) break;
    }
  }

  // A write is done when the writer's own node has applied it.
  void apply_load(const Load& load) {
    Copy& copy = *std::ranges::find(copies_, load.writer, &Copy::id);
    const BatchNumber& applied = copy.core->ledger().numbers[copy.id.value];
    const Nanos end = now_ + load.lasts;
    while (now_ < end && is_sound()) {
      const Nanos next_at = now_ + load.interval;
      const BatchNumber before = applied;
      write(copy);
      while (applied == before && now_ < end && is_sound()) pass_time(end);
      if (applied != before) ++report_.writes;
      while (now_ < next_at && is_sound()) pass_time(next_at);
    }
  }

  void heal() {
    if (traces_) std::printf("# healed\n");
    for (Copy& copy : copies_) {
      if (copy.is_honest || !scenario_.liars_fall_silent) continue;
      copy.core.reset();
      copy.due = kNever;
    }
    const Nanos healed_at = now_;
    const std::uint64_t clock_moves = clock_moves_;
    Nanos looked_at = now_;
    std::uint64_t state = 0;
    while (is_sound()) {
      wish();
      if (serve() && (!scenario_.has_clock || clock_moves_ > clock_moves)) return;
      pass_time(kNever);
      if (now_ - looked_at < scenario_.timeout * kStandstillTimeouts) continue;
      looked_at = now_;
      if (const std::uint64_t next = abstract_state(); std::exchange(state, next) == next) {
        invariants_.fail("standstill: the state repeats, after all timeouts and repairs");
      } else if (now_ - healed_at > scenario_.timeout * kRecoveryTimeoutsMax) {
        invariants_.fail("no progress: slots pass, and the work is not done");
      }
    }
  }

  // Gives each honest member its last work. True when all of it is done.
  bool serve() {
    bool is_done = true;
    for (Copy& copy : copies_) {
      const std::optional<Change>& change = scenario_.change;
      const bool leaves = change && change->node == copy.id && change->to == Change::To::kNothing;
      if (!copy.is_honest || leaves) continue;
      const bool is_up = copy.core != nullptr && copy.core->is_member();
      if (is_up && !copy.last_command && copy.core->has_room()) {
        copy.last_command = write(copy);
        copy.last_read = read(copy);
      }
      is_done = is_done && is_up && copy.is_served && (!change || copy.core->ledger().epoch() > 0);
    }
    return is_done;
  }

  // Of f+1 honest voters. A restart forgets a wish, so the operator repeats it.
  void wish() {
    if (!scenario_.change) return;
    std::uint32_t left = founding_.members.liars() + 1;
    for (Copy& copy : copies_) {
      if (!copy.is_honest || left == 0) continue;
      --left;
      if (copy.core == nullptr || copy.core->ledger().epoch() > 0) continue;
      if (!copy.core->wish_of(copy.id) && may_add(*copy.core)) wake(copy).wish(*scenario_.change);
    }
  }

  // If the voter refuses a new node's founding, the operator makes that node's folder anew.
  bool may_add(const Simplex& voter) {
    Copy& joiner = copies_.back();
    if (!joiner.has_outdated_founding) return true;
    if (!voter.key_of(joiner.id)) return false;
    joiner.has_outdated_founding = false;
    if (!voter.has_outdated_founding(joiner.id)) return true;
    crash(joiner);
    joiner.disk = {};
    return false;
  }

  std::uint64_t abstract_state() const {
    std::uint64_t state = 0;
    for (const Copy& copy : copies_) {
      if (!copy.is_honest || copy.core == nullptr) continue;
      const Status status = copy.core->status();
      for (const Slot slot : {status.applied, status.finalized, status.notarized, status.slot}) {
        state = raft::sim::mixed(state, slot.value);
      }
      for (const Statement& vote : copy.core->voted().latest) {
        state = raft::sim::mixed(state, vote.slot.value);
      }
    }
    return state;
  }

  // ---- programs ----

  Simplex& wake(Copy& copy) {
    copy.due = now_;
    copy.core->tick(now_);
    return *copy.core;
  }

  std::uint64_t write(Copy& copy) {
    const std::uint64_t command = invariants_.add_command(copy.id);
    std::array<std::byte, sizeof command> bytes{};
    store_le(bytes.data(), command);
    wake(copy).propose(bytes);
    return command;
  }

  std::uint64_t read(Copy& copy) {
    reads_.push_back(invariants_.applied());
    wake(copy).read(reads_.size() - 1);
    return reads_.size() - 1;
  }

  void on_read(Copy& copy, std::uint64_t context) {
    ++report_.counts[kReads];
    if (copy.core->ledger().tip.slot < reads_[context]) invariants_.fail("read: it is stale");
    if (context != copy.last_read) return;
    copy.is_served = invariants_.is_committed(*copy.last_command);
    if (!copy.is_served) invariants_.fail("command: it is lost");
  }

  // ---- a copy's life ----

  void start(Copy& copy) {
    Config config{.id = copy.id,
                  .timeout = scenario_.timeout,
                  .clock_interval = scenario_.timeout / 2,
                  .history_bytes = 0,
                  .first_leaders = scenario_.leaders};
    Restored restored{.records = copy.disk.records};
    if (copy.disk.snapshot != nullptr) restored.ledger = *copy.disk.snapshot;
    const bool shares = !copy.is_honest && scenario_.twins_share_runs;
    const Prng prng = shares ? Prng(copy.id.value) : prng_.fork();
    const Founding founding =
        copy.has_outdated_founding
            ? sim::fake_founding(scenario_.outdated_founders, scenario_.window_slots)
            : founding_;
    copy.core =
        std::make_unique<Simplex>(std::move(config), founding, restored, copy.signer, prng, now_);
    for (const Statement& checkpoint : copy.disk.checkpoints) copy.core->on_checkpoint(checkpoint);
    copy.core->set_needs_clock(scenario_.has_clock);
    if (scenario_.has_reluctance) copy.core->set_reluctance(prng_.below(2) == 0 ? 0 : 1);
    if (scenario_.reluctant.contains(copy.id)) copy.core->set_reluctance(1);
    if (++copy.life > 1 && copy.is_honest) ++report_.counts[kRestarts];
    if (traces_) trace(copy, "starts");
  }

  // Some of the records that were not flushed may have reached the disk.
  void crash(Copy& copy) {
    if (copy.core == nullptr) return;
    if (traces_) trace(copy, "crashes");
    add_counts(copy);
    Disk& disk = copy.disk;
    if (prng_.below(2) == 0) disk.durable += prng_.below(disk.records.size() - disk.durable + 1);
    report_.counts[kRecordsLost] += disk.records.size() - disk.durable;
    disk.records.resize(disk.durable);
    copy.core.reset();
    copy.inbox.clear();
    copy.results.clear();
    copy.flushes.clear();
    copy.due = now_ + kTick + some_ticks(prng_.below(4) == 0 ? kTimeout : kTick);
  }

  void add_counts(const Copy& copy) {
    if (copy.core == nullptr || !copy.is_honest) return;
    report_.counts[kSkips] = std::max(report_.counts[kSkips], copy.core->counts().windows_skipped);
    report_.counts[kForgeries] += copy.core->counts().signatures_bad;
    accused_ = accused_ | copy.core->accused();
  }

  void pass_time(Nanos end) {
    for (const Copy& copy : copies_) end = std::min(end, copy.due);
    now_ = std::max(now_, end);
    for (Copy& copy : copies_) {
      if (copy.due > now_) continue;
      if (copy.core == nullptr) start(copy);
      take_turn(copy);
    }
  }

  void take_turn(Copy& copy) {
    Simplex& core = *copy.core;
    core.tick(now_);
    Nanos due = kNever;
    if (copy.saboteur != nullptr) {
      for (const Outgoing& one : copy.saboteur->act(core, now_)) post(copy, one.to, one.item);
      due = now_ + kTick;
    }
    std::erase_if(copy.inbox, [&](const Envelope& envelope) {
      if (envelope.due > now_) {
        due = std::min(due, envelope.due);
        return false;
      }
      const bool is_read = copy.saboteur == nullptr ||
                           copy.saboteur->admits(core, envelope.item, now_ - envelope.due);
      if (is_read) core.step(envelope.from, *envelope.item);
      return is_read;
    });
    for (int passes = 0; finish_work(copy), core.has_ready(); ++passes) {
      if (passes == kPassesAtOnceMax) return invariants_.fail("spin: a member is always ready");
      const Ready& ready = core.ready();
      take_ready(copy, ready);
      if (ready.must_sync && !is_healed() && prng_.chance_ppm(scenario_.crash_ppm)) {
        return crash(copy);
      }
    }
    if (copy.is_honest) invariants_.on_pass(core);
    if (!copy.results.empty()) due = std::min(due, copy.results.front().first);
    if (!copy.flushes.empty()) due = std::min(due, copy.flushes.front().due);
    const std::int64_t ticks = (core.next_deadline().count + kTick.count - 1) / kTick.count;
    copy.due = std::min(due, kTick * ticks);
  }

  // Checks and flushes end in the order of their beginnings.
  void finish_work(Copy& copy) {
    auto result = copy.results.begin();
    for (; result != copy.results.end() && result->first <= now_; ++result) {
      copy.core->on_checked(result->second);
    }
    copy.results.erase(copy.results.begin(), result);
    auto flush = copy.flushes.begin();
    for (; flush != copy.flushes.end() && flush->due <= now_; ++flush) {
      copy.disk.durable = std::max(copy.disk.durable, flush->records);
      for (const Outgoing& response : flush->responses) {
        send(copy, response);
        if (response.to.contains(copy.id)) copy.core->step(copy.id, *response.item);
      }
    }
    copy.flushes.erase(copy.flushes.begin(), flush);
    const bool has_false_offers = scenario_.plan && scenario_.plan->vouches_falsely;
    if (!snapshots_.empty() || has_false_offers) maybe_restore(copy);
  }

  void take_ready(Copy& copy, const Ready& ready) {
    for (const Outgoing& message : ready.messages) send(copy, message);
    for (const Check& check : ready.checks) {
      copy.results.emplace_back(now_ + some_ticks(scenario_.check_max), sim::holds(check));
    }
    std::vector<Item>& records = copy.disk.records;
    records.insert(records.end(), ready.records.begin(), ready.records.end());
    if (ready.must_sync) {
      copy.flushes.push_back(
          {now_ + some_ticks(scenario_.flush_max), records.size(), ready.responses});
    } else if (!ready.responses.empty()) {
      copy.flushes.push_back({now_, 0, ready.responses});
    }
    if (ready.committed != nullptr) on_commit(copy, ready);
    if (!copy.is_honest) return;
    for (const std::uint64_t context : ready.reads) on_read(copy, context);
  }

  void on_commit(Copy& copy, const Ready& ready) {
    const Block& block = *ready.committed;
    if (traces_) trace(copy, "commits " + summary_of(*block.item));
    if (copy.is_honest) {
      const std::size_t blocks = invariants_.blocks();
      invariants_.on_commit(*copy.core, block, now_);
      if (ready.has_clock_moved && invariants_.blocks() > blocks) ++clock_moves_;
    }
    // A node that joins begins with a snapshot.
    const bool adds =
        block.header.ends_epoch() && !scenario_.voters.contains(block.header.change.node);
    const bool is_chosen = (block.id.digest[0] & std::byte{1}) == std::byte{0};
    if (adds || (scenario_.has_snapshots && is_chosen)) {
      save(copy, std::make_shared<const Ledger>(copy.core->ledger()));
    }
  }

  // ---- snapshots ----

  void save(Copy& copy, const std::shared_ptr<const Ledger>& ledger) {
    const Statement checkpoint{
        .kind = Kind::kCheckpoint, .slot = ledger->tip.slot, .digest = ledger->tip.digest};
    snapshots_.try_emplace(ledger->tip, ledger);
    Disk& disk = copy.disk;
    disk.snapshot = ledger;
    if (disk.checkpoints.size() == 2) disk.checkpoints.erase(disk.checkpoints.begin());
    disk.checkpoints.push_back(checkpoint);
    disk.records = copy.core->rewrite();
    disk.durable = disk.records.size();
    for (Flush& flush : copy.flushes) flush.records = 0;
    copy.core->on_checkpoint(checkpoint);
  }

  void maybe_restore(Copy& copy) {
    const std::optional<Offer> offer = copy.core->offer();
    if (!offer) return;
    const auto snapshot = snapshots_.find(offer->checkpoint.block());
    // A real node installs it. Here the offer stays, and fails the run if a voter accepts the node.
    if (snapshot == snapshots_.end() && copy.has_outdated_founding) {
      report_.was_joiner_misled = true;
      return;
    }
    if (snapshot == snapshots_.end()) return invariants_.fail("snapshot: nobody has made it");
    if (snapshot->first.slot > invariants_.applied()) {
      return invariants_.fail("snapshot: no honest member has made it");
    }
    if (traces_) trace(copy, "installs a snapshot");
    if (copy.is_honest) ++report_.counts[kRestores];
    copy.core->restore(*snapshot->second);
    save(copy, snapshot->second);
  }

  // ---- the network ----

  void send(Copy& from, const Outgoing& message) {
    if (from.is_honest) invariants_.on_sent(from.id, *from.core, message.item);
    if (from.saboteur == nullptr) return twist(from, message);
    for (const Outgoing& one : from.saboteur->redirect(*from.core, message)) twist(from, one);
  }

  void twist(Copy& from, const Outgoing& message) {
    if (from.liar == nullptr) return post(from, message.to, message.item);
    for (const Item& item : from.liar->twist(*from.core, message.item))
      post(from, message.to, item);
  }

  void post(const Copy& from, NodeSet to, const Item& item) {
    invariants_.on_header(item);
    const std::uint64_t round = scenario_.cuts_by_slot ? from.core->slot().value - 1 : round_;
    const bool is_cut = !is_healed() && round < scenario_.rounds.size();
    const Copies reach = is_cut ? scenario_.rounds[round].reach[from.place] : ~Copies{0};
    std::string receivers;
    for (Copy& copy : copies_) {
      if (copy.id == from.id || !to.contains(copy.id) || copy.core == nullptr) continue;
      const bool is_reached = (reach >> copy.place & 1) != 0;
      if (!is_reached && !scenario_.cuts_delay) continue;
      if (scenario_.loss_ppm > 0 && !is_healed() && prng_.chance_ppm(scenario_.loss_ppm)) continue;
      const Nanos leaves_at = is_reached ? now_ : round_ends_at_ + some_ticks(kTick * 2);
      const Nanos due =
          leaves_at + scenario_.delay_min + some_ticks(scenario_.delay_max - scenario_.delay_min);
      copy.inbox.push_back({due, from.id, item});
      copy.due = std::min(copy.due, due);
      if (traces_) receivers += " " + std::to_string(copy.id.value);
    }
    if (traces_) trace(from, summary_of(*item) + "  ->" + receivers);
  }

  const Scenario& scenario_;
  const bool traces_;
  Prng prng_;
  const Founding founding_;
  Invariants invariants_;
  std::vector<Copy> copies_;
  Nanos now_ = kStart;
  std::size_t round_ = 0;
  Nanos round_ends_at_;
  std::vector<Slot> reads_;  // what was applied when each began
  std::map<BlockId, std::shared_ptr<const Ledger>> snapshots_;
  std::uint64_t clock_moves_ = 0;
  NodeSet accused_;
  Report report_;
};

}  // namespace

Report run(const Scenario& scenario, bool traces) { return World(scenario, traces).run(); }

bool is_about_progress(const std::string& failure) {
  return failure.starts_with("standstill") || failure.starts_with("no progress");
}

}  // namespace ringroad::byzantine::twins
