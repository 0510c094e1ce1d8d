#include "control/tls/revocation_service.h"

#include <algorithm>
#include <memory>

#include "control/core/summary.h"
#include "control/tls/authority_folder.h"
#include "control/tls/credentials.h"
#include "control/tls/peer_certificates.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr Nanos kRefreshInterval = seconds(60);  // while no file changes

absl::StatusOr<AuthorityFolder> authority_of(const NodeConfig& config) {
  if (config.security.tls_issuer.empty()) return absl::NotFoundError("this node has no authority");
  return AuthorityFolder::open_for_node(config.security.tls_issuer, config.security.tls_directory);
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

void RevocationService::set_config(const NodeConfig& config) { config_ = config; }

std::string RevocationService::files_seen() const {
  const SecurityConfig& security = config_.security;
  return stamp_of_files(security.tls_directory, {"ca.pem", "crl.pem", kLinkedLists}) +
         (security.tls_issuer.empty()
              ? ""
              : stamp_of_files(security.tls_issuer, {"crl.pem", "issued.txt"}));
}

void RevocationService::tick(Nanos now) {
  if (now >= next_refresh_ || files_seen() != files_seen_) refresh(now);
  if (!channel_.is_attached()) return;
  for (const PeerConfig& peer : config_.cluster_nodes) {
    const NodeId node = peer.node_id;
    send(node, exchange_.poll_message(node, now));
    if (!exchange_.is_overdue(node) || has_node(overdue_, node)) continue;
    overdue_ |= node_bit(node);
    log_.warning(
        "a node does not acknowledge the revocation list; fix: upgrade it, or copy crl.pem to it",
        {{"node", node.value}});
  }
}

// Credentials::read() reports a crl.pem that cannot be read.
void RevocationService::refresh(Nanos now) {
  const std::string& directory = config_.security.tls_directory;
  next_refresh_ = now + kRefreshInterval;
  files_seen_ = files_seen();
  const auto linked = read_lists(directory, kLinkedLists);
  if (check(linked.status()) && !linked->empty()) check(install(*linked));
  if (const auto own = read_lists(directory); own.ok()) check(update_from_authority(*own));
  auto lists = read_lists(directory);
  if (!lists.ok()) return;
  drop_foreign_lists(*lists, directory);
  const auto issuers = Issuers::read(directory);
  if (issuers.ok()) exchange_.set_lists(encode_lists(*lists, issuers->certificates()));
}

// The authority may come from a backup, and then lacks entries that the nodes' lists have.
absl::Status RevocationService::update_from_authority(const RevocationLists& others) {
  const std::string& issuer = config_.security.tls_issuer;
  if (issuer.empty()) return absl::OkStatus();
  auto lists = read_lists(issuer);
  if (!lists.ok()) return lists.status();
  const auto authority = authority_of(config_);
  // Without lists nothing is missed, and a node without its issuing key is about to get one.
  const bool is_harmless =
      (lists->empty() && others.empty()) || absl::IsFailedPrecondition(authority.status());
  if (!authority.ok()) return is_harmless ? absl::OkStatus() : authority.status();
  if (auto status = authority->update_list(others); !status.ok()) return status;
  lists = read_lists(issuer);
  return lists.ok() ? install(*lists) : lists.status();
}

// A new issuer may have signed one of the lists, and a list may admit one of the issuers.
absl::Status RevocationService::install(const RevocationLists& lists,
                                        std::span<const Certificate> issuers) {
  const std::string& directory = config_.security.tls_directory;
  for (bool is_first = true;; is_first = false) {
    const auto has_issuers = install_issuers(directory, issuers);
    if (!has_issuers.ok() || (!*has_issuers && !is_first)) return has_issuers.status();
    has_changed_ = has_changed_ || *has_issuers;
    const auto has_lists = install_lists(directory, lists);
    if (!has_lists.value_or(false)) return has_lists.status();
    has_changed_ = true;
    log_.info("revocation list installed");
  }
}

void RevocationService::on_message(NodeId from, std::span<const std::byte> message, Nanos now) {
  bool may_have_news = false;
  if (const NodeId node = read_revoke_request(message); node != kNoNode) {
    on_request(from, node);
    may_have_news = true;
  }
  send(from, exchange_.on_message(from, message, [&](std::span<const std::byte> bytes) {
    std::vector<Certificate> issuers;
    const RevocationLists lists = decode_lists(bytes, &issuers);
    check(update_from_authority(lists));
    may_have_news = check(install(lists, issuers));
    return may_have_news;
  }));
  if (may_have_news) tick(now);
}

// A node may have itself revoked. A member may also ask for a node that is no member, except in the
// Byzantine mode, where it may be lying. On a plain link anybody can claim to be any node.
void RevocationService::on_request(NodeId from, NodeId node) {
  if (!can_revoke(config_, node)) return;
  const auto report = std::make_unique<NodeReport>();
  const bool knows_members = channel_.read_report(*report) && !report->consensus.byzantine.is_on;
  const std::uint64_t members = knows_members ? report->consensus.members : 0;
  const bool is_allowed = from == node || (has_node(members, from) && !has_node(members, node));
  if (!is_allowed || config_.security.accept_plain) {
    check(absl::PermissionDeniedError(cat(
        "node ", from.value, " may not have node ", node.value,
        " revoked; fix: on this machine, run ringroad cluster remove ", node.value, " --revoke")));
  } else if (check(revoke_as_issuer(config_, node).status())) {
    log_.info("certificates revoked", {{"node", node.value}, {"asked by", from.value}});
  }
}

// Logs a failure, unless it is the same as the one before.
bool RevocationService::check(const absl::Status& status) {
  if (status.ok()) return true;
  const std::string fault(status.message());
  if (std::exchange(fault_, fault) != fault) {
    log_.warning("the revocation list was not updated", {{"reason", fault}});
  }
  return false;
}

// A lost message is sent again.
void RevocationService::send(NodeId peer, std::span<const std::byte> message) {
  if (!message.empty()) (void)channel_.send(peer, host::kSystemRenewal, message);
}

}  // namespace ringroad::control
