// cert show and check: the certificates that nodes prove themselves with, in their files. What is
// done with an authority's key stands in authority.cc.
#include <filesystem>
#include <system_error>

#include "control/tls/credentials.h"
#include "control/tls/issuing.h"
#include "control/tls/trust_sources.h"
#include "dataplane/config/config.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

json facts_of(const X509* certificate) {
  return {{"uri", control::uri_of(certificate)},
          {"number", control::serial_of(certificate)},
          {"valid_from", control::time_text(X509_get0_notBefore(certificate))},
          {"valid_until", control::time_text(X509_get0_notAfter(certificate))},
          {"seconds_left", control::seconds_until(X509_get0_notAfter(certificate))},
          {"authority", control::is_authority(certificate)}};
}

// node.pem of a node; of a person or an authority, the certificate beside the key.
std::string certificate_in(const std::string& folder) {
  const std::string of_node = folder + "/node.pem";
  std::error_code error;
  if (std::filesystem::exists(of_node, error)) return of_node;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    std::filesystem::path file = entry->path();
    if (file.extension() == ".key") return file.replace_extension(".pem").string();
  }
  return of_node;
}

absl::StatusOr<ExitCode> show_certificates(Session& session, const Given& given) {
  std::string path = given.text("FILE");
  if (std::filesystem::is_directory(path)) path = certificate_in(path);
  const auto certificates = control::read_certificates(path);
  if (!certificates.ok()) return certificates.status();
  json all = json::array();
  for (const auto& certificate : *certificates) all.push_back(facts_of(certificate.get()));
  std::string text;
  for (const json& one : all) {
    const std::string uri = one["uri"].get<std::string>();
    const long left = one["seconds_left"].get<long>();
    text += cat(
        uri.empty() ? (one["authority"].get<bool>() ? "an authority" : "no URI") : printable(uri),
        ", valid from ", one["valid_from"].get<std::string>(), " until ",
        one["valid_until"].get<std::string>(), ": ",
        left < 0 ? "EXPIRED" : cat(left / 86'400, " days left"), "\n");
  }
  return session.print({{"schema_version", 1}, {"certificates", all}}, text);
}

absl::StatusOr<ExitCode> check_certificates(Session& session, const Given& given) {
  const std::string& path = given.text("--config");
  if (path.empty()) return absl::InvalidArgumentError("cert check: of which node? --config FILE");
  const auto config = read_config(path);
  if (!config.ok()) return absl::FailedPreconditionError(config.status().message());
  const auto& security = config->security;
  std::string fault;
  if (security.tls_enabled) {
    const auto facts = control::read_node_facts(*config);
    if (!facts.ok()) return facts.status();
    const auto credentials = control::Credentials::read(
        security.tls_directory, config->cluster_name, config->local_node.node_id, *facts);
    fault =
        credentials.ok() ? (*credentials)->fault() : std::string(message_of(credentials.status()));
  }
  const std::string verdict = !fault.empty() ? fault
                              : security.tls_enabled
                                  ? cat(security.tls_directory, ": a peer would believe it")
                                  : "no certificate is needed: /security/tls/enabled is false";
  session.print({{"schema_version", 1}, {"ok", fault.empty()}, {"fault", fault}},
                printable_lines(verdict) + "\n");
  return fault.empty() ? ExitCode::kOk : ExitCode::kFailed;
}

}  // namespace

std::vector<Command> certificate_commands() {
  return {
      {.path = "cert show",
       .summary = "Shows a certificate's subject and validity period.",
       .arguments = {{"FILE", "a PEM certificate, or a directory from cert create", Source::kFile}},
       .examples = {{"ringroad cert show /etc/ringroad/tls/node-1", "the certificate of node 1"}},
       .run = show_certificates},
      {.path = "cert check",
       .summary = "Validates a node's certificate as a peer would. Changes nothing.",
       .details = "Exits with 1 if validation fails.",
       .options = {{"--config", "the node's configuration", "FILE", Source::kFile}},
       .examples = {{"ringroad cert check --config node1.json", "before starting the node"}},
       .run = check_certificates},
  };
}

}  // namespace ringroad::cli
