// Renews the node's certificate by itself after two thirds of its life; on the node whose
// configuration names the authority's folder, those of its peers, too. How they talk stands in
// renewal.h.
//
// The event loop's.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "control/base/log.h"
#include "control/process/dataplane_channel.h"
#include "control/tls/credentials.h"
#include "control/tls/renewal.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class CertificateRenewer {
 public:
  // Both outlive it.
  CertificateRenewer(DataplaneChannel& channel, Log& log) : channel_(channel), log_(log) {}

  void set_config(const NodeConfig& config);
  // Again and again, with what is in force. Both return true when the node's files are new.
  bool tick(const Credentials& credentials, Nanos now);
  bool on_message(NodeId from, std::span<const std::byte> message, const Credentials& credentials,
                  Nanos now);

 private:
  bool take_up(NodeId from, std::span<const std::byte> answer, const Credentials& credentials);
  void send(NodeId peer, std::span<const std::byte> message);

  DataplaneChannel& channel_;
  Log& log_;
  NodeId self_;
  std::string uri_, directory_;
  std::vector<NodeId> peers_;
  RenewalRequester requester_;
  std::optional<RenewalIssuer> issuer_;
  bool serves_peers_ = false;
};

}  // namespace ringroad::control
