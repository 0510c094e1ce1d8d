// Lets a new machine fetch its first certificate, by a secret that somebody carries there.
//
// A secret is good for one certificate of one node, within an hour; an invitation anew replaces it.
// The secret for a new member names no node: that gets a free id, and may then be added to
// consensus. It may repeat both requests with the same key, since a reply can be lost.
// That secret also serves a member that returns with an expired certificate.
// It is kept in memory only, so none outlives the process. One thread's.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "control/tls/authority_folder.h"
#include "control/tls/certificate.h"

namespace ringroad::control {

inline constexpr Nanos kInvitationLasts = seconds(3'600);

// Where certificates are signed: the folder of ca.pem and ca.key, and the cluster's name.
struct Issuer {
  std::string directory, cluster;
  std::string own{};        // the folder of the signing node's own certificate
  std::uint64_t taken = 0;  // a mask of the node ids in use
  NodeId wanted{};          // the id that a new member asks for; kNoNode: any
  bool reuses_ids = true;   // whether a new member may get the id of an earlier one
};

class Joining {
 public:
  struct Invitation {
    std::string secret;
    std::string authority;  // hex_hash() of it, by which the new machine knows whom to believe
    std::string id;         // names the token without disclosing it: 8 hex digits of a hash
  };
  // Errors are for people, here and below. Two codes have a meaning of their own. Unauthenticated:
  // the machine's old node cannot return. AlreadyExists: Issuer::wanted is or was in use.
  absl::StatusOr<Invitation> invite(const Issuer& issuer, NodeId node, Nanos now);
  // `first_members` is the mask of the nodes that founded the cluster, and is not 0.
  absl::StatusOr<Invitation> invite_member(const Issuer& issuer, std::uint64_t first_members,
                                           Nanos now);

  // A token that can still admit a machine.
  struct Unused {
    std::string id;
    Nanos ends;
    NodeId node;  // of cert invite; else kNoNode
  };
  std::vector<Unused> unused(Nanos now) const;
  // False: no token has this id, or it has been used or withdrawn.
  bool withdraw(std::string_view id);

  struct Joined {
    // In PEM. The lists are the authority's and those of the signing node; empty: there are none.
    std::string certificate, authority, revocations;
    std::string above;  // see AuthorityFolder::above_pem()
    NodeId node;
    std::uint64_t first_members = 0;
    std::string issuers{};  // all of issuers.h, in PEM
  };
  // `request` is make_request()'s. Anybody may have sent both. Only a certificate uses the secret
  // up.
  absl::StatusOr<Joined> join(const Issuer& issuer, const std::string& secret,
                              const std::string& request, Nanos now, bool as_member = false);
  // The id that join() would choose for a new member now. kNoNode: the request has one already.
  absl::StatusOr<NodeId> next_id(const Issuer& issuer, const std::string& secret,
                                 const std::string& request, Nanos now);
  // The member that the machine of this request replaces. kNoNode: none. Fails if the machine was
  // revoked, or would refuse this node's authorities.
  absl::StatusOr<NodeId> replaced_by(const Issuer& issuer, const std::string& secret,
                                     const std::string& request, Nanos now);
  // From now on the secret is for that machine, which gets the id of `node` if it may have it.
  absl::Status replace(const std::string& secret, const std::string& request, NodeId node,
                       Nanos now, bool keeps_id = true);
  // A new certificate for the key of `old`, which may have expired. `check` may refuse its node.
  absl::StatusOr<Joined> readmit(const Issuer& issuer, const std::string& secret,
                                 const std::string& request, X509* old, Nanos now,
                                 absl::FunctionRef<absl::Status(NodeId)> check);
  // Whether the machine of this secret may get that member's id. Never a first member's.
  bool may_inherit(const std::string& secret, NodeId node) const;
  bool knows(const std::string& secret) const;
  // The new member that has used this secret, with the key of this request. With
  // `also_spent`, it is found after spend() too.
  absl::StatusOr<NodeId> member_of(const std::string& secret, const std::string& request, Nanos now,
                                   bool also_spent = false);
  // Its node has become a member. Once that is removed, the secret must not bring it back.
  void spend(NodeId node);

 private:
  struct Token {
    std::string secret;
    Nanos ends;
    NodeId node;                      // of a new member: none until it is used
    std::uint64_t first_members = 0;  // 0: for a certificate only
    PrivateKey key = {};              // the public key that has used it
    bool is_spent = false, is_withdrawn = false;
    NodeId replaces{};
    std::string mark{};  // the issued mark of its latest certificate; empty: it has got none

    bool is_used() const { return key != nullptr && (first_members == 0 || is_spent); }
    bool can_admit(Nanos now) const { return now < ends && !is_withdrawn && !is_used(); }
  };
  absl::StatusOr<Invitation> add(const Issuer& issuer, Token token, Nanos now);
  // Also returns the request's key.
  absl::StatusOr<Token*> find(const std::string& secret, const std::string& request, Nanos now,
                              PrivateKey& key, bool also_spent = false);
  absl::StatusOr<NodeId> choose_id(const Issuer& issuer, const AuthorityFolder& authority,
                                   const Token& token, Nanos now) const;
  static absl::Status check_not_revoked(const AuthorityFolder& authority, const Token* token);
  const Token* known_of(const Issuer& issuer, const Token& token, const EVP_PKEY* key,
                        Nanos now) const;
  const Token* earlier_of(const EVP_PKEY* key, Nanos now) const;
  absl::StatusOr<Token*> find_of_member(const std::string& secret, const std::string& request,
                                        Nanos now, PrivateKey& key);

  std::deque<Token> tokens_;  // the latest ones, also if used or expired
};

// SHA-256 of a certificate, in hexadecimal.
std::string hex_hash(const X509* certificate);
// Whether the first has this hex_hash(), and each other one is above it in its chain, or is an
// issuer below one of that chain. The others may have any order.
bool lead_up_from(const std::vector<Certificate>& authorities, const std::string& hash);
// Asks for a certificate for this key: a signing request that names nobody, in base64. Empty:
// OpenSSL refuses.
std::string make_request(EVP_PKEY* key);

}  // namespace ringroad::control
