#include "tools/ringroad-gen/wire_limit.h"

#include <algorithm>

#include "dataplane/core/aead.h"
#include "dataplane/core/frame_sizes.h"
#include "dataplane/net/stack.h"
#include "dataplane/system/interface_speed.h"
#include "drivers/card.h"

namespace ringroad::gen {
namespace {

constexpr std::uint32_t kEthernetBytes = 14 + 4;  // a frame's header and its checksum (FCS)
constexpr std::uint32_t kBetweenFrames = 8 + 12;  // IEEE 802.3: preamble and gap
constexpr std::uint32_t kMtuLeast = 576;          // RFC 791

std::uint64_t speed_of_port(const PortConfig& port, const std::string& root) {
  if (port.kind != PortKind::kNic) return interface_speed(port.interface, root);
  std::uint64_t sum = 0;
  for (const std::string& name : port.pci_cards()) {
    if (const auto card = find_card(name, root); card.ok()) sum += card_speed(*card, root);
  }
  return sum;
}

}  // namespace

LinkFacts link_of(const NodeConfig& config, const std::string& root) {
  if (config.ports.empty()) return {};
  const PortConfig& port = config.ports.front();
  return {.bits_per_s = speed_of_port(port, root),
          .mtu = port.mtu,
          .is_shared_memory = port.kind == PortKind::kMemif,
          .header_bytes =
              static_cast<std::uint32_t>(Stack::ip_and_udp_bytes(config.local_node.bind_address)),
          .trailer_bytes = static_cast<std::uint32_t>(config.security.tls_enabled
                                                          ? trailer_bytes_of(config.security.suite)
                                                          : kChecksumBytes)};
}

double wire_msgs_per_s(const LinkFacts& link, std::uint32_t message_bytes) {
  if (link.bits_per_s == 0 || message_bytes == 0) return 0;
  const auto frame_bytes = static_cast<std::uint32_t>(
      std::min<std::size_t>(std::max(link.mtu, kMtuLeast) - link.header_bytes, kFrameBytesMax));
  const auto beside_payload = static_cast<double>(frame_overhead(link) + kBetweenFrames);
  // Frames a message: one in so many where several messages share it.
  const std::uint32_t whole_bytes = whole_bytes_max(frame_bytes, link.trailer_bytes);
  double frames = fragments_of(message_bytes, frame_bytes, link.trailer_bytes);
  if (message_bytes <= whole_bytes) {
    const std::size_t together = whole_bytes / message_bytes;
    frames = 1.0 / static_cast<double>(std::min(together, kBatchMessagesMax));
  }
  double wire_bytes = message_bytes + frames * beside_payload;
  if (message_bytes > kFirstFragmentBytesMin) {
    // Full frames have one fragment of a long message, or two of shorter ones.
    const std::size_t further_slots = message_bytes > whole_bytes ? 1 : 3;
    const auto payload = static_cast<double>(whole_bytes - further_slots * kRecordSlotBytes);
    wire_bytes = std::min(wire_bytes, message_bytes / payload * (whole_bytes + beside_payload));
  }
  return static_cast<double>(link.bits_per_s) / 8 / wire_bytes;
}

std::uint32_t frame_overhead(const LinkFacts& link) {
  return kEthernetBytes + link.header_bytes +
         static_cast<std::uint32_t>(kFrameHeaderBytes + kRecordSlotBytes) + link.trailer_bytes;
}

double wire_frames_per_s(const LinkFacts& link, std::uint32_t frame_bytes) {
  return static_cast<double>(link.bits_per_s) / 8 / (frame_bytes + kBetweenFrames);
}

}  // namespace ringroad::gen
