// Packets of a port that copies only the headers of long ones: who gets the rest where it lies.
#include <gtest/gtest.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <vector>

#include "dataplane/core/frame_codec.h"
#include "dataplane/node/node_wire.h"
#include "tests/pmd/node/buffer_pool.h"
#include "tests/unit/net/packets.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kPacketBytesMax = 2'000;

class LeavingPort final : public SingleQueuePort {
 public:
  explicit LeavingPort(rte_mempool* pool) : pool_(pool) { capabilities_.mtu = kPacketBytesMax; }

  test::Packet next;

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override {
    out[0] = rte_pktmbuf_alloc(pool_);
    char* const to = rte_pktmbuf_append(out[0], static_cast<std::uint16_t>(next.size()));
    std::memset(to, 0xee, next.size());  // of an earlier packet
    std::memcpy(to, next.data(), kSealedHeadBytes);
    rest_ = reinterpret_cast<const std::byte*>(next.data()) + kSealedHeadBytes;
    return 1;
  }
  std::span<const std::byte* const> rests() const override { return {&rest_, 1}; }
  std::uint16_t transmit_burst(std::span<rte_mbuf*>) override { return 0; }
  int wait_descriptor() const override { return -1; }
  bool arm() override { return false; }
  void disarm() override {}
  PortStatistics statistics() const override { return {}; }
  absl::Status start() override { return absl::OkStatus(); }
  void stop() override {}
  std::uint32_t service(Nanos) override { return 0; }
  bool is_link_up() const override { return true; }
  MacAddress mac() const override { return test::kOurMac; }
  const PortCapabilities& capabilities() const override { return capabilities_; }

 private:
  rte_mempool* const pool_;
  PortCapabilities capabilities_;
  const std::byte* rest_ = nullptr;
};

std::string frame_of(FrameKind kind, std::uint8_t key_epoch) {
  std::string frame(1'100, 'x');
  const FrameHeader header{
      .version = kFrameVersion, .kind = static_cast<std::uint8_t>(kind), .key_epoch = key_epoch};
  std::memcpy(frame.data(), &header, sizeof header);
  return frame;
}

TEST(Wire, OnlyEncryptedDataIsLeftToLinks) {
  const BufferPool pool("wire_test", 127, kPacketBytesMax);
  LeavingPort port(pool);
  Wire wire(port, port, pool, test::our_config());
  const auto is_left = [&](const std::string& frame) {
    port.next = test::udp_packet(frame);
    bool has_rest = false;
    wire.receive(test::kStart, [&](rte_mbuf* packet, const Inbound& inbound,
                                   std::optional<std::uint32_t>, const std::byte* rest) {
      has_rest = rest != nullptr;
      EXPECT_EQ(inbound.kind, Inbound::Kind::kFrame);
      const std::size_t there = has_rest ? kFrameHeaderBytes : frame.size();
      EXPECT_EQ(inbound.payload.size(), frame.size());
      EXPECT_EQ(std::memcmp(inbound.payload.data(), frame.data(), there), 0);
      rte_pktmbuf_free(packet);
    });
    return has_rest;
  };
  const std::string data = frame_of(FrameKind::kData, 2);
  EXPECT_FALSE(is_left(data)) << "its headers are not known yet";
  EXPECT_TRUE(is_left(data));
  EXPECT_FALSE(is_left(frame_of(FrameKind::kData, 0))) << "not encrypted";
  for (const FrameKind kind : {FrameKind::kHello, FrameKind::kHandshake, FrameKind::kBeacon}) {
    EXPECT_FALSE(is_left(frame_of(kind, 2))) << "read by others";
  }
  EXPECT_TRUE(is_left(data));
}

}  // namespace
}  // namespace ringroad
