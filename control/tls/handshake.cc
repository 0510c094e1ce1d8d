#include "control/tls/handshake.h"

#include <openssl/err.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "control/tls/judge.h"
#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/secret_memory.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::string_view kLabel = "EXPORTER-ringroad-link-1";

// Each end tells the other what its clock says, before it shows its certificate: seconds since 1970
// in 4 bytes, little-endian. Refusals show it. The number is one for private use (RFC 8447, 7).
constexpr unsigned kClockExtension = 0xff52;

// The cipher of frames travels as the name of a protocol (ALPN, RFC 7301): a list of one, which a
// server takes or refuses. Both ends' Finished messages cover it, so nobody on the path can have
// two nodes use a cipher that they did not ask for.
std::string protocols_of(AeadSuite suite) {
  const std::string name = cat("ringroad-frames/", suite_name(suite));
  return cat(std::string(1, static_cast<char>(name.size())), name);
}

}  // namespace

TlsHandshake::TlsHandshake(std::shared_ptr<const Credentials> credentials, const Ends& ends)
    : credentials_(std::move(credentials)),
      ends_{absl::AsciiStrToLower(ends.cluster), ends.self, ends.peer, ends.suite,
            ends.requires_post_quantum},
      ssl_(make_ssl(credentials_->context())) {
  RR_CHECK(ssl_ != nullptr);
  protect_secret(&secret_, sizeof secret_);
  BIO* const in = BIO_new(BIO_s_mem());
  BIO* const out = BIO_new(BIO_s_mem());
  RR_CHECK(in != nullptr && out != nullptr);
  BIO_set_mem_eof_return(in, -1);  // more may come
  SSL_set_bio(ssl_.get(), in, out);
  SSL_set_app_data(ssl_.get(), this);
  const std::string protocols = protocols_of(ends_.suite);
  RR_CHECK(SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(protocols.data()),
                               static_cast<unsigned>(protocols.size())) == 0);
  ends_.is_client() ? SSL_set_connect_state(ssl_.get()) : SSL_set_accept_state(ssl_.get());
}

// All handshakes of a context share these functions.
SSL* TlsHandshake::make_ssl(SSL_CTX* context) {
  SSL_CTX_set_cert_verify_callback(context, on_certificate, nullptr);
  SSL_CTX_set_alpn_select_cb(context, on_protocols, nullptr);
  if (SSL_CTX_has_client_custom_ext(context, kClockExtension) == 0) {
    RR_CHECK(SSL_CTX_add_custom_ext(context, kClockExtension,
                                    SSL_EXT_CLIENT_HELLO | SSL_EXT_TLS1_3_ENCRYPTED_EXTENSIONS,
                                    add_clock, nullptr, nullptr, on_clock, nullptr) == 1);
  }
  return SSL_new(context);
}

TlsHandshake::State TlsHandshake::step(std::span<const std::byte> input) {
  if (state_ != State::kUnderWay) return state_;
  if (!input.empty()) {
    BIO_write(SSL_get_rbio(ssl_.get()), input.data(), static_cast<int>(input.size()));
  }
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    finish();
  } else if (SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ) {
    const std::string error = take_openssl_error();
    if (failure_.empty()) {
      failure_ = absl::StrCat("node ", ends_.peer.value, " ended the TLS handshake: ", error);
    }
    state_ = State::kFailed;
  }
  return state_;
}

std::vector<std::byte> TlsHandshake::take_output() {
  BIO* const out = SSL_get_wbio(ssl_.get());
  std::vector<std::byte> bytes(BIO_ctrl_pending(out));
  if (!bytes.empty()) BIO_read(out, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

// ---- whom to believe ----

// The library copies `out` at once.
int TlsHandshake::add_clock(SSL* ssl, unsigned, unsigned, const unsigned char** out,
                            std::size_t* size, X509*, std::size_t, int*, void*) {
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(ssl));
  const std::int64_t now = wall_clock_now().count / 1'000'000'000;
  store_le(self->own_clock_.data(), static_cast<std::uint32_t>(now));
  *out = reinterpret_cast<const unsigned char*>(self->own_clock_.data());
  *size = self->own_clock_.size();
  return 1;
}

int TlsHandshake::on_clock(SSL* ssl, unsigned, unsigned, const unsigned char* in, std::size_t size,
                           X509*, std::size_t, int*, void*) {
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(ssl));
  if (size == self->own_clock_.size()) {
    self->peer_clock_ = clock_text(load_le<std::uint32_t>(reinterpret_cast<const std::byte*>(in)));
  }
  return 1;
}

int TlsHandshake::on_certificate(X509_STORE_CTX* chain, void*) {
  auto* const ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(ssl));
  const TlsHandshake::Ends& ends = self->ends_;
  Verdict verdict = self->credentials_->judge(
      X509_STORE_CTX_get0_cert(chain), X509_STORE_CTX_get0_untrusted(chain),
      nodes_as_parties(ends.peer, ends.self, self->peer_clock_), node_uri(ends.cluster, ends.peer));
  X509_STORE_CTX_set_error(chain, verdict.error);
  // Here both ends know the group, and this one has no secret yet.
  if (verdict.fault.empty()) verdict.fault = self->fault_of_group();
  if (verdict.fault.empty()) return 1;
  self->has_refused_ = true;
  self->has_met_revoked_ = verdict.is_revoked();
  self->failure_ = std::move(verdict.fault);
  return 0;
}

// ---- how to encrypt ----

std::string TlsHandshake::group() const {
  const auto id = static_cast<int>(SSL_get_negotiated_group(ssl_.get()));
  const char* const name = SSL_group_to_name(ssl_.get(), id);
  return name == nullptr ? "" : name;
}

std::string TlsHandshake::fault_of_group() const {
  const std::string name = group();
  if (!ends_.requires_post_quantum || name.find("MLKEM") != std::string::npos) return {};
  return cat("node ", ends_.self.value, " requires a post-quantum key exchange, and with node ",
             ends_.peer.value, " it is ", name,
             "; give both OpenSSL 3.5, or set /security/tls/post_quantum to "
             "\"preferred\"");
}

// A server's, before it answers the client's first message.
int TlsHandshake::on_protocols(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                               const unsigned char* offered, unsigned offered_size, void*) {
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(ssl));
  const Ends& ends = self->ends_;
  const std::string_view theirs(reinterpret_cast<const char*>(offered), offered_size);
  if (theirs == protocols_of(ends.suite)) {
    *chosen = offered + 1;
    *chosen_size = offered[0];
    return SSL_TLSEXT_ERR_OK;
  }
  std::string_view name = "another cipher";
  for (const AeadSuiteRow& row : kAeadSuites) {
    if (theirs == protocols_of(row.suite)) name = row.name;
  }
  self->failure_ =
      cat("node ", ends.peer.value, " encrypts frames by ", name, ", and node ", ends.self.value,
          " by ", suite_name(ends.suite), "; give both the same /security/tls/suite");
  self->has_refused_ = true;
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

// ---- the secret ----

// Only now: a server could export it before it has seen the client's certificate.
void TlsHandshake::finish() {
  const unsigned char* protocol = nullptr;
  unsigned protocol_size = 0;
  SSL_get0_alpn_selected(ssl_.get(), &protocol, &protocol_size);
  if (std::string_view(reinterpret_cast<const char*>(protocol), protocol_size) !=
      std::string_view(protocols_of(ends_.suite)).substr(1)) {
    failure_ = cat("node ", ends_.peer.value, " does not say by which cipher it encrypts frames; ",
                   "install the same release on both nodes");
    state_ = State::kFailed;
    return;
  }
  peer_.own.reset(SSL_get1_peer_certificate(ssl_.get()));
  RR_CHECK(peer_.own != nullptr);
  if (STACK_OF(X509)* const others = SSL_get_peer_cert_chain(ssl_.get()); others != nullptr) {
    peer_.others.reset(X509_chain_up_ref(others));
  }
  const bool is_client = ends_.is_client();
  const CertificateHash theirs = hash_of(peer_.own.get());
  const CertificateHash& ours = credentials_->hash();
  std::string context = absl::StrCat(ends_.cluster, "/", std::min(ends_.self, ends_.peer).value,
                                     "/", std::max(ends_.self, ends_.peer).value, "/");
  for (const CertificateHash* hash : {is_client ? &ours : &theirs, is_client ? &theirs : &ours}) {
    context.append(reinterpret_cast<const char*>(hash->data()), hash->size());
  }
  std::array<std::byte, kAeadKeyBytes + sizeof secret_.id> out;
  if (SSL_export_keying_material(ssl_.get(), reinterpret_cast<unsigned char*>(out.data()),
                                 out.size(), kLabel.data(), kLabel.size(),
                                 reinterpret_cast<const unsigned char*>(context.data()),
                                 context.size(), 1) != 1) {
    failure_ = absl::StrCat("no secret from TLS: ", take_openssl_error());
    state_ = State::kFailed;
    return;
  }
  std::copy_n(out.begin(), kAeadKeyBytes, secret_.bytes.begin());
  secret_.id = load_le<std::uint64_t>(out.data() + kAeadKeyBytes) & kSecretIdMax;
  if (!is_secret_id(secret_.id)) secret_.id |= 2;  // both ends alike
  wipe(out.data(), out.size());
  state_ = State::kDone;
}

}  // namespace ringroad::control
