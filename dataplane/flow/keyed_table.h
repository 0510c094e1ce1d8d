// Entries of a fixed pool that are found by a key. They keep their addresses, and the pool's memory
// is written only as far as entries have been in use at once. Nothing is allocated after
// construction.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/core/free_places.h"
#include "dataplane/core/table.h"

namespace ringroad::flow {

template <typename Entry>
class KeyedTable {
 public:
  // `memory` outlives it; null: the heap.
  KeyedTable(std::uint32_t capacity, TableMemory* memory)
      : slots_(capacity, memory), free_(capacity, memory) {}

  bool is_full() const { return free_.empty(); }

  Entry* find(std::uint64_t key) {
    Slot* slot = buckets_[bucket_of(key)];
    while (slot != nullptr && slot->key != key) slot = slot->next;
    return slot;
  }
  // The key is new, and the table not full.
  Entry& add(std::uint64_t key, const Entry& entry) {
    const std::uint32_t place = free_.take();
    end_ = std::max(end_, place + 1);
    Slot*& first = buckets_[bucket_of(key)];
    slots_[place] = {entry, key, first, true};
    return *(first = &slots_[place]);
  }
  // The entry is no longer found or visited, but stays until release().
  void hide(Entry& entry) {
    Slot& slot = static_cast<Slot&>(entry);
    Slot** at = &buckets_[bucket_of(slot.key)];
    while (*at != &slot) at = &(*at)->next;
    *at = slot.next;
    slot.is_listed = false;
  }
  void release(Entry& entry) {
    free_.give_back(static_cast<std::uint32_t>(&static_cast<Slot&>(entry) - slots_.data()));
  }
  void remove(Entry& entry) {
    hide(entry);
    release(entry);
  }

  // The visitor may remove the entry.
  template <typename Visit>
  void for_each(Visit visit) {
    for (std::uint32_t place = 0; place < end_; ++place) {
      if (slots_[place].is_listed) visit(static_cast<Entry&>(slots_[place]));
    }
  }

 private:
  struct Slot : Entry {
    std::uint64_t key;
    Slot* next;  // in its bucket
    bool is_listed;
  };
  static constexpr unsigned kBucketBits = 10;

  static std::size_t bucket_of(std::uint64_t key) {
    return key * 0x9e37'79b9'7f4a'7c15 >> (64 - kBucketBits);  // Fibonacci hashing
  }

  Table<Slot> slots_;
  FreePlaces free_;
  std::uint32_t end_ = 0;  // no later place was ever used
  std::array<Slot*, 1 << kBucketBits> buckets_{};
};

}  // namespace ringroad::flow
