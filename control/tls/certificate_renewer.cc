#include "control/tls/certificate_renewer.h"

#include "control/tls/authority_folder.h"

namespace ringroad::control {

void CertificateRenewer::set_config(const NodeConfig& config) {
  const SecurityConfig& security = config.security;
  self_ = config.local_node.node_id;
  uri_ = node_uri(config.cluster_name, self_);
  directory_ = security.tls_directory;
  peers_.clear();
  for (const PeerConfig& peer : config.cluster_nodes) peers_.push_back(peer.node_id);
  issuer_.reset();
  if (!security.tls_issuer.empty()) issuer_.emplace(security.tls_issuer, config.cluster_name);
  // On a plain link anybody can call himself any node.
  serves_peers_ = issuer_ && !security.accept_plain;
  if (issuer_ && !serves_peers_) {
    log_.warning(
        "/security/tls/accept_plain is true: until it is false, other nodes' certificates are not "
        "renewed here");
  }
}

bool CertificateRenewer::tick(const Credentials& credentials, Nanos now) {
  if (!credentials.facts().is_old) return false;
  if (issuer_) {
    const std::vector<std::byte> request = requester_.poll_request(self_, uri_, now);
    return !request.empty() && take_up(self_, issuer_->answer(self_, request, now), credentials);
  }
  if (!channel_.is_attached()) return false;  // it would be lost, and the next is a minute away
  for (const NodeId peer : peers_) {
    const std::vector<std::byte> request = requester_.poll_request(peer, uri_, now);
    if (!request.empty()) send(peer, request);
  }
  return false;
}

bool CertificateRenewer::on_message(NodeId from, std::span<const std::byte> message,
                                    const Credentials& credentials, Nanos now) {
  if (!is_renewal_request(message)) return take_up(from, message, credentials);
  if (!serves_peers_) return false;
  const std::vector<std::byte> answer = issuer_->answer(from, message, now);
  if (answer.empty()) return false;
  const std::string refusal = refusal_in(answer);
  if (refusal.empty()) {
    log_.info("certificate signed", {{"node", from.value}});
  } else {
    log_.warning("no certificate signed", {{"node", from.value}, {"reason", refusal}});
  }
  send(from, answer);
  return false;
}

// A certificate that other nodes would refuse does not replace the old one.
bool CertificateRenewer::take_up(NodeId from, std::span<const std::byte> answer,
                                 const Credentials& credentials) {
  const auto made = requester_.take_answer(from, answer);
  if (absl::IsNotFound(made.status())) return false;
  std::string fault(made.status().message());
  if (made.ok()) fault = credentials.fault_of_successor(made->certificate.get());
  if (fault.empty()) {
    const absl::Status status = replace_identity(
        directory_, credentials.successor_pem(made->certificate.get()), made->key.get());
    fault = std::string(status.message());
  }
  if (fault.empty()) {
    log_.info("certificate renewed", {{"signed by", from.value}});
    return true;
  }
  log_.warning("the certificate was not renewed", {{"asked", from.value}, {"reason", fault}});
  return false;
}

// A message that is lost is followed by the next.
void CertificateRenewer::send(NodeId peer, std::span<const std::byte> message) {
  static_assert(kRenewalBytesMax <= host::kControlPayloadMax);
  (void)channel_.send(peer, host::kSystemRenewal, message);
}

}  // namespace ringroad::control
