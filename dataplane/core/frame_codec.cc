#include "dataplane/core/frame_codec.h"

#include <array>
#include <limits>

#include "dataplane/core/message.h"

namespace ringroad {

const char* frame_error_name(FrameError error) {
  constexpr std::array kNames{"none",   "truncated",   "version", "kind",    "checksum", "lengths",
                              "record", "destination", "source",  "session", "duplicate"};
  static_assert(kNames.size() == static_cast<std::size_t>(FrameError::kCount));
  return error < FrameError::kCount ? kNames[static_cast<std::size_t>(error)] : "unknown";
}

std::size_t write_ack(std::byte* to, std::span<const PacketRange> newest_first,
                      std::uint8_t stalled, std::uint32_t waited_ns, std::uint8_t ring_share) {
  RR_CHECK(!newest_first.empty());
  AckRecord ack;
  ack.stalled = stalled;
  ack.ring_share = ring_share;
  ack.waited_ns = waited_ns;
  ack.largest = newest_first.front().last;
  std::size_t count = 0;
  std::uint64_t below = 0;
  for (const PacketRange range : newest_first.first(std::min(newest_first.size(), kAckRangesMax))) {
    const std::uint64_t gap = count == 0 ? 0 : below - range.last;
    const std::uint64_t length = range.last - range.first + 1;
    constexpr std::uint64_t kMost = std::numeric_limits<std::uint32_t>::max();
    if (gap > kMost) break;
    // Only the newest packets of a longer range are reported.
    const AckRangeRecord record{static_cast<std::uint32_t>(gap),
                                static_cast<std::uint32_t>(std::min(length, kMost))};
    store_record(to + kRecordSlotBytes + count * sizeof record, record);
    ++count;
    below = range.first;
    if (length > kMost) break;
  }
  if (count % 2 == 1) {
    store_record(to + kRecordSlotBytes + count * sizeof(AckRangeRecord), AckRangeRecord{});
  }
  ack.range_count = static_cast<std::uint8_t>(count);
  store_record(to, ack);
  return ack_slots(count);
}

[[gnu::hot]] std::size_t read_ack(const std::byte* record, std::span<PacketRange> ranges) {
  const auto ack = load_record<AckRecord>(record);
  if (ack.range_count == 0 || ack.range_count > kAckRangesMax) return 0;
  std::uint64_t end = ack.largest;
  for (std::size_t i = 0; i < ack.range_count; ++i) {
    const auto range =
        load_record<AckRangeRecord>(record + kRecordSlotBytes + i * sizeof(AckRangeRecord));
    // With a gap of 1 the two ranges would be one.
    if (i == 0 ? range.gap != 0 : (range.gap < 2 || range.gap > end)) return 0;
    end -= range.gap;
    if (range.length == 0 || range.length - 1 > end) return 0;
    ranges[i] = {end - (range.length - 1), end};
    end = ranges[i].first;
  }
  if (ack.range_count % 2 == 1) {
    const auto unused = load_record<AckRangeRecord>(record + kRecordSlotBytes +
                                                    ack.range_count * sizeof(AckRangeRecord));
    if (unused.gap != 0 || unused.length != 0) return 0;
  }
  return ack.range_count;
}

namespace {

// Whether the header uses no extension that this end does not offer.
bool is_offered(const FrameHeader& header, std::uint64_t extensions) {
  const unsigned flags = ((extensions & kExtensionDelayedAcks) != 0 ? kFlagAckMayWait : 0u) |
                         ((extensions & kExtensionCredit) != 0 ? kFlagClaimsRing : 0u);
  return (header.flags & ~flags) == 0 &&
         (header.kind == static_cast<std::uint8_t>(FrameKind::kData) ||
          (header.flags | header.padding_bytes) == 0);
}

}  // namespace

FrameError check_header(std::span<const std::byte> frame, const FrameLimits& limits,
                        FrameHeader& header) {
  if (frame.size() < kFrameBytesMin) return FrameError::kTruncated;
  header = load_record<FrameHeader>(frame.data());
  if (header.version != kFrameVersion) return FrameError::kVersion;
  if (header.kind < static_cast<std::uint8_t>(FrameKind::kHello) ||
      header.kind > static_cast<std::uint8_t>(FrameKind::kHandshake)) {
    const bool is_echo = header.kind == static_cast<std::uint8_t>(FrameKind::kEcho);
    if (!is_echo || (limits.extensions & kExtensionEchoes) == 0) return FrameError::kKind;
  }
  if (header.lane != limits.lane || !is_offered(header, limits.extensions))
    return FrameError::kVersion;
  if (header.destination_node != limits.self.value) return FrameError::kDestination;
  if (header.source_node != limits.peer.value) return FrameError::kSource;
  if (header.frame_bytes > frame.size()) return FrameError::kTruncated;
  if (header.frame_bytes < frame.size()) return FrameError::kLengths;
  if (header.source_session == 0) return FrameError::kSession;
  if (header.destination_session == 0 &&
      header.kind != static_cast<std::uint8_t>(FrameKind::kHello)) {
    return FrameError::kSession;
  }
  return FrameError::kNone;
}

namespace {

bool may_have_credit(std::uint8_t priority, const FrameLimits& limits) {
  return priority > 0 && priority < kPriorities && (limits.extensions & kExtensionCredit) != 0;
}

bool is_good_message(const MessageRecord& record, const FrameLimits& limits) {
  if (record.priority >= kPriorities || record.length > limits.message_bytes_max) return false;
  if (record.flags == kMarkNote)
    return record.length <= kNoteBytesMax && may_have_credit(record.priority, limits);
  return record.flags == 0 || (record.flags == kMarkCancelled && record.length == 0);
}

// Empty messages need no room in a frame, so their number has a bound of its own.
bool is_good_run(const RunRecord& record, const FrameLimits& limits, std::uint32_t before) {
  return record.priority < kPriorities && record.count > 0 &&
         before + record.count <= kBatchMessagesMax && record.length <= limits.message_bytes_max;
}

bool is_good_fragment(const FragmentRecord& record, const FrameLimits& limits) {
  return record.message.priority < kPriorities && record.message.flags == 0 &&
         record.message.length <= limits.message_bytes_max && record.length > 0 &&
         record.length <= record.message.length &&
         record.offset <= record.message.length - record.length && record.zero == 0;
}

bool is_good_outcome(const OutcomeRecord& record) {
  const bool is_told = record.outcome == static_cast<std::uint16_t>(Outcome::kDelivered) ||
                       record.outcome == static_cast<std::uint16_t>(Outcome::kNoReceiver);
  return is_told && record.priority < kPriorities && record.count > 0 && record.zero == 0;
}

bool is_good_hello(const HelloRecord& record) {
  return record.protocol == kProtocolVersion && record.zero == 0 &&
         record.frame_bytes_max >= kFrameBytesMaxLeast;
}

// One record at `at` with `slots_left` slots from it to the table's end.
struct RecordCheck {
  std::size_t slots = 0;  // 0: malformed
  std::size_t payload = 0;
};

// Follows the messages and fragments of a frame, to tell whether they are consecutive.
struct Succession {
  std::uint8_t priority = 0;
  std::uint32_t next = 0;
  bool is_unbroken = true;

  void add(std::uint8_t of, std::uint32_t first, std::uint32_t count, FrameShape& shape) {
    is_unbroken &= shape.data_records == 0 || (of == priority && first == next);
    priority = of;
    next = first + count;
    shape.data_records += count;
  }
};

[[gnu::hot]] RecordCheck check_control(const std::byte* at, std::size_t slots_left,
                                       const FrameLimits& limits, FrameShape& shape) {
  switch (static_cast<RecordKind>(*at)) {
    case RecordKind::kOutcome:
      shape.asks_ack = true;
      return {is_good_outcome(load_record<OutcomeRecord>(at)) ? 1u : 0u};
    case RecordKind::kAck: {
      const std::size_t slots = ack_slots(load_record<AckRecord>(at).range_count);
      PacketRange ranges[kAckRangesMax];
      if (slots > slots_left || read_ack(at, ranges) == 0) return {};
      return {slots};
    }
    case RecordKind::kWindow: {
      const auto record = load_record<WindowRecord>(at);
      return {record.priority < kPriorities && record.zero == 0 ? 1u : 0u};
    }
    case RecordKind::kCredit: {
      shape.asks_ack = true;
      const std::size_t slots = slots_of(at);
      if (slots > slots_left || !may_have_credit(load_record<CreditRecord>(at).priority, limits))
        return {};
      return {slots};
    }
    case RecordKind::kPing:
      shape.asks_ack = shape.asks_ack_soon = true;
      return {1};
    case RecordKind::kClose:
      shape.is_close = true;
      return {1};
    default:
      return {};
  }
}

}  // namespace

FrameError check_records(std::span<const std::byte> frame, std::uint32_t trailer_bytes,
                         const FrameLimits& limits, FrameShape& shape) {
  const std::size_t slots = shape.header.record_slots;
  const std::size_t table = kFrameHeaderBytes + slots * kRecordSlotBytes;
  if (slots == 0 || table + trailer_bytes > frame.size()) return FrameError::kLengths;
  const std::byte* at = frame.data() + kFrameHeaderBytes;

  if (shape.header.kind == static_cast<std::uint8_t>(FrameKind::kHello)) {
    if (slots != 1 || frame.size() != kFrameBytesMin) return FrameError::kLengths;
    if (static_cast<RecordKind>(*at) != RecordKind::kHello ||
        !is_good_hello(load_record<HelloRecord>(at))) {
      return FrameError::kRecord;
    }
    return FrameError::kNone;
  }

  std::size_t payload = shape.header.padding_bytes;
  std::uint32_t fragments = 0;
  Succession succession;
  for (std::size_t slot = 0; slot < slots;) {
    RecordCheck check;
    if (static_cast<RecordKind>(*at) == RecordKind::kMessage) {
      const auto record = load_record<MessageRecord>(at);
      if (is_good_message(record, limits)) check = {1, record.length};
      succession.add(record.priority, record.sequence, 1, shape);
    } else if (static_cast<RecordKind>(*at) == RecordKind::kRun) {
      const auto record = load_record<RunRecord>(at);
      if (is_good_run(record, limits, shape.data_records)) {
        check = {1, std::size_t{record.count} * record.length};
      }
      succession.add(record.priority, record.sequence, record.count, shape);
    } else if (static_cast<RecordKind>(*at) == RecordKind::kFragment && slots - slot >= 2) {
      const auto record = load_record<FragmentRecord>(at);
      if (is_good_fragment(record, limits)) check = {2, record.length};
      succession.add(record.message.priority, record.message.sequence, 1, shape);
      ++fragments;
    } else {
      check = check_control(at, slots - slot, limits, shape);
    }
    if (check.slots == 0) return FrameError::kRecord;
    payload += check.payload;
    slot += check.slots;
    at += check.slots * kRecordSlotBytes;
  }
  if (table + payload + trailer_bytes != frame.size()) return FrameError::kLengths;
  // A frame with fragments may take a slot that is reserved for the next message. It must not keep
  // that slot for a message that is due much later.
  shape.has_fragment = fragments > 0;
  if (shape.has_fragment && shape.data_records > 1 &&
      (fragments > kFrameFragmentsMax || !succession.is_unbroken)) {
    return FrameError::kRecord;
  }
  if (shape.data_records > 0) shape.asks_ack = shape.asks_ack_soon = true;
  return FrameError::kNone;
}

}  // namespace ringroad
