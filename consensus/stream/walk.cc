#include "consensus/stream/walk.h"

#include <algorithm>

namespace ringroad::stream {

namespace {

constexpr Nanos kRoundPause = seconds(1);
// After so long without a fetched entry, a repair counts as stuck.
constexpr Nanos kStuckAfter = seconds(3);

}  // namespace

void Walk::restart() {
  round_.reset();
  must_repeat_ = true;
  goes_on_at_ = {};
}

Walk::Missing Walk::missing(Nanos now) const {
  if (now < fetches_until_) return {};
  const bool has_more = round_ && round_->missing.entries > missed_before_.entries;
  return has_more ? round_->missing : missed_before_;
}

void Walk::begin_round(const machine::Streams& streams) {
  Round round;
  for (const auto& [name, stream] : streams.map()) {
    if (placement_.keeps(name, stream)) round.entries_left += stream.entries();
  }
  round_ = std::move(round);
  must_repeat_ = has_passed_lost_ = false;
}

std::optional<Walk::Check> Walk::poll(const machine::Streams& streams, bool has_room, Nanos now) {
  if (now < goes_on_at_) return std::nullopt;
  if (!round_ && must_repeat_) begin_round(streams);
  if (!round_) return std::nullopt;
  Round& round = *round_;
  while (const machine::Stream* const stream = find_position(streams, round)) {
    if (!round.gap) return Check{.stream = round.stream, .position = round.position};
    has_met_gap_ |= stream->lost_until(round.position) == round.position;
    if (has_room && ask_next_peer(round, *round.gap, now)) return std::nullopt;
    pass_gap(*stream, round, *round.gap);
  }
  missed_before_ = round.missing;
  round_.reset();
  has_met_gap_ = has_met_gap_ && must_repeat_;
  goes_on_at_ = now + kRoundPause;
  return std::nullopt;
}

// Moves on to the next position that this member has to keep. Null: there is none.
const machine::Stream* Walk::find_position(const machine::Streams& streams, Round& round) const {
  for (auto at = streams.map().lower_bound(round.name); at != streams.map().end(); ++at) {
    const machine::Stream& stream = at->second;
    const bool is_same = stream.id == round.stream;
    const auto [position, kept_last] = streams.kept_from(stream, is_same ? round.position : 0);
    const std::uint64_t last = is_same ? round.last : stream.last;
    if (position > last || !placement_.keeps(at->first, stream)) continue;
    if (!is_same || position != round.position) round.gap.reset();
    if (round.gap) {
      round.gap->until = std::min(round.gap->until, kept_last + 1);
      round.gap->nobody_until = std::min(round.gap->nobody_until, kept_last + 1);
    }
    round.name = at->first;
    round.stream = stream.id;
    round.position = position;
    round.last = last;
    return &stream;
  }
  return nullptr;
}

void Walk::move_to(Round& round, std::uint64_t position) {
  round.entries_left -= std::min(round.entries_left, position - round.position);
  round.position = position;
  round.gap.reset();
}

void Walk::on_checked(const Check& check, Nanos goes_on_at) {
  if (!round_ || round_->stream != check.stream || round_->position != check.position) return;
  goes_on_at_ = goes_on_at;
  const std::uint64_t end = round_->last + 1;
  if (check.held_until != check.position) return move_to(*round_, std::min(check.held_until, end));
  const std::uint64_t until = std::min(check.gap_until, end);
  round_->gap = Gap{.until = until,
                    .nobody_until = until,
                    .lacking = check.may_hold ? raft::NodeSet{} : raft::NodeSet{self_}};
}

bool Walk::ask_next_peer(const Round& round, Gap& gap, Nanos now) {
  const raft::NodeSet left = host_.peers() - gap.tried;
  if (left.empty()) return false;
  gap.asked = source_ != kNoNode && left.contains(source_) ? source_ : *left.begin();
  gap.tried.insert(gap.asked);
  goes_on_at_ = now + kFetchPatience;
  host_.send(gap.asked, {.type = PeerMessage::Type::kFetch,
                         .stream = round.stream,
                         .first = round.position,
                         .last = gap.until - 1,
                         .items = round.name.bytes()});
  return true;
}

// Entries can move between peers while those are asked in turn. So a first round proves no loss.
void Walk::pass_gap(const machine::Stream& stream, Round& round, const Gap& gap) {
  const std::uint64_t end = std::max(gap.nobody_until, round.position + 1);
  if (const std::uint64_t known = stream.lost_until(round.position); known > round.position) {
    has_passed_lost_ = true;
    must_repeat_ |= !(gap.tried - gap.lacking).empty();
    return move_to(round, std::min(known, end));
  }
  if ((host_.members() - gap.lacking).empty() && missed_before_.entries > 0) {
    host_.on_loss(round.name.bytes(), round.stream, round.position, end - 1);
  }
  round.missing = {.entries = round.missing.entries + end - round.position,
                   .stream = machine::home_of(round.name.bytes(), round.stream)};
  must_repeat_ = true;
  move_to(round, end);
}

void Walk::on_reply(NodeId from, const PeerMessage& reply, const machine::Streams& streams,
                    Nanos now, absl::FunctionRef<void(const machine::LogItem&)> store) {
  if (!round_ || reply.stream != round_->stream || reply.first != round_->position) return;
  Round& round = *round_;
  if (!round.gap || round.gap->asked != from) return;
  Gap& gap = *round.gap;
  gap.asked = kNoNode;
  goes_on_at_ = {};
  if (reply.type == PeerMessage::Type::kLacks) gap.lacking.insert(from);
  // A peer of an earlier release does not tell where its gap ends.
  if (reply.since_ns != 0) gap.nobody_until = std::min(gap.nobody_until, reply.since_ns);
  const machine::Stream* const stream = streams.find(round.name.bytes());
  if (stream == nullptr || stream->id != round.stream) return;
  machine::for_each_item<machine::LogItem>(reply.items, [&](const machine::LogItem& item) {
    if (item.position.value != round.position || round.position > round.last ||
        item.payload.size() < machine::kEntryBytesMin) {
      return false;
    }
    if (round.position >= stream->first) store(item);
    ++entries_fetched_;
    source_ = from;
    missed_before_ = {};
    fetches_until_ = now + kStuckAfter;
    move_to(round, round.position + 1);
    return true;
  });
}

}  // namespace ringroad::stream
