// Messages in order are gathered, and delivered together straight from their frames. All others
// take the way of link_receiver_slots.cc. A frame is refused if some of it found no room: the peer
// sends it again, and the part that was taken counts as duplicate.
#include "dataplane/core/link_receiver.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace ringroad {
namespace {

// Half as much again as the longest message: the peer is told of new credit after a quarter of the
// window, and must never wait for more than it will be granted.
std::uint64_t window_bytes(const LinkConfig& config) {
  const std::uint64_t longest = config.message_bytes_max;
  return std::max<std::uint64_t>(std::max<std::uint64_t>(config.window_bytes, longest * 3 / 2), 64);
}

}  // namespace

LinkReceiver::LinkReceiver(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics,
                           TableMemory* memory)
    : sink_(sink),
      statistics_(statistics),
      config_(config),
      held_(config.held_frames_max, config.copied_frames_max, config.frame_bytes_max, memory),
      pieces_(config.kept_frames_max() * kFrameFragmentsMax, memory),
      gathered_(config.kept_frames_max(), memory) {
  const std::uint64_t bytes = window_bytes(config), bytes_max = config.window_bytes_max;
  streams_.reserve(kPriorities);  // at start
  for (std::size_t p = 0; p < kPriorities; ++p) {
    streams_.emplace_back(config.window_messages, bytes, bytes_max, memory);  // at start
  }
}

LinkReceiver::~LinkReceiver() { end(); }

void LinkReceiver::begin(std::uint32_t frame_bytes, std::uint32_t trailer_bytes) {
  held_.reserve_for(fragments_of(config_.message_bytes_max, frame_bytes, trailer_bytes));
  silence_ = {};
  // The first frame has the grants, and proves that we received the peer's hello.
  for (ReceiveStream& stream : streams_) stream.raise_limits();
  windows_due_ = PrioritySet::all();
}

void LinkReceiver::end() {
  for (ReceiveStream& stream : streams_) stream.reset();
  held_.clear([this](std::uintptr_t handle) { sink_.release_frame(handle); });
  pieces_.reset();
  outcomes_due_ = windows_due_ = waiting_ = stalled_ = {};
  ended_ = {};
}

void LinkReceiver::set_long_path(bool is_long) {
  for (ReceiveStream& stream : streams_) stream.set_long_path(is_long);
}

bool LinkReceiver::has_told_all() const {
  return std::all_of(streams_.begin() + 1, streams_.end(),
                     [](const ReceiveStream& stream) { return stream.has_told_all(); });
}

// ---- a run of frames ----

void LinkReceiver::mark_streams() { std::ranges::for_each(streams_, &ReceiveStream::mark); }

void LinkReceiver::note_silence(Nanos now) {
  bool has_message = false;
  for (ReceiveStream& stream : streams_) {
    has_message = stream.note_silence(silence_, now) || has_message;
  }
  if (has_message) silence_ = {};
}

[[gnu::hot]] void LinkReceiver::end_messages(ReceivedRun& run) {
  deliver_gathered(run);
  if (run.piece_count != 0) hold_unfinished(run);
  flush_outcomes();
}

[[gnu::hot]] void LinkReceiver::end_run(ReceivedRun& run, Nanos now) {
  if (silence_ > Nanos{}) [[unlikely]]
    note_silence(now);
  for (IncomingFrame& in : run.frames()) {
    if (in.held != HeldFrames::kNone) in.frame->disposition = settle(in);
  }
}

void LinkReceiver::abandon_run(ReceivedRun& run) {
  for (const IncomingFrame& in : run.frames()) {
    if (in.held != HeldFrames::kNone && in.copy == nullptr) held_.forget(in.held);
  }
}

// Gives up the frames of the run that nothing refers to any more. Its next frames may need the
// room.
void LinkReceiver::release_used(ReceivedRun& run) {
  has_freed_slot_ = false;
  for (IncomingFrame& in : run.frames()) {
    if (in.held == HeldFrames::kNone || held_.references(in.held) > 1) continue;
    (void)settle(in);
    in.held = HeldFrames::kNone;
    in.copy = nullptr;
  }
}

// Lets go of our own reference. The caller keeps its buffer if nothing else refers to it.
FrameDisposition LinkReceiver::settle(IncomingFrame& in) {
  if (in.copy != nullptr) {
    drop_frame(in.held);
    return FrameDisposition::kDone;
  }
  const bool is_kept = held_.references(in.held) > 1;
  held_.drop(in.held, [](std::uintptr_t) {});
  return is_kept ? FrameDisposition::kHeld : FrameDisposition::kDone;
}

// ---- messages in order ----

// How many messages from `sequence` on may join the gathered ones. Those are delivered first if
// they are of another kind, or no more fit. 0: the message needs the handling of a single one.
[[gnu::always_inline]] inline std::size_t LinkReceiver::gather_room(ReceivedRun& run,
                                                                    std::uint8_t priority,
                                                                    std::uint32_t type,
                                                                    std::uint32_t sequence) {
  if (run.piece_count != 0) [[unlikely]]
    hold_unfinished(run);
  if (run.count == kDeliverBurst || priority != run.priority || type != run.type) {
    deliver_gathered(run);
    run.priority = priority;
    run.type = type;
  }
  const ReceiveStream& stream = streams_[priority];
  const std::uint64_t next = stream.expected + run.count;
  if (sequence != static_cast<std::uint32_t>(next) || stream.has_slots()) [[unlikely]]
    return 0;
  return std::min<std::uint64_t>(kDeliverBurst - run.count, stream.message_limit - next);
}

// `count` messages like `first`, with consecutive sequences and payloads.
[[gnu::always_inline]] inline void LinkReceiver::gather_messages(ReceivedRun& run,
                                                                 const MessageRecord& first,
                                                                 std::uint32_t count,
                                                                 const std::byte* payload,
                                                                 IncomingFrame& in) {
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
      std::span<const std::byte>* to = &run.payloads.items[run.count];
      const std::size_t length = record.length;
      for (const auto* const last = to + taken; to != last; payload += length)
        *to++ = {payload, length};
      run.bytes += taken * length;
      run.longest = std::max(run.longest, record.length);
      run.count += taken;
    }
    record.sequence += taken;
    count -= taken;
  }
}

// A message whose fragments all come in this run, in order, needs no slot and holds no frame.
[[gnu::always_inline]] inline void LinkReceiver::gather_fragment(ReceivedRun& run,
                                                                 const FragmentRecord& record,
                                                                 const std::byte* payload,
                                                                 IncomingFrame& in) {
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
  run.pieces.items[run.piece_count++] = {payload, record.length};
  run.unfinished_bytes += record.length;
  if (run.unfinished_bytes < message.length) return;

  const std::size_t pieces = std::exchange(run.piece_count, 0);
  // Controls between its fragments may have had the earlier messages refused.
  const ReceiveStream& stream = streams_[message.priority];
  if (pieces == 2 && message.sequence == static_cast<std::uint32_t>(stream.expected + run.count)) {
    run.pad_rests();
    run.payloads.items[run.count++] = run.pieces.items[0];
    run.rests.items[run.rest_count++] = run.pieces.items[1];
    run.bytes += message.length;
    run.longest = std::max(run.longest, message.length);
    return;
  }
  deliver_gathered(run);
  deliver_pieces(run, message, std::span(run.pieces.items).first(pieces));
}

[[gnu::hot]] void LinkReceiver::on_data(ReceivedRun& run, IncomingFrame& in, RecordCursor& cursor) {
  RecordCursor next = cursor;  // in registers
  do {
    if (next.kind() == RecordKind::kFragment) {
      const auto record = load_record<FragmentRecord>(next.at);
      gather_fragment(run, record, next.payload, in);
      next.payload += record.length;
      next.at += sizeof record;
    } else {
      // A run has its count where a message has its flags.
      auto record = load_record<MessageRecord>(next.at);
      const std::uint32_t count =
          next.kind() == RecordKind::kRun ? std::exchange(record.flags, 0) : 1;
      gather_messages(run, record, count, next.payload, in);
      next.payload += std::size_t{count} * record.length;
      next.at += sizeof record;
    }
  } while (next.has_more() && next.is_data());
  cursor = next;
}

// The endpoint takes as many as it can at once. The next one is then handled alone, which may hold
// its frames. If it took none, each is handled alone.
[[gnu::hot]] void LinkReceiver::deliver_run(ReceivedRun& run) {
  if (run.rest_count != 0) run.pad_rests();
  const std::size_t count = std::exchange(run.count, 0), rests = std::exchange(run.rest_count, 0);
  const std::uint64_t bytes = std::exchange(run.bytes, 0);
  const std::uint32_t longest = std::exchange(run.longest, 0);
  const ReceiveStream& stream = streams_[run.priority];
  const std::uint64_t first = stream.expected;
  for (std::size_t at = 0; at < count;) {
    std::size_t done = 0;
    if (count - at > 1 && stream.expected == first + at && !stream.has_slots()) {
      done = deliver_burst({config_.peer, MessageType{run.type}, Priority{run.priority},
                            std::span(run.payloads.items).first(count).subspan(at),
                            std::span(run.rests.items).first(rests).subspan(std::min(at, rests)),
                            bytes == count * longest ? longest : 0},
                           at == 0 ? bytes : 0);
    }
    at += done;
    for (const std::size_t end = done == 0 ? count : std::min(at + 1, count); at < end; ++at) {
      const std::array pieces{run.payloads.items[at],
                              rests == 0 ? std::span<const std::byte>{} : run.rests.items[at]};
      const MessageRecord record{
          .priority = run.priority,
          .type = run.type,
          .sequence = static_cast<std::uint32_t>(first + at),
          .length = static_cast<std::uint32_t>(pieces[0].size() + pieces[1].size())};
      if (pieces[1].empty()) {
        on_message_record(record, pieces[0].data(), run.frame_of(pieces[0].data()));
      } else {
        deliver_pieces(run, record, pieces);
      }
    }
  }
}

// Returns how many of the messages, which are next in order, were taken. `bytes`: of all of them,
// or 0 if the caller does not know.
std::size_t LinkReceiver::deliver_burst(const InboundBurst& burst, std::uint64_t bytes) {
  const std::size_t done = sink_.on_messages(burst);
  RR_CHECK(done <= burst.payloads.size());
  if (done == 0) return 0;
  if (bytes == 0 || done < burst.payloads.size()) {
    bytes = 0;
    for (std::size_t i = 0; i < done; ++i) bytes += burst.length(i);
  }
  statistics_.messages_received += done;
  statistics_.payload_bytes_received += bytes;
  const std::uint8_t priority = burst.priority.value;
  consume(priority, streams_[priority], static_cast<std::uint32_t>(done), bytes,
          Outcome::kDelivered);
  return done;
}

// A whole message in fragments of this run.
void LinkReceiver::deliver_pieces(ReceivedRun& run, const MessageRecord& record, Pieces pieces) {
  ReceiveStream& stream = streams_[record.priority];
  const bool is_next =
      record.sequence == static_cast<std::uint32_t>(stream.expected) && !stream.has_slots();
  const DeliverResult result = is_next
                                   ? deliver(record.priority, record.type, 0, record.length, pieces)
                                   : DeliverResult::kBusy;
  if (result == DeliverResult::kBusy) [[unlikely]]
    return hold_pieces(run, record, pieces);
  consume(record.priority, stream, 1, record.length, outcome_of(result));
}

// The rest of the message is not in this run, or not next in it.
void LinkReceiver::hold_unfinished(ReceivedRun& run) {
  const std::size_t pieces = std::exchange(run.piece_count, 0);
  deliver_gathered(run);
  hold_pieces(run, run.unfinished, std::span(run.pieces.items).first(pieces));
}

// The first fragments of a message, in order.
void LinkReceiver::hold_pieces(ReceivedRun& run, const MessageRecord& record, Pieces pieces) {
  FragmentRecord fragment{.message = record};
  for (const auto piece : pieces) {
    fragment.length = static_cast<std::uint32_t>(piece.size());
    on_fragment_record(fragment, piece.data(), run.frame_of(piece.data()));
    fragment.offset += fragment.length;
  }
}

// ---- outcomes and grants ----

// The next `count` messages, from `expected` on, have ended. Their outcome joins the run of those
// just before them.
[[gnu::hot]] void LinkReceiver::consume(std::uint8_t priority, ReceiveStream& stream,
                                        std::uint32_t count, std::uint64_t bytes, Outcome outcome) {
  if (ended_.count == 0 || ended_.priority != priority || ended_.outcome != outcome) {
    flush_outcomes();
    ended_.first = stream.expected;
    ended_.priority = priority;
    ended_.outcome = outcome;
  }
  ended_.count += count;
  stream.expected += count;
  stream.bytes_consumed += bytes;
  stalled_.remove(priority);
}

[[gnu::hot]] void LinkReceiver::flush_outcomes() {
  if (ended_.count == 0) return;
  streams_[ended_.priority].add_outcomes(ended_.first, ended_.count, ended_.outcome);
  outcomes_due_.add(ended_.priority);
  ended_.count = 0;
  update_windows(ended_.priority);
}

void LinkReceiver::update_windows(std::uint8_t priority) {
  if (streams_[priority].raise_limits()) windows_due_.add(priority);
}

void LinkReceiver::put_windows(FrameDraft& draft, SentPacket& packet) {
  // One slot stays free for the ping that may have to go with them.
  while (windows_due_.any() && draft.room() >= 2 * kRecordSlotBytes) {
    const std::uint8_t p = windows_due_.first();
    windows_due_.remove_first();
    packet.windows |= PrioritySet::only(p).bits;
    WindowRecord record;
    record.priority = p;
    record.message_limit = static_cast<std::uint32_t>(streams_[p].message_limit);
    record.byte_limit = streams_[p].byte_limit;
    draft.add(record);
  }
}

void LinkReceiver::put_outcomes(FrameDraft& draft, SentPacket& packet) {
  while (outcomes_due_.any()) {
    const std::uint8_t p = outcomes_due_.first();
    ReceiveStream& stream = streams_[p];
    for (;;) {
      if (packet.outcome_count == kPacketRunsMax || draft.room() < kRecordSlotBytes) return;
      std::uint64_t first = 0;
      Outcome outcome{};
      const std::uint32_t count = stream.take_outcomes(stream.expected, first, outcome);
      if (count == 0) break;
      packet.add_outcomes({.first = first, .count = count, .priority = p});
      OutcomeRecord record;
      record.priority = p;
      record.outcome = static_cast<std::uint16_t>(outcome);
      record.first = static_cast<std::uint32_t>(first);
      record.count = count;
      draft.add(record);
    }
    outcomes_due_.remove_first();
  }
}

void LinkReceiver::on_acked(const SentPacket& packet) {
  for (const SequenceRun& run : packet.outcomes()) {
    streams_[run.priority].confirm_outcomes(run.first, run.count);
    update_windows(run.priority);
  }
}

void LinkReceiver::send_again(const SentPacket& packet) {
  for (const SequenceRun& run : packet.outcomes()) {
    if (streams_[run.priority].repeat_outcomes(run.first, run.count))
      outcomes_due_.add(run.priority);
  }
  windows_due_.bits |= packet.windows;
}

}  // namespace ringroad
