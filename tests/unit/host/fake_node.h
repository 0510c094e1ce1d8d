// A node without links: the real delivery between its endpoints, and peers whose links do what the
// test says. It runs the io lcore's side of the host channel, inline (poll) or on a thread of its
// own (NodeThread) that sleeps and is woken.
#pragma once

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/host/host_server.h"
#include "dataplane/loop/loop_calls.h"
#include "dataplane/node/mapped_tables.h"
#include "dataplane/node/router.h"
#include "dataplane/system/clock.h"
#include "tests/temporary_directory.h"

namespace ringroad::host::test {

// Waits for a condition, with a deadline instead of a guess.
inline bool eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::yield();
  }
  return true;
}

// The behaviour of a peer's link.
struct FakePeer {
  std::atomic<bool> connected{true};
  std::atomic<std::uint32_t> queue_max{~0U};       // accepted and unresolved, all priorities
  std::atomic<bool> answers{true};                 // outcomes follow; otherwise they wait
  std::atomic<std::uint32_t> answers_together{0};  // not 0: so many outcomes in one call
  std::atomic<std::uint32_t> answers_once{0};      // so many outcomes follow even without `answers`
  std::atomic<std::uint64_t> queue_bytes{~std::uint64_t{0}};
  std::atomic<int> outcome{static_cast<int>(Outcome::kDelivered)};
  std::atomic<int> backpressure{static_cast<int>(Backpressure::kMessageCredit)};
};

// Consensus that replies to programs as the test says, and has no receiver without that.
class FakeRegistry final : public Endpoint, public LocalService {
 public:
  explicit FakeRegistry(Delivery& delivery) : delivery_(delivery) {
    delivery.attach_consensus(*this, *this);
  }

  // Set while the io thread is paused.
  std::function<std::string(std::string_view question)> reply_to;

  DeliverResult on_request(std::uint16_t owner, const InboundMessage& message) override {
    if (!reply_to) return DeliverResult::kNoReceiver;
    std::string question(message.length, '\0');
    message.copy_to(reinterpret_cast<std::byte*>(question.data()));
    const std::string reply = reply_to(question);
    const std::span<const std::byte> piece = std::as_bytes(std::span(reply));
    return delivery_.answer(owner, {message.from,
                                    kRegistryReply,
                                    message.priority,
                                    static_cast<std::uint32_t>(reply.size()),
                                    {&piece, 1}});
  }
  void on_detached(std::uint16_t) override {}
  void report(ConsensusCounts&) override {}

  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

 private:
  Delivery& delivery_;
};

class FakeNode final : public Sender, Router::Links {
 public:
  FakeNode(NodeId self, std::vector<NodeId> peers)
      : self_(self), peers_(std::move(peers)), delivery_(self, kMessageBytesMax, &tables_) {
    for (const NodeId peer : peers_) states_.emplace(peer.value, std::make_unique<FakePeer>());
  }

  ControlChannel* control = nullptr;  // of the control process, while one is attached
  // As when control adds and removes peers; on the io thread, or while it is paused.
  void change_peers(std::vector<NodeId> peers) {
    std::erase_if(states_, [&](const auto& state) {
      return std::ranges::find(peers, NodeId{state.first}) == peers.end();
    });
    for (auto& [node, flight] : flights_) {
      if (states_.contains(node)) continue;
      for (const OutboundMessage& message : std::exchange(flight, {})) {
        delivery_.on_outcome(message, Outcome::kUnknown);
      }
    }
    std::erase_if(flights_, [&](const auto& flight) { return !states_.contains(flight.first); });
    for (const NodeId peer : peers) {
      auto& state = states_[peer.value];
      if (state == nullptr) state = std::make_unique<FakePeer>();
    }
    peers_ = std::move(peers);
    delivery_.for_each_endpoint([this](Endpoint& endpoint) { endpoint.on_peers(*this); });
  }

  // Gives the trace to all endpoints, as a node does.
  void set_trace(MessageTrace* trace) {
    delivery_.for_each_endpoint([trace](Endpoint& endpoint) { endpoint.set_trace(trace); });
  }

  // As if a receiver over there had no space. While the io thread is paused.
  void tell_backlog(const Backlog& backlog) { delivery_.on_backlog(backlog); }

  FakePeer& peer(std::uint16_t node) { return *states_.at(node); }

  // --- Sender ---
  SendResult send(const OutboundMessage& message) override {
    if (message.to == self_) {
      SendResult refusal = SendResult::kAccepted;
      (void)router_.send({&message, 1}, kMessageBytesMax, refusal);
      return refusal;
    }
    RR_CHECK(message.piece_count == 0);
    const auto found = states_.find(message.to.value);
    if (found == states_.end()) return SendResult::kNoSuchNode;
    FakePeer& peer = *found->second;
    if (!peer.connected) return SendResult::kNotConnected;
    auto& flight = flights_[message.to.value];
    if (flight.size() >= peer.queue_max) return SendResult::kQueueFull;
    if (keep_bytes) {
      sent.emplace_back(reinterpret_cast<const char*>(message.payload), message.length);
    }
    flight.push_back(message);
    return SendResult::kAccepted;
  }
  std::size_t deliver_local(std::uint16_t owner, const InboundBurst& burst) override {
    const std::size_t delivered = router_.deliver_local(owner, burst);
    delivered_by_bursts += delivered;
    return delivered;
  }
  NodeId self() const override { return self_; }
  std::span<const NodeId> peers() const override { return peers_; }
  bool is_connected(NodeId node) const override {
    const auto found = states_.find(node.value);
    return found != states_.end() && found->second->connected;
  }
  std::uint64_t queue_bytes(NodeId node) override {
    const auto found = states_.find(node.value);
    return found == states_.end() ? Sender::queue_bytes(node) : found->second->queue_bytes.load();
  }
  Backpressure backpressure(NodeId node, Priority) const override {
    const auto found = states_.find(node.value);
    return found == states_.end() ? Backpressure::kNone
                                  : static_cast<Backpressure>(found->second->backpressure.load());
  }

  // --- The io loop ---
  void attach(std::uint16_t index, Endpoint& endpoint) {
    delivery_.attach(index, endpoint);
    endpoint.on_peers(*this);
  }
  void detach(std::uint16_t index) {
    for (auto& [node, flight] : flights_) {
      for (auto at = flight.begin(); at != flight.end();) {
        if (at->owner != index) {
          ++at;
          continue;
        }
        delivery_.on_outcome(*at, Outcome::kNotSent);
        at = flight.erase(at);
      }
    }
    router_.forget_owner(index);
    delivery_.detach(index);
  }
  BindResult bind(std::uint16_t index, MessageType type, BindMode mode) {
    return delivery_.bind(index, type, mode);
  }
  void unbind(std::uint16_t index, MessageType type, BindMode mode) {
    delivery_.unbind(index, type, mode);
  }

  std::uint32_t poll(Nanos now) {
    std::uint32_t work = 0;
    delivery_.begin_pass(now);
    delivery_.for_each_endpoint([&](Endpoint& endpoint) { work += endpoint.poll(now, *this); });
    work += router_.poll();
    for (auto& [node, flight] : flights_) {
      FakePeer& peer = *states_.at(node);
      while (peer.answers && peer.answers_together != 0 && !flight.empty()) {
        const auto end =
            flight.begin() + std::min<std::ptrdiff_t>(std::ssize(flight), peer.answers_together);
        const std::vector<OutboundMessage> ended(flight.begin(), end);
        flight.erase(flight.begin(), end);
        ++work;
        delivery_.on_outcomes(ended, static_cast<Outcome>(peer.outcome.load()));
      }
      while ((peer.answers || peer.answers_once != 0) && !flight.empty()) {
        if (peer.answers_once != 0) --peer.answers_once;
        const OutboundMessage message = flight.front();
        flight.pop_front();
        ++work;
        delivery_.on_outcome(message, static_cast<Outcome>(peer.outcome.load()));
      }
    }
    delivery_.for_each_endpoint([](Endpoint& endpoint) { endpoint.publish(); });
    return work;
  }

  bool arm() {
    bool may_sleep = true;
    delivery_.for_each_endpoint(
        [&](Endpoint& endpoint) { may_sleep = endpoint.arm() && may_sleep; });
    return may_sleep;
  }
  void disarm() {
    delivery_.for_each_endpoint([](Endpoint& endpoint) { endpoint.disarm(); });
  }

  // A message from a peer, as its link would hand it over.
  DeliverResult arrive(NodeId from, MessageType type, std::string_view payload,
                       Priority priority = Priority{4}) {
    const std::span<const std::byte> piece{reinterpret_cast<const std::byte*>(payload.data()),
                                           payload.size()};
    return delivery_.on_message(
        {from, type, priority, static_cast<std::uint32_t>(payload.size()), {&piece, 1}});
  }

  std::atomic<std::uint64_t> delivered_by_bursts{0};
  bool keep_bytes = false;
  std::vector<std::string> sent;  // payloads sent to peers, with keep_bytes

 private:
  static constexpr std::uint32_t kMessageBytesMax = 16 * 1024 * 1024;

  // Its peers grant no credit, and their messages do not pass the router.
  std::uint32_t offer(std::span<const OutboundMessage>, SendResult&) override { return 0; }
  void note_credit(NodeId, bool) override {}

  NodeId self_;
  std::vector<NodeId> peers_;
  MappedTables tables_;
  Delivery delivery_;
  Router router_{delivery_, *this, &tables_};

 public:
  FakeRegistry registry{delivery_};

 private:
  std::map<std::uint16_t, std::unique_ptr<FakePeer>> states_;
  std::map<std::uint16_t, std::deque<OutboundMessage>> flights_;
};

// A server's changes of the node: by the io thread while one runs, else at once.
class FakeChanges final : public HostedNode {
 public:
  explicit FakeChanges(FakeNode& node) : node_(node) {}

  void attach(std::uint16_t index, Endpoint& program, std::size_t /*home*/) override {
    call([&] { node_.attach(index, program); });
  }
  void detach(std::uint16_t index) override {
    call([&] { node_.detach(index); });
  }
  BindResult bind(std::uint16_t index, MessageType type, BindMode mode) override {
    BindResult result = BindResult::kBound;
    call([&] { result = node_.bind(index, type, mode); });
    return result;
  }
  void unbind(std::uint16_t index, MessageType type, BindMode mode) override {
    call([&] { node_.unbind(index, type, mode); });
  }
  void set_control(ControlChannel* channel) override {
    call([&] { node_.control = channel; });
  }

  LoopCalls calls;
  const FileDescriptor bell{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};

 private:
  void call(const std::function<void()>& change) {
    calls.call(change, [this] { ::eventfd_write(bell.get(), 1); }, kNever);
  }

  FakeNode& node_;
};

inline HostServerConfig server_config(const std::string& socket, const FakeNode& node) {
  HostServerConfig config;
  config.socket = socket;
  config.self = node.self();
  config.peers.assign(node.peers().begin(), node.peers().end());
  config.bind_address = Ipv4Address{0x0a000001};
  config.bind_port = 8801;
  config.limits.application_arena_bytes = 1024 * 1024;
  config.kernels = "portable";
  return config;
}

// A whole dataplane's worth of host channel on two threads: the slow one and the io lcore's.
class NodeThread {
 public:
  explicit NodeThread(std::vector<NodeId> peers = {NodeId{2}, NodeId{3}},
                      const std::function<void(HostServerConfig&)>& change = {})
      : node(NodeId{1}, std::move(peers)) {
    HostServerConfig config = server_config(directory_.path() + "/node-1.sock", node);
    if (change) change(config);
    socket = config.socket;
    auto created = HostServer::create(config);
    if (!created.ok()) return;
    host = std::move(*created);
    host->set_node(changes_);
    io_ = std::thread{[this] { run_io(); }};
    slow_ = std::thread{[this] { run_slow(); }};
  }
  ~NodeThread() { stop(); }

  void stop() {
    stopping_ = true;
    if (io_.joinable()) io_.join();
    if (slow_.joinable()) slow_.join();
    host.reset();
  }

  std::string socket;
  FakeNode node;
  std::unique_ptr<HostServer> host;
  std::atomic<std::size_t> attached{0};
  std::atomic<std::uint64_t> sleeps{0};

  // The io thread stands still, between two passes, until resume().
  void pause() {
    pausing_ = true;
    while (!is_paused_) std::this_thread::yield();
  }
  void resume() {
    pausing_ = false;
    while (is_paused_) std::this_thread::yield();
  }

 private:
  void run_io() {
    changes_.calls.begin();
    while (!stopping_) {
      is_paused_ = pausing_.load();
      if (is_paused_) {
        std::this_thread::yield();
        continue;
      }
      changes_.calls.poll();
      if (node.poll(monotonic_now()) != 0) continue;
      if (node.arm()) {
        ++sleeps;
        pollfd waiting[] = {{host->wake_descriptor(), POLLIN, 0}, {changes_.bell.get(), POLLIN, 0}};
        ::poll(waiting, 2, 5);  // links of the test change without ringing
        eventfd_t rung = 0;
        (void)::eventfd_read(changes_.bell.get(), &rung);
      }
      host->clear_wake();
      node.disarm();
    }
    changes_.calls.end();
  }
  void run_slow() {
    while (!stopping_) {
      pollfd waiting{host->wait_descriptor(), POLLIN, 0};
      ::poll(&waiting, 1, 5);
      host->service(monotonic_now());
      attached = host->attached_count();
    }
  }

  FakeChanges changes_{node};
  TemporaryDirectory directory_;
  std::atomic<bool> stopping_{false}, pausing_{false}, is_paused_{false};
  std::thread io_, slow_;
};

}  // namespace ringroad::host::test
