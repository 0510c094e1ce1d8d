// The bytes of one TLS handshake, both ways, over frames that may be lost, repeated or overtaken.
//
// Each frame names the handshake, which its client drew a number for, where its payload belongs in
// the sender's stream, and how much of the other stream has come. Bytes that are not confirmed are
// sent again, from the first gap on. This happens after 50 ms, and then after twice as long each
// time, up to a second.
//
// Pure: it is handed frames and the time. Nothing here is authenticated; TLS does that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::control {

inline constexpr std::size_t kHandshakeFrameMax = 448;
inline constexpr std::size_t kHandshakeHeader = 16;

enum class HandshakeFrame : std::uint16_t {
  kBytes = 0,    // of the streams
  kRefusal = 1,  // why the sender ends this handshake, for people
  kBegin = 2,    // from a server, with no handshake's number: begin one
  kCount,
};

struct HandshakeHeader {
  std::uint32_t handshake = 0;  // its client's number; 0: none
  std::uint32_t offset = 0;     // of the payload
  std::uint32_t received = 0;   // of the other stream, without a gap
  HandshakeFrame kind = HandshakeFrame::kBytes;
};

// Empty when the frame can't be one of ours.
std::optional<HandshakeHeader> read_handshake_header(std::span<const std::byte> frame);
// `payload` has at most kHandshakeFrameMax - kHandshakeHeader.
std::vector<std::byte> handshake_frame(const HandshakeHeader& header,
                                       std::span<const std::byte> payload);

class HandshakeStream {
 public:
  // A handshake with certificates takes a few thousand bytes each way.
  static constexpr std::size_t kBytesMax = 64 * 1024;

  explicit HandshakeStream(std::uint32_t handshake) : handshake_(handshake) {}
  std::uint32_t handshake() const { return handshake_; }

  // To the peer. False: more than any handshake has.
  [[nodiscard]] bool write(std::span<const std::byte> bytes);
  // The bytes received since the last call, in order.
  std::vector<std::byte> read();

  void on_frame(const HandshakeHeader& header, std::span<const std::byte> payload, Nanos now);
  // The next frame to send now; empty: none.
  std::vector<std::byte> poll_frame(Nanos now);
  Nanos next_deadline() const;  // kNever: all is confirmed, and nothing is to be said
  bool has_unconfirmed() const { return confirmed_ < out_.size(); }

 private:
  static constexpr std::size_t kPayload = kHandshakeFrameMax - kHandshakeHeader;
  static constexpr std::size_t kWindow = 8 * kPayload;
  static constexpr Nanos kPatience = milliseconds(50);
  static constexpr Nanos kPatienceMax = seconds(1);

  std::uint32_t handshake_;
  std::vector<std::byte> out_, in_;
  std::size_t confirmed_ = 0, sent_ = 0, read_ = 0;  // of out_, out_ and in_
  bool owes_word_ = false;
  Nanos patience_ = kPatience;
  Nanos again_ = kNever;
};

}  // namespace ringroad::control
