#include "dataplane/core/balance_choice.h"

#include <cmath>
#include <memory>
#include <new>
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
// A request without a result for this long does not count as under way any more.
constexpr Nanos kLostAfter = seconds(10);
// A longer time is a program's mistake, and would not fit sums.
constexpr std::uint64_t kLatencyMaxNs = 3'600'000'000'000;

std::uint64_t mix(std::uint64_t z) {  // splitmix64's last step
  z = (z ^ (z >> 30)) * 0xbf58'476d'1ce4'e5b9;
  z = (z ^ (z >> 27)) * 0x94d0'49bb'1331'11eb;
  return z ^ (z >> 31);
}

// If most nodes failed for this process, all are used again: too few would be overrun.
std::uint64_t without_avoided(std::uint64_t usable, std::uint64_t avoided) {
  const std::uint64_t left = usable & ~avoided;
  return left != 0 && 2 * std::popcount(left) < std::popcount(usable) ? usable : left;
}

}  // namespace

BalanceResults::~BalanceResults() {
  for (const NearCount* count = near_counts_.load(); count != nullptr;) {
    delete std::exchange(count, count->next);
  }
  delete sessions_.load();
}

BalanceResults::Sessions* BalanceResults::make_sessions() {
  std::unique_ptr<Sessions> made{new (std::nothrow) Sessions{}};
  Sessions* known = nullptr;
  return sessions_.compare_exchange_strong(known, made.get()) ? made.release() : known;
}

void BalanceResults::identify(std::size_t node, std::uint64_t key) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  Node& row = nodes_[node];
  if (row.key.load(kRelaxed) == key || row.key.exchange(key, kRelaxed) == key) return;
  for (std::atomic<std::uint32_t>* count :
       {&row.failures_in_row, &row.successes_in_row, &row.returned, &row.successes, &row.failures,
        &row.times_out}) {
    count->store(0, kRelaxed);
  }
  row.latency_ns.store(0, kRelaxed);
  row.line.store(0, kRelaxed);
  row.latency_told_ns.store(latency_sum_ns(node), kRelaxed);
  row.back_at.store(0, kRelaxed);
  for (std::atomic<std::uint64_t>* mask : {&avoided_, &returned_, &full_}) {
    mask->fetch_and(~balance_bit(node), kRelaxed);
  }
  notify();
}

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
  if ((with_news_.load(kRelaxed) & balance_bit(node)) == 0) {
    with_news_.fetch_or(balance_bit(node), kRelaxed);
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
  Sessions* const sessions = sessions_.load(std::memory_order_acquire);
  if (sessions == nullptr || now.count - since < kSessionGeneration.count ||
      !generation_since_.compare_exchange_strong(since, now.count, kRelaxed)) {
    return;
  }
  const std::uint32_t next = 1 - generation_.load(kRelaxed);
  for (std::atomic<std::uint64_t>& word : (*sessions)[next]) word.store(0, kRelaxed);
  generation_.store(next, kRelaxed);
}

std::uint64_t BalanceResults::take_nodes_with_news() {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  return with_news_.load(kRelaxed) == 0 ? 0 : with_news_.exchange(0, kRelaxed);
}

BalanceResults::News BalanceResults::take_news(std::size_t node) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  Node& row = nodes_[node];
  const std::uint64_t latency = latency_sum_ns(node);
  return {.key = row.key.load(kRelaxed),
          .latency_ns = latency - row.latency_told_ns.exchange(latency, kRelaxed),
          .line = row.line.exchange(0, kRelaxed),
          .successes = row.successes.exchange(0, kRelaxed),
          .failures = row.failures.exchange(0, kRelaxed),
          .failures_in_row = row.failures_in_row.load(kRelaxed)};
}

BalanceResults::NearCount& BalanceResults::join() {
  NearCount* first = near_counts_.load(std::memory_order_acquire);
  for (NearCount* count = first; count != nullptr; count = count->next) {
    if (!count->is_taken.exchange(true, std::memory_order_acquire)) return *count;
  }
  auto* const count = new NearCount{.next = first};
  while (!near_counts_.compare_exchange_weak(count->next, count)) continue;
  return *count;
}

std::uint32_t BalanceResults::near_requests_besides(const NearCount& own, Nanos since) const {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  std::uint32_t requests = 0;
  for (const NearCount* count = near_counts_.load(std::memory_order_acquire); count != nullptr;
       count = count->next) {
    if (count != &own && count->is_taken.load(kRelaxed) && count->at.load(kRelaxed) > since.count) {
      requests += count->requests.load(kRelaxed);
    }
  }
  return requests;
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

BalanceCaller::BalanceCaller(BalanceResults& results, std::uint64_t seed)
    : results_(results),
      near_count_(results.join()),
      random_(static_cast<std::uint32_t>(seed) | 1) {
  lowest_.fill(kNoCosts);
  set_near_requests(0);
}

void BalanceCaller::adopt(const BalancePool& nodes, Nanos now) {
  if (nodes_.version == 0) {
    // Programs that make a single choice each shall not all begin with the same node.
    turns_ = BalanceTurns(static_cast<std::uint8_t>(random_below(kWeightSteps)));
    const std::uint32_t skipped =
        random_below(static_cast<std::uint32_t>(std::popcount(nodes.usable)));
    for (std::uint32_t i = 0; i < skipped; ++i) {
      for (const bool is_spilled : {false, true}) turns_.next(nodes, nodes.usable, is_spilled);
    }
  }
  for_each_member(nodes.known, [&](std::size_t i) {
    const BalanceRow& row = nodes.rows[i];
    if (row.key != nodes_.rows[i].key) {
      outstanding_[i] = 0;
      heard_before_[i] = heard_[i];
    }
    results_.identify(i, row.key);
    per_share_[i] = row.share > 0 ? 1 / row.share : 1;
    // Reports since the last table are newer than this one.
    if (std::exchange(heard_before_[i], heard_[i]) != heard_[i]) return;
    elsewhere_[i] = std::max(0.0f, row.waiting - static_cast<float>(outstanding_[i]));
    loads_[i] = row.load;
    queueing_ &= ~balance_bit(i);
  });
  nodes_ = nodes;
  adopted_at_ = now;
  unweighed_ = nodes_.known;
  results_.set_limits(nodes.failures_until_out, nodes.successes_until_back);
  if (now - forgot_at_ >= kLostAfter) forget_lost(now);
  near_count_.at.store(now.count, std::memory_order_relaxed);
  near_elsewhere_ = results_.near_requests_besides(near_count_, now - kLostAfter);
  look();
}

void BalanceCaller::record(std::size_t node, bool success, std::uint64_t latency_ns) {
  results_.report(node, success, static_cast<float>(std::min(latency_ns, kLatencyMaxNs)),
                  line(node));
}

void BalanceCaller::on_heard(std::size_t node) {
  const BalanceResults::Heard heard = results_.heard(node);
  if (heard.count == heard_[node]) return;
  heard_[node] = heard.count;
  const auto own = static_cast<float>(outstanding_[node]);
  elsewhere_[node] = std::max(static_cast<float>(heard.queue_depth) - own, 0.0f);
  loads_[node] = results_.heard_load(node);
  unweighed_ |= balance_bit(node);
  const bool has_queue = heard.queue_depth >= nodes_.near_requests_max;
  if (has_queue == ((queueing_ & balance_bit(node)) != 0)) return;
  queueing_ ^= balance_bit(node);
  if ((near_ & balance_bit(node)) != 0) look_near();
}

void BalanceCaller::look() {
  changes_ = results_.changes();
  hash_candidates_ = available(kAllMembers);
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
  std::uint32_t requests = 0;
  for_each_member(near_, [&](std::size_t node) { requests += outstanding_[node]; });
  set_near_requests(requests);
  near_full_ =
      has_limit
          ? static_cast<std::uint32_t>(enough - std::min<std::uint64_t>(enough, near_elsewhere_))
          : ~0u;
  candidates_ = candidates(kAllMembers);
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
      nodes_.rows[node].service_ns * per_share_[node] * (1 + tie * kExpectedTieRange);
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
  const std::uint64_t all = available(among);
  if ((all & ~full) != 0) return all & ~full;
  // None had room. Another one than the last may have some by now.
  const std::uint64_t others = all & ~results_.last_full();
  return others != 0 ? others : all;
}

std::uint64_t BalanceCaller::available(std::uint64_t among) const {
  const std::uint64_t usable = nodes_.usable & among;
  const std::uint64_t left = without_avoided(usable, results_.avoided());
  return left == 0 && nodes_.keeps_last != 0 ? usable : left;
}

std::uint64_t BalanceCaller::below_limit(std::uint64_t among, std::uint32_t outstanding_max) const {
  if (outstanding_max == 0) return among;
  for_each_member(among, [&](std::size_t node) {
    if (outstanding_[node] >= outstanding_max) among &= ~balance_bit(node);
  });
  return among;
}

std::uint32_t BalanceCaller::choose(BalanceAlgorithm algorithm, const BalanceFilter& filter) {
  std::uint64_t among = filter.among == kAllMembers ? candidates_ : candidates(filter.among);
  bool is_spilled = false;
  if (nodes_.spill_steps != 0 && (among & ~nodes_.near) == 0 && turns_.spills(nodes_)) {
    const std::uint64_t willing = filter.among & ~results_.avoided() & ~results_.full();
    const std::uint64_t others = below_limit(nodes_.spill & willing, filter.outstanding_max);
    is_spilled = others != 0;
    if (is_spilled) among = others;
  }
  among = below_limit(among, filter.outstanding_max);
  return filter.weights != nullptr ? take(by_weights(algorithm, filter.weights, among))
                                   : choose_among(algorithm, among, is_spilled);
}

std::uint32_t BalanceCaller::consistent_hash(const BalanceTable& table, std::uint64_t key,
                                             const BalanceFilter& filter) {
  const std::uint64_t among = below_limit(available(filter.among), filter.outstanding_max);
  return take(filter.weights != nullptr ? rendezvous(key, among, filter.weights).id
                                        : hashed(table, key, among, filter.among));
}

BalanceBid BalanceCaller::bid(std::uint64_t key, const BalanceFilter& filter) const {
  std::uint64_t among = available(filter.among);
  if (nodes_.draining != 0 && results_.has_session(place_of(key))) {
    among |= nodes_.draining & filter.among & ~results_.avoided();
  }
  return rendezvous(key, below_limit(among, filter.outstanding_max), filter.weights);
}

void BalanceCaller::accept(const BalanceBid& bid, std::uint64_t key) {
  // A key that a draining node would get, but did not, must not count as its session.
  const bool is_displaced =
      nodes_.draining != 0 &&
      rendezvous(key, nodes_.draining & ~balance_bit(bid.id - 1), nullptr).cost < bid.cost;
  if (!is_displaced) results_.keep_session(place_of(key));
  take(bid.id);
}

// Weighted rendezvous hashing (Thaler and Ravishankar, 1998): if a node comes or goes, no key moves
// between two others.
BalanceBid BalanceCaller::rendezvous(std::uint64_t key, std::uint64_t among,
                                     const float* weights) const {
  BalanceBid best;
  for_each_member(among, [&](std::size_t node) {
    const BalanceRow& row = nodes_.rows[node];
    const std::uint64_t drawn = mix(key + (row.key != 0 ? row.key : node * 0x9e37'79b9'7f4a'7c15));
    const double uniform = (static_cast<double>(drawn >> 12) + 0.5) * 0x1p-52;
    const auto weight = static_cast<double>(weights != nullptr ? weights[node] : row.weight);
    if (1 - uniform >= best.cost * weight) return;  // 1 - x <= -log(x)
    const double cost = -std::log(uniform) / weight;
    if (cost < best.cost) best = {static_cast<std::uint32_t>(node) + 1, cost};
  });
  return best;
}

std::uint32_t BalanceCaller::by_weights(BalanceAlgorithm algorithm, const float* weights,
                                        std::uint64_t among) {
  std::uint32_t best = 0;
  float most = 0, sum = 0;
  for (std::uint64_t left = among; left != 0; left &= left - 1) {
    const auto node = static_cast<std::uint32_t>(std::countr_zero(left));
    float merit = 0;
    switch (algorithm) {
      case BalanceAlgorithm::kRoundRobin:  // smooth, as nginx does it
        sum += weights[node];
        merit = credits_[node] += weights[node];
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
  if (best != 0 && algorithm == BalanceAlgorithm::kRoundRobin) credits_[best - 1] -= sum;
  return best;
}

std::uint32_t BalanceCaller::hashed_otherwise(const BalanceTable& table, std::uint64_t key,
                                              std::uint32_t place, std::uint32_t id,
                                              std::uint64_t among, std::uint64_t allowed) {
  if (id == 0 && table.version() != nodes_.version) {
    // This thread slept, and the hash has been replaced since.
    BalancePool newer;
    if (table.read(newer) && newer.version != nodes_.version) {
      const bool is_any = among == hash_candidates_;
      adopt(newer, adopted_at_);
      return hashed(table, key, is_any ? hash_candidates_ : among & hash_candidates_, allowed);
    }
  }
  const std::uint64_t keeping = nodes_.draining & allowed & ~results_.avoided();
  if (id != 0 && (keeping & balance_bit(id - 1)) != 0 && results_.has_session(place)) {
    results_.keep_session(place);
    return id;
  }
  std::array<float, kNodesMax> shares{};
  for_each_member(among, [&](std::size_t node) { shares[node] = 1 / per_share_[node]; });
  return rendezvous(key, among, shares.data()).id;
}

// Little's law: the latencies of a time, divided by it, are the requests under way on average. Many
// more than that were lost.
void BalanceCaller::forget_lost(Nanos now) {
  const auto window = static_cast<double>((now - forgot_at_).count);
  const bool is_first = std::exchange(forgot_at_, now) == Nanos{};
  for_each_member(nodes_.known, [&](std::size_t node) {
    const std::uint64_t latency = results_.latency_sum_ns(node);
    const double average =
        static_cast<double>(latency - std::exchange(latency_before_[node], latency)) / window;
    if (!is_first && outstanding_[node] > 2 * average + 8) {
      outstanding_[node] = static_cast<std::uint32_t>(average);
    }
  });
}

}  // namespace ringroad
