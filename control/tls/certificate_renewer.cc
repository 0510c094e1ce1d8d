#include "control/tls/certificate_renewer.h"

#include <algorithm>
#include <utility>

#include "control/tls/authority_folder.h"
#include "control/tls/revocation_service.h"

namespace ringroad::control {
namespace {

const char* name_of(Purpose purpose) {
  return purpose == Purpose::kNode ? "node" : purpose == Purpose::kIssuer ? "issuer" : "gateway";
}

// Any linked node can have itself promoted, so its own word is enough.
std::uint64_t reported_voters(const NodeTable& table, Nanos now) {
  return table.mask_of([now](const NodeEntry& entry) {
    if (!entry.is_fresh(now) || entry.record.history.is_byzantine) return false;
    const ConsensusPart part = entry.record.summary->consensus;
    return part == ConsensusPart::kFollower || part == ConsensusPart::kLeader;
  });
}

absl::Status install_issuer(const SecurityConfig& security, const Identity& made) {
  const auto issuers = Issuers::read(security.tls_directory);
  if (!issuers.ok()) return issuers.status();
  X509* const certificate = made.certificate.get();
  if (node_of_issuer(certificate) == kNoNode || !issuers->may_issue(certificate) ||
      lifetime_of(certificate).is_early) {
    return absl::InvalidArgumentError("this node's ca.pem or clock does not admit the new issuer");
  }
  const std::vector<X509*> chain = issuers->chain_of(certificate);
  const absl::Status status = AuthorityFolder::replace(security.tls_issuer, chain, made.key.get());
  return status.ok() ? append_authorities(security.tls_directory, chain) : status;
}

}  // namespace

void CertificateRenewer::set_config(const NodeConfig& config) {
  const SecurityConfig &security = config.security, &before = config_.security;
  const bool is_same = security.tls_issuer == before.tls_issuer &&
                       security.tls_directory == before.tls_directory &&
                       config.cluster_name == config_.cluster_name;
  if (!security.tls_issuer.empty() && security.accept_plain && !(is_same && before.accept_plain)) {
    log_.warning(
        "/security/tls/accept_plain is true: until it is false, other nodes' certificates are not "
        "renewed here");
  }
  config_ = config;
  if (is_same) return;
  issuer_.emplace(config_.security.tls_issuer, config_.cluster_name,
                  config_.security.tls_directory);
  files_seen_.clear();
}

void CertificateRenewer::look(const Credentials& credentials) {
  const SecurityConfig& security = config_.security;
  gateway_ = look_at_gateway(config_, credentials);
  const std::string seen = stamp_of_files(security.tls_directory, {"ca.pem", "crl.pem"}) +
                           stamp_of_files(security.tls_issuer, {"ca.pem", "ca.key"}) +
                           serial_of(credentials.certificate());
  if (std::exchange(files_seen_, seen) == seen) return;
  rank_ = 1;
  has_foreign_signer_ = false;
  if (security.tls_issuer.empty()) return;
  const auto authority =
      AuthorityFolder::open_for_node(security.tls_issuer, security.tls_directory);
  // A single authority may be left over from before the cluster's was replaced.
  if (!authority.ok() || (credentials.facts().do_voters_issue && !authority->is_issuer())) return;
  rank_ = static_cast<std::uint8_t>(2 + std::min(authority->depth(), kIssuerChainMax));
  // While the authority is being replaced, the node's certificate may have another root.
  const Certificate own = certificate_of(config_, config_.local_node.node_id);
  if (own == nullptr) return;
  const std::vector<X509*> chain = authority->issuers().chain_of(own.get());
  has_foreign_signer_ =
      chain.size() > 1 && X509_cmp(chain[1], authority->certificate()) != 0 &&
      (authority->authority_pem() + authority->above_pem()).ends_with(pem_of(chain.back()));
}

bool CertificateRenewer::is_due(Purpose purpose, const CertificateFacts& facts) const {
  if (purpose == Purpose::kGateway) return gateway_.is_due;
  // A token names the inviting node's issuer, so that one has to sign the node's own certificate.
  if (purpose == Purpose::kNode)
    return facts.is_old || !facts.valid_from.empty() || has_foreign_signer_;
  return facts.do_voters_issue && !can_issue() && !config_.security.tls_issuer.empty() &&
         has_node(voters_, config_.local_node.node_id);
}

bool CertificateRenewer::tick(const Credentials& credentials, const NodeTable& table, Nanos now) {
  voters_ = reported_voters(table, now);
  const CertificateFacts facts = credentials.facts();
  for (const Purpose purpose : kPurposes) {
    RenewalRequester& requester = requesters_.try_emplace(purpose, purpose).first->second;
    if (!is_due(purpose, facts)) {
      requester.on_satisfied();
    } else if (request(purpose, credentials, table, now)) {
      return true;
    }
  }
  return false;
}

// The shortest chains come first.
std::vector<NodeId> CertificateRenewer::peers_to_ask(const NodeTable& table, Nanos now) const {
  std::vector<NodeId> issuers;
  for (const PeerConfig& peer : config_.cluster_nodes) {
    const NodeEntry& entry = table.at(peer.node_id);
    if (!entry.link_up) continue;
    if (entry.is_fresh(now) && entry.record.can_issue()) issuers.push_back(peer.node_id);
  }
  std::ranges::sort(issuers, {}, [&](NodeId node) {
    return std::pair(table.at(node).record.issuer, node.value);
  });
  return issuers;
}

// Asks one node in each call, since each answer may add a mark to a list.
bool CertificateRenewer::request(Purpose purpose, const Credentials& credentials,
                                 const NodeTable& table, Nanos now) {
  const NodeId self = config_.local_node.node_id;
  const std::string uri = uri_for(purpose, config_.cluster_name, self);
  RenewalRequester& requester = requesters_.at(purpose);
  if (can_issue() && issuer_) {
    const std::vector<std::byte> message = requester.poll_request(self, uri, now, gateway_.hosts);
    if (message.empty()) return false;
    issuer_->forget(self, purpose);
    const Certificate own = certificate_of(config_, self);
    return take_up(self, purpose, issuer_->answer(self, message, now, own.get()), credentials);
  }
  if (!channel_.is_attached()) return false;  // it would be lost, and the next is a minute away
  for (const NodeId peer : peers_to_ask(table, now)) {
    const std::vector<std::byte> message = requester.poll_request(peer, uri, now, gateway_.hosts);
    if (message.empty()) continue;
    send(peer, message);
    break;
  }
  return false;
}

bool CertificateRenewer::on_message(NodeId from, std::span<const std::byte> message,
                                    const Credentials& credentials, Nanos now) {
  const auto purpose = purpose_of_renewal(message);
  if (!purpose) return false;
  if (!is_renewal_request(message)) return take_up(from, *purpose, message, credentials);
  answer(from, *purpose, message, now);
  return false;
}

void CertificateRenewer::answer(NodeId from, Purpose purpose, std::span<const std::byte> message,
                                Nanos now) {
  // On a plain link anybody can call himself any node.
  if (!can_issue() || !issuer_ || config_.security.accept_plain) return;
  if (purpose == Purpose::kIssuer && !has_node(voters_, from)) return;
  // A member that lies would pose as another one's gateway.
  if (purpose == Purpose::kGateway && config_.consensus.mode == ConsensusMode::kByzantine) return;
  const Certificate shown = certificate_of(config_, from);
  const std::vector<std::byte> reply = issuer_->answer(from, message, now, shown.get());
  if (reply.empty()) return;
  const std::string refusal = refusal_in(reply);
  if (refusal.empty()) {
    log_.info("certificate signed", {{"node", from.value}, {"for", name_of(purpose)}});
  } else {
    log_.warning("no certificate signed", {{"node", from.value}, {"reason", refusal}});
  }
  send(from, reply);
}

// A certificate that other nodes would refuse does not replace the old one.
absl::Status CertificateRenewer::install(Purpose purpose, const Identity& made,
                                         const Credentials& credentials) const {
  if (purpose == Purpose::kIssuer) return install_issuer(config_.security, made);
  X509* const certificate = made.certificate.get();
  const std::string pem = credentials.successor_pem(certificate);
  if (purpose == Purpose::kGateway) {
    if (!credentials.has_signer_of(certificate) || lifetime_of(certificate).is_early)
      return absl::InvalidArgumentError("this node's ca.pem or clock does not admit the new one");
    return replace_identity(config_.gateway.tls_directory, pem, made.key.get(), "gateway");
  }
  const std::string fault = credentials.fault_of_successor(certificate);
  if (!fault.empty()) return absl::InvalidArgumentError(fault);
  return replace_identity(config_.security.tls_directory, pem, made.key.get());
}

bool CertificateRenewer::take_up(NodeId from, Purpose purpose, std::span<const std::byte> answer,
                                 const Credentials& credentials) {
  const auto requester = requesters_.find(purpose);
  if (requester == requesters_.end()) return false;
  const auto made = requester->second.take_answer(from, answer);
  if (absl::IsNotFound(made.status())) return false;
  const absl::Status status = made.ok() ? install(purpose, *made, credentials) : made.status();
  if (status.ok()) {
    log_.info("certificate renewed", {{"signed by", from.value}, {"for", name_of(purpose)}});
    return true;
  }
  log_.warning("the certificate was not renewed", {{"asked", from.value},
                                                   {"reason", std::string(status.message())},
                                                   {"for", name_of(purpose)}});
  return false;
}

// A message that is lost is followed by the next.
void CertificateRenewer::send(NodeId peer, std::span<const std::byte> message) {
  static_assert(kRenewalBytesMax <= host::kControlPayloadMax);
  if (message.size() <= kRenewalBytesMax) (void)channel_.send(peer, host::kSystemRenewal, message);
}

}  // namespace ringroad::control
