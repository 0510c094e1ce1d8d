// audit show, verify: what a node's audit log says, and whether it is as the node wrote it. Both
// work on files; no node has to run. audit evidence: which members lied, by a node or by a file.
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "control/audit/verify.h"
#include "dataplane/config/strict_json.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/evidence.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using control::AuditVerdict;
using control::AuditWitness;
using nlohmann::json;

std::string line_text(const control::AuditRecord& record) {
  std::string text =
      cat(record.mark.sequence, "  ", printable(record.fields["time"].get<std::string>()), "  ",
          printable(record.event));
  for (const auto& [key, value] : record.fields.items()) {
    if (key == "sequence" || key == "time" || key == "node" || key == "event" || key == "before") {
      continue;
    }
    const std::string shown = value.is_string() ? value.get<std::string>() : value.dump();
    text += cat("  ", printable(key), ": ", printable(shown));
  }
  return text;
}

absl::StatusOr<ExitCode> show_audit_log(Session& session, const Given& given) {
  json lines = json::array();
  auto status =
      control::for_each_line(given.text("FILE"), [&](std::string_view line, bool is_whole) {
        const auto record = is_whole ? control::read_audit_record(line) : std::nullopt;
        if (session.is_json()) {
          lines.push_back(record ? json(record->fields) : json(printable(line)));
        } else {
          session.out.write(cat(record ? line_text(*record) : cat("?  ", printable(line)), "\n"));
        }
        return !session.out.is_closed();
      });
  if (!status.ok()) return status;
  if (session.is_json()) session.print_json({{"schema_version", 1}, {"lines", lines}});
  return ExitCode::kOk;
}

// "120" is for the log that is checked, and "2:120" for that of node 2.
absl::StatusOr<control::AuditBeginnings> beginnings_of(const Given& given) {
  control::AuditBeginnings beginnings;
  for (const std::string& text : given.all("--from")) {
    const std::size_t colon = text.find(':');
    NodeId whose = kNoNode;
    if (colon != std::string::npos) {
      const auto node = node_id_of("--from", text.substr(0, colon));
      if (!node.ok()) return node.status();
      whose = NodeId{static_cast<std::uint16_t>(*node)};
    }
    std::uint64_t line = 0;
    if (!absl::SimpleAtoi(text.substr(colon + 1), &line) || line == 0) {
      return absl::InvalidArgumentError(
          cat("--from: \"", printable(text),
              "\" is no line; write 120, or 2:120 for the log of node 2"));
    }
    beginnings[whose] = line;
  }
  return beginnings;
}

std::uint64_t audit_line_count(const AuditVerdict& verdict) {
  return verdict.last.sequence + 1 - verdict.first;
}

json told(const std::string& path, const AuditVerdict& verdict) {
  return {{"file", path},
          {"node_id", verdict.node.value},
          {"lines", audit_line_count(verdict)},
          {"first_line", verdict.first},
          {"torn", verdict.torn},
          {"lost", verdict.lost},
          {"ok", verdict.fault.empty()},
          {"fault", verdict.fault}};
}

std::string verdict_text(const std::string& path, const AuditVerdict& verdict) {
  std::string text = cat(printable(path), ": ");
  if (verdict.lacks_only_head) {
    return cat(text, verdict.fault, "; the rest is whole. If they were deleted on purpose: --from ",
               verdict.node.value, ":", verdict.first, "\n");
  }
  if (!verdict.fault.empty()) return cat(text, verdict.fault, "\n");
  text += cat(plural(audit_line_count(verdict), "line"), " of node ", verdict.node.value);
  if (verdict.first > 1) text += cat(" from line ", verdict.first, " on");
  text += ", none changed or removed";
  if (verdict.lost > 0) text += cat("; ", verdict.lost, " could not be written");
  if (verdict.ends_torn) text += "; the last one is torn, which control notes when it goes on";
  return cat(text, "\n");
}

absl::StatusOr<ExitCode> verify_logs(Session& session, const Given& given) {
  const auto beginnings = beginnings_of(given);
  if (!beginnings.ok()) return beginnings.status();
  control::AuditBeginnings of_peers = *beginnings;
  of_peers.erase(kNoNode);
  std::vector<AuditWitness> witnesses;
  std::vector<std::pair<std::string, AuditVerdict>> verdicts;
  const std::vector<std::string> of_others = control::with_rotated_files(given.all("--peer"));
  for (const auto& paths : control::part_audit_logs(of_others)) {
    auto verdict = control::verify_audit_log(paths, {}, of_peers);
    if (!verdict.ok()) return verdict.status();
    witnesses.insert(witnesses.end(), verdict->witnessed.begin(), verdict->witnessed.end());
    verdicts.emplace_back(paths.back(), *std::move(verdict));
  }
  const std::vector<std::string> own = control::with_rotated_files(given.all("FILE"));
  if (own.empty()) return absl::InvalidArgumentError("audit verify: which file? FILE");
  auto verdict = control::verify_audit_log(own, witnesses, *beginnings);
  if (!verdict.ok()) return verdict.status();
  verdicts.emplace(verdicts.begin(), own.back(), *std::move(verdict));
  bool is_whole = true;
  json all = json::array();
  std::string text;
  for (const auto& [path, found] : verdicts) {
    is_whole = is_whole && found.fault.empty();
    all.push_back(told(path, found));
    text += verdict_text(path, found);
  }
  session.print({{"schema_version", 1}, {"ok", is_whole}, {"logs", all}}, text);
  return is_whole ? ExitCode::kOk : ExitCode::kUnhealthy;
}

absl::StatusOr<json> read_evidence_file(const std::string& path) {
  const auto text = read_whole_file(path, kConfigBytesMax);
  if (!text.ok()) return text.status();
  ConfigFaults faults(path);
  json document = parse_strict_json(*text, faults);
  if (!faults.empty()) return absl::FailedPreconditionError(faults.status().message());
  return document;
}

absl::StatusOr<ExitCode> show_evidence(Session& session, const Given& given) {
  const bool has_file = given.has("FILE");
  const auto document = has_file ? read_evidence_file(given.text("FILE"))
                                 : ask_consensus(session, "consensus.evidence");
  if (!document.ok()) return document.status();
  const auto evidence =
      check_evidence(*document, has_file ? printable(given.text("FILE")) : "the node's answer");
  if (!evidence.ok()) return evidence.status();
  session.print(json_of(*evidence), evidence_text(*evidence, session.look()));
  return judge_evidence(*evidence);
}

Command evidence_command() {
  return {.path = "audit evidence",
          .summary = "Shows and checks the proof that a member of a Byzantine cluster lied.",
          .details =
              "The proof is two conflicting votes signed by the same member. The command trusts "
              "neither the node nor the file: it verifies the texts and both signatures itself. "
              "The cluster's founding file shows which member owns the key. Exits with 0 if there "
              "is no evidence, 5 if all of it is valid, and 1 if any is invalid.\n"
              "To verify with OpenSSL, save the output of -j as e.json, and run for N = 0, 1:\n"
              "jq -r '.evidence[0].key_pem' e.json > key.pem\n"
              "jq -r '.evidence[0].statements[N].text_hex' e.json | xxd -r -p > text\n"
              "jq -r '.evidence[0].statements[N].signature_der_hex' e.json | xxd -r -p > sig\n"
              "openssl dgst -sha256 -verify key.pem -signature sig text",
          .arguments = {{"FILE", "saved output of -j (default: query the node)", Source::kFile,
                         Count::kMaybe}},
          .examples = {{"ringroad audit evidence", "the local node's evidence"},
                       {"ringroad audit evidence -j > e.json", "save it for others to verify"},
                       {"ringroad audit evidence e.json", "verify it offline"}},
          .run = show_evidence};
}

}  // namespace

std::vector<Command> audit_commands() {
  const Argument file = {"FILE", "a node's audit log (/control/audit/file)", Source::kFile};
  Argument files = file;
  files.count = Count::kAny;
  return {
      {.path = "audit show",
       .summary = "Shows a node's handshakes, changes and starts.",
       .arguments = {file},
       .examples = {{"ringroad audit show /var/lib/ringroad/node-1-audit.log",
                     "the audit log of node 1"}},
       .run = show_audit_log},
      {.path = "audit verify",
       .summary = "Reports the first line of an audit log that was changed, removed or truncated.",
       .details = "Each line contains the hash of the previous line. Detecting a truncated or "
                  "completely rewritten log requires another node's log: nodes record each other's "
                  "last line once a minute. Files that /control/audit/rotate_mb has rotated are "
                  "found next to FILE. After logrotate, list all files, oldest first. Missing "
                  "lines at the start are an error unless the node has logged their deletion, or "
                  "--from allows them; the rest is checked either way. Exits with 5 if "
                  "verification fails.",
       .arguments = {files},
       .options = {{"--peer",
                    "another node's audit log; may be repeated",
                    "FILE",
                    Source::kFile,
                    {},
                    {},
                    Count::kAny},
                   {"--from",
                    "lines before this one were deleted on purpose; NODE:LINE for any node's log; "
                    "may be repeated",
                    "LINE",
                    Source::kNothing,
                    {},
                    {},
                    Count::kAny}},
       .examples = {{"ringroad audit verify node-1-audit.log --peer node-2-audit.log",
                     "check node 1's log against node 2's"},
                    {"ringroad audit verify node-1-audit.log.1 node-1-audit.log",
                     "check a rotated log"},
                    {"ringroad audit verify node-1-audit.log --from 5001",
                     "after logrotate has deleted lines 1 to 5000"}},
       .run = verify_logs},
      evidence_command(),
  };
}

}  // namespace ringroad::cli
