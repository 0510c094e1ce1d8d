// ringroad-cluster: a whole cluster in one process. One loop runs the nodes and the fabric between
// them. README.md says what it is for.
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <functional>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/lcore/embedded_cluster.h"
#include "dataplane/config/config.h"
#include "dataplane/process/runtime.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "hugepages/eal.h"
#include "tools/ringroad-fabric/control_server.h"
#include "tools/ringroad-fabric/fabric.h"
#include "tools/ringroad-fabric/memif_port.h"
#include "tools/ringroad-fabric/polled_fabric.h"

namespace ringroad::cluster {
namespace {

constexpr int kFailed = 1;
constexpr int kUsage = 2;
// The kernel lets one loop's epoll watch the fabric's socket 50 times, once for each port.
constexpr std::uint32_t kPortsMax = 50;

// Whether one fabric, one loop and one EAL can serve all nodes.
absl::Status check_together(const std::vector<std::string>& paths,
                            const std::vector<NodeConfig>& configs) {
  const PortConfig& first = configs.front().ports.front();
  for (std::size_t i = 0; i < configs.size(); ++i) {
    const PortConfig& port = configs[i].ports.front();
    const auto refuse = [&](const auto&... why) {
      return absl::InvalidArgumentError(absl::StrCat(paths[i], ": ", why...));
    };
    if (port.kind != PortKind::kMemif || port.role == MemifRole::kMaster) {
      return refuse(
          "/ports/0: is not a memif slave; fix: \"kind\": \"memif\", \"role\": \"slave\"");
    }
    if (port.socket != first.socket) {
      return refuse("/ports/0/socket: ", port.socket, " is not ", first.socket, " as in ",
                    paths.front(), "; fix: the same for all");
    }
    if (port.id < 1 || port.id > kPortsMax) {
      return refuse("/ports/0/id: ", port.id, " is not 1 to ", kPortsMax,
                    "; fix: an id in that range");
    }
    const auto refuse_other = [&](const char* field) {
      return refuse(field, ": is not as in ", paths.front(), "; fix: the same for all");
    };
    if (configs[i].cpu != configs.front().cpu) return refuse_other("/cpu");
    if (configs[i].memory.mode != configs.front().memory.mode) return refuse_other("/memory/mode");
    if (configs[i].eal_extra != configs.front().eal_extra) return refuse_other("/eal_extra");
    for (std::size_t j = 0; j < i; ++j) {
      const NodeConfig& other = configs[j];
      if (other.local_node.node_id == configs[i].local_node.node_id) {
        return refuse("/local_node/node_id: ", configs[i].local_node.node_id.value,
                      " is also that of ", paths[j]);
      }
      if (other.ports.front().id == port.id) {
        return refuse("/ports/0/id: ", port.id, " is also that of ", paths[j]);
      }
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<fabric::Fabric>> make_fabric(
    const std::vector<NodeConfig>& configs) {
  fabric::MemifPorts ports{.socket = configs.front().ports.front().socket};
  fabric::Limits limits{.frame_bytes_max = 0};
  for (const NodeConfig& config : configs) {
    const PortConfig& port = config.ports.front();
    ports.count = std::max(ports.count, port.id);
    limits.frame_bytes_max = std::max(limits.frame_bytes_max, port.mtu + fabric::kHeaderBytesMax);
  }
  ports.buffer_bytes = limits.buffer_bytes = limits.frame_bytes_max;
  auto opened = fabric::open_ports(ports);
  if (!opened.ok()) return opened.status();
  return std::make_unique<fabric::Fabric>(*std::move(opened), limits, 1);
}

void tell(NodeId node, const std::string& text) {
  std::cerr << absl::StrCat("node ", node.value, "   ", text, "\n") << std::flush;
}

void watch(const std::stop_token& stop, consensus::EmbeddedCluster& cluster) {
  run_on(cluster.plan().cpus.other_cpus);
  std::mutex mutex;
  std::condition_variable_any wake;
  std::unique_lock lock(mutex);
  do {
    for (const auto& [node, text] : cluster.take_events()) tell(node, text);
  } while (
      !wake.wait_for(lock, stop, std::chrono::seconds(1), [&] { return stop.stop_requested(); }));
}

int run(const std::vector<std::string>& paths, const std::string& control_socket) {
  std::vector<NodeConfig> configs;
  for (const std::string& path : paths) {
    auto config = read_config(path);
    if (!config.ok()) return fail(kUsage, config.status());
    const auto kernels = kernels_for(*config, path);
    if (!kernels.ok()) return fail(kUsage, kernels.status());
    configs.push_back(*std::move(config));
  }
  if (auto status = check_together(paths, configs); !status.ok()) return fail(kUsage, status);
  auto control = fabric::ControlServer::create(control_socket);
  if (!control.ok()) return fail(kFailed, control.status());
  auto fabric = make_fabric(configs);
  if (!fabric.ok()) return fail(kFailed, fabric.status());

  // Before any thread is started: it takes the signals over.
  Loop* io = nullptr;
  auto polled =
      fabric::PolledFabric::create(**fabric, **control, {.on_end = [&io] { io->stop(); }});
  if (!polled.ok()) return fail(kFailed, polled.status());
  auto cluster = consensus::EmbeddedCluster::open(configs, tell);
  restart_without_hugepages(cluster.status());
  if (!cluster.ok()) return fail(kFailed, cluster.status());
  io = &(*cluster)->loop();
  if (auto status = io->add(**polled); !status.ok()) return fail(kFailed, status);
  for (const NodeConfig& config : configs) {
    const LocalNodeConfig& node = config.local_node;
    tell(node.node_id, absl::StrCat("at ", to_string(node.bind_address, node.bind_port),
                                    ", applications at ", config.host.socket));
  }
  const auto plain = std::ranges::find_if(
      configs, [](const NodeConfig& config) { return !config.security.tls_enabled; });
  std::cerr << describe_security(plain == configs.end() ? configs.front() : *plain) << "ready    "
            << configs.size() << " nodes; faults between them: ringroad-fabric ctl"
            << " --socket " << control_socket << " help" << std::endl;
  {
    const std::jthread watcher(watch, std::ref(**cluster));
    (*cluster)->run();
  }
  cluster->reset();
  std::cerr << "stopped" << std::endl;
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  args::App app{
      "Runs a whole cluster in one process: the nodes and the fabric between them. With few\n"
      "CPUs, this is faster than one process per node. All nodes stop together.\n\n"
      "  ringroad-cluster node-1.json node-2.json        ringroad-dataplane configurations whose\n"
      "                                                  ports are memif slaves of one socket\n"
      "  ringroad-fabric ctl set all loss=1%             inject faults at run time"};
  std::vector<std::string> paths;
  std::string control = fabric::default_control_socket();
  app.add_option("configuration", paths, "the nodes' JSON configuration files")->required();
  app.add_option("--control", control, "the fabric's control socket")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  return run(paths, control);
}

}  // namespace ringroad::cluster

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, ringroad::cluster::main); }
