// A bound UDP socket of a port of kind udp, and how each kind of them is opened. Not thread-safe.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/net/address.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::udp_port {

// The buffer that a socket for frames asks for, in each direction. The kernel doubles it.
inline constexpr int kSocketBufferBytes = 4 << 20;

union SocketAddress {
  sockaddr any;
  sockaddr_in four;
  sockaddr_in6 six;
};
// `interface` is the scope of a link-local address.
SocketAddress socket_address(const IpEndpoint& endpoint, unsigned interface);
IpEndpoint endpoint_of(const SocketAddress& address);

// The kernel's interface that has an address. Without a name if none has, as with 127.0.0.2.
struct HostInterface {
  std::string name;
  unsigned index = 0;
  IpNetwork network;
};
HostInterface interface_of(const IpAddress& address);

// Non-blocking.
struct Socket {
  FileDescriptor descriptor;
  IpEndpoint local;
  unsigned interface = 0;
  bool reports_marks = false;  // see Backlog

  std::uint32_t receive_buffer_bytes() const;
  // Datagrams that the kernel has dropped because the receive buffer was full.
  std::uint32_t drops() const;
  // The memory of the sent datagrams that the kernel still holds.
  std::uint32_t queued_bytes() const;
  // Has the kernel number marked sends from 0, and report them in the error queue. False: it can't.
  bool number_marks() const;
};

// `count` sockets on one endpoint. Socket n receives the frames of lane n. Errors name the fix.
absl::StatusOr<std::vector<Socket>> open_frame_sockets(const IpEndpoint& local, std::uint16_t count,
                                                       std::uint8_t dscp);
// Sends frames from a port that the kernel chooses, and receives nothing but errors.
absl::StatusOr<Socket> open_source_socket(const IpAddress& address, std::uint8_t dscp);
// Sends and receives the datagrams of discovery at `address`.
absl::StatusOr<Socket> open_discovery_socket(const IpAddress& address);
// Receives what is sent to the discovery group on the interface of `address`.
absl::StatusOr<Socket> open_group_socket(const IpAddress& address);

}  // namespace ringroad::udp_port
