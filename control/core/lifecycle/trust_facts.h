// What the cluster's record and the reconciler know about certificates. control/tls supplies these
// values, and acts on them. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace ringroad::control {

// Facts that are only ever added, as values by name. A name is one of the prefixes below and an id
// of printable characters without spaces. A value has at most 2 KB.
using TrustFacts = std::map<std::string, std::string>;

// The certificate with this id is refused. No value.
inline constexpr std::string_view kRevokedFacts = "revoked/";
// This certificate stays valid although its issuer is revoked. No value. It is always stored before
// the revocation that makes it necessary.
inline constexpr std::string_view kValidFacts = "valid/";
// The certificate of an issuing key, in PEM.
inline constexpr std::string_view kIssuerFacts = "issuer/";
// Who has issued this certificate of a person, client or gateway, and to whom.
inline constexpr std::string_view kIssuedFacts = "issued/";

// The certificates that a node obtains and renews.
enum class CertificateKind : std::uint8_t { kNode, kIssuer, kGateway };

// The state of this node's own certificates.
struct RenewalFacts {
  bool is_node_due = false;       // its certificate is old, not valid yet, or has the wrong signer
  bool is_gateway_due = false;    // likewise, or its gateway has none
  bool lacks_issuer_key = false;  // voters issue in this cluster, and this node cannot
  bool can_issue = false;
};

}  // namespace ringroad::control
