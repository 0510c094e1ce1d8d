// Two nodes with several io lcores each, every lcore a thread that sleeps when idle. The port has a
// queue for each, or one, so that lcore 0 moves the packets of all. Messages keep their order at
// each priority, and none is lost or delivered twice.
#include <gtest/gtest.h>
#include <poll.h>
#include <rte_lcore.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/process/node_changes.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/segment.h"
#include "tests/pmd/node/lane_host.h"
#include "tests/pmd/node/many_queue_port.h"

namespace ringroad {
namespace {

// A node whose loops and slow thread run.
class RunningHost : public LaneHost {
 public:
  RunningHost(const NodeConfig& config, Port& port, rte_mempool* pool)
      : LaneHost(config, {&port}, pool, config.local_node.node_id.value * 100u, monotonic_now()) {
    EXPECT_TRUE(nodes->join().ok());
    EXPECT_TRUE(loops[0].add(changes_).ok());
    for (Loop& loop : loops) {
      threads_.emplace_back([&loop] {
        const bool is_registered = rte_thread_register() == 0;
        loop.run();
        if (is_registered) rte_thread_unregister();
      });
    }
    slow_ = std::thread([this] { serve(); });
  }
  ~RunningHost() {
    is_over_ = true;
    slow_.join();
    for (Loop& loop : loops) loop.stop();
    for (std::thread& thread : threads_) thread.join();
    lanes().close(monotonic_now());
  }

  // The queues of the port by which packets have come.
  std::size_t queues_used() {
    return static_cast<std::size_t>(std::ranges::count_if(
        report().ports.front().present_queues(),
        [](const PortStatistics& queue) { return queue.packets_received != 0; }));
  }

 private:
  void serve() {
    while (!is_over_) {
      eventfd_t rung = 0;
      (void)::eventfd_read(bell_.get(), &rung);
      changes_.serve(monotonic_now());
      pollfd wait{bell_.get(), POLLIN, 0};
      (void)::poll(&wait, 1, 50);
    }
  }

  const FileDescriptor bell_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  NodeChanges changes_{{.lanes = lanes(), .slow_bell = bell_.get()}};
  std::vector<std::thread> threads_;
  std::thread slow_;
  std::atomic<bool> is_over_{false};
};

// Waits for a condition, at most two minutes.
template <typename Condition>
bool wait_until(Condition condition) {
  for (const Nanos deadline = monotonic_now() + seconds(120); monotonic_now() < deadline;) {
    if (condition()) return true;
    ::usleep(2'000);
  }
  return condition();
}

// One end of each wire. With a `shift` they are queues of other numbers than at the other end, as
// packets come that a card has spread badly.
ManyQueuePort port_at(std::size_t end, std::span<const std::unique_ptr<Segment>> wires,
                      std::size_t shift) {
  std::vector<Port*> ports;
  for (std::size_t i = 0; i < wires.size(); ++i) {
    ports.push_back(&wires[(i + shift) % wires.size()]->port(end));
  }
  return ManyQueuePort(ports);
}

struct LcoresCase {
  std::uint32_t lcores;
  std::size_t queues, shift;
  std::uint32_t more = 0;  // lcores that only node 2 has
};
class Lcores : public ::testing::TestWithParam<LcoresCase> {};

TEST_P(Lcores, KeepAllMessagesInOrderAndLoseNone) {
  const auto [lcores, queues, shift, more] = GetParam();
  // A thread that is preempted in the pool's ring holds up all others there.
  const BufferPool pool("lcores_test", 32'767, 1'500 + 64, 512);
  std::vector<std::unique_ptr<Segment>> wires;
  for (std::size_t i = 0; i < queues; ++i) {
    auto wire = Segment::create("lcores_test" + std::to_string(i), 2, 1'500, pool);
    ASSERT_TRUE(wire.ok()) << wire.status();
    wires.push_back(*std::move(wire));
  }
  std::array ports{port_at(0, wires, 0), port_at(1, wires, shift)};
  std::array<std::unique_ptr<RunningHost>, 2> hosts;
  for (Port& port : ports) ASSERT_TRUE(port.start().ok());
  for (std::uint16_t i = 0; i < 2; ++i) {
    NodeConfig config = lanes_config(static_cast<std::uint16_t>(i + 1), lcores + i * more);
    config.limits.dead_after_ms = 60'000;  // the threads are many, the CPUs few
    hosts[i] = std::make_unique<RunningHost>(config, ports[i], pool);
  }
  for (auto& host : hosts) host->set_sending(true);
  const auto all = static_cast<int>(lcores);
  EXPECT_TRUE(wait_until([&] { return hosts[0]->lanes_up() == all; })) << hosts[0]->lanes_up();
  const std::uint64_t before = hosts[1]->counts().received;
  EXPECT_TRUE(wait_until([&] { return hosts[1]->counts().received > before + 50'000; }));
  for (auto& host : hosts) host->set_sending(false);
  for (std::size_t i = 0; i < 2; ++i) {
    const std::uint64_t sent = hosts[i]->counts().sent;
    EXPECT_TRUE(wait_until([&] { return hosts[i]->counts().ended == sent; }));
    EXPECT_EQ(hosts[i]->counts().delivered, sent);
    EXPECT_TRUE(wait_until([&] { return hosts[1 - i]->counts().received == sent; }));
    EXPECT_TRUE(wait_until([&, wanted = queues] { return hosts[i]->queues_used() == wanted; }));
  }
  EXPECT_EQ(hosts[0]->report().loop_count, lcores);
}

INSTANTIATE_TEST_SUITE_P(OneQueue, Lcores,
                         ::testing::Values(LcoresCase{2, 1, 0}, LcoresCase{4, 1, 0},
                                           LcoresCase{16, 1, 0}));
INSTANTIATE_TEST_SUITE_P(Unequal, Lcores,
                         ::testing::Values(LcoresCase{1, 1, 0, 2}, LcoresCase{2, 2, 0, 2}));
INSTANTIATE_TEST_SUITE_P(AQueueEach, Lcores,
                         ::testing::Values(LcoresCase{2, 2, 0}, LcoresCase{3, 3, 1},
                                           LcoresCase{4, 2, 0}));

}  // namespace
}  // namespace ringroad
