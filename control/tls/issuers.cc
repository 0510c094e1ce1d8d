#include "control/tls/issuers.h"

#include <algorithm>
#include <charconv>
#include <ctime>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/tls/issuing.h"
#include "control/tls/remote_peer.h"
#include "control/tls/revocation_lists.h"
#include "control/tls/sha256.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

constexpr std::string_view kIssuedKind = "49", kRevokedKind = "52";
constexpr std::size_t kMarkDigits = 40, kMarkHashDigits = 32;
constexpr std::int64_t kSecondsInDay = 86'400;

NodeId node_named(const X509* certificate, std::string_view kind) {
  const auto name = parse_uri(uri_of(certificate));
  if (!name || name->kind != kind) return kNoNode;
  return node_of(absl::StrCat("spiffe://", name->cluster, "/node/", name->name), name->cluster);
}

// Anybody can turn an ECDSA signature into another valid one, so the hash leaves it out.
std::string hash_of_signed_part(const X509* certificate) {
  const std::vector<std::byte> der = der_of(certificate, i2d_X509);
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  long size = 0;
  int tag = 0, kind = 0;
  if (ASN1_get_object(&at, &size, &tag, &kind, std::ssize(der)) != V_ASN1_CONSTRUCTED ||
      ASN1_get_object(&at, &size, &tag, &kind, size) != V_ASN1_CONSTRUCTED) {
    (void)take_openssl_error();
    size = 0;  // it is not DER, and no issuer has signed such a certificate
  }
  const std::string_view signed_part(reinterpret_cast<const char*>(at),
                                     static_cast<std::size_t>(size));
  return absl::AsciiStrToUpper(sha256_hex(signed_part).substr(0, kMarkHashDigits));
}

unsigned field_of(const std::string& mark, std::size_t offset, std::size_t digits) {
  unsigned value = 0;
  std::from_chars(mark.data() + offset, mark.data() + offset + digits, value, 16);
  return value;
}

}  // namespace

std::string issuer_uri(const std::string& cluster, NodeId node) {
  return person_uri(cluster, "issuer", absl::StrCat(node.value));
}

NodeId node_of_issuer(const X509* certificate) {
  return is_authority(certificate) ? node_named(certificate, "issuer") : kNoNode;
}

// ---- marks ----

std::string issued_mark(const X509* certificate) {
  const NodeId issuer = node_of_issuer(certificate);
  const NodeId node = issuer != kNoNode ? issuer : node_named(certificate, "node");
  const std::int64_t day = unix_seconds(X509_get0_notAfter(certificate)) / kSecondsInDay;
  return absl::StrFormat("%s%02X%04X%s", std::string(kIssuedKind), node.value,
                         std::clamp<std::int64_t>(day, 0, 0xffff),
                         hash_of_signed_part(certificate));
}

std::vector<std::string> issued_marks(std::span<X509* const> chain) {
  std::vector<std::string> marks;
  marks.reserve(chain.size());
  for (const X509* const one : chain) marks.push_back(issued_mark(one));
  return marks;
}

std::string revoked_mark(const X509* certificate) { return revoked_mark(issued_mark(certificate)); }

std::string revoked_mark(std::string mark) {
  return mark.replace(0, kRevokedKind.size(), kRevokedKind);
}

bool is_issued_mark(const std::string& serial) {
  return serial.size() == kMarkDigits && serial.starts_with(kIssuedKind);
}

bool is_revoked_mark(const std::string& serial) {
  return serial.size() == kMarkDigits && serial.starts_with(kRevokedKind);
}

NodeId node_of_mark(const std::string& mark) {
  return NodeId{static_cast<std::uint16_t>(field_of(mark, 2, 2))};
}

std::string end_of_mark(const std::string& mark) {
  const std::string time = clock_text(field_of(mark, 4, 4) * kSecondsInDay);
  return time.substr(0, time.find(' '));
}

bool has_ended(const std::string& mark, int days) {
  return std::int64_t{field_of(mark, 4, 4)} + days < std::time(nullptr) / kSecondsInDay;
}

bool is_outdated_mark(const std::string& serial) {
  constexpr int kKeptDays = 400;
  return is_issued_mark(serial) && has_ended(serial, kKeptDays);
}

// ---- Issuers ----

absl::StatusOr<Issuers> Issuers::read(const std::string& directory, SharedFacts facts) {
  const auto known = facts_for(directory, std::move(facts));
  if (!known.ok()) return known.status();
  const auto certificates = read_certificates(directory + "/ca.pem");
  if (!certificates.ok()) return certificates.status();
  const auto lists = read_lists(directory);
  if (!lists.ok()) return lists.status();
  Issuers issuers(*known);
  for (const Certificate& one : *certificates) issuers.add(one.get());
  for (const RevocationList& one : *lists) issuers.add(one.get());
  return issuers;
}

Issuers Issuers::with_facts(SharedFacts facts) const {
  Issuers issuers(std::move(facts));
  for (const Certificate& one : certificates_) {
    X509_up_ref(one.get());
    issuers.certificates_.emplace_back(one.get());
  }
  issuers.lists_ = lists_;
  issuers.trusted_keys_ = trusted_keys_;
  return issuers;
}

void Issuers::add(X509* certificate) {
  trusted_keys_.insert(key_id_of(certificate));
  if (node_of_issuer(certificate) == kNoNode || has(certificate)) return;
  X509_up_ref(certificate);
  certificates_.emplace_back(certificate);
}

void Issuers::add(X509_CRL* list) {
  X509_CRL_up_ref(list);
  const std::vector<std::string> serials = serials_in(list);
  lists_.push_back(
      std::make_shared<const List>(List{RevocationList(list), {serials.begin(), serials.end()}}));
}

// By name: each issuer's name has a random part.
bool Issuers::has(const X509* issuer) const {
  return std::ranges::any_of(certificates_, [issuer](const Certificate& one) {
    return X509_subject_name_cmp(one.get(), issuer) == 0;
  });
}

bool Issuers::is_listed(const std::string& mark) const {
  return (is_revoked_mark(mark) && facts_->contains(revoked_fact(mark))) || is_in_lists(mark);
}

bool Issuers::is_in_lists(const std::string& serial) const {
  return std::ranges::any_of(lists_, [&](const auto& one) {
    const X509* const signer = one->serials.contains(serial) ? signer_of(one->list.get()) : nullptr;
    return signer != nullptr && !facts_->contains(revoked_fact(issued_mark(signer)));
  });
}

bool Issuers::is_revoked(const X509* certificate) const {
  return is_listed(revoked_mark(certificate));
}

const X509* Issuers::signer_of(const X509_CRL* list) const {
  for (const Certificate& one : certificates_) {
    if (X509_NAME_cmp(X509_get_subject_name(one.get()), X509_CRL_get_issuer(list)) == 0)
      return one.get();
  }
  return nullptr;
}

bool Issuers::is_of_revoked(const X509_CRL* list) const {
  const X509* const signer = signer_of(list);
  return signer != nullptr && is_revoked(signer);
}

bool Issuers::was_issued_in_time(const std::string& mark) const {
  if (facts_->contains(valid_fact(mark))) return true;
  return std::ranges::any_of(lists_, [&](const auto& one) {
    const X509* const signer = one->serials.contains(mark) ? signer_of(one->list.get()) : nullptr;
    return signer != nullptr && !is_revoked(signer);
  });
}

std::vector<X509*> Issuers::chain_of(X509* certificate) const {
  std::vector<X509*> chain = {certificate};
  while (chain.size() <= kIssuerChainMax + 1) {
    const auto signer = std::ranges::find_if(
        certificates_, [&](const Certificate& one) { return has_signed(one.get(), chain.back()); });
    if (signer == certificates_.end()) break;
    if (X509_cmp(signer->get(), chain.back()) == 0) return chain;
    chain.push_back(signer->get());
  }
  return {};
}

int Issuers::revoked_issuer(std::span<const std::string> marks) const {
  for (std::size_t i = 1; i < marks.size(); ++i) {
    if (is_listed(revoked_mark(marks[i])) && !was_issued_in_time(marks[i - 1]))
      return static_cast<int>(i);
  }
  return -1;
}

int Issuers::revoked_depth(std::span<const std::string> marks) const {
  return is_listed(revoked_mark(marks.front())) ? 0 : revoked_issuer(marks);
}

int Issuers::revoked_depth(std::span<X509* const> chain) const {
  return revoked_depth(issued_marks(chain));
}

bool Issuers::is_admitted(X509* certificate) const {
  const std::vector<X509*> chain = chain_of(certificate);
  return !chain.empty() && revoked_issuer(issued_marks(chain)) < 0;
}

std::vector<std::string> Issuers::issued_to(NodeId node) const {
  std::vector<std::string> marks;
  const auto add = [&](const std::string& mark) {
    if (is_issued_mark(mark) && node_of_mark(mark) == node) marks.push_back(mark);
  };
  for (const auto& list : lists_) std::ranges::for_each(list->serials, add);
  // A restored record also has the facts of the authority that the lost machines had.
  for (const IssuedFact& one : issued_in(*facts_)) {
    if (trusted_keys_.contains(one.signer)) add(one.mark);
  }
  if (std::ranges::any_of(certificates_, [&](const auto& one) { return is_revoked(one.get()); })) {
    for (const auto& [name, value] : facts_under(*facts_, kValidFacts))
      add(name.substr(kValidFacts.size()));
  }
  for (const Certificate& one : certificates_) {
    if (node_of_issuer(one.get()) == node) marks.push_back(issued_mark(one.get()));
  }
  return marks;
}

std::vector<std::string> Issuers::marks_to_revoke(NodeId node, const X509* shown) const {
  std::vector<std::string> marks = issued_to(node);
  if (shown != nullptr) marks.push_back(issued_mark(shown));
  for (std::string& mark : marks) mark = revoked_mark(std::move(mark));
  return marks;
}

std::vector<std::string> Issuers::entries_of(NodeId node, bool with_others) const {
  std::vector<std::string> entries;
  for (const auto& list : lists_) {
    const X509* const signer = signer_of(list->list.get());
    if (signer == nullptr || is_revoked(signer)) continue;
    const bool is_its = node_of_issuer(signer) == node;
    for (const std::string& serial : list->serials) {
      if (!is_outdated_mark(serial) && (is_its || (with_others && is_issued_mark(serial))))
        entries.push_back(serial);
    }
  }
  return entries;
}

// ---- ca.pem ----

absl::StatusOr<bool> install_issuers(const std::string& directory,
                                     std::span<const Certificate> certificates, SharedFacts facts) {
  if (certificates.empty()) return false;
  auto issuers = Issuers::read(directory, std::move(facts));
  if (!issuers.ok()) return issuers.status();
  std::vector<X509*> added;
  // One may come before the issuer that has signed it.
  for (bool has_added = true; std::exchange(has_added, false);) {
    for (const Certificate& one : certificates) {
      if (node_of_issuer(one.get()) == kNoNode || issuers->has(one.get())) continue;
      if (!issuers->is_admitted(one.get())) continue;
      issuers->add(one.get());
      added.push_back(one.get());
      has_added = true;
    }
  }
  if (added.empty()) return false;
  if (auto status = append_authorities(directory, added); !status.ok()) return status;
  return true;
}

absl::Status append_authorities(const std::string& directory, std::span<X509* const> certificates) {
  const std::string path = directory + "/ca.pem";
  const auto before = read_certificates(path);
  if (!before.ok()) return before.status();
  std::string text;
  for (const Certificate& one : *before) text += pem_of(one.get());
  for (X509* const one : certificates) {
    if (const std::string pem = pem_of(one); text.find(pem) == std::string::npos) text += pem;
  }
  return replace_files({{path, text, 0644}});
}

}  // namespace ringroad::control
