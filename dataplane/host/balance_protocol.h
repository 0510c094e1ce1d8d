// The socket and the file by which programs and the control process balance. They stand beside the
// node's own socket:
//
//   NAME-balance        the table (base/balance_table.h), which control publishes. Programs and the
//                       dataplane map it read-only.
//   NAME-balance.sock   a SOCK_SEQPACKET socket of control. Each program sends a BalanceReport now
//                       and then, with the counts since its start. A lost one does no harm. A
//                       program may balance without being attached to the dataplane.
//
// The node's socket is NAME.sock. Programs are not trusted: control checks sizes, knows the user by
// the kernel, and lets one user's results change nothing for others (control/core/balancer.h).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "dataplane/base/limits.h"
#include "dataplane/host/socket_path.h"

namespace ringroad::host {

inline constexpr std::uint32_t kBalanceMagic = 0x5242'5252;  // "RRBR"
inline constexpr std::uint32_t kBalanceReportVersion = 1;

struct BalanceReport {
  struct Node {
    std::uint64_t successes = 0, failures = 0;
    std::uint64_t latency_ns = 0;  // of the successes together
    std::uint64_t line = 0;        // likewise: requests at the node when each ended
    std::uint64_t failures_in_row = 0;
  };
  std::uint32_t magic = kBalanceMagic;
  std::uint32_t version = kBalanceReportVersion;
  std::array<std::uint64_t, 5> decisions{};  // by algorithm
  std::array<Node, kNodesMax> nodes{};
};
static_assert(std::has_unique_object_representations_v<BalanceReport>);
static_assert(sizeof(BalanceReport) == 48 + 40 * kNodesMax);

inline std::string balance_file(std::string_view host_socket) {
  return path_beside(host_socket, "-balance");
}
inline std::string balance_socket(std::string_view host_socket) {
  return path_beside(host_socket, "-balance.sock");
}

}  // namespace ringroad::host
