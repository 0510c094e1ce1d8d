// The result of a run, whichever role made it: figures, each with its key in JSON and its words for
// people. result_table.cc prints it as text, and result_json.cc as JSON. Pure.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "dataplane/base/histogram.h"
#include "tools/ringroad-gen/summary.h"

namespace ringroad::gen {

using ResultJson = nlohmann::ordered_json;

// How a value is printed for people. JSON has it as it is.
enum class Unit : std::uint8_t {
  kPlain,          // a count, or a text
  kPerSecond,      // "412.0 K"
  kBitsPerSecond,  // in Gb/s
  kSeconds,
  kShare,        // 0.12: "12 %"
  kNanos,        // "3.1us"
  kPercentiles,  // of percentiles()
};

struct Figure {
  std::string key;   // a path in JSON, like "limit/used"; empty: only people see the figure
  ResultJson value;  // null: not known
  // In a line: a text with {} for the value. In a column: its title. Empty: only JSON has it.
  std::string words = {};
  Unit unit = Unit::kPlain;
};
using Figures = std::vector<Figure>;

struct Result {
  // "rate    100.0 K msg/s, over 10.00 s". Figures that are not known are left out of the text.
  struct Line {
    std::string name;
    Figures figures;
  };
  // Rows with equal columns. In JSON an array of objects.
  struct List {
    std::string key, title;
    std::vector<Figures> rows = {};
  };

  RunFacts facts;
  std::vector<List> lists = {};
  std::vector<Line> lines = {};
  std::vector<std::string> remarks = {};  // for people, below the figures
  Figures details = {};                   // for JSON alone
  Histogram latency = {};                 // for --hdr
};

struct Percentile {
  const char *name, *key;
  double part;      // of all
  bool has_column;  // in the line for each second
};
inline constexpr Percentile kPercentiles[] = {
    {"p50", "p50", 0.5, true},  {"p90", "p90", 0.9, false},     {"p95", "p95", 0.95, false},
    {"p99", "p99", 0.99, true}, {"p99.9", "p999", 0.999, true}, {"max", "max", 1.0, true}};

// An object with the keys of kPercentiles. Its values are null without a measurement.
ResultJson percentiles(const Histogram& latency);
// Null for 0 and for an empty text.
template <typename T>
ResultJson known(const T& value) {
  return value == T{} ? ResultJson() : ResultJson(value);
}
// The figures, followed by columns of percentiles.
Figures with_latency(Figures columns, const Histogram& latency);

// Before a run: what is run, the medium, the machine, and the titles of the columns.
std::string heading_text(const std::string& what, const RunFacts& facts, const Figures& columns);
// During it: one line below those titles.
std::string row_text(const Figures& columns);
// After it.
std::string table_text(const Result& result);
// One object in one line: schema_version, mode, the figures, and environment.
std::string json_text(const Result& result);

}  // namespace ringroad::gen
