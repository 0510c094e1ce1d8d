#include "tools/ringroad-gateway/server/door.h"

#include "absl/strings/ascii.h"
#include "control/tls/judge.h"
#include "control/tls/trust_sources.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kTokensBytesMax = 16 << 20;

// What people write by mistake in place of a name. Null: it is none of that.
const char* mistake_in_client_name(std::string_view name) {
  if (name == "-" || name.starts_with('*')) {
    return "expected the client's name after the hash, not the file name that sha256sum prints";
  }
  if (name.starts_with("client:") || name.starts_with("user:") || name.starts_with("group:")) {
    return "expected the name alone; only /rights has \"client:\" before it";
  }
  if (name.starts_with('"') || name.starts_with('\'')) return "expected the name without quotes";
  return name.starts_with('#') ? "expected one name after the hash" : nullptr;
}

}  // namespace

std::vector<std::string> Door::files_of(const NodeConfig& config) {
  std::vector<std::string> files = {config.gateway.tokens_file};
  if (!config.gateway.tls_enabled) return files;
  for (const char* const name : {"ca.pem", "crl.pem", "gateway.pem", "gateway.key"}) {
    files.push_back(cat(config.gateway.tls_directory, "/", name));
  }
  files.push_back(config.security.tls_directory + "/crl.pem");
  for (std::string& file : control::trust_files_of(config)) files.push_back(std::move(file));
  return files;
}

bool Door::has_unfinished_tokens(const GatewayConfig& config) {
  if (config.tokens_file.empty()) return false;
  const auto text = read_text_file(config.tokens_file, kTokensBytesMax);
  return text.ok() && !text->ends_with('\n');
}

absl::StatusOr<std::shared_ptr<const Door>> Door::read(const NodeConfig& config) {
  const GatewayConfig& gateway = config.gateway;
  if (!gateway.tls_enabled && gateway.tokens_file.empty() && !gateway.anonymous) {
    return absl::InvalidArgumentError(
        "/gateway: no client could come in; fix: /gateway/tls/enabled, /gateway/tokens_file or "
        "/gateway/anonymous");
  }
  std::shared_ptr<Door> door(new Door);
  door->cluster_ = config.cluster_name;
  door->admits_anybody_ = gateway.anonymous;
  door->rights_ = std::make_shared<Rights>(config.rights);
  if (gateway.tls_enabled) {
    const auto facts = control::read_node_facts(config);
    if (!facts.ok()) {
      return absl::InvalidArgumentError(
          cat("/security/tls/directory: ", message_of(facts.status()),
              "\n  fix: let the gateway's user read that file, which has the revocations"));
    }
    if (const absl::Status status = door->read_tls(gateway.tls_directory, *facts); !status.ok()) {
      return absl::InvalidArgumentError(
          cat("/gateway/tls/directory: ", message_of(status),
              "\n  fix: the directory that ringroad cert create --gateway HOSTS makes"));
    }
  }
  if (!gateway.tokens_file.empty()) {
    if (const absl::Status status = door->read_tokens(gateway.tokens_file); !status.ok()) {
      return absl::InvalidArgumentError(cat("/gateway/tokens_file: ", message_of(status)));
    }
  }
  return std::shared_ptr<const Door>(std::move(door));
}

absl::Status Door::read_tls(const std::string& directory, control::SharedFacts facts) {
  auto made = control::make_tls_context();
  if (!made.ok()) return made.status();
  SSL_CTX* const context = made->get();
  const std::string own_path = directory + "/gateway.pem";
  const auto own = control::read_certificates(own_path);
  if (!own.ok()) return own.status();
  const auto key =
      control::read_private_key(directory + "/gateway.key", own->front().get(), own_path);
  if (!key.ok()) return key.status();
  if (const auto status = control::use_identity(context, *own, key->get(), own_path);
      !status.ok()) {
    return status;
  }
  if (const auto lists = control::believe(context, directory, std::move(facts)); !lists.ok())
    return lists.status();
  // The handshake proves that the client has the key. judge() looks at the certificate.
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_cert_verify_callback(context, [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  context_ = *std::move(made);
  return absl::OkStatus();
}

absl::Status Door::read_tokens(const std::string& path) {
  const auto text = read_text_file(path, kTokensBytesMax);
  if (!text.ok()) return text.status();
  std::size_t number = 0;
  for (const std::string& line : split_lines(*text)) {
    ++number;
    const std::vector<std::string_view> words = split_words(line);
    if (words.empty() || words[0].starts_with('#')) continue;
    const std::string hash = absl::AsciiStrToLower(std::string(words[0]));
    const bool is_hash =
        hash.size() == 64 && hash.find_first_not_of("0123456789abcdef") == std::string::npos;
    if (!is_hash || words.size() < 2 || (words.size() > 2 && !words[2].starts_with('#'))) {
      return absl::InvalidArgumentError(
          cat(path, ":", number,
              is_hash ? ": expected one name after the hash"
                      : ": expected a token's SHA-256 (64 hex digits), and a name"));
    }
    if (const char* const mistake = mistake_in_client_name(words[1])) {
      return absl::InvalidArgumentError(cat(path, ":", number, ": ", mistake));
    }
    if (const auto known = tokens_.emplace(hash, words[1]).first; known->second != words[1]) {
      return absl::InvalidArgumentError(
          cat(path, ":", number, ": an earlier line gives this token to ", printable(known->second),
              "; fix: a token for each client"));
    }
  }
  return absl::OkStatus();
}

control::Tls Door::make_tls(int socket) const {
  control::Tls tls(SSL_new(context_.get()));
  if (tls == nullptr || SSL_set_fd(tls.get(), socket) != 1) return nullptr;
  SSL_set_accept_state(tls.get());
  return tls;
}

absl::StatusOr<std::string> Door::name_of(SSL* tls, const std::string& token_hash) const {
  if (X509* const certificate = tls == nullptr ? nullptr : SSL_get0_peer_certificate(tls)) {
    const std::string uri = control::uri_of(certificate);
    const auto name = control::parse_uri(uri);
    if (!name || uri != control::person_uri(cluster_, "client", name->name)) {
      return absl::PermissionDeniedError(cat("its certificate names no client of cluster ",
                                             cluster_,
                                             "; fix: ringroad cert create --client NAME"));
    }
    const control::Verdict verdict = control::judge_certificate(
        SSL_CTX_get_cert_store(context_.get()), certificate, SSL_get_peer_cert_chain(tls),
        {.whose = cat("the certificate of ", uri), .judge = "this gateway"}, uri);
    if (!verdict.fault.empty()) return absl::PermissionDeniedError(verdict.fault);
    return name->name;
  }
  if (const auto known = tokens_.find(token_hash); known != tokens_.end()) return known->second;
  if (!token_hash.empty() && asks()) {
    return absl::PermissionDeniedError("its token is not in /gateway/tokens_file");
  }
  if (admits_anybody_) return std::string("anonymous");
  return absl::PermissionDeniedError("it has neither a certificate nor a token");
}

absl::StatusOr<Permissions> Door::judge(SSL* tls, const std::string& token_hash) const {
  const auto name = name_of(tls, token_hash);
  if (!name.ok()) return name.status();
  const std::string identity = "client:" + *name;
  return Permissions{rights_, rights_->grant_of({&identity, 1}),
                     rights_->rules.empty() ? "" : identity};
}

}  // namespace ringroad::gateway
