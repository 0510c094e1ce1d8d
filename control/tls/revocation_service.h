// Keeps a node's trust facts and its crl.pem current, so that a revocation holds on all nodes.
// Invariant: the facts only grow.
//
// Each node gives its lists to each peer after a change, and after each handshake. So a node that
// was off gets them from any other, and likewise the issuers. A node that can issue also revokes
// nodes on request, installs the authority's list, and signs that again before it is out of date.
//
// The certificate thread's, apart from the free functions.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "control/tls/list_exchange.h"
#include "control/tls/outbox.h"
#include "control/tls/peer_certificates.h"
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
  explicit RevocationService(Outbox& outbox) : outbox_(outbox) {}

  void set_config(const NodeConfig& config) { config_ = config; }
  void set_standing(const Standing& standing) { standing_ = standing; }
  // The next refresh() records these certificates, so that any node can revoke them later.
  void note_peers(std::shared_ptr<const SharedPeers> peers);
  // Takes up changed files. It is quick if there are none.
  void refresh(Nanos now);
  // Sends the lists to the peers that lack them.
  void send_lists(Nanos now);
  // Returns whether the message may have brought news.
  bool on_message(NodeId from, std::span<const std::byte> message);
  void on_handshake(NodeId peer) { exchange_.on_handshake(peer); }
  // Takes these facts as true.
  void learn(TrustFacts more, Nanos now);

  // The pointer changes when the facts do.
  const SharedFacts& facts() const { return facts_; }
  // Sentences for CertificateFacts::warnings.
  std::vector<std::string> warnings() const;

 private:
  std::string files_seen() const;
  void add_facts(absl::FunctionRef<void(TrustFacts&)> add);
  void refresh_lists(const std::string& directory);
  void record_nodes();
  void store_facts();
  void install_recorded_issuers();
  absl::Status update_from_authority(const RevocationLists& others);
  absl::Status install(const RevocationLists& lists, std::span<const Certificate> issuers = {});
  void on_request(NodeId from, NodeId node);
  bool check(const absl::Status& status);

  Outbox& outbox_;
  NodeConfig config_;
  Standing standing_;
  ListExchange exchange_;
  SharedFacts facts_ = std::make_shared<const TrustFacts>();
  std::size_t stored_count_ = 0;  // of the facts in the files
  absl::Status storing_;          // why the files lack facts
  std::size_t list_bytes_ = 0;
  std::shared_ptr<const SharedPeers> new_peers_;
  std::string files_seen_;
  Nanos next_refresh_{};
  std::string fault_;          // the latest one in the log
  std::uint64_t overdue_ = 0;  // the peers that the log has named
};

}  // namespace ringroad::control
