// The receiving half of a link: it hands messages to the sink whole, once and in order, and keeps
// those that are early, incomplete or not taken. It tells the peer their outcomes, and grants it
// room for more. Owned by a Link.
//
// Invariant: held buffers never exceed LinkConfig::held_frames_max.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/core/held_frames.h"
#include "dataplane/core/link_types.h"
#include "dataplane/core/priority_set.h"
#include "dataplane/core/reassembly.h"
#include "dataplane/core/receive_stream.h"
#include "dataplane/core/received_run.h"
#include "dataplane/core/sent_packets.h"

namespace ringroad {

class LinkReceiver {
 public:
  LinkReceiver(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics,
               TableMemory* memory);
  ~LinkReceiver();
  LinkReceiver(const LinkReceiver&) = delete;
  LinkReceiver& operator=(const LinkReceiver&) = delete;

  // The peer's frames have at most `frame_bytes`. It gets its first grants.
  [[gnu::cold]] void begin(std::uint32_t frame_bytes, std::uint32_t trailer_bytes);
  // Drops all that waits, and releases its frames.
  [[gnu::cold]] void end();
  [[gnu::cold]] void set_long_path(bool is_long);

  // The sequence of the next message to deliver.
  std::uint64_t expected(std::uint8_t priority) const { return streams_[priority].expected; }
  // Whether the peer knows how all its messages ended. Leaves out priority 0.
  bool has_told_all() const;

  // ---- a run of frames, in the order of the calls ----

  // The port had nothing for so long.
  void add_silence(Nanos silence) { silence_ = silence_ + silence; }
  void begin_run() {
    // The first message behind a silence says whether its stream was short of credit.
    if (silence_ > Nanos{}) [[unlikely]]
      mark_streams();
  }
  // Takes the message, run and fragment records from the cursor on, up to one of another kind.
  void on_data(ReceivedRun& run, IncomingFrame& in, RecordCursor& cursor);
  // Messages in order are gathered. Call this before the sink hears of anything that came after
  // them.
  void deliver_gathered(ReceivedRun& run) {
    if (run.count != 0) deliver_run(run);
  }
  void end_frame(ReceivedRun& run) {
    if (has_freed_slot_) release_used(run);
  }
  void end_messages(ReceivedRun& run);
  // Sets the frames' dispositions.
  void end_run(ReceivedRun& run, Nanos now);
  // In place of that, if the run ends the session: the caller keeps all its frames.
  [[gnu::cold]] void abandon_run(ReceivedRun& run);

  // ---- messages that the sink was too busy for ----

  bool has_waiting() const { return waiting_.any(); }
  // Returns how many were taken.
  std::uint32_t redeliver();
  // Priorities whose receiver does not read, and of which a frame was refused.
  PrioritySet stalled() const { return stalled_; }

  // ---- outcomes and grants ----

  PrioritySet outcomes_due() const { return outcomes_due_; }
  PrioritySet windows_due() const { return windows_due_; }
  bool has_controls() const { return (outcomes_due_ | windows_due_).any(); }
  void put_windows(FrameDraft& draft, SentPacket& packet);
  void put_outcomes(FrameDraft& draft, SentPacket& packet);
  // Notes the outcomes of the latest messages. Confirming them must not run ahead of that.
  void flush_outcomes();
  void on_acked(const SentPacket& packet);
  [[gnu::cold]] void send_again(const SentPacket& packet);

 private:
  using Pieces = std::span<const std::span<const std::byte>>;

  // link_receiver.cc: messages that arrive in order are delivered together
  [[gnu::cold]] void mark_streams();
  [[gnu::cold]] void note_silence(Nanos now);
  void release_used(ReceivedRun& run);
  FrameDisposition settle(IncomingFrame& in);
  std::size_t gather_room(ReceivedRun& run, std::uint8_t priority, std::uint32_t type,
                          std::uint32_t sequence);
  void gather_messages(ReceivedRun& run, const MessageRecord& first, std::uint32_t count,
                       const std::byte* payload, IncomingFrame& in);
  void gather_fragment(ReceivedRun& run, const FragmentRecord& record, const std::byte* payload,
                       IncomingFrame& in);
  void deliver_run(ReceivedRun& run);
  std::size_t deliver_burst(const InboundBurst& burst, std::uint64_t bytes = 0);
  void deliver_pieces(ReceivedRun& run, const MessageRecord& record, Pieces pieces);
  void hold_unfinished(ReceivedRun& run);
  void hold_pieces(ReceivedRun& run, const MessageRecord& record, Pieces pieces);
  void consume(std::uint8_t priority, ReceiveStream& stream, std::uint32_t count,
               std::uint64_t bytes, Outcome outcome);
  void update_windows(std::uint8_t priority);

  // link_receiver_slots.cc: one message, and those that wait
  DeliverResult deliver(std::uint8_t priority, std::uint32_t type, std::uint16_t flags,
                        std::uint32_t length, Pieces pieces);
  void on_message_record(const MessageRecord& record, const std::byte* payload, IncomingFrame& in);
  void on_fragment_record(const FragmentRecord& record, const std::byte* payload,
                          IncomingFrame& in);
  [[gnu::cold]] void on_busy(std::uint8_t priority, const MessageRecord& record,
                             const std::byte* payload, IncomingFrame& in);
  [[gnu::cold]] void on_early_message(ReceiveStream& stream, std::uint64_t sequence,
                                      const MessageRecord& record, const std::byte* payload,
                                      IncomingFrame& in, bool is_busy = false);
  bool is_in_window(const ReceiveStream& stream, std::uint64_t sequence,
                    const MessageRecord& record, IncomingFrame& in);
  void count_duplicate(const MessageRecord& record) {
    statistics_.duplicate_messages += record.flags != kMarkNote;
  }
  std::uint32_t hold_followers(const MessageRecord& first, std::uint32_t count,
                               const std::byte* payload, IncomingFrame& in);
  std::uint32_t hold(IncomingFrame& in, std::uint8_t priority, bool is_next, bool is_busy = false);
  bool copy_borrowed(IncomingFrame& in);
  void drop_frame(std::uint32_t index);
  void release_slot(ReceiveStream& stream, std::uint64_t sequence);
  std::uint32_t drain(std::uint8_t priority, ReceiveStream& stream);
  std::uint32_t drain_burst(std::uint8_t priority, ReceiveStream& stream, bool& takes_bursts);

  PrioritySet outcomes_due_, windows_due_;
  PrioritySet waiting_;  // their next message is whole, and its endpoint was busy
  PrioritySet stalled_;
  bool has_freed_slot_ = false;  // since release_used()
  struct {                       // outcomes of the messages just delivered, not yet in their stream
    std::uint64_t first = 0;
    std::uint32_t count = 0;
    std::uint8_t priority = 0;
    Outcome outcome = Outcome::kDelivered;
  } ended_;
  Nanos silence_;  // of the port, since the session's latest message
  std::vector<ReceiveStream> streams_;
  LinkSink& sink_;
  LinkStatistics& statistics_;
  const LinkConfig& config_;
  HeldFrames held_;
  PiecePool pieces_;
  Table<std::span<const std::byte>> gathered_;
};

}  // namespace ringroad
