#include "control/tls/credentials.h"

#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/tls/issuers.h"
#include "control/tls/issuing.h"
#include "control/tls/revocation_lists.h"

namespace ringroad::control {
namespace {

constexpr long kDaySeconds = 86'400;
constexpr long kAnyTime = std::numeric_limits<long>::max();

// Others may be there, too, such as a node's own: they are no reason to believe anybody.
absl::Status add_authorities(X509_STORE* store, Issuers& issuers, const std::string& path) {
  const auto all = read_certificates(path);
  if (!all.ok()) return all.status();
  int count = 0;
  for (const Certificate& one : *all) {
    if (is_authority(one.get())) count += X509_STORE_add_cert(store, one.get());
    issuers.add(one.get());
  }
  if (count > 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(path, ": no authority's certificate is there"));
}

CertificateStack behind_first(const std::vector<Certificate>& all) {
  CertificateStack others(sk_X509_new_null());
  for (std::size_t i = 1; i < all.size(); ++i) {
    X509_add_cert(others.get(), all[i].get(), X509_ADD_FLAG_UP_REF);
  }
  return others;
}

// Whether this one's last part has begun: a quarter, or less.
bool ends_soon(const X509* certificate, long seconds_max) {
  const ASN1_TIME* const until = X509_get0_notAfter(certificate);
  const std::int64_t life = unix_seconds(until) - unix_seconds(X509_get0_notBefore(certificate));
  return seconds_until(until) < std::min<std::int64_t>(life / 4, seconds_max);
}

}  // namespace

absl::StatusOr<std::vector<RevocationList>> believe(SSL_CTX* context, const std::string& directory,
                                                    SharedFacts facts) {
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  const auto known = facts_for(directory, std::move(facts));
  if (!known.ok()) return known.status();
  const auto issuers = std::make_shared<Issuers>(*known);
  if (auto status = add_authorities(store, *issuers, directory + "/ca.pem"); !status.ok())
    return status;
  auto lists = read_lists(directory);
  if (!lists.ok()) return lists;
  for (const RevocationList& list : *lists) {
    X509_STORE_add_crl(store, list.get());
    issuers->add(list.get());
  }
  set_issuers(store, issuers);
  return lists;
}

absl::Status use_identity(SSL_CTX* context, const std::vector<Certificate>& chain, EVP_PKEY* key,
                          const std::string& path) {
  bool is_used = SSL_CTX_use_certificate(context, chain.front().get()) == 1 &&
                 SSL_CTX_use_PrivateKey(context, key) == 1;
  for (std::size_t i = 1; i < chain.size(); ++i) {
    is_used = is_used && SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  }
  if (is_used) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(path, ": TLS does not send these certificates (", take_openssl_error(),
                   "); fix: sign them with SHA-256 and a strong key"));
}

Lifetime lifetime_of(const X509* certificate) {
  const ASN1_TIME* const from = X509_get0_notBefore(certificate);
  const ASN1_TIME* const until = X509_get0_notAfter(certificate);
  const long left = seconds_until(until);
  return {.is_early = seconds_until(from) > kClockToleranceSeconds,
          .is_old = left < (unix_seconds(until) - unix_seconds(from)) / 3,
          .ends_soon = ends_soon(certificate, kAnyTime),
          .has_ended = left < -kClockToleranceSeconds};
}

std::string stamp_of_files(const std::string& directory, std::initializer_list<const char*> names) {
  std::string seen;
  for (const char* name : names) {
    struct stat facts;
    if (::stat(absl::StrCat(directory, "/", name).c_str(), &facts) != 0) {
      absl::StrAppend(&seen, "none ");
      continue;
    }
    absl::StrAppend(&seen, facts.st_ino, "/", facts.st_size, "/", facts.st_mode, "/",
                    facts.st_mtim.tv_sec, ".", facts.st_mtim.tv_nsec, " ");
  }
  return seen;
}

absl::StatusOr<std::shared_ptr<const Credentials>> Credentials::read(const std::string& directory,
                                                                     const std::string& cluster,
                                                                     NodeId node,
                                                                     SharedFacts facts) {
  return read_named(directory, "node", node_uri(cluster, node), node, std::move(facts));
}

absl::StatusOr<std::shared_ptr<const Credentials>> Credentials::read_named(
    const std::string& directory, const std::string& name, const std::string& uri, NodeId node,
    SharedFacts facts) {
  const auto path = [&](const std::string& file) { return absl::StrCat(directory, "/", file); };
  const std::string key_path = path(name + ".key"), certificate_path = path(name + ".pem");
  auto made_context = make_tls_context();
  if (!made_context.ok()) return made_context.status();
  std::shared_ptr<Credentials> made(new Credentials);
  made->context_ = *std::move(made_context);
  SSL_CTX* const context = made->context_.get();

  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  auto revocations = believe(context, directory, std::move(facts));
  if (!revocations.ok()) return revocations.status();

  auto chain = read_certificates(certificate_path);
  if (!chain.ok()) return chain.status();
  X509* const own = chain->front().get();
  const std::string fault = fault_of(own, uri);
  if (!fault.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(certificate_path, ": the certificate ", fault));
  }
  const auto key = read_private_key(key_path, chain->front().get(), certificate_path);
  if (!key.ok()) return key.status();
  Verdict verdict =
      judge_certificate(store, own, behind_first(*chain).get(),
                        {.whose = "the certificate", .judge = "this node", .other_clock = {}}, uri);
  if (verdict.is_weak()) {
    return absl::InvalidArgumentError(absl::StrCat(certificate_path, ": ", verdict.fault));
  }
  if (auto status = use_identity(context, *chain, key->get(), certificate_path); !status.ok()) {
    return status;
  }
  made->hash_ = hash_of(own);
  made->uri_ = uri;
  made->node_ = node;
  made->directory_ = directory;
  // The list of a replaced authority is never renewed, and needs no warning.
  drop_foreign_lists(*revocations, directory, name);
  made->revocations_ = *std::move(revocations);
  made->certificate_ = std::move(chain->front());
  made->authority_ = std::move(verdict.first_to_end);
  return std::shared_ptr<const Credentials>(std::move(made));
}

void Credentials::set_facts(SharedFacts facts) const {
  set_issuers(SSL_CTX_get_cert_store(context()),
              std::make_shared<const Issuers>(issuers()->with_facts(std::move(facts))));
}

std::shared_ptr<const Issuers> Credentials::issuers() const {
  return issuers_of(SSL_CTX_get_cert_store(context()));
}

STACK_OF(X509) * Credentials::others() const {
  STACK_OF(X509)* others = nullptr;
  SSL_CTX_get0_chain_certs(context(), &others);
  return others;
}

std::string Credentials::fault() const { return fault_of_successor(certificate_.get()); }

std::string Credentials::fault_of_successor(X509* certificate) const {
  return judge(certificate, others(), nodes_as_parties(node_, node_), uri_).fault;
}

std::string Credentials::successor_pem(X509* certificate) const {
  std::string text = pem_of(certificate);
  X509* last = certificate;
  for (int i = 0; i < sk_X509_num(others()); ++i) {  // -1 of none
    X509* const next = sk_X509_value(others(), i);
    if (X509_check_issued(next, last) != X509_V_OK) continue;
    text += pem_of(next);
    last = next;
  }
  return text;
}

Verdict Credentials::judge(X509* certificate, STACK_OF(X509) * others, const Parties& parties,
                           const std::string& uri) const {
  return judge_certificate(SSL_CTX_get_cert_store(context()), certificate, others, parties, uri);
}

bool Credentials::has_signer_of(X509* certificate) const {
  const auto signs = [certificate](const Certificate& one) {
    return has_signed(one.get(), certificate);
  };
  return std::ranges::any_of(std::array{"/ca.pem", "/node.pem"}, [&](const char* name) {
    const auto all = read_certificates(directory_ + name);
    return all.ok() && std::ranges::any_of(*all, signs);
  });
}

CertificateFacts Credentials::facts() const {
  const ASN1_TIME* const until = X509_get0_notAfter(certificate_.get());
  const Lifetime life = lifetime_of(certificate_.get());
  CertificateFacts facts;
  facts.directory = directory_;
  facts.expiry = unix_seconds(until);
  facts.valid_until = time_text(until);
  if (life.is_early) facts.valid_from = time_text(X509_get0_notBefore(certificate_.get()));
  facts.is_expired = life.has_ended;
  facts.is_old = life.is_old;
  facts.expires_soon = life.ends_soon;
  if (authority_ != nullptr) {
    facts.do_voters_issue = node_of_issuer(authority_.get()) != kNoNode;
    const ASN1_TIME* const end = X509_get0_notAfter(authority_.get());
    facts.expiry = std::min(facts.expiry, unix_seconds(end));
    facts.has_authority_expired = seconds_until(end) < -kClockToleranceSeconds;
    // From then on, what it signs lasts less long than usual.
    if (ends_soon(authority_.get(), kCertificateDays * kDaySeconds)) {
      facts.authority_ends = time_text(end);
    }
  }
  // An issuer renews its own list, and one that is off or gone has nothing to add to it.
  if (facts.do_voters_issue) return facts;
  for (const RevocationList& list : revocations_) {
    const ASN1_TIME* const next = X509_CRL_get0_nextUpdate(list.get());
    if (next != nullptr && seconds_until(next) < 0) facts.list_ended = time_text(next);
  }
  return facts;
}

std::string Credentials::revocation_of(const PeerCertificate& peer, NodeId whose) const {
  Verdict verdict = judge(peer.own.get(), peer.others.get(), nodes_as_parties(whose, node_),
                          uri_of(peer.own.get()));
  // Its authority was taken out of ca.pem. If that voids this node's own too, it is a mistake.
  const bool is_dropped = verdict.error == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
                          verdict.error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
  const bool has_ended = verdict.is_revoked() || (is_dropped && fault().empty());
  return has_ended ? std::move(verdict.fault) : std::string();
}

}  // namespace ringroad::control
