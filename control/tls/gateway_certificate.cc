#include "control/tls/gateway_certificate.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "control/tls/issuers.h"

namespace ringroad::control {
namespace {

// Java accepts 5 intermediate authorities by default, and rustls 6.
constexpr std::size_t kIntermediatesWarned = 4;

std::vector<std::string> hosts_of(const X509* certificate) {
  using Names = std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>>;
  const Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {  // -1 of none
    int kind = 0;
    const void* const name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &kind);
    if (kind != GEN_DNS && kind != GEN_IPADD) continue;
    const auto* const value = static_cast<const ASN1_STRING*>(name);
    const unsigned char* const bytes = ASN1_STRING_get0_data(value);
    const auto size = static_cast<std::size_t>(ASN1_STRING_length(value));
    std::array<char, INET6_ADDRSTRLEN> text{};
    if (kind == GEN_DNS) {
      hosts.emplace_back(reinterpret_cast<const char*>(bytes), size);
    } else if (size == sizeof(in_addr) || size == sizeof(in6_addr)) {
      hosts.emplace_back(::inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6, bytes,
                                     text.data(), text.size()));
    }
  }
  return hosts;
}

bool is_named_for(const X509* certificate, NodeId node) {
  std::array<char, 16> name{};
  X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name.data(),
                            static_cast<int>(name.size()));
  return name.data() == "node-" + std::to_string(node.value);
}

std::string without_port(const std::string& place) {
  const std::string host = place.substr(0, place.rfind(':'));
  return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

// The names and addresses by which clients are likely to reach this machine.
std::vector<std::string> hosts_of(const NodeConfig& config) {
  std::array<char, HOST_NAME_MAX + 1> name{};
  (void)::gethostname(name.data(), name.size() - 1);
  const LocalNodeConfig& local = config.local_node;
  std::vector<std::string> hosts;
  for (std::string host :
       {without_port(config.gateway.advertise), without_port(config.gateway.listen),
        to_string(local.advertised(local.bind_address)), to_string(local.bind_address),
        std::string(name.data()), std::string("localhost"), std::string("127.0.0.1"),
        std::string("::1")}) {
    absl::AsciiStrToLower(&host);
    const bool is_usable =
        !host.empty() && host != "0.0.0.0" && host != "::" &&
        (parse_ip(host) ||
         host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") == std::string::npos);
    if (is_usable && std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  }
  return hosts;
}

}  // namespace

GatewayCertificate look_at_gateway(const NodeConfig& config, const Credentials& credentials) {
  const GatewayConfig& gateway = config.gateway;
  if (gateway.listen.empty() || !gateway.tls_enabled) return {};
  const bool is_beside_node = gateway.tls_directory == config.security.tls_directory;
  const auto chain = read_certificates(gateway.tls_directory + "/gateway.pem");
  if (!chain.ok()) {
    // The gateway reports a damaged file, and a directory that somebody else has to fill.
    return {.is_due = is_beside_node && absl::IsNotFound(chain.status()),
            .hosts = hosts_of(config),
            .ends = {}};
  }
  X509* const certificate = chain->front().get();
  const Lifetime life = lifetime_of(certificate);
  GatewayCertificate found{.hosts = hosts_of(certificate), .ends = {}, .has_ended = life.has_ended};
  if (life.ends_soon) found.ends = time_text(X509_get0_notAfter(certificate));
  const bool is_obtained = is_beside_node && is_named_for(certificate, config.local_node.node_id);
  if (!credentials.has_signer_of(certificate)) {
    found.is_due = is_obtained;  // the cluster's authority was replaced since
    return found;
  }
  const std::shared_ptr<const Issuers> issuers = credentials.issuers();
  const std::vector<X509*> links = issuers->chain_of(certificate);
  if (links.size() >= kIntermediatesWarned + 2) {
    found.warning = absl::StrCat(
        "the certificate of its gateway has ", links.size() - 2,
        " intermediate authorities, and Java clients refuse more than 5; fix: see \"Replace the "
        "authority\" in machines.md. Until then, give clients this node's current ca.pem");
  }
  // A certificate that the node has obtained may be void since its issuer was revoked.
  const bool is_void = is_obtained && !links.empty() && issuers->revoked_depth(links) >= 0;
  found.is_due = life.is_old || life.is_early || is_void;
  if (!is_obtained) return found;
  // The node has moved, or its gateway has a new name. The machine's own name may change often.
  for (const std::string& host : hosts_of(config)) {
    const bool is_needed = parse_ip(host) || host == without_port(gateway.advertise);
    if (!is_needed || std::ranges::count(found.hosts, host) != 0) continue;
    found.is_due = true;
    found.hosts = hosts_of(config);
    break;
  }
  return found;
}

}  // namespace ringroad::control
