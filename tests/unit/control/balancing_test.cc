// Balancing between programs and control: the published table, and the use of programs' results.
// Both ends in one process, joined by the real file and socket.
#include <grp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "control/balance/balancing.h"
#include "control/balance/machine_load.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/prng.h"
#include "dataplane/client/balance_source.h"
#include "dataplane/client/load_balancer.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/unix_listener.h"
#include "dataplane/system/unix_socket.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

using client::BalanceSource;
using client::BalanceThread;

class BalancingTest : public testing::Test {
 protected:
  BalancingTest() {
    config_.local_node.node_id = NodeId{1};
    config_.cluster_nodes = peers({2, 3});
    config_.host.socket = directory_ / "node-1.sock";
    config_.balance.slow_start_ms = 0;
    start();
  }

  static std::vector<PeerConfig> peers(std::initializer_list<std::uint16_t> ids) {
    std::vector<PeerConfig> configured;
    for (const std::uint16_t id : ids) configured.emplace_back().node_id = NodeId{id};
    return configured;
  }
  void start() {
    balancing_.reset();
    balancing_ = std::make_unique<Balancing>(config_, services_, log_);
    balancing_->start();
    (void)balancing_->measure({.links_up = 0b110});
    tick();
  }
  void tick() {
    now_ = now_ + milliseconds(100);
    balancing_->tick(now_);
  }
  // The program's results have reached control.
  void tell(BalanceSource& source) {
    told_ = told_ + seconds(1);
    source.maintain(monotonic_now() + told_);
    tick();
  }

  struct Services : ServiceLister {
    std::shared_ptr<const ServiceList> services() const override { return list; }

    std::shared_ptr<const ServiceList> list = std::make_shared<ServiceList>(
        ServiceList{{"thumbnails", {{10, NodeId{1}, "first"}, {11, NodeId{3}, "second"}}},
                    {"db", {{20, NodeId{3}, "only"}}}});
  };

  TemporaryDirectory directory_;
  NodeConfig config_;
  Services services_;
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  std::unique_ptr<Balancing> balancing_;
  Nanos now_ = seconds(1'000), told_;
};

TEST_F(BalancingTest, ProgramsChooseByThePublishedTable) {
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  BalanceThread thread(source, 1);
  std::array<int, 4> counts{};
  for (int i = 0; i < 30; ++i) ++counts[thread.choose(BalanceAlgorithm::kRoundRobin, nullptr, 0)];
  EXPECT_EQ(counts, (std::array<int, 4>{0, 10, 10, 10}));
  balancing_->order(NodeId{2}, 1, true, 1);
  tick();
  for (int i = 0; i < 20; ++i) ++counts[thread.choose(BalanceAlgorithm::kRoundRobin, nullptr, 0)];
  EXPECT_EQ(counts, (std::array<int, 4>{0, 20, 10, 20}));
  EXPECT_NE(thread.services().find("thumbnails").word, 0u);
  EXPECT_EQ(thread.services().find("thumb").word, 0u);
}

// A request each, all at once. Nobody has reported anything yet.
TEST_F(BalancingTest, ThreadsOfAProgramFillTheZoneTogetherAndThenGoBeyond) {
  config_.local_node.zone = "a";
  config_.cluster_nodes[0].zone = "b";
  config_.cluster_nodes[1].zone = "c";
  start();
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  std::vector<std::unique_ptr<BalanceThread>> threads;
  std::array<int, 4> counts{};
  Prng seeds{1};
  for (int i = 0; i < 64; ++i) {
    threads.push_back(std::make_unique<BalanceThread>(source, seeds.next()));
    ++counts[threads.back()->choose(BalanceAlgorithm::kRoundRobin, nullptr, 0)];
    if (i != 3) continue;
    EXPECT_EQ(counts[1], 4) << "as long as the near node has few requests";
  }
  for (const std::size_t node : {1u, 2u, 3u}) EXPECT_GE(counts[node], 10) << "node " << node;
}

TEST_F(BalancingTest, AfterAChoiceIsTakenBackAllThreadsPreferOtherNodes) {
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  source.maintain(monotonic_now() + seconds(3'600));  // so the moment does not end by itself
  BalanceThread thread(source, 1), other(source, 2);
  const std::size_t node = thread.choose(BalanceAlgorithm::kLeastLoaded, nullptr, 0) - 1;
  thread.take_back(node);
  EXPECT_EQ(thread.caller().outstanding(node), 0u);
  EXPECT_EQ(source.results().take_news(node).failures, 0u);
  for (BalanceThread* one : {&thread, &other}) {
    EXPECT_EQ(one->caller().candidates(), 0b111 & ~balance_bit(node));
  }
}

TEST_F(BalancingTest, ControlSumsUpWhatProgramsReport) {
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  auto thread = std::make_unique<BalanceThread>(source, 1);
  for (int i = 0; i < 30; ++i) {
    const std::uint32_t node = thread->choose(BalanceAlgorithm::kLeastLoaded, nullptr, 0);
    thread->report(node - 1, true, 1'000'000);
  }
  thread.reset();  // the counts of a thread that ended stay
  tell(source);
  EXPECT_EQ(balancing_->counts().decisions[1], 30u);
  EXPECT_EQ(balancing_->programs(), 1u);
  EXPECT_GT(balancing_->balancer().status(NodeId{2}).latency_ns, 0);
  BalanceThread another(source, 2);
  for (int i = 0; i < 3; ++i) another.report(2, false, 0);
  tell(source);
  EXPECT_EQ(balancing_->balancer().status(NodeId{3}).health, NodeHealth::kOut);
}

TEST_F(BalancingTest, ProgramsGoOnWithANewControlProcess) {
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  BalanceThread thread(source, 1);
  const BalanceFile* const table = source.table();
  const std::uint64_t version = table->nodes.version();
  EXPECT_NE(thread.choose(BalanceAlgorithm::kRoundRobin, nullptr, 0), 0u);
  start();
  EXPECT_GT(table->nodes.version(), version);
  EXPECT_NE(thread.choose(BalanceAlgorithm::kConsistentHash, "key", 3), 0u);
  // Somebody removed the file: the next control process makes another.
  std::filesystem::remove(host::balance_file(config_.host.socket));
  start();
  tell(source);
  EXPECT_NE(source.table(), table);
  EXPECT_EQ(thread.caller().nodes().version, source.table()->nodes.version());
  EXPECT_NE(thread.choose(BalanceAlgorithm::kConsistentHash, "key", 3), 0u);
}

TEST_F(BalancingTest, AnInstanceKeepsItsPlaceWithANewControlProcess) {
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  BalanceThread thread(source, 1);
  const auto choose = [&] {
    return thread.choose(thread.services().find("thumbnails"), BalanceAlgorithm::kRoundRobin,
                         {.among = 0b100, .outstanding_max = 1}, nullptr, 0);
  };
  const ChosenInstance open = choose();
  ASSERT_EQ(open.type, kServiceMessageTypes + 11);
  services_.list =
      std::make_shared<ServiceList>(ServiceList{{"thumbnails", {{11, NodeId{3}, "second"}}}});
  start();
  EXPECT_EQ(thread.services().find("db").word, 0u);
  EXPECT_EQ(balancing_->balancer().services().instances("thumbnails").at(0).name, "second");
  EXPECT_EQ(choose().node, 0u) << "its request is still open";
  thread.report(open, true, 1'000);
  EXPECT_EQ(choose().place, open.place);
}

TEST_F(BalancingTest, AllServicesThatCanBeRegisteredAreChosenAndReported) {
  const auto list = std::make_shared<ServiceList>();
  for (std::uint32_t slot = 0; slot < kServiceSlots; ++slot) {
    (*list)["team-" + std::to_string(slot)] = {{slot, NodeId{2}, "one"}};
  }
  services_.list = list;
  tick();
  BalanceSource source(config_.host.socket);
  ASSERT_EQ(source.open(), DIST_NET_SUCCESS);
  BalanceThread thread(source, 1);
  for (const auto& [name, instances] : *list) {
    const ChosenInstance chosen =
        thread.choose(thread.services().find(name), BalanceAlgorithm::kRoundRobin, {}, nullptr, 0);
    ASSERT_EQ(chosen.type, kServiceMessageTypes + instances.front().slot) << name;
    thread.report(chosen, true, 1'000);
  }
  const auto reported = [&] {
    std::uint64_t sum = 0;
    for (const ServiceCounts& service : balancing_->counts().services) sum += service.successes;
    return sum;
  };
  for (int i = 0; i < 100 && reported() < kServiceSlots; ++i) tell(source);
  EXPECT_EQ(reported(), kServiceSlots);
  EXPECT_EQ(balancing_->counts().services.size(), ServiceBalancer::kCountedMax + 1);
}

TEST_F(BalancingTest, TheTableIsOnlyForThoseWhoMayAttachAndTheyCannotWriteIt) {
  const auto mode = [&] {
    struct stat status{};
    EXPECT_EQ(::stat(host::balance_file(config_.host.socket).c_str(), &status), 0);
    return status.st_mode & 0777;
  };
  EXPECT_EQ(mode(), 0600u);
  const group* own = ::getgrgid(::getegid());
  ASSERT_NE(own, nullptr);
  config_.host.group = own->gr_name;
  start();
  EXPECT_EQ(mode(), 0640u) << "also the file of an earlier control process";
}

TEST_F(BalancingTest, AFileOfAnotherSizeIsReplacedAndNotShortened) {
  const std::string path = host::balance_file(config_.host.socket);
  balancing_.reset();
  std::filesystem::resize_file(path, sizeof(BalanceFile) + 4'096);
  std::ifstream old(path);
  start();
  old.seekg(0, std::ios::end);
  EXPECT_EQ(static_cast<std::size_t>(old.tellg()), sizeof(BalanceFile) + 4'096);
  EXPECT_EQ(std::filesystem::file_size(path), sizeof(BalanceFile));
}

TEST_F(BalancingTest, HearsAsManyProgramsOfOneUserAsANodeTakes) {
  const auto address = unix_address(host::balance_socket(config_.host.socket));
  std::vector<FileDescriptor> sockets;
  while (sockets.size() < kProgramsMax) {
    sockets.push_back(connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK));
    if (sockets.size() % 32 == 0) tick();
  }
  EXPECT_EQ(balancing_->programs(), kProgramsMax);
}

TEST_F(BalancingTest, GarbageEndsTheConnectionAndChangesNothing) {
  const auto address = unix_address(host::balance_socket(config_.host.socket));
  const FileDescriptor socket = connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK);
  ASSERT_TRUE(socket.valid());
  host::BalanceReport report;
  report.rows[report.count++] = {
      .place = host::kNodePlaces + 1, .failures = ~0U, .failures_in_row = ~0U};
  for (const std::uint32_t place : {0U, 63U, host::kNodePlaces - 1, host::kNodePlaces + 64, ~0U}) {
    report.rows[report.count++] = {.key = 7, .place = place, .failures = 3, .failures_in_row = 3};
  }
  const auto bytes = std::as_bytes(std::span{&report, 1}).first(report.bytes_with(report.count));
  ASSERT_EQ(send_bytes(socket.get(), bytes, {}), SocketResult::kDone);
  tick();
  EXPECT_EQ(balancing_->programs(), 1u);
  EXPECT_EQ(balancing_->balancer().status(NodeId{2}).health, NodeHealth::kUp);
  for (const ServiceCounts& service : balancing_->counts().services)
    EXPECT_EQ(service.failures, 0u);
  ASSERT_EQ(send_bytes(socket.get(), bytes.first(100), {}), SocketResult::kDone);
  tick();
  EXPECT_EQ(balancing_->programs(), 0u);
}

// The C functions find one node for the whole process, so one case has them all.
class LoadBalancerTest : public BalancingTest {
 protected:
  using Chosen = std::array<int, 4>;

  // How often each node was chosen; [0]: choices without a node.
  static Chosen choose(const load_balancer_request_t& request, std::uint32_t times) {
    std::vector<raft_node_id_t> nodes(times);
    const std::uint32_t count = load_balancer_select(&request, nodes.data(), times);
    Chosen chosen{static_cast<int>(times - count)};
    for (std::uint32_t i = 0; i < count; ++i) ++chosen[nodes[i]];
    return chosen;
  }
  void drain_all(bool draining) {
    for (std::uint16_t id = 1; id <= 3; ++id) balancing_->order(NodeId{id}, 1, draining, 1);
    tick();
  }

  void work_for_a_service_goes_to_its_nodes();
  void an_instance_is_chosen_with_its_message_type();
  void a_failing_service_leaves_another_on_its_node_alone();
  void the_caller_excludes_and_weighs_nodes();
  void a_key_has_one_node_however_it_is_asked_for();
  void work_that_needs_consensus_goes_where_a_majority_is();
  void a_choice_is_explained();
  void a_choice_is_taken_back();
  void without_a_healthy_node_the_error_says_so();
};

TEST_F(LoadBalancerTest, MeetsEachRequest) {
  ::setenv("RINGROAD_RUNTIME_DIR", directory_.path().c_str(), 1);
  std::ofstream(config_.host.socket).put('\n');  // the node is here
  ASSERT_EQ(load_balancer_init(), DIST_NET_SUCCESS) << dist_net_last_error();
  work_for_a_service_goes_to_its_nodes();
  the_caller_excludes_and_weighs_nodes();
  a_key_has_one_node_however_it_is_asked_for();
  work_that_needs_consensus_goes_where_a_majority_is();
  a_choice_is_explained();
  without_a_healthy_node_the_error_says_so();
  a_choice_is_taken_back();
  an_instance_is_chosen_with_its_message_type();
  a_failing_service_leaves_another_on_its_node_alone();
}

void LoadBalancerTest::an_instance_is_chosen_with_its_message_type() {
  load_balancer_request_t request{};
  load_balancer_instance_t instance{};
  EXPECT_EQ(load_balancer_select_instances(&request, &instance, 1), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_INVALID_ARGUMENT);
  request.service = "db";
  request.outstanding_max = 1;
  ASSERT_EQ(load_balancer_select_instances(&request, &instance, 1), 1u);
  EXPECT_EQ(instance.node, 3u);
  EXPECT_EQ(instance.message_type, kServiceMessageTypes + 20);
  load_balancer_instance_t none{};
  for (const auto* other : {&none, static_cast<load_balancer_instance_t*>(nullptr)}) {
    load_balancer_report_instance_result(other, true, 1);
  }
  EXPECT_EQ(load_balancer_select_instances(&request, &none, 1), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
  load_balancer_take_instance_back(&instance);
  ASSERT_EQ(load_balancer_select_instances(&request, &instance, 1), 1u);
  load_balancer_report_instance_result(&instance, true, 1'000);
  std::array<char, 1'024> text{};
  load_balancer_explain(&request, text.data(), text.size());
  EXPECT_NE(std::string{text.data()}.find(std::to_string(instance.message_type)),
            std::string::npos);
  request.except = LOAD_BALANCER_NODE(3);
  EXPECT_EQ(load_balancer_select_instances(&request, &instance, 1), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_NOT_CONNECTED);
}

// With the functions that name only a node.
void LoadBalancerTest::a_failing_service_leaves_another_on_its_node_alone() {
  std::thread([] {  // without the requests that the other cases have left open
    const load_balancer_request_t failing{.service = "thumbnails"}, db{.service = "db"};
    for (int i = 0; i < 6; ++i) {
      raft_node_id_t node = 0;
      ASSERT_EQ(load_balancer_select(&failing, &node, 1), 1u);
      load_balancer_report_request_result(node, node != 3, 1'000);
    }
    EXPECT_EQ(choose(failing, 10), (Chosen{0, 10, 0, 0}));
    EXPECT_EQ(choose(db, 10), (Chosen{0, 0, 0, 10}));
    EXPECT_EQ(choose({.among = LOAD_BALANCER_NODE(3)}, 1), (Chosen{0, 0, 0, 1}));
  })
      .join();
}

void LoadBalancerTest::work_for_a_service_goes_to_its_nodes() {
  load_balancer_request_t request{};
  request.service = "thumbnails";
  EXPECT_EQ(choose(request, 6), (Chosen{0, 3, 0, 3}));
  request.service = "resizing";
  EXPECT_EQ(choose(request, 6), (Chosen{6}));
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_NO_SUCH_NODE);
}

void LoadBalancerTest::the_caller_excludes_and_weighs_nodes() {
  load_balancer_request_t request{};
  request.except = LOAD_BALANCER_NODE(1);
  EXPECT_EQ(choose(request, 6), (Chosen{0, 0, 3, 3}));
  std::array<float, kNodesMax> weights;
  weights.fill(1);
  weights[2] = 2;
  request.weights = weights.data();
  EXPECT_EQ(choose(request, 6), (Chosen{0, 0, 2, 4}));
  weights[2] = 0;
  EXPECT_EQ(choose(request, 6), (Chosen{6}));
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_INVALID_ARGUMENT);
}

void LoadBalancerTest::a_key_has_one_node_however_it_is_asked_for() {
  constexpr std::uint32_t kCount = 8;
  constexpr std::array<std::uint64_t, kCount> kKeys = {1, 2, 3, 4, 5, 6, 7, 8};
  load_balancer_request_t request{};
  request.algorithm = LOAD_BALANCER_CONSISTENT_HASH;
  request.session_keys = kKeys.data();
  request.key_len = sizeof kKeys[0];
  std::array<raft_node_id_t, kCount> nodes{};
  ASSERT_EQ(load_balancer_select(&request, nodes.data(), kCount), kCount);
  for (std::size_t i = 0; i < kCount; ++i) {
    EXPECT_EQ(nodes[i], load_balancer_select_node(LOAD_BALANCER_CONSISTENT_HASH, &kKeys[i], 8));
  }
}

void LoadBalancerTest::a_choice_is_explained() {
  load_balancer_request_t request{};
  request.except = LOAD_BALANCER_NODE(2);
  std::array<char, 4'096> text{};
  const std::size_t length = load_balancer_explain(&request, text.data(), text.size());
  const std::string all = text.data();
  EXPECT_EQ(length, all.size());
  EXPECT_NE(all.find("\n*    1"), std::string::npos) << all;
  EXPECT_NE(all.find("\n     2"), std::string::npos) << all;
  EXPECT_NE(all.find("; weights"), std::string::npos) << all;
  EXPECT_EQ(load_balancer_explain(&request, text.data(), 8), length) << "of the whole text";
  EXPECT_EQ(std::string{text.data()}, all.substr(0, 7));
}

void LoadBalancerTest::a_choice_is_taken_back() {
  std::thread([] {  // without the requests that the other cases have left open
    load_balancer_request_t request{};
    request.among = LOAD_BALANCER_NODE(2);
    request.outstanding_max = 1;
    for (int i = 0; i < 10; ++i) {  // more than the failures that would take it out
      EXPECT_EQ(choose(request, 2), (Chosen{1, 0, 1, 0}));
      load_balancer_take_back(2);
    }
  })
      .join();
}

void LoadBalancerTest::without_a_healthy_node_the_error_says_so() {
  drain_all(true);
  for (int algorithm = 0; algorithm < 5; ++algorithm) {
    // A key without a session, which a draining node would keep.
    EXPECT_EQ(load_balancer_select_node(algorithm, "new", 3), 0u) << algorithm;
    EXPECT_EQ(dist_net_error_details().error, DIST_NET_NOT_CONNECTED);
    EXPECT_NE(std::string{dist_net_last_error()}.find("no healthy node is left"),
              std::string::npos);
  }
  drain_all(false);
  EXPECT_NE(load_balancer_select_node(LOAD_BALANCER_ROUND_ROBIN, nullptr, 0), 0u);
}

void LoadBalancerTest::work_that_needs_consensus_goes_where_a_majority_is() {
  load_balancer_request_t request{};
  request.flags = LOAD_BALANCER_NEEDS_CONSENSUS;
  std::array<raft_node_id_t, 6> nodes{};
  EXPECT_EQ(load_balancer_select(&request, nodes.data(), 6), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_NO_CONSENSUS);
  EXPECT_NE(std::string{dist_net_last_error()}.find("no majority"), std::string::npos);
  balancing_->set_quorum(0b110);
  tick();
  ASSERT_EQ(load_balancer_select(&request, nodes.data(), 6), 6u) << dist_net_last_error();
  EXPECT_EQ(std::ranges::count(nodes, 2u), 3);
  EXPECT_EQ(std::ranges::count(nodes, 3u), 3);
  request.among = LOAD_BALANCER_NODE(1);
  EXPECT_EQ(load_balancer_select(&request, nodes.data(), 1), 0u) << "it is on the other side";
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_NO_CONSENSUS);
  request.flags = 0;
  EXPECT_EQ(load_balancer_select(&request, nodes.data(), 1), 1u) << "other work may go there";
  request.flags = 2;
  EXPECT_EQ(load_balancer_select(&request, nodes.data(), 1), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_INVALID_ARGUMENT);
}

TEST(MachineLoad, ComesFromTheMachinesOwnFiles) {
  const TemporaryDirectory directory;
  std::filesystem::create_directory(directory / "proc");
  const auto write = [&](const char* name, const char* text) {
    std::ofstream(directory / (std::string{"proc/"} + name)) << text;
  };
  write("stat", "cpu  100 0 100 700 100 0 0 0 0 0\ncpu0 1 1 1 1\n");
  write("loadavg", "0.20 0.18 0.12 100001/120000 11206\n");
  write("meminfo", "MemTotal:       1000 kB\nMemFree:  10 kB\nMemAvailable:    250 kB\n");
  MachineLoadReader reader(directory.path());
  EXPECT_EQ(reader.read().cpu, 0.0f) << "one look tells no rate";
  write("stat", "cpu  400 0 200 1200 200 0 0 0 0 0\n");
  const MachineLoad load = reader.read();
  EXPECT_FLOAT_EQ(load.cpu, 0.4f);
  EXPECT_FLOAT_EQ(load.memory, 0.75f);
  EXPECT_GT(load.queue_depth, 90'000u) << "those that wait for a CPU";
}

TEST_F(BalancingTest, OrdersReachOtherNodes) {
  config_.host.socket = directory_ / "node-2.sock";
  config_.local_node.node_id = NodeId{2};
  config_.cluster_nodes = peers({1, 3});
  Balancing other(config_, services_, log_);
  NodeTable table(NodeId{2}, {}, now_);
  const auto send_to_other = [&] {
    const auto fields = encode(NodeRecord{.balance = balancing_->measure({})});
    table.at(NodeId{1}).record = decode_record(NodeId{1}, fields).value();
    now_ = now_ + milliseconds(1);
    table.at(NodeId{1}).told = now_;
    other.read(table, now_, 1'000);
  };
  for_each_node(kEveryNode, [&](NodeId node) { balancing_->order(node, 0.25f, false, 1'000); });
  balancing_->order(NodeId{3}, 0.5f, false, 1'000);
  send_to_other();
  EXPECT_EQ(other.balancer().status(NodeId{3}).weight, 0.5f) << "the latest order goes first";
  for (std::size_t i = 0; i < kNodesMax / kOrdersToldMax; ++i) send_to_other();
  for_each_node(kEveryNode, [&](NodeId node) { EXPECT_NE(other.order_of(node).when_ms, 0); });

  constexpr std::int64_t kNextYearMs = std::int64_t{365} * 86'400'000;
  balancing_->order(NodeId{3}, 0.75f, false, kNextYearMs);
  send_to_other();
  other.read(table, now_ + NodeTable::kFresh, kNextYearMs);
  EXPECT_EQ(other.balancer().status(NodeId{3}).weight, 0.5f) << "by a wrong clock, and long ago";
}

}  // namespace
}  // namespace ringroad::control
