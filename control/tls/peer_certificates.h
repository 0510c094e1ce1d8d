// The certificates with which peers agreed on their links' secrets, in a file beside the node's
// socket. So a control process also knows them for secrets that an earlier one agreed on, and ends
// these when a certificate is revoked.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "control/tls/certificate.h"

namespace ringroad::control {

using SharedPeers = std::map<NodeId, std::shared_ptr<const PeerCertificate>>;

// "node-1.sock" gives "node-1-peers.pem".
std::string peer_certificates_file(std::string_view host_socket);

// The certificates of the cluster's nodes. None: the file is missing, or is not one of these.
std::map<NodeId, PeerCertificate> read_peer_certificates(const std::string& path,
                                                         const std::string& cluster);
// A peer's part of that file. It has its own certificate.
std::string pem_of(const PeerCertificate& peer);
absl::Status write_peer_certificates(const std::string& path,
                                     const std::map<NodeId, std::string>& parts);

}  // namespace ringroad::control
