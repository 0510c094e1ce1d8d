// Deletes single entries, and has the rules of an indexed stream: conditions of posts, exact
// limits, limits of each subject, rollups, and retention for groups.
//
// Work beyond a command's budget is left to a sweep, which each reading of the clock continues.
//
// Pure.
#pragma once

#include "consensus/machine/stream.h"

namespace ringroad::machine {

// When the first entry of an indexed stream goes by its age.
Nanos first_expires_at(const Stream& stream);

// What the index needs once for each subject of that size (entry_index.cc).
std::uint64_t subject_memory_bytes(std::size_t size);

// Changes a stream during one command.
class Entries {
 public:
  Entries(Stream& stream, StreamTables& tables, StreamNews& news, Nanos now)
      : stream_(stream), tables_(tables), news_(news), now_(now) {}

  // Invariant: they are kept. Jobs have neither a hold nor a record.
  void erase(PositionRange range, std::uint64_t pieces_bytes);
  // After retention by spans has moved the first position.
  void forget_dropped();
  // Enters the stream's last entry into the index, also during a backfill.
  void index_last(const PostItem& item, const PostTerms& terms);

  // ---- Only for an indexed stream. ----

  // kOk, or a rejection. It may drop entries that all followers have read.
  Answer admit(const PostItem& item, const PostTerms& terms);
  // Copies the data of a bucket's new entry to the registry.
  void mirror(const PostItem& item, const PostTerms& terms);
  // Removes what the last entry displaces.
  void apply_rules(const PostTerms& terms);
  // Invariant: it is kept.
  void remove(std::uint64_t position);
  void remove_if_unneeded(std::uint64_t position);
  // Returns how many it has removed. The scan says where it has stopped.
  std::uint32_t remove_passing(Bytes filter, Scan& scan);
  // Removes the subject's entries before that position. False: the work is used up first.
  bool roll_up(Bytes subject, std::uint64_t end);
  // The rules, or the groups, have changed.
  void begin_sweep();
  // Drops by age, and continues a sweep.
  void on_clock();
  void update_span();

 private:
  void unindex(std::uint64_t position);
  void tell_groups(std::uint64_t position, Bytes subject);
  bool may_remove();
  bool has_space_for(const PostItem& item, const PostTerms& terms) const;
  void drop_by_age();
  bool is_mirrored(Bytes subject) const;
  bool drops_oldest() const;
  Rejection limit_met(std::uint64_t more_entries, std::uint64_t more_bytes) const;
  std::uint64_t size_of(std::uint64_t position) const;
  bool displaces_of_subject(const PostTerms& terms) const;
  bool displaces_entry(const PostTerms& terms) const;
  bool replaces_as_much(const PostTerms& terms) const;
  bool is_displaced(std::uint64_t position, const IndexedEntry& entry);
  void trim();
  void sweep();

  Stream& stream_;
  StreamTables& tables_;
  StreamNews& news_;
  const Nanos now_;
  const IndexRules& rules_ = stream_.index.rules;
  std::int64_t removals_left_ = kRowsPerReading;
  std::uint64_t removals_ = 0;     // that the groups were told of
  std::uint64_t groups_from_ = 0;  // no group has to learn of the removal of an earlier entry
};

}  // namespace ringroad::machine
