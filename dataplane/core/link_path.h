// A link's path to its peer: the length of frames, the round trip, the packets in flight, the
// congestion window, the share of the peer's ring and the probes. It says which priorities may
// send, and finds out what became of each packet. It knows nothing of the messages in them.
//
// The most urgent priority is Raft's, and has more room than the others. Frames that repeat lost
// messages have a budget besides. Owned by a Link.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/core/congestion.h"
#include "dataplane/core/link_types.h"
#include "dataplane/core/path_size.h"
#include "dataplane/core/priority_set.h"
#include "dataplane/core/sent_packets.h"

namespace ringroad {

// Knows what the packets of a path carry.
class PacketOwner {
 public:
  // A packet with an acknowledgement, outcomes or grants has arrived.
  virtual void on_controls_acked(const SentPacket& packet) = 0;
  // Whether the peer may have left the packet for want of room: then the path did not lose it.
  virtual bool was_refused(const SentPacket& packet) const = 0;
  // Queues its content again. Returns how many messages and fragments that are.
  virtual std::uint32_t send_again(const SentPacket& packet) = 0;

 protected:
  ~PacketOwner() = default;
};

class LinkPath {
 public:
  // The longest that the acknowledgement of a frame with only controls waits.
  static constexpr Nanos kAckDelay = microseconds(200);

  LinkPath(const LinkConfig& config, PacketOwner& owner, LinkStatistics& statistics,
           TableMemory* memory);

  struct Terms {
    std::uint32_t peer_frame_bytes_max = 0, trailer_bytes = 0;
    bool has_waits = false;  // both ends say how long frames wait for them
    Nanos first_round_trip;
  };
  [[gnu::cold]] void begin(const Terms& terms, Nanos now);
  // Forgets all packets, and numbers them from 0 again.
  [[gnu::cold]] void reset();

  const SentPackets& packets() const { return sent_; }
  const RoundTrip& round_trip() const { return round_trip_; }
  const CongestionWindow& congestion() const { return congestion_; }

  // ---- the length of frames ----

  // By the smaller end's limit.
  std::uint32_t agreed_frame_bytes() const { return agreed_frame_bytes_; }
  std::uint32_t trailer_bytes() const { return trailer_bytes_; }
  // The longest frames that are sent now, the largest message that goes as one record, and the
  // payload of every fragment but a message's last.
  std::uint32_t frame_bytes() const { return frame_bytes_; }
  std::uint32_t whole_bytes_max() const { return whole_bytes_max_; }
  std::uint32_t fragment_bytes() const { return fragment_bytes_; }
  const PathSize& size() const { return size_; }

  // How the three lengths above have changed.
  struct Resize {
    bool is_changed = false;
    bool has_fallen = false;  // frames in flight may be too long for the path
  };
  // Call after an acknowledgement or a loss, while frames are shorter than agreed or some vanish.
  [[nodiscard]] Resize watch_size(Nanos now);
  // A router on the way says that it carries no longer frames.
  [[nodiscard, gnu::cold]] Resize on_size_limit(std::uint32_t frame_bytes);
  // Of a frame of pings that shall test a length; 0: none.
  std::uint32_t size_probe_bytes() const { return size_probe_bytes_; }
  [[gnu::cold]] void put_size_probe(FrameDraft& draft, Nanos now);

  // ---- frames out ----

  // The priorities for which the window has room.
  PrioritySet open() const { return open_; }
  bool may_repeat() const { return repeats_left_ > 0; }
  bool is_ping_due() const { return ping_due_; }
  void want_ping() { ping_due_ = true; }
  // The next frame must have no messages.
  bool pings_alone() const { return pings_alone_; }

  SentPacket& draft() { return sent_.draft(); }
  // The next packet number is used by a frame that asks for no acknowledgement.
  void skip() { sent_.skip(); }
  // Completes the draft, for which there is room. Returns whether it asks for an acknowledgement.
  // An end that only receives would never measure the round trip, so it pings each `ping_interval`.
  [[nodiscard]] bool maybe_ask(FrameDraft& draft, SentPacket& packet, Nanos ping_interval,
                               Nanos now);
  // The draft leaves, and asks for an acknowledgement.
  void on_sent(const FrameDraft& draft, SentPacket& packet, Nanos now);
  // Whether the acknowledgement of that frame with messages may wait for the next frames'.
  // `is_followed`: more will leave soon.
  [[nodiscard]] bool may_ack_wait(const SentPacket& packet, bool is_followed);
  // The longest that it then waits.
  Nanos stream_ack_delay() const;
  bool claims_ring() const { return ring_.claims(sent_.window_frames()); }
  // The peer has no place for what is in flight: its receiver does not read. That is not the path's
  // doing, so it takes no room in the window.
  [[gnu::cold]] void excuse_flight(Nanos now);

  // ---- acknowledgements and timers ----

  // `waited`: for this end, at most. Returns whether it acknowledges a packet in flight.
  [[nodiscard]] bool on_ack(const std::byte* record, Nanos waited, Nanos now);
  // Returns how many frames are lost.
  std::uint32_t detect_lost(Nanos now);
  // Sends a probe if one is due, and returns whether it did. Releases what waits for the pace.
  bool on_time(Nanos dead_after, Nanos now);
  Nanos next_deadline(Nanos dead_after) const {
    return std::min(std::min(sent_.loss_time(), open_time_), probe_deadline(dead_after));
  }
  std::uint32_t probe_count() const { return probe_count_; }
  bool is_unprobed() const { return probe_count_ == 0 && sent_.count() > 0; }
  // Asks at once for what may have got lost.
  void probe_now();

 private:
  bool adopt_size();
  void open_window(Nanos now);
  void on_acked(const SentPacket& packet);
  [[gnu::cold]] void on_lost(const SentPacket& packet, Nanos now);
  std::uint32_t send_again(const SentPacket& packet);
  void report_round_trip();
  Nanos probe_deadline(Nanos dead_after) const;
  [[gnu::cold]] void send_probe();

  PrioritySet open_ = PrioritySet::all();
  bool ping_due_ = false;
  bool pings_alone_ = false;
  bool is_ring_full_ = false;  // this link's share of it
  std::uint32_t size_probe_bytes_ = 0;
  std::uint32_t repeats_left_;  // frames that may repeat what was lost: see kRepeatsAllowed
  std::uint32_t frame_bytes_ = 0, whole_bytes_max_ = 0, fragment_bytes_ = 0;
  std::uint32_t agreed_frame_bytes_ = 0, trailer_bytes_ = 0;
  std::uint32_t probe_count_ = 0;    // since the latest acknowledgement
  std::uint64_t unasked_bytes_ = 0;  // of the frames with kFlagAckMayWait since the last other
  Nanos sample_time_;                // from then on, the next frame measures the round trip
  Nanos open_time_ = kNever;         // when the pacer releases messages that wait only for it
  // See excuse_flight(). Until a packet from `excused_end_` on is acknowledged.
  std::uint64_t excused_bytes_ = 0, excused_end_ = 0;
  std::uint32_t excused_frames_ = 0;
  RingLimit ring_;

  const LinkConfig& config_;
  PacketOwner& owner_;
  LinkStatistics& statistics_;
  SentPackets sent_;
  RoundTrip round_trip_;
  CongestionWindow congestion_;
  PathSize size_;
};

}  // namespace ringroad
