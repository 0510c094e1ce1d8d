#include "control/tls/removal_plan.h"

#include <map>
#include <set>

#include "control/tls/remote_peer.h"
#include "control/tls/renewal.h"

namespace ringroad::control {
namespace {

// The marks that the node's unrevoked issuing keys have published, in their lists or as facts. A
// list also has marks that it has taken over from others. The value is null if there is no fact.
using Published = std::map<std::string, const IssuedFact*>;

Published published_by(const Issuers& issuers, NodeId node, const std::set<std::string>& keys,
                       const std::vector<IssuedFact>& issued) {
  Published published;
  for (const std::string& mark : issuers.entries_of(node, false)) {
    if (is_issued_mark(mark)) published[mark] = nullptr;
  }
  for (const IssuedFact& one : issued) {
    if (one.mark.empty() || is_outdated_mark(one.mark)) continue;
    if (keys.contains(one.signer) || published.contains(one.mark)) published[one.mark] = &one;
  }
  return published;
}

bool may_be_of_person(const std::string& mark, const IssuedFact* fact,
                      const std::set<std::string>& keys) {
  if (fact == nullptr) return node_of_mark(mark) == kNoNode && !has_ended(mark);
  const std::string kind = parse_uri(fact->uri).value_or(CertificateName{}).kind;
  return keys.contains(fact->signer) && fact->ends >= now_text() &&
         (kind == "operator" || kind == "viewer" || kind == "client");
}

}  // namespace

RemovalPlan plan_removal(const Issuers& issuers, const std::string& cluster, NodeId node,
                         bool keeps_access, bool revokes_people) {
  std::set<std::string> valid, revoked, all_keys, its_keys;
  for (const Certificate& one : issuers.certificates()) {
    all_keys.insert(key_id_of(one.get()));
    if (node_of_issuer(one.get()) != node) continue;
    revoked.insert(revoked_fact(issued_mark(one.get())));
    if (!issuers.is_revoked(one.get())) its_keys.insert(key_id_of(one.get()));
  }

  const std::vector<IssuedFact> issued = issued_in(issuers.facts());
  if (!keeps_access) {
    for (const std::string& mark : issuers.issued_to(node)) revoked.insert(revoked_fact(mark));
  }
  for (const IssuedFact& one : issued) {
    const bool is_access = one.uri == uri_for(Purpose::kNode, cluster, node) ||
                           one.uri == uri_for(Purpose::kGateway, cluster, node);
    if (is_access ? keeps_access : one.uri != issuer_uri(cluster, node)) continue;
    if (!one.mark.empty()) revoked.insert(revoked_fact(one.mark));
    // The list of a single authority has serial numbers.
    if (!all_keys.contains(one.signer)) revoked.insert(revoked_fact(one.signer, one.serial));
  }

  RemovalPlan plan;
  for (const auto& [mark, fact] : published_by(issuers, node, its_keys, issued)) {
    if (!issuers.is_listed(revoked_mark(mark)) && may_be_of_person(mark, fact, its_keys)) {
      plan.people.push_back(fact != nullptr ? RemovalPlan::Issued{fact->uri, fact->ends}
                                            : RemovalPlan::Issued{"", end_of_mark(mark)});
      if (revokes_people) revoked.insert(revoked_fact(mark));
    }
    // Also what is revoked: an earlier issuing key of this node is part of other nodes' chains.
    valid.insert(valid_fact(mark));
  }
  plan.facts.assign(valid.begin(), valid.end());
  plan.facts.insert(plan.facts.end(), revoked.begin(), revoked.end());
  return plan;
}

}  // namespace ringroad::control
