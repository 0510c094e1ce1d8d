#include "control/tls/remote_peer.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/tls/joining.h"
#include "control/tls/judge.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

constexpr std::string_view kScheme = "spiffe://";
constexpr std::size_t kUriBytesMax = 256;
constexpr const char* kNamesNobody =
    "the certificate names nobody of a cluster; fix: one that ringroad cert create makes";
constexpr const char* kOtherAuthority =
    "the node that answers does not show the authority that the token names; fix: a token that it "
    "has printed itself, by ringroad invite, or cert invite N";

// Where an SSL object keeps its RemotePeer: asio takes the library's own place for such data.
int peer_index() {
  static const int kIndex = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return kIndex;
}

// Nodes serve; nodes and people ask.
bool may_be(const CertificateName& name, RemoteEnd end) {
  return name.kind == "node" ||
         (end == RemoteEnd::kClient && (name.kind == "operator" || name.kind == "viewer"));
}

using Store = std::unique_ptr<X509_STORE, Freed<X509_STORE_free>>;

// The authority that a newcomer expects, if it is among the certificates of the other end.
Store shown_authority(X509_STORE_CTX* chain, const std::string& authority) {
  const STACK_OF(X509)* const shown = X509_STORE_CTX_get0_untrusted(chain);
  for (int i = 0; i < sk_X509_num(shown); ++i) {
    X509* const one = sk_X509_value(shown, i);
    if (!is_authority(one) || hex_hash(one) != authority) continue;
    Store found(X509_STORE_new());
    if (found != nullptr && X509_STORE_add_cert(found.get(), one) == 1) return found;
  }
  return nullptr;
}

// Why the certificate of that `end` of the connection is refused.
std::string fault_of_chain(SSL* tls, X509_STORE_CTX* chain, const RemotePeer& peer, RemoteEnd end,
                           const std::string& uri) {
  const Store shown = peer.authority.empty() ? nullptr : shown_authority(chain, peer.authority);
  if (!peer.authority.empty() && shown == nullptr) return kOtherAuthority;
  const auto name = parse_uri(uri);
  if (!name) return kNamesNobody;
  const bool is_ours = !peer.authority.empty() || name->cluster == peer.cluster;
  if (!is_ours || !may_be(*name, end)) {
    const std::string expected = absl::StrCat("the certificate names ", uri, ", not a node ");
    if (end == RemoteEnd::kServer) {
      return absl::StrCat(expected, "of cluster ", peer.cluster,
                          "; fix: ask with an identity of the node's cluster");
    }
    return absl::StrCat(expected, "or a person of cluster ", peer.cluster,
                        "; fix: one that ringroad cert create --cluster ", peer.cluster, " makes");
  }
  X509_STORE* const believed =
      shown != nullptr ? shown.get() : SSL_CTX_get_cert_store(SSL_get_SSL_CTX(tls));
  const Verdict verdict = judge_certificate(
      believed, X509_STORE_CTX_get0_cert(chain), X509_STORE_CTX_get0_untrusted(chain),
      {.whose = absl::StrCat("the certificate of ", uri), .judge = peer.judge, .other_clock = {}},
      uri);
  X509_STORE_CTX_set_error(chain, verdict.error);
  return verdict.fault;
}

int on_certificate(X509_STORE_CTX* chain, void*) {
  auto* const ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const peer = static_cast<RemotePeer*>(SSL_get_ex_data(ssl, peer_index()));
  const bool is_client = SSL_is_server(ssl) == 0;
  std::string uri = uri_of(X509_STORE_CTX_get0_cert(chain));
  peer->fault =
      fault_of_chain(ssl, chain, *peer, is_client ? RemoteEnd::kServer : RemoteEnd::kClient, uri);
  if (peer->fault.empty()) {
    peer->uri = std::move(uri);
    return 1;
  }
  if (!is_client) return 1;
  if (X509_STORE_CTX_get_error(chain) == X509_V_OK) {
    X509_STORE_CTX_set_error(chain, X509_V_ERR_APPLICATION_VERIFICATION);
  }
  return 0;
}

// A browser offers the names of its protocols (RFC 7301), and the command line offers none.
int choose_http(SSL*, const unsigned char** chosen, unsigned char* chosen_bytes,
                const unsigned char* offered, unsigned offered_bytes, void*) {
  static constexpr unsigned char kHttp[] = {8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
  unsigned char* found = nullptr;
  const int result =
      SSL_select_next_proto(&found, chosen_bytes, kHttp, sizeof kHttp, offered, offered_bytes);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

absl::StatusOr<Tls> tls_of(SSL_CTX* context, RemoteEnd end, RemotePeer& peer) {
  SSL_CTX_set_cert_verify_callback(context, on_certificate, nullptr);
  if (end == RemoteEnd::kServer) SSL_CTX_set_alpn_select_cb(context, choose_http, nullptr);
  Tls tls(SSL_new(context));
  if (tls == nullptr || SSL_set_ex_data(tls.get(), peer_index(), &peer) != 1) {
    return absl::InternalError(absl::StrCat("no TLS: ", take_openssl_error()));
  }
  if (end == RemoteEnd::kClient) {
    SSL_set_connect_state(tls.get());
  } else {
    SSL_set_verify(tls.get(), SSL_VERIFY_PEER, nullptr);  // who has no certificate is told so
    SSL_set_accept_state(tls.get());
  }
  return tls;
}

// The names of the keys in the folder that have a certificate beside them.
std::vector<std::string> identities_in(const std::string& directory) {
  const std::vector<std::string> files = names_in(directory);
  std::vector<std::string> names;
  for (const std::string& file : files) {
    if (!file.ends_with(".key") || file == "ca.key" || file == "gateway.key") continue;
    const std::string name = file.substr(0, file.size() - 4);
    if (std::ranges::binary_search(files, name + ".pem")) names.push_back(name);
  }
  return names;
}

}  // namespace

std::optional<CertificateName> parse_uri(std::string_view uri) {
  if (uri.size() > kUriBytesMax || !uri.starts_with(kScheme)) return std::nullopt;
  uri.remove_prefix(kScheme.size());
  const std::size_t first = uri.find('/');
  if (first == std::string_view::npos) return std::nullopt;
  const std::size_t second = uri.find('/', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  CertificateName name{.cluster = std::string(uri.substr(0, first)),
                       .kind = std::string(uri.substr(first + 1, second - first - 1)),
                       .name = std::string(uri.substr(second + 1))};
  const bool is_whole =
      !name.cluster.empty() && !name.name.empty() && name.name.find('/') == std::string::npos;
  if (!is_whole) return std::nullopt;
  return name;
}

std::string person_uri(const std::string& cluster, const std::string& kind,
                       const std::string& name) {
  return absl::StrCat(std::string(kScheme), absl::AsciiStrToLower(cluster), "/", kind, "/", name);
}

absl::StatusOr<std::shared_ptr<const Credentials>> read_identity(const std::string& directory) {
  const std::vector<std::string> names = identities_in(directory);
  if (names.size() != 1) {
    return absl::NotFoundError(absl::StrCat(
        directory, ": ",
        names.empty() ? "no NAME.pem with its NAME.key is there"
                      : absl::StrCat("several identities are there: ", absl::StrJoin(names, ", ")),
        "; fix: a directory of ca.pem and one of each, as ringroad cert create --operator NAME "
        "makes "
        "it"));
  }
  const std::string path = absl::StrCat(directory, "/", names.front(), ".pem");
  const auto certificates = read_certificates(path);
  if (!certificates.ok()) return certificates.status();
  const std::string uri = uri_of(certificates->front().get());
  if (!parse_uri(uri)) {
    return absl::InvalidArgumentError(absl::StrCat(path, ": ", kNamesNobody));
  }
  return Credentials::read_named(directory, names.front(), uri);
}

absl::StatusOr<Tls> make_remote_tls(const Credentials& credentials, RemoteEnd end,
                                    RemotePeer& peer) {
  return tls_of(credentials.context(), end, peer);
}

bool speaks_http(const SSL* tls) {
  const unsigned char* chosen = nullptr;
  unsigned bytes = 0;
  SSL_get0_alpn_selected(tls, &chosen, &bytes);
  return bytes != 0;
}

absl::StatusOr<Tls> make_newcomer_tls(RemotePeer& peer) {
  const auto context = make_tls_context();
  if (!context.ok()) return context.status();
  return tls_of(context->get(), RemoteEnd::kClient, peer);
}

}  // namespace ringroad::control
