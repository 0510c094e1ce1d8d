// The drivers' table: one row for each kind of port that a configuration can name. The reader of
// configurations, the factory, the memory plan and the tools take all facts of a kind from it.
// Plain data without DPDK.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace ringroad {

enum class PortKind : std::uint8_t {
  kMemif,
  kTap,
  kAfPacket,
  kNull,
  kRing,
  kAfXdp,
  kPcap,
  kNic,
  kUdp,
};

// Files or devices that a port needs on its machine, and the rights for them.
enum class PortNeed : std::uint8_t {
  kNothing,
  kMemifSocket,
  kTunDevice,  // to make its interface; CAP_NET_ADMIN
  kInterface,  // that exists; CAP_NET_RAW and CAP_NET_ADMIN
  kFiles,      // to read, or to write into
  kCard,       // that DPDK may drive; root, or the group of its device
  kAddress,    // of this host; no rights
};

struct PortKindRow {
  PortKind kind;
  const char* name;    // in configurations
  const char* medium;  // where its packets go, for people
  PortNeed need = PortNeed::kNothing;
  // DPDK's driver and its arguments. The interface's name follows them, if the kind has one. Empty:
  // the device has its own. Null: a class of ours, whose packets wait in memory of its own.
  const char* ethdev = nullptr;
  const char* arguments = "";
  std::uint32_t mtu_default = 9'000;
  // Below /ports/*, beside the keys that all kinds have.
  std::array<std::string_view, 8> keys = {};
  std::string_view required_key = {};  // one of `keys`

  constexpr bool has_key(std::string_view key) const {
    return std::ranges::find(keys, key) != keys.end();
  }
};

// In the order of PortKind.
inline constexpr std::array kPortKinds = {
    PortKindRow{.kind = PortKind::kMemif,
                .name = "memif",
                .medium = "shared memory",
                .need = PortNeed::kMemifSocket,
                .keys = {"socket", "role", "id", "ring_slots", "buffer_bytes"},
                .required_key = "socket"},
    PortKindRow{.kind = PortKind::kTap,
                .name = "tap",
                .medium = "through the kernel",
                .need = PortNeed::kTunDevice,
                .ethdev = "net_tap",
                .arguments = "iface=",
                .mtu_default = 1'500,
                .keys = {"interface"},
                .required_key = "interface"},
    PortKindRow{.kind = PortKind::kAfPacket,
                .name = "af_packet",
                .medium = "through the kernel",
                .need = PortNeed::kInterface,
                .ethdev = "net_af_packet",
                .arguments = "iface=",
                .mtu_default = 1'500,
                .keys = {"interface"},
                .required_key = "interface"},
    // Without "no-rx" it would receive zeros without end.
    PortKindRow{.kind = PortKind::kNull,
                .name = "null",
                .medium = "goes nowhere",
                .ethdev = "net_null",
                .arguments = "no-rx=1"},
    PortKindRow{.kind = PortKind::kRing,
                .name = "ring",
                .medium = "within the process",
                .ethdev = "net_ring"},
    PortKindRow{.kind = PortKind::kAfXdp,
                .name = "af_xdp",
                .medium = "past the kernel's stack",
                .need = PortNeed::kInterface,
                .ethdev = "net_af_xdp",
                .arguments = "iface=",
                .mtu_default = 1'500,
                .keys = {"interface"},
                .required_key = "interface"},
    PortKindRow{.kind = PortKind::kPcap,
                .name = "pcap",
                .medium = "from a file, into a file",
                .need = PortNeed::kFiles,
                .ethdev = "net_pcap",
                .mtu_default = 1'500,
                .keys = {"read_file", "write_file"}},
    PortKindRow{.kind = PortKind::kNic,
                .name = "nic",
                .medium = "over the wire",
                .need = PortNeed::kCard,
                .ethdev = "",
                .mtu_default = 1'500,
                .keys = {"device", "members", "driver_arguments", "ring_slots", "speed_mbps",
                         "autonegotiation", "fec", "pause_frames"},
                .required_key = "device"},
    PortKindRow{.kind = PortKind::kUdp,
                .name = "udp",
                .medium = "through a kernel socket",
                .need = PortNeed::kAddress,
                .mtu_default = 1'500},
};

constexpr const PortKindRow& row_of(PortKind kind) {
  return kPortKinds[static_cast<std::size_t>(kind)];
}
static_assert(std::ranges::all_of(kPortKinds, [](const PortKindRow& row) {
  return &row_of(row.kind) == &row;
}));

// Links on such ports have congestion control, and memory for long paths.
constexpr bool crosses_networks(PortKind kind) {
  const PortNeed need = row_of(kind).need;
  return need != PortNeed::kNothing && need != PortNeed::kMemifSocket && need != PortNeed::kFiles;
}

// The most packets that a node sends or receives at a time on a udp port: four full system calls.
inline constexpr std::uint16_t kSocketBurst = 176;

// A device that /eal_extra makes ("--vdev net_vhost0,..."), and no card.
constexpr bool is_virtual_device(std::string_view device) { return device.starts_with("net_"); }

}  // namespace ringroad
