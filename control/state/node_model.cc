// Two calls change the model:
//
//   on_reports()  takes the dataplane's counters. Rates stay.
//   tick()        computes rates once a second, from the reports of two ticks and the dataplane's
//                 clock. Waiting becomes a problem when two ticks in a row see it.
//
// After a dataplane has gone, its last counters stay, but its links and rates do not. The next one
// starts from zero. An attached dataplane without new reports stands still and has no rates.
//
// Invariant: link_rates_ has a place for every peer in report_.
#include "control/state/node_model.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/state/counts_by_reason.h"
#include "control/state/settings.h"
#include "control/state/zones.h"
#include "dataplane/config/shared_settings.h"
#include "dataplane/core/outdated_peer.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

std::vector<NodeId> peers_of(const NodeConfig& config) {
  std::vector<NodeId> peers;
  peers.reserve(config.cluster_nodes.size());
  for (const PeerConfig& peer : config.cluster_nodes) peers.push_back(peer.node_id);
  return peers;
}

TrafficCounts counts_of(const LinkStatistics& link) {
  return {.messages_sent = link.messages_sent,
          .messages_received = link.messages_received,
          .bytes_sent = link.payload_bytes_sent,
          .bytes_received = link.payload_bytes_received};
}

TrafficCounts counts_of(const host::ChannelCounts& counts) {
  return {.messages_sent = counts.messages_taken,
          .messages_received = counts.messages_received,
          .bytes_sent = counts.bytes_taken,
          .bytes_received = counts.bytes_received};
}

bool waits_for_credit(const NodeReport::LinkRow& link, std::size_t priority) {
  const Backpressure why = link.backpressure[priority];
  return link.unresolved[priority] > 0 &&
         (why == Backpressure::kMessageCredit || why == Backpressure::kByteCredit);
}

constexpr std::uint64_t kFewMessages = 1'000;  // in a tick

// In a row, until it is a problem: a link that has only come up still tries longer frames.
constexpr int kLooksUntilNarrow = 3;

// By more than a record, the step in which longer frames are tried.
bool has_narrow_path(const NodeReport::LinkRow& link) {
  return link.path_frame_bytes != 0 &&
         link.path_frame_bytes + kRecordSlotBytes <= link.frame_bytes_max;
}

const char* limit_of(const NodeReport::LinkRow& link, double loss_share) {
  constexpr double kLastingLoss = 0.02;  // from which the congestion window shrinks
  const auto waits_for = [&](Backpressure reason) {
    return std::ranges::count(link.backpressure, reason) > 0;
  };
  if (waits_for(Backpressure::kFlight))
    return loss_share >= kLastingLoss ? "loss" : has_narrow_path(link) ? "mtu" : "window";
  return waits_for(Backpressure::kMessageCredit) || waits_for(Backpressure::kByteCredit)
             ? "receiver"
             : nullptr;
}

// The last change of each link, and of the node: its latest of links, ports and start.
std::vector<LinkTime> link_times(NodeId self, const NodeReport& report,
                                 std::span<const NodeReport::LinkRow> links) {
  std::vector<LinkTime> times;
  if (links.empty()) return times;
  Nanos latest = std::max(report.started, report.ports_since());
  for (const NodeReport::LinkRow& link : links) {
    times.push_back({.node = link.peer, .since = link.since});
    latest = std::max(latest, link.since);
  }
  times.push_back({.node = self, .since = latest});
  return times;
}

// Why a plain and an encrypting node have no link.
std::string mismatch_with(NodeId peer, bool encrypts) {
  return encrypts ? absl::StrCat("node ", peer.value,
                                 " does not encrypt frames, and this node does; set "
                                 "/security/tls/enabled to true there")
                  : absl::StrCat("node ", peer.value,
                                 " encrypts frames, and this node does not; set "
                                 "/security/tls/enabled to true here");
}

const NodeReport::LinkRow* find_row(const NodeReport& report, NodeId peer) {
  for (std::size_t i = 0; i < report.link_count; ++i) {
    if (report.links[i].peer == peer) return &report.links[i];
  }
  return nullptr;
}

std::uint64_t address_claims(const NodeReport& report) {
  return report.stack.drops[static_cast<std::size_t>(DropReason::kArpConflict)] +
         report.stack.drops[static_cast<std::size_t>(DropReason::kNdpConflict)];
}

// A stopped replica compares nothing, so its last findings would never clear.
std::optional<ConsensusCounts::Agreement> agreement_to_report(const ConsensusCounts& consensus) {
  if (!consensus.is_here) return std::nullopt;
  if (consensus.is_stopped) {
    return ConsensusCounts::Agreement{.stop_cause = consensus.agreement.stop_cause};
  }
  return consensus.agreement.is_broken() ? std::optional(consensus.agreement) : std::nullopt;
}

void add_consensus_facts(const NodeReport& report, NodeId self, LocalFacts& facts) {
  const ConsensusCounts& counts = report.consensus;
  if (!counts.is_here) return;
  facts.runs_consensus = true;
  facts.lacks_leader = counts.leader == kNoNode;
  facts.is_removed = counts.members != 0 && !has_node(counts.members, self);
  facts.is_catching_up = is_catching_up(counts, report.time - report.started);
  facts.lags = lags(counts);
  facts.checks_streams = counts.checks_streams;
  facts.consensus_stopped = counts.is_stopped;
  facts.consensus_wants_room = counts.wants_room;
  facts.lost_files = counts.lost_files;
  facts.stop_cause = counts.agreement.stop_cause;
  facts.awaits_history = counts.agreement.awaits_history;
  facts.tables = counts.tables;
  facts.smallest_member = counts.smallest_member;
  facts.streams = counts.streams.health;
  facts.byzantine = counts.byzantine;
  facts.of_other_mode = counts.of_other_mode;
  facts.members = counts.members | counts.byzantine.voters;
}

}  // namespace

ConsensusPart part_in(const ConsensusCounts& consensus) {
  if (!consensus.is_here) return ConsensusPart::kNone;
  if (consensus.is_stopped) return ConsensusPart::kStopped;
  if (consensus.is_drained) return ConsensusPart::kDrained;
  if (consensus.is_leader) return ConsensusPart::kLeader;
  return consensus.is_voter ? ConsensusPart::kFollower : ConsensusPart::kLearner;
}

NodeModel::NodeModel(const NodeConfig& config, Nanos now)
    : config_(config),
      table_(config.local_node.node_id, peers_of(config), now),
      report_(std::make_unique<NodeReport>()),
      ticked_report_(std::make_unique<NodeReport>()),
      applications_(std::make_unique<host::ApplicationsReport>()),
      ticked_applications_(std::make_unique<host::ApplicationsReport>()),
      link_rates_(kNodesMax + 1) {
  known_.away_reason = "not tried yet";
  known_.away_since = now;
  table_.own().record.settings = setting_values(config);
}

void NodeModel::set_config(const NodeConfig& config, std::uint64_t version, Nanos now) {
  config_ = config;
  config_version_ = version;
  table_.set_peers(peers_of(config), now);
  table_.own().record.settings = setting_values(config);
  look_at_dataplane(now);
}

void NodeModel::set_network(NetworkShape shape, std::span<const PartitionEvent> events, Nanos now) {
  known_.network = std::move(shape);
  for (const PartitionEvent& event : events) {
    if (network_events_.size() == kNetworkEventsMax) network_events_.pop_front();
    network_events_.push_back({.what = event, .told = now});
  }
}

// The links of a dataplane that stands still are unknown. The table then has no dataplane.
void NodeModel::look_at_dataplane(Nanos now) {
  still_for_ = known_.attached ? std::max(now - last_moved(), Nanos{}) : Nanos{};
  const std::vector<LinkTime> times = link_times(config_.local_node.node_id, *report_, links());
  table_.on_links(known_.attached && !is_still() ? std::optional(links_up()) : std::nullopt, times,
                  now);
  table_.tick(now);
}

void NodeModel::forget_rates() {
  std::ranges::fill(link_rates_, LinkRates{});
  port_rates_ = {};
  port_silences_ = {};
  card_watch_ = {};
  loop_rates_ = {};
  program_rates_.clear();
  unread_ticks_ = unclaimed_ticks_ = 0;
  consensus_.reset();
  disagreements_.reset();
  unclaimed_per_second_ = 0;
  known_.drops_per_second = 0;
  known_.drop_reason.clear();
}

void NodeModel::on_attached(Nanos now) {
  known_.attached = true;
  known_.away_since = now;
  known_.away_reason.clear();
  // Reports of the previous dataplane.
  has_report_ = has_ticked_ = false;
  *report_ = NodeReport{};
  *applications_ = host::ApplicationsReport{};
  forget_rates();
  look_at_dataplane(now);
}

void NodeModel::on_detached(const std::string& reason, Nanos now) {
  known_.attached = false;
  known_.away_since = now;
  known_.away_reason = reason;
  has_ticked_ = false;
  cards_.clear();
  forget_rates();
  look_at_dataplane(now);
}

void NodeModel::on_reports(const NodeReport& report, const host::ApplicationsReport& applications,
                           Nanos now) {
  *report_ = report;
  const std::span rows = std::span(report_->links).first(report.present_links().size());
  const auto invalid = std::ranges::remove_if(rows, [](const NodeReport::LinkRow& link) {
    return link.peer.value < 1 || link.peer.value > kNodesMax;
  });
  report_->link_count = rows.size() - invalid.size();
  // Users choose these names. JSON and Prometheus need UTF-8, and terminals no control characters.
  for (StateTableUse& use : report_->consensus.tables) {
    use.holder.back() = '\0';
    const std::string name = printable(use.holder.data());
    use.holder = {};
    name.copy(use.holder.data(), use.holder.size() - 1);
  }
  *applications_ = applications;
  has_report_ = true;
  look_at_dataplane(now);
}

std::string NodeModel::dataplane_fault() const {
  if (!known_.attached) return absl::StrCat("no dataplane is attached: ", known_.away_reason);
  if (is_still()) return absl::StrCat("the dataplane ", describe_stillness(still_for_));
  return "";
}

std::span<const NodeReport::LinkRow> NodeModel::links() const {
  return is_live() ? report_->present_links() : std::span<const NodeReport::LinkRow>{};
}

const NodeReport::LinkRow* NodeModel::find_link(NodeId peer) const {
  return is_live() ? find_row(*report_, peer) : nullptr;
}

const PeerConfig* NodeModel::find_peer(NodeId peer) const {
  const auto found = std::ranges::find(config_.cluster_nodes, peer, &PeerConfig::node_id);
  return found == config_.cluster_nodes.end() ? nullptr : &*found;
}

std::uint64_t NodeModel::links_up() const {
  std::uint64_t up = 0;
  for (const NodeReport::LinkRow& link : links()) {
    if (link.state == LinkState::kUp) up |= node_bit(link.peer);
  }
  return up;
}

PeerPlace NodeModel::place_of(const NodeReport::LinkRow& link) const {
  const PeerConfig* const peer = link.is_at_second ? find_peer(link.peer) : nullptr;
  if (peer == nullptr || !peer->second_address) return {.address = link.address, .port = link.port};
  return {.address = *peer->second_address, .port = peer->second_port.value_or(kUdpPortDefault)};
}

std::vector<PeerLink> NodeModel::peer_links() const {
  std::vector<PeerLink> up;
  for (const NodeReport::LinkRow& link : links()) {
    if (link.state == LinkState::kUp) up.push_back({.peer = link.peer, .place = place_of(link)});
  }
  return up;
}

ProgramRates NodeModel::program_rates(std::uint32_t application_id) const {
  const auto found = program_rates_.find(application_id);
  return found == program_rates_.end() ? ProgramRates{} : found->second;
}

void NodeModel::tick_links(Nanos elapsed) {
  const auto is_stalled = [](const NodeReport::LinkRow& link) { return link.has_stalled; };
  unread_ticks_ = std::ranges::any_of(links(), is_stalled) ? unread_ticks_ + 1 : 0;
  for (const NodeReport::LinkRow& link : links()) {
    LinkRates& rates = link_rates_[link.peer.value];
    const NodeReport::LinkRow* before = find_row(*ticked_report_, link.peer);
    rates.traffic = before == nullptr ? TrafficRates{}
                                      : rates_between(counts_of(before->statistics),
                                                      counts_of(link.statistics), elapsed);
    rates.round_trip.tick(link.statistics.round_trip);
    rates.loss.tick({.sent = link.statistics.frames_sent,
                     .lost = link.statistics.frames_lost,
                     .messages_sent = link.statistics.messages_sent,
                     .resent = link.statistics.messages_retransmitted,
                     .needless = link.statistics.messages_resent_needlessly});
    for (std::size_t p = 0; p < kPriorities; ++p) {
      rates.waiting_ticks[p] = waits_for_credit(link, p) ? rates.waiting_ticks[p] + 1 : 0;
    }
    rates.narrow_ticks = has_narrow_path(link) ? rates.narrow_ticks + 1 : 0;
    rates.limited_by = limit_of(link, rates.loss.recent().share());
  }
}

void NodeModel::tick_applications(Nanos elapsed) {
  const std::map<std::uint32_t, ProgramRates> earlier = std::exchange(program_rates_, {});
  for (std::size_t i = 0; i < applications_->count; ++i) {
    const auto& row = applications_->rows[i];
    for (std::size_t k = 0; k < ticked_applications_->count; ++k) {
      const auto& before = ticked_applications_->rows[k];
      if (before.application_id != row.application_id || before.attached != row.attached) continue;
      ProgramRates& rates = program_rates_[row.application_id];
      rates.traffic = rates_between(counts_of(before.counts), counts_of(row.counts), elapsed);
      const auto known = earlier.find(row.application_id);
      // A busy program may also delay messages. It is stuck only if it took none, and slow if it
      // took few.
      const std::uint64_t refused = row.counts.receive_busy - before.counts.receive_busy;
      const std::uint64_t taken = row.counts.messages_received - before.counts.messages_received;
      const ProgramRates last = known == earlier.end() ? ProgramRates{} : known->second;
      if (refused != 0 && taken == 0) rates.unread_ticks = last.unread_ticks + 1;
      if (taken != 0 && taken <= std::min(refused, kFewMessages))
        rates.slow_ticks = last.slow_ticks + 1;
    }
  }
}

void NodeModel::tick_loops(Nanos elapsed) {
  for (std::size_t i = 0; i < report_->present_loops().size(); ++i) {
    const LoopReport& before = ticked_report_->loops[i];
    const LoopReport& after = report_->loops[i];
    loop_rates_[i] = {.busy_share = share_between(before.busy_ns, after.busy_ns, elapsed),
                      .asleep_share = share_between(before.sleep_ns, after.sleep_ns, elapsed),
                      .passes = rate_between(before.passes, after.passes, elapsed)};
  }
}

void NodeModel::tick_drops(Nanos elapsed) {
  const NodeReport& before = *ticked_report_;
  const NodeReport& after = *report_;
  known_.drops_per_second = 0;
  std::uint64_t most = 0;
  const CountsByReason earlier = alarming_drops(before);
  const CountsByReason later = alarming_drops(after);
  for (const auto& [reason, count] : later) {
    const auto known = earlier.find(reason);
    const std::uint64_t was = known == earlier.end() ? 0 : known->second;
    known_.drops_per_second += rate_between(was, count, elapsed);
    if (count >= was && count - was > most) {
      most = count - was;
      known_.drop_reason = reason;
    }
  }
  unclaimed_per_second_ =
      rate_between(before.node.messages_no_receiver, after.node.messages_no_receiver, elapsed);
  unclaimed_ticks_ = unclaimed_per_second_ > 0 ? unclaimed_ticks_ + 1 : 0;
}

// A dataplane that has just started may have heard the other machine before it told us anything.
void NodeModel::look_at_address() {
  const NodeReport& after = *report_;
  const bool is_young = after.time - after.started < PeerBook::kDuplicateLasts;
  const std::uint64_t known = has_ticked_ ? address_claims(*ticked_report_)
                              : is_young  ? 0
                                          : address_claims(after);
  if (address_claims(after) > known) address_claimed_ = after.time;
}

void NodeModel::tick(Nanos now) {
  if (known_.attached) look_at_dataplane(now);
  if (known_.attached && has_report_) {
    const NodeReport& before = *ticked_report_;
    const NodeReport& after = *report_;
    const Nanos elapsed = after.time - before.time;
    if (is_still()) forget_rates();
    if (has_ticked_ && elapsed.count > 0) {
      tick_links(elapsed);
      tick_applications(elapsed);
      tick_ports(elapsed);
      tick_loops(elapsed);
      tick_drops(elapsed);
      consensus_.tick(after.consensus, after.time - after.started, now);
    }
    look_at_address();
    *ticked_report_ = after;
    *ticked_applications_ = *applications_;
    has_ticked_ = true;
    if (!is_still()) {
      update_own_record(now);
      disagreements_.tick(table_,
                          {.election_timeout = config_.consensus.election_timeout(),
                           .is_byzantine = config_.consensus.mode == ConsensusMode::kByzantine,
                           .settings = shared_setting_pointers()},
                          now);
    }
  }
  table_.tick(now);
  const std::optional<ProblemKind> unsynced = verdict(now).unsynced_kind;
  table_.own().record.unsynced = unsynced ? rule_of(*unsynced).name : "";
}

HealthVerdict NodeModel::verdict(Nanos now) const {
  const LocalFacts facts = local_facts();
  return judge_health(find_all_problems(table_, facts, now), table_.self(), facts.members);
}

void NodeModel::update_own_record(Nanos now) {
  NodeEntry& own = table_.own();
  own.told = now;
  own.told_by = own.node;
  own.record.summary = summary(now);
  own.record.card_troubles = card_watch_.mask();
  own.record.silent_paths = silent_peers(silent_paths());
  const ConsensusTrouble figures = trouble();
  const bool has_figures = figures.problems != 0 || figures.arriving_bytes_total != 0;
  own.record.trouble = has_figures ? std::optional(figures) : std::nullopt;
  const bool has_state = is_live() && report_->consensus.streams.health.states != 0;
  own.record.streams = has_state ? report_->consensus.streams.health : StreamHealth{};
  const ConsensusCounts& consensus = report_->consensus;
  own.record.history = {.id = consensus.agreement.history,
                        .is_byzantine = consensus.byzantine.is_on};
  own.record.agreement = agreement_to_report(consensus);
  own.record.lost_files = is_live() ? consensus.lost_files : LostFiles::kNone;
}

ConsensusTrouble NodeModel::trouble() const {
  ConsensusTrouble trouble = consensus_.trouble();
  trouble.silent_voters = table_.voters() & ~links_up() & ~node_bit(table_.self());
  return trouble;
}

Summary NodeModel::summary(Nanos now) const {
  Summary summary;
  summary.node = config_.local_node.node_id;
  summary.config_version = config_version_;
  if (!has_report_) return summary;
  const NodeReport& report = *report_;
  if (!report.are_ports_up() || !member_faults().empty()) summary.problems |= kProblemPortDown;
  if (std::ranges::any_of(port_faults(), &PortFault::is_silent))
    summary.problems |= kProblemPortSilent;
  if (are_buffers_low(report.buffers, report.buffers_free)) summary.problems |= kProblemBuffersLow;
  if (known_.drops_per_second >= 1) summary.problems |= kProblemDropsGrowing;
  if (has_unread()) summary.problems |= kProblemUnread;
  if (!programs_that(&ProgramRates::is_slow).empty()) summary.problems |= kProblemSlowReader;
  if (unclaimed_ticks_ >= 2) summary.problems |= kProblemNoReceiver;
  if (report.consensus.is_here && report.consensus.wants_room) summary.problems |= kProblemNoRoom;
  summary.problems |= consensus_.trouble().problems;
  if (!known_.certificate.is_fine()) summary.problems |= kProblemCertificate;
  summary.drops_per_second = static_cast<std::uint32_t>(std::min(known_.drops_per_second, 4e9));
  summary.applications = static_cast<std::uint32_t>(applications_->count);
  summary.links_up = links_up();
  summary.links_configured = static_cast<std::uint16_t>(report.link_count);
  summary.consensus = part_in(report.consensus);
  LatencyHistogram round_trips;
  for (const NodeReport::LinkRow& link : links()) {
    const LinkRates& rates = link_rates_[link.peer.value];
    summary.messages_sent_per_second += rates.traffic.messages_sent;
    summary.messages_received_per_second += rates.traffic.messages_received;
    // A peer refuses frames for a program that does not read, and reports that itself.
    const auto& peer = table_.at(link.peer).record.summary;
    const bool is_refused = peer && (peer->problems & (kProblemUnread | kProblemSlowReader)) != 0;
    if (link.state == LinkState::kUp && rates.loss.recent().is_much() && !is_refused) {
      summary.problems |= kProblemLoss;
    }
    round_trips.add(rates.round_trip.recent(link.statistics.round_trip));
    if (std::ranges::any_of(rates.waiting_ticks, [](int ticks) { return ticks >= 2; })) {
      summary.links_waiting |= node_bit(link.peer);
    }
  }
  if (round_trips.count() > 0) {
    summary.round_trip_p99 = Nanos{static_cast<std::int64_t>(round_trips.quantile(0.99))};
  }
  summary.uptime = std::max(Nanos{}, now - report.started);
  return summary;
}

// "sink (process 4711) and sink (process 4712)". Names are the programs' own and not unique.
std::string NodeModel::programs_that(bool (ProgramRates::*are_so)() const) const {
  std::string text;
  for (std::size_t i = 0; i < applications_->count; ++i) {
    const auto& row = applications_->rows[i];
    if (!(program_rates(row.application_id).*are_so)()) continue;
    absl::StrAppend(&text, text.empty() ? "" : " and ",
                    std::string(row.name, ::strnlen(row.name, sizeof row.name)), " (process ",
                    row.process_id, ")");
  }
  return text;
}

bool NodeModel::has_unread() const {
  return unread_ticks_ >= 2 || std::ranges::any_of(program_rates_, [](const auto& program) {
           return program.second.is_unread();
         });
}

// Two machines that run a copy of one configuration have one address, too: neither beacons nor
// gossip go between them. But each hears whom the other asks for its neighbours' MAC. Empty: there
// is none.
std::string NodeModel::duplicate_of_address() const {
  if (!address_claimed_ || report_->time - *address_claimed_ >= PeerBook::kDuplicateLasts)
    return "";
  const LocalNodeConfig& own = config_.local_node;
  return absl::StrCat("another live machine has this node's address, ", to_string(own.bind_address),
                      own.bind_address6 ? absl::StrCat(" or ", to_string(*own.bind_address6)) : "",
                      "; fix: stop it if it is a copy of this node, or give one of them another "
                      "/local_node/node_id and bind_address",
                      own.bind_address6 ? " or bind_address6" : "");
}

LocalFacts NodeModel::local_facts() const {
  LocalFacts facts = known_;
  if (is_still()) facts.still_for = still_for_;
  if (std::string duplicate = duplicate_of_address(); !duplicate.empty()) {
    facts.discovery.push_back(std::move(duplicate));
  }
  facts.zone_fault =
      zone_fault(config_, table_, has_report_ ? report_->consensus.voters_without_zone : 0);
  facts.is_starting = !has_report_;
  if (!has_report_) return facts;
  facts.port_up = report_->is_any_port_up();
  facts.port_faults = port_faults();
  facts.port_faults.append_range(member_faults());
  facts.card_troubles = card_watch_.troubles();
  facts.silent_paths = silent_paths();
  facts.port_since = report_->ports_since();
  facts.buffers = report_->buffers;
  facts.buffers_free = report_->buffers_free;
  add_consensus_facts(*report_, table_.self(), facts);
  facts.disagreements = disagreements();
  facts.leaderless_looks = consensus_.leaderless_looks();
  facts.consensus = trouble();
  facts.unread_programs = programs_that(&ProgramRates::is_unread);
  facts.slow_programs = programs_that(&ProgramRates::is_slow);
  facts.unread = has_unread();
  facts.unclaimed_per_second = unclaimed_ticks_ >= 2 ? unclaimed_per_second_ : 0;
  for (const NodeReport::LinkRow& link : links()) {
    LocalFacts::Link fact{
        .peer = link.peer, .up = link.state == LinkState::kUp, .since = link.since};
    fact.is_plain = config_.security.tls_enabled && link.cipher == LinkCipher::kPlain;
    if (link.encrypts_otherwise) {
      fact.refusal = mismatch_with(link.peer, config_.security.tls_enabled);
    } else if (const auto found = no_secret_.find(link.peer); found != no_secret_.end()) {
      fact.refusal = found->second;
    } else if (link.is_peer_outdated) {
      fact.refusal = absl::StrCat("node ", link.peer.value, kOutdatedPeer);
    }
    const LinkRates& rates = link_rates_[link.peer.value];
    if (fact.up) fact.loss = rates.loss.recent();
    if (fact.up && rates.narrow_ticks >= kLooksUntilNarrow) {
      fact.path_frame_bytes = link.path_frame_bytes;
      fact.frame_bytes_max = link.frame_bytes_max;
    }
    for (std::size_t p = 0; p < kPriorities; ++p) {
      if (rates.waiting_ticks[p] < 2 || fact.waiting) continue;
      fact.waiting = true;
      fact.waiting_looks = rates.waiting_ticks[p];
      fact.waiting_messages = link.unresolved[p];
      fact.waiting_priority = static_cast<std::uint32_t>(p);
    }
    facts.links.push_back(fact);
  }
  return facts;
}

}  // namespace ringroad::control
