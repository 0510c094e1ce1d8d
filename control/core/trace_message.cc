#include "control/core/trace_message.h"

#include <algorithm>
#include <cstring>

#include "control/core/message_head.h"

namespace ringroad::control {
namespace {

constexpr std::uint32_t kTraceMagic = 0x4c54'5252;  // "RRTL"
constexpr std::size_t kTraceHeadBytes = 32;
constexpr std::int64_t kTimeMost = std::int64_t{1} << 60;  // differences don't overflow

bool has_right_times(const TraceRecord& record) {
  return record.event == TraceEvent::kReceived && record.first >= Nanos{} &&
         record.second >= record.first && record.delivered >= record.second &&
         record.delivered < Nanos{kTimeMost};
}

// `number` stands for one of two fields.
template <typename C, Coded<TraceMessage> L>
void code_head(C& c, L& message, auto& number) {
  code_constant(c, kTraceMagic);
  code_constant<std::uint16_t>(c, 1);
  auto kind = static_cast<std::uint16_t>(message.kind);
  c.number(kind);
  if constexpr (C::kReads) message.kind = static_cast<TraceMessage::Kind>(kind);
  c.number(message.trace);
  c.number(number);
  c.number(message.time_ms);
  c.number(message.machine);
}

}  // namespace

std::vector<std::byte> encode(const TraceMessage& message) {
  RR_CHECK(message.records.size() <= kTraceMessageRecordsMax);
  const auto records = std::as_bytes(std::span(message.records));
  std::vector<std::byte> bytes(kTraceHeadBytes + records.size());
  Writer writer(bytes);
  const auto count = static_cast<std::uint32_t>(message.records.size());
  code_head(writer, message, message.kind == TraceMessage::Kind::kAsk ? message.every : count);
  writer.bytes(records);
  return bytes;
}

std::optional<TraceMessage> decode_trace_message(std::span<const std::byte> bytes) {
  Reader reader(bytes);
  TraceMessage message;
  std::uint32_t number = 0;
  code_head(reader, message, number);
  const bool asks = message.kind == TraceMessage::Kind::kAsk;
  if (asks) message.every = number;
  const std::size_t count = asks ? 0 : number;
  reader.require(message.kind >= TraceMessage::Kind::kAsk &&
                 message.kind <= TraceMessage::Kind::kEnd && message.every > 0 &&
                 count <= kTraceMessageRecordsMax);
  const std::span<const std::byte> records = reader.take(count * sizeof(TraceRecord));
  if (!is_whole(reader)) return std::nullopt;
  message.records.resize(count);
  if (count != 0) std::memcpy(message.records.data(), records.data(), records.size());
  if (!std::ranges::all_of(message.records, has_right_times)) return std::nullopt;
  return message;
}

}  // namespace ringroad::control
