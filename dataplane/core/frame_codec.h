// Reads and writes frames: the record layouts of frame.h as structs, the check of received frames,
// and the draft of a frame that is being filled. Knows nothing of sessions or streams. Invariant:
// after check_records() returned kNone every record can be read without further bounds checks, and
// the payload lengths add up exactly.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "dataplane/base/check.h"
#include "dataplane/base/ids.h"
#include "dataplane/core/credit_record.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/message.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {

static_assert(std::endian::native == std::endian::little, "records are copied as they lie");

inline constexpr std::uint16_t kProtocolVersion = 1;
inline constexpr std::size_t kAckRangesMax = 32;

struct MessageRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kMessage);
  std::uint8_t priority = 0;
  std::uint16_t flags = 0;  // 0 or one mark
  std::uint32_t type = 0;
  std::uint32_t sequence = 0;
  std::uint32_t length = 0;
};

struct RunRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kRun);
  std::uint8_t priority = 0;
  std::uint16_t count = 0;
  std::uint32_t type = 0;
  std::uint32_t sequence = 0;  // of the first
  std::uint32_t length = 0;    // of each
};

struct FragmentRecord {
  MessageRecord message;  // kind kFragment; length is the whole message's
  std::uint32_t offset = 0;
  std::uint32_t length = 0;
  std::uint64_t zero = 0;
};

struct OutcomeRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kOutcome);
  std::uint8_t priority = 0;
  std::uint16_t outcome = 0;
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  std::uint32_t zero = 0;
};

struct AckRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kAck);
  std::uint8_t range_count = 0;
  std::uint8_t stalled = 0;  // a bit a priority
  std::uint8_t ring_share = 0;
  std::uint32_t waited_ns = 0;
  std::uint64_t largest = 0;
};

struct AckRangeRecord {
  std::uint32_t gap = 0;
  std::uint32_t length = 0;
};

struct WindowRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kWindow);
  std::uint8_t priority = 0;
  std::uint16_t zero = 0;
  std::uint32_t message_limit = 0;
  std::uint64_t byte_limit = 0;
};

struct PingRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kPing);
  std::uint8_t zero[7] = {};
  std::uint64_t extensions = 0;
};

struct CloseRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kClose);
  std::uint8_t zero = 0;
  std::uint16_t reason = 0;
  std::uint32_t zero2[3] = {};
};

struct HelloRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kHello);
  std::uint8_t zero = 0;
  std::uint16_t protocol = kProtocolVersion;
  std::uint32_t message_bytes_max = 0;
  std::uint32_t message_fragments_max = 0;
  std::uint32_t frame_bytes_max = 0;
};

static_assert(sizeof(MessageRecord) == kRecordSlotBytes);
static_assert(sizeof(RunRecord) == kRecordSlotBytes);
static_assert(sizeof(FragmentRecord) == 2 * kRecordSlotBytes);
static_assert(sizeof(OutcomeRecord) == kRecordSlotBytes);
static_assert(sizeof(AckRecord) == kRecordSlotBytes);
static_assert(2 * sizeof(AckRangeRecord) == kRecordSlotBytes);
static_assert(sizeof(WindowRecord) == kRecordSlotBytes);
static_assert(sizeof(PingRecord) == kRecordSlotBytes);
static_assert(sizeof(CloseRecord) == kRecordSlotBytes);
static_assert(sizeof(HelloRecord) == kRecordSlotBytes);

template <typename Record>
[[nodiscard]] inline Record load_record(const std::byte* from) {
  Record record;
  std::memcpy(&record, from, sizeof record);
  return record;
}

template <typename Record>
inline void store_record(std::byte* to, const Record& record) {
  std::memcpy(to, &record, sizeof record);
}

// The sequence nearest to `near` whose low 32 bits are `low`.
inline std::uint64_t widen(std::uint32_t low, std::uint64_t near) {
  return near + static_cast<std::uint64_t>(static_cast<std::int64_t>(
                    static_cast<std::int32_t>(low - static_cast<std::uint32_t>(near))));
}

// Packet numbers first..last, both included.
struct PacketRange {
  std::uint64_t first, last;
};

// How many slots an acknowledgement of `ranges` ranges takes.
inline constexpr std::size_t ack_slots(std::size_t ranges) { return 1 + (ranges + 1) / 2; }

// How many slots a checked record takes.
inline std::size_t slots_of(const std::byte* record) {
  const auto kind = static_cast<RecordKind>(*record);
  if (kind == RecordKind::kAck) return ack_slots(load_record<AckRecord>(record).range_count);
  if (kind == RecordKind::kCredit) return sizeof(CreditRecord) / kRecordSlotBytes;
  return kind == RecordKind::kFragment ? 2 : 1;
}

// Writes an ack record for `ranges`, newest first, and returns the slots used. A range whose gap or
// length does not fit 32 bits ends the list.
std::size_t write_ack(std::byte* to, std::span<const PacketRange> newest_first,
                      std::uint8_t stalled = 0, std::uint32_t waited_ns = 0,
                      std::uint8_t ring_share = 0);

// Reads the ranges of the ack record at `record`, newest first, into `ranges` (room for
// kAckRangesMax). Returns how many there are, 0 when the record is malformed.
std::size_t read_ack(const std::byte* record, std::span<PacketRange> ranges);

// The result of check_header() and check_records().
struct FrameShape {
  FrameHeader header{};
  std::uint32_t data_records = 0;  // messages and fragments
  bool has_fragment = false;
  bool is_close = false;
  bool asks_ack = false;       // holds more than acks and windows
  bool asks_ack_soon = false;  // holds messages, fragments or pings
};

struct FrameLimits {
  NodeId self;
  NodeId peer;
  std::uint32_t message_bytes_max = 0;
  std::uint8_t lane = 0;
  std::uint64_t extensions = 0;  // that this end offers
};

// The checks that need no checksum: length, version, kind, source and destination.
FrameError check_header(std::span<const std::byte> frame, const FrameLimits& limits,
                        FrameHeader& header);
// The records and lengths of a frame whose header was found right and whose seal was opened.
FrameError check_records(std::span<const std::byte> frame, std::uint32_t trailer_bytes,
                         const FrameLimits& limits, FrameShape& shape);

// A full batch, a last message in as many pieces as it may have, and padding.
inline constexpr std::size_t kFramePiecesMax = kBatchMessagesMax + kMessagePiecesMax + 1;
inline constexpr std::size_t kPaddingBytesMax = 255;

// A frame being filled: records grow from the header on. Payloads are counted and noted; a
// FrameSeal copies them behind the last record.
class FrameDraft {
 public:
  FrameDraft(std::byte* out, std::uint32_t frame_bytes_max, std::uint32_t trailer_bytes)
      : out_(out),
        room_(frame_bytes_max - kFrameHeaderBytes - trailer_bytes),
        trailer_bytes_(trailer_bytes) {}

  std::size_t room() const { return room_; }
  bool empty() const { return slots_ == 0; }
  std::byte* next_record() { return out_ + kFrameHeaderBytes + slots_ * kRecordSlotBytes; }

  template <typename Record>
  void add(const Record& record) {
    store_record(next_record(), record);
    take_slots(sizeof(Record) / kRecordSlotBytes);
  }
  // A slot as two words. Writing a record field by field, and then copying it, would stall.
  void add_words(std::uint64_t front, std::uint64_t back) {
    std::byte* const slot = next_record();
    take_slots(1);
    store_record(slot, front);
    store_record(slot + sizeof front, back);
  }
  // Slots that the caller writes itself, at next_record() as it was before.
  void take_slots(std::size_t slots) {
    slots_ += slots;
    room_ -= slots * kRecordSlotBytes;
  }
  void take_payload(std::size_t bytes) {
    payload_ += bytes;
    room_ -= bytes;
  }
  std::size_t payload_bytes() const { return payload_; }
  // Fills the room that is left, at most kPaddingBytesMax, with zeros. Nothing may follow.
  void pad() {
    static constexpr std::array<std::byte, kPaddingBytesMax> kZeros{};
    if (room_ == 0 || piece_count == pieces.size()) return;
    padding_ = room_;
    pieces[piece_count++] = {kZeros.data(), padding_};
    take_payload(padding_);
  }

  // Header and lengths; returns the whole frame's size. Payloads and trailer are the caller's to
  // write.
  //
  // The header is put together in registers. Otherwise a read of the whole header, for a copy or
  // the checksum, would wait for the stores of its fields. Some of those wait for a line of the
  // peer's cache.
  std::size_t finish(const FrameHeader& header) {
    using Slot [[gnu::vector_size(16)]] = std::uint64_t;
    const std::size_t size =
        kFrameHeaderBytes + slots_ * kRecordSlotBytes + payload_ + trailer_bytes_;
    const Slot slots[2] = {
        {std::uint64_t{kFrameVersion} | std::uint64_t{header.kind} << 8 |
             std::uint64_t{header.lane} << 16 | std::uint64_t{header.key_epoch} << 24 |
             std::uint64_t{header.source_node} << 32 | std::uint64_t{header.destination_node} << 48,
         std::uint64_t{header.destination_session} | std::uint64_t{slots_} << 32 |
             std::uint64_t{padding_} << 48 | std::uint64_t{header.flags} << 56},
        {header.packet_number, std::uint64_t{size} | std::uint64_t{header.source_session} << 32}};
    static_assert(sizeof slots == sizeof header);
    std::memcpy(out_, slots, sizeof slots);
    return size;
  }

 private:
  std::byte* out_;
  std::size_t room_;
  const std::size_t trailer_bytes_;
  std::size_t slots_ = 0;
  std::size_t payload_ = 0;  // with the padding
  std::size_t padding_ = 0;

 public:
  // Last, so that all small members lie side by side.
  std::uint32_t messages = 0;  // and fragments
  bool repeats = false;        // some of them were lost before
  std::size_t piece_count = 0;
  std::array<Piece, kFramePiecesMax> pieces;  // of which the others are not even cleared
};

}  // namespace ringroad
