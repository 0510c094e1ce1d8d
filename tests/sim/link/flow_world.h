// Programs on several nodes send to programs on one, under virtual time. Links, routers, ledgers
// and receive rings are the real ones. Each reader checks the order of what it gets, and the world
// that no message ever finds its receiver without space.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "dataplane/core/link.h"
#include "dataplane/host/lane_reader.h"
#include "dataplane/host/receive_ring.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/node/mapped_tables.h"
#include "dataplane/node/router.h"
#include "tests/sim/link/simulated_path.h"

namespace ringroad::flow_sim {

inline constexpr NodeId kReceiving{64};
inline constexpr std::uint32_t kLengthMax = 65'536;

struct Stamp {
  std::uint32_t sender, number, microsecond, unused;
};

inline std::uint32_t microsecond_of(Nanos time) {
  return static_cast<std::uint32_t>(time.count / 1'000);
}

class Program : public Endpoint {
 public:
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}
};

class Reader final : public Program, host::RingReader {
 public:
  explicit Reader(std::uint32_t arena_bytes)
      : area_(make_area(arena_bytes)), ring_(area_, 0, *this), lanes_(area_) {}

  DeliverResult on_message(const InboundMessage& message) override { return ring_.put(message); }
  std::size_t on_messages(const InboundBurst& burst) override { return ring_.put(burst, false); }
  Inbox* inbox() override { return &ring_; }

  void run(Nanos now, Nanos step) {
    ring_.publish();
    next_ = std::max(next_, now - step);
    while (every != kNever && next_ <= now && lanes_.has_messages()) {
      take(lanes_.peek(1).descriptors.front(), now);
      lanes_.pop(0, 1);
      next_ = next_ + every;
    }
    if (hold_from > kLengthMax) {
      for (const std::uint32_t handle : std::exchange(held_, {})) lanes_.give_back(0, handle);
    }
    lanes_.publish_returns();
  }
  std::uint64_t missed() const { return area_.rings(0).reader.missed; }
  std::uint32_t unreleased() {
    ring_.take_returns();
    return ring_.slots_in_use();
  }

  Nanos every{};                  // the time for a message; kNever: it is halted
  std::uint32_t hold_from = ~0U;  // it does not release messages of this length or more
  std::uint64_t taken = 0;
  std::map<std::uint32_t, std::uint64_t> by_sender, by_type;
  std::vector<std::uint32_t> microseconds;  // from sending to taking

 private:
  host::LaneArea make_area(std::uint32_t arena_bytes) {
    host::LaneArea area{.lanes = 1, .arena_bytes = arena_bytes + kStarterSpace.bytes};
    area.base = static_cast<std::byte*>(memory_.take(area.bytes(), TableUse::kAtStart));
    return area;
  }
  void take(const host::ReceiveDescriptor& message, Nanos now) {
    Stamp stamp{};
    std::memcpy(&stamp, area_.arena(0) + message.offset, sizeof stamp);
    std::uint32_t& before = latest_[{stamp.sender, message.priority()}];
    EXPECT_GT(stamp.number, before) << "type " << message.type << " of sender " << stamp.sender;
    before = stamp.number;
    ++taken;
    ++by_sender[stamp.sender];
    ++by_type[message.type];
    microseconds.push_back(microsecond_of(now) - stamp.microsecond);
    if (message.length >= hold_from) return held_.push_back(message.handle());
    lanes_.give_back(0, message.handle());
  }
  NodeId node() const override { return kReceiving; }
  void wake() override {}
  void violation(std::uint32_t /*weight*/) override { ADD_FAILURE(); }

  MappedTables memory_;
  host::LaneArea area_;
  host::ReceiveRing ring_;
  host::LaneReader lanes_;
  Nanos next_;
  std::vector<std::uint32_t> held_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::uint32_t> latest_;
};

// It has a quota, which backlogs do not count for, and sends nothing to a full backlog.
class Writer final : public Program {
 public:
  Writer(Router& router, std::uint16_t index, std::uint32_t unique_name)
      : name(unique_name), router_(router), index_(index) {
    for (std::uint32_t unit = 0; unit < kUnits; ++unit) free_.push_back(unit);
  }

  bool send(MessageType type, std::uint32_t length, Priority priority, Nanos now) {
    const Amount own = backlogs_[{type.value, priority.value}].amount, counted = used_ - waiting_;
    if (free_.empty() || own.messages >= 256 || own.bytes >= 1 << 20 || counted.messages >= 2'048 ||
        counted.bytes >= 4 << 20) {
      return false;
    }
    // Payloads overlap behind their stamps.
    const std::uint32_t unit = free_.back();
    stamps_[unit] = {name, ++number_, microsecond_of(now), 0};
    const OutboundMessage message{.to = kReceiving,
                                  .type = type,
                                  .priority = priority,
                                  .owner = index_,
                                  .length = length,
                                  .payload = reinterpret_cast<const std::byte*>(&stamps_[unit]),
                                  .token = unit};
    free_.pop_back();
    units_[unit] = message;
    used_ += {1, block_bytes_of(length)};
    SendResult refusal = SendResult::kAccepted;
    if (router_.send({&message, 1}, kLengthMax, refusal) == 0) {
      end(unit);
      return false;
    }
    ++sent;
    ++sent_by_type[type.value];
    return true;
  }
  void on_outcome(NodeId /*peer*/, std::uint64_t token, Outcome outcome) override {
    ASSERT_NE(units_[token].length, 0U) << "a second outcome";
    if (outcome != Outcome::kDelivered) ++undelivered_by_type[units_[token].type.value];
    ++ended;
    end(static_cast<std::uint32_t>(token));
  }
  void on_backlog(const Backlog& backlog) override {
    Backlog& known = backlogs_[{backlog.type.value, backlog.priority.value}];
    waiting_ += backlog.amount - std::exchange(known, backlog).amount;
  }
  const Backlog& backlog(MessageType type, Priority priority = Priority{4}) {
    return backlogs_[{type.value, priority.value}];
  }
  bool has_backlog() const { return waiting_ != Amount{}; }
  std::uint16_t index() const { return index_; }

  const std::uint32_t name;
  std::uint64_t sent = 0, ended = 0;
  std::map<std::uint32_t, std::uint64_t> sent_by_type, undelivered_by_type;

 private:
  static constexpr std::uint32_t kUnits = 16'384;

  void end(std::uint32_t unit) {
    used_ -= {1, block_bytes_of(std::exchange(units_[unit].length, 0))};
    free_.push_back(unit);
  }

  Router& router_;
  const std::uint16_t index_;
  std::uint32_t number_ = 0;
  Amount used_, waiting_;
  std::map<std::pair<std::uint32_t, std::uint8_t>, Backlog> backlogs_;
  std::vector<Stamp> stamps_{kUnits + kLengthMax / sizeof(Stamp)};
  std::vector<OutboundMessage> units_{kUnits};
  std::vector<std::uint32_t> free_;
};

// What dataplane/node does between its links and its router.
class Node final : public LinkSink, Router::Links {
 public:
  explicit Node(NodeId self) : delivery(self, kLengthMax, &memory_) {}

  void connect(NodeId peer, std::uint64_t extensions, std::uint64_t seed) {
    const LinkConfig config{.self = delivery.self(),
                            .peer = peer,
                            .frame_bytes_max = 8'192,
                            .ordinary_frame_bytes = 8'192,
                            .extensions = extensions};
    links[peer.value] = std::make_unique<Link>(config, *this, Prng{seed}, Nanos{},
                                               std::make_unique<MappedTables>());
  }
  void receive(NodeId peer, sim::SimulatedPath& path, Nanos now) {
    std::vector<ReceivedFrame> frames;
    while (path.next_arrival() <= now) {
      std::unique_ptr<sim::Buffer> buffer = path.arrive();
      frames.push_back({std::span(buffer->bytes).first(buffer->size), ++handles_});
      buffers_[handles_] = std::move(buffer);
    }
    for (std::span left(frames); !left.empty();) {
      const std::size_t count = links[peer.value]->on_frames(left, {}, now);
      for (const ReceivedFrame& frame : left.first(count)) {
        if (frame.disposition == FrameDisposition::kDone) release_frame(frame.handle);
      }
      left = left.subspan(count);
    }
    for (auto& buffer : std::exchange(released_, {})) path.give_back(std::move(buffer));
    if (links[peer.value]->has_stalled()) (void)links[peer.value]->redeliver(now);
  }
  void transmit(NodeId peer, sim::SimulatedPath& path, Nanos now) {
    Link& link = *links[peer.value];
    if (now >= link.next_deadline()) link.on_time(now);
    while (link.has_work() && path.queue(now) < milliseconds(1)) {
      auto buffer = path.take_buffer(link.config().frame_bytes_max);
      buffer->size = link.poll_frame(now, buffer->bytes);
      if (buffer->size == 0) break;
      path.send(std::move(buffer), now);
    }
  }
  void detach(std::uint16_t index) {
    for (auto& [peer, link] : links) link->forget_owner(index);
    router.forget_owner(index);
    delivery.detach(index);
  }

  std::uint64_t credit_traffic = 0;  // notes and records that it has got

 private:
  DeliverResult on_message(const InboundMessage& one) override { return delivery.on_message(one); }
  std::size_t on_messages(const InboundBurst& all) override { return delivery.on_messages(all); }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    router.on_outcomes({&message, 1}, outcome);
  }
  void release_frame(std::uintptr_t handle) override {
    released_.push_back(std::move(buffers_.extract(handle).mapped()));
  }
  void on_link_state(NodeId peer, LinkState state) override {
    router.on_link_state(peer, state == LinkState::kUp);
  }
  void on_offer(NodeId peer, bool has_credit) override { router.on_offer(peer, has_credit); }
  void on_note(const InboundMessage& note) override {
    ++credit_traffic;
    router.on_note(note);
  }
  bool poll_credit(NodeId peer, CreditRecord& out) override {
    return router.poll_credit(peer, out);
  }
  void on_credit(NodeId peer, const CreditRecord& record, std::uint64_t packet) override {
    ++credit_traffic;
    router.on_credit(peer, record, packet);
  }
  void on_credit_lost(NodeId peer) override { router.on_credit_lost(peer); }
  void on_cancelled(NodeId peer, Priority at) override { router.on_cancelled(peer, at); }
  const Kernels& kernels() const override { return best_kernels(); }

  std::uint32_t offer(std::span<const OutboundMessage> messages, SendResult& refusal) override {
    return links[messages.front().to.value]->offer_burst(messages, refusal);
  }
  void note_credit(NodeId peer, bool is_urgent) override {
    links[peer.value]->note_credit(is_urgent);
    delivery.set_round_trip(peer, links[peer.value]->statistics().smoothed_rtt);
  }

  MappedTables memory_;
  std::uintptr_t handles_ = 0;
  std::map<std::uintptr_t, std::unique_ptr<sim::Buffer>> buffers_;
  std::vector<std::unique_ptr<sim::Buffer>> released_;

 public:
  Delivery delivery;
  Router router{delivery, *this, &memory_};
  std::map<std::uint16_t, std::unique_ptr<Link>> links;  // the last: they release frames
};

struct Shape {
  std::uint64_t seed = 1;
  std::uint16_t nodes = 1, writers_each = 1, local_writers = 0;
  std::uint16_t readers = 2;  // reader n alone gets type n
  std::uint32_t arena_bytes = 8 << 20;
  Nanos latency = microseconds(10);  // one way
  sim::PathFaults faults;
  std::uint64_t sender_extensions = kExtensions, receiver_extensions = kExtensions;
};

class World {
 public:
  explicit World(const Shape& shape)
      : prng(shape.seed), step_time(std::max(microseconds(20), shape.latency / 4)) {
    for (std::uint16_t index = 0; index < shape.readers; ++index) {
      receiving.delivery.attach(index, readers.emplace_back(shape.arena_bytes));
      bind(index, MessageType{index}, BindMode::kExclusive);
    }
    for (std::uint16_t id = 1; id <= shape.nodes; ++id) {
      Remote& remote = remotes_.emplace_back(NodeId{id}, prng, shape.latency);
      remote.node.connect(kReceiving, shape.sender_extensions, prng.next());
      receiving.connect(NodeId{id}, shape.receiver_extensions, prng.next());
      for (std::uint16_t i = 0; i < shape.writers_each; ++i) add_writer(remote.node, i);
    }
    for (std::uint16_t i = 0; i < shape.local_writers; ++i) {
      add_writer(receiving, static_cast<std::uint16_t>(shape.readers + i));
    }
    run(shape.latency * 8 + step_time * 8);
    for (Remote& remote : remotes_) remote.out.faults = remote.back.faults = shape.faults;
  }

  void bind(std::uint16_t reader, MessageType type, BindMode mode) {
    EXPECT_EQ(receiving.delivery.bind(reader, type, mode), BindResult::kBound);
  }
  Node& node_of(const Writer& writer) { return *nodes_of_writers_[writer.name]; }

  void step() {
    now = now + step_time;
    receiving.delivery.begin_pass(now);
    for (Remote& remote : remotes_) {
      remote.node.receive(kReceiving, remote.back, now);
      remote.node.router.poll();
      remote.node.transmit(kReceiving, remote.out, now);
      receiving.receive(remote.node.delivery.self(), remote.out, now);
    }
    receiving.router.poll();
    for (Remote& remote : remotes_) {
      receiving.transmit(remote.node.delivery.self(), remote.back, now);
    }
    for (Reader& reader : readers) reader.run(now, step_time);
  }
  template <typename EachStep>
  void run(Nanos span, EachStep each_step) {
    for (const Nanos end = now + span; now < end; step()) each_step();
  }
  void run(Nanos span) {
    run(span, [] {});
  }
  // Everybody reads, and each message gets its outcome.
  void drain() {
    for (Reader& reader : readers) {
      reader.every = {};
      reader.hold_from = ~0U;
    }
    const auto has_ended = [](const Writer& one) { return one.sent == one.ended; };
    for (int i = 0; i < 200'000 && !std::ranges::all_of(writers, has_ended); ++i) step();
    step();
    for (const Writer& writer : writers) {
      EXPECT_EQ(writer.sent, writer.ended) << "sender " << writer.name;
      EXPECT_FALSE(writer.has_backlog());
    }
  }
  std::uint64_t credit_traffic() const {
    std::uint64_t count = receiving.credit_traffic;
    for (const Remote& remote : remotes_) count += remote.node.credit_traffic;
    return count;
  }
  // Deliveries that found no space.
  std::uint64_t refusals() const { return receiving.delivery.statistics().busy; }

  Prng prng;
  const Nanos step_time;
  Nanos now{};
  std::deque<Reader> readers;
  std::deque<Writer> writers;  // by name: node by node, and then those of the receiving node
  Node receiving{kReceiving};

 private:
  struct Remote {
    Remote(NodeId id, Prng& random, Nanos latency)
        : node(id), out(random.fork(), latency, kRate), back(random.fork(), latency, kRate) {}
    static constexpr std::uint64_t kRate = 25'000'000'000;
    Node node;
    sim::SimulatedPath out, back;
  };

  void add_writer(Node& node, std::uint16_t index) {
    const auto name = static_cast<std::uint32_t>(writers.size());
    node.delivery.attach(index, writers.emplace_back(node.router, index, name));
    nodes_of_writers_.push_back(&node);
  }

  std::deque<Remote> remotes_;
  std::vector<Node*> nodes_of_writers_;
};

}  // namespace ringroad::flow_sim
