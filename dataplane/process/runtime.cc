#include "dataplane/process/runtime.h"

#include <poll.h>
#include <pthread.h>
#include <rte_lcore.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <deque>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "dataplane/base/check.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/outdated_peer.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/lanes/lane_nodes.h"
#include "dataplane/net/stack.h"
#include "dataplane/node/node_wire.h"
#include "dataplane/process/control_endpoint.h"
#include "dataplane/process/node_changes.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/random_seed.h"
#include "drivers/factory.h"
#include "drivers/udp/routes.h"
#include "hugepages/eal.h"
#include "hugepages/mempool.h"

namespace ringroad {
namespace {

constexpr Nanos kWatchInterval = milliseconds(250);
constexpr Nanos kPortPatience = seconds(2);

std::string port_mend_of(const PortConfig& port) {
  if (!port.interface.empty()) {
    return absl::StrFormat("port     has no link; fix: is the interface up? ip link show %s",
                           port.interface);
  }
  if (port.kind != PortKind::kMemif) return "port     has no link; fix: ringroad doctor";
  return absl::StrFormat(
      "port     memif has no link yet: nobody answers at %s as id %d\n"
      "         fix: start the fabric, or the other node (%s there); both ends name the same "
      "socket and id",
      port.socket, port.id,
      port.role == MemifRole::kMaster ? "\"role\": \"slave\"" : "\"role\": \"master\"");
}

}  // namespace

struct Runtime::Impl {
  RuntimePlan plan;
  std::unique_ptr<Eal> eal;
  std::vector<Mempool> own_pools;  // by lane; none with a shared port
  QueuePools pools;
  std::unique_ptr<Port> port, second_port;
  std::uint32_t io_lcores = 1;  // that run this node, a lane each
  std::vector<std::unique_ptr<Loop>> own_loops;
  std::vector<Loop*> loops;  // by lane: own ones, or the shared one
  std::unique_ptr<LaneNodes> nodes;
  std::unique_ptr<host::HostServer> server;
  std::unique_ptr<ControlEndpoint> control;
  std::unique_ptr<NodeChanges> changes;    // null: nothing changes, and there is no slow thread
  std::vector<std::thread> lcore_threads;  // from lane 1 on
  std::deque<ProgramBells> bells;          // likewise
  std::thread slow;
  std::atomic<bool> slow_stop{false};
  FileDescriptor slow_bell;

  // The slow thread's, once it runs.
  std::function<void(const std::string&)> on_event;
  std::string port_mend;                // what to say of a port that does not come up
  std::vector<std::string> shortfalls;  // of the ports' capabilities, until they were said
  Nanos started;
  bool port_seen_up = false, port_complained = false, second_seen_up = false;
  std::uint64_t links_seen_up = 0;
  Nanos cards_reported;
  bool had_cards = false;

  ~Impl() {
    end_slow_thread();
    if (own_loops.empty() && nodes != nullptr) leave_loop();
    changes.reset();
    nodes.reset();  // lets go of the applications before the server unmaps them
    control.reset();
    server.reset();
    if (second_port) second_port->stop();
    second_port.reset();
    if (port) port->stop();
    port.reset();
    own_pools.clear();
    eal.reset();
  }

  absl::StatusOr<std::unique_ptr<Port>> start_port(const NodeConfig& config, std::uint32_t index,
                                                   std::uint32_t queues) {
    // One of two ports is enough.
    const bool has_other =
        index == 0 ? config.ports.size() > 1 : port->capabilities().absence.empty();
    PortConfig wanted = config.ports[index];
    wanted.is_waited_on = config.cpu.idle_of_io() == IdlePolicy::kAdaptive;
    if (wanted.kind == PortKind::kNic && config.memory.buffers != 0) {
      // Each descriptor holds a buffer. Rings that took the whole pool would stop the node.
      const std::size_t rings =
          2 * (config.ports.size() + io_lcores - own_pools.size()) * wanted.device_count();
      while (wanted.ring_slots > 256 && rings * wanted.ring_slots + 512 > pools.of(0)->size + 1)
        wanted.ring_slots /= 2;
    }
    auto made =
        make_port(wanted, index, config.local_node.node_id, pools, plan.kernels,
                  static_cast<std::uint16_t>(queues),
                  has_other ? WithoutCard::kWait : WithoutCard::kFail, config.endpoints_of(index));
    if (!made.ok()) return made.status();
    const ScopedAffinity for_its_threads(plan.cpus.other_cpus);
    if (auto status = (*made)->start(); !status.ok()) return status;
    return made;
  }

  // The configured port, with a pool for each of its queues.
  absl::Status open_port(const NodeConfig& config) {
    const std::size_t count = std::min<std::size_t>(io_lcores, plan.memory.pools.size());
    for (const PoolPlan& wanted : std::span(plan.memory.pools).first(count)) {
      // Without hugepages, a page lands where it is first written.
      std::optional<PreferredNumaNode> near_lcore;
      if (io_lcores > 1 && plan.cpus.cards.empty()) near_lcore.emplace(wanted.numa_node);
      auto made = create_packet_pool(
          absl::StrCat("packets-", config.local_node.node_id.value, "-", own_pools.size()), wanted);
      if (!made.ok()) return made.status();
      pools.add(own_pools.emplace_back(*std::move(made)).get());
    }
    auto started_port = start_port(config, 0, io_lcores);
    if (!started_port.ok()) return started_port.status();
    port = *std::move(started_port);
    return absl::OkStatus();
  }

  absl::Status start_second_port(const NodeConfig& config) {
    if (config.ports.size() < 2 || port == nullptr) return absl::OkStatus();
    if (absl::Status status = udp_port::check_separate_routes(config); !status.ok()) return status;
    auto made = start_port(config, 1, 1);
    if (const std::string& first = port->capabilities().absence; !made.ok() && !first.empty()) {
      return absl::Status(made.status().code(), absl::StrCat(first, "\n", made.status().message()));
    }
    if (!made.ok()) return made.status();
    second_port = *std::move(made);
    return match_mtu_of_missing_card(config);
  }

  // The second port must carry the first one's frames. If its card has lowered the configured MTU,
  // a missing first card is assumed to do the same.
  absl::Status match_mtu_of_missing_card(NodeConfig config) {
    const std::uint32_t mtu = second_port->capabilities().mtu;
    const bool is_lowered = mtu < std::min(port->capabilities().mtu, config.ports[1].mtu);
    if (!is_lowered || port->capabilities().absence.empty()) return absl::OkStatus();
    config.ports[0].mtu = mtu;
    port.reset();
    auto made = start_port(config, 0, io_lcores);
    if (!made.ok()) return made.status();
    port = *std::move(made);
    return absl::OkStatus();
  }

  absl::Status start_host(const NodeConfig& config) {
    host::HostServerConfig host_config = host::host_server_config(config);
    host_config.started_config = print_started_config(config);
    host_config.kernels = kernel_set_name(plan.kernels->set);
    host_config.lanes = io_lcores;
    auto created = host::HostServer::create(host_config);
    if (!created.ok()) return created.status();
    server = *std::move(created);
    return absl::OkStatus();
  }

  void make_loops(const NodeConfig& config) {
    const Loop::Options options{.idle = config.cpu.idle_of_io(),
                                .spin = host::spin_on(plan.cpus.floating_cpus.size())};
    for (std::uint32_t i = 0; i < io_lcores; ++i) {
      own_loops.push_back(std::make_unique<Loop>(options));
      loops.push_back(own_loops.back().get());
    }
  }

  void run_lcores(const Prepare& prepare) {
    for (std::uint32_t i = 1; i < io_lcores; ++i) {
      lcore_threads.emplace_back([this, i, prepare] {
        run_on(plan.cpus.cpus_of(CpuRole::kIo, i));
        pthread_setname_np(pthread_self(), absl::StrCat("rr-io-", i).c_str());
        // For a cache of packet buffers; without one it is slower, not wrong.
        const bool is_registered = rte_thread_register() == 0;
        if (prepare) prepare(i, *loops[i]);
        loops[i]->run();
        if (is_registered) rte_thread_unregister();
      });
    }
  }
  void stop_loops() {
    for (const auto& loop : own_loops) loop->stop();
  }

  // All above the port.
  absl::Status assemble(const NodeConfig& config, const Options& options) {
    const Shared* const shared = options.shared;
    if (auto status = start_second_port(config); !status.ok()) return status;
    std::vector<Port*> ports{port != nullptr ? port.get() : shared->port};
    if (second_port != nullptr) ports.push_back(second_port.get());
    if (shared == nullptr) {
      make_loops(config);
    } else {
      loops = {&shared->loop};
    }
    NodeConfig node_config = config;
    node_config.kernels = plan.kernels;
    node_config.cpu.io_lcores = io_lcores;
    auto made =
        LaneNodes::create(node_config, ports, loops, own_pools.empty() ? shared->pool : pools,
                          options.seed != 0 ? options.seed : random_seed(), monotonic_now());
    if (!made.ok()) return made.status();
    nodes = *std::move(made);

    on_event = options.on_event;
    port_mend = port_mend_of(config.ports.front());
    note_shortfall("port     ", *ports.front());
    if (second_port != nullptr) note_shortfall("port 1   ", *second_port);
    started = monotonic_now();
    if (auto status = allow_changes(); !status.ok()) return status;
    if (shared != nullptr) return absl::OkStatus();
    if (plan.cpus.floats()) run_on(plan.cpus.floating_cpus);
    return join_loops();
  }

  absl::Status allow_changes() {
    if (server == nullptr && io_lcores == 1) return absl::OkStatus();
    slow_bell.reset(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!slow_bell.valid()) return absl::ErrnoToStatus(errno, "eventfd");
    if (server != nullptr) control = std::make_unique<ControlEndpoint>(nodes->lanes());
    const auto has_room = [this](std::size_t links) {
      return has_buffers_for(nodes->node(0).config(), plan.memory.pools.front().buffers, links);
    };
    changes = std::make_unique<NodeChanges>(NodeChanges::Parts{.lanes = nodes->lanes(),
                                                               .slow_bell = slow_bell.get(),
                                                               .server = server.get(),
                                                               .control = control.get(),
                                                               .has_room = has_room,
                                                               .next_seed = random_seed});
    return absl::OkStatus();
  }

  absl::Status join_loops() {
    if (auto status = nodes->join(); !status.ok()) return status;
    for (std::size_t lane = 1; lane < loops.size(); ++lane) {
      absl::Status status = loops[lane]->add(bells.emplace_back(server.get(), lane));
      if (!status.ok()) return status;
    }
    return changes == nullptr ? absl::OkStatus() : loops[0]->add(*changes);
  }
  // The shared one.
  void leave_loop() {
    if (changes != nullptr) loops[0]->remove(*changes);
    nodes->leave();
  }

  // It changes the nodes, so it runs only while the owner leaves them to the loops. So it is the
  // slow thread that stops their own loops, at its end.
  void start_slow_thread() {
    if (changes == nullptr) return;
    slow = std::thread([this] {
      run_on(plan.cpus.other_cpus);
      serve();
      stop_loops();
    });
  }
  void stop_slow_thread() {
    slow_stop.store(true);
    ::eventfd_write(slow_bell.get(), 1);
  }
  void end_slow_thread() {
    if (!slow.joinable()) return;
    stop_slow_thread();
    slow.join();
  }

  void note_shortfall(const char* name, const Port& of) {
    const std::string& what = of.capabilities().shortfall;
    if (!what.empty()) shortfalls.push_back(name + what);
  }

  void watch_ports(Nanos now) {
    const bool up = nodes->node(0).is_port_up(), is_second_up = nodes->node(0).is_second_port_up();
    const auto tell = [&](const char* name, bool is_up, const char* other) {
      const std::string effect = up || is_second_up
                                     ? absl::StrCat("frames take the ", other, " port")
                                     : "nothing goes in or out";
      on_event(absl::StrCat(name, is_up ? "up" : "down: " + effect));
    };
    if (up != port_seen_up) tell("port     ", up, "second");
    if (!up && !port_complained && now - started > kPortPatience) {
      port_complained = true;
      on_event(port_mend);
    }
    if (is_second_up != second_seen_up) tell("port 1   ", is_second_up, "first");
    port_seen_up = up;
    second_seen_up = is_second_up;
  }

  // Ports and links that came or went since the last look.
  void watch(Nanos now) {
    if (!on_event) return;
    for (const std::string& text : std::exchange(shortfalls, {})) on_event(text);
    watch_ports(now);
    const std::uint64_t links = nodes->node(0).links_up();
    for (std::uint64_t left = links ^ links_seen_up; left != 0; left &= left - 1) {
      on_event(absl::StrFormat("link     node %d is %s", std::countr_zero(left) + 1,
                               (links & left & -left) != 0 ? "up" : "down"));
    }
    links_seen_up = links;
    for (std::uint64_t left = nodes->node(0).take_outdated_peers(); left != 0; left &= left - 1) {
      on_event(absl::StrCat("link     node ", std::countr_zero(left) + 1, kOutdatedPeer));
    }
    for (const std::string& text : server->take_notices()) on_event("program  " + text);
  }

  std::vector<CardReading> cards() const {
    std::vector<CardReading> all;
    if (port != nullptr) port->add_cards(all);
    const std::size_t of_first = all.size();
    if (second_port != nullptr) second_port->add_cards(all);
    for (CardReading& card : std::span(all).subspan(of_first)) card.port = 1;
    return all;
  }

  // A node that has never had a card leaves that part of the shared memory alone.
  void report_cards(Nanos now) {
    if (now - cards_reported < kWatchInterval) return;
    cards_reported = now;
    const std::vector<CardReading> all = cards();
    had_cards |= !all.empty();
    if (had_cards) server->report_cards(all);
  }

  void serve() {
    for (;;) {
      eventfd_t rung = 0;
      (void)::eventfd_read(slow_bell.get(), &rung);
      if (slow_stop.load()) return;
      const Nanos now = monotonic_now();
      changes->serve(now);
      watch(now);
      Nanos wait = kWatchInterval;
      pollfd waits[2] = {{slow_bell.get(), POLLIN, 0}, {-1, POLLIN, 0}};
      if (server != nullptr) {
        report_cards(now);
        if (server->service(now) != 0) continue;
        waits[1].fd = server->wait_descriptor();
        wait = std::min(server->next_deadline() - now, wait);
      }
      const int wait_ms = static_cast<int>(std::max<std::int64_t>(0, wait.count) / 1'000'000 + 1);
      (void)::poll(waits, 2, wait_ms);
    }
  }
};

absl::StatusOr<std::unique_ptr<Runtime>> Runtime::create(const NodeConfig& config,
                                                         const Options& options) {
  if (auto status = check_fips(config); !status.ok()) return status;
  const Shared* const shared = options.shared;
  auto impl = std::make_unique<Impl>();
  std::optional<HugepageTurn> turn;
  if (shared == nullptr) {
    turn.emplace();
    auto plan = plan_runtime(config);
    if (!plan.ok()) return plan.status();
    if (!plan->lack.ok()) return plan->lack;
    impl->plan = *std::move(plan);
    impl->io_lcores = impl->plan.lanes;
  } else {
    impl->plan = shared->plan;
    impl->plan.memory = plan_memory(config, impl->plan.cpus, impl->plan.machine_bytes);
    if (auto status = check_budget(impl->plan.memory); !status.ok()) return status;
    auto kernels = kernels_for(config);
    if (!kernels.ok()) return kernels.status();
    impl->plan.kernels = *kernels;
  }

  // The socket first: a name that is taken is the commonest mistake, and the cheapest to find.
  if (options.applications) {
    if (auto status = impl->start_host(config); !status.ok()) return status;
  }
  std::optional<PreferredNumaNode> near_card;  // until the pool is filled
  if (!impl->plan.cpus.cards.empty() && impl->plan.mode.mode == MemoryMode::kNone) {
    near_card.emplace(impl->plan.memory.pools.front().numa_node);
  }
  if (shared == nullptr) {
    auto eal = Eal::start(impl->plan.eal_arguments, impl->plan.cpus.other_cpus);
    if (!eal.ok()) return eal.status();
    impl->eal = *std::move(eal);
    turn.reset();
  }
  if (shared == nullptr || shared->port == nullptr) {
    if (auto status = impl->open_port(config); !status.ok()) return status;
  }
  near_card.reset();
  if (auto status = impl->assemble(config, options); !status.ok()) return status;
  return std::unique_ptr<Runtime>(new Runtime(std::move(impl)));
}

Runtime::Runtime(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Runtime::~Runtime() = default;
void Runtime::run(const Prepare& prepare) {
  impl_->run_lcores(prepare);
  if (prepare) prepare(0, loop());
  impl_->start_slow_thread();
  impl_->loops[0]->run();
  RR_CHECK(impl_->changes == nullptr || impl_->slow_stop.load());  // only stop() ends it
  for (std::thread& thread : impl_->lcore_threads) thread.join();
  close();
}
void Runtime::close() {
  impl_->end_slow_thread();
  lanes().close(monotonic_now());
}
absl::Status Runtime::join() {
  const absl::Status joined = impl_->join_loops();
  if (joined.ok()) impl_->start_slow_thread();
  return joined;
}
void Runtime::leave() {
  impl_->end_slow_thread();
  impl_->leave_loop();
}
bool Runtime::report(NodeReport& out) {
  return loop().call([&] { lanes().report(out); }, seconds(1));
}
std::vector<CardReading> Runtime::cards() const { return impl_->cards(); }
bool Runtime::finish_messages() { return lanes().leave(); }
void Runtime::stop() {
  if (impl_->changes != nullptr) return impl_->stop_slow_thread();
  impl_->loops[0]->stop();
}
Lanes& Runtime::lanes() { return impl_->nodes->lanes(); }
Node& Runtime::node() { return lanes().first(); }
Loop& Runtime::loop() { return lanes().loop(); }
const Port* Runtime::second_port() const { return impl_->second_port.get(); }
rte_mempool* Runtime::pool() { return impl_->pools.of(0); }
const RuntimePlan& Runtime::plan() const { return impl_->plan; }

}  // namespace ringroad
