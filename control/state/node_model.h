// The state of the node and of the cluster, as the control process knows it: the dataplane's latest
// reports, the rates between the last two ticks, and the table of all nodes. Reports and times are
// arguments. For one thread.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "control/core/consensus_trouble.h"
#include "control/core/disagreement.h"
#include "control/core/node_table.h"
#include "control/core/partition.h"
#include "control/core/peer_book.h"
#include "control/core/problems.h"
#include "control/core/rates.h"
#include "control/core/summary.h"
#include "dataplane/base/ids.h"
#include "dataplane/config/config.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/node/node_report.h"

namespace ringroad::control {

ConsensusPart part_in(const ConsensusCounts& consensus);

struct ProgramRates {
  TrafficRates traffic;
  int unread_ticks = 0;  // ticks in a row in which messages waited and the program took none

  int slow_ticks = 0;  // ... and the program took fewer than it had no room for

  bool is_unread() const { return unread_ticks >= 2; }
  bool is_slow() const { return slow_ticks >= 2; }
};

struct LinkRates {
  TrafficRates traffic;
  HistogramWindow round_trip;
  LossWindow loss;                               // of frames
  std::array<int, kPriorities> waiting_ticks{};  // ticks in a row in which a queue had no credit
  int narrow_ticks = 0;              // likewise, in which frames were shorter than both ends take
  const char* limited_by = nullptr;  // at the latest tick; null: no message waited
};

struct PortRates {
  double packets_sent = 0, packets_received = 0, bytes_sent = 0, bytes_received = 0;
};

// How long a port has been sending without receiving.
struct PortSilence {
  int sending_ticks = 0;
  Nanos since;
  std::uint64_t packets_sent = 0;
};

struct LoopRates {
  double busy_share = 0, asleep_share = 0, passes = 0;
};

class NodeModel {
 public:
  NodeModel(const NodeConfig& config, Nanos now);

  // The configuration in force; peers may have come and gone.
  void set_config(const NodeConfig& config, std::uint64_t version, Nanos now);
  const NodeConfig& config() const { return config_; }
  // Other parts of the process set what they find out: gaps, certificate, audit_fault,
  // record_fault, discovery, required_peers and member_gaps. local_facts() adds what follows from
  // the reports.
  LocalFacts& known() { return known_; }
  const LocalFacts& known() const { return known_; }
  // Why links to these peers have no secret.
  void set_secret_problems(std::map<NodeId, std::string> problems) {
    no_secret_ = std::move(problems);
  }
  // The key exchange behind each link's latest secret.
  void set_groups(std::map<NodeId, std::string> groups) { groups_ = std::move(groups); }
  const std::map<NodeId, std::string>& groups() const { return groups_; }
  // The link is down although the peer's frames arrive.
  bool is_refused(const NodeReport::LinkRow& link) const {
    return link.is_peer_outdated || link.encrypts_otherwise || no_secret_.contains(link.peer);
  }
  // `events`: what began or ended just now.
  void set_network(NetworkShape shape, std::span<const PartitionEvent> events, Nanos now);
  const NetworkShape& network() const { return known_.network; }
  struct NetworkEvent {
    PartitionEvent what;
    Nanos told;
  };
  static constexpr std::size_t kNetworkEventsMax = 16;
  // The latest, the oldest of them first.
  const std::deque<NetworkEvent>& network_events() const { return network_events_; }

  void on_attached(Nanos now);
  void on_detached(const std::string& reason, Nanos now);
  void on_away(const std::string& reason) { known_.away_reason = reason; }
  // The dataplane's latest reports, possibly the same as before. Rates stay those of the last tick.
  void on_reports(const NodeReport& report, const host::ApplicationsReport& applications,
                  Nanos now);
  void on_cards(std::vector<CardReading> cards) { cards_ = std::move(cards); }  // likewise
  // Once a second: rates of the time since the last tick, and the own record's summary and trouble.
  void tick(Nanos now);

  Summary summary(Nanos now) const;
  // Of this node's consensus.
  ConsensusTrouble trouble() const;
  // Of the whole cluster, at the last tick.
  const std::vector<Disagreement>& disagreements() const { return disagreements_.found(); }
  LocalFacts local_facts() const;
  // Whether this node is ready, is in sync, and may stop, by the latest report.
  HealthVerdict verdict(Nanos now) const;

  // The dataplane is attached, but does not write its ten reports a second: it is stopped or stuck.
  bool is_still() const { return known_.attached && still_for_ > kStillAfter; }
  static constexpr Nanos kStillAfter = seconds(2);
  bool is_attached() const { return known_.attached; }
  // The dataplane is attached and its report is current.
  bool is_live() const { return known_.attached && has_report_ && !is_still(); }
  const std::string& away_reason() const { return known_.away_reason; }
  // Why the dataplane cannot answer; empty if it can.
  std::string dataplane_fault() const;
  Nanos attached_since() const { return known_.away_since; }  // or away since
  bool has_report() const { return has_report_; }
  const NodeReport& report() const { return *report_; }
  const host::ApplicationsReport& applications() const { return *applications_; }
  const std::vector<CardReading>& cards() const { return cards_; }
  // Empty unless is_live(). Each has a peer from 1 to 64.
  std::span<const NodeReport::LinkRow> links() const;
  const NodeReport::LinkRow* find_link(NodeId peer) const;
  const PeerConfig* find_peer(NodeId peer) const;
  std::uint64_t links_up() const;
  // Where its frames go: to one of the peer's endpoints.
  PeerPlace place_of(const NodeReport::LinkRow& link) const;
  std::vector<PeerLink> peer_links() const;  // those that are up
  // Time since last_moved(), at the last update; 0 without a dataplane.
  Nanos still_for() const { return still_for_; }
  // The attached dataplane's last sign of life. Before its first report, that is the attachment.
  Nanos last_moved() const { return has_report_ ? report_->time : attached_since(); }

  const LinkRates& link_rates(NodeId peer) const { return link_rates_[peer.value]; }
  std::vector<PortFault> port_faults() const;    // none while all ports are down
  std::vector<PortFault> member_faults() const;  // of bonds
  std::vector<SilentPath> silent_paths() const;
  const PortRates& port_rates(std::size_t port) const { return port_rates_[port]; }
  const LoopRates& loop_rates(std::size_t loop) const { return loop_rates_[loop]; }
  ProgramRates program_rates(std::uint32_t application_id) const;
  NodeTable& table() { return table_; }
  const NodeTable& table() const { return table_; }

 private:
  void forget_rates();
  void look_at_dataplane(Nanos now);
  void tick_ports(Nanos elapsed);
  void tick_loops(Nanos elapsed);
  void tick_links(Nanos elapsed);
  void tick_applications(Nanos elapsed);
  void tick_drops(Nanos elapsed);
  void look_at_address();
  void update_own_record(Nanos now);
  std::string duplicate_of_address() const;
  std::string programs_that(bool (ProgramRates::*are_so)() const) const;
  bool has_unread() const;

  NodeConfig config_;
  std::uint64_t config_version_ = 1;
  LocalFacts known_;
  NodeTable table_;
  bool has_report_ = false;

  // Behind pointers: they are large.
  std::unique_ptr<NodeReport> report_, ticked_report_;
  std::unique_ptr<host::ApplicationsReport> applications_, ticked_applications_;
  bool has_ticked_ = false;

  std::vector<LinkRates> link_rates_;  // by node id
  std::array<PortRates, NodeReport::kPortsMax> port_rates_;
  std::array<PortSilence, NodeReport::kPortsMax> port_silences_{};
  std::vector<CardReading> cards_;
  CardWatch card_watch_;
  std::array<LoopRates, NodeReport::kLoopsMax> loop_rates_;
  std::map<std::uint32_t, ProgramRates> program_rates_;
  Nanos still_for_;
  // Ticks in a row with messages that a program does not read, and that found no receiver.
  int unread_ticks_ = 0, unclaimed_ticks_ = 0;
  double unclaimed_per_second_ = 0;
  ConsensusWatch consensus_;
  DisagreementWatch disagreements_;
  std::optional<Nanos> address_claimed_;  // when another machine last spoke from this node's
  std::map<NodeId, std::string> no_secret_;
  std::map<NodeId, std::string> groups_;
  std::deque<NetworkEvent> network_events_;
};

}  // namespace ringroad::control
