// The instances of each service, as a node's control process publishes them for balancing. The
// rules for readers and the writer are those of balance_table.h.
//
// Each service is a pool of its own. A service with more than 64 instances has several pools,
// called groups, which form a ring and take turns. A directory leads from a service's name to a
// group. Each group has at least one instance, so the table has room for all that can be
// registered.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "dataplane/base/balance_table.h"
#include "dataplane/base/sequence_lock.h"
#include "dataplane/base/service_table.h"

namespace ringroad {

inline constexpr std::uint32_t kGroupsMax = kServiceSlots;

// A group, and a tag from the hash of its service's name. The tag shows when the group has gone to
// another service. All zeros: none.
struct ServiceRef {
  static constexpr std::uint32_t kGroupBits = 14;
  static_assert(kGroupsMax <= 1U << kGroupBits);

  std::uint32_t word = 0;

  static constexpr std::uint32_t tag_of(std::uint64_t name_hash) {
    return static_cast<std::uint32_t>(name_hash >> (32 + kGroupBits)) | 1;
  }
  static constexpr ServiceRef of(std::uint64_t name_hash, std::uint32_t group) {
    return {tag_of(name_hash) << kGroupBits | group};
  }
  constexpr std::uint32_t tag() const { return word >> kGroupBits; }
  constexpr std::uint32_t group() const { return word % (1U << kGroupBits); }
};

// FNV-1a. `hash` is that of a text before this one.
constexpr std::uint64_t hash_name(std::string_view name,
                                  std::uint64_t hash = 0xcbf2'9ce4'8422'2325) {
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100'0000'01b3;
  return (hash ^ hash >> 32) * 0x9e37'79b9'7f4a'7c15;
}

struct GroupHead {
  std::uint32_t tag = 0;     // 0: no service has the group
  std::uint16_t next = 0;    // in the service's ring
  std::uint8_t groups = 0;   // of the service
  std::uint8_t choices = 0;  // that it gets in a row; 0: only if no other group has an instance
  char service[kServiceWordBytes] = {};
  std::array<std::uint8_t, kMembersMax> nodes{};   // of each member: its node's index
  std::array<std::uint16_t, kMembersMax> slots{};  // likewise: its slot in the registry

  std::string_view name() const {
    return {service, std::find(service, service + kServiceWordBytes, '\0')};
  }
  std::uint32_t node_of(std::size_t member) const { return nodes[member] % kNodesMax + 1U; }
  std::uint32_t type_of(std::size_t member) const {
    return kServiceMessageTypes + slots[member] % kServiceSlots;
  }
  // The type with which a message to the service arrives there. A type of any instance becomes this
  // one's. Any other stays: all instances have bound it.
  std::uint32_t type_for(std::size_t member, std::uint32_t sent) const {
    return sent - kServiceMessageTypes < kServiceSlots ? type_of(member) : sent;
  }
  // Those of the members that run on one of the nodes.
  std::uint64_t members_on(std::uint64_t members, std::uint64_t node_mask) const {
    for_each_member(members, [&](std::size_t member) {
      if ((node_mask & balance_bit(node_of(member) - 1)) == 0) members &= ~balance_bit(member);
    });
    return members;
  }
};

struct InstanceGroup {
  GroupHead head;
  BalancePool pool;
};
// How it begins. The io lcore copies only this.
struct GroupRoutes {
  GroupHead head;
  BalanceRoutes routes;
};

// A caller's place in the ring of a service's groups.
class GroupTurn {
 public:
  // `head_of(group)` returns a group's head, or null if the service does not have it any more.
  // `choose_in(group)` is called after that, and returns whether it has chosen an instance.
  template <typename HeadOf, typename ChooseIn>
  bool choose(std::uint32_t first, HeadOf head_of, ChooseIn choose_in) {
    const GroupHead* head = head_of(first);
    if (head == nullptr) return false;
    if (head->groups <= 1) [[likely]]
      return choose_in(first);
    const std::uint32_t groups = head->groups;
    // In the second lap, groups without a healthy instance are asked too.
    for (std::uint32_t step = 0; step <= 2 * groups; ++step) {
      if (head = head_of(group_); head == nullptr)
        head = head_of(group_ = static_cast<std::uint16_t>(first));
      if (head == nullptr) return false;
      if ((taken_ < head->choices || step > groups) && choose_in(group_)) {
        ++taken_;
        return true;
      }
      group_ = head->next;
      taken_ = 0;
    }
    return false;
  }

 private:
  std::uint16_t group_ = 0;
  std::uint8_t taken_ = 0;
};

class InstanceTable {
 public:
  static constexpr std::size_t kPlaces = 16'384;  // of the directory

  // Groups from this one on were never written. They take no memory, and must not be read.
  std::uint32_t groups_used() const {
    return std::min(groups_used_.load(std::memory_order_acquire), kGroupsMax);
  }
  // Another number after each write. 0: there is no such group.
  std::uint64_t version(std::uint32_t group) const {
    return group < groups_used() ? groups_[group].version.load(std::memory_order_acquire) : 0;
  }
  // `out` is an InstanceGroup or its GroupRoutes. False: `out` may hold anything.
  template <typename Front>
  [[nodiscard]] bool read(std::uint32_t group, Front& out) const {
    return group < groups_used() && groups_[group].content.read_front(out);
  }

  // The service with that hash of its name, for whose group is_it(group) holds.
  template <typename IsIt>
  ServiceRef find(std::uint64_t name_hash, IsIt is_it) const {
    for (int attempt = 0; attempt < 4; ++attempt) {
      const std::uint32_t version = directory_version_.load(std::memory_order_acquire);
      const auto& directory = directories_[version % 2];
      for (std::size_t step = 0; step < kPlaces; ++step) {
        const ServiceRef ref{
            directory[(place_of(name_hash) + step) % kPlaces].load(std::memory_order_acquire)};
        if (ref.word == 0) break;
        if (ref.tag() == ServiceRef::tag_of(name_hash) && is_it(ref.group())) return ref;
      }
      if (directory_version_.load(std::memory_order_acquire) == version) break;
    }
    return {};
  }

  // --- For the one writer ---

  // The bytes of the table that are touched while so many groups are used.
  static constexpr std::size_t bytes_with(std::uint32_t groups) {
    return sizeof(InstanceTable) - (kGroupsMax - groups) * sizeof(Group);
  }

  void write(std::uint32_t group, InstanceGroup& content) {
    Group& place = groups_[group];
    content.pool.version = place.version.load(std::memory_order_relaxed) + 1;
    const auto unused_rows = static_cast<std::size_t>(std::countl_zero(content.pool.known));
    place.content.write(content, sizeof content - unused_rows * sizeof(BalanceRow));
    place.version.store(content.pool.version, std::memory_order_release);
    if (group >= groups_used()) groups_used_.store(group + 1, std::memory_order_release);
  }

  struct Listed {
    std::uint64_t name_hash;
    std::uint32_t group;
  };
  // Replaces the directory. Invariant: there are at most kGroupsMax services.
  void write_directory(std::span<const Listed> services) {
    const std::uint32_t version = directory_version_.load(std::memory_order_relaxed) + 1;
    auto& directory = directories_[version % 2];
    for (std::atomic<std::uint32_t>& entry : directory) entry.store(0, std::memory_order_release);
    for (const auto& [name_hash, group] : services) {
      std::size_t place = place_of(name_hash);
      while (directory[place].load(std::memory_order_relaxed) != 0) place = (place + 1) % kPlaces;
      directory[place].store(ServiceRef::of(name_hash, group).word, std::memory_order_release);
    }
    directory_version_.store(version, std::memory_order_release);
  }

 private:
  struct alignas(kCacheLineBytes) Group {
    std::atomic<std::uint64_t> version;
    SequenceLocked<InstanceGroup> content;
  };

  static constexpr std::size_t place_of(std::uint64_t name_hash) {
    return (name_hash >> 32) % kPlaces;
  }

  std::atomic<std::uint32_t> groups_used_, directory_version_;
  // The latest one and the one before it, each with open addressing.
  std::array<std::array<std::atomic<std::uint32_t>, kPlaces>, 2> directories_;
  std::array<Group, kGroupsMax> groups_;
};

// The file that control publishes.
struct BalanceFile {
  BalanceTable nodes;
  InstanceTable services;

  bool is_readable() const { return nodes.is_readable(); }
  static constexpr std::size_t bytes_with(std::uint32_t groups) {
    return sizeof(BalanceTable) + InstanceTable::bytes_with(groups);
  }
};
static_assert(BalanceFile::bytes_with(kGroupsMax) == sizeof(BalanceFile));

}  // namespace ringroad
