#include "control/core/balance_news.h"

#include <algorithm>
#include <cmath>

#include "control/core/message_head.h"
#include "dataplane/base/name.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::control {
namespace {

constexpr std::uint32_t kNewsMagic = 0x4e42'5252;  // "RRBN"
constexpr std::uint16_t kDrains = 0x8000;
constexpr std::int64_t kAheadMax = 60'000;

// A share in thousandths. `flag` is a bit beside it, which `is_set` stands for.
template <typename C>
void code_share(C& c, float& share, std::uint16_t flag, bool& is_set) {
  const auto thousandths = std::lround(std::clamp(share, 0.0f, 1.0f) * 1'000);
  auto word = static_cast<std::uint16_t>(thousandths | (is_set ? flag : 0));
  c.number(word);
  if constexpr (C::kReads) {
    c.require((word & ~flag) <= 1'000);
    share = static_cast<float>(word & ~flag) / 1'000;
    is_set = (word & flag) != 0;
  }
}

template <typename C>
void code(C& c, BalanceNews& news) {
  std::vector<NodeId> ordered;
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    if (news.orders[id - 1U].when_ms != 0) ordered.push_back(NodeId{id});
  }
  auto count = static_cast<std::uint16_t>(ordered.size());
  std::span<const std::byte> region = bytes_in(news.region);
  bool no_flag = false;
  code_constant(c, kNewsMagic);
  code_constant<std::uint16_t>(c, 1);
  c.number(count);
  c.number(news.load.queue_depth);
  for (float* share : {&news.load.cpu, &news.load.memory, &news.load.network}) {
    code_share(c, *share, 0, no_flag);
  }
  c.template size<std::uint16_t>(region, UINT16_MAX);
  c.reserved(4);
  c.number(news.load.messages_per_second);
  if constexpr (C::kReads) c.require(count <= kNodesMax);
  ordered.resize(std::min<std::size_t>(count, kNodesMax));
  for (NodeId& node : ordered) {
    code_node<std::uint16_t>(c, node);
    BalanceOrder& order = news.orders[(node.value - 1U) % kNodesMax];
    auto when = static_cast<std::uint64_t>(order.when_ms);
    code_share(c, order.weight, kDrains, order.draining);
    c.number(when);
    order.when_ms = static_cast<std::int64_t>(when);
    if constexpr (C::kReads) c.require(order.when_ms > 0);
  }
  c.bytes(region);
  if constexpr (C::kReads) news.region = text_in(region);
}

}  // namespace

std::vector<std::byte> encode(BalanceNews news) {
  std::vector<std::byte> bytes(32 + 12 * kNodesMax + news.region.size());
  Writer writer(bytes);
  code(writer, news);
  bytes.resize(bytes.size() - writer.room());
  return bytes;
}

std::optional<BalanceNews> decode_balance_news(std::span<const std::byte> bytes) {
  BalanceNews news;
  Reader reader(bytes);
  code(reader, news);
  reader.require(news.region.empty() || is_name(news.region));
  return is_whole(reader) ? std::optional(news) : std::nullopt;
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
