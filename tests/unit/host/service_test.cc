// Messages to a service: the library knows its nodes, and the io lcore chooses one for each.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "dataplane/client/load_balancer.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/host/node_chooser.h"
#include "dataplane/system/file_descriptor.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

constexpr ServiceRef kThumbnails = ServiceRef::of(hash_name("thumbnails"), 0);

// As the control process of node 1 writes it. The service has the slots 20 and 21 on node 2, and 30
// on node 3. The one in slot 21 gets no work at first.
class PublishedTable {
 public:
  explicit PublishedTable(const std::string& path) {
    const FileDescriptor file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644)};
    RR_CHECK(file.valid() && ::ftruncate(file.get(), sizeof(BalanceFile)) == 0);
    void* at =
        ::mmap(nullptr, sizeof(BalanceFile), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    RR_CHECK(at != MAP_FAILED);
    file_ = static_cast<BalanceFile*>(at);
    group.head = {.tag = kThumbnails.tag(),
                  .groups = 1,
                  .service = "thumbnails",
                  .nodes = {1, 2, 1},
                  .slots = {20, 30, 21}};
    group.pool.known = 0b111;
    group.pool.usable = group.pool.near = 0b011;
    group.pool.rounds.fill(0b111);
    publish();
    file_->services.write_directory({{{hash_name("thumbnails"), 0}}});
  }
  ~PublishedTable() { ::munmap(file_, sizeof(BalanceFile)); }
  PublishedTable(const PublishedTable&) = delete;
  PublishedTable& operator=(const PublishedTable&) = delete;

  void publish() {
    file_->services.write(0, group);
    BalancePool nodes;
    file_->nodes.write(nodes);
  }

  InstanceGroup group;

 private:
  BalanceFile* file_;
};

struct ChooserTest : testing::Test {
  using Counts = std::map<std::pair<int, std::uint32_t>, int>;  // by node and slot

  ChooserTest() { chooser.look(seconds(1)); }
  // Instances have room, but for the one in the slot `full`.
  Counts choose(int times, std::uint64_t nodes = 0b111, std::uint32_t full = 0,
                ServiceRef service = kThumbnails) {
    Counts counts;
    for (int i = 0; i < times; ++i) {
      const auto [node, type] = chooser.choose({service, nodes, kServiceMessageTypes + 30}, 0,
                                               [full](const NodeChooser::Choice& one) {
                                                 return one.type != kServiceMessageTypes + full;
                                               });
      ++counts[{node, node == 0 ? 0 : type - kServiceMessageTypes}];
    }
    return counts;
  }

  const TemporaryDirectory directory;
  PublishedTable table{directory / "node-1-balance"};
  BalancePool& pool = table.group.pool;
  NodeChooser chooser{directory / "node-1-balance"};
};

TEST_F(ChooserTest, GivesEachInstanceItsTurnAndItsOwnType) {
  EXPECT_EQ(choose(6), (Counts{{{2, 20}, 3}, {{3, 30}, 3}}));
  pool.usable = pool.near = 0b111;
  table.publish();
  EXPECT_EQ(choose(6), (Counts{{{2, 20}, 2}, {{2, 21}, 2}, {{3, 30}, 2}}));
  EXPECT_EQ(choose(6, 0b010), (Counts{{{2, 20}, 3}, {{2, 21}, 3}}));
  EXPECT_EQ(choose(6, 0b010, 20), (Counts{{{2, 21}, 6}})) << "the other one has no room";
  EXPECT_EQ(choose(6, 0b100, 30), (Counts{{{3, 30}, 6}})) << "none has room";
  EXPECT_EQ(choose(1, 0b001), (Counts{{{0, 0}, 1}}));
  EXPECT_EQ(chooser.choose({kThumbnails, 0b110, 7}, 0, [](auto) { return true; }).type, 7u)
      << "all instances have bound it";
}

TEST_F(ChooserTest, PrefersNearInstancesAsFarAsTheyCanTakeTheMessages) {
  pool.usable = 0b111;
  pool.near = 0b010;
  table.publish();
  EXPECT_EQ(choose(16), (Counts{{{3, 30}, 16}}));
  EXPECT_EQ(choose(16, 0b111, 30), (Counts{{{2, 20}, 8}, {{2, 21}, 8}}));
  pool.spill = 0b101;
  pool.spill_steps = 12;
  table.publish();
  EXPECT_EQ(choose(16), (Counts{{{2, 20}, 6}, {{2, 21}, 6}, {{3, 30}, 4}}));
}

// A program may also name what does not exist.
TEST_F(ChooserTest, KeepsTheProgramsFirstNodeIfItsTableLacksTheService) {
  for (const ServiceRef other : {ServiceRef{}, ServiceRef::of(hash_name("resizing"), 0),
                                 ServiceRef::of(hash_name("thumbnails"), 5), ServiceRef{~0U}}) {
    EXPECT_EQ(choose(2, 0b1100, 0, other), (Counts{{{3, 30}, 2}})) << other.word;
  }
}

// The library keeps the first table of its process. All cases publish the same service.
struct Service : testing::Test {
  std::unique_ptr<PublishedTable> table;
  NodeThread node{{NodeId{2}, NodeId{3}}, [this](HostServerConfig& config) {
                    table = std::make_unique<PublishedTable>(balance_file(config.socket));
                    const auto directory = std::filesystem::path{config.socket}.parent_path();
                    ::setenv("RINGROAD_RUNTIME_DIR", directory.c_str(), 1);
                  }};
  Client client{node.socket};
};

// The first case, since it begins before load_balancer_init().
TEST_F(Service, GetsItsMessagesOnTheNodesThatAreFitForThem) {
  const auto is_connected = [&](raft_node_id_t id) { return dist_net_is_connected(client, id); };
  ASSERT_TRUE(eventually([&] { return is_connected(2) && is_connected(3); }));

  const raft_node_id_t service = load_balancer_service("thumbnails");
  ASSERT_NE(service, 0u);
  EXPECT_EQ(load_balancer_service("thumbnails"), service);
  EXPECT_NE(load_balancer_service("resizing"), service);
  EXPECT_EQ(load_balancer_service(""), 0u);
  for (int i = 0; i < 100; ++i) EXPECT_NE(load_balancer_service(std::to_string(i).c_str()), 0u);
  EXPECT_EQ(client.send(service, 7, "x"), DIST_NET_NOT_STARTED);
  ASSERT_EQ(load_balancer_init(), DIST_NET_SUCCESS) << dist_net_last_error();

  const auto send_ten = [&] {
    std::map<raft_node_id_t, int> told;
    for (std::uint64_t i = 0; i < 10; ++i) {
      EXPECT_EQ(client.send(service, 7, "x", DIST_NET_WANT_OUTCOME, i), DIST_NET_SUCCESS)
          << dist_net_last_error();
    }
    for (std::uint64_t i = 0; i < 10; ++i) {
      const dist_net_outcome_report_t report = client.outcome();
      EXPECT_EQ(report.outcome, DIST_NET_DELIVERED);
      ++told[report.node];
    }
    return told;
  };
  using Told = std::map<raft_node_id_t, int>;
  EXPECT_EQ(send_ten(), (Told{{2, 5}, {3, 5}}));
  table->group.pool.usable = 0b001;
  table->publish();
  EXPECT_EQ(send_ten(), (Told{{2, 10}})) << "control took node 3 out";
  table->group.pool.usable = 0b011;
  table->publish();
  node.node.peer(2).connected = false;
  ASSERT_TRUE(eventually([&] { return !is_connected(2); }));
  EXPECT_EQ(send_ten(), (Told{{3, 10}})) << "its link is down";
  node.node.peer(3).connected = false;
  // The library may know it a moment later than is_connected().
  EXPECT_TRUE(eventually([&] { return client.send(service, 7, "x") == DIST_NET_NOT_CONNECTED; }));

  EXPECT_EQ(client.send(load_balancer_service("resizing"), 7, "x"), DIST_NET_NO_SUCH_NODE);
  EXPECT_STREQ(dist_net_last_error(), "DIST_NET_NO_SUCH_NODE: no node has the service resizing");
  EXPECT_EQ(client.send(service + 1'000, 7, "x"), DIST_NET_NO_SUCH_NODE) << "nobody named it";
  dist_net_statistics_t statistics;
  ASSERT_EQ(dist_net_get_statistics(client, &statistics), DIST_NET_SUCCESS);
  EXPECT_GE(statistics.messages_sent, 30u);
  EXPECT_EQ(statistics.delivered, 30u);
}

// Node 3 gives no outcomes, as when its program hangs or it is cut off. The test polls the node.
struct StalledService : Service {
  void SetUp() override {
    ASSERT_EQ(load_balancer_init(), DIST_NET_SUCCESS) << dist_net_last_error();
    node.pause();
    node.node.peer(3).answers = false;
    poll();  // publishes the changes of attaching, which would wake the program later
  }
  void TearDown() override { node.stop(); }
  void poll() { node.node.poll(monotonic_now()); }
  // Returns how many messages were accepted before the first refusal, up to `count`.
  std::uint32_t send_many(raft_node_id_t to, std::size_t size, std::uint32_t count) {
    const std::string payload(size, 'x');
    std::uint32_t sent = 0;
    while (sent < count && client.send(to, 7, payload) == DIST_NET_SUCCESS) {
      if (++sent % 10 == 0) poll();
    }
    poll();
    return sent;
  }
  dist_net_statistics_t statistics() {
    dist_net_statistics_t counted{};
    EXPECT_EQ(dist_net_get_statistics(client, &counted), DIST_NET_SUCCESS);
    return counted;
  }
  // `quota`: how many messages of that size one node may have.
  void expect_room_at_node_2(std::size_t size, std::uint32_t quota) {
    constexpr std::uint32_t kMany = 3 * kTransmitUnits;
    ASSERT_EQ(send_many(service, size, kMany), kMany) << dist_net_last_error();
    ASSERT_EQ(send_many(2, size, kMany), kMany) << dist_net_last_error();
    EXPECT_GE(statistics().delivered, 2 * kMany - quota);
    EXPECT_EQ(statistics().refused_late, 0u);

    node.node.peer(3).answers = true;
    poll();
    EXPECT_EQ(statistics().delivered, 2 * kMany);
    node.node.peer(2).answers = false;
    EXPECT_EQ(send_many(2, size, kMany), quota) << "each charge was refunded once";
  }

  const raft_node_id_t service = load_balancer_service("thumbnails");
};

TEST_F(StalledService, LeavesAHealthyNodeItsQuotaOfMessages) { expect_room_at_node_2(8, 2'048); }

TEST_F(StalledService, LeavesAHealthyNodeItsQuotaOfBytes) { expect_room_at_node_2(4'096, 128); }

TEST_F(StalledService, WakesARefusedSenderWhenItsNodesAreChosen) {
  node.node.peer(2).answers = false;
  const std::string payload(4'096, 'x');
  while (client.send(service, 7, payload) == DIST_NET_SUCCESS) continue;
  ASSERT_EQ(dist_net_error_details().reason, DIST_NET_REASON_QUOTA_BYTES);
  while (!dist_net_arm(client)) dist_net_disarm(client);
  poll();
  pollfd events{dist_net_event_fd(client), POLLIN, 0};
  EXPECT_EQ(::poll(&events, 1, 0), 1) << "no message has ended, but there is room";
  dist_net_disarm(client);
  EXPECT_EQ(client.send(service, 7, payload), DIST_NET_SUCCESS) << dist_net_last_error();
}

TEST_F(StalledService, DoesNotWakeASenderThatWasNotRefused) {
  node.node.peer(2).answers = false;
  ASSERT_EQ(client.send(service, 7, "x"), DIST_NET_SUCCESS);
  while (!dist_net_arm(client)) dist_net_disarm(client);
  poll();
  pollfd events{dist_net_event_fd(client), POLLIN, 0};
  EXPECT_EQ(::poll(&events, 1, 0), 0);
  dist_net_disarm(client);
}

}  // namespace
}  // namespace ringroad::host::test
