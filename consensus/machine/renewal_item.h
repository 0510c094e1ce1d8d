// The value of `keep leases` is a row of renewals, little-endian: lease 8, request 8.
#pragma once

#include "consensus/machine/answer.h"

namespace ringroad::machine {

// A member holds an agent's renewal back so long at most, so that it shares an entry with others.
inline constexpr Nanos kRenewalDelayMax = milliseconds(40);
inline constexpr std::size_t kRenewalsMax = 128;  // of one command

struct RenewalItem {
  LeaseId lease;
  std::uint64_t request = 0;  // by which the member answers. The machine ignores it
};

template <typename C, Coded<RenewalItem> R>
void code(C& c, R& r) {
  code_id(c, r.lease);
  c.number(r.request);
}

}  // namespace ringroad::machine
