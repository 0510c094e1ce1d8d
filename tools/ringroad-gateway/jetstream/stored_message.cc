#include "tools/ringroad-gateway/jetstream/stored_message.h"

#include "consensus/machine/payload.h"
#include "control/tls/sha256.h"
#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {
namespace {

constexpr std::string_view kWithHeaders{"\0NATS/1.0", 9};
constexpr std::string_view kHeadersEnd = "\r\n\r\n";

// Those that only state a condition of the write are not worth keeping.
bool has_lasting_headers(std::string_view headers) {
  if (!headers.starts_with(kWithHeaders.substr(1)) || !headers.ends_with(kHeadersEnd)) return false;
  for (take_until(headers, '\n'); headers.size() > kLineEnd.size();) {
    if (!take_until(headers, '\n').starts_with("Nats-Expected-")) return true;
  }
  return false;
}

}  // namespace

StoredMessage StoredMessage::of(const agent::StoredEntry& entry, std::string_view stream) {
  Envelope envelope = decode_envelope(entry.headers);
  StoredMessage message{envelope.subject.empty() ? stream.substr(2) : envelope.subject,
                        std::move(envelope.headers), entry.data};
  if (entry.results == machine::kMirroredDeletion)
    add_header(message.headers, "KV-Operation", "DEL");
  const bool is_value =
      entry.results == machine::kMirroredValue || entry.results == machine::kMirroredReference;
  if (!is_value || !message.data.starts_with(kWithHeaders)) return message;
  if (const std::size_t end = message.data.find(kHeadersEnd); end != std::string_view::npos) {
    message.headers = message.data.substr(1, end + kHeadersEnd.size() - 1);
    message.data.remove_prefix(end + kHeadersEnd.size());
  }
  return message;
}

std::string mirror_head_of(const Message& message) {
  if (has_lasting_headers(message.headers)) return std::string(1, '\0').append(message.headers);
  return message.data.starts_with(kWithHeaders) ? std::string(kWithHeaders).append(kHeadersEnd)
                                                : "";
}

// No id has a line break, so none equals the key of another.
std::string key_of_id(std::string_view id) {
  return id.size() <= machine::kIdempotencyKeyBytesMax ? std::string(id)
                                                       : control::sha256_hex(id).append(kLineEnd);
}

std::uint32_t stored_bytes(const StreamSettings& stream, std::string_view subject,
                           std::string_view headers, std::size_t data_bytes) {
  const std::size_t head_bytes = stream.is_in_memory ? 16 : headers.empty() ? 30 : 34;
  return static_cast<std::uint32_t>(head_bytes + subject.size() + headers.size() + data_bytes);
}

}  // namespace ringroad::gateway
