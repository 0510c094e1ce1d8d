// How much each holder uses of each table, and who may have more. All of it follows from the
// replicated state, so members decide alike.
//
// Below a table's limit, anybody may add to it. From level 6 on, an eighth more is a reserve for
// small holders. The less of it is free, the smaller a holder has to be, so the largest is refused
// first. This is a dynamic threshold (Choudhury and Hahne, 1998), but with the fourth power of the
// free part: a linear one lets a few large holders take all of it.
//
// Pure.
#pragma once

#include <bit>
#include <map>
#include <optional>
#include <string_view>

#include "consensus/machine/blob.h"
#include "dataplane/base/table_use.h"

namespace ringroad::machine {

// The least state that a member must be able to hold.
inline constexpr std::uint64_t kStateBytesMin = 32 << 20;
inline constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 56;

constexpr std::uint64_t with_reserve(std::uint64_t limit) { return limit + limit / 8; }
constexpr bool is_within_share(std::uint64_t own, std::uint64_t used, std::uint64_t limit) {
  if (used < limit) return true;
  if (used >= with_reserve(limit) || own >= limit / 2) return false;
  __extension__ unsigned __int128 allowed = limit;
  for (int i = 0; i < 4; ++i) allowed = allowed * (with_reserve(limit) - used) / (limit / 8);
  return own <= allowed;
}

// For adding (1) or removing (-1) an amount.
constexpr std::int64_t times(std::int64_t sign, std::uint64_t amount) {
  return sign * static_cast<std::int64_t>(amount);
}

// The heap memory of a Blob. The allocator has four size classes for each doubling, and adds a page
// to large ones.
constexpr std::uint64_t blob_bytes(std::uint64_t size) {
  const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(size + 7) / 4, 16);
  const std::uint64_t bytes = (size + 7 + step) & ~(step - 1);
  return bytes < 16'384 ? bytes : bytes + 4096;
}

// The parts of the state's memory, in 64ths. With the reserves they add up to 62; the rest is for
// what a single command adds beyond a limit.
inline constexpr std::uint64_t kWritersPart = 38, kSystemKeysPart = 2, kConsumersPart = 4,
                               kUnacknowledgedPart = 2, kRunningJobsPart = 1, kEventsPart = 4,
                               kOrderedLogPart = 4, kDeletedValuesPart = 1;
inline constexpr std::uint64_t kUnacknowledgedBytes = 128, kRunningJobBytes = 64;

// A holder is a stream's id, or one of these.
using HolderId = std::uint64_t;
inline constexpr HolderId kFirstKeyHolder = HolderId{1} << 62, kFirstProgram = HolderId{1} << 63;
// `stamp` is the part of a time to live that names a program (holder.h); 0 if none is known.
constexpr HolderId program_holder(std::uint32_t stamp) { return kFirstProgram + stamp; }
constexpr std::uint32_t stamp_of(Nanos time_to_live) {
  return static_cast<std::uint32_t>(time_to_live.count % milliseconds(1).count);
}
// Keys have no owner, so those with one prefix count together: a bucket, the records of a stream's
// consumers, or else all up to the first slash.
std::string_view holder_prefix_of(std::string_view key);
// Prefixes are hashed to 4,096 holders, which bounds the memory for them.
HolderId key_holder(Bytes key);
// The table that a key's memory counts towards.
StateTable memory_table_of(Bytes key);

class Shares {
 public:
  using Amounts = std::array<std::uint64_t, kStateTableNames.size()>;
  struct Holding {
    Amounts amounts{};
    Blob key;  // a recent key of a key holder, for its name
  };

  Shares() = default;
  Shares(const Shares&) = delete;
  Shares& operator=(const Shares&) = delete;

  // `memory_bytes` count towards kMemory. Both may be negative.
  void add(HolderId holder, StateTable table, std::int64_t amount, std::int64_t memory_bytes = 0);
  // Invariant: it holds something.
  void set_key(HolderId holder, const Blob& key) { find_or_add(holder).key = key; }
  std::uint64_t used(StateTable table) const { return totals_[static_cast<std::size_t>(table)]; }
  std::uint64_t used_by(HolderId holder, StateTable table) const;
  const std::map<HolderId, Holding>& holders() const { return holders_; }

  void enable_reserves() { has_reserves_ = true; }
  bool has_reserves() const { return has_reserves_; }
  // What a table with that limit can hold at most.
  std::uint64_t ceiling(std::uint64_t limit) const {
    return has_reserves_ ? with_reserve(limit) : limit;
  }
  // What the smallest member can hold. 0: no limit.
  void set_state_bytes_max(std::uint64_t bytes) { state_bytes_max_ = bytes; }
  std::uint64_t state_bytes_max() const { return state_bytes_max_; }
  std::uint64_t bytes_of_part(std::uint64_t part) const {
    return state_bytes_max_ == 0 ? kUnlimited : state_bytes_max_ / 64 * part;
  }
  // kUnlimited for the registry's tables, whose limits are in bounds.h.
  std::uint64_t limit(StateTable table) const;

  bool admits(HolderId holder, StateTable table) const {
    return admits(holder, table, limit(table));
  }
  // As if others had added `more` already.
  bool admits(HolderId holder, StateTable table, std::uint64_t limit, std::uint64_t more = 0) const;
  // For a table whose rows also count towards kMemory.
  bool admits_row(HolderId holder, StateTable table) const {
    return admits(holder, table) && admits(holder, StateTable::kMemory);
  }
  // The table of the latest refusal, for its text. No result depends on it.
  std::optional<StateTable> refused() const { return refused_; }
  void set_refused(std::optional<StateTable> table) const { refused_ = table; }

 private:
  Holding& find_or_add(HolderId holder);

  Amounts totals_{};
  std::map<HolderId, Holding> holders_;
  decltype(holders_)::iterator latest_ = holders_.end();
  std::uint64_t state_bytes_max_ = 0;
  bool has_reserves_ = false;
  mutable std::optional<StateTable> refused_;
};

}  // namespace ringroad::machine
