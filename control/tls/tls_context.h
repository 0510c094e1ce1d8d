// TLS 1.3 as all of ours speak it, whatever openssl.cnf says.
#pragma once

#include <openssl/ssl.h>

#include <memory>

#include "absl/status/statusor.h"
#include "dataplane/base/freed.h"

namespace ringroad::control {

using TlsContext = std::unique_ptr<SSL_CTX, Freed<SSL_CTX_free>>;

// Whether handshakes can agree on keys by ML-KEM. It takes OpenSSL 3.5.
bool has_post_quantum();
inline constexpr char kNoPostQuantum[] =
    "/security/tls/post_quantum: \"required\" takes ML-KEM, which OpenSSL lacks here; fix: "
    "OpenSSL "
    "3.5, as in Debian 13, or \"preferred\"";

// Without certificates, and believing nobody. Its callers judge the peer (judge.h).
absl::StatusOr<TlsContext> make_tls_context();

}  // namespace ringroad::control
