// Lets a new machine fetch its first certificate, by a secret that somebody carries there.
//
// A secret is good for one certificate of one node, within an hour; an invitation anew replaces it.
// It is kept in memory only, so none outlives the process. One thread's.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/tls/certificate.h"

namespace ringroad::control {

inline constexpr Nanos kInvitationLasts = seconds(3'600);

// Where certificates are signed: the folder of ca.pem and ca.key, and the cluster's name.
struct Issuer {
  std::string directory, cluster;
  std::string own{};  // the folder of the signing node's own certificate
};

class Joining {
 public:
  struct Invitation {
    std::string secret;
    std::string authority;  // hex_hash() of it, by which the new machine knows whom to believe
  };
  // Errors are for people, here and below.
  absl::StatusOr<Invitation> invite(const Issuer& issuer, NodeId node, Nanos now);

  struct Joined {
    // In PEM. The lists are the authority's and those of the signing node; empty: there are none.
    std::string certificate, authority, revocations;
    std::string above;  // see AuthorityFolder::above_pem()
  };
  // `request` is make_request()'s. Anybody may have sent both. Only a certificate uses the secret
  // up.
  absl::StatusOr<Joined> join(const Issuer& issuer, const std::string& secret,
                              const std::string& request, Nanos now);

 private:
  struct Open {
    std::string secret;
    Nanos ends;
  };
  std::map<NodeId, Open> open_;
};

// SHA-256 of a certificate, in hexadecimal.
std::string hex_hash(const X509* certificate);
// Whether the first has this hex_hash(), and each other one has signed the one before it.
bool lead_up_from(const std::vector<Certificate>& authorities, const std::string& hash);
// Asks for a certificate for this key: a signing request that names nobody, in base64. Empty:
// OpenSSL refuses.
std::string make_request(EVP_PKEY* key);

}  // namespace ringroad::control
