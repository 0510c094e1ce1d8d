#include "consensus/lcore/consensus_threads.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/lcore/consensus_lcore.h"
#include "consensus/lcore/forwarding_lcore.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "hugepages/disk_interrupts.h"
#include "hugepages/eal.h"

namespace ringroad::consensus {

namespace {

constexpr const char* kThreadName = "rr-consensus";

bool has_pollers(const NodeConfig& config) {
  return config.cpu.idle_of_io() == IdlePolicy::kPoll ||
         config.cpu.idle_of_consensus() == IdlePolicy::kPoll;
}

// Where a few CPUs serve all threads, a writer continues soonest on the one that its disk
// interrupts, and loops that sleep make room there.
void prefer_interrupted(std::vector<std::uint32_t>& cpus, const std::string& directory) {
  if (cpus.size() < 2 || cpus.size() > host::kCpusFew) return;
  const auto cpu = interrupt_cpu(directory);
  if (cpu && std::ranges::find(cpus, *cpu) != cpus.end()) cpus = {*cpu};
}

}  // namespace

ConsensusThreads::ConsensusThreads(const Loop::Options& options) : loop_(options) {}
ConsensusThreads::~ConsensusThreads() { stop(); }

absl::StatusOr<std::unique_ptr<ConsensusThreads>> ConsensusThreads::start(
    const NodeConfig& config, Runtime& runtime, const durable::OnProgress& on_progress) {
  if (config.consensus.directory.empty()) {
    if (config.consensus.mode == ConsensusMode::kByzantine ||
        config.limits.message_bytes_max < forward::kMessageBytesMin) {
      return nullptr;
    }
    // The plan has no CPU for this loop, so it sleeps whenever it can.
    auto threads = std::make_unique<ConsensusThreads>(Loop::Options{.sleep_max = seconds(1)});
    if (auto status = threads->forward_from(config, runtime); !status.ok()) return status;
    return threads;
  }
  const RuntimePlan& plan = runtime.plan();
  auto threads = std::make_unique<ConsensusThreads>(
      Loop::Options{.idle = config.cpu.idle_of_consensus(),
                    .spin = host::spin_on(plan.cpus.floating_cpus.size()),
                    .takes_stand_ins = !has_pollers(config)});
  auto added = threads->add(config, runtime, {}, 0, on_progress);
  if (!added.ok()) return added.status();
  threads->run(plan.cpus.cpus_of(CpuRole::kConsensus));
  return threads;
}

absl::Status ConsensusThreads::forward_from(const NodeConfig& config, Runtime& runtime) {
  auto lcore = ForwardingLcore::create(runtime.lanes(), loop_,
                                       runtime.plan().memory.budget.limits.request_bytes());
  if (!lcore.ok()) return lcore.status();
  forwarding_.node = config.local_node.node_id;
  forwarding_.lcore = *std::move(lcore);
  if (auto status = loop_.add(*forwarding_.lcore); !status.ok()) return status;
  run(runtime.plan().cpus.cpus_of(CpuRole::kBackground));
  return absl::OkStatus();
}

absl::StatusOr<ConsensusLcore*> ConsensusThreads::add(const NodeConfig& config, Runtime& runtime,
                                                      const durable::LogConfig& log,
                                                      std::uint64_t seed,
                                                      const durable::OnProgress& on_progress) {
  if (seed == 0) seed = random_seed();
  Member member{.node = config.local_node.node_id, .writer = nullptr, .lcore = nullptr};
  durable::WriterThreadOptions writer;
  writer.flush_interval = microseconds(config.consensus.flush_interval_us);
  writer.cpus = runtime.plan().cpus.cpus_of(CpuRole::kBackground);
  // Loops that sleep make room for an ordinary thread. One with real-time priority would drive them
  // off their CPUs at each flush, which halves the writes on a machine with two.
  if (!has_pollers(config)) {
    writer.fifo_priority = 0;
    prefer_interrupted(writer.cpus, config.consensus.directory);
  }
  member.writer = std::make_unique<durable::WriterThread>(writer);
  LcoreConfig lcore_config = consensus::lcore_config(config, runtime.plan().memory.budget.limits);
  lcore_config.replica.on_progress = on_progress;
  lcore_config.log = log;
  lcore_config.checker_cpus = runtime.plan().cpus.cpus_of(CpuRole::kBackground);
  auto lcore = ConsensusLcore::create(lcore_config, runtime.lanes(), loop_, *member.writer, seed,
                                      monotonic_now());
  if (!lcore.ok()) return lcore.status();
  member.lcore = *std::move(lcore);
  if (auto status = loop_.add(*member.lcore); !status.ok()) return status;

  const auto tell = [&](std::string text) { events_.push_back({member.node, std::move(text)}); };
  if (!member.writer->warning().empty()) {
    tell(absl::StrCat("WARNING  consensus: ", member.writer->warning()));
  }
  for (const std::string& finding : member.lcore->findings()) {
    tell(absl::StrCat("WARNING  consensus log: ", finding));
  }
  tell(absl::StrCat("log      ", config.consensus.directory));
  members_.push_back(std::move(member));
  return members_.back().lcore.get();
}

void ConsensusThreads::remove(const ConsensusLcore* lcore) {
  const auto removed = std::ranges::find_if(
      members_, [lcore](const Member& member) { return member.lcore.get() == lcore; });
  loop_.remove(*removed->lcore);
  removed->lcore.reset();  // before its writer
  members_.erase(removed);
}

void ConsensusThreads::run(std::vector<std::uint32_t> cpus) {
  thread_ = std::thread([this, cpus = std::move(cpus)] {
    run_on(cpus);
    pthread_setname_np(pthread_self(), kThreadName);
    loop_.run();
  });
}

void ConsensusThreads::stop() {
  if (!thread_.joinable()) return;
  loop_.stop();
  thread_.join();
}

bool ConsensusThreads::hand_over(Stop stop) {
  const bool restarts = stop == Stop::kRestart;
  bool is_done = true;
  const auto drain = [&] {
    for (const Member& member : members_) {
      member.lcore->drain();
      if (restarts && !member.lcore->announce_restart()) is_done = false;
      if (member.lcore->leads_others()) is_done = false;
    }
    if (restarts && forwarding_.lcore != nullptr && !forwarding_.lcore->announce_restart())
      is_done = false;
  };
  return !loop_.call(drain, seconds(1)) || is_done;
}

std::vector<ConsensusThreads::Event> ConsensusThreads::take_events() {
  for (Member& member : members_) look(member);
  if (forwarding_.lcore != nullptr) look_at_forwarding();
  return std::exchange(events_, {});
}

void ConsensusThreads::look_at_forwarding() {
  const NodeId member = forwarding_.lcore->member();
  if (member != kNoNode && std::exchange(forwarding_.member, member) != member) {
    events_.push_back(
        {forwarding_.node, absl::StrCat("registry requests go to node ", member.value)});
  }
  const std::uint64_t lost = forwarding_.lcore->replies_lost();
  if (std::exchange(forwarding_.replies_lost, lost) != lost) {
    events_.push_back(
        {forwarding_.node,
         absl::StrCat("WARNING  registry: replies that found no buffer so far: ", lost)});
  }
}

void ConsensusThreads::look(Member& member) {
  if (member.has_stopped) return;
  if (const std::string* const why = member.lcore->why_stopped()) {
    member.has_stopped = true;
    events_.push_back({member.node, absl::StrCat("WARNING  consensus has stopped on this node: ",
                                                 *why, "; messages go on")});
    return;
  }
  const auto compare = [&](bool& before, bool now, const char* warning, const char* end) {
    if (std::exchange(before, now) != now) events_.push_back({member.node, now ? warning : end});
  };
  compare(
      member.wanted_room, member.lcore->wants_room(),
      "WARNING  consensus: the disk has no space for more of the log; this node leads nobody and "
      "stores nothing until there is",
      "log      there is space again");
  const bool has_lost_files = member.lcore->lost_files() != LostFiles::kNone;
  compare(member.snapshot_lacked_room,
          member.lcore->snapshot_lacks_room() && (member.snapshot_lacked_room || !has_lost_files),
          "WARNING  consensus: the disk has no space for a snapshot; the log grows meanwhile, and "
          "another is tried within a minute",
          "log      a snapshot has found space");
  compare(member.had_lost_files, has_lost_files,
          "WARNING  consensus: the log directory or a file in it was deleted, moved or replaced; "
          "run ringroad cluster backup FILE now, before any restart",
          "log      its files are in place again");
  const auto count = [&](std::uint64_t& before, std::uint64_t now, const std::string& text) {
    if (now > before) events_.push_back({member.node, text + std::to_string(now - before)});
    before = now;
  };
  count(member.entries_repaired, member.lcore->entries_repaired(),
        "streams  are repaired; entries fetched from peers: ");
  count(member.entries_lost, member.lcore->entries_lost(),
        "WARNING  streams: see ringroad cluster losses; entries that no member has: ");
}

}  // namespace ringroad::consensus
