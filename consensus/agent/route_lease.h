// Lets a publisher remember that no stream stores a subject (consensus/machine/routes.h).
//
// The copy may be used for kRouteLeaseTime after a read of the changes began, or a renewal
// that showed none. Its holder registers
// a key, with the revision up to which it has applied them:
//
//   ringroad/publishers/NAME LEASE = REVISION
//
// A declaration returns when each such key has its revision, or after kRouteLeaseTime. So no
// publish that begins afterwards goes by an older copy. A holder that answers delays it by one
// write.
#pragma once

#include <vector>

#include "consensus/agent/line.h"
#include "consensus/machine/routes.h"

namespace ringroad::agent {

inline constexpr Nanos kRouteLeaseTime = seconds(3);

class RouteLease {
 public:
  class Holder {
   public:
    // Applies the changes to the copy, and calls `done`, also later. After `done(false)` it gets
    // them again.
    virtual void on_routes(const std::vector<machine::RouteChange>& changes,
                           std::function<void(bool)> done) = 0;
    // valid_until() has changed.
    virtual void on_renewed() {}

   protected:
    ~Holder() = default;
  };

  RouteLease(Line& line, Holder& holder) : line_(line), holder_(holder) {}

  // From then on it renews the lease by itself. `name` is an agent's.
  void start(const std::string& name);
  // Gives the lease up for good.
  void stop();
  bool is_started() const { return !name_.empty(); }
  machine::LeaseId lease() const { return lease_; }
  Nanos valid_until() const { return valid_until_; }

 private:
  void grant();
  void renew(machine::LeaseId lease);
  void lose();
  void write_key();
  void read();
  void read_page(Nanos begun_at, machine::Next from);
  void on_applied(Nanos begun_at, machine::Next next, bool is_applied);
  void watch();
  void set_valid_until();

  Line& line_;
  Holder& holder_;
  std::string name_;
  machine::LeaseId lease_, read_lease_;  // the second is that of the read in flight
  Nanos lease_until_, copy_until_, valid_until_;
  machine::Next next_;  // the first change that the copy lacks. 0: it may lack any
  std::vector<machine::RouteChange> changes_;
  std::uint64_t written_ = 0, to_write_ = 0, watch_tag_ = 0;
  bool is_registered_ = false, is_writing_ = false, is_reading_ = false, must_read_ = false;
  bool is_stopped_ = false;
};

// Calls `on_end` when no publisher can use a copy from before this call. That takes kRouteLeaseTime
// at most.
void await_publishers(Line& line, std::function<void()> on_end);

}  // namespace ringroad::agent
