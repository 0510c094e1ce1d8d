#include "control/tls/certificate_keeper.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "control/tls/peer_certificates.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// A revocation ends links. It first has to reach a node that revokes itself, or leave one.
constexpr Nanos kRevocationPause = milliseconds(900);

std::size_t count_verdicts(const TrustFacts& facts) {
  return static_cast<std::size_t>(std::ranges::distance(facts_under(facts, kRevokedFacts)) +
                                  std::ranges::distance(facts_under(facts, kValidFacts)));
}

}  // namespace

void CertificateKeeper::set_config(const NodeConfig& config, Nanos now) {
  const bool is_same = state_.peers != nullptr && config.cluster_name == state_.cluster &&
                       config.security.tls_directory == state_.directory;
  state_.cluster = config.cluster_name;
  state_.directory = config.security.tls_directory;
  has_listener_ = has_listener_ || !config.control.remote_listen.empty();
  config_ = config;
  renewer_.set_config(config);
  revocations_.set_config(config);
  if (!is_same) {
    state_.credentials = state_.remote_credentials = nullptr;
    files_seen_.clear();
    read_peers();
  }
  look(now);
}

void CertificateKeeper::tick(const Standing& standing, Nanos now) {
  renewer_.set_standing(standing);
  revocations_.set_standing(standing);
  look(now);
  revocations_.send_lists(now);
}

void CertificateKeeper::on_message(NodeId from, std::span<const std::byte> message, Nanos now) {
  if (is_revocation_message(message)) {
    if (!revocations_.on_message(from, message)) return;
  } else if (state_.credentials != nullptr) {
    revocations_.refresh(now);
    renewer_.on_message(from, message, *state_.credentials, revocations_.facts(), now);
  }
  look(now);
  revocations_.send_lists(now);
}

void CertificateKeeper::learn(TrustFacts more, Nanos now) {
  revocations_.learn(std::move(more), now);
  look(now);
  revocations_.send_lists(now);
}

void CertificateKeeper::renew(CertificateKind kind, std::span<const NodeId> ask, Nanos now) {
  if (state_.credentials == nullptr) return;
  renewer_.renew(kind, ask, *state_.credentials, revocations_.facts(), now);
  look(now);
}

// ---- the peers' certificates ----

void CertificateKeeper::read_peers() {
  SharedPeers peers;
  peers_in_file_.clear();
  for (auto& [node, shown] :
       read_peer_certificates(peer_certificates_file(config_.host.socket), config_.cluster_name)) {
    peers_in_file_[node] = pem_of(shown);
    peers[node] = std::make_shared<const PeerCertificate>(std::move(shown));
  }
  state_.peers = std::make_shared<const SharedPeers>(std::move(peers));
  revocations_.note_peers(state_.peers);
}

void CertificateKeeper::remember_peer(NodeId peer, std::shared_ptr<const PeerCertificate> shown,
                                      Nanos now) {
  const std::string part = pem_of(*shown);
  if (std::exchange(peers_in_file_[peer], part) == part) return;
  const absl::Status status =
      write_peer_certificates(peer_certificates_file(config_.host.socket), peers_in_file_);
  if (!status.ok()) {
    outbox_.log([status](Log& log) {
      log.warning(cat("peers' certificates are not kept for the next control process: ",
                      message_of(status)));
    });
  }
  SharedPeers peers = *state_.peers;
  peers[peer] = std::move(shown);
  state_.peers = std::make_shared<const SharedPeers>(std::move(peers));
  revocations_.note_peers(state_.peers);
  look(now);
}

// ---- the node's files ----

void CertificateKeeper::look(Nanos now) {
  revocations_.refresh(now);
  if (state_.credentials != nullptr && count_verdicts(*revocations_.facts()) != verdict_count_) {
    if (paused_until_ == kNever) paused_until_ = now + kRevocationPause;
    if (now < paused_until_) return;
  }
  paused_until_ = kNever;
  apply_facts();
  if (config_.security.tls_enabled || has_listener_) read_credentials();
  if (config_.security.tls_enabled && state_.credentials != nullptr) describe_files();
}

// The facts count even if damaged files keep the earlier credentials in force.
void CertificateKeeper::apply_facts() {
  if (state_.trust == revocations_.facts()) return;
  state_.trust = revocations_.facts();
  ++state_.trust_version;
  for (const auto& credentials : {state_.credentials, state_.remote_credentials}) {
    if (credentials != nullptr) credentials->set_facts(state_.trust);
  }
  const std::size_t count = count_verdicts(*state_.trust);
  if (std::exchange(verdict_count_, count) != count) ++state_.judgement_version;
}

void CertificateKeeper::read_credentials() {
  const std::string& directory = config_.security.tls_directory;
  const NodeId self = config_.local_node.node_id;
  const std::string seen = stamp_of_files(directory, {"ca.pem", "node.pem", "node.key", "crl.pem"});
  if (std::exchange(files_seen_, seen) == seen) return;
  auto read = Credentials::read(directory, config_.cluster_name, self, state_.trust);
  if (!read.ok()) {
    state_.fault = std::string(read.status().message());
    if (absl::IsNotFound(read.status())) {
      absl::StrAppend(&state_.fault, "; fix: ringroad cert create --cluster ", config_.cluster_name,
                      " --nodes ", self.value, " DIR, where DIR has the authority, then copy ",
                      "DIR/node-", self.value, " to ", directory);
    }
    const char* const in_force = state_.credentials == nullptr ? "none" : "the files before";
    return outbox_.log(
        [fault = state_.fault, in_force](Log& log) { log.error(fault, {{"in force", in_force}}); });
  }
  state_.fault.clear();
  outbox_.log([text = state_.credentials != nullptr ? "certificate taken up" : "certificate read",
               until = time_text(X509_get0_notAfter((*read)->certificate())), directory](Log& log) {
    log.info(text, {{"directory", directory}, {"valid_until", until}});
  });
  state_.credentials = *std::move(read);
  ++state_.judgement_version;
  if (!has_listener_) return;
  state_.remote_credentials = Credentials::read(directory, config_.cluster_name, self, state_.trust)
                                  .value_or(state_.remote_credentials);
}

void CertificateKeeper::describe_files() {
  renewer_.look(*state_.credentials, state_.trust);
  state_.renewal = renewer_.facts();
  state_.issuer_rank = renewer_.issuer_rank();
  CertificateFacts facts = state_.credentials->facts();
  const GatewayCertificate& gateway = renewer_.gateway();
  facts.gateway_ends = gateway.ends;
  facts.has_gateway_ended = gateway.has_ended;
  facts.warnings = revocations_.warnings();
  if (!gateway.warning.empty()) facts.warnings.push_back(gateway.warning);
  // Each sentence is logged once. read_credentials() has logged the fault.
  std::vector<std::string> sentences = describe(facts, config_.local_node.node_id);
  if (std::exchange(warned_of_, sentences) != sentences) {
    outbox_.log([sentences = std::move(sentences)](Log& log) {
      for (const std::string& sentence : sentences) log.warning(sentence);
    });
  }
  facts.fault = state_.fault;
  state_.certificate = std::move(facts);
}

}  // namespace ringroad::control
