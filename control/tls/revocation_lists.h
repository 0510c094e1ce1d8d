// The revocation lists in a node's crl.pem: which of them count, and when another one replaces one.
//
// A list is signed, so it may come from anybody. Invariant: install_lists() never drops a
// revocation.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "control/tls/certificate.h"
#include "control/tls/trust_file.h"

namespace ringroad::control {

using RevocationLists = std::vector<RevocationList>;

// The authorities in the directory's ca.pem and NAME.pem.
std::vector<Certificate> authorities_in(const std::string& directory, const std::string& name);
// Null: none of them has signed it.
X509* signer_of(X509_CRL* list, const std::vector<Certificate>& authorities);
bool has_signed_list(X509* authority, X509_CRL* list);
// Whether `list` has all entries of `other`, apart from the issued marks of ended certificates.
bool has_entries_of(X509_CRL* list, X509_CRL* other);
// By their CRL numbers, or by their dates if one has no number.
bool is_later(const X509_CRL* list, const X509_CRL* other);
// Whether `list` has all entries of `other`, and is later or has more.
bool supersedes(X509_CRL* list, X509_CRL* other);

// A crl.pem that is a symbolic link belongs to whatever updates its target, such as a kubelet.
// install_lists() keeps the link under this name, so that later updates can still be read.
inline constexpr const char* kLinkedLists = "crl.linked.pem";

// The lists in a file of the directory. None if there is no such file.
absl::StatusOr<RevocationLists> read_lists(const std::string& directory,
                                           const std::string& name = "crl.pem");
// Removes the lists that no authority of the directory's ca.pem or NAME.pem has signed.
void drop_foreign_lists(RevocationLists& lists, const std::string& directory,
                        const std::string& name = "node");
// Writes each of `lists` into the directory's crl.pem if it is from an authority of that node, and
// supersedes what the file has from that authority. The list of a revoked issuer is refused, and
// removed once others have its revocations. Returns whether the file has changed.
absl::StatusOr<bool> install_lists(const std::string& directory, const RevocationLists& lists,
                                   SharedFacts facts = nullptr);

// The roots that the directory's node trusts besides those whose `lists` revoke one of `numbers`,
// each as "NAME, valid until DATE". A revocation does not cover what they have signed. Empty also
// if none of these lists is from an authority of that node.
std::vector<std::string> other_roots(const std::string& directory, const RevocationLists& lists,
                                     const std::vector<std::string>& numbers);
// Likewise, besides the root of the node's own certificate.
std::vector<std::string> other_roots(const std::string& directory);
// The error of a revocation that is incomplete because `who` trusts such a root.
absl::Status trusts_other_root(const std::string& who, const std::string& root);
inline constexpr char kOtherRootsFix[] =
    "finish replacing the CA, so that ca.pem has only the new one on all nodes (manual: "
    "machines.md, Replace the authority)";

// In DER, one after the other: the lists, then the issuers. Equal sets give equal bytes.
std::vector<std::byte> encode_lists(const RevocationLists& lists,
                                    std::span<const Certificate> issuers = {});
// Stops at the first damaged item. `issuers` may be null.
RevocationLists decode_lists(std::span<const std::byte> bytes,
                             std::vector<Certificate>* issuers = nullptr);

}  // namespace ringroad::control
