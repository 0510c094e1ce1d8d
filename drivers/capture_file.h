// Checks the file that a pcap port reads. DPDK's driver would block on a pipe, and takes packets of
// any link type for Ethernet.
#pragma once

#include <string>

#include "absl/status/status.h"

namespace ringroad {

// The error has the cause and the fix, without the path. libpcap judges all else of the format.
absl::Status check_capture_file(const std::string& path);

}  // namespace ringroad
