// Entries of a fixed pool that are found by a key. They keep their addresses, and the pool's memory
// is written only as far as entries have been in use at once. A key begins with a FlowKey::word(),
// so each entry belongs to a node. Nothing is allocated after construction.
#pragma once

#include <array>
#include <cstdint>
#include <utility>

#include "dataplane/core/free_places.h"
#include "dataplane/core/table.h"
#include "dataplane/flow/credit.h"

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
    Slot*& first = buckets_[bucket_of(key)];
    Slot*& first_of_node = by_node_[FlowKey::node_of(key).value];
    Slot& slot = slots_[free_.take()] = {entry, key, first, first_of_node, &first_of_node};
    if (first_of_node != nullptr) first_of_node->link_of_node = &slot.next_of_node;
    return *(first = first_of_node = &slot);
  }
  // The entry is no longer found or visited, but stays until release().
  void hide(Entry& entry) {
    Slot& slot = static_cast<Slot&>(entry);
    Slot** at = &buckets_[bucket_of(slot.key)];
    while (*at != &slot) at = &(*at)->next;
    *at = slot.next;
    *slot.link_of_node = slot.next_of_node;
    if (slot.next_of_node != nullptr) slot.next_of_node->link_of_node = slot.link_of_node;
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
  void for_each(NodeId node, Visit visit) {
    for (Slot* slot = by_node_[node.value]; slot != nullptr;) {
      visit(static_cast<Entry&>(*std::exchange(slot, slot->next_of_node)));
    }
  }
  template <typename Visit>
  void for_each(Visit visit) {
    for (std::uint16_t node = 1; node <= kNodesMax; ++node) for_each(NodeId{node}, visit);
  }

 private:
  struct Slot : Entry {
    std::uint64_t key;
    Slot* next;  // in its bucket
    Slot* next_of_node;
    Slot** link_of_node;  // what points to this one
  };
  static constexpr unsigned kBucketBits = 10;

  static std::size_t bucket_of(std::uint64_t key) {
    return key * 0x9e37'79b9'7f4a'7c15 >> (64 - kBucketBits);  // Fibonacci hashing
  }

  Table<Slot> slots_;
  FreePlaces free_;
  std::array<Slot*, kNodesMax + 1> by_node_{};
  std::array<Slot*, 1 << kBucketBits> buckets_{};
};

}  // namespace ringroad::flow
