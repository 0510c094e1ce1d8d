// The parts of problems.h that do not look at the whole cluster.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "control/core/problems.h"

namespace ringroad::control {

std::string describe_restart(const std::string& processes,
                             const std::vector<std::string>& pointers) {
  return absl::StrCat(absl::StrJoin(pointers, ", "), pointers.size() == 1 ? " changes" : " change",
                      " only at a restart of ", processes);
}

const char* restart_name(Restart restart) {
  constexpr const char* kNames[] = {"", "dataplane", "control", "network"};
  return kNames[static_cast<std::size_t>(restart)];
}

const char* subject_name(ProblemSubject subject) {
  constexpr const char* kNames[] = {"node", "port", "link", "program", "config"};
  return kNames[static_cast<std::size_t>(subject)];
}

// A node that is down is reported instead of all links that end there, also ours.
bool concerns(const Problem& problem, NodeId self) {
  const bool is_node_down = problem.subject == ProblemSubject::kLink && problem.peer == kNoNode;
  return problem.node == self || problem.peer == self || is_node_down ||
         has_node(problem.concerned, self);
}

std::string describe(const PortFault& fault, Nanos now) {
  if (!fault.member.empty()) return absl::StrCat("port ", fault.index, ": member ", fault.member);
  const std::string age = describe_age(now - fault.since);
  if (!fault.is_silent)
    return absl::StrFormat("port %d is down for %s: messages take the other port", fault.index,
                           age);
  const std::string silence = absl::StrFormat("port %d has sent %d packets in %s and received none",
                                              fault.index, fault.packets_sent, age);
  if (fault.of_other_vlans != 0)
    return absl::StrCat(silence, " of its VLAN; it has dropped ", fault.of_other_vlans,
                        " of others");
  return silence + ": no peer runs, or packets do not pass the card or the network";
}

std::string describe(const SilentPath& path) {
  return absl::StrCat("the path from port ", path.index, " to ", describe_nodes(path.peers),
                      " is silent for ", describe_age(path.silence),
                      ": messages take the other path, and no spare is left");
}

std::uint64_t silent_peers(const std::vector<SilentPath>& paths) {
  std::uint64_t peers = 0;
  for (const SilentPath& path : paths) peers |= path.peers;
  return peers;
}

std::vector<std::string> describe(const ConfigGaps& gaps) {
  std::vector<std::string> sentences;
  if (!gaps.file_fault.empty()) {
    sentences.push_back(
        absl::StrCat("its configuration file is wrong, and what was read before stays in force: ",
                     gaps.file_fault));
  }
  for (const std::string& unmet : gaps.unmet) {
    sentences.push_back(absl::StrCat("its dataplane differs from the configuration: ", unmet));
  }
  for (const auto& [processes, pointers] : gaps.restarts) {
    sentences.push_back(describe_restart(processes, pointers));
  }
  return sentences;
}

bool are_buffers_low(std::uint32_t buffers, std::uint32_t buffers_free) {
  return buffers > 0 && buffers_free < buffers / 20;
}

std::string describe_age(Nanos age) {
  const std::int64_t s = std::max<std::int64_t>(0, age.count / 1'000'000'000);
  if (s < 120) return absl::StrCat(s, " s");
  if (s < 120 * 60) return absl::StrCat(s / 60, " min");
  if (s < 48 * 3'600) return absl::StrCat(s / 3'600, " h");
  return absl::StrCat(s / 86'400, " d");
}

// A copy has the id of its original, so removing that id would remove the healthy node.
std::string describe_stop(StopCause cause, NodeId node) {
  const std::string replace = absl::StrCat(
      "; fix: if it is a copy of a node that still runs, shut it down for good. Otherwise ",
      describe_replacement(node));
  switch (cause) {
    case StopCause::kDisk:
      return "its log could not be read, written or applied";
    case StopCause::kNeedsUpgrade:
      return "the cluster uses commands that its release does not know; fix: upgrade it, and "
             "restart it";
    case StopCause::kTooLittleMemory:
      return "its memory budget is too small for the cluster's data; fix: raise its "
             "/memory/budget_mb or delete data, and restart it";
    case StopCause::kLostLog:
      return "it lacks entries that it had acknowledged, so its disk was rolled back or has lost "
             "writes" +
             replace;
    case StopCause::kRolledBack:
      return "its disk was rolled back or copied, and is older than a membership change that it "
             "took part in" +
             replace;
  }
  return "raft status on that node gives the reason";
}

std::string describe_stillness(Nanos still_for) {
  return absl::StrCat("has not moved for ", describe_age(still_for), ": it is stopped, or stuck");
}

}  // namespace ringroad::control
