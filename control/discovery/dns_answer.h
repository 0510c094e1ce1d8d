// The records of a DNS answer that lead to services: PTR, SRV, TXT, A and AAAA (RFC 1035, RFC 2782,
// RFC 6763). Pure. Answers are hostile: one that is wrong anywhere is no answer.
//
// Names are as people write them, in lower case, without the last dot. A dot or backslash inside a
// label has a backslash before it, as c-ares takes them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "dataplane/net/address.h"

namespace ringroad::control {

enum class DnsType : std::uint16_t { kA = 1, kPtr = 12, kTxt = 16, kAaaa = 28, kSrv = 33 };

struct DnsRecord {
  std::string name;
  DnsType type = DnsType::kA;
  std::uint32_t ttl_seconds = 0;
  std::string target;              // of PTR and SRV
  std::uint16_t port = 0;          // of SRV
  IpAddress address;               // of A and AAAA
  std::vector<std::string> texts;  // of TXT: "cluster=demo"
};

inline constexpr std::size_t kDnsRecordsMax = 256;

// The answer section. Records of other types and classes are left out. Nothing: it is malformed,
// cut off, an error, or has more than kDnsRecordsMax records.
std::optional<std::vector<DnsRecord>> parse_dns_answer(std::span<const std::byte> message);

}  // namespace ringroad::control
