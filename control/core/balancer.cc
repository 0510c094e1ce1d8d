#include "control/core/balancer.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace ringroad::control {
namespace {

// A node that is out comes back after this time; after twice the time if it fails again soon.
constexpr Nanos kOutAtFirst = seconds(2);
constexpr Nanos kOutMax = seconds(60);
// An outlier fails this much more often than the median node, or is this many times slower.
constexpr float kErrorShareApart = 0.2f;
constexpr float kSlowerApart = 8;
constexpr std::uint32_t kTicksApart = 5;
constexpr float kSmoothing = 0.2f;          // of a tick's figures, in averages
constexpr float kServiceSmoothing = 0.08f;  // likewise, of what steers choices
constexpr double kCorrectionMax = 1.4;      // of the model: four times more or less
// Nodes that differ less than this from the median one count as equal (natural logarithm). Most of
// it is chance, and equal nodes share work best by their queues (tests/sim/balance).
constexpr double kServiceNoise = 0.3;
constexpr double kReachHysteresis = 0.15;  // of load
constexpr float kForgetting = 0.02f;       // a tick without results, toward the median

// A server with so many requests on average is busy for this share of the time, and the other way
// round (M/M/1: Kleinrock, Queueing Systems, section 3.2).
double load_of(double requests) { return requests / (1 + requests); }
double requests_at(double load) { return load / (1 - load); }

template <typename Function>
void for_each_index(std::uint64_t mask, Function function) {
  for (; mask != 0; mask &= mask - 1) function(static_cast<std::size_t>(std::countr_zero(mask)));
}

// Between two values in the middle, the lower one counts.
template <typename Value>
Value lower_median(std::vector<Value>& values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>((values.size() - 1) / 2);
  std::ranges::nth_element(values, middle);
  return *middle;
}

}  // namespace

void Balancer::set_members(std::span<const BalanceMember> members) {
  std::uint64_t present = 0;
  for (const BalanceMember& member : members) {
    const std::size_t index = member.id.value - 1u;
    present |= balance_bit(index);
    nodes_[index].zone = member.zone;
  }
  // A node that is configured again later begins anew.
  for_each_index(members_ & ~present, [this](std::size_t index) { nodes_[index] = {}; });
  members_ = present;
}

void Balancer::set_region(NodeId node, const std::string& region) {
  nodes_[node.value - 1u].region = region;
}

void Balancer::set_load(NodeId node, const MachineLoad& load) {
  const auto share = [](float value) {
    return std::isfinite(value) ? std::clamp(value, 0.0f, 1.0f) : 0.0f;
  };
  nodes_[node.value - 1u].load = {.cpu = share(load.cpu),
                                  .memory = share(load.memory),
                                  .network = share(load.network),
                                  .queue_depth = load.queue_depth,
                                  .messages_per_second = load.messages_per_second};
}

void Balancer::set_weight(NodeId node, float weight) {
  nodes_[node.value - 1u].weight = std::clamp(weight, 0.0f, 1.0f);
}

void Balancer::set_draining(NodeId node, bool draining) {
  nodes_[node.value - 1u].draining = draining;
}

void Balancer::tick(std::span<const UserResults> results, Nanos now) {
  const double elapsed = static_cast<double>((now - last_).count) / 1e9;
  last_ = now;
  if (elapsed > 0) add_results(results, elapsed);
  find_outliers();
  for_each_index(members_, [&](std::size_t index) { update_health(index, now); });
  choose_usable();
}

// --- Results -------------------------------------------------------------------------------------

void Balancer::add_results(std::span<const UserResults> results, double elapsed_seconds) {
  for_each_index(members_, [&](std::size_t index) {
    std::vector<double> latencies, lines, waiting, errors;
    std::uint32_t requests = 0, failures_in_row = ~0u, successes = 0;
    bool is_trusted = false;
    for (const UserResults& user : results) {
      const RequestResults& row = user.nodes[index];
      const std::uint32_t count = row.successes + row.failures;
      if (count == 0) continue;
      is_trusted |= user.is_trusted;
      requests += count;
      successes += row.successes;
      failures_in_row = std::min(failures_in_row, row.failures_in_row);
      errors.push_back(static_cast<double>(row.failures) / count);
      waiting.push_back(row.latency_ns / 1e9 / elapsed_seconds);  // Little's law
      if (row.successes == 0) continue;
      latencies.push_back(row.latency_ns / row.successes);
      lines.push_back(row.line / row.successes);
    }
    Node& node = nodes_[index];
    const auto smooth = [](float& average, double latest) {
      average += kSmoothing * (static_cast<float>(latest) - average);
    };
    smooth(node.requests_per_second, requests / elapsed_seconds);
    if (requests == 0 || (errors.size() == 1 && !is_trusted)) {
      smooth(node.waiting, 0);
      return;
    }
    smooth(node.error_share, lower_median(errors));
    node.failures_in_row = failures_in_row;
    node.successes_in_row = failures_in_row == 0 ? node.successes_in_row + successes : 0;
    const double waiting_before = node.waiting;
    const auto users = static_cast<double>(waiting.size());
    const double waiting_now = lower_median(waiting) * users;
    smooth(node.waiting, waiting_now);
    if (latencies.empty()) return;
    const double latency = lower_median(latencies);
    learn(node, latency, latency / std::max(lower_median(lines), 1 + waiting_now), waiting_before);
  });
  const float middle = median_service_ns();
  if (middle == 0) return;
  // Forgets old results, so that a node nobody has tried for long gets requests again.
  for_each_index(members_, [&](std::size_t index) {
    Node& node = nodes_[index];
    if (node.service_ns == 0) node.service_ns = middle;
    if (node.requests_per_second < 1) {
      node.service_ns += kForgetting * (middle - node.service_ns);
      // The model would go on to expect what the last results were a sign of.
      for (const std::size_t recent : {1u, 2u}) node.features[recent] *= 1 - double{kForgetting};
    }
  });
}

// A request leaves as many behind as it found, on average. So the latency, divided by their number,
// is what each of them takes.
void Balancer::learn(Node& node, double latency_ns, double service_ns, double waiting_before) {
  const double service = std::max(1.0, service_ns);
  if (node.service_ns == 0) node.service_ns = static_cast<float>(service);
  const double ratio = std::clamp(std::log(service / node.service_ns), -3.0, 3.0);
  if (node.has_features) model_.learn(node.features, ratio);
  node.latency_ns =
      node.latency_ns == 0
          ? static_cast<float>(latency_ns)
          : node.latency_ns + kSmoothing * (static_cast<float>(latency_ns) - node.latency_ns);
  node.service_ns += kServiceSmoothing * (static_cast<float>(service) - node.service_ns);
  const double queue_change = std::log((1 + node.waiting) / (1 + waiting_before));
  node.features = {1,
                   ratio,
                   std::clamp(queue_change, -2.0, 2.0),
                   node.load.cpu,
                   node.load.memory,
                   node.load.network};
  node.has_features = true;
}

// --- Health --------------------------------------------------------------------------------------

void Balancer::find_outliers() {
  std::vector<float> errors, services;
  for_each_index(usable_, [&](std::size_t index) {
    if (nodes_[index].requests_per_second < 1) return;
    errors.push_back(nodes_[index].error_share);
    services.push_back(nodes_[index].service_ns);
  });
  if (errors.size() < 3) return;  // of two, nobody knows which one differs
  const float error = lower_median(errors) + kErrorShareApart;
  const float service = lower_median(services) * kSlowerApart;
  for_each_index(usable_, [&](std::size_t index) {
    Node& node = nodes_[index];
    const bool is_apart =
        node.requests_per_second >= 1 && (node.error_share > error || node.service_ns > service);
    node.ticks_apart = is_apart ? node.ticks_apart + 1 : 0;
  });
}

void Balancer::put_out(Node& node, Nanos now) {
  // Soon after its last return: for longer.
  const bool is_again = node.out_for.count != 0 && now - node.since < node.out_for * 4;
  node.out_for = is_again ? std::min(node.out_for * 2, kOutMax) : kOutAtFirst;
  node.health = NodeHealth::kOut;
  node.since = now;
  node.ramp = 0;
}

void Balancer::update_health(std::size_t index, Nanos now) {
  Node& node = nodes_[index];
  const bool has_failed = (failed_ & balance_bit(index)) != 0;
  const bool is_suspected = (suspected_ & balance_bit(index)) != 0;
  const auto become = [&](NodeHealth health) {
    node.health = health;
    node.since = now;
    node.failures_in_row = node.successes_in_row = node.ticks_apart = 0;
  };
  if ((linked_ & balance_bit(index)) == 0) {
    if (node.health != NodeHealth::kUnreachable) become(NodeHealth::kUnreachable);
    return;
  }
  if (has_failed) {
    if (node.health != NodeHealth::kOut) put_out(node, now);
    return;
  }
  switch (node.health) {
    case NodeHealth::kUnreachable:
      become(NodeHealth::kReturning);
      break;
    case NodeHealth::kOut:
      if (now - node.since >= node.out_for) {
        become(NodeHealth::kReturning);
        node.error_share = 0;
      }
      break;
    case NodeHealth::kUp:
    case NodeHealth::kReturning:
      if (node.failures_in_row >= (is_suspected ? 1u : options_.failures_until_out) ||
          node.ticks_apart >= kTicksApart) {
        return put_out(node, now);
      }
      break;
  }
  if (node.health != NodeHealth::kReturning) return;
  // At the start all grow together, so none gets less than the others.
  const double grown = options_.slow_start.count == 0
                           ? 1.0
                           : static_cast<double>((now - node.since).count) /
                                 static_cast<double>(options_.slow_start.count);
  node.ramp = static_cast<float>(std::clamp(grown, 1.0 / kWeightSteps, 1.0));
  const bool is_proven =
      node.successes_in_row >= options_.successes_until_back || node.requests_per_second < 1;
  if (node.ramp >= 1 && is_proven) {
    node.health = NodeHealth::kUp;
  }
}

void Balancer::choose_usable() {
  std::uint64_t able = 0, healthy = 0;
  for_each_index(members_ & linked_, [&](std::size_t index) {
    const Node& node = nodes_[index];
    if (node.draining || node.weight <= 0) return;
    able |= balance_bit(index);
    if (node.health != NodeHealth::kOut) healthy |= balance_bit(index);
  });
  const bool are_few = healthy != 0 && 2 * std::popcount(healthy) < std::popcount(able);
  usable_ = are_few ? able : healthy;
  near_ = near_nodes(usable_);
}

std::uint64_t Balancer::near_nodes(std::uint64_t usable) {
  const Node& self = nodes_[self_.value - 1u];
  std::array<std::uint64_t, 3> within{0, 0, usable};
  for_each_index(usable, [&](std::size_t index) {
    if (nodes_[index].zone == self.zone) within[0] |= balance_bit(index);
    if (nodes_[index].region_or_zones() == self.region_or_zones()) within[1] |= balance_bit(index);
  });
  // All requests of this node's programs count, wherever they are: else the near nodes would look
  // idle as soon as others help them.
  double requests = 0;
  for_each_index(usable, [&](std::size_t index) { requests += double{nodes_[index].waiting}; });
  const auto load = [&](std::uint64_t mask) {
    if (mask == 0) return 1.0;
    double sum = 0;
    for_each_index(mask, [&](std::size_t index) { sum += double{nodes_[index].load.combined()}; });
    return std::max(sum / std::popcount(mask), load_of(requests / std::popcount(mask)));
  };
  // It reaches out at the limit, and comes back when the load is well below it.
  for (int reach = 0; reach < 2; ++reach) {
    const double limit = options_.near_load_max - (reach < reach_ ? kReachHysteresis : 0);
    const std::uint64_t nodes = within[static_cast<std::size_t>(reach)];
    if (nodes == 0 || load(nodes) > limit) continue;
    reach_ = reach;
    return nodes;
  }
  reach_ = 2;
  return usable;
}

float Balancer::share_of(std::size_t index) const {
  const Node& node = nodes_[index];
  // Nodes that are out work again only because most are out, and then in full.
  const float ramp = node.health == NodeHealth::kReturning ? node.ramp : 1.0f;
  return (usable_ & balance_bit(index)) != 0 ? node.weight * ramp : 0.0f;
}

// --- What is told of it --------------------------------------------------------------------------

float Balancer::median_service_ns() const {
  std::vector<float> services;
  for_each_index(usable_, [&](std::size_t index) {
    if (nodes_[index].service_ns > 0) services.push_back(nodes_[index].service_ns);
  });
  return services.empty() ? 0 : lower_median(services);
}

// The model's prediction, without small differences from `median_ns`.
double Balancer::expected_service_ns(const Node& node, double median_ns) const {
  const double change = node.has_features ? model_.predict(node.features) : 0.0;
  const double service_ns =
      double{node.service_ns} * std::exp(std::clamp(change, -kCorrectionMax, kCorrectionMax));
  if (service_ns <= 0 || median_ns <= 0) return service_ns;
  const double apart = std::log(service_ns / median_ns);
  return median_ns * std::exp(std::copysign(std::max(0.0, std::abs(apart) - kServiceNoise), apart));
}

void Balancer::fill(BalanceNodes& table) const {
  table.known = members_;
  table.usable = usable_;
  table.near = near_;
  table.with_quorum = with_quorum_ & members_;
  table.draining = 0;
  table.failures_until_out = options_.failures_until_out;
  table.successes_until_back = options_.successes_until_back;
  table.uses_model = model_.is_good() ? 1 : 0;
  // At a load of 1 near nodes are never too busy.
  table.near_requests_max = options_.near_load_max >= 1
                                ? 0
                                : static_cast<std::uint64_t>(std::max(
                                      1L, std::lround(requests_at(options_.near_load_max))));
  NodeWeights shares{};
  const double median_ns = double{median_service_ns()};
  table.nodes = {};
  for_each_index(members_, [&](std::size_t index) {
    const Node& node = nodes_[index];
    shares[index] = share_of(index);
    if (node.draining && (linked_ & balance_bit(index)) != 0) table.draining |= balance_bit(index);
    table.nodes[index] = {.share = shares[index],
                          .load = node.load.combined(),
                          .waiting = node.waiting,
                          .latency_ns = node.latency_ns,
                          .service_ns = static_cast<float>(expected_service_ns(node, median_ns)),
                          .error_share = node.error_share};
  });
  const std::vector<std::uint8_t> schedule = build_schedule(shares);
  std::ranges::copy(schedule, table.schedule.begin());
  table.schedule_length = static_cast<std::uint32_t>(schedule.size());
  std::ranges::transform(model_.weights(), table.model_weights.begin(),
                         [](double weight) { return static_cast<float>(weight); });
  table.model_error = static_cast<float>(model_.error());
  table.error_without_model = static_cast<float>(model_.error_without());
}

NodeWeights Balancer::hash_weights() const {
  NodeWeights weights{};
  for_each_index(members_, [&](std::size_t index) { weights[index] = nodes_[index].weight; });
  return weights;
}

bool Balancer::is_member(NodeId node) const {
  return node.value >= 1 && node.value <= kNodesMax &&
         (members_ & balance_bit(node.value - 1u)) != 0;
}

Balancer::Status Balancer::status(NodeId id) const {
  const std::size_t index = id.value - 1u;
  const Node& node = nodes_[index];
  return {.health = node.health,
          .draining = node.draining,
          .is_near = (near_ & balance_bit(index)) != 0,
          .is_used = (usable_ & balance_bit(index)) != 0,
          .weight = node.weight,
          .share = share_of(index),
          .load = node.load,
          .latency_ns = node.latency_ns,
          .service_ns = node.service_ns,
          .error_share = node.error_share,
          .requests_per_second = node.requests_per_second};
}

}  // namespace ringroad::control
