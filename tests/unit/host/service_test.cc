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

#include "dataplane/client/load_balancer.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/host/node_chooser.h"
#include "dataplane/system/file_descriptor.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

// As the control process of node 1 writes it, with a service on the nodes 2 and 3.
class PublishedTable {
 public:
  explicit PublishedTable(const std::string& path) {
    const FileDescriptor file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644)};
    RR_CHECK(file.valid() && ::ftruncate(file.get(), sizeof(BalanceTable)) == 0);
    void* at =
        ::mmap(nullptr, sizeof(BalanceTable), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    RR_CHECK(at != MAP_FAILED);
    table_ = static_cast<BalanceTable*>(at);
    nodes.known = nodes.usable = nodes.near = 0b111;
    nodes.schedule[0] = 1;
    nodes.schedule[1] = 2;
    nodes.schedule[2] = 3;
    nodes.schedule_length = 3;
    services.count = 1;
    services.services[0] = {"thumbnails", 0b110};
    publish();
  }
  ~PublishedTable() { ::munmap(table_, sizeof(BalanceTable)); }
  PublishedTable(const PublishedTable&) = delete;
  PublishedTable& operator=(const PublishedTable&) = delete;

  void publish() {
    table_->write(services);
    table_->write(nodes);
  }

  BalanceNodes nodes;
  BalanceServices services;

 private:
  BalanceTable* table_;
};

TEST(NodeChooser, FollowsTheTableOnceThereIsOne) {
  const TemporaryDirectory directory;
  const std::string path = directory / "node-1-balance";
  NodeChooser chooser(path);
  chooser.look(seconds(1));
  EXPECT_EQ(chooser.choose(0b110), 2);
  EXPECT_EQ(chooser.choose(0b110), 2) << "nothing else is known";
  PublishedTable table(path);
  chooser.look(seconds(2));
  EXPECT_EQ(chooser.choose(0b110), 2);
  EXPECT_EQ(chooser.choose(0b110), 3);
  EXPECT_EQ(chooser.choose(0b110), 2);
  EXPECT_EQ(chooser.choose(0), 0);
  table.nodes.near = 0b001;
  table.publish();
  EXPECT_EQ(chooser.choose(0b111), 1);
  EXPECT_EQ(chooser.choose(0b111), 1) << "near nodes first";
  EXPECT_EQ(chooser.choose(0b100), 3) << "others if no near one is among them";
  table.nodes.usable = 0b011;
  table.publish();
  EXPECT_EQ(chooser.choose(0b100), 0) << "it shall get no work";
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
  table->nodes.usable = 0b011;
  table->publish();
  EXPECT_EQ(send_ten(), (Told{{2, 10}})) << "control took node 3 out";
  table->nodes.usable = 0b111;
  table->publish();
  node.node.peer(2).connected = false;
  ASSERT_TRUE(eventually([&] { return !is_connected(2); }));
  EXPECT_EQ(send_ten(), (Told{{3, 10}})) << "its link is down";
  node.node.peer(3).connected = false;
  // The library may know it a moment later than is_connected().
  EXPECT_TRUE(eventually([&] { return client.send(service, 7, "x") == DIST_NET_NOT_CONNECTED; }));

  EXPECT_EQ(client.send(load_balancer_service("resizing"), 7, "x"), DIST_NET_NO_SUCH_NODE);
  EXPECT_STREQ(dist_net_last_error(), "DIST_NET_NO_SUCH_NODE: no node has the service resizing");
  EXPECT_EQ(client.send(service + 63, 7, "x"), DIST_NET_NO_SUCH_NODE) << "nobody named it";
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

// A program that asks for more than there is harms nobody.
TEST(NodeChooser, ChoosesNoNodeThatDoesNotExist) {
  const TemporaryDirectory directory;
  PublishedTable table(directory / "node-1-balance");
  table.nodes.usable = ~std::uint64_t{0};
  table.publish();
  NodeChooser chooser(directory / "node-1-balance");
  chooser.look(seconds(1));
  EXPECT_EQ(chooser.choose(std::uint64_t{1} << 63), 0);
}

}  // namespace
}  // namespace ringroad::host::test
