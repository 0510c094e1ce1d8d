#include "drivers/interface_counters.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cstring>
#include <memory>

#include "dataplane/system/file_descriptor.h"

namespace ringroad {

std::vector<CardCounter> read_interface_counters(unsigned interface_index) {
  // The kernel writes as many as the driver has at that moment, and takes no limit. So there is
  // space for far more than the few thousand of a large card. Unused pages are never touched.
  constexpr std::size_t kCountMax = 65'536;
  const FileDescriptor socket{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  ifreq interface{};
  if (::if_indextoname(interface_index, interface.ifr_name) == nullptr) return {};
  // The reply is the request, with the items after it.
  const auto ask = [&](auto& request, std::size_t item_bytes) {
    auto reply = std::make_unique_for_overwrite<char[]>(sizeof request + kCountMax * item_bytes);
    std::memcpy(reply.get(), &request, sizeof request);
    interface.ifr_data = reply.get();
    if (::ioctl(socket.get(), SIOCETHTOOL, &interface) != 0) return decltype(reply){};
    std::memcpy(&request, reply.get(), sizeof request);
    return reply;
  };
  ethtool_gstrings strings{.cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_STATS};
  ethtool_stats stats{.cmd = ETHTOOL_GSTATS};
  const auto names = ask(strings, ETH_GSTRING_LEN), values = ask(stats, sizeof(std::uint64_t));
  if (names == nullptr || values == nullptr || strings.len != stats.n_stats) return {};
  std::vector<CardCounter> counters(strings.len);
  for (std::size_t i = 0; i < counters.size(); ++i) {
    const char* const name = &names[sizeof strings + i * ETH_GSTRING_LEN];
    counters[i].name.assign(name, ::strnlen(name, ETH_GSTRING_LEN));
    std::memcpy(&counters[i].value, &values[sizeof stats + i * sizeof(std::uint64_t)],
                sizeof(std::uint64_t));
  }
  return counters;
}

}  // namespace ringroad
