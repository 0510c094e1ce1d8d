// Messages between control processes for a trace (control/capture/trace.h). One asks another to
// watch the messages from its node, and gets their times back.
//
//   offset  size
//        0     4  magic "RRTL"
//        4     2  version, 1
//        6     2  a TraceMessage::Kind
//        8     8  the trace: the asker's name for it
//       16     4  of an ask: one in so many messages; else records
//       20     4  of an ask: how many milliseconds it lasts; else 0
//       24     8  the machine whose clock the times are of; 0: not known
//       32        the records (dataplane/base/trace_record.h), 72 bytes each
//
// Pure. Input from other nodes is hostile: decode() refuses values out of range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/base/trace_record.h"

namespace ringroad::control {

struct TraceMessage {
  enum class Kind : std::uint16_t {
    kAsk = 1,
    kWatches = 2,  // the answer; records follow
    kBusy = 3,     // the answer: another trace runs there
    kRecords = 4,
    kEnd = 5,  // the asker wants no more
  };

  Kind kind = Kind::kEnd;
  std::uint64_t trace = 0;
  std::uint32_t every = 1, time_ms = 0;
  std::uint64_t machine = 0;
  std::vector<TraceRecord> records;  // all of them kReceived
};

inline constexpr std::size_t kTraceMessageBytesMax = 1'024;
inline constexpr std::size_t kTraceMessageRecordsMax =
    (kTraceMessageBytesMax - 32) / sizeof(TraceRecord);

// Takes at most kTraceMessageRecordsMax records.
std::vector<std::byte> encode(const TraceMessage& message);
// Nothing when it is none of a version we know.
std::optional<TraceMessage> decode_trace_message(std::span<const std::byte> bytes);

}  // namespace ringroad::control
