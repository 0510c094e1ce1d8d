// Asks DNS for the nodes of a cluster, as DNS-SD has services (RFC 6763): the PTR records of
// _ringroad._udp.DOMAIN name the nodes, SRV records their hosts, A and AAAA records the addresses.
// A TXT record "cluster=NAME" keeps nodes of other clusters apart. SRV ports are not used: beacons
// have a port of their own.
//
// c-ares carries questions and answers: it tries resolvers in turn, and TCP where UDP is too short.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/net/address.h"

namespace ringroad::control {

// A node has at most one address of each family.
inline constexpr std::size_t kDnsAddressesMax = 2 * kNodesMax;

struct DnsQuestion {
  std::string domain;
  std::vector<std::string> resolvers;  // empty: those of the machine
  std::string cluster;

  bool operator==(const DnsQuestion&) const = default;
};

struct DnsNodes {
  std::vector<IpAddress> addresses;  // 1 to kDnsAddressesMax, ascending
  Nanos lasts;                       // until the first of the records ends
  bool is_whole = true;              // no resolver failed to tell some of the records
};

// A sentence for each of its resolvers that is no address. These are left out.
std::vector<std::string> faults_of_resolvers(const DnsQuestion& question);

// Blocks until all is known, for some seconds at most, or until `is_stopped`. For a thread of its
// own. A node whose records can't be had is left out; no node at all is an error.
absl::StatusOr<DnsNodes> look_up_nodes(const DnsQuestion& question,
                                       const std::atomic<bool>& is_stopped);

}  // namespace ringroad::control
