// cluster join: a node asks another who is there. cert invite and cert join: how a new machine gets
// its first certificate from the node that signs. Somebody carries a token from one to the other.
// It holds the address to ask, a secret that is good for one certificate, and the hash of the
// authority to believe.
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "control/tls/issuing.h"
#include "control/tls/joining.h"
#include "control/tls/remote_peer.h"
#include "dataplane/base/edited_text.h"
#include "dataplane/base/limits.h"
#include "dataplane/net/address.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/commands/fips_option.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/remote_transport.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/terminal/input.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// ---- invite ----

// The address at which others reach this machine: as typed, or where it listens, if that is one.
absl::StatusOr<std::string> address_to_ask(const Given& given, const std::string& listen) {
  std::string address = given.has("--at") ? given.text("--at") : listen;
  const auto place = parse_remote(address);
  // On the new machine, 0.0.0.0 and :: would be itself.
  const auto ip = place ? parse_ip(place->host) : std::nullopt;
  const bool is_none = ip && (ip->is_none() || *ip == IpAddress(Ipv4Address{}));
  if (place && !is_none) return address;
  return absl::InvalidArgumentError(
      cat("by which address does the new machine reach this one? It listens at ", printable(listen),
          "; fix: --at HOST:PORT"));
}

absl::StatusOr<ExitCode> invite(Session& session, const Given& given) {
  const auto node = given.node("NODE");
  const auto answer = session.ask("certificate.invite", {{"node_id", node}});
  if (!answer.ok()) return answer.status();
  const auto address = address_to_ask(given, text_of(*answer, "listen"));
  if (!address.ok()) return address.status();
  const std::string token =
      cat(*address, "/", text_of(*answer, "secret"), "/", text_of(*answer, "authority_sha256"));
  session.print({{"schema_version", 1},
                 {"token", token},
                 {"id", child_of(*answer, "id")},
                 {"valid_seconds", number_of(*answer, "valid_seconds").value_or(0)}},
                token + "\n");
  if (!session.is_json()) {
    session.tell(cat("token ", text_of(*answer, "id"), " is good for one certificate of node ",
                     node,
                     ", for an hour. On its machine, pipe it into: ringroad cert join - DIR"));
  }
  return ExitCode::kOk;
}

// ---- join ----

struct Token {
  std::string address, secret, authority;
};

// "-" stands for standard input, which other users cannot see.
absl::StatusOr<Token> parse_token(Session& session, const std::string& word) {
  const auto bytes = word_or_input(session, word, 1 << 20, "which no token is");
  if (!bytes.ok()) return bytes.status();
  if (!is_utf8_text(*bytes)) return absl::InvalidArgumentError(cat("TOKEN: ", kNotUtf8));
  const std::string text = normalized_text(*bytes);
  const std::vector<std::string> parts = absl::StrSplit(absl::StripAsciiWhitespace(text), '/');
  if (parts.size() == 3 && parse_remote(parts[0])) return Token{parts[0], parts[1], parts[2]};
  return absl::InvalidArgumentError(
      "TOKEN: that is none; write the whole line that ringroad cert invite printed");
}

// A new file. One that is there already is somebody's identity, and stays.
absl::Status write_new(const std::string& path, const std::string& text, mode_t mode) {
  const absl::Status made = make_file({path, text, mode});
  if (made.ok()) return made;
  const bool is_there = absl::IsAlreadyExists(made);
  return absl::FailedPreconditionError(
      cat(std::string(made.message()),
          is_there ? "; fix: another directory, or move that one away" : ""));
}

// Checks the signing node's answer: the authority that the token names, those above it, and a
// certificate for our key. An answer is not trusted, though its sender has proved to know that
// authority.
absl::StatusOr<std::string> check_answer(const std::string& directory, const Token& token) {
  const auto authority = control::read_certificates(directory + "/ca.pem");
  if (!authority.ok()) return authority.status();
  if (!control::lead_up_from(*authority, token.authority)) {
    return absl::FailedPreconditionError("the answer holds another authority than the token names");
  }
  const auto made = control::read_certificates(directory + "/node.pem");
  if (!made.ok()) return made.status();
  std::string uri = control::uri_of(made->front().get());
  const auto name = control::parse_uri(uri);
  if (!name || name->kind != "node") {
    return absl::FailedPreconditionError("the answer holds no node's certificate");
  }
  const auto node = node_id_of("the new certificate", name->name);
  if (!node.ok()) return node.status();
  const auto credentials = control::Credentials::read_named(
      directory, "node", uri, NodeId{static_cast<std::uint16_t>(*node)});
  if (!credentials.ok()) return credentials.status();
  const std::string fault = (*credentials)->fault();
  if (!fault.empty()) return absl::FailedPreconditionError(fault);
  return uri;
}

std::string pem_in(const json& answer, const char* key) {
  const json& text = child_of(answer, key);
  return text.is_string() ? text.get<std::string>() : "";
}

// Calls a method of the inviting node, with the secret and a proof of the key.
absl::StatusOr<json> ask_inviter(Session& session, const Token& token, EVP_PKEY* key,
                                 const char* method, json params = json::object()) {
  auto transport =
      connect_newcomer(token.address, token.authority, session.timeout(), session.interrupts);
  if (!transport.ok()) return transport.status();
  RpcConnection client(token.address, *std::move(transport), session.interrupts);
  params["secret"] = token.secret;
  params["request"] = control::make_request(key);
  auto answer = client.call(method, params, session.timeout());
  if (!answer.ok()) return answer;
  for (const char* part : {"issuers", "revocations"}) {
    const std::size_t bytes = pem_in(*answer, part).size();
    if (bytes <= control::kPemBytesMax) continue;
    return absl::FailedPreconditionError(
        cat("the cluster's ", part, " have ", bytes, " bytes, and a node reads at most ",
            control::kPemBytesMax, "; fix: see \"Replace the authority\" in machines.md"));
  }
  return answer;
}

std::vector<std::string> blocks_in(const std::string& pem) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----\n";
  std::vector<std::string> blocks;
  for (std::size_t at = 0, end = 0; (end = pem.find(kEnd, at)) != std::string::npos;) {
    blocks.push_back(pem.substr(at, end + kEnd.size() - at));
    at = end + kEnd.size();
  }
  return blocks;
}

std::vector<NewFile> files_in(const json& answer, const std::string& directory) {
  std::string believed = pem_in(answer, "authority") + pem_in(answer, "above");
  for (const std::string& issuer : blocks_in(pem_in(answer, "issuers"))) {
    if (believed.find(issuer) == std::string::npos) believed += issuer;
  }
  std::vector<NewFile> files = {{directory + "/ca.pem", believed, 0644},
                                {directory + "/node.pem", pem_in(answer, "certificate"), 0644}};
  const std::string revocations = pem_in(answer, "revocations");
  std::error_code error;
  if (!revocations.empty() && !std::filesystem::exists(directory + "/crl.pem", error)) {
    files.push_back({directory + "/crl.pem", revocations, 0644});
  }
  const std::string trust = pem_in(answer, "trust"),
                    trust_file = cat(directory, "/", control::kTrustFile);
  if (!trust.empty() && !std::filesystem::exists(trust_file, error))
    files.push_back({trust_file, trust, 0644});
  return files;
}

// Returns whom the new certificate names. `made` gets the files that were made.
absl::StatusOr<std::string> fetch(Session& session, const Token& token, EVP_PKEY* key,
                                  const std::string& directory, std::vector<std::string>& made) {
  const auto answer = ask_inviter(session, token, key, "certificate.join");
  if (!answer.ok()) return answer.status();
  for (const NewFile& file : files_in(*answer, directory)) {
    if (auto status = write_new(file.path, file.text, file.mode); !status.ok()) return status;
    made.push_back(file.path);
  }
  return check_answer(directory, token);
}

// The files of a new identity. Returns whom it names.
absl::StatusOr<std::string> make_identity(Session& session, const std::string& token_text,
                                          const std::string& directory) {
  const auto token = parse_token(session, token_text);
  if (!token.ok()) return token.status();
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  // All files are new, so that what goes wrong can be undone. The key is the first, since a token
  // that was used for nothing would be lost.
  for (const char* name : {"/ca.pem", "/node.pem"}) {
    if (!std::filesystem::exists(directory + name, error)) continue;
    return absl::FailedPreconditionError(
        cat(printable(directory), name, ": is there already; fix: another directory"));
  }
  const auto key = control::make_key("this machine");
  if (!key.ok()) return key.status();
  const std::string key_path = directory + "/node.key";
  auto status = write_new(key_path, control::pem_of(key->get()), 0600);
  if (!status.ok()) return status;
  std::vector<std::string> made = {key_path};
  const auto uri = fetch(session, *token, key->get(), directory, made);
  if (!uri.ok()) {
    for (const std::string& path : made) ::unlink(path.c_str());
  }
  return uri;
}

absl::StatusOr<ExitCode> join_by_token(Session& session, const Given& given) {
  const std::string& directory = given.text("DIR");
  const auto uri = make_identity(session, given.text("TOKEN"), directory);
  if (!uri.ok()) return uri.status();
  return session.print({{"schema_version", 1}, {"uri", *uri}, {"directory", directory}},
                       cat(printable(directory), ": ", printable(*uri),
                           "\nnext: name this directory in /security/tls/directory of the node's "
                           "configuration\n"));
}

// ---- the steps of ringroad-deploy join ----

// The key stays after a failure, since the token may be bound to it by then.
absl::StatusOr<control::PrivateKey> read_or_make_key(const std::string& path) {
  auto key = control::read_private_key(path);
  if (!absl::IsNotFound(key.status())) return key;
  key = control::make_key("this machine");
  if (!key.ok()) return key;
  const absl::Status status = replace_files({{path, control::pem_of(key->get()), 0600}});
  if (!status.ok()) return status;
  return key;
}

// Adds to the member's files, since they may have authorities and lists that the inviter lacks.
absl::Status take_over(const std::string& fetched, const std::string& directory) {
  const auto authorities = control::read_certificates(fetched + "/ca.pem");
  if (!authorities.ok()) return authorities.status();
  const auto lists = control::read_lists(fetched);
  if (!lists.ok()) return lists.status();
  const auto own = read_whole_file(fetched + "/node.pem", control::kPemBytesMax);
  if (!own.ok()) return own.status();
  std::vector<X509*> all;
  all.reserve(authorities->size());
  for (const control::Certificate& one : *authorities) all.push_back(one.get());
  const std::string trust_file = cat(directory, "/", control::kTrustFile);
  const auto facts = control::read_trust({trust_file, cat(fetched, "/", control::kTrustFile)});
  if (!facts.ok()) return facts.status();
  absl::Status status = control::append_authorities(directory, all);
  if (status.ok()) status = replace_files({{trust_file, control::print_trust(*facts), 0644}});
  if (status.ok()) status = control::install_lists(directory, *lists).status();
  if (!status.ok()) return status;
  return replace_files({{directory + "/node.pem", *own, 0644}});
}

// The answer is checked in a directory of its own, so a failure leaves the member's files alone.
absl::StatusOr<std::string> renew_member(const json& answer, const Token& token, EVP_PKEY* key,
                                         const std::string& directory) {
  const std::string fetched = directory + "/fetched";
  std::error_code error;
  std::filesystem::remove_all(fetched, error);
  std::filesystem::create_directory(fetched, error);
  const absl::Cleanup remove = [&] { std::filesystem::remove_all(fetched, error); };
  std::vector<NewFile> files = files_in(answer, fetched);
  files.push_back({fetched + "/node.key", control::pem_of(key), 0600});
  if (auto status = replace_files(files); !status.ok()) return status;
  auto uri = check_answer(fetched, token);
  if (!uri.ok()) return uri;
  if (auto status = take_over(fetched, directory); !status.ok()) return status;
  return uri;
}

absl::StatusOr<std::string> keep_answer(const json& answer, const Token& token,
                                        const std::string& directory) {
  if (auto status = replace_files(files_in(answer, directory)); !status.ok()) return status;
  return check_answer(directory, token);
}

absl::StatusOr<ExitCode> take_step(Session& session, const Given& given) {
  const std::string& directory = given.text("DIR");
  const auto token = parse_token(session, given.text("TOKEN"));
  if (!token.ok()) return token.status();
  const auto key = read_or_make_key(directory + "/node.key");
  if (!key.ok()) return key.status();
  if (!given.has("--certificate")) {
    const json params = given.has("--promote") ? json{{"promote", true}} : json::object();
    const auto added = ask_inviter(session, *token, key->get(), "cluster.enroll", params);
    if (!added.ok()) return added.status();
    return session.print(*added, cat("node ", count_of(*added, "node_id"), " is a member\n"));
  }
  json params = {{"clock_seconds", wall_clock_now().count / seconds(1).count}};
  if (given.has("--replace")) params["replaces"] = given.whole("--replace", 1, kNodesMax, 1);
  if (given.has("--node-id")) params["node_id"] = given.whole("--node-id", 1, kNodesMax, 1);
  if (given.has("--renew")) {
    const auto old = control::read_certificates(directory + "/node.pem");
    if (!old.ok()) return old.status();
    params["certificate"] = control::pem_of(old->front().get());
  }
  const auto answer = ask_inviter(session, *token, key->get(), "certificate.join", params);
  if (!answer.ok()) return answer.status();
  const auto uri = given.has("--renew") ? renew_member(*answer, *token, key->get(), directory)
                                        : keep_answer(*answer, *token, directory);
  if (!uri.ok()) return uri.status();
  return session.print({{"schema_version", 1}, {"cluster", child_of(*answer, "cluster")}},
                       cat(printable(*uri), "\n"));
}

// With --json a refusal is also printed as data, which ringroad join acts on.
absl::StatusOr<ExitCode> enroll(Session& session, const Given& given) {
  auto code = take_step(session, given);
  if (!code.ok() && session.is_json() && is_rpc_error(code.status()))
    session.print({{"schema_version", 1}, {"error", data_of_rpc_error(code.status())}}, "");
  return code;
}

// ---- cluster join ----

// "10.0.1.1", "10.0.1.1:8899", "fd00::1" or "[fd00::1]:8899", as parameters of cluster.join.
absl::StatusOr<json> params_of_address(const std::string& text) {
  if (parse_ip(text)) return json{{"address", text}};
  if (const auto place = parse_ip_endpoint(text); place && place->port != 0) {
    return json{{"address", to_string(place->address)}, {"port", place->port}};
  }
  return absl::InvalidArgumentError(
      cat("ADDRESS: \"", printable(text), "\" is not the address of a node (like 10.0.1.1)"));
}

// Where this node's control process looks for its certificate.
absl::Status fetch_certificate(Session& session, const std::string& token) {
  auto status = session.require_local("a new key stays on the machine where it is made");
  if (!status.ok()) return status;
  const auto config = session.ask("config.get");
  if (!config.ok()) return config.status();
  const json& security = child_of(child_of(*config, "document"), "security");
  const json& directory = child_of(child_of(security, "tls"), "directory");
  if (!directory.is_string()) {
    return absl::FailedPreconditionError("the node does not say where its certificate belongs");
  }
  const auto uri = make_identity(session, token, directory.get<std::string>());
  if (uri.ok()) session.tell(cat("certificate made: ", *uri));
  return uri.status();
}

absl::StatusOr<ExitCode> join_cluster(Session& session, const Given& given) {
  constexpr double kJoinSeconds = 15;  // control sees new certificates within five
  auto params = params_of_address(given.text("ADDRESS"));
  if (!params.ok()) return params.status();
  if (given.has("--token")) {
    if (auto status = fetch_certificate(session, given.text("--token")); !status.ok()) {
      return status;
    }
  }
  const double patience = session.settings.timeout_seconds.value_or(kJoinSeconds);
  (*params)["timeout_seconds"] = std::clamp(patience, 0.1, 60.0);
  const auto answer = session.ask("cluster.join", *params, patience + Session::kTimeoutSeconds);
  if (!answer.ok()) return answer.status();
  return session.print(*answer,
                       cat("node ", count_of(*answer, "node_id"), " (", text_of(*answer, "name"),
                           ") answered; ", plural(count_of(*answer, "nodes"), "node"),
                           " known so far\nnext: ringroad cluster members\n"));
}

}  // namespace

std::vector<Command> join_commands() {
  return {
      {.path = "cluster join",
       .summary = "Discovers a cluster's nodes through one of them, and connects to all.",
       .details = "Use it on a new node whose dataplane and control process are running, and whose "
                  "configuration lists no cluster_nodes. The address of one running node is "
                  "enough; with multicast or DNS discovery, none is needed. Discovered nodes are "
                  "saved for the next start.",
       .arguments = {{"ADDRESS", "a node's address, or ADDRESS:PORT (default port: 8899)"}},
       .options = {{"--token", "first fetch this node's certificate, with a token from cert invite",
                    "TOKEN"},
                   fips_option()},
       .examples = {{"ringroad cluster join 10.0.1.1", "on a new node that has its certificate"},
                    {"ringroad cluster join 10.0.1.1 --token 10.0.0.1:9443/0f3a/77c1",
                     "on a node without a certificate"}},
       .run = with_fips<join_cluster>},
      {.path = "cluster enroll",
       .summary = "Adds this node to consensus with a token. Used by ringroad join.",
       .arguments = {{"TOKEN", "the token from ringroad invite; -: standard input"},
                     {"DIR", "the directory of the node's key", Source::kFile}},
       .options = {{"--certificate", "run the preceding step: fetch a node id and a certificate"},
                   {"--replace", "with --certificate: take the place of this member", "NODE"},
                   {"--node-id", "with --certificate: ask for this id", "NODE"},
                   {"--promote", "in the Byzantine mode, run the following step: ask for a vote"},
                   {"--renew", "with --certificate: keep the node id of the old one in DIR"}},
       .examples = {{"ringroad cluster enroll - tls --certificate", "before the node starts"}},
       .run = enroll,
       .is_hidden = true},
      {.path = "cert invite",
       .summary = "Prints a token that lets a new machine fetch its first certificate.",
       .details = "Run it on the machine of the node that is configured with the CA directory. The "
                  "token is valid for one certificate and expires after an hour. Anyone who has it "
                  "can act as the new node.",
       .arguments = {{"NODE", "the id of the new node"}},
       .options = {{"--at",
                    "the address at which the new machine reaches this one (default: "
                    "/control/remote/listen)",
                    "HOST:PORT"}},
       .examples = {{"ringroad cert invite 4", "a token to use on the machine of node 4"}},
       .run = invite},
      {.path = "cert join",
       .summary = "Generates a key and fetches this machine's first certificate.",
       .details = "Trusts only a node that has the CA identified in the token.",
       .arguments = {{"TOKEN", "the token from cert invite; -: standard input"},
                     {"DIR", "a new directory for the key and the certificate", Source::kFile}},
       .options = {fips_option()},
       .examples = {{"ringroad cert join 10.0.0.1:9443/0f3a/77c1 /etc/ringroad/tls/node-4",
                     "on the machine of node 4"}},
       .run = with_fips<join_by_token>},
  };
}

}  // namespace ringroad::cli
