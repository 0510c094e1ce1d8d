// The types of a link's interface: its configuration, received frames, sink and counters. See
// link.h.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "dataplane/base/histogram.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/aead.h"
#include "dataplane/core/credit_record.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/frame_seal.h"
#include "dataplane/core/message.h"
#include "dataplane/core/ring_shares.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {

// How a lane uses its kSourcePorts UDP source ports: see SourcePorts.
enum class SourcePortUse : std::uint8_t {
  kFixed,          // there is only one path
  kAllOwn,         // it moves when its port falls silent
  kFirstIsShared,  // it also leaves port 0 as soon as another one works
};

struct LinkConfig {
  NodeId self;
  NodeId peer;
  std::uint8_t lane = 0;
  // Header to trailer; from the port's MTU. A session's frames are of the smaller end's size, or
  // shorter, where the path carries no more.
  std::uint32_t frame_bytes_max = 1'432;
  std::uint32_t ordinary_frame_bytes = 1'472;  // of an MTU of 1,500, which most paths have
  std::uint32_t message_bytes_max = kMessageBytesMaxDefault;
  std::uint32_t queue_messages_max = 2'048;  // unresolved messages a priority; a power of two
  std::uint32_t window_messages = 2'048;     // granted to the peer, a priority; a power of two
  // Granted to the peer, a priority: the first while that keeps the path busy, else up to the
  // second.
  std::uint32_t window_bytes = 1024 * 1024;
  std::uint32_t window_bytes_max = 8 * 1024 * 1024;
  std::uint32_t queue_bytes_ample = 0;  // see QueueLimit; 0: any length may be needed
  std::uint32_t held_frames_max = 512;  // received frames kept for reordering, reassembly, stalls
  std::uint32_t copied_frames_max = 0;  // kept besides, in the link's own memory
  std::uint32_t flight_frames_max = 1'024;  // sent and unacknowledged; a power of two
  Nanos hello_interval = milliseconds(20);  // first; doubles to 16 times while the peer is away
  Nanos keepalive_interval = milliseconds(100);
  Nanos dead_after = milliseconds(1'000);  // silence from a peer that owes us something
  Nanos initial_rtt = milliseconds(1);     // at least: see Link::first_round_trip()
  Nanos probe_timeout_min = milliseconds(1);
  std::uint64_t features = kFeatures;      // offered in hellos
  std::uint64_t extensions = kExtensions;  // offered in each session
  // Pad a frame that is almost full, for ports that send frames of equal size in one system call.
  bool pads_frames = false;
  bool backs_off_on_loss = false;  // has a congestion window also without kFeatureWaits
  SourcePortUse source_ports = SourcePortUse::kFixed;
  // In an exchange of requests and replies, an acknowledgement waits this long to share the frame
  // of the next message. For ports where each frame costs a system call.
  Nanos reply_wait{};
  // The port's card may hide a received frame for so long. That counts as a wait for this end.
  Nanos card_hold{};
  // Encrypt frames, which needs LinkSink::aead() and install_secret(). Otherwise they are plain.
  bool encrypts = false;
  bool accepts_plain = false;  // for an encrypting end: be plain toward a peer that is
  AeadSuite suite = AeadSuite::kAes256Gcm;
  // Lifetime of a secret that is not renewed. Its link ends with it.
  Nanos secret_lifetime = seconds(86'400);
  // Forged frames under a secret, after which the link asks for another (RFC 9001, 6.6).
  std::uint64_t forged_frames_max = std::uint64_t{1} << 36;

  std::uint32_t kept_frames_max() const { return held_frames_max + copied_frames_max; }
};

inline constexpr Nanos kSecretRetires = seconds(3);
// Handshake frames that a link takes in: so many at once, and one more in each interval.
inline constexpr std::uint32_t kHandshakesMax = 32;
inline constexpr Nanos kHandshakeInterval = milliseconds(10);

enum class LinkState : std::uint8_t {
  kConnecting,  // saying hello; offers are refused
  kUp,
  kClosed,  // closed by us
};

// Notes do not count as messages, payload or outcomes.
struct LinkStatistics {
  std::uint64_t frames_sent = 0, frames_received = 0;
  std::uint64_t frame_bytes_sent = 0, frame_bytes_received = 0;
  std::uint64_t messages_accepted = 0, messages_sent = 0, messages_received = 0;
  std::uint64_t payload_bytes_sent = 0, payload_bytes_received = 0;
  std::uint64_t frames_lost = 0;             // later ones arrived; not those that a probe follows
  std::uint64_t messages_retransmitted = 0;  // counts messages or fragments
  std::uint64_t probes_sent = 0;
  std::uint64_t source_port_changes = 0;  // because a port fell silent
  std::uint64_t duplicate_messages = 0;   // arrived again and were discarded
  std::uint64_t fragments_refused = 0;    // overlapping or beyond the message
  std::uint64_t beyond_window = 0;        // the peer sent what it had no credit for
  std::uint64_t held_frames_full = 0;     // a frame was left unacknowledged for want of room
  std::uint64_t sessions = 0;             // how often the link came up
  // Messages sent again although the first copy was acknowledged later.
  std::uint64_t messages_resent_needlessly = 0;
  std::uint64_t outcomes[4] = {};  // by Outcome, from kDelivered on
  // 0 until the first measurement. Both outlast a session.
  Nanos smoothed_rtt{};  // RoundTrip::typical()
  Nanos smallest_rtt{};
  LatencyHistogram round_trip;  // from a frame's sending to its acknowledgement, one an ack

  std::uint64_t& outcome(Outcome outcome) {
    return outcomes[static_cast<std::size_t>(outcome) - 1];
  }
  std::uint64_t outcome(Outcome outcome) const {
    return outcomes[static_cast<std::size_t>(outcome) - 1];
  }

  // Adds the counters of messages and of what was refused.
  void add(const LinkStatistics& other) {
    messages_sent += other.messages_sent;
    messages_received += other.messages_received;
    duplicate_messages += other.duplicate_messages;
    fragments_refused += other.fragments_refused;
    beyond_window += other.beyond_window;
    held_frames_full += other.held_frames_full;
  }
  // Adds all counters of another lane of the same link but `sessions`. Its round-trip times are
  // lane 0's.
  void add_lane(const LinkStatistics& other);
};

enum class FrameDisposition : std::uint8_t {
  kDone,  // the caller may reuse the buffer
  kHeld,  // the link keeps it; release_frame will follow exactly once
};

// The most frames that a link receives or sends in one call.
inline constexpr std::size_t kRunFramesMax = 64;

// A received frame. `bytes` stay valid until on_frames() returns. If the link holds the frame, they
// stay valid until the sink gets release_frame(handle).
struct ReceivedFrame {
  std::span<std::byte> bytes;  // in memory that nobody else writes; decrypted there
  std::uintptr_t handle;
  // The results.
  FrameError error;  // why it was refused
  FrameDisposition disposition;
};

// What received frames have in common.
struct FrameArrival {
  Nanos silence{};  // how long the port had nothing for anybody, just before this pass
  // How long they may have waited in the port, where the caller knows that better than `silence`
  // tells: since a pass last took all there was.
  Nanos waited_max = kNever;
  // They have no buffers of their own. The link holds none, but asks LinkSink::copy_frame().
  bool are_borrowed = false;
};

// Where the frames that a link writes go.
struct FrameSlots {
  // Room for each frame, at least LinkConfig::frame_bytes_max. The link cuts it to the frame.
  std::span<std::span<std::byte>> frames;
  // Only the first has room, which is enough for all. Each further frame follows the previous one.
  bool are_adjacent = false;
  // Whether they stay with this core, or their memory goes back and forth between it and another.
  FrameReader reader = FrameReader::kThisCore;
};

// Receives what a link has for its node. The node implements it for each lane.
class LinkSink {
 public:
  [[nodiscard]] virtual DeliverResult on_message(const InboundMessage& message) = 0;
  // A burst of them. Returns how many, from the first on, were delivered; the next one, if any, is
  // for on_message() to deliver or to refuse.
  [[nodiscard]] virtual std::size_t on_messages(const InboundBurst& /*burst*/) { return 0; }
  virtual void on_outcome(const OutboundMessage& message, Outcome outcome) = 0;
  // Messages of one flow that ended alike. They are the link's, during the call only.
  virtual void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
    for (const OutboundMessage& message : messages) on_outcome(message, outcome);
  }
  // The link has cancelled an accepted message, and the session goes on. Follows its outcome.
  virtual void on_cancelled(NodeId /*peer*/, Priority /*priority*/) {}

  // The peer has said what it reads. Once a session: after on_link_state(kUp), and before any of
  // its messages, notes and credit. `has_credit`: both ends offer kExtensionCredit.
  virtual void on_offer(NodeId /*peer*/, bool /*has_credit*/) {}
  // A message with kMarkNote, in its place among the messages. It counts as delivered.
  virtual void on_note(const InboundMessage& /*note*/) {}
  // After Link::note_credit(): the next record for a frame that has room. False: there is none.
  [[nodiscard]] virtual bool poll_credit(NodeId /*peer*/, CreditRecord& /*out*/) { return false; }
  // Records may come out of order. The numbers of their packets give the order of sending.
  virtual void on_credit(NodeId /*peer*/, const CreditRecord& /*record*/,
                         std::uint64_t /*packet_number*/) {}
  // A frame with credit records may not have arrived. The link does not repeat them.
  virtual void on_credit_lost(NodeId /*peer*/) {}

  virtual void release_frame(std::uintptr_t handle) = 0;
  // Copies a borrowed frame into a buffer, which lives until release_frame(). Null: there is none.
  virtual const std::byte* copy_frame(std::span<const std::byte> /*frame*/,
                                      std::uintptr_t& /*handle*/) {
    return nullptr;
  }
  // Whether there are buffers to spare. If not, links keep no frame but parts of the messages that
  // they must deliver next: the node needs the other buffers to receive at all.
  [[nodiscard]] virtual bool can_spare_frames() const { return true; }
  virtual void on_link_state(NodeId peer, LinkState state) = 0;
  // Link::source_port() may have changed.
  virtual void on_source_port(NodeId /*peer*/) {}
  // Link::is_peer_outdated() has become true. It holds until the link is up again.
  virtual void on_peer_outdated(NodeId /*peer*/) {}
  // From the peer's control process, for ours. Anybody who sees the wire can have sent it.
  virtual void on_handshake(NodeId /*peer*/, std::span<const std::byte> /*bytes*/) {}
  // An echo of the present session has come. Anybody who sees the wire can have sent it.
  virtual void on_echo(NodeId /*peer*/, Echo /*echo*/) {}
  // The functions that copy and check the link's frames. Asked once, when the link is made.
  virtual const Kernels& kernels() const = 0;
  // The ciphers of an encrypting link; outlive it.
  virtual AeadLibrary* aead() { return nullptr; }
  // Shares the ring that this link's frames arrive in, and outlives the link. Asked once, too.
  virtual RingShares* ring_shares() { return nullptr; }

 protected:
  ~LinkSink() = default;
};

}  // namespace ringroad
