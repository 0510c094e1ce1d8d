// Frames in, a run at a time. All its frames are decrypted and checked before any of them is used.
// Messages in order are gathered, and delivered together straight from their frames. All others
// take the way of link_slots.cc. A frame is not acknowledged if some of it found no room: the peer
// sends it again, and the part that was taken counts as duplicate.
#include <cstring>
#include <memory>
#include <utility>

#include "dataplane/base/copy_bytes.h"
#include "dataplane/core/link.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/core/received_run.h"

namespace ringroad {
namespace {

constexpr Nanos kSilenceMin = microseconds(5);
constexpr std::uint32_t kAckDelayFrames = 32;

// The first record that is no control.
const std::byte* behind_controls(const std::byte* at, const std::byte* end) {
  const auto is_control = [](RecordKind kind) {
    return kind == RecordKind::kAck || kind == RecordKind::kOutcome || kind == RecordKind::kWindow;
  };
  for (; at < end; at += slots_of(at) * kRecordSlotBytes) {
    if (!is_control(static_cast<RecordKind>(*at))) break;
  }
  return at;
}

}  // namespace

// Checks and opens a frame. Processes hellos, handshakes and echoes.
[[gnu::always_inline]] inline FrameError Link::open_frame(const ReceivedFrame& frame, Nanos now,
                                                          FrameShape& shape) {
  const FrameHeader& header = shape.header;
  FrameError error = check_header(frame.bytes, frame_limits_, shape.header);
  if (error != FrameError::kNone) return error;
  const auto kind = static_cast<FrameKind>(header.kind);
  if (kind >= FrameKind::kHandshake) [[unlikely]]
    return kind == FrameKind::kEcho ? on_echo(header, frame) : on_handshake(header, frame, now);
  const bool is_hello = kind == FrameKind::kHello;
  const FrameSession session = is_hello ? FrameSession::kNone : session_of(header);
  FrameSeal* seal = &checksum_;
  if (aead_ != nullptr && !is_hello) {
    if (session == FrameSession::kNone) return FrameError::kSession;
    seal = session == FrameSession::kPresent ? seal_ : agreed_seal(candidate_features_);
    if (seal == nullptr) return FrameError::kSession;
  }
  // A secret that this end does not know, or none where it has one.
  if ((header.key_epoch != 0) != (seal != &checksum_)) return FrameError::kVersion;
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    trace_->on_arrived();
  error = seal->open(frame.bytes);
  if (error != FrameError::kNone) return error;
  if (seal != &checksum_ && retire_time_ == kNever && aead_->may_retire()) [[unlikely]]
    retire_time_ = now + kSecretRetires;
  error = check_records(frame.bytes, seal->trailer_bytes(), frame_limits_, shape);
  if (error != FrameError::kNone) return error;

  if (is_hello) {
    return on_hello(header, load_record<HelloRecord>(frame.bytes.data() + kFrameHeaderBytes), now);
  }
  if (session == FrameSession::kNone) return FrameError::kSession;
  if (session == FrameSession::kNext || !has_offer()) [[unlikely]] {
    error = on_early_frame(frame, header, session, now);
    if (error != FrameError::kNone) return error;
  }
  return received_.is_new(header.packet_number) ? FrameError::kNone : FrameError::kDuplicate;
}

// Whether a frame can be opened before the previous one is processed. It then changes no session,
// and is no copy of a frame of the run.
[[gnu::always_inline]] inline bool Link::continues_run(std::span<const std::byte> frame,
                                                       const FrameShape& previous) const {
  if (frame.size() < kFrameBytesMin || previous.is_close || !has_offer()) return false;
  const auto header = load_record<FrameHeader>(frame.data());
  return header.kind == static_cast<std::uint8_t>(FrameKind::kData) &&
         session_of(header) == FrameSession::kPresent &&
         header.packet_number > previous.header.packet_number;
}

[[gnu::hot]] std::size_t Link::on_frames(std::span<ReceivedFrame> frames,
                                         const FrameArrival& arrival, Nanos now) {
  begin_change();
  // Each run of a pass reports the silence before that pass: it counts once. A short silence says
  // nothing, since it precedes each answer of a quick exchange.
  if (arrival.silence >= kSilenceMin && now != last_received_) [[unlikely]]
    silence_ = silence_ + arrival.silence;
  // They came since the port last had nothing.
  if (arrival.silence > Nanos{}) port_empty_ = now - arrival.silence;
  came_ = now - std::min(arrival.waited_max, now - port_empty_);

  // A trace times each frame by itself.
  const bool is_traced = kLooksForTrace && trace_ != nullptr;
  Run run;
  std::size_t taken = 0;
  for (ReceivedFrame& frame :
       frames.first(is_traced ? 1 : std::min(frames.size(), kRunFramesMax))) {
    if (run.frame_count > 0 && !continues_run(frame.bytes, run.frames().back().shape)) break;
    ++taken;
    Incoming& in =
        *std::construct_at(&run.opened.items[run.frame_count], &frame, arrival.are_borrowed);
    frame.disposition = FrameDisposition::kDone;
    frame.error = open_frame(frame, now, in.shape);
    const auto kind = static_cast<FrameKind>(in.shape.header.kind);
    if (frame.error != FrameError::kNone || kind >= FrameKind::kHandshake) break;
    ++statistics_.frames_received;
    statistics_.frame_bytes_received += frame.bytes.size();
    if (kind == FrameKind::kHello) break;
    if (is_traced) [[unlikely]]
      trace_opened(in.shape, frame);
    ++run.frame_count;
  }
  if (run.frame_count > 0) process_run(run, now);
  return taken;
}

[[gnu::hot]] void Link::process_run(Run& run, Nanos now) {
  last_received_ = now;
  is_owed_ = sent_.count() > 0;
  owed_since_ = now;
  // The first message behind a silence says whether its stream was short of credit.
  const bool is_after_silence = silence_ > Nanos{};
  if (is_after_silence) [[unlikely]]
    std::ranges::for_each(receive_, &ReceiveStream::mark);
  for (Incoming& in : run.frames()) {
    process_records(run, in, now);
    if (has_freed_slot_) release_used(run);
  }
  deliver_gathered(run);
  if (run.piece_count != 0) hold_unfinished(run);
  flush_outcomes();
  refresh_changed();
  if (const Incoming& last = run.frames().back(); last.shape.is_close) [[unlikely]] {
    for (const Incoming& in : run.frames()) {
      if (in.held != HeldFrames::kNone && in.copy == nullptr) held_.forget(in.held);
    }
    reset(now, last.is_told_all);
    return;
  }
  if (is_after_silence) [[unlikely]]
    note_silence(now);
  for (Incoming& in : run.frames()) {
    if (in.is_refused) [[unlikely]] {
      ++statistics_.held_frames_full;
      ack_due_ = true;  // of the other frames: shows the peer that this end lives
      reply_deadline_ = kNever;
    } else {
      const bool is_in_order = in.shape.header.packet_number == received_.next();
      received_.add(in.shape.header.packet_number);
      if (in.shape.asks_ack) note_asked(in.shape, is_in_order, now);
    }
    if (in.held != HeldFrames::kNone) in.frame->disposition = settle(in);
  }
}

// Gives up the frames of the run that nothing refers to any more. Its next frames may need the
// room.
void Link::release_used(Run& run) {
  has_freed_slot_ = false;
  for (Incoming& in : run.frames()) {
    if (in.held == HeldFrames::kNone || held_.references(in.held) > 1) continue;
    (void)settle(in);
    in.held = HeldFrames::kNone;
    in.copy = nullptr;
  }
}

void Link::note_silence(Nanos now) {
  bool has_message = false;
  for (ReceiveStream& stream : receive_) {
    has_message = stream.note_silence(silence_, now) || has_message;
  }
  if (has_message) silence_ = {};
}

// Lets go of our own reference. The caller keeps its buffer if nothing else refers to it.
FrameDisposition Link::settle(Incoming& in) {
  if (in.copy != nullptr) {
    drop_frame(in.held);
    return FrameDisposition::kDone;
  }
  const bool is_kept = held_.references(in.held) > 1;
  held_.drop(in.held, [](std::uintptr_t) {});
  return is_kept ? FrameDisposition::kHeld : FrameDisposition::kDone;
}

// An acknowledgement waits for the next frames of a stream, or for the reply to a request. A gap or
// a new grant is reported at once.
void Link::note_asked(const FrameShape& shape, bool is_in_order, Nanos now) {
  ack_wanted_ = true;
  asked_ = came_;
  if (shape.asks_ack_soon) {
    const bool was_sent_one = statistics_.messages_sent == sent_before_request_ + 1;
    sent_before_request_ = statistics_.messages_sent;
    if ((shape.header.flags & kFlagAckMayWait) != 0 && is_in_order && window_mask_ == 0 &&
        (!ack_due_ || reply_deadline_ != kNever)) {
      reply_deadline_ = std::min(reply_deadline_, now + stream_ack_delay());
    } else {
      // Heartbeats, which have priority 0, are not worth the wake-up for a timer.
      const bool is_exchange = config_.reply_wait > Nanos{} && shape.data_records == 1 &&
                               !ack_due_ && !has(outcome_mask_, 0) && was_sent_one;
      reply_deadline_ = is_exchange ? now + config_.reply_wait : kNever;
    }
  }
  if (shape.asks_ack_soon || ++ack_delayed_frames_ >= kAckDelayFrames) {
    ack_due_ = true;
  } else if (ack_time_ == kNever) {
    ack_time_ = now + kAckDelay;
  }
}

// In a quick exchange, where this end has no more than one message under way, the next one leaves
// before the controls are read that came with the answer: on_time() reads them. Otherwise somebody
// may need what they free. Returns the first record that does not wait.
const std::byte* Link::postpone_controls(const std::byte* controls, const std::byte* end,
                                         Nanos now) {
  const std::byte* const answer = behind_controls(controls, end);
  const auto bytes = static_cast<std::size_t>(answer - controls);
  const bool is_all = answer + kRecordSlotBytes == end;
  if (!is_all || bytes == 0 || bytes > postponed_.size() || unresolved() > 1) return controls;
  copy_bytes(postponed_.data(), controls, bytes);
  postponed_bytes_ = bytes;
  postponed_time_ = now;
  return answer;
}

[[gnu::hot]] void Link::process_records(Run& run, Incoming& in, Nanos now) {
  const std::byte* at = in.frame->bytes.data() + kFrameHeaderBytes;
  const std::byte* const end = at + in.shape.header.record_slots * kRecordSlotBytes;
  const std::byte* payload = end;
  // Behind a socket, a second wake-up for the outcome would cost more than postponing saves.
  if (run.frame_count == 1 && in.shape.data_records == 1 && config_.reply_wait == Nanos{})
    at = postpone_controls(at, end, now);
  while (at < end) {
    std::size_t used = 1;
    switch (static_cast<RecordKind>(*at)) {
      case RecordKind::kMessage: {
        const auto record = load_record<MessageRecord>(at);
        gather_messages(run, record, 1, payload, in);
        payload += record.length;
        break;
      }
      case RecordKind::kRun: {
        const auto record = load_record<RunRecord>(at);
        gather_messages(run,
                        {.priority = record.priority,
                         .type = record.type,
                         .sequence = record.sequence,
                         .length = record.length},
                        record.count, payload, in);
        payload += std::size_t{record.count} * record.length;
        break;
      }
      case RecordKind::kFragment: {
        const auto record = load_record<FragmentRecord>(at);
        gather_fragment(run, record, payload, in);
        payload += record.length;
        used = 2;
        break;
      }
      case RecordKind::kCredit:
        deliver_gathered(run);
        sink_.on_credit(config_.peer, load_record<CreditRecord>(at), in.shape.header.packet_number);
        used = slots_of(at);
        break;
      case RecordKind::kClose:
        in.is_told_all = load_record<CloseRecord>(at).reason == kCloseTellsAll;
        break;
      case RecordKind::kPing:
      case RecordKind::kHello:
        break;
      default:
        deliver_gathered(run);  // Messages and outcomes reach their owners in the order sent.
        on_control(at, now);
        used = slots_of(at);
        break;
    }
    at += used * kRecordSlotBytes;
  }
}

// ---- messages in order ----

// How many messages from `sequence` on may join the gathered ones. Those are delivered first if
// they are of another kind, or no more fit. 0: the message needs the handling of a single one.
[[gnu::always_inline]] inline std::size_t Link::gather_room(Run& run, std::uint8_t priority,
                                                            std::uint32_t type,
                                                            std::uint32_t sequence) {
  if (run.piece_count != 0) [[unlikely]]
    hold_unfinished(run);
  if (run.count == kDeliverBurst || priority != run.priority || type != run.type) {
    deliver_gathered(run);
    run.priority = priority;
    run.type = type;
  }
  const ReceiveStream& stream = receive_[priority];
  const std::uint64_t next = stream.expected + run.count;
  if (sequence != static_cast<std::uint32_t>(next) || stream.has_slots()) [[unlikely]]
    return 0;
  return std::min<std::uint64_t>(kDeliverBurst - run.count, stream.message_limit - next);
}

// `count` messages like `first`, with consecutive sequences and payloads.
[[gnu::always_inline]] inline void Link::gather_messages(Run& run, const MessageRecord& first,
                                                         std::uint32_t count,
                                                         const std::byte* payload, Incoming& in) {
  for (MessageRecord record = first; count > 0;) {
    const std::size_t room = gather_room(run, record.priority, record.type, record.sequence);
    std::uint32_t taken = 1;
    if (room == 0 || record.flags != 0) [[unlikely]] {
      deliver_gathered(run);
      on_message_record(record, payload, in);
      if (count > 1) taken += hold_followers(record, count - 1, payload, in);
      payload += std::size_t{taken} * record.length;
    } else {
      taken = std::min(count, static_cast<std::uint32_t>(room));
      for (std::size_t at = run.count, end = at + taken; at < end; ++at) {
        run.payloads.items[at] = {payload, record.length};
        run.rests.items[at] = {};
        run.sources.items[at][0] = &in;
        payload += record.length;
      }
      run.count += taken;
    }
    record.sequence += taken;
    count -= taken;
  }
}

// A message whose fragments all come in this run, in order, needs no slot and holds no frame.
[[gnu::always_inline]] inline void Link::gather_fragment(Run& run, const FragmentRecord& record,
                                                         const std::byte* payload, Incoming& in) {
  const MessageRecord& message = record.message;
  const bool continues = run.piece_count != 0 && record.offset == run.unfinished_bytes &&
                         std::memcmp(&message, &run.unfinished, sizeof message) == 0;
  if (!continues) {
    const std::size_t room = gather_room(run, message.priority, message.type, message.sequence);
    if (room == 0 || record.offset != 0 || message.flags != 0) {
      deliver_gathered(run);
      on_fragment_record(record, payload, in);
      return;
    }
    run.unfinished = message;
    run.unfinished_bytes = 0;
  }
  // A frame has at most one fragment of a message.
  run.pieces.items[run.piece_count] = {payload, record.length};
  run.piece_sources.items[run.piece_count++] = &in;
  run.unfinished_bytes += record.length;
  if (run.unfinished_bytes < message.length) return;

  const std::size_t pieces = std::exchange(run.piece_count, 0);
  // Controls between its fragments may have had the earlier messages refused.
  const ReceiveStream& stream = receive_[message.priority];
  if (pieces == 2 && message.sequence == static_cast<std::uint32_t>(stream.expected + run.count)) {
    run.payloads.items[run.count] = run.pieces.items[0];
    run.rests.items[run.count] = run.pieces.items[1];
    run.sources.items[run.count++] = {run.piece_sources.items[0], &in};
    run.has_rests = true;
    return;
  }
  deliver_gathered(run);
  deliver_pieces(message, std::span(run.pieces.items).first(pieces),
                 std::span(run.piece_sources.items).first(pieces));
}

// The endpoint takes as many as it can at once. The next one is then handled alone, which may hold
// its frames. If it took none, each is handled alone.
[[gnu::hot]] void Link::deliver_gathered(Run& run) {
  const std::size_t count = std::exchange(run.count, 0);
  if (count == 0) return;
  const std::size_t rests = std::exchange(run.has_rests, false) ? count : 0;
  const ReceiveStream& stream = receive_[run.priority];
  const std::uint64_t first = stream.expected;
  for (std::size_t at = 0; at < count;) {
    std::size_t done = 0;
    if (count - at > 1 && stream.expected == first + at && !stream.has_slots()) {
      done = deliver_burst({config_.peer, MessageType{run.type}, Priority{run.priority},
                            std::span(run.payloads.items).first(count).subspan(at),
                            std::span(run.rests.items).first(rests).subspan(std::min(at, rests))});
    }
    at += done;
    for (const std::size_t end = done == 0 ? count : std::min(at + 1, count); at < end; ++at) {
      const std::array pieces{run.payloads.items[at], run.rests.items[at]};
      const MessageRecord record{
          .priority = run.priority,
          .type = run.type,
          .sequence = static_cast<std::uint32_t>(first + at),
          .length = static_cast<std::uint32_t>(pieces[0].size() + pieces[1].size())};
      if (pieces[1].empty()) {
        on_message_record(record, pieces[0].data(), *run.sources.items[at][0]);
      } else {
        deliver_pieces(record, pieces, run.sources.items[at]);
      }
    }
  }
}

// Returns how many of the messages, which are next in order, were taken.
std::size_t Link::deliver_burst(const InboundBurst& burst) {
  const std::size_t done = sink_.on_messages(burst);
  RR_CHECK(done <= burst.payloads.size());
  if (done == 0) return 0;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < done; ++i) bytes += burst.length(i);
  statistics_.messages_received += done;
  statistics_.payload_bytes_received += bytes;
  const std::uint8_t priority = burst.priority.value;
  consume(priority, receive_[priority], static_cast<std::uint32_t>(done), bytes,
          Outcome::kDelivered);
  return done;
}

// A whole message in fragments of this run. `frames` has the frame of each.
void Link::deliver_pieces(const MessageRecord& record,
                          std::span<const std::span<const std::byte>> pieces,
                          std::span<Incoming* const> frames) {
  ReceiveStream& stream = receive_[record.priority];
  const bool is_next =
      record.sequence == static_cast<std::uint32_t>(stream.expected) && !stream.has_slots();
  const DeliverResult result = is_next
                                   ? deliver(record.priority, record.type, 0, record.length, pieces)
                                   : DeliverResult::kBusy;
  if (result == DeliverResult::kBusy) [[unlikely]]
    return hold_pieces(record, pieces, frames);
  consume(record.priority, stream, 1, record.length, outcome_of(result));
}

// The rest of the message is not in this run, or not next in it.
void Link::hold_unfinished(Run& run) {
  const std::size_t pieces = std::exchange(run.piece_count, 0);
  deliver_gathered(run);
  hold_pieces(run.unfinished, std::span(run.pieces.items).first(pieces),
              std::span(run.piece_sources.items).first(pieces));
}

// The first fragments of a message, in order.
void Link::hold_pieces(const MessageRecord& record,
                       std::span<const std::span<const std::byte>> pieces,
                       std::span<Incoming* const> frames) {
  FragmentRecord fragment{.message = record};
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    fragment.length = static_cast<std::uint32_t>(pieces[i].size());
    on_fragment_record(fragment, pieces[i].data(), *frames[i]);
    fragment.offset += fragment.length;
  }
}

}  // namespace ringroad
