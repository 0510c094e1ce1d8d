// Links from as many senders to as many receivers, or to one, whose frames all pass one wire and
// its queue. Each sender has a port of its own, as fast as it likes. Acknowledgements return by
// themselves, unless narrow_return() is called. Virtual time; everything follows from the seed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "tests/sim/link/busy_host.h"
#include "tests/sim/link/cubic_flow.h"

namespace ringroad::sim {

struct SharedWireOptions {
  std::uint64_t seed = 1;
  std::size_t links = 4;
  LinkConfig link;                                 // of both ends, but for self and peer
  Nanos latency = microseconds(10);                // one way
  std::uint64_t bits_per_second = 10'000'000'000;  // of the wire, and of each port
  std::uint64_t port_bits_per_second = 10'000'000'000;
  bool has_busy_ports = false;       // see StreamEnd
  bool heeds_limits = false;         // senders have no more unresolved than Link::queue_bytes()
  std::uint8_t stalled = 0;          // priorities that no receiver reads, a bit each
  Nanos queue_max = kNever;          // the wire drops frames that would wait longer
  PathFaults faults;                 // of frames that have left their sender's port
  HostCpu sender_cpu, receiver_cpu;  // both take time, or neither
  bool is_duplex = false;            // receivers send as well, on their own way back
  // For hosts that take time.
  HostCard sender_card, receiver_card;
  bool has_one_receiver = false;
  bool shares_rings = true;  // see RingShares
};

class SharedWire {
 public:
  // All links come up, and each sends a message while the others are silent.
  explicit SharedWire(const SharedWireOptions& options)
      : options_(options),
        prng_(options.seed),
        wire_(prng_.fork(), options.latency / 2, options.bits_per_second) {
    wire_.faults = options.faults;
    for (std::size_t i = 0; i < options.links; ++i) {
      Host& sending = add_host(options.sender_cpu, options.sender_card, 1);
      Host& receiving = options.has_one_receiver && i > 0
                            ? lanes_[0]->receiving
                            : add_host(options.receiver_cpu, options.receiver_card,
                                       options.has_one_receiver ? options.links : 1);
      lanes_.push_back(std::make_unique<Lane>(options, sending, receiving, i, prng_, now_));
      lanes_.back()->sender.has_busy_port = options.has_busy_ports;
      lanes_.back()->receiver.has_busy_port = options.has_busy_ports;
      lanes_.back()->receiver.stalled = options.stalled;
    }
    run(std::max(milliseconds(2), options.latency * 4));
    for (auto& lane : lanes_) {
      lane->payload.resize(options.link.frame_bytes_max);
      offer(*lane, 1);
      run(std::max(microseconds(100), options.latency * 2));
    }
  }

  PathFaults& faults() { return wire_.faults; }
  void reroute(Nanos latency, std::uint64_t bits_per_second, Nanos queue_max) {
    options_.bits_per_second = bits_per_second;
    options_.queue_max = queue_max;
    wire_.change(latency / 2, bits_per_second);
    for (auto& lane : lanes_) {
      lane->port.change(latency / 2, options_.port_bits_per_second);
      lane->back.change(latency, options_.port_bits_per_second);
    }
  }

  // From now on, all frames of the receivers pass one more wire, with a queue of its own.
  void narrow_return(std::uint64_t bits_per_second, Nanos queue_max) {
    return_queue_max_ = queue_max;
    return_wire_.emplace(prng_.fork(), Nanos{}, bits_per_second);
  }

  // From `delay` on, that link's sender always has one more message.
  void stream(std::size_t link, std::uint32_t message_bytes, Nanos delay = {}) {
    Lane& lane = *lanes_[link];
    lane.payload.resize(message_bytes);
    lane.stream_time = now_ + delay;
    lane.sender.may_offer = true;
    lane.next = now_;
  }
  // All of them, each from some time within `within` on.
  void stream_all(std::span<const std::uint32_t> message_bytes, Nanos within) {
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      const auto delay = prng_.below(static_cast<std::uint64_t>(within.count) + 1);
      stream(i, message_bytes[i % message_bytes.size()], Nanos{static_cast<std::int64_t>(delay)});
    }
  }
  // From `delay` on, a TCP flow shares the wire.
  CubicFlow& add_tcp(Nanos delay) {
    return tcp_.emplace(prng_.fork(), options_.latency * 2, now_ + delay);
  }
  // Link 0 also sends a short message of priority 0, now and then.
  void send_urgent(Nanos interval) {
    urgent_interval_ = interval;
    urgent_time_ = now_;
  }

  void run(Nanos span) {
    for (const Nanos end = now_ + span; now_ < end;) step(end);
  }
  // The counts below begin here.
  void begin_count() {
    count_start_ = now_;
    wire_bits_ = 0;
    longest_queue_ = {};
    for (auto& lane : lanes_) {
      lane->receiver.received_bytes = 0;
      lane->receiver.urgent_times.clear();
    }
  }

  // The busy share of the wire's time.
  double busy() const {
    const double most = static_cast<double>(options_.bits_per_second) *
                        static_cast<double>((now_ - count_start_).count) / 1e9;
    return static_cast<double>(wire_bits_) / most;
  }
  Nanos longest_queue() const { return longest_queue_; }
  std::uint64_t received_bytes(std::size_t link) const {
    return lanes_[link]->receiver.received_bytes;
  }
  // Counts for so long, and returns the payload bytes a second of link 0.
  double measure_rate(Nanos span) {
    begin_count();
    run(span);
    return static_cast<double>(received_bytes(0)) * 1e9 / static_cast<double>(span.count);
  }
  // The most payload that a link ever had under way, and unresolved.
  std::uint64_t flight_bytes_most(std::size_t link) const { return lanes_[link]->flight_most; }
  std::uint64_t unresolved_bytes_most(std::size_t link) const {
    return lanes_[link]->unresolved_most;
  }
  // How much of an equal share a link got: {the least, the most}.
  std::pair<double, double> shares() const {
    double all = 0, least = 1e18, most = 0;
    for (const auto& lane : lanes_) {
      const auto bytes = static_cast<double>(lane->receiver.received_bytes);
      all += bytes;
      least = std::min(least, bytes);
      most = std::max(most, bytes);
    }
    const double equal = std::max(all, 1.0) / static_cast<double>(lanes_.size());
    return {least / equal, most / equal};
  }
  // In so many of 100 cases an urgent message took no longer.
  Nanos urgent_time(std::size_t percent = 99) const {
    std::vector<std::uint32_t> times = lanes_[0]->receiver.urgent_times;
    if (times.empty()) return kNever;
    std::ranges::sort(times);
    return Nanos{times[times.size() * percent / 100]};
  }
  // Of all frames that have come to link 0's receiver, those that found its ring full.
  double dropped_share() const { return lanes_[0]->receiving.cpu.dropped_share(); }
  const Link& sender(std::size_t link) const { return lanes_[link]->sender.link; }
  const LinkStatistics& sent(std::size_t link) const { return sender(link).statistics(); }
  const LinkStatistics& received(std::size_t link) const {
    return lanes_[link]->receiver.link.statistics();
  }

 private:
  static constexpr std::uint64_t kNoLimit = ~std::uint64_t{0};

  struct Host {
    BusyHost cpu;
    RingShares ring;
  };
  struct Lane {
    Lane(const SharedWireOptions& options, Host& from, Host& to, std::size_t index, Prng& prng,
         Nanos now)
        : port(prng.fork(), options.latency / 2, options.port_bits_per_second),
          back(prng.fork(), options.latency, options.port_bits_per_second),
          sender(config_of(options, 1, 2, options.sender_card), prng.next(), now, &from.ring),
          receiver(config_of(options, 2, 1, options.receiver_card), prng.next(), now, &to.ring),
          sending(from),
          receiving(to) {
      from.cpu.add_link(index, sender, port);
      to.cpu.add_link(index, receiver, back);
    }

    SimulatedPath port, back;  // to the wire, and of the receiver
    std::vector<std::byte> payload;
    Nanos stream_time = kNever;
    Nanos next;  // when either end has something to do
    std::uint64_t flight_most = 0, unresolved_most = 0;
    StreamEnd sender, receiver;
    Host &sending, &receiving;
  };

  Host& add_host(const HostCpu& cpu, const HostCard& card, std::size_t peers) {
    const auto ring =
        static_cast<std::uint32_t>(options_.shares_rings && charges_cpu() ? card.ring_frames : 0);
    Host& host = hosts_.emplace_back(BusyHost(cpu, card), RingShares(ring));
    host.ring.set_peers(peers);
    return host;
  }

  static LinkConfig config_of(const SharedWireOptions& options, std::uint16_t self,
                              std::uint16_t peer, const HostCard& card) {
    LinkConfig config = options.link;
    config.self = NodeId{self};
    config.peer = NodeId{peer};
    if (card.is_known) config.card_hold = card.hold;
    return config;
  }

  static OutboundMessage message_of(std::span<const std::byte> payload, Priority priority) {
    OutboundMessage message{};
    message.to = NodeId{2};
    message.type = MessageType{1};
    message.priority = priority;
    message.length = static_cast<std::uint32_t>(payload.size());
    message.payload = payload.data();
    return message;
  }
  // As many messages as the link takes, but no more than `most`: of priority 1, or of those that
  // nobody reads and the others among and just behind them.
  void offer(Lane& lane, int most = 1'000'000) {
    const std::uint32_t stalled = options_.stalled;
    for (std::uint8_t p = (stalled & 1) != 0 ? 0 : 1; p < kPriorities; ++p) {
      offer_at(lane, Priority{p}, most);
      if (stalled >> p == 0) break;
    }
    lane.sender.may_offer = false;
    lane.next = now_;
  }
  void offer_at(Lane& lane, Priority priority, int most) {
    const OutboundMessage message = message_of(lane.payload, priority);
    Link& link = lane.sender.link;
    const std::uint64_t worth = options_.heeds_limits ? link.queue_bytes(now_) : kNoLimit;
    const auto unresolved = [&] {
      return std::uint64_t{link.unresolved(message.priority)} * message.length;
    };
    for (int i = 0; i < most && unresolved() < worth; ++i) {
      if (link.offer(message) != SendResult::kAccepted) break;
    }
    lane.unresolved_most = std::max(lane.unresolved_most, unresolved());
  }
  void offer_urgent() {
    OutboundMessage message = message_of(urgent_payload_, Priority{0});
    message.type = MessageType{StreamEnd::time_of(now_)};
    (void)lanes_[0]->sender.link.offer(message);
    lanes_[0]->next = now_;
    urgent_time_ = now_ + urgent_interval_;
  }

  void pump(StreamEnd& end, SimulatedPath& path, std::size_t owner) {
    if (now_ >= end.link.next_deadline()) end.link.on_time(now_);
    while (end.link.has_work() && path.has_room(now_)) {
      auto buffer = wire_.take_buffer(end.link.config().frame_bytes_max);
      buffer->size = end.link.poll_frame(now_, buffer->bytes);
      buffer->owner = owner;
      if (buffer->size == 0) {
        wire_.give_back(std::move(buffer));
        return;
      }
      path.send(std::move(buffer), now_);
    }
  }

  Nanos next_time(const StreamEnd& end, const SimulatedPath& path) const {
    const Nanos next = std::min(path.next_arrival(), end.link.next_deadline());
    // A link that has work and yields nothing is asked again a little later.
    const Nanos room = std::max(path.room_time(), now_ + Nanos{100});
    return end.link.has_work() ? std::min(next, room) : next;
  }

  bool charges_cpu() const { return options_.sender_cpu.frame_time > Nanos{}; }

  void serve_hosts(Lane& lane) {
    if (options_.is_duplex && now_ >= lane.stream_time) {
      OutboundMessage message = message_of(lane.payload, Priority{1});
      message.to = NodeId{1};
      while (lane.receiver.link.offer(message) == SendResult::kAccepted) continue;
    }
    const auto run_host = [&](BusyHost& host, StreamEnd& end, SimulatedPath& path) {
      host.run_pass(wire_, now_);
      const Nanos wanted = std::min(host.frame_time(), next_time(end, path));
      return std::min(path.next_arrival(), std::max(wanted, host.free_time()));
    };
    lane.next = run_host(lane.sending.cpu, lane.sender, lane.port);
    lane.next = std::min(lane.next, run_host(lane.receiving.cpu, lane.receiver, lane.back));
    if (now_ < lane.stream_time) lane.next = std::min(lane.next, lane.stream_time);
  }

  void arrive(BusyHost& host, StreamEnd& end, std::unique_ptr<Buffer> frame) {
    if (charges_cpu()) return host.on_arrival(std::move(frame), wire_, now_);
    end.receive(std::move(frame), now_, wire_);
  }

  // Lets both ends of a link do what is due, and finds out when they are next to be asked.
  void serve(std::size_t which) {
    Lane& lane = *lanes_[which];
    const bool may_offer = lane.sender.may_offer || options_.heeds_limits;
    if (now_ >= lane.stream_time && may_offer) offer(lane);
    if (charges_cpu()) return serve_hosts(lane);
    pump(lane.sender, lane.port, which);
    const std::uint64_t flight = lane.sender.link.statistics().payload_bytes_sent -
                                 lane.receiver.link.statistics().payload_bytes_received;
    lane.flight_most = std::max(lane.flight_most, flight);
    pump(lane.receiver, lane.back, which);
    lane.next = std::min(next_time(lane.sender, lane.port), next_time(lane.receiver, lane.back));
    if (now_ < lane.stream_time) lane.next = std::min(lane.next, lane.stream_time);
  }

  void enter(SimulatedPath& wire, Nanos queue_max, std::unique_ptr<Buffer> frame) {
    if (wire.queue(now_) > queue_max) return wire_.give_back(std::move(frame));
    wire.send(std::move(frame), now_);
  }

  void step(Nanos limit) {
    if (now_ >= urgent_time_) offer_urgent();
    Nanos next = std::min({limit, urgent_time_, wire_.next_arrival()});
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      if (lanes_[i]->next <= now_) serve(i);
    }
    for (auto& lane : lanes_) {
      // One pass of a receiver serves all its links.
      if (options_.has_one_receiver) lane->next = std::min(lane->next, lane->back.next_arrival());
      next = std::min(next, lane->next);
    }
    if (tcp_) next = std::min(next, tcp_->next_time());
    if (return_wire_) next = std::min(next, return_wire_->next_arrival());
    now_ = std::max(now_, next);
    if (tcp_) tcp_->run(wire_, options_.queue_max, now_);
    for (auto& lane : lanes_) {
      if (lane->next > now_) continue;
      while (lane->port.next_arrival() <= now_) {
        longest_queue_ = std::max(longest_queue_, wire_.queue(now_));
        enter(wire_, options_.queue_max, lane->port.arrive());
      }
      while (lane->back.next_arrival() <= now_) {
        if (return_wire_) {
          enter(*return_wire_, return_queue_max_, lane->back.arrive());
        } else {
          arrive(lane->sending.cpu, lane->sender, lane->back.arrive());
        }
      }
    }
    while (return_wire_ && return_wire_->next_arrival() <= now_) {
      auto buffer = return_wire_->arrive();
      Lane& lane = *lanes_[buffer->owner];
      arrive(lane.sending.cpu, lane.sender, std::move(buffer));
      lane.next = now_;
    }
    while (wire_.next_arrival() <= now_) {
      auto buffer = wire_.arrive();
      wire_bits_ += (buffer->size + SimulatedPath::kHeaderBytes) * 8;
      Lane& lane = *lanes_[buffer->owner];
      arrive(lane.receiving.cpu, lane.receiver, std::move(buffer));
      lane.next = now_;
    }
  }

  SharedWireOptions options_;
  Prng prng_;
  Nanos now_ = seconds(1);
  SimulatedPath wire_;  // has all buffers
  std::deque<Host> hosts_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  std::optional<SimulatedPath> return_wire_;
  Nanos return_queue_max_ = kNever;
  std::optional<CubicFlow> tcp_;
  const std::vector<std::byte> urgent_payload_ = std::vector<std::byte>(64);
  Nanos urgent_time_ = kNever, urgent_interval_;
  Nanos count_start_, longest_queue_;
  std::uint64_t wire_bits_ = 0;
};

}  // namespace ringroad::sim
