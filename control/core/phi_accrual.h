// How suspicious a peer's silence is, by the phi-accrual detector of Hayashibara et al. (2004). It
// learns how regularly heartbeats arrive. phi is -log10 of the chance that the next one is only
// late: at 8, one suspicion in 10^8 is wrong.
//
// Pure; one object a link.
#pragma once

#include <array>
#include <cstddef>

#include "dataplane/base/ids.h"

namespace ringroad::control {

class PhiAccrual {
 public:
  static constexpr std::size_t kIntervals = 64;  // that it remembers
  static constexpr double kSuspicious = 8;
  static constexpr double kPhiMax = 100;
  // Arrivals are never taken for more regular than this.
  static constexpr Nanos kDeviationMin = milliseconds(250);

  // A heartbeat that is not later than the latest is ignored.
  void on_heartbeat(Nanos at);
  // 0 to kPhiMax; 0 until two intervals are known.
  double phi(Nanos now) const;
  bool is_suspicious(Nanos now) const { return phi(now) >= kSuspicious; }

 private:
  std::array<double, kIntervals> intervals_{};  // seconds
  std::size_t count_ = 0, next_ = 0;
  bool has_latest_ = false;
  Nanos latest_;
};

}  // namespace ringroad::control
