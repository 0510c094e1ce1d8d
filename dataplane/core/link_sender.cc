// Offers, and the ends of messages.
#include "dataplane/core/link_sender.h"

#include <algorithm>

#include "dataplane/core/frame_sizes.h"

namespace ringroad {
namespace {

constexpr Nanos kRetryDelayMax = milliseconds(20);
constexpr std::size_t kOutcomeBurst = 64;  // messages whose outcome is told together

// Room for messages, of which nothing is written before they are.
union Told {
  Told() {}
  std::array<OutboundMessage, kOutcomeBurst> messages;
};

}  // namespace

LinkSender::LinkSender(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics,
                       LinkPath& path, TableMemory* memory)
    : path_(path),
      statistics_(statistics),
      sink_(sink),
      config_(config),
      queue_limit_(std::uint64_t{4} * config.message_bytes_max, config.queue_bytes_ample) {
  streams_.reserve(kPriorities);  // at start
  const std::uint32_t fragments = config.flight_frames_max * kFrameFragmentsMax * 2;
  for (std::size_t p = 0; p < kPriorities; ++p) {
    streams_.emplace_back(config.queue_messages_max, fragments, memory);  // at start
  }
}

void LinkSender::end(bool is_told_all) {
  for (SendStream& stream : streams_) {
    for (std::uint64_t at = stream.base; at < stream.tail; ++at) {
      const OutboundMessage message = stream.message(at);
      if (stream.is_resolved(at) || message.is_cancelled()) continue;
      const bool is_certain = is_told_all && message.priority.value != 0;
      const bool is_known = !stream.was_sent(at) || is_certain;
      report_outcome(message, is_known ? Outcome::kNotSent : Outcome::kUnknown);
    }
    stream.reset();
  }
  lost_ = fresh_ = held_back_ = {};
  is_urgent_turn_ = false;
  retry_time_ = repair_time_ = kNever;
}

// ---- messages ----

[[gnu::hot]] SendResult LinkSender::offer(const OutboundMessage& message) {
  if (message.length > message_bytes_max_) return SendResult::kTooLarge;
  RR_CHECK(message.piece_count <= kMessagePiecesMax);
  SendStream& stream = streams_[message.priority.value];
  if (stream.is_full()) return SendResult::kQueueFull;
  stream.push(message);
  statistics_.messages_accepted += message.marks != kMarkNote;
  if (stream.tail == stream.next + 1) refresh(message.priority.value);
  return SendResult::kAccepted;
}

// Mostly they are alike, and none is looked at for its flow.
std::size_t LinkSender::offer_more(const OutboundMessage& accepted,
                                   std::span<const OutboundMessage> others) {
  if (accepted.marks != 0) return 0;
  const auto goes_along = [&](const OutboundMessage& message) {
    return are_of_one_flow(message, accepted) && message.length <= message_bytes_max_ &&
           message.piece_count == 0 && message.marks == 0;
  };
  const std::size_t count = streams_[accepted.priority.value].push_burst(others, goes_along);
  statistics_.messages_accepted += count;
  return count;
}

[[gnu::hot]] void LinkSender::refresh(std::uint8_t priority) {
  SendStream& stream = streams_[priority];
  // Lost messages go first, or none goes.
  const bool is_free = !is_cautious_ || !stream.has_lost() || may_repeat(stream);
  lost_.put(priority, is_free && stream.has_lost());
  fresh_.put(priority, is_free && stream.can_send_new() && (!is_cautious_ || may_begin(stream)));
}

void LinkSender::forget_owner(std::uint16_t owner) {
  cancel_if([owner](const MessageTraits& message) { return message.owner == owner; });
}

// Ends a message, whose place in order travels on.
void LinkSender::cancel(SendStream& stream, std::uint64_t sequence) {
  const OutboundMessage message = stream.message(sequence);
  const bool was_sent = stream.was_sent(sequence);
  stream.cancel(sequence);
  if (was_sent && message.length > kFirstFragmentBytesMin) {
    // Its fragments stop here, if it went in such; a record of its own takes its place.
    if (sequence == stream.next) {
      ++stream.next;
      stream.offset_next = 0;
    }
    stream.mark_lost(sequence);
  }
  report_outcome(message, was_sent ? Outcome::kUnknown : Outcome::kNotSent);
  sink_.on_cancelled(config_.peer, message.priority);
}

void LinkSender::report_outcome(const OutboundMessage& message, Outcome outcome) {
  statistics_.outcome(outcome) += message.marks != kMarkNote;
  sink_.on_outcomes({&message, 1}, outcome);
}

Backpressure LinkSender::backpressure(std::uint8_t priority) const {
  const SendStream& stream = streams_[priority];
  // The peer granted credit, and then said that its receiver leaves what came.
  if (stream.is_held_back) return Backpressure::kMessageCredit;
  if (stream.next < stream.tail) {
    if (!stream.has_message_credit()) return Backpressure::kMessageCredit;
    if (!stream.has_byte_credit()) return Backpressure::kByteCredit;
    if (!path_.open().has(priority)) return Backpressure::kFlight;
  }
  // All has arrived: what has not ended lies there unread.
  if (stream.unresolved() > 0 && stream.next == stream.tail && !stream.has_lost() &&
      path_.packets().oldest_number() > stream.last_packet) {
    return Backpressure::kMessageCredit;
  }
  return path_.packets().has_room() ? Backpressure::kNone : Backpressure::kFlight;
}

std::uint64_t LinkSender::queue_bytes(Nanos now) {
  if (const std::uint64_t bytes = path_.congestion().backlog_bytes())
    return std::max(bytes, queue_limit_.least());
  bool is_empty = true;
  std::uint64_t left = 0, ended = 0;  // messages
  for (const SendStream& stream : streams_) {
    is_empty = is_empty && stream.next == stream.tail;
    left += stream.next;
    ended += stream.base;
  }
  // A measurement shows the effect of the last limit only once all messages sent before it have
  // ended.
  if (ended < left_before_ && left >= left_before_ && now - looked_ < seconds(1)) {
    return queue_limit_.bytes();
  }
  // The peer has taken what it has ended: of the bytes, as large a part as of the messages.
  const std::uint64_t sent = statistics_.payload_bytes_sent;
  const std::uint64_t taken =
      sent -
      std::min(sent, sent / std::max<std::uint64_t>(statistics_.messages_sent, 1) * (left - ended));
  if (queue_limit_.look(taken, is_empty, path_.round_trip().smoothed(),
                        path_.round_trip().smallest(), now)) {
    left_before_ = left;
    looked_ = now;
  }
  return queue_limit_.bytes();
}

// ---- what the peer says ----

void LinkSender::on_outcome(const OutcomeRecord& record) {
  SendStream& stream = streams_[record.priority];
  const std::uint64_t first = widen(record.first, stream.base);
  if (first > stream.next) return;  // these messages were never sent
  const std::uint64_t end = std::min(first + record.count, stream.next);
  Told told;
  for (std::uint64_t at = first; (at = stream.first_unresolved(at, end)) < end;) {
    const std::uint64_t run_end = std::min(stream.first_resolved(at, end), at + kOutcomeBurst);
    // The callback may offer, and that may reuse their places.
    const MessageQueue::Copied copied = stream.messages().copy(at, run_end, told.messages);
    stream.resolve(at, run_end);
    at = run_end;
    const auto outcome = static_cast<Outcome>(record.outcome);
    statistics_.outcome(outcome) += copied.count - copied.notes;
    const auto tell = [&](std::span<const OutboundMessage> flow) {
      sink_.on_outcomes(flow, outcome);
    };
    const std::span<const OutboundMessage> ended = std::span(told.messages).first(copied.count);
    if (!copied.is_one_flow) {
      for_each_flow(ended, tell);
    } else if (!ended.empty()) {
      tell(ended);
    }
  }
  note_progress(record.priority);
  changed_.add(record.priority);
}

void LinkSender::on_window(const WindowRecord& record) {
  SendStream& stream = streams_[record.priority];
  const std::uint64_t limit = widen(record.message_limit, stream.message_limit);
  // Grants only grow; an older one that comes late says nothing.
  if (static_cast<std::int64_t>(limit - stream.message_limit) > 0) {
    stream.message_limit = limit;
    note_progress(record.priority);
  }
  stream.byte_limit = std::max(stream.byte_limit, record.byte_limit);
  changed_.add(record.priority);
}

void LinkSender::on_stalled(PrioritySet stalled, Nanos now) {
  for (; stalled.any(); stalled.remove_first()) {
    if (!streams_[stalled.first()].is_held_back) hold_back(stalled.first(), now);
  }
}

// The peer said that this priority's receiver does not read and that it has no more room: sending
// all of it again once a round trip would only take the wire from the other priorities.
void LinkSender::hold_back(std::uint8_t priority, Nanos now) {
  SendStream& stream = streams_[priority];
  stream.is_held_back = true;
  stream.retry_time = now + std::min(path_.round_trip().probe_timeout() * 2, kRetryDelayMax);
  held_back_.add(priority);
  retry_time_ = std::min(retry_time_, stream.retry_time);
  path_.excuse_flight(now);
}

// Something of this priority ended, or was granted: what held it back is over.
void LinkSender::note_progress(std::uint8_t priority) {
  SendStream& stream = streams_[priority];
  if (!stream.is_held_back) return;
  stream.is_held_back = false;
  stream.retry_time = kNever;
  held_back_.remove(priority);
}

void LinkSender::run_retries(Nanos now) {
  if (now < retry_time_) return;
  retry_time_ = kNever;
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    const SendStream& stream = streams_[p];
    if (stream.retry_time <= now) {
      held_back_.remove(p);
    } else {
      retry_time_ = std::min(retry_time_, stream.retry_time);
    }
  }
}

bool LinkSender::was_refused(const SentPacket& packet) const {
  return std::ranges::any_of(packet.messages(), [this](const SequenceRun& run) {
    return streams_[run.priority].is_held_back;
  });
}

std::uint32_t LinkSender::send_again(const SentPacket& packet) {
  std::uint32_t messages = 0;
  for (const SequenceRun& run : packet.messages()) {
    SendStream& stream = streams_[run.priority];
    const auto lose_fragment = [&](std::uint64_t sequence, std::uint32_t from, std::uint32_t to) {
      if (stream.is_resolved(sequence) || stream.messages().traits(sequence).is_cancelled()) return;
      stream.push_lost_fragment({sequence, from, (to == 0 ? stream.length(sequence) : to) - from});
      ++messages;
    };
    std::uint64_t first = run.first, end = first + run.count;
    if (packet.first_offset != 0) {
      lose_fragment(first++, packet.first_offset, run.count == 1 ? packet.last_end : 0);
    }
    if (packet.last_end != 0 && first < end) lose_fragment(--end, 0, packet.last_end);
    for (std::uint64_t at = std::max(first, stream.base); at < end; ++at) {
      messages += stream.mark_lost(at) && !stream.messages().traits(at).is_note();
    }
    refresh(run.priority);
  }
  return messages;
}

}  // namespace ringroad
