// The socket and the file by which programs and the control process balance. They stand beside the
// node's own socket:
//
//   NAME-balance        the BalanceFile (base/instance_table.h), which control publishes. Programs
//                       and the dataplane map it read-only.
//   NAME-balance.sock   a SOCK_SEQPACKET socket of control. Each program sends a BalanceReport now
//                       and then, with what has happened since its last one. A
//                       program may balance without being attached to the dataplane.
//
// The node's socket is NAME.sock. Programs are not trusted: control checks sizes, knows the user by
// the kernel, and lets one user's results change nothing for others (control/core/balancer.h).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "dataplane/base/instance_table.h"
#include "dataplane/host/socket_path.h"

namespace ringroad::host {

inline constexpr std::uint32_t kBalanceMagic = 0x5242'5252;  // "RRBR"
inline constexpr std::uint16_t kBalanceReportVersion = 2;

// The places of the nodes follow those of the instances.
inline constexpr std::uint32_t kNodePlaces = kGroupsMax * kMembersMax;

// Only the rows in use are sent.
struct BalanceReport {
  struct Row {
    std::uint64_t key = 0;         // of an instance
    std::uint64_t latency_ns = 0;  // of the successes together
    std::uint64_t line = 0;        // likewise: requests at the member when each ended
    std::uint32_t place = 0;       // 64 times the group, plus the member's index
    std::uint32_t successes = 0, failures = 0;
    std::uint32_t failures_in_row = 0;
  };
  static constexpr std::size_t kRowsMax = 256;
  // Control reads so many reports of a program, ten times a second.
  static constexpr int kBurstMax = 16;

  static constexpr std::size_t bytes_with(std::size_t row_count) {
    return sizeof(BalanceReport) - (kRowsMax - row_count) * sizeof(Row);
  }

  std::uint32_t magic = kBalanceMagic;
  std::uint16_t version = kBalanceReportVersion;
  std::uint16_t count = 0;
  std::array<std::uint64_t, kBalanceAlgorithms> decisions{};
  std::array<Row, kRowsMax> rows{};
};
static_assert(std::has_unique_object_representations_v<BalanceReport>);
static_assert(BalanceReport::bytes_with(1) == 48 + 40);

inline std::string balance_file(std::string_view host_socket) {
  return path_beside(host_socket, "-balance");
}
inline std::string balance_socket(std::string_view host_socket) {
  return path_beside(host_socket, "-balance.sock");
}

}  // namespace ringroad::host
