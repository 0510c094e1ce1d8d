// New certificates for running nodes, over the messages of their control processes. A node asks its
// peers; one that has the folder of an authority answers, and the others do not.
//
//   byte 0    a RenewalMessage
//   from 1    a signing request or a certificate, in DER, or why there is none, as text
//
// A gateway's request begins with its hosts, separated by commas, and a newline.
//
// The link says who asks. So only an encrypted one may carry a request.
//
// Both ends are handed messages and the time. The answering one reads and writes the folder.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "control/tls/issuing.h"
#include "control/tls/trust_file.h"

namespace ringroad::control {

enum class RenewalMessage : std::uint8_t {
  kRequest = 1,
  kCertificate = 2,
  kRefusal = 3,
  kRevoke = 4,  // these three: see list_exchange.h
  kListPart = 5,
  kListAck = 6,
  kIssuerRequest = 7,  // each request is followed by its certificate and its refusal
  kGatewayRequest = 10,
};
// What a certificate is for, by its request.
enum class Purpose : std::uint8_t {
  kNode = static_cast<std::uint8_t>(RenewalMessage::kRequest),
  kIssuer = static_cast<std::uint8_t>(RenewalMessage::kIssuerRequest),
  kGateway = static_cast<std::uint8_t>(RenewalMessage::kGatewayRequest),
};
inline constexpr std::array kPurposes = {Purpose::kNode, Purpose::kIssuer, Purpose::kGateway};
std::string uri_for(Purpose purpose, const std::string& cluster, NodeId node);
// Nothing: it is no request, certificate or refusal.
std::optional<Purpose> purpose_of_renewal(std::span<const std::byte> message);
inline constexpr std::size_t kRenewalBytesMax = 1'024;
// Between two requests of one node to another.
inline constexpr Nanos kRenewalInterval = seconds(60);

bool is_renewal_request(std::span<const std::byte> message);
// For people; empty: it is no refusal.
std::string refusal_in(std::span<const std::byte> message);

class RenewalRequester {
 public:
  explicit RenewalRequester(Purpose purpose = Purpose::kNode) : purpose_(purpose) {}

  // The request for a peer; empty when that one was asked a short time ago. The pause doubles with
  // each answer, up to a day. `hosts` are a gateway's.
  std::vector<std::byte> poll_request(NodeId peer, const std::string& uri, Nanos now,
                                      std::span<const std::string> hosts = {});
  // The certificate in force is good, so the next request need not wait.
  void on_satisfied();
  // A new certificate with its key. kNotFound: that node was asked nothing, or has answered. Other
  // errors are for people.
  absl::StatusOr<Identity> take_answer(NodeId from, std::span<const std::byte> message);

 private:
  Purpose purpose_;
  PrivateKey key_;  // of the latest request, until it is answered
  int answers_ = 0;
  std::map<NodeId, Nanos> next_;
  std::set<NodeId> asked_;
};

class RenewalIssuer {
 public:
  // `directory` is the authority's, as AuthorityFolder says.
  RenewalIssuer(std::string directory, std::string cluster, std::string node_directory = "")
      : directory_(std::move(directory)),
        cluster_(std::move(cluster)),
        node_directory_(std::move(node_directory)) {}

  // The answer to a node; empty when it asks too often. A node gets a certificate for itself only,
  // and none while one that it has is revoked. `shown` is the one that it uses, or null. The caller
  // decides whether the node may become an issuer. For `facts`, see facts_for().
  std::vector<std::byte> answer(NodeId from, std::span<const std::byte> message, Nanos now,
                                X509* shown = nullptr, SharedFacts facts = nullptr);
  // The next request of that node is answered at once.
  void forget(NodeId node, Purpose purpose) { next_.erase({node, purpose}); }

 private:
  absl::StatusOr<Certificate> certify(Purpose purpose, NodeId node, X509* shown,
                                      std::span<const std::byte> request, SharedFacts facts) const;

  const std::string directory_, cluster_, node_directory_;
  std::map<std::pair<NodeId, Purpose>, Nanos> next_;
};

}  // namespace ringroad::control
