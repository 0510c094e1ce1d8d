// All counters of a node at one instant, and the same in words. Node::report() fills it for one
// lane, without its loop, and Lanes::report() for all.
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>

#include "dataplane/base/limits.h"
#include "dataplane/config/config.h"
#include "dataplane/core/consensus_counts.h"
#include "dataplane/core/link.h"
#include "dataplane/loop/loop_report.h"
#include "dataplane/net/stack.h"
#include "drivers/port.h"

namespace ringroad {

// Packets and messages that ended in the node itself, by reason. Packets refused below the frame
// are counted by StackStatistics.
struct NodeStatistics {
  std::uint64_t polls = 0, busy_polls = 0;
  std::uint64_t packets_received = 0, packets_sent = 0, packets_requeued = 0;
  std::uint64_t frame_errors[static_cast<std::size_t>(FrameError::kCount)] = {};
  std::uint64_t next_hop_unresolved = 0;  // a link waited for the next hop's MAC
  std::uint64_t no_buffer = 0;            // the mempool was empty
  std::uint64_t messages_delivered = 0, messages_no_receiver = 0, deliveries_busy = 0;
  std::uint64_t messages_local = 0;   // between endpoints of this node
  std::uint64_t messages_missed = 0;  // live messages, once for each subscriber that was skipped
};

// Commands of the control process. Each is answered once, unless its control process has gone.
struct ControlStatistics {
  std::uint64_t commands = 0, answers = 0;
  std::uint64_t unanswered = 0;        // their control process had gone
  std::uint64_t messages_refused = 0;  // of other nodes' control processes: no room for them
};

// How the frames of a link's session are closed. kUnknown: the link is not up.
enum class LinkCipher : std::uint8_t {
  kUnknown,
  kPlain,
  kAes256Gcm,
  kChaCha20Poly1305,
  kAes256GcmRandomNonce
};

struct NodeReport {
  static constexpr std::size_t kPortsMax = 4, kQueuesMax = 16, kLoopsMax = 16;

  struct PortRow {
    bool is_up = false;
    std::uint16_t mtu = 0;  // that the port took
    std::uint32_t queue_count = 0;
    Nanos since;             // of is_up
    MemberStates members{};  // of a bond
    PortStatistics statistics;
    std::array<PortStatistics, kQueuesMax> queues;

    std::span<const PortStatistics> present_queues() const {
      return std::span(queues).first(std::min<std::size_t>(queue_count, kQueuesMax));
    }
  };
  struct LinkRow {
    NodeId peer;
    IpAddress address = Ipv4Address{};
    std::uint16_t port = 0;
    LinkState state = LinkState::kConnecting;
    bool has_stalled = false;  // messages wait here for a program that does not read
    LinkCipher cipher = LinkCipher::kUnknown;
    bool encrypts_otherwise = false;     // not up, and see Link::encrypts_otherwise()
    bool is_peer_outdated = false;       // not up, and see Link::is_peer_outdated()
    std::uint16_t path_frame_bytes = 0;  // as Link::path_frame_bytes()
    std::uint8_t lanes = 0;              // that are up; 0 while the link is not
    bool is_at_second = false;  // frames go to the second endpoint that the peer is configured with
    // Age of the last frame in milliseconds, and one more; 0 while the link is not up.
    std::uint32_t silence_ms = 0;
    bool has_echoes = false;  // the link is up, and both of its paths are tested
    std::array<std::uint32_t, 2> path_silent_seconds{};  // see PathWatch::silent_seconds()
    Nanos since;                                         // of `state`
    // The longest frames of this session and of the peer. 0 while it is not up.
    std::uint32_t frame_bytes_max = 0, peer_frame_bytes_max = 0;
    std::array<std::uint32_t, kPriorities> unresolved;   // messages queued or in flight
    std::array<Backpressure, kPriorities> backpressure;  // why a queue does not move
    LinkStatistics statistics;  // of all lanes; round-trip times and path of the first
  };
  Nanos time;     // of this report
  Nanos started;  // of the node
  std::uint32_t port_count = 0, loop_count = 0;
  std::array<PortRow, kPortsMax> ports;     // in the order of the configuration
  std::array<LoopReport, kLoopsMax> loops;  // of the io lcores
  NodeStatistics node;
  StackStatistics stack;
  ControlStatistics control;
  ConsensusCounts consensus;
  std::uint32_t buffers = 0, buffers_free = 0;  // of the packet pool
  // As they are now: control may have changed them since the start.
  Nanos dead_after;
  IdlePolicy idle = IdlePolicy::kAdaptive;
  std::uint64_t link_count = 0;
  // The first link_count are links. The next one holds the sums of links that were removed, and has
  // no peer. There is a place for it, since a node has no link to itself.
  std::array<LinkRow, kNodesMax> links;

  std::span<const PortRow> present_ports() const {
    return std::span(ports).first(std::min<std::size_t>(port_count, kPortsMax));
  }
  std::span<const LoopReport> present_loops() const {
    return std::span(loops).first(std::min<std::size_t>(loop_count, kLoopsMax));
  }
  // Whether there are ports and all of them have a link.
  bool are_ports_up() const;
  bool is_any_port_up() const;  // one is enough to reach the peers
  Nanos ports_since() const;    // when one of them came up or went down last
  PortStatistics sum_of_ports() const;
  LoopReport sum_of_loops() const;

  std::span<const LinkRow> present_links() const {
    return std::span(links).first(std::min(link_count, kNodesMax - 1));
  }
  // Over all links that the node has had: these sums never fall.
  LinkStatistics sum_of_links() const;
};
static_assert(std::is_trivially_copyable_v<NodeReport>);

const char* link_state_name(LinkState state);  // "up"
// "plain", or as configurations name it: "aes-256-gcm". Empty: unknown.
std::string_view cipher_name(LinkCipher cipher);

// One line for each counter that is not zero, in groups. Drops have their reasons.
std::string describe(const NodeReport& report);

}  // namespace ringroad
