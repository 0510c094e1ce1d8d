// When a congestion window is cut, and when it is not. tests/sim/link/bottleneck_test.cc shows what
// comes of it on shared paths.
#include "dataplane/core/congestion.h"

#include <gtest/gtest.h>

#include <vector>

namespace ringroad {
namespace {

constexpr std::uint64_t kFrame = 1'432, kMost = 1'024 * kFrame;
constexpr Nanos kBase = microseconds(100);

// A link that uses all of its window.
class Sender {
 public:
  CongestionWindow window;

  Sender() {
    window.set_frame_bytes(kFrame);
    window.begin(kMost, true);
  }

  // All frames of a round trip are acknowledged, after so long each.
  void round(const std::vector<Nanos>& round_trips, Nanos waited = {}) {
    window.on_sent(flight_);
    next_ += round_trips.size();
    for (const Nanos round_trip : round_trips) window.on_round_trip(round_trip, waited, kFrame);
    now_ = now_ + round_trips.back();
    settled_ += flight_;
    window.on_acked(next_ - 1, next_, settled_, now_);
    flight_ = std::max(std::min(window.bytes(), kMost), kFrame);
  }
  void rounds(int count, Nanos round_trip) {
    for (int i = 0; i < count; ++i) round({round_trip, round_trip, round_trip, round_trip});
  }
  void send_little() { flight_ = kFrame; }

 private:
  std::uint64_t flight_ = kFrame;
  std::uint64_t next_ = 0, settled_ = 0;
  Nanos now_ = seconds(1);
};

// A sender that knows the path, and has the first window still.
Sender settled_sender() {
  Sender sender;
  sender.rounds(1, kBase);
  sender.send_little();
  sender.rounds(1, kBase);
  return sender;
}

TEST(CongestionWindow, IsNoneWhereTheEndsCannotJudge) {
  CongestionWindow window;
  window.set_frame_bytes(kFrame);
  window.begin(kMost, false);
  EXPECT_EQ(window.bytes(), CongestionWindow::kUnlimited);
  EXPECT_TRUE(window.has_room(1'000'000'000));
}

TEST(CongestionWindow, BeginsWithSeveralFramesHoweverLong) {
  Sender sender;
  sender.window.set_frame_bytes(60'000);
  EXPECT_TRUE(sender.window.has_room(3 * 60'000));
}

TEST(CongestionWindow, DoublesUntilThereIsNoneWhileNoQueueShows) {
  Sender sender = settled_sender();
  EXPECT_EQ(sender.window.bytes(), CongestionWindow::kFirstBytes);
  sender.rounds(1, kBase);
  EXPECT_EQ(sender.window.bytes(), 2 * CongestionWindow::kFirstBytes);
  sender.rounds(6, kBase);
  EXPECT_EQ(sender.window.bytes(), CongestionWindow::kUnlimited);
}

TEST(CongestionWindow, IsNoneOnALongPathUntilAQueueShows) {
  Sender sender;
  sender.rounds(1, milliseconds(10));
  EXPECT_EQ(sender.window.bytes(), CongestionWindow::kUnlimited);
  sender.rounds(1, milliseconds(15));
  EXPECT_NEAR(static_cast<double>(sender.window.bytes()), static_cast<double>(kMost) * 10 / 15, 1);
}

TEST(CongestionWindow, IsCutInProportionToTheExcess) {
  Sender sender = settled_sender();
  sender.rounds(1, kBase * 3 / 2);
  const double cut = static_cast<double>(CongestionWindow::kFirstBytes) * 2 / 3;
  EXPECT_NEAR(static_cast<double>(sender.window.bytes()), cut, 1);
  EXPECT_FALSE(sender.window.has_room(sender.window.bytes() * 3 / 4)) << "the queue drains";
  sender.rounds(1, kBase * 3 / 2);
  EXPECT_NEAR(static_cast<double>(sender.window.bytes()), cut, 1) << "that was the same queue";
  EXPECT_TRUE(sender.window.has_room(sender.window.bytes() * 3 / 4));
}

TEST(CongestionWindow, ABaseThatShowsWhileTheQueueDrainsCounts) {
  Sender sender = settled_sender();
  sender.rounds(1, kBase * 3 / 2);
  sender.rounds(1, kBase * 9 / 10);
  EXPECT_NEAR(static_cast<double>(sender.window.bytes()),
              static_cast<double>(CongestionWindow::kFirstBytes) * 0.6, 1);
}

TEST(CongestionWindow, StaysWhenOneFrameMetNoQueue) {
  Sender sender = settled_sender();
  sender.round({kBase * 2, kBase * 2, kBase, kBase * 2, kBase * 2});
  EXPECT_GE(sender.window.bytes(), CongestionWindow::kFirstBytes);
}

TEST(CongestionWindow, StaysWhenTheReceiversProcessorWasLate) {
  Sender sender = settled_sender();
  for (int i = 0; i < 20; ++i) {
    const Nanos late = milliseconds(4);
    sender.round({late, late, late, late}, late - kBase);
  }
  EXPECT_EQ(sender.window.bytes(), CongestionWindow::kUnlimited);
}

TEST(CongestionWindow, StaysWhenTheLinkSendsLittle) {
  Sender sender = settled_sender();
  for (int i = 0; i < 20; ++i) {
    sender.send_little();
    sender.rounds(1, kBase * 3);
  }
  EXPECT_EQ(sender.window.bytes(), CongestionWindow::kFirstBytes);
}

TEST(CongestionWindow, GrowsByAStepAfterACut) {
  Sender sender = settled_sender();
  sender.rounds(2, kBase * 3 / 2);
  const std::uint64_t cut = sender.window.bytes();
  sender.rounds(10, kBase);
  EXPECT_EQ(sender.window.bytes(), cut + 10 * CongestionWindow::kStepBytes);
}

TEST(CongestionWindow, BelowAFrameIsAPace) {
  Sender sender = settled_sender();
  EXPECT_EQ(sender.window.interval(), Nanos{});
  // A cut and a round trip of draining each: five halves of the first window are less than a frame.
  Nanos late = kBase * 64;
  for (int i = 0; i < 5; ++i, late = late * 3 / 4) sender.rounds(2, late);
  EXPECT_LT(sender.window.bytes(), kFrame);
  EXPECT_FALSE(sender.window.has_room(kFrame));
  // A frame in each: as many bytes in a round trip as the window has.
  const Nanos round_trip = kBase + CongestionWindow::kQueueMost;
  EXPECT_NEAR(static_cast<double>(sender.window.interval().count),
              static_cast<double>(round_trip.count) * static_cast<double>(kFrame) /
                  static_cast<double>(sender.window.bytes()),
              10);
}

TEST(CongestionWindow, LearnsThatThePathBecameLonger) {
  Sender sender = settled_sender();
  sender.rounds(60, kBase * 5);
  EXPECT_GT(sender.window.bytes(), CongestionWindow::kFirstBytes);
}

}  // namespace
}  // namespace ringroad
