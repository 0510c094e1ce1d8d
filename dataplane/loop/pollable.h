// Something that a Loop polls: a node, the consensus of one, the fabric between several. All calls
// but wait_descriptor() come from the loop's thread.
#pragma once

#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

enum class IdlePolicy : std::uint8_t;

class Pollable {
 public:
  virtual ~Pollable() = default;

  // One pass. Returns how much was done; 0 means idle.
  virtual std::uint32_t poll(Nanos now) = 0;

  // Before the loop sleeps: from here on, new work makes wait_descriptor() readable or is followed
  // by Loop::wake(). False when there is work already. disarm() follows either way.
  virtual bool arm() = 0;
  virtual void disarm() = 0;
  // The next time at which poll() has work without a signal.
  virtual Nanos next_deadline() const = 0;

  // The same while the loop polls it; -1: none.
  virtual int wait_descriptor() const { return -1; }
  // A sleep has ended, and that descriptor was readable. disarm() follows.
  virtual void on_signal() {}
  // False when new work causes no signal: the loop then sleeps only for a moment.
  virtual bool has_signal() const { return true; }
  // The programs' messages that have passed to or from peers since the previous call.
  enum class Traffic : std::uint8_t { kNone, kOneOut, kOneIn, kMore };
  virtual Traffic take_traffic() { return Traffic::kNone; }
  // The loop's policy changed.
  virtual void on_idle(IdlePolicy) {}
};

}  // namespace ringroad
