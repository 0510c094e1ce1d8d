// Frames out and in. A frame out has the controls first: the acknowledgement, grants, outcomes and
// credit. Messages fill the rest. Frames come in a run at a time. All frames of a run are decrypted
// and checked before any of them is used.
#include <memory>
#include <utility>

#include "dataplane/base/copy_bytes.h"
#include "dataplane/core/link.h"
#include "dataplane/core/message_trace.h"

namespace ringroad {
namespace {

constexpr Nanos kSilenceMin = microseconds(5);

// Whether it says something of our messages and frames.
bool is_control(RecordKind kind) {
  return kind == RecordKind::kAck || kind == RecordKind::kOutcome || kind == RecordKind::kWindow;
}

}  // namespace

// ---- frames out ----

[[gnu::hot]] bool Link::find_work() const {
  if (session_.has_frame()) return true;
  if (!is_up()) return false;
  if (acks_.is_due()) {
    return !acks_.is_delayed() || sender_.sendable().any() ||
           (credit_due_ == CreditDue::kNow && has_credit_due());
  }
  const bool wants = sender_.sendable().any() || receiver_.has_controls() || has_credit_due() ||
                     path_.is_ping_due() || path_.size_probe_bytes() != 0;
  return wants && path_.packets().has_room();
}

// Frames are built and recorded, and then encrypted several at a time.
[[gnu::hot]] std::size_t Link::poll_frames(Nanos now, const FrameSlots& slots) {
  const Change change(*this, false);
  session_.set_reader(slots.reader);
  std::size_t count = 0;
  bool has_session_frames = true;
  for (std::span<std::byte> room; count < slots.frames.size(); ++count) {
    if (count == 0 || !slots.are_adjacent) room = slots.frames[count];
    RR_CHECK(room.size() >= config_.frame_bytes_max);
    has_session_frames = has_session_frames && session_.has_frame();
    std::size_t bytes = 0;
    if (has_session_frames) [[unlikely]] {
      bytes = write_session_frame(room);
    } else if ((is_up() && sender_.sendable().any() && path_.packets().has_room()) || find_work()) {
      bytes = write_frame(now, room);
    }
    if (bytes == 0) break;
    slots.frames[count] = room.first(bytes);
    room = room.subspan(bytes);
  }
  if (count != 0) session_.close_frames();
  return count;
}

std::size_t Link::write_session_frame(std::span<std::byte> out) {
  const std::uint64_t number = path_.packets().next_number();
  if (session_.is_proof_next()) path_.skip();
  return session_.write_frame(number, out);
}

std::size_t Link::write_size_probe(Nanos now, std::span<std::byte> out) {
  const std::uint64_t number = path_.packets().next_number();
  FrameDraft draft = session_.draft(out, path_.size_probe_bytes());
  path_.put_size_probe(draft, now);
  liveness_.expect_word(now);
  return session_.finish(draft, number, 0, out);
}

// A ping that is never sent again, and whose loss counts for nothing. During a silence it has an
// acknowledgement too: the peer may be waiting for that of its own trial.
std::size_t Link::write_trial(Nanos now, std::span<std::byte> out) {
  if (path_.is_ping_due()) return 0;  // the port has held the probe back, which must go first
  const Change change(*this, false);
  const std::uint64_t number = path_.packets().next_number();
  session_.set_reader(FrameReader::kThisCore);
  FrameDraft draft = session_.draft(out, path_.frame_bytes());
  if (SentPacket unkept{}; path_.probe_count() != 0) (void)acks_.put(draft, unkept, session_, now);
  draft.add(PingRecord{});
  path_.skip();
  ports_.on_trial_sent(number);
  const std::size_t bytes = session_.finish(draft, number, 0, out);
  session_.close_frames();
  return bytes;
}

// The peer limits the rate of handshakes, so those take the other ports in turns.
std::uint8_t Link::copies_of(std::span<const std::byte> frame) {
  const auto kind = static_cast<FrameKind>(load_record<FrameHeader>(frame.data()).kind);
  return kind == FrameKind::kHandshake ? 1 : kSourcePorts - 1;
}

// Of a frame with messages that has just left. Only the sender knows that more frames follow. On a
// long path they may wait for the pacer, or for the acknowledgement of an earlier frame. On a short
// path between cards, the controller needs every round trip.
[[gnu::always_inline]] inline std::uint8_t Link::flags_for(const FrameDraft& draft,
                                                           const SentPacket& packet) {
  const bool is_followed = path_.congestion().is_long_path()
                               ? sender_.ready().any()
                               : sender_.sendable().any() && !session_.tells_waits();
  const bool may_wait = is_followed && !draft.repeats && session_.uses(kExtensionDelayedAcks);
  return static_cast<std::uint8_t>((path_.may_ack_wait(packet, may_wait) ? kFlagAckMayWait : 0) |
                                   (path_.claims_ring() ? kFlagClaimsRing : 0));
}

// Returns the frame's size, or 0 when there is nothing to send.
[[gnu::always_inline]] inline std::size_t Link::write_frame(Nanos now, std::span<std::byte> out) {
  const bool has_room = path_.packets().has_room();
  if (path_.size_probe_bytes() != 0 && has_room) [[unlikely]]
    return write_size_probe(now, out);

  FrameDraft draft = session_.draft(out, path_.frame_bytes());
  SentPacket& packet = path_.draft();
  if (acks_.is_wanted() || receiver_.has_controls() || has_credit_due())
    put_controls(draft, packet, now);
  if (has_room && !path_.pings_alone()) [[likely]]
    sender_.put_data(draft, packet, now);
  const bool asks_ack =
      has_room && path_.maybe_ask(draft, packet, liveness_.keepalive_interval() * 2, now);
  if (draft.empty()) return 0;

  const std::uint64_t number = path_.packets().next_number();
  std::uint8_t flags = 0;
  if (asks_ack) {
    path_.on_sent(draft, packet, now);
    liveness_.expect_word(now);
    if (packet.message_count > 0) flags = flags_for(draft, packet);
  } else {
    path_.skip();
  }
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    return finish_traced(packet, draft, number, flags, out);
  return session_.finish(draft, number, flags, out);
}

void Link::put_controls(FrameDraft& draft, SentPacket& packet, Nanos now) {
  // If nothing could be taken yet, the peer shall still know that we are here.
  if (acks_.is_wanted() && !acks_.put(draft, packet, session_, now)) path_.want_ping();
  if (!path_.packets().has_room()) return;
  receiver_.put_windows(draft, packet);
  if (packet.windows != 0 && session_.is_offer_due()) [[unlikely]] {
    draft.add(PingRecord{.extensions = config_.extensions});
    packet.asks_ack_soon = true;
  }
  receiver_.put_outcomes(draft, packet);
  if (has_credit_due()) put_credit(draft, packet);
}

void Link::put_credit(FrameDraft& draft, SentPacket& packet) {
  const CreditDue due = std::exchange(credit_due_, CreditDue::kNo);  // the sink may set it again
  while (draft.room() >= sizeof(CreditRecord)) {
    CreditRecord record;
    if (!sink_.poll_credit(config_.peer, record)) return;
    draft.add(record);
    packet.has_credit = true;
  }
  credit_due_ = std::max(credit_due_, due);
}

// ---- frames in ----

// Checks and opens a frame. Processes hellos, handshakes and echoes.
[[gnu::always_inline]] inline FrameError Link::open_frame(const ReceivedFrame& frame, Nanos now,
                                                          FrameShape& shape) {
  const FrameHeader& header = shape.header;
  FrameError error = check_header(frame.bytes, session_.frame_limits(), shape.header);
  if (error != FrameError::kNone) return error;
  const auto kind = static_cast<FrameKind>(header.kind);
  if (kind >= FrameKind::kHandshake) [[unlikely]]
    return kind == FrameKind::kEcho ? session_.on_echo(header, frame)
                                    : session_.on_handshake(header, frame, now);
  const bool is_hello = kind == FrameKind::kHello;
  const FrameSession session = is_hello ? FrameSession::kNone : session_.session_of(header);
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    trace_->on_arrived();
  error = session_.open(frame.bytes, session, now, shape);
  if (error != FrameError::kNone) return error;

  if (is_hello) [[unlikely]] {
    const auto record = load_record<HelloRecord>(frame.bytes.data() + kFrameHeaderBytes);
    const LinkSession::Verdict verdict = session_.on_hello(header, record, now);
    if (verdict.begins) begin_session(now);
    return verdict.error;
  }
  if (session == FrameSession::kNone) return FrameError::kSession;
  if (session == FrameSession::kNext || !session_.has_offer()) [[unlikely]] {
    error = on_early_frame({frame.bytes.data(), header}, session, now);
    if (error != FrameError::kNone) return error;
  }
  return acks_.is_new(header.packet_number) ? FrameError::kNone : FrameError::kDuplicate;
}

// Takes an authentic frame that begins a session, or comes before the peer's offer is known.
FrameError Link::on_early_frame(RecordCursor records, FrameSession session, Nanos now) {
  std::uint64_t offer = 0;
  bool grants = false, needs_offer = false;
  for (; records.has_more(); records.skip()) {
    grants = grants || records.kind() == RecordKind::kWindow;
    needs_offer = needs_offer || records.is_data() || records.kind() == RecordKind::kCredit;
    if (records.kind() == RecordKind::kPing)
      offer |= load_record<PingRecord>(records.at).extensions;
  }
  const bool is_outdated = (offer & kExtensionFullFrames) == 0 && (grants || is_peer_outdated());
  if (is_outdated && session == FrameSession::kPresent) reset(now);
  session_.set_peer_outdated(is_outdated);
  if (is_outdated) return FrameError::kVersion;
  if (session == FrameSession::kNext) begin_session(now);
  session_.on_offer(offer);
  // The sink learns of the offer first. The peer repeats what has overtaken it.
  return needs_offer && !session_.has_offer() ? FrameError::kSession : FrameError::kNone;
}

// Whether a frame can be opened before the previous one is processed. It then changes no session,
// and is no copy of a frame of the run.
[[gnu::always_inline]] inline bool Link::continues_run(std::span<const std::byte> frame,
                                                       const FrameShape& previous) const {
  if (frame.size() < kFrameBytesMin || previous.is_close || !session_.has_offer()) return false;
  const auto header = load_record<FrameHeader>(frame.data());
  return header.kind == static_cast<std::uint8_t>(FrameKind::kData) &&
         session_.session_of(header) == FrameSession::kPresent &&
         header.packet_number > previous.header.packet_number;
}

[[gnu::hot]] std::size_t Link::on_frames(std::span<ReceivedFrame> frames,
                                         const FrameArrival& arrival, Nanos now) {
  const Change change(*this);
  // Each run of a pass reports the silence before that pass: it counts once. A short silence says
  // nothing, since it precedes each answer of a quick exchange.
  if (arrival.silence >= kSilenceMin && now != liveness_.last_received()) [[unlikely]]
    receiver_.add_silence(arrival.silence);
  acks_.on_arrival(arrival, now);

  // A trace times each frame by itself.
  const bool is_traced = kLooksForTrace && trace_ != nullptr;
  ReceivedRun run;
  std::size_t taken = 0;
  for (ReceivedFrame& frame :
       frames.first(is_traced ? 1 : std::min(frames.size(), kRunFramesMax))) {
    if (run.frame_count > 0 && !continues_run(frame.bytes, run.frames().back().shape)) break;
    ++taken;
    IncomingFrame& in =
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

[[gnu::always_inline]] inline void Link::process_run(ReceivedRun& run, Nanos now) {
  liveness_.on_word(path_.packets().count() > 0, now);
  receiver_.begin_run();
  for (IncomingFrame& in : run.frames()) {
    process_records(run, in, now);
    receiver_.end_frame(run);
  }
  receiver_.end_messages(run);
  sender_.refresh_changed();
  if (const IncomingFrame& last = run.frames().back(); last.shape.is_close) [[unlikely]] {
    receiver_.abandon_run(run);
    return reset(now, last.is_told_all);
  }
  receiver_.end_run(run, now);
  for (const IncomingFrame& in : run.frames()) acks_.on_frame(in, now);
}

[[gnu::always_inline]] inline void Link::process_records(ReceivedRun& run, IncomingFrame& in,
                                                         Nanos now) {
  RecordCursor records(in.frame->bytes.data(), in.shape.header);
  // Behind a socket, a second wake-up for the outcome would cost more than postponing saves.
  if (run.frame_count == 1 && in.shape.data_records == 1 && config_.reply_wait == Nanos{})
    maybe_postpone(records, now);
  while (records.has_more()) {
    if (records.is_data()) {
      receiver_.on_data(run, in, records);
      continue;
    }
    // Messages, outcomes and credit reach the sink in the order sent.
    if (is_control(records.kind())) {
      receiver_.deliver_gathered(run);
      on_control(records.at, now);
    } else if (records.kind() == RecordKind::kCredit) {
      receiver_.deliver_gathered(run);
      sink_.on_credit(config_.peer, load_record<CreditRecord>(records.at),
                      in.shape.header.packet_number);
    } else if (records.kind() == RecordKind::kClose) {
      in.is_told_all = load_record<CloseRecord>(records.at).reason == kCloseTellsAll;
    }
    records.skip();
  }
}

// ---- controls ----

// In a quick exchange, where this end has no more than one message under way, the next one leaves
// before the controls are read that came with the answer: on_time() reads them. Otherwise somebody
// may need what they free. Moves the cursor behind those that wait.
void Link::maybe_postpone(RecordCursor& records, Nanos now) {
  RecordCursor answer = records;
  while (answer.has_more() && is_control(answer.kind())) answer.skip();
  const auto bytes = static_cast<std::uint32_t>(answer.at - records.at);
  const bool is_all = answer.at + kRecordSlotBytes == answer.end;
  if (!is_all || bytes == 0 || bytes > postponed_.size() || sender_.unresolved() > 1) return;
  copy_bytes(postponed_.data(), records.at, bytes);
  postponed_bytes_ = bytes;
  postponed_time_ = now;
  records = answer;
}

void Link::run_postponed() {
  std::span<const std::byte> records =
      std::span{postponed_}.first(std::exchange(postponed_bytes_, 0));
  while (!records.empty()) {
    on_control(records.data(), postponed_time_);
    records = records.subspan(slots_of(records.data()) * kRecordSlotBytes);
  }
  sender_.refresh_changed();
}

void Link::on_control(const std::byte* record, Nanos now) {
  switch (static_cast<RecordKind>(*record)) {
    case RecordKind::kAck:
      return on_ack(record, now);
    case RecordKind::kWindow:
      return sender_.on_window(load_record<WindowRecord>(record));
    default:
      return sender_.on_outcome(load_record<OutcomeRecord>(record));
  }
}

void Link::on_ack(const std::byte* record, Nanos now) {
  receiver_.flush_outcomes();
  const PrioritySet stalled{load_record<AckRecord>(record).stalled};
  if (stalled.any()) [[unlikely]]
    sender_.on_stalled(stalled, now);
  const bool was_long_path = path_.congestion().is_long_path();
  const bool is_answer = path_.on_ack(record, now - acks_.came(), now);
  if (ports_.is_watching()) [[unlikely]]
    judge_trials(record, is_answer, now);
  if (!is_answer) return;
  liveness_.set_owed(path_.packets().count() > 0);
  if (path_.congestion().is_long_path() != was_long_path) [[unlikely]]
    receiver_.set_long_path(!was_long_path);
  if (sender_.is_cautious() || path_.size().has_black_hole()) [[unlikely]]
    sender_.fit_to_path(path_.watch_size(now), now);
}

void Link::judge_trials(const std::byte* record, bool is_answer, Nanos now) {
  std::array<PacketRange, kAckRangesMax> ranges;
  const auto move =
      ports_.on_ack(std::span(ranges).first(read_ack(record, ranges)), is_answer, now);
  if (move == SourcePorts::Move::kNone) return;
  sink_.on_source_port(config_.peer);
  if (move == SourcePorts::Move::kAfterSilence) ++statistics_.source_port_changes;
  if (!is_answer && path_.probe_count() != 0) path_.probe_now();
}

void Link::on_controls_acked(const SentPacket& packet) {
  receiver_.on_acked(packet);
  acks_.on_acked(packet);
  if (packet.windows != 0) session_.on_grant_acked();
}

std::uint32_t Link::send_again(const SentPacket& packet) {
  const std::uint32_t messages = sender_.send_again(packet);
  receiver_.send_again(packet);
  if (packet.has_credit) sink_.on_credit_lost(config_.peer);
  return messages;
}

}  // namespace ringroad
