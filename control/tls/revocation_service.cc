#include "control/tls/revocation_service.h"

#include <algorithm>
#include <memory>
#include <set>

#include "control/core/summary.h"
#include "control/tls/authority_folder.h"
#include "control/tls/credentials.h"
#include "control/tls/peer_certificates.h"
#include "control/tls/trust_sources.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr Nanos kRefreshInterval = seconds(60);  // while no file changes

absl::StatusOr<AuthorityFolder> authority_of(const NodeConfig& config,
                                             SharedFacts facts = nullptr) {
  if (config.security.tls_issuer.empty()) return absl::NotFoundError("this node has no authority");
  return AuthorityFolder::open_for_node(config.security.tls_issuer, config.security.tls_directory,
                                        std::move(facts));
}

PeerCertificate shown_by(const NodeConfig& config, NodeId peer) {
  auto peers =
      read_peer_certificates(peer_certificates_file(config.host.socket), config.cluster_name);
  return std::move(peers[peer]);
}

// Whether no authority in ca.pem has signed any certificate of the peer's chain.
bool is_of_former_authority(const PeerCertificate& peer, const std::string& directory) {
  const auto trusted = read_certificates(directory + "/ca.pem");
  if (!trusted.ok() || peer.own == nullptr) return false;
  std::vector<X509*> chain = {peer.own.get()};
  for (int i = 0; i < sk_X509_num(peer.others.get()); ++i) {
    chain.push_back(sk_X509_value(peer.others.get(), i));
  }
  return std::ranges::none_of(*trusted, [&](const Certificate& authority) {
    return std::ranges::any_of(chain, [&](X509* one) { return has_signed(authority.get(), one); });
  });
}

}  // namespace

bool can_revoke(const NodeConfig& config, NodeId node) {
  const auto authority = authority_of(config);
  return authority.ok() && node_of_issuer(authority->certificate()) != node;
}

Certificate certificate_of(const NodeConfig& config, NodeId node) {
  if (node == config.local_node.node_id) {
    auto own = read_certificates(config.security.tls_directory + "/node.pem");
    return own.ok() ? std::move(own->front()) : nullptr;
  }
  return shown_by(config, node).own;
}

Certificate certificate_to_revoke(const NodeConfig& config, NodeId node) {
  const bool is_void =
      node != config.local_node.node_id &&
      is_of_former_authority(shown_by(config, node), config.security.tls_directory);
  return is_void ? nullptr : certificate_of(config, node);
}

absl::StatusOr<std::vector<std::string>> revoke_as_issuer(const NodeConfig& config, NodeId node) {
  const auto authority = authority_of(config);
  if (!authority.ok()) return authority.status();
  return authority->revoke_node(node, certificate_to_revoke(config, node).get());
}

// ---- the facts ----

void RevocationService::add_facts(absl::FunctionRef<void(TrustFacts&)> add) {
  TrustFacts facts = *facts_;
  add(facts);
  if (facts.size() != facts_->size()) facts_ = std::make_shared<const TrustFacts>(std::move(facts));
}

void RevocationService::learn(TrustFacts more, Nanos now) {
  refresh(now);  // a list in crl.pem counts only until its issuer is revoked
  std::erase_if(more, [this](const auto& fact) {
    return !is_fact_name(fact.first) || facts_->contains(fact.first);
  });
  if (more.empty()) return;
  add_facts([&](TrustFacts& facts) { facts.merge(more); });
  files_seen_.clear();
}

void RevocationService::note_peers(std::shared_ptr<const SharedPeers> peers) {
  new_peers_ = std::move(peers);
}

// An offline authority publishes nothing, so only the nodes know which certificates are in use.
void RevocationService::record_nodes() {
  const auto peers = std::exchange(new_peers_, nullptr);
  const std::vector<Certificate> authorities =
      authorities_in(config_.security.tls_directory, "node");
  const PeerCertificate own{.own = certificate_of(config_, config_.local_node.node_id),
                            .others = {}};
  add_facts([&](TrustFacts& facts) {
    if (own.own != nullptr && node_of(uri_of(own.own.get()), config_.cluster_name) != kNoNode) {
      add_fact_of_node(facts, own, authorities);
    }
    if (peers == nullptr) return;
    for (const auto& [node, shown] : *peers) add_fact_of_node(facts, *shown, authorities);
  });
}

void RevocationService::store_facts() {
  if (facts_->size() == stored_count_) return;
  const std::vector<std::string> files = trust_files_of(config_);
  // A file that cannot be read may have further facts, and must stay.
  auto stored = read_trust(files);
  if (stored.ok()) add_facts([&](TrustFacts& facts) { facts.merge(*stored); });
  storing_ = stored.ok() ? write_trust(files, *facts_) : stored.status();
  if (storing_.ok()) stored_count_ = facts_->size();
}

void RevocationService::install_recorded_issuers() {
  const std::string& directory = config_.security.tls_directory;
  std::set<std::string> installed;
  for (const Certificate& one : authorities_in(directory, "node")) {
    installed.insert(cat(kIssuerFacts, issued_mark(one.get())));
  }
  std::vector<Certificate> missing;
  for (const auto& [name, pem] : facts_under(*facts_, kIssuerFacts)) {
    Certificate one = installed.contains(name) ? nullptr : certificate_in(pem);
    if (one != nullptr) missing.push_back(std::move(one));
  }
  check(install_issuers(directory, missing, facts_).status());
}

std::vector<std::string> RevocationService::warnings() const {
  std::vector<std::string> warnings;
  if (!storing_.ok()) {
    warnings.push_back(cat("it cannot store its revocations, and would forget some at a restart: ",
                           message_of(storing_), "; fix: let the node read and write that file"));
  }
  if (list_bytes_ > kListBytesMax) {
    warnings.push_back(
        cat("its revocation lists have more than ", kListBytesMax >> 20,
            " MiB, so it does not pass them on; fix: copy crl.pem to each node, or replace the "
            "authority"));
  }
  return warnings;
}

// ---- the files ----

std::string RevocationService::files_seen() const {
  const SecurityConfig& security = config_.security;
  return stamp_of_files(security.tls_directory,
                        {"ca.pem", "node.pem", "crl.pem", kLinkedLists, kTrustFile}) +
         stamp_of_files(config_.gateway.tls_directory, {"crl.pem"}) +
         (security.tls_issuer.empty()
              ? ""
              : stamp_of_files(security.tls_issuer, {"crl.pem", "issued.txt"}));
}

// Credentials::read() reports a crl.pem that cannot be read.
void RevocationService::refresh(Nanos now) {
  const std::string& directory = config_.security.tls_directory;
  if (const std::string seen = files_seen(); now >= next_refresh_ || seen != files_seen_) {
    next_refresh_ = now + kRefreshInterval;
    files_seen_ = seen;
    auto stored = read_trust(trust_files_of(config_));
    storing_ = stored.status();
    stored_count_ = stored.ok() ? stored->size() : 0;
    add_facts([&](TrustFacts& facts) {
      if (stored.ok()) facts.merge(*stored);
      add_facts_of_files(facts, config_);
    });
    if (config_.security.tls_enabled) refresh_lists(directory);
    record_nodes();
  } else if (new_peers_ != nullptr) {
    record_nodes();
  }
  store_facts();
}

void RevocationService::refresh_lists(const std::string& directory) {
  install_recorded_issuers();
  const auto linked = read_lists(directory, kLinkedLists);
  if (check(linked.status()) && !linked->empty()) check(install(*linked));
  check(update_from_authority(read_lists(directory).value_or(RevocationLists{})));
  auto lists = read_lists(directory);
  if (!lists.ok()) return;
  drop_foreign_lists(*lists, directory);
  const auto issuers = Issuers::read(directory, facts_);
  if (!issuers.ok()) return;
  std::vector<std::byte> bytes = encode_lists(*lists, issuers->certificates());
  list_bytes_ = bytes.size();
  exchange_.set_lists(std::move(bytes));
}

// The authority may come from a backup, and then lacks entries that the nodes' lists have.
absl::Status RevocationService::update_from_authority(const RevocationLists& others) {
  const std::string& issuer = config_.security.tls_issuer;
  if (issuer.empty()) return absl::OkStatus();
  auto lists = read_lists(issuer);
  if (!lists.ok()) return lists.status();
  const auto authority = authority_of(config_, facts_);
  // Without lists nothing is missed, and a node without its issuing key is about to get one.
  const bool is_harmless =
      (lists->empty() && others.empty()) || absl::IsFailedPrecondition(authority.status());
  if (!authority.ok()) return is_harmless ? absl::OkStatus() : authority.status();
  add_facts([&](TrustFacts& facts) { authority->add_issued_facts(facts); });
  if (auto status = authority->update_list(others); !status.ok()) return status;
  lists = read_lists(issuer);
  return lists.ok() ? install(*lists) : lists.status();
}

// A new issuer may have signed one of the lists, and a list may admit one of the issuers.
absl::Status RevocationService::install(const RevocationLists& lists,
                                        std::span<const Certificate> issuers) {
  const std::string& directory = config_.security.tls_directory;
  absl::Status status;
  for (bool is_first = true;; is_first = false) {
    const auto has_issuers = install_issuers(directory, issuers, facts_);
    status = has_issuers.status();
    if (!has_issuers.ok() || (!*has_issuers && !is_first)) break;
    const auto has_lists = install_lists(directory, lists, facts_);
    status = has_lists.status();
    if (!has_lists.value_or(false)) break;
    outbox_.log([](Log& log) { log.info("revocation list installed"); });
  }
  // A list also counts if it lacks earlier entries, or if crl.pem cannot be written.
  add_facts([&](TrustFacts& facts) {
    add_facts_of_files(facts, config_);
    add_facts_of_lists(facts, directory, lists);
  });
  return status;
}

// ---- the peers ----

void RevocationService::send_lists(Nanos now) {
  if (!standing_.is_attached || !config_.security.tls_enabled) return;
  for (const PeerConfig& peer : config_.cluster_nodes) {
    const NodeId node = peer.node_id;
    outbox_.send(node, exchange_.poll_message(node, now));
    if (!exchange_.is_overdue(node) || has_node(overdue_, node)) continue;
    overdue_ |= node_bit(node);
    outbox_.log([node](Log& log) {
      log.warning(
          "a node does not acknowledge the revocation list; fix: upgrade it, or copy crl.pem to it",
          {{"node", node.value}});
    });
  }
}

bool RevocationService::on_message(NodeId from, std::span<const std::byte> message) {
  if (const NodeId node = read_revoke_request(message); node != kNoNode) {
    on_request(from, node);
    return true;
  }
  bool is_whole = false;
  outbox_.send(from, exchange_.on_message(from, message, [&](std::span<const std::byte> bytes) {
    std::vector<Certificate> issuers;
    const RevocationLists lists = decode_lists(bytes, &issuers);
    check(update_from_authority(lists));
    is_whole = true;
    return check(install(lists, issuers));
  }));
  return is_whole;
}

// A node may have itself revoked. A member may also ask for a node that is no member, except in the
// Byzantine mode, where it may be lying. On a plain link anybody can claim to be any node.
void RevocationService::on_request(NodeId from, NodeId node) {
  if (!can_revoke(config_, node)) return;
  const bool is_byzantine = config_.consensus.mode == ConsensusMode::kByzantine;
  const std::uint64_t members = is_byzantine ? 0 : standing_.members;
  const bool is_allowed = from == node || (has_node(members, from) && !has_node(members, node));
  if (!is_allowed || config_.security.accept_plain) {
    check(absl::PermissionDeniedError(
        cat("node ", from.value, " may not have node ", node.value,
            " revoked; fix: on this machine, run ringroad cluster remove ", node.value)));
  } else if (check(revoke_as_issuer(config_, node).status())) {
    outbox_.log([node, from](Log& log) {
      log.info("certificates revoked", {{"node", node.value}, {"asked by", from.value}});
    });
  }
}

// Logs a failure, unless it is the same as the one before.
bool RevocationService::check(const absl::Status& status) {
  if (status.ok()) return true;
  const std::string fault(status.message());
  if (std::exchange(fault_, fault) != fault) {
    outbox_.log([fault](Log& log) {
      log.warning("the revocation list was not updated", {{"reason", fault}});
    });
  }
  return false;
}

}  // namespace ringroad::control
