// The udp port's sender against the kernel's sockets, on loopback.
#include <gtest/gtest.h>
#include <netinet/udp.h>
#include <poll.h>

#include <memory>

#include "dataplane/base/prng.h"
#include "dataplane/net/socket_packets.h"
#include "dataplane/system/clock.h"
#include "drivers/udp/receiver.h"
#include "drivers/udp/sender.h"

namespace ringroad::udp_port {
namespace {

// On a free port. Adds nothing if the host lacks that address.
void add_socket(std::vector<Socket>& all, const IpAddress& address) {
  SocketAddress name = socket_address({address, 0}, 0);
  socklen_t size = sizeof name;
  FileDescriptor descriptor{::socket(name.any.sa_family, SOCK_DGRAM, 0)};
  if (::bind(descriptor.get(), &name.any, size) != 0) return;
  ::getsockname(descriptor.get(), &name.any, &size);
  all.push_back({std::move(descriptor), endpoint_of(name)});
}

std::vector<std::byte> next_datagram(const Socket& socket) {
  pollfd readable{socket.descriptor.get(), POLLIN, 0};
  std::vector<std::byte> bytes(2'000);
  bytes.resize(::poll(&readable, 1, 60'000) == 1 ? ::read(readable.fd, bytes.data(), bytes.size())
                                                 : 0);
  return bytes;
}

void commit_datagram(Sender& sender, const Socket& from, const Socket& to,
                     std::span<std::byte> payload) {
  // Odd sizes come as packets, like those of another lane.
  if (payload.size() % 2 == 1) {
    std::vector<std::byte> packet(Stack::kHeadroomBytesMax);
    packet.resize(write_datagram_headers(packet, {from.local, to.local, payload}, {}));
    packet.insert(packet.end(), payload.begin(), payload.end());
    ASSERT_TRUE(sender.add_packet(packet));
    return;
  }
  const std::span<std::byte> room = sender.claim(payload.size()).first(payload.size());
  std::ranges::copy(payload, room.begin());
  sender.commit(from.local, to.local, {&room, 1});
}

TEST(UdpSender, SocketsHaveTheConfiguredDscp) {
  const auto sockets = open_frame_sockets({Ipv4Address{INADDR_LOOPBACK}, 0}, 1, 46);
  ASSERT_TRUE(sockets.ok());
  int type_of_service = 0;
  socklen_t size = sizeof type_of_service;
  ::getsockopt(sockets->front().descriptor.get(), SOL_IP, IP_TOS, &type_of_service, &size);
  EXPECT_EQ(type_of_service, 0xb8);
}

TEST(UdpSender, AnyMixOfSizesAndFamiliesArrivesUnchanged) {
  std::vector<Socket> sockets;
  add_socket(sockets, Ipv4Address{INADDR_LOOPBACK});
  add_socket(sockets, Ipv4Address{INADDR_LOOPBACK});
  add_socket(sockets, std::bit_cast<IpAddress>(in6addr_loopback));
  PortStatistics statistics;
  const auto sender = std::make_unique<Sender>(sockets, statistics);
  Prng prng{1};
  for (std::uint64_t round = 1; round <= 200; ++round) {
    std::vector<std::pair<const Socket*, std::vector<std::byte>>> sent;
    const Socket* socket = &sockets.front();
    for (std::size_t size = 1 + prng.below(1'400); sent.size() < 70;) {
      if (prng.below(round) == 0) socket = &sockets[prng.below(sockets.size())];
      if (prng.below(round) == 0) size = 1 + prng.below(prng.below(2) == 0 ? 70 : 1'400);
      std::vector<std::byte>& payload = sent.emplace_back(socket, size).second;
      for (std::byte& byte : payload) byte = static_cast<std::byte>(prng.below(256));
      commit_datagram(*sender, *socket, *socket, payload);
    }
    sender->flush();
    for (const auto& [to, payload] : sent) ASSERT_EQ(next_datagram(*to), payload) << round;
    EXPECT_EQ(statistics.packets_sent, round * sent.size());
  }
}

// Loopback queues nothing, so the test turns the limits on, and reads the reports late.
TEST(UdpSender, APeerIsHeldUntilTheKernelReportsItsMarks) {
  for (const IpAddress& address :
       {IpAddress{Ipv4Address{INADDR_LOOPBACK}}, std::bit_cast<IpAddress>(in6addr_loopback)}) {
    std::vector<Socket> sockets;
    for (int i = 0; i < 3; ++i) add_socket(sockets, address);
    if (sockets.empty()) continue;
    sockets[0].reports_marks = sockets[0].number_marks();
    const Socket &own = sockets[0], &peer = sockets[1], &other = sockets[2];
    const Socket invalid{FileDescriptor{}, {address, 0}};
    PortStatistics statistics;
    const auto sender = std::make_unique<Sender>(sockets, statistics);
    const auto receiver = std::make_unique<Receiver>(nullptr, MacAddress{});
    Backlog* const backlog = sender->backlog_of(own);
    ASSERT_NE(backlog, nullptr);
    std::array<std::byte, 1'400> payload{};
    const auto is_held = [&](const Socket& to) {
      return sender->datagrams_allowed(own.local, to.local, payload.size()) == 0;
    };
    for (int round = 0; round < 6; ++round) {
      // A failed send with a mark starts the numbers again.
      if (round % 2 == 1) commit_datagram(*sender, own, invalid, payload);
      // Nobody is held before the first report.
      int sent = 0;
      for (; sent < (round == 0 ? 16 : 10'000) && !is_held(peer); ++sent) {
        backlog->on_socket_bytes(1 << 20, monotonic_now() + seconds(600));
        commit_datagram(*sender, own, peer, payload);
        sender->flush();
      }
      EXPECT_LT(sent, 10'000) << round;
      EXPECT_FALSE(is_held(other));
      std::array<rte_mbuf*, 256> packets{};
      EXPECT_EQ(receiver->take_errors(own, backlog, packets), 0U);
      EXPECT_FALSE(is_held(peer)) << round;
    }
  }
}

// Linux refuses GSO while checksums are off. With GRO, one read returns what one call has sent.
TEST(UdpSender, ARefusalOfGsoAffectsOneAddressForAWhile) {
  std::vector<Socket> sockets;
  for (std::uint32_t i = 0; i < 3; ++i) add_socket(sockets, Ipv4Address{INADDR_LOOPBACK + i});
  ASSERT_EQ(sockets.size(), 3u);
  const Socket &own = sockets[0], &refused = sockets[1], &other = sockets[2];
  const auto set = [](const Socket& socket, int level, int name, int value) {
    ASSERT_EQ(::setsockopt(socket.descriptor.get(), level, name, &value, sizeof value), 0);
  };
  for (const Socket& socket : sockets) set(socket, SOL_UDP, UDP_GRO, 1);
  PortStatistics statistics;
  const auto sender = std::make_unique<Sender>(sockets, statistics);
  const auto uses_gso = [&](const Socket& to) {
    std::array<std::byte, 100> payload{};
    for (int i = 0; i < 2; ++i) commit_datagram(*sender, own, to, payload);
    sender->flush();
    if (next_datagram(to).size() == 2 * payload.size()) return true;
    EXPECT_EQ(next_datagram(to).size(), payload.size());
    return false;
  };

  for (int round = 0; round < 2; ++round) {
    set(own, SOL_SOCKET, SO_NO_CHECK, 1);
    EXPECT_FALSE(uses_gso(refused));
    set(own, SOL_SOCKET, SO_NO_CHECK, 0);
    EXPECT_TRUE(uses_gso(other));
    int bursts = 0;
    while (bursts < 5'000 && !uses_gso(refused)) ++bursts;
    EXPECT_EQ(bursts, 4'096);
  }
}

}  // namespace
}  // namespace ringroad::udp_port
