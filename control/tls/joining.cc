#include "control/tls/joining.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <span>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "control/core/summary.h"
#include "control/tls/authority_folder.h"
#include "control/tls/signing_request.h"
#include "dataplane/base/hex.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kSecretBytes = 16, kIdBytes = 4, kTokensMax = 256;

absl::StatusOr<AuthorityFolder> open_authority(const Issuer& issuer) {
  if (!issuer.directory.empty())
    return AuthorityFolder::open_for_node(issuer.directory, issuer.own);
  return absl::FailedPreconditionError(
      "this node signs no certificates; fix: ask the node whose configuration names the "
      "authority's directory in /security/tls/issuer");
}

// Without these, the new machine would believe who was revoked.
absl::StatusOr<std::string> revocations_of(const Issuer& issuer) {
  std::string text;
  for (const std::string& folder : {issuer.directory, issuer.own}) {
    if (folder.empty()) continue;
    const auto lists = read_lists(folder);
    if (!lists.ok()) return lists.status();
    for (const RevocationList& list : *lists) {
      const std::string pem = pem_of(list.get());
      if (text.find(pem) == std::string::npos) text += pem;
    }
  }
  return text;
}

// Moves out of `rest` what a token for `named` vouches for: the authorities above that one, from
// the bottom up, and then the issuers below any of these, each after its signer.
std::vector<X509*> take_vouched(X509* named, std::vector<X509*>& rest) {
  std::vector<X509*> vouched = {named};
  const auto take = [&](const auto& is_next) {
    const auto next = std::ranges::find_if(rest, is_next);
    if (next == rest.end()) return false;
    vouched.push_back(*next);
    rest.erase(next);
    return true;
  };
  while (take([&](X509* one) { return has_signed(one, vouched.back()); })) continue;
  for (std::size_t i = 0; i < vouched.size();) {
    X509* const signer = vouched[i];
    if (!take([&](X509* one) { return has_signed(signer, one) && node_of_issuer(one) != kNoNode; }))
      ++i;
  }
  return vouched;
}

// The issuers that an inviting node sends. Its ca.pem has them in the order of their arrival.
struct SentIssuers {
  Certificate own;
  std::vector<X509*> vouched, foreign;
};

SentIssuers issuers_to_send(const AuthorityFolder& authority) {
  SentIssuers sent;
  if (authority.issuers().empty()) return sent;
  for (const Certificate& one : authority.issuers().certificates()) {
    if (X509_cmp(one.get(), authority.certificate()) != 0) sent.foreign.push_back(one.get());
  }
  sent.own = certificate_in(authority.authority_pem());
  if (sent.own != nullptr) sent.vouched = take_vouched(sent.own.get(), sent.foreign);
  return sent;
}

absl::StatusOr<Joining::Joined> answer_with(const Issuer& issuer, const AuthorityFolder& authority,
                                            X509* certificate) {
  auto revocations = revocations_of(issuer);
  if (!revocations.ok()) return revocations.status();
  Joining::Joined joined{.certificate = authority.identity_pem(certificate),
                         .authority = authority.authority_pem(),
                         .revocations = *std::move(revocations),
                         .above = authority.above_pem(),
                         .node = node_of(uri_of(certificate), issuer.cluster)};
  const SentIssuers sent = issuers_to_send(authority);
  for (X509* const one : sent.vouched) joined.issuers += pem_of(one);
  for (X509* const one : sent.foreign) joined.issuers += pem_of(one);
  return joined;
}

// Dates do not count, and neither does a signer that was revoked meanwhile: the token vouches.
absl::Status check_old(const Issuer& issuer, const AuthorityFolder& authority, X509* old,
                       NodeId node) {
  auto known = read_certificates(issuer.own + "/ca.pem");
  if (!known.ok()) return known.status();
  const auto signs = [old](const Certificate& one) { return has_signed(one.get(), old); };
  const bool is_ours = std::ranges::any_of(*known, signs) ||
                       (!authority.is_issuer() && authority.number_of(old).ok());
  if (node == kNoNode || !is_ours) {
    return absl::PermissionDeniedError(
        "this machine has a node of another cluster than the token is for");
  }
  const auto is_revoked = authority.is_issuer() ? authority.issuers().is_revoked(old)
                                                : authority.has_revoked(node, old);
  if (!is_revoked.value_or(false)) return is_revoked.status();
  return absl::UnauthenticatedError(
      absl::StrCat("the certificate of node ", node.value,
                   " was revoked; fix: ringroad deploy destroy, then join again"));
}

bool is_same(const std::string& a, const std::string& b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string id_of(const std::string& secret) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), hash.data());
  return hex_of(hash).substr(0, 2 * kIdBytes);
}

bool was_certified(const AuthorityFolder& authority, NodeId node) {
  return authority.has_signed_for(node) || !authority.issuers().issued_to(node).empty();
}

}  // namespace

absl::StatusOr<Joining::Invitation> Joining::invite(const Issuer& issuer, NodeId node, Nanos now) {
  std::erase_if(tokens_, [node](const Token& token) { return token.node == node; });
  return add(issuer, {.secret = {}, .ends = now + kInvitationLasts, .node = node}, now);
}

absl::StatusOr<Joining::Invitation> Joining::invite_member(const Issuer& issuer,
                                                           std::uint64_t first_members, Nanos now) {
  return add(issuer,
             {.secret = {},
              .ends = now + kInvitationLasts,
              .node = kNoNode,
              .first_members = first_members},
             now);
}

absl::StatusOr<Joining::Invitation> Joining::add(const Issuer& issuer, Token token, Nanos now) {
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  std::array<unsigned char, kSecretBytes> bytes{};
  if (RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) != 1) {
    return absl::InternalError(absl::StrCat("no random bytes: ", take_openssl_error()));
  }
  const std::string secret = hex_of(bytes);
  token.secret = secret;
  if (tokens_.size() == kTokensMax) {
    const auto useless =
        std::ranges::find_if(tokens_, [now](const Token& one) { return !one.can_admit(now); });
    if (useless == tokens_.end()) {
      return absl::ResourceExhaustedError(
          absl::StrCat("this node has its limit of ", kTokensMax,
                       " unused tokens; fix: withdraw one that ringroad token list shows, or wait "
                       "until one expires"));
    }
    tokens_.erase(useless);
  }
  tokens_.push_back(std::move(token));
  return Invitation{
      .secret = secret, .authority = hex_hash(authority->certificate()), .id = id_of(secret)};
}

std::vector<Joining::Unused> Joining::unused(Nanos now) const {
  std::vector<Unused> found;
  for (const Token& token : tokens_) {
    if (!token.can_admit(now)) continue;
    found.push_back({.id = id_of(token.secret),
                     .ends = token.ends,
                     .node = token.first_members == 0 ? token.node : kNoNode});
  }
  return found;
}

bool Joining::withdraw(std::string_view id) {
  const auto found = std::ranges::find_if(tokens_, [id](const Token& token) {
    return !token.is_withdrawn && !token.is_used() && id_of(token.secret) == id;
  });
  if (found == tokens_.end()) return false;
  found->is_withdrawn = true;
  return true;
}

absl::StatusOr<Joining::Token*> Joining::find(const std::string& secret, const std::string& request,
                                              Nanos now, PrivateKey& key, bool also_spent) {
  const auto refuse = [](const char* why) {
    return absl::PermissionDeniedError(
        absl::StrCat("this token ", why, "; fix: get another one, by the command that printed it"));
  };
  const auto found = std::ranges::find_if(
      tokens_, [&](const Token& token) { return is_same(token.secret, secret); });
  if (found == tokens_.end())
    return refuse("is unknown: it is mistyped, replaced, or from before a restart of the node");
  if (found->is_withdrawn) return refuse("was withdrawn");
  if (now >= found->ends) return refuse("has expired: it is older than an hour");
  std::string bytes;
  if (!absl::Base64Unescape(request, &bytes)) {
    return absl::InvalidArgumentError("what was sent is no signing request in base64");
  }
  auto requested = requested_key(std::as_bytes(std::span(bytes)), "");
  if (!requested.ok()) return requested.status();
  key = *std::move(requested);
  if ((found->is_used() && !(also_spent && found->is_spent)) ||
      (found->key != nullptr && EVP_PKEY_eq(found->key.get(), key.get()) != 1)) {
    return refuse("is used already");
  }
  return &*found;
}

absl::StatusOr<Joining::Token*> Joining::find_of_member(const std::string& secret,
                                                        const std::string& request, Nanos now,
                                                        PrivateKey& key) {
  auto found = find(secret, request, now, key);
  if (!found.ok() || (*found)->first_members != 0) return found;
  return absl::PermissionDeniedError(
      "this token is for ringroad cert join; fix: one of ringroad invite");
}

// The token by which this key has got an id, for a join that it has not finished; or null.
const Joining::Token* Joining::earlier_of(const EVP_PKEY* key, Nanos now) const {
  for (const Token& token : tokens_ | std::views::reverse) {
    if (token.node == kNoNode || token.first_members == 0 || now >= token.ends) continue;
    if (!token.is_spent && EVP_PKEY_eq(token.key.get(), key) == 1) return &token;
  }
  return nullptr;
}

// The token whose id this request gets again; or null.
const Joining::Token* Joining::known_of(const Issuer& issuer, const Token& token,
                                        const EVP_PKEY* key, Nanos now) const {
  if (token.node != kNoNode) return &token;
  const Token* const earlier = earlier_of(key, now);
  const bool is_wanted =
      earlier != nullptr && (issuer.wanted == kNoNode || issuer.wanted == earlier->node);
  return is_wanted ? earlier : nullptr;
}

// Never a first member's id: with an empty log, that node could found a second cluster. An unused
// id is the first choice, then a revoked one, and last one that still has a valid certificate.
absl::StatusOr<NodeId> Joining::choose_id(const Issuer& issuer, const AuthorityFolder& authority,
                                          const Token& token, Nanos now) const {
  std::uint64_t taken = issuer.taken | token.first_members;
  for (const Token& other : tokens_) {
    if (other.node == kNoNode || now >= other.ends) continue;
    taken |= node_bit(other.node);
  }
  if (issuer.wanted != kNoNode) {
    if (!has_node(taken, issuer.wanted) && !was_certified(authority, issuer.wanted))
      return issuer.wanted;
    return absl::AlreadyExistsError(absl::StrCat("node id ", issuer.wanted.value,
                                                 " is or was in use; fix: choose another one"));
  }
  NodeId revoked = kNoNode, reused = kNoNode;
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    if ((taken & node_bit(NodeId{id})) != 0) continue;
    if (!issuer.reuses_ids && was_certified(authority, NodeId{id})) continue;
    const auto numbers = authority.numbers_of(NodeId{id});
    const std::vector<std::string> marks = authority.issuers().issued_to(NodeId{id});
    if ((!numbers.ok() || numbers->empty()) && marks.empty()) return NodeId{id};
    const auto is_void = [&](const std::string& mark) {
      return has_ended(mark) || authority.issuers().is_listed(revoked_mark(mark));
    };
    const bool is_revoked = marks.empty() ? authority.has_revoked(NodeId{id}).value_or(false)
                                          : std::ranges::all_of(marks, is_void);
    NodeId& choice = is_revoked ? revoked : reused;
    if (choice == kNoNode) choice = NodeId{id};
  }
  if (revoked != kNoNode) return revoked;
  if (reused != kNoNode) return reused;
  return absl::FailedPreconditionError("all 64 node ids are in use");
}

absl::StatusOr<Joining::Joined> Joining::join(const Issuer& issuer, const std::string& secret,
                                              const std::string& request, Nanos now,
                                              bool as_member) {
  PrivateKey key;
  const auto found =
      as_member ? find_of_member(secret, request, now, key) : find(secret, request, now, key);
  if (!found.ok()) return found.status();
  Token& token = **found;
  if (!as_member && token.first_members != 0) {
    return absl::PermissionDeniedError(
        "this token is for ringroad join; fix: one of ringroad cert invite N");
  }
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  const Token* const known = known_of(issuer, token, key.get(), now);
  const auto node = known != nullptr ? known->node : choose_id(issuer, *authority, token, now);
  if (!node.ok()) return node.status();
  if (issuer.wanted != kNoNode && issuer.wanted != *node) {
    return absl::PermissionDeniedError(
        absl::StrCat("this token has been used for node ", node->value, "; fix: get another one"));
  }
  if (auto status = check_not_revoked(*authority, as_member ? known : nullptr); !status.ok())
    return status;
  const auto certificate = authority->certify_newcomer(key.get(), node_uri(issuer.cluster, *node));
  if (!certificate.ok()) return certificate.status();
  auto joined = answer_with(issuer, *authority, certificate->get());
  if (!joined.ok()) return joined;
  token.node = *node;
  token.key = std::move(key);
  token.mark = issued_mark(certificate->get());
  joined->first_members = token.first_members;
  return joined;
}

absl::StatusOr<NodeId> Joining::next_id(const Issuer& issuer, const std::string& secret,
                                        const std::string& request, Nanos now) {
  PrivateKey key;
  const auto token = find_of_member(secret, request, now, key);
  if (!token.ok()) return token.status();
  if (known_of(issuer, **token, key.get(), now) != nullptr) return kNoNode;
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  auto node = choose_id(issuer, *authority, **token, now);
  return !node.ok() || authority->is_issuer() ? node : kNoNode;
}

absl::Status Joining::check_not_revoked(const AuthorityFolder& authority, const Token* token) {
  if (token == nullptr || token->mark.empty()) return absl::OkStatus();
  const bool is_revoked = authority.is_issuer()
                              ? authority.issuers().is_listed(revoked_mark(token->mark))
                              : authority.has_revoked(token->node).value_or(true);
  return is_revoked ? absl::PermissionDeniedError("the certificate of this key was revoked")
                    : absl::OkStatus();
}

absl::StatusOr<NodeId> Joining::replaced_by(const Issuer& issuer, const std::string& secret,
                                            const std::string& request, Nanos now) {
  PrivateKey key;
  const auto token = find_of_member(secret, request, now, key);
  if (!token.ok()) return token.status();
  const auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  const Token* const known = (*token)->key != nullptr ? *token : earlier_of(key.get(), now);
  if (auto status = check_not_revoked(*authority, known); !status.ok()) return status;
  // The machine would refuse the answer, after the old member has been removed.
  if (!issuers_to_send(*authority).foreign.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the inviting node also trusts another CA; fix: ", kOtherRootsFix));
  }
  return known == nullptr ? kNoNode : known->replaces;
}

absl::Status Joining::replace(const std::string& secret, const std::string& request, NodeId node,
                              Nanos now, bool keeps_id) {
  PrivateKey key;
  const auto found = find_of_member(secret, request, now, key);
  if (!found.ok()) return found.status();
  Token& token = **found;
  token.replaces = node;
  token.key = std::move(key);
  if (!keeps_id || !may_inherit(secret, node)) return absl::OkStatus();
  token.node = node;
  token.mark.clear();
  return absl::OkStatus();
}

absl::StatusOr<Joining::Joined> Joining::readmit(const Issuer& issuer, const std::string& secret,
                                                 const std::string& request, X509* old, Nanos now,
                                                 absl::FunctionRef<absl::Status(NodeId)> check) {
  PrivateKey key;
  const auto token = find_of_member(secret, request, now, key);
  if (!token.ok()) return token.status();
  auto authority = open_authority(issuer);
  if (!authority.ok()) return authority.status();
  if (EVP_PKEY_eq(X509_get0_pubkey(old), key.get()) != 1) {
    (void)take_openssl_error();
    return absl::PermissionDeniedError("the old certificate is for another key");
  }
  const NodeId node = node_of(uri_of(old), issuer.cluster);
  if (auto status = check_old(issuer, *authority, old, node); !status.ok()) return status;
  if (auto status = check(node); !status.ok()) return status;
  authority->sign_for_holder_of({&old, 1});
  const auto certificate = authority->certify(key.get(), node_uri(issuer.cluster, node));
  if (!certificate.ok()) return certificate.status();
  auto joined = answer_with(issuer, *authority, certificate->get());
  if (!joined.ok()) return joined;
  (*token)->key = std::move(key);
  (*token)->is_spent = true;
  joined->first_members = (*token)->first_members;
  return joined;
}

void Joining::spend(NodeId node) {
  for (Token& token : tokens_) {
    if (token.node == node && token.first_members != 0) token.is_spent = true;
  }
}

bool Joining::may_inherit(const std::string& secret, NodeId node) const {
  return std::ranges::any_of(tokens_, [&](const Token& token) {
    return is_same(token.secret, secret) && !has_node(token.first_members, node);
  });
}

bool Joining::knows(const std::string& secret) const {
  return std::ranges::any_of(tokens_,
                             [&](const Token& token) { return is_same(token.secret, secret); });
}

absl::StatusOr<NodeId> Joining::member_of(const std::string& secret, const std::string& request,
                                          Nanos now, bool also_spent) {
  PrivateKey key;
  const auto found = find(secret, request, now, key, also_spent);
  if (!found.ok()) return found.status();
  if (!(*found)->mark.empty()) return (*found)->node;
  return absl::PermissionDeniedError("this token has fetched no certificate yet");
}

std::string hex_hash(const X509* certificate) { return hex_of(hash_of(certificate)); }

bool lead_up_from(const std::vector<Certificate>& authorities, const std::string& hash) {
  if (authorities.empty() || hex_hash(authorities.front().get()) != hash) return false;
  std::vector<X509*> rest;
  for (const Certificate& one : std::span(authorities).subspan(1)) rest.push_back(one.get());
  take_vouched(authorities.front().get(), rest);
  return rest.empty();
}

std::string make_request(EVP_PKEY* key) {
  const std::vector<std::byte> request = make_signing_request(key, "");
  return absl::Base64Escape(
      absl::string_view(reinterpret_cast<const char*>(request.data()), request.size()));
}

}  // namespace ringroad::control
