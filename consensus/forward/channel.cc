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
  for (const Bytes part : {raw_bytes(record), head, rest}) {
    out_.insert(out_.end(), part.begin(), part.end());
  }
}

void Channel::flush(Header header, const Send& send) {
  header.connection = id_;
  while (has_unsent()) {
    const std::size_t bytes = std::min(unsent_bytes(), message_bytes_max_ - sizeof header);
    header.offset = sent_;
    if (!send(peer_, raw_bytes(header), Bytes(out_).subspan(out_sent_, bytes))) break;
    owes_message_ = false;
    out_sent_ += bytes;
    sent_ += bytes;
  }
  // Waiting for half of the buffer keeps the cost of moving linear.
  if (out_sent_ < unsent_bytes()) return;
  out_.erase(out_.begin(), out_.begin() + static_cast<std::ptrdiff_t>(out_sent_));
  out_sent_ = 0;
}

}  // namespace ringroad::forward
