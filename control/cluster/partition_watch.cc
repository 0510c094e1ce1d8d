#include "control/cluster/partition_watch.h"

namespace ringroad::control {
namespace {

// Hellos come more often, also to an end that does not answer.
constexpr Nanos kHeardLately = seconds(3);

}  // namespace

// Nothing is known while no dataplane is attached that moves.
void PartitionWatch::tick(NodeModel& state, Nanos now) {
  if (!state.is_live()) return state.set_network({}, {}, now);
  state.table().own().record.hears = hears(state, now);
  const std::vector<PartitionEvent> events = detector_.look(
      state.table(), state.config().discovery.detector, now, state.report().consensus.byzantine);
  state.set_network(detector_.shape(), events, now);
  for (const PartitionEvent& event : events) tell(event, now);
}

// A link that is up and suspiciously silent counts as cut before the dataplane gives it up.
std::uint64_t PartitionWatch::hears(const NodeModel& state, Nanos now) {
  std::uint64_t nodes = 0;
  const Nanos reported = state.report().time;
  for (const NodeReport::LinkRow& row : state.links()) {
    Link& link = links_[row.peer.value];
    const std::uint64_t frames = row.statistics.frames_received;
    const bool is_new = link.frames && *link.frames != frames;
    if (is_new) link.heard = now;
    link.frames = frames;
    if (row.state != LinkState::kUp) {
      link.silence = {};
      // A refused peer has no link, however well the network works.
      const bool is_heard = link.heard && now - *link.heard < kHeardLately;
      if (is_heard && !state.is_refused(row)) nodes |= node_bit(row.peer);
      continue;
    }
    // Without a new frame, the rounded time would look like one.
    if (is_new && row.silence_ms != 0) {
      link.silence.on_heartbeat(reported - milliseconds(std::int64_t{row.silence_ms} - 1));
    }
    if (!link.silence.is_suspicious(reported)) nodes |= node_bit(row.peer);
  }
  return nodes;
}

void PartitionWatch::tell(const PartitionEvent& event, Nanos now) {
  using enum PartitionEvent::Kind;
  const NetworkShape& network = detector_.shape();
  const std::int64_t age = (now - event.since).count / seconds(1).count;
  switch (event.kind) {
    case kPartitionBegan:
    case kPartitionChanged:
      if (event.kind == kPartitionBegan) ++begun_;
      log_.warning(event.kind == kPartitionBegan ? "partition, or nodes down" : "partition changed",
                   {{"lost", describe_nodes(network.lost())},
                    {"known_to_live", network.is_certain()},
                    {"quorum_here", quorum_name(network.sides.front().quorum)},
                    {"seconds", age}});
      break;
    case kPartitionEnded:
      ++ended_;
      log_.info("partition over", {{"seconds", age}});
      break;
    case kCutsBegan:
      log_.warning("links are cut between nodes that other nodes still connect",
                   {{"count", network.cuts.size()}, {"seconds", age}});
      break;
    case kCutsEnded:
      log_.info("no link is cut any more", {{"seconds", age}});
      break;
  }
}

}  // namespace ringroad::control
