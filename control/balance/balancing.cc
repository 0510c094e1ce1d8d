#include "control/balance/balancing.h"

#include <algorithm>
#include <utility>

#include "dataplane/host/balance_protocol.h"

namespace ringroad::control {

BalanceOptions balance_options(const BalanceConfig& config) {
  return {.failures_until_out = config.failures,
          .successes_until_back = config.successes,
          .slow_start = milliseconds(config.slow_start_ms),
          .near_load_max = config.near_load_percent / 100.0};
}

Balancing::Balancing(const NodeConfig& config, const ServiceLister& services, Log& log)
    : host_socket_(config.host.socket),
      group_(config.host.group),
      services_(services),
      log_(log),
      balancer_(config.local_node.node_id, balance_options(config.balance)) {
  set_config(config);
}

void Balancing::start() {
  std::string warning;
  const std::string socket = host::balance_socket(host_socket_);
  const absl::Status listening = results_.listen(socket, group_, warning);
  if (!warning.empty()) {
    log_.warning("only our own user's programs can report results", {{"reason", warning}});
  }
  if (!listening.ok()) {
    log_.warning("programs cannot report results", {{"reason", std::string(listening.message())}});
  }
  auto opened = PublishedFile::continue_or_make(host::balance_file(host_socket_), group_,
                                                sizeof(BalanceFile), BalanceFile::bytes_with(0));
  if (!opened.ok()) {
    log_.error("no balancing table", {{"reason", std::string(opened.status().message())}});
    return;
  }
  file_ = *std::move(opened);
  balancer_.services().continue_from(file().services);
  groups_reserved_ = file().services.groups_used();
}

void Balancing::set_config(const NodeConfig& config) {
  std::vector<BalanceMember> members = {{config.local_node.node_id, config.local_node.zone}};
  for (const PeerConfig& peer : config.cluster_nodes) members.push_back({peer.node_id, peer.zone});
  balancer_.set_members(members);
  read_ = {};
  balancer_.set_region(config.local_node.node_id, config.local_node.region);
  news_.region = config.local_node.region;
  balancer_.set_options(balance_options(config.balance));
  apply_orders();
}

void Balancing::tick(Nanos now) {
  results_.poll(balancer_);
  if (auto latest = services_.services(); latest != listed_) {
    listed_ = std::move(latest);
    balancer_.services().set_services(*listed_);
  }
  balancer_.tick(now);
  if (file_ != nullptr) publish();
}

void Balancing::publish() {
  // Built anew only when people changed a weight, or nodes came or went.
  if (const NodeWeights weights = balancer_.hash_weights(); weights != hashed_) {
    hashed_ = weights;
    const std::vector<std::uint8_t> hash = build_hash(weights);
    nodes_->hash_version =
        file().nodes.write_hash(std::span<const std::uint8_t, kHashEntries>{hash});
  }
  publish_services();
  balancer_.fill(*nodes_);
  file().nodes.write(*nodes_);
}

void Balancing::publish_services() {
  const std::uint32_t groups = balancer_.services().groups_used();
  if (groups > groups_reserved_) {
    const std::size_t from = BalanceFile::bytes_with(groups_reserved_);
    const absl::Status space = file_->reserve(from, BalanceFile::bytes_with(groups) - from);
    if (space.ok()) groups_reserved_ = groups;
    if (!std::exchange(lacks_space_, !space.ok()) && !space.ok()) {
      log_.error("new services cannot be balanced", {{"reason", std::string(space.message())}});
    }
  }
  balancer_.services().publish(file().services, groups_reserved_);
}

BalanceNews Balancing::measure(const Traffic& traffic) {
  news_.load = machine_.read();
  news_.load.network = traffic.busy_share;
  news_.load.messages_per_second = traffic.messages_per_second;
  balancer_.set_load(balancer_.self(), news_.load);
  balancer_.set_links(traffic.links_up);
  BalanceNews told{.region = news_.region, .load = news_.load};
  for (std::size_t i = 0, count = 0; i < kNodesMax && count < kOrdersToldMax; ++i) {
    told.orders[next_order_] = news_.orders[next_order_];
    if (told.orders[next_order_].when_ms != 0) ++count;
    next_order_ = (next_order_ + 1) % kNodesMax;
  }
  return told;
}

void Balancing::read(const NodeTable& table, Nanos now, std::int64_t wall_clock_ms) {
  balancer_.set_gossip(table.members_in(MemberState::kFailed),
                       table.members_in(MemberState::kSuspect));
  for (const NodeEntry& entry : table.entries()) {
    const std::optional<BalanceNews>& news = entry.record.balance;
    if (!news || entry.node == table.self()) continue;
    const bool was_read = std::exchange(read_[entry.node.value - 1u], entry.told) == entry.told;
    if (was_read) continue;
    if (balancer_.is_member(entry.node)) {
      balancer_.set_load(entry.node, news->load);
      balancer_.set_region(entry.node, news->region);
    }
    // An order that was refused for its date must not come true when its sender is long gone.
    const bool is_recent = now - entry.told < NodeTable::kFresh;
    if (is_recent && merge(news_.orders, news->orders, wall_clock_ms)) apply_orders();
  }
}

void Balancing::order(NodeId node, float weight, bool draining, std::int64_t wall_clock_ms) {
  next_order_ = node.value - 1u;
  BalanceOrder& order = news_.orders[next_order_];
  order = {.when_ms = std::max(wall_clock_ms, order.when_ms + 1),
           .weight = weight,
           .draining = draining};
  apply_orders();
}

BalanceCounts Balancing::counts() const {
  BalanceCounts counts{.decisions = results_.decisions(),
                       .members = balancer_.members(),
                       .services = balancer_.services().counts()};
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    counts.health[id - 1u] = balancer_.status(NodeId{id}).health;
  }
  return counts;
}

void Balancing::apply_orders() {
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    const BalanceOrder& order = news_.orders[id - 1u];
    balancer_.set_weight(NodeId{id}, order.weight);
    balancer_.set_draining(NodeId{id}, order.draining);
  }
}

}  // namespace ringroad::control
