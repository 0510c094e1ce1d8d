// cert create, renew and revoke: what is done with the key of a cluster's authority. All work on
// files; no node has to run.
#include <filesystem>

#include "control/tls/authority_folder.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/name.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/commands/fips_option.h"
#include "tools/ringroad/commands/people.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using control::AuthorityFolder;
using control::Identity;
using nlohmann::json;

constexpr std::uint64_t kDaysMax = 3'650;

// "1-3,7"
absl::StatusOr<std::vector<NodeId>> nodes_of(const std::string& text) {
  std::vector<NodeId> nodes;
  for (const std::uint32_t id : parse_cpu_list(text)) {
    if (const auto node = node_id_of("--nodes", std::to_string(id)); !node.ok())
      return node.status();
    nodes.push_back(NodeId{static_cast<std::uint16_t>(id)});
  }
  if (!nodes.empty()) return nodes;
  return absl::InvalidArgumentError(
      cat("--nodes: \"", printable(text), "\" names no node; write \"1-3\" or \"1,4\""));
}

std::string folder_of(const std::string& directory, NodeId node) {
  return cat(directory, "/node-", node.value);
}

// Of nodes and of people: all that `cert create` makes there.
std::vector<std::string> identities_in(const std::string& directory) {
  std::vector<std::string> folders;
  for (const std::string& name : names_in(directory)) {
    const bool is_theirs = name.starts_with("node-") || name.starts_with("operator-") ||
                           name.starts_with("viewer-") || name.starts_with("client-") ||
                           name.starts_with("gateway-");
    std::string folder = cat(directory, "/", name);
    if (is_theirs && std::filesystem::exists(folder + "/ca.pem")) folders.push_back(folder);
  }
  return folders;
}

std::vector<NodeId> nodes_in(const std::string& directory) {
  std::vector<NodeId> nodes;
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    const NodeId node{id};
    if (std::filesystem::exists(folder_of(directory, node) + "/node.pem")) nodes.push_back(node);
  }
  return nodes;
}

// ---- create and renew ----

class Issued {
 public:
  explicit Issued(Session& session) : session_(session) {}

  // `owner`: its node_id, or its uri.
  void add(json owner, const std::string& place, const Identity& identity) {
    const std::string until = control::time_text(X509_get0_notAfter(identity.certificate.get()));
    owner.update({{"directory", place}, {"valid_until", until}});
    const std::string uri = owner.value("uri", control::uri_of(identity.certificate.get()));
    all_.push_back(std::move(owner));
    if (session_.is_json()) return;
    session_.out.write(cat(printable(place), ": ", uri, ", valid until ", until, "\n"));
  }
  ExitCode finish(const std::string& next) {
    if (session_.is_json()) {
      session_.print_json({{"schema_version", 1}, {"certificates", all_}});
    } else {
      session_.out.write(cat("next: ", next, "\n"));
    }
    return ExitCode::kOk;
  }

 private:
  Session& session_;
  json all_ = json::array();
};

absl::Status write_identity(const std::string& place, const AuthorityFolder& authority,
                            const Identity& identity, const std::string& name = "node") {
  return control::replace_identity(place, authority.identity_pem(identity.certificate.get()),
                                   identity.key.get(), name);
}

// Whom the owner of that folder believes: the authority in DIR and those above it, without the
// certificates that they have revoked.
absl::Status write_believed(const std::string& place, const AuthorityFolder& authority,
                            const std::string& directory) {
  std::vector<NewFile> files = {
      {place + "/ca.pem", authority.authority_pem() + authority.above_pem(), 0644}};
  // One issuer's list alone would revoke chains that the lists of the others keep valid.
  if (authority.is_issuer()) return replace_files(files);
  const auto revoked = read_whole_file(directory + "/ca/crl.pem", control::kListFileBytesMax);
  if (revoked.ok()) {
    files.push_back({place + "/crl.pem", *revoked, 0644});
  } else if (!absl::IsNotFound(revoked.status())) {
    return revoked.status();
  }
  return replace_files(files);
}

// The authority in DIR, made if there is none, and the cluster that it signs for.
struct Signing {
  AuthorityFolder authority;
  std::string cluster;
};

absl::StatusOr<Signing> signing_in(const std::string& directory, const Given& given) {
  std::string cluster = given.has("--cluster") ? given.text("--cluster") : "ringroad";
  if (!is_name(cluster)) {
    return absl::InvalidArgumentError(cat(
        "--cluster: \"", printable(cluster),
        "\" is no name for a cluster; write letters, digits, \".\", \"-\" and \"_\", and a letter "
        "or digit first"));
  }
  const NodeId issuer{static_cast<std::uint16_t>(given.whole("--issuer", 1, kNodesMax, 0))};
  auto authority = AuthorityFolder::open_or_make(directory + "/ca", cluster, issuer);
  if (!authority.ok()) return authority.status();
  const std::string earlier = authority->cluster();
  if (!given.has("--cluster") && !earlier.empty()) cluster = earlier;
  return Signing{*std::move(authority), std::move(cluster)};
}

absl::StatusOr<ExitCode> create_for(const Person& person, Session& session, const Given& given) {
  const std::string& directory = given.text("DIR");
  const auto days = given.whole("--days", 1, kDaysMax, control::kCertificateDays);
  const auto signing = signing_in(directory, given);
  if (!signing.ok()) return signing.status();
  const auto& [authority, cluster] = *signing;
  const std::string uri = person.uri_in(cluster);
  const auto identity = authority.issue(uri, static_cast<int>(days), person.hosts);
  if (!identity.ok()) return identity.status();
  const std::string place = person.place_in(directory);
  auto status = write_identity(place, authority, *identity, person.file_name());
  if (status.ok()) status = write_believed(place, authority, directory);
  if (!status.ok()) return status;
  Issued issued(session);
  issued.add({{"uri", uri}}, place, *identity);
  if (person.kind == "gateway") {
    return issued.finish("copy that directory to its node, as /etc/ringroad/tls/gateway");
  }
  if (person.kind == "client") {
    return issued.finish(
        cat("give that directory to the client; /rights knows it as client:", person.name));
  }
  return issued.finish(
      cat("give that directory to its owner, who asks a node with: ringroad cluster status --node "
          "HOST:PORT --identity ",
          shell_word(place)));
}

absl::StatusOr<ExitCode> create(Session& session, const Given& given) {
  const auto person = person_of(given);
  if (!person.ok()) return person.status();
  if (*person) return create_for(**person, session, given);
  const std::string& directory = given.text("DIR");
  const auto nodes = nodes_of(given.text("--nodes"));
  if (!nodes.ok()) return nodes.status();
  const auto days = given.whole("--days", 1, kDaysMax, control::kCertificateDays);
  const auto signing = signing_in(directory, given);
  if (!signing.ok()) return signing.status();
  const auto& [authority, cluster] = *signing;
  Issued issued(session);
  for (const NodeId node : *nodes) {
    const std::string place = folder_of(directory, node);
    const auto identity = authority.issue(control::node_uri(cluster, node), static_cast<int>(days));
    if (!identity.ok()) return identity.status();
    auto status = write_identity(place, authority, *identity);
    if (status.ok()) status = write_believed(place, authority, directory);
    if (!status.ok()) return status;
    issued.add({{"node_id", node.value}}, place, *identity);
  }
  return issued.finish(
      cat("copy each directory to its node, as /etc/ringroad/tls/node-N, and keep ",
          printable(directory), "/ca/ca.key where nobody else can read it"));
}

absl::StatusOr<ExitCode> renew(Session& session, const Given& given) {
  const std::string& directory = given.text("DIR");
  absl::StatusOr<std::vector<NodeId>> nodes = nodes_in(directory);
  if (given.has("--nodes")) nodes = nodes_of(given.text("--nodes"));
  if (!nodes.ok()) return nodes.status();
  if (nodes->empty()) {
    return absl::NotFoundError(cat(
        printable(directory), ": no node's directory is there; ringroad cert create makes them"));
  }
  const auto days = given.whole("--days", 1, kDaysMax, control::kCertificateDays);
  const auto authority = AuthorityFolder::open(directory + "/ca");
  if (!authority.ok()) return authority.status();
  Issued issued(session);
  for (const NodeId node : *nodes) {
    const std::string place = folder_of(directory, node);
    const auto before = control::read_certificates(place + "/node.pem");
    // A node that has joined with a token has no directory here.
    const bool is_new = absl::IsNotFound(before.status()) && authority->has_signed_for(node);
    if (!before.ok() && !is_new) return before.status();
    const std::string uri = is_new ? control::node_uri(authority->cluster(), node)
                                   : control::uri_of(before->front().get());
    if (!uri.ends_with(cat("/node/", node.value))) {
      return absl::FailedPreconditionError(cat(printable(place), "/node.pem: is not node ",
                                               node.value,
                                               "'s certificate; ringroad cert create makes one"));
    }
    const auto identity = authority->issue(uri, static_cast<int>(days));
    if (!identity.ok()) return identity.status();
    auto status = write_identity(place, *authority, *identity);
    if (status.ok() && is_new) status = write_believed(place, *authority, directory);
    if (!status.ok()) return status;
    issued.add({{"node_id", node.value}}, place, *identity);
  }
  return issued.finish(
      "copy node.pem, then node.key, to each node: it takes them up within 10 seconds");
}

// ---- revoke ----

// RINGROAD_NODE says whom to ask, and nothing is asked here.
bool names_node(const Session& session) {
  return !session.settings.node.empty() && session.settings.node_source == "--node";
}

// Fails if a node's directory next to the CA's, or in tls/ there, also trusts another root.
absl::Status check_roots(const std::filesystem::path& folder,
                         const std::vector<std::string>& numbers) {
  const auto lists = control::read_lists(folder.string());
  if (!lists.ok()) return lists.status();
  for (const std::filesystem::path& place : {folder.parent_path(), folder.parent_path() / "tls"}) {
    for (const std::string& name : names_in(place.string())) {
      const std::string directory = (place / name).string();
      std::error_code error;
      if (!std::filesystem::exists(directory + "/node.pem", error)) continue;
      const auto roots = control::other_roots(directory, *lists, numbers);
      if (roots.empty()) continue;
      return control::trusts_other_root(printable(directory + "/ca.pem"), printable(roots.front()));
    }
  }
  return absl::OkStatus();
}

// The serial numbers of the named certificates: one in a file, and all that a node has.
absl::StatusOr<std::vector<std::string>> named_numbers(const AuthorityFolder& authority,
                                                       const Session& session, const Given& given) {
  std::vector<std::string> numbers;
  if (given.has("FILE")) {
    const auto certificates = control::read_certificates(given.text("FILE"));
    if (!certificates.ok()) return certificates.status();
    auto number = authority.number_of(certificates->front().get());
    if (!number.ok()) return number.status();
    numbers.push_back(*std::move(number));
  }
  if (!names_node(session)) return numbers;
  const auto node = node_id_of("--node", session.settings.node);
  if (!node.ok()) return node.status();
  if (authority.is_issuer()) {
    return absl::FailedPreconditionError(
        cat("--node: other voters may have signed for that node too; fix: ringroad cluster remove ",
            *node));
  }
  const auto theirs = authority.numbers_of(NodeId{static_cast<std::uint16_t>(*node)});
  if (!theirs.ok()) return theirs.status();
  if (theirs->empty()) {
    return absl::NotFoundError(cat("--node: this authority has signed no certificate for node ",
                                   *node, " that is still valid; name its file if it has one"));
  }
  numbers.insert(numbers.end(), theirs->begin(), theirs->end());
  return numbers;
}

absl::StatusOr<ExitCode> revoke(Session& session, const Given& given) {
  if (given.text("--ca").empty()) {
    return absl::InvalidArgumentError("cert revoke: by which authority? --ca DIR/ca");
  }
  // Without a "." or a "/" at its end, which have no parent.
  const std::filesystem::path folder =
      (std::filesystem::absolute(given.text("--ca")) / "").lexically_normal().parent_path();
  const auto days = given.whole("--days", 1, kDaysMax, control::kRevocationDays);
  const auto authority = AuthorityFolder::open(folder.string());
  if (!authority.ok()) return authority.status();
  const auto numbers = named_numbers(*authority, session, given);
  if (!numbers.ok()) return numbers.status();
  const auto list = authority->revoke(*numbers, static_cast<int>(days));
  if (!list.ok()) return list.status();

  std::vector<std::string> written = {(folder / "crl.pem").string()};
  for (const std::string& beside : identities_in(folder.parent_path().string())) {
    if (authority->is_issuer()) break;  // they have the lists of other issuers too
    written.push_back(beside + "/crl.pem");
    if (auto status = replace_files({{written.back(), *list, 0644}}); !status.ok()) return status;
  }
  std::string text = numbers->empty() ? "nothing more is revoked; the list has a new date\n"
                                      : cat(plural(numbers->size(), "certificate"), " revoked\n");
  for (const std::string& file : written) text += cat("  ", printable(file), "\n");
  text +=
      authority->is_issuer()
          ? "next: nothing, if this machine's node is running and linked: it passes the list "
            "on to all nodes and their gateways\n"
          : "next: copy crl.pem to one running node, unless one has this CA in "
            "/security/tls/issuer. Over encrypted links, it passes the list on to all nodes and "
            "their gateways. Also copy it to people who ask nodes from elsewhere\n";
  if (names_node(session)) {
    text +=
        "check: no node may have an earlier CA in its ca.pem; what that one has signed for this "
        "node is not revoked\n";
  }
  session.print({{"schema_version", 1}, {"revoked", *numbers}, {"files", written}}, text);
  const absl::Status status =
      names_node(session) ? check_roots(folder, *numbers) : absl::OkStatus();
  if (!status.ok()) return status;
  return ExitCode::kOk;
}

}  // namespace

std::vector<Command> authority_commands() {
  const Option days = {"--days", "validity period in days (default: 90)", "N"};
  return {
      {.path = "cert create",
       .summary = "Creates a cluster's certificate authority (CA) and node certificates.",
       .details = "Creates DIR/ca, and for each node DIR/node-N with ca.pem, node.pem and "
                  "node.key. An existing CA is reused, so you can add nodes later.",
       .arguments = {{"DIR", "the output directory", Source::kFile}},
       .options = {{"--nodes", "node ids: 1-3 or 1,4", "LIST"},
                   {"--cluster",
                    "as in /cluster/name of the configuration (default: the cluster of earlier "
                    "certificates in DIR, else ringroad)",
                    "NAME"},
                   days,
                   {"--issuer",
                    "for a new CA: each voter gets its own issuing key, and DIR/ca is that of "
                    "this node",
                    "NODE"},
                   {"--operator", "for a person who manages nodes from other machines", "NAME"},
                   {"--viewer", "for a person with read-only access", "NAME"},
                   {"--client", "for a program that connects to a gateway", "NAME"},
                   {"--gateway",
                    "for a gateway: the host names and addresses that its clients use, separated "
                    "by commas",
                    "HOSTS"},
                   fips_option()},
       .examples = {{"ringroad cert create --cluster demo --nodes 1-3 certificates",
                     "for three nodes"},
                    {"ringroad cert create --cluster demo --operator anna certificates",
                     "for anna, in certificates/operator-anna"},
                    {"ringroad cert create --gateway one.example.com,10.0.0.1 certificates",
                     "for a gateway"}},
       .run = with_fips<create>},
      {.path = "cert renew",
       .summary = "Replaces existing node certificates and their keys.",
       .details = "Running nodes reload the files automatically, without losing messages.",
       .arguments = {{"DIR", "the output directory of cert create", Source::kFile}},
       .options = {{"--nodes", "only these nodes: 1-3 or 1,4", "LIST"}, days, fips_option()},
       .examples = {{"ringroad cert renew certificates",
                     "renew all node certificates in the directory"}},
       .run = with_fips<renew>},
      {.path = "cert revoke",
       .summary = "Revokes certificates: nodes no longer accept them.",
       .details = "With --node N, revokes all that this CA signed for node N. The revocation list, "
                  "crl.pem, is written to the CA directory and to the node and user directories "
                  "next to it. Earlier entries and other CAs' lists in that file are kept. If no "
                  "certificate is given, only the list's date is updated.",
       .arguments = {{"FILE", "a certificate in PEM", Source::kFile, Count::kMaybe}},
       .options = {{"--ca", "the CA directory from cert create", "DIR", Source::kFile},
                   {"--days", "days until nodes warn that the list is out of date (default: 30)",
                    "N"},
                   fips_option()},
       .examples = {{"ringroad cert revoke --ca certificates/ca --node 3",
                     "after the machine of node 3 was lost"}},
       .run = with_fips<revoke>},
  };
}

}  // namespace ringroad::cli
