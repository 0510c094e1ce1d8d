#include "control/core/clock_skew.h"

#include <bit>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "control/core/partition.h"
#include "control/core/problems.h"

namespace ringroad::control {
namespace {

// The time of day of `one`, less that of `other`.
Nanos clock_difference(const NodeEntry& one, const NodeEntry& other) {
  return seconds(std::int64_t{one.record.clock_seconds} - other.record.clock_seconds) -
         (one.told - other.told);
}

}  // namespace

std::vector<ClockSkew> find_clock_skews(const NodeTable& table, Nanos now) {
  const std::uint64_t known = table.mask_of([now](const NodeEntry& entry) {
    return entry.is_configured && entry.is_fresh(now) && entry.record.clock_seconds != 0;
  });
  NodeId reference;
  std::uint64_t agreeing = 0;
  for_each_node(known, [&](NodeId node) {
    const std::uint64_t near = table.mask_of([&](const NodeEntry& other) {
      return has_node(known, other.node) &&
             std::abs(clock_difference(other, table.at(node)).count) <= kClockSkewMax.count;
    });
    if (std::popcount(near) <= std::popcount(agreeing)) return;
    reference = node;
    agreeing = near;
  });
  std::vector<ClockSkew> skews;
  for_each_node(known & ~agreeing, [&](NodeId node) {
    const Nanos ahead = clock_difference(table.at(node), table.at(reference));
    // Clocks are told in whole seconds, and exactly 3 days must not be cut down to "2 d".
    const Nanos amount = Nanos{std::abs(ahead.count)} + NodeTable::kFresh;
    skews.push_back(
        {node, absl::StrCat("its clock is ", describe_age(amount),
                            ahead > Nanos{} ? " ahead of " : " behind ", describe_nodes(agreeing),
                            ", so certificates and discovery may fail; fix: on the machine whose "
                            "time is wrong, run sudo timedatectl set-ntp true")});
  });
  return skews;
}

}  // namespace ringroad::control
