#include "tools/ringroad-gen/inline_host.h"

#include <iostream>

#include "dataplane/embedded/embedded_node.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/net/stack.h"
#include "dataplane/system/affinity.h"
#include "hugepages/eal.h"
#include "tools/ringroad-gen/application_driver.h"
#include "tools/ringroad-gen/node_choice.h"

namespace ringroad::gen {
namespace {

// A sleep hands the loop to the node's thread, and the two then take turns on one CPU. So a short
// pause of the peer should not cause one.
constexpr std::uint32_t kInlineSpinUs = 2'000;

// Takes the speed from the kernel, or else from the port. Virtual devices, which the kernel or
// nothing carries, report a speed without a meaning.
std::uint64_t speed_of(const NodeConfig& config, std::uint64_t port_bits_per_s) {
  const std::uint64_t speed = link_of(config).bits_per_s;
  const PortKindRow& kind = row_of(config.ports.front().kind);
  const bool is_card = kind.need != PortNeed::kNothing && !kind.has_key("interface");
  return speed == 0 && is_card ? port_bits_per_s : speed;
}

class InlineHost final : public Host {
 public:
  InlineHost(const Options& options, NodeConfig config, const Kernels& kernels)
      : options_(options), config_(std::move(config)) {
    facts_ = {.self = config_.local_node.node_id,
              .peers = {},
              .message_bytes_max = config_.limits.message_bytes_max,
              .medium = medium_of(config_),
              .encrypts = config_.security.tls_enabled,
              .kernels = kernel_set_name(kernels.set)};
    config_.consensus.directory.clear();  // a measurement leaves the node's log alone
    for (const PeerConfig& peer : config_.cluster_nodes) facts_.peers.push_back(peer.node_id);
  }

  const Surroundings& node() const override { return facts_; }
  bool discards_packets() override { return has_only_null_ports(config_); }
  absl::Status start() override;
  absl::Status run(Role& role) override;
  void stop() override { program_->stop(); }
  PathCounts counts(NodeId peer) override;
  absl::StatusOr<std::vector<CardReading>> cards() override { return runtime_->cards(); }
  bool set_alone(NodeId peer, bool is_alone) override;

 private:
  const Options& options_;
  NodeConfig config_;
  Surroundings facts_;
  std::unique_ptr<EmbeddedNode> node_;
  Runtime* runtime_ = nullptr;  // of node_
  std::unique_ptr<Host> program_;
};

absl::Status InlineHost::start() {
  const bool encrypts = config_.security.tls_enabled;
  auto node = EmbeddedNode::start(config_, [](const std::string& /*text*/) {}, /*is_held=*/true);
  restart_without_hugepages(node.status());
  if (!node.ok()) return node.status();
  node_ = *std::move(node);
  runtime_ = &node_->runtime();
  auto program = attach_to(config_.host.socket, config_.cpu.idle_of_io() == IdlePolicy::kPoll
                                                    ? kSpinsForEver
                                                    : options_.spin_us.value_or(kInlineSpinUs));
  if (!program.ok()) return program.status();
  program_ = *std::move(program);
  std::cerr << describe(runtime_->plan(), config_);
  if (encrypts) {
    std::cerr << "keys     come from control processes: ringroad-control --config "
              << options_.config << ", and one for the peer" << std::endl;
  }
  const PortCapabilities& port = runtime_->node().port().capabilities();
  facts_.link = link_of(config_);
  facts_.link.mtu = port.mtu;
  facts_.link.is_shared_memory = port.shared_memory;
  facts_.link.bits_per_s = speed_of(config_, port.link_bits_per_s);
  for (const PeerConfig& other : config_.cluster_nodes) {
    if (options_.to.empty() || other.node_id != options_.to.front()) continue;
    facts_.link.header_bytes = static_cast<std::uint32_t>(Stack::ip_and_udp_bytes(other.address));
  }
  return absl::OkStatus();
}

// This thread polls the node, so it runs where the io lcore would.
absl::Status InlineHost::run(Role& role) {
  run_on(runtime_->plan().cpus.cpus_of(CpuRole::kIo));
  // A peer sends as soon as the link is up.
  if (auto status = program_->bind(role); !status.ok()) return status;
  if (auto status = node_->resume(); !status.ok()) return status;
  return program_->run(role);
}

PathCounts InlineHost::counts(NodeId peer) {
  const auto report = std::make_unique<NodeReport>();
  PathCounts counts;
  if (!runtime_->report(*report)) return counts;
  for (const NodeReport::PortRow& port : report->present_ports()) {
    counts.port_changes += port.statistics.link_changes;
  }
  for (const NodeReport::LinkRow& link : report->present_links()) {
    if (link.peer != peer) continue;
    counts.frames_lost = link.statistics.frames_lost;
    counts.path_frame_bytes = link.path_frame_bytes;
  }
  std::uint64_t port_bits_per_s = 0;
  (void)runtime_->loop().call(
      [&] { port_bits_per_s = runtime_->node().port().capabilities().link_bits_per_s; },
      seconds(1));
  counts.bits_per_s = speed_of(config_, port_bits_per_s);
  return counts;
}

// There is one lane: see host_inline().
bool InlineHost::set_alone(NodeId peer, bool is_alone) {
  const auto set = [&] {
    Link* const link = runtime_->node().link(peer);
    if (link != nullptr) link->set_frame_messages_max(is_alone ? 1 : kBatchMessagesMax);
  };
  return runtime_->loop().call(set, seconds(1));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Host>> host_inline(const Options& options) {
  auto config = read_config(options.config);
  if (!config.ok()) return config.status();
  // A trial is one flow, which takes one lane. set_alone() reaches only the first.
  if (options.mode == Mode::kQualify) config->limits.lanes_max = 1;
  const auto kernels = kernels_for(*config, options.config);
  if (!kernels.ok()) return kernels.status();
  return std::make_unique<InlineHost>(options, *std::move(config), **kernels);
}

}  // namespace ringroad::gen
