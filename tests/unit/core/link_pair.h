// Two links wired back to back under a clock of the test's own, for tests of single rules; the
// simulator in tests/sim covers everything at once. Frames are copied, queued, and delivered by
// hand, so that a test can look at, drop, repeat or change each one.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/aead/libraries.h"
#include "dataplane/core/link.h"
#include "dataplane/kernels/choose.h"

namespace ringroad::test {

using Frame = std::vector<std::byte>;

inline Frame bytes_of(const std::string& text) {
  const auto span = std::as_bytes(std::span(text));
  return {span.begin(), span.end()};
}

// One end: a link, its sink, and what the sink saw.
class End final : public LinkSink {
 public:
  struct Arrival {
    std::uint8_t priority;
    std::uint32_t type;
    std::string payload;
    std::size_t pieces;
  };

  End(const LinkConfig& config, std::uint64_t seed, Nanos now)
      : link(std::make_unique<Link>(config, *this, Prng{seed}, now)) {}
  ~End() { link.reset(); }

  DeliverResult on_message(const InboundMessage& message) override {
    if (is_busy[message.priority.value] || arrivals.size() >= arrivals_max) {
      return DeliverResult::kBusy;
    }
    if (message.type.value >= 1'000) return DeliverResult::kNoReceiver;
    std::string payload(message.length, '\0');
    message.copy_to(reinterpret_cast<std::byte*>(payload.data()));
    arrivals.push_back(
        {message.priority.value, message.type.value, payload, message.pieces.size()});
    return DeliverResult::kDelivered;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    std::size_t taken = 0;
    for (; taken < std::min(burst.payloads.size(), burst_max); ++taken) {
      std::array<std::span<const std::byte>, 2> pieces;
      const InboundMessage message = burst.message(taken, pieces);
      if (is_busy[burst.priority.value] || arrivals.size() >= arrivals_max) break;
      if (burst.type.value >= 1'000) break;
      EXPECT_EQ(on_message(message), DeliverResult::kDelivered);
    }
    ++bursts;
    return taken;
  }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    EXPECT_FALSE(outcomes.contains(message.token)) << "a second outcome for " << message.token;
    outcomes[message.token] = outcome;
    if (when_outcome) when_outcome(*this);
  }
  void on_cancelled(NodeId, Priority priority) override { cancelled.push_back(priority.value); }
  void on_offer(NodeId, bool has_credit) override { offers.push_back(has_credit); }
  void on_note(const InboundMessage& note) override {
    notes.emplace_back(arrivals.size(), note.length);
  }
  bool poll_credit(NodeId, CreditRecord& out) override {
    if (credit_to_send.empty()) return false;
    out = credit_to_send.front();
    credit_to_send.pop_front();
    return true;
  }
  void on_credit(NodeId, const CreditRecord& record, std::uint64_t packet_number) override {
    credit_received.emplace_back(record.messages, packet_number);
  }
  void on_credit_lost(NodeId) override { ++credit_losses; }
  void release_frame(std::uintptr_t handle) override {
    EXPECT_EQ(held.erase(handle), 1u) << "released a frame that was not held";
  }
  bool can_spare_frames() const override { return spares_frames; }
  void on_link_state(NodeId, LinkState state) override { states.push_back(state); }
  void on_handshake(NodeId, std::span<const std::byte> bytes) override {
    handshakes.emplace_back(bytes.begin(), bytes.end());
  }
  const Kernels& kernels() const override { return best_kernels(); }
  AeadLibrary* aead() override { return library.get(); }

  // The payload is kept for as long as this end lives.
  SendResult send(const std::string& payload, std::uint8_t priority = 1, std::uint32_t type = 1,
                  std::uint16_t owner = 0, std::uint8_t marks = 0) {
    payloads.push_back(bytes_of(payload));
    OutboundMessage message{};
    message.type = MessageType{type};
    message.priority = Priority{priority};
    message.owner = owner;
    message.marks = marks;
    message.length = static_cast<std::uint32_t>(payload.size());
    message.payload = payloads.back().data();
    message.token = next_token;
    const SendResult result = link->offer(message);
    if (result == SendResult::kAccepted) ++next_token;
    return result;
  }
  FrameError receive(const Frame& bytes, Nanos now) { return receive_run({bytes}, now).front(); }
  // Returns the error of each.
  std::vector<FrameError> receive_run(const std::vector<Frame>& frames, Nanos now) {
    std::vector<ReceivedFrame> run;
    for (const Frame& bytes : frames) {
      held[next_handle] = std::make_unique<Frame>(bytes);
      run.push_back({.bytes = *held[next_handle], .handle = next_handle});
      ++next_handle;
    }
    std::vector<FrameError> errors;
    while (errors.size() < run.size()) {
      const std::span rest = std::span(run).subspan(errors.size());
      for (const ReceivedFrame& frame : rest.first(link->on_frames(rest, {}, now))) {
        if (frame.disposition == FrameDisposition::kDone) held.erase(frame.handle);
        errors.push_back(frame.error);
      }
    }
    return errors;
  }
  std::vector<Frame> poll(Nanos now) {
    std::vector<Frame> frames;
    Frame out(link->config().frame_bytes_max);
    while (const std::size_t size = link->poll_frame(now, out)) {
      frames.emplace_back(out.begin(), out.begin() + static_cast<std::ptrdiff_t>(size));
      if (frames.size() > 100'000) {
        ADD_FAILURE() << "frames without end";
        break;
      }
    }
    return frames;
  }
  std::string received() const {
    std::string all;
    for (const Arrival& arrival : arrivals) all += arrival.payload;
    return all;
  }
  // So many messages of this end were delivered, and none ended otherwise.
  void expect_delivered(std::size_t count) const {
    EXPECT_EQ(outcomes.size(), count);
    for (const auto& [token, outcome] : outcomes) EXPECT_EQ(outcome, Outcome::kDelivered) << token;
  }

  bool is_busy[kPriorities] = {};
  bool spares_frames = true;
  std::size_t arrivals_max = ~std::size_t{0};  // that it takes before it is busy
  std::size_t burst_max = 1'000;               // messages it takes of a burst
  std::size_t bursts = 0;
  std::vector<Arrival> arrivals;
  std::map<std::uint64_t, Outcome> outcomes;
  std::vector<std::uint8_t> cancelled;  // priorities
  std::vector<bool> offers;
  std::vector<std::pair<std::size_t, std::uint32_t>> notes;  // arrivals before each, and its length
  std::deque<CreditRecord> credit_to_send;
  std::vector<std::pair<std::uint32_t, std::uint64_t>> credit_received;  // messages, packet number
  std::size_t credit_losses = 0;
  std::vector<LinkState> states;
  std::vector<Frame> handshakes;
  std::map<std::uintptr_t, std::unique_ptr<Frame>> held;
  std::deque<Frame> payloads;
  void (*when_outcome)(End&) = nullptr;
  std::uint64_t next_token = 0;
  std::uintptr_t next_handle = 1;
  const std::unique_ptr<AeadLibrary> library = make_aead(false);
  std::unique_ptr<Link> link;
};

struct LinkPair {
  explicit LinkPair(const LinkConfig& config = {}) : LinkPair(config, config) {}
  LinkPair(LinkConfig a_config, LinkConfig b_config) {
    a_config.self = b_config.peer = NodeId{1};
    a_config.peer = b_config.self = NodeId{2};
    a = std::make_unique<End>(a_config, 11, now);
    b = std::make_unique<End>(b_config, 22, now);
  }

  // One exchange: everything each end has to say, delivered after half a round trip.
  void exchange() {
    now = now + microseconds(10);
    a->link->on_time(now);
    b->link->on_time(now);
    const auto to_b = a->poll(now);
    const auto to_a = b->poll(now);
    for (const Frame& frame : to_b) carry(frame, *b);
    for (const Frame& frame : to_a) carry(frame, *a);
  }
  // A node's port has no room for frames longer than its link's: they are gone without a trace.
  void carry(const Frame& frame, End& to) {
    if (frame.size() > hop_frame_bytes) return;
    if (frame.size() > to.link->config().frame_bytes_max) {
      ++dropped_for_size;
      return;
    }
    expect_accepted(to.receive(frame, now));
  }
  void settle(int rounds = 50) {
    for (int i = 0; i < rounds; ++i) exchange();
  }
  void connect() {
    settle(5);
    ASSERT_EQ(a->link->state(), LinkState::kUp);
    ASSERT_EQ(b->link->state(), LinkState::kUp);
    settle(30);
  }

  // Sends messages that go whole, in a few fragments and in many, and expects each to arrive.
  void expect_all_sizes_to_arrive(End& from, End& to) {
    const std::size_t before = from.outcomes.size();
    const std::uint64_t sessions = from.link->statistics().sessions;
    std::vector<std::size_t> sizes{1, 20'000, 10, 1'300, 1'421, 1'430, 5'000, 8'900, 65'536};
    sizes.resize(50, 100);
    std::string expected;
    to.arrivals.clear();
    for (int round = 0; round < 5; ++round) {
      for (const std::size_t size : sizes) {
        const std::string payload(size, static_cast<char>('a' + (size + round) % 26));
        ASSERT_EQ(from.send(payload), SendResult::kAccepted) << size;
        expected += payload;
      }
    }
    settle(10'000);  // 100 ms
    EXPECT_TRUE(to.received() == expected);
    EXPECT_TRUE(to.held.empty());
    EXPECT_EQ(dropped_for_size, 0u);
    from.expect_delivered(before + 5 * sizes.size());
    EXPECT_EQ(from.link->statistics().sessions, sessions);
  }

  // On a path without faults only a frame of a session just over is refused.
  static void expect_accepted(FrameError error) {
    EXPECT_TRUE(error == FrameError::kNone || error == FrameError::kSession)
        << frame_error_name(error);
  }

  Nanos now = seconds(1);
  std::uint64_t dropped_for_size = 0;
  std::size_t hop_frame_bytes = ~std::size_t{0};  // what the path carries
  std::unique_ptr<End> a;
  std::unique_ptr<End> b;
};

// Both links are up, and nothing is left to say.
struct ConnectedPair : LinkPair {
  explicit ConnectedPair(const LinkConfig& config = {}) : ConnectedPair(config, config) {}
  ConnectedPair(const LinkConfig& a_config, const LinkConfig& b_config)
      : LinkPair(a_config, b_config) {
    connect();
  }
};

}  // namespace ringroad::test
