// The queue of a link's messages, against a plain list of them.
#include "dataplane/core/message_queue.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "dataplane/base/prng.h"

namespace ringroad {
namespace {

class Model {
 public:
  Model(std::uint32_t capacity, std::uint64_t seed)
      : capacity_(capacity), prng_(seed), queue_(capacity) {}

  void push() {
    if (messages_.size() == capacity_) return;
    const OutboundMessage message = make();
    queue_.push(tail(), message);
    messages_.push_back(message);
  }

  // The queue may leave some for later, but not the first one that is like the newest.
  void push_burst() {
    std::vector<OutboundMessage> burst(prng_.below(capacity_ - messages_.size() + 1));
    for (OutboundMessage& message : burst) message = make();
    const std::uint32_t refused = static_cast<std::uint32_t>(prng_.below(8));
    const auto accepts = [&](const OutboundMessage& message) { return message.length != refused; };
    const std::size_t count = queue_.push_burst(tail(), burst, accepts);
    ASSERT_LE(count, burst.size());
    if (count < burst.size()) {
      EXPECT_EQ(burst[count].length, refused);
    }
    messages_.insert(messages_.end(), burst.begin(),
                     burst.begin() + static_cast<std::ptrdiff_t>(count));
  }

  void cancel() {
    if (messages_.empty()) return;
    const std::uint64_t at = prng_.below(messages_.size());
    const auto length = static_cast<std::uint32_t>(prng_.below(3));
    queue_.cancel(base_ + at, length, tail());
    messages_[at].marks = kMarkCancelled;
    messages_[at].length = length;
    messages_[at].payload = nullptr;
    messages_[at].token = 0;
  }

  void release() {
    const std::uint64_t count = prng_.below(messages_.size() + 1);
    queue_.release(base_, base_ + count, tail());
    messages_.erase(messages_.begin(), messages_.begin() + static_cast<std::ptrdiff_t>(count));
    base_ += count;
  }

  void check() {
    std::vector<OutboundMessage> told(capacity_);
    const std::uint64_t from = prng_.below(messages_.size() + 1);
    const auto [count, notes, is_one_flow] = queue_.copy(base_ + from, tail(), told);
    std::size_t next = 0;
    bool has_one_owner = true;
    for (std::uint64_t i = 0; i < messages_.size(); ++i) {
      ASSERT_TRUE(are_equal(queue_.at(base_ + i), messages_[i])) << base_ + i;
      if (i != 0) {
        const Likeness before = Likeness::of(queue_.traits(base_ + i - 1));
        ASSERT_EQ(queue_.shares_record(base_ + i, before),
                  messages_[i].length == messages_[i - 1].length &&
                      messages_[i].marks == messages_[i - 1].marks);
      }
      if (i < from || messages_[i].marks != 0) continue;
      ASSERT_LT(next, count);
      ASSERT_TRUE(are_equal(told[next++], messages_[i])) << base_ + i;
      has_one_owner = has_one_owner && messages_[i].owner == told.front().owner;
    }
    EXPECT_EQ(next, count);
    EXPECT_EQ(is_one_flow, has_one_owner);
  }

 private:
  std::uint64_t tail() const { return base_ + messages_.size(); }

  // Mostly like the one before.
  OutboundMessage make() {
    if (prng_.below(10) == 0) like_.length = static_cast<std::uint32_t>(prng_.below(8));
    if (prng_.below(40) == 0) like_.owner = static_cast<std::uint16_t>(prng_.below(3));
    like_.payload = &bytes_[prng_.below(sizeof bytes_)];
    ++like_.token;
    return like_;
  }

  static bool are_equal(const OutboundMessage& a, const OutboundMessage& b) {
    return a.to == b.to && a.type == b.type && a.priority == b.priority && a.owner == b.owner &&
           a.marks == b.marks && a.length == b.length && a.payload == b.payload &&
           a.token == b.token;
  }

  const std::uint64_t capacity_;
  Prng prng_;
  MessageQueue queue_;
  std::deque<OutboundMessage> messages_;
  std::uint64_t base_ = 0;
  std::byte bytes_[16];
  OutboundMessage like_{.to = NodeId{2}, .type = MessageType{7}, .priority = Priority{1}};
};

TEST(MessageQueue, KeepsEachMessageUntilItIsOver) {
  for (const std::uint32_t capacity : {1u, 8u, 64u, 256u}) {
    Model model{capacity, capacity};
    Prng prng{7};
    for (int round = 0; round < 5'000 && !testing::Test::HasFailure(); ++round) {
      switch (prng.below(8)) {
        case 0:
          model.release();
          break;
        case 1:
          model.cancel();
          break;
        case 2:
          model.push_burst();
          break;
        default:
          model.push();
      }
      model.check();
    }
  }
}

}  // namespace
}  // namespace ringroad
