#include "control/core/beacon.h"

#include <array>

#include "control/core/message_head.h"
#include "dataplane/base/name.h"

namespace ringroad::control {
namespace {

constexpr std::uint32_t kBeaconMagic = 0x43425252;  // "RRBC"
constexpr std::size_t kTextsAt = 48;

template <typename C, Coded<Beacon> B>
void code(C& c, B& beacon) {
  code_constant(c, kBeaconMagic);
  code_constant<std::uint16_t>(c, 1);
  c.number(beacon.flags);
  c.number(beacon.instance);
  c.number(beacon.time_ms);
  for (auto& byte : beacon.address.bytes) c.number(byte);
  c.number(beacon.port);
  code_node<std::uint16_t>(c, beacon.node);
  const std::array texts = {&beacon.cluster, &beacon.name, &beacon.zone};
  std::array<std::span<const std::byte>, 3> bytes;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    bytes[i] = std::as_bytes(std::span(*texts[i]));
    c.template size<std::uint8_t>(bytes[i], kNameBytesMax);
  }
  c.reserved(1);
  for (std::size_t i = 0; i < texts.size(); ++i) {
    c.bytes(bytes[i]);
    if constexpr (C::kReads) {
      texts[i]->assign(reinterpret_cast<const char*>(bytes[i].data()), bytes[i].size());
    }
  }
}

}  // namespace

std::vector<std::byte> encode(const Beacon& beacon) {
  std::vector<std::byte> bytes(kTextsAt + beacon.cluster.size() + beacon.name.size() +
                               beacon.zone.size());
  Writer writer(bytes);
  code(writer, beacon);
  return bytes;
}

std::optional<ReceivedBeacon> decode_beacon(std::span<const std::byte> datagram) {
  if (datagram.size() > kDatagramBytesMax) return std::nullopt;
  Reader reader(datagram);
  ReceivedBeacon received;
  Beacon& beacon = received.beacon;
  code(reader, beacon);
  reader.require(is_name(beacon.cluster) && is_name(beacon.name) &&
                 (beacon.zone.empty() || is_name(beacon.zone)) && beacon.port != 0 &&
                 !beacon.address.is_none());
  if (reader.wrong() != Wrong::kNothing) return std::nullopt;
  received.signature = reader.rest();
  received.told = datagram.first(datagram.size() - received.signature.size());
  return received;
}

}  // namespace ringroad::control
