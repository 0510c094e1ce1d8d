// The control process's cores: rates, and the states of nodes.
#include <gtest/gtest.h>

#include "control/core/rates.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

TEST(Rates, AreOfTheTimeBetween) {
  EXPECT_DOUBLE_EQ(rate_between(100, 300, milliseconds(500)), 400);
  EXPECT_DOUBLE_EQ(rate_between(300, 100, seconds(1)), 0) << "a counter went back: it began anew";
  EXPECT_DOUBLE_EQ(rate_between(100, 300, Nanos{0}), 0);
  EXPECT_DOUBLE_EQ(share_between(0, 250'000'000, seconds(1)), 0.25);
  EXPECT_DOUBLE_EQ(share_between(0, 5'000'000'000, seconds(1)), 1) << "never more than all of it";
}

TEST(LossWindow, IsOfItsLastTicks) {
  LossWindow window;
  LossWindow::Counts total{.sent = 5'000, .lost = 5'000};
  window.tick(total);
  EXPECT_EQ(window.recent().sent, 0u) << "what was before it looked is not of late";
  for (int i = 0; i < 3; ++i) {
    total.sent += 100;
    total.lost += 5;
    window.tick(total);
  }
  EXPECT_EQ(window.recent().sent, 300u);
  EXPECT_EQ(window.recent().lost, 15u);
  EXPECT_DOUBLE_EQ(window.recent().share(), 0.05);
  EXPECT_TRUE(window.recent().is_much());
  for (std::size_t i = 0; i < LossWindow::kTicks; ++i) {
    total.sent += 100;
    window.tick(total);
  }
  EXPECT_EQ(window.recent().sent, 1'000u);
  EXPECT_EQ(window.recent().lost, 0u) << "it has mended";
  window.tick({.sent = 7, .lost = 0});
  EXPECT_EQ(window.recent().sent, 0u) << "another session, or another dataplane";
}

TEST(LossWindow, LeavesOutWhatWasSentAgainNeedlessly) {
  LossWindow window;
  LossWindow::Counts total;
  const auto pass = [&](std::uint64_t sent, std::uint64_t resent, std::uint64_t needless) {
    total.messages_sent += sent;
    total.resent += resent;
    total.needless += needless;
    window.tick(total);
    return window.recent().resent;
  };
  pass(100, 50, 0);
  EXPECT_EQ(pass(100, 40, 0), 0u) << "the first copies may still be acknowledged";
  EXPECT_EQ(pass(100, 0, 25), 15u);
  EXPECT_EQ(pass(100, 0, 15), 0u);
  EXPECT_EQ(pass(100, 20, 0), 0u);
  EXPECT_EQ(pass(100, 0, 0), 20u) << "these were lost";
}

TEST(LossWindow, CallsNeitherAFewNorASmallShareMuch) {
  using Counts = LossWindow::Counts;
  EXPECT_FALSE((Counts{.sent = 10, .lost = 2}.is_much())) << "chance";
  EXPECT_TRUE((Counts{.sent = 10, .lost = 3}.is_much()));
  EXPECT_FALSE((Counts{.sent = 1'000'000, .lost = 9'999}.is_much()));
  EXPECT_TRUE((Counts{.sent = 1'000'000, .lost = 10'000}.is_much()));
  EXPECT_FALSE(Counts{}.is_much());
  EXPECT_FALSE((Counts{.messages_sent = 42, .resent = 9}.is_much())) << "chance";
  EXPECT_TRUE((Counts{.messages_sent = 42, .resent = 10}.is_much()));
  EXPECT_FALSE((Counts{.messages_sent = 252, .resent = 20}.is_much())) << "a busy machine";
  EXPECT_TRUE((Counts{.messages_sent = 252, .resent = 26}.is_much()));
}

TEST(HistogramWindow, ForgetsWhatIsOlderThanItsTicks) {
  LatencyHistogram total;
  HistogramWindow window;
  total.record(1'000'000, 100);
  EXPECT_EQ(window.recent(total).count(), 100u);
  for (std::size_t i = 0; i < HistogramWindow::kTicks; ++i) window.tick(total);
  EXPECT_EQ(window.recent(total).count(), 0u);
  total.record(10, 7);
  EXPECT_EQ(window.recent(total).count(), 7u);
  const LatencyHistogram of_another_dataplane;
  window.tick(of_another_dataplane);
  EXPECT_EQ(window.recent(of_another_dataplane).count(), 0u);
}

TEST(NodeTable, TellsUpDegradedDownAndUnknown) {
  NodeTable table(kOne, std::array{kTwo, kThree}, kStart);
  const auto state = [&](NodeId node) { return table.find(node)->state; };
  table.tick(kStart);
  EXPECT_EQ(state(kOne), NodeState::kDown) << "node 1: no dataplane is attached";
  EXPECT_EQ(state(kTwo), NodeState::kUnknown) << "and so nothing is known of others";

  table.on_links(bits({kTwo, kThree}), {}, kStart);
  tell(table, told(kOne, bits({kTwo, kThree})), kStart);
  tell(table, told(kTwo, bits({kOne, kThree})), kStart);
  tell(table, told(kThree, bits({kTwo})), kStart);
  table.tick(kStart);
  EXPECT_EQ(state(kOne), NodeState::kUp);
  EXPECT_EQ(state(kTwo), NodeState::kUp);
  EXPECT_EQ(state(kThree), NodeState::kDegraded) << "one of its two links is down";

  table.on_links(bits({kTwo}), {}, kStart);
  table.tick(kStart);
  EXPECT_EQ(state(kThree), NodeState::kDegraded) << "node 2 still sees it";
  tell(table, told(kTwo, bits({kOne})), kStart);
  table.tick(kStart);
  EXPECT_EQ(state(kThree), NodeState::kDown) << "nobody sees it";

  table.tick(kStart + NodeTable::kFresh);
  EXPECT_EQ(state(kTwo), NodeState::kUnknown) << "its link is up and it tells nothing";
  EXPECT_EQ(table.find(kTwo)->since, kStart + NodeTable::kFresh);
}

TEST(NodeTable, TellsSinceWhenByTheDataplanesWordAndNotSinceItBeganToLook) {
  const Nanos now = kStart + seconds(725);
  NodeTable table(kOne, std::array{kTwo, kThree}, now);  // control was restarted
  const std::array times = {LinkTime{kOne, kStart}, LinkTime{kTwo, kStart + seconds(1)},
                            LinkTime{kThree, kStart + seconds(700)}};
  table.on_links(bits({kTwo}), times, now);
  table.tick(now);
  tell(table, told(kOne, bits({kTwo, kThree})), now);
  tell(table, told(kTwo, bits({kOne, kThree})), now);
  table.tick(now);
  EXPECT_EQ(table.find(kOne)->since, kStart);
  EXPECT_EQ(table.find(kTwo)->since, kStart + seconds(1));
  EXPECT_EQ(table.find(kThree)->since, kStart + seconds(700)) << "down since its link is";
}

TEST(NodeTable, KeepsWhatItKnowsWhenPeersComeAndGo) {
  NodeTable table(kTwo, std::array{kThree}, kStart);
  tell(table, told(kThree, bits({kTwo})), kStart);
  EXPECT_EQ(table.find(kOne), nullptr);
  table.set_peers(std::array{kThree, kOne}, kStart + seconds(1));
  ASSERT_EQ(table.mask_of(&NodeEntry::is_configured), bits({kOne, kTwo, kThree}));
  EXPECT_TRUE(table.find(kThree)->record.summary);
  EXPECT_FALSE(table.find(kOne)->record.summary);
  table.set_peers(std::array{kOne}, kStart + seconds(2));
  EXPECT_EQ(table.find(kThree), nullptr);
}

}  // namespace
}  // namespace ringroad::control
