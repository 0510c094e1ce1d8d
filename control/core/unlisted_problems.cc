// The problems that count for the verdict at once, but that status does not list. They come and go
// under load or during an election, or they only matter if this node stops.
#include <bit>

#include "absl/strings/str_cat.h"
#include "control/core/problem_finder.h"

namespace ringroad::control {
namespace {

class UnlistedFinder : ProblemFinder {
 public:
  using ProblemFinder::ProblemFinder;

  void find() {
    if (!local_.attached || local_.still_for > Nanos{}) return;
    if (local_.is_starting) {
      note(kDataplaneStarting, "its dataplane has not reported yet");
      return;
    }
    std::uint64_t missing = local_.required_peers;
    for (const LocalFacts::Link& link : local_.links) {
      if (link.up) missing &= ~node_bit(link.peer);
    }
    if (missing != 0) {
      note(kPeerMissing, absl::StrCat("the link to node ", lowest_node(missing).value, " is down"));
    }
    if (!local_.runs_consensus) return;
    if (!local_.consensus_stopped) find_own_sync();
    for_each_node(local_.members & ~node_bit(table_.self()), [this](NodeId member) {
      const std::string why = why_unsynced(table_.at(member));
      if (why.empty()) return;
      note(kMemberUnsynced, absl::StrCat("member ", member.value, " ", why)).affected =
          node_bit(member);
    });
    find_risks_of_stop();
  }

 private:
  Problem& note(ProblemKind kind, const std::string& text) {
    return add(kind, kWarning, kNode, table_.self(), kNoNode, text, {});
  }

  void find_own_sync() {
    if (local_.lacks_leader) note(kNoQuorum, "it has no quorum");
    if (local_.awaits_history) note(kAwaitsHistory, "it has not learned the id of its history yet");
    if (local_.is_removed) note(kNotMember, "it is no member of consensus");
    if (local_.is_catching_up) note(kCatchingUp, describe_lag(local_.consensus));
    if (local_.lags) note(kLagging, "it has not caught up with the log");
    if (local_.checks_streams) note(kStreamsNotWhole, "its streams are not whole yet");
  }

  // Empty if the member is in sync.
  std::string why_unsynced(const NodeEntry& member) const {
    if (!member.link_up) return "is unreachable";
    // A record from before the link came up may describe the member before its restart.
    if (!member.is_fresh(now_) || member.told < member.as_is_since) return "has not reported yet";
    const NodeRecord& record = member.record;
    if (record.summary->consensus == ConsensusPart::kNone) return "runs no consensus";
    if (!record.unsynced) {  // release 0.5.0, whose other reports become listed problems
      const bool gets_snapshot = member.trouble_at(now_).arriving_bytes_total != 0;
      return gets_snapshot ? "is receiving a snapshot" : "";
    }
    if (record.unsynced->empty()) return "";
    return absl::StrCat("is not in sync: ", *record.unsynced);
  }

  void find_risks_of_stop() {
    if (const std::uint64_t away = local_.streams.keepers_away; std::popcount(away) > 1) {
      note(kLastCopy, absl::StrCat(describe_nodes(away),
                                   " are away, so it may have the last copy of a stream; fix: "
                                   "start them"));
    }
    const std::string stranding = describe_stranding(table_, local_.network, table_.self());
    if (!stranding.empty()) note(kOnlyBridge, stranding);
  }
};

}  // namespace

std::string describe_stranding(const NodeTable& table, const NetworkShape& network, NodeId node) {
  const std::uint64_t left = network.stranded_without(node, table.voters());
  if (left == 0 || !has_node(table.voters(), node)) return "";
  return absl::StrCat("without node ", node.value, " the voters would be ", describe_nodes(left),
                      ", of which none has links to a majority; fix: repair the links that "
                      "ringroad cluster status names");
}

std::vector<Problem> find_all_problems(const NodeTable& table, const LocalFacts& local, Nanos now) {
  std::vector<Problem> problems = find_problems(table, local, now);
  UnlistedFinder(table, local, now, problems).find();
  return problems;
}

}  // namespace ringroad::control
