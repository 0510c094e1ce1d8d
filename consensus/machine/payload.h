// What the index reads of an entry's payload, and the payloads that it makes itself. The format is
// in consensus/agent/formats.h.
#pragma once

#include <optional>
#include <string>

#include "consensus/machine/job_items.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

// As the first header, it names the entry's subject. Without it, the subject is the stream's name.
inline constexpr std::string_view kSubjectHeader = "Ringroad-Subject: ";

// The `results` of an entry that stands for a change of a key (key_mirror.h). Its id is the
// revision. Jobs have other numbers there.
inline constexpr std::uint64_t kMirroredValue = 4, kMirroredDeletion = 6, kMirroredReference = 8;

struct PayloadBody {
  static constexpr std::size_t kHeadersSizeAt = 26, kHasPiecesAt = 30, kSenderAt = 32;

  // None: it is malformed, or its body is in pieces.
  static std::optional<PayloadBody> of(Bytes payload) {
    if (payload.size() < kSenderAt || payload[kHasPiecesAt] != std::byte{}) return std::nullopt;
    const std::size_t at = kSenderAt + std::to_integer<std::size_t>(payload[kSenderAt - 1]);
    const std::size_t headers_bytes = load_le<std::uint16_t>(&payload[kHeadersSizeAt]);
    if (at + headers_bytes > payload.size()) return std::nullopt;
    return PayloadBody{payload.subspan(at, headers_bytes), payload.subspan(at + headers_bytes)};
  }

  // Empty: the headers name none.
  Bytes subject() const {
    std::string_view text = text_in(headers);
    if (!text.starts_with(kSubjectHeader)) return {};
    text.remove_prefix(kSubjectHeader.size());
    return bytes_in(text.substr(0, std::min(text.find('\r'), kSubjectBytesMax)));
  }

  Bytes headers, data;
};

// Whether a job's end has more than a head, and so needs space.
inline bool has_result(const Settlement& end) {
  if (end.verdict != Verdict::kDone || end.result.empty()) return false;
  const auto body = PayloadBody::of(end.result);
  return !body || !body->headers.empty() || !body->data.empty();
}

inline std::string mirrored_payload(std::uint64_t time_ns, Revision revision, std::uint64_t what,
                                    std::string_view subject, Bytes data) {
  constexpr std::string_view kSender = "ringroad.registry";
  std::string payload(PayloadBody::kSenderAt, '\0');
  Writer head(std::as_writable_bytes(std::span(payload)));
  for (const std::uint64_t field : {time_ns, revision.value, what}) head.number(field);
  head.zeros(2);
  head.number(static_cast<std::uint16_t>(kSubjectHeader.size() + subject.size() + 2));
  head.number(std::uint8_t{1});
  head.zeros(2);
  head.number(static_cast<std::uint8_t>(kSender.size()));
  payload.append(kSender)
      .append(kSubjectHeader)
      .append(subject)
      .append("\r\n")
      .append(text_in(data));
  return payload;
}

}  // namespace ringroad::machine
