// A consumer group is a named position in a stream, with acknowledgements. Any number of readers
// share it. A reader lists the offers, reads their payloads, and then has them counted as
// delivered. So an entry uses an attempt only when somebody is about to get it.
//
//   remaining ── deliver ──> pending ── acknowledged, spent or deleted ──> ended
//                             ^   │ timeout, retry
//                     deliver └ ready
//
// In a queue, an acknowledgement deletes the job, and groups share the jobs with workers. Filters
// and queues need an indexed stream.
//
// An entry without attempts is spent. Below level 7 a topic's spent entry ends at once, and a
// reader moves a spent job to the dead letters. From level 7 on, each waits for a reader to report
// it. The reader reserves it, by delivering it as spent with attempt 0, and afterwards settles it
// with kPassed. If the reader dies in between, the reservation times out.
//
// A queue, or a topic that keeps entries for its groups, then sets the entry aside. It is no longer
// pending, but stays until it is acknowledged or deleted, or the group is removed.
//
// Invariant: pending entries are kept, and lie before the cursor, except for the rows that a task
// (tasks.h) is dropping. Pure.
#pragma once

#include "consensus/machine/stream.h"

namespace ringroad::machine {

// Whether some group has yet to acknowledge the entry, or a named follower to read it.
bool is_needed(const Stream& stream, const StreamTables& tables, std::uint64_t position,
               Bytes subject);

// Removes a group's pending rows of entries that are gone, or all of them if the group is gone.
// False: the work is used up first.
bool drop_pending(Stream& stream, StreamTables& tables, StreamNews& news, Nanos now,
                  std::uint64_t group);

class GroupView {
 public:
  GroupView(const Stream& stream, const StreamTables& tables, const GroupRecord& group)
      : stream_(stream), tables_(tables), group_(group) {}

  GroupItem describe(Nanos now) const;
  // False: `remaining` is too low, since the group has not looked at all entries.
  bool is_counted() const {
    return !stream_.is_indexed() ||
           (group_.counted_end > stream_.last && group_.uncounted_subject.size() == 0);
  }
  // It needs no entry before this position.
  std::uint64_t first_needed() const;
  // In the order of delivery. `needs_step`: there may be some, beyond the budget of a request.
  std::vector<OfferItem> offers(std::uint32_t count_max, std::uint64_t from,
                                bool& needs_step) const;

  PendingRecords::Key key(std::uint64_t position) const {
    return {stream_.id, {group_.id, position}};
  }
  // The rows of entries that are set aside are among the pending ones, under an id of no group.
  PendingRecords::Key aside_key(std::uint64_t position) const {
    return {stream_.id, {group_.id | std::uint64_t{1} << 63, position}};
  }
  // The first entry from that position on that is set aside. 0: none.
  std::uint64_t first_aside(std::uint64_t from) const;
  bool wants(std::uint64_t position, Bytes subject) const;
  // How many further entries may be pending.
  std::uint64_t room() const;
  // Visits the entries that the group wants, as EntryIndex::scan() does.
  void scan(Scan& scan, absl::FunctionRef<bool(std::uint64_t)> visit) const;
  // The attempt that a first delivery would be. 0: a worker or another group has the job, it is
  // delayed, or it is about to become a dead letter.
  std::uint32_t first_attempt(std::uint64_t position) const;
  // A job before the cursor that the group can have now.
  bool is_returned_job(std::uint64_t position) const;
  bool is_spent(std::uint32_t attempts) const {
    return group_.rules.attempts_max != 0 && attempts >= group_.rules.attempts_max;
  }

 private:
  bool is_current(std::uint64_t position, Bytes subject) const;

  const Stream& stream_;
  const StreamTables& tables_;
  const GroupRecord& group_;
};

// Changes a group during one command.
class Group {
 public:
  Group(Stream& stream, StreamTables& tables, StreamNews& news, Nanos now,
        GroupRecords::Map::Iterator at)
      : stream_(stream), tables_(tables), news_(news), now_(now), at_(at) {}

  const GroupView& view() const { return view_; }
  void configure(const GroupDeclaration& declaration, bool is_new);
  // Takes the offers up to the first one that no longer holds. Returns how many.
  std::uint32_t deliver(Bytes offers);
  // False: it covers many entries, and the work was used up. Repeating it continues.
  bool settle(const Settlement& settlement);
  // The reader has told its program of so many missed entries, with that delivered one.
  void on_gap_reported(std::uint64_t entries, std::uint64_t position);
  // The stream has dropped entries that the group wanted.
  void add_missed(std::uint64_t entries);
  void on_timeout(std::uint64_t position);
  // After a reader's command.
  void on_use();
  // The object is unusable afterwards.
  void remove();

  // The stream has a new last entry.
  void on_append(Bytes subject);
  // The index is about to lose the entry.
  void on_erase(std::uint64_t position, Bytes subject);
  // Retention by spans has moved the stream's first position.
  void forget_dropped();
  // All entries before that position are about to be erased.
  void skip_to(std::uint64_t position);
  std::optional<PendingRecord> take_pending(std::uint64_t position);
  // Counts the remaining entries from the start.
  void recount();

 private:
  void count_on();
  void count_by_subjects();
  bool has_counted(Bytes subject) const;
  bool deliver_deleted(std::uint64_t position, std::int64_t& budget);
  bool retry_all();
  void settle_one(const Settlement& settlement);
  bool advance(std::int64_t& budget);
  bool deliver(const OfferItem& offer, std::int64_t& budget);
  bool reserve_spent(std::uint64_t position);
  void set_aside(std::uint64_t position, PendingRecord row);
  bool take_aside(std::uint64_t position);
  void add_pending(std::uint64_t position, const PendingRecord& row);
  void make_ready(std::uint64_t position, PendingRecord row);
  void finish(std::uint64_t position);
  void move_follower();
  Nanos due_of(std::uint32_t attempt) const;

  Stream& stream_;
  StreamTables& tables_;
  StreamNews& news_;
  const Nanos now_;
  const GroupRecords::Map::Iterator at_;
  GroupRecord& group_ = tables_.groups.map().change(at_);
  const GroupView view_{stream_, tables_, group_};
  bool has_retried_all_ = false;
};

}  // namespace ringroad::machine
