// Keeps a node's crl.pem current, so that a revocation holds on all nodes.
//
// Each node gives its lists to each peer after a change, and after each handshake. So a node that
// was off gets them from any other, and likewise the issuers. A node that can issue also revokes
// nodes on request, installs the authority's list, and signs that again before it is out of date.
//
// The event loop's.
#pragma once

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "control/base/log.h"
#include "control/process/dataplane_channel.h"
#include "control/tls/list_exchange.h"
#include "control/tls/revocation_lists.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

// The certificate that `node` has shown to the node with this configuration, which may be `node`
// itself. Null: it is not known.
Certificate certificate_of(const NodeConfig& config, NodeId node);
// Likewise, but null also for a peer's certificate from a CA that ca.pem no longer has.
Certificate certificate_to_revoke(const NodeConfig& config, NodeId node);
// Whether the node with this configuration has an authority that can revoke `node`.
bool can_revoke(const NodeConfig& config, NodeId node);
// For such a node. See AuthorityFolder::revoke_node().
absl::StatusOr<std::vector<std::string>> revoke_as_issuer(const NodeConfig& config, NodeId node);

class RevocationService {
 public:
  // Both outlive it.
  RevocationService(DataplaneChannel& channel, Log& log) : channel_(channel), log_(log) {}

  void set_config(const NodeConfig& config);
  // Once a second.
  void tick(Nanos now);
  void on_message(NodeId from, std::span<const std::byte> message, Nanos now);
  void on_handshake(NodeId peer) { exchange_.on_handshake(peer); }
  // Whether it has written crl.pem or ca.pem since the last call.
  bool take_change() { return std::exchange(has_changed_, false); }

 private:
  std::string files_seen() const;
  void refresh(Nanos now);
  absl::Status update_from_authority(const RevocationLists& others);
  absl::Status install(const RevocationLists& lists, std::span<const Certificate> issuers = {});
  void on_request(NodeId from, NodeId node);
  bool check(const absl::Status& status);
  void send(NodeId peer, std::span<const std::byte> message);

  DataplaneChannel& channel_;
  Log& log_;
  NodeConfig config_;
  ListExchange exchange_;
  std::string files_seen_;
  Nanos next_refresh_{};
  bool has_changed_ = false;
  std::string fault_;          // the latest one in the log
  std::uint64_t overdue_ = 0;  // the peers that the log has named
};

}  // namespace ringroad::control
