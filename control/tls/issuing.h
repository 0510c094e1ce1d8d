// Makes the certificates of a cluster: its authority, those that it signs for nodes, and its list
// of revoked ones.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "control/tls/certificate.h"

namespace ringroad::control {

struct Identity {
  Certificate certificate;
  PrivateKey key;
};

inline constexpr int kCertificateDays = 90;
inline constexpr int kAuthorityDays = 3'650;
inline constexpr int kRevocationDays = 30;

// A new key, as all of these have; `whose` is for the error.
absl::StatusOr<PrivateKey> make_key(const std::string& whose);

// P-256 keys; valid since an hour ago, so that a clock that is slow does no harm.
absl::StatusOr<Identity> make_authority(const std::string& cluster, int days = kAuthorityDays);
// The root of a cluster whose voters all issue, with the issuing key of `node`. See issuers.h.
absl::StatusOr<Identity> make_first_issuer(const std::string& cluster, NodeId node);
// A further issuer for a key of `node`. It ends with `authority`.
absl::StatusOr<Certificate> certify_issuer(const Identity& authority, EVP_PKEY* key,
                                           const std::string& cluster, NodeId node);
// `hosts` are the names and addresses of a gateway. With any, no node takes the certificate for
// somebody's identity.
absl::StatusOr<Identity> issue_certificate(const Identity& authority, const std::string& uri,
                                           int days = kCertificateDays,
                                           std::span<const std::string> hosts = {});
// A certificate for a key that somebody else keeps. It ends with the authority, if not before.
absl::StatusOr<Certificate> certify_key(const Identity& authority, EVP_PKEY* key,
                                        const std::string& uri, int days = kCertificateDays,
                                        std::span<const std::string> hosts = {});

// A certificate's number as people read it: hexadecimal.
std::string serial_of(const X509* certificate);
bool is_listed(X509_CRL* list, const std::string& serial);
std::vector<std::string> serials_in(X509_CRL* list);
// Its CRL number (RFC 5280, 5.2.3); 0: it has none, or one beyond 64 bits.
std::uint64_t number_of_list(const X509_CRL* list);
// The authority's next revocation list: the entries of `before`, which may be null, and these
// numbers, without outdated marks. It is never dated earlier than `before`. Nodes warn of it after
// `days` and go on using it.
absl::StatusOr<RevocationList> revoke_serials(const Identity& authority, X509_CRL* before,
                                              std::span<const std::string> serials,
                                              int days = kRevocationDays);

}  // namespace ringroad::control
