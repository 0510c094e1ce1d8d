// The folder of a cluster's authority, where certificates are signed and revoked:
//
//   ca.pem, ca.key   the authority; its key can speak for every node. If it is none of its own
//                    making, those that lead from it to a root may follow in ca.pem
//   issued.txt       a line for each certificate that was signed: number, end, URI, and "joined"
//                    if it is the first of a machine that has come with a token. Then follow
//                    mark=MARK (issuers.h), and after=MARK for the chain of whoever has asked
//   crl.pem          its revocation list; missing until one is needed. Lists of others may follow
//   pending          instead of all these: the node gets its issuing key when it becomes a voter
//
// A certificate is written down before it leaves. So a node can be revoked with all it has, also
// what it got without anybody's doing.
#pragma once

#include <string>
#include <vector>

#include "control/tls/issuers.h"
#include "control/tls/issuing.h"
#include "control/tls/revocation_lists.h"

namespace ringroad::control {

class AuthorityFolder {
 public:
  static absl::StatusOr<AuthorityFolder> open(const std::string& directory);
  // For the node whose own files are in `node_directory`. Fails for an issuer that they do not
  // admit. For `facts`, see facts_for().
  static absl::StatusOr<AuthorityFolder> open_for_node(const std::string& directory,
                                                       const std::string& node_directory,
                                                       SharedFacts facts = nullptr);
  // Makes directory and authority where there is none. With `issuer`, that is the first issuer of
  // issuers.h, for that node.
  static absl::StatusOr<AuthorityFolder> open_or_make(const std::string& directory,
                                                      const std::string& cluster,
                                                      NodeId issuer = kNoNode);
  // Replaces what the directory has by a new issuer. `chain` leads from it to the root.
  static absl::Status replace(const std::string& directory, std::span<X509* const> chain,
                              EVP_PKEY* key);

  // Whether each voter has an authority of its own.
  bool is_issuer() const { return node_of_issuer(certificate()) != kNoNode; }
  // After open_for_node(): the node's facts, issuers and lists, and this one's list as it was then.
  const Issuers& issuers() const { return issuers_; }
  // The number of authorities above this one.
  std::size_t depth() const { return depth_; }
  // What is signed from now on is for the holder of the first certificate of this chain. It is
  // revoked when the chain turns out to be.
  void sign_for_holder_of(std::span<X509* const> chain) { after_ = issued_marks(chain); }
  // Whether Ringroad has made it. Any other may be trusted for hosts outside the cluster.
  bool is_own_making() const;

  // As issue_certificate() and certify_key().
  absl::StatusOr<Identity> issue(const std::string& uri, int days = kCertificateDays,
                                 std::span<const std::string> hosts = {}) const;
  absl::StatusOr<Certificate> certify(EVP_PKEY* key, const std::string& uri,
                                      int days = kCertificateDays,
                                      std::span<const std::string> hosts = {}) const;
  absl::StatusOr<Certificate> certify_issuer(EVP_PKEY* key, const std::string& cluster,
                                             NodeId node) const;
  // For a machine that joins. Revoked certificates of earlier machines with its id do not count
  // against it.
  absl::StatusOr<Certificate> certify_newcomer(EVP_PKEY* key, const std::string& uri) const;

  // The cluster of the certificate that was signed last; empty: none was.
  std::string cluster() const;
  // The numbers of all certificates signed for a node that have not expired.
  absl::StatusOr<std::vector<std::string>> numbers_of(NodeId node) const;
  // Whether it has ever signed one for that node.
  bool has_signed_for(NodeId node) const;
  // How many certificates for `uri` end on the same day as one that is signed now.
  std::size_t signed_today(const std::string& uri) const;
  // Whether one of these is revoked, since the latest machine joined as that node. `shown` is a
  // further one, or null.
  absl::StatusOr<bool> has_revoked(NodeId node, const X509* shown = nullptr) const;
  // Adds an issued/ fact for each certificate that it has signed, and that has not expired.
  void add_issued_facts(TrustFacts& facts) const;
  // The entry that revokes a certificate; an error when this authority cannot revoke it.
  absl::StatusOr<std::string> number_of(X509* certificate) const;
  // Adds numbers to the revocation list, perhaps none, and dates it anew. Returns its text.
  absl::StatusOr<std::string> revoke(const std::vector<std::string>& numbers, int days) const;
  // Revokes all certificates of a node, and returns their numbers. `shown` is the one that it uses,
  // or null: an authority from a backup has no record of the latest ones.
  absl::StatusOr<std::vector<std::string>> revoke_node(NodeId node, X509* shown) const;
  // Signs the list again if it is soon out of date, or if one of `others` is from this authority
  // and is later or has further entries. It takes those over. It also adds what it can of the
  // node's facts, and an issuer adds its marks.
  absl::Status update_list(const RevocationLists& others) const;

  const X509* certificate() const { return authority_.certificate.get(); }
  std::string authority_pem() const { return pem_of(authority_.certificate.get()); }
  // The certificates of ca.pem that lead from the authority to a root, in that order; empty: none
  // does. A node needs them in its ca.pem to see that one of them has revoked the authority.
  const std::string& above_pem() const { return above_; }
  // The text of node.pem, or of a person's: the certificate, and what leads from it to a root.
  std::string identity_pem(X509* certificate) const { return pem_of(certificate) + between_; }

 private:
  AuthorityFolder(std::string directory, Identity authority)
      : directory_(std::move(directory)), authority_(std::move(authority)) {}
  std::string path(const char* name) const { return directory_ + "/" + name; }
  struct Lists {
    RevocationList own;  // null: there is none
    std::string others;  // in PEM
  };
  absl::StatusOr<Lists> revocations() const;
  struct Issued {
    std::string number, end, uri;  // ends sort as time passes
    bool has_joined = false;
    std::string mark{};
    std::vector<std::string> after{};
  };
  absl::StatusOr<std::vector<Issued>> issued() const;
  absl::Status write_down(const X509* certificate, const std::string& uri) const;
  absl::StatusOr<std::vector<std::string>> numbers_of(NodeId node, bool since_join) const;
  absl::StatusOr<std::vector<std::string>> entries_to_revoke(NodeId node, X509* shown) const;
  absl::StatusOr<std::vector<std::string>> missing_entries(X509_CRL* own) const;
  std::vector<std::string> entries_for_facts() const;
  absl::StatusOr<std::string> sign_list(std::vector<std::string> numbers, int days,
                                        X509_CRL* other) const;

  std::string directory_;
  Identity authority_;
  std::string between_;  // the authority and others, without roots; empty: it is one
  std::string above_;
  std::size_t depth_ = 0;
  Issuers issuers_;
  std::vector<std::string> after_;
};

// Replaces a node's or, by its name, a person's certificate and key. The certificate goes first, as
// it is read first: so hardly any reader meets two that don't belong together, and one that does
// keeps what it had.
absl::Status replace_identity(const std::string& directory, const std::string& certificate_pem,
                              EVP_PKEY* key, const std::string& name = "node");

}  // namespace ringroad::control
