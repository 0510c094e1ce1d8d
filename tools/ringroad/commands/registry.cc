// registry get, put, delete, cas, range, watch, lease: the cluster's keys and values.
#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "consensus/machine/bounds.h"
#include "dataplane/base/hex.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/input.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::uint64_t kPage = 256;   // the most keys that registry.range answers at once
constexpr double kTurnSeconds = 2;     // between two looks whether anybody still reads
constexpr double kPauseSeconds = 0.1;  // before a watch asks again that got no answer
constexpr double kQuietSeconds = 2;    // a node restarts in less

std::string bytes_of(const json& object, const char* key) {
  return bytes_of_hex(text_of(object, key));
}

// A key or event as it is printed: without characters that command a terminal.
json printable_item(json item) {
  item["key"] = text_of(item, "key");
  item["value"] = printable(bytes_of(item, "value_hex"));
  return item;
}

// The value to write: the typed word, or all of standard input.
absl::StatusOr<json> value_of(Session& session, const Given& given) {
  const auto bytes =
      word_or_input(session, given.text("VALUE"), machine::kValueBytesMax, "the largest value");
  if (!bytes.ok()) return bytes.status();
  return bytes_json(*bytes);
}

// A terminal obeys some bytes, so it gets text. All others get the value as it is.
std::string shown_value(const Session& session, const std::string& value) {
  return cat(session.out.is_terminal() ? printable_lines(value) : value, "\n");
}

absl::StatusOr<ExitCode> get(Session& session, const Given& given) {
  if (given.has("--raw") && (session.is_json() || session.out.is_terminal())) {
    return absl::InvalidArgumentError(
        session.is_json() ? "--raw: JSON has the bytes as value_hex; leave out one of the two"
                          : "--raw: standard output is a terminal, which obeys some bytes; write "
                            "them into a file: --raw > FILE");
  }
  json params = {{"key", bytes_json(given.text("KEY"))}};
  if (given.has("--consistency")) params["consistency"] = given.text("--consistency");
  const auto item = ask_consensus(session, "registry.get", std::move(params));
  if (!item.ok()) return item.status();
  const std::string value = bytes_of(*item, "value_hex");
  if (!given.has("--raw")) {
    return session.print(printable_item(*item), shown_value(session, value));
  }
  session.out.write(value);
  return ExitCode::kOk;
}

absl::StatusOr<ExitCode> print_written(Session& session, const absl::StatusOr<json>& answer) {
  if (!answer.ok()) return answer.status();
  return session.print(*answer, cat("revision ", count_of(*answer, "revision"), ", version ",
                                    count_of(*answer, "version"), " of the key\n"));
}

absl::StatusOr<ExitCode> put(Session& session, const Given& given) {
  const auto lease = given.whole("--lease", 0, ~std::uint64_t{0}, 0);
  const auto value = value_of(session, given);
  if (!value.ok()) return value.status();
  return print_written(
      session,
      ask_consensus(session, "registry.put",
                    {{"key", bytes_json(given.text("KEY"))}, {"value", *value}, {"lease", lease}}));
}

absl::StatusOr<ExitCode> remove(Session& session, const Given& given) {
  const auto answer =
      ask_consensus(session, "registry.delete",
                    {{"key", bytes_json(given.text("KEY"))}, {"prefix", given.has("--prefix")}});
  if (!answer.ok()) return answer.status();
  return session.print(*answer, cat("deleted ", plural(count_of(*answer, "deleted"), "key"),
                                    ", revision ", count_of(*answer, "revision"), "\n"));
}

absl::StatusOr<ExitCode> compare_and_swap(Session& session, const Given& given) {
  const auto revision = given.whole("--if-revision", 0, ~std::uint64_t{0}, 0);
  json conditions = json::object();
  if (given.has("--if-value")) conditions["if_value"] = bytes_json(given.text("--if-value"));
  if (given.has("--if-revision")) conditions["if_revision"] = revision;
  if (given.has("--if-absent")) conditions["if_absent"] = true;
  if (conditions.size() != 1) {
    return absl::InvalidArgumentError(
        "registry cas: expected one of --if-value V, --if-revision N, --if-absent");
  }
  conditions["key"] = bytes_json(given.text("KEY"));
  const auto value = value_of(session, given);
  if (!value.ok()) return value.status();
  conditions["value"] = *value;
  return print_written(session, ask_consensus(session, "registry.cas", std::move(conditions)));
}

std::string line_of(const json& item) {
  return cat(text_of(item, "key"), "  ", text_of(item, "value"), "\n");
}

absl::StatusOr<ExitCode> range(Session& session, const Given& given) {
  const auto limit = given.whole("--limit", 1, 1'000'000'000, 1'000);
  json params = {{"prefix", bytes_json(given.text("PREFIX"))}};
  if (given.has("--consistency")) params["consistency"] = given.text("--consistency");
  json answer = {{"schema_version", 1}, {"keys", json::array()}};
  std::uint64_t shown = 0;
  bool more = true;
  while (more && shown < limit && session.interrupts.stop_signal() == 0) {
    params["limit"] = std::min(kPage, limit - shown);
    const auto page = ask_consensus(session, "registry.range", params);
    if (!page.ok()) return page.status();
    std::string lines;
    for (const json& raw : list_of(*page, "keys")) {
      json item = printable_item(raw);
      lines += line_of(item);
      if (session.is_json()) answer["keys"].push_back(std::move(item));
      ++shown;
    }
    if (!session.is_json()) session.out.write(lines);
    const json& revision = child_of(*page, "registry_revision");
    if (revision.is_number()) params["revision"] = answer["registry_revision"] = revision;
    more = flag_of(*page, "more");
    params["from"] = child_of(*page, "next");
  }
  if (session.is_json()) {
    answer["more"] = more;
    session.print_json(answer);
  } else if (more && shown == limit) {
    session.tell(cat("the first ", shown, "; more with --limit N"));
  }
  return ExitCode::kOk;
}

void print_event(Session& session, const json& event) {
  if (session.is_json()) {
    session.out.write(json_text(event) + "\n");
  } else {
    session.out.write(cat("revision ", count_of(event, "modified_revision"), "  ",
                          text_of(event, "event"), "  ", line_of(event)));
  }
}

// The revision behind the present one, where a watch begins that is to tell of the future. 0: the
// node chooses it.
absl::StatusOr<std::uint64_t> next_revision(Session& session, const Given& given) {
  const auto page = ask_consensus(session, "registry.range",
                                  {{"prefix", bytes_json(given.text("KEY"))}, {"limit", 1}});
  if (absl::IsPermissionDenied(page.status())) return 0;  // /rights may allow just the one key
  if (!page.ok()) return page.status();
  return count_of(*page, "registry_revision") + 1;
}

// Whether a watch outlives it: the node restarts, or has no leader.
bool may_pass(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsResourceExhausted(status);
}

// Says once that a watch has had no answer for a while, until it has one.
class Interruption {
 public:
  void go_on(Session& session, const absl::Status& status, const json& from) {
    if (quiet_until_ == kForever) quiet_until_ = deadline_in(kQuietSeconds);
    if (is_told_ || Clock::now() < quiet_until_) return;
    is_told_ = true;
    session.tell(cat(message_of(status), "\n  the watch goes on from revision ", from.dump(),
                     " when there is an answer; ctrl-C ends it"));
  }
  void end(Session& session) {
    quiet_until_ = kForever;
    if (std::exchange(is_told_, false)) session.tell("the watch goes on");
  }

 private:
  Deadline quiet_until_ = kForever;
  bool is_told_ = false;
};

absl::StatusOr<ExitCode> watch_keys(Session& session, const Given& given) {
  const auto count = given.whole("--count", 0, 1'000'000'000, 0);
  const auto from = given.whole("--from", 0, ~std::uint64_t{0}, 0);
  // Only a node that has an answer now is waited for later.
  const auto next = next_revision(session, given);
  if (!next.ok()) return next.status();
  json params = {{"key", bytes_json(given.text("KEY"))},
                 {"prefix", given.has("--prefix")},
                 {"from_revision", from == 0 ? *next : from}};
  const auto deadline =
      session.settings.timeout_seconds ? deadline_in(*session.settings.timeout_seconds) : kForever;
  std::uint64_t seen = 0;
  Interruption interruption;
  while (session.interrupts.stop_signal() == 0 && !session.out.is_closed()) {
    const double left = std::chrono::duration<double>(deadline - Clock::now()).count();
    const auto news =
        await_consensus(session, "registry.watch", params, std::clamp(left, 0.01, kTurnSeconds));
    if (absl::IsCancelled(news.status())) break;
    if (news.ok()) {
      interruption.end(session);
      for (const json& event : list_of(*news, "events")) {
        print_event(session, printable_item(event));
        if (++seen == count) return ExitCode::kOk;
      }
      params["from_revision"] = count_of(*news, "next_revision");
      params["skip"] = count_of(*news, "next_skip");
    } else if (may_pass(news.status())) {
      interruption.go_on(session, news.status(), params["from_revision"]);
      session.interrupts.wait(-1, 0, std::min(deadline, deadline_in(kPauseSeconds)));
    } else {
      return news.status();
    }
    if (Clock::now() >= deadline) return seen == 0 ? ExitCode::kTimedOut : ExitCode::kOk;
  }
  session.interrupts.clear();
  return ExitCode::kOk;
}

std::string holder_text(const json& row) {
  if (!child_of(row, "node_id").is_number()) return "not known";
  const std::string program = text_of(row, "program");
  return cat(program.empty() ? "a program" : printable(program), " of node ",
             count_of(row, "node_id"));
}

// "28 sessions; 20 are of worker of node 2": who has most of them.
std::string summary_of(const json& rows, std::string_view what) {
  std::map<std::string, std::uint64_t> counts;
  for (const json& row : rows) ++counts[holder_text(row)];
  const std::string text = plural(rows.size(), what);
  if (counts.size() < 2) return text;
  const auto most = std::ranges::max_element(
      counts, [](const auto& a, const auto& b) { return a.second < b.second; });
  return cat(text, "; most of them, ", with_commas(most->second), ": ", most->first);
}

// `what` is lease or session, as are the names of its method and fields.
absl::StatusOr<ExitCode> list_holds(Session& session, const std::string& what) {
  const std::string plural_key = what + "s";
  json rows = json::array();
  json params = json::object();
  bool more = true;
  while (more && session.interrupts.stop_signal() == 0) {
    const auto page = ask_consensus(session, what + ".list", params);
    if (!page.ok()) return page.status();
    for (const json& row : list_of(*page, plural_key.c_str())) rows.push_back(row);
    more = flag_of(*page, "more") && !rows.empty();
    if (more) params["after"] = count_of(rows.back(), what.c_str());
  }
  const bool has_keys = what == "lease";
  const auto seconds = [](const char* key) {
    return [key](const json& row) { return age_text(number_of(row, key).value_or(0)); };
  };
  const auto first_key = [](const json& row) {
    const json& key = child_of(row, "first_key");
    const json& hex = child_of(key, "hex");
    return or_dash(printable(hex.is_string()   ? bytes_of_hex(hex.get<std::string>())
                             : key.is_string() ? key.get<std::string>()
                                               : ""));
  };
  std::vector<RowColumn> columns = {
      {{has_keys ? "LEASE" : "SESSION", true}, field(what.c_str(), id_text)},
      {{"HELD BY", false, 12}, holder_text},
      {{"FOR", true}, seconds("ttl_seconds")},
      {{"LEFT", true}, seconds("left_seconds")}};
  if (has_keys) {
    columns.push_back({{"KEYS", true}, field("keys", figure_text)});
    columns.push_back({{"FIRST KEY", false, 12}, first_key});
  }
  std::string text = summary_of(rows, what) + "\n";
  if (!rows.empty()) text += table_of(rows, columns).text(session.look());
  const auto unnamed = std::ranges::find_if(rows, [](const json& row) {
    return child_of(row, "node_id").is_number() && text_of(row, "program").empty();
  });
  if (unnamed != rows.end()) {
    text += cat("a node knows the names of its own programs; next: ringroad registry ", what,
                " list --node ", count_of(*unnamed, "node_id"), "\n");
  }
  return session.print({{"schema_version", 1}, {plural_key, rows}, {"more", more}}, text);
}

absl::StatusOr<ExitCode> show_sessions(Session& session, const Given&) {
  return list_holds(session, "session");
}

absl::StatusOr<ExitCode> lease(Session& session, const Given& given) {
  const std::string& verb = given.text("VERB");
  if (verb == "list") {
    if (!given.text("WHAT").empty())
      return absl::InvalidArgumentError("registry lease list: takes no WHAT");
    return list_holds(session, "lease");
  }
  if (given.text("WHAT").empty()) {
    return absl::InvalidArgumentError(
        cat("registry lease ", verb, ": expected ",
            verb == "grant" ? "for how long, as in 10 or 500ms" : "the lease's number"));
  }
  if (verb == "grant") {
    const auto seconds = given.seconds("WHAT", 0.01, 86'400, 0);
    const auto granted = ask_consensus(session, "lease.grant", {{"ttl_seconds", seconds}});
    if (!granted.ok()) return granted.status();
    const std::uint64_t id = count_of(*granted, "lease");
    return session.print(*granted, cat("lease ", id, ", for ", seconds,
                                       " s; keep it: ringroad registry lease keep ", id, "\n"));
  }
  const auto id = given.whole("WHAT", 1, ~std::uint64_t{0}, 0);
  const auto answer = ask_consensus(session, cat("lease.", verb), {{"lease", id}});
  if (!answer.ok()) return answer.status();
  return session.print(
      *answer, cat("lease ", id, verb == "keep" ? " lives on\n" : " and its keys are gone\n"));
}

const Option kConsistency{"--consistency",
                          "linearizable (default), lease (relies on clocks) or stale (this node's "
                          "copy, even during a partition)",
                          "WORD",
                          Source::kNothing,
                          {"linearizable", "lease", "stale"}};
const Argument kKey{"KEY", "up to 1,024 bytes"};

}  // namespace

std::vector<Command> registry_commands() {
  return {
      {.path = "registry get",
       .summary = "Prints the value of a key.",
       .details = "Exits with 3 if the key does not exist, 4 if this node cannot reach a quorum or "
                  "there is no leader, and 6 on a timeout.",
       .arguments = {kKey},
       .options = {kConsistency, {"--raw", "print the exact bytes, without a trailing newline"}},
       .examples = {{"ringroad registry get color", "the latest committed value"},
                    {"ringroad registry get color --consistency stale", "this node's local copy"},
                    {"ringroad registry get logo --raw > logo.png", "a file, byte for byte"}},
       .run = get},
      {.path = "registry put",
       .summary = "Writes a value, and waits until it is durable on a majority.",
       .details = "If VALUE is -, all of standard input is stored unchanged.",
       .arguments = {kKey, {"VALUE", "the value to store; -: standard input"}},
       .options = {{"--lease", "delete the key when this lease expires or is revoked", "ID"}},
       .examples = {{"ringroad registry put color blue", "set a key for the whole cluster"},
                    {"ringroad registry put logo - < logo.png", "a file, byte for byte"},
                    {"printf %s \"$text\" | ringroad registry put note -",
                     "any text, including \"-\""}},
       .run = put},
      {.path = "registry delete",
       .summary = "Deletes a key, or all keys with a prefix.",
       .arguments = {kKey},
       .options = {{"--prefix", "all keys that begin with KEY"}},
       .examples = {{"ringroad registry delete color", "one key"},
                    {"ringroad registry delete jobs/ --prefix", "all keys under jobs/"}},
       .run = remove},
      {.path = "registry cas",
       .summary = "Writes a value only if a condition holds (compare-and-swap).",
       .details = "If the condition fails, changes nothing and exits with 1.",
       .arguments = {kKey, {"VALUE", "the new value; -: standard input"}},
       .options = {{"--if-value", "only if the current value is V", "V"},
                   {"--if-revision", "only if the key last changed at revision N", "N"},
                   {"--if-absent", "only if the key does not exist"}},
       .examples = {{"ringroad registry cas leader me --if-absent",
                     "only the first caller succeeds"},
                    {"ringroad registry cas color red --if-value blue",
                     "only if the value is blue"}},
       .run = compare_and_swap},
      {.path = "registry range",
       .summary = "Prints the keys with a prefix, and their values.",
       .arguments = {{"PREFIX", "the key prefix (default: all keys)", Source::kNothing,
                      Count::kMaybe}},
       .options = {kConsistency, {"--limit", "print at most N keys (default: 1000)", "N"}},
       .examples = {{"ringroad registry range jobs/", "all keys under jobs/"}},
       .run = range},
      {.path = "registry watch",
       .summary = "Prints changes to a key as they happen, until ctrl-C.",
       .details = "The watch continues if the node restarts, is drained or has no leader, and "
                  "delivers each event once, in order. To miss nothing after a listing (ringroad "
                  "registry range PREFIX -j), start at its registry_revision plus 1. To resume "
                  "after an event, start at its revision plus 1.",
       .arguments = {kKey},
       .options = {{"--prefix", "watch all keys that begin with KEY"},
                   {"--from", "start at this revision (default: now)", "REVISION"},
                   {"-c,--count", "stop after N events; 0: no limit (default: 0)", "N"}},
       .examples = {{"ringroad registry watch jobs/ --prefix", "all keys under jobs/"},
                    {"ringroad registry watch color -j -c 1", "the next change, as JSON"}},
       .run = watch_keys},
      {.path = "registry lease",
       .summary = "Grants, renews, revokes or lists leases.",
       .details = "Keys attached to a lease are deleted unless it is renewed with keep before it "
                  "expires. The list shows the program that holds each lease, and its node.",
       .arguments = {{"VERB",
                      "grant, keep, revoke or list",
                      Source::kNothing,
                      Count::kOne,
                      {"grant", "keep", "revoke", "list"}},
                     {"WHAT", "grant: the time to live (10, 500ms); keep, revoke: the lease id",
                      Source::kNothing, Count::kMaybe}},
       .examples = {{"ringroad registry lease grant 10", "for ten seconds"},
                    {"ringroad registry lease keep 42", "renew lease 42"},
                    {"ringroad registry lease list", "all leases and their holders"}},
       .run = lease},
      {.path = "registry session",
       .summary = "Lists the sessions of programs that write.",
       .details = "Each program that writes to the registry holds a session until it exits. The "
                  "number of sessions in a cluster is limited.",
       .arguments = {{"VERB", "list", Source::kNothing, Count::kOne, {"list"}}},
       .examples = {{"ringroad registry session list", "all sessions and their programs"}},
       .run = show_sessions},
  };
}

}  // namespace ringroad::cli
