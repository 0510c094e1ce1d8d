// A message of NATS, and its headers.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace ringroad::gateway {

// Owns nothing.
struct Message {
  std::string_view subject;  // subscriptions are matched against it
  std::string_view reply;
  std::string_view headers;  // "NATS/1.0\r\nName: value\r\n\r\n", or empty
  std::string_view data;
  std::string_view shown;  // what the subscriber sees in place of `subject`, if not empty
  // Of a consumer's delivery to an inbox: the stream's topic. The subscriber needs a right to it.
  std::string_view origin;

  std::size_t size() const { return subject.size() + reply.size() + headers.size() + data.size(); }
};

struct OwnedMessage {
  std::string subject, reply, headers, data, shown, origin;

  static OwnedMessage of(const Message& message);
  Message view() const { return {subject, reply, headers, data, shown, origin}; }
};

inline constexpr std::string_view kLineEnd = "\r\n";
inline constexpr std::string_view kNoResponders = "NATS/1.0 503\r\n\r\n";
// The reply subjects of a consumer's deliveries.
inline constexpr std::string_view kAckPrefix = "$JS.ACK.";
// A client's verdict that ends a message unprocessed. A reason may follow it.
inline constexpr std::string_view kTermVerdict = "+TERM";
// A gateway's own verdict on a delivery: nobody subscribes to the subject that follows it.
inline constexpr std::string_view kGoneVerdict = "-GONE ";

// The value of the first header with that name.
std::optional<std::string_view> header_of(std::string_view headers, std::string_view name);
// Adds a header to the others. `headers` may be empty.
void add_header(std::string& headers, std::string_view name, std::string_view value);
// "408 Request Timeout" as the headers of a message.
std::string status_headers(std::string_view status);

// What the headers of a post or an entry in the cluster say. They are lines of "Name: value".
// The gateway's own come first. The client's follow the line Ringroad-Nats, so none of them can
// pass for the gateway's.
struct Envelope {
  std::string_view subject;  // where it is not the topic's name
  std::string_view shown, origin, reply;
  std::string_view groups;  // the queue groups that the receiver is to serve, between spaces
  std::string headers;      // as in Message
};
std::string encode_envelope(const Message& message, std::string_view topic,
                            std::string_view groups = {});
// Takes any text. The result refers to it, and its subjects are fit for a line of the protocol.
Envelope decode_envelope(std::string_view text);

}  // namespace ringroad::gateway
