// One end of a TLS 1.3 handshake between two nodes' control processes, over memory: bytes in, bytes
// out. Both ends prove who they are; what remains is a secret for their link.
//
// One thread's. A failure is told in one sentence: whose certificate, what is wrong, the mend.
#pragma once

#include <openssl/ssl.h>

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "control/tls/credentials.h"
#include "dataplane/core/aead_seal.h"

namespace ringroad::control {

class TlsHandshake {
 public:
  struct Ends {
    std::string cluster;
    NodeId self, peer;
    AeadSuite suite = AeadSuite::kAes256Gcm;  // of the link's frames; both ends need the same
    bool requires_post_quantum = false;
    // The lower id is always the client, so that two ends that begin together make one handshake.
    bool is_client() const { return self < peer; }
  };
  enum class State : std::uint8_t { kUnderWay, kDone, kFailed };

  TlsHandshake(std::shared_ptr<const Credentials> credentials, const Ends& ends);
  TlsHandshake(const TlsHandshake&) = delete;
  TlsHandshake& operator=(const TlsHandshake&) = delete;

  // Takes what the peer sent, perhaps nothing. A client begins with that.
  State step(std::span<const std::byte> input);
  // For the peer: also after a failure, which TLS tells by an alert.
  std::vector<std::byte> take_output();

  State state() const { return state_; }
  const std::string& failure() const { return failure_; }
  // It failed since this end does not believe the peer's certificate, or encrypts otherwise.
  bool has_refused() const { return has_refused_; }
  // ... since it is revoked. It may have been shown without its key.
  bool has_met_revoked() const { return has_met_revoked_; }
  // Once done.
  PeerCertificate take_peer() { return std::move(peer_); }
  // By which the ends agree on keys, in OpenSSL's words: "x25519", "X25519MLKEM768".
  std::string group() const;
  // Both ends' secret, once done.
  const LinkSecret& secret() const { return secret_; }

 private:
  static SSL* make_ssl(SSL_CTX* context);
  static int add_clock(SSL* ssl, unsigned, unsigned, const unsigned char** out, std::size_t* size,
                       X509*, std::size_t, int*, void*);
  static int on_clock(SSL* ssl, unsigned, unsigned, const unsigned char* in, std::size_t size,
                      X509*, std::size_t, int*, void*);
  static int on_certificate(X509_STORE_CTX* chain, void*);
  static int on_protocols(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                          const unsigned char* offered, unsigned offered_size, void*);
  std::string fault_of_group() const;
  void finish();

  const std::shared_ptr<const Credentials> credentials_;
  const Ends ends_;
  std::unique_ptr<SSL, Freed<SSL_free>> ssl_;
  State state_ = State::kUnderWay;
  std::string failure_;
  std::array<std::byte, 4> own_clock_{};  // as it travels
  std::string peer_clock_;                // as the peer says, for people; empty: it has not
  bool has_refused_ = false, has_met_revoked_ = false;
  PeerCertificate peer_;
  LinkSecret secret_;
};

}  // namespace ringroad::control
