#include "consensus/forward/channel.h"

#include <algorithm>

namespace ringroad::forward {

std::optional<Message> decode(Bytes bytes) {
  Header header;
  if (bytes.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof header);
  if (header.front != Header::kFront || header.type > Header::Type::kReset ||
      header.health > Health::kReady || header.message_bytes_max < kMessageBytesMin) {
    return std::nullopt;
  }
  return Message{header, bytes.subspan(sizeof header)};
}

void Channel::write(Record record, Bytes head, Bytes rest) {
  record.body_bytes = static_cast<std::uint32_t>(head.size() + rest.size());
  unsent_bytes_ += sizeof record + record.body_bytes;
  const std::size_t payload_bytes_max = message_bytes_max_ - sizeof(Header);
  for (Bytes part : {raw_bytes(record), head, rest}) {
    while (!part.empty()) {
      if (out_.back().size() == payload_bytes_max) out_.emplace_back().reserve(payload_bytes_max);
      const Bytes piece = part.first(std::min(part.size(), payload_bytes_max - out_.back().size()));
      out_.back().insert(out_.back().end(), piece.begin(), piece.end());
      part = part.subspan(piece.size());
    }
  }
}

void Channel::flush(Header header, const Send& send) {
  header.connection = id_;
  while (has_unsent()) {
    const std::size_t bytes = out_.front().size();
    header.offset = sent_;
    if (!send(peer_, raw_bytes(header), out_.front())) break;
    owes_message_ = false;
    unsent_bytes_ -= bytes;
    sent_ += bytes;
    out_.front().clear();
    if (out_.size() > 1) out_.pop_front();
  }
}

}  // namespace ringroad::forward
