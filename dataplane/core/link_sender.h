// The sending half of a link: it queues messages, puts them into frames as far as the peer's grants
// and the path allow, and reports how each one ended. Owned by a Link.
//
// Invariant: every accepted message is in exactly one of: queued, in flight, lost and queued again,
// ended.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/core/link_path.h"
#include "dataplane/core/queue_limit.h"
#include "dataplane/core/send_stream.h"

namespace ringroad {

// Priorities from 1 to this one share the path evenly with a backlog of priority 0.
inline constexpr std::uint8_t kUrgentPriorityMax = 3;

class LinkSender {
 public:
  LinkSender(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics, LinkPath& path,
             TableMemory* memory);

  // After the path has begun.
  [[gnu::cold]] void begin(const HelloRecord& peer_limits);
  // Ends all messages. `is_told_all`: the peer has delivered nothing that it has not told.
  [[gnu::cold]] void end(bool is_told_all);

  // ---- messages: see Link ----

  // The priority is valid.
  [[nodiscard]] SendResult offer(const OutboundMessage& message);
  // Queues the first of `others`, as long as they are plain messages of the flow of `accepted`,
  // which is the newest one. Returns how many.
  std::size_t offer_more(const OutboundMessage& accepted, std::span<const OutboundMessage> others);
  void forget_owner(std::uint16_t owner);
  void set_frame_messages_max(std::uint16_t messages) { frame_messages_max_ = messages; }

  const SendStream& stream(std::uint8_t priority) const { return streams_[priority]; }
  std::uint32_t message_bytes_max() const { return message_bytes_max_; }
  std::uint32_t unresolved() const {
    std::uint32_t messages = 0;
    for (const SendStream& one : streams_) messages += one.unresolved();
    return messages;
  }
  Backpressure backpressure(std::uint8_t priority) const;
  std::uint64_t queue_bytes(Nanos now);

  // ---- frames out ----

  // Priorities whose messages wait for nothing but the congestion window and its pace.
  PrioritySet ready() const {
    const PrioritySet wanting = (lost_ | fresh_) - held_back_;
    // Lost messages go first, or none goes.
    return path_.may_repeat() ? wanting : wanting - lost_;
  }
  PrioritySet sendable() const { return ready() & path_.open(); }
  void put_data(FrameDraft& draft, SentPacket& packet, Nanos now);

  // ---- what the peer says, or fails to say ----

  void on_outcome(const OutcomeRecord& record);
  void on_window(const WindowRecord& record);
  // Call after a run of those two: a peer may name a priority in each record.
  void refresh_changed() {
    for (; changed_.any(); changed_.remove_first()) refresh(changed_.first());
  }
  // The receivers of these priorities do not read, and the peer has no more room for them.
  [[gnu::cold]] void on_stalled(PrioritySet stalled, Nanos now);
  bool was_refused(const SentPacket& packet) const;
  // Queues the messages of a packet again. Returns how many messages and fragments that are.
  [[gnu::cold]] std::uint32_t send_again(const SentPacket& packet);

  Nanos next_deadline() const { return std::min(retry_time_, repair_time_); }
  void run_retries(Nanos now);

  // ---- frames that are shorter than both ends take: link_sender_fit.cc ----

  // Messages go, or went, in such frames.
  bool is_cautious() const { return is_cautious_; }
  void fit_to_path(LinkPath::Resize resize, Nanos now);
  // Whether only a new session helps.
  [[nodiscard]] bool is_stuck(Nanos now) { return now >= repair_time_ && look_at_repairs(now); }

 private:
  void refresh(std::uint8_t priority);
  // All messages without an outcome for which is_over(traits).
  template <typename IsOver>
  void cancel_if(IsOver is_over) {
    for (std::uint8_t p = 0; p < kPriorities; ++p) {
      SendStream& one = streams_[p];
      const std::uint64_t tail = one.tail;
      for (std::uint64_t at = one.base; at < tail; ++at) {
        const MessageTraits& message = one.messages().traits(at);
        if (one.is_resolved(at) || message.is_cancelled() || !is_over(message)) continue;
        cancel(one, at);
      }
      refresh(p);
    }
  }
  void cancel(SendStream& stream, std::uint64_t sequence);
  void report_outcome(const OutboundMessage& message, Outcome outcome);
  [[gnu::cold]] void hold_back(std::uint8_t priority, Nanos now);
  void note_progress(std::uint8_t priority);

  // link_sender_frames.cc
  PrioritySet take_turn();
  bool put_new(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  std::uint32_t put_messages(const MessageQueue& messages, const MessageTraits& message,
                             std::uint64_t first, std::uint64_t end, std::uint64_t credit,
                             FrameDraft& draft) const;
  std::uint32_t first_fragment_min(const MessageTraits& message, bool fills,
                                   const FrameDraft& draft) const;
  [[gnu::cold]] bool put_repairs(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  [[gnu::cold]] bool put_lost(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  void cut_lost(SendStream& stream) const;
  void put_lost_fragment(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);

  // link_sender_fit.cc
  void limit_messages();
  void on_shorter_frames(Nanos now);
  [[gnu::cold]] bool look_at_repairs(Nanos now);
  bool is_keepable(const MessageTraits& message) const;
  bool exceeds_reserve(std::uint32_t length) const {
    return length > path_.whole_bytes_max() &&
           length > std::uint64_t{peer_reserve_} * path_.fragment_bytes();
  }
  bool may_begin(const SendStream& stream) const;
  bool may_repeat(SendStream& stream) const;

  PrioritySet lost_;             // have something to send again
  PrioritySet fresh_;            // have something new, within their grants
  PrioritySet held_back_;        // wait for their retry_time
  PrioritySet changed_;          // have had controls since the sets above were computed
  bool is_cautious_ = false;     // see may_begin()
  bool is_urgent_turn_ = false;  // priority 0 had the latest frame, and has more
  std::uint16_t frame_messages_max_ = kBatchMessagesMax;
  std::uint32_t message_bytes_max_ = 0;
  std::uint32_t peer_reserve_ = 0;  // frames that the peer reserves for a priority's next message
  std::vector<SendStream> streams_;
  LinkPath& path_;
  LinkStatistics& statistics_;
  LinkSink& sink_;
  const LinkConfig& config_;
  Nanos retry_time_ = kNever;  // the earliest of the streams'

  // See look_at_repairs(): the next look, how many in a row found no progress, the priorities where
  // a fragment was sent again since the latest, and the progress of each priority then.
  Nanos repair_time_ = kNever;
  std::uint32_t repair_looks_ = 0;
  PrioritySet repeated_;
  std::array<std::uint64_t, kPriorities> repaired_{};
  HelloRecord peer_limits_;
  std::uint32_t sure_frame_bytes_ = 0;  // that message_bytes_max_ was computed with

  QueueLimit queue_limit_;
  std::uint64_t left_before_ = 0;  // messages that had left when the limit was last set
  Nanos looked_;                   // and when that was
};

}  // namespace ringroad
