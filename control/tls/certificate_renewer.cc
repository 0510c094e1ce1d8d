#include "control/tls/certificate_renewer.h"

#include <algorithm>
#include <utility>

#include "control/core/summary.h"
#include "control/tls/authority_folder.h"
#include "control/tls/revocation_service.h"

namespace ringroad::control {
namespace {

const char* name_of(Purpose purpose) {
  return purpose == Purpose::kNode ? "node" : purpose == Purpose::kIssuer ? "issuer" : "gateway";
}

Purpose purpose_of(CertificateKind kind) {
  if (kind == CertificateKind::kNode) return Purpose::kNode;
  return kind == CertificateKind::kIssuer ? Purpose::kIssuer : Purpose::kGateway;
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
    outbox_.log([](Log& log) {
      log.warning(
          "/security/tls/accept_plain is true: until it is false, other nodes' certificates are "
          "not "
          "renewed here");
    });
  }
  config_ = config;
  if (is_same && issuer_) return;
  issuer_.emplace(config_.security.tls_issuer, config_.cluster_name,
                  config_.security.tls_directory);
  files_seen_.clear();
}

void CertificateRenewer::look(const Credentials& credentials, const SharedFacts& trust) {
  gateway_ = look_at_gateway(config_, credentials);
  look_at_authority(credentials, trust);
  const CertificateFacts own = credentials.facts();
  facts_.can_issue = rank_ >= 2;
  // A token names the inviting node's issuer, so that one has to sign the node's own certificate.
  facts_.is_node_due = own.is_old || !own.valid_from.empty() || has_foreign_signer_;
  facts_.is_gateway_due = gateway_.is_due;
  facts_.lacks_issuer_key =
      own.do_voters_issue && !facts_.can_issue && !config_.security.tls_issuer.empty();
  for (auto& [purpose, requester] : requesters_) {
    if (!is_due(purpose)) requester.on_satisfied();
  }
}

void CertificateRenewer::look_at_authority(const Credentials& credentials,
                                           const SharedFacts& trust) {
  const SecurityConfig& security = config_.security;
  const std::string seen = stamp_of_files(security.tls_directory, {"ca.pem", "crl.pem"}) +
                           stamp_of_files(security.tls_issuer, {"ca.pem", "ca.key"}) +
                           serial_of(credentials.certificate()) + " " +
                           std::to_string(trust->size());
  if (std::exchange(files_seen_, seen) == seen) return;
  rank_ = 1;
  has_foreign_signer_ = false;
  if (security.tls_issuer.empty()) return;
  const auto authority =
      AuthorityFolder::open_for_node(security.tls_issuer, security.tls_directory, trust);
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

bool CertificateRenewer::is_due(Purpose purpose) const {
  if (purpose == Purpose::kGateway) return facts_.is_gateway_due;
  return purpose == Purpose::kNode ? facts_.is_node_due : facts_.lacks_issuer_key;
}

bool CertificateRenewer::signs_for_others() const {
  return standing_.members == 0 || has_node(standing_.members, config_.local_node.node_id);
}

// Asks one node in each call, since each answer may add a mark to a list.
void CertificateRenewer::renew(CertificateKind kind, std::span<const NodeId> ask,
                               const Credentials& credentials, const SharedFacts& trust,
                               Nanos now) {
  const Purpose purpose = purpose_of(kind);
  if (!is_due(purpose)) return;
  const NodeId self = config_.local_node.node_id;
  const std::string uri = uri_for(purpose, config_.cluster_name, self);
  RenewalRequester& requester = requesters_.try_emplace(purpose, purpose).first->second;
  // An issuer signs its own certificate. Without a dataplane, a request would be lost.
  const bool may_ask_peers =
      standing_.is_attached && !(purpose == Purpose::kNode && facts_.can_issue);
  for (const NodeId node : ask) {
    if (node == self ? !facts_.can_issue : !may_ask_peers) continue;
    std::vector<std::byte> message = requester.poll_request(node, uri, now, gateway_.hosts);
    if (message.empty()) continue;
    if (node != self) return outbox_.send(node, std::move(message));
    issuer_->forget(self, purpose);
    const Certificate own = certificate_of(config_, self);
    return take_up(self, purpose, issuer_->answer(self, message, now, own.get(), trust),
                   credentials);
  }
}

void CertificateRenewer::on_message(NodeId from, std::span<const std::byte> message,
                                    const Credentials& credentials, const SharedFacts& trust,
                                    Nanos now) {
  const auto purpose = purpose_of_renewal(message);
  if (!purpose) return;
  if (!is_renewal_request(message)) return take_up(from, *purpose, message, credentials);
  answer(from, *purpose, message, trust, now);
}

void CertificateRenewer::answer(NodeId from, Purpose purpose, std::span<const std::byte> message,
                                const SharedFacts& trust, Nanos now) {
  // On a plain link anybody can call himself any node.
  if (!facts_.can_issue || !signs_for_others() || config_.security.accept_plain) return;
  // A member that lies would pose as another one's gateway, or as any node.
  if (purpose != Purpose::kNode && config_.consensus.mode == ConsensusMode::kByzantine) return;
  const Certificate shown = certificate_of(config_, from);
  std::vector<std::byte> reply = issuer_->answer(from, message, now, shown.get(), trust);
  if (reply.empty()) return;
  outbox_.log([from, purpose, refusal = refusal_in(reply)](Log& log) {
    if (refusal.empty()) {
      log.info("certificate signed", {{"node", from.value}, {"for", name_of(purpose)}});
    } else {
      log.warning("no certificate signed", {{"node", from.value}, {"reason", refusal}});
    }
  });
  outbox_.send(from, std::move(reply));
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

void CertificateRenewer::take_up(NodeId from, Purpose purpose, std::span<const std::byte> answer,
                                 const Credentials& credentials) {
  const auto requester = requesters_.find(purpose);
  if (requester == requesters_.end()) return;
  const auto made = requester->second.take_answer(from, answer);
  if (absl::IsNotFound(made.status())) return;
  const absl::Status status = made.ok() ? install(purpose, *made, credentials) : made.status();
  // A new revocation may delay the next look at the files, and must not cause a second request.
  if (status.ok()) {
    (purpose == Purpose::kNode      ? facts_.is_node_due
     : purpose == Purpose::kGateway ? facts_.is_gateway_due
                                    : facts_.lacks_issuer_key) = false;
  }
  outbox_.log([from, purpose, status](Log& log) {
    if (status.ok()) {
      return log.info("certificate renewed",
                      {{"signed by", from.value}, {"for", name_of(purpose)}});
    }
    log.warning("the certificate was not renewed", {{"asked", from.value},
                                                    {"reason", std::string(status.message())},
                                                    {"for", name_of(purpose)}});
  });
}

}  // namespace ringroad::control
