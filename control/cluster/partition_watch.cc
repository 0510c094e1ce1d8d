#include "control/cluster/partition_watch.h"

#include "control/core/letters.h"

namespace ringroad::control {
namespace {

// Hellos come more often, also to an end that does not answer.
constexpr Nanos kHeardLately = seconds(3);

}  // namespace

// A link that is up and suspiciously silent counts as cut before the dataplane gives it up.
HeartbeatSight PartitionWatch::own_sight(const NodeModel& state, Nanos now) {
  HeartbeatSight own{.observer = state.config().local_node.node_id, .told = now};
  const Nanos reported = state.report().time;
  for (const NodeReport::LinkRow& link : state.links()) {
    Peer& peer = peers_[link.peer.value];
    const std::uint64_t frames = link.statistics.frames_received;
    const bool is_new = peer.frames && *peer.frames != frames;
    if (is_new) peer.heard = now;
    peer.frames = frames;
    if (link.state != LinkState::kUp) {
      peer.silence = {};
      // Without a common secret there is no link, however well the network works.
      const bool is_heard = peer.heard && now - *peer.heard < kHeardLately;
      if (is_heard && !state.lacks_secret(link)) own.hears |= node_bit(link.peer);
      continue;
    }
    // Without a new frame, the rounded time would look like one.
    if (is_new && link.silence_ms != 0) {
      peer.silence.on_heartbeat(reported - milliseconds(std::int64_t{link.silence_ms} - 1));
    }
    if (!peer.silence.is_suspicious(reported)) own.links |= node_bit(link.peer);
  }
  return own;
}

bool PartitionWatch::on_message(NodeId from, std::span<const std::byte> bytes, Nanos now) {
  const std::optional<std::uint64_t> heard = decode_hearing(from, bytes);
  if (!heard) return false;
  peers_[from.value].hears = *heard;
  peers_[from.value].told = now;
  return true;
}

std::vector<PartitionEvent> PartitionWatch::tick(const NodeModel& state, Nanos now) {
  is_known_ = state.is_live();
  heard_ = linked_ = 0;
  if (!is_known_) return {};
  std::vector<HeartbeatSight> heartbeats = {own_sight(state, now)};
  heard_ = heartbeats.front().hears;
  linked_ = heartbeats.front().links;
  NetworkSight sight;
  for (const NodeView& node : state.view().nodes()) {
    sight.members |= node_bit(node.node);
    if (node.node == state.view().self() || !node.summary) continue;
    const Peer& peer = peers_[node.node.value];
    heartbeats.push_back({.observer = node.node,
                          .links = node.summary->links_up,
                          .hears = now - peer.told < kHeardLately ? peer.hears : 0,
                          .told = node.told});
  }
  sight.voters = voters_in(state.view());
  sight.heartbeats = heartbeats;
  sight.gossip = gossip_;
  detector_.set_kind(gossip_.empty() ? DetectorKind::kHeartbeat
                                     : state.config().discovery.detector);
  return detector_.look(sight, now);
}

}  // namespace ringroad::control
