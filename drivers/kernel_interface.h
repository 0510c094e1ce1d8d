// A network interface of the kernel, by name: the base of tap and af_packet ports. Slow path only:
// every call opens a socket.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad {

// 1 to 15 letters, digits, '.', '_' or '-': such names suit the kernel and DPDK's arguments.
bool is_interface_name(const std::string& name);
bool interface_exists(const std::string& name);
std::string interface_names();  // "lo, eth0", for errors
bool is_interface_running(const std::string& name);
// As "10.0.0.1/24", without link-local ones of IPv6.
std::vector<std::string> interface_addresses(const std::string& name);
std::uint32_t interface_mtu(const std::string& name);  // 0: there is no such interface
absl::Status set_interface_mtu(const std::string& name, std::uint32_t mtu);
// While the descriptor is open, the interface takes in the packets of all multicast groups. None:
// it refused, or CAP_NET_RAW is missing.
FileDescriptor let_multicast_in(const std::string& name);

// Whether the kernel has unbound this AF_PACKET or AF_XDP socket, because its interface was deleted
// or left the network namespace. False for -1.
bool has_lost_its_interface(int socket);

// Finds the socket that one of DPDK's drivers opens, since the driver does not reveal it. Hold
// lock_buses() meanwhile, so that no other port opens or closes one.
class NewSocket {
 public:
  // Before the driver opens a raw socket of this address family.
  explicit NewSocket(int family) : family_(family), before_(list()) {}
  // Its descriptor, which stays the driver's. -1 unless exactly one was opened since.
  int find() const;

 private:
  std::vector<int> list() const;

  int family_;
  std::vector<int> before_;
};

// Bits of capabilities(7).
inline constexpr unsigned kNetAdmin = 12;
inline constexpr unsigned kNetRaw = 13;
bool has_capability(unsigned bit);

}  // namespace ringroad
