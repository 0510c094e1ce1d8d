#include "control/core/balance_news.h"

#include <algorithm>
#include <cmath>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/name.h"

namespace ringroad::control {
namespace {

constexpr std::uint32_t kNewsMagic = 0x4e42'5252;  // "RRBN"
constexpr std::uint16_t kNewsVersion = 1;
constexpr std::size_t kNewsHeadBytes = 32, kOrderBytes = 12;
constexpr std::uint16_t kDrains = 0x8000;
constexpr std::int64_t kAheadMax = 60'000;

std::uint16_t to_thousandths(float share) {
  return static_cast<std::uint16_t>(std::lround(std::clamp(share, 0.0f, 1.0f) * 1'000));
}

std::optional<float> from_thousandths(std::uint16_t value) {
  if (value > 1'000) return std::nullopt;
  return static_cast<float>(value) / 1'000;
}

}  // namespace

std::vector<std::byte> encode(const BalanceNews& news) {
  std::vector<std::byte> bytes(kNewsHeadBytes);
  std::uint16_t count = 0;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const BalanceOrder& order = news.orders[i];
    if (order.when_ms == 0) continue;
    bytes.resize(bytes.size() + kOrderBytes);
    std::byte* at = bytes.data() + bytes.size() - kOrderBytes;
    const auto drains = static_cast<std::uint16_t>(order.draining ? kDrains : 0);
    store_le<std::uint16_t>(at, static_cast<std::uint16_t>(i + 1));
    store_le<std::uint16_t>(at + 2,
                            static_cast<std::uint16_t>(to_thousandths(order.weight) | drains));
    store_le<std::uint64_t>(at + 4, static_cast<std::uint64_t>(order.when_ms));
    ++count;
  }
  std::byte* at = bytes.data();
  store_le<std::uint32_t>(at, kNewsMagic);
  store_le<std::uint16_t>(at + 4, kNewsVersion);
  store_le<std::uint16_t>(at + 6, count);
  store_le<std::uint32_t>(at + 8, news.load.queue_depth);
  store_le<std::uint16_t>(at + 12, to_thousandths(news.load.cpu));
  store_le<std::uint16_t>(at + 14, to_thousandths(news.load.memory));
  store_le<std::uint16_t>(at + 16, to_thousandths(news.load.network));
  store_le<std::uint16_t>(at + 18, static_cast<std::uint16_t>(news.region.size()));
  store_le<std::uint64_t>(at + 24, news.load.messages_per_second);
  const auto region = std::as_bytes(std::span{news.region});
  bytes.insert(bytes.end(), region.begin(), region.end());
  return bytes;
}

std::optional<BalanceNews> decode_balance_news(std::span<const std::byte> bytes) {
  if (bytes.size() < kNewsHeadBytes) return std::nullopt;
  const std::byte* at = bytes.data();
  const std::size_t count = load_le<std::uint16_t>(at + 6);
  const std::size_t region_at = kNewsHeadBytes + count * kOrderBytes;
  const std::size_t region_bytes = load_le<std::uint16_t>(at + 18);
  if (load_le<std::uint32_t>(at) != kNewsMagic || load_le<std::uint16_t>(at + 4) != kNewsVersion ||
      count > kNodesMax || bytes.size() != region_at + region_bytes) {
    return std::nullopt;
  }
  BalanceNews news;
  news.region.assign(reinterpret_cast<const char*>(at + region_at), region_bytes);
  if (!news.region.empty() && !is_name(news.region)) return std::nullopt;
  const auto cpu = from_thousandths(load_le<std::uint16_t>(at + 12));
  const auto memory = from_thousandths(load_le<std::uint16_t>(at + 14));
  const auto network = from_thousandths(load_le<std::uint16_t>(at + 16));
  if (!cpu || !memory || !network) return std::nullopt;
  news.load = {.cpu = *cpu,
               .memory = *memory,
               .network = *network,
               .queue_depth = load_le<std::uint32_t>(at + 8),
               .messages_per_second = load_le<std::uint64_t>(at + 24)};
  for (std::size_t i = 0; i < count; ++i) {
    const std::byte* order = at + kNewsHeadBytes + i * kOrderBytes;
    const auto node = load_le<std::uint16_t>(order);
    const auto word = load_le<std::uint16_t>(order + 2);
    const auto weight = from_thousandths(static_cast<std::uint16_t>(word & ~kDrains));
    const auto when = static_cast<std::int64_t>(load_le<std::uint64_t>(order + 4));
    if (node < 1 || node > kNodesMax || !weight || when <= 0) return std::nullopt;
    news.orders[node - 1u] = {
        .when_ms = when, .weight = *weight, .draining = (word & kDrains) != 0};
  }
  return news;
}

bool merge(BalanceOrders& known, const BalanceOrders& heard, std::int64_t now_ms) {
  bool has_changed = false;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const std::int64_t latest = std::max(now_ms, known[i].when_ms) + kAheadMax;
    if (heard[i].when_ms <= known[i].when_ms || heard[i].when_ms > latest) continue;
    known[i] = heard[i];
    has_changed = true;
  }
  return has_changed;
}

}  // namespace ringroad::control
