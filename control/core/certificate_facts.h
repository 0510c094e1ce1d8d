// How long the files serve with which a node proves who it is, and what a person has to do about
// it. Pure: control/tls reads the files and the clock.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::control {

struct CertificateFacts {
  std::string directory;
  std::string fault;  // why changed files are not used; empty: they are
  // When it ends, or its authority before it: seconds since 1970; 0: there is no certificate.
  std::int64_t expiry = 0;
  std::string valid_until;    // likewise in words: "2027-03-20 14:05 UTC"
  bool is_expired = false;    // no other node believes it any more
  bool is_old = false;        // two thirds of its life are over: time to renew it
  bool expires_soon = false;  // the last quarter of its life has begun
  std::string list_ended;     // when the revocation list was due to be replaced; or empty
  // When an authority that it leads to ends, if that is soon; or empty.
  std::string authority_ends{};
  bool has_authority_expired = false;
  std::string valid_from{};    // if that is still ahead; or empty
  std::string gateway_ends{};  // when the gateway's certificate ends, if that is soon; or empty
  bool has_gateway_ended = false;
  bool do_voters_issue = false;
  bool has_issuer_setting = false;  // /security/tls/issuer: the cluster renews by itself
  // For a node of init or join: the program that manages it, and what its commands need to find it.
  std::string deploy_program{}, deploy_option{};
  std::vector<std::string> warnings{};  // anything else about trust that needs a person

  bool is_believed() const { return !is_expired && !has_authority_expired && valid_from.empty(); }
  bool is_fine() const {
    return fault.empty() && is_believed() && !expires_soon && list_ended.empty() &&
           authority_ends.empty() && gateway_ends.empty();
  }
};

// A sentence for each thing that is wrong, without the node's name, with its mend.
std::vector<std::string> describe(const CertificateFacts& facts, NodeId node);
// The fix for a certificate that other nodes refuse, or soon will.
std::string renewal_fix(const CertificateFacts& facts, NodeId node);
// The sentence for a cluster in which no running node can sign certificates.
std::string describe_no_issuer(const CertificateFacts& facts);

}  // namespace ringroad::control
