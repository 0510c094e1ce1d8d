// Fits messages to the length of frames, which the path may change during a session.
//
// Each end reserves room for messages in the longest frames that both take. In shorter ones a
// long message takes more frames than its receiver has reserved, and the rest are those that it
// keeps for what comes early. So as long as such messages are on their way, no more of a priority
// is sent than an eighth of all frames that the receiver keeps: see frames_due() and may_begin().
#include <algorithm>
#include <utility>

#include "dataplane/core/frame_sizes.h"
#include "dataplane/core/link_sender.h"

namespace ringroad {

namespace {

constexpr Nanos kRepairLook = seconds(1);
constexpr std::uint32_t kRepairLooksMax = 5;

// For a receiver with `share` frames a priority, and as many for early messages.
std::uint32_t frames_due(std::uint32_t share) {
  constexpr std::uint32_t kMost = 1 << 16;  // the longest message has fewer fragments
  return std::min(share, kMost) * kHeldFramesShares / static_cast<std::uint32_t>(kPriorities);
}

// Changes when the oldest message ends, or more of it leaves. On a slow path it may take a minute.
std::uint64_t progress_of(const SendStream& stream) {
  return stream.base << 32 | (stream.next == stream.base ? stream.offset_next : 0);
}

// Whether a message and the unresolved ones before it take at most `due` frames. The oldest fits.
bool fits_behind_older(const SendStream& stream, std::uint64_t sequence, bool is_whole,
                       std::uint32_t fragment_bytes, std::uint64_t due) {
  const std::uint32_t each =
      stream.has_cut() ? std::min(stream.cut_bytes, fragment_bytes) : fragment_bytes;
  const auto frames_of = [&](std::uint64_t at) { return stream.length(at) / each + 1; };
  std::uint64_t frames = is_whole ? 1 : frames_of(sequence);
  std::uint64_t at = stream.first_unresolved(stream.base, sequence);
  for (; at < sequence; at = stream.first_unresolved(at + 1, sequence)) {
    frames += frames_of(at);
    if (frames > due) return false;
  }
  return true;
}

}  // namespace

void LinkSender::begin(const HelloRecord& peer_limits) {
  peer_limits_ = peer_limits;
  peer_reserve_ = reserved_frames(peer_limits.message_fragments_max,
                                  fragments_of(peer_limits.message_bytes_max,
                                               path_.agreed_frame_bytes(), path_.trailer_bytes()));
  is_cautious_ = path_.size().is_narrow();
  limit_messages();
}

void LinkSender::fit_to_path(LinkPath::Resize resize, Nanos now) {
  if (resize.has_fallen) on_shorter_frames(now);
  const bool is_cautious =
      path_.size().is_narrow() || std::ranges::any_of(streams_, &SendStream::has_cut);
  if (std::exchange(is_cautious_, is_cautious) != is_cautious || resize.is_changed) {
    for (std::uint8_t p = 0; p < kPriorities; ++p) refresh(p);
  }
  if (path_.size().sure_bytes() != sure_frame_bytes_) limit_messages();
}

// Messages that the peer could not keep in the frames that arrive are refused from now on, and end
// if they were accepted before.
void LinkSender::limit_messages() {
  sure_frame_bytes_ = path_.size().sure_bytes();
  const std::uint32_t share = peer_limits_.message_fragments_max;
  const std::uint64_t completable = completable_bytes_max(
      sure_frame_bytes_ == path_.agreed_frame_bytes() ? share : frames_due(share),
      sure_frame_bytes_, path_.trailer_bytes());
  message_bytes_max_ = static_cast<std::uint32_t>(std::min<std::uint64_t>(
      std::min(config_.message_bytes_max, peer_limits_.message_bytes_max), completable));
  cancel_if([this](const MessageTraits& message) { return message.length > message_bytes_max_; });
}

// Messages that were lost in longer frames go again in shorter ones. The peer may have kept so much
// behind it that it has no room for them: then only a new session helps.
void LinkSender::on_shorter_frames(Nanos now) {
  for (std::size_t p = 0; p < kPriorities; ++p) {
    SendStream& stream = streams_[p];
    const std::uint64_t end = stream.was_sent(stream.next) ? stream.next + 1 : stream.next;
    if (end > stream.base) stream.note_cut(end, path_.fragment_bytes());
    repaired_[p] = progress_of(stream);
  }
  repair_time_ = now + kRepairLook;
  repair_looks_ = 0;
}

// Whether a priority makes no progress though fragments are sent again and again, while messages go
// in shorter frames than the peer has reserved room for. A program that does not read is another
// matter: the peer says so, or nothing is sent again.
bool LinkSender::look_at_repairs(Nanos now) {
  PrioritySet halted;
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    const SendStream& stream = streams_[p];
    const bool has_moved = std::exchange(repaired_[p], progress_of(stream)) != progress_of(stream);
    if (!has_moved && stream.has_cut() && !stream.is_held_back) halted.add(p);
  }
  repair_looks_ = (halted & repeated_).any() ? repair_looks_ + 1 : 0;
  repeated_ = {};
  repair_time_ = std::ranges::any_of(streams_, &SendStream::has_cut) ? now + kRepairLook : kNever;
  return repair_looks_ >= kRepairLooksMax;
}

// Whether the peer can keep all of the message, until it is whole, in the frames of today.
bool LinkSender::is_keepable(const MessageTraits& message) const {
  const std::uint64_t due = frames_due(peer_limits_.message_fragments_max);
  return message.is_cancelled() || message.length <= path_.whole_bytes_max() ||
         message.length <= due * path_.fragment_bytes();
}

// Whether the next message may leave, by what the peer can keep of this priority. Until it is known
// that no longer frames arrive, a long one waits for those.
bool LinkSender::may_begin(const SendStream& stream) const {
  const MessageTraits& message = stream.messages().traits(stream.next);
  if (stream.offset_next > 0) return is_keepable(message);
  const bool is_whole = message.length <= path_.whole_bytes_max();
  if (!exceeds_reserve(message.length) && !stream.has_cut()) return true;
  if (!is_keepable(message)) return false;
  return fits_behind_older(stream, stream.next, is_whole, path_.fragment_bytes(),
                           frames_due(peer_limits_.message_fragments_max));
}

// Whether the oldest of what was lost fits the path now. Its parts must not take the peer's room
// from an older message, whose loss may be found later.
bool LinkSender::may_repeat(SendStream& stream) const {
  std::uint64_t sequence = stream.first_lost();
  if (const LostFragment* fragment = stream.first_lost_fragment()) {
    sequence = std::min(sequence, fragment->sequence);
  } else if (sequence == stream.next) {
    return true;
  }
  const MessageTraits& message = stream.messages().traits(sequence);
  return is_keepable(message) &&
         (!stream.has_cut() ||
          fits_behind_older(stream, sequence, message.length <= path_.whole_bytes_max(),
                            path_.fragment_bytes(),
                            frames_due(peer_limits_.message_fragments_max)));
}

}  // namespace ringroad
