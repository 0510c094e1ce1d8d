// A program that sends as much as it may at priorities 1 to 7, and checks that what it gets is in
// order.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

#include "dataplane/base/byte_order.h"
#include "dataplane/core/endpoint.h"

namespace ringroad {

class BusyProgram final : public Endpoint {
 public:
  static constexpr std::size_t kSlots = 1'024, kBytes = 1'000;

  // `index` is its own on its node, `type` that of its messages, both ways.
  BusyProgram(NodeId peer, std::uint16_t index, MessageType type)
      : peer_(peer), index_(index), type_(type), payloads_(kPriorities * kSlots * kBytes) {
    for (auto& free : free_) {
      for (std::size_t slot = 0; slot < kSlots; ++slot) free.push_back(slot);
    }
  }

  DeliverResult on_message(const InboundMessage& message) override {
    std::array<std::byte, kBytes> payload;
    EXPECT_EQ(message.length, kBytes);
    message.copy_to(payload.data());
    const auto number = load_le<std::uint64_t>(payload.data());
    const std::lock_guard lock(delivery_);
    std::uint64_t& last = last_[message.priority.value];
    EXPECT_GT(number, last) << "priority " << int{message.priority.value};
    last = number;
    ++received;
    return DeliverResult::kDelivered;
  }
  void on_outcome(NodeId, std::uint64_t token, Outcome outcome) override {
    ++outcomes[static_cast<std::size_t>(outcome)];
    free_[token / kSlots].push_back(token % kSlots);
  }
  std::uint32_t poll(Nanos, Sender& sender) override {
    std::uint32_t work = 0;
    for (std::uint8_t p = 1; is_sending && p < kPriorities; ++p) {
      if ((priorities >> p & 1) == 0) continue;
      while (!free_[p].empty() && send(p, sender)) ++work;
    }
    return work;
  }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}
  Endpoint* on_lane(std::size_t) override { return &other_lanes_; }

  std::uint64_t ended() const { return outcomes[1] + outcomes[2] + outcomes[3] + outcomes[4]; }

  bool is_sending = false;
  std::uint32_t priorities = 0xfe;  // at which it sends, a bit each
  std::uint64_t sent = 0;
  std::atomic<std::uint64_t> received = 0;
  std::array<std::uint64_t, 5> outcomes{};

 private:
  struct OtherLanes final : Endpoint {
    explicit OtherLanes(BusyProgram& owner) : program(owner) {}
    DeliverResult on_message(const InboundMessage& message) override {
      return program.on_message(message);
    }
    void on_outcome(NodeId, std::uint64_t, Outcome) override {}
    std::uint32_t poll(Nanos, Sender&) override { return 0; }
    void publish() override {}
    bool arm() override { return true; }
    void disarm() override {}

    BusyProgram& program;
  };

  bool send(std::uint8_t priority, Sender& sender) {
    const std::size_t slot = priority * kSlots + free_[priority].back();
    std::byte* const payload = &payloads_[slot * kBytes];
    store_le<std::uint64_t>(payload, next_[priority] + 1);
    const SendResult result = sender.send({.to = peer_,
                                           .type = type_,
                                           .priority = Priority{priority},
                                           .owner = index_,
                                           .length = kBytes,
                                           .payload = payload,
                                           .token = slot});
    if (result != SendResult::kAccepted) return false;
    free_[priority].pop_back();
    ++next_[priority];
    ++sent;
    return true;
  }

  NodeId peer_;
  std::uint16_t index_;
  MessageType type_;
  std::vector<std::byte> payloads_;
  std::array<std::vector<std::size_t>, kPriorities> free_;
  std::array<std::uint64_t, kPriorities> next_{}, last_{};
  std::mutex delivery_;  // each lane's thread delivers
  OtherLanes other_lanes_{*this};
};

}  // namespace ringroad
