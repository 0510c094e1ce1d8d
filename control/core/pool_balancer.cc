#include "control/core/pool_balancer.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace ringroad::control {
namespace {

// A member that is out comes back after this time; after twice the time if it fails again soon.
constexpr Nanos kOutAtFirst = seconds(2);
constexpr Nanos kOutMax = seconds(60);
// An outlier fails this much more often than the median member, or is this many times slower.
constexpr float kErrorShareApart = 0.2f;
constexpr float kSlowerApart = 8;
constexpr std::uint32_t kTicksApart = 5;
constexpr float kSmoothing = 0.2f;          // of a tick's figures, in averages
constexpr float kServiceSmoothing = 0.08f;  // likewise, of what steers choices
constexpr double kCorrectionMax = 1.4;      // of the model: four times more or less
// Members that differ less than this from the median one count as equal (natural logarithm). Most
// of it is chance, and equal members share work best by their queues (tests/sim/balance).
constexpr double kServiceNoise = 0.3;
constexpr double kReachHysteresis = 0.15;  // of load
constexpr float kForgetting = 0.02f;       // a tick without results, toward the median
constexpr float kIdle = 0.01f;             // requests, and requests a second

// A server with so many requests on average is busy for this share of the time, and the other way
// round (M/M/1: Kleinrock, Queueing Systems, section 3.2).
double load_of(double requests) { return requests / (1 + requests); }
double requests_at(double load) { return load / (1 - load); }

// Between two values in the middle, the lower one counts.
template <typename Value>
Value lower_median(std::vector<Value>& values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>((values.size() - 1) / 2);
  std::ranges::nth_element(values, middle);
  return *middle;
}

}  // namespace

void PoolBalancer::add(std::size_t index, std::size_t node, std::uint64_t key) {
  if (index >= members_.size()) members_.resize(index + 1);
  members_[index] = {.key = key, .node = node};
  present_ |= balance_bit(index);
}

void PoolBalancer::remove(std::size_t index) {
  for (std::uint64_t* mask : {&present_, &usable_, &near_}) *mask &= ~balance_bit(index);
}

void PoolBalancer::tick(std::span<const UserResults> results, Nanos now, Nanos elapsed,
                        bool has_spare) {
  if (elapsed.count > 0) add_results(results, static_cast<double>(elapsed.count) / 1e9);
  find_outliers();
  for_each_member(present_, [&](std::size_t index) { update_health(index, now, has_spare); });
  choose_usable();
}

bool PoolBalancer::is_settled() const {
  bool is_settled = true;
  for_each_member(present_, [&](std::size_t index) {
    const Member& member = members_[index];
    // A share matters only beside another one.
    const bool grows = member.health == NodeHealth::kReturning && !std::has_single_bit(present_);
    is_settled &= !grows && member.health != NodeHealth::kOut && member.waiting < kIdle &&
                  member.requests_per_second < kIdle;
  });
  return is_settled;
}

std::uint64_t PoolBalancer::members_on(std::uint64_t nodes) const {
  std::uint64_t found = 0;
  for_each_member(present_, [&](std::size_t index) {
    if ((nodes & balance_bit(members_[index].node)) != 0) found |= balance_bit(index);
  });
  return found;
}

// --- Results -------------------------------------------------------------------------------------

void PoolBalancer::add_results(std::span<const UserResults> results, double elapsed_seconds) {
  for_each_member(present_, [&](std::size_t index) {
    std::vector<double> latencies, lines, waiting, errors;
    std::uint32_t requests = 0, failures_in_row = ~0u, successes = 0;
    bool is_trusted = false;
    for (const UserResults& user : results) {
      const RequestResults& row = user.members[index];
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
    Member& member = members_[index];
    const auto smooth = [](float& average, double latest) {
      average += kSmoothing * (static_cast<float>(latest) - average);
    };
    smooth(member.requests_per_second, requests / elapsed_seconds);
    if (requests == 0 || (errors.size() == 1 && !is_trusted)) {
      smooth(member.waiting, 0);
      return;
    }
    smooth(member.error_share, lower_median(errors));
    member.failures_in_row = failures_in_row;
    member.successes_in_row = failures_in_row == 0 ? member.successes_in_row + successes : 0;
    const double waiting_before = member.waiting;
    const auto users = static_cast<double>(waiting.size());
    const double waiting_now = lower_median(waiting) * users;
    smooth(member.waiting, waiting_now);
    if (latencies.empty()) return;
    const double latency = lower_median(latencies);
    learn(member, latency, latency / std::max(lower_median(lines), 1 + waiting_now),
          waiting_before);
  });
  const float middle = median_service_ns();
  if (middle == 0) return;
  // Forgets old results, so that a member nobody has tried for long gets requests again.
  for_each_member(present_, [&](std::size_t index) {
    Member& member = members_[index];
    if (member.service_ns == 0) member.service_ns = middle;
    if (member.requests_per_second < 1) {
      member.service_ns += kForgetting * (middle - member.service_ns);
      // The model would go on to expect what the last results were a sign of.
      for (const std::size_t recent : {1u, 2u}) member.features[recent] *= 1 - double{kForgetting};
    }
  });
}

// A request leaves as many behind as it found, on average. So the latency, divided by their number,
// is what each of them takes.
void PoolBalancer::learn(Member& member, double latency_ns, double service_ns,
                         double waiting_before) {
  const double service = std::max(1.0, service_ns);
  if (member.service_ns == 0) member.service_ns = static_cast<float>(service);
  const double ratio = std::clamp(std::log(service / member.service_ns), -3.0, 3.0);
  if (member.has_features) model_.learn(member.features, ratio);
  member.latency_ns =
      member.latency_ns == 0
          ? static_cast<float>(latency_ns)
          : member.latency_ns + kSmoothing * (static_cast<float>(latency_ns) - member.latency_ns);
  member.service_ns += kServiceSmoothing * (static_cast<float>(service) - member.service_ns);
  const double queue_change = std::log((1 + member.waiting) / (1 + waiting_before));
  member.features = {1,
                     ratio,
                     std::clamp(queue_change, -2.0, 2.0),
                     cluster_.loads[member.node].cpu,
                     cluster_.loads[member.node].memory,
                     cluster_.loads[member.node].network};
  member.has_features = true;
}

// --- Health --------------------------------------------------------------------------------------

void PoolBalancer::find_outliers() {
  std::vector<float> errors, services;
  for_each_member(usable_, [&](std::size_t index) {
    if (members_[index].requests_per_second < 1) return;
    errors.push_back(members_[index].error_share);
    services.push_back(members_[index].service_ns);
  });
  if (errors.size() < 3) return;  // of two, nobody knows which one differs
  const float error = lower_median(errors) + kErrorShareApart;
  const float service = lower_median(services) * kSlowerApart;
  for_each_member(usable_, [&](std::size_t index) {
    Member& member = members_[index];
    const bool is_apart = member.requests_per_second >= 1 &&
                          (member.error_share > error || member.service_ns > service);
    member.ticks_apart = is_apart ? member.ticks_apart + 1 : 0;
  });
}

void PoolBalancer::put_out(Member& member, Nanos now) {
  // Soon after its last return: for longer.
  const bool is_again = member.out_for.count != 0 && now - member.since < member.out_for * 4;
  member.out_for = is_again ? std::min(member.out_for * 2, kOutMax) : kOutAtFirst;
  member.health = NodeHealth::kOut;
  member.since = now;
  member.ramp = 0;
}

void PoolBalancer::update_health(std::size_t index, Nanos now, bool has_spare) {
  Member& member = members_[index];
  const bool has_failed = (cluster_.failed & balance_bit(member.node)) != 0;
  const bool is_suspected = (cluster_.suspected & balance_bit(member.node)) != 0;
  const auto become = [&](NodeHealth health) {
    member.health = health;
    member.since = now;
    member.failures_in_row = member.successes_in_row = member.ticks_apart = 0;
  };
  if ((cluster_.linked & balance_bit(member.node)) == 0) {
    if (member.health != NodeHealth::kUnreachable) become(NodeHealth::kUnreachable);
    return;
  }
  if (has_failed) {
    if (member.health != NodeHealth::kOut) put_out(member, now);
    return;
  }
  switch (member.health) {
    case NodeHealth::kUnreachable:
      become(NodeHealth::kReturning);
      break;
    case NodeHealth::kOut:
      if (now - member.since >= member.out_for) {
        become(NodeHealth::kReturning);
        member.error_share = 0;
      }
      break;
    case NodeHealth::kUp:
    case NodeHealth::kReturning:
      if (member.failures_in_row >= (is_suspected ? 1u : cluster_.options.failures_until_out) ||
          member.ticks_apart >= kTicksApart) {
        const bool is_last =
            kind_ == Kind::kInstances && !has_spare && (healthy() & ~balance_bit(index)) == 0;
        if (!is_last) return put_out(member, now);
      }
      break;
  }
  if (member.health != NodeHealth::kReturning) return;
  // At the start all grow together, so none gets less than the others.
  const double grown = cluster_.options.slow_start.count == 0
                           ? 1.0
                           : static_cast<double>((now - member.since).count) /
                                 static_cast<double>(cluster_.options.slow_start.count);
  member.ramp = static_cast<float>(std::clamp(grown, 1.0 / kWeightSteps, 1.0));
  const bool is_proven = member.successes_in_row >= cluster_.options.successes_until_back ||
                         member.requests_per_second < 1;
  if (member.ramp >= 1 && is_proven) {
    member.health = NodeHealth::kUp;
  }
}

std::uint64_t PoolBalancer::able() const {
  const std::uint64_t failed = kind_ == Kind::kInstances ? cluster_.failed : 0;
  std::uint64_t able = members_on(cluster_.linked & ~cluster_.draining & ~failed);
  for_each_member(able, [&](std::size_t index) {
    if (cluster_.weights[members_[index].node] <= 0) able &= ~balance_bit(index);
  });
  return able;
}

std::uint64_t PoolBalancer::healthy() const {
  std::uint64_t healthy = able();
  for_each_member(healthy, [&](std::size_t index) {
    if (members_[index].health == NodeHealth::kOut) healthy &= ~balance_bit(index);
  });
  return healthy;
}

void PoolBalancer::choose_usable() {
  const std::uint64_t all = able(), good = healthy();
  const bool are_few = 2 * std::popcount(good) < std::popcount(all);
  usable_ = are_few && (good != 0 || kind_ == Kind::kInstances) ? all : good;
  near_ = near_members();
}

std::uint64_t PoolBalancer::near_members() {
  const std::array within = {members_on(cluster_.in_zone) & usable_,
                             members_on(cluster_.in_region) & usable_};
  // All requests of this node's programs count, wherever they are: else the near members would look
  // idle as soon as others help them.
  double requests = 0;
  for_each_member(usable_, [&](std::size_t index) { requests += double{members_[index].waiting}; });
  const auto load = [&](std::uint64_t mask) {
    if (mask == 0) return 1.0;
    double sum = 0;
    for_each_member(mask, [&](std::size_t index) {
      sum += double{cluster_.loads[members_[index].node].combined()};
    });
    return std::max(sum / std::popcount(mask), load_of(requests / std::popcount(mask)));
  };
  // It reaches out at the limit, and comes back when the load is well below it.
  for (int reach = 0; reach < 2; ++reach) {
    const double limit = cluster_.options.near_load_max - (reach < reach_ ? kReachHysteresis : 0);
    const std::uint64_t nodes = within[static_cast<std::size_t>(reach)];
    // Members that are used although they are out must not get all requests.
    if ((nodes & healthy()) == 0 || load(nodes) > limit) continue;
    reach_ = reach;
    return nodes;
  }
  reach_ = 2;
  return usable_;
}

float PoolBalancer::share_of(std::size_t index) const {
  const Member& member = members_[index];
  // Members that are out work again only because most are out, and then in full.
  const float ramp = member.health == NodeHealth::kReturning ? member.ramp : 1.0f;
  return (usable_ & balance_bit(index)) != 0 ? cluster_.weights[member.node] * ramp : 0.0f;
}

// --- What is told of it --------------------------------------------------------------------------

float PoolBalancer::median_service_ns() const {
  std::vector<float> services;
  for_each_member(usable_, [&](std::size_t index) {
    if (members_[index].service_ns > 0) services.push_back(members_[index].service_ns);
  });
  return services.empty() ? 0 : lower_median(services);
}

// The model's prediction, without small differences from `median_ns`.
double PoolBalancer::expected_service_ns(const Member& member, double median_ns) const {
  const double change = member.has_features ? model_.predict(member.features) : 0.0;
  const double service_ns =
      double{member.service_ns} * std::exp(std::clamp(change, -kCorrectionMax, kCorrectionMax));
  if (service_ns <= 0 || median_ns <= 0) return service_ns;
  const double apart = std::log(service_ns / median_ns);
  return median_ns * std::exp(std::copysign(std::max(0.0, std::abs(apart) - kServiceNoise), apart));
}

// The near members get the part of the requests that their shares are of a full one. So a node that
// returns, or has a low weight, does not get all requests for being the only one in its zone.
void PoolBalancer::fill_spill(const NodeWeights& shares, BalancePool& table) const {
  const std::uint64_t others = healthy() & ~near_;
  const std::uint64_t in_region = others & members_on(cluster_.in_region);
  const std::uint64_t spill = in_region != 0 ? in_region : others;
  float near = 0, full = 0;
  for_each_member(near_, [&](std::size_t index) { near += shares[index]; });
  for_each_member(spill, [&](std::size_t index) { full = std::max(full, shares[index]); });
  const long kept = near >= full ? kWeightSteps : std::lround(near / full * float{kWeightSteps});
  table.spill_steps = kWeightSteps - static_cast<std::uint64_t>(std::max(1L, kept));
  table.spill = table.spill_steps != 0 ? spill : 0;
}

void PoolBalancer::fill(BalancePool& table) const {
  table.known = present_;
  table.usable = usable_;
  table.near = near_;
  table.with_quorum = cluster_.with_quorum;
  table.draining = members_on(cluster_.draining & cluster_.linked);
  table.keeps_last = kind_ == Kind::kInstances ? 1 : 0;
  table.failures_until_out = cluster_.options.failures_until_out;
  table.successes_until_back = cluster_.options.successes_until_back;
  table.uses_model = model_.is_good() ? 1 : 0;
  // At a load of 1 near members are never too busy.
  table.near_requests_max =
      cluster_.options.near_load_max >= 1
          ? 0
          : static_cast<std::uint64_t>(
                std::max(1L, std::lround(requests_at(cluster_.options.near_load_max))));
  NodeWeights shares{};
  const double median_ns = double{median_service_ns()};
  for_each_member(present_, [&](std::size_t index) {
    const Member& member = members_[index];
    shares[index] = share_of(index);
    table.rows[index] = {.key = member.key,
                         .weight = cluster_.weights[member.node],
                         .share = shares[index],
                         .load = cluster_.loads[member.node].combined(),
                         .waiting = member.waiting,
                         .latency_ns = member.latency_ns,
                         .service_ns = static_cast<float>(expected_service_ns(member, median_ns))};
  });
  table.rounds = build_rounds(shares);
  fill_spill(shares, table);
  std::ranges::transform(model_.weights(), table.model_weights.begin(),
                         [](double weight) { return static_cast<float>(weight); });
  table.model_error = static_cast<float>(model_.error());
  table.error_without_model = static_cast<float>(model_.error_without());
}

PoolBalancer::Status PoolBalancer::status(std::size_t index) const {
  if ((present_ & balance_bit(index)) == 0) return {};
  const Member& member = members_[index];
  return {.health = member.health,
          .draining = (cluster_.draining & balance_bit(member.node)) != 0,
          .is_near = (near_ & balance_bit(index)) != 0,
          .is_used = (usable_ & balance_bit(index)) != 0,
          .weight = cluster_.weights[member.node],
          .share = share_of(index),
          .load = cluster_.loads[member.node],
          .latency_ns = member.latency_ns,
          .service_ns = member.service_ns,
          .error_share = member.error_share,
          .requests_per_second = member.requests_per_second};
}

}  // namespace ringroad::control
