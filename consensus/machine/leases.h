// Leases: a time to live that a client keeps renewing, and the keys that go when it does not. Which
// keys those are follows from the keys themselves (KeyRecord::lease) and is held here in order.
#pragma once

#include <utility>

#include "absl/container/btree_set.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/deadlines.h"

namespace ringroad::machine {

struct Lease {
  Nanos time_to_live;
  Nanos expires_at = kNever;  // until a reading of the clock dates it
  std::uint64_t keys = 0;     // follows from the keys
};

class Leases : public Deadlines<LeaseId, Lease> {
 public:
  explicit Leases(Shares& shares) : Deadlines(shares, StateTable::kLeases, 96) {}

  // Invariant (this and the following): the lease exists. No key is attached.
  void remove_empty(LeaseId id);

  void attach(LeaseId id, const Blob& key);
  void detach(LeaseId id, const Blob& key);
  // The first of its keys from `from` on; nullptr when it has none.
  const Blob* first_key(LeaseId id, const Blob& from = {}) const;
  // The first of its keys with that prefix; nullptr when it has none.
  const Blob* key_under(LeaseId id, std::string_view prefix) const;
  // Whether the jobs of that lease are safe from their timeouts, because its node is restarting.
  bool is_restarting(LeaseId id, Nanos uptime) const;

  Absences absences;

 private:
  using Attached = std::pair<LeaseId, Blob>;
  struct AttachedLess {
    bool operator()(const Attached& a, const Attached& b) const {
      return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
    }
  };

  Lease& change(LeaseId id);

  absl::btree_set<Attached, AttachedLess> attached_;
};

}  // namespace ringroad::machine
