// Counts what the machine does, so that no command and no pass of the loop takes long. A unit is
// the time to look at one entry, about 30 ns.
//
// From level 6 on, a command stops when its allowance is used up. So the counts decide results:
// they depend only on the replicated state, and changing one needs a new level.
#pragma once

#include <algorithm>
#include <cstdint>

namespace ringroad::machine {

inline constexpr std::uint64_t kLookupWork = 4,
                               kRowWork = 16;  // to find a row; to add or erase one
// The allowance for one step of work that grows with the data.
inline constexpr std::uint64_t kStepWork = 32'768;
// The allowance of a command with many items. A full message of them normally needs less.
inline constexpr std::uint64_t kBatchWork = 3 * kStepWork;

class Work {
 public:
  std::uint64_t done() const { return done_; }
  void add(std::uint64_t units) { done_ += units; }

  // Below level 6, work is counted but never used up.
  void set_bounded(bool is_bounded) { is_bounded_ = is_bounded; }
  bool is_bounded() const { return is_bounded_; }

  // For tests: smaller allowances make small states need several steps.
  void shrink_allowances(int shift) { shift_ = shift; }

  void begin(std::uint64_t allowance) {
    end_ = done_ + (allowance >> shift_);
    has_postponed_ = false;
  }
  // For a part of a command that must advance, whatever the earlier parts have used.
  void ensure(std::uint64_t allowance = kStepWork / 8) {
    end_ = std::max(end_, done_ + (allowance >> shift_));
  }
  std::uint64_t end() const { return end_; }
  bool is_spent() const { return is_bounded_ && done_ >= end_; }
  // Call it when there is more to do. False records that the rest was postponed.
  bool allows_more() {
    if (is_spent()) postpone();
    return !is_spent();
  }
  void postpone() { has_postponed_ = is_bounded_; }
  bool has_postponed() const { return has_postponed_; }

 private:
  std::uint64_t done_ = 0, end_ = 0;
  int shift_ = 0;
  bool is_bounded_ = false, has_postponed_ = false;
};

}  // namespace ringroad::machine
