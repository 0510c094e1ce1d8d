// The requests of clients of real nodes and their answers, a line an operation. So a run can be
// checked when it is over, kept, and checked again:
//
//   CLIENT INVOKED RETURNED KEY KIND ARGUMENT EXPECTED RESULT OUTCOME
//   3 81200450 81350022 key/1/0/1 cas 12884901892 0 1 ok
//
// Times are nanoseconds of CLOCK_MONOTONIC, one clock for all processes of a machine. KIND is get,
// put or cas; values are numbers, 0 means absent. OUTCOME is ok (RESULT is the answer), refused
// (nothing was done, and nothing will be) or unknown. Lines come in any order.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/history/history.h"

namespace ringroad::e2e {

enum class Outcome : std::uint8_t { kOk, kRefused, kUnknown };

struct RecordedOperation {
  std::uint32_t client = 0;
  Nanos invoked;
  Nanos returned;  // of unknown ones, too: when the client gave up
  std::string key;
  sim::Invocation::Kind kind = sim::Invocation::Kind::kGet;
  std::uint64_t argument = 0, expected = 0, result = 0;
  Outcome outcome = Outcome::kUnknown;
};

std::string line_of(const RecordedOperation& operation);
// Nothing when it is no such line.
std::optional<RecordedOperation> parse_line(std::string_view line);

struct NumberedHistory {
  sim::History history;
  std::vector<std::string> keys;  // by the history's numbers
};
// If two events have the same time, an invocation counts as the earlier one. So a coarse clock
// causes no false alarm.
NumberedHistory history_of(std::span<const RecordedOperation> operations);

// The probe's writes are those of keys that begin so.
inline constexpr std::string_view kProbePrefix = "probe/";

struct Gap {
  Nanos from, until;
};
// Where no write of the probe was acknowledged for longer than `more_than`, between the first one
// that was and the last.
std::vector<Gap> gaps_of(std::span<const RecordedOperation> operations, Nanos more_than);

}  // namespace ringroad::e2e
