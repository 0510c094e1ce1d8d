// port show: the node's ports and what went through them, with what was dropped or put off, by
// reason. port list, bind and unbind: the machine's cards, and whether the kernel or DPDK has them.
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/cards/card_list.h"
#include "tools/ringroad/cards/rebinding.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/other_program.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::uint64_t kPortsMax = 64;

std::uint64_t sum_of(const json& counts) {
  std::uint64_t sum = 0;
  if (!counts.is_object()) return sum;
  for (const auto& [reason, count] : counts.items()) {
    if (count.is_number_unsigned()) sum += count.get<std::uint64_t>();
  }
  return sum;
}

std::string byte_rate_text(std::optional<double> per_second) {
  return per_second ? bytes_text(per_second) + "/s" : "-";
}

// For each card of the port: what it is, and its own counters.
std::string card_counters_text(const json& port, const Look& look) {
  std::string text;
  for (const json& card : list_of(port, "cards")) {
    const std::string firmware = text_of(card, "firmware");
    std::string line =
        cat("port ", count_of(port, "index"), " card ", text_of(card, "device"), " (",
            text_of(card, "driver"), firmware.empty() ? "" : ", firmware ", firmware, ")");
    if (!child_of(card, "counters").empty()) line += cat(": ", counts_text(card, "counters"));
    if (const auto omitted = count_of(card, "counters_omitted"); omitted != 0)
      line += cat(", and ", omitted, " more");
    text += wrapped(line, look.columns, "  ") + "\n";
  }
  return text;
}

std::string members_text(const json& port, const Look& look) {
  std::vector<std::string> members;
  for (const json& member : list_of(port, "members")) {
    members.push_back(cat(text_of(member, "device"), " ", or_dash(text_of(member, "state"))));
  }
  if (members.empty()) return "";
  return wrapped(cat("port ", count_of(port, "index"), " members: ", join(members, ", ")),
                 look.columns, "  ") +
         "\n";
}

std::string ports_text(const json& answer, const Look& look) {
  const auto state = [](const json& port) {
    return flag_of(port, "up") ? Cell{"up", Tone::kGood} : Cell{"down", Tone::kBad};
  };
  const auto drops = [](const json& port) {
    const json& counts = child_of(port, "drops");
    return counts.is_object() ? rate_text(static_cast<double>(sum_of(counts))) : "-";
  };
  const auto mtu = [](const json& port) { return cat(count_of(port, "mtu"), " B"); };
  const auto address = [](const json& port) {
    return cat(text_of(port, "address"), "/", count_of(port, "prefix_length"));
  };
  const json& ports = list_of(answer, "ports");
  const Table table = table_of(
      ports, {{{"PORT", true}, field("index", id_text)},
              {{"KIND"}, field("kind")},
              {{"STATE"}, state},
              {{"SINCE", true}, field("since_seconds", age_text)},
              {{"SENT/s", true}, field("packets_sent_per_second", rate_text)},
              {{"RECV/s", true}, field("packets_received_per_second", rate_text)},
              {{"OUT", true}, field("bytes_sent_per_second", byte_rate_text)},
              {{"IN", true}, field("bytes_received_per_second", byte_rate_text)},
              {{"DROPPED", true}, drops},
              {{"MTU", true, 0, true}, mtu},
              {{"ADDRESS", false, 0, true}, address},
              {{"SENT", true, 0, true}, field("packets_sent_total", figure_text)},
              {{"RECEIVED", true, 0, true}, field("packets_received_total", figure_text)},
              {{"LINK CHANGES", true, 0, true}, field("link_changes_total", figure_text)}});
  std::string reasons, problems;
  for (const json& port : ports) {
    problems += problems_text(port, look);
    reasons += members_text(port, look);
    for (const auto& [key, word] : {std::pair{"drops", "dropped: "}, {"waits", "put off: "}}) {
      if (sum_of(child_of(port, key)) == 0) continue;
      reasons += wrapped(cat("port ", count_of(port, "index"), " ", word, counts_text(port, key)),
                         look.columns, "  ") +
                 "\n";
    }
    reasons += card_counters_text(port, look);
  }
  return table.text(look) + reasons + problems_text(answer, look) + problems;
}

absl::StatusOr<json> fetch_port(Session& session, std::uint64_t index) {
  auto answer = session.ask("port.list");
  if (!answer.ok()) return answer;
  json chosen = json::array();
  for (const json& port : list_of(*answer, "ports")) {
    if (count_of(port, "index") == index) chosen.push_back(port);
  }
  if (chosen.empty()) {
    return absl::NotFoundError(cat("port ", index, ": the node has ",
                                   plural(list_of(*answer, "ports").size(), "port"),
                                   ", counted from 0; next: ringroad port show"));
  }
  (*answer)["ports"] = std::move(chosen);
  return answer;
}

absl::StatusOr<ExitCode> show_ports(Session& session, const Given& given) {
  if (!given.has("INDEX")) return show(session, {.fetch = asking("port.list"), .draw = ports_text});
  const auto index = given.whole("INDEX", 0, kPortsMax - 1, 0);
  const auto fetch = [index](Session& asked) { return fetch_port(asked, index); };
  return show(session, {.fetch = fetch, .draw = ports_text});
}

// ---- bind, unbind ----

absl::Status run_program(const CommandLine& command) {
  const auto code = run_and_wait(command);
  if (!code.ok()) {
    return absl::FailedPreconditionError(cat(message_of(code.status()), "; fix: sudo apt install ",
                                             command[0] == "ip" ? "iproute2" : command[0]));
  }
  if (*code == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(cat(join(command, " "), ": failed; see its message above"));
}

// The records include drop-ins.
absl::Status reload_units() {
  if (access("/run/systemd/system", F_OK) != 0) return absl::OkStatus();
  return run_program({"systemctl", "daemon-reload"});
}

absl::Status only_root(const std::string& device) {
  return absl::PermissionDeniedError(
      cat(device, ": only root may bind it; fix: the same with sudo"));
}

absl::Status change_binding(const CardBinding& binding) {
  if (binding.command.empty() && !binding.card.is_bifurcated() && Advice().is_in_container())
    return absl::OkStatus();
  const absl::Status status = rebind(binding, run_program);
  return status.ok() ? reload_units() : status;
}

// Does what was planned, or says what it would be.
absl::StatusOr<ExitCode> carry_out(Session& session, const Given& given,
                                   const absl::StatusOr<CardBinding>& binding) {
  if (!binding.ok()) return binding.status();
  const bool is_done = !given.has("--dry-run") && !binding->command.empty();
  const bool records =
      !given.has("--dry-run") && binding->cut_off == CardBinding::Override::kRecord;
  if ((is_done || records) && geteuid() != 0) return only_root(binding->address);
  if (!given.has("--dry-run") && geteuid() == 0) {
    if (absl::Status status = change_binding(*binding); !status.ok()) return status;
  }
  const std::string text = is_done || binding->command.empty()
                               ? cat(binding->address, " ", binding->text)
                               : join(binding->command, " ");
  return session.print({{"schema_version", 1},
                        {"device", binding->address},
                        {"command", binding->command},
                        {"is_done", is_done}},
                       text + "\n");
}

// The same for a bond. Each start of a node binds it again, which mostly changes nothing.
absl::StatusOr<ExitCode> carry_out_for_bond(Session& session, const Given& given,
                                            const absl::StatusOr<BondBinding>& binding) {
  if (!binding.ok()) return binding.status();
  const bool is_dry = given.has("--dry-run"), changes = !is_dry && !binding->is_done();
  if (changes && geteuid() != 0) return only_root(binding->bond.name);
  if (!is_dry && geteuid() == 0) {
    absl::Status status = rebind(*binding, run_program);
    if (changes) status.Update(reload_units());
    if (!status.ok()) return status;
  }
  std::string lines;
  for (const CommandLine& command : binding->commands()) lines += join(command, " ") + "\n";
  return session.print(
      {{"schema_version", 1},
       {"device", binding->bond.name},
       {"commands", binding->commands()},
       {"is_done", changes}},
      is_dry && !binding->is_done() ? lines : cat(binding->bond.name, " ", binding->text, "\n"));
}

absl::StatusOr<ExitCode> bind_card(Session& session, const Given& given) {
  absl::Status local = session.require_local("cards are bound by their own machine");
  if (!local.ok()) return local;
  const auto without_iommu =
      given.has("--no-iommu") ? WithoutIommu::kAllowed : WithoutIommu::kOnlyInGuests;
  const bool may_cut_off = given.has("--yes-cut-me-off");
  if (const auto bond = find_bond(given.text("DEVICE"))) {
    return carry_out_for_bond(session, given,
                              plan_bond_bind(*bond, may_cut_off, "", without_iommu));
  }
  return carry_out(session, given, plan_bind(given.text("DEVICE"), may_cut_off, "", without_iommu));
}

absl::StatusOr<ExitCode> show_cards(Session& session, const Given& /*given*/) {
  absl::Status local = session.require_local("cards are listed by their own machine");
  if (!local.ok()) return local;
  const json list = card_list();
  return session.print(list, card_list_text(list, session.look()));
}

absl::StatusOr<ExitCode> unbind_card(Session& session, const Given& given) {
  absl::Status local = session.require_local("cards are bound by their own machine");
  if (!local.ok()) return local;
  if (const auto bond = find_bond(given.text("DEVICE")))
    return carry_out_for_bond(session, given, plan_bond_unbind(*bond));
  return carry_out(session, given, plan_unbind(given.text("DEVICE")));
}

}  // namespace

std::vector<Command> port_commands() {
  const Argument device = {"DEVICE", "a PCI address, an interface on the card, or an 802.3ad bond"};
  const Option dry_run = {"--dry-run", "print the command without running it"};
  return {
      {.path = "port show",
       .summary = "Shows the node's ports: packets, bytes, drops by reason.",
       .details = "SENT/s and RECV/s count packets in the last second, and OUT and IN count bytes. "
                  "DROPPED is the total since the node started.",
       .arguments = {{"INDEX", "the port's index, starting at 0", Source::kPort, Count::kMaybe}},
       .examples = {{"ringroad port show", "all ports"},
                    {"ringroad port show 0 -o wide", "all details of the first port"}},
       .run = show_ports,
       .is_view = true},
      {.path = "port list",
       .summary = "Lists this machine's network cards and bonds. Needs no running node.",
       .details =
           "NUMA is the card's NUMA node, and IOMMU its IOMMU group. BIND shows whether port bind "
           "would accept the card; \"done\" means that it is ready for a node to use.",
       .examples = {{"ringroad port list", "all cards"},
                    {"ringroad port list -o json", "for scripts"}},
       .run = show_cards},
      {.path = "port bind",
       .summary = "Binds a network card to DPDK, for a port of kind nic.",
       .details = "Removes the card's kernel interfaces. The binding persists across reboots. "
                  "Cards that DPDK shares with the kernel (mlx5, mlx4, mana) keep their driver, "
                  "but a node takes their traffic; for them, it records --yes-cut-me-off. A "
                  "virtual machine without an IOMMU uses uio_pci_generic instead of vfio-pci. "
                  "For a bond, it binds all members and removes the bond's addresses. A bind that "
                  "fails is undone.",
       .arguments = {device},
       .options = {{"--yes-cut-me-off",
                    "bind even if the card carries the default route or an SSH session"},
                   {"--no-iommu",
                    "bind even on hardware without an IOMMU; the card can then access all memory"},
                   dry_run},
       .examples = {{"ringroad port bind 0000:3b:00.0", "for /ports/0/device"},
                    {"ringroad port bind eth1 --dry-run", "show what would be done"}},
       .run = bind_card},
      {.path = "port unbind",
       .summary = "Returns a network card to its kernel driver, or its members to a bond.",
       .arguments = {device},
       .options = {dry_run},
       .examples = {{"ringroad port unbind 0000:3b:00.0", "undo port bind"}},
       .run = unbind_card}};
}

}  // namespace ringroad::cli
