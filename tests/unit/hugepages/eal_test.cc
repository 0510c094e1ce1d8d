// EAL's arguments as text, and EAL itself: each case that starts it does so in a process of its own
// (it cannot start twice), as the user who runs the test, without hugepages.
#include "hugepages/eal.h"

#include <gtest/gtest.h>
#include <rte_eal.h>
#include <rte_lcore.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <functional>

#include "dataplane/system/affinity.h"
#include "hugepages/memory.h"
#include "hugepages/mempool.h"
#include "hugepages/topology.h"
#include "hugepages/xdp_pool.h"
#include "tests/reserved_hugepages.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

CpuPlan two_lcores() {
  CpuPlan plan;
  plan.placements = {{CpuRole::kIo, 0, 5, 1}, {CpuRole::kIo, 1, 200, 0}};
  return plan;
}

std::string printed(MemoryMode mode, std::vector<MemoryDemand> demands,
                    std::vector<std::string> extra = {}) {
  return print_eal_arguments(derive_eal_arguments(two_lcores(), mode, demands, extra));
}

TEST(EalArguments, NoHuge) {
  EXPECT_EQ(printed(MemoryMode::kNone, {{0, 64u << 20}, {1, 32u << 20}}),
            "--lcores 0@5 --main-lcore 0 --no-pci --no-telemetry --iova-mode va "
            "--log-level warning --log-level lib.eal:error --no-huge --no-shconf -m 96");
}

TEST(EalArguments, HugeNamesEachNode) {
  EXPECT_EQ(printed(MemoryMode::kHuge, {{1, 512u << 20}}),
            "--lcores 0@5 --main-lcore 0 --no-pci --no-telemetry --iova-mode va "
            "--log-level warning --log-level lib.eal:error --in-memory --socket-mem 0,512");
}

TEST(EalArguments, OnlyTheCardsOfPortsAreTouched) {
  const std::vector<std::string> cards = {"0000:3b:00.0", "0000:3b:00.1"};
  const std::string text =
      print_eal_arguments(derive_eal_arguments(two_lcores(), MemoryMode::kNone, {}, {}, cards));
  EXPECT_NE(text.find(" -a 0000:3b:00.0 -a 0000:3b:00.1 --no-telemetry "), std::string::npos)
      << text;
  EXPECT_EQ(text.find("--no-pci"), std::string::npos) << text;
  const std::string physical = print_eal_arguments(
      derive_eal_arguments(two_lcores(), MemoryMode::kHuge, {}, {}, cards, true));
  EXPECT_NE(physical.find(" --iova-mode pa "), std::string::npos) << physical;
}

TEST(EalArguments, ExtraReplacesWhatItNamesButAddsCardsAndLogLevels) {
  EXPECT_EQ(printed(MemoryMode::kNone, {{0, 64u << 20}},
                    {"-m512", "--iova-mode=pa", "-l", "3", "--log-level", "debug"}),
            "--main-lcore 0 --no-pci --no-telemetry --log-level warning --log-level lib.eal:error "
            "--no-huge --no-shconf -m512 --iova-mode=pa -l 3 --log-level debug");
}

TEST(EalArguments, ExtraComesLastAndIsQuoted) {
  const std::string text = printed(MemoryMode::kNone, {}, {"--vdev", "net_null0,x=a b"});
  EXPECT_TRUE(text.ends_with(" --vdev 'net_null0,x=a b'")) << text;
}

TEST(EalArguments, MemoryThatIsLentToAPeerLiesInOneFile) {
  const std::vector<std::string> extra = {"--vdev", "net_virtio_user0,path=/run/pair.sock"};
  const std::string text = printed(MemoryMode::kHuge, {{0, 64u << 20}}, extra);
  EXPECT_NE(text.find(" --socket-mem 64 --single-file-segments --vdev "), std::string::npos)
      << text;
}

// Runs `body` in a child and expects it to return true. The child skips every destructor and
// handler of the test's own process.
void in_child(const std::function<bool()>& body) {
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    const bool good = body();
    std::fflush(nullptr);
    _exit(good ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status)) << "signal " << WTERMSIG(status);
  EXPECT_EQ(WEXITSTATUS(status), 0);
}

bool expect(bool condition, const std::string& what) {
  if (!condition) std::fprintf(stderr, "not so: %s\n", what.c_str());
  return condition;
}

absl::StatusOr<std::unique_ptr<Eal>> start_here(std::uint64_t mb,
                                                std::vector<std::string> extra = {}) {
  const auto topology = read_topology();
  const auto allowed = allowed_cpus();
  if (!topology.ok() || !allowed.ok()) return absl::InternalError("no topology");
  const auto cpus = plan_cpus(*topology, *allowed, {});
  if (!cpus.ok()) return cpus.status();
  const MemoryDemand demands[] = {{0, mb << 20}};
  return Eal::start(derive_eal_arguments(*cpus, MemoryMode::kNone, demands, extra));
}

// Memory a pool takes, by EAL's own count.
std::uint64_t heap_in_use() {
  rte_malloc_socket_stats stats{};
  std::uint64_t used = 0;
  for (int socket = 0; socket < 8; ++socket) {
    if (rte_malloc_get_socket_stats(socket, &stats) == 0) used += stats.heap_allocsz_bytes;
  }
  return used;
}

PoolPlan pool_of(std::uint32_t buffers, std::uint32_t buffer_bytes) {
  return {0, buffers, buffer_bytes, 256, packet_pool_bytes(buffers, buffer_bytes)};
}

// Whether `holds` is true of each buffer of the pool.
bool all_buffers(rte_mempool* pool, const std::function<bool(const rte_mbuf&)>& holds) {
  std::vector<rte_mbuf*> all(pool->size);
  if (rte_pktmbuf_alloc_bulk(pool, all.data(), pool->size) != 0) return false;
  const bool good = std::ranges::all_of(all, [&](const rte_mbuf* one) { return holds(*one); });
  rte_pktmbuf_free_bulk(all.data(), pool->size);
  return good;
}

// Behind an IOMMU, a buffer's bus address is its virtual one. mlx5 skips pools marked NON_IO.
bool cards_can_reach(rte_mempool* pool) {
  const auto has_address = [](const rte_mbuf& one) {
    return rte_mbuf_data_iova(&one) == reinterpret_cast<rte_iova_t>(rte_pktmbuf_mtod(&one, char*));
  };
  return expect(all_buffers(pool, has_address), "each buffer has its bus address") &&
         expect((pool->flags & RTE_MEMPOOL_F_NON_IO) == 0, "the pool is marked for devices");
}

TEST(Eal, BuffersHaveBusAddresses) {
  in_child([] {
    const auto eal = start_here(64);
    return eal.ok() && std::ranges::all_of(std::array{2'048u, 9'088u}, [](std::uint32_t bytes) {
             const auto pool = create_packet_pool("test", pool_of(1'023, bytes));
             return pool.ok() && cards_can_reach(pool->get());
           });
  });
}

bool pool_fits_its_plan(std::uint32_t buffers, std::uint32_t buffer_bytes) {
  const PoolPlan plan = pool_of(buffers, buffer_bytes);
  const std::uint64_t before = heap_in_use();
  const auto pool = create_packet_pool("test", plan);
  if (!expect(pool.ok(), pool.ok() ? "" : std::string(pool.status().message()))) return false;
  const std::uint64_t taken = heap_in_use() - before;
  bool good = expect(taken <= plan.bytes, "the pool took " + std::to_string(taken) +
                                              " bytes, planned " + std::to_string(plan.bytes));
  good &= expect(plan.bytes - taken <= plan.bytes / 20 + (4u << 20),
                 "the plan asks for " + std::to_string(plan.bytes) + " bytes where " +
                     std::to_string(taken) + " do");
  std::vector<rte_mbuf*> all(buffers);
  good &= expect(rte_pktmbuf_alloc_bulk(pool->get(), all.data(), buffers) == 0,
                 "every buffer can be had at once");
  good &= expect(rte_pktmbuf_append(all[0], static_cast<std::uint16_t>(buffer_bytes)) != nullptr,
                 "a buffer holds the planned bytes");
  for (rte_mbuf* packet : all) rte_pktmbuf_free(packet);
  return good;
}

TEST(Eal, PoolsOfEverySizeFitWhatIsPlannedForThem) {
  in_child([] {
    const auto eal = start_here(8 + (packet_pool_bytes(1'023, kBufferBytesMax) >> 20));
    if (!expect(eal.ok(), eal.ok() ? "" : std::string(eal.status().message()))) return false;
    bool good = pool_fits_its_plan(2'047, 2'048);
    good &= pool_fits_its_plan(2'047, 9'088);
    good &= pool_fits_its_plan(1'023, 65'000 + 92);
    good &= pool_fits_its_plan(1'023, kBufferBytesMax);
    good &= pool_fits_its_plan(3, 64);
    return good;
  });
}

// The whole way from a configuration to a pool: what is planned is asked for, and is enough.
bool plan_holds(MemoryMode mode) {
  NodeConfig config;
  config.cluster_nodes.resize(2);
  config.ports.resize(1);
  const auto topology = read_topology();
  const auto cpus = plan_cpus(*topology, *allowed_cpus(), config.cpu);
  if (!expect(cpus.ok(), "a CPU plan")) return false;
  const MemoryPlan plan = plan_memory(config, *cpus);
  const auto eal = Eal::start(derive_eal_arguments(*cpus, mode, memory_demands(plan), {}));
  if (!expect(eal.ok(), eal.ok() ? "" : std::string(eal.status().message()))) return false;
  bool good = expect((rte_eal_has_hugepages() != 0) == (mode == MemoryMode::kHuge), "the mode");
  for (const PoolPlan& pool_plan : plan.pools) {
    const auto pool = create_packet_pool("packets", pool_plan);
    good &= expect(pool.ok(), pool.ok() ? "" : std::string(pool.status().message())) &&
            cards_can_reach(pool->get());
  }
  return good;
}

TEST(Eal, ThePlanHoldsInPlainMemory) {
  in_child([] { return plan_holds(MemoryMode::kNone); });
}

TEST(Eal, ThePlanHoldsInHugepages) {
  const Hugepages pages(32);
  if (!pages) GTEST_SKIP() << "reserving 64 MB of hugepages takes root";
  in_child([] { return plan_holds(MemoryMode::kHuge); });
}

TEST(Eal, PoolErrorsSayWhatToChange) {
  in_child([] {
    const auto eal = start_here(16);
    if (!expect(eal.ok(), "EAL starts")) return false;
    const auto large = create_packet_pool("large", pool_of(8'191, 9'088));
    bool good = expect(!large.ok(), "77 MB in 16 is refused");
    const std::string text(large.status().message());
    good &= expect(text.find("8,191 buffers of 9,088 bytes") != std::string::npos &&
                       text.find("set /memory/buffers lower") != std::string::npos,
                   text);
    good &= expect(!create_packet_pool("long", pool_of(15, kBufferBytesMax + 1)).ok(),
                   "an mbuf's 16 bits are respected");
    good &= expect(!create_packet_pool("none", pool_of(0, 2'048)).ok(), "no buffers is an error");
    const auto first = create_packet_pool("twice", pool_of(15, 2'048));
    good &= expect(first.ok() && !create_packet_pool("twice", pool_of(15, 2'048)).ok(),
                   "names are unique");
    return good;
  });
}

TEST(Eal, LcoresFollowThePlanAndNothingIsLeftBehind) {
  const TemporaryDirectory folder;
  in_child([&] {
    setenv("TMPDIR", folder.path().c_str(), 1);
    const auto before = allowed_cpus();
    bool good = true;
    {
      const auto eal = start_here(16);
      if (!expect(eal.ok(), eal.ok() ? "" : std::string(eal.status().message()))) return false;
      good &= expect(rte_lcore_id() == 0, "the caller is lcore 0");
      good &= expect(allowed_cpus()->size() == 1, "and pinned");
      good &= expect(rte_lcore_count() == 1, "EAL parks no threads");
      good &= expect(std::getenv("RUNTIME_DIRECTORY") == nullptr, "the environment is as before");
    }
    return good && expect(*allowed_cpus() == *before, "the affinity mask is given back");
  });
  EXPECT_TRUE(std::filesystem::is_empty(folder.path())) << "EAL's runtime directory is gone";
}

// The machine is taken to have two CPUs, of which lcore 0 polls on the second.
TEST(Eal, ItsOwnThreadsStayOffTheCpuOfAPollingLoop) {
  const std::vector<std::uint32_t> allowed = *allowed_cpus();
  if (allowed.size() < 2) GTEST_SKIP() << "it takes two CPUs";
  in_child([&] {
    const auto plan =
        plan_cpus(*read_topology(), allowed, {.idle = IdlePolicy::kPoll, .io = {allowed[1]}});
    const MemoryDemand demands[] = {{0, 16u << 20}};
    const auto eal = Eal::start(derive_eal_arguments(*plan, MemoryMode::kNone, demands, {}),
                                std::span(allowed).first(1));
    if (!expect(eal.ok(), "EAL starts")) return false;
    int threads = 0;
    bool good = true;
    for (const auto& folder : std::filesystem::directory_iterator("/proc/self/task")) {
      const pid_t thread = std::stoi(folder.path().filename());
      cpu_set_t cpus;
      if (sched_getaffinity(thread, sizeof cpus, &cpus) != 0) continue;
      ++threads;
      good &= expect(CPU_COUNT(&cpus) == 1 && CPU_ISSET(allowed[thread == getpid() ? 1 : 0], &cpus),
                     "only lcore 0 is on the polling CPU");
    }
    return good && expect(threads > 1, "EAL has an interrupt thread");
  });
}

TEST(Eal, AFailureCarriesEalsOwnWords) {
  in_child([] {
    const auto eal = start_here(16, {"--vdev", "no_such_driver0"});
    if (!expect(!eal.ok(), "an unknown device is refused")) return false;
    const std::string text(eal.status().message());
    return expect(text.find("failed to parse device") != std::string::npos, text);
  });
}

TEST(Eal, StartsWithoutPrivileges) {
  if (geteuid() != 0) GTEST_SKIP() << "the other cases ran without privileges already";
  in_child([] {
    if (setgid(65'534) != 0 || setuid(65'534) != 0) return expect(false, "becoming nobody");
    const auto eal = start_here(32);
    return expect(eal.ok(), eal.ok() ? "" : std::string(eal.status().message())) &&
           pool_fits_its_plan(1'023, 9'088);
  });
}

TEST(EalArguments, ACardIsNamedOnceWithAllItsDriverArguments) {
  using Words = std::vector<std::string>;
  const Words cards = {"0000:3b:00.0,own=1", "0000:3b:00.0,own=1"};  // two ports on one card
  const auto derive = [&](const Words& extra) {
    return print_eal_arguments(
        derive_eal_arguments(two_lcores(), MemoryMode::kNone, {}, extra, cards));
  };
  for (const Words& extra : {Words{"-a", "0000:3b:00.0,x=2"}, Words{"--allow", "3B:00.0,x=2"},
                             Words{"-a3b:00.0,x=2"}, Words{"--allow=pci:0000:3b:00.0,x=2"}}) {
    const std::string text = derive(extra);
    EXPECT_NE(text.find("--main-lcore 0 -a 0000:3b:00.0,own=1,x=2 --no-telemetry"), text.npos)
        << text;
    EXPECT_TRUE(text.ends_with(" -m 0")) << text;
  }
  EXPECT_TRUE(derive({"-a", "0000:5e:00.0,x=2"}).ends_with(" -a 0000:5e:00.0,x=2"));
}

TEST(Eal, OnHyperVNetvscIsToldToTakeNoInterface) {
  EXPECT_TRUE(netvsc_arguments(/*is_hyper_v=*/false, {}).empty());
  const std::vector<std::string> own = {"--vdev=net_vdev_netvsc0,iface=eth1"};
  EXPECT_TRUE(netvsc_arguments(/*is_hyper_v=*/true, own).empty());
  const std::vector<std::string> arguments = netvsc_arguments(/*is_hyper_v=*/true, {});
  EXPECT_EQ(print_eal_arguments(arguments), "--vdev net_vdev_netvsc,ignore=1");
  in_child([&] { return start_here(16, arguments).ok(); });
}

TEST(Eal, BuffersForAfXdpStayWithinTheirPageAndFitThePlan) {
  in_child([] {
    NodeConfig config;
    config.ports = {{.kind = PortKind::kAfXdp, .mtu = 1'500}};
    config.memory.buffers = 16'383;
    const MemoryPlan plan = plan_memory(config, {.placements = {{}}});
    const auto eal = start_here(memory_demands(plan)[0].bytes >> 20);
    const auto own = eal.ok() ? create_packet_pool("node", plan.pools[0]) : eal.status();
    const auto pool = own.ok() ? create_packet_pool("driver", plan_xdp_pool(0)) : own.status();
    return expect(pool.ok(), "both pools fit") && all_buffers(pool->get(), [](const rte_mbuf& one) {
             return reinterpret_cast<std::uintptr_t>(one.buf_addr) % 4'096 + one.buf_len <= 4'096;
           });
  });
}

}  // namespace
}  // namespace ringroad
