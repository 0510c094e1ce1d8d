// A further lane of a link, as its node sees it. The link runs on the node's own lcore, or on
// another one (lane_lcore.h). All calls come from the node's lcore, but for construction and
// destruction, which are another thread's: process/node_changes.h.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/core/link.h"
#include "dataplane/net/stack.h"
#include "dataplane/node/node_report.h"

namespace ringroad {

class NodeLane {
 public:
  virtual ~NodeLane() = default;

  // Once, before anything else but link(). `to` is known to the stack, or will be.
  virtual void open(const Stack::Destination& to) = 0;
  // Says goodbye; messages end. Then nothing but has_left(), and the counters.
  virtual void close(Nanos now) = 0;
  // Whether nobody uses it any more.
  virtual bool has_left(Nanos now) = 0;

  // As of Link.
  virtual LinkState state() const = 0;
  virtual std::uint32_t offer_burst(std::span<const OutboundMessage> messages,
                                    SendResult& refusal) = 0;
  virtual std::uint64_t queue_bytes(Nanos now) = 0;
  virtual void install_secret(const LinkSecret& secret, bool sends, Nanos now) = 0;
  virtual void end_secrets(Nanos now) = 0;
  virtual void set_dead_after(Nanos dead_after) = 0;
  virtual void on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now) = 0;

  // As of Link::owed_since().
  virtual Nanos owed_since() const = 0;

  struct alignas(8) Way {
    Stack::Destination to;
    IpAddress other;                 // where the peer's frames may come from as well
    bool is_by_second_port = false;  // of this node
  };
  // The way its frames take has changed. The node's own lcore finds it itself.
  virtual void set_way(const Way& /*way*/) {}

  struct Load {
    std::uint64_t moved = 0;    // messages, either way, since it opened
    bool has_messages = false;  // queued, in flight, or waiting for a program
    bool is_behind = false;     // accepted messages wait to leave
  };
  virtual Load load() const = 0;
  // Adds its counters and queues to those of its link.
  virtual void add_to(NodeReport::LinkRow& row) const = 0;

  // Another lcore's only before open(), and once it has left.
  virtual Link& link() = 0;
  // Null: another lcore runs it.
  virtual Link* own_link() { return nullptr; }
};

// The Load of a link.
inline NodeLane::Load load_of(const Link& link) {
  const LinkStatistics& counts = link.statistics();
  NodeLane::Load load{.moved = counts.messages_accepted + counts.messages_received,
                      .has_messages = link.has_stalled(),
                      .is_behind = link.is_behind()};
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    load.has_messages = load.has_messages || link.unresolved(Priority{p}) != 0;
  }
  return load;
}

}  // namespace ringroad
