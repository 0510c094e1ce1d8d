#include "dataplane/client/embedding.h"

#include <sys/socket.h>
#include <unistd.h>

#include <atomic>

#include "dataplane/client/error.h"

namespace ringroad::client {
namespace {

// A process has one EAL, and so at most one embedded node.
std::atomic<EmbeddedHooks*>& installed_hooks() {
  static std::atomic<EmbeddedHooks*> hooks{nullptr};
  return hooks;
}

}  // namespace

EmbeddedHooks* hooks_of_node(int socket, std::uint32_t lane) {
  ucred peer{};
  socklen_t size = sizeof peer;
  const bool is_here =
      ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid == ::getpid();
  EmbeddedHooks* const hooks = is_here ? installed_hooks().load() : nullptr;
  return hooks == nullptr ? nullptr : hooks->of_lane(lane);
}

}  // namespace ringroad::client

void ringroad_private_embed(ringroad::client::EmbeddedHooks* hooks) {
  ringroad::client::installed_hooks().store(hooks);
}

dist_net_error_t ringroad_private_fail(dist_net_error_t error, const char* text) {
  return ringroad::client::fail(error, text);
}
