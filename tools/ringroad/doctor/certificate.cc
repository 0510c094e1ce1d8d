// Whether the node can prove who it is to others: its files, their rights, dates and clock, judged
// as another node would.
#include <unistd.h>

#include <filesystem>

#include "control/state/restart_commands.h"
#include "control/tls/credentials.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {

void check_certificate(const Machine& machine, Findings& findings) {
  const NodeConfig& config = *machine.config();
  const NodeId node = config.local_node.node_id;
  const std::string& folder = config.security.tls_directory;
  if (!config.security.tls_enabled && config.discovery.is_on()) {
    return findings.warning(
        "discovery in a plain cluster believes everybody: any machine that sends a beacon becomes "
        "a peer",
        "set /security/tls/enabled to true, or list the nodes and remove /discovery");
  }
  if (!config.security.tls_enabled) {
    return findings.ok("no certificate is needed: /security/tls/enabled is false");
  }
  const std::string another =
      cat("ringroad cert create --cluster ", shell_word(config.cluster_name), " --nodes ",
          node.value, " DIR, then copy DIR/node-", node.value, " to ", shell_word(folder));
  const auto read = control::Credentials::read(machine.real(folder), config.cluster_name, node);
  if (!read.ok()) {
    const std::string text(message_of(read.status()));
    // The other refusal of this kind is for a key that too many users can read.
    const bool is_hidden = absl::IsPermissionDenied(read.status()) &&
                           ::access(cat(machine.real(folder), "/node.key").c_str(), R_OK) != 0;
    if (is_hidden) return findings.ok("not checked, since this user cannot read it: ", text);
    const auto [what, mend] = part_mend(text, another);
    return findings.wrong(what, mend);
  }
  const control::Credentials& own = **read;
  control::CertificateFacts facts = own.facts();
  control::RestartCommands(std::filesystem::path(config.control.socket).parent_path().string(),
                           machine.real(""))
      .add_advice(node, facts);
  if (const std::string fault = own.fault(); !fault.empty()) {
    if (control::seconds_until(X509_get0_notBefore(own.certificate())) > 0)
      return findings.wrong(fault, "sudo timedatectl set-ntp true");
    return findings.wrong(
        fault, facts.deploy_program.empty() ? another : control::renewal_fix(facts, node));
  }
  // A running node reports these itself.
  const std::vector<std::string> sentences =
      machine.status().is_null() ? control::describe(facts, node) : std::vector<std::string>{};
  for (const std::string& sentence : sentences) {
    const auto [what, mend] = part_mend(sentence, another);
    findings.warning(what, mend);
  }
  if (sentences.empty()) findings.ok("certificate valid until ", facts.valid_until);
}

}  // namespace ringroad::cli
