#include "control/tls/certificate.h"

#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

using Bio = std::unique_ptr<BIO, Freed<BIO_free>>;

constexpr char kMakeAnother[] = "; ringroad cert create makes the right one";
constexpr int kSecurityBitsMin = 112;  // P-256 has 128, RSA of 2,048 bits 112

// The library would ask for one on the terminal, where nobody is there to give it.
int no_password(char*, int, int, void*) { return -1; }

Bio reader_of(std::string_view text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

template <typename Write>
std::string written(Write&& write) {
  const Bio bio(BIO_new(BIO_s_mem()));
  if (bio == nullptr || write(bio.get()) != 1) return {};
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

// Whether each block has its first and its last line. The library passes over others in silence.
bool has_whole_blocks(std::string_view pem) {
  constexpr std::string_view kFirst = "-----BEGIN ", kLast = "-----END ", kDashes = "-----";
  std::string_view open;  // the name of the block
  while (!pem.empty()) {
    std::string_view line = pem.substr(0, pem.find('\n'));
    pem.remove_prefix(std::min(line.size() + 1, pem.size()));
    const bool is_marker = line.starts_with('-') &&
                           (line.find("-BEGIN") != line.npos || line.find("-END") != line.npos);
    if (!is_marker) continue;
    const bool is_first = line.starts_with(kFirst);
    if ((!is_first && !line.starts_with(kLast)) || !line.ends_with(kDashes)) return false;
    line.remove_prefix(is_first ? kFirst.size() : kLast.size());
    if (is_first ? !open.empty() : open != line) return false;
    open = is_first ? line : "";
  }
  return open.empty();
}

// All of a kind that the file has, and at least one. `read_next` is the library's function.
template <typename Kind, typename Read>
absl::StatusOr<std::vector<Kind>> parse_all(const std::string& path, const std::string& pem,
                                            const char* name, Read read_next) {
  const Bio bio = reader_of(pem);
  std::vector<Kind> all;
  while (auto* one = read_next(bio.get(), nullptr, no_password, nullptr)) all.emplace_back(one);
  const unsigned long error = ERR_peek_last_error();
  const bool is_end =
      ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
  const std::string reason = take_openssl_error();
  if (!is_end || !has_whole_blocks(pem)) {
    return absl::InvalidArgumentError(absl::StrCat(path, ": a ", name, " in it is damaged",
                                                   is_end ? "" : absl::StrCat(" (", reason, ")"),
                                                   "; fix: copy the whole file again"));
  }
  if (!all.empty()) return all;
  return absl::InvalidArgumentError(absl::StrCat(path, ": no ", name, " in PEM is there"));
}

}  // namespace

std::string node_uri(const std::string& cluster, NodeId node) {
  return absl::StrCat("spiffe://", absl::AsciiStrToLower(cluster), "/node/", node.value);
}

NodeId node_of(const std::string& uri, const std::string& cluster) {
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    if (uri == node_uri(cluster, NodeId{id})) return NodeId{id};
  }
  return kNoNode;
}

std::string uri_of(const X509* certificate) {
  using Names = std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>>;
  int critical = 0;
  const Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, &critical, nullptr)));
  if (names == nullptr || sk_GENERAL_NAME_num(names.get()) != 1) return {};
  const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), 0);
  if (name->type != GEN_URI) return {};
  const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
  std::string text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                   static_cast<std::size_t>(ASN1_STRING_length(uri)));
  // People read this text, so it has only printable characters.
  for (const char c : text) {
    if (!absl::ascii_isgraph(static_cast<unsigned char>(c))) return {};
  }
  return text;
}

Extension make_extension(int kind, const std::string& value, X509* issuer, X509* subject) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, subject, nullptr, nullptr, 0);
  return Extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
}

// The library takes it as changeable, since it caches there.
bool is_authority(const X509* certificate) {
  return X509_check_ca(const_cast<X509*>(certificate)) != 0;
}

bool has_signed(X509* authority, X509* certificate) {
  const bool is_signed = X509_check_issued(authority, certificate) == X509_V_OK &&
                         X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
  (void)take_openssl_error();
  return is_signed;
}

// TLS signs by the algorithms that tls_context.cc lists.
std::string fault_of_key(const EVP_PKEY* key) {
  if (key == nullptr || EVP_PKEY_get_security_bits(key) < kSecurityBitsMin) {
    return "has a weak key; use P-256 or RSA of 2,048 bits";
  }
  char curve[32] = "";
  if (EVP_PKEY_is_a(key, "EC") == 1) {
    EVP_PKEY_get_group_name(key, curve, sizeof curve, nullptr);
    (void)take_openssl_error();  // a curve without a name
  }
  const int kind = OBJ_sn2nid(curve);
  const bool is_used = EVP_PKEY_is_a(key, "RSA") == 1 || EVP_PKEY_is_a(key, "ED25519") == 1 ||
                       kind == NID_X9_62_prime256v1 || kind == NID_secp384r1;
  if (is_used) return {};
  return "has a key that TLS does not take here; use P-256, P-384, Ed25519 or RSA (rsaEncryption)";
}

std::string fault_of(const X509* certificate, const std::string& uri) {
  auto* const changeable = const_cast<X509*>(certificate);  // the library caches in it
  if (const std::string named = uri_of(certificate); named != uri) {
    if (named.empty()) {
      return absl::StrCat("does not name one URI alone, but should name ", uri, kMakeAnother);
    }
    return absl::StrCat("names ", named, ", not ", uri, kMakeAnother);
  }
  // The library says no of an authority whose keyUsage keeps it from signing certificates.
  if (is_authority(certificate) || (X509_get_extension_flags(changeable) & EXFLAG_CA) != 0) {
    return absl::StrCat("is an authority's", kMakeAnother);
  }
  if ((X509_get_extension_flags(changeable) & EXFLAG_KUSAGE) == 0 ||
      (X509_get_key_usage(changeable) & KU_DIGITAL_SIGNATURE) == 0) {
    return absl::StrCat("may not sign (digitalSignature is missing)", kMakeAnother);
  }
  const std::uint32_t purposes = X509_get_extended_key_usage(changeable);
  constexpr std::uint32_t kBoth = XKU_SSL_SERVER | XKU_SSL_CLIENT;
  if ((X509_get_extension_flags(changeable) & EXFLAG_XKUSAGE) == 0 || (purposes & kBoth) != kBoth) {
    return absl::StrCat("is not for TLS servers and clients both", kMakeAnother);
  }
  return fault_of_key(X509_get0_pubkey(certificate));
}

CertificateHash hash_of(const X509* certificate) {
  CertificateHash hash{};
  unsigned length = 0;
  X509_digest(certificate, EVP_sha256(), reinterpret_cast<unsigned char*>(hash.data()), &length);
  return hash;
}

std::string time_text(const ASN1_TIME* time) {
  const std::int64_t seconds = unix_seconds(time);
  return seconds == 0 ? "an unreadable time" : clock_text(seconds);
}

std::string now_text() {
  const std::unique_ptr<ASN1_TIME, Freed<ASN1_TIME_free>> now(X509_gmtime_adj(nullptr, 0));
  return time_text(now.get());
}

std::string clock_text(std::int64_t unix_seconds) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", absl::FromUnixSeconds(unix_seconds),
                          absl::UTCTimeZone());
}

std::int64_t unix_seconds(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return 0;
  return absl::ToUnixSeconds(absl::FromTM(parts, absl::UTCTimeZone()));
}

long seconds_until(const ASN1_TIME* time) {
  int days = 0, seconds = 0;
  if (ASN1_TIME_diff(&days, &seconds, nullptr, time) != 1) return 0;
  return days * 86'400L + seconds;
}

Certificate certificate_in(std::string_view pem) {
  Certificate first(PEM_read_bio_X509(reader_of(pem).get(), nullptr, no_password, nullptr));
  ERR_clear_error();
  return first;
}

absl::StatusOr<std::vector<Certificate>> read_certificates(const std::string& path) {
  // OpenSSL 3.0 takes about a millisecond for each certificate, and one new revocation list makes
  // the control process read ca.pem a dozen times.
  constexpr std::size_t kTextsMax = 16;
  thread_local std::map<std::string, std::vector<Certificate>> parsed;
  const auto pem = read_text_file(path, kPemBytesMax);
  if (!pem.ok()) return pem.status();
  auto found = parsed.find(*pem);
  if (found == parsed.end()) {
    auto all = parse_all<Certificate>(path, *pem, "certificate", PEM_read_bio_X509);
    if (!all.ok() || pem->find("PRIVATE KEY") != std::string::npos) return all;
    if (parsed.size() == kTextsMax) parsed.clear();
    found = parsed.emplace(*pem, *std::move(all)).first;
  }
  std::vector<Certificate> shared;
  shared.reserve(found->second.size());
  for (const Certificate& one : found->second) {
    X509_up_ref(one.get());
    shared.emplace_back(one.get());
  }
  return shared;
}

bool keep_private_keys_apart() {
  constexpr std::size_t kBytes = 256 * 1024, kLeast = 32;  // powers of two; handshakes use it, too
  return CRYPTO_secure_malloc_init(kBytes, kLeast) == 1;
}

namespace {

bool is_member(gid_t group) {
  if (::geteuid() == 0 || group == ::getegid()) return true;
  std::vector<gid_t> groups(static_cast<std::size_t>(std::max(0, ::getgroups(0, nullptr))));
  groups.resize(static_cast<std::size_t>(
      std::max(0, ::getgroups(static_cast<int>(groups.size()), groups.data()))));
  return std::ranges::find(groups, group) != groups.end();
}

// Secrets that somebody mounts are readable for a group, often from a place without writes.
absl::Status check_rights(const std::string& path) {
  struct stat facts;
  if (::stat(path.c_str(), &facts) != 0) return absl::OkStatus();  // whoever reads it says why
  const bool has_others = (facts.st_mode & 037) != 0;
  const bool has_group = (facts.st_mode & 040) != 0;
  if (!has_others && (!has_group || is_member(facts.st_gid))) return absl::OkStatus();
  struct statvfs place;
  const bool is_fixed = ::statvfs(path.c_str(), &place) == 0 && (place.f_flag & ST_RDONLY) != 0;
  return absl::PermissionDeniedError(absl::StrCat(
      path, ": others can read this key\n  fix: ",
      is_fixed ? "" : absl::StrCat("chmod 600 ", path, "    or, for a mounted secret: "),
      "mount it with mode 0440 and the node's group (a Kubernetes secret's defaultMode, and "
      "fsGroup)"));
}

}  // namespace

absl::StatusOr<PrivateKey> read_private_key(const std::string& path) {
  if (auto status = check_rights(path); !status.ok()) return status;
  auto pem = read_text_file(path, kPemBytesMax);
  if (!pem.ok()) return pem.status();
  const Bio bio = reader_of(*pem);
  PrivateKey key(PEM_read_bio_PrivateKey(bio.get(), nullptr, no_password, nullptr));
  wipe(pem->data(), pem->size());
  if (key != nullptr) return key;
  ERR_clear_error();
  return absl::InvalidArgumentError(
      absl::StrCat(path, ": no private key in PEM, without a password, is there"));
}

absl::StatusOr<PrivateKey> read_private_key(const std::string& path, const X509* certificate,
                                            const std::string& certificate_path) {
  auto key = read_private_key(path);
  if (!key.ok() || X509_check_private_key(certificate, key->get()) == 1) return key;
  (void)take_openssl_error();
  return absl::InvalidArgumentError(absl::StrCat(path, ": is not the key to ", certificate_path));
}

absl::StatusOr<std::vector<RevocationList>> read_revocations(const std::string& path) {
  const auto pem = read_text_file(path, kListFileBytesMax);
  if (!pem.ok()) return pem.status();
  return parse_all<RevocationList>(path, *pem, "revocation list", PEM_read_bio_X509_CRL);
}

std::string pem_of(X509* certificate) {
  return written([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate); });
}

std::string pem_of(EVP_PKEY* key) {
  return written([&](BIO* bio) {
    return PEM_write_bio_PKCS8PrivateKey(bio, key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string pem_of(X509_CRL* list) {
  return written([&](BIO* bio) { return PEM_write_bio_X509_CRL(bio, list); });
}

std::string take_openssl_error() {
  const unsigned long error = ERR_peek_last_error();
  ERR_clear_error();
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "no reason given" : reason;
}

}  // namespace ringroad::control
