// Missing values are drawn as "-", since the control process may be of another release. All text
// from the socket passes printable(), so that no name can move a cursor.
#include "tools/ringroad/terminal/draw.h"

#include <algorithm>
#include <set>

#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::size_t kUnseenLinesMax = 4;

std::string links_text(const json& node) {
  const auto up = number_of(node, "links_up");
  return cat(up ? std::to_string(count_of(node, "links_up")) : "-", "/",
             count_of(node, "links_total"));
}

// A silent node reports no links. Some control processes send an empty list then, but without a
// number of links.
bool tells_whom_it_sees(const json& node) {
  return child_of(node, "sees").is_array() && number_of(node, "links_up").has_value();
}

std::string sees_text(const json& node) {
  const std::string seen = ranges_text(ids_of(node, "sees"));
  return seen.empty() && tells_whom_it_sees(node) ? "nobody" : or_dash(seen);
}

// For each node that reports which nodes it sees: the ones that it does not see.
std::string unseen_text(const json& answer, const Look& look) {
  std::set<std::uint64_t> all;
  for (const json& node : list_of(answer, "nodes")) all.insert(count_of(node, "node_id"));
  std::string text;
  std::size_t lines = 0, silent = 0;
  for (const json& node : list_of(answer, "nodes")) {
    if (!tells_whom_it_sees(node)) {
      ++silent;
      continue;
    }
    std::set<std::uint64_t> missing = all;
    missing.erase(count_of(node, "node_id"));
    for (const std::uint64_t seen : ids_of(node, "sees")) missing.erase(seen);
    if (missing.empty() || ++lines > kUnseenLinesMax) continue;
    text += wrapped(cat("node ", count_of(node, "node_id"), " does not see ",
                        missing.size() == 1 ? "node " : "nodes ", ranges_text(missing)),
                    look.columns, "  ") +
            "\n";
  }
  if (lines > kUnseenLinesMax) {
    text += cat("and ", lines - kUnseenLinesMax, " more nodes do not see all (-o wide)\n");
  }
  if (all.size() > 1 && lines == 0 && silent == 0) text += "all nodes see each other\n";
  return text;
}

Table nodes_table(const json& answer) {
  const json& nodes = list_of(answer, "nodes");
  const bool has_roles = std::any_of(nodes.begin(), nodes.end(),
                                     [](const json& node) { return text_of(node, "role") != "-"; });
  return table_of(nodes, {{{"NODE", true}, field("node_id", id_text)},
                          {{"NAME", false, 5}, field("name")},
                          {{"ZONE", false, 4}, field("zone")},
                          {{"STATE"}, state_cell},
                          {{"ROLE", false, 4, !has_roles}, field("role")},
                          {{"SENT/s", true}, field("messages_sent_per_second", rate_text)},
                          {{"RECV/s", true}, field("messages_received_per_second", rate_text)},
                          {{"p99", true}, field("round_trip_p99_seconds", latency_text)},
                          {{"LINKS", true}, links_text},
                          {{"SINCE", true}, field("since_seconds", age_text)},
                          {{"CIPHER", false, 0, true}, field("cipher")},
                          {{"TOLD", true, 0, true}, field("told_seconds", age_text)},
                          {{"SEES", false, 4, true}, sees_text}});
}

// A line in the Byzantine mode, and none under Raft.
std::string mode_line(const json& answer, const Look& look) {
  const json& mode = child_of(answer, "byzantine");
  if (!mode.is_object()) return "";
  return wrapped(cat("Byzantine mode: epoch ", count_of(mode, "epoch"), ", slot ",
                     with_commas(count_of(mode, "slot")), "; voters ",
                     ranges_text(ids_of(mode, "voters")), ", of which ", count_of(mode, "quorum"),
                     " decide"),
                 look.columns, "  ") +
         "\n";
}

std::string next_lines(const json& problem, const Look& look) {
  constexpr std::string_view kFirst = "  next: ", kLater = "        ", kGap = "      ";
  std::string text, line;
  for (const json& next : list_of(problem, "next")) {
    if (!next.is_string()) continue;
    const std::string command = printable(next.get<std::string>());
    const bool fits = width_of(line) + kGap.size() + width_of(command) <= look.columns;
    if (!line.empty() && fits) {
      line += cat(kGap, command);
      continue;
    }
    if (!line.empty()) text += line + "\n";
    line.clear();
    const std::string_view front = text.empty() ? kFirst : kLater;
    if (width_of(front) + width_of(command) > look.columns) {
      text += command_lines(front, command, look.columns);
    } else {
      line = cat(front, command);
    }
  }
  return line.empty() ? text : text + line + "\n";
}

}  // namespace

Table table_of(const json& rows, const std::vector<RowColumn>& columns) {
  std::vector<Column> titles;
  for (const RowColumn& one : columns) titles.push_back(one.column);
  Table table{std::move(titles)};
  for (const json& row : rows) {
    std::vector<Cell> cells;
    for (const RowColumn& one : columns) cells.push_back(one.cell(row));
    table.row(std::move(cells));
  }
  return table;
}

CellOf field(const char* key) {
  return [key](const json& row) { return or_dash(text_of(row, key)); };
}
CellOf field(const char* key, std::string (*text)(std::optional<double>)) {
  return [key, text](const json& row) { return text(number_of(row, key)); };
}
CellOf field(const char* key, std::string (*text)(const json&, const char*)) {
  return [key, text](const json& row) { return text(row, key); };
}

Cell state_cell(const json& row) {
  const std::string state = text_of(row, "state");
  return {state, tone_of_state(state)};
}

std::string id_text(const json& object, const char* key) {
  return std::to_string(count_of(object, key));
}

std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }

std::string figure_text(const json& object, const char* key) {
  return number_of(object, key) ? with_commas(count_of(object, key)) : "-";
}

std::string endpoint_text(const json& object) {
  const std::string address = text_of(object, "address");
  const bool is_ipv6 = address.find(':') != address.npos;
  return cat(is_ipv6 ? cat("[", address, "]") : address, ":", count_of(object, "port"));
}

Tone tone_of_state(std::string_view state) {
  if (state == "up") return Tone::kGood;
  if (state == "down" || state == "closed") return Tone::kBad;
  return Tone::kWarning;
}

std::string cluster_head(const json& answer, const Look& look) {
  const json& nodes = list_of(answer, "nodes");
  const auto count = [&](std::string_view state) {
    return std::count_if(nodes.begin(), nodes.end(),
                         [&](const json& node) { return text_of(node, "state") == state; });
  };
  // A degraded node is up, and not all of it is well.
  const auto degraded = count("degraded"), up = count("up") + degraded;
  const auto leader = count_of(answer, "leader");
  const std::string not_well = degraded == 0 ? "" : cat(" (", degraded, " degraded)");
  const auto rest_with = [&](std::string_view gap, std::string_view beside) {
    return cat(gap, plural(nodes.size(), "node"), ", ", up, " up", beside,
               leader == 0 ? "" : cat(gap, "leader node ", leader),
               flag_of(answer, "plain") ? cat(gap, kPlainText) : "");
  };
  constexpr std::string_view kFront = "cluster ";
  constexpr std::size_t kNameColumnsMin = 12;
  const std::size_t name_columns = std::min(kNameColumnsMin, width_of(text_of(answer, "cluster")));
  const auto fits = [&](const std::string& rest) {
    return kFront.size() + name_columns + width_of(rest) <= look.columns;
  };
  std::string rest = rest_with("   ", not_well);
  if (!fits(rest)) rest = rest_with("  ", not_well);
  if (!fits(rest) && !look.is_wide) rest = rest_with("  ", "");  // the table tells them
  const std::size_t used = kFront.size() + width_of(rest);
  const std::size_t room = look.is_wide ? 1'000 : look.columns > used + 3 ? look.columns - used : 3;
  return cat(kFront, shortened(text_of(answer, "cluster"), room), rest, "\n");
}

std::string problems_text(const json& answer, const Look& look) {
  std::string text;
  for (const json& problem : list_of(answer, "problems")) {
    const bool is_wrong = text_of(problem, "severity") == "wrong";
    text += toned(look, is_wrong ? Tone::kBad : Tone::kWarning, "!");
    text += cat(" ", wrapped(lines_of(problem, "text"), look.columns - 2, "  "), "\n");
    text += next_lines(problem, look);
    const std::string mend = text_of(problem, "mend");
    if (!mend.empty()) text += command_lines("  fix: ", mend, look.columns);
  }
  return text;
}

std::string cluster_text(const json& answer, const Look& look) {
  const std::string history = text_of(answer, "history");
  return cat(cluster_head(answer, look), mode_line(answer, look), nodes_table(answer).text(look),
             look.is_wide ? "" : unseen_text(answer, look),
             history.empty() ? "" : cat("history ", history, "\n"), problems_text(answer, look));
}

ExitCode judge_problems(const json& answer) {
  const json& nodes = list_of(answer, "nodes");
  const bool are_up = std::all_of(nodes.begin(), nodes.end(), [](const json& node) {
    const std::string state = text_of(node, "state");
    return state.empty() || state == "up";
  });
  return are_up && list_of(answer, "problems").empty() ? ExitCode::kOk : ExitCode::kUnhealthy;
}

std::string loops_table(const json& answer, const Look& look) {
  const auto busy = [](const json& loop) { return number_of(loop, "busy_share").value_or(0); };
  const auto programs = [](const json& loop) {
    std::string names;
    for (const json& name : list_of(loop, "programs")) {
      if (name.is_string())
        names += cat(names.empty() ? "" : ", ", printable(name.get<std::string>()));
    }
    return names.empty() ? "-" : cat(list_of(loop, "programs").size(), ": ", names);
  };
  const Table table =
      table_of(list_of(answer, "loops"),
               {{{"LOOP", false, 6}, field("name")},
                {{"BUSY", true},
                 [&](const json& loop) {
                   return Cell{share_text(busy(loop)), busy(loop) > 0.9 ? Tone::kWarning : Tone{}};
                 }},
                {{"IDLE", true},
                 [&](const json& loop) { return share_text(std::max(0.0, 1 - busy(loop))); }},
                {{"ASLEEP", true}, field("asleep_share", share_text)},
                {{"PASSES/s", true}, field("passes_per_second", rate_text)},
                {{"SLEEPS", true}, field("sleeps_total", figure_text)},
                {{"PROGRAMS", false, 8}, programs}});
  return table.is_empty() ? std::string{} : table.text(look);
}

std::string cores_table(const json& answer, const Look& look) {
  const Table table = table_of(
      list_of(answer, "cores"),
      {{{"THREAD"}, field("role")}, {{"CPUS"}, field("cpus")}, {{"WHY", false, 12}, field("why")}});
  return table.is_empty() ? std::string{} : cat("\n", table.text(look));
}

}  // namespace ringroad::cli
