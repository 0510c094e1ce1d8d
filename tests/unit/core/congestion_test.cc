// When a congestion window is cut, and when it is not. tests/sim/link/bottleneck_test.cc shows what
// comes of it on shared paths.
#include "dataplane/core/congestion.h"

#include <gtest/gtest.h>

#include <vector>

namespace ringroad {
namespace {

constexpr std::uint64_t kFrame = 1'432, kMost = 1'024 * kFrame;
constexpr Nanos kBase = microseconds(100);

constexpr std::uint64_t kFirstWindow = CongestionWindow::kFirstBytesByDelay;
constexpr Nanos kFarBase = milliseconds(50);
using Signals = CongestionWindow::Signals;

// A link that uses all of its window.
class Sender {
 public:
  CongestionWindow window;
  RoundTrip round_trip{milliseconds(1), milliseconds(1)};
  Nanos now = seconds(1);

  explicit Sender(Signals signals = Signals::kPrecise) {
    window.set_frame_bytes(kFrame);
    window.begin(signals, kMost, now);
  }

  // All frames of a round trip are acknowledged, after so long each.
  void round(const std::vector<Nanos>& times, Nanos waited = {}) {
    window.on_sent(kFrame, flight_, false, now);
    now = now + times.back();
    ++next_;
    for (const Nanos& time : times) {
      round_trip.sample(time);
      const std::uint64_t bytes = flight_ / times.size();
      window.on_acked({.largest = &time == &times.back() ? next_ - 1 : 0,
                       .next = next_,
                       .bytes = bytes,
                       .frames = static_cast<std::uint32_t>(bytes / kFrame),
                       .measured_bytes = kFrame,
                       .waited = waited},
                      round_trip, now);
    }
    flight_ = std::max(window.bytes(), kFrame);
  }
  void rounds(int count, Nanos time) {
    for (int i = 0; i < count; ++i) round({time, time, time, time});
  }
  void send_little() { flight_ = kFrame; }
  // Returns the part of the window that is left.
  double lose(int frames) {
    const std::uint64_t before = window.bytes();
    window.on_sent(kFrame, flight_, false, now);
    for (int i = 0; i < frames; ++i) window.on_lost(now, next_, round_trip, now);
    return static_cast<double>(window.bytes()) / static_cast<double>(before);
  }

 private:
  std::uint64_t flight_ = kFrame;
  std::uint64_t next_ = 0;
};

// A sender that knows the path, and has the first window still.
Sender settled_sender() {
  Sender sender;
  sender.rounds(1, kBase);
  sender.send_little();
  sender.rounds(1, kBase);
  return sender;
}

Sender far_sender() {
  Sender sender(Signals::kCoarse);
  sender.rounds(5, kFarBase);
  return sender;
}

TEST(CongestionWindow, WithoutSignalsOnlyExpiresTheMinimumRoundTrip) {
  Sender sender(Signals::kNone);
  sender.rounds(1, kBase);
  sender.rounds(410, kFarBase);
  EXPECT_FALSE(sender.window.is_on());
  EXPECT_EQ(sender.window.backlog_bytes(), 0u);
  EXPECT_EQ(sender.round_trip.smallest(), kFarBase);
}

TEST(CongestionWindow, BeginsWithSeveralFramesHoweverLong) {
  Sender sender;
  sender.window.set_frame_bytes(60'000);
  EXPECT_TRUE(sender.window.has_room(3 * 60'000));
}

TEST(CongestionWindow, DoublesUpToItsMaximumWhileNoQueueShows) {
  Sender sender = settled_sender();
  EXPECT_EQ(sender.window.bytes(), kFirstWindow);
  sender.rounds(1, kBase);
  EXPECT_EQ(sender.window.bytes(), 2 * kFirstWindow);
  sender.rounds(6, kBase);
  EXPECT_EQ(sender.window.bytes(), kMost);
}

TEST(CongestionWindow, AsksForFewerAcknowledgementsForAWhileAfterALongQueue) {
  Sender sender = far_sender();
  EXPECT_EQ(sender.window.ack_interval_bytes(), 8 * kFrame);
  sender.round({kFarBase, kFarBase * 3});
  sender.rounds(20, kFarBase);
  EXPECT_EQ(sender.window.ack_interval_bytes(), sender.window.bytes() / 3);
  sender.rounds(20, kFarBase);
  EXPECT_LE(sender.window.ack_interval_bytes(), sender.window.bytes() / 8);
}

TEST(CongestionWindow, IgnoresRandomLossButNotLastingLoss) {
  Sender sender = far_sender();
  EXPECT_EQ(sender.window.bytes(), 16 * CongestionWindow::kFirstBytes);
  EXPECT_EQ(sender.lose(3), 1);
  EXPECT_NEAR(sender.lose(30), 0.63, 0.01) << "once for all losses of a round trip";
}

TEST(CongestionWindow, ALossRemovesTheQueueAndAFalseOneIsUndone) {
  for (const auto& [percent, kept] : {std::pair{108, 0.9}, {125, 0.8}, {200, 0.7}}) {
    Sender sender = far_sender();
    sender.rounds(1, kFarBase * percent / 100);
    const std::uint64_t before = sender.window.bytes();
    EXPECT_NEAR(sender.lose(2), kept, 0.01);
    sender.window.on_false_losses(1);
    EXPECT_LT(sender.window.bytes(), before);
    sender.window.on_false_losses(1);
    EXPECT_EQ(sender.window.bytes(), before);
  }
}

TEST(CongestionWindow, DoublesAgainAfterIdlenessOrAnOutage) {
  Sender sender = far_sender();
  sender.lose(10);
  for (int i = 0; i < 40; ++i) {
    sender.send_little();
    sender.rounds(1, kFarBase);
  }
  const std::uint64_t idle = sender.window.bytes();
  sender.rounds(1, kFarBase);
  EXPECT_GT(sender.window.bytes(), idle * 19 / 10);
  sender.window.on_outage(sender.now);
  EXPECT_EQ(sender.window.bytes(), 4 * kFrame);
}

TEST(CongestionWindow, IsCutInProportionToTheExcess) {
  Sender sender = settled_sender();
  sender.rounds(1, kBase * 3 / 2);
  const double cut = static_cast<double>(kFirstWindow) * 2 / 3;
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
  EXPECT_NEAR(static_cast<double>(sender.window.bytes()), static_cast<double>(kFirstWindow) * 0.6,
              1);
}

TEST(CongestionWindow, StaysWhenOneFrameMetNoQueue) {
  Sender sender = settled_sender();
  sender.round({kBase * 2, kBase * 2, kBase, kBase * 2, kBase * 2});
  EXPECT_GE(sender.window.bytes(), kFirstWindow);
}

TEST(CongestionWindow, StaysWhenTheReceiversProcessorWasLate) {
  Sender sender = settled_sender();
  for (int i = 0; i < 20; ++i) {
    const Nanos late = milliseconds(4);
    sender.round({late, late, late, late}, late - kBase);
  }
  EXPECT_EQ(sender.window.bytes(), kMost);
}

TEST(CongestionWindow, StaysWhenTheLinkSendsLittle) {
  Sender sender = settled_sender();
  for (int i = 0; i < 20; ++i) {
    sender.send_little();
    sender.rounds(1, kBase * 3);
  }
  EXPECT_EQ(sender.window.bytes(), kFirstWindow);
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
  EXPECT_EQ(sender.window.release_time(), Nanos{});
  // A cut and a round trip of draining each: five halves of the first window are less than a frame.
  Nanos late = kBase * 64;
  for (int i = 0; i < 5; ++i, late = late * 3 / 4) sender.rounds(2, late);
  EXPECT_LT(sender.window.bytes(), kFrame);
  EXPECT_FALSE(sender.window.has_room(kFrame));
  sender.window.on_sent(kFrame, kFrame, false, sender.now);
  // A frame in each: as many bytes in a round trip as the window has.
  const Nanos round_trip = kBase + QueueDelay::kQueueMax;
  EXPECT_NEAR(static_cast<double>((sender.window.release_time() - sender.now).count),
              static_cast<double>(round_trip.count) * static_cast<double>(kFrame) /
                  static_cast<double>(sender.window.bytes()),
              10);
}

TEST(CongestionWindow, LearnsThatThePathBecameLonger) {
  Sender sender = settled_sender();
  sender.rounds(60, kBase * 5);
  EXPECT_GT(sender.window.bytes(), kFirstWindow);
}

}  // namespace
}  // namespace ringroad
