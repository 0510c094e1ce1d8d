// Finds the traced messages in frames. Nothing here runs while the node is not traced. Both ends
// choose by sequence, and take the first one of a frame. A message in fragments travels with its
// last one. Messages of priority 0 are not traced.
#include "dataplane/core/link.h"
#include "dataplane/core/message_trace.h"

namespace ringroad {

std::optional<OutboundMessage> Link::traced_message(const SentPacket& packet) const {
  for (const SequenceRun& run : packet.messages()) {
    const std::uint64_t sequence = trace_->next_traced(run.first);
    if (run.priority == 0 || sequence >= run.first + run.count) continue;
    const OutboundMessage message = sender_.stream(run.priority).message(sequence);
    const bool goes_on = sequence + 1 == run.first + run.count && packet.last_end != 0 &&
                         packet.last_end != message.length;
    if (!message.is_cancelled() && !goes_on) return message;
  }
  return std::nullopt;
}

std::size_t Link::finish_traced(const SentPacket& packet, FrameDraft& draft,
                                std::uint64_t packet_number, std::uint8_t flags,
                                std::span<std::byte> out) {
  const std::optional<OutboundMessage> message = traced_message(packet);
  if (!message) return session_.finish(draft, packet_number, flags, out);
  session_.close_frames();  // they are no part of this message's time
  trace_->on_packed({.peer = config_.peer,
                     .lane = config_.lane,
                     .session = session_.own().value,
                     .packet = packet_number},
                    *message);
  const std::size_t size = session_.finish(draft, packet_number, flags, out);
  session_.close_frames();
  trace_->on_closed();
  return size;
}

// Before the frame's messages are delivered.
void Link::trace_opened(const FrameShape& shape, const ReceivedFrame& frame) {
  for (RecordCursor records(frame.bytes.data(), shape.header); records.has_more(); records.skip()) {
    // A run has its priority and sequence in the same places.
    const auto record = load_record<MessageRecord>(records.at);
    std::uint32_t count = 0;  // messages that end here
    if (record.kind == static_cast<std::uint8_t>(RecordKind::kMessage)) {
      count = record.flags == 0 ? 1 : 0;
    } else if (record.kind == static_cast<std::uint8_t>(RecordKind::kRun)) {
      count = load_record<RunRecord>(records.at).count;
    } else if (record.kind == static_cast<std::uint8_t>(RecordKind::kFragment)) {
      const auto fragment = load_record<FragmentRecord>(records.at);
      count = fragment.offset + fragment.length == record.length ? 1 : 0;
    }
    if (count == 0 || record.priority == 0) continue;
    const std::uint64_t expected = receiver_.expected(record.priority);
    const std::uint64_t first = widen(record.sequence, expected);
    const std::uint64_t sequence = trace_->next_traced(first);
    if (sequence >= first + count || sequence < expected) continue;
    trace_->on_opened({.peer = config_.peer,
                       .lane = config_.lane,
                       .session = shape.header.source_session,
                       .packet = shape.header.packet_number},
                      Priority{record.priority}, sequence);
    return;
  }
}

}  // namespace ringroad
