#include "control/tls/signature.h"

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <optional>
#include <utility>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::string_view kMagic = "RRS1";
constexpr std::size_t kCertificatesMax = 8;

// Stands before the data that is signed. TLS signs texts that begin with 64 blanks, so a signature
// made here is never one for a handshake.
constexpr std::string_view purpose_of(Signed what) {
  using namespace std::string_view_literals;
  if (what == Signed::kRecord) return "Ringroad, entry of the record, 1\0"sv;
  return what == Signed::kBeacon ? "Ringroad, beacon of a node, 1\0"sv
                                 : "Ringroad, data of a program, 1\0"sv;
}

using Digest = std::unique_ptr<EVP_MD_CTX, Freed<EVP_MD_CTX_free>>;

const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

void append_piece(std::string& to, std::string_view piece) {
  RR_CHECK(piece.size() <= 0xffff);
  std::byte size[2];
  store_le<std::uint16_t>(size, static_cast<std::uint16_t>(piece.size()));
  to.append(reinterpret_cast<const char*>(size), sizeof size);
  to.append(piece);
}

void append_certificate(std::string& to, const X509* certificate) {
  const std::vector<std::byte> der = der_of(certificate, i2d_X509);
  append_piece(to, {reinterpret_cast<const char*>(der.data()), der.size()});
}

// Nothing when there is not all of one.
std::optional<std::string_view> take_piece(std::string_view& from) {
  if (from.size() < 2) return std::nullopt;
  const std::size_t size = load_le<std::uint16_t>(reinterpret_cast<const std::byte*>(from.data()));
  if (from.size() - 2 < size) return std::nullopt;
  const std::string_view piece = from.substr(2, size);
  from.remove_prefix(2 + size);
  return piece;
}

Certificate certificate_of(std::string_view der) {
  const unsigned char* at = bytes_of(der);
  Certificate certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
  const bool is_whole = certificate != nullptr && at == bytes_of(der) + der.size();
  if (!is_whole) (void)take_openssl_error();
  return is_whole ? std::move(certificate) : nullptr;
}

struct Parts {
  std::string_view signature;
  Certificate own;
  CertificateStack others;
};

std::optional<Parts> read_parts(std::string_view text) {
  if (text.size() > kSignatureBytesMax || !text.starts_with(kMagic)) return std::nullopt;
  text.remove_prefix(kMagic.size());
  const auto signature = take_piece(text);
  Parts parts{.signature = signature.value_or(""),
              .own = nullptr,
              .others = CertificateStack(sk_X509_new_null())};
  for (std::size_t i = 0; !text.empty(); ++i) {
    const auto der = take_piece(text);
    Certificate certificate = der ? certificate_of(*der) : nullptr;
    if (certificate == nullptr || i >= kCertificatesMax) return std::nullopt;
    if (i == 0) {
      parts.own = std::move(certificate);
    } else {
      RR_CHECK(sk_X509_push(parts.others.get(), certificate.release()) != 0);
    }
  }
  if (parts.own == nullptr) return std::nullopt;
  return std::make_optional(std::move(parts));
}

absl::Status wrong(const std::string& text) { return absl::InvalidArgumentError(text); }

}  // namespace

const EVP_MD* digest_for(const EVP_PKEY* key) {
  return EVP_PKEY_is_a(key, "ED25519") == 1 ? nullptr : EVP_sha256();
}

absl::StatusOr<std::string> make_signature(const Credentials& own, std::string_view data,
                                           Signed what) {
  RR_CHECK(data.size() <= kSignedBytesMax);
  EVP_PKEY* const key = SSL_CTX_get0_privatekey(own.context());
  const std::string text = cat(purpose_of(what), data);
  const Digest digest(EVP_MD_CTX_new());
  std::size_t size = 0;
  const bool is_begun =
      digest != nullptr &&
      EVP_DigestSignInit(digest.get(), nullptr, digest_for(key), nullptr, key) == 1 &&
      EVP_DigestSign(digest.get(), nullptr, &size, bytes_of(text), text.size()) == 1;
  std::string signature(size, '\0');
  if (!is_begun || EVP_DigestSign(digest.get(), reinterpret_cast<unsigned char*>(signature.data()),
                                  &size, bytes_of(text), text.size()) != 1) {
    return absl::InternalError(cat("the node's key cannot sign: ", take_openssl_error()));
  }
  signature.resize(size);
  std::string all(kMagic);
  append_piece(all, signature);
  append_certificate(all, own.certificate());
  STACK_OF(X509)* others = nullptr;
  SSL_CTX_get0_chain_certs(own.context(), &others);
  for (int i = 0; i < sk_X509_num(others); ++i) {  // -1 of none
    append_certificate(all, sk_X509_value(others, i));
  }
  if (all.size() <= kSignatureBytesMax) return all;
  return absl::FailedPreconditionError(
      cat("the certificates in node.pem are too long for a signature: ", all.size(),
          " bytes of at most ", kSignatureBytesMax));
}

absl::StatusOr<NodeId> check_signature(const Credentials& own, const std::string& cluster,
                                       NodeId self, std::string_view data,
                                       std::string_view signature, Signed what) {
  const auto parts = read_parts(signature);
  if (!parts) return wrong("this is no signature of a node");
  const std::string uri = uri_of(parts->own.get());
  const NodeId signer = node_of(uri, cluster);
  if (signer == kNoNode) {
    return wrong(cat("the signer's certificate names ", uri.empty() ? "nobody" : uri,
                     ", which is no node of cluster ", cluster));
  }
  const std::string fault =
      own.judge(parts->own.get(), parts->others.get(), nodes_as_parties(signer, self), uri).fault;
  if (!fault.empty()) return wrong(fault);
  EVP_PKEY* const key = X509_get0_pubkey(parts->own.get());
  const Digest digest(EVP_MD_CTX_new());
  const std::string text = cat(purpose_of(what), data);
  const bool is_right =
      digest != nullptr &&
      EVP_DigestVerifyInit(digest.get(), nullptr, digest_for(key), nullptr, key) == 1 &&
      EVP_DigestVerify(digest.get(), bytes_of(parts->signature), parts->signature.size(),
                       bytes_of(text), text.size()) == 1;
  (void)take_openssl_error();
  if (is_right) return signer;
  return wrong(cat("node ", signer.value, " signed something else, or somebody changed it"));
}

}  // namespace ringroad::control
