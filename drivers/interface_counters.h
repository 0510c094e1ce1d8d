// The counters that `ethtool -S` shows for an interface of the kernel. It needs no privileges.
#pragma once

#include <vector>

#include "drivers/card_reading.h"

namespace ringroad {

// None if no interface has this index, or if its driver has none. It may take milliseconds.
std::vector<CardCounter> read_interface_counters(unsigned interface_index);

}  // namespace ringroad
