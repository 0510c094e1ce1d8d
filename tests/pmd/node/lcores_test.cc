// Two nodes with several io lcores each, every lcore a thread that sleeps when idle. The port has a
// queue for each, or one, so that lcore 0 moves the packets of all. Messages keep their order at
// each priority, and none is lost or delivered twice.
#include <gtest/gtest.h>
#include <poll.h>
#include <rte_lcore.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/loop/loop.h"
#include "dataplane/node/lane_lcore.h"
#include "dataplane/node/node.h"
#include "dataplane/process/node_changes.h"
#include "dataplane/system/clock.h"
#include "drivers/segment.h"
#include "tests/pmd/node/busy_program.h"
#include "tests/pmd/node/many_queue_port.h"
#include "tests/pmd/node/node_pair.h"

namespace ringroad {
namespace {

constexpr std::uint16_t kPrograms = 3;

MessageType type_of(std::uint16_t program) { return MessageType{100u + program}; }

// A node, its lcores, and the thread that makes their lanes.
class Host {
 public:
  Host(std::uint16_t self, std::uint32_t lcores, Port& port, rte_mempool* pool)
      : exchange_(lcores) {
    const std::uint16_t peer = self == 1 ? 2 : 1;
    NodeConfig config = node_config(self, peer);
    config.cpu.io_lcores = lcores;
    config.limits.held_frames = 128;
    config.limits.dead_after_ms = 60'000;  // the threads are many, the CPUs few
    node_ = std::make_unique<Node>(config, port, pool, self, monotonic_now());
    std::vector<LaneLcore*> others;
    for (std::uint32_t i = 0; i < lcores; ++i) {
      loops_.push_back(std::make_unique<Loop>(Loop::Options{}));
      exchange_.loops[i] = loops_.back().get();
      if (i == 0) continue;
      lcores_.push_back(
          std::make_unique<LaneLcore>(config, i, port, pool, exchange_, monotonic_now()));
      EXPECT_TRUE(loops_[i]->add(*lcores_.back()).ok());
      others.push_back(lcores_.back().get());
    }
    node_->set_lcores(exchange_, others);
    lanes_ = std::make_unique<NodeChanges>(
        NodeChanges::Parts{.node = *node_,
                           .loop = *loops_[0],
                           .slow_bell = bell_,
                           .has_room = [](std::size_t) { return true; },
                           .next_seed = [this] { return ++seed_; }});
    EXPECT_TRUE(loops_[0]->add(*node_).ok());
    EXPECT_TRUE(loops_[0]->add(*lanes_).ok());
    for (std::uint16_t i = 0; i < kPrograms; ++i) {
      programs_.push_back(std::make_unique<BusyProgram>(NodeId{peer}, i, type_of(i)));
      node_->attach(i, *programs_.back());
      EXPECT_EQ(node_->bind(i, type_of(i), BindMode::kExclusive), BindResult::kBound);
    }
  }

  void start() {
    for (auto& loop : loops_) {
      threads_.emplace_back([&loop] {
        const bool is_registered = rte_thread_register() == 0;
        loop->run();
        if (is_registered) rte_thread_unregister();
      });
    }
    threads_.emplace_back([this] { make_lanes(); });
  }

  void stop() {
    is_over_ = true;
    for (auto& loop : loops_) loop->stop();
    for (std::thread& thread : threads_) thread.join();
    node_->close(monotonic_now());
    ::close(bell_);
  }

  // Between two passes of lcore 0.
  template <typename Function>
  auto look(Function function) {
    decltype(function(*this)) result{};
    loops_[0]->call([&] { result = function(*this); });
    return result;
  }
  std::uint64_t count(std::uint64_t (*of)(const BusyProgram&)) {
    return look([of](Host& host) {
      std::uint64_t sum = 0;
      for (const auto& program : host.programs_) sum += of(*program);
      return sum;
    });
  }
  void set_sending(bool is_sending) {
    (void)look([is_sending](Host& host) {
      for (auto& program : host.programs_) program->is_sending = is_sending;
      return true;
    });
  }
  int lanes() {
    return look([](Host& host) {
      host.node_->report(*host.report_);
      return int{host.report_->links[0].lanes};
    });
  }
  // Those of the port by which packets have come.
  std::size_t queues_used() {
    return look([](Host& host) {
      host.node_->report(*host.report_);
      std::size_t count = 0;
      for (const PortStatistics& queue : host.report_->ports.front().present_queues()) {
        count += queue.packets_received != 0 ? 1 : 0;
      }
      return count;
    });
  }
  bool is_up() {
    return look([](Host& host) { return host.node_->links_up() != 0; });
  }
  const NodeReport& report() const { return *report_; }

 private:
  void make_lanes() {
    while (!is_over_) {
      eventfd_t rung = 0;
      (void)::eventfd_read(bell_, &rung);
      lanes_->serve(monotonic_now());
      pollfd wait{bell_, POLLIN, 0};
      (void)::poll(&wait, 1, 50);
    }
  }

  LcoreExchange exchange_;
  const int bell_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  std::vector<std::unique_ptr<Loop>> loops_;
  std::vector<std::unique_ptr<LaneLcore>> lcores_;
  std::vector<std::unique_ptr<BusyProgram>> programs_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<NodeChanges> lanes_;
  std::vector<std::thread> threads_;
  std::unique_ptr<NodeReport> report_ = std::make_unique<NodeReport>();
  std::uint64_t seed_ = 77;
  std::atomic<bool> is_over_{false};
};

std::uint64_t sent(const BusyProgram& program) { return program.sent; }
std::uint64_t received(const BusyProgram& program) { return program.received; }
std::uint64_t ended(const BusyProgram& program) { return program.ended(); }
std::uint64_t delivered(const BusyProgram& program) { return program.outcomes[1]; }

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
};
class Lcores : public ::testing::TestWithParam<LcoresCase> {};

TEST_P(Lcores, KeepAllMessagesInOrderAndLoseNone) {
  const auto [lcores, queues, shift] = GetParam();
  const BufferPool pool("lcores_test", 16'383, 1'500 + 64);
  std::vector<std::unique_ptr<Segment>> wires;
  for (std::size_t i = 0; i < queues; ++i) {
    auto wire = Segment::create("lcores_test" + std::to_string(i), 2, 1'500, pool);
    ASSERT_TRUE(wire.ok()) << wire.status();
    wires.push_back(*std::move(wire));
  }
  std::array ports{port_at(0, wires, 0), port_at(1, wires, shift)};
  std::array<std::unique_ptr<Host>, 2> hosts;
  for (std::uint16_t i = 0; i < 2; ++i) {
    ASSERT_TRUE(ports[i].start().ok());
    hosts[i] = std::make_unique<Host>(static_cast<std::uint16_t>(i + 1), lcores, ports[i], pool);
  }
  for (auto& host : hosts) host->start();
  EXPECT_TRUE(wait_until([&] { return hosts[0]->is_up() && hosts[1]->is_up(); }));
  for (auto& host : hosts) host->set_sending(true);
  const int wanted = static_cast<int>(std::min(lcores, 8u));
  EXPECT_TRUE(wait_until([&] { return hosts[0]->lanes() >= wanted; })) << hosts[0]->lanes();
  const std::uint64_t before = hosts[1]->count(received);
  EXPECT_TRUE(wait_until([&] { return hosts[1]->count(received) > before + 20'000; }));
  for (auto& host : hosts) host->set_sending(false);
  for (auto& host : hosts) {
    EXPECT_TRUE(wait_until([&] { return host->count(ended) == host->count(sent); }));
    EXPECT_EQ(host->count(delivered), host->count(sent));
  }
  for (std::size_t i = 0; i < 2; ++i) {
    EXPECT_TRUE(wait_until([&] { return hosts[1 - i]->count(received) == hosts[i]->count(sent); }))
        << hosts[1 - i]->count(received) << " of " << hosts[i]->count(sent);
  }
  EXPECT_GT(hosts[0]->lanes(), 1);
  EXPECT_EQ(hosts[0]->report().loop_count, lcores);
  EXPECT_TRUE(wait_until([&, wanted_queues = queues] {
    return hosts[0]->queues_used() == wanted_queues && hosts[1]->queues_used() == wanted_queues;
  }));
  for (auto& host : hosts) host->stop();
}

TEST(LaneLcore, APortWithRoomForOneBurstServesAllLcores) {
  const BufferPool pool("turns_test", 2'047, kMtu + 64);
  NodeConfig config = node_config(1, 2);
  config.cpu.io_lcores = 3;
  const auto cable = std::make_shared<PatchCable>();
  cable->depth = 5;
  PatchPort port(cable, 0, kMtu);
  LcoreExchange exchange(3);
  const Nanos now = seconds(1);
  LaneLcore first(config, 1, port, pool, exchange, now),
      other(config, 2, port, pool, exchange, now);
  Node node(config, port, pool, 1, now);
  const std::array<LaneLcore*, 2> others{&first, &other};
  node.set_lcores(exchange, others);
  for (std::uint32_t lcore = 1; lcore <= 2; ++lcore) {
    for (int i = 0; i < 400; ++i) {
      rte_mbuf* packet = rte_pktmbuf_alloc(pool);
      std::memset(rte_pktmbuf_append(packet, 60), static_cast<int>(0xa0 + lcore), 60);
      ASSERT_EQ(exchange.packets.outgoing(lcore).push({&packet, 1}), 1);
    }
  }
  std::array<int, 3> sent{};
  for (int pass = 0; pass < 40; ++pass) {
    node.poll(now + microseconds(pass));
    for (rte_mbuf* packet : cable->direction[1]) {
      const std::uint8_t mark = *rte_pktmbuf_mtod(packet, const std::uint8_t*);
      if (mark == 0xa1 || mark == 0xa2) ++sent[mark - 0xa0];
      rte_pktmbuf_free(packet);
    }
    cable->direction[1].clear();
  }
  EXPECT_GT(sent[1], 40);
  EXPECT_GT(sent[2], 40);
}

struct CountingTap final : PacketTap {
  void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos) override {
    if (!is_outgoing && bytes.size() == 77) ++seen;
  }
  int seen = 0;
};

TEST(LaneLcore, ATapSeesThePacketsOfEachQueueOnce) {
  const BufferPool pool("tap_test", 1'023, kMtu + 64);
  NodeConfig config = node_config(1, 2);
  config.cpu.io_lcores = 2;
  const std::array cables{std::make_shared<PatchCable>(), std::make_shared<PatchCable>()};
  PatchPort first_queue(cables[0], 0, kMtu), second_queue(cables[1], 0, kMtu);
  ManyQueuePort port({&first_queue, &second_queue});
  LcoreExchange exchange(2);
  const Nanos now = seconds(1);
  LaneLcore other(config, 1, port, pool, exchange, now);
  Node node(config, port, pool, 1, now);
  LaneLcore* const others = &other;
  node.set_lcores(exchange, {&others, 1});
  CountingTap tap;
  const auto pass = [&] {
    for (const auto& cable : cables) {
      rte_mbuf* packet = rte_pktmbuf_alloc(pool);
      std::memset(rte_pktmbuf_append(packet, 77), 0, 77);  // not UDP: it is handed to lcore 0
      cable->direction[0].push_back(packet);
    }
    other.poll(now);
    node.poll(now);
  };
  node.set_tap(&tap);
  pass();
  EXPECT_EQ(tap.seen, 2);
  node.set_tap(nullptr);
  pass();
  EXPECT_EQ(tap.seen, 2) << "it was taken off";
}

// A message in two frames, of which the caller keeps a reference each.
struct LongMessage {
  explicit LongMessage(rte_mempool* pool) {
    for (std::size_t i = 0; i < 2; ++i) {
      packets[i] = rte_pktmbuf_alloc(pool);
      frames[i] = reinterpret_cast<std::uintptr_t>(packets[i]);
      pieces[i] = {rte_pktmbuf_mtod(packets[i], const std::byte*), 100};
    }
  }
  ~LongMessage() {
    for (rte_mbuf* packet : packets) rte_pktmbuf_free(packet);
  }
  InboundMessage message() const {
    return {NodeId{2}, type_of(0), Priority{1}, 200, pieces, frames.data()};
  }

  std::array<rte_mbuf*, 2> packets{};
  std::array<std::uintptr_t, 2> frames{};
  std::array<std::span<const std::byte>, 2> pieces;
};

TEST(ProgramInbox, AProgramThatDoesNotReadLeavesRoomForTheOthers) {
  const BufferPool pool("inbox_test", 1'023, 1'500);
  LongMessages long_messages(2);
  std::array<ProgramInbox, 2> inboxes;
  InboxFront idle(inboxes[0], long_messages, 0), other(inboxes[1], long_messages, 1);
  const LongMessage sent(pool);
  int taken = 0;
  while (taken < 1'000 && idle.on_message(sent.message()) == DeliverResult::kDelivered) ++taken;
  EXPECT_GT(taken, 1);
  EXPECT_LT(taken, 1'000);
  EXPECT_EQ(other.on_message(sent.message()), DeliverResult::kDelivered);

  const std::array<std::span<const std::byte>, 1> payload{sent.pieces[0]};
  const InboundBurst burst{NodeId{2}, type_of(0), Priority{1}, payload, sent.frames[0]};
  std::uint32_t frames = 0;
  while (frames < 1'000 && other.on_messages(burst) == 1) ++frames;
  EXPECT_GT(frames, 1u);
  EXPECT_LE(frames, kInboxFrames) << "more than the memory plan has";
  for (ProgramInbox& inbox : inboxes) inbox.leave();
  EXPECT_EQ(other.on_messages(burst), 1u) << "there is room again";
  inboxes[1].leave();
}

INSTANTIATE_TEST_SUITE_P(OneQueue, Lcores,
                         ::testing::Values(LcoresCase{2, 1, 0}, LcoresCase{4, 1, 0},
                                           LcoresCase{16, 1, 0}));
INSTANTIATE_TEST_SUITE_P(AQueueEach, Lcores,
                         ::testing::Values(LcoresCase{2, 2, 0}, LcoresCase{3, 3, 1}));

}  // namespace
}  // namespace ringroad
