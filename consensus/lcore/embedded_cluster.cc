#include "consensus/lcore/embedded_cluster.h"

#include <pthread.h>
#include <rte_lcore.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/lcore/consensus_lcore.h"
#include "consensus/log/log_writer.h"
#include "consensus/replica/byzantine_folder.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/check.h"
#include "dataplane/system/affinity.h"
#include "hugepages/memory_plan.h"

namespace ringroad::consensus {

namespace {

constexpr std::uint32_t kNetwork = 0x0a4d'0000;  // 10.77.0.0
constexpr std::uint32_t kMtu = 9'000;

Ipv4Address address_of(NodeId node) { return Ipv4Address{kNetwork + node.value}; }

// Where few CPUs run all threads of a cluster that nobody else talks to, those that spin are in the
// way of the others.
constexpr std::uint32_t kSpinAloneUs = 20;

Loop::Options loop_options(IdlePolicy idle, const RuntimePlan& plan,
                           const EmbeddedOptions& embedded) {
  Loop::Options options{.idle = idle, .spin = host::spin_on(plan.cpus.floating_cpus.size())};
  if (embedded.program != nullptr && options.spin.yields) options.spin.us = kSpinAloneUs;
  options.spin.us = embedded.spin_us.value_or(options.spin.us);
  return options;
}

// New keys, and their founding, for each node of a Byzantine cluster.
std::vector<ByzantineFolder> found(const std::string& cluster, raft::NodeSet voters) {
  byzantine::Founding founding{.cluster = cluster, .members = {}};
  std::vector<ByzantineFolder> folders;
  for (const NodeId id : voters) {
    folders.push_back({.founding = {}, .key = p256::make_key()});
    founding.members.apply(
        {id, byzantine::Change::To::kVoter, *p256::read_public_key(folders.back().key)});
  }
  for (ByzantineFolder& folder : folders) folder.founding = founding;
  return folders;
}

// The configurations of new nodes. Formats their logs, unless these exist.
absl::StatusOr<std::vector<NodeConfig>> make_nodes(const EmbeddedOptions& options) {
  raft::ConfState first;
  for (std::size_t i = 0; i < options.nodes; ++i) {
    first.voters.insert(NodeId{static_cast<std::uint16_t>(i + 1)});
  }
  const bool is_byzantine = options.config.consensus.mode == ConsensusMode::kByzantine;
  const std::vector<ByzantineFolder> folders =
      found(options.config.cluster_name, is_byzantine ? first.voters : raft::NodeSet{});
  std::vector<NodeConfig> configs(options.nodes, options.config);
  for (std::size_t i = 0; i < options.nodes; ++i) {
    const NodeId id{static_cast<std::uint16_t>(i + 1)};
    NodeConfig& config = configs[i];
    config.local_node.node_id = id;
    config.local_node.bind_address = address_of(id);
    config.ports.assign(1, {});
    config.ports.front().mtu = kMtu;
    config.security.tls_enabled = false;
    config.cluster_nodes.clear();
    for (const NodeId peer : first.voters) {
      if (peer != id)
        config.cluster_nodes.push_back({.node_id = peer, .address = address_of(peer)});
    }
    config.consensus.directory = absl::StrCat(options.directory, "/node-", id.value);
    std::error_code error;
    std::filesystem::create_directories(config.consensus.directory, error);
    auto files = durable::PosixFileSystem::create(config.consensus.directory);
    if (!files.ok()) return files.status();
    const absl::Status status =
        is_byzantine ? format_byzantine(**files, options.log, id, folders[i])
                     : durable::format(**files, options.log, {config.cluster_name, id, 1}, first);
    if (!status.ok() && !absl::IsAlreadyExists(status)) {
      return absl::Status(status.code(), absl::StrCat(config.consensus.directory, ": ",
                                                      std::string{status.message()}));
    }
  }
  return configs;
}

}  // namespace

EmbeddedCluster::EmbeddedCluster(const EmbeddedOptions& options, std::vector<NodeConfig> configs,
                                 RuntimePlan plan, std::unique_ptr<Eal> eal)
    : options_(options),
      plan_(std::move(plan)),
      eal_(std::move(eal)),
      io_(loop_options(configs.front().cpu.idle_of_io(), plan_, options)),
      members_(configs.size()),
      consensus_(loop_options(configs.front().cpu.idle_of_consensus(), plan_, options)) {
  for (std::size_t i = 0; i < configs.size(); ++i) members_[i].config = std::move(configs[i]);
}

absl::StatusOr<std::unique_ptr<EmbeddedCluster>> EmbeddedCluster::create(
    const EmbeddedOptions& options) {
  if (options.nodes < 1 || options.nodes > kNodesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("an embedded cluster of ", options.nodes, " nodes; fix: 1 to ", kNodesMax));
  }
  RR_CHECK(options.program != nullptr);
  auto configs = make_nodes(options);
  if (!configs.ok()) return configs.status();
  auto cluster = start(options, *std::move(configs), nullptr);
  if (cluster.ok()) (*cluster)->start_io_thread();
  return cluster;
}

absl::StatusOr<std::unique_ptr<EmbeddedCluster>> EmbeddedCluster::open(
    std::vector<NodeConfig> configs, EventHandler on_event) {
  EmbeddedOptions options;
  options.seed = 0;
  options.starts_eal = true;
  return start(options, std::move(configs), std::move(on_event));
}

absl::StatusOr<std::unique_ptr<EmbeddedCluster>> EmbeddedCluster::start(
    const EmbeddedOptions& options, std::vector<NodeConfig> configs, EventHandler on_event) {
  const std::span<const NodeConfig> all = configs;
  auto plan = plan_runtime(all.front(), all.subspan(1));
  if (!plan.ok()) return plan.status();
  std::unique_ptr<Eal> eal;
  if (options.starts_eal) {
    if (!plan->lack.ok()) return plan->lack;
    auto started = Eal::start(plan->eal_arguments, plan->cpus.other_cpus);
    if (!started.ok()) return started.status();
    eal = *std::move(started);
    if (plan->cpus.floats()) run_on(plan->cpus.floating_cpus);
  }
  std::unique_ptr<EmbeddedCluster> cluster(
      new EmbeddedCluster(options, std::move(configs), *std::move(plan), std::move(eal)));
  cluster->on_event_ = std::move(on_event);
  if (options.program != nullptr) {
    if (auto status = cluster->make_network(); !status.ok()) return status;
  }
  for (std::size_t i = 0; i < cluster->size(); ++i) {
    if (auto status = cluster->start_node(i); !status.ok()) return status;
  }
  const auto takes_part = [](const Member& member) { return member.lcore != nullptr; };
  if (std::ranges::any_of(cluster->members_, takes_part)) {
    cluster->consensus_.run(cluster->plan_.cpus.cpus_of(CpuRole::kConsensus));
  }
  return cluster;
}

EmbeddedCluster::~EmbeddedCluster() {
  // Their slow threads end before the consensus that they tell of programs.
  for (const Member& member : members_) {
    if (member.runtime != nullptr) member.runtime->leave();
  }
  consensus_.stop();
  if (!io_thread_.joinable()) return;
  io_.stop();
  io_thread_.join();
}

// One pool for all: packets change hands.
absl::Status EmbeddedCluster::make_network() {
  PoolPlan pool = plan_memory(members_.front().config, plan_.cpus).pools.front();
  pool.buffers = (pool.buffers + 1) * static_cast<std::uint32_t>(size()) - 1;
  pool.bytes = packet_pool_bytes(pool.buffers, pool.buffer_bytes);
  auto made = create_packet_pool("embedded", pool);
  if (!made.ok()) return made.status();
  pool_ = *std::move(made);
  auto segment = Segment::create("embedded", size(), kMtu, pool_.get());
  if (!segment.ok()) return segment.status();
  segment_ = *std::move(segment);
  return absl::OkStatus();
}

std::uint64_t EmbeddedCluster::next_seed() {
  return options_.seed == 0 ? 0 : options_.seed + 0x9e37'79b9'7f4a'7c15 * ++seeds_;
}

absl::Status EmbeddedCluster::start_node(std::size_t i) {
  Member& member = members_[i];
  Runtime::Shared shared{.plan = plan_, .loop = io_};
  if (segment_ != nullptr) {
    shared.port = &segment_->port(i);
    shared.pool = pool_.get();
    if (auto status = shared.port->start(); !status.ok()) return status;
  }
  Runtime::Options options;
  options.applications = options_.program == nullptr;
  options.seed = next_seed();
  options.shared = &shared;
  if (on_event_) {
    options.on_event = [this, id = member.config.local_node.node_id](const std::string& text) {
      on_event_(id, text);
    };
  }
  auto runtime = Runtime::create(member.config, options);
  if (!runtime.ok()) return runtime.status();
  if (options_.program != nullptr) {
    (*runtime)->node().attach(kInlineEndpoint, *options_.program);
  }
  if (!member.config.consensus.directory.empty()) {
    auto lcore = consensus_.add(member.config, **runtime, options_.log, next_seed());
    if (!lcore.ok()) return lcore.status();
    member.lcore = *lcore;
  }
  member.runtime = *std::move(runtime);
  return member.runtime->join();
}

void EmbeddedCluster::start_io_thread() {
  io_thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "rr-io");
    // For a cache of packet buffers; without one it is slower, not wrong.
    const bool is_registered = rte_thread_register() == 0;
    io_.run();
    if (is_registered) rte_thread_unregister();
  });
}

void EmbeddedCluster::run() {
  io_.run();
  for (const Member& member : members_) {
    if (member.runtime != nullptr) member.runtime->close();
  }
}

EmbeddedCluster::Member& EmbeddedCluster::member_of(NodeId node) {
  const auto has_id = [node](const Member& m) { return m.config.local_node.node_id == node; };
  const auto member = std::ranges::find_if(members_, has_id);
  RR_CHECK(member != members_.end());
  return *member;
}

void EmbeddedCluster::kill(NodeId node) {
  Member& member = member_of(node);
  RR_CHECK(member.runtime != nullptr);
  member.runtime->leave();
  // Its peers' packets are lost from here on.
  member.runtime->node().port().stop();
  if (member.lcore != nullptr) consensus_.remove(std::exchange(member.lcore, nullptr));
  member.runtime.reset();
}

absl::Status EmbeddedCluster::restart(NodeId node) {
  Member& member = member_of(node);
  RR_CHECK(member.runtime == nullptr);
  return start_node(static_cast<std::size_t>(&member - members_.data()));
}

ConsensusCounts EmbeddedCluster::counts(NodeId node) {
  const Member& member = member_of(node);
  RR_CHECK(member.lcore != nullptr);
  ConsensusCounts counts;
  consensus_.loop().call([&] { counts = member.lcore->counts(); });
  return counts;
}

NodeId EmbeddedCluster::leader() {
  NodeId leader = kNoNode;
  std::uint64_t term = 0;
  consensus_.loop().call([&] {
    for (const Member& member : members_) {
      if (member.lcore == nullptr || !member.lcore->leads()) continue;
      const std::uint64_t its_term = member.lcore->counts().term;
      if (leader != kNoNode && its_term < term) continue;
      leader = member.config.local_node.node_id;
      term = its_term;
    }
  });
  return leader;
}

void EmbeddedCluster::transfer_leader(NodeId node, NodeId to) {
  consensus_.loop().call([&] { member_of(node).lcore->transfer_leader(to); });
}

}  // namespace ringroad::consensus
