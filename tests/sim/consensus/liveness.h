// What a healed cluster promises while its clients write on at full rate. All bounds stand here.
#pragma once

#include <deque>
#include <string>

#include "consensus/core/ids.h"
#include "consensus/core/node_set.h"
#include "dataplane/base/ids.h"

namespace ringroad::raft::sim {

class World;

// At most so long after it is healed, the cluster is well for kWatched. This means that in this
// time
//
// - clients write, and each member that is up has applied all that was committed kBehindMax ago;
// - one leader stays, but for so many elections;
// - the clock of leases runs, at least at so many percent of the time's pace.
//
// And the clock never stands still for kClockStillMax while entries are committed.
//
// No protocol lets a member catch up with writers that use all the capacity of its path. In two
// such cases they are slowed to a quarter, once, and the time begins anew:
//
// - they fill half of ReplicaConfig::log_bytes_max while a snapshot travels;
// - at most kNarrowWindow appends may be in flight, and a member's window stays full for kWatched.
inline constexpr std::uint32_t kNarrowWindow = 16;
inline constexpr Nanos kWellWithin = seconds(10);
inline constexpr Nanos kWatched = seconds(1);
inline constexpr Nanos kBehindMax = milliseconds(400);
inline constexpr std::uint64_t kElectionsMax = 1;
inline constexpr std::int64_t kClockPercentMin = 50;
inline constexpr Nanos kClockStillMax = seconds(1);

class Liveness {
 public:
  explicit Liveness(World& world) : world_(world) {}
  // Lets time pass. Returns which promise is broken; empty: none.
  std::string watch();
  bool has_slowed_writers() const { return has_slowed_writers_; }

 private:
  bool is_snapshot_outrun() const;
  NodeSet members_with_full_window() const;
  bool is_window_saturated() const;
  bool is_over() const;  // some other promise is broken
  void step();
  // For kWatched.
  std::string look();
  // The first member that is not as far as it should be, or does not run.
  std::string who_is_behind() const;
  Nanos leases_clock() const;

  World& world_;
  std::deque<Index> committed_;       // one for each step, the latest last
  std::deque<NodeSet> full_windows_;  // likewise
  Nanos clock_;
  Nanos clock_as_is_since_;  // or since when nothing was committed
  bool was_outrun_ = false;
  bool has_slowed_writers_ = false;
};

}  // namespace ringroad::raft::sim
