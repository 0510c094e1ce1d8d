// A link's tables have room for its limits, and a quiet link uses a few entries of them. So no
// table is written before its use: a page that was never written takes no memory.
#pragma once

#include <cstddef>
#include <cstring>
#include <memory>
#include <new>
#include <type_traits>

#include "dataplane/base/limits.h"

namespace ringroad {

// Where a quiet link writes a table, if at all.
enum class TableUse : bool { kAtStart, kAllOver };

// Owns the bytes that it gives out. For one thread.
class TableMemory {
 public:
  virtual ~TableMemory() = default;
  // Zeros, from the start of a cache line. Throws std::bad_alloc.
  virtual void* take(std::size_t bytes, TableUse use) = 0;
};

// An array whose entries begin as zero bytes, whatever their constructor says.
template <typename T>
class Table {
  static_assert(std::is_trivially_copyable_v<T> && alignof(T) <= kCacheLineBytes);

 public:
  // `memory` outlives the table. Null: the heap, where sanitizers see its bounds.
  Table(std::size_t size, TableMemory* memory, TableUse use = TableUse::kAtStart) : size_(size) {
    if (size == 0) return;
    const std::size_t bytes = size * sizeof(T);
    if (memory == nullptr) owned_.reset(std::memset(::operator new(bytes, kAlignment), 0, bytes));
    entries_ = static_cast<T*>(memory == nullptr ? owned_.get() : memory->take(bytes, use));
  }

  T& operator[](std::size_t index) { return entries_[index]; }
  const T& operator[](std::size_t index) const { return entries_[index]; }
  T* data() { return entries_; }  // null when empty
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  static constexpr std::align_val_t kAlignment{kCacheLineBytes};
  struct Delete {
    void operator()(void* bytes) const { ::operator delete(bytes, kAlignment); }
  };

  T* entries_ = nullptr;
  std::size_t size_;
  std::unique_ptr<void, Delete> owned_;
};

}  // namespace ringroad
