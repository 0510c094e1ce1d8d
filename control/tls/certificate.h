// Certificates of a cluster's nodes and people: whom they name, and whether a peer may believe
// them.
//
// Each names one URI, spiffe://CLUSTER/node/N (or /operator/NAME, /viewer/NAME), and no host or
// address. Errors are sentences for people: whose certificate, what is wrong, the mend.
#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/freed.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

using Certificate = std::unique_ptr<X509, Freed<X509_free>>;
using PrivateKey = std::unique_ptr<EVP_PKEY, Freed<EVP_PKEY_free>>;
using RevocationList = std::unique_ptr<X509_CRL, Freed<X509_CRL_free>>;
using Extension = std::unique_ptr<X509_EXTENSION, Freed<X509_EXTENSION_free>>;
using CertificateHash = std::array<std::byte, 32>;  // SHA-256 of its DER

inline void free_certificates(STACK_OF(X509) * all) { sk_X509_pop_free(all, X509_free); }
using CertificateStack = std::unique_ptr<STACK_OF(X509), Freed<free_certificates>>;
// A peer's certificate, and what it sent to lead from there to an authority.
struct PeerCertificate {
  Certificate own;
  CertificateStack others;
};

// "spiffe://demo/node/3". Clusters are named in lower case.
std::string node_uri(const std::string& cluster, NodeId node);
// The node that has it; kNoNode: none of the cluster.
NodeId node_of(const std::string& uri, const std::string& cluster);

// The one URI a certificate names; empty when it names none, several, or anything besides.
std::string uri_of(const X509* certificate);

// Why nobody proves himself to others by such a key, as "has ...; MEND". Empty: he does.
std::string fault_of_key(const EVP_PKEY* key);
// Why a certificate is not the one of `uri`, as "names ..., not ...; MEND". Empty: it is. Dates,
// signatures and revocation are the chain's affair.
std::string fault_of(const X509* certificate, const std::string& uri);

// An extension as OpenSSL's configuration files write it, for a certificate or a revocation list.
// Null: the value is wrong. `issuer` and `subject` are for values that name their keys.
Extension make_extension(int kind, const std::string& value, X509* issuer = nullptr,
                         X509* subject = nullptr);

bool is_authority(const X509* certificate);
// By names and signature. Dates are not looked at.
bool has_signed(X509* authority, X509* certificate);
CertificateHash hash_of(const X509* certificate);
// "2027-03-20 14:05 UTC"
std::string time_text(const ASN1_TIME* time);
std::string now_text();  // likewise, by this machine's clock
std::string clock_text(std::int64_t unix_seconds);
std::int64_t unix_seconds(const ASN1_TIME* time);  // 0: it is unreadable
// Seconds from now until then; negative: it is past.
long seconds_until(const ASN1_TIME* time);

// Files in PEM. Their errors begin with the path. One damaged block refuses the whole file.
inline constexpr std::size_t kPemBytesMax = 1024 * 1024;
inline constexpr std::size_t kListFileBytesMax = 32 * kPemBytesMax;  // of a crl.pem
// The first certificate in a text; null: there is none.
Certificate certificate_in(std::string_view pem);
// All certificates of a file, at least one.
absl::StatusOr<std::vector<Certificate>> read_certificates(const std::string& path);
// Once, before any key is read: those read later lie in memory of their own, which is locked and
// left out of core dumps. False: that can't be had, and all works without.
bool keep_private_keys_apart();
// Refuses a file that others can read. Members of its group may, if this process is one.
absl::StatusOr<PrivateKey> read_private_key(const std::string& path);
// Also refuses a key to another certificate than this one, which was read from that path.
absl::StatusOr<PrivateKey> read_private_key(const std::string& path, const X509* certificate,
                                            const std::string& certificate_path);
// All revocation lists of a file, at least one. kNotFound: there is no such file.
absl::StatusOr<std::vector<RevocationList>> read_revocations(const std::string& path);
std::string pem_of(X509* certificate);
std::string pem_of(EVP_PKEY* key);
std::string pem_of(X509_CRL* list);
// In DER, by the object's own function, such as i2d_X509; empty: it fails.
template <typename T>
std::vector<std::byte> der_of(const T* object, int (*write)(const T*, unsigned char**)) {
  const int size = write(object, nullptr);
  std::vector<std::byte> der(static_cast<std::size_t>(size < 0 ? 0 : size));
  auto* to = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) write(object, &to);
  return der;
}

// The latest error of the library, in words, and forgets it.
std::string take_openssl_error();

}  // namespace ringroad::control
