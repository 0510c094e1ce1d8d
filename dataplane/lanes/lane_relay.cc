#include "dataplane/lanes/lane_relay.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/base/check.h"
#include "dataplane/net/headers.h"
#include "dataplane/node/node_wire.h"

namespace ringroad {
namespace {

constexpr Nanos kShowInterval = milliseconds(100);
constexpr Nanos kInboxRetry = microseconds(200);

std::uint64_t bit_of(NodeId peer) { return std::uint64_t{1} << (peer.value - 1); }

}  // namespace

LaneRelay::LaneRelay(Node& node, Loop& loop, Loop& first_loop, rte_mempool* pool)
    : node_(node),
      loop_(loop),
      first_loop_(first_loop),
      pool_(pool),
      queue_messages_max_(node.config().limits.queue_messages),
      long_messages_(node.config().limits.held_frames) {
  node.attach_system(*this);
}

LaneRelay::~LaneRelay() {
  (void)tapped_.publish();
  (void)pass_captured_packets(nullptr);
}

// ---- lcore 0 ----

// No more than the link's queue holds: so no message waits in the ring, in front of other peers'.
std::uint32_t LaneRelay::send(std::span<const OutboundMessage> flow) {
  const std::uint16_t peer = flow.front().to.value;
  const std::uint8_t priority = flow.front().priority.value;
  std::uint32_t& given = given_[peer][priority];
  const std::uint32_t queued = given - shown_[peer].freed[priority].load(std::memory_order_acquire);
  const std::uint32_t left = kUnderWayMax - under_way_;
  const std::uint32_t most = std::min(queue_messages_max_, (left + queued + kShare - 1) / kShare);
  const std::uint32_t count =
      std::min({static_cast<std::uint32_t>(flow.size()), most - std::min(most, queued), left});
  for (const OutboundMessage& message : flow.first(count)) RR_CHECK(sent_.push(message));
  first_loop_.count_crossed(count, 0);
  given += count;
  under_way_ += count;
  return count;
}

std::uint32_t LaneRelay::exchange(std::span<Endpoint* const> programs, PacketTap* tap) {
  if (sent_.publish()) loop_.wake();
  const std::uint64_t links_up = links_up_.load(std::memory_order_acquire);
  const bool has_changed = std::exchange(links_seen_up_, links_up) != links_up;
  return (has_changed ? 1 : 0) + report_outcomes(programs) + pass_captured_packets(tap);
}

bool LaneRelay::has_news() const {
  return !ended_.empty() || !tapped_.empty() ||
         links_up_.load(std::memory_order_relaxed) != links_seen_up_;
}

std::uint32_t LaneRelay::report_outcomes(std::span<Endpoint* const> programs) {
  std::uint32_t told = 0;
  for (auto ended = ended_.peek(); !ended.empty(); ended = ended_.peek()) {
    std::array<OutboundMessage, 64> burst;
    const Outcome outcome = ended.front().outcome;
    const std::size_t most = std::min(ended.size(), burst.size());
    std::uint32_t count = 0;
    for (; count < most && ended[count].outcome == outcome; ++count) {
      burst[count] = ended[count].message;
    }
    ended_.pop(count);
    under_way_ -= count;
    told += count;
    for_each_flow(std::span(burst).first(count), [&](std::span<const OutboundMessage> flow) {
      if (Endpoint* program = programs[flow.front().owner]) program->on_outcomes(flow, outcome);
    });
  }
  return told;
}

std::uint32_t LaneRelay::pass_captured_packets(PacketTap* tap) {
  std::uint32_t told = 0;
  for (int part = 0; part < 2 && !tapped_.empty(); ++part) {  // of a ring that wraps
    const std::span<const Tapped> packets = tapped_.peek();
    for (const auto& [copy, time, is_outgoing] : packets) {
      if (tap != nullptr) tap->on_packet(is_outgoing, packet_bytes(copy), time);
      rte_pktmbuf_free(copy);
    }
    tapped_.pop(packets.size());
    told += static_cast<std::uint32_t>(packets.size());
  }
  if (taps_missed_.load(std::memory_order_relaxed) != 0) {
    const std::uint64_t missed = taps_missed_.exchange(0, std::memory_order_relaxed);
    if (tap != nullptr) tap->on_missed(missed);
  }
  return told;
}

const NodeReport& LaneRelay::report() {
  shown_report_.update(report_read_);
  return report_read_;
}

// ---- the lane's lcore ----

std::uint32_t LaneRelay::poll(Nanos now, Sender& /*sender*/) {
  now_ = now;
  is_inbox_full_ = false;  // links with messages for it try again later in each pass
  if (now >= report_time_) [[unlikely]] {
    report_time_ = now + kShowInterval;
    touched_ = ~std::uint64_t{0};  // cancelled messages leave their queue without an outcome
    show_report();
  }
  return take_sent();
}

std::uint32_t LaneRelay::take_sent() {
  std::uint32_t taken = 0;
  for (auto sent = sent_.peek(); !sent.empty(); sent = sent_.peek()) {
    for_each_flow(sent, [this](std::span<const OutboundMessage> flow) {
      const auto count = static_cast<std::uint32_t>(flow.size());
      taken_[flow.front().to.value][flow.front().priority.value] += count;
      touched_ |= bit_of(flow.front().to);
      // The link has gone down meanwhile, or the node is leaving.
      SendResult refusal{};
      const std::uint32_t accepted = node_.sender().send_burst(flow, refusal);
      if (accepted != count) end(flow.subspan(accepted), Outcome::kNotSent);
    });
    sent_.pop(sent.size());
    taken += static_cast<std::uint32_t>(sent.size());
  }
  return taken;
}

void LaneRelay::end(std::span<const OutboundMessage> messages, Outcome outcome) {
  // There is room: lcore 0 has no more under way.
  for (const OutboundMessage& message : messages) RR_CHECK(ended_.push({message, outcome}));
  touched_ |= bit_of(messages.front().to);
}

// Room and states first: a program may send again as soon as it has an outcome.
void LaneRelay::publish() {
  for (std::uint64_t left = std::exchange(touched_, 0); left != 0; left &= left - 1) {
    show(NodeId{static_cast<std::uint16_t>(std::countr_zero(left) + 1)});
  }
  bool has_news = std::exchange(has_delivered_, false);
  if (const std::uint64_t up = node_.links_up(); up != links_up_.load(std::memory_order_relaxed)) {
    links_up_.store(up, std::memory_order_release);
    has_news = true;
  }
  has_news |= ended_.publish();
  has_news |= tapped_.publish();
  if (has_news) first_loop_.wake();
}

void LaneRelay::show(NodeId peer) {
  Link* const link = node_.link(peer);
  Shown& shown = shown_[peer.value];
  bool has_messages = false;
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    const std::uint32_t queued = link == nullptr ? 0 : link->unresolved(Priority{p});
    shown.freed[p].store(taken_[peer.value][p] - queued, std::memory_order_release);
    has_messages |= queued != 0;
  }
  // An idle lane makes no room for the messages of others.
  shown.queue_bytes.store(has_messages ? link->queue_bytes(now_) : 0, std::memory_order_relaxed);
}

void LaneRelay::show_report() {
  node_.report(report_);
  shown_report_.write(report_);
}

// A full inbox tells nobody when it has room again.
Nanos LaneRelay::next_deadline() const {
  return is_inbox_full_ ? std::min(report_time_, now_ + kInboxRetry) : report_time_;
}

void LaneRelay::on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) {
  if (!is_outgoing && find_udp(bytes.data()) == 0) return;  // lane 0 has it, too
  rte_mbuf* const copy = rte_pktmbuf_alloc(pool_);
  char* const room = copy == nullptr
                         ? nullptr
                         : rte_pktmbuf_append(copy, static_cast<std::uint16_t>(bytes.size()));
  if (room != nullptr) {
    std::memcpy(room, bytes.data(), bytes.size());
    if (tapped_.push({copy, now, is_outgoing})) return;
  }
  rte_pktmbuf_free(copy);
  taps_missed_.fetch_add(1, std::memory_order_relaxed);
}

}  // namespace ringroad
