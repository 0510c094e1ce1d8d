// The problems that a running node reports of its ports, each under its own port. For a port that
// sends and receives nothing, the likely causes follow. memory.cc checks the memlock limit.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/card.h"
#include "tools/ringroad/doctor/checks.h"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {
namespace {

// None if this user may not read it. Each read gives one record: "3,911,52031,-;text".
std::optional<std::string> read_kernel_log(const Machine& machine) {
  constexpr int kRecordsMax = 200'000;
  const FileDescriptor log(
      ::open(machine.real("/dev/kmsg").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (!log.valid()) return std::nullopt;
  std::string text;
  std::array<char, 8'192> record;
  for (int i = 0; i < kRecordsMax; ++i) {
    const ssize_t bytes = ::read(log.get(), record.data(), record.size());
    if (bytes < 0 && errno == EPIPE) continue;  // newer records have overwritten the next one
    if (bytes <= 0) break;
    text.append(record.data(), static_cast<std::size_t>(bytes));
  }
  return text;
}

// The third field of a record is its time, in microseconds since the boot. 0 if it is not known.
double age_seconds(const Machine& machine, const std::string& record) {
  const std::vector<std::string> fields = absl::StrSplit(record, ',');
  const std::string uptime = machine.read("/proc/uptime").value_or("");
  const auto now = parse_number(uptime.substr(0, uptime.find('.')));
  const auto then = fields.size() > 2 ? parse_number(fields[2]) : std::nullopt;
  return now && then ? static_cast<double>(*now) - static_cast<double>(*then) / 1e6 : 0;
}

void check_iommu_faults(const Machine& machine, const Card& card, double silent_seconds,
                        Findings& findings) {
  const auto log = read_kernel_log(machine);
  if (!log) {
    return findings.warning("IOMMU faults were not checked: this user may not read the kernel log",
                            "sudo dmesg | grep -E 'DMAR|AMD-Vi'");
  }
  const std::string address = card.address.substr(sizeof "0000:" - 1);  // Intel's driver omits that
  std::string latest;
  for (const std::string& line : split_lines(*log)) {
    const bool is_fault =
        absl::StrContains(line, "DMAR: [DMA ") || absl::StrContains(line, "IO_PAGE_FAULT");
    if (is_fault && absl::StrContains(line, address)) latest = line;
  }
  if (latest.empty()) return findings.ok("the kernel log has no IOMMU fault of ", card.address);
  const std::string fault = cat("the IOMMU blocked the DMA of ", card.address, ": ",
                                printable(latest.substr(latest.find(';') + 1)));
  constexpr double kSecondsUntilNoticed = 30;
  if (age_seconds(machine, latest) > silent_seconds + kSecondsUntilNoticed) {
    return findings.warning("before this silence, " + fault, "sudo dmesg -T");
  }
  findings.wrong(fault,
                 "upgrade Ringroad, and remove memory options from /eal_extra; if dpdk-testpmd "
                 "causes such faults too, update the card's firmware");
}

void explain_silence(const Machine& machine, std::size_t index, double seconds,
                     Findings& findings) {
  if (!machine.config() || index >= machine.config()->ports.size()) return;
  const PortConfig& port = machine.config()->ports[index];
  if (!port.is_pci_card() && port.interface.empty()) return;  // no switch is involved
  for (const std::string& name : port.pci_cards()) {
    const Card card = find_card(name, machine.real("")).value_or(Card{});
    if (card.has_iommu) check_iommu_faults(machine, card, seconds, findings);
  }
  const std::string at = cat("/ports/", index);
  if (port.vlan) {
    findings.warning(cat("it takes only packets that are tagged with VLAN ", *port.vlan),
                     cat("let the switch and the peers carry that VLAN, or remove ", at, "/vlan"));
  } else {
    findings.warning("it takes only packets without a VLAN tag",
                     cat("if the switch or the peers use a VLAN, set ", at, "/vlan"));
  }
  if (!port.mac || port.members) return;  // a bond keeps the one that it had
  findings.warning(
      "it has a configured MAC address, which clouds and hosts of virtual functions may block",
      cat("use the card's own address in ", at, "/mac, or remove that key"));
}

}  // namespace

void check_port_state(const Machine& machine, Findings& findings) {
  bool any = false;
  for (const nlohmann::json& problem : list_of(machine.status(), "problems")) {
    if (text_of(problem, "subject") != "port") continue;
    any = true;
    const std::uint64_t index = count_of(problem, "port_index");
    const std::string name = text_of(problem, "name");
    findings.subject(cat("port ", index));
    if (name == "port_down") {  // the other port works, or it is about a bond's member
      findings.warning(lines_of(problem, "text"),
                       "check its cable, its switch port and its card: ringroad port list");
    } else if (name == "pause_frames" || name == "cloud_throttling") {  // the port works, slower
      findings.warning(lines_of(problem, "text"), fix_of_problem(problem));
    } else {
      findings.wrong(lines_of(problem, "text"), fix_of_problem(problem));
    }
    if (name == "port_silent")
      explain_silence(machine, index, number_of(problem, "since_seconds").value_or(0), findings);
  }
  if (!any && is_told(machine, findings)) findings.ok("the node finds nothing wrong with it");
}

}  // namespace ringroad::cli
