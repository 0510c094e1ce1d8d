// The running node's own report: whether its dataplane moves, and the problems of its links,
// programs and configuration. A problem of the node is always "wrong" here, since people run doctor
// when something does not work. If a process is halted, its state in /proc shows how to continue
// it.
#include <algorithm>

#include "absl/strings/match.h"
#include "dataplane/core/frame.h"
#include "dataplane/net/stack.h"
#include "tools/ringroad/doctor/checks.h"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// The headers of a packet around a frame to the peer.
std::uint64_t header_bytes(const json& link) {
  const bool is_ipv6 = text_of(link, "address").find(':') != std::string::npos;
  return is_ipv6 ? Stack::kIpv6AndUdpBytes : Stack::kIpv4AndUdpBytes;
}

// Whether the process is stopped by a signal or a debugger.
bool is_halted(const Machine& machine, std::uint64_t process) {
  const char state = machine.state_of(process);
  return state == 'T' || state == 't';
}

bool say_problems(const Machine& machine, const std::string& subject, Findings& findings) {
  bool any = false;
  for (const json& problem : list_of(machine.status(), "problems")) {
    if (text_of(problem, "subject") != subject) continue;
    if (text_of(problem, "name") == "table_nearly_full") {
      findings.warning(lines_of(problem, "text"), fix_of_problem(problem));
    } else {
      findings.wrong(lines_of(problem, "text"), fix_of_problem(problem));
    }
    any = true;
  }
  return any;
}

bool has_status(const Machine& machine, Findings& findings) {
  if (!machine.status().is_null()) return true;
  // Another line calls a missing control process wrong.
  findings.ok(machine.is_control_missed() ? "not known: the node's control process does not answer"
                                          : "no running node tells");
  return false;
}

// The size of this node's frames on a link, by its port's configuration. 0: not known.
std::uint64_t own_frame_bytes(const Machine& machine, const json& link) {
  // A udp port takes the MTU of its interface, if that is smaller.
  if (!machine.config() || machine.config()->ports.front().kind == PortKind::kUdp) return 0;
  const std::uint64_t mtu = machine.config()->ports.front().mtu;
  return std::min<std::uint64_t>(mtu - std::min(mtu, header_bytes(link)), kFrameBytesMax);
}

}  // namespace

std::string fix_of_problem(const json& problem) {
  std::string mend = text_of(problem, "mend");
  if (!mend.empty()) return mend;
  for (const json& next : list_of(problem, "next")) {
    if (!next.is_string()) continue;
    const std::string command = next.get<std::string>();
    // That one runs now.
    if (absl::StrContains(command, "ringroad doctor")) continue;
    return command;
  }
  return "ringroad cluster status";
}

bool say_halted(const Machine& machine, const std::string& what, std::uint64_t process,
                Findings& findings) {
  if (!is_halted(machine, process)) return false;
  findings.wrong(cat(what, " (process ", process,
                     ") is halted: by SIGSTOP, ctrl-Z or a "
                     "debugger"),
                 cat("kill -CONT ", process));
  return true;
}

bool is_told(const Machine& machine, Findings& findings) {
  if (!has_status(machine, findings)) return false;
  const auto process = machine.status_number("/dataplane/process_id");
  const bool is_stopped = process && is_halted(machine, *process);
  if (!is_stopped && !machine.is_dataplane_still()) return true;
  const std::string mend = machine.status_text("/dataplane/mend");
  findings.warning("not known: no dataplane that moves tells of it",
                   is_stopped     ? cat("kill -CONT ", *process)
                   : mend.empty() ? machine.restart_command(control::Restart::kDataplane)
                                  : mend);
  return false;
}

void check_node(const Machine& machine, Findings& findings) {
  if (!has_status(machine, findings)) return;
  const auto process = machine.status_number("/dataplane/process_id");
  if (process && say_halted(machine, "the dataplane", *process, findings)) return;
  if (say_problems(machine, "node", findings)) return;
  findings.ok("node ", machine.status_number("/node_id").value_or(0), ": its dataplane moves");
}

void check_config_in_force(const Machine& machine, Findings& findings) {
  if (say_problems(machine, "config", findings) || !is_told(machine, findings)) return;
  findings.ok("the node runs as configured");
}

void check_links(const Machine& machine, Findings& findings) {
  if (say_problems(machine, "link", findings) || !is_told(machine, findings)) return;
  std::string limits;
  for (const json& link : list_of(machine.links(), "links")) {
    const std::string limit = text_of(link, "limited_by");
    if (!limit.empty())
      limits += cat("; to node ", count_of(link, "peer_id"), " limited by ", limit);
  }
  const auto up = machine.status_number("/links_up").value_or(0);
  const auto total = machine.status_number("/links_total").value_or(0);
  const std::string text = cat(up, " of ", total, " up", limits);
  // A problem of the port stands for those of its links.
  if (up < total) {
    findings.warning(
        text, "see the lines on the port, and check the firewall for UDP in both directions");
  } else {
    findings.ok(text);
  }
}

void check_programs(const Machine& machine, Findings& findings) {
  bool any = false;
  for (const json& program : list_of(machine.programs(), "applications")) {
    if (!program.is_object() || program.value("does_read", json(true)) != json(false)) continue;
    const std::uint64_t process = count_of(program, "process_id");
    if (process == 0) continue;
    any |= say_halted(machine, cat("program ", text_of(program, "name")), process, findings);
  }
  if (any || say_problems(machine, "program", findings) || !is_told(machine, findings)) return;
  findings.ok("all that are attached read what comes for them");
}

// The smaller end's MTU limits a link, and the larger end's port cannot be used fully.
void check_link_mtu(const Machine& machine, Findings& findings) {
  if (!is_told(machine, findings)) return;
  std::vector<std::string> agreed;
  bool any = false;
  for (const json& link : list_of(machine.links(), "links")) {
    const std::uint64_t peer = count_of(link, "peer_id");
    const std::uint64_t frame = count_of(link, "frame_bytes_max"),
                        theirs = count_of(link, "peer_frame_bytes_max");
    const std::uint64_t ours =
        theirs > frame ? frame : std::max(frame, own_frame_bytes(machine, link));
    if (frame == 0 || theirs == 0) continue;  // not up: another line says so
    if (theirs == ours) {
      agreed.push_back(cat(peer));
      continue;
    }
    any = true;
    const bool is_theirs = theirs < ours;
    const std::uint64_t mtu = std::max(theirs, ours) + header_bytes(link);
    const std::uint64_t self = machine.status_number("/node_id").value_or(0);
    findings.warning(
        cat("node ", peer, " takes frames of ", theirs, " bytes, this node of ", ours,
            ": the link uses the smaller ones, of ", is_theirs ? cat("node ", peer) : "this node"),
        cat("set /ports/0/mtu to ", mtu, " at node ", is_theirs ? peer : self,
            ", if its network carries that"));
  }
  if (any) return;
  findings.ok(agreed.empty() ? "no link is up whose ends could be compared"
                             : cat("both ends are alike with node", agreed.size() == 1 ? " " : "s ",
                                   join(agreed, ", ")));
}

}  // namespace ringroad::cli
