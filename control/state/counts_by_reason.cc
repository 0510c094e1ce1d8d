#include "control/state/counts_by_reason.h"

#include <initializer_list>
#include <utility>

#include "dataplane/node/drops.h"

namespace ringroad::control {
namespace {

void add(CountsByReason& counts, const char* reason, std::uint64_t count) {
  if (count > 0) counts[reason] += count;
}

CountsByReason named(std::initializer_list<std::pair<const char*, std::uint64_t>> all) {
  CountsByReason counts;
  for (const auto& [reason, count] : all) add(counts, reason, count);
  return counts;
}

template <typename Wanted>
CountsByReason counts_of_drops(const NodeReport& report, Wanted wanted) {
  CountsByReason counts;
  const std::vector<Drop> drops = drops_of(report);
  for (const Drop& drop : drops) {
    if (wanted(drop)) add(counts, drop.reason, drop.count);
  }
  return counts;
}

}  // namespace

CountsByReason port_drops(const NodeReport& report, std::size_t port) {
  CountsByReason counts = counts_of_drops(
      report, [port](const Drop& drop) { return port == 0 && drop.layer == DropLayer::kStack; });
  for (const Drop& drop : drops_of(report.ports[port].statistics)) {
    add(counts, drop.reason, drop.count);
  }
  return counts;
}

CountsByReason port_waits(const PortStatistics& port) {
  return named({{"no buffer to receive into", port.received_no_buffer},
                {"send ring full", port.send_ring_full}});
}

CountsByReason link_drops(const LinkStatistics& link) {
  return named({{"duplicate", link.duplicate_messages},
                {"fragment overlaps", link.fragments_refused},
                {"beyond window", link.beyond_window},
                {"no room to hold", link.held_frames_full}});
}

CountsByReason node_drops(const NodeReport& report) {
  return counts_of_drops(report, [](const Drop&) { return true; });
}

CountsByReason alarming_drops(const NodeReport& report) {
  CountsByReason counts =
      counts_of_drops(report, [](const Drop& drop) { return drop.is_alarming; });
  add(counts, "no buffer to send with", report.node.no_buffer);
  return counts;
}

CountsByReason outcomes(std::span<const std::uint64_t, 4> counts) {
  return named({{"delivered", counts[0]},
                {"not sent", counts[1]},
                {"no receiver", counts[2]},
                {"unknown", counts[3]}});
}

}  // namespace ringroad::control
