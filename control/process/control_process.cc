// The order of events. The constructor builds all parts and touches nothing; start() takes the
// sockets and spawns its coroutines, and from then on things happen for one of four reasons:
//
//   a second has passed    tick(): counters, rates, is the dataplane as configured, what others are
//                          told, what is logged and told to systemd
//   the channel says so    on_attached() and its kin
//   somebody asks          Methods, which calls refresh() first so that answers are fresh
//   a signal came          stop(), reload(), from main
//
// Members are in the order of their dependence: each gets only members before it.
#include "control/process/control_process.h"

#include <unistd.h>

#include <algorithm>
#include <bit>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/base/wait_for_call.h"
#include "control/state/zones.h"
#include "dataplane/config/kept_rights.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

// Between two tries of a change that the dataplane refused.
constexpr Nanos kReconcilePause = seconds(10);

// Since the start. Until then, the dataplane keeps the links that discovery led to before.
constexpr Nanos kPeersTellWithin = seconds(10);

constexpr Nanos kBalancePause = milliseconds(100);

Balancing::Traffic traffic_of(const NodeModel& state, Nanos now) {
  Balancing::Traffic traffic{.links_up = state.links_up()};
  if (!state.is_live()) return traffic;
  for (std::size_t i = 0; i < state.report().present_loops().size(); ++i) {
    traffic.busy_share =
        std::max(traffic.busy_share, static_cast<float>(state.loop_rates(i).busy_share));
  }
  traffic.messages_per_second =
      static_cast<std::uint64_t>(state.summary(now).messages_received_per_second);
  return traffic;
}

}  // namespace

ControlProcess::ControlProcess(asio::io_context& loop, Options options, Log& log)
    : loop_(loop),
      log_(log),
      version_(std::move(options.version)),
      look_interval_(options.look_interval),
      started_(monotonic_now()),
      audit_(audit_file_of(options.config), options.config.local_node.node_id, log,
             std::uint64_t{options.config.control.audit_rotate_mb} << 20),
      audit_peers_(audit_),
      state_(options.config, started_),
      restart_commands_(
          std::filesystem::path(options.config.control.socket).parent_path().string()),
      channel_(loop,
               {.socket = options.config.host.socket, .node = options.config.local_node.node_id},
               *this),
      stepper_(
          channel_, state_, [this] { return dataplane_fault(); },
          [this](const NodeConfig& config) { return discovery_.with_peers(config); }),
      configuration_(options.config_file, options.config, stepper_, [this] { on_config(); }),
      capture_(loop, channel_),
      trace_(loop, channel_, state_),
      keys_(loop, channel_, log),
      discovery_(
          loop, log,
          {.send =
               [this](const IpAddress& to, std::uint16_t port, std::span<const std::byte> bytes) {
                 return channel_.send_datagram(to, port, bytes);
               },
           .receive = [this](bool on) { channel_.receive_datagrams(on); },
           .credentials = [this] { return keys_.credentials(); },
           .on_change = [this] { take_up_peers(); },
           .files = std::ranges::to<std::vector>(
               side_files(options.config_file, options.config, ".peers"))}),
      gossip_(loop, channel_, state_, log),
      duplicates_(discovery_, log),
      registry_link_(loop, options.config.host.socket),
      registry_(registry_link_),
      services_(loop, registry_link_, options.config.local_node.node_id, log,
                options.config.host.group),
      streams_(loop, registry_link_),
      balancing_(options.config, services_, log),
      keeper_({.loop = loop,
               .state = state_,
               .configuration = configuration_,
               .keys = keys_,
               .joining = joining_,
               .link = registry_link_,
               .worker = worker_,
               .log = log,
               .refresh = [this] { refresh(); }}),
      methods_({.interface = interface_,
                .state = state_,
                .restart_commands = restart_commands_,
                .channel = channel_,
                .configuration = configuration_,
                .services = services_,
                .capture = capture_,
                .trace = trace_,
                .registry = registry_,
                .joining = joining_,
                .balancing = balancing_,
                .process = [this] { return facts(); },
                .refresh = [this] { refresh(); },
                .dataplane_fault = [this] { return dataplane_fault(); },
                .worker = worker_,
                .credentials = [this] { return keys_.credentials(); },
                .discovery = discovery_,
                .keys = keys_,
                .keeper = keeper_}),
      audited_methods_(interface_, methods_, audit_),
      server_(loop,
              {.socket = options.config.control.socket,
               .group = options.config.control.group,
               .limits = {}},
              interface_, audited_methods_, log),
      second_(loop),
      watchdog_(loop),
      balance_(loop),
      told_version_(configuration_.version()),
      partitions_(look_interval_ * 3, log),
      membership_manager_(loop, audited_methods_, state_, log, started_),
      page_(loop, methods_, streams_.figures(), log) {
  discovery_.set_config(options.config);
  take_up_peers();
  keys_.ask_voters_by([this] { return ask_voters(); });
  keys_.on_handshake([this](NodeId peer, const std::string& failure) {
    AuditFields fields = {{"peer", peer.value}, {"result", failure.empty() ? "agreed" : "failed"}};
    if (failure.empty()) fields["group"] = keys_.groups()[peer];
    if (!failure.empty()) fields["reason"] = failure;
    state_.set_groups(keys_.groups());
    audit_.write("handshake", fields);
  });
  refresh();
}

ControlProcess::~ControlProcess() {
  if (is_stopping_) audit_.write("stop");
}

absl::Status ControlProcess::start() {
  if (auto status = server_.start(); !status.ok()) return status;
  const NodeConfig& config = state_.config();
  if (!config.control.remote_listen.empty()) {
    remote_ = std::make_unique<RemoteListener>(
        loop_,
        RemoteListener::Options{.listen = config.control.remote_listen,
                                .cluster = config.cluster_name,
                                .node = config.local_node.node_id,
                                .credentials = [this] { return keys_.remote_credentials(); },
                                .page_json = [this] { return page_.latest(true); }},
        server_, log_);
    if (auto status = remote_->start(); !status.ok()) return status;
    log_.info("remote access", {{"listen", remote_->address()}});
  }
  if (!config.metrics.listen.empty()) {
    if (auto status = serve_metrics(config); !status.ok()) return status;
  }
  asio::co_spawn(loop_, channel_.run(), rethrow);
  asio::co_spawn(loop_, keep_time(), rethrow);
  asio::co_spawn(loop_, registry_link_.run(), rethrow);
  asio::co_spawn(loop_, services_.run(), rethrow);
  asio::co_spawn(loop_, keeper_.run(audited_methods_), rethrow);
  asio::co_spawn(loop_, feed_watchdog(), rethrow);
  balancing_.start();
  asio::co_spawn(loop_, keep_balance(), rethrow);
  log_.info("ready", {{"node", config.local_node.node_id.value},
                      {"socket", config.control.socket},
                      {"config", configuration_.file()}});
  audit_.write("start", {{"cluster", config.cluster_name},
                         {"version", version_},
                         {"process", ::getpid()},
                         {"configuration", told_version_}});
  for (const std::string& warning : zone_warnings(config)) log_.warning(warning);
  service_.ready(service_status());
  return absl::OkStatus();
}

void ControlProcess::stop() {
  if (is_stopping_) return;
  is_stopping_ = true;
  service_.stopping();
  second_.cancel();
  watchdog_.cancel();
  balance_.cancel();
  gossip_.stop();
  keys_.stop();
  keeper_.stop();
  membership_manager_.stop();
  page_.stop();
  channel_.stop();
  services_.stop();
  registry_link_.stop();
  if (remote_ != nullptr) remote_->stop();
  metrics_.reset();
  server_.stop();
}

asio::awaitable<void> ControlProcess::keep_time() {
  Nanos next = monotonic_now();
  while (!is_stopping_) {
    tick();
    // From the one before, so that ticks do not drift; after a stall it begins anew.
    const Nanos now = monotonic_now();
    next = std::max(next + look_interval_, now);
    // Just before a tick of gossip, which would else send the old record, and the new one later.
    co_await wait_for(
        second_,
        next - now + until_beat(std::min(look_interval_, kBalancePause), next) - microseconds(100));
  }
}

asio::awaitable<std::uint64_t> ControlProcess::ask_voters() {
  std::string method = "raft.status";
  nlohmann::json params = nlohmann::json::object();
  const RpcResult result = co_await methods_.call(std::move(method), std::move(params), nullptr);
  std::uint64_t voters = 0;
  if (const auto* status = std::get_if<nlohmann::json>(&result)) {
    for (const auto& id : status->at("voters")) voters |= node_bit(NodeId{id.get<std::uint16_t>()});
  }
  co_return voters;
}

asio::awaitable<void> ControlProcess::feed_watchdog() {
  const auto interval = service_.ping_interval();
  while (interval && !is_stopping_) {
    service_.ping();
    co_await wait_for(watchdog_, *interval);
  }
}

asio::awaitable<void> ControlProcess::keep_balance() {
  while (!is_stopping_) {
    balancing_.read(state_.table(), monotonic_now(), wall_clock_now().count / 1'000'000);
    balancing_.tick(monotonic_now());
    co_await wait_for(balance_, until_beat(kBalancePause, monotonic_now()));
  }
}

// Another cluster on this host may have the default port. The next ports are those of other node
// ids, whose probes must not reach this node, so the kernel then chooses one.
absl::Status ControlProcess::serve_metrics(const NodeConfig& config) {
  const bool is_automatic = config.metrics.listen == MetricsConfig::kAutomatic;
  const std::string listen =
      is_automatic ? default_metrics_listen(config.local_node.node_id) : config.metrics.listen;
  auto metrics = MetricsServer::start(loop_, listen, *this);
  if (is_automatic && absl::IsResourceExhausted(metrics.status())) {
    log_.write(LogLevel::kWarning, "metrics: the default port is taken, so the kernel chooses one",
               {{"taken", listen}});
    metrics = MetricsServer::start(loop_, "127.0.0.1:0", *this);
  }
  if (!metrics.ok()) return metrics.status();
  metrics_ = *std::move(metrics);
  log_.info("metrics", {{"listen", metrics_->address()}});
  return absl::OkStatus();
}

void ControlProcess::tick() {
  refresh();
  const Nanos now = monotonic_now();
  if (state_.is_live()) keys_.set_members(state_.report().consensus.members);
  keys_.tick(state_.table());
  state_.set_secret_problems(keys_.problems());
  state_.known().certificate = keys_.certificate();
  state_.known().certificate.has_issuer_setting =
      !configuration_.running().security.tls_issuer.empty();
  restart_commands_.add_advice(state_.table().self(), state_.known().certificate);
  state_.table().own().record.issuer = keys_.issuer_rank();
  audit_.look_for_move();
  audit_peers_.tick(state_.table(), now);
  if (remote_ != nullptr) remote_->tick(now);
  state_.known().audit_fault = audit_.fault(now);
  state_.tick(now);
  partitions_.tick(state_, now);
  balancing_.set_quorum(state_.network().with_quorum());
  membership_manager_.tick(keeper_.membership(), now);
  maybe_reconcile(now);
  if (state_.is_live()) {
    // Without a leader, this node's list of members may be outdated.
    const ConsensusCounts& consensus = state_.report().consensus;
    const bool is_unsure = consensus.is_here &&
                           (consensus.leader == kNoNode || consensus.behind_for > kInSyncBehindMax);
    discovery_.tick(now, state_.peer_links(),
                    is_unsure ? ~std::uint64_t{0} : consensus.members | consensus.byzantine.voters);
  }
  state_.known().discovery = duplicates_.tick(state_, now);
  publish_own_record(now);
  note_changes();
  update_services();
  streams_.tick(state_.is_live() ? &state_.report().consensus : nullptr, now);
  page_.tick();
  service_.status(service_status());
  service_.ping();  // on a starved machine, a few long turns of the loop can delay the timer's ping
}

void ControlProcess::update_services() {
  const NodeId self = state_.config().local_node.node_id;
  Receivers::Seen receivers{.dataplane = state_.report().started};
  const host::ApplicationsReport& programs = state_.applications();
  for (std::size_t i = 0; i < programs.count; ++i) {
    const host::ApplicationsReport::Row& row = programs.rows[i];
    if (row.binding_count != 0) receivers.processes.insert(row.process_id);
  }
  services_.tick(state_.is_live() && state_.report().consensus.is_here,
                 {.nodes_up = state_.links_up() | node_bit(self),
                  .is_partitioned = state_.network().is_likely(),
                  .receivers = std::move(receivers)});
}

// Reads the latest counters for later questions.
void ControlProcess::refresh() {
  state_.known().required_peers = 0;
  for (const PeerConfig& peer : configuration_.running().cluster_nodes) {
    state_.known().required_peers |= node_bit(peer.node_id);
  }
  auto report = std::make_unique<NodeReport>();
  auto applications = std::make_unique<host::ApplicationsReport>();
  if (channel_.read_report(*report)) {
    if (!channel_.read_applications(*applications)) applications->count = 0;
    state_.on_reports(*report, *applications, monotonic_now());
  }
  if (std::vector<CardReading> cards; channel_.read_cards(cards)) state_.on_cards(std::move(cards));
}

// As it is now, with what mends it.
std::string ControlProcess::dataplane_fault() {
  refresh();
  const std::string fault = state_.dataplane_fault();
  if (fault.empty()) return "";
  const NodeId self = state_.config().local_node.node_id;
  return absl::StrCat(fault,
                      "; fix: ", restart_commands_.restart_command(self, Restart::kDataplane));
}

void ControlProcess::snapshot(MetricsSnapshot& out) {
  refresh();
  const NodeConfig& config = state_.config();
  out.node = config.local_node.node_id;
  out.cluster = config.cluster_name;
  out.name = config.local_node.name;
  out.zone = config.local_node.zone;
  out.version = version_;
  out.plain = !config.security.tls_enabled;
  out.certificate_expiry = state_.known().certificate.expiry;
  out.handshakes = keys_.counts();
  out.discovery = discovery_.counts();
  out.gossip = gossip_.totals();
  out.gossip.events[static_cast<std::size_t>(GossipEventKind::kDuplicate)] = duplicates_.found();
  out.partitions_begun = partitions_.begun();
  out.partitions_ended = partitions_.ended();
  out.nodes_lost = std::popcount(state_.network().lost());
  out.links_cut = state_.network().cuts.size();
  out.lacks_quorum =
      !state_.network().sides.empty() && state_.network().sides.front().quorum == Quorum::kNo;
  out.attached = state_.is_attached();
  out.verdict = state_.verdict(monotonic_now());
  out.has_report = state_.has_report();
  out.report = state_.report();
  out.applications = state_.applications();
  out.cards = state_.cards();
  out.balance = balancing_.counts();
  out.streams = streams_.figures();
  out.control_uptime_seconds = static_cast<double>((monotonic_now() - started_).count) / 1e9;
  out.channel = channel_.counts();
  out.rpc = server_.counts();
  if (remote_ != nullptr) out.rpc.refused += remote_->counts().refused;
}

// Completes the own record. The model, the audit log and both watches have set their fields.
void ControlProcess::publish_own_record(Nanos now) {
  NodeEntry& own = state_.table().own();
  const Balancing::Traffic traffic = traffic_of(state_, now);
  own.record.identity = own_identity(state_.config(), version_);
  own.record.services = static_cast<std::uint16_t>(
      std::ranges::count_if(*services_.services(), [&](const auto& each) {
        return std::ranges::contains(each.second, own.node, &ServiceInstance::node);
      }));
  own.record.load = static_cast<std::uint16_t>(1'000 * traffic.busy_share);
  own.record.clock_seconds = static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(wall_clock_now().count / seconds(1).count, 1, UINT32_MAX));
  own.record.balance = balancing_.measure(traffic);
  gossip_.publish();
}

// Ports and links that came or went since the last look.
void ControlProcess::note_changes() {
  if (!state_.has_report()) return;
  const std::uint64_t links = state_.is_attached() ? state_.links_up() : 0;
  for (const PeerConfig& peer : state_.config().cluster_nodes) {
    const std::uint64_t bit = node_bit(peer.node_id);
    if (((links ^ links_seen_up_) & bit) == 0) continue;
    const bool up = (links & bit) != 0;
    log_.write(up ? LogLevel::kInfo : LogLevel::kWarning, up ? "link up" : "link down",
               {{"node", peer.node_id.value}, {"name", peer.name}});
  }
  links_seen_up_ = links;
  const bool port_up = state_.is_attached() && state_.report().is_any_port_up();
  if (port_up != port_seen_up_) {
    log_.write(port_up ? LogLevel::kInfo : LogLevel::kWarning, port_up ? "port up" : "port down");
  }
  port_seen_up_ = port_up;
}

std::string ControlProcess::service_status() const {
  if (!state_.is_attached()) return absl::StrCat("no dataplane: ", state_.away_reason());
  return absl::StrCat("dataplane ", channel_.dataplane_process(), ", ",
                      std::popcount(state_.links_up()), " of ",
                      state_.config().cluster_nodes.size(), " links up");
}

void ControlProcess::on_attached() {
  state_.on_attached(monotonic_now());
  keys_.on_attached();
  discovery_.on_attached(monotonic_now());
  log_.info("attached to the dataplane", {{"process", channel_.dataplane_process()}});
  const std::string text = channel_.started_config();
  const auto started = parse_config(text, "the dataplane's configuration");
  if (!started.ok() && !text.empty()) log_.warning(std::string(started.status().message()));
  configuration_.on_dataplane(started.ok() ? std::optional(*started) : std::nullopt);
  next_reconcile_ = Nanos{};
  refresh();
  service_.status(service_status());
}

void ControlProcess::on_detached() {
  state_.on_detached(channel_.away_reason(), monotonic_now());
  capture_.on_detached();
  trace_.on_detached();
  if (is_stopping_) return;
  log_.warning("detached from the dataplane", {{"reason", channel_.away_reason()}});
  note_changes();
  refresh();
  service_.status(service_status());
}

void ControlProcess::on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload,
                                Nanos came) {
  if (keys_.on_message(from, type, payload)) return;
  if (type == host::kSystemTrace) return trace_.on_message(from, payload);
  if (type == host::kSystemUnknownSource) {
    return duplicates_.on_unknown_source(from, payload, monotonic_now());
  }
  // A node of a later release may say more than we know.
  if (!gossip_.on_message(from, type, payload, came)) {
    log_.debug("a message that says nothing to us",
               {{"node", from.value}, {"type", type}, {"bytes", payload.size()}});
  }
}

void ControlProcess::on_packet(const host::CapturedPacket& packet,
                               std::span<const std::byte> bytes) {
  if (packet.direction == host::kCaptureTrace) return trace_.on_record(bytes);
  capture_.on_packet(packet, bytes);
}

void ControlProcess::on_datagram(const IpAddress& from, std::uint16_t,
                                 std::span<const std::byte> bytes) {
  discovery_.on_datagram(from, bytes, monotonic_now());
}

void ControlProcess::on_away(const std::string& reason) {
  state_.on_away(reason);
  log_.warning("no dataplane", {{"reason", reason}});
  refresh();
  service_.status(service_status());
}

void ControlProcess::on_config() {
  const NodeConfig& config = configuration_.running();
  discovery_.set_config(config);
  take_up_peers();
  log_.set_level(config.control.log_level);
  log_.set_format(config.control.log_format);
  state_.known().gaps = configuration_.gaps();
  if (configuration_.version() == told_version_) return;
  told_version_ = configuration_.version();
  log_.info("configuration changed", {{"version", told_version_}});
  audit_.write("configuration", {{"version", told_version_}});
}

// The configuration's and the discovered ones. maybe_reconcile() brings them to the dataplane.
void ControlProcess::take_up_peers() {
  const NodeConfig config = discovery_.with_peers(configuration_.running());
  state_.set_config(config, configuration_.version(), monotonic_now());
  keys_.set_config(config);
  balancing_.set_config(config);
}

// Compares the dataplane with the configuration regularly, and not only when it attaches. So they
// agree again after any disturbance.
void ControlProcess::maybe_reconcile(Nanos now) {
  if (!state_.is_attached() || !state_.has_report() || configuration_.is_changing()) return;
  if (now >= send_rights_at_ && channel_.rights() != configuration_.running().rights) {
    send_rights_at_ = kNever;
    asio::co_spawn(loop_, send_rights(), rethrow);
  }
  if (now < next_reconcile_ || state_.report().time <= stepper_.last_taken()) return;
  std::vector<ConfigStep> steps = differences(state_.report(), state_.config());
  if (discovery_.is_on() && now - started_ < kPeersTellWithin) {
    std::erase_if(
        steps, [](const ConfigStep& step) { return step.kind == ConfigStep::Kind::kRemovePeer; });
  }
  if (steps.empty() && !configuration_.has_unmet()) return;
  asio::co_spawn(loop_, reconcile(std::move(steps)), rethrow);
}

// No report shows the dataplane's rules, so they are sent after each attach.
asio::awaitable<void> ControlProcess::send_rights() {
  const absl::Status status = co_await channel_.set_rights(configuration_.running().rights);
  send_rights_at_ = status.ok() ? Nanos{} : monotonic_now() + kReconcilePause;
  if (!status.ok() && !configuration_.running().rights.rules.empty()) {
    log_.warning("setting /rights: " + std::string(status.message()));
  }
}

asio::awaitable<void> ControlProcess::reconcile(std::vector<ConfigStep> steps) {
  for (const ConfigStep& step : steps) {
    log_.info("the dataplane differs from the configuration", {{"mend", step.describe()}});
  }
  co_await configuration_.reconcile(std::move(steps));
  const ConfigGaps& gaps = state_.known().gaps = configuration_.gaps();
  for (const std::string& unmet : gaps.unmet) log_.warning(unmet);
  if (!gaps.unmet.empty()) next_reconcile_ = monotonic_now() + kReconcilePause;
}

void ControlProcess::reload() {
  audit_.look_for_move();
  asio::co_spawn(loop_, read_file_again(), rethrow);
}

asio::awaitable<void> ControlProcess::read_file_again() {
  const RpcResult result = co_await configuration_.reload();
  if (const auto* error = std::get_if<RpcError>(&result)) {
    log_.error(error->message, {{"file", configuration_.file()}});
    for (const std::string& fault : error->faults) log_.error(fault);
    co_return;
  }
  for (const auto& change : std::get<nlohmann::json>(result)["changes"]) {
    log_.info(change["effect"] == "now" ? "changed" : "changes at a restart only",
              {{"pointer", change["pointer"]}, {"restart", change["restart"]}});
  }
}

ProcessFacts ControlProcess::facts() const {
  return {.version = version_,
          .config_file = configuration_.file(),
          .config_version = configuration_.version(),
          .metrics_listen = metrics_ == nullptr ? "" : metrics_->address(),
          .remote_listen = remote_ == nullptr ? "" : remote_->address(),
          .process_id = static_cast<std::uint32_t>(::getpid()),
          .started = started_,
          .dataplane_process = channel_.dataplane_process(),
          .kernels = channel_.kernels()};
}

}  // namespace ringroad::control
