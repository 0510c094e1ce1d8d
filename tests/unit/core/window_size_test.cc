// When a receive window grows, and when it does not. tests/sim/link/path_rate_test.cc shows what
// comes of it on whole paths.
#include "dataplane/core/window_size.h"

#include <gtest/gtest.h>

namespace ringroad {
namespace {

constexpr std::uint64_t kWindowMin = 1'000'000, kWindowMost = 16'000'000, kMessage = 10'000;

// A peer that sends whole windows: each takes `busy` to arrive, then nothing comes for `silence`.
class Peer {
 public:
  WindowSize window{kWindowMin, kWindowMost};

  void send_windows(int count, Nanos busy, Nanos silence) {
    for (int i = 0; i < count; ++i) {
      window.maybe_shrink(received_);
      // Silence elsewhere is the sender's own: it had credit left.
      const std::uint64_t unused = uses_all_ ? 0 : kWindowMin * 3 / 7;
      const std::uint64_t limit = received_ + window.bytes();
      window.on_grant(limit);
      received_ = limit - unused;
      now_ = now_ + busy + silence;
      window.on_message(received_, kMessage, silence, now_);
    }
  }
  void leave_credit() { uses_all_ = false; }

 private:
  Nanos now_ = seconds(1);
  std::uint64_t received_ = 0;
  bool uses_all_ = true;
};

TEST(WindowSize, GrowsWhileThePeerWaitsForCredit) {
  Peer peer;
  peer.send_windows(5, milliseconds(1), milliseconds(1));
  EXPECT_GT(peer.window.bytes(), 2 * kWindowMin);
  peer.send_windows(20, milliseconds(1), milliseconds(9));
  EXPECT_EQ(peer.window.bytes(), kWindowMost);
}

TEST(WindowSize, StaysWhenThePeerIsSilentWithCreditLeft) {
  Peer peer;
  peer.leave_credit();
  peer.send_windows(20, milliseconds(1), milliseconds(9));
  EXPECT_EQ(peer.window.bytes(), kWindowMin);
}

TEST(WindowSize, StaysWhenLittleTimeIsLost) {
  Peer peer;
  peer.send_windows(20, milliseconds(1), microseconds(20));
  EXPECT_EQ(peer.window.bytes(), kWindowMin);
}

TEST(WindowSize, ShrinksWhenItIsNotNeeded) {
  Peer peer;
  peer.send_windows(20, milliseconds(1), milliseconds(9));
  peer.send_windows(150, milliseconds(1), Nanos{});
  EXPECT_EQ(peer.window.bytes(), kWindowMin);
}

TEST(WindowSize, IsTheLeastAgainAfterAnIdleSecond) {
  Peer peer;
  peer.send_windows(20, milliseconds(1), milliseconds(9));
  peer.window.on_message(1'000'000'000, kMessage, {}, seconds(10));
  peer.window.on_message(1'000'000'000 + kMessage, kMessage, seconds(1), seconds(11));
  EXPECT_EQ(peer.window.bytes(), kWindowMin);
}

TEST(WindowSize, AMostBelowTheLeastMeansTheLeast) {
  WindowSize window(kWindowMin, 64);
  EXPECT_EQ(window.bytes(), kWindowMin);
}

}  // namespace
}  // namespace ringroad
