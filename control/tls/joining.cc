#include "control/tls/joining.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <span>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "control/tls/authority_folder.h"
#include "control/tls/signing_request.h"
#include "dataplane/base/hex.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kSecretBytes = 16;

absl::StatusOr<AuthorityFolder> open_authority(const Issuer& issuer) {
  if (!issuer.directory.empty()) return AuthorityFolder::open(issuer.directory);
  return absl::FailedPreconditionError(
      "this node signs no certificates; mend: ask the node whose configuration names the "
      "authority's folder in /security/tls/issuer");
}

// Without these, the new machine would believe who was revoked.
absl::StatusOr<std::string> revocations_of(const Issuer& issuer) {
  std::string text;
  for (const std::string& folder : {issuer.directory, issuer.own}) {
    if (folder.empty()) continue;
    const auto lists = read_revocations(folder + "/crl.pem");
    if (absl::IsNotFound(lists.status())) continue;
    if (!lists.ok()) return lists.status();
    for (const RevocationList& list : *lists) {
      const std::string pem = pem_of(list.get());
      if (text.find(pem) == std::string::npos) text += pem;
    }
  }
  return text;
}

bool is_same(const std::string& a, const std::string& b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace

absl::StatusOr<Joining::Invitation> Joining::invite(const Issuer& issuer, NodeId node, Nanos now) {
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  std::array<unsigned char, kSecretBytes> bytes{};
  if (RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) != 1) {
    return absl::InternalError(absl::StrCat("no random bytes: ", take_openssl_error()));
  }
  const std::string secret = hex_of(bytes);
  open_[node] = {.secret = secret, .ends = now + kInvitationLasts};
  return Invitation{.secret = secret, .authority = hex_hash(authority->certificate())};
}

absl::StatusOr<Joining::Joined> Joining::join(const Issuer& issuer, const std::string& secret,
                                              const std::string& request, Nanos now) {
  std::erase_if(open_, [&](const auto& entry) { return now >= entry.second.ends; });
  const auto found = std::ranges::find_if(
      open_, [&](const auto& entry) { return is_same(entry.second.secret, secret); });
  if (found == open_.end()) {
    return absl::PermissionDeniedError(
        "this token is used, older than an hour, or from before a restart; mend: another one, from "
        "ringroad cert invite N on the machine that signs");
  }
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  std::string bytes;
  if (!absl::Base64Unescape(request, &bytes)) {
    return absl::InvalidArgumentError("what was sent is no signing request in base64");
  }
  const auto key = requested_key(std::as_bytes(std::span(bytes)), "");
  if (!key.ok()) return key.status();
  auto revocations = revocations_of(issuer);
  if (!revocations.ok()) return revocations.status();
  const auto certificate = authority->certify(key->get(), node_uri(issuer.cluster, found->first));
  if (!certificate.ok()) return certificate.status();
  open_.erase(found);
  return Joined{.certificate = authority->identity_pem(certificate->get()),
                .authority = authority->authority_pem(),
                .revocations = *std::move(revocations),
                .above = authority->above_pem()};
}

std::string hex_hash(const X509* certificate) { return hex_of(hash_of(certificate)); }

bool lead_up_from(const std::vector<Certificate>& authorities, const std::string& hash) {
  for (std::size_t i = 1; i < authorities.size(); ++i) {
    if (!has_signed(authorities[i].get(), authorities[i - 1].get())) return false;
  }
  return !authorities.empty() && hex_hash(authorities.front().get()) == hash;
}

std::string make_request(EVP_PKEY* key) {
  const std::vector<std::byte> request = make_signing_request(key, "");
  return absl::Base64Escape(
      absl::string_view(reinterpret_cast<const char*>(request.data()), request.size()));
}

}  // namespace ringroad::control
