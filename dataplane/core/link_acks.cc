#include "dataplane/core/link_acks.h"

#include <limits>
#include <utility>

namespace ringroad {
namespace {

constexpr std::uint32_t kAckDelayFrames = 32;

}  // namespace

void LinkAcks::reset() {
  received_.reset();
  claiming_frames_ = 0;
  clear_wants();
}

void LinkAcks::clear_wants() {
  is_wanted_ = is_due_ = false;
  delayed_frames_ = 0;
  due_time_ = reply_deadline_ = kNever;
}

[[gnu::hot]] void LinkAcks::on_frame(const IncomingFrame& in, Nanos now) {
  claiming_frames_ += (in.shape.header.flags & kFlagClaimsRing) != 0;
  if (in.is_refused) [[unlikely]] {
    ++statistics_.held_frames_full;
    is_due_ = true;  // of the other frames: shows the peer that this end lives
    reply_deadline_ = kNever;
    return;
  }
  const bool is_in_order = in.shape.header.packet_number == received_.next();
  received_.add(in.shape.header.packet_number);
  if (in.shape.asks_ack) note_asked(in.shape, is_in_order, now);
}

void LinkAcks::note_asked(const FrameShape& shape, bool is_in_order, Nanos now) {
  is_wanted_ = true;
  asked_ = came_;
  if (shape.asks_ack_soon) {
    const bool was_sent_one = statistics_.messages_sent == sent_before_request_ + 1;
    sent_before_request_ = statistics_.messages_sent;
    if ((shape.header.flags & kFlagAckMayWait) != 0 && is_in_order &&
        !receiver_.windows_due().any() && (!is_due_ || reply_deadline_ != kNever)) {
      reply_deadline_ = std::min(reply_deadline_, now + path_.stream_ack_delay());
    } else {
      // Heartbeats, which have priority 0, are not worth the wake-up for a timer.
      const bool is_exchange = config_.reply_wait > Nanos{} && shape.data_records == 1 &&
                               !is_due_ && !receiver_.outcomes_due().has(0) && was_sent_one;
      reply_deadline_ = is_exchange ? now + config_.reply_wait : kNever;
    }
  }
  if (shape.asks_ack_soon || ++delayed_frames_ >= kAckDelayFrames) {
    is_due_ = true;
  } else if (due_time_ == kNever) {
    due_time_ = now + LinkPath::kAckDelay;
  }
}

bool LinkAcks::put(FrameDraft& draft, SentPacket& packet, const LinkSession& session, Nanos now) {
  clear_wants();
  PacketRange ranges[kAckRangesMax];
  const std::size_t slots = draft.room() / kRecordSlotBytes;
  const std::size_t count =
      received_.newest_ranges(std::span(ranges).first(std::min(kAckRangesMax, (slots - 1) * 2)));
  if (count == 0) return false;
  packet.has_ack = true;
  packet.largest_acked = ranges[0].last;
  constexpr std::int64_t kWaitMost = std::numeric_limits<std::uint32_t>::max();
  const std::int64_t waited = session.tells_waits() ? std::min((now - asked_).count, kWaitMost) : 0;
  const bool shares = ring_ != nullptr && session.tells_waits() && session.uses(kExtensionCredit);
  const std::uint32_t share =
      shares ? ring_->share(claim_, std::exchange(claiming_frames_, 0), came_, now) : 0;
  draft.take_slots(write_ack(draft.next_record(), std::span(ranges).first(count),
                             receiver_.stalled().bits, static_cast<std::uint32_t>(waited),
                             ring_share_code(share)));
  return true;
}

void LinkAcks::on_time(Nanos now) {
  if (now >= reply_deadline_) reply_deadline_ = kNever;
  if (now >= due_time_) {
    due_time_ = kNever;
    is_due_ = true;
  }
}

}  // namespace ringroad
