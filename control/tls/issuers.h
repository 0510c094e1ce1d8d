// The issuers of a cluster in which each voter has its own issuing key.
//
// An issuer is an authority whose certificate names spiffe://CLUSTER/issuer/N. The first one is the
// root. Each later one is signed by an earlier one, so a client needs only the root to verify any
// node or gateway. Nodes keep all issuers in ca.pem, and one revocation list of each in crl.pem.
//
// An issuer's list has *marks* among its serial numbers. A mark has 20 bytes:
//
//   kind 1, node id 1, day on which the certificate ends 2, SHA-256 of its signed part 16
//
//   revoked   the certificate is refused, whichever issuer has signed it
//   issued    the certificate stays valid when the issuer that has signed it is revoked
//
// Each issuer marks all that it signs as issued. The issuer that revokes another one takes over
// that one's marks. Later lists of the revoked issuer are refused, so its key admits nobody else.
// The trust facts (trust_file.h) have the same marks, and count whatever the lists say later.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "control/tls/certificate.h"
#include "control/tls/trust_file.h"

namespace ringroad::control {

// The longest chain of issuers. A handshake has to carry it.
inline constexpr std::size_t kIssuerChainMax = 64;
// The most issuers in a cluster's life. Each node keeps and sends them all.
inline constexpr std::size_t kIssuersMax = 512;

std::string issuer_uri(const std::string& cluster, NodeId node);
// The node whose issuing key this certificate has; kNoNode: it is no issuer.
NodeId node_of_issuer(const X509* certificate);

// Marks are hexadecimal, like serial_of(). These two return the mark of that kind.
std::string issued_mark(const X509* certificate);
std::string revoked_mark(const X509* certificate);
bool is_issued_mark(const std::string& serial);
bool is_revoked_mark(const std::string& serial);
std::vector<std::string> issued_marks(std::span<X509* const> chain);
// The following take an issued mark.
std::string revoked_mark(std::string mark);
// kNoNode for a person, client or gateway.
NodeId node_of_mark(const std::string& mark);
std::string end_of_mark(const std::string& mark);  // "2027-03-20"
// Whether its certificate has ended, more than `days` ago.
bool has_ended(const std::string& mark, int days = 0);
// Whether `serial` is an issued mark that no list needs any more, even where a clock is far off.
bool is_outdated_mark(const std::string& serial);

// Issuers, their lists and the trust facts, and what follows from them. Any thread may use a const
// one.
class Issuers {
 public:
  Issuers() = default;
  explicit Issuers(SharedFacts facts) : facts_(std::move(facts)) {}
  // From the directory's ca.pem and crl.pem. For `facts`, see facts_for().
  static absl::StatusOr<Issuers> read(const std::string& directory, SharedFacts facts = nullptr);
  // The same issuers and lists.
  Issuers with_facts(SharedFacts facts) const;
  const TrustFacts& facts() const { return *facts_; }

  // Both take a reference. Of an authority that is no issuer, only the key's id is kept.
  void add(X509* certificate);
  void add(X509_CRL* list);

  bool empty() const { return certificates_.empty(); }
  std::span<const Certificate> certificates() const { return certificates_; }
  bool has(const X509* issuer) const;
  // Whether the facts or the lists have this revoked mark.
  bool is_listed(const std::string& mark) const;
  // Whether it is in the list of an issuer that the facts have not revoked.
  bool is_in_lists(const std::string& serial) const;
  bool is_revoked(const X509* certificate) const;

  // The certificate and the issuers above it, up to a root. Empty: they do not lead to one.
  std::vector<X509*> chain_of(X509* certificate) const;
  // The index of the certificate in `chain` whose revocation voids the first one; -1: none.
  int revoked_depth(std::span<X509* const> chain) const;
  // Likewise for a chain of issued marks.
  int revoked_depth(std::span<const std::string> marks) const;
  // Whether it leads to a root, and no revoked issuer has signed a link of that chain too late.
  bool is_admitted(X509* certificate) const;
  bool may_issue(X509* issuer) const { return is_admitted(issuer) && !is_revoked(issuer); }

  // Whether the issuer whose name the list has is revoked.
  bool is_of_revoked(const X509_CRL* list) const;
  // The issued marks of a node's certificates and issuers, under the present authorities.
  std::vector<std::string> issued_to(NodeId node) const;
  // The entries that end a node's access. `shown` is the certificate that it uses, or null.
  std::vector<std::string> marks_to_revoke(NodeId node, const X509* shown) const;
  // What the list that revokes the node takes over: all entries of the node's issuers, and the
  // issued marks of the others, which somebody else may be revoking at the same time.
  std::vector<std::string> entries_of(NodeId node, bool with_others = true) const;

 private:
  struct List {
    RevocationList list;
    std::set<std::string> serials;
  };
  const X509* signer_of(const X509_CRL* list) const;
  bool was_issued_in_time(const std::string& mark) const;
  int revoked_issuer(std::span<const std::string> marks) const;

  std::vector<Certificate> certificates_;
  std::set<std::string> trusted_keys_;  // key_id_of() each authority
  std::vector<std::shared_ptr<const List>> lists_;
  SharedFacts facts_ = std::make_shared<const TrustFacts>();
};

// Appends to the directory's ca.pem those of `certificates` that its issuers have admitted. Returns
// whether the file has changed.
absl::StatusOr<bool> install_issuers(const std::string& directory,
                                     std::span<const Certificate> certificates,
                                     SharedFacts facts = nullptr);
// Appends those that the file lacks, without any check.
absl::Status append_authorities(const std::string& directory, std::span<X509* const> certificates);

}  // namespace ringroad::control
