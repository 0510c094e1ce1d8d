#include "control/tls/peer_certificates.h"

#include <utility>

#include "dataplane/system/file.h"

namespace ringroad::control {

std::string peer_certificates_file(std::string_view host_socket) {
  if (host_socket.ends_with(".sock")) host_socket.remove_suffix(5);
  return std::string(host_socket) + "-peers.pem";
}

// A node's certificate comes first, and behind it those that lead to an authority.
std::map<NodeId, PeerCertificate> read_peer_certificates(const std::string& path,
                                                         const std::string& cluster) {
  std::map<NodeId, PeerCertificate> peers;
  auto certificates = read_certificates(path);
  if (!certificates.ok()) return peers;
  PeerCertificate* last = nullptr;
  for (Certificate& one : *certificates) {
    const NodeId node = node_of(uri_of(one.get()), cluster);
    if (node != kNoNode) {
      last = &peers[node];
      last->own = std::move(one);
      last->others.reset(sk_X509_new_null());
    } else if (last != nullptr && sk_X509_push(last->others.get(), one.get()) > 0) {
      (void)one.release();  // the stack's
    }
  }
  return peers;
}

std::string pem_of(const PeerCertificate& peer) {
  std::string text = pem_of(peer.own.get());
  for (int i = 0; i < sk_X509_num(peer.others.get()); ++i) {  // -1 of none
    text += pem_of(sk_X509_value(peer.others.get(), i));
  }
  return text;
}

absl::Status write_peer_certificates(const std::string& path,
                                     const std::map<NodeId, std::string>& parts) {
  std::string text;
  for (const auto& [node, part] : parts) text += part;
  return replace_files({{.path = path, .text = std::move(text), .mode = 0600}});
}

}  // namespace ringroad::control
