// Checks that a member's store has all entries that it has to keep, and fetches those that it
// lacks. A round goes through all streams, and asks one peer after the other for each gap. Rounds
// are repeated until one leaves nothing out.
//
// An entry is lost when each other member has said for certain that it lacks the entry, too. While
// a member is away, the entry is only missing.
//
// The checks run ahead of the fetches, so that many gaps are fetched at once (read_ahead.h).
// Entries are stored, and losses reported, in the order of the round.
//
// Pure; the replica's thread's.
#pragma once

#include <optional>

#include "absl/functional/function_ref.h"
#include "consensus/stream/placement.h"
#include "consensus/stream/read_ahead.h"

namespace ringroad::stream {

class Walk {
 public:
  // A question for the store.
  struct Check {
    machine::StreamId stream;
    std::uint64_t position = 0;
    // Its answers.
    std::uint64_t held_until = 0, gap_until = 0;
    bool may_hold = false;
    bool log_follows = false;  // the log has the entries from `gap_until` on, and the store has not
  };
  struct Missing {
    std::uint64_t entries = 0;
    machine::StreamId stream;  // that has some of them
  };

  using StoreEntry = absl::FunctionRef<void(machine::StreamId, const machine::LogItem&)>;

  Walk(Host& host, const Placement& placement, NodeId self, std::size_t items_bytes_max,
       std::uint64_t ahead_bytes_max = ReadAhead::kBytesMax)
      : host_(host), placement_(placement), self_(self), ahead_(items_bytes_max, ahead_bytes_max) {}

  // Gives up the present round for a new one.
  void restart();
  // Another round follows the present one.
  void repeat() { must_repeat_ = true; }
  void on_damage() { must_repeat_ = has_met_gap_ = true; }
  // Entries that count as lost may have come back, with a member or its disk.
  void look_for_lost() { must_repeat_ |= has_passed_lost_; }

  // `store` gets each fetched entry that is needed. Without `has_room`, it fetches nothing.
  std::optional<Check> poll(const machine::Streams& streams, bool has_room, Nanos now,
                            StoreEntry store);
  void on_checked(const Check& check, Nanos goes_on_at);
  // A read for the peers. The caller gives the result to on_read().
  std::optional<Read> next_read() { return has_room_ ? ahead_.next_read() : std::nullopt; }
  void on_read(Read read) { ahead_.on_read(std::move(read)); }
  Nanos next_deadline() const;

  bool is_on() const { return round_.has_value(); }
  bool is_done() const { return !round_ && !must_repeat_; }
  // Since it was last done.
  bool has_met_gap() const { return has_met_gap_; }
  // To check or to fetch in this round.
  std::uint64_t entries_left() const { return round_ ? round_->entries_left : 0; }
  // What it could not get. Nothing while entries keep coming.
  Missing missing(Nanos now) const;
  std::uint64_t entries_fetched() const { return entries_fetched_; }

 private:
  struct Round {
    machine::Blob name;  // where it is
    machine::StreamId stream;
    std::uint64_t position = 0;
    std::uint64_t last = 0;       // when it came to the stream; later entries came by the log
    std::uint64_t gap_until = 0;  // in this member's store, if it is behind `position`
    bool may_hold_gap = false, log_follows_gap = false;
    bool is_checked = false;  // only fetches are left
    std::uint64_t entries_left = 0;
    Missing missing;
  };

  void begin_round(const machine::Streams& streams);
  const machine::Stream* find_position(const machine::Streams& streams, Round& round) const;
  bool may_advance(const Round& round) const;
  std::optional<Check> find_check(const machine::Streams& streams, Round& round);
  void take_results(const machine::Streams& streams, Round& round, Nanos now, StoreEntry store);
  void take_entries(const machine::Stream& stream, const Read& read, Nanos now, StoreEntry store);
  std::uint64_t pass_gap(const machine::Stream& stream, Round& round, const Read& read,
                         machine::PositionRange gap);

  Host& host_;
  const Placement& placement_;
  const NodeId self_;
  std::optional<Round> round_;
  ReadAhead ahead_;
  bool has_room_ = false;
  bool must_repeat_ = false, has_met_gap_ = false, has_passed_lost_ = false;
  Missing missed_before_;  // by the last whole round
  Nanos goes_on_at_, fetches_until_;
  std::uint64_t entries_fetched_ = 0;
};

}  // namespace ringroad::stream
