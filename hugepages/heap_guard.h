// Keeps the heap's unused pages within a memory budget. For speed, the heap uses huge pages and
// keeps free pages for a minute (heap.cc). Near the budget, this thread gives up both.
#pragma once

#include <cstdint>
#include <thread>
#include <vector>

namespace ringroad {

// `bytes_max` is for the process's private memory. The thread runs on `cpus` until it is destroyed.
[[nodiscard]] std::jthread guard_heap(std::uint64_t bytes_max, std::vector<std::uint32_t> cpus);

}  // namespace ringroad
