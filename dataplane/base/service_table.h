// The services of the cluster, as a node's control process publishes them: in a file that programs
// map read-only. One writer, any number of readers, no locks.
//
// A service has a slot, from its registration to its end. The slot's number is that of its key in
// the replicated registry, and gives the service a message type that no other one has.
//
// Services of a type are linked, and found by a hash of the type. A reader may meet a link that is
// being changed. So it reads again when version() has changed meanwhile. It may also have more
// rights than the writer, so no value in the file leads it past an array.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/sequence_lock.h"

namespace ringroad {

inline constexpr std::uint32_t kServiceSlots = 10'000;
inline constexpr std::size_t kServiceEndpointsMax = 16;
inline constexpr std::size_t kServiceMetadataMax = 4'096;
// Texts below have these bytes, with the NUL at their end.
inline constexpr std::size_t kServiceWordBytes = 56;  // a type or a name
inline constexpr std::size_t kServiceZoneBytes = 64;
inline constexpr std::size_t kServiceAddressBytes = 64;
inline constexpr std::uint32_t kServiceMessageTypes = 0xfff0'0000;  // of slot 0

// Control asks the cluster about twice a second. Without an answer for this long, the table may
// lack what has changed.
inline constexpr Nanos kServicesStaleAfter = seconds(3);

struct ServiceFacts {
  std::uint32_t node = 0;
  std::uint32_t process = 0;          // as the node's control process sees it
  std::uint64_t process_started = 0;  // clock ticks since the machine's start
  std::uint64_t registered_ms = 0;    // since 1970, by the node's clock
  std::uint32_t endpoint_count = 0;
  std::uint32_t metadata_bytes = 0;
  char type[kServiceWordBytes] = {};
  char name[kServiceWordBytes] = {};
  char zone[kServiceZoneBytes] = {};
};

struct ServiceEndpoint {
  char address[kServiceAddressBytes] = {};
  std::uint16_t port = 0;
};

struct ServiceReach : ServiceFacts {
  ServiceEndpoint endpoints[kServiceEndpointsMax] = {};
};

struct ServiceRecord : ServiceReach {
  char metadata[kServiceMetadataMax + 8] = {};  // with a NUL at its end, too
};
// Each begins with the one before it, without a gap.
static_assert(sizeof(ServiceFacts) == 208 && sizeof(ServiceReach) == 208 + 16 * 66 &&
              sizeof(ServiceRecord) == 208 + 16 * 66 + kServiceMetadataMax + 8);

// Visible ASCII characters, but no quote and no backslash. So lists need no quotes around it.
constexpr bool is_service_text(std::string_view text, std::size_t bytes_max) {
  if (text.empty() || text.size() > bytes_max) return false;
  for (const char c : text) {
    if (c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\') return false;
  }
  return true;
}
// A type or a name.
constexpr bool is_service_word(std::string_view text) {
  return is_service_text(text, kServiceWordBytes - 1);
}
constexpr bool is_service_address(std::string_view text) {
  return is_service_text(text, kServiceAddressBytes - 1);
}

class ServiceTable {
 public:
  static constexpr std::uint64_t kLayout = 0x5252'5356'0000'0001;  // "RRSV", and a version

  bool is_readable() const { return layout_.load(std::memory_order_acquire) == kLayout; }
  // The node whose control process writes it.
  std::uint32_t node() const { return node_; }
  // Another number after each change; odd while one is under way.
  std::uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // When a majority of the cluster last agreed with the table, on the machine's monotonic clock.
  Nanos confirmed() const { return Nanos{confirmed_.load(std::memory_order_relaxed)}; }
  bool is_stale(Nanos now) const { return now - confirmed() > kServicesStaleAfter; }
  // Bit n - 1: node n is this one, or has a link to it.
  std::uint64_t nodes_up() const { return nodes_up_.load(std::memory_order_relaxed); }
  bool is_partitioned() const { return is_partitioned_.load(std::memory_order_relaxed) != 0; }

  // Calls visit(slot, facts) for each service of the type, or for all when it is empty, until that
  // returns false. While the table changes, a service may be visited twice.
  template <typename Visit>
  void for_each(std::string_view type, Visit visit) const {
    const std::size_t first = type.empty() ? 0 : bucket_of(type);
    const std::size_t last = type.empty() ? kBuckets - 1 : first;
    std::uint32_t steps = 0;  // a link that changes may lead back
    ServiceFacts facts;
    for (std::size_t bucket = first; bucket <= last; ++bucket) {
      std::uint32_t at = heads_[bucket].load(std::memory_order_acquire);
      for (; at != 0 && at <= kServiceSlots && steps < kServiceSlots; ++steps) {
        const Slot& slot = slots_[at - 1];
        // The type of a service that has just gone is empty.
        const bool is_one =
            read(at - 1, facts) && facts.type[0] != '\0' && (type.empty() || type == facts.type);
        if (is_one && !visit(at - 1, facts)) return;
        at = slot.next.load(std::memory_order_acquire);
        // A slot that got another type meanwhile has led into another list.
        if (at > kServiceSlots && at != end_of(bucket)) {
          at = heads_[bucket].load(std::memory_order_acquire);
        }
      }
    }
  }
  // Calls read() until the table did not change meanwhile. If it always does, the last call counts.
  template <typename Read>
  void read_steadily(Read read) const {
    for (int patience = 256; patience > 0;) {
      std::uint64_t before = version();
      // A change takes about a microsecond. If it takes longer, its writer may have died.
      for (int looks = 0; before % 2 != 0 && looks < 4'000; ++looks) before = version();
      read();
      if (before % 2 == 0 && version() == before) return;
      patience -= before % 2 == 0 ? 1 : 16;
    }
  }
  // `out` is one of the structs above. False: the slot was never used, or is being written.
  template <typename Front>
  [[nodiscard]] bool read(std::uint32_t slot, Front& out) const {
    if (!slots_[slot].record.read_front(out)) return false;
    bound(out);
    return true;
  }

  // --- For the one writer ---

  // The bytes of the table that put() touches. All before the first slot are always used.
  std::size_t slot_offset(std::uint32_t slot) const {
    return static_cast<std::size_t>(reinterpret_cast<const std::byte*>(&slots_[slot]) -
                                    reinterpret_cast<const std::byte*>(this));
  }
  static constexpr std::size_t slot_bytes() { return sizeof(Slot); }

  void open_for(NodeId node) {
    node_ = node.value;
    version_.store(2, std::memory_order_relaxed);
    layout_.store(kLayout, std::memory_order_release);
  }
  void put(std::uint32_t slot, const ServiceRecord& record) {
    const auto bucket = static_cast<std::uint32_t>(bucket_of(record.type)) + 1;
    begin_change();
    Slot& place = slots_[slot];
    if (place.bucket != 0 && place.bucket != bucket) unlink(slot);
    place.record.write(record);
    if (place.bucket == 0) {
      const std::uint32_t first = heads_[bucket - 1].load(std::memory_order_relaxed);
      place.next.store(first != 0 ? first : end_of(bucket - 1), std::memory_order_release);
      heads_[bucket - 1].store(slot + 1, std::memory_order_release);
      place.bucket = bucket;
    }
    end_change();
  }
  // Invariant: put() has used the slot.
  void remove(std::uint32_t slot) {
    if (slots_[slot].bucket == 0) return;
    begin_change();
    unlink(slot);
    slots_[slot].record.write({});
    end_change();
  }
  void confirm(Nanos now) { confirmed_.store(now.count, std::memory_order_relaxed); }
  void set_network(std::uint64_t nodes_up, bool is_partitioned) {
    nodes_up_.store(nodes_up, std::memory_order_relaxed);
    is_partitioned_.store(is_partitioned ? 1 : 0, std::memory_order_relaxed);
  }

 private:
  static constexpr std::size_t kBuckets = 4'096;

  struct Slot {
    SequenceLocked<ServiceRecord> record;
    std::atomic<std::uint32_t> next;  // a slot's number and 1, or end_of() its list
    std::uint32_t bucket;             // the writer's: likewise, of the list that it is in
  };

  // Ends all texts, and limits all counts.
  template <typename Front>
  static void bound(Front& out) {
    out.type[kServiceWordBytes - 1] = out.name[kServiceWordBytes - 1] = '\0';
    out.zone[kServiceZoneBytes - 1] = '\0';
    out.endpoint_count = std::min(out.endpoint_count, std::uint32_t{kServiceEndpointsMax});
    out.metadata_bytes = std::min(out.metadata_bytes, std::uint32_t{kServiceMetadataMax});
    if constexpr (std::is_base_of_v<ServiceReach, Front>) {
      for (ServiceEndpoint& endpoint : out.endpoints) {
        endpoint.address[kServiceAddressBytes - 1] = '\0';
      }
    }
    if constexpr (std::is_same_v<ServiceRecord, Front>) out.metadata[kServiceMetadataMax] = '\0';
  }

  // Each list has an end of its own, as Linux's hlist_nulls have.
  static constexpr std::uint32_t end_of(std::size_t bucket) {
    return kServiceSlots + 1 + static_cast<std::uint32_t>(bucket);
  }
  // FNV-1a
  static constexpr std::size_t bucket_of(std::string_view type) {
    std::uint64_t hash = 0xcbf2'9ce4'8422'2325;
    for (const char c : type) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100'0000'01b3;
    return (hash ^ hash >> 32) % kBuckets;
  }

  void begin_change() {
    version_.store(version_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  void end_change() {
    version_.store(version_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
  }
  // A reader that is at the slot still finds its way on.
  void unlink(std::uint32_t slot) {
    Slot& place = slots_[slot];
    std::atomic<std::uint32_t>* link = &heads_[place.bucket - 1];
    while (link->load(std::memory_order_relaxed) != slot + 1) {
      link = &slots_[link->load(std::memory_order_relaxed) - 1].next;
    }
    link->store(place.next.load(std::memory_order_relaxed), std::memory_order_release);
    place.bucket = 0;
  }

  std::atomic<std::uint64_t> layout_;
  std::uint32_t node_;
  std::atomic<std::uint32_t> is_partitioned_;
  std::atomic<std::uint64_t> version_, nodes_up_;
  std::atomic<std::int64_t> confirmed_;
  alignas(kCacheLineBytes) std::array<std::atomic<std::uint32_t>, kBuckets> heads_;
  alignas(kCacheLineBytes) std::array<Slot, kServiceSlots> slots_;
};

}  // namespace ringroad
