#include "control/metrics/tcp_user.h"

#include <arpa/inet.h>

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kTableBytesMax = 4 * 1024 * 1024;
// Columns: the own end, the other one, the state and the user.
constexpr std::size_t kLocal = 1, kRemote = 2, kTcpState = 3, kUser = 7;
constexpr const char* kEstablished = "01";

}  // namespace

std::optional<uid_t> user_in_table(std::string_view table, const TcpClient& client) {
  // The kernel prints the address as a number of this machine.
  const std::string local = absl::StrFormat("%08X:%04X", htonl(client.address.value), client.port);
  const std::string remote_end = absl::StrFormat(":%04X", client.server_port);
  std::optional<uid_t> user;
  for (const absl::string_view line : absl::StrSplit(to_absl(table), '\n')) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (words.size() <= kUser || words[kLocal] != local ||
        !absl::EndsWith(words[kRemote], remote_end)) {
      continue;
    }
    std::uint32_t number = 0;
    if (words[kTcpState] != kEstablished || !absl::SimpleAtoi(words[kUser], &number)) {
      return std::nullopt;
    }
    if (user && *user != number) return std::nullopt;
    user = number;
  }
  return user;
}

std::optional<uid_t> user_of(const TcpClient& client) {
  const auto table = read_file("/proc/net/tcp", kTableBytesMax);
  return table ? user_in_table(*table, client) : std::nullopt;
}

}  // namespace ringroad::control
