// A result as JSON for scripts.
#include "dataplane/system/text.h"
#include "tools/ringroad-gen/result.h"

namespace ringroad::gen {
namespace {

constexpr int kJsonSchemaVersion = 1;

void put_figures(const Figures& figures, ResultJson& object) {
  for (const Figure& figure : figures) {
    if (!figure.key.empty()) object[ResultJson::json_pointer("/" + figure.key)] = figure.value;
  }
}

ResultJson environment_json(const RunFacts& facts) {
  ResultJson to = ResultJson::array();
  for (const NodeId node : facts.to) to.push_back(node.value);
  return {{"node", facts.self.value},
          {"to", to},
          {"inline", facts.is_inline},
          {"medium", facts.medium},
          {"encrypted", facts.is_encrypted ? ResultJson(*facts.is_encrypted) : ResultJson()},
          {"cpu_model", facts.machine.cpu_model},
          {"cpus", facts.machine.cpus},
          {"ghz", facts.machine.ghz},
          {"avx512", facts.machine.avx512},
          {"kernels", known(facts.machine.kernels)},
          {"hugepages", facts.machine.hugepages},
          {"command", printable(command_line())}};
}

}  // namespace

ResultJson percentiles(const Histogram& latency) {
  ResultJson nanos;
  for (const Percentile& p : kPercentiles) {
    nanos[p.key] = latency.count() > 0 ? ResultJson(latency.quantile(p.part)) : ResultJson();
  }
  return nanos;
}

std::string json_text(const Result& result) {
  ResultJson json = {{"schema_version", kJsonSchemaVersion}, {"mode", name_of(result.facts.mode)}};
  for (const Result::List& list : result.lists) {
    ResultJson& rows = json[list.key] = ResultJson::array();
    for (const Figures& row : list.rows) put_figures(row, rows.emplace_back());
  }
  for (const Result::Line& line : result.lines) put_figures(line.figures, json);
  put_figures(result.details, json);
  json["environment"].update(environment_json(result.facts));
  // A folder's name may be any bytes.
  return json.dump(-1, ' ', false, ResultJson::error_handler_t::replace) + "\n";
}

}  // namespace ringroad::gen
