// The memory plan's arithmetic, and the choice between hugepages and plain memory, on planted
// /sys and /proc trees.
#include "hugepages/memory.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/file.h>
#include <unistd.h>

#include <bit>
#include <filesystem>
#include <fstream>
#include <set>

#include "dataplane/core/link.h"
#include "dataplane/node/link_limits.h"
#include "dataplane/node/mapped_tables.h"
#include "dataplane/system/file_descriptor.h"
#include "hugepages/control_group.h"
#include "hugepages/mempool.h"
#include "tests/temporary_directory.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad {
namespace {

namespace fs = std::filesystem;
constexpr std::uint64_t kMegabyte = 1ull << 20;

NodeConfig node_with_peers(std::uint16_t peers) {
  NodeConfig config;
  config.local_node.node_id = NodeId{1};
  for (std::uint16_t i = 0; i < peers; ++i) {
    config.cluster_nodes.push_back({.node_id = NodeId(static_cast<std::uint16_t>(i + 2))});
  }
  config.ports.push_back({});
  return config;
}

CpuPlan cpus_on(std::initializer_list<std::uint32_t> numa_nodes) {
  CpuPlan plan;
  std::uint32_t index = 0;
  for (const std::uint32_t node : numa_nodes) {
    plan.placements.push_back({CpuRole::kIo, index, index, node});
    ++index;
  }
  return plan;
}

TEST(MemoryPlan, DefaultLimitsTakeAtMost64MbAnd256MbOfBuffers) {
  // Buffers are configured apart, and applications bring their arenas when they come.
  for (const std::uint16_t peers : std::initializer_list<std::uint16_t>{1, 2, 5, 63}) {
    const MemoryPlan plan = plan_memory(node_with_peers(peers), cpus_on({0}));
    EXPECT_EQ(plan.links, peers);
    EXPECT_LE(plan.node_bytes(), 64 * kMegabyte) << peers << " peers";
    EXPECT_LE(plan.buffer_bytes(), 256 * kMegabyte) << peers << " peers";
    EXPECT_TRUE(has_buffers_for(node_with_peers(peers), plan.pools[0].buffers, peers));
  }
}

TEST(MemoryPlan, ConsensusIsCountedWhereANodeTakesPart) {
  NodeConfig config = node_with_peers(2);
  const MemoryPlan without = plan_memory(config, cpus_on({0}));
  EXPECT_EQ(describe(without).find("consensus"), std::string::npos);
  config.consensus.directory = "/var/lib/ringroad";
  const MemoryPlan with = plan_memory(config, cpus_on({0}));
  EXPECT_GE(with.node_bytes() - without.node_bytes(), 512 * config.limits.message_bytes_max);
  EXPECT_LE(with.node_bytes(), 128ull << 20);
  EXPECT_NE(describe(with).find("consensus"), std::string::npos);
}

TEST(MemoryBudget, AllPartsFitIntoEachBudgetThatIsAccepted) {
  for (const std::uint32_t message_bytes : {8'192u, 65'536u, 16u << 20}) {
    for (int role = 0; role < 3; ++role) {
      NodeConfig config = node_with_peers(role == 0 ? 63 : 3);
      config.limits.message_bytes_max = message_bytes;
      if (role > 0) config.consensus.directory = "log";
      if (role > 1) config.consensus.mode = ConsensusMode::kByzantine;
      const MemoryPlan least = plan_memory(config, cpus_on({0}), 64 * kMegabyte);
      EXPECT_TRUE(check_budget(least).ok()) << "the default is never refused";
      const auto mb_min = static_cast<std::uint32_t>(least.budget.bytes >> 20);
      config.memory.budget_mb = mb_min - 1;
      EXPECT_NE(check_budget(plan_memory(config, cpus_on({0})))
                    .message()
                    .find("fix: set it to at least " + std::to_string(mb_min)),
                std::string::npos);
      for (std::uint32_t more = 0; more < 10'000'000; more += 1 + more / 8) {
        config.memory.budget_mb = mb_min + more;
        const MemoryPlan plan = plan_memory(config, cpus_on({0}));
        ASSERT_TRUE(check_budget(plan).ok());
        ASSERT_LE(plan.budgeted_bytes(), (mb_min + more) * kMegabyte) << describe(plan);
      }
    }
  }
}

TEST(MemoryBudget, TheStateGetsASixthOfASmallOneAndAThirdOfALargeOne) {
  NodeConfig config = node_with_peers(2);
  config.consensus.directory = "log";
  const MemoryBudget small = plan_memory(config, cpus_on({0}), 1'030 * kMegabyte).budget;
  EXPECT_EQ(small.bytes, 512 * kMegabyte);
  EXPECT_GE(small.limits.state_bytes, 85 * kMegabyte);
  const MemoryLimits large = plan_memory(config, cpus_on({0}), 24'576 * kMegabyte).budget.limits;
  EXPECT_GE(large.state_bytes, 4'096 * kMegabyte);
  EXPECT_EQ(large.log_bytes, MemoryLimits{}.log_bytes);
  EXPECT_EQ(large.queue_bytes, MemoryLimits{}.queue_bytes);
}

TEST(MemoryPlan, CountsFollowTheLimits) {
  NodeConfig config = node_with_peers(2);
  const MemoryPlan before = plan_memory(config, cpus_on({0}));
  const MemorySizes sizes;
  // 8 priorities of 4,096 queued and 4,096 granted, 4,096 in flight, 512 held.
  EXPECT_EQ(before.per_link, 8 * 4'096 * (sizes.queue_slot + sizes.window_slot) +
                                 4'096 * sizes.flight_slot + 512 * sizes.held_slot + sizes.link);
  config.limits.queue_messages *= 2;
  EXPECT_EQ(plan_memory(config, cpus_on({0})).per_link - before.per_link,
            8 * 4'096 * sizes.queue_slot);
  config.limits.application_arena_bytes += 1'000;
  EXPECT_GE(plan_memory(config, cpus_on({0})).per_application - before.per_application, 2'000u);
}

TEST(MemoryPlan, FurtherLanesAreCountedWhereLinksMayHaveThem) {
  NodeConfig config = node_with_peers(2);
  const MemoryPlan without = plan_memory(config, cpus_on({0}));
  EXPECT_EQ(without.lane_bytes(), 0u);
  EXPECT_EQ(describe(without).find("lanes"), std::string::npos);
  config.dataplane.io_lcores = LcoreCount{};
  const MemoryPlan with = plan_memory(config, cpus_on({0, 0, 0, 0}));
  EXPECT_EQ(with.lane_bytes(), 6 * with.per_quiet_link + 4 * MemorySizes{}.relay);
  EXPECT_EQ(with.node_bytes(), without.node_bytes() + with.lane_bytes());
  EXPECT_GT(with.per_application, without.per_application + (12 << 20)) << "three more arenas";
  EXPECT_NE(describe(with).find("3 more a link"), std::string::npos) << describe(with);
}

TEST(MemoryPlan, TheFirstPoolCanReceiveForAllLanes) {
  NodeConfig config = node_with_peers(2);
  config.dataplane.io_lcores = LcoreCount{};
  const auto buffers = [&](std::size_t lane) {
    return plan_memory(config, cpus_on({0, 0, 0})).pools.at(lane).buffers;
  };
  // Bursts, held frames, rings between lcores, and caches.
  EXPECT_EQ(buffers(0), 128u + 1'536 + 1'024 + 288);
  EXPECT_EQ(buffers(1), 128u + 512 + 512 + 288);
  config.memory.buffers = 8'191;
  EXPECT_NEAR(buffers(0) + buffers(1) + buffers(2), 8'190, 1) << "they divide a configured number";
  config.memory.buffers = 4'095;
  EXPECT_EQ(buffers(0), 4'095u) << "too few to divide";
  EXPECT_EQ(plan_memory(config, cpus_on({0, 0, 0})).pools.size(), 1u);
}

TEST(MemoryPlan, BuffersAreSetAsideForNodesThatMayBeDiscovered) {
  NodeConfig config = node_with_peers(0);
  const auto room = [&](std::size_t peers) {
    return has_buffers_for(config, plan_memory(config, cpus_on({0})).pools[0].buffers, peers);
  };
  EXPECT_FALSE(room(15));
  config.discovery.multicast = true;
  EXPECT_TRUE(room(15));
  EXPECT_FALSE(room(63));
  config.limits.nodes_max = 64;
  EXPECT_TRUE(room(63));
  config.discovery.multicast = false;
  EXPECT_TRUE(room(63)) << "peers may be added by hand, too";
}

struct IdleSink final : LinkSink {
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(const OutboundMessage&, Outcome) override {}
  void release_frame(std::uintptr_t) override {}
  void on_link_state(NodeId, LinkState) override {}
  const Kernels& kernels() const override { return kPortableKernels; }
};

std::uint64_t allocated_bytes() {
  const struct mallinfo2 all = mallinfo2();
  return all.uordblks + all.hblkhd;
}

// Memory that a link with these limits takes from the allocator.
std::uint64_t link_bytes(const NodeConfig& node) {
  IdleSink sink;
  LinkConfig config = link_config_of(node.limits, node.ports[0], 1'472);
  config.self = NodeId{1};
  config.peer = NodeId{2};
  const std::uint64_t before = allocated_bytes();
  const auto link = std::make_unique<Link>(config, sink, Prng{1}, Nanos{});
  return allocated_bytes() - before;
}

TEST(MemoryPlan, ALinkTakesWhatThePlanSays) {
  if (allocated_bytes() == 0) GTEST_SKIP() << "a sanitizer's allocator does not tell";
  const std::initializer_list<std::uint32_t LimitsConfig::*> counts = {
      &LimitsConfig::queue_messages, &LimitsConfig::window_messages, &LimitsConfig::flight_frames,
      &LimitsConfig::held_frames};
  NodeConfig config = node_with_peers(1);
  for (const auto count : counts) {
    for (const int times : {1, 8}) {
      config.ports[0] = {.kind = times == 1 ? PortKind::kUdp : PortKind::kMemif, .mtu = 1'500};
      config.limits = {};
      config.limits.*count *= times;
      const std::uint64_t planned = plan_memory(config, cpus_on({0})).per_link;
      const std::uint64_t taken = link_bytes(config);
      EXPECT_LE(taken, planned);
      EXPECT_GE(taken, planned * 95 / 100) << "the plan asks for more than a link takes";
    }
  }
}

TEST(MappedTables, WhatAQuietLinkWritesLiesOnFewPages) {
  constexpr std::uintptr_t kPage = 4'096;
  MappedTables memory;
  std::set<std::uintptr_t> dense_pages;
  for (const std::size_t bytes : {3'000U, 9'000U, 2'500U, 300U}) {
    const auto start = reinterpret_cast<std::uintptr_t>(memory.take(bytes, TableUse::kAtStart));
    EXPECT_LE(start % kPage, kPage / 2) << bytes;
    void* const dense = memory.take(kPage / 4, TableUse::kAllOver);
    dense_pages.insert(reinterpret_cast<std::uintptr_t>(dense) / kPage);
  }
  EXPECT_EQ(dense_pages.size(), 1U);
}

// Counts the pages that a link has written, as the kernel tells (proc_pid_pagemap(5)).
class WatchedTables final : public TableMemory {
 public:
  void* take(std::size_t bytes, TableUse use) override {
    void* const table = memory_.take(bytes, use);
    const auto at = reinterpret_cast<std::uintptr_t>(table);
    for (auto page = at / kPage; page * kPage < at + bytes; ++page) pages_.insert(page);
    return table;
  }
  std::uint64_t written_bytes() {
    const FileDescriptor map{::open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC)};
    std::uint64_t written = 0;
    for (const std::uintptr_t page : std::exchange(pages_, {})) {
      std::uint64_t entry = 0;
      if (::pread(map.get(), &entry, 8, static_cast<off_t>(page * 8)) != 8) return 0;
      written += (entry >> 56 & 1) * kPage;  // mapped here alone
    }
    return written;
  }

 private:
  static constexpr std::uintptr_t kPage = 4'096;
  MappedTables memory_;
  std::set<std::uintptr_t> pages_;
};

TEST(MemoryPlan, AQuietLinkTakesWhatThePlanSaysAfterAnHourAndANewSession) {
  if (allocated_bytes() == 0) GTEST_SKIP() << "a sanitizer's allocator does not tell";
  test::ConnectedPair pair(link_config_of({}, {.kind = PortKind::kNic, .mtu = 9'000}, 8'972));
  auto owned = std::make_unique<WatchedTables>();
  WatchedTables& tables = *owned;
  pair.a->link =
      std::make_unique<Link>(pair.a->link->config(), *pair.a, Prng{3}, pair.now, std::move(owned));
  pair.settle();
  for (int second = 0; second < 3'600; ++second) {
    for (test::End* side : {pair.a.get(), pair.b.get()}) {
      ASSERT_EQ(side->send(std::string(300, 'r'), 0), SendResult::kAccepted);
    }
    pair.settle(3);
  }
  pair.a->link->reset(pair.now);
  const std::uint64_t written = tables.written_bytes(), with_link = allocated_bytes();
  if (written == 0) GTEST_SKIP() << "the kernel does not tell";
  pair.a->link.reset();
  // This link is plain. `perf/run --only scale.peer.memory` measures one with keys and handshakes.
  constexpr std::uint64_t kForEncryption = 24 << 10;  // keys 16, handshakes 4, a page for hellos
  EXPECT_LE(written + with_link - allocated_bytes() + kForEncryption, MemorySizes{}.quiet_link)
      << written;
}

TEST(MemoryPlan, BuffersHoldWhatLinksAndLoopsKeep) {
  NodeConfig config = node_with_peers(2);
  const MemoryPlan plan = plan_memory(config, cpus_on({0}));
  ASSERT_EQ(plan.pools.size(), 1u);
  // memif: two bursts of 64, two links of 512 held frames, a cache of 384: 1,536.
  EXPECT_EQ(plan.pools[0].buffers, 2'047u);
  EXPECT_GE(plan.pools[0].buffer_bytes, config.ports[0].mtu + 64);
  EXPECT_TRUE(std::has_single_bit(plan.pools[0].buffers + 1));

  // An ethdev's rings hold buffers too: 1,024 each way.
  config.ports[0].kind = PortKind::kNull;
  EXPECT_EQ(plan_memory(config, cpus_on({0})).pools[0].buffers, 4'095u);

  config.memory.buffers = 500;
  EXPECT_EQ(plan_memory(config, cpus_on({0})).pools[0].buffers, 511u) << "as configured";
}

TEST(MemoryPlan, EachLcoreHasAPoolOnItsNumaNodeOrAtTheCard) {
  NodeConfig config = node_with_peers(1);
  config.dataplane.io_lcores = LcoreCount{};
  CpuPlan cpus = cpus_on({1, 0, 1});
  const MemoryPlan plan = plan_memory(config, cpus);
  ASSERT_EQ(plan.pools.size(), 3u);
  EXPECT_EQ(plan.pools[1].numa_node, 0u);
  const auto demands = memory_demands(plan);
  ASSERT_EQ(demands.size(), 2u);
  EXPECT_EQ(demands[0].numa_node, 1u);
  EXPECT_EQ(demands[0].bytes % kHugepageBytes, 0u);
  EXPECT_GE(demands[0].bytes, plan.pools[0].bytes + plan.pools[2].bytes);
  cpus.cards = {{"0000:3b:00.0", 1}};
  EXPECT_EQ(plan_memory(config, cpus).pools[1].numa_node, 1u);
}

TEST(MemoryPlan, ThePoolIsAtTheFirstCardAndEachDriverHasMemoryAtItsOwn) {
  NodeConfig config = node_with_peers(1);
  config.ports.assign(2, {.kind = PortKind::kNic, .device = "0000:3b:00.0"});
  CpuPlan cpus = cpus_on({0});
  cpus.cards = {{"0000:3b:00.0", 1}, {"0000:5e:00.0", 2}};
  const MemoryPlan plan = plan_memory(config, cpus);
  EXPECT_EQ(plan.pools[0].numa_node, 1u);
  std::vector<std::uint32_t> nodes;
  for (const MemoryDemand& demand : memory_demands(plan)) nodes.push_back(demand.numa_node);
  EXPECT_EQ(nodes, (std::vector<std::uint32_t>{1, 0, 2}));
}

TEST(MemoryPlan, EachMemberOfABondHasItsRingsItsDriverAndAPoolForLacp) {
  NodeConfig config = node_with_peers(1);
  config.ports[0] = {.kind = PortKind::kNic, .ring_slots = 8'192, .device = "0000:3b:00.0"};
  CpuPlan cpus = cpus_on({0});
  cpus.cards = {{"0000:3b:00.0", 0}, {"0000:5e:00.0", 1}};
  const MemoryPlan one = plan_memory(config, cpus);
  config.ports[0].members = {"0000:3b:00.0", "0000:5e:00.0"};
  const MemoryPlan two = plan_memory(config, cpus);
  EXPECT_GE(two.pools[0].buffers, one.pools[0].buffers + 2 * 8'192);
  ASSERT_EQ(two.drivers.size(), 2u);
  EXPECT_GE(two.drivers[1].bytes, one.drivers[0].bytes + 8'193 * 512) << "a LACP buffer has 512";
}

TEST(MemoryPlan, AFrameFitsABufferThatADriverRoundsDown) {
  NodeConfig config = node_with_peers(1);
  for (std::uint32_t mtu = 1'280; mtu <= 9'700; ++mtu) {
    config.ports[0] = {.kind = PortKind::kNic, .mtu = mtu, .device = "0000:3b:00.0"};
    const std::uint32_t bytes = plan_memory(config, cpus_on({0})).pools[0].buffer_bytes;
    ASSERT_GE(bytes / 1'024 * 1'024, mtu + 14 + 2 * 4 + 4) << "with two tags and the FCS";
  }
}

TEST(MemoryPlan, BuffersNeverExceedWhatAnMbufHolds) {
  NodeConfig config = node_with_peers(1);
  config.ports[0].mtu = 65'535;
  EXPECT_EQ(plan_memory(config, cpus_on({0})).pools[0].buffer_bytes, kBufferBytesMax);
  config.ports[0].mtu = 65'000 + 28;
  EXPECT_GE(plan_memory(config, cpus_on({0})).pools[0].buffer_bytes, 65'028u + 64);
}

TEST(MemoryPlan, DescribesItself) {
  const std::string text = describe(plan_memory(node_with_peers(2), cpus_on({0})));
  for (const char* part : {"base ", "links ", "2 links x ", "buffers ", "NUMA node 0", "at start",
                           "applications", "at most 64", "MB\n"}) {
    EXPECT_NE(text.find(part), std::string::npos) << part << " in\n" << text;
  }
}

const MemoryDemand kDemand512[] = {{0, 512 * kMegabyte}};

class FakeMachine : public ::testing::Test {
 protected:
  void SetUp() override {
    write("proc/meminfo", "MemTotal:       16000000 kB\nMemFree: 1 kB\nMemAvailable: 8192000 kB\n");
  }

  void write(const std::string& path, const std::string& text) {
    fs::create_directories((root_ / path).parent_path());
    std::ofstream(root_ / path) << text;
  }
  void node(int id, int total, int free) {
    const std::string folder =
        "sys/devices/system/node/node" + std::to_string(id) + "/hugepages/hugepages-2048kB/";
    write(folder + "nr_hugepages", std::to_string(total) + "\n");
    write(folder + "free_hugepages", std::to_string(free) + "\n");
  }
  MemoryOffer offer() {
    auto read = read_memory_offer(root_.string());
    EXPECT_TRUE(read.ok()) << read.status();
    return read.ok() ? *read : MemoryOffer{};
  }

  TemporaryDirectory directory_;
  const fs::path root_ = directory_.path();
};

TEST_F(FakeMachine, TheTotalIsWithoutHugepagesAndWithinTheGroupsLimit) {
  write("proc/meminfo", "MemTotal: 4096000 kB\nHugetlb: 1024000 kB\n");
  EXPECT_EQ(read_memory_offer(root_.string())->total_bytes, 3'000 * kMegabyte);
  write("proc/mounts", "cgroup2 /sys/fs/cgroup cgroup2 rw\n");
  write("proc/self/cgroup", "0::/\n");
  write("sys/fs/cgroup/memory.max", "1073741824\n");
  write("sys/fs/cgroup/memory.current", "500000000\n");
  EXPECT_EQ(read_memory_offer(root_.string())->total_bytes, 1'024 * kMegabyte);
}

TEST_F(FakeMachine, OfferIsReadByNode) {
  node(1, 512, 100);
  node(0, 256, 0);
  write("sys/devices/system/node/nodes_online", "0-1\n");
  const MemoryOffer o = offer();
  ASSERT_EQ(o.pages.size(), 2u);
  EXPECT_EQ(o.pages[0].numa_node, 0u);
  EXPECT_EQ(o.pages[0].total, 256u);
  EXPECT_EQ(o.pages[1].free, 100u);
  EXPECT_EQ(o.available_bytes, 8'192'000ull * 1'024);
}

TEST_F(FakeMachine, AKernelWithoutNumaOffersNodeZero) {
  write("sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages", "8\n");
  write("sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages", "7\n");
  const MemoryOffer o = offer();
  ASSERT_EQ(o.pages.size(), 1u);
  EXPECT_EQ(o.pages[0].free, 7u);
}

TEST_F(FakeMachine, OneProcessAtATimeTakesFreePages) {
  node(0, 0, 0);
  write("sys/kernel/mm/hugepages/hugepages-2048kB/resv_hugepages", "0\n");
  const std::string folder = root_ / "sys/kernel/mm/hugepages";
  const FileDescriptor other(::open(folder.c_str(), O_RDONLY | O_DIRECTORY));
  const auto may_take = [&] {
    return ::flock(other.get(), LOCK_EX | LOCK_NB) == 0 && ::flock(other.get(), LOCK_UN) == 0;
  };
  {
    const HugepageTurn turn(root_);
    EXPECT_TRUE(may_take()) << "nobody waits where there are none";
  }
  for (const int free : {0, 20}) {
    node(0, 512, free);
    const HugepageTurn turn(root_);
    EXPECT_FALSE(may_take()) << free;
  }
  EXPECT_TRUE(may_take());
}

TEST_F(FakeMachine, PagesThatAnotherProgramHasReservedAreNotFree) {
  node(0, 512, 300);
  node(1, 512, 40);
  write("sys/kernel/mm/hugepages/hugepages-2048kB/resv_hugepages", "240\n");
  MemoryOffer o = offer();
  ASSERT_EQ(o.pages.size(), 2u);
  EXPECT_EQ(o.pages[0].free, 100u) << "of 340, on whichever node";
  EXPECT_EQ(o.pages[1].free, 40u);
  write("sys/kernel/mm/hugepages/hugepages-2048kB/resv_hugepages", "400\n");
  o = offer();
  EXPECT_EQ(o.pages[0].free, 0u) << "pages were taken between two looks";
}

// The limit of an outer group is nearer than that of the process's own.
TEST_F(FakeMachine, PlainMemoryEndsAtTheLimitsOfControlGroups) {
  write("proc/mounts", "cgroup2 /sys/fs/cgroup cgroup2 rw 0 0\n");
  write("proc/self/cgroup", "0::/pods/node\n");
  EXPECT_EQ(offer().limit_file, "");
  write("sys/fs/cgroup/pods/node/memory.max", "max\n");
  write("sys/fs/cgroup/pods/memory.max", "1073741824\n");
  write("sys/fs/cgroup/pods/memory.current", "943718400\n");
  write("sys/fs/cgroup/pods/memory.stat",
        "anon 1\nactive_file 104857600\ninactive_file 209715200\n");
  const MemoryOffer o = offer();
  EXPECT_EQ(o.available_bytes, 424 * kMegabyte) << "the kernel drops files";
  EXPECT_EQ(o.limit_file, "/sys/fs/cgroup/pods/memory.max");
  const auto choice = choose_memory_mode(MemoryMode::kNone, kDemand512, o);
  ASSERT_FALSE(choice.ok());
  EXPECT_NE(choice.status().message().find("/pods/memory.max leaves 424 MB"), std::string::npos)
      << choice.status();
  EXPECT_FALSE(choose_memory_mode(MemoryMode::kAuto, kDemand512, o).ok());
}

// Docker names a path of the host, and mounts the container's own group as the whole hierarchy.
TEST_F(FakeMachine, TheFirstVersionsLimitsAreReadToo) {
  write("proc/mounts",
        "cgroup /sys/fs/cgroup/cpu,cpuacct cgroup ro,cpu,cpuacct 0 0\n"
        "cgroup /sys/fs/cgroup/memory cgroup ro,memory 0 0\n"
        "cgroup2 /sys/fs/cgroup/unified cgroup2 ro 0 0\n");
  write("proc/self/cgroup", "5:memory:/docker/3f\n4:cpu,cpuacct:/docker/3f\n0::/docker/3f\n");
  const std::string cpu = "sys/fs/cgroup/cpu,cpuacct/", memory = "sys/fs/cgroup/memory/";
  write(cpu + "cpu.cfs_quota_us", "-1\n");
  write(cpu + "cpu.cfs_period_us", "100000\n");
  write(memory + "memory.limit_in_bytes", "9223372036854771712\n");
  GroupLimits limits = read_group_limits(root_.string());
  EXPECT_TRUE(limits.is_known);
  EXPECT_FALSE(limits.cpu || limits.memory || limits.room);
  write(cpu + "cpu.cfs_quota_us", "50000\n");
  write(memory + "memory.limit_in_bytes", "104857600\n");
  write(memory + "memory.usage_in_bytes", "52428800\n");
  write(memory + "memory.stat", "inactive_file 7\ntotal_inactive_file 10485760\n");
  limits = read_group_limits(root_.string());
  ASSERT_TRUE(limits.cpu && limits.memory && limits.room);
  EXPECT_EQ(limits.cpu->value, 0.5);
  EXPECT_EQ(limits.cpu->file, "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us");
  EXPECT_EQ(limits.cpu->none, "-1");
  EXPECT_EQ(limits.memory->value, 104'857'600);
  EXPECT_EQ(limits.room->value, 62'914'560);
}

TEST_F(FakeMachine, NoProcIsAnError) {
  EXPECT_FALSE(read_memory_offer((root_ / "nowhere").string()).ok());
}

TEST_F(FakeMachine, AutoTakesPagesWhenThereAreEnough) {
  node(0, 300, 256);
  const auto choice = choose_memory_mode(MemoryMode::kAuto, kDemand512, offer());
  ASSERT_TRUE(choice.ok()) << choice.status();
  EXPECT_EQ(choice->mode, MemoryMode::kHuge);
  EXPECT_EQ(choice->reason, "huge: 512 MB in 2 MB pages");
}

TEST_F(FakeMachine, AutoSaysWhyNotOtherwise) {
  node(0, 300, 255);
  auto choice = choose_memory_mode(MemoryMode::kAuto, kDemand512, offer());
  ASSERT_TRUE(choice.ok()) << choice.status();
  EXPECT_EQ(choice->mode, MemoryMode::kNone);
  EXPECT_EQ(choice->reason,
            "no-huge: 255 of 256 pages are free on NUMA node 0; for hugepages: "
            "sudo hugepages/reserve --mb 512");

  choice = choose_memory_mode(MemoryMode::kAuto, kDemand512, MemoryOffer{});
  ASSERT_TRUE(choice.ok());
  EXPECT_NE(choice->reason.find("this kernel offers no 2 MB hugepages"), std::string::npos);
}

TEST_F(FakeMachine, HugeWithoutPagesIsAnErrorWithItsMend) {
  node(0, 0, 0);
  const auto choice = choose_memory_mode(MemoryMode::kHuge, kDemand512, offer());
  ASSERT_FALSE(choice.ok());
  EXPECT_EQ(std::string(choice.status().message()),
            "/memory/mode: \"huge\" asked for 512 MB, 0 of 256 pages are free on NUMA node 0\n"
            "  fix: sudo hugepages/reserve --mb 512    or set /memory/mode to \"auto\"");
}

TEST_F(FakeMachine, TheNodeThatLacksPagesIsNamed) {
  node(0, 256, 256);
  node(1, 256, 10);
  const MemoryDemand demands[] = {{0, 512 * kMegabyte}, {1, 64 * kMegabyte}};
  const auto choice = choose_memory_mode(MemoryMode::kHuge, demands, offer());
  ASSERT_FALSE(choice.ok());
  EXPECT_EQ(std::string(choice.status().message()),
            "/memory/mode: \"huge\" asked for 64 MB, 10 of 32 pages are free on NUMA node 1\n"
            "  fix: sudo hugepages/reserve --mb 64 --node 1    or set /memory/mode to \"auto\"");
}

TEST_F(FakeMachine, NoneIgnoresPagesButNotMemory) {
  node(0, 300, 300);
  const auto choice = choose_memory_mode(MemoryMode::kNone, kDemand512, offer());
  ASSERT_TRUE(choice.ok());
  EXPECT_EQ(choice->mode, MemoryMode::kNone);

  write("proc/meminfo", "MemAvailable: 102400 kB\n");
  const auto refused = choose_memory_mode(MemoryMode::kNone, kDemand512, offer());
  ASSERT_FALSE(refused.ok());
  EXPECT_NE(std::string(refused.status().message())
                .find("/memory/buffers: packet buffers need "
                      "512 MB, this machine has 100 MB"),
            std::string::npos)
      << refused.status();
}

}  // namespace
}  // namespace ringroad
