// Ports on interfaces of the kernel: tap, af_packet and af_xdp. The kernel's side is in a network
// namespace of this process, which needs root.
#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/pmd/drivers/port_fixture.h"
#include "tests/sanitized.h"

#ifdef RINGROAD_IS_SANITIZED
// libxdp keeps 80 bytes for each program that it loads.
extern "C" const char* __lsan_default_suppressions() { return "leak:libxdp"; }
#endif

namespace ringroad {
namespace {

class KernelPortTest : public PortTest {
 protected:
  void SetUp() override {
    PortTest::SetUp();
    if (!has_own_network) GTEST_SKIP() << "needs root, for a network namespace and a tap in it";
    if (access("/dev/net/tun", R_OK | W_OK) != 0) GTEST_SKIP() << "needs /dev/net/tun";
  }
  PortConfig tap(std::uint32_t mtu) {
    PortConfig config = config_of(PortKind::kTap, mtu);
    config.interface = "rrtap0";
    return config;
  }
};

// DPDK's tap driver has the kernel send a signal for each packet, which interrupts any wait.
bool becomes_readable(int descriptor) {
  pollfd wait{descriptor, POLLIN, 0};
  return TEMP_FAILURE_RETRY(::poll(&wait, 1, 60'000)) == 1;
}

// The kernel's end of a tap: a packet socket bound to it.
class PacketSocket {
 public:
  explicit PacketSocket(const char* interface)
      : fd_(::socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, htons(0x88b5))) {
    sockaddr_ll address{};
    address.sll_family = AF_PACKET;
    address.sll_protocol = htons(0x88b5);
    address.sll_ifindex = static_cast<int>(if_nametoindex(interface));
    EXPECT_EQ(::bind(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  }
  ~PacketSocket() { ::close(fd_); }
  bool send(const std::string& bytes) const {
    return ::send(fd_, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size());
  }
  std::string receive() const {
    if (!becomes_readable(fd_)) return "nothing came";
    std::string bytes(65'536, '\0');
    bytes.resize(static_cast<std::size_t>(::recv(fd_, bytes.data(), bytes.size(), 0)));
    return bytes;
  }

 private:
  int fd_;
};

TEST_F(KernelPortTest, TapExchangesFramesWithTheKernelAtBothMtus) {
  for (const std::uint32_t mtu : {1'500u, 9'000u}) {
    Port* port = make(tap(mtu));
    ASSERT_NE(port, nullptr);
    EXPECT_TRUE(eventually([&] { return port->is_link_up(); }));
    const PacketSocket kernel("rrtap0");
    std::vector<std::string> sent;
    for (std::uint32_t i = 0; i < 100; ++i) {
      rte_mbuf* one = packet(static_cast<std::uint16_t>(60 + i * (mtu + 14 - 60) / 99),
                             static_cast<std::uint8_t>(i));
      sent.push_back(bytes_of(one));
      ASSERT_TRUE(kernel.send(sent.back())) << std::strerror(errno);
      ASSERT_EQ(port->queue(0).transmit_burst({&one, 1}), 1) << one->data_len;
      EXPECT_TRUE(same({kernel.receive()}, {sent.back()}));
    }
    // Small bursts: the driver must not forget what was behind the first.
    EXPECT_TRUE(same(receive(*port, sent.size(), /*burst=*/3), sent));
    ports_.clear();
  }
}

TEST_F(KernelPortTest, TapMixesJumboAndShortFramesInOneBurst) {
  Port* port = make(tap(9'000));
  ASSERT_NE(port, nullptr);
  const PacketSocket kernel("rrtap0");
  std::vector<rte_mbuf*> burst;
  std::vector<std::string> sent;
  for (const std::uint16_t size :
       std::initializer_list<std::uint16_t>{100, 9'014, 9'014, 60, 1'526, 2'000, 1'527, 60}) {
    burst.push_back(packet(size, static_cast<std::uint8_t>(burst.size())));
    sent.push_back(bytes_of(burst.back()));
  }
  ASSERT_EQ(port->queue(0).transmit_burst(burst), burst.size());
  for (const std::string& bytes : sent) EXPECT_TRUE(same({kernel.receive()}, {bytes}));
}

TEST_F(KernelPortTest, TapWakesASleeper) {
  Port* port = make(tap(1'500));
  ASSERT_NE(port, nullptr);
  ASSERT_GE(port->queue(0).wait_descriptor(), 0);
  EXPECT_TRUE(port->capabilities().has_descriptor);
  receive(*port, 0);
  const PacketSocket kernel("rrtap0");
  rte_mbuf* one = packet(100, 1);
  ASSERT_TRUE(kernel.send(bytes_of(one)));
  rte_pktmbuf_free(one);
  EXPECT_TRUE(port->queue(0).arm());
  EXPECT_TRUE(becomes_readable(port->queue(0).wait_descriptor()));
  port->queue(0).disarm();
  EXPECT_EQ(receive(*port, 1).size(), 1u);
}

// Asks the kernel about an interface, or to delete it. Returns its answer behind the header.
std::string ask_of_interface(const char* name, std::uint16_t what, std::uint16_t& answered) {
  struct {
    nlmsghdr header;
    ifinfomsg link;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = what;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  if (what == RTM_DELLINK) request.header.nlmsg_flags |= NLM_F_ACK;
  request.link.ifi_index = static_cast<int>(if_nametoindex(name));
  const int fd = ::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  std::string answer(32'768, '\0');
  ssize_t size = ::send(fd, &request, sizeof request, 0);
  if (size > 0) size = ::recv(fd, answer.data(), answer.size(), 0);
  ::close(fd);
  if (size < static_cast<ssize_t>(sizeof(nlmsghdr))) return "";
  nlmsghdr header;
  std::memcpy(&header, answer.data(), sizeof header);
  answered = header.nlmsg_type;
  return answer.substr(sizeof header, static_cast<std::size_t>(size) - sizeof header);
}

// As `ip link del` does.
bool delete_interface(const char* name) {
  std::uint16_t answered = 0;
  const std::string answer = ask_of_interface(name, RTM_DELLINK, answered);
  int error = -1;
  if (answer.size() >= sizeof error) std::memcpy(&error, answer.data(), sizeof error);
  return answered == NLMSG_ERROR && error == 0;
}

// How many have asked the interface for the packets of all multicast groups.
std::uint32_t wants_of_multicast(const char* name) {
  std::uint16_t answered = 0;
  const std::string answer = ask_of_interface(name, RTM_GETLINK, answered);
  std::uint32_t wants = 0;
  rtattr one{};
  for (std::size_t at = sizeof(ifinfomsg); at + sizeof one <= answer.size();) {
    std::memcpy(&one, &answer[at], sizeof one);
    if (one.rta_type == IFLA_ALLMULTI) std::memcpy(&wants, &answer[at + sizeof one], sizeof wants);
    if (one.rta_len < sizeof one) break;
    at += RTA_ALIGN(one.rta_len);
  }
  return wants;
}

TEST_F(KernelPortTest, AfPacketLetsMulticastInWhileItRuns) {
  ASSERT_NE(make(tap(1'500)), nullptr);
  EXPECT_EQ(wants_of_multicast("rrtap0"), 0u);
  PortConfig config = config_of(PortKind::kAfPacket, 1'500);
  config.interface = "rrtap0";
  Port* port = make(config);
  ASSERT_NE(port, nullptr);
  EXPECT_EQ(wants_of_multicast("rrtap0"), 1u);
  port->stop();
  EXPECT_EQ(wants_of_multicast("rrtap0"), 0u);
}

TEST_F(KernelPortTest, ADeletedTapIsALinkThatWentDownAndWakesNobody) {
  Port* port = make(tap(1'500));
  ASSERT_NE(port, nullptr);
  ASSERT_TRUE(eventually([&] { return port->is_link_up(); }));
  const std::uint64_t changes = port->statistics().link_changes;
  // As an io loop waits: level-triggered, on an epoll descriptor around the port's.
  const int loop = ::epoll_create1(EPOLL_CLOEXEC);
  epoll_event event{};
  event.events = EPOLLIN;
  ASSERT_EQ(::epoll_ctl(loop, EPOLL_CTL_ADD, port->queue(0).wait_descriptor(), &event), 0);
  ASSERT_TRUE(delete_interface("rrtap0"));
  EXPECT_TRUE(becomes_readable(loop)) << "the loss itself wakes the loop";
  EXPECT_TRUE(eventually([&] { return !port->is_link_up(); }));
  EXPECT_EQ(port->statistics().link_changes, changes + 1);
  EXPECT_EQ(::epoll_wait(loop, &event, 1, 0), 0) << "it would spin for ever";

  // Another interface that takes the name is not this port's.
  Port* other = make(tap(1'500));
  ASSERT_NE(other, nullptr);
  ASSERT_TRUE(eventually([&] { return other->is_link_up(); }));
  const Nanos later = monotonic_now() + seconds(1);
  port->service(later);
  EXPECT_FALSE(port->is_link_up());
  rte_mbuf* one = packet(100, 1);
  EXPECT_EQ(port->queue(0).transmit_burst({&one, 1}), 0) << "the caller keeps it";
  rte_pktmbuf_free(one);
  ::close(loop);
}

TEST_F(KernelPortTest, AfPacketMeetsTapOnOneInterface) {
  for (const std::uint32_t mtu : {1'500u, 9'000u}) {
    Port* wire = make(tap(mtu));
    ASSERT_NE(wire, nullptr);
    PortConfig config = config_of(PortKind::kAfPacket, mtu);
    config.interface = "rrtap0";
    Port* port = make(config);
    ASSERT_NE(port, nullptr);
    EXPECT_TRUE(eventually([&] { return port->is_link_up(); }));
    for (auto [from, to] : {std::pair(wire, port), std::pair(port, wire)}) {
      std::vector<std::string> sent;
      for (std::uint32_t i = 0; i < 50; ++i) {
        rte_mbuf* one = packet(static_cast<std::uint16_t>(60 + i * (mtu + 14 - 60) / 49),
                               static_cast<std::uint8_t>(i));
        sent.push_back(bytes_of(one));
        ASSERT_EQ(from->queue(0).transmit_burst({&one, 1}), 1) << one->data_len;
      }
      EXPECT_TRUE(becomes_readable(to->queue(0).wait_descriptor()));
      EXPECT_TRUE(same(receive(*to, sent.size()), sent))
          << to->capabilities().kind << " mtu " << mtu;
    }
    ports_.clear();
  }
}

// The driver takes the packets of one interface queue.
TEST_F(KernelPortTest, AfXdpMeetsTapOnOneInterface) {
  Port* wire = make(tap(1'500));
  ASSERT_NE(wire, nullptr);
  PortConfig config = config_of(PortKind::kAfXdp, 1'500);
  config.interface = "rrtap0";
  auto made = make_port(config, 0, NodeId{7}, pool_);
  if (!made.ok() && mentions(made.status(), "has no driver")) GTEST_SKIP() << made.status();
  ASSERT_TRUE(made.ok()) << made.status();
  const std::unique_ptr<Port> port = *std::move(made);
  const absl::Status started = port->start();
  if (!started.ok()) GTEST_SKIP() << "this kernel does not let it: " << started;
  rte_mbuf* one = packet(200, 1);
  const std::string sent = bytes_of(one);
  ASSERT_EQ(wire->queue(0).transmit_burst({&one, 1}), 1);
  EXPECT_TRUE(becomes_readable(port->queue(0).wait_descriptor()));
  EXPECT_TRUE(same(receive(*port, 1), {sent}));

  // It copies what it receives, and counts a packet for which the node has no buffer.
  one = packet(200, 2);
  ASSERT_EQ(wire->queue(0).transmit_burst({&one, 1}), 1);
  std::vector<rte_mbuf*> all(rte_mempool_avail_count(pool_));
  ASSERT_EQ(rte_pktmbuf_alloc_bulk(pool_, all.data(), static_cast<unsigned>(all.size())), 0);
  EXPECT_TRUE(eventually(
      [&] { return receive(*port, 0).empty() && port->statistics().received_no_buffer != 0; }));
  rte_pktmbuf_free_bulk(all.data(), static_cast<unsigned>(all.size()));
}

TEST_F(KernelPortTest, FaultsNameThePortTheValueAndTheMend) {
  const auto refused = [this](const PortConfig& config, const std::string& text) {
    const auto made = make_port(config, 0, NodeId{7}, pool_);
    ASSERT_FALSE(made.ok());
    EXPECT_TRUE(mentions(made.status(), text)) << made.status();
  };
  PortConfig config = config_of(PortKind::kAfPacket, 1'500);
  config.interface = "nosuch0";
  refused(config, "port af_packet \"nosuch0\": no such interface; one of: lo");
  config.interface = "lo,fanout=1";
  refused(config, "is no interface name");
  config = tap(1'500);
  config.interface = "lo";
  refused(config, "there already");
  config.interface = "";
  refused(config, "is no interface name");
}

}  // namespace
}  // namespace ringroad
