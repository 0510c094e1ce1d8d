// Which endpoint is bound to which message type: a fixed, open-addressed table looked up once a
// message. Owned by one io lcore; bind and unbind run on it too, between bursts.
//
// A type belongs to one endpoint (exclusive) or to a set of them (shared: each gets every message).
// Messages of a type without a receiver go to the catch-all, if there is one. Invariant: a type is
// in the table only while some endpoint is bound to it.
//
// Nearly all types have one receiver, which stands in the table itself. Several are a set beside
// it, so that the table stays small.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad {

enum class BindMode : std::uint8_t {
  kExclusive,  // this endpoint alone
  kShared,     // each endpoint bound this way gets every message
  kCatchAll,   // whatever type nobody else is bound to; `type` is ignored
  kLive,       // as kShared, but one that stays behind the others misses messages
};

enum class BindResult : std::uint8_t {
  kBound,
  kTaken,  // exclusive to somebody else, or shared where exclusive was asked for
  kTableFull,
};

// The endpoints that a message goes to. Valid until the bindings change.
class Receivers {
 public:
  static constexpr std::uint16_t kNone = 0xffff;

  Receivers() = default;
  explicit Receivers(std::uint16_t one) : one_(one) {}
  explicit Receivers(const EndpointSet& several) : several_(&several) {}

  bool is_none() const { return one_ == kNone && several_ == nullptr; }
  bool is_one() const { return one_ != kNone; }
  std::uint16_t one() const { return one_; }  // kNone: it is not one
  EndpointSet all() const {
    if (several_ != nullptr) return *several_;
    return is_one() ? EndpointSet::of(one_) : EndpointSet{};
  }

 private:
  std::uint16_t one_ = kNone;
  const EndpointSet* several_ = nullptr;  // two or more
};

class Bindings {
 public:
  static constexpr std::size_t kTypesMax = 8'192;

  Receivers find(MessageType type) const {
    const Slot& slot = slots_[probe(type)];
    if (slot.receiver < kEndpointsMax) [[likely]]
      return Receivers{slot.receiver};
    if (slot.receiver != kFree) return Receivers{sets_[slot.receiver - kEndpointsMax]};
    return catch_all_ == kFree ? Receivers{} : Receivers{catch_all_};
  }

  bool is_live(MessageType type) const { return slots_[probe(type)].mode == BindMode::kLive; }

  // Binding the same type in the same way again is kBound, too.
  [[nodiscard]] BindResult bind(std::uint16_t index, MessageType type, BindMode mode);
  // False when it was not bound so.
  bool unbind(std::uint16_t index, MessageType type, BindMode mode);
  void unbind_all(std::uint16_t index);

  std::size_t types() const { return types_; }

 private:
  // Twice the types, so that a probe ends after a step or two.
  static constexpr std::size_t kSlots = 2 * kTypesMax;
  static_assert((kSlots & (kSlots - 1)) == 0);
  // Each takes two bindings, and programs have no more of these together than there are types.
  static constexpr std::size_t kSetsMax = kTypesMax / 2;
  static constexpr std::uint16_t kFree = 0xffff;
  static_assert(kEndpointsMax + kSetsMax < kFree);

  struct Slot {
    MessageType type;
    std::uint16_t receiver = kFree;  // an endpoint, or kEndpointsMax and the place of a set
    BindMode mode = BindMode::kExclusive;
  };

  static std::size_t home(MessageType type) {
    return (type.value * std::uint32_t{2'654'435'769}) >> 18;  // Fibonacci hashing to 14 bits
  }
  static_assert(kSlots == 1U << 14);
  // The slot that holds `type`, or the free one where it would go.
  std::size_t probe(MessageType type) const {
    std::size_t i = home(type);
    while (slots_[i].receiver != kFree && slots_[i].type != type) i = (i + 1) & (kSlots - 1);
    return i;
  }
  bool is_receiver(const Slot& slot, std::uint16_t index) const;
  BindResult share(Slot& slot, std::uint16_t index);
  bool leave(std::size_t i, std::uint16_t index);
  void erase(std::size_t i);

  std::array<Slot, kSlots> slots_{};
  std::array<EndpointSet, kSetsMax> sets_{};  // an empty one is free
  std::uint16_t catch_all_ = kFree;
  std::size_t types_ = 0;
};

}  // namespace ringroad
