// consensus log, or raft log: the entries of the replicated log that the node holds in memory.
#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::uint64_t kEntriesMax = 1'000;  // the most that raft.log answers at once
constexpr std::uint64_t kCountMax = 100'000;
constexpr std::uint64_t kCountUnlessSaid = 20;
constexpr std::uint64_t kIndexMax = ~std::uint64_t{0};

// The requested entries: from an index on, or the last ones without an index.
struct Range {
  std::uint64_t from = 0, count = 0;
};

Range range_of(const Given& given) {
  return {.from = given.whole("--from", 1, kIndexMax, 0),
          .count = given.whole("--count", 1, kCountMax, kCountUnlessSaid)};
}

absl::Status compacted(std::uint64_t from, std::uint64_t first) {
  return absl::NotFoundError(cat("raft log: entry ", with_commas(from),
                                 " is no longer kept here: what is before entry ",
                                 with_commas(first), " is in the snapshot; fix: --from ", first));
}

absl::Status not_there_yet(std::uint64_t from, std::uint64_t last) {
  return absl::NotFoundError(cat("raft log: entry ", with_commas(from),
                                 " is not there yet: the last is ", with_commas(last)));
}

// Where the last `count` entries begin.
absl::StatusOr<std::uint64_t> first_of_last(Session& session, std::uint64_t count) {
  const auto log = ask_consensus(session, "raft.log", {{"count", 1}});
  if (!log.ok()) return log.status();
  const std::uint64_t end = count_of(*log, "last_index") + 1;
  return end - std::min(count, end - count_of(*log, "first_index"));
}

absl::StatusOr<json> fetch_log(Session& session, const Range& range) {
  json entries = json::array();
  std::uint64_t next = range.from;
  if (next == 0 && range.count > kEntriesMax) {
    const auto first = first_of_last(session, range.count);
    if (!first.ok()) return first.status();
    next = *first;
  }
  for (;;) {
    const std::uint64_t count = std::min(kEntriesMax, range.count - entries.size());
    json params = {{"count", count}};
    if (next != 0) params["from"] = next;
    auto log = ask_consensus(session, "raft.log", std::move(params));
    if (!log.ok()) return log.status();
    // Without --from, entries may be compacted between two pages: the others follow.
    const std::uint64_t first = count_of(*log, "first_index"), last = count_of(*log, "last_index");
    if (range.from != 0 && next < first) return compacted(next, first);
    if (range.from > last) return not_there_yet(range.from, last);
    json& page = (*log)["entries"];
    const std::size_t shown = page.size();
    for (json& entry : page) {
      next = count_of(entry, "index") + 1;
      entry["what"] = text_of(entry, "what");
      entries.push_back(std::move(entry));
    }
    if (shown < count || entries.size() >= range.count) {
      page = std::move(entries);
      return log;
    }
  }
}

std::string draw_log(const json& answer, const Look& look) {
  const auto number = [&](const char* key) { return with_commas(count_of(answer, key)); };
  const Table table = table_of(list_of(answer, "entries"),
                               {{{"INDEX", true}, field("index", figure_text)},
                                {{"TERM", true}, field("term", figure_text)},
                                {{"KIND"}, field("kind")},
                                {{"STAGE"}, field("stage")},
                                {{"NODE", true}, field("asked_at_node_id", figure_text)},
                                {{"BYTES", true}, field("size_bytes", figure_text)},
                                {{"WHAT", false, 16}, field("what")}});
  return cat(wrapped(cat("log   entries ", number("first_index"), " to ", number("last_index"),
                         ", durable to ", number("durable_index"), ", committed to ",
                         number("commit_index"), ", applied to ", number("applied_index")),
                     look.columns, "      "),
             "\n", table.is_empty() ? "no entries\n" : table.text(look));
}

absl::StatusOr<ExitCode> show_log(Session& session, const Given& given) {
  const auto answer = fetch_log(session, range_of(given));
  if (!answer.ok()) return answer.status();
  if (session.is_json()) {
    session.print_json(*answer);
    return ExitCode::kOk;
  }
  session.out.write(draw_log(*answer, session.look()));
  const std::size_t shown = list_of(*answer, "entries").size();
  const std::uint64_t held = count_of(*answer, "last_index") + 1 - count_of(*answer, "first_index");
  if (shown < held) {
    session.tell(cat(with_commas(shown), " of ", with_commas(held), " entries",
                     "; others with --from INDEX and --count N"));
  }
  return ExitCode::kOk;
}

Command log_command(const char* noun) {
  const std::string line = cat("ringroad ", noun, " log");
  return {
      .path = cat(noun, " log"),
      .summary = "Shows entries of the node's replicated log: term, kind, size and content.",
      .details =
          "NODE is the node that proposed the entry. An entry is in memory, durable on this node's "
          "disk, committed by a majority, or applied to the registry. Exits with 3 if the entries "
          "were compacted into a snapshot, and with 1 in Byzantine mode, which has no such list. "
          "To inspect the log of a stopped node, use ringroad log.",
      .options = {{"--from", "the first entry (default: --count entries before the end)", "INDEX"},
                  {"-c,--count", "maximum number of entries, up to 100,000 (default: 20)", "N"}},
      .examples = {{line, "the last twenty entries"},
                   {cat(line, " --from 100 -c 5"), "entries 100 to 104"},
                   {cat(line, " -c 1000 -j | jq '.entries[] | select(.kind==\"members\")'"),
                    "membership changes"}},
      .run = show_log};
}

}  // namespace

std::vector<Command> raft_log_commands() { return {log_command("consensus"), log_command("raft")}; }

}  // namespace ringroad::cli
