#include "dataplane/lanes/split_port.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "dataplane/lanes/lcore_ring.h"
#include "dataplane/lanes/packet_lane.h"
#include "dataplane/node/node_wire.h"

namespace ringroad {
namespace {

using PacketRing = LcoreRing<rte_mbuf*, kLcoreRingPackets>;

std::size_t take(PacketRing& ring, std::span<rte_mbuf*> out) {
  const std::span<rte_mbuf* const> packets = ring.peek();
  const std::size_t count = std::min(packets.size(), out.size());
  if (count == 0) return 0;
  std::copy_n(packets.begin(), count, out.begin());
  ring.pop(count);
  return count;
}

void free_all(PacketRing& ring) {
  for (rte_mbuf* packet = nullptr; take(ring, {&packet, 1}) != 0;) rte_pktmbuf_free(packet);
}

}  // namespace

class SplitPort::Queue final : public PortQueue, private DatagramsSink {
 public:
  Queue(SplitPort& whole, std::size_t number, std::size_t lanes, Loop& loop)
      : whole_(whole),
        port_(whole.port_),
        number_(number),
        port_queues_(std::min<std::size_t>(port_.queue_count(), lanes)),
        queue_(number < port_queues_ ? &port_.queue(static_cast<std::uint16_t>(number)) : nullptr),
        loop_(loop),
        handed_(port_queues_) {}
  ~Queue() {
    std::ranges::for_each(handed_, free_all);
    free_all(outgoing_);
    for (rte_mbuf* packet : held_) rte_pktmbuf_free(packet);
  }

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override {
    // Either may always have more, so they take turns to go first.
    is_queue_first_ = !is_queue_first_;
    std::size_t count = is_queue_first_ ? receive_from_queue(out, true) : 0;
    for (std::size_t i = 0; i < port_queues_; ++i) {
      count += take(handed_[(first_handed_ + i) % port_queues_], out.subspan(count));
    }
    if (is_queue_first_) return static_cast<std::uint16_t>(count);
    ++first_handed_;
    return static_cast<std::uint16_t>(count + receive_from_queue(out.subspan(count), count == 0));
  }

  std::uint16_t receive_into(DatagramsSink& sink, std::span<rte_mbuf*> out) override {
    sink_ = &sink;
    const std::uint16_t count = receive_burst(out);
    sink_ = nullptr;
    return count;
  }

  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override {
    std::uint16_t count = 0;
    if (is_relayed()) {
      while (count < packets.size() && outgoing_.push(packets[count])) ++count;
      loop_.count_crossed(0, count);
      if (outgoing_.publish()) whole_.queues_.front()->loop_.wake();
      return count;
    }
    // At a port that is full, a burst of its own and one of another lane take turns.
    if (send_held()) count = queue_->transmit_burst(packets);
    is_refused_ = count < packets.size();
    if (!is_refused_) hold_next();
    return count;
  }

  // While packets of another lane wait for room, transmit_burst() has to give them their turn.
  Claim claim(std::span<std::byte>& room) override {
    return is_relayed() || !held_.empty() ? Claim::kNotHere : queue_->claim(room);
  }
  void commit(std::uint32_t bytes) override { queue_->commit(bytes); }
  Claim claim_datagrams(const IpEndpoint& from, const IpEndpoint& to, std::size_t bytes_max,
                        std::span<std::byte>& room) override {
    return is_relayed() || !held_.empty() ? Claim::kNotHere
                                          : queue_->claim_datagrams(from, to, bytes_max, room);
  }
  void commit_datagrams(const IpEndpoint& from, const IpEndpoint& to,
                        std::span<const std::span<std::byte>> datagrams) override {
    queue_->commit_datagrams(from, to, datagrams);
  }
  std::optional<std::uint16_t> source_port(const IpAddress& from,
                                           std::uint8_t choice) const override {
    return queue_ == nullptr ? std::nullopt : queue_->source_port(from, choice);
  }
  void publish() override {
    if (queue_ != nullptr) queue_->publish();
  }

  // As Port::service().
  std::uint32_t service(Nanos now) {
    if (number_ != 0) return std::exchange(moved_, 0);
    const std::uint32_t changes = port_.service(now);
    if (const bool is_up = port_.is_link_up(); is_up != is_link_up()) {
      whole_.is_link_up_.store(is_up, std::memory_order_relaxed);
      wake(~0u);
    }
    for (std::size_t i = 1; i < whole_.queues_.size() && send_held() && !is_refused_; ++i) {
      hold_next();
      if (held_.empty()) break;
    }
    (void)send_held();
    return changes + std::exchange(moved_, 0);
  }

  bool arm() override {
    bool is_idle = queue_ == nullptr || queue_->arm();
    for (const PacketRing& ring : handed_) is_idle = is_idle && ring.empty();
    // At a port that is full or has no link, packets wait as the node's own do.
    if (number_ != 0 || is_refused_ || !is_link_up()) return is_idle;
    for (const auto& lane : whole_.queues_) is_idle = is_idle && lane->outgoing_.empty();
    return is_idle && held_.empty();
  }
  void disarm() override {
    if (queue_ != nullptr) queue_->disarm();
  }
  int wait_descriptor() const override {
    return queue_ == nullptr ? -1 : queue_->wait_descriptor();
  }
  bool has_signal() const override { return queue_ == nullptr || queue_->has_signal(); }
  bool is_reader_far() const override { return queue_ == nullptr || queue_->is_reader_far(); }
  PortStatistics statistics() const override {
    return queue_ == nullptr ? PortStatistics{} : queue_->statistics();
  }
  std::uint64_t unroutable() const override { return queue_ == nullptr ? 0 : queue_->unroutable(); }
  bool is_link_up() const { return whole_.is_link_up_.load(std::memory_order_relaxed); }

 private:
  static constexpr std::size_t kBurst = 32;

  bool is_relayed() const { return number_ != 0 && (queue_ == nullptr || !queue_->has_peer()); }

  // The kernel may join the frames of several lanes. Then they become packets, and are handed on.
  bool on_datagrams(const Datagrams& datagrams) override {
    for (std::size_t i = 0, count = datagrams.count(); i < count; ++i) {
      const std::span<const std::byte> frame = datagrams.at(i);
      if (frame.size() < kFrameHeaderBytes ||
          std::to_integer<std::size_t>(frame[offsetof(FrameHeader, lane)]) != number_) {
        return false;
      }
    }
    return sink_->on_datagrams(datagrams);
  }

  // Returns how many packets are this lane's. Lanes without a queue send a burst each in a pass,
  // and as much comes back. `is_first`: this pass has no packet yet that the sink would overtake.
  std::size_t receive_from_queue(std::span<rte_mbuf*> out, bool is_first) {
    const std::size_t lanes = whole_.queues_.size();
    std::size_t kept = 0, bursts = queue_ == nullptr ? 0 : lanes;
    std::uint32_t handed_to = 0;
    for (; bursts != 0 && kept < out.size(); --bursts) {
      const std::span<rte_mbuf*> room = out.subspan(kept);
      const std::size_t count = sink_ != nullptr && is_first && kept == 0
                                    ? queue_->receive_into(*this, room)
                                    : queue_->receive_burst(room);
      for (rte_mbuf* packet : room.first(count)) {
        const std::size_t named = lane_of(packet_bytes(packet), whole_.udp_port_);
        const std::size_t lane = named < lanes ? named : 0;  // which counts what is wrong
        const std::uint32_t to = named == kAllLanes ? (1u << lanes) - 1 : 1u << lane;
        handed_to |= hand_on(packet, to);
        if ((to >> number_ & 1) != 0) out[kept++] = packet;
      }
      if (count < room.size()) break;
    }
    for (std::uint32_t left = handed_to; left != 0; left &= left - 1) {
      (void)whole_.queues_[std::countr_zero(left)]->handed_[number_].publish();
    }
    wake(handed_to);
    return kept;
  }

  // Each of the lanes, a bit each, gets a reference. Returns the others of them.
  std::uint32_t hand_on(rte_mbuf* packet, std::uint32_t lanes) {
    const std::uint32_t others = lanes & ~(1u << number_);
    if (!std::has_single_bit(lanes)) {
      rte_mbuf_refcnt_update(packet, static_cast<std::int16_t>(std::popcount(lanes) - 1));
    }
    for (std::uint32_t left = others; left != 0; left &= left - 1) {
      ++moved_;
      loop_.count_crossed(0, 1);
      if (whole_.queues_[std::countr_zero(left)]->handed_[number_].push(packet)) continue;
      whole_.dropped_.fetch_add(1, std::memory_order_relaxed);  // the sender repeats it
      rte_pktmbuf_free(packet);
    }
    return others;
  }

  void wake(std::uint32_t lanes) {
    for (std::size_t i = 0; lanes != 0 && i < whole_.queues_.size(); ++i) {
      if ((lanes >> i & 1) != 0) whole_.queues_[i]->loop_.wake();
    }
  }

  // Lane 0 takes a burst of the next lane without a queue. It holds none.
  void hold_next() {
    const std::size_t relayed = whole_.queues_.size() - 1;
    for (std::size_t i = 0; number_ == 0 && i < relayed && held_.empty(); ++i) {
      Queue& from = *whole_.queues_[1 + next_relayed_++ % relayed];
      held_ = std::span(burst_).first(take(from.outgoing_, burst_));
    }
  }
  // Whether none is left.
  bool send_held() {
    if (held_.empty()) return true;
    const std::uint16_t sent = queue_->transmit_burst(held_);
    held_ = held_.subspan(sent);
    moved_ += sent;
    return held_.empty();
  }

  SplitPort& whole_;
  Port& port_;
  const std::size_t number_;
  const std::size_t port_queues_;  // that lanes have
  PortQueue* const queue_;         // null: it has none
  Loop& loop_;

  std::vector<PacketRing> handed_;  // to this lane, by the queue that received them
  PacketRing outgoing_;             // to lane 0, of a lane without a queue
  DatagramsSink* sink_ = nullptr;   // during receive_into()
  bool is_queue_first_ = false;
  std::size_t first_handed_ = 0;
  std::uint32_t moved_ = 0;  // packets of other lanes, since the last service()

  // Lane 0's.
  std::array<rte_mbuf*, kBurst> burst_{};
  std::span<rte_mbuf*> held_;  // of `burst_`: another lane's, which the port has not taken yet
  std::size_t next_relayed_ = 0;
  bool is_refused_ = false;  // packets of its own wait
};

class SplitPort::Part final : public Port {
 public:
  Part(SplitPort& whole, std::size_t number)
      : whole_(whole),
        port_(whole.port_),
        is_first_(number == 0),
        queue_(*whole.queues_[number]),
        capabilities_(port_.capabilities()) {
    capabilities_.is_relayed = number >= port_.queue_count();
  }

  absl::Status start() override { return is_first_ ? port_.start() : absl::OkStatus(); }
  void stop() override {
    if (is_first_) port_.stop();
  }
  void join(std::span<const MacAddress> groups) override {
    if (is_first_) port_.join(groups);
  }
  std::uint16_t queue_count() const override { return 1; }
  PortQueue& queue(std::uint16_t /*index*/) override { return queue_; }
  std::uint32_t service(Nanos now) override { return queue_.service(now); }
  bool is_link_up() const override { return queue_.is_link_up(); }
  MemberStates member_states() const override { return port_.member_states(); }
  MacAddress mac() const override { return port_.mac(); }
  const PortCapabilities& capabilities() const override {
    return is_first_ ? port_.capabilities() : capabilities_;
  }
  PortStatistics statistics() const override {
    if (!is_first_) return queue_.statistics();
    PortStatistics all = port_.statistics();
    all.received_no_buffer += whole_.dropped_.load(std::memory_order_relaxed);
    return all;
  }

 private:
  SplitPort& whole_;
  Port& port_;
  const bool is_first_;
  Queue& queue_;
  PortCapabilities capabilities_;
};

SplitPort::SplitPort(Port& port, std::uint16_t udp_port, std::span<Loop* const> loops)
    : port_(port), udp_port_(udp_port) {
  for (std::size_t i = 0; i < loops.size(); ++i) {
    queues_.push_back(std::make_unique<Queue>(*this, i, loops.size(), *loops[i]));  // at start
    parts_.push_back(std::make_unique<Part>(*this, i));                             // at start
  }
}

SplitPort::~SplitPort() = default;

Port& SplitPort::lane(std::size_t number) { return *parts_[number]; }

}  // namespace ringroad
