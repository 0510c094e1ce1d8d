#include "dataplane/node/bindings.h"

#include <algorithm>

#include "dataplane/base/check.h"

namespace ringroad {

BindResult Bindings::bind(std::uint16_t index, MessageType type, BindMode mode) {
  RR_CHECK(index < kEndpointsMax);
  if (mode == BindMode::kCatchAll) {
    if (catch_all_ != kFree && catch_all_ != index) return BindResult::kTaken;
    catch_all_ = index;
    return BindResult::kBound;
  }
  Slot& slot = slots_[probe(type)];
  if (slot.receiver == kFree) {
    if (types_ == kTypesMax) return BindResult::kTableFull;
    slot = {type, index, mode};
    ++types_;
    return BindResult::kBound;
  }
  if (slot.mode != mode) return BindResult::kTaken;
  if (is_receiver(slot, index)) return BindResult::kBound;
  return mode == BindMode::kExclusive ? BindResult::kTaken : share(slot, index);
}

bool Bindings::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  RR_CHECK(index < kEndpointsMax);
  if (mode == BindMode::kCatchAll) {
    if (catch_all_ != index) return false;
    catch_all_ = kFree;
    return true;
  }
  const std::size_t i = probe(type);
  if (!is_receiver(slots_[i], index) || slots_[i].mode != mode) return false;
  leave(i, index);
  return true;
}

void Bindings::unbind_all(std::uint16_t index) {
  if (catch_all_ == index) {
    catch_all_ = kFree;
  }
  for (std::size_t i = 0; i < kSlots;) {
    const bool is_erased = is_receiver(slots_[i], index) && leave(i, index);
    if (!is_erased) ++i;  // else another slot may have moved to i: look again
  }
}

bool Bindings::is_receiver(const Slot& slot, std::uint16_t index) const {
  if (slot.receiver < kEndpointsMax || slot.receiver == kFree) return slot.receiver == index;
  return sets_[slot.receiver - kEndpointsMax].has(index);
}

// Adds a receiver to a type that has some.
BindResult Bindings::share(Slot& slot, std::uint16_t index) {
  if (slot.receiver < kEndpointsMax) {
    const auto free = std::ranges::find_if(sets_, &EndpointSet::is_empty);
    if (free == sets_.end()) return BindResult::kTableFull;
    free->add(slot.receiver);
    slot.receiver = static_cast<std::uint16_t>(kEndpointsMax + (free - sets_.begin()));
  }
  sets_[slot.receiver - kEndpointsMax].add(index);
  return BindResult::kBound;
}

// Takes a receiver away. Whether that was the last, and the slot is erased.
bool Bindings::leave(std::size_t i, std::uint16_t index) {
  Slot& slot = slots_[i];
  if (slot.receiver == index) {
    erase(i);
    return true;
  }
  EndpointSet& set = sets_[slot.receiver - kEndpointsMax];
  set.remove(index);
  if (set.size() == 1) {
    slot.receiver = static_cast<std::uint16_t>(set.first());
    set = {};
  }
  return false;
}

// Backward-shift deletion (Knuth, The Art of Computer Programming, vol. 3, 6.4, algorithm R):
// closes the hole so that no probe stops short and no tombstone is left.
void Bindings::erase(std::size_t i) {
  --types_;
  std::size_t hole = i;
  slots_[hole].receiver = kFree;
  for (std::size_t j = (i + 1) & (kSlots - 1); slots_[j].receiver != kFree;
       j = (j + 1) & (kSlots - 1)) {
    const std::size_t wanted = home(slots_[j].type);
    const bool stays = ((j - wanted) & (kSlots - 1)) < ((j - hole) & (kSlots - 1));
    if (stays) continue;
    slots_[hole] = slots_[j];
    slots_[j].receiver = kFree;
    hole = j;
  }
}

}  // namespace ringroad
