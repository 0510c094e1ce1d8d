// Members compare in pairs, and each reports the peers that it differs from. split_into_sides()
// turns these pairs into sides, so that one odd node is one finding, however many peers report it.
#include "control/core/disagreement.h"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/core/partition.h"
#include "control/core/problems.h"

namespace ringroad::control {
namespace {

using Agreement = ConsensusCounts::Agreement;
using Entries = std::vector<const NodeEntry*>;
// By node id: a set of other nodes.
using Relation = std::array<std::uint64_t, kNodesMax + 1>;

void relate(Relation& relation, NodeId node, std::uint64_t others) {
  others &= ~node_bit(node);
  relation[node.value] |= others;
  for_each_node(others, [&](NodeId other) { relation[other.value] |= node_bit(node); });
}

Relation reported(const Entries& entries, std::uint64_t Agreement::* peers) {
  Relation relation{};
  for (const NodeEntry* entry : entries) {
    if (entry->record.agreement) relate(relation, entry->node, *entry->record.agreement.*peers);
  }
  return relation;
}

// Takes out the most isolated side until no difference is left. Nodes are on one side if they are
// known to be equal, or differ from exactly the same nodes.
std::vector<Disagreement> split_into_sides(ProblemKind kind, Relation differs,
                                           const Relation& equals) {
  Relation sides{};
  for_each_node(kEveryNode, [&](NodeId node) {
    const std::uint64_t opponents = differs[node.value];
    if (opponents == 0) return;
    sides[node.value] = equals[node.value] & ~opponents;
    for_each_node(kEveryNode, [&](NodeId other) {
      if (differs[other.value] == opponents) sides[node.value] |= node_bit(other);
    });
  });
  std::vector<Disagreement> found;
  while (true) {
    Disagreement next{.kind = kind};
    int isolation_max = 0;
    for_each_node(kEveryNode, [&](NodeId node) {
      if (differs[node.value] == 0) return;
      const std::uint64_t side = sides[node.value];
      std::uint64_t others = 0;
      int largest = 0;
      for_each_node(differs[node.value], [&](NodeId other) {
        others |= sides[other.value] & ~side;
        largest = std::max(largest, std::popcount(sides[other.value] & ~side));
      });
      const int isolation = largest - std::popcount(side);
      if (next.nodes != 0 && isolation < isolation_max) return;
      isolation_max = isolation;
      next = {.kind = kind, .nodes = side, .others = others, .is_minority = isolation > 0};
    });
    if (next.nodes == 0) return found;
    for_each_node(kEveryNode, [&](NodeId node) {
      differs[node.value] = has_node(next.nodes, node) ? 0 : differs[node.value] & ~next.nodes;
    });
    found.push_back(std::move(next));
  }
}

// Names the rest of the subject's side, if there is any.
std::string with_companions(const Disagreement& found) {
  const std::uint64_t rest = found.nodes & ~node_bit(found.subject());
  return rest == 0 ? "" : absl::StrCat(" (the same holds for ", describe_nodes(rest), ")");
}

class DisagreementFinder {
 public:
  DisagreementFinder(const NodeTable& table, Nanos now) {
    for (const NodeEntry& entry : table.nodes()) {
      if (entry.is_fresh(now)) entries_.push_back(&entry);
    }
  }

  std::vector<Disagreement> find(std::uint64_t leaders,
                                 std::span<const std::string_view> settings) {
    find_histories();
    find_leaders(leaders);
    find_differences(ProblemKind::kStateDiffers, "its replicated state differs from that of ",
                     reported(entries_, &Agreement::state_differs_from),
                     reported(entries_, &Agreement::state_equals));
    find_differences(ProblemKind::kStreamsDiffer, "its copy of a stream differs from that of ",
                     reported(entries_, &Agreement::streams_differ_from), {});
    find_stalls();
    for (std::size_t i = 0; i < settings.size(); ++i) find_setting(i, settings[i]);
    return std::move(found_);
  }

 private:
  std::uint64_t reported_by_any(std::uint64_t Agreement::* nodes) const {
    std::uint64_t all = 0;
    for (const NodeEntry* entry : entries_) {
      if (entry->record.agreement) all |= *entry->record.agreement.*nodes;
    }
    return all;
  }

  std::string history_of(std::uint64_t nodes) const {
    for (const NodeEntry* entry : entries_) {
      const std::uint64_t history = entry->record.history.id;
      if (has_node(nodes, entry->node) && history != 0) return describe_history(history);
    }
    return "one without a known id";
  }

  // The larger side need not be the right one: a lone survivor may have been restored, and the old
  // majority may have come back. So the operator chooses.
  void find_histories() {
    Relation differs = reported(entries_, &Agreement::of_other_history), equals{};
    for (const NodeEntry* one : entries_) {
      for (const NodeEntry* other : entries_) {
        const std::uint64_t ours = one->record.history.id, theirs = other->record.history.id;
        if (ours == 0 || theirs == 0) continue;
        relate(ours == theirs ? equals : differs, one->node, node_bit(other->node));
      }
    }
    for (Disagreement& found : split_into_sides(ProblemKind::kOtherHistory, differs, equals)) {
      found.text = absl::StrCat(
          "it has another history than ", describe_nodes(found.others), with_companions(found),
          ", so they refuse each other: it has ", history_of(found.nodes), ", and the other side ",
          history_of(found.others),
          "; fix: keep the side that was restored last, even if it is the smaller one; without a "
          "restore, keep the side whose logs are older. Stop each "
          "node of the other side, move its /consensus/directory aside, and restore the same "
          "backup there. If no restore has listed the node, or it has been a member since, "
          "remove it with --keep-access, and add it as a new member instead");
      found_.push_back(std::move(found));
    }
  }

  void find_leaders(std::uint64_t leaders) {
    leaders |= reported_by_any(&Agreement::lasting_leaders);
    if (std::popcount(leaders) < 2) return;
    found_.push_back(
        {.kind = ProblemKind::kTwoLeaders,
         .nodes = leaders,
         .text = absl::StrCat(
             "the cluster has two leaders", std::popcount(leaders) > 2 ? " or more" : "", ": ",
             describe_nodes(leaders),
             " lead at once, and each misses the writes that another accepts; fix: find the one "
             "whose disk is an old copy, or whose log is new: its raft status lists outdated "
             "members. Back it up if you need its writes. Then stop it, remove it from the "
             "cluster with --keep-access, move its /consensus/directory aside, and add it as a new "
             "member")});
  }

  void find_differences(ProblemKind kind, const char* what, const Relation& differs,
                        const Relation& equals) {
    for (Disagreement& found : split_into_sides(kind, differs, equals)) {
      found.text = absl::StrCat(
          what, describe_nodes(found.others), with_companions(found),
          found.is_minority
              ? absl::StrCat("; fix: ", describe_replacement(found.subject()))
              : ", and no majority shows which is right; fix: back up both sides and decide which "
                "to keep. Then stop each node of the other side, remove it with --keep-access, "
                "move "
                "its /consensus/directory aside, and add it as a new member");
      found_.push_back(std::move(found));
    }
  }

  void find_stalls() {
    Disagreement found{.kind = ProblemKind::kCommitStalled};
    Nanos longest;
    for (const NodeEntry* entry : entries_) {
      if (!entry->record.agreement || !entry->record.agreement->is_stalled()) continue;
      // These problems explain it, and are reported themselves.
      if ((entry->record.summary->problems & (kProblemBehind | kProblemNoRoom)) != 0) continue;
      found.nodes |= node_bit(entry->node);
      longest = std::max(longest, entry->record.agreement->commit_waits_for);
    }
    if (found.nodes == 0) return;
    found.text = absl::StrCat(
        "its writes do not commit", with_companions(found), ": a test write has waited for ",
        describe_age(longest),
        "; fix: solve any other problem first. Then run raft status on the leader, and check the "
        "disks and links of the voters that lag. If none does, restart the leader");
    found_.push_back(std::move(found));
  }

  void find_setting(std::size_t index, std::string_view name) {
    std::map<std::uint32_t, std::uint64_t> nodes_by_value;
    for (const NodeEntry* entry : entries_) {
      const std::vector<std::uint32_t>& values = entry->record.settings.values;
      if (index < values.size() && values[index] != 0) {
        nodes_by_value[values[index]] |= node_bit(entry->node);
      }
    }
    if (nodes_by_value.size() < 2) return;
    std::vector<std::pair<std::uint32_t, std::uint64_t>> groups(nodes_by_value.begin(),
                                                                nodes_by_value.end());
    // The rarest value first.
    std::ranges::sort(groups, {}, [](const auto& group) {
      return std::pair(std::popcount(group.second), group.second);
    });
    Disagreement found{.kind = ProblemKind::kSettingsDiffer,
                       .nodes = groups.front().second,
                       .others = groups.back().second,
                       .text = absl::StrCat(std::string(name), " differs between the nodes: ")};
    for (const auto& [value, nodes] : groups) {
      const bool is_first = nodes == found.nodes;
      absl::StrAppend(&found.text,
                      value < SettingValues::kDigest ? absl::StrCat(value)
                      : is_first                     ? "one value"
                                                     : "another",
                      " on ", describe_nodes(nodes), "; ");
    }
    absl::StrAppend(&found.text, "fix: ringroad config set ", std::string(name), " VALUE");
    found_.push_back(std::move(found));
  }

  Entries entries_;
  std::vector<Disagreement> found_;
};

}  // namespace

// Counts by the times at which the claims were sent, so the last record of a dead leader does not
// make its claim last. In the Byzantine mode all voters lead in turn.
std::uint64_t DisagreementWatch::lasting_leaders(const NodeTable& table, const Options& options,
                                                 Nanos now) {
  bool is_byzantine = options.is_byzantine;
  std::uint64_t claiming = 0;
  for (const NodeEntry& entry : table.entries()) {
    const bool is_fresh = entry.is_configured && entry.is_fresh(now);
    is_byzantine |= is_fresh && entry.record.history.is_byzantine;
    std::optional<Nanos>& since = leads_since_[entry.node.value];
    if (is_fresh && entry.record.summary->consensus == ConsensusPart::kLeader) {
      since = since.value_or(entry.told);
      claiming |= node_bit(entry.node);
    } else {
      since.reset();
    }
  }
  if (is_byzantine) return 0;
  std::uint64_t lasting = 0;
  for_each_node(claiming, [&](NodeId one) {
    for_each_node(claiming & ~node_bit(one), [&](NodeId other) {
      const Nanos overlap =
          std::min(table.at(one).told, table.at(other).told) -
          std::max(leads_since_[one.value].value_or(now), leads_since_[other.value].value_or(now));
      if (overlap >= kTwoLeadersMax + options.election_timeout * 2) lasting |= node_bit(one);
    });
  });
  return lasting;
}

void DisagreementWatch::tick(const NodeTable& table, const Options& options, Nanos now) {
  found_ =
      DisagreementFinder(table, now).find(lasting_leaders(table, options, now), options.settings);
}

std::uint64_t lasting_leaders(std::span<const Disagreement> found) {
  const auto leaders = std::ranges::find(found, ProblemKind::kTwoLeaders, &Disagreement::kind);
  return leaders == found.end() ? 0 : leaders->nodes;
}

// Gossip does not say whom a follower follows, so with two leaders every node may be foreign.
std::uint64_t foreign_nodes(std::span<const Disagreement> found, NodeId self) {
  if (lasting_leaders(found) != 0) return ~node_bit(self);
  std::uint64_t foreign = 0;
  for (const Disagreement& each : found) {
    if (each.kind != ProblemKind::kOtherHistory) continue;
    foreign |= has_node(each.nodes, self) ? each.others : each.nodes;
  }
  return foreign;
}

std::string describe_history(std::uint64_t history) { return absl::StrFormat("%016x", history); }

std::string describe_replacement(NodeId node) {
  return absl::StrCat(
      "stop it, run `ringroad cluster remove ", node.value,
      " --keep-access` on a healthy member, move its /consensus/directory aside, and add it as a "
      "new member, with a new node id if it was the only initial member");
}

}  // namespace ringroad::control
