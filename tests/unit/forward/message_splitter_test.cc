#include "consensus/forward/message_splitter.h"

#include <cstring>

#include "dataplane/base/prng.h"
#include "gtest/gtest.h"

namespace ringroad::forward {
namespace {

// Node 1 has the higher limit, and sends to node 2. Each direction of the link holds four messages.
class MessageSplitterTest : public testing::Test {
 protected:
  using Payload = std::vector<std::byte>;
  static constexpr NodeId kHigh{1}, kLow{2};
  static constexpr std::uint32_t kHighBytes = 65'536, kLowBytes = 4'096;

  MessageSplitterTest() { connect(); }

  static Send into(std::deque<Payload>& link) {
    return [&link](NodeId, Bytes head, Bytes rest) {
      EXPECT_LE(head.size() + rest.size(), kLowBytes);
      if (link.size() == 4) return false;
      Payload& message = link.emplace_back(head.begin(), head.end());
      message.insert(message.end(), rest.begin(), rest.end());
      return true;
    };
  }
  void connect() {
    high_.on_link_up(kLow, ++session_, kLowBytes);
    low_.on_link_up(kHigh, session_, kLowBytes);
  }
  Payload random_message(std::size_t bytes) {
    Payload message(bytes, std::byte{1});
    for (std::byte& byte : std::span(message).subspan(1))
      byte = static_cast<std::byte>(prng_.next());
    return message;
  }
  // One round trip.
  void exchange() {
    high_.flush();
    for (Payload& message : std::exchange(down_, {})) {
      if (!MessageSplitter::is_piece(message)) {
        arrived_.push_back(message);
      } else if (prng_.below(100) < loss_percent_) {
        continue;
      } else if (auto whole = low_.receive(kHigh, message)) {
        arrived_.push_back(*whole);
      }
    }
    low_.flush();
    for (const Payload& message : std::exchange(up_, {}))
      EXPECT_FALSE(high_.receive(kLow, message));
  }
  void settle() {
    for (int i = 0; i < 100'000 && high_.has_unsent(); ++i) exchange();
    ASSERT_FALSE(high_.has_unsent());
  }
  static Payload piece(const PieceHeader& header, std::size_t bytes) {
    Payload message(sizeof header + bytes);
    std::memcpy(message.data(), &header, sizeof header);
    return message;
  }

  Prng prng_{1};
  std::uint32_t session_ = 0, loss_percent_ = 0;
  std::deque<Payload> down_, up_;
  std::vector<Payload> arrived_;
  MessageSplitter high_{kHighBytes, 7, into(down_)}, low_{kLowBytes, 9, into(up_)};
};

TEST_F(MessageSplitterTest, DeliversMessagesOfAllSizesInOrder) {
  std::vector<Payload> sent;
  for (const std::size_t bytes : {4'097, 1, 4'096, 8'160, 8'161, 100, 1'000'000, 65'537}) {
    sent.push_back(random_message(bytes));
    ASSERT_TRUE(high_.queue(kLow, sent.back()));
  }
  settle();
  EXPECT_TRUE(arrived_ == sent);
  EXPECT_FALSE(high_.has_queue(kLow));
}

TEST_F(MessageSplitterTest, LosesAMessageWithItsPieceAndNeverJoinsTwo) {
  loss_percent_ = 30;
  std::vector<Payload> sent;
  for (int i = 0; i < 300; ++i) {
    sent.push_back(random_message(6'000));
    ASSERT_TRUE(high_.queue(kLow, sent.back()));
  }
  settle();
  EXPECT_GT(arrived_.size(), 100u);
  EXPECT_LT(arrived_.size(), 200u);
  for (const Payload& message : arrived_)
    EXPECT_TRUE(std::ranges::find(sent, message) != sent.end());
}

TEST_F(MessageSplitterTest, AnswersTheHelloOfThePreviousRelease) {
  EXPECT_FALSE(low_.receive(kHigh, piece({.type = PieceHeader::Type::kHello}, 0)));
  low_.flush();
  ASSERT_EQ(up_.size(), 1u);
  EXPECT_EQ(up_.front(), piece({.type = PieceHeader::Type::kWelcome}, 0));
}

TEST_F(MessageSplitterTest, BoundsItsQueueAndEmptiesItWithTheLink) {
  high_.limit_queues(3 << 20);
  std::size_t queued = 0;
  while (queued < 100 && high_.queue(kLow, Payload(1 << 20))) ++queued;
  EXPECT_EQ(queued, 3u);
  high_.on_link_down(kLow);
  EXPECT_FALSE(high_.has_unsent());
  EXPECT_FALSE(high_.queue(kLow, Payload(10)));
}

TEST_F(MessageSplitterTest, CountsAndDropsMalformedPieces) {
  constexpr auto kPiece = PieceHeader::Type::kPiece;
  for (const Payload& wrong :
       {Payload{std::byte{0}, std::byte{5}}, piece({.type = PieceHeader::Type{3}}, 0),
        piece({.type = kPiece, .message_bytes = kMessageBytesMaxLimit + 1}, 8),
        piece({.type = kPiece, .message_bytes = 7}, 8),
        piece({.type = kPiece, .message_bytes = 8, .offset = 0xffff'fffc}, 8)}) {
    EXPECT_FALSE(low_.receive(kHigh, wrong));
  }
  EXPECT_EQ(low_.malformed(), 5u);
  EXPECT_TRUE(low_.receive(kHigh, piece({.type = kPiece, .message_bytes = 8}, 8)));
}

}  // namespace
}  // namespace ringroad::forward
