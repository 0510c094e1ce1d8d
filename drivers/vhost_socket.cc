#include "drivers/vhost_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <string>

#include "dataplane/system/unix_listener.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad {
namespace {

// The value of "key=value" between commas; empty: it is not there.
std::string_view argument_of(std::string_view arguments, std::string_view key) {
  while (!arguments.empty()) {
    const std::string_view one = arguments.substr(0, arguments.find(','));
    if (one.starts_with(key) && one.substr(key.size()).starts_with('=')) {
      return one.substr(key.size() + 1);
    }
    arguments.remove_prefix(std::min(one.size() + 1, arguments.size()));
  }
  return {};
}

bool is_set(std::string_view arguments, std::string_view key) {
  const std::string_view value = argument_of(arguments, key);
  return !value.empty() && value != "0";
}

}  // namespace

bool connects_once(std::string_view device, std::string_view arguments) {
  // /dev/vhost-net and /dev/vhost-vdpa-N are the kernel's own peers, which are no sockets.
  return device.starts_with("net_virtio_user") && !is_set(arguments, "server") &&
         !argument_of(arguments, "path").starts_with("/dev/vhost");
}

bool is_vhost_peer_there(std::string_view arguments) {
  const auto address = unix_address(argument_of(arguments, "path"));
  return address && connect_to(*address, SOCK_STREAM | SOCK_NONBLOCK).valid();
}

absl::Status free_vhost_socket(std::string_view device, std::string_view arguments) {
  const std::string path(argument_of(arguments, "iface"));
  const bool listens = device.starts_with("net_vhost") && !is_set(arguments, "client");
  return listens && !path.empty() ? remove_stale_socket(path, SOCK_STREAM) : absl::OkStatus();
}

}  // namespace ringroad
