// Obtains and renews a node's certificates when it is told to: its own, its gateway's, and an
// issuing key. A node that can issue also answers its peers. renewal.h has the messages.
//
// The certificate thread's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "control/tls/credentials.h"
#include "control/tls/gateway_certificate.h"
#include "control/tls/outbox.h"
#include "control/tls/renewal.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class CertificateRenewer {
 public:
  explicit CertificateRenewer(Outbox& outbox) : outbox_(outbox) {}

  void set_config(const NodeConfig& config);
  void set_standing(const Standing& standing) { standing_ = standing; }
  // Reads the authority's and the gateway's files. After `credentials` have changed, and regularly.
  void look(const Credentials& credentials, const SharedFacts& trust);
  // Asks the first of these nodes that was not asked lately, if that certificate is still due.
  void renew(CertificateKind kind, std::span<const NodeId> ask, const Credentials& credentials,
             const SharedFacts& trust, Nanos now);
  // The caller passes on a request for an issuing key only if it is from a voter.
  void on_message(NodeId from, std::span<const std::byte> message, const Credentials& credentials,
                  const SharedFacts& trust, Nanos now);

  const RenewalFacts& facts() const { return facts_; }
  // The value of NodeRecord::issuer.
  std::uint8_t issuer_rank() const { return signs_for_others() ? rank_ : 1; }
  const GatewayCertificate& gateway() const { return gateway_; }

 private:
  bool signs_for_others() const;
  bool is_due(Purpose purpose) const;
  void look_at_authority(const Credentials& credentials, const SharedFacts& trust);
  void answer(NodeId from, Purpose purpose, std::span<const std::byte> message,
              const SharedFacts& trust, Nanos now);
  void take_up(NodeId from, Purpose purpose, std::span<const std::byte> answer,
               const Credentials& credentials);
  absl::Status install(Purpose purpose, const Identity& made, const Credentials& credentials) const;

  Outbox& outbox_;
  Standing standing_;
  RenewalFacts facts_;
  NodeConfig config_;
  std::map<Purpose, RenewalRequester> requesters_;
  std::optional<RenewalIssuer> issuer_;
  std::string files_seen_;
  std::uint8_t rank_ = 0;
  bool has_foreign_signer_ = false;  // this node is an issuer, and another one has signed for it
  GatewayCertificate gateway_;
};

}  // namespace ringroad::control
