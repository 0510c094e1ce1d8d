#include "control/tls/renewal.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "control/tls/authority_folder.h"
#include "control/tls/remote_peer.h"
#include "control/tls/signing_request.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// More than the issuer wants: messages take a little more or less time.
constexpr Nanos kAskInterval = kRenewalInterval + seconds(5);
// A new voter or gateway is waited for, and its peer may not be ready to answer yet.
constexpr Nanos kFirstAskInterval = seconds(2);
constexpr int kDoublingsMax = 10;
// Each certificate of an issuer adds a mark to a list that all nodes exchange.
constexpr std::size_t kSignedInADayMax = 16;

enum class Step : std::uint8_t { kRequest, kCertificate, kRefusal };

std::byte first_byte(Purpose purpose, Step step) {
  return std::byte(static_cast<int>(purpose) + static_cast<int>(step));
}

std::vector<std::byte> message_of(Purpose purpose, Step step, std::span<const std::byte> content) {
  std::vector<std::byte> message(1 + content.size());
  message.front() = first_byte(purpose, step);
  std::ranges::copy(content, message.begin() + 1);
  return message;
}

bool is_step(std::span<const std::byte> message, Step step) {
  const auto purpose = purpose_of_renewal(message);
  return purpose && message.front() == first_byte(*purpose, step);
}

// Removes them from the front of the request.
std::vector<std::string> take_hosts(std::span<const std::byte>& request) {
  const std::string text(reinterpret_cast<const char*>(request.data()), request.size());
  const std::size_t end = text.find('\n');
  if (end == std::string::npos) return {""};  // which no certificate can name
  request = request.subspan(end + 1);
  return absl::StrSplit(text.substr(0, end), ',');
}

// The lists may be newer than those that links are judged by.
absl::Status check_not_revoked(const AuthorityFolder& authority, NodeId node, X509* shown) {
  if (authority.is_issuer()) {
    if (shown == nullptr) return absl::FailedPreconditionError("its certificate is not known here");
    const std::vector<X509*> chain = authority.issuers().chain_of(shown);
    if (!chain.empty() && authority.issuers().revoked_depth(chain) < 0) return absl::OkStatus();
    return absl::PermissionDeniedError(absl::StrCat("the certificate of node ", node.value,
                                                    " was revoked, or is from another authority"));
  }
  const auto is_revoked = authority.has_revoked(node, shown);
  if (!is_revoked.value_or(false)) return is_revoked.status();
  return absl::PermissionDeniedError(
      absl::StrCat("a certificate of node ", node.value,
                   " was revoked; fix: ringroad cert renew DIR --nodes ", node.value));
}

}  // namespace

std::string uri_for(Purpose purpose, const std::string& cluster, NodeId node) {
  if (purpose == Purpose::kNode) return node_uri(cluster, node);
  if (purpose == Purpose::kIssuer) return issuer_uri(cluster, node);
  return person_uri(cluster, "gateway", absl::StrCat("node-", node.value));
}

std::optional<Purpose> purpose_of_renewal(std::span<const std::byte> message) {
  for (const Purpose purpose : kPurposes) {
    if (!message.empty() && message.front() >= first_byte(purpose, Step::kRequest) &&
        message.front() <= first_byte(purpose, Step::kRefusal)) {
      return purpose;
    }
  }
  return std::nullopt;
}

bool is_renewal_request(std::span<const std::byte> message) {
  return is_step(message, Step::kRequest);
}

std::string refusal_in(std::span<const std::byte> message) {
  if (!is_step(message, Step::kRefusal)) return {};
  const std::span<const std::byte> text = message.subspan(1);
  return printable({reinterpret_cast<const char*>(text.data()), text.size()});
}

// ---- who asks ----

std::vector<std::byte> RenewalRequester::poll_request(NodeId peer, const std::string& uri,
                                                      Nanos now,
                                                      std::span<const std::string> hosts) {
  Nanos& next = next_[peer];
  if (now < next) return {};
  const bool is_first = purpose_ != Purpose::kNode && answers_ == 0;
  next = now + (is_first ? kFirstAskInterval
                         : kAskInterval * (std::int64_t{1} << std::min(answers_, kDoublingsMax)));
  if (key_ == nullptr) {
    auto made = make_key(uri);
    if (!made.ok()) return {};
    key_ = *std::move(made);
  }
  asked_.insert(peer);
  std::vector<std::byte> content = make_signing_request(key_.get(), uri);
  if (purpose_ == Purpose::kGateway) {
    const std::string line = absl::StrJoin(hosts.begin(), hosts.end(), ",") + "\n";
    const auto bytes = std::as_bytes(std::span(line));
    content.insert(content.begin(), bytes.begin(), bytes.end());
  }
  return message_of(purpose_, Step::kRequest, content);
}

void RenewalRequester::on_satisfied() {
  answers_ = 0;
  next_.clear();
}

absl::StatusOr<Identity> RenewalRequester::take_answer(NodeId from,
                                                       std::span<const std::byte> message) {
  if (asked_.erase(from) == 0 || key_ == nullptr) return absl::NotFoundError("nothing was asked");
  answers_ = std::min(answers_ + 1, kDoublingsMax);
  if (const std::string refusal = refusal_in(message); !refusal.empty()) {
    return absl::PermissionDeniedError(refusal);
  }
  if (message.empty() || message.front() != first_byte(purpose_, Step::kCertificate)) {
    return absl::InvalidArgumentError("a message of another kind");
  }
  const auto* at = reinterpret_cast<const unsigned char*>(message.data()) + 1;
  Certificate made(d2i_X509(nullptr, &at, static_cast<long>(message.size()) - 1));
  const bool fits = made != nullptr && X509_check_private_key(made.get(), key_.get()) == 1;
  (void)take_openssl_error();
  if (!fits) return absl::InvalidArgumentError("a certificate for another key");
  return Identity{std::move(made), std::move(key_)};
}

// ---- who answers ----

std::vector<std::byte> RenewalIssuer::answer(NodeId from, std::span<const std::byte> message,
                                             Nanos now, X509* shown, SharedFacts facts) {
  const auto purpose = purpose_of_renewal(message);
  if (!purpose || !is_renewal_request(message)) return {};
  Nanos& next = next_[{from, *purpose}];
  if (now < next) return {};
  next = now + kRenewalInterval;
  const auto made = certify(*purpose, from, shown, message.subspan(1), std::move(facts));
  std::string fault(made.status().message());
  if (made.ok()) {
    const std::vector<std::byte> answer =
        message_of(*purpose, Step::kCertificate, der_of(made->get(), i2d_X509));
    if (answer.size() <= kRenewalBytesMax) return answer;
    fault = "the certificate is too long for a message; use an authority with a P-256 key";
  }
  fault.resize(std::min(fault.size(), kRenewalBytesMax - 1));
  return message_of(*purpose, Step::kRefusal, std::as_bytes(std::span(fault)));
}

absl::StatusOr<Certificate> RenewalIssuer::certify(Purpose purpose, NodeId node, X509* shown,
                                                   std::span<const std::byte> request,
                                                   SharedFacts facts) const {
  const std::string uri = uri_for(purpose, cluster_, node);
  const auto hosts =
      purpose == Purpose::kGateway ? take_hosts(request) : std::vector<std::string>{};
  const auto key = requested_key(request, uri);
  if (!key.ok()) return key.status();
  auto authority = AuthorityFolder::open_for_node(directory_, node_directory_, std::move(facts));
  if (!authority.ok()) return authority.status();
  if (auto status = check_not_revoked(*authority, node, shown); !status.ok()) return status;
  if (authority->is_issuer()) {
    if (authority->signed_today(uri) >= kSignedInADayMax) {
      return absl::ResourceExhaustedError(absl::StrCat(
          kSignedInADayMax, " certificates were signed for it today; fix: check its clock"));
    }
    authority->sign_for_holder_of(authority->issuers().chain_of(shown));
  } else if (shown != nullptr) {
    authority->sign_for_holder_of({&shown, 1});
  }
  const auto is_wildcard = [](const std::string& host) { return host.find('*') != host.npos; };
  if (purpose == Purpose::kGateway &&
      (!authority->is_own_making() || std::ranges::any_of(hosts, is_wildcard))) {
    return absl::PermissionDeniedError(
        "a node gets no certificate for a wildcard, nor for any host from an outside authority; "
        "fix: ringroad cert create --gateway HOSTS");
  }
  if (purpose == Purpose::kIssuer) return authority->certify_issuer(key->get(), cluster_, node);
  return authority->certify(key->get(), uri, kCertificateDays, hosts);
}

}  // namespace ringroad::control
