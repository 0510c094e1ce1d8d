// Derives trust facts from the lists and certificates that a node has verified itself.
#pragma once

#include <span>
#include <string>

#include "control/tls/revocation_lists.h"
#include "control/tls/trust_file.h"

namespace ringroad::control {

// Adds the revocations of those `lists` that an authority of the directory has signed. A list does
// not count if `facts` have revoked its issuer. When an issuer is revoked here, all that the other
// issuers have published so far becomes valid/.
void add_facts_of_lists(TrustFacts& facts, const std::string& directory,
                        const RevocationLists& lists);
// Adds the facts of the node's own ca.pem and crl.pem, and of its gateway's list.
void add_facts_of_files(TrustFacts& facts, const NodeConfig& config);
// Adds the issued/ fact of a node's certificate, if one of `authorities` or its chain signed it.
void add_fact_of_node(TrustFacts& facts, const PeerCertificate& node,
                      std::span<const Certificate> authorities);

// All that the node with this configuration knows, for programs other than its control process.
absl::StatusOr<SharedFacts> read_node_facts(const NodeConfig& config);

}  // namespace ringroad::control
