// Owns a node's TLS files: it reads the credentials, keeps the trust facts and lists, and renews
// certificates. All of that waits for the disk or takes CPU time, so LinkKeys runs it on a thread
// of its own. After each call, LinkKeys takes the outbox and a copy of the state.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "control/tls/certificate_renewer.h"
#include "control/tls/revocation_service.h"

namespace ringroad::control {

// Copies are cheap, and any thread may use one.
struct CertificateState {
  std::string cluster, directory;                  // of the configuration that it is for
  std::shared_ptr<const Credentials> credentials;  // null: there are none
  // The same for the remote listener, which sets its own callbacks in the TLS context.
  std::shared_ptr<const Credentials> remote_credentials;
  std::string fault;  // why the files are not used
  SharedFacts trust = std::make_shared<const TrustFacts>();
  std::uint64_t trust_version = 0;
  std::uint64_t judgement_version = 0;  // changes when peers have to be judged again
  CertificateFacts certificate;
  RenewalFacts renewal;
  std::uint8_t issuer_rank = 0;
  // The certificates that peers have shown, also to an earlier control process.
  std::shared_ptr<const SharedPeers> peers;
};

class CertificateKeeper {
 public:
  void set_config(const NodeConfig& config, Nanos now);
  // Once a second.
  void tick(const Standing& standing, Nanos now);
  void on_message(NodeId from, std::span<const std::byte> message, Nanos now);
  void on_handshake(NodeId peer) { revocations_.on_handshake(peer); }
  void remember_peer(NodeId peer, std::shared_ptr<const PeerCertificate> shown, Nanos now);
  void learn(TrustFacts more, Nanos now);
  void renew(CertificateKind kind, std::span<const NodeId> ask, Nanos now);

  const CertificateState& state() const { return state_; }
  Outbox take_outbox() { return std::exchange(outbox_, {}); }

 private:
  void look(Nanos now);
  void read_peers();
  void read_credentials();
  void apply_facts();
  void describe_files();

  NodeConfig config_;
  Outbox outbox_;
  CertificateRenewer renewer_{outbox_};
  RevocationService revocations_{outbox_};
  CertificateState state_;
  bool has_listener_ = false;  // it runs until the process ends
  std::map<NodeId, std::string> peers_in_file_;
  std::string files_seen_;
  std::size_t verdict_count_ = 0;  // of the facts in force
  Nanos paused_until_ = kNever;    // kNever: no new revocation waits
  std::vector<std::string> warned_of_;
};

}  // namespace ringroad::control
