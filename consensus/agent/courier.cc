#include "consensus/agent/courier.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

namespace {

// A receiver that has taken nothing for so long is not waited for.
constexpr Nanos kReceiverPatience = milliseconds(50);
constexpr Nanos kQueuePause = milliseconds(1);
constexpr std::size_t kSoonBytes = 256 << 10, kNoneBytes = 8 << 20;  // of one queue
constexpr std::size_t kAllBytesMax = 256 << 20;  // of all queues, and of all notes that arrive
constexpr std::size_t kPieceHeadBytes = 64;
constexpr std::size_t kNoteBytesMax = kDataBytesMax + (1 << 17);
constexpr std::uint64_t kTokenOfPiece = std::uint64_t{1} << 47;

}  // namespace

bool Courier::is_moving(const Address& to, const Queue& queue, Nanos now) const {
  return now - queue.moved_at <
         kReceiverPatience + (to.node == own_node_ ? Nanos{} : path_time_ * 2);
}

Room Courier::room(const Address& to, Nanos now) const {
  const auto at = queues_.find(to);
  if (at == queues_.end()) return Room::kFree;
  const std::size_t bytes = queued_bytes_ > kAllBytesMax ? kNoneBytes : at->second.bytes;
  if (is_moving(to, at->second, now)) {
    return bytes < kSoonBytes ? Room::kFree : Room::kSoon;
  }
  return bytes < kNoneBytes ? Room::kFree : Room::kNone;
}

dist_net_error_t Courier::send(const Address& to, Bytes note, std::uint64_t token, Nanos now) {
  if (note.size() <= bytes_max_ && !queues_.contains(to)) {
    const dist_net_error_t error = transmit_(to, note, token);
    if (error != DIST_NET_WOULD_BLOCK) return error;
  }
  Queue& queue = queues_[to];
  if (queue.notes.empty()) queue.moved_at = now;
  queue.notes.push_back(
      {.note = {note.begin(), note.end()}, .token = token, .serial = Nanos{++last_serial_}});
  queue.bytes += note.size();
  queued_bytes_ += note.size();
  return DIST_NET_SUCCESS;
}

dist_net_error_t Courier::send_some(const Address& to, Waiting& waiting) {
  const Bytes rest = Bytes(waiting.note).subspan(waiting.sent);
  Bytes part = rest, message = rest;
  Buffer piece;
  if (waiting.note.size() > bytes_max_) {
    part = rest.first(std::min(rest.size(), bytes_max_ - kPieceHeadBytes));
    const Bytes nameless = std::as_bytes(std::span("-", 1));
    message = piece = encode(Note{.type = Note::Type::kPiece,
                                  .reply_type = own_type_,
                                  .number = waiting.note.size(),
                                  .time_left = waiting.serial,
                                  .part = static_cast<std::uint32_t>(waiting.sent),
                                  .name = nameless,
                                  .sender = nameless,
                                  .data = part});
  }
  const bool is_marked = waiting.token != 0 && part.size() < rest.size();
  if (is_marked) in_pieces_.try_emplace(waiting.token, false);
  const auto error = transmit_(to, message, waiting.token | (is_marked ? kTokenOfPiece : 0));
  if (error == DIST_NET_SUCCESS) waiting.sent += part.size();
  return error;
}

// A receiver may attach, or a link come back, between two pieces. A note that was dropped has its
// outcome before its pieces have theirs.
std::optional<dist_net_outcome_t> Courier::on_outcome(std::uint64_t token,
                                                      dist_net_outcome_t outcome) {
  if ((token & kTokenOfPiece) != 0) {
    const auto note = in_pieces_.find(token & ~kTokenOfPiece);
    if (note != in_pieces_.end() && outcome != DIST_NET_DELIVERED) note->second = true;
    return std::nullopt;
  }
  const auto note = in_pieces_.extract(token);
  return note && note.mapped() && outcome == DIST_NET_DELIVERED ? DIST_NET_UNKNOWN : outcome;
}

Nanos Courier::poll(Nanos now, std::vector<std::uint64_t>& unsent) {
  unsent = std::exchange(dropped_, {});
  for (auto at = queues_.begin(); at != queues_.end();) {
    Queue& queue = at->second;
    while (!queue.notes.empty()) {
      Waiting& first = queue.notes.front();
      const dist_net_error_t error = send_some(at->first, first);
      if (error == DIST_NET_WOULD_BLOCK) break;
      queue.moved_at = now;
      if (error == DIST_NET_SUCCESS && first.sent < first.note.size()) continue;
      if (error != DIST_NET_SUCCESS && first.token != 0) unsent.push_back(first.token);
      queue.bytes -= first.note.size();
      queued_bytes_ -= first.note.size();
      queue.notes.pop_front();
    }
    at = queue.notes.empty() ? queues_.erase(at) : std::next(at);
  }
  return queues_.empty() ? kNever : now + (is_busy(now) ? kQueuePause : kReceiverPatience);
}

bool Courier::is_busy(Nanos now) const {
  return std::ranges::any_of(
      queues_, [&](const auto& one) { return is_moving(one.first, one.second, now); });
}

bool Courier::is_busy(const Address& to, Nanos now) const {
  const auto at = queues_.find(to);
  return at != queues_.end() && is_moving(to, at->second, now);
}

void Courier::on_gone(const Address& address, Nanos now) {
  const auto at = queues_.find(address);
  if (at == queues_.end() || is_moving(address, at->second, now)) return;
  for (const Waiting& waiting : at->second.notes) {
    if (waiting.token != 0) dropped_.push_back(waiting.token);
  }
  queued_bytes_ -= at->second.bytes;
  queues_.erase(at);
}

// Pieces of one sender come in order. A note of which one is missing is dropped.
std::optional<Buffer> Courier::on_piece(const Way& from, const Note& piece) {
  Buffer note;
  if (auto begun = arriving_.extract(from)) {
    arrived_bytes_ -= begun.mapped().note.size();
    if (begun.mapped().serial == piece.time_left && begun.mapped().whole_bytes == piece.number)
      note = std::move(begun.mapped().note);
  }
  if (piece.part != note.size() || piece.number > kNoteBytesMax || piece.data.empty() ||
      note.size() + piece.data.size() > piece.number) {
    return std::nullopt;
  }
  append_bytes(piece.data, note);
  if (note.size() == piece.number) return note;
  if (arrived_bytes_ > kAllBytesMax || arriving_.size() >= kAllBytesMax / bytes_max_) {
    arriving_.clear();  // most are of senders that died in the middle
    arrived_bytes_ = 0;
  }
  arrived_bytes_ += note.size();
  arriving_.emplace(from, Arriving{piece.time_left, piece.number, std::move(note)});
  return std::nullopt;
}

}  // namespace ringroad::agent
