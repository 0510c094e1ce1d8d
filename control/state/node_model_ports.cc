// The part of NodeModel that watches the node's ports, and the paths that start at them.
#include <algorithm>
#include <ranges>

#include "control/state/node_model.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// What a port has received in its own VLAN. A report has only the sum of both ports' drops, so
// with two ports all packets count.
std::uint64_t packets_taken(const NodeReport& report, std::size_t port) {
  const std::uint64_t all = report.ports[port].statistics.packets_received;
  const std::uint64_t foreign = report.stack.drops[static_cast<std::size_t>(DropReason::kVlan)];
  return report.port_count == 1 ? all - std::min(all, foreign) : all;
}

}  // namespace

void NodeModel::tick_ports(Nanos elapsed) {
  card_watch_.tick(cards_, report_->time);
  for (std::size_t i = 0; i < report_->present_ports().size(); ++i) {
    const PortStatistics& before = ticked_report_->ports[i].statistics;
    const PortStatistics& after = report_->ports[i].statistics;
    port_rates_[i] = {
        .packets_sent = rate_between(before.packets_sent, after.packets_sent, elapsed),
        .packets_received = rate_between(before.packets_received, after.packets_received, elapsed),
        .bytes_sent = rate_between(before.bytes_sent, after.bytes_sent, elapsed),
        .bytes_received = rate_between(before.bytes_received, after.bytes_received, elapsed)};
    PortSilence& silence = port_silences_[i];
    if (!report_->ports[i].is_up ||
        packets_taken(*report_, i) != packets_taken(*ticked_report_, i)) {
      silence = {};
    } else if (after.packets_sent > before.packets_sent ||
               after.send_ring_full > before.send_ring_full) {
      if (silence.sending_ticks++ == 0) silence.since = ticked_report_->time;
      silence.packets_sent += after.packets_sent - before.packets_sent;
    }
  }
}

std::vector<PortFault> NodeModel::port_faults() const {
  constexpr int kTicksUntilSilent = 5;
  std::vector<PortFault> faults;
  if (!report_->is_any_port_up()) return faults;
  for (std::size_t i = 0; i < std::min(report_->present_ports().size(), config_.ports.size());
       ++i) {
    const NodeReport::PortRow& port = report_->ports[i];
    const PortSilence& silence = port_silences_[i];
    // Peers may answer on the other port. And only a card stops receiving by itself: on other
    // ports that once received, silence means that the peers have gone.
    const bool is_suspect =
        packets_taken(*report_, i) == 0 || (config_.ports[i].is_pci_card() && links_up() == 0);
    // A node without peers sends beacons, and expects no answer.
    const bool is_silent =
        is_suspect && report_->link_count != 0 && silence.sending_ticks >= kTicksUntilSilent;
    if (!port.is_up) {
      faults.push_back({.index = i, .since = port.since});
    } else if (is_silent) {
      faults.push_back(
          {.index = i,
           .is_silent = true,
           .since = silence.since,
           .packets_sent = silence.packets_sent,
           .of_other_vlans = port.statistics.packets_received - packets_taken(*report_, i)});
    }
  }
  return faults;
}

std::vector<PortFault> NodeModel::member_faults() const {
  std::vector<PortFault> faults;
  for (std::size_t i = 0; i < std::min(report_->present_ports().size(), config_.ports.size());
       ++i) {
    const auto& members = config_.ports[i].members;
    if (!members) continue;
    for (const auto& [name, state] : std::views::zip(*members, report_->ports[i].members)) {
      if (state == ringroad::MemberState::kActive) continue;
      faults.push_back(
          {.index = i, .member = cat(name, " ", row_of(state).cause, "; ", row_of(state).fix)});
    }
  }
  return faults;
}

// Leaves out the paths that a fault of a port explains, at either end.
std::vector<SilentPath> NodeModel::silent_paths() const {
  std::vector<SilentPath> paths;
  const std::vector<PortFault> faults = port_faults();
  for (std::size_t index = 0; index < 2; ++index) {
    if (std::ranges::count(faults, index, &PortFault::index) != 0) continue;
    SilentPath path{.index = index, .silence = kNever};
    for (const NodeReport::LinkRow& link : links()) {
      if (link.state != LinkState::kUp || link.path_silent_seconds[index] == 0) continue;
      const NodeEntry* peer = table_.find(link.peer);
      if (peer != nullptr && peer->is_fresh(report_->time) &&
          (peer->record.summary->problems & kProblemPortDown) != 0) {
        continue;
      }
      path.peers |= node_bit(link.peer);
      path.silence = std::min(path.silence, seconds(link.path_silent_seconds[index]));
    }
    if (path.peers != 0) paths.push_back(path);
  }
  return paths;
}

}  // namespace ringroad::control
