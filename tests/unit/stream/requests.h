// Requests about streams, made in a word. Each owns the bytes of its value. Also used by a fuzzer.
#pragma once

#include "tests/unit/machine/driven.h"

namespace ringroad::machine {

// Lives as long as a call that takes it as a Request. The names outlive it.
struct OfStream {
  Request request;
  std::vector<std::byte> value = {};

  operator Request() const {  // NOLINT(google-explicit-constructor)
    Request whole = request;
    whole.value = value;
    return whole;
  }
};

inline constexpr Keep kQueue{.is_queue = true, .when_full = WhenFull::kRefuse};

// A payload: the time, then the text.
inline std::string entry_of(std::string_view text, std::uint64_t time_ns = 1) {
  return text_of(std::as_bytes(std::span(&time_ns, 1))).append(text);
}

inline OfStream declare(std::string_view name, const Keep& keep = {}) {
  OfStream made{{.kind = Kind::kDeclare, .key = bytes_of(name)}};
  append_item(keep, made.value);
  return made;
}
inline OfStream configure(std::string_view name, const Keep& keep, std::uint32_t settings) {
  OfStream made = declare(name, keep);
  made.request.kind = Kind::kConfigure;
  made.request.limit = settings;
  return made;
}
inline Request record_loss(std::string_view name, StreamId stream, std::uint64_t first,
                           std::uint64_t last) {
  return {.kind = Kind::kRecordLoss,
          .key = bytes_of(name),
          .revision = Revision{last},
          .position = LogPosition{first},
          .after = stream.value};
}
inline Request accept_losses(std::string_view name) {
  return {.kind = Kind::kAcceptLosses, .key = bytes_of(name)};
}
inline OfStream publish(std::string_view name, const std::vector<std::string>& payloads) {
  OfStream made{{.kind = Kind::kPublish, .key = bytes_of(name)}};
  for (const std::string& payload : payloads) append_item(EntryItem{bytes_of(payload)}, made.value);
  return made;
}
inline Request take(std::string_view name, std::uint64_t lease, std::uint32_t limit = 1) {
  return {.kind = Kind::kTake, .key = bytes_of(name), .lease = LeaseId{lease}, .limit = limit};
}
inline OfStream settle(std::string_view name, std::uint64_t stream, std::uint64_t lease,
                       const Settlement& job) {
  OfStream made{
      {.kind = Kind::kSettle, .key = bytes_of(name), .lease = LeaseId{lease}, .after = stream}};
  append_item(job, made.value);
  return made;
}
// Without a stream's id it enters the follower.
inline Request seek(std::string_view name, std::string_view follower, std::uint64_t position,
                    std::uint64_t stream = 0) {
  return {.kind = Kind::kSeek,
          .flags = static_cast<std::uint16_t>(stream == 0 ? kIfAbsent : 0),
          .key = bytes_of(name),
          .end = bytes_of(follower),
          .position = LogPosition{position},
          .after = stream};
}
inline Request remove_stream(std::string_view name) {
  return {.kind = Kind::kRemoveStream, .key = bytes_of(name)};
}
inline Request read_stream(std::string_view name, std::uint64_t position, Nanos since = {}) {
  return {.kind = Kind::kReadStream,
          .key = bytes_of(name),
          .position = LogPosition{position},
          .time = since};
}

}  // namespace ringroad::machine
