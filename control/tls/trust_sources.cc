#include "control/tls/trust_sources.h"

#include <algorithm>

#include "control/tls/issuers.h"
#include "control/tls/issuing.h"
#include "dataplane/config/config.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// Adds the entries of the lists that authorities other than issuers have signed.
void add_serials(TrustFacts& facts, const std::vector<Certificate>& authorities,
                 const RevocationLists& lists) {
  for (const RevocationList& list : lists) {
    const X509* const signer = signer_of(list.get(), authorities);
    if (signer == nullptr || node_of_issuer(signer) != kNoNode) continue;
    const std::string key = key_id_of(signer);
    for (const std::string& serial : serials_in(list.get())) facts[revoked_fact(key, serial)];
  }
}

}  // namespace

void add_facts_of_lists(TrustFacts& facts, const std::string& directory,
                        const RevocationLists& lists) {
  if (lists.empty()) return;
  const std::vector<Certificate> authorities = authorities_in(directory, "node");
  add_serials(facts, authorities, lists);

  // All lists are judged by the facts from before, so two issuers can revoke each other at once.
  Issuers issuers(std::make_shared<const TrustFacts>(facts));
  for (const Certificate& one : authorities) issuers.add(one.get());
  const auto is_revoked = [&](const X509* one) {
    return facts.contains(revoked_fact(issued_mark(one)));
  };
  const auto count_revoked = [&] {
    return std::ranges::count_if(issuers.certificates(),
                                 [&](const Certificate& one) { return is_revoked(one.get()); });
  };
  std::vector<std::pair<X509*, X509_CRL*>> counted;
  for (const RevocationList& list : lists) {
    X509* const signer = signer_of(list.get(), authorities);
    if (signer == nullptr || !issuers.has(signer) || is_revoked(signer)) continue;
    counted.emplace_back(signer, list.get());
    issuers.add(list.get());
  }
  std::erase_if(counted, [&](const auto& one) { return !issuers.is_admitted(one.first); });

  const auto revoked_before = count_revoked();
  for (const auto& [signer, list] : counted) {
    for (const std::string& entry : serials_in(list)) {
      if (is_issued_mark(entry)) continue;
      facts[is_revoked_mark(entry) ? revoked_fact(entry) : revoked_fact(key_id_of(signer), entry)];
    }
  }
  if (count_revoked() == revoked_before) return;
  for (const auto& [signer, list] : counted) {
    if (is_revoked(signer)) continue;
    for (const std::string& entry : serials_in(list)) {
      if (is_issued_mark(entry) && !is_outdated_mark(entry)) facts[valid_fact(entry)];
    }
  }
}

// Credentials::read() and the gateway report the files that cannot be read.
void add_facts_of_files(TrustFacts& facts, const NodeConfig& config) {
  const std::string& directory = config.security.tls_directory;
  if (const auto lists = read_lists(directory); lists.ok()) {
    add_facts_of_lists(facts, directory, *lists);
  }
  const GatewayConfig& gateway = config.gateway;
  if (!gateway.listen.empty() && gateway.tls_enabled && gateway.tls_directory != directory) {
    if (const auto lists = read_lists(gateway.tls_directory); lists.ok()) {
      add_serials(facts, authorities_in(gateway.tls_directory, "gateway"), *lists);
    }
  }
  const auto issuers = Issuers::read(directory, std::make_shared<const TrustFacts>(facts));
  if (!issuers.ok()) return;
  for (const Certificate& one : issuers->certificates()) {
    const std::string name = cat(kIssuerFacts, issued_mark(one.get()));
    if (!facts.contains(name) && issuers->is_admitted(one.get())) facts[name] = pem_of(one.get());
  }
}

void add_fact_of_node(TrustFacts& facts, const PeerCertificate& node,
                      std::span<const Certificate> authorities) {
  X509* const own = node.own.get();
  IssuedFact fact{.mark = issued_mark(own),
                  .signer = {},
                  .serial = serial_of(own),
                  .uri = uri_of(own),
                  .ends = time_text(X509_get0_notAfter(own))};
  if (facts.contains(fact.as_fact().first)) return;
  std::vector<X509*> signers;
  for (const Certificate& one : authorities) signers.push_back(one.get());
  for (int i = 0; i < sk_X509_num(node.others.get()); ++i) {  // -1 of none
    signers.push_back(sk_X509_value(node.others.get(), i));
  }
  const auto signer =
      std::ranges::find_if(signers, [own](X509* one) { return has_signed(one, own); });
  if (signer == signers.end()) return;
  fact.signer = key_id_of(*signer);
  facts.insert(fact.as_fact());
}

absl::StatusOr<SharedFacts> read_node_facts(const NodeConfig& config) {
  auto facts = read_trust(trust_files_of(config));
  const bool has_certificate = config.security.tls_enabled || !config.control.remote_listen.empty();
  if (!has_certificate && absl::IsPermissionDenied(facts.status())) facts = TrustFacts{};
  if (!facts.ok()) return facts.status();
  add_facts_of_files(*facts, config);
  return std::make_shared<const TrustFacts>(*std::move(facts));
}

}  // namespace ringroad::control
