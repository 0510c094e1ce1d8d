#include "dataplane/core/balance_choice.h"

#include <cmath>
#include <utility>

namespace ringroad {
namespace {

// How fast a latency falls again when requests are quick. It rises at once.
constexpr float kLatencyFall = 1.0f / 16;
// A node that failed is tried again after this time, and after twice the time if it fails again.
constexpr Nanos kPause = seconds(1);
constexpr std::uint32_t kPauseDoublingsMax = 5;
// A node without room is passed over for this time.
constexpr Nanos kFullFor = milliseconds(250);
constexpr Nanos kSessionGeneration = seconds(60);

std::uint64_t mix(std::uint64_t z) {  // splitmix64's last step
  z = (z ^ (z >> 30)) * 0xbf58'476d'1ce4'e5b9;
  z = (z ^ (z >> 27)) * 0x94d0'49bb'1331'11eb;
  return z ^ (z >> 31);
}

// Weighted rendezvous hashing (Thaler and Ravishankar, 1998): if a node comes or goes, no key moves
// between two others.
std::uint32_t rendezvous(std::uint64_t key, std::uint64_t among, const float* weights) {
  std::uint32_t best = 0;
  double least = 0;
  for (std::uint64_t left = among; left != 0; left &= left - 1) {
    const auto node = static_cast<std::uint32_t>(std::countr_zero(left));
    const std::uint64_t drawn = mix(key + node * 0x9e37'79b9'7f4a'7c15);
    const double uniform = (static_cast<double>(drawn >> 12) + 0.5) * 0x1p-52;
    const double cost = -std::log(uniform) / static_cast<double>(weights[node]);
    if (best == 0 || cost < least) {
      best = node + 1;
      least = cost;
    }
  }
  return best;
}

// If most nodes failed for this process, all are used again: too few would be overrun.
std::uint64_t without_avoided(std::uint64_t usable, std::uint64_t avoided) {
  const std::uint64_t left = usable & ~avoided;
  return left != 0 && 2 * std::popcount(left) < std::popcount(usable) ? usable : left;
}

}  // namespace

void BalanceResults::report(std::size_t node, bool success, float latency_ns, float line) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  Node& row = nodes_[node];
  if (success) {
    row.successes.fetch_add(1, kRelaxed);
    row.latency_sum_ns.fetch_add(static_cast<std::uint64_t>(latency_ns), kRelaxed);
    row.line.fetch_add(static_cast<std::uint64_t>(std::lround(line)), kRelaxed);
    const float before = row.latency_ns.load(kRelaxed);
    row.latency_ns.store(
        latency_ns > before ? latency_ns : before + (latency_ns - before) * kLatencyFall, kRelaxed);
    row.failures_in_row.store(0, kRelaxed);
    const std::uint32_t in_row = row.successes_in_row.load(kRelaxed) + 1;
    row.successes_in_row.store(in_row, kRelaxed);
    if (in_row == successes_until_back_.load(kRelaxed)) row.times_out.store(0, kRelaxed);
  } else {
    row.failures.fetch_add(1, kRelaxed);
    row.successes_in_row.store(0, kRelaxed);
    const std::uint32_t in_row = row.failures_in_row.fetch_add(1, kRelaxed) + 1;
    if (in_row >= failures_until_out_.load(kRelaxed) && (avoided() & balance_bit(node)) == 0) {
      avoided_.fetch_or(balance_bit(node), kRelaxed);
      notify();
    }
  }
}

void BalanceResults::give_back(std::size_t node) {
  nodes_[node].returned.fetch_add(1, std::memory_order_relaxed);
  if ((returned() & balance_bit(node)) == 0) {
    returned_.fetch_or(balance_bit(node), std::memory_order_relaxed);
  }
  notify();
}

void BalanceResults::pass_over(std::size_t node, Nanos now) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  nodes_[node].full_until.store((now + kFullFor).count, kRelaxed);
  if (last_full() == balance_bit(node)) return;
  last_full_.store(balance_bit(node), kRelaxed);
  full_.fetch_or(balance_bit(node), kRelaxed);
  notify();
}

void BalanceResults::hear(std::size_t node, std::uint32_t queue_depth, float load) {
  Node& row = nodes_[node];
  row.heard_load.store(load, std::memory_order_relaxed);
  const std::uint64_t count = std::uint64_t{heard(node).count} + 1;
  row.heard.store(count << 32 | queue_depth, std::memory_order_relaxed);
}

void BalanceResults::tick(Nanos now) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  for (std::uint64_t left = avoided(); left != 0; left &= left - 1) {
    const auto node = static_cast<std::size_t>(std::countr_zero(left));
    Node& row = nodes_[node];
    const std::int64_t back_at = row.back_at.load(kRelaxed);
    if (back_at == 0) {
      const std::uint32_t times = row.times_out.fetch_add(1, kRelaxed);
      const auto pause = kPause * (std::int64_t{1} << std::min(times, kPauseDoublingsMax));
      row.back_at.store((now + pause).count, kRelaxed);
    } else if (now.count >= back_at) {
      row.back_at.store(0, kRelaxed);
      // One more failure takes it out again.
      row.failures_in_row.store(failures_until_out_.load(kRelaxed) - 1, kRelaxed);
      avoided_.fetch_and(~balance_bit(node), kRelaxed);
      notify();
    }
  }
  for (std::uint64_t left = full(); left != 0; left &= left - 1) {
    const auto node = static_cast<std::size_t>(std::countr_zero(left));
    if (now.count < nodes_[node].full_until.load(kRelaxed)) continue;
    full_.fetch_and(~balance_bit(node), kRelaxed);
    notify();
  }
  std::int64_t since = generation_since_.load(kRelaxed);
  if (now.count - since < kSessionGeneration.count ||
      !generation_since_.compare_exchange_strong(since, now.count, kRelaxed)) {
    return;
  }
  const std::uint32_t next = 1 - generation_.load(kRelaxed);
  for (std::atomic<std::uint64_t>& word : sessions_[next]) word.store(0, kRelaxed);
  generation_.store(next, kRelaxed);
}

BalanceResults::Totals BalanceResults::totals(std::size_t node) const {
  const Node& row = nodes_[node];
  return {.successes = row.successes.load(std::memory_order_relaxed),
          .failures = row.failures.load(std::memory_order_relaxed),
          .latency_ns = row.latency_sum_ns.load(std::memory_order_relaxed),
          .line = row.line.load(std::memory_order_relaxed)};
}

std::uint32_t BalanceResults::take_returned(std::size_t node, std::uint32_t most) {
  std::atomic<std::uint32_t>& returned = nodes_[node].returned;
  std::uint32_t there = returned.load(std::memory_order_relaxed);
  while (there != 0 && most != 0) {
    const std::uint32_t taken = std::min(there, most);
    if (returned.compare_exchange_weak(there, there - taken, std::memory_order_relaxed)) {
      if (taken == there) returned_.fetch_and(~balance_bit(node), std::memory_order_relaxed);
      return taken;
    }
  }
  return 0;
}

void BalanceCaller::adopt(const BalanceNodes& nodes) {
  // Programs that make a single choice each shall not all begin with the same node.
  if (nodes_.version == 0) cursor_ = random_below(std::max(1u, nodes.schedule_length));
  nodes_ = nodes;
  if (cursor_ >= nodes_.schedule_length) cursor_ = 0;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    per_share_[i] = nodes_.nodes[i].share > 0 ? 1 / nodes_.nodes[i].share : 1;
    // Reports since the last table are newer than this one.
    if (std::exchange(heard_before_[i], heard_[i]) != heard_[i]) continue;
    elsewhere_[i] = std::max(0.0f, nodes_.nodes[i].waiting - static_cast<float>(outstanding_[i]));
    loads_[i] = nodes_.nodes[i].load;
    queueing_ &= ~balance_bit(i);
  }
  unweighed_ = nodes_.known;
  look();
}

void BalanceCaller::look() {
  changes_ = results_.changes();
  hash_candidates_ = hash_candidates(~std::uint64_t{0});
  for (std::uint64_t left = results_.returned(); left != 0; left &= left - 1) {
    const auto node = static_cast<std::size_t>(std::countr_zero(left));
    outstanding_[node] -= results_.take_returned(node, outstanding_[node]);
    on_heard(node);
    unweighed_ |= balance_bit(node);
  }
  look_near();
}

void BalanceCaller::look_near() {
  near_ = without_avoided(nodes_.usable & nodes_.near, results_.avoided()) & ~results_.full();
  const std::uint64_t enough =
      nodes_.near_requests_max * static_cast<std::uint64_t>(std::popcount(near_));
  // Without a limit, and without other nodes, the number does not matter.
  const bool has_limit = enough != 0 && near_ != nodes_.usable;
  // Choices save the count, unless a far node may come back: other threads then need it at once.
  if (enough == 0 || near_ == nodes_.known) near_ = 0;
  near_requests_ = 0;
  for (std::uint64_t left = near_; left != 0; left &= left - 1) {
    near_requests_ += outstanding_[static_cast<std::size_t>(std::countr_zero(left))];
  }
  near_full_ =
      has_limit
          ? static_cast<std::uint32_t>(enough - std::min<std::uint64_t>(enough, near_elsewhere_))
          : ~0u;
  candidates_ = candidates(~std::uint64_t{0});
}

bool BalanceCaller::have_enough(std::uint64_t near) const {
  if (nodes_.near_requests_max == 0) return false;
  if ((near & ~queueing_) == 0) return true;
  std::uint64_t requests = near_elsewhere_;
  for (std::uint64_t left = near; left != 0; left &= left - 1) {
    requests += outstanding_[static_cast<std::size_t>(std::countr_zero(left))];
  }
  return requests >= nodes_.near_requests_max * static_cast<std::uint64_t>(std::popcount(near));
}

void BalanceCaller::weigh(std::size_t node) {
  const float tie = static_cast<float>(draw() >> 8) * 0x1p-24f;
  const float others = 1 + kOthersCount * elsewhere_[node];
  const float service_ns =
      nodes_.nodes[node].service_ns * per_share_[node] * (1 + tie * kExpectedTieRange);
  costs_[node] = {.least = loads_[node] * per_share_[node] + tie * kTieRange,
                  .expected = service_ns * others,
                  .least_step = per_share_[node],
                  .expected_step = service_ns};
  next_[node] = costs_[node].with(outstanding_[node] + 1, node);
  if ((masked_ & balance_bit(node)) != 0) put(node, costs_[node].with(outstanding_[node], node));
}

void BalanceCaller::mask(std::uint64_t among) {
  masked_ = among;
  lowest_.fill(kNoCosts);
  for (std::uint64_t left = among; left != 0; left &= left - 1) {
    const auto node = static_cast<std::size_t>(std::countr_zero(left));
    put(node, costs_[node].with(outstanding_[node], node));
  }
}

std::uint64_t BalanceCaller::candidates(std::uint64_t among) const {
  const std::uint64_t usable = nodes_.usable & among;
  const std::uint64_t full = results_.full();
  const std::uint64_t near = without_avoided(usable & nodes_.near, results_.avoided()) & ~full;
  if (near != 0 && !have_enough(near)) return near;
  const std::uint64_t all = without_avoided(usable, results_.avoided());
  if ((all & ~full) != 0) return all & ~full;
  // None had room. Another one than the last may have some by now.
  const std::uint64_t others = all & ~results_.last_full();
  return others != 0 ? others : all;
}

std::uint64_t BalanceCaller::hash_candidates(std::uint64_t among) const {
  return without_avoided(nodes_.usable & among, results_.avoided());
}

std::uint32_t BalanceCaller::choose(BalanceAlgorithm algorithm, const BalanceFilter& filter,
                                    const BalanceTable& table, const void* key, std::size_t size) {
  const bool is_any = filter.among == ~std::uint64_t{0};
  std::uint64_t among;
  if (algorithm == BalanceAlgorithm::kConsistentHash) {
    among = is_any ? hash_candidates_ : hash_candidates(filter.among);
  } else {
    among = is_any ? candidates_ : candidates(filter.among);
  }
  if (filter.outstanding_max != 0) {
    for (std::uint64_t left = among; left != 0; left &= left - 1) {
      const auto node = static_cast<std::size_t>(std::countr_zero(left));
      if (outstanding_[node] >= filter.outstanding_max) among &= ~balance_bit(node);
    }
  }
  if (filter.weights != nullptr) {
    return take(by_weights(algorithm, filter.weights, hash_key(key, size), among));
  }
  switch (algorithm) {
    case BalanceAlgorithm::kRoundRobin:
      return take(next_scheduled(nodes_, cursor_, among));
    case BalanceAlgorithm::kLeastLoaded:
      return take_lowest(kLeast, among);
    case BalanceAlgorithm::kLatency:
      return take(better_of_two(among));
    case BalanceAlgorithm::kAdaptive:
      return take_lowest(nodes_.uses_model != 0 ? kExpected : kLeast, among);
    case BalanceAlgorithm::kConsistentHash:
      return take(hashed(table, hash_key(key, size), among, filter.among));
  }
  return 0;
}

std::uint32_t BalanceCaller::by_weights(BalanceAlgorithm algorithm, const float* weights,
                                        std::uint64_t key, std::uint64_t among) {
  if (algorithm == BalanceAlgorithm::kConsistentHash) return rendezvous(key, among, weights);
  std::uint32_t best = 0;
  float most = 0, sum = 0;
  for (std::uint64_t left = among; left != 0; left &= left - 1) {
    const auto node = static_cast<std::uint32_t>(std::countr_zero(left));
    float merit = 0;
    switch (algorithm) {
      case BalanceAlgorithm::kRoundRobin:  // smooth, as nginx does it
        sum += weights[node];
        merit = turns_[node] += weights[node];
        break;
      case BalanceAlgorithm::kLeastLoaded:
        merit = -load_cost(node) / weights[node];
        break;
      case BalanceAlgorithm::kLatency:
        merit = -latency_cost(node) / weights[node];
        break;
      default:
        merit = -expected_ns(node) / weights[node];
        break;
    }
    if (best == 0 || merit > most) {
      best = node + 1;
      most = merit;
    }
  }
  if (best != 0 && algorithm == BalanceAlgorithm::kRoundRobin) turns_[best - 1] -= sum;
  return best;
}

std::uint32_t BalanceCaller::hashed_otherwise(const BalanceTable& table, std::uint64_t key,
                                              std::uint32_t place, std::uint32_t id,
                                              std::uint64_t among, std::uint64_t allowed) {
  if (id == 0 && table.version() != nodes_.version) {
    // This thread slept, and the hash has been replaced since.
    BalanceNodes newer;
    if (table.read(newer) && newer.version != nodes_.version) {
      const bool is_any = among == hash_candidates_;
      adopt(newer);
      return hashed(table, key, is_any ? hash_candidates_ : among & hash_candidates_, allowed);
    }
  }
  const std::uint64_t keeping = nodes_.draining & allowed & ~results_.avoided();
  if (id != 0 && (keeping & balance_bit(id - 1)) != 0 && results_.has_session(place)) {
    results_.keep_session(place);
    return id;
  }
  std::array<float, kNodesMax> shares;
  for (std::size_t i = 0; i < kNodesMax; ++i) shares[i] = 1 / per_share_[i];
  return rendezvous(key, among, shares.data());
}

void BalanceCaller::forget_lost(std::size_t node, double average) {
  const auto bound = static_cast<std::uint32_t>(2 * average + 8);
  if (outstanding_[node] <= bound) return;
  outstanding_[node] = static_cast<std::uint32_t>(average);
  unweighed_ |= balance_bit(node);
  look_near();
}

}  // namespace ringroad
