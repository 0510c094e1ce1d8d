#include "control/core/certificate_facts.h"

#include "absl/strings/str_cat.h"

namespace ringroad::control {

std::string renewal_fix(const CertificateFacts& facts, NodeId node) {
  if (facts.deploy_program.empty()) {
    return absl::StrCat("ringroad cert renew DIR --nodes ", node.value,
                        ", where DIR has the authority, then copy DIR/node-", node.value, " to ",
                        facts.directory);
  }
  return absl::StrCat("get a token by ", facts.deploy_program, " invite on ",
                      facts.do_voters_issue ? "a voter" : "the machine that has the authority",
                      ", then run here: ", facts.deploy_program, " join", facts.deploy_option);
}

std::string describe_no_issuer(const CertificateFacts& facts) {
  return absl::StrCat(
      "no running node can renew certificates or admit machines, and this node's ends on ",
      facts.valid_until,
      "; fix: ", facts.do_voters_issue ? "start a voter" : "start the node that has the authority",
      ", or see \"When no node can issue\" in machines.md");
}

std::vector<std::string> describe(const CertificateFacts& facts, NodeId node) {
  std::vector<std::string> sentences;
  if (!facts.fault.empty()) {
    sentences.push_back(absl::StrCat(
        "its certificate's files are wrong, and those read before stay in force: ", facts.fault));
  }
  if (facts.is_expired || facts.expires_soon) {
    sentences.push_back(absl::StrCat(
        "its certificate ", facts.is_expired ? "expired" : "expires", " on ", facts.valid_until,
        facts.is_expired ? ", so its links end with their secrets" : "",
        "; fix: ", renewal_fix(facts, node)));
  }
  if (!facts.valid_from.empty()) {
    sentences.push_back(
        absl::StrCat("its certificate is valid only from ", facts.valid_from,
                     ", since a clock was or is wrong; fix: set the clock. If that is right, ",
                     renewal_fix(facts, node)));
  }
  if (!facts.gateway_ends.empty()) {
    sentences.push_back(absl::StrCat(
        "the certificate of its gateway ", facts.has_gateway_ended ? "expired" : "expires", " on ",
        facts.gateway_ends,
        "; fix: replace gateway.pem and gateway.key in /gateway/tls/directory. The node does that "
        "itself if the certificate is from the cluster's authority, and it may write there"));
  }
  if (!facts.authority_ends.empty()) {
    sentences.push_back(absl::StrCat(
        "the authority of its certificate ", facts.has_authority_expired ? "expired" : "expires",
        " on ", facts.authority_ends,
        ", and all that it signed with it; fix: make another authority by ringroad cert create "
        "NEW, add NEW/ca/ca.pem to the ca.pem of every node, then replace their certificates"));
  }
  if (!facts.list_ended.empty()) {
    sentences.push_back(absl::StrCat(
        "its revocation list was due to be replaced on ", facts.list_ended,
        " and is still used; fix: ringroad cert revoke --ca DIR/ca, where DIR has the authority, "
        "then copy DIR/ca/crl.pem to ",
        facts.directory));
  }
  return sentences;
}

}  // namespace ringroad::control
