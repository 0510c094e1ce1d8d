// Pieces of answers in words, shared by the commands that show them. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {

// ---- lists as tables ----

using CellOf = std::function<Cell(const nlohmann::json& row)>;
struct RowColumn {
  Column column;
  CellOf cell;
};
Table table_of(const nlohmann::json& rows, const std::vector<RowColumn>& columns);

// A field of the row: its text, or "-".
CellOf field(const char* key);
// A field as a function of units.h prints it, or one like figure_text().
CellOf field(const char* key, std::string (*text)(std::optional<double>));
CellOf field(const char* key, std::string (*text)(const nlohmann::json&, const char*));
Cell state_cell(const nlohmann::json& row);  // its "state"

std::string id_text(const nlohmann::json& object, const char* key);  // "4711"
std::string or_dash(const std::string& text);
std::string figure_text(const nlohmann::json& object, const char* key);  // "1,024"; or "-"
std::string endpoint_text(const nlohmann::json& object);                 // "10.77.0.1:8801"
Tone tone_of_state(std::string_view state);
constexpr std::string_view kPlainText = "plain: frames are NOT encrypted";

// cluster.status: a summary in a line, the nodes, missing links, and the problems.
std::string cluster_text(const nlohmann::json& answer, const Look& look);
std::string cluster_head(const nlohmann::json& answer, const Look& look);
// The problems in an answer, with the commands that show more and those that fix them.
std::string problems_text(const nlohmann::json& answer, const Look& look);
// kUnhealthy when it names a problem, grave or not, or a node that is not up.
ExitCode judge_problems(const nlohmann::json& answer);

std::string loops_table(const nlohmann::json& answer, const Look& look);
// Which thread runs on which CPUs, and why.
std::string cores_table(const nlohmann::json& answer, const Look& look);

}  // namespace ringroad::cli
