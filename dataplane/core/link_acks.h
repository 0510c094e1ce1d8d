// The packets that a link has received, and when it acknowledges them. An acknowledgement waits for
// the next frames of a stream, or for the reply to a request. A gap or a new grant is reported at
// once. Owned by a Link.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/core/link_path.h"
#include "dataplane/core/link_receiver.h"
#include "dataplane/core/link_session.h"
#include "dataplane/core/received_packets.h"

namespace ringroad {

class LinkAcks {
 public:
  LinkAcks(const LinkConfig& config, LinkStatistics& statistics, const LinkPath& path,
           const LinkReceiver& receiver, RingShares* ring)
      : config_(config), statistics_(statistics), path_(path), receiver_(receiver), ring_(ring) {}

  [[gnu::cold]] void reset();

  // Before the frames of a call.
  void on_arrival(const FrameArrival& arrival, Nanos now) {
    // They came since the port last had nothing.
    if (arrival.silence > Nanos{}) port_empty_ = now - arrival.silence;
    came_ = now - std::min(arrival.waited_max, now - port_empty_) - config_.card_hold;
  }
  // When those frames came, at the earliest. Not above 0: the port does not say.
  Nanos came() const { return came_; }
  bool is_new(std::uint64_t packet_number) const { return received_.is_new(packet_number); }
  // A frame that the receiver has refused is not acknowledged, so the peer sends it again.
  void on_frame(const IncomingFrame& in, Nanos now);

  // Whether a frame that leaves anyway shall have an acknowledgement.
  bool is_wanted() const { return is_wanted_ || is_due_; }
  // Whether one is worth a frame of its own, and whether that still waits for company.
  bool is_due() const { return is_due_; }
  bool is_delayed() const { return reply_deadline_ != kNever; }
  // Needs is_wanted(). Returns false if there is no packet to acknowledge yet.
  [[nodiscard]] bool put(FrameDraft& draft, SentPacket& packet, const LinkSession& session,
                         Nanos now);
  void on_acked(const SentPacket& packet) {
    if (packet.has_ack) received_.forget_through(packet.largest_acked);
  }

  void on_time(Nanos now);
  Nanos next_deadline() const { return std::min(due_time_, reply_deadline_); }

 private:
  void note_asked(const FrameShape& shape, bool is_in_order, Nanos now);
  void clear_wants();

  bool is_wanted_ = false;  // some frame that asked is not yet acknowledged
  bool is_due_ = false;
  std::uint32_t delayed_frames_ = 0;
  std::uint32_t claiming_frames_ = 0;  // with kFlagClaimsRing, since the last acknowledgement
  Nanos due_time_ = kNever;            // for frames that have only controls
  Nanos reply_deadline_ = kNever;      // see note_asked()
  Nanos port_empty_;                   // when the port last had nothing
  Nanos came_;
  Nanos asked_;                            // came(), of the latest frame that asked
  std::uint64_t sent_before_request_ = 0;  // messages, when the latest one arrived
  const LinkConfig& config_;
  LinkStatistics& statistics_;
  const LinkPath& path_;
  const LinkReceiver& receiver_;
  RingShares* const ring_;  // null: the port's ring is not shared
  RingShares::Claim claim_;
  ReceivedPackets received_;
};

}  // namespace ringroad
