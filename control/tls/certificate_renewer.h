// Obtains and renews a node's certificates: its own and its gateway's after two thirds of their
// life, and an issuing key when it becomes a voter. A node that can issue also answers its peers.
// How they talk stands in renewal.h.
//
// The event loop's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "control/base/log.h"
#include "control/core/node_table.h"
#include "control/process/dataplane_channel.h"
#include "control/tls/credentials.h"
#include "control/tls/gateway_certificate.h"
#include "control/tls/renewal.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class CertificateRenewer {
 public:
  // Both outlive it.
  CertificateRenewer(DataplaneChannel& channel, Log& log) : channel_(channel), log_(log) {}

  void set_config(const NodeConfig& config);
  // Reads the authority's and the gateway's files. After `credentials` have changed, and regularly.
  void look(const Credentials& credentials);
  // Once a second. Both return true when the node's files are new.
  bool tick(const Credentials& credentials, const NodeTable& table, Nanos now);
  bool on_message(NodeId from, std::span<const std::byte> message, const Credentials& credentials,
                  Nanos now);

  // The value of NodeRecord::issuer.
  std::uint8_t issuer_rank() const { return rank_; }
  const GatewayCertificate& gateway() const { return gateway_; }

 private:
  bool can_issue() const { return rank_ >= 2; }
  bool is_due(Purpose purpose, const CertificateFacts& facts) const;
  bool request(Purpose purpose, const Credentials& credentials, const NodeTable& table, Nanos now);
  std::vector<NodeId> peers_to_ask(const NodeTable& table, Nanos now) const;
  void answer(NodeId from, Purpose purpose, std::span<const std::byte> message, Nanos now);
  bool take_up(NodeId from, Purpose purpose, std::span<const std::byte> answer,
               const Credentials& credentials);
  absl::Status install(Purpose purpose, const Identity& made, const Credentials& credentials) const;
  void send(NodeId peer, std::span<const std::byte> message);

  DataplaneChannel& channel_;
  Log& log_;
  NodeConfig config_;
  std::map<Purpose, RenewalRequester> requesters_;
  std::optional<RenewalIssuer> issuer_;
  std::string files_seen_;
  std::uint8_t rank_ = 0;
  bool has_foreign_signer_ = false;  // this node is an issuer, and another one has signed for it
  GatewayCertificate gateway_;
  std::uint64_t voters_ = 0;
};

}  // namespace ringroad::control
