// How a start reports that it is still reading its directory.
#pragma once

#include <cstdint>
#include <functional>

namespace ringroad::raft::durable {

// `step` is a text for people, and names the unit of the counts. The function may be empty.
using OnProgress = std::function<void(const char* step, std::uint64_t done, std::uint64_t total)>;

}  // namespace ringroad::raft::durable
