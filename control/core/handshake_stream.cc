#include "control/core/handshake_stream.h"

#include <algorithm>

#include "dataplane/base/coder.h"

namespace ringroad::control {
namespace {

template <typename C, Coded<HandshakeHeader> H>
void code(C& c, H& header) {
  for (auto* number : {&header.handshake, &header.offset, &header.received}) c.number(*number);
  code_enum(c, header.kind, static_cast<std::size_t>(HandshakeFrame::kCount));
  c.zeros(3);
}

}  // namespace

std::optional<HandshakeHeader> read_handshake_header(std::span<const std::byte> frame) {
  HandshakeHeader header;
  Reader reader(frame);
  code(reader, header);
  if (reader.wrong() != Wrong::kNothing || frame.size() > kHandshakeFrameMax) return {};
  return header;
}

std::vector<std::byte> handshake_frame(const HandshakeHeader& header,
                                       std::span<const std::byte> payload) {
  RR_CHECK(payload.size() <= kHandshakeFrameMax - kHandshakeHeader);
  std::vector<std::byte> frame(kHandshakeHeader + payload.size());
  Writer writer(frame);
  code(writer, header);
  writer.bytes(payload);
  return frame;
}

bool HandshakeStream::write(std::span<const std::byte> bytes) {
  if (bytes.size() > kBytesMax - out_.size()) return false;
  out_.insert(out_.end(), bytes.begin(), bytes.end());
  return true;
}

std::vector<std::byte> HandshakeStream::read() {
  std::vector<std::byte> fresh(in_.begin() + static_cast<std::ptrdiff_t>(read_), in_.end());
  read_ = in_.size();
  return fresh;
}

void HandshakeStream::on_frame(const HandshakeHeader& header, std::span<const std::byte> payload,
                               Nanos now) {
  if (header.received > confirmed_ && header.received <= sent_) {
    confirmed_ = header.received;
    patience_ = kPatience;
    again_ = confirmed_ == sent_ ? kNever : now + patience_;
  }
  if (payload.empty()) return;
  owes_word_ = true;  // also for what came before: the peer has not heard
  const std::size_t known = in_.size() - std::min<std::size_t>(in_.size(), header.offset);
  if (header.offset > in_.size() || known >= payload.size()) return;
  const std::span<const std::byte> fresh = payload.subspan(known);
  if (fresh.size() > kBytesMax - in_.size()) return;
  in_.insert(in_.end(), fresh.begin(), fresh.end());
}

std::vector<std::byte> HandshakeStream::poll_frame(Nanos now) {
  if (now >= again_) {
    sent_ = confirmed_;
    patience_ = std::min(patience_ * 2, kPatienceMax);
    again_ = kNever;
  }
  const std::size_t end = std::min(out_.size(), confirmed_ + kWindow);
  const std::size_t bytes = std::min(kPayload, end - std::min(end, sent_));
  if (bytes == 0 && !owes_word_) return {};
  const HandshakeHeader header{.handshake = handshake_,
                               .offset = static_cast<std::uint32_t>(sent_),
                               .received = static_cast<std::uint32_t>(in_.size())};
  std::vector<std::byte> frame = handshake_frame(header, std::span(out_).subspan(sent_, bytes));
  sent_ += bytes;
  owes_word_ = false;
  if (bytes != 0 && again_ == kNever) again_ = now + patience_;
  return frame;
}

Nanos HandshakeStream::next_deadline() const {
  const bool has_more = sent_ < std::min(out_.size(), confirmed_ + kWindow);
  return owes_word_ || has_more ? Nanos{} : again_;
}

}  // namespace ringroad::control
