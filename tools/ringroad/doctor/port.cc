// The port: what it stands on (an interface of the kernel's, or a memif socket), and whether
// packets of its MTU pass there. Only this end is looked at; what the peers said of theirs is told
// where links are (node.cc).

#include "absl/strings/str_split.h"
#include "dataplane/config/names.h"
#include "drivers/capture_file.h"
#include "drivers/card.h"
#include "drivers/card_checks.h"
#include "drivers/host_traffic.h"
#include "drivers/kernel_bond.h"
#include "drivers/udp/routes.h"
#include "drivers/udp/socket.h"
#include "hugepages/bundled_drivers.h"
#include "tools/ringroad/cards/card_binding.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

constexpr std::uint64_t kInterfaceUp = 1;  // IFF_UP of /sys/class/net/*/flags
constexpr std::uint32_t kEthernetBytes = 14;

std::string interface_file(const PortConfig& port, const std::string& file) {
  return cat("/sys/class/net/", port.interface, "/", file);
}

// A device on another NUMA node than the loops that poll it: each packet crosses the sockets.
bool say_numa(const Machine& machine, const std::string& name, const std::string& device_folder,
              Findings& findings) {
  const auto node = machine.read_number(device_folder + "/numa_node");
  if (!node || !machine.plan()) return false;  // "-1": it belongs to none
  for (const std::uint32_t cpu : machine.pinned_io_cpus()) {
    const std::uint32_t loop_node = machine.topology()->find(cpu)->numa_node;
    if (loop_node == *node) continue;
    const std::string list =
        machine.read(cat("/sys/devices/system/node/node", *node, "/cpulist")).value_or("");
    findings.warning(
        cat(name, " is on NUMA node ", *node, ", its loop's CPU ", cpu, " on node ", loop_node,
            ": every packet crosses over"),
        cat("name CPUs of node ", *node, " in /cpu/io", list.empty() ? "" : ": ", list));
    return true;
  }
  return false;
}

// In these, `at` is the port's place in the configuration: "/ports/0".

// Only where DPDK is Debian's.
bool say_missing_driver(const Machine& machine, const PortConfig& port, Findings& findings) {
  const char* const driver = row_of(port.kind).ethdev;
  const std::string folder = "/usr/lib/x86_64-linux-gnu/dpdk/";
  const std::vector<std::string> versions = machine.list(folder);
  if (driver == nullptr || *driver == '\0' || versions.empty() || are_drivers_bundled())
    return false;
  for (const std::string& version : versions) {
    for (const std::string& file : machine.list(folder + version)) {
      if (file.starts_with(cat("librte_", driver, ".so"))) return false;
    }
  }
  findings.wrong(cat("the installed DPDK has no driver ", driver),
                 machine.advice().install_driver(driver));
  return true;
}

bool say_shared_address(const Machine& machine, const PortConfig& port, const std::string& at,
                        Findings& findings) {
  const IpAddress address = port.address.value_or(machine.config()->local_node.bind_address);
  if (!kernel_has(machine, address).value_or(false)) return false;
  findings.warning(cat("the kernel has ", to_string(address),
                       " too, and answers the node's packets with errors"),
                   cat("set ", at, R"( to {"kind": "udp"}, which shares the host's address)"));
  return true;
}

void check_interface(const Machine& machine, const PortConfig& port, const std::string& at,
                     Findings& findings) {
  const std::string quoted = shell_word(port.interface);
  if (!machine.exists(cat("/sys/class/net/", port.interface))) {
    const auto names = machine.list("/sys/class/net");
    return findings.wrong(
        cat("no interface is named \"", port.interface, "\" (there are: ", join(names, ", "), ")"),
        cat("set ", at, "/interface to one of: ip link show"));
  }
  const std::string flags = machine.read(interface_file(port, "flags")).value_or("0x0");
  const auto bits = parse_number(flags.rfind("0x", 0) == 0 ? flags.substr(2) : flags, 16);
  if ((bits.value_or(0) & kInterfaceUp) == 0) {
    return findings.wrong(cat(port.interface, " is down"),
                          cat(machine.advice().as_root("ip link set dev "), quoted, " up"));
  }
  // "carrier" is an error to read while an interface is down.
  if (machine.read(interface_file(port, "carrier")) == "0") {
    return findings.wrong(cat(port.interface,
                              " is up and has no carrier: nothing is at "
                              "the other end"),
                          cat("plug the cable, or bring the other end up: ip link show ", quoted));
  }
  if (say_shared_address(machine, port, at, findings)) return;
  if (say_numa(machine, port.interface, interface_file(port, "device"), findings)) return;
  const auto driver = machine.read_link_name(interface_file(port, "device/driver"));
  findings.ok(port.interface, " is up, driver ", driver.value_or("none (a virtual interface)"));
}

void check_udp(const Machine& machine, const PortConfig& port, const std::string& at,
               Findings& findings) {
  const LocalNodeConfig& node = machine.config()->local_node;
  const auto is_missing = [&](const std::optional<IpAddress>& address, const std::string& pointer) {
    return address && say_missing_address(machine, *address, pointer, findings);
  };
  if (port.address ? is_missing(port.address, at + "/address")
                   : is_missing(node.bind_address, "/local_node/bind_address") ||
                         is_missing(node.bind_address6, "/local_node/bind_address6")) {
    return;
  }
  if (const auto routes = udp_port::check_separate_routes(*machine.config());
      port.address && !routes.ok()) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(routes.message(), "; fix: ");
    return findings.wrong(parts.first, parts.second);
  }
  constexpr std::uint64_t kWanted = udp_port::kSocketBufferBytes;
  const std::uint64_t most = machine.read_number("/proc/sys/net/core/rmem_max").value_or(kWanted);
  if (most >= kWanted) return findings.ok("udp, a kernel socket");
  findings.warning(cat("udp: without CAP_NET_ADMIN a socket may buffer ", most >> 10,
                       " KB, which can limit the rate"),
                   cat(machine.advice().as_root("sysctl net.core.rmem_max="), kWanted));
}

void check_memif(const Machine& machine, const PortConfig& port, Findings& findings) {
  const auto sockets = machine.listening_sockets();
  const std::string role = port.role == MemifRole::kMaster ? "memif master" : "memif slave";
  if (sockets.contains(port.socket)) {
    return findings.ok(role, ", ", port.socket, " is served");
  }
  if (port.role == MemifRole::kSlave) {
    const std::string fabric = machine.restart_command(control::Restart::kNetwork);
    const std::string mend = fabric.empty()
                                 ? cat("start the node that is its master    or: ringroad-fabric "
                                       "run --socket ",
                                       shell_word(port.socket))
                                 : fabric;
    const std::string text =
        cat(role, ", and nobody serves ", port.socket, ": the port stays down");
    // Before the node starts, the other end may be yet to come.
    return !machine.status().is_null() || !fabric.empty() ? findings.wrong(text, mend)
                                                          : findings.warning(text, mend);
  }
  findings.ok(role, ", ", port.socket, " is free");
}

void check_tap(const Machine& machine, const PortConfig& port, Findings& findings) {
  if (!machine.exists("/dev/net/tun")) {
    return findings.wrong("/dev/net/tun is not there: no tap interface can be made",
                          machine.advice().add_tun_device());
  }
  if (machine.exists(cat("/sys/class/net/", port.interface))) {
    return findings.ok("tap ", port.interface, " is there");
  }
  findings.ok("tap ", port.interface, " will be made when the node starts");
}

// A card that DPDK drives without an IOMMU.
void check_untranslated(const Machine& machine, const Card& card, Findings& findings) {
  const std::string bound = cat(card.address, " is bound to ", card.driver);
  if (card.has_iommu) {
    return findings.warning(cat(bound,
                                ", past the IOMMU: the card can reach all memory, and the "
                                "node needs hugepages and root"),
                            machine.advice().bind_card(card.address));
  }
  if (!card.may_lack_iommu && card.driver == "vfio-pci") {
    return findings.wrong(
        cat(card.address, " has no IOMMU group: ", card.driver, " cannot give it memory"),
        cat(kIommuMend, "    or, without an IOMMU: ", no_iommu_advice(card.address)));
  }
  findings.warning(cat(bound,
                       " without an IOMMU: the card can reach all memory, and the node needs "
                       "hugepages and root"),
                   machine.advice().on_host(cat(kIommuMend, ", if the machine has one")));
}

// On Azure, a card is a virtual function under a synthetic interface.
bool say_netvsc(const Machine& machine, const Card& card, Findings& findings) {
  for (const std::string& interface : card.interfaces) {
    const auto master = machine.read_link_name(cat("/sys/class/net/", interface, "/master"));
    if (!master || !is_netvsc(*master, machine.real(""))) continue;
    findings.wrong(
        cat(card.address, " belongs to ", *master,
            " (netvsc), which is not supported: it gets no multicast, and the host may remove it"),
        cat("use a port of kind af_packet on ", *master));
    return true;
  }
  return false;
}

// `key` has the card's name: "/ports/0/device".
void check_card(const Machine& machine, const PortConfig& port, const std::string& name,
                const std::string& key, Findings& findings) {
  if (is_virtual_device(name)) return findings.ok(name, ", a virtual device that /eal_extra makes");
  const auto card = find_card(name, machine.real(""));
  if (!card.ok()) {
    return findings.wrong(std::string(card.status().message()),
                          cat("set ", key, " to one of: ringroad port list    or: lspci -D"));
  }
  if (const auto fault = port.members ? find_member_fault(*card, machine.real("")) : std::nullopt) {
    return findings.wrong(fault->cause, fault->fix);
  }
  const std::string driver = card->driver.empty() ? "no driver" : card->driver;
  if (!card->is_free_for_dpdk()) {
    return findings.wrong(cat(card->address, " is bound to ", driver),
                          machine.advice().bind_card(card->address));
  }
  const std::string arguments =
      cat(port.driver_arguments.value_or(""), " ", join(machine.config()->eal_extra, " "));
  if (const auto fault = find_machine_fault(*card, arguments, machine.real(""))) {
    return findings.wrong(fault->cause, fault->fix);
  }
  if (say_netvsc(machine, *card, findings)) return;
  if (const auto fault = find_cut_off(*card, CutOff::kAny, machine.real(""))) {
    return findings.wrong(fault->cause, fault->fix);
  }
  if (card->takes_physical_addresses()) return check_untranslated(machine, *card, findings);
  if (say_numa(machine, card->address, "/sys/bus/pci/devices/" + card->address, findings)) return;
  findings.ok(card->address, " is bound to ", driver,
              card->is_bifurcated() ? ", which DPDK works beside" : "");
}

void check_files(const Machine& machine, const PortConfig& port, const std::string& at,
                 Findings& findings) {
  if (port.read_file && !machine.exists(*port.read_file)) {
    return findings.wrong(cat("there is no capture ", *port.read_file),
                          cat("set ", at, "/read_file to one that is there"));
  }
  if (port.read_file) {
    if (const absl::Status status = check_capture_file(machine.real(*port.read_file));
        !status.ok()) {
      return findings.wrong(cat(*port.read_file, ": ", message_of(status)),
                            cat("change ", at, "/read_file"));
    }
  }
  findings.ok("packets come from a file and go into one");
}

// The interface itself, the bridge it is a port of, and what it lies on (a VLAN's device, a
// bond's): every one of them that is here has to carry a full packet.
void check_interface_mtu(const Machine& machine, const PortConfig& port, const std::string& at,
                         Findings& findings) {
  const std::string text = cat("MTU ", port.mtu);
  std::vector<std::pair<std::string, std::string>> path = {{port.interface, "mtu"}};
  if (const auto bridge = machine.read_link_name(interface_file(port, "master"))) {
    path.emplace_back(*bridge, "master/mtu");
  }
  for (const std::string& entry : machine.list(interface_file(port, ""))) {
    constexpr char kLower[] = "lower_";
    if (entry.rfind(kLower, 0) == 0) {
      path.emplace_back(entry.substr(sizeof kLower - 1), entry + "/mtu");
    }
  }
  std::vector<std::string> carried;
  for (const auto& [name, file] : path) {
    const auto mtu = machine.read_number(interface_file(port, file));
    if (!mtu) continue;
    if (*mtu < port.mtu) {
      return findings.wrong(
          cat(text, " is configured, ", name, " carries ", *mtu, ": full packets are lost"),
          cat(machine.advice().as_root("ip link set dev "), shell_word(name), " mtu ", port.mtu,
              "    or set ", at, "/mtu to ", *mtu));
    }
    carried.push_back(cat(name, " carries ", *mtu));
  }
  if (carried.empty()) carried.push_back(port.interface + "'s is not readable here");
  findings.ok(text, ", ", join(carried, ", "));
}

}  // namespace

void check_port(const Machine& machine, Findings& findings) {
  const std::vector<PortConfig>& ports = machine.config()->ports;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const PortConfig& port = ports[i];
    const std::string at = cat("/ports/", i);
    findings.subject(cat("port ", i));
    if (say_missing_driver(machine, port, findings)) continue;
    switch (row_of(port.kind).need) {
      case PortNeed::kInterface:
        check_interface(machine, port, at, findings);
        break;
      case PortNeed::kMemifSocket:
        check_memif(machine, port, findings);
        break;
      case PortNeed::kTunDevice:
        check_tap(machine, port, findings);
        break;
      case PortNeed::kCard:
        for (std::size_t n = 0; n < port.device_count(); ++n) {
          check_card(machine, port, port.members ? (*port.members)[n] : port.device,
                     port.members ? cat(at, "/members/", n) : at + "/device", findings);
        }
        break;
      case PortNeed::kFiles:
        check_files(machine, port, at, findings);
        break;
      case PortNeed::kAddress:
        check_udp(machine, port, at, findings);
        break;
      case PortNeed::kNothing:
        findings.ok(word_of(port.kind), ", which needs nothing");
        break;
    }
  }
}

void check_mtu(const Machine& machine, Findings& findings) {
  const std::vector<PortConfig>& ports = machine.config()->ports;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const PortConfig& port = ports[i];
    const std::string at = cat("/ports/", i);
    const std::string text = cat("MTU ", port.mtu);
    const PortNeed need = row_of(port.kind).need;
    if (need == PortNeed::kInterface) {
      check_interface_mtu(machine, port, at, findings);
    } else if (need == PortNeed::kMemifSocket && port.buffer_bytes != 0 &&
               port.buffer_bytes < port.mtu + kEthernetBytes) {
      findings.warning(cat(text, " takes several buffers of ", port.buffer_bytes,
                           " bytes a packet: slower, and some memif peers take one only"),
                       cat("leave ", at, "/buffer_bytes out: it is derived from the MTU"));
    } else {
      findings.ok(text, ", as configured");
    }
  }
}

}  // namespace ringroad::cli
