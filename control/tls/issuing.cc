#include "control/tls/issuing.h"

#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <iterator>
#include <set>

#include "absl/strings/str_cat.h"
#include "control/tls/issuers.h"
#include "control/tls/signature.h"
#include "dataplane/base/hex.h"
#include "dataplane/net/address.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr long kSecondsSince = 3'600;
constexpr std::string_view kUriCharacters = "abcdefghijklmnopqrstuvwxyz0123456789.-_/:";
constexpr long kVersion3 = 2;  // counted from 0

bool add_extension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  const Extension extension = make_extension(kind, value, issuer, certificate);
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool set_serial(X509* certificate) {
  unsigned char bytes[16];
  if (RAND_bytes(bytes, sizeof bytes) != 1) return false;
  bytes[0] &= 0x7f;  // positive
  using Number = std::unique_ptr<BIGNUM, Freed<BN_free>>;
  const Number number(BN_bin2bn(bytes, sizeof bytes, nullptr));
  return number != nullptr &&
         BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

// Without extensions and signature.
absl::StatusOr<Certificate> draft(const std::string& name, EVP_PKEY* key, int days) {
  Certificate made(X509_new());
  X509* const certificate = made.get();
  if (certificate == nullptr) return absl::InternalError("no memory for a certificate");
  X509_NAME* const subject = X509_get_subject_name(certificate);
  const bool is_done =
      X509_set_version(certificate, kVersion3) == 1 && set_serial(certificate) &&
      X509_gmtime_adj(X509_getm_notBefore(certificate), -kSecondsSince) != nullptr &&
      X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, nullptr) != nullptr &&
      X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1,
                                 0) == 1 &&
      X509_set_pubkey(certificate, key) == 1;
  if (is_done) return made;
  return absl::InternalError(absl::StrCat("a certificate for ", name, ": ", take_openssl_error()));
}

absl::StatusOr<Certificate> sign(Certificate made, X509* issuer, EVP_PKEY* key,
                                 bool has_extensions) {
  X509* const certificate = made.get();
  if (has_extensions && X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
      X509_sign(certificate, key, digest_for(key)) != 0) {
    return made;
  }
  return absl::InternalError(absl::StrCat("signing a certificate: ", take_openssl_error()));
}

// `signer` is null for a root.
absl::StatusOr<Certificate> make_issuer(EVP_PKEY* key, const std::string& cluster, NodeId node,
                                        const Identity* signer) {
  // Revocation lists find their issuer by its name, and a node id may have had several.
  std::array<unsigned char, 8> tag{};
  if (RAND_bytes(tag.data(), static_cast<int>(tag.size())) != 1) {
    return absl::InternalError(absl::StrCat("no random bytes: ", take_openssl_error()));
  }
  auto made = draft(absl::StrCat("Ringroad ", node.value, " ", hex_of(tag)), key, kAuthorityDays);
  if (!made.ok()) return made;
  X509* const certificate = made->get();
  X509* const above = signer == nullptr ? certificate : signer->certificate.get();
  const bool has_extensions =
      add_extension(certificate, above, NID_basic_constraints, "critical,CA:TRUE") &&
      add_extension(certificate, above, NID_key_usage, "critical,keyCertSign,cRLSign") &&
      add_extension(certificate, above, NID_subject_key_identifier, "hash") &&
      add_extension(certificate, above, NID_subject_alt_name, "URI:" + issuer_uri(cluster, node)) &&
      (signer == nullptr ||
       (add_extension(certificate, above, NID_authority_key_identifier, "keyid:always") &&
        X509_set1_notAfter(certificate, X509_get0_notAfter(above)) == 1));
  return sign(*std::move(made), above, signer == nullptr ? key : signer->key.get(), has_extensions);
}

using Time = std::unique_ptr<ASN1_TIME, Freed<ASN1_TIME_free>>;
using Serial = std::unique_ptr<ASN1_INTEGER, Freed<ASN1_INTEGER_free>>;
using Revoked = std::unique_ptr<X509_REVOKED, Freed<X509_REVOKED_free>>;

Serial serial_from(const std::string& text) {
  BIGNUM* found = nullptr;
  const int digits = BN_hex2bn(&found, text.c_str());
  const std::unique_ptr<BIGNUM, Freed<BN_free>> number(found);
  if (digits == 0 || static_cast<std::size_t>(digits) != text.size()) return nullptr;
  return Serial(BN_to_ASN1_INTEGER(number.get(), nullptr));
}

std::string serial_text(const ASN1_INTEGER* serial) {
  const std::unique_ptr<BIGNUM, Freed<BN_free>> number(ASN1_INTEGER_to_BN(serial, nullptr));
  char* const digits = number == nullptr ? nullptr : BN_bn2hex(number.get());
  std::string text = digits == nullptr ? "" : digits;
  OPENSSL_free(digits);
  return text;
}

bool add_entry(X509_CRL* list, Revoked entry) {
  if (entry == nullptr || X509_CRL_add0_revoked(list, entry.get()) != 1) return false;
  (void)entry.release();  // the list's
  return true;
}

// Two authorities may have one name. The list names the one that signs it.
bool name_authority(X509_CRL* list, X509* issuer) {
  const Extension extension = make_extension(NID_authority_key_identifier, "keyid:always", issuer);
  return extension != nullptr && X509_CRL_add_ext(list, extension.get(), -1) == 1;
}

// The number follows the clock, so that it also grows after the authority was restored from a copy.
bool set_list_number(X509_CRL* list, const X509_CRL* before) {
  const std::uint64_t value = std::max(static_cast<std::uint64_t>(std::time(nullptr)),
                                       before == nullptr ? 0 : number_of_list(before) + 1);
  const Serial number(ASN1_INTEGER_new());
  return number != nullptr && ASN1_INTEGER_set_uint64(number.get(), value) == 1 &&
         X509_CRL_add1_ext_i2d(list, NID_crl_number, number.get(), 0, 0) == 1;
}

}  // namespace

absl::StatusOr<PrivateKey> make_key(const std::string& whose) {
  PrivateKey key(EVP_EC_gen("P-256"));
  if (key != nullptr) return key;
  return absl::InternalError(absl::StrCat("a key for ", whose, ": ", take_openssl_error()));
}

absl::StatusOr<Identity> make_authority(const std::string& cluster, int days) {
  // A common name has at most 64 characters; nothing depends on it.
  const std::string name = absl::StrCat("Ringroad ", cluster.substr(0, 50));
  auto key = make_key(name);
  if (!key.ok()) return key.status();
  auto made = draft(name, key->get(), days);
  if (!made.ok()) return made.status();
  X509* const certificate = made->get();
  const bool has_extensions =
      add_extension(certificate, certificate, NID_basic_constraints,
                    "critical,CA:TRUE,pathlen:0") &&
      add_extension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign") &&
      add_extension(certificate, certificate, NID_subject_key_identifier, "hash");
  auto signed_one = sign(*std::move(made), certificate, key->get(), has_extensions);
  if (!signed_one.ok()) return signed_one.status();
  return Identity{*std::move(signed_one), *std::move(key)};
}

absl::StatusOr<Identity> make_first_issuer(const std::string& cluster, NodeId node) {
  auto key = make_key(issuer_uri(cluster, node));
  if (!key.ok()) return key.status();
  auto made = make_issuer(key->get(), cluster, node, nullptr);
  if (!made.ok()) return made.status();
  return Identity{*std::move(made), *std::move(key)};
}

absl::StatusOr<Certificate> certify_issuer(const Identity& authority, EVP_PKEY* key,
                                           const std::string& cluster, NodeId node) {
  return make_issuer(key, cluster, node, &authority);
}

absl::StatusOr<Identity> issue_certificate(const Identity& authority, const std::string& uri,
                                           int days, std::span<const std::string> hosts) {
  auto key = make_key(uri);
  if (!key.ok()) return key.status();
  auto made = certify_key(authority, key->get(), uri, days, hosts);
  if (!made.ok()) return made.status();
  return Identity{*std::move(made), *std::move(key)};
}

absl::StatusOr<Certificate> certify_key(const Identity& authority, EVP_PKEY* key,
                                        const std::string& uri, int days,
                                        std::span<const std::string> hosts) {
  // The library would read more names behind a comma.
  if (uri.find_first_not_of(kUriCharacters) != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", uri,
                     "\" can't be named by a certificate; use letters a to z, digits, "
                     "\".\", \"-\" and \"_\""));
  }
  std::string names = absl::StrCat("URI:", uri);
  for (const std::string& host : hosts) {
    const bool is_address = parse_ip(host).has_value();
    const bool is_name =
        !host.empty() &&
        host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-*") == std::string::npos;
    if (!is_address && !is_name) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", printable(host), "\" is neither an address nor a host's name in lower case"));
    }
    absl::StrAppend(&names, is_address ? ",IP:" : ",DNS:", host);
  }
  auto made = draft(uri.substr(uri.rfind('/') + 1), key, days);
  if (!made.ok()) return made.status();
  X509* const certificate = made->get();
  X509* const issuer = authority.certificate.get();
  const ASN1_TIME* const end = X509_get0_notAfter(issuer);
  if (seconds_until(end) < 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("the authority expired on ", time_text(end),
                     ", and nobody believes what it signs; fix: ringroad cert create NEW, in "
                     "another directory, makes another"));
  }
  const bool is_too_long = ASN1_TIME_compare(X509_get0_notAfter(certificate), end) > 0;
  if (is_too_long && X509_set1_notAfter(certificate, end) != 1) {
    return absl::InternalError(absl::StrCat("a certificate's end: ", take_openssl_error()));
  }
  const bool has_extensions =
      add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
      add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
      add_extension(certificate, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
      add_extension(certificate, issuer, NID_subject_alt_name, names) &&
      add_extension(certificate, issuer, NID_authority_key_identifier, "keyid:always");
  return sign(*std::move(made), issuer, authority.key.get(), has_extensions);
}

std::string serial_of(const X509* certificate) {
  return serial_text(X509_get0_serialNumber(certificate));
}

std::vector<std::string> serials_in(X509_CRL* list) {
  std::vector<std::string> serials;
  const STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list);
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {  // -1 of none
    const X509_REVOKED* const entry = sk_X509_REVOKED_value(entries, i);
    serials.push_back(serial_text(X509_REVOKED_get0_serialNumber(entry)));
  }
  return serials;
}

bool is_listed(X509_CRL* list, const std::string& text) {
  const Serial serial = serial_from(text);
  X509_REVOKED* entry = nullptr;
  return serial != nullptr && X509_CRL_get0_by_serial(list, &entry, serial.get()) != 0;
}

std::uint64_t number_of_list(const X509_CRL* list) {
  const Serial number(
      static_cast<ASN1_INTEGER*>(X509_CRL_get_ext_d2i(list, NID_crl_number, nullptr, nullptr)));
  std::uint64_t value = 0;
  const bool has_one = number != nullptr && ASN1_INTEGER_get_uint64(&value, number.get()) == 1;
  (void)take_openssl_error();
  return has_one ? value : 0;
}

absl::StatusOr<RevocationList> revoke_serials(const Identity& authority, X509_CRL* before,
                                              std::span<const std::string> serials, int days) {
  X509* const issuer = authority.certificate.get();
  RevocationList made(X509_CRL_new());
  const Time now(X509_gmtime_adj(nullptr, 0));
  const Time until(X509_time_adj_ex(nullptr, days, 0, nullptr));
  // A clock that was ahead once must not make nodes take all later lists for old ones.
  const ASN1_TIME* date = before == nullptr ? nullptr : X509_CRL_get0_lastUpdate(before);
  if (date == nullptr || seconds_until(date) < 0) date = now.get();
  bool is_done = made != nullptr && now != nullptr && until != nullptr &&
                 X509_CRL_set_version(made.get(), 1) == 1 &&  // the second, counted from 0
                 X509_CRL_set_issuer_name(made.get(), X509_get_subject_name(issuer)) == 1 &&
                 X509_CRL_set1_lastUpdate(made.get(), date) == 1 &&
                 X509_CRL_set1_nextUpdate(made.get(), until.get()) == 1 &&
                 name_authority(made.get(), issuer) && set_list_number(made.get(), before);
  STACK_OF(X509_REVOKED)* const earlier =
      before == nullptr ? nullptr : X509_CRL_get_REVOKED(before);
  for (int i = 0; is_done && i < sk_X509_REVOKED_num(earlier); ++i) {
    const X509_REVOKED* const entry = sk_X509_REVOKED_value(earlier, i);
    // Of two lists with one date, release 0.5.0 takes the longer one for the later one.
    const bool may_drop = date == now.get() && node_of_issuer(issuer) != kNoNode;
    if (may_drop && is_outdated_mark(serial_text(X509_REVOKED_get0_serialNumber(entry)))) continue;
    is_done = add_entry(made.get(), Revoked(X509_REVOKED_dup(entry)));
  }
  std::set<std::string> listed;
  if (is_done) std::ranges::move(serials_in(made.get()), std::inserter(listed, listed.end()));
  for (const std::string& text : serials) {
    const Serial serial = serial_from(text);
    if (serial == nullptr) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text, "\" is no certificate's number; write it in hexadecimal"));
    }
    if (!is_done || !listed.insert(serial_text(serial.get())).second) continue;
    Revoked entry(X509_REVOKED_new());
    is_done = entry != nullptr && X509_REVOKED_set_serialNumber(entry.get(), serial.get()) == 1 &&
              X509_REVOKED_set_revocationDate(entry.get(), now.get()) == 1 &&
              add_entry(made.get(), std::move(entry));
  }
  if (is_done && X509_CRL_sort(made.get()) == 1 &&
      X509_CRL_sign(made.get(), authority.key.get(), digest_for(authority.key.get())) != 0) {
    return made;
  }
  return absl::InternalError(absl::StrCat("signing a revocation list: ", take_openssl_error()));
}

}  // namespace ringroad::control
