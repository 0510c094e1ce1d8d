// The registry: keys, leases and history, and the rules that tie them. Every change of a key takes
// a revision and leaves an event; what one command changes shares one revision, what one lease's
// end deletes likewise. Keys of a lease go with it.
#pragma once

#include "consensus/machine/history.h"
#include "consensus/machine/key_table.h"
#include "consensus/machine/leases.h"

namespace ringroad::machine {

class Registry {
 public:
  // The arguments outlive this.
  Registry(const Limits& limits, Shares& shares, Work& work);

  Revision revision() const { return revision_; }
  const KeyTable& keys() const { return keys_; }
  const Leases& leases() const { return leases_; }
  const History& history() const { return history_; }
  const KeyVersions& versions() const { return versions_; }
  KeyVersions& versions() { return versions_; }
  const Absences& absences() const { return leases_.absences; }
  Absences& absences() { return leases_.absences; }

  // Commands, as Request describes them.
  Answer put(const Request& request);
  // A put of a batch. `previous` begins as before_batch(), and no other command may come between.
  Answer put_next(const Request& request, KeyTable::Place& previous);
  KeyTable::Place before_batch() { return keys_.map().end(); }
  Answer erase(const Request& request, bool spares_record_keys = false);
  Answer compare_and_swap(const Request& request);
  Answer grant(LeaseId id, Nanos time_to_live);
  Answer keep(LeaseId id);
  Answer revoke(LeaseId id);
  // A reading of the clock. Ends what is due, at most kExpirationsMax leases and about kDeletesMax
  // keys a reading; the rest at the next.
  void on_clock(Nanos now, const Rules& rules);
  // Continues at a higher revision. Watches from any earlier one are told that events are gone.
  void jump_to(Revision revision);
  // Whether the memory budget allows a key that a client writes.
  bool has_memory_for(Bytes key, std::size_t value_bytes) const;
  // After a command that has added events. A history above its memory shrinks gradually.
  void limit_history(std::uint64_t memory_bytes_before);
  // See memory.h.
  void discard_some();
  // See SnapshotMap.
  std::size_t tidy(std::size_t entries_max);

 private:
  friend class Readings;
  friend class SnapshotWriter;
  friend class SnapshotReader;

  // Leaves `place` valid, also if it adds the key.
  Answer store(KeyTable::Place& place, Bytes key, Bytes value, LeaseId lease);
  // Returns the place of the next key.
  KeyTable::Place erase_at(KeyTable::Place place, EventType why);
  bool may_be_held(LeaseId id, const Rules& rules) const;
  // Returns the number of deleted keys.
  std::uint64_t end_roles(LeaseId id);
  void end_lease(LeaseId id, EventType why);

  const Limits* limits_;
  const Shares& shares_;
  Work& work_;
  Revision revision_;
  KeyTable keys_;
  KeyVersions versions_;
  Leases leases_;
  History history_;
};

}  // namespace ringroad::machine
