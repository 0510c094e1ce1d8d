// How /limits applies to a link. The simulators use it too, so that they run with a node's
// defaults.
#pragma once

#include <algorithm>

#include "dataplane/config/config.h"
#include "dataplane/core/link_types.h"

namespace ringroad {

inline LinkConfig link_config_of(const LimitsConfig& limits, const PortConfig& port,
                                 std::uint32_t frame_bytes_max) {
  LinkConfig link;
  link.frame_bytes_max = frame_bytes_max;
  link.message_bytes_max = limits.message_bytes_max;
  link.queue_messages_max = limits.queue_messages;
  link.window_messages = limits.window_messages;
  link.window_bytes = limits.window_bytes;
  link.window_bytes_max = limits.window_bytes_max;
  link.held_frames_max = limits.held_frames;
  link.flight_frames_max = limits.flight_frames;
  link.dead_after = milliseconds(limits.dead_after_ms);
  // On other ports, packets wait for the kernel first, which Wire::waited_max() does not count.
  if (port.kind != PortKind::kNic) link.features &= ~kFeatureWaits;
  link.backs_off_on_loss = crosses_networks(port.kind);
  if (crosses_networks(port.kind)) link.source_ports = SourcePortUse::kAllOwn;
  link.copied_frames_max = limits.copied_frames(port);
  return link;
}

// For a port that is a kernel socket.
inline void fit_to_socket(LinkConfig& link, std::uint32_t receive_buffer_bytes) {
  // A peer's first window fits into the socket.
  link.window_bytes = std::min(link.window_bytes, receive_buffer_bytes);
  link.reply_wait = microseconds(250);
  link.pads_frames = true;
  // Port 0 is the one that the node listens at, which any firewall between nodes lets through.
  if (link.lane != 0) link.source_ports = SourcePortUse::kFirstIsShared;
  link.queue_bytes_ample = 768 * 1024;  // twelve sends with GSO
}

}  // namespace ringroad
