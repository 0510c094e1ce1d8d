#include "control/rpc/peer_check.h"

#include <grp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "dataplane/system/unix_socket.h"

namespace ringroad::control {
namespace {

bool is_member(const PeerIdentity& peer, gid_t group) {
  return peer.group == group || std::ranges::find(peer.groups, group) != peer.groups.end();
}

// `right` is one of S_IROTH, S_IWOTH and S_IXOTH. The first class that the peer is in decides.
bool has_right(const PeerIdentity& peer, const std::filesystem::path& path, mode_t right) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return errno == ENOENT;
  if (peer.user == file.st_uid) return (file.st_mode >> 6 & right) != 0;
  if (is_member(peer, file.st_gid)) return (file.st_mode >> 3 & right) != 0;
  return (file.st_mode & right) != 0;
}

}  // namespace

std::optional<PeerIdentity> identify_peer(int socket) {
  const auto credentials = peer_credentials(socket);
  const auto groups = peer_groups(socket);
  if (!credentials || !groups) return std::nullopt;
  return PeerIdentity{.user = credentials->uid,
                      .group = credentials->gid,
                      .groups = *groups,
                      .process = credentials->pid};
}

PeerIdentity identity_of(uid_t user) {
  PeerIdentity identity{.user = user, .group = static_cast<gid_t>(-1), .groups = {}, .process = 0};
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> text(16 * 1024);
  if (::getpwuid_r(user, &entry, text.data(), text.size(), &found) != 0 || found == nullptr) {
    return identity;
  }
  identity.group = entry.pw_gid;
  int count = 64;
  identity.groups.resize(static_cast<std::size_t>(count));
  while (::getgrouplist(entry.pw_name, entry.pw_gid, identity.groups.data(), &count) < 0 &&
         static_cast<std::size_t>(count) > identity.groups.size()) {
    identity.groups.resize(static_cast<std::size_t>(count));
  }
  identity.groups.resize(std::min(identity.groups.size(), static_cast<std::size_t>(count)));
  return identity;
}

bool is_owner(uid_t user) { return user == 0 || user == ::geteuid(); }

bool may_ask(const PeerIdentity& peer, std::optional<gid_t> group) {
  if (is_owner(peer.user)) return true;
  return group && is_member(peer, *group);
}

bool may_open(const PeerIdentity& peer, const std::string& socket) {
  if (peer.user == 0) return true;
  std::error_code ignored;
  std::filesystem::path path = std::filesystem::absolute(socket, ignored);
  if (!has_right(peer, path, S_IWOTH)) return false;
  while (path != path.parent_path()) {
    path = path.parent_path();
    if (!has_right(peer, path, S_IXOTH)) return false;
  }
  return true;
}

}  // namespace ringroad::control
