#include "tools/ringroad/formats/trace_table.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// In the order in which a message passes them, and a write.
constexpr const char* kStagesOfMessages[] = {"program", "ring", "batch",  "seal",
                                             "wire",    "open", "deliver"};
constexpr const char* kStagesOfWrites[] = {"program", "ring", "raft", "flush"};

struct StageTimes {
  std::string name;
  std::vector<double> times;  // ascending

  double sum() const { return std::accumulate(times.begin(), times.end(), 0.0); }
  std::string quantile(double share) const {
    if (times.empty()) return "-";
    return with_commas(static_cast<std::uint64_t>(std::max(quantile_of(times, share), 0.0)));
  }
};

std::vector<StageTimes> times_of(const json& messages, std::span<const char* const> stages) {
  std::vector<StageTimes> rows;
  for (const char* const stage : stages) {
    StageTimes row{.name = stage, .times = {}};
    for (const json& message : messages) {
      const auto time = number_of(child_of(message, "stages_nanoseconds"), stage);
      if (time) row.times.push_back(*time);
    }
    std::ranges::sort(row.times);
    rows.push_back(std::move(row));
  }
  return rows;
}

StageTimes totals_of(const json& messages) {
  StageTimes row{.name = "total", .times = {}};
  for (const json& message : messages) {
    row.times.push_back(number_of(message, "total_nanoseconds").value_or(0));
  }
  std::ranges::sort(row.times);
  return row;
}

std::string stages_table(const json& messages, std::span<const char* const> stages,
                         const Look& look) {
  const std::vector<StageTimes> rows = times_of(messages, stages);
  const StageTimes total = totals_of(messages);
  const auto largest = std::ranges::max_element(rows, {}, &StageTimes::sum);
  const bool is_single = messages.size() == 1;
  std::vector<Column> columns{{"STAGE"}, {is_single ? "ns" : "p50 ns", true}};
  if (!is_single) columns.push_back({"p99 ns", true});
  columns.insert(columns.end(), {{"SHARE", true}, {""}});
  Table table{std::move(columns)};
  const auto add = [&](const StageTimes& row, Tone tone, const char* mark) {
    std::vector<Cell> cells = {Cell{row.name, tone}, Cell{row.quantile(0.5), tone}};
    if (!is_single) cells.emplace_back(row.quantile(0.99), tone);
    const bool has_share = !row.times.empty() && total.sum() > 0;
    cells.emplace_back(
        share_text(has_share ? std::optional(row.sum() / total.sum()) : std::nullopt), tone);
    cells.emplace_back(mark, tone);
    table.row(std::move(cells));
  };
  for (const StageTimes& row : rows) {
    const bool is_largest = &row == &*largest && !row.times.empty();
    add(row, is_largest ? Tone::kStrong : Tone::kPlain, is_largest ? "<- largest" : "");
  }
  add(total, Tone::kPlain, "");
  return table.text(look);
}

json median_of(const json& messages) {
  std::vector<json> sorted(messages.begin(), messages.end());
  const auto middle = sorted.begin() + static_cast<std::ptrdiff_t>((sorted.size() - 1) / 2);
  std::ranges::nth_element(sorted, middle, {}, [](const json& message) {
    return number_of(message, "total_nanoseconds").value_or(0);
  });
  return json::array({*middle});
}

// Why the peer's half of each message is missing; empty: it is there.
std::string peer_fault(const json& peer) {
  const std::string answer = text_of(peer, "answer");
  if (answer == "watches") return "";
  return cat("node ", count_of(peer, "peer_id"),
             answer == "busy" ? " takes part in another trace"
                              : " does not answer: its control process is away");
}

// The limits of the figures, a line each.
std::string limits_text(const json& answer, const Look& look) {
  std::string text;
  const auto note = [&](const std::string& line) {
    text += wrapped(cat("! ", line), look.is_wide ? 1'000 : look.columns, "  ") + "\n";
  };
  for (const json& peer : list_of(answer, "peers")) {
    const std::string fault = peer_fault(peer);
    if (!fault.empty()) {
      note(cat(fault, ": messages to it are left out"));
    } else if (!flag_of(peer, "same_clock")) {
      note(cat("node ", count_of(peer, "peer_id"),
               " has another clock: \"wire\" is half of the link's round trip"));
    }
  }
  return text;
}

std::string head_text(const json& answer, const char* key, const char* what) {
  return absl::StrFormat("node %d: %s of its programs in %.1f s", count_of(answer, "node_id"),
                         plural(list_of(answer, key).size(), what),
                         number_of(answer, "seconds").value_or(0));
}

}  // namespace

std::string trace_table_text(const json& answer, const Look& look) {
  const json& messages = list_of(answer, "messages");
  const json& writes = list_of(answer, "writes");
  std::string text;
  if (!messages.empty()) {
    const std::uint64_t every = count_of(answer, "every");
    text += cat(head_text(answer, "messages", "message"),
                every > 1 ? cat(", one in ", with_commas(every)) : std::string(), "\n",
                stages_table(messages, kStagesOfMessages, look));
  }
  if (!writes.empty()) {
    text += cat(text.empty() ? "" : "\n", head_text(answer, "writes", "write"), "\n",
                stages_table(writes, kStagesOfWrites, look));
  }
  return text + limits_text(answer, look);
}

std::string single_trace_table_text(const json& answer, const Look& look) {
  json single = answer;
  std::string text;
  for (const char* const key : {"messages", "writes"}) {
    const json& all = list_of(answer, key);
    if (all.empty()) continue;
    single[key] = median_of(all);
    const json& one = single[key].front();
    const bool is_write = key == std::string_view("writes");
    text += cat(
        text.empty() ? "" : "\n", "node ", count_of(answer, "node_id"),
        is_write ? std::string(": a write") : cat(": a message to node ", count_of(one, "peer_id")),
        " of ", plural(count_of(one, "bytes"), "byte"), ", the median of ", with_commas(all.size()),
        "\n",
        is_write ? stages_table(single[key], kStagesOfWrites, look)
                 : stages_table(single[key], kStagesOfMessages, look));
  }
  return text + limits_text(answer, look);
}

std::string no_trace_table_text(const json& answer) {
  if (!list_of(answer, "messages").empty() || !list_of(answer, "writes").empty()) return "";
  const json& peers = list_of(answer, "peers");
  const auto watches = [](const json& peer) { return text_of(peer, "answer") == "watches"; };
  const std::string front =
      absl::StrFormat("node %d: nothing to trace in %.1f s: ", count_of(answer, "node_id"),
                      number_of(answer, "seconds").value_or(0));
  if (peers.empty()) return cat(front, "no link is up; fix: ringroad link show");
  if (std::ranges::none_of(peers, watches)) {
    return cat(front, peer_fault(peers.front()), "; fix: ringroad cluster status");
  }
  return cat(front,
             "no program here sent a message to a linked node; fix: trace while programs send, "
             "for longer with --for 30, or each message with --every 1");
}

}  // namespace ringroad::cli
