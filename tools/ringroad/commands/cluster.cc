// cluster status, cluster members, cluster partitions: all nodes, who sees whom, and what is wrong.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// "multicast, address, heard 4 s ago". Gossip has a column of its own.
std::string seen_by_text(const json& member) {
  if (flag_of(member, "is_self")) return "this node";
  std::vector<std::string> words;
  for (const json& means : list_of(member, "seen_by")) {
    const bool is_told = means == "gossip" && !words.empty();
    if (means.is_string() && !is_told) words.push_back(printable(means.get<std::string>()));
  }
  const auto heard = number_of(member, "heard_seconds");
  const bool has_gossip = !text_of(member, "gossip").empty();
  if (heard && !has_gossip) words.push_back(cat("heard ", age_text(heard), " ago"));
  return join(words, ", ");
}

// "alive", "failed 40 s"
std::string gossip_text(const json& member) {
  const std::string state = text_of(member, "gossip");
  if (state.empty() || state == "alive") return or_dash(state);
  return cat(state, " ", age_text(number_of(member, "gossip_seconds")));
}

std::string members_table(const json& answer, const Look& look) {
  const json& members = list_of(answer, "members");
  const Table table =
      table_of(members, {{{"NODE", true}, field("node_id", id_text)},
                         {{"NAME", false, 8}, field("name")},
                         {{"ZONE", false, 4}, field("zone")},
                         {{"ADDRESS"}, endpoint_text},
                         {{"KNOWN", true}, field("known_seconds", age_text)},
                         {{"LINK UP", true}, field("link_seconds", age_text)},
                         {{"GOSSIP"}, gossip_text},
                         {{"SEEN BY", false, 9}, seen_by_text},
                         {{"REGION", false, 6, true}, field("region")},
                         {{"VERSION", false, 0, true}, field("version")},
                         {{"SERVICES", true, 0, true}, field("services", figure_text)},
                         {{"LOAD", true, 0, true}, field("load", share_text)}});
  return cat("cluster ", text_of(answer, "cluster"), "   ", plural(members.size(), "node"), "\n",
             table.text(look));
}

Cell reach_cell(const json& side) {
  const std::string reach = text_of(side, "reach");
  if (reach == "reached") return {"this side", Tone::kGood};
  if (reach == "heard") return {"other side: frames arrive, and no link comes up", Tone::kBad};
  return {"not heard: down, or other sides", Tone::kBad};
}

std::string sides_text(const json& answer, const Look& look) {
  const auto nodes = [](const json& side) { return ranges_text(ids_of(side, "nodes")); };
  return table_of(list_of(answer, "sides"), {{{"QUORUM"}, field("quorum")},
                                             {{"SINCE", true}, field("since_seconds", age_text)},
                                             {{"NODES", false, 8}, nodes},
                                             {{"REACH", false, 9}, reach_cell}})
      .text(look);
}

std::string cuts_text(const json& answer, const Look& look) {
  constexpr std::size_t kCutsShown = 16;
  const json& cuts = list_of(answer, "cuts");
  std::string text;
  std::size_t shown = 0;
  for (const json& cut : cuts) {
    if (++shown > kCutsShown && !look.is_wide) break;
    const auto bridges = ids_of(cut, "bridges");
    const std::string line = cat(
        "node ", count_of(cut, "from_id"), flag_of(cut, "one_way") ? " -> " : " - ", "node ",
        count_of(cut, "to_id"), flag_of(cut, "one_way") ? ": cut one way for " : ": cut for ",
        age_text(number_of(cut, "since_seconds")),
        bridges.empty()
            ? ""
            : cat(", bridged by ", bridges.size() == 1 ? "node " : "nodes ", ranges_text(bridges)));
    text += cat(toned(look, Tone::kWarning, "!"), " ", wrapped(line, look.columns - 2, "  "), "\n");
  }
  const bool is_short = cuts.size() > kCutsShown && !look.is_wide;
  return is_short ? cat(text, "and ", cuts.size() - kCutsShown, " more (-o wide)\n") : text;
}

// The latest first: "cut links: ended 2 h ago, after 40 s".
std::string events_text(const json& answer, const Look& look) {
  constexpr std::size_t kEventsShown = 4;
  const json& events = list_of(answer, "events");
  std::string text;
  std::size_t shown = 0;
  for (auto event = events.rbegin(); event != events.rend(); ++event) {
    if (++shown > kEventsShown && !look.is_wide) break;
    const std::string kind = text_of(*event, "kind");
    const bool is_begin = kind.ends_with("_began"), is_end = kind.ends_with("_ended");
    const auto age = number_of(*event, "age_seconds"), began = number_of(*event, "began_seconds");
    text += cat(kind.starts_with("cuts") ? "cut links: " : "partition, or nodes down: ",
                is_begin ? "began "
                : is_end ? "ended "
                         : "changed ",
                age_text(is_begin ? began : age), " ago",
                is_end && age && began ? cat(", after ", age_text(*began - *age)) : "", "\n");
  }
  return text;
}

std::string partitions_text(const json& answer, const Look& look) {
  const json& sides = list_of(answer, "sides");
  if (sides.empty()) {
    return "not known: no dataplane is attached that moves; next: ringroad cluster status\n";
  }
  const char* const verdict = flag_of(answer, "certain")       ? "the network is cut"
                              : flag_of(answer, "partitioned") ? "the network is cut, or nodes are "
                                                                 "down"
                              : sides.size() > 1               ? "a node is down, or cut off"
                                                               : "no partition";
  return cat("cluster ", text_of(answer, "cluster"), "   ", verdict, "\n", sides_text(answer, look),
             cuts_text(answer, look), events_text(answer, look));
}

ExitCode judge_partitions(const json& answer) {
  const bool is_whole = list_of(answer, "sides").size() == 1 && list_of(answer, "cuts").empty();
  return is_whole ? ExitCode::kOk : ExitCode::kUnhealthy;
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {.path = "cluster status",
       .summary = "Shows all nodes, their connectivity, rates, latency and problems.",
       .details = "Lines that start with ! describe a problem, with commands to investigate and "
                  "fix it. Run the fix on the affected node's machine. Exits with 5 if there is a "
                  "problem or a node is not up, and with 0 if the cluster is healthy.",
       .examples = {{"ringroad cluster status", "all nodes at a glance"},
                    {"ringroad cluster status --watch -j | jq -c .problems",
                     "print the problems every second"}},
       .run = showing(
           {.fetch = asking("cluster.status"), .draw = cluster_text, .judge = judge_problems}),
       .is_view = true},
      {.path = "cluster members",
       .summary = "Lists all configured and discovered nodes, including those that are down.",
       .details = "KNOWN is the time since a node's first beacon, and LINK UP the time since its "
                  "link came up. GOSSIP is the members' shared view of whether the node's control "
                  "process responds to any of them.",
       .examples = {{"ringroad cluster members -o wide",
                     "with full names, and each node's region, version, services and load"}},
       .run = showing({.fetch = asking("cluster.members"), .draw = members_table}),
       .is_view = true},
      {.path = "cluster partitions",
       .summary = "Shows network partitions, one-way failures, and which side has the quorum.",
       .details = "This is the view of the queried node. Nodes that its side cannot reach may be "
                  "down or in another partition, so query one of them too. The last lines show "
                  "when partitions and one-way failures began and ended. Exits with 5 unless all "
                  "nodes can reach each other.",
       .examples = {{"ringroad cluster partitions --node 3", "as node 3 sees it"}},
       .run = showing({.fetch = asking("cluster.partitions"),
                       .draw = partitions_text,
                       .judge = judge_partitions}),
       .is_view = true},
  };
}

}  // namespace ringroad::cli
