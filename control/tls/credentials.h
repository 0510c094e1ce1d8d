// A node's certificate and the authorities that it trusts: the files of its directory.
//
//   ca.pem     the authorities whose certificates it accepts, one or several, roots or not
//   node.pem   its certificate, and those between it and an authority
//   node.key   the key to it; nobody else may read the file
//   crl.pem    certificates that are revoked; may be missing
//   trust.txt  all revocations that the node has ever known (trust_file.h); may be missing
//
// Changed files make a new one. Only the trust facts can be replaced.
#pragma once

#include <openssl/ssl.h>

#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "control/core/certificate_facts.h"
#include "control/tls/certificate.h"
#include "control/tls/judge.h"
#include "control/tls/tls_context.h"
#include "control/tls/trust_file.h"

namespace ringroad::control {

// Gives the context ca.pem and crl.pem of the directory, and the facts: see facts_for(). Returns
// the revocation lists.
absl::StatusOr<std::vector<RevocationList>> believe(SSL_CTX* context, const std::string& directory,
                                                    SharedFacts facts);
// Makes the context show these certificates, which were read from `path`.
absl::Status use_identity(SSL_CTX* context, const std::vector<Certificate>& chain, EVP_PKEY* key,
                          const std::string& path);

// Where a certificate is in its life, by this machine's clock.
struct Lifetime {
  bool is_early = false;   // it is not valid yet
  bool is_old = false;     // two thirds are over
  bool ends_soon = false;  // three quarters are over
  bool has_ended = false;
};
Lifetime lifetime_of(const X509* certificate);

// A text that changes whenever one of these files does.
std::string stamp_of_files(const std::string& directory, std::initializer_list<const char*> names);

class Credentials {
 public:
  // Checks that the files fit together and are `node`'s. An error names file, fault and mend.
  static absl::StatusOr<std::shared_ptr<const Credentials>> read(const std::string& directory,
                                                                 const std::string& cluster,
                                                                 NodeId node,
                                                                 SharedFacts facts = nullptr);
  // Reads and checks anybody's: NAME.pem and NAME.key in place of the node's, for the identity
  // `uri`.
  static absl::StatusOr<std::shared_ptr<const Credentials>> read_named(const std::string& directory,
                                                                       const std::string& name,
                                                                       const std::string& uri,
                                                                       NodeId node = kNoNode,
                                                                       SharedFacts facts = nullptr);

  // Later judgements use these facts, on all threads.
  void set_facts(SharedFacts facts) const;
  std::shared_ptr<const Issuers> issuers() const;

  // Why a peer with the same files would refuse the certificate. Empty: it would accept it.
  std::string fault() const;
  // Why a peer would refuse `certificate` in place of the present one.
  std::string fault_of_successor(X509* certificate) const;
  // The text of node.pem with that one: those between this one and an authority stay, if they lead
  // on from there.
  std::string successor_pem(X509* certificate) const;
  // Judges somebody else's by these files: see judge_certificate().
  Verdict judge(X509* certificate, STACK_OF(X509) * others, const Parties& parties,
                const std::string& uri) const;
  // Says that the certificate of a peer is revoked by now, or its authority dropped. Empty: it is
  // not.
  std::string revocation_of(const PeerCertificate& peer, NodeId whose) const;

  // Whether an authority of ca.pem or node.pem has signed it.
  bool has_signer_of(X509* certificate) const;

  // How long the files serve, by the clock on the wall.
  CertificateFacts facts() const;

  SSL_CTX* context() const { return context_.get(); }
  const X509* certificate() const { return certificate_.get(); }
  const CertificateHash& hash() const { return hash_; }
  // The name in the certificate.
  const std::string& uri() const { return uri_; }

 private:
  Credentials() = default;
  STACK_OF(X509) * others() const;  // of node.pem; may be null

  TlsContext context_;
  Certificate certificate_;
  Certificate authority_;  // whose end comes first, of those that it leads to; may be null
  std::string uri_;
  NodeId node_;
  CertificateHash hash_{};
  std::string directory_;
  std::vector<RevocationList> revocations_;
};

}  // namespace ringroad::control
