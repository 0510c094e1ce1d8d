#include "control/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "absl/strings/str_cat.h"
#include "control/tls/certificate.h"
#include "control/tls/judge.h"

namespace ringroad::control {
namespace {

// ML-KEM first, where OpenSSL has it. A client sends a share for each group with a star, so a
// server without ML-KEM needs no second round trip. FIPS's provider has no X25519.
bool set_groups(SSL_CTX* context) {
  const bool is_fips = EVP_default_properties_is_fips_enabled(nullptr) == 1;
  const char* const classic = is_fips ? "P-256:P-384" : "X25519:P-256:P-384";
  if (!has_post_quantum()) return SSL_CTX_set1_groups_list(context, classic) == 1;
  const char* const hybrid = is_fips ? "SecP256r1MLKEM768" : "X25519MLKEM768:SecP256r1MLKEM768";
  return SSL_CTX_set1_groups_list(context, absl::StrCat("*", hybrid, "/*", classic).c_str()) == 1;
}

// No tickets, no resumption.
bool set_rules(SSL_CTX* context) {
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_security_level(context, kSecurityLevel);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  // fault_of_key() knows the keys that these take.
  const char* const signatures = "ECDSA+SHA256:ECDSA+SHA384:ed25519:RSA-PSS+SHA256:RSA-PSS+SHA384";
  return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") ==
             1 &&
         set_groups(context) && SSL_CTX_set1_sigalgs_list(context, signatures) == 1 &&
         SSL_CTX_set1_client_sigalgs_list(context, signatures) == 1 &&
         SSL_CTX_set0_verify_cert_store(context, nullptr) == 1 &&  // ca.pem alone is believed
         SSL_CTX_set_num_tickets(context, 0) == 1;
}

}  // namespace

// Another provider may give an earlier OpenSSL the algorithm, but not these groups.
bool has_post_quantum() {
  if (OPENSSL_version_major() == 3 && OPENSSL_version_minor() < 5) return false;
  const std::unique_ptr<EVP_KEM, Freed<EVP_KEM_free>> kem(
      EVP_KEM_fetch(nullptr, "ML-KEM-768", nullptr));
  ERR_clear_error();
  return kem != nullptr;
}

absl::StatusOr<TlsContext> make_tls_context() {
  TlsContext context(SSL_CTX_new(TLS_method()));
  if (context != nullptr && set_rules(context.get())) return context;
  return absl::InternalError(absl::StrCat("OpenSSL refuses TLS 1.3: ", take_openssl_error()));
}

}  // namespace ringroad::control
