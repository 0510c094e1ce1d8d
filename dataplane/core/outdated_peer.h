// What operators are told about a peer for which Link::is_peer_outdated() holds.
#pragma once

namespace ringroad {

// Follows the words "node N".
inline constexpr const char* kOutdatedPeer =
    " runs a release that is too old to connect; fix: upgrade the cluster to 0.5.0 first, or "
    "upgrade all nodes at once";

}  // namespace ringroad
