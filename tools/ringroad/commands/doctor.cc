// doctor: finds what is wrong with a node's machine, or could be. Works without any node; with one,
// its configuration and its own word on itself are examined too. The checks are in doctor/. This
// file finds the node and prints the findings.
#include "tools/ringroad/commands/doctor.h"

#include <unistd.h>

#include <set>

#include "control/state/restart_commands.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

const char* word_of_severity(Severity severity) {
  constexpr const char* kWords[] = {"ok", "warning", "wrong"};
  return kWords[static_cast<std::size_t>(severity)];
}

Tone tone_of(Severity severity) {
  if (severity == Severity::kOk) return Tone::kGood;
  return severity == Severity::kWarning ? Tone::kWarning : Tone::kBad;
}

// Each mend is on a line of its own, for copying. One that is too long continues in the next line:
// after an "&&", where a shell waits for more, or else after a backslash.
std::string mend_text(std::string mend, const Look& look) {
  constexpr std::string_view kOr = "    or", kAnd = " && ", kFront = "         fix: ";
  const std::string indent(kFront.size(), ' ');
  std::string text;
  for (std::string_view front = kFront; !mend.empty(); front = "           or: ") {
    const std::size_t end = std::min(mend.find(kOr), mend.size());
    const std::string way = mend.substr(0, end);
    const std::size_t joint = way.find(kAnd);
    const bool is_too_long = front.size() + width_of(way) > look.columns;
    if (is_too_long && joint != std::string::npos) {
      text += command_lines(front, way.substr(0, joint) + " &&", look.columns);
      text += command_lines(indent, way.substr(joint + kAnd.size()), look.columns);
    } else {
      text += command_lines(front, way, look.columns);
    }
    mend.erase(0, end == mend.size() ? end : end + kOr.size());
    mend.erase(0, std::min(mend.find_first_not_of(": "), mend.size()));
  }
  return text;
}

// "wrong    port 0     what is so", and the mend below it.
std::string finding_text(const Finding& finding, const Look& look) {
  constexpr std::size_t kSeverityColumns = 9, kSubjectColumns = 11;
  const std::string front = padded(word_of_severity(finding.severity), kSeverityColumns);
  std::string subject = padded(printable(finding.subject), kSubjectColumns);
  if (!subject.ends_with(' ')) subject += ' ';
  const std::string what =
      hanging(printable_lines(finding.text), kSeverityColumns + kSubjectColumns, look.columns);
  std::string text = toned(look, tone_of(finding.severity), front) + subject + what + "\n";
  text += mend_text(printable(finding.mend), look);
  return text;
}

// Its control process does not answer: said once, with what starts it, or one that hangs anew.
Finding missed(const absl::Status& status, const std::optional<Target>& target) {
  auto [text, mend] = part_mend(message_of(status));
  Finding finding{Severity::kWrong, "control", std::move(text), std::move(mend)};
  if (!target || !target->node_id) return finding;
  const NodeId node{static_cast<std::uint16_t>(*target->node_id)};
  const control::RestartCommands restart_commands = target->restart_commands();
  if (absl::IsDeadlineExceeded(status)) {
    finding.mend = restart_commands.restart_command(node, control::Restart::kControl);
  } else if (absl::IsUnavailable(status)) {
    finding.mend = restart_commands.start_command(node, control::Restart::kControl);
  }
  return finding;
}

// That of a node with its sockets in `folder`. Empty if none is known, or this user cannot read it.
std::string readable_config_file(const std::string& folder, NodeId node) {
  std::string file = control::RestartCommands(folder).config_file(node).value_or("");
  if (file.empty() && folder == host::kSystemDirectory) {
    file = cat("/etc/ringroad/node-", node.value, ".json");
  }
  return ::access(file.c_str(), R_OK) == 0 ? file : "";
}

// The file of the machine's only node, which may have no socket. Empty without such a node.
std::string only_config_file() {
  std::vector<std::string> folders = host::socket_directories();
  if (host::path_from_environment("RINGROAD_RUNTIME_DIR").empty()) {
    folders.emplace_back(host::kSystemDirectory);  // a reboot removes it
  }
  std::set<std::string> files;
  for (const std::string& folder : folders) {
    for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
      files.insert(readable_config_file(folder, NodeId{id}));
    }
  }
  files.erase("");
  return files.size() == 1 ? *files.begin() : "";
}

// Learns about the node from its control process, or from the file alone.
absl::Status know_the_node(Session& session, const std::string& chosen_file,
                           Examination& examination, std::vector<Finding>& findings) {
  std::string file = chosen_file;
  const auto chosen = session.target();
  const auto status =
      chosen.ok() ? session.ask("node.status") : absl::StatusOr<json>(chosen.status());
  if (status.ok()) {
    examination.status = *status;
    if (auto links = session.ask("link.list"); links.ok()) examination.links = *links;
    if (auto programs = session.ask("app.list"); programs.ok()) {
      examination.programs = *programs;
    }
    if (file.empty()) file = text_of(*status, "config_file");
  } else if (absl::IsCancelled(status.status())) {
    return status.status();
  } else if (!session.settings.node.empty() || !control_sockets_here().empty()) {
    const auto target = chosen.ok() ? std::optional(*chosen) : std::nullopt;
    findings.push_back(missed(status.status(), target));
    examination.is_control_missed = target.has_value();
    if (file.empty() && target && target->node_id) {
      const NodeId node{static_cast<std::uint16_t>(*target->node_id)};
      file = readable_config_file(target->socket.substr(0, target->socket.rfind('/')), node);
    }
  } else if (file.empty()) {
    file = only_config_file();
  }
  if (file.empty()) return absl::OkStatus();
  auto config = read_config(file);
  if (config.ok()) {
    examination.config = *std::move(config);
  } else if (!chosen_file.empty()) {
    return absl::FailedPreconditionError(config.status().message());
  } else {
    findings.push_back({Severity::kWrong, "config", std::string(config.status().message()),
                        cat("ringroad config check ", file)});
  }
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> doctor(Session& session, const Given& given) {
  auto local = session.require_local("doctor examines the machine that it runs on");
  if (!local.ok()) return local;
  const auto findings = diagnose(session, given.text("--config"));
  if (!findings.ok()) return findings.status();
  std::string text;
  bool is_wrong = false;
  for (const Finding& finding : *findings) {
    is_wrong = is_wrong || finding.severity == Severity::kWrong;
    text += finding_text(finding, session.look());
  }
  session.print(findings_json(*findings), text);
  return is_wrong ? ExitCode::kUnhealthy : ExitCode::kOk;
}

}  // namespace

absl::StatusOr<std::vector<Finding>> diagnose(Session& session, const std::string& config_file) {
  Examination examination;
  std::vector<Finding> findings;
  const auto known = know_the_node(session, config_file, examination, findings);
  if (!known.ok()) return known;
  // It replaces the first finding, whose advice is to restart the process.
  if (auto stall = find_disk_wait(examination)) findings.front() = *std::move(stall);
  for (Finding& finding : examine(examination)) findings.push_back(std::move(finding));
  return findings;
}

json findings_json(const std::vector<Finding>& findings) {
  json listed = json::array();
  for (const Finding& finding : findings) {
    listed.push_back({{"severity", word_of_severity(finding.severity)},
                      {"subject", finding.subject},
                      {"text", finding.text},
                      {"mend", finding.mend}});
  }
  return {{"schema_version", 1}, {"findings", listed}};
}

std::vector<Command> doctor_commands() {
  return {
      {.path = "doctor",
       .summary = "Checks this machine for problems that slow or stop a node, and suggests fixes.",
       .details = "Changes nothing and needs no running node. With a running node or its "
                  "configuration it checks more, and each problem that the node reports counts as "
                  "a failed check. Exits with 5 if a check fails, and with 0 if there are only "
                  "warnings, which suggest improvements.",
       .options = {{"--config", "the node's configuration (default: query the node)", "FILE",
                    Source::kFile}},
       .examples = {{"ringroad doctor", "this machine, and the node on it"},
                    {"ringroad doctor --config node1.json", "before a node is started"}},
       .run = doctor}};
}

}  // namespace ringroad::cli
