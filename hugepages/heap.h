// The heap of a dataplane; heap.cc has its settings.
#pragma once

#include <cstddef>

// Of jemalloc. Null beside a sanitizer's allocator.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace ringroad {

// Gives all free pages back to the kernel. By itself, jemalloc does so only for threads that go on
// allocating. Takes milliseconds.
inline void return_free_pages() {
  if (mallctl != nullptr) (void)mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);  // all
}

}  // namespace ringroad
