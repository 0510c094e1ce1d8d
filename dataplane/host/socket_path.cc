#include "dataplane/host/socket_path.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <fstream>

#include "dataplane/system/unix_socket.h"

namespace ringroad::host {
namespace {

// Whether nobody but this user, and root, decides what stands there.
bool is_directory_of(const std::string& path, uid_t user) {
  struct stat found{};
  return ::lstat(path.c_str(), &found) == 0 && S_ISDIR(found.st_mode) && found.st_uid == user &&
         ::access(path.c_str(), X_OK) == 0;
}

// Who called sudo. Only root is told, since it may use everybody's nodes.
uid_t caller() {
  const char* number = ::getuid() == 0 ? std::getenv("SUDO_UID") : nullptr;
  return number != nullptr ? static_cast<uid_t>(std::strtoul(number, nullptr, 10)) : ::getuid();
}

// A killed process leaves its socket's file. A connection of the wrong type tells whether somebody
// still has the socket, and that process notices nothing (unix(7), EPROTOTYPE).
bool has_running_node(const std::string& directory) {
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    for (const std::string_view suffix : {kHostSuffix, kControlSuffix}) {
      const std::string socket = socket_in(directory, NodeId{id}, suffix);
      const auto address = unix_address(socket);
      if (!address || ::access(socket.c_str(), F_OK) != 0) continue;
      if (!connect_to(*address, SOCK_DGRAM).valid() && errno == EPROTOTYPE) return true;
    }
  }
  return false;
}

// "/tmp/x" for "/tmp/x/node-3.sock". Empty for other sockets, and for a directory that a shell
// would not take as it is: any user may have named it.
std::string_view directory_of_node(std::string_view path, std::string_view suffix) {
  constexpr std::string_view kFront = "/node-", kDigits = "0123456789";
  constexpr std::string_view kPlain =
      "/abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._+@,:=-";
  const std::size_t at = path.rfind(kFront);
  if (at == path.npos || !path.ends_with(suffix)) return {};
  const std::size_t end = path.find_first_not_of(kDigits, at + kFront.size());
  const bool is_node = end != at + kFront.size() && end == path.size() - suffix.size();
  const std::string_view directory = path.substr(0, at);
  return is_node && directory.find_first_not_of(kPlain) == path.npos ? directory
                                                                     : std::string_view{};
}

}  // namespace

std::vector<std::string> socket_directories() {
  const std::string own = runtime_directory();
  if (!path_from_environment("RINGROAD_RUNTIME_DIR").empty()) return {own};
  std::vector<std::string> found;
  const auto add_that_of = [&found](uid_t user) {
    std::string directory = user_directory(user);
    const bool is_new = std::ranges::find(found, directory) == found.end();
    if (is_new && is_directory_of(directory, user)) found.push_back(std::move(directory));
  };
  add_that_of(::getuid());
  if (::access(kSystemDirectory, X_OK) == 0) found.emplace_back(kSystemDirectory);
  add_that_of(caller());
  if (found.size() < 2) return found.empty() ? std::vector{own} : found;
  // By directory and not by socket: a killed node's number must not lead to another cluster.
  std::vector<std::string> running, others;
  for (const std::string& directory : found) {
    (has_running_node(directory) ? running : others).push_back(directory);
  }
  running.insert(running.end(), others.begin(), others.end());
  return running;
}

std::string find_socket(NodeId node, std::string_view suffix) {
  const std::vector<std::string> directories = socket_directories();
  for (const std::string& directory : directories) {
    std::string socket = socket_in(directory, node, suffix);
    if (::access(socket.c_str(), F_OK) == 0) return socket;
  }
  return socket_in(directories.front(), node, suffix);
}

std::vector<NodeId> nodes_here(std::string_view suffix) {
  std::vector<NodeId> nodes;
  for (const std::string& directory : socket_directories()) {
    for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
      const std::string socket = socket_in(directory, NodeId{id}, suffix);
      if (::access(socket.c_str(), F_OK) == 0) nodes.emplace_back(id);
    }
    if (!nodes.empty()) break;
  }
  return nodes;
}

std::string nodes_elsewhere(std::string_view suffix) {
  std::string usable, foreign, removed;
  std::ifstream sockets{"/proc/net/unix"};
  for (std::string line; std::getline(sockets, line);) {
    const std::size_t at = line.find('/');                          // the path stands last
    if (at == line.npos || line.find(" 00010000 ") > at) continue;  // it does not listen
    const std::string path = line.substr(at);
    const std::string directory{directory_of_node(path, suffix)};
    if (directory.empty()) continue;
    const bool is_usable = ::access(path.c_str(), W_OK) == 0;
    (is_usable ? usable : errno == ENOENT ? removed : foreign) = directory;
    if (is_usable && is_directory_of(directory, ::getuid())) break;
  }
  if (!usable.empty()) {
    return "; or, for nodes that run elsewhere: export RINGROAD_RUNTIME_DIR=" + usable;
  }
  // The list also has the sockets of other mount namespaces, by the paths that they have there.
  if (!removed.empty()) {
    return "; nodes listen in " + removed +
           ": in a container, or their sockets were removed and they need a restart";
  }
  if (foreign.empty()) return {};
  return "; or ask as root, or as the user whose nodes run in " + foreign;
}

}  // namespace ringroad::host
