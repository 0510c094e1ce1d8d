#include "drivers/factory.h"

#include <rte_mbuf.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <cstring>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/open_file.h"
#include "drivers/capture_file.h"
#include "drivers/card.h"
#include "drivers/ethdev.h"
#include "drivers/ethdev_port.h"
#include "drivers/frame_bytes.h"
#include "drivers/host_traffic.h"
#include "drivers/kernel_bond.h"
#include "drivers/kernel_interface.h"
#include "drivers/memif_port.h"
#include "drivers/udp/port.h"
#include "drivers/xdp_port.h"

namespace ringroad {
namespace {

absl::StatusOr<std::unique_ptr<Port>> make_memif(const PortConfig& config, MacAddress mac,
                                                 const QueuePools& pools, std::uint16_t queues,
                                                 const Kernels* kernels) {
  if (!std::has_single_bit(config.ring_slots) || config.ring_slots < 2) {
    return absl::InvalidArgumentError(absl::StrCat("port memif \"", config.socket,
                                                   "\": ring_slots is ", config.ring_slots,
                                                   "; a power of two from 2 to 16,384"));
  }
  memif::Config memif;
  memif.role = config.role == MemifRole::kMaster ? memif::Role::kMaster : memif::Role::kSlave;
  memif.socket_path = config.socket;
  memif.id = config.id;
  memif.name = absl::StrCat("ringroad-", config.id);
  memif.log2_ring_size = static_cast<std::uint16_t>(std::countr_zero(config.ring_slots));
  memif.buffer_bytes =
      config.buffer_bytes != 0 ? config.buffer_bytes : (frame_bytes(config.mtu) + 63) / 64 * 64;
  memif.queues = queues;
  memif.kernels = kernels;
  return std::make_unique<MemifPort>(std::move(memif), mac, config.mtu, pools);
}

const char* rights_mend() {
  return Advice().is_in_container()
             ? "start the container as root, with the capabilities NET_ADMIN and NET_RAW"
             : "run as root, or setcap cap_net_admin,cap_net_raw+ep on this program";
}

absl::Status check_tun_device(const std::string& port, const std::string& name) {
  const auto refuse = [&port](absl::string_view why, absl::string_view mend) {
    return absl::FailedPreconditionError(absl::StrCat(port, why, "; ", mend));
  };
  if (::access("/dev/net/tun", R_OK | W_OK) != 0) {
    const int error = errno;
    return refuse(absl::StrCat("/dev/net/tun: ", std::strerror(error)),
                  Advice().is_in_container() ? Advice().add_tun_device()
                  : error == ENOENT          ? "modprobe tun, or mknod /dev/net/tun c 10 200"
                                             : "run as root or give this user access to it");
  }
  if (!has_capability(kNetAdmin)) {
    return refuse("making its interface needs CAP_NET_ADMIN", rights_mend());
  }
  if (interface_exists(name)) {
    return refuse("an interface of that name is there already",
                  absl::StrCat("name another, or ip link delete ", name));
  }
  return absl::OkStatus();
}

absl::Status check_interface(const std::string& port, const std::string& name) {
  // DPDK's drivers set the interface's flags as they start, which takes CAP_NET_ADMIN.
  if (!has_capability(kNetRaw) || !has_capability(kNetAdmin)) {
    return absl::FailedPreconditionError(
        absl::StrCat(port, "needs CAP_NET_RAW and CAP_NET_ADMIN; ", rights_mend()));
  }
  if (!interface_exists(name)) {
    return absl::NotFoundError(
        absl::StrCat(port, "no such interface; one of: ", interface_names()));
  }
  return absl::OkStatus();
}

absl::Status check_files(const PortConfig& config) {
  if (!config.read_file && !config.write_file) {
    return absl::InvalidArgumentError(
        "port pcap: it has no file; set its read_file, its write_file, or both");
  }
  if (config.write_file && *config.write_file != "/dev/null") {
    if (const auto fault = file_type_fault(*config.write_file, Pipes::kRefused); !fault.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("port pcap: write_file \"", *config.write_file, "\": ", fault));
    }
  }
  if (!config.read_file) return absl::OkStatus();
  const absl::Status status = check_capture_file(*config.read_file);
  return {status.code(),
          absl::StrCat("port pcap: read_file \"", *config.read_file, "\": ", status.message())};
}

// net_pcap receives nothing without the one, and swallows what is sent without the other.
std::string pcap_files(const PortConfig& config) {
  std::string arguments;
  if (config.read_file) arguments = absl::StrCat("rx_pcap=", *config.read_file);
  if (config.write_file) {
    absl::StrAppend(&arguments, arguments.empty() ? "" : ",", "tx_pcap=", *config.write_file);
  }
  return arguments;
}

absl::Status check_need(const PortConfig& config, const std::string& interface) {
  const PortKindRow& row = row_of(config.kind);
  const std::string port = absl::StrCat("port ", row.name, " \"", interface, "\": ");
  if (row.has_key("interface") && !is_interface_name(interface)) {
    return absl::InvalidArgumentError(
        absl::StrCat(port, "is no interface name; 1 to 15 letters, digits, . _ or -"));
  }
  switch (row.need) {
    case PortNeed::kTunDevice:
      return check_tun_device(port, interface);
    case PortNeed::kInterface:
      return check_interface(port, interface);
    case PortNeed::kFiles:
      return check_files(config);
    case PortNeed::kMemifSocket:
    case PortNeed::kCard:  // checked before EAL starts
    case PortNeed::kAddress:
    case PortNeed::kNothing:
      break;
  }
  return absl::OkStatus();
}

// The packet socket's ring. A slot holds one frame behind the kernel's header, which takes 66 bytes
// (tpacket2_hdr, sockaddr_ll, alignment); DPDK refuses slots that, less 32 bytes of header, do not
// fit a packet buffer. It also expects slots to continue across blocks, so that they must fill a
// block exactly. Blocks are whole pages. So: the roundest slot between both bounds.
std::string af_packet_slots(std::uint32_t mtu, std::uint32_t room) {
  constexpr std::uint32_t kPage = 4'096, kSlotAlignment = 16;
  const std::uint32_t least = frame_bytes(mtu) + 66, most = room + 32;
  std::uint32_t slot = 0;
  for (std::uint32_t round = kPage; round >= kSlotAlignment; round /= 2) {
    slot = (least + round - 1) / round * round;
    if (slot <= most) break;
  }
  const std::uint32_t block = std::lcm(slot, kPage);
  const std::uint32_t slots_wanted = mtu > kPage ? 128 : 512;
  const std::uint32_t slots_per_block = block / slot;
  const std::uint32_t slots =
      (slots_wanted + slots_per_block - 1) / slots_per_block * slots_per_block;
  return absl::StrCat(",blocksz=", block, ",framesz=", slot, ",framecnt=", slots);
}

std::string bits_per_second(std::uint64_t bits) {
  return bits == 0 ? "not known" : absl::StrCat(bits / 1'000'000, " Mb/s");
}

}  // namespace

absl::Status check_buffers(const std::string& port, std::uint32_t mtu, rte_mempool* pool) {
  const std::uint32_t room = rte_pktmbuf_data_room_size(pool) - RTE_PKTMBUF_HEADROOM;
  if (room >= frame_bytes(mtu)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      port, ": mtu ", mtu, " needs buffers of ", frame_bytes(mtu), " bytes, the pool's have ", room,
      "; lower the mtu or let the pool be derived from it"));
}

absl::StatusOr<std::vector<Card>> cards_of(std::span<const PortConfig> ports) {
  std::vector<Card> cards;
  std::vector<absl::Status> faults;
  for (const PortConfig& port : ports) {
    std::vector<absl::Status> own;
    for (const std::string& name : port.pci_cards()) {
      const auto card = find_card(name);
      const absl::Status status = card.ok() ? check_binding(*card) : card.status();
      if (!status.ok()) own.push_back(status);
      cards.push_back(card.value_or(missing_card(name)));
      auto fault = port.members ? find_member_fault(cards.back()) : std::nullopt;
      if (!fault) fault = find_cut_off(cards.back(), CutOff::kLockout);
      if (!fault) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("port nic: ", fault->cause, "; fix: ", fault->fix));
    }
    // A bond works with any one of its members.
    if (!own.empty() && own.size() == port.pci_cards().size()) faults.push_back(own.front());
  }
  if (faults.empty() || faults.size() < ports.size()) return cards;
  return absl::Status(faults.front().code(), absl::StrCat("port nic: ", faults.front().message()));
}

MacAddress default_mac(std::uint32_t index, NodeId node) {
  return {{0x02, 0x52, 0x52, static_cast<std::uint8_t>(index),
           static_cast<std::uint8_t>(node.value >> 8), static_cast<std::uint8_t>(node.value)}};
}

absl::StatusOr<std::unique_ptr<Port>> make_port(const PortConfig& config, std::uint32_t index,
                                                NodeId node, const QueuePools& pools,
                                                const Kernels* kernels, std::uint16_t queues,
                                                WithoutCard without_card,
                                                std::vector<IpEndpoint> local) {
  const PortKindRow& row = row_of(config.kind);
  const std::string interface = row.has_key("interface") ? config.interface : "";
  if (absl::Status status = check_need(config, interface); !status.ok()) return status;
  if (config.kind == PortKind::kAfXdp) {
    if (absl::Status status = check_xdp_interface(interface); !status.ok()) return status;
  }
  std::string name = absl::StrCat("port ", row.name);
  if (config.kind == PortKind::kMemif) {
    absl::StrAppend(&name, " \"", config.socket, "\" id ", config.id);
  }
  rte_mempool* const pool = pools.of(0);
  const auto buffers = check_buffers(name, config.mtu, pool);
  if (!buffers.ok()) return buffers;
  const MacAddress mac = config.mac.value_or(default_mac(index, node));
  if (config.kind == PortKind::kMemif) return make_memif(config, mac, pools, queues, kernels);
  if (config.kind == PortKind::kNic) return make_nic_port(config, mac, pools, queues, without_card);
  if (config.kind == PortKind::kUdp) {
    return make_udp_port({.local = std::move(local),
                          .mtu = config.mtu,
                          .dscp = config.dscp.value_or(0),
                          .queues = queues,
                          .mac = mac,
                          .pool = pools});
  }

  std::string arguments = absl::StrCat(row.arguments, interface);
  if (config.kind == PortKind::kAfPacket) {
    arguments +=
        af_packet_slots(config.mtu, rte_pktmbuf_data_room_size(pool) - RTE_PKTMBUF_HEADROOM);
  }
  if (config.kind == PortKind::kPcap) arguments = pcap_files(config);
  const auto buses = lock_buses();
  const NewSocket packet_socket(AF_PACKET);
  auto device = Ethdev::make_virtual(row.ethdev, arguments);
  if (!device.ok()) {
    return absl::Status(device.status().code(), absl::StrCat("port ", row.name, " ", interface,
                                                             ": ", device.status().message()));
  }
  const bool has_own_mac = row.need == PortNeed::kInterface;
  return EthdevPort::create(*std::move(device), {.kind = row.name,
                                                 .interface = interface,
                                                 .mtu = config.mtu,
                                                 .mac = mac,
                                                 .use_device_mac = has_own_mac && !config.mac,
                                                 .pool = pool,
                                                 .socket = packet_socket.find()});
}

std::string print_capabilities(const Port& port) {
  const PortCapabilities& can = port.capabilities();
  std::string text = absl::StrCat(can.kind, " (", can.driver, ")\n");
  absl::StrAppend(&text, "  mac        ", to_string(port.mac()), "\n");
  absl::StrAppend(&text, "  mtu        ", can.mtu, " bytes\n");
  absl::StrAppend(&text, "  speed      ",
                  can.shared_memory ? "shared memory" : bits_per_second(can.link_bits_per_s), "\n");
  absl::StrAppend(&text, "  checksums  ",
                  can.checksum_offload ? "by the device" : "by this program", "\n");
  absl::StrAppend(&text, "  waiting    ",
                  can.has_descriptor ? "on a descriptor" : "by timed sleep: it has no descriptor",
                  "\n");
  absl::StrAppend(&text, "  link       ", port.is_link_up() ? "up" : "down", "\n");
  if (!can.absence.empty()) absl::StrAppend(&text, "  waits for  ", can.absence, "\n");
  if (!can.shortfall.empty()) absl::StrAppend(&text, "  falls short  ", can.shortfall, "\n");
  return text;
}

}  // namespace ringroad
