// A result as text for people.
#include <algorithm>

#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gen/result.h"

namespace ringroad::gen {
namespace {

constexpr int kColumnWidthMin = 8;

bool is_known(const Figure& figure) {
  return !(figure.unit == Unit::kPercentiles ? figure.value.front() : figure.value).is_null();
}

std::string value_text(const Figure& figure) {
  if (!is_known(figure)) return "-";
  const ResultJson& value = figure.value;
  switch (figure.unit) {
    case Unit::kPlain:
      return value.is_string() ? value.get<std::string>() : with_commas(value.get<std::uint64_t>());
    case Unit::kPerSecond:
      return rate_text(value.get<double>());
    case Unit::kBitsPerSecond:
      return absl::StrFormat("%.3f", value.get<double>() * 1e-9);
    case Unit::kSeconds:
      return absl::StrFormat("%.2f", value.get<double>());
    case Unit::kShare:
      return absl::StrFormat("%.0f %%", 100 * value.get<double>());
    case Unit::kNanos:
      return time_text(value.get<std::uint64_t>());
    case Unit::kPercentiles:
      break;
  }
  std::vector<std::string> parts;
  for (const Percentile& p : kPercentiles) {
    parts.push_back(cat(p.name, " ", time_text(value.at(p.key).get<std::uint64_t>())));
  }
  return join(parts, "  ");
}

std::string columns_text(const Figures& columns, std::string (*cell_of)(const Figure&)) {
  std::vector<std::string> cells;
  for (const Figure& column : columns) {
    if (column.words.empty()) continue;
    const int width = std::max(kColumnWidthMin, static_cast<int>(column.words.size()));
    cells.push_back(absl::StrFormat("%*s", width, cell_of(column)));
  }
  return cells.empty() ? "" : join(cells, " ") + "\n";
}

std::string titles_text(const Figures& columns) {
  return columns_text(columns, [](const Figure& column) { return column.words; });
}

std::string line_text(const Result::Line& line) {
  std::vector<std::string> parts;
  for (const Figure& figure : line.figures) {
    if (figure.words.empty() || !is_known(figure)) continue;
    parts.push_back(absl::StrReplaceAll(figure.words, {{"{}", value_text(figure)}}));
  }
  return parts.empty() ? "" : absl::StrFormat("%-7s %s\n", line.name, join(parts, ", "));
}

}  // namespace

Figures with_latency(Figures columns, const Histogram& latency) {
  const ResultJson nanos = percentiles(latency);
  for (const Percentile& p : kPercentiles) {
    if (p.has_column) columns.push_back({"", nanos.at(p.key), p.name, Unit::kNanos});
  }
  return columns;
}

std::string heading_text(const std::string& what, const RunFacts& facts, const Figures& columns) {
  std::string path = facts.medium;
  if (path.empty()) path = "medium not known (name the node's file with --node)";
  if (facts.is_encrypted) path += *facts.is_encrypted ? ", encrypted" : ", plain: NOT encrypted";
  return cat(what, "   ", path, "\nmachine: ", describe(facts.machine),
             facts.is_inline ? "; inline on the io lcore\n" : "\n", titles_text(columns));
}

std::string row_text(const Figures& columns) { return columns_text(columns, value_text); }

std::string table_text(const Result& result) {
  std::string text;
  for (const Result::List& list : result.lists) {
    if (list.rows.empty()) continue;
    text += cat("\n", list.title, "\n", titles_text(list.rows.front()));
    for (const Figures& row : list.rows) text += row_text(row);
  }
  if (!text.empty()) text += "\n";
  for (const Result::Line& line : result.lines) text += line_text(line);
  for (const std::string& remark : result.remarks) text += remark + "\n";
  return text;
}

}  // namespace ringroad::gen
