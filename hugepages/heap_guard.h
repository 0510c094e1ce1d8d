// Returns the heap's unused memory to the kernel. For speed, the heap uses huge pages and keeps
// free pages (heap.cc). This thread gives up both near the memory budget, and when the heap has
// shrunk.
#pragma once

#include <cstdint>
#include <optional>
#include <thread>
#include <vector>

namespace ringroad {

// `bytes_max` is the budget for the process's private memory, if it has one. The thread runs on
// `cpus` until it is destroyed.
[[nodiscard]] std::jthread guard_heap(std::optional<std::uint64_t> bytes_max,
                                      std::vector<std::uint32_t> cpus);

}  // namespace ringroad
