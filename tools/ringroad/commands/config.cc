// The config commands: the node's configuration, in its file and in force.
// The CLI checks a file first, with the node's own reader, so that errors name the file. The
// control process finds out what it changes, and changes it.
#include <sys/stat.h>

#include "dataplane/config/config.h"
#include "dataplane/config/edit.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/config/strict_json.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/input.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::size_t kDocumentBytesMax = 1024 * 1024;  // as much as a request may have

absl::StatusOr<std::string> read_text(Session& session, const std::string& path) {
  if (path == "-")
    return read_standard_input(session, kDocumentBytesMax, "which no configuration is");
  return read_whole_file(path, kDocumentBytesMax);
}

// As faults name it.
std::string name_of(const std::string& path) { return path == "-" ? "standard input" : path; }

// Faults of the file are reported here. The node may still refuse the document.
absl::StatusOr<json> read_document(Session& session, const std::string& path) {
  const auto bytes = read_text(session, path);
  if (!bytes.ok()) return bytes.status();
  if (const auto config = parse_config(*bytes, name_of(path)); !config.ok()) {
    return absl::FailedPreconditionError(config.status().message());
  }
  return parse_json(*bytes);
}

absl::StatusOr<ExitCode> check_file(Session& session, const Given& given) {
  const std::string& path = given.text("FILE");
  const auto bytes = read_text(session, path);
  if (!bytes.ok()) return bytes.status();
  const auto config = parse_config(*bytes, name_of(path));
  const std::vector<std::string> faults = split_lines(message_of(config.status()));
  std::string text;
  if (config.ok()) {
    text = cat(printable(name_of(path)), ": right, of node ", config->local_node.node_id.value,
               " with ", plural(config->cluster_nodes.size(), "peer"), "\n");
  }
  for (const std::string& fault : faults) text += printable(fault) + "\n";
  session.print({{"schema_version", 1}, {"ok", config.ok()}, {"faults", faults}}, text);
  return config.ok() ? ExitCode::kOk : ExitCode::kFailed;
}

std::string document_text(const json& answer, const Look&) {
  return child_of(answer, "document").dump(2, ' ', true) + "\n";
}

std::string value_text(const json& change, const char* key) {
  const json& value = child_of(change, key);
  return value.is_null() ? "-" : value.dump(-1, ' ', true, json::error_handler_t::replace);
}

Cell effect_cell(const json& change) {
  if (text_of(change, "effect") == "now") return {"now", Tone::kGood};
  return {cat("restart ", text_of(change, "restart")), Tone::kWarning};
}

// A change below the other, for values that no column has room for.
std::string changes_list(const json& answer, const Look& look) {
  std::string text;
  // As it is, blanks and all, so that nothing of it is lost.
  const auto add_value = [&](std::string_view front, const json& change, const char* key) {
    const std::string value = value_text(change, key);
    std::string_view rest = value;
    std::string indent(front);
    do {
      const std::string_view line = front_of(rest, look.columns - indent.size());
      text += cat(indent, line, "\n");
      rest.remove_prefix(line.size());
      indent.assign(front.size(), ' ');
    } while (!rest.empty());
  };
  for (const json& change : list_of(answer, "changes")) {
    text += wrapped(text_of(change, "pointer"), look.columns, "  ") + "\n";
    add_value("  from    ", change, "from");
    add_value("  to      ", change, "to");
    const Cell effect = effect_cell(change);
    text += cat("  effect  ", toned(look, effect.tone, effect.text), "\n");
  }
  return text;
}

std::string changes_table(const json& answer, const Look& look) {
  const Table table =
      table_of(list_of(answer, "changes"), {{{"FIELD", false, 16}, field("pointer")},
                                            {{"FROM", false, 8}, field("from", value_text)},
                                            {{"TO", false, 8}, field("to", value_text)},
                                            {{"EFFECT", false, 16}, effect_cell}});
  if (table.is_empty()) return "nothing would change\n";
  return table.fits(look) ? table.text(look) : changes_list(answer, look);
}

absl::StatusOr<ExitCode> show_difference(Session& session, const Given& given) {
  const auto document = read_document(session, given.text("FILE"));
  if (!document.ok()) return document.status();
  const auto answer = session.ask("config.diff", {{"document", *document}});
  if (!answer.ok()) return answer.status();
  return session.print(*answer, changes_table(*answer, session.look()));
}

// "version 2 is in force (was 3): "
std::string version_text(const json& answer) {
  const std::string target = figure_text(answer, "target_version");
  if (flag_of(answer, "dry_run")) {
    return cat("not done, would be version ", target, " (is ", figure_text(answer, "version"),
               "): ");
  }
  const std::string replaced = figure_text(answer, "replaced_version");
  return cat("version ", count_of(answer, "version"), " is in force",
             replaced == "-" ? "" : cat(" (was ", replaced, ")"), ": ");
}

std::string applied_text(const json& answer, const Look& look) {
  std::size_t waiting = 0;
  for (const json& change : list_of(answer, "changes")) {
    if (text_of(change, "effect") == "restart") ++waiting;
  }
  const std::size_t now = list_of(answer, "changes").size() - waiting;
  if (now + waiting == 0 && !number_of(answer, "replaced_version")) return "nothing to change\n";
  const bool is_dry = flag_of(answer, "dry_run");
  return cat(now + waiting == 0 ? "" : changes_table(answer, look),
             wrapped(cat(version_text(answer), plural(now, "change"),
                         is_dry ? " at once, " : " took effect, ", std::to_string(waiting),
                         waiting == 1 ? " waits" : " wait", " for a restart"),
                     look.columns, "  "),
             "\n");
}

absl::StatusOr<ExitCode> tell(Session& session, const char* method, const json& params) {
  const auto answer = session.ask(method, params);
  if (!answer.ok()) return answer.status();
  return session.print(*answer, applied_text(*answer, session.look()));
}

absl::StatusOr<ExitCode> apply(Session& session, const Given& given) {
  const auto document = read_document(session, given.text("FILE"));
  if (!document.ok()) return document.status();
  json params = {{"document", *document}};
  if (given.has("--dry-run")) params["dry_run"] = true;
  if (given.has("--expect-version")) {
    params["expected_version"] = given.whole("--expect-version", 0, 1'000'000'000, 0);
  }
  return tell(session, "config.apply", params);
}

absl::StatusOr<ExitCode> roll_back(Session& session, const Given& given) {
  json params = json::object();
  if (given.has("--dry-run")) params["dry_run"] = true;
  if (given.has("--to")) params["version"] = given.whole("--to", 1, 1'000'000'000, 0);
  return tell(session, "config.rollback", params);
}

// ---- one key ----

absl::StatusOr<ExitCode> get_key(Session& session, const Given& given) {
  const std::string& key = given.text("KEY");
  const auto pointer = parse_config_key(key);
  if (!pointer.ok()) return pointer.status();
  json document;
  if (given.has("--config")) {
    const auto config = read_config(given.text("--config"));
    if (!config.ok()) return absl::FailedPreconditionError(config.status().message());
    document = parse_json(print_config(*config));
  } else {
    const auto answer = session.ask("config.get");
    if (!answer.ok()) return answer.status();
    document = child_of(*answer, "document");
  }
  if (!document.contains(*pointer)) {
    return absl::NotFoundError(
        cat(printable(key), " is not set, or is no key; next: ringroad config show"));
  }
  const json& value = document[*pointer];
  return session.print(
      {{"schema_version", 1}, {"key", key}, {"value", value}},
      (value.is_string() ? printable(value.get<std::string>()) : value.dump(2, ' ', true)) + "\n");
}

absl::StatusOr<ExitCode> edit_file(Session& session, const std::string& path,
                                   const std::string& key, const std::optional<json>& value) {
  const auto text = read_whole_file(path, kDocumentBytesMax);
  if (!text.ok()) return text.status();
  const auto document = edit_config(*text, path, key, value);
  if (!document.ok()) return absl::FailedPreconditionError(document.status().message());
  const std::string edited = document->dump(2, ' ', false, json::error_handler_t::replace) + "\n";
  if (const auto config = parse_config(edited, path); !config.ok())
    return absl::FailedPreconditionError(cat(message_of(config.status()), "\nnothing was changed"));
  struct stat old{};
  if (::stat(path.c_str(), &old) != 0) return absl::ErrnoToStatus(errno, path);
  if (auto status = replace_files({{path, edited, old.st_mode & 0777}}); !status.ok())
    return status;
  return session.print({{"schema_version", 1}, {"file", path}},
                       cat(printable(path), " is changed; its node reads it at the next start\n"));
}

absl::StatusOr<ExitCode> change_key(Session& session, const Given& given) {
  const std::string& key = given.text("KEY");
  if (const auto pointer = parse_config_key(key); !pointer.ok()) return pointer.status();
  std::optional<json> value;
  if (given.has("VALUE")) {
    const std::string& text = given.text("VALUE");
    ConfigFaults faults("VALUE");
    value = parse_strict_json(text, faults);
    // "[::]:9090" is an address, and no broken list.
    const bool looks_like_json =
        text.starts_with('{') || (text.starts_with('[') && !text.contains("]:"));
    if (!faults.empty() && looks_like_json) return faults.status();
    if (!faults.empty()) value = text;
  }
  if (given.has("--config")) return edit_file(session, given.text("--config"), key, value);

  json params = {{"key", key}, {"timeout_seconds", session.timeout()}};
  if (value) params["value"] = *value;
  const auto answer =
      session.ask("config.set", params, session.timeout() + Session::kTimeoutSeconds);
  if (!answer.ok()) return answer.status();
  const json& changes = list_of(*answer, "changes");
  const bool is_shared = flag_of(*answer, "shared"), is_recorded = flag_of(*answer, "recorded");
  std::string text = changes.empty() ? "this node has that value already\n"
                                     : changes_table(*answer, session.look());
  if (is_shared) {
    text += is_recorded ? "all nodes take this value\n"
                        : "only this node has it so far; the others take it once consensus has a "
                          "quorum\n";
  }
  if (std::ranges::any_of(changes, [](const json& one) { return text_of(one, "effect") != "now"; }))
    text +=
        cat("next: ringroad deploy restart --rolling", is_shared ? ", on each machine\n" : "\n");
  session.print(*answer, text);
  return is_shared && !is_recorded ? ExitCode::kUnhealthy : ExitCode::kOk;
}

}  // namespace

std::vector<Command> config_commands() {
  const Argument key{"KEY", "a path in the configuration, such as /limits/dead_after_ms"};
  const Option of_file{"--config", "use this file, and no running node", "FILE", Source::kFile};
  const std::string sharing =
      "A setting that all nodes must share changes on all of them, also on those that are down. "
      "Without a quorum it changes on this node first, and the command exits with 5. In Byzantine "
      "mode, run it on one more voter than may be faulty. Any other key changes on this node only.";
  const Argument file{"FILE", "a complete configuration (JSON); -: standard input", Source::kFile};
  const Option dry_run{"--dry-run", "show the changes without applying them"};
  return {
      {.path = "config check",
       .summary = "Validates a configuration file and reports its errors.",
       .details = "Needs no running node. Exits with 1 if the file is invalid.",
       .arguments = {file},
       .examples = {{"ringroad config check node1.json", "list each error with its fix"}},
       .run = check_file},
      {.path = "config show",
       .summary = "Shows the active configuration, including defaults.",
       .examples = {{"ringroad config show", "in the format of a configuration file"},
                    {"ringroad config show -j | jq .version", "print the active version number"}},
       .run = showing({.fetch = asking("config.get"), .draw = document_text}),
       .is_view = true},
      {.path = "config get",
       .summary = "Prints one value of the configuration.",
       .arguments = {key},
       .options = {of_file},
       .examples = {{"ringroad config get /limits/message_bytes_max", "also if it is the default"}},
       .run = get_key},
      {.path = "config set",
       .summary = "Changes one key, on this node or in the whole cluster.",
       .details = sharing,
       .arguments = {key, {"VALUE", "JSON, or a plain string"}},
       .options = {of_file},
       .examples = {{"ringroad config set /control/log/level debug", "on this node"},
                    {"ringroad config set /limits/message_bytes_max 262144", "on all nodes"}},
       .run = change_key},
      {.path = "config unset",
       .summary = "Gives one key its default again.",
       .details = sharing,
       .arguments = {key},
       .options = {of_file},
       .examples = {{"ringroad config unset /control/log/level", "log as by default"}},
       .run = change_key},
      {.path = "config diff",
       .summary = "Shows what applying a file would change, and which changes need a restart.",
       .arguments = {file},
       .examples = {{"ringroad config diff node1.json", "compare with the active configuration"}},
       .run = show_difference},
      {.path = "config apply",
       .summary = "Applies a file to the running node: all changes that need no restart, or none.",
       .details =
           "Lists the changes that need a restart, and replaces the node's configuration file. "
           "Each applied version gets an increasing number that is never reused. The last ten are "
           "kept next to the file (FILE.version-N-after-M) for config rollback.",
       .arguments = {file},
       .options = {dry_run, {"--expect-version", "fail unless version N is active", "N"}},
       .examples = {{"ringroad config apply node1.json --dry-run", "preview the changes"},
                    {"ringroad config apply node1.json --expect-version 3",
                     "only if version 3 is still active"},
                    {"ringroad config apply - < node1.json", "read from standard input"}},
       .run = apply},
      {.path = "config rollback",
       .summary = "Restores the previous configuration, and prints its version.",
       .details = "Repeat the command to go back further. A file edited by hand also counts as a "
                  "version once the node has loaded it. A configuration applied after a rollback "
                  "gets a new number, and rolls back to the version that it replaced. Exits with 3 "
                  "if the version is not kept.",
       .options = {{"--to",
                    "restore this version, older or newer; see versions_kept in config show -j",
                    "N"},
                   dry_run},
       .examples = {{"ringroad config rollback", "undo the last config apply"},
                    {"ringroad config rollback --to 3", "restore version 3"}},
       .run = roll_back},
  };
}

}  // namespace ringroad::cli
