// Whether a certificate is believed: signed by an authority of ca.pem, strong, valid now, not
// revoked, for both ends of TLS, and of whom it claims to be.
//
// One set of rules for all who ask: TLS handshakes, signatures, beacons, and checks of files.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>

#include "control/tls/certificate.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

// How far two nodes' clocks may differ.
inline constexpr long kClockToleranceSeconds = 300;
// OpenSSL's: keys and signatures of 112 bits and more.
inline constexpr int kSecurityLevel = 2;

// In sentences about time, before what a clock says: "node 1's clock: 2027-03-20 14:05 UTC".
inline constexpr char kClockSays[] = "'s clock: ";

// The sentence without the times after these words: they change every minute.
std::string without_clocks(std::string sentence);

// As sentences name them: "node 3's certificate", and "node 1", whose clock and authorities decide.
struct Parties {
  std::string whose, judge;
  std::string other_clock;  // "node 3's clock: 2027-03-20 14:05 UTC"; empty: not known
};
// `clock` is that of the certificate's node, as it says: "2027-03-20 14:05 UTC"; or empty.
Parties nodes_as_parties(NodeId whose, NodeId judge, const std::string& clock = "");

struct Verdict {
  std::string fault;           // a sentence on what is wrong, with its mend; empty: nothing
  int error = X509_V_OK;       // by which TLS tells it the other end
  Certificate first_to_end{};  // of the authorities that it leads to; null: unknown

  // An authority that is believed has taken it back, or an authority between them.
  bool is_revoked() const { return error == X509_V_ERR_CERT_REVOKED; }
  // TLS does not even show it.
  bool is_weak() const {
    return error == X509_V_ERR_CA_KEY_TOO_SMALL || error == X509_V_ERR_CA_MD_TOO_WEAK;
  }
};

class Issuers;
// The issuers and trust facts by which a store judges, besides its lists. Any thread may replace
// them, once the store has had its first. A store without any returns null.
void set_issuers(X509_STORE* believed, std::shared_ptr<const Issuers> issuers);
std::shared_ptr<const Issuers> issuers_of(const X509_STORE* believed);

// Judges a certificate of `uri`, which a node or a person may have. `believed` has the authorities,
// of which none needs to be a root, and their revocation lists. `others`, which may be null, lead
// from the certificate to an authority. Any thread may call it.
Verdict judge_certificate(X509_STORE* believed, X509* certificate, STACK_OF(X509) * others,
                          const Parties& parties, const std::string& uri);

}  // namespace ringroad::control
