// Keeps a node's links in secrets: its credentials, an agreement with each peer's control process,
// and the frames and commands between these and the dataplane.
//
// Missing or wrong files keep nothing from starting: links stay down, and problem_of() says why.
// Changed files are taken up within ten seconds; wrong ones are named, and the old stay in force.
// So a link goes down within that time when its peer's certificate was added to crl.pem.
// The event loop's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/control_counts.h"
#include "control/base/log.h"
#include "control/process/dataplane_channel.h"
#include "control/tls/certificate_renewer.h"
#include "control/tls/key_agreement.h"
#include "control/tls/revocation_service.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class LinkKeys {
 public:
  // All outlive it.
  LinkKeys(asio::io_context& loop, DataplaneChannel& channel, Log& log)
      : timer_(loop),
        channel_(channel),
        log_(log),
        renewer_(channel, log),
        revocations_(channel, log) {}

  // At start, and when peers come or go.
  void set_config(const NodeConfig& config);
  // Takes what concerns secrets; false: it does not.
  bool on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload);
  // Called at the end of each handshake: why it failed, or an empty text. Not for each failure that
  // is like the one before.
  void on_handshake(std::function<void(NodeId peer, const std::string& failure)> call) {
    on_handshake_ = std::move(call);
  }
  // Once a second.
  void tick(const NodeTable& table, Nanos now);
  void on_attached();
  void stop();

  // Why the links to these peers have no secret, where that is known.
  std::map<NodeId, std::string> problems() const;
  // The key exchange behind each link's latest secret, where this process agreed on it.
  std::map<NodeId, std::string> groups() const;
  // Facts about the files in force. None where frames are plain.
  CertificateFacts certificate() const;
  // The value of NodeRecord::issuer.
  std::uint8_t issuer_rank() const { return renewer_.issuer_rank(); }
  const HandshakeCounts& counts() const { return counts_; }
  // Null: there are none.
  std::shared_ptr<const Credentials> credentials() const { return credentials_; }

 private:
  void recall_peers();
  void remember_peer(NodeId peer, const KeyAgreement& agreement);
  void look_at_files();
  void read_files();
  void warn_of_files();
  Nanos pump_one(NodeId peer, KeyAgreement& agreement, Nanos now);
  Nanos give_turns(Nanos now);
  void pump(NodeId only = kNoNode);
  bool install(NodeId peer, const KeyAgreement::Agreed& agreed);

  asio::steady_timer timer_;
  DataplaneChannel& channel_;
  Log& log_;
  bool is_enabled_ = false;
  bool is_stopped_ = false;
  std::string cluster_, directory_;
  NodeId self_;
  Nanos renewal_;
  std::shared_ptr<const Credentials> credentials_;
  std::string fault_;       // of the files
  std::string files_seen_;  // when they were read last
  std::vector<std::string> warned_of_;
  Nanos next_look_{};
  Nanos next_pump_ = kNever;  // of the timer
  CertificateRenewer renewer_;
  RevocationService revocations_;
  std::map<NodeId, KeyAgreement> agreements_;
  std::string peers_file_;                 // see peer_certificates.h
  std::map<NodeId, std::string> in_file_;  // also of peers that discovery has not found again
  std::map<NodeId, std::string> told_;     // problems in the log, without clocks
  HandshakeCounts counts_;
  std::function<void(NodeId, const std::string&)> on_handshake_ = [](NodeId, const std::string&) {};
};

}  // namespace ringroad::control
