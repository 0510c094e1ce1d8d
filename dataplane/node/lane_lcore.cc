#include "dataplane/node/lane_lcore.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/aead/libraries.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/net/headers.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad {
namespace {

constexpr Nanos kFiguresInterval = milliseconds(100);
constexpr Nanos kGoodbyeMax = milliseconds(5);
constexpr Nanos kRoomRetry = microseconds(20);
constexpr Nanos kInboxRetry = microseconds(200);
constexpr std::size_t kPacketBurst = 32;

// Whether it may carry a frame. All else is for lcore 0, which answers for the node.
bool is_udp(std::span<const std::byte> packet) {
  return packet.size() >= Stack::kHeadroomBytes && find_udp(packet.data()) != 0;
}

}  // namespace

// ---- lcore 0: lanes ----

RemoteLane::RemoteLane(LaneLcore& lcore, const LinkConfig& config, Prng prng, Nanos now)
    : lcore_(lcore), link_(config, *this, prng, now) {
  if (config.encrypts) protect_secret(&renewals_, sizeof renewals_);
}

void RemoteLane::open(const Stack::Destination& to) {
  way_taken_ = {.to = to, .other = to.address()};
  lcore_.open(*this);
}

// The other lcore takes all messages that were sent on it before it closes the lane.
void RemoteLane::close(Nanos) {
  lcore_.publish_sent();
  is_leaving_.store(true, std::memory_order_release);
  lcore_.note_order();
}

std::uint32_t RemoteLane::offer_burst(std::span<const OutboundMessage> messages,
                                      SendResult& refusal) {
  const std::size_t p = messages.front().priority.value;
  const std::uint32_t bytes_max = message_bytes_max_.load(std::memory_order_relaxed);
  const std::uint32_t freed = freed_[p].load(std::memory_order_acquire);
  const std::uint32_t queue_max = link_.config().queue_messages_max;
  const auto take = [&](const OutboundMessage& message) {
    if (message.length > bytes_max) return SendResult::kTooLarge;
    if (given_[p] - freed >= queue_max || !lcore_.send(*this, message)) {
      return SendResult::kQueueFull;
    }
    ++given_[p];
    return SendResult::kAccepted;
  };
  std::uint32_t accepted = 0;
  refusal = SendResult::kAccepted;
  while (accepted < messages.size() && are_of_one_flow(messages[accepted], messages.front())) {
    refusal = take(messages[accepted]);
    if (refusal != SendResult::kAccepted) break;
    ++accepted;
  }
  return accepted;
}

void RemoteLane::install_secret(const LinkSecret& secret, bool sends, Nanos now) {
  // So many at once mean that the lane does not follow. It opens again with the latest.
  if (!renewals_.push({.secret = secret, .sends = sends})) close(now);
  lcore_.note_order();
}

void RemoteLane::end_secrets(Nanos now) {
  if (!renewals_.push({})) close(now);
  lcore_.note_order();
}

void RemoteLane::set_dead_after(Nanos dead_after) {
  dead_after_.store(dead_after.count, std::memory_order_release);
  lcore_.note_order();
}

void RemoteLane::on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos) {
  path_limit_.store(std::uint64_t{session.value} << 32 | frame_bytes, std::memory_order_release);
  lcore_.note_order();
}

void RemoteLane::set_way(const Way& way) {
  way_.write(way);
  ways_.store(ways_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
  lcore_.note_order();
}

NodeLane::Load RemoteLane::load() const {
  return {.moved = moved_.load(std::memory_order_relaxed),
          .has_messages = has_messages_.load(std::memory_order_relaxed),
          .is_behind = is_behind_.load(std::memory_order_relaxed)};
}

void RemoteLane::add_to(NodeReport::LinkRow& row) const {
  figures_.update(figures_read_);
  const Figures& figures = figures_read_;
  row.statistics.add_lane(figures.statistics);
  row.has_stalled = row.has_stalled || figures.has_stalled != 0;
  for (std::size_t p = 0; p < kPriorities; ++p) {
    row.unresolved[p] += figures.unresolved[p];
    if (row.backpressure[p] == Backpressure::kNone) row.backpressure[p] = figures.backpressure[p];
  }
}

// ---- lcore 0: the other lcore ----

bool LaneLcore::send(RemoteLane& lane, const OutboundMessage& message) {
  if (under_way_ == kUnderWayMax || !sent_.push({.message = message, .lane = &lane})) return false;
  ++under_way_;
  return true;
}

void LaneLcore::publish_sent() {
  if (sent_.publish()) exchange_.wake(index_);
}

void LaneLcore::open(RemoteLane& lane) {
  RR_CHECK(arrivals_.push(&lane));
  exchange_.wake(index_);
}

void LaneLcore::note_order() {
  orders_.store(orders_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
  exchange_.wake(index_);
}

// ---- its own ----

LaneLcore::LaneLcore(const NodeConfig& config, std::uint32_t index, Port& port, rte_mempool* pool,
                     LcoreExchange& exchange, Nanos now, const Port* second_port)
    : index_(index),
      pool_(pool),
      spare_buffers_(pool, config),
      kernels_(config.kernels == nullptr ? best_kernels() : *config.kernels),
      library_(config.security.tls_enabled ? make_aead(config.security.fips) : nullptr),
      exchange_(exchange),
      has_queue_(index < port.queue_count()),
      relayed_(exchange.packets.outgoing(index)),
      relayed_by_second_(exchange.packets.outgoing_by_second(index)),
      wire_(port,
            has_queue_ ? port.queue(static_cast<std::uint16_t>(index))
                       : static_cast<PortQueue&>(relayed_),
            pool, stack_config(config, port)),
      second_wire_(second_port == nullptr
                       ? nullptr
                       : std::make_unique<Wire>(*second_port, relayed_by_second_, pool,
                                                stack_config(config, *second_port, 1))),
      delivery_(config.local_node.node_id, config.limits.message_bytes_max),
      long_messages_(config.limits.held_frames),
      counts_time_(now) {
  wire_.stack().listen(true, now);        // for lcore 0, which knows whether control does
  lanes_.reserve(kNodesMax * kLanesMax);  // at start
  for (std::uint16_t i = 0; i < kEndpointsMax; ++i) {
    programs_.push_back(
        std::make_unique<InboxFront>(exchange.inboxes[i], long_messages_, i));  // at start
  }
}

// Messages that programs have not read may lie in this lcore's places for long messages.
LaneLcore::~LaneLcore() {
  for (ProgramInbox& inbox : exchange_.inboxes) inbox.leave();
}

std::uint32_t LaneLcore::poll(Nanos now) {
  pass_time_ = now;
  delivery_.begin_pass(now);
  orders_seen_ = orders_.load(std::memory_order_acquire);
  // Without a queue of its own, its packets pass lcore 0.
  const bool is_tapped = has_queue_ && exchange_.is_tapped.load(std::memory_order_relaxed);
  wire_.set_tap(is_tapped ? this : nullptr);
  std::uint32_t work = retry_refused();
  follow_idle();
  follow_programs();
  work += take_arrivals();
  work += receive(now);
  work += take_sent();
  work += update_lanes(now);
  work += transmit(now);
  tell_others(now);
  ++statistics_.polls;
  if (work != 0) ++statistics_.busy_polls;
  return work;
}

void LaneLcore::follow_idle() {
  const std::uint8_t idle = exchange_.idle.load(std::memory_order_relaxed);
  if (idle == idle_seen_) [[likely]]
    return;
  idle_seen_ = idle;
  if (Loop* loop = exchange_.loops[index_]) loop->set_idle(static_cast<IdlePolicy>(idle));
}

// Programs come and go on lcore 0. What one has sent before it went is taken first.
void LaneLcore::follow_programs() {
  const std::uint64_t change = exchange_.change.load(std::memory_order_acquire);
  if (change == settled_.load(std::memory_order_relaxed)) [[likely]]
    return;
  EndpointSet attached;
  const std::uint64_t bindings = exchange_.bindings_change.load(std::memory_order_acquire);
  const bool are_new = bindings != bindings_change_;
  const bool is_read =
      exchange_.attached.read(attached) && (!are_new || exchange_.bindings.read(*bindings_read_));
  if (!is_read) return;  // the next change is being written
  (void)take_sent();
  for (std::uint16_t i = 0; i < kEndpointsMax; ++i) {
    const std::uint32_t departures = exchange_.departures[i].load(std::memory_order_acquire);
    const bool has_gone = std::exchange(departures_[i], departures) != departures;
    if (attached_.has(i) && has_gone) {
      for (RemoteLane* lane : lanes_) lane->link_.forget_owner(i);
      delivery_.detach(i);
      attached_.remove(i);
    }
    if (attached.has(i) && !attached_.has(i)) {
      delivery_.attach(i, *programs_[i]);
      attached_.add(i);
    }
  }
  if (are_new) delivery_.set_bindings(*bindings_read_);
  bindings_change_ = bindings;
  // No outcome of a program that has gone may reach the next one in its place.
  (void)ended_.publish();
  settled_after_.store(ended_count_, std::memory_order_relaxed);
  settled_.store(change, std::memory_order_release);
  handed_to_ |= 1;
}

std::uint32_t LaneLcore::take_arrivals() {
  std::uint32_t count = 0;
  for (RemoteLane* lane = nullptr; arrivals_.pop(lane); ++count) {
    const LinkConfig& config = lane->link_.config();
    lane_index_[config.peer.value][config.lane] = lane;
    lanes_.push_back(lane);  // has room
  }
  return count;
}

std::uint32_t LaneLcore::take_sent() {
  std::uint32_t taken = 0;
  for (auto sent = sent_.peek(); !sent.empty(); sent = sent_.peek()) {
    for (const Sent& one : sent) one.lane->take(one.message);
    sent_.pop(sent.size());
    taken += static_cast<std::uint32_t>(sent.size());
  }
  return taken;
}

void LaneLcore::end(std::span<const OutboundMessage> messages, Outcome outcome) {
  // There is room: lcore 0 has no more under way.
  for (const OutboundMessage& message : messages) {
    RR_CHECK(ended_.push({.message = message, .outcome = outcome}));
  }
  ended_count_ += messages.size();
}

// ---- packets ----

std::uint32_t LaneLcore::receive(Nanos now) {
  std::array<rte_mbuf*, kPacketBurst> packets;
  silence_ = quiet_since_ == kNever ? Nanos{} : now - quiet_since_;
  std::uint32_t received = 0;
  if (has_queue_) {
    const std::uint16_t count = wire_.queue().receive_burst(packets);
    waited_max_ = now - emptied_;
    if (count < packets.size()) emptied_ = now;
    for (std::uint16_t i = 0; i < count; ++i) {
      if (wire_.tap() != nullptr) [[unlikely]]
        on_packet(false, packet_bytes(packets[i]), now);
      on_packet(packets[i], false, now);
    }
    statistics_.packets_received += count;
    received += count;
  }
  for (std::uint32_t from = 0; from < exchange_.packets.lcores(); ++from) {
    if (from == index_) continue;
    const std::uint16_t count = exchange_.packets.received(from, index_).pop(packets);
    for (std::uint16_t i = 0; i < count; ++i) on_packet(packets[i], true, now);
    received += count;
  }
  quiet_since_ = received != 0 ? kNever : std::min(quiet_since_, now);
  return received;
}

// A packet is handed on once: the next lcore knows its lane, or drops it. A hello without a lane
// goes on to lcore 0, which may open one.
void LaneLcore::on_packet(rte_mbuf* packet, bool is_handed, Nanos now) {
  const std::span<const std::byte> bytes = packet_bytes(packet);
  if (!is_handed && !is_udp(bytes)) return hand_on(0, packet);
  const bool is_on_second = is_handed && second_wire_ != nullptr && packet->port != 0;
  Stack& stack = is_on_second ? second_wire_->stack() : wire_.stack();
  const Inbound inbound = stack.on_packet(bytes, now);
  if (inbound.kind != Inbound::Kind::kFrame || inbound.payload.size() < kFrameBytesMin) {
    if (inbound.kind == Inbound::Kind::kDatagram && !is_handed) return hand_on(0, packet);
    rte_pktmbuf_free(packet);
    return;
  }
  const auto header = load_record<FrameHeader>(inbound.payload.data());
  const bool is_sane = header.source_node <= kNodesMax && header.lane < kLanesMax;
  RemoteLane* const lane = is_sane ? lane_index_[header.source_node][header.lane] : nullptr;
  const bool is_hello = header.kind == static_cast<std::uint8_t>(FrameKind::kHello);
  if (lane == nullptr && (!is_handed || is_hello)) {
    const std::uint32_t owner = header.lane % exchange_.packets.lcores();
    return hand_on(owner == index_ || is_handed ? 0 : owner, packet);
  }
  FrameError error = lane == nullptr ? FrameError::kSession : FrameError::kSource;
  FrameDisposition disposition = FrameDisposition::kDone;
  if (lane != nullptr && lane->is_from(inbound.source)) {
    std::byte* const start = rte_pktmbuf_mtod(packet, std::byte*);
    const auto offset = static_cast<std::size_t>(inbound.payload.data() - bytes.data());
    lane->is_touched_ = true;
    disposition = lane->link_.on_frame({.bytes = {start + offset, inbound.payload.size()},
                                        .handle = reinterpret_cast<std::uintptr_t>(packet),
                                        .silence = silence_,
                                        .waited_max = is_handed ? kNever : waited_max_},
                                       now, error);
  }
  ++statistics_.frame_errors[static_cast<std::size_t>(error)];
  if (disposition == FrameDisposition::kDone) rte_pktmbuf_free(packet);
}

// The time lies in the copy's headroom, and its direction where drivers tell the port.
void LaneLcore::on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) {
  rte_mbuf* copy = rte_pktmbuf_alloc(pool_);
  if (copy != nullptr && rte_pktmbuf_tailroom(copy) >= bytes.size()) {
    std::memcpy(copy->buf_addr, &now, sizeof now);
    std::memcpy(rte_pktmbuf_append(copy, static_cast<std::uint16_t>(bytes.size())), bytes.data(),
                bytes.size());
    copy->port = is_outgoing ? 1 : 0;
    if (exchange_.packets.tapped(index_).push({&copy, 1}) == 1) {
      handed_to_ |= 1;
      return;
    }
  }
  rte_pktmbuf_free(copy);
  exchange_.taps_missed.fetch_add(1, std::memory_order_relaxed);
}

void LaneLcore::hand_on(std::uint32_t lcore, rte_mbuf* packet) {
  packet->port = 0;
  if (exchange_.packets.received(index_, lcore).push({&packet, 1}) == 1) {
    handed_to_ |= 1u << lcore;
    return;
  }
  ++statistics_.no_buffer;  // the sender repeats it
  rte_pktmbuf_free(packet);
}

std::uint32_t LaneLcore::retry_refused() {
  const std::uint32_t by_first = wire_.retry_refused();
  return note_sent(by_first, second_wire_ == nullptr ? 0 : second_wire_->retry_refused());
}

std::uint32_t LaneLcore::transmit(Nanos now) {
  (void)wire_.begin_send();
  if (second_wire_ != nullptr) (void)second_wire_->begin_send();
  for (std::size_t i = 0; i < lanes_.size(); ++i) {
    RemoteLane& lane = *lanes_[(first_lane_ + i) % lanes_.size()];
    Wire& out = lane.way_taken_.is_by_second_port ? *second_wire_ : wire_;
    if (lane.ways_seen_ == 0 || out.is_full() || !lane.link_.has_work()) continue;
    out.send_frames(lane.link_, lane.way_taken_.to, now, out.share());
    lane.is_touched_ = true;
  }
  if (++first_lane_ >= lanes_.size()) first_lane_ = 0;
  const std::uint32_t by_first = wire_.end_send();
  return note_sent(by_first, second_wire_ == nullptr ? 0 : second_wire_->end_send());
}

// Lcore 0 has to send what has no queue here. Returns the sum.
std::uint32_t LaneLcore::note_sent(std::uint32_t by_first, std::uint32_t by_second) {
  if (by_second != 0 || (!has_queue_ && by_first != 0)) handed_to_ |= 1;
  return by_first + by_second;
}

// ---- lanes ----

std::uint32_t LaneLcore::update_lanes(Nanos now) {
  std::uint32_t work = 0;
  for (std::size_t i = 0; i < lanes_.size();) {
    RemoteLane& lane = *lanes_[i];
    lane.follow_orders(now);
    if (lane.link_.has_stalled()) work += lane.link_.redeliver(now);
    if (now >= lane.link_.next_deadline()) lane.link_.on_time(now);
    // A lane that has lost its session ends: left alone, it would say hello again.
    const LinkState state = lane.link_.state();
    lane.was_up_ = lane.was_up_ || state == LinkState::kUp;
    if (lane.was_up_ && state == LinkState::kConnecting) lane.link_.close(now);
    if (!lane.is_done(now)) {
      ++i;
      continue;
    }
    const LinkConfig& config = lane.link_.config();
    RemoteLane*& entry = lane_index_[config.peer.value][config.lane];
    if (entry == &lane) entry = nullptr;  // else its successor is here
    lanes_.erase(lanes_.begin() + static_cast<std::ptrdiff_t>(i));
    lane.show(now);
    (void)ended_.publish();  // lcore 0 reads the outcomes before it goes on
    lane.has_left_.store(true, std::memory_order_release);  // from now on it may be destroyed
    state_changes_.fetch_add(1, std::memory_order_release);
    handed_to_ |= 1;
    ++work;
  }
  return work;
}

void RemoteLane::take(const OutboundMessage& message) {
  ++taken_[message.priority.value];
  is_touched_ = true;
  if (link_.offer(message) != SendResult::kAccepted) on_outcome(message, Outcome::kNotSent);
}

void RemoteLane::follow_orders(Nanos now) {
  const std::uint32_t ways = ways_.load(std::memory_order_acquire);
  Way way;
  if (ways != ways_seen_ && way_.read(way)) {
    // Or only the neighbour's MAC is another.
    const bool is_other =
        ways_seen_ != 0 && (way.is_by_second_port != way_taken_.is_by_second_port ||
                            way.to.address() != way_taken_.to.address());
    way_taken_ = way;
    ways_seen_ = ways;
    if (is_other) link_.on_new_way();
  }
  const std::int64_t dead_after = dead_after_.load(std::memory_order_acquire);
  if (dead_after != dead_after_seen_) {
    dead_after_seen_ = dead_after;
    link_.set_dead_after(Nanos{dead_after});
  }
  if (path_limit_.load(std::memory_order_relaxed) != 0) {
    const std::uint64_t limit = path_limit_.exchange(0, std::memory_order_acquire);
    link_.on_path_limit(SessionId{static_cast<std::uint32_t>(limit >> 32)},
                        static_cast<std::uint32_t>(limit), now);
  }
  for (Renewal renewal; renewals_.pop(renewal);) {
    if (renewal.secret.id == 0) {
      link_.end_secrets(now);
    } else {
      link_.install_secret(renewal.secret, renewal.sends, now);
    }
  }
  if (closed_ != kNever || !is_leaving_.load(std::memory_order_acquire)) return;
  (void)lcore_.take_sent();
  link_.close(now);
  closed_ = now;
}

bool RemoteLane::is_done(Nanos now) const {
  return closed_ != kNever && (!link_.has_work() || now - closed_ >= kGoodbyeMax);
}

void RemoteLane::release_frame(std::uintptr_t handle) {
  rte_pktmbuf_free(reinterpret_cast<rte_mbuf*>(handle));
}

void RemoteLane::on_link_state(NodeId peer, LinkState state) {
  if (state != LinkState::kUp) lcore_.delivery_.forget_peer(peer, link_.config().lane);
  is_touched_ = has_changed_ = true;
}

// Shows lcore 0 the lane's state at once, and its counters now and then.
void RemoteLane::show(Nanos now) {
  if (is_touched_) {
    is_touched_ = false;
    for (std::uint8_t p = 0; p < kPriorities; ++p) {
      freed_[p].store(taken_[p] - link_.unresolved(Priority{p}), std::memory_order_release);
    }
    const Load load = load_of(link_);
    moved_.store(load.moved, std::memory_order_relaxed);
    has_messages_.store(load.has_messages, std::memory_order_relaxed);
    is_behind_.store(load.is_behind, std::memory_order_relaxed);
    queue_bytes_.store(link_.queue_bytes(now), std::memory_order_relaxed);
    owed_since_.store(link_.owed_since().count, std::memory_order_relaxed);
    message_bytes_max_.store(link_.message_bytes_max(), std::memory_order_relaxed);
    shown_state_.store(link_.state(), std::memory_order_release);
  }
  if (std::exchange(has_changed_, false)) {
    lcore_.state_changes_.fetch_add(1, std::memory_order_release);
    lcore_.handed_to_ |= 1;
  }
  if (now < figures_time_ && closed_ == kNever) return;
  figures_time_ = now + kFiguresInterval;
  Figures figures{.statistics = link_.statistics(), .has_stalled = link_.has_stalled()};
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    figures.unresolved[p] = link_.unresolved(Priority{p});
    figures.backpressure[p] = link_.backpressure(Priority{p});
  }
  figures_.write(figures);
}

// ---- the others ----

void LaneLcore::tell_others(Nanos now) {
  for (RemoteLane* lane : lanes_) lane->show(now);
  bool has_news = ended_.publish();
  attached_.for_each([&](std::size_t program) { has_news |= programs_[program]->take_news(); });
  if (has_news) handed_to_ |= 1;
  for (std::uint32_t left = std::exchange(handed_to_, 0); left != 0; left &= left - 1) {
    exchange_.wake(static_cast<std::uint32_t>(std::countr_zero(left)));
  }
  if (now >= counts_time_) {
    counts_time_ = now + kFiguresInterval;
    show_counts();
  }
}

void LaneLcore::show_counts() {
  const DeliveryStatistics& delivered = delivery_.statistics();
  Counts counts{.node = statistics_,
                .stack = wire_.stack().statistics(),
                .queue = wire_.queue().statistics()};
  wire_.statistics().add_to(counts.node);
  if (second_wire_ != nullptr) counts.node.no_buffer += second_wire_->statistics().no_buffer;
  counts.node.messages_delivered = delivered.delivered;
  counts.node.messages_no_receiver = delivered.no_receiver;
  counts.node.deliveries_busy = delivered.busy;
  shown_counts_.write(counts);
}

void LaneLcore::close(Nanos now) {
  (void)take_arrivals();
  (void)take_sent();
  for (RemoteLane* lane : lanes_) {
    lane->follow_orders(now);
    lane->link_.close(now);
  }
  for (int pass = 0; pass < 3; ++pass) {
    (void)retry_refused();
    (void)transmit(now);
  }
  (void)ended_.publish();
  show_counts();
}

// ---- sleeping ----

bool LaneLcore::arm() {
  const bool is_idle =
      wire_.queue().arm() && sent_.empty() && arrivals_.empty() &&
      orders_.load(std::memory_order_acquire) == orders_seen_ &&
      exchange_.change.load(std::memory_order_acquire) == settled_.load(std::memory_order_relaxed);
  if (!is_idle) return false;
  for (std::uint32_t from = 0; from < exchange_.packets.lcores(); ++from) {
    if (from != index_ && !exchange_.packets.received(from, index_).empty()) return false;
  }
  return true;
}

// A full inbox or ring tells nobody when it has room again.
Nanos LaneLcore::next_deadline() const {
  const bool waits_for_room =
      wire_.waits_for_room() || (second_wire_ != nullptr && second_wire_->waits_for_room());
  Nanos deadline = waits_for_room ? pass_time_ + kRoomRetry : kNever;
  for (const RemoteLane* lane : lanes_) {
    deadline = std::min(deadline, lane->link_.next_deadline());
    if (lane->link_.has_stalled()) deadline = std::min(deadline, pass_time_ + kInboxRetry);
  }
  return deadline;
}

}  // namespace ringroad
