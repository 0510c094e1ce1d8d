// Frames of version 1, byte for byte.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "tests/unit/core/frame_records.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

// Node 2 sends them to node 1, whose first session number follows from seed 11.
constexpr std::string_view kReleasedHello =
    "01010000 02000100 00000000 01000000 00000000 00000000 34000000 06dead02 "
    "08000100 00000100 38000000 98050000 0bbdd60d";
// Node 1's answer to that hello.
constexpr std::string_view kReleasedAnswer =
    "01010000 01000200 06dead02 01000000 00000000 00000000 34000000 dfa73969 "
    "08000100 00000100 38000000 98050000 66ad7cab";
// Eight windows, and the message "hello" of type 7 and priority 1.
constexpr std::string_view kReleasedData =
    "01020000 02000100 dfa73969 09000000 00000000 00000000 b9000000 06dead02 "
    "05000000 00080000 00001000 00000000 05010000 00080000 00001000 00000000 "
    "05020000 00080000 00001000 00000000 05030000 00080000 00001000 00000000 "
    "05040000 00080000 00001000 00000000 05050000 00080000 00001000 00000000 "
    "05060000 00080000 00001000 00000000 05070000 00080000 00001000 00000000 "
    "01010000 07000000 00000000 05000000 68656c6c 6fcc7270 8b";
// Acknowledges packet 0, with the outcome of two messages: delivered.
constexpr std::string_view kReleasedAcknowledgement =
    "01020000 02000100 dfa73969 03000000 01000000 00000000 54000000 06dead02 "
    "04010000 00000000 00000000 00000000 00000000 01000000 00000000 00000000 "
    "03010100 00000000 02000000 00000000 881084a8";
constexpr std::string_view kReleasedClose =
    "01020000 02000100 dfa73969 01000000 02000000 00000000 34000000 06dead02 "
    "07000000 00000000 00000000 00000000 6f4dec31";

std::vector<std::byte> from_hex(std::string_view text) {
  std::string digits(text);
  std::erase(digits, ' ');
  std::vector<std::byte> bytes;
  for (std::size_t i = 0; i < digits.size(); i += 2) {
    bytes.push_back(static_cast<std::byte>(std::stoul(digits.substr(i, 2), nullptr, 16)));
  }
  return bytes;
}

class ReleasedFrames : public testing::TestWithParam<bool> {};

TEST_P(ReleasedFrames, WithoutAnOfferShowAnOutdatedPeer) {
  const Nanos now = seconds(1);
  LinkConfig config{.self = NodeId{1}, .peer = NodeId{2}};
  config.encrypts = config.accepts_plain = GetParam();
  End node(config, 11, now);
  ASSERT_EQ(node.receive(from_hex(kReleasedHello), now), FrameError::kNone);
  EXPECT_EQ(node.receive(from_hex(kReleasedData), now), FrameError::kVersion);
  EXPECT_TRUE(node.link->is_peer_outdated());
  EXPECT_EQ(node.received(), "");
}

TEST_P(ReleasedFrames, AreReadAndAnswered) {
  const Nanos now = seconds(1);
  LinkConfig config{.self = NodeId{1}, .peer = NodeId{2}};
  config.encrypts = config.accepts_plain = GetParam();
  End node(config, 11, now);
  ASSERT_EQ(node.receive(from_hex(kReleasedHello), now), FrameError::kNone);
  std::vector<std::byte> answer = node.poll(now).at(0);
  // The packet number of a hello says what the node offers.
  std::fill_n(answer.begin() + offsetof(FrameHeader, packet_number), 8, std::byte{0});
  ChecksumSeal(best_kernels()).close(answer, {});
  EXPECT_EQ(answer, from_hex(kReleasedAnswer));

  auto header = load_record<FrameHeader>(from_hex(kReleasedData).data());
  header.packet_number = 3;
  ASSERT_EQ(node.receive(frame_of(header, "", PingRecord{.extensions = kExtensions}), now),
            FrameError::kNone);
  ASSERT_EQ(node.receive(from_hex(kReleasedData), now), FrameError::kNone);
  EXPECT_EQ(node.link->state(), LinkState::kUp);
  ASSERT_EQ(node.arrivals.size(), 1u);
  EXPECT_EQ(node.arrivals[0].payload, "hello");
  EXPECT_EQ(node.arrivals[0].type, 7u);
  ASSERT_EQ(node.send("one"), SendResult::kAccepted);
  ASSERT_EQ(node.send("two"), SendResult::kAccepted);
  const std::vector<std::byte> data = node.poll(now).at(0);
  EXPECT_EQ(load_record<FrameHeader>(data.data()).packet_number, 0u);
  const auto outcome = from_hex("03010100 00000000 01000000 00000000");
  EXPECT_FALSE(std::ranges::search(data, outcome).empty()) << "\"hello\" was delivered";

  ASSERT_EQ(node.receive(from_hex(kReleasedAcknowledgement), now), FrameError::kNone);
  EXPECT_EQ(node.outcomes.size(), 2u);
  for (const auto& [token, end] : node.outcomes) EXPECT_EQ(end, Outcome::kDelivered) << token;

  ASSERT_EQ(node.receive(from_hex(kReleasedClose), now), FrameError::kNone);
  EXPECT_EQ(node.link->state(), LinkState::kConnecting);
}

INSTANTIATE_TEST_SUITE_P(ByPlainNodesAndThoseThatAcceptThem, ReleasedFrames, testing::Bool());

}  // namespace
}  // namespace ringroad::test
