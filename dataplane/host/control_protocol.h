// Everything that passes between a dataplane and its control process: fixed structs, and one
// version for all of them.
//
// Control attaches at the node's own socket (see protocol.h for the frame of its messages), is
// handed a segment made for this attachment, and from then on
//
//   posts commands        rte_ring of ControlCommand, control -> io lcore
//   reads events          rte_ring of ControlEvent, io lcore -> control
//   reads the counters    NodeReport and ApplicationsReport, written again and again in place
//   reads packets         CaptureRing, while a capture runs
//   reads, once           the configuration that the dataplane was started with
//
// Control is trusted, unlike applications: it runs as the same user. Both sides still check kinds,
// nodes and lengths that they receive, and count what is wrong.
//
// A command is answered by exactly one event with its `request`, unless control went away. Either
// process may be killed at any time. The other continues, and a new attachment begins with an empty
// segment and a full report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/host/protocol.h"
#include "dataplane/node/node_report.h"

namespace ringroad::host {

// A dataplane and a control process attach to each other if this and the size of NodeReport are the
// same. Otherwise the refusal says to restart both. A new layout of the same size takes a new
// version.
inline constexpr std::uint32_t kControlVersion = 8;
inline constexpr std::size_t kControlPayloadMax = 1'024;  // of a message between nodes
inline constexpr std::uint32_t kControlRing = 256;  // elements; a power of two, one stays unused

// Messages between nodes at priority 0 belong to the system and not to applications. These types
// are the control processes'; a node answers echo requests itself, control or no control.
inline constexpr std::uint32_t kSystemEchoRequest = 1;
inline constexpr std::uint32_t kSystemEchoReply = 2;
// 3 is consensus (Node::kConsensusMessage).
inline constexpr std::uint32_t kSystemControl = 16;  // control to control, and beyond
// A handshake's bytes, which nobody has authenticated yet. Also the node's own notice that the link
// to that peer has no secret. Neither travels as a message.
inline constexpr std::uint32_t kSystemHandshake = 17;
inline constexpr std::uint32_t kSystemWantsSecret = 18;
inline constexpr std::uint32_t kSystemRenewal = 19;  // control to control: control/tls/renewal.h
inline constexpr std::uint32_t kSystemTrace = 28;    // control to control: core/trace_message.h

// The node's own notice: frames in that node's name come from another address than that node's. The
// payload is the address. Nobody has authenticated it.
inline constexpr std::uint32_t kSystemUnknownSource = 29;

enum class ControlCommandKind : std::uint16_t {
  kNone = 0,
  kSend,          // node, type, payload: a message to that node's control; ends with its outcome
  kPing,          // node, payload: there and back through the link; the event has the time it took
  kResetLink,     // node: drop the session and say hello again
  kSetIdle,       // value: an IdlePolicy
  kSetDeadAfter,  // value: milliseconds
  kAddPeer,       // node, payload: PeerParameters
  kRemovePeer,    // node
  kStartCapture,  // payload: CaptureParameters
  kStopCapture,
  kHandshake,         // node, payload: to that node's control, outside of a session; may be lost
  kInstallSecret,     // node, payload: SecretParameters
  kEndSecrets,        // node: see Link::end_secrets()
  kReceiveDatagrams,  // value: 1 or 0; joins or leaves the discovery groups
  kSendDatagram,      // payload: DatagramParameters, then the datagram; may be lost
  kStartTrace,        // payload: TraceParameters; replaces the one under way
  kStopTrace,
  kCount,
};

struct PeerParameters {
  IpAddress address;
  IpAddress second_address;  // none: it has one endpoint
  std::uint16_t port;
  std::uint16_t second_port;
};

struct SecretParameters {  // see Link::install_secret()
  std::uint64_t id;
  std::uint64_t sends;  // 0 or 1
  std::byte bytes[32];
};

struct CaptureParameters {
  std::uint32_t snap_bytes;  // of each packet
  std::uint32_t directions;  // kCaptureIn | kCaptureOut
};
inline constexpr std::uint32_t kCaptureIn = 1;
inline constexpr std::uint32_t kCaptureOut = 2;
// No packet, but a TraceRecord (dataplane/base/trace_record.h).
inline constexpr std::uint32_t kCaptureTrace = 4;

struct TraceParameters {
  std::uint32_t every;    // one in so many messages
  std::uint32_t time_ms;  // it ends by itself after that
  std::uint16_t to;       // what programs send there, and their writes; kBroadcast: to all; 0: none
  std::uint16_t from;     // what comes from there; 0: nothing
  std::uint32_t reserved;
};
inline constexpr std::uint32_t kTraceMsMax = 70'000;

// Stands before a datagram. From kDiscoveryPort, or to it.
struct DatagramParameters {
  IpAddress address;   // where it goes, one host or a discovery group; or where it came from
  std::uint16_t port;  // there
  std::uint16_t reserved[3];
};
inline constexpr std::size_t kControlRoom = sizeof(DatagramParameters) + kDatagramBytesMax;
static_assert(kControlRoom >= kControlPayloadMax);

struct ControlCommand {
  ControlCommandKind kind;
  std::uint16_t node;
  std::uint32_t type;     // of kSend: kSystemControl or above
  std::uint64_t request;  // control's own name for it
  std::uint64_t value;
  std::uint32_t length;  // of the payload
  std::uint32_t reserved;
  std::byte payload[kControlRoom];
};
static_assert(sizeof(ControlCommand) == 32 + kControlRoom);
static_assert(std::is_trivially_copyable_v<ControlCommand>);

enum class ControlEventKind : std::uint16_t {
  kNone = 0,
  kResult,   // of the command named by `request`
  kMessage,  // from another node's control: node, type, payload
  // payload: DatagramParameters, then the datagram, which nobody has authenticated. It came to
  // kDiscoveryPort, or in a frame of kind beacon.
  kDatagram,
  kCount,
};

enum class ControlResult : std::uint16_t {
  kDone = 0,
  kMalformed,     // no such command, or its fields are out of range
  kNoSuchNode,    // no such peer is configured
  kNotConnected,  // its link is not up
  kBusy,          // too much under way: try again
  kNoReceiver,    // arrived; no control process over there
  kNotSent,       // the link went down before
  kUnknown,       // the link went down meanwhile: arrived, or not
  kNoRoom,        // memory for another peer was not set aside: takes a restart
  kExists,        // such a peer is configured already
  kCount,
};

struct ControlEvent {
  ControlEventKind kind;
  std::uint16_t node;
  std::uint32_t type;  // of kMessage
  std::uint64_t request;
  // Of a kPing's result: nanoseconds there and back. Of kMessage: when it came, by the monotonic
  // clock.
  std::uint64_t value;
  std::uint32_t length;
  ControlResult result;
  std::uint16_t reserved;
  std::byte payload[kControlRoom];
};
static_assert(sizeof(ControlEvent) == 32 + kControlRoom);
static_assert(std::is_trivially_copyable_v<ControlEvent>);

// Counters of the programs' socket, since the dataplane started.
struct HostStatistics {
  std::uint64_t connections = 0, attached = 0, detached = 0;
  std::uint64_t refused = 0;    // told why: versions, names, too many
  std::uint64_t malformed = 0;  // said what no library says, and was hung up on
  std::uint64_t late = 0;       // did not finish attaching in time
  std::uint64_t broken = 0;     // detached for garbage in its rings
  std::uint64_t channels = 0;   // local channels opened
};

// The programs attached to the node. Written by the dataplane's slow thread.
struct ApplicationsReport {
  struct Row {
    std::uint32_t application_id;
    std::uint32_t process_id;
    std::uint32_t user_id;
    std::uint32_t binding_count;
    std::uint64_t lcore;     // its home
    std::uint64_t attached;  // when: nanoseconds of the monotonic clock
    char name[kApplicationNameMax];
    ChannelCounts counts;
  };
  std::uint64_t count;
  HostStatistics all;
  Row rows[kEndpointsMax];
};
static_assert(std::is_trivially_copyable_v<ApplicationsReport>);

// ---- the conversation at the socket ----

struct ControlHello {
  static constexpr Kind kKind = Kind::kControlHello;
  Header header;
  std::uint32_t version;
  std::uint32_t report_bytes;  // sizeof(NodeReport): differs between builds that differ
};

struct ControlOffer {  // with the segment, the bell to ring and the bell to hear
  static constexpr Kind kKind = Kind::kControlOffer;
  Header header;
  std::uint32_t version;
  std::uint16_t node_id;
  std::uint16_t reserved;
  std::uint32_t process_id;  // of the dataplane
  std::uint32_t reserved_too;
  std::uint64_t segment_bytes;
};

}  // namespace ringroad::host
