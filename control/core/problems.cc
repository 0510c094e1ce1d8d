#include "control/core/problems.h"

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/core/clock_skew.h"
#include "control/core/link_problems.h"
#include "control/core/problem_finder.h"
#include "control/core/stream_trouble.h"
#include "control/core/table_problems.h"

namespace ringroad::control {
namespace {

// An election takes less; one that fails is tried again.
constexpr int kLooksUntilLeaderless = 5;

class Finder : ProblemFinder {
 public:
  using ProblemFinder::ProblemFinder;

  void find() {
    find_local();
    find_certificate(table_.self());
    for (const NodeEntry& node : table_.nodes()) {
      if (node.node != table_.self()) find_remote(node);
    }
  }

 private:
  void find_local() {
    const NodeId self = table_.self();
    if (!local_.audit_fault.empty()) {
      add(kAuditFault, kWarning, kNode, self, kNoNode, local_.audit_fault,
          {at_node("config show", self)});
    }
    if (!local_.record_fault.empty()) {
      add(kRecordFault, kWarning, kNode, self, kNoNode, local_.record_fault,
          {at_node("node show", self)});
    }
    for (const std::string& sentence : local_.discovery) {
      add(kDiscovery, kWarning, kNode, self, kNoNode, sentence,
          {at_node("cluster members", self), at_node("config show", self)});
    }
    if (!local_.attached) {
      add(kNoDataplane, kWrong, kNode, self, kNoNode,
          absl::StrCat("no dataplane is attached for ", describe_age(now_ - local_.away_since),
                       ": ", local_.away_reason),
          {at_node("node show", self), at_node("doctor", self)}, kDataplane);
      return;
    }
    if (local_.still_for > Nanos{}) {
      add(kDataplaneStuck, kWrong, kNode, self, kNoNode,
          absl::StrCat("its dataplane ", describe_stillness(local_.still_for)),
          {at_node("node show", self), at_node("doctor", self)}, kDataplane);
      return;
    }
    find_gaps(self);
    for (const PortFault& fault : local_.port_faults)
      port_warning(fault.is_silent ? kPortSilent : kPortDown, self, describe(fault, now_), fault);
    if (local_.port_up) {
      for (const CardTrouble& trouble : local_.card_troubles) {
        port_warning(trouble.signal->is_throttling ? kCloudThrottling : kPauseFrames, self,
                     describe(trouble), PortFault{.index = trouble.port, .since = trouble.since});
      }
      find_own_link_problems(table_, local_, now_, problems_);
    } else {
      port_down(self, absl::StrCat(" for ", describe_age(now_ - local_.port_since)));
    }
    find_consensus(self);
    for (const ClockSkew& skew : find_clock_skews(table_, now_)) {
      add(kClockDiffers, kWarning, kNode, skew.node, kNoNode, skew.text,
          {at_node("doctor", skew.node)});
    }
    if (are_buffers_low(local_.buffers, local_.buffers_free)) {
      buffers_low(self,
                  absl::StrFormat(": %d of %d are free", local_.buffers_free, local_.buffers));
    }
    if (local_.unread) unread(self, local_.unread_programs);
    if (!local_.slow_programs.empty()) slow(self, local_.slow_programs);
    if (local_.unclaimed_per_second >= 1) {
      unclaimed(self, absl::StrFormat("%.0f messages", local_.unclaimed_per_second));
    }
    if (local_.drops_per_second >= 1) {
      const bool is_unknown_source = local_.drop_reason == "source";
      drops(self,
            absl::StrFormat("%.0f packets a second are dropped, most as: %s%s",
                            local_.drops_per_second, local_.drop_reason,
                            is_unknown_source ? " (of a machine that is no peer, or of a second "
                                                "one with the id of a peer)"
                                              : ""));
    }
  }

  void find_gaps(NodeId self) {
    const auto gap = [&](const std::string& text, Restart restart) {
      add(restart == kNothing ? kConfigFault : kRestartNeeded, kWarning, kConfig, self, kNoNode,
          text, {at_node("node show", self), at_node("config show", self)}, restart);
    };
    ConfigGaps others = local_.gaps;
    others.restarts.clear();
    for (const std::string& sentence : describe(others)) gap(sentence, kNothing);
    for (const auto& [processes, pointers] : local_.gaps.restarts) {
      const bool is_control = processes == "ringroad-control";
      gap(describe_restart(processes, pointers), is_control ? kControl : kDataplane);
    }
  }

  void find_certificate(NodeId self) {
    const CertificateFacts& facts = local_.certificate;
    for (const std::string& sentence : describe(facts, self)) {
      add(kCertificate, facts.is_believed() ? kWarning : kWrong, kNode, self, kNoNode, sentence,
          {absl::StrCat("ringroad cert show ", facts.directory), at_node("node show", self)});
    }
    for (const std::string& warning : facts.warnings) {
      add(kTrust, kWarning, kNode, self, kNoNode, warning, {at_node("node show", self)});
    }
    const auto may_issue = [&](const NodeEntry& node) {
      if (node.node == self || node.is_fresh(now_)) return node.record.issuer != 1;
      return node.link_up;
    };
    auto nodes = table_.nodes();
    const bool is_renewed =
        facts.do_voters_issue || facts.has_issuer_setting || !facts.deploy_program.empty();
    if (is_renewed && local_.attached && facts.is_believed() &&
        std::ranges::none_of(nodes, may_issue)) {
      add(kNoIssuer, kWarning, kNode, self, kNoNode, describe_no_issuer(facts),
          {at_node("cluster members", self)});
    }
  }

  // Reports that there is no leader only if no other problem explains it, such as a node that is
  // cut off.
  void find_consensus(NodeId self) {
    find_other_mode(self);
    find_disagreements();
    const bool is_explained = std::ranges::any_of(
        problems_, [](const Problem& problem) { return problem.severity == kWrong; });
    lost_files(self, local_.lost_files);
    if (local_.consensus_stopped) {
      consensus_stopped(self, local_.stop_cause);
    } else if (local_.consensus_wants_room) {
      no_room(self);
    } else if (is_leaderless() && local_.awaits_history) {
      add(kNoLeader, kWrong, kNode, self, kNoNode,
          "it was restored, and waits for a majority of the restored members; fix: restore the "
          "same backup with the same --members on each of them, and start them",
          {at_node("raft status", self), at_node("cluster members", self)});
    } else if (is_leaderless() && !is_explained) {
      add(kNoLeader, kWrong, kNode, self, kNoNode,
          local_.byzantine.is_on
              ? "it reaches no quorum of the voters: registry and log take nothing until it does"
              : "nobody leads consensus: registry and log take nothing until somebody does",
          {at_node("raft status", self), at_node("doctor", self)});
    }
    if (!local_.zone_fault.empty()) {
      add(kZoneFault, kWarning, kConfig, self, kNoNode, local_.zone_fault,
          {at_node("raft status", self), at_node("config show", self)});
    }
    if (local_.byzantine.is_on) find_liars(self);
    trouble(self, local_.consensus);
    streams(self, local_.streams);
    find_members(self);
    find_absent_members(self);
    find_full_limits(self);
  }

  bool is_leaderless() const { return local_.leaderless_looks >= kLooksUntilLeaderless; }

  void find_disagreements() {
    for (const Disagreement& found : local_.disagreements) {
      // Without a leader nothing commits, and the cause of that is reported.
      if (found.kind == kCommitStalled && is_leaderless()) continue;
      // Settings differ during every rolling change, while the cluster works.
      const bool is_setting = found.kind == kSettingsDiffer;
      const char* const command = is_setting ? "config show" : "raft status";
      const NodeId node = found.subject();
      std::vector<std::string> next = {at_node(command, node)};
      const std::uint64_t rest = found.others != 0 ? found.others : found.nodes & ~node_bit(node);
      if (rest != 0) next.push_back(at_node(command, lowest_node(rest)));
      Problem& problem =
          add(found.kind, is_setting ? kWarning : kWrong, is_setting ? kConfig : kNode, node,
              kNoNode, found.text, std::move(next));
      problem.concerned = found.concerned();
      mark_affected(found, problem);
    }
  }

  void mark_affected(const Disagreement& found, Problem& problem) const {
    const std::uint64_t self = node_bit(table_.self()), sides = found.nodes | found.others;
    if (found.kind == kCommitStalled) {
      problem.affected = found.nodes;
    } else if (found.kind == kOtherHistory) {
      // One old machine must not take all members of a restored cluster out of service.
      problem.affected = (found.nodes & self) != 0 ? found.others : found.nodes;
      if (local_.lacks_leader) problem.affected |= sides & self;
    } else {
      // No member is in sync, but one that only refuses a faulty peer still serves its programs.
      problem.affected = local_.runs_consensus ? kEveryNode : ~self;
      problem.still_ready = ~(found.is_minority ? found.nodes : sides);
    }
  }

  void find_full_limits(NodeId self) {
    for (const TableProblem& found : describe(local_.tables, local_.smallest_member)) {
      add(found.kind, found.is_grave ? kWrong : kWarning, kNode, self, kNoNode, found.text,
          {at_node("raft status", self), at_node(found.next, self)});
    }
  }

  bool is_table_full(StateTable table) const {
    return is_full(local_.tables[static_cast<std::size_t>(table)]);
  }

  void find_other_mode(NodeId self) {
    for_each_node(local_.of_other_mode, [&](NodeId peer) {
      add(kOtherMode, kWrong, kNode, self, peer,
          absl::StrCat("node ", peer.value, " runs consensus ",
                       local_.byzantine.is_on ? "with Raft, and this node in the Byzantine mode"
                                              : "in the Byzantine mode, and this node with Raft",
                       ": they ignore each other; all nodes need the same /consensus/mode, and "
                       "directories made for it"),
          {at_node("config show", peer), at_node("consensus status", self)})
          .affected = node_bit(peer);
    });
  }

  // These are problems of the node that knows of them: the liar's own word is worth nothing.
  void find_liars(NodeId self) {
    const ConsensusCounts::Byzantine& mode = local_.byzantine;
    for_each_node(mode.accused, [&](NodeId liar) {
      add(kLiar, kWrong, kNode, self, liar,
          absl::StrCat("it has proof that node ", liar.value,
                       " is a liar: that member signed two votes that contradict each other"),
          {at_node("audit evidence", self), absl::StrCat("ringroad cluster remove ", liar.value)})
          .affected = node_bit(liar);
    });
    for_each_node(mode.forgers & ~mode.accused, [&](NodeId forger) {
      if (table_.find(forger) == nullptr) return;  // it was taken out, and nothing is left to do
      add(kFalseSignatures, kWrong, kNode, self, forger,
          absl::StrCat("node ", forger.value,
                       " sends false signatures: it has another founding file, or is a liar"),
          {at_node("consensus status", forger), at_node("consensus status", self)})
          .affected = node_bit(forger);
    });
    if (mode.abstains) {
      add(kAbstains, kWarning, kNode, self, kNoNode,
          "its disk has damaged records, so it casts no vote until the other voters close this "
          "slot; if too few are left for that, back up the registry and found a new cluster",
          {at_node("consensus status", self), "ringroad registry backup --help"});
    }
    if (mode.voters == 0 || mode.liars_max != 0) return;
    const int voters = std::popcount(mode.voters);
    add(kFewVoters, kWarning, kNode, self, kNoNode,
        absl::StrCat(
            voters, voters == 1 ? " voter survives" : " voters survive",
            " no liar: the Byzantine mode needs 4 for that; add and promote further nodes"),
        {at_node("consensus status", self), "ringroad cluster add --help"});
  }

  // What all members of consensus may report alike is one problem.
  void trouble(NodeId node, const ConsensusTrouble& trouble) {
    constexpr std::uint16_t kOfAll =
        kProblemLeaderChanges | kProblemLeasesStill | kProblemChangeWaits;
    for (const TroubleText& told : describe(trouble, local_.byzantine.is_on)) {
      if ((told.problem & told_of_all_) != 0) continue;
      told_of_all_ |= told.problem & kOfAll;
      add(told.kind, told.is_grave ? kWrong : kWarning, kNode, node, kNoNode, told.text,
          {at_node("raft status", node), at_node("doctor", node)});
    }
  }

  void streams(NodeId node, StreamHealth health) {
    // A member reports the table instead, with its largest holder.
    if (is_table_full(StateTable::kStreams) || is_table_full(StateTable::kFollowers)) {
      health.states &=
          static_cast<std::uint16_t>(~(1 << static_cast<int>(StreamState::kLimitReached)));
    }
    for (const StreamProblem& told : describe(health)) {
      if (told.is_of_cluster && !told_of_streams_.insert(told.text).second) continue;
      add(told.kind, told.is_grave ? kWrong : kWarning, kNode, node, kNoNode, told.text,
          {at_node(told.next, node)});
    }
  }

  void find_members(NodeId self) {
    auto [not_members, not_known, gone] = local_.member_gaps;
    // The gaps may be a minute old.
    not_members &= ~foreign_nodes(local_.disagreements, self) & ~table_.stopped();
    const auto command = [](const char* verb, std::uint64_t nodes) {
      return absl::StrCat("ringroad cluster ", verb, " ", lowest_node(nodes).value);
    };
    if (not_members != 0) {
      add(kMembersDiffer, kWarning, kNode, self, kNoNode,
          absl::StrCat("consensus runs without membership on ", describe_nodes(not_members)),
          {command("add", not_members), at_node("raft status", self)});
    }
    if (not_known != 0) {
      add(kMembersDiffer, kWarning, kNode, self, kNoNode,
          absl::StrCat("consensus has members that are neither configured nor discovered here: ",
                       describe_nodes(not_known)),
          {at_node("cluster members", self), command("remove", not_known)});
    }
    if (gone != 0) {
      add(kMembersDiffer, kWarning, kNode, self, kNoNode,
          absl::StrCat("consensus still counts ", describe_nodes(gone),
                       ", which left or failed long ago"),
          {at_node("cluster members", self), command("remove", gone)});
    }
  }

  // Such a node looks healthy, also to itself, but the cluster survives one failure less.
  void find_absent_members(NodeId self) {
    constexpr Nanos kStartTime = seconds(10);
    for (const NodeEntry& node : table_.nodes()) {
      const auto& summary = node.record.summary;
      if (!has_node(local_.members, node.node) || node.node == self || !node.link_up ||
          !node.is_fresh(now_) || !summary || summary->consensus != ConsensusPart::kNone ||
          summary->uptime < kStartTime) {
        continue;
      }
      add(kMemberAbsent, kWarning, kNode, node.node, kNoNode,
          "it is a member of consensus, but runs none; fix: set its /consensus/directory again "
          "and restart it, or remove it from the members",
          {at_node("config show", node.node),
           absl::StrCat("ringroad cluster remove ", node.node.value, " --keep-access")});
    }
  }

  void find_remote(const NodeEntry& node) {
    if (!local_.attached || local_.still_for > Nanos{} || !node.link_up) return;
    if (!node.is_fresh(now_)) return silent(node);
    const Summary& summary = *node.record.summary;
    // Its link to this node is up, so its other port works.
    if ((summary.problems & kProblemPortDown) != 0)
      port_warning(kPortDown, node.node, "one of its ports is down");
    if ((summary.problems & kProblemPortSilent) != 0)
      port_warning(kPortSilent, node.node, "one of its ports sends packets and receives none");
    if ((node.record.card_troubles & kCardPaused) != 0)
      port_warning(kPauseFrames, node.node, "one of its cards sends or receives pause frames");
    if ((node.record.card_troubles & kCardThrottled) != 0)
      port_warning(kCloudThrottling, node.node, "the cloud throttles one of its cards");
    find_link_problems_of(node, table_, local_, now_, problems_);
    lost_files(node.node, node.record.lost_files);
    if (summary.consensus == ConsensusPart::kStopped) {
      const auto& agreement = node.record.agreement;
      consensus_stopped(node.node, agreement ? agreement->stop_cause : StopCause::kDisk);
    }
    if ((summary.problems & kProblemNoRoom) != 0) no_room(node.node);
    trouble(node.node, node.trouble_at(now_));
    streams(node.node, node.record.streams);
    if ((summary.problems & kProblemBuffersLow) != 0) buffers_low(node.node, "");
    if ((summary.problems & kProblemCertificate) != 0) certificate_ends(node.node);
    if ((summary.problems & kProblemUnread) != 0) unread(node.node, "");
    if ((summary.problems & kProblemSlowReader) != 0) slow(node.node, "");
    if ((summary.problems & kProblemNoReceiver) != 0) unclaimed(node.node, "messages");
    if ((summary.problems & kProblemLoss) != 0) loses_somewhere(node.node);
    if ((summary.problems & kProblemDropsGrowing) != 0) {
      drops(node.node,
            absl::StrFormat("%d packets a second are dropped", summary.drops_per_second));
    }
  }

  void silent(const NodeEntry& node) {
    const Nanos since =
        node.record.summary ? std::max(node.told, node.link_since) : node.link_since;
    if (now_ - since < NodeTable::kFresh) return;  // it may have begun only now
    add(kControlSilent, kWrong, kNode, node.node, kNoNode,
        absl::StrCat(
            "its link is up, but its control process has told nothing for ",
            describe_age(now_ - since),
            ": is ringroad-control running there? If its disk hangs, a restart does not help"),
        {at_node("node show", node.node), at_node("doctor", node.node)}, kControl);
  }

  void port_down(NodeId node, const std::string& age) {
    add(kAllPortsDown, kWrong, kPort, node, kNoNode,
        absl::StrCat("its port is down", age, ": nothing goes in or out"),
        {at_node("port show", node), at_node("doctor", node)}, kNetwork);
  }

  void port_warning(ProblemKind kind, NodeId node, const std::string& text,
                    std::optional<PortFault> fault = std::nullopt) {
    add(kind, kWarning, kPort, node, kNoNode, text,
        {at_node("port show", node), at_node("doctor", node)}, kNothing, std::move(fault));
  }

  void loses_somewhere(NodeId node) {
    add(kLoss, kWarning, kNode, node, kNoNode,
        "one of its links loses much of what it sends, or gets no acknowledgement in time",
        {at_node("link show", node), at_node("port show", node)});
  }

  void unread(NodeId node, const std::string& programs) {
    add(kUnreadMessages, kWarning, kProgram, node, kNoNode,
        programs.empty() ? "messages wait for a program there that does not read them"
                         : absl::StrCat("messages wait for ", programs,
                                        ", which does not read: continue or restart it"),
        {at_node("app show", node)});
  }

  void slow(NodeId node, const std::string& programs) {
    add(kSlowReader, kWarning, kProgram, node, kNoNode,
        programs.empty() ? "messages wait for a program there that reads too slowly"
                         : absl::StrCat("messages wait for ", programs, ", which reads too slowly"),
        {at_node("app show", node)});
  }

  void unclaimed(NodeId node, const std::string& what) {
    add(kNoReceiver, kWarning, kProgram, node, kNoNode,
        absl::StrCat(what, what == "messages" ? "" : " a second",
                     " are dropped there: no program is bound to their type (no receiver)"),
        {at_node("app show", node), at_node("node show", node)});
  }

  void consensus_stopped(NodeId node, StopCause cause) {
    add(kConsensusStopped, kWrong, kNode, node, kNoNode,
        absl::StrCat("its consensus has stopped: ", describe_stop(cause, node)),
        {at_node("raft status", node), at_node("doctor", node)});
  }

  void lost_files(NodeId node, LostFiles lost) {
    if (lost == LostFiles::kNone) return;
    add(kFilesLost, kWrong, kNode, node, kNoNode,
        absl::StrCat(describe(lost), ", so a restart may lose its data; fix: ", kLostFilesFix),
        {"ringroad cluster backup --help", at_node("raft status", node)});
  }

  void no_room(NodeId node) {
    add(kNoRoom, kWrong, kNode, node, kNoNode,
        "its disk has no space for another segment of the log: consensus waits until there is",
        {at_node("raft status", node), at_node("doctor", node)});
  }

  void certificate_ends(NodeId node) {
    add(kCertificate, kWarning, kNode, node, kNoNode,
        "its certificate or its revocation list has to be renewed", {at_node("node show", node)});
  }

  void buffers_low(NodeId node, const std::string& figures) {
    add(kBuffersLow, kWrong, kNode, node, kNoNode,
        absl::StrCat("packet buffers are nearly gone", figures),
        {at_node("node show", node), at_node("doctor", node)});
  }

  void drops(NodeId node, const std::string& what) {
    add(kDrops, kWarning, kPort, node, kNoNode, what,
        {at_node("port show", node), at_node("node show", node)});
  }

  std::uint16_t told_of_all_ = 0;  // problems of the whole consensus
  std::set<std::string> told_of_streams_;
};

}  // namespace

std::vector<Problem> find_problems(const NodeTable& table, const LocalFacts& local, Nanos now) {
  std::vector<Problem> problems;
  Finder(table, local, now, problems).find();
  return problems;
}

}  // namespace ringroad::control
