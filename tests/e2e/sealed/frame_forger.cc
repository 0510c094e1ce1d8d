// Somebody else on the network of a test: sends false frames to nodes 1 and 2 over a port of the
// fabric that the test has started, to each in the name of the other.
//
//   frame_forger --socket FABRIC --id N [--rate R]
//
// In turn hellos, handshake frames and encrypted frames. It knows what anybody there can know, the
// nodes' addresses, but neither their sessions nor their secrets. Prints "sends" after the first
// 20,000, and how many it sent when SIGTERM ends it.
#include <signal.h>
#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <span>
#include <string>
#include <thread>

#include "dataplane/base/prng.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/frame_seal.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/net/packet_writer.h"
#include "dataplane/net/stack.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/command_line.h"
#include "drivers/factory.h"
#include "drivers/memif/interface.h"

namespace ringroad {
namespace {

constexpr std::uint16_t kPort = 8'801;
constexpr std::uint32_t kNetwork = 0x0a4d0000;  // 10.77.0.0: the last byte is the node
constexpr Nanos kTurn = microseconds(500);
constexpr std::int64_t kFirstFrames = 20'000;

volatile sig_atomic_t stopped = 0;

class Forger {
 public:
  explicit Forger(std::uint16_t port) : mac_(default_mac(0, NodeId{port})) {}

  // The next packet. It stays until the call after.
  memif::TransmitBuffer make() {
    const std::uint16_t to = count_ % 2 == 0 ? 1 : 2;
    const std::uint16_t from = to == 1 ? 2 : 1;
    FrameHeader header{};
    header.source_node = from;
    header.destination_node = to;
    header.source_session = any_session();
    std::size_t size = 0;
    switch (count_++ / 2 % 3) {
      case 0:
        size = write_hello(header);
        break;
      case 1:
        size = write_handshake(header);
        break;
      default:
        size = write_encrypted(header);
    }
    write_headers(from, to, size);
    return {packet_.data(), static_cast<std::uint32_t>(Stack::kHeadroomBytes + size)};
  }

 private:
  std::uint32_t any_session() { return 1 + static_cast<std::uint32_t>(prng_.below(0xffffffff)); }
  std::span<std::byte> frame() { return std::span(packet_).subspan(Stack::kHeadroomBytes); }
  void fill(std::span<std::byte> bytes) {
    for (std::byte& byte : bytes) byte = std::byte(prng_.next());
  }

  std::size_t close(FrameDraft& draft, const FrameHeader& header) {
    const std::size_t size = draft.finish(header);
    checksum_.close(frame().first(size), {});
    return size;
  }
  std::size_t write_hello(FrameHeader header) {
    header.kind = static_cast<std::uint8_t>(FrameKind::kHello);
    header.packet_number = kFeatures | kHelloNoSecret << kFeatureBits;
    HelloRecord record;
    record.message_bytes_max = 65'536;
    record.message_fragments_max = 56;
    record.frame_bytes_max = 1'472;
    FrameDraft draft(frame().data(), kFrameBytesMaxLeast, kChecksumBytes);
    draft.add(record);
    return close(draft, header);
  }
  std::size_t write_handshake(FrameHeader header) {
    header.kind = static_cast<std::uint8_t>(FrameKind::kHandshake);
    header.destination_session = any_session();
    const std::size_t bytes = kRecordSlotBytes + prng_.below(kHandshakeBytesMax - kRecordSlotBytes);
    FrameDraft draft(frame().data(), kFrameBytesMaxLeast, kChecksumBytes);
    fill(frame().subspan(kFrameHeaderBytes, bytes));
    draft.take_payload(bytes);
    return close(draft, header);
  }
  std::size_t write_encrypted(FrameHeader header) {
    const std::size_t size = 64 + prng_.below(1'000);
    fill(frame().first(size));
    header.version = kFrameVersion;
    header.kind = static_cast<std::uint8_t>(FrameKind::kData);
    header.key_epoch = static_cast<std::uint8_t>(1 + prng_.below(255));
    header.destination_session = any_session();
    header.record_slots = 1;
    header.packet_number = prng_.below(1'000'000);
    header.frame_bytes = static_cast<std::uint32_t>(size);
    store_record(frame().data(), header);
    return size;
  }

  // Only the MAC address is its own: with another node's, it would take that node's packets.
  void write_headers(std::uint16_t from, std::uint16_t to, std::size_t frame_bytes) {
    const std::size_t datagram = udp::kBytes + frame_bytes;
    const std::span<std::byte> packet(packet_);
    write_ethernet(packet, default_mac(0, NodeId{to}), mac_, ethernet::kTypeIpv4, 0);
    write_ipv4(packet.subspan(ethernet::kBytes), Ipv4Address{kNetwork + from},
               Ipv4Address{kNetwork + to}, ipv4::kProtocolUdp, ipv4::kBytes + datagram);
    const std::span<std::byte> header = packet.subspan(ethernet::kBytes + ipv4::kBytes);
    store_be<std::uint16_t>(&header[udp::kSourcePort], kPort);
    store_be<std::uint16_t>(&header[udp::kDestinationPort], kPort);
    store_be<std::uint16_t>(&header[udp::kLength], static_cast<std::uint16_t>(datagram));
    store_be<std::uint16_t>(&header[udp::kChecksum], 0);
  }

  const MacAddress mac_;
  Prng prng_{1};
  ChecksumSeal checksum_{best_kernels()};
  std::array<std::byte, 1'514> packet_{};
  std::uint64_t count_ = 0;
};

int run(const memif::Config& config, std::int64_t rate) {
  auto made = memif::Interface::create(config);
  if (!made.ok()) {
    std::fprintf(stderr, "frame_forger: %s\n", std::string(made.status().message()).c_str());
    return 1;
  }
  memif::Interface& port = **made;
  Forger forger(static_cast<std::uint16_t>(config.id));
  std::int64_t sent = 0;
  Nanos begun = kNever;
  for (Nanos deadline = monotonic_now(); stopped == 0; deadline = deadline + kTurn) {
    const Nanos now = monotonic_now();
    (void)port.service(now);
    if (port.is_connected()) {
      if (begun == kNever) begun = now;
      // Frames without room in the ring go in the next turn. A turn is bounded: in a slow build
      // the backlog only grows, and a signal would go unnoticed.
      const std::int64_t due =
          std::min((now - begun).count / 1'000 * rate / 1'000'000, sent + 1'000);
      for (; sent < due; ++sent) {
        const memif::TransmitBuffer packet = forger.make();
        if (port.transmit({&packet, 1}) == 0) break;
        if (sent + 1 == kFirstFrames) std::printf("sends\n");
      }
    }
    // Returns at once when the deadline is past.
    std::this_thread::sleep_for(std::chrono::nanoseconds((deadline - monotonic_now()).count));
  }
  std::printf("sent %" PRId64 " in %.1f s\n", sent,
              begun == kNever ? 0.0 : static_cast<double>((monotonic_now() - begun).count) / 1e9);
  return 0;
}

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  ringroad::memif::Config config;
  std::int64_t rate = 50'000;
  ringroad::args::App app("false frames for a test's nodes");
  app.add_option("--socket", config.socket_path, "the test's fabric")->required();
  app.add_option("--id", config.id, "the port to send from")->required();
  app.add_option("--rate", rate, "frames a second")->check(ringroad::args::range(1, 1'000'000));
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGTERM, [](int) { ringroad::stopped = 1; });
  setvbuf(stdout, nullptr, _IOLBF, 0);
  return ringroad::run(config, rate);
}
