// Choosing a member of a pool by a balancing table and by what the caller has seen itself. Pure:
// time, chance and the table are handed in. A member is a node, or an instance of a service. Here
// both are called nodes: `node` is an index in the pool, and an id is that index plus 1.
//
//   BalanceResults  what a process learned from its requests: latencies, nodes that fail, sessions.
//                   Its threads share it. All members are atomic, and a lost update does no harm.
//   BalanceCaller   one thread's copy of the pool, its requests under way, and the five choices
//
// A choice changes memory of its own thread only, so threads do not slow each other down.
#pragma once

#include <nmmintrin.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>

#include "dataplane/base/balance_table.h"
#include "dataplane/base/ids.h"

namespace ringroad {

enum class BalanceAlgorithm : std::uint8_t {  // in the order of kBalanceAlgorithmNames
  kRoundRobin,
  kLeastLoaded,
  kLatency,
  kAdaptive,
  kConsistentHash,
};

class BalanceResults {
 public:
  // What control has not been told of a node yet.
  struct News {
    std::uint64_t key = 0;
    std::uint64_t latency_ns = 0;  // of the successes together
    std::uint64_t line = 0;  // requests that they left behind at the node, themselves included
    std::uint32_t successes = 0, failures = 0;
    std::uint32_t failures_in_row = 0;  // up to now
  };
  // A thread's requests at near nodes. Only that thread writes it.
  struct alignas(kCacheLineBytes) NearCount {
    std::atomic<std::uint32_t> requests{0};
    std::atomic<std::int64_t> at{0};  // when the thread last took a table
    std::atomic<bool> is_taken{true};
    NearCount* next = nullptr;
  };
  // A program's own knowledge of a node, for instance from a reply.
  struct Heard {
    std::uint32_t count = 0;  // 0: nothing yet
    std::uint32_t queue_depth = 0;
  };

  BalanceResults() = default;
  ~BalanceResults();
  BalanceResults(const BalanceResults&) = delete;
  BalanceResults& operator=(const BalanceResults&) = delete;

  // If the node had another key, it is another instance now, and its results are forgotten.
  void identify(std::size_t node, std::uint64_t key);

  // The end of a request. `line`: requests at the node now, this one included, as far as is known.
  void report(std::size_t node, bool success, float latency_ns, float line);
  // The request was another thread's.
  void give_back(std::size_t node);
  // The node had no room for a request. Others are preferred for a moment.
  void pass_over(std::size_t node, Nanos now);
  void hear(std::size_t node, std::uint32_t queue_depth, float load);
  Heard heard(std::size_t node) const {
    const std::uint64_t word = nodes_[node].heard.load(std::memory_order_relaxed);
    return {static_cast<std::uint32_t>(word >> 32), static_cast<std::uint32_t>(word)};
  }
  float heard_load(std::size_t node) const {
    return nodes_[node].heard_load.load(std::memory_order_relaxed);
  }

  // Now and then, from any thread: nodes that failed may be tried again after a pause.
  void tick(Nanos now);
  void set_limits(std::uint32_t failures_until_out, std::uint32_t successes_until_back) {
    failures_until_out_.store(failures_until_out, std::memory_order_relaxed);
    successes_until_back_.store(successes_until_back, std::memory_order_relaxed);
  }

  // All callers look() before their next choice.
  void notify() { changes_.fetch_add(1, std::memory_order_release); }
  std::uint32_t changes() const { return changes_.load(std::memory_order_acquire); }
  // Nodes that fail for this process, whatever others see.
  std::uint64_t avoided() const { return avoided_.load(std::memory_order_relaxed); }
  // Nodes that had no room a moment ago, and the latest of them.
  std::uint64_t full() const { return full_.load(std::memory_order_relaxed); }
  std::uint64_t last_full() const { return full() & last_full_.load(std::memory_order_relaxed); }
  float latency_ns(std::size_t node) const {
    return nodes_[node].latency_ns.load(std::memory_order_relaxed);
  }
  // Of all successes.
  std::uint64_t latency_sum_ns(std::size_t node) const {
    return nodes_[node].latency_sum_ns.load(std::memory_order_relaxed);
  }
  // For one thread at a time: the nodes that have news, and then the news of each.
  std::uint64_t take_nodes_with_news();
  News take_news(std::size_t node);

  // A count for a new thread, which clears `is_taken` at its end. May allocate.
  NearCount& join();
  // The counts of the other threads that have taken a table after `since`.
  std::uint32_t near_requests_besides(const NearCount& own, Nanos since) const;

  // Nodes for which a thread reported results of another thread's requests.
  std::uint64_t returned() const { return returned_.load(std::memory_order_relaxed); }
  // Takes the ends of up to `most` of these requests.
  std::uint32_t take_returned(std::size_t node, std::uint32_t most);

  // A session is a place of the hash that was used in the last minute or two.
  bool has_session(std::uint32_t place) const {
    const Sessions* const sessions = sessions_.load(std::memory_order_acquire);
    if (sessions == nullptr) return false;
    const std::uint64_t word = (*sessions)[0][place / 64].load(std::memory_order_relaxed) |
                               (*sessions)[1][place / 64].load(std::memory_order_relaxed);
    return (word >> place % 64 & 1) != 0;
  }
  // The first call allocates.
  void keep_session(std::uint32_t place) {
    Sessions* sessions = sessions_.load(std::memory_order_acquire);
    if (sessions == nullptr) [[unlikely]]
      sessions = make_sessions();
    if (sessions == nullptr) [[unlikely]]
      return;
    std::atomic<std::uint64_t>& word =
        (*sessions)[generation_.load(std::memory_order_relaxed)][place / 64];
    const std::uint64_t bit = std::uint64_t{1} << place % 64;
    if ((word.load(std::memory_order_relaxed) & bit) == 0) {
      word.fetch_or(bit, std::memory_order_relaxed);
    }
  }

 private:
  using Sessions = std::array<std::array<std::atomic<std::uint64_t>, kHashEntries / 64 + 1>, 2>;
  Sessions* make_sessions();  // null: there is no memory

  struct alignas(kCacheLineBytes) Node {
    std::atomic<float> latency_ns{0};
    std::atomic<std::uint32_t> failures_in_row{0}, successes_in_row{0}, returned{0};
    std::atomic<std::uint64_t> heard{0};  // a Heard
    std::atomic<float> heard_load{0};
    std::atomic<std::uint32_t> successes{0}, failures{0};  // since take_news(), as is `line`
    std::atomic<std::uint64_t> key{0}, line{0}, latency_sum_ns{0}, latency_told_ns{0};
    std::atomic<std::int64_t> back_at{0};  // 0: not decided yet
    std::atomic<std::uint32_t> times_out{0};
    std::atomic<std::int64_t> full_until{0};
  };

  alignas(kCacheLineBytes) std::atomic<std::uint32_t> changes_{0};
  std::atomic<std::uint64_t> avoided_{0}, returned_{0}, full_{0}, last_full_{0}, with_news_{0};
  std::atomic<NearCount*> near_counts_{nullptr};  // a list that only grows
  std::atomic<std::uint32_t> failures_until_out_{3}, successes_until_back_{5};
  std::atomic<std::uint32_t> generation_{0};
  std::atomic<std::int64_t> generation_since_{0};
  std::atomic<Sessions*> sessions_{nullptr};
  std::array<Node, kNodesMax> nodes_;
};

// Which nodes a choice may take. The defaults take any.
struct BalanceFilter {
  std::uint64_t among = kAllMembers;
  // No node that has this many requests of this thread already; 0: no limit.
  std::uint32_t outstanding_max = 0;
  // The caller's own, of all 64 nodes, above 0; null: those of the table.
  const float* weights = nullptr;
};

// The node that a key prefers, by weighted rendezvous hashing. `cost` compares it with those of
// other pools.
struct BalanceBid {
  std::uint32_t id = 0;
  double cost = std::numeric_limits<double>::infinity();
};

class BalanceCaller {
 public:
  BalanceCaller(BalanceResults& results, std::uint64_t seed);
  ~BalanceCaller() { near_count_.is_taken.store(false, std::memory_order_release); }
  BalanceCaller(const BalanceCaller&) = delete;
  BalanceCaller& operator=(const BalanceCaller&) = delete;

  // False: adopt() the table's nodes first, or look() if only `results` changed.
  bool has_version(std::uint64_t version) const { return nodes_.version == version; }
  bool is_fresh() const { return changes_ == results_.changes(); }
  void adopt(const BalancePool& nodes, Nanos now);
  void look();
  const BalancePool& nodes() const { return nodes_; }
  BalanceResults& results() const { return results_; }

  // Each returns a node's id and counts a request under way there, or returns 0: no node is left.
  std::uint32_t choose(BalanceAlgorithm algorithm) {  // not by a key
    if (nodes_.spill_steps != 0) [[unlikely]]
      return choose(algorithm, {});
    return choose_among(algorithm, candidates_, false);
  }
  std::uint32_t choose(BalanceAlgorithm algorithm, const BalanceFilter& filter);
  // By a key, in the pool of the cluster's nodes.
  std::uint32_t consistent_hash(const BalanceTable& table, std::uint64_t key) {
    return take(hashed(table, key, hash_candidates_));
  }
  std::uint32_t consistent_hash(const BalanceTable& table, std::uint64_t key,
                                const BalanceFilter& filter);
  // By a key, in a pool of instances. Counts nothing until the bid is accepted.
  BalanceBid bid(std::uint64_t key, const BalanceFilter& filter) const;
  void accept(const BalanceBid& bid, std::uint64_t key);

  // The end of a request that was counted. False: this thread has none under way there.
  bool end(std::size_t node) {
    if (outstanding_[node] == 0) return false;
    --outstanding_[node];
    unweighed_ |= balance_bit(node);
    if ((near_ & balance_bit(node)) == 0) return true;
    set_near_requests(near_requests_ - 1);
    if (near_requests_ + 1 == near_full_) look_near();
    return true;
  }
  // Each ends a request, which another thread may have chosen.
  void release(std::size_t node) {
    if (!end(node)) results_.give_back(node);
  }
  void report(std::size_t node, bool success, std::uint64_t latency_ns) {
    release(node);
    record(node, success, latency_ns);
  }
  // The request was not made. Other nodes are preferred for a moment.
  void take_back(std::size_t node, Nanos now) {
    release(node);
    results_.pass_over(node, now);
  }
  // The result of a request that no thread has counted.
  void record(std::size_t node, bool success, std::uint64_t latency_ns);
  void hear(std::size_t node, std::uint32_t queue_depth, float load) {
    results_.hear(node, queue_depth, load);
    on_heard(node);
  }

  std::uint32_t outstanding(std::size_t node) const { return outstanding_[node]; }
  std::uint64_t candidates() const { return candidates_; }
  // The nodes that a filter leaves, by the same rules: near nodes alone, until they have requests
  // enough. Nodes without room come last.
  std::uint64_t candidates(std::uint64_t among) const;
  // Near or not: a key has one node, wherever its callers are.
  std::uint64_t available(std::uint64_t among) const;
  // The lower, the sooner it is chosen: in requests, in nanoseconds, and in nanoseconds.
  float load_cost(std::size_t node) const {
    return (static_cast<float>(outstanding_[node]) + loads_[node]) * per_share_[node];
  }
  float expected_ns(std::size_t node) const {
    const float requests =
        1 + static_cast<float>(outstanding_[node]) + kOthersCount * elsewhere_[node];
    return nodes_.rows[node].service_ns * requests * per_share_[node];
  }
  // Requests at the node if one more goes there.
  float line(std::size_t node) const {
    return 1 + static_cast<float>(outstanding_[node]) + elsewhere_[node];
  }
  float latency_cost(std::size_t node) const {
    const float own = results_.latency_ns(node);
    return (own > 0 ? own : nodes_.rows[node].latency_ns) *
           (1 + static_cast<float>(outstanding_[node])) * per_share_[node];
  }

  static std::uint64_t hash_key(const void* key, std::size_t size);

 private:
  // A node's costs by load_cost() and by expected_ns(), as the halves of a word. Each has the bits
  // of a float, which sort alike. The lowest of them are the node's index instead.
  enum Half : std::uint8_t { kLeast = 0, kExpected = 32 };
  static constexpr std::uint64_t kNoCosts = ~std::uint64_t{0};
  // Both costs grow by as much with each request under way.
  struct Costs {
    float least = 0, expected = 0;
    float least_step = 0, expected_step = 0;

    std::uint64_t with(std::uint32_t requests, std::size_t node) const;
  };

  std::uint32_t choose_among(BalanceAlgorithm algorithm, std::uint64_t among, bool is_spilled) {
    switch (algorithm) {
      case BalanceAlgorithm::kRoundRobin:
        return take(turns_.next(nodes_, among, is_spilled));
      case BalanceAlgorithm::kLatency:
        return take(better_of_two(among));
      case BalanceAlgorithm::kAdaptive:
        return take_lowest(nodes_.uses_model != 0 ? kExpected : kLeast, among);
      default:
        return take_lowest(kLeast, among);
    }
  }
  std::uint64_t below_limit(std::uint64_t among, std::uint32_t outstanding_max) const;
  void on_heard(std::size_t node);
  void forget_lost(Nanos now);
  void set_near_requests(std::uint32_t requests) {
    near_requests_ = requests;
    near_count_.requests.store(requests, std::memory_order_relaxed);
  }
  std::uint32_t take(std::uint32_t id) {
    if (id == 0) return 0;
    ++outstanding_[id - 1];
    unweighed_ |= balance_bit(id - 1);
    count_near(id - 1);
    return id;
  }
  void count_near(std::size_t node) {
    if ((near_ & balance_bit(node)) == 0) [[likely]]
      return;
    set_near_requests(near_requests_ + 1);
    if (near_requests_ == near_full_) look_near();
  }
  void look_near();
  bool have_enough(std::uint64_t near) const;
  void weigh(std::size_t node);
  void put(std::size_t node, std::uint64_t costs);
  // take() of the node with the lowest cost.
  std::uint32_t take_lowest(Half half, std::uint64_t among);
  void mask(std::uint64_t among);

  std::uint32_t better_of_two(std::uint64_t among);
  // `allowed` may have draining nodes, which `among` has not.
  std::uint32_t hashed(const BalanceTable& table, std::uint64_t key, std::uint64_t among,
                       std::uint64_t allowed = kAllMembers);
  std::uint32_t by_weights(BalanceAlgorithm algorithm, const float* weights, std::uint64_t among);
  // Without weights, by those of the pool.
  BalanceBid rendezvous(std::uint64_t key, std::uint64_t among, const float* weights) const;
  static std::uint32_t place_of(std::uint64_t key) {
    return static_cast<std::uint32_t>((key >> 32) * kHashEntries >> 32);
  }
  // The key's node takes no new work, or is not allowed.
  std::uint32_t hashed_otherwise(const BalanceTable& table, std::uint64_t key, std::uint32_t place,
                                 std::uint32_t id, std::uint64_t among, std::uint64_t allowed);

  std::uint32_t draw() {  // xorshift32 (Marsaglia, 2003)
    random_ ^= random_ << 13;
    random_ ^= random_ >> 17;
    random_ ^= random_ << 5;
    return random_;
  }
  std::uint32_t random_below(std::uint32_t bound) {
    return static_cast<std::uint32_t>(std::uint64_t{draw()} * bound >> 32);
  }

  // Costs that differ by less than this count as equal, and chance decides.
  static constexpr float kTieRange = 0.25f, kExpectedTieRange = 0.15f;
  // Other callers' requests are known a little late, and all callers know the same. If they counted
  // in full, all would go to the same node (tests/sim/balance).
  static constexpr float kOthersCount = 0.3f;

  BalanceResults& results_;
  BalanceResults::NearCount& near_count_;
  std::uint32_t random_;
  std::uint32_t changes_ = 0;
  BalanceTurns turns_;
  std::uint64_t candidates_ = 0, hash_candidates_ = 0;
  std::uint64_t near_ = 0;  // the near nodes, while a limit may send requests past them
  // This thread's requests there, their number from which on all nodes are candidates, and those of
  // the other threads. They are not counted without a limit, or where all nodes are near.
  std::uint32_t near_requests_ = 0, near_full_ = ~0u, near_elsewhere_ = 0;
  std::uint64_t queueing_ = 0;  // nodes that were heard to have requests enough, of all callers
  std::uint64_t masked_ = 0;    // the nodes in lowest_
  std::uint64_t listed_ = 0;    // what members_ holds
  std::uint32_t member_count_ = 0;
  std::uint64_t unweighed_ = 0;  // nodes whose costs have changed since they were computed
  // A tournament: behind the first kNodesMax come the nodes' costs, and [i] has the lower ones of
  // [2 * i] and [2 * i + 1]. So a choice reads [1], and changes six pairs.
  std::array<std::uint64_t, 2 * kNodesMax> lowest_;
  std::array<std::uint64_t, kNodesMax> next_{};  // costs with one more request, computed ahead
  std::array<Costs, kNodesMax> costs_{};
  std::array<std::uint8_t, kNodesMax> members_{};
  std::array<std::uint32_t, kNodesMax> outstanding_{};
  std::array<float, kNodesMax> per_share_{};  // 1 / share, or 1 without any
  std::array<float, kNodesMax> loads_{};      // as heard since the last table, or of the table
  std::array<float, kNodesMax> elsewhere_{};  // requests of other callers, likewise
  std::array<std::uint32_t, kNodesMax> heard_{}, heard_before_{};
  std::array<float, kNodesMax> credits_{};  // round robin with the caller's own weights
  Nanos adopted_at_, forgot_at_;
  std::array<std::uint64_t, kNodesMax> latency_before_{};  // the sums at `forgot_at_`
  BalancePool nodes_;
};

// --- The choices, inline: each takes a few nanoseconds ------------------------------------------

inline std::uint64_t BalanceCaller::Costs::with(std::uint32_t requests, std::size_t node) const {
  constexpr std::uint64_t kBoth = 0x1'0000'0001, kIndexBits = kNodesMax - 1;
  const auto bits = [](float cost) { return std::uint64_t{std::bit_cast<std::uint32_t>(cost)}; };
  const auto count = static_cast<float>(requests);
  const std::uint64_t both =
      bits(least + least_step * count) | bits(expected + expected_step * count) << kExpected;
  return (both & ~(kIndexBits * kBoth)) | node * kBoth;
}

inline void BalanceCaller::put(std::size_t node, std::uint64_t costs) {
  const auto pair = [](std::uint64_t word) {
    return _mm_cvtsi64_si128(static_cast<long long>(word));
  };
  std::size_t at = kNodesMax + node;
  lowest_[at] = costs;
  __m128i lowest = pair(costs);
#pragma GCC unroll 6
  for (int level = std::countr_zero(kNodesMax); level > 0; --level, at /= 2) {
    lowest = _mm_min_epu32(lowest, pair(lowest_[at ^ 1]));
    lowest_[at / 2] = static_cast<std::uint64_t>(_mm_cvtsi128_si64(lowest));
  }
}

inline std::uint32_t BalanceCaller::take_lowest(Half half, std::uint64_t among) {
  for (; unweighed_ != 0; unweighed_ &= unweighed_ - 1) {
    weigh(static_cast<std::size_t>(std::countr_zero(unweighed_)));
  }
  if (among != masked_) [[unlikely]]
    mask(among);
  const auto found = static_cast<std::uint32_t>(lowest_[1] >> half);
  if (found == static_cast<std::uint32_t>(kNoCosts)) return 0;
  const std::size_t node = found % kNodesMax;
  put(node, next_[node]);
  next_[node] = costs_[node].with(++outstanding_[node] + 1, node);
  count_near(node);
  return static_cast<std::uint32_t>(node) + 1;
}

inline std::uint32_t BalanceCaller::better_of_two(std::uint64_t among) {
  if (among != listed_) {
    listed_ = among;
    member_count_ = 0;
    for (std::uint64_t left = among; left != 0; left &= left - 1) {
      members_[member_count_++] = static_cast<std::uint8_t>(std::countr_zero(left));
    }
  }
  if (member_count_ == 0) return 0;
  // Two different ones, if there are two. The remainder of the first draw is used for the second.
  const std::uint64_t drawn = std::uint64_t{draw()} * member_count_;
  const auto first = static_cast<std::uint32_t>(drawn >> 32);
  const std::uint64_t rest = drawn & 0xffff'ffff;
  const std::uint32_t step =
      member_count_ > 1 ? 1 + static_cast<std::uint32_t>(rest * (member_count_ - 1) >> 32) : 0;
  const std::uint32_t second = first + step;
  const std::uint32_t a = members_[first];
  const std::uint32_t b = members_[second < member_count_ ? second : second - member_count_];
  // Without a branch, which would be foreseen half of the time.
  const std::uint32_t is_b = latency_cost(b) < latency_cost(a) ? 1 : 0;
  return (a ^ ((a ^ b) & (0 - is_b))) + 1;
}

inline std::uint64_t BalanceCaller::hash_key(const void* key, std::size_t size) {
  const auto* at = static_cast<const std::byte*>(key);
  std::uint64_t crc = size, word = 0;
  for (; size >= 8; size -= 8, at += 8) {
    std::memcpy(&word, at, 8);
    crc = _mm_crc32_u64(crc, word);
  }
  if (size > 0) {
    for (word = 0; size > 0; --size) word = word << 8 | static_cast<std::uint64_t>(at[size - 1]);
    crc = _mm_crc32_u64(crc, word);
  }
  return crc * 0x9e37'79b9'7f4a'7c15;
}

inline std::uint32_t BalanceCaller::hashed(const BalanceTable& table, std::uint64_t key,
                                           std::uint64_t among, std::uint64_t allowed) {
  const std::uint32_t place = place_of(key);
  const std::uint32_t id = table.hashed(nodes_.hash_version, place);
  if (id != 0 && (among & balance_bit(id - 1)) != 0) {
    results_.keep_session(place);
    return id;
  }
  return hashed_otherwise(table, key, place, id, among, allowed);
}

}  // namespace ringroad
