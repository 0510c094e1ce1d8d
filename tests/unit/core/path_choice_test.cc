#include "dataplane/core/path_choice.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>

namespace ringroad {
namespace {

constexpr std::uint32_t kBothUp = 3, kSecondAlone = 2, kFirstAlone = 1;

TEST(PathChoice, APortWithoutALinkIsLeftAtOnce) {
  PathChoice choice(true);
  const Nanos now = seconds(1);
  EXPECT_FALSE(choice.look(kBothUp, kNever, {}, now));
  EXPECT_TRUE(choice.look(kSecondAlone, kNever, {}, now));
  EXPECT_EQ(choice.path(), 1);
  EXPECT_FALSE(choice.look(kBothUp, kNever, {}, now + seconds(10))) << "one that works is kept";
  EXPECT_TRUE(choice.look(kFirstAlone, kNever, {}, now + seconds(11)));
  EXPECT_FALSE(choice.look(0, kNever, {}, now + seconds(12))) << "there is none better";
}

TEST(PathChoice, ASilentPathIsLeftWithin20Milliseconds) {
  PathChoice choice(true);
  const Nanos asked = seconds(1);
  EXPECT_FALSE(choice.look(kBothUp, asked, {}, asked + milliseconds(19)));
  EXPECT_FALSE(choice.look(kFirstAlone, asked, {}, asked + milliseconds(20)));
  EXPECT_TRUE(choice.look(kBothUp, asked, {}, asked + milliseconds(20)));
  EXPECT_EQ(choice.path(), 1);
}

TEST(PathChoice, APeerFarAwayHasTheTimeThatItsAnswerTakes) {
  PathChoice choice(true);
  const Nanos asked = seconds(1), round_trip = milliseconds(60);
  EXPECT_FALSE(choice.look(kBothUp, asked, round_trip, asked + milliseconds(79)));
  EXPECT_TRUE(choice.look(kBothUp, asked, round_trip, asked + milliseconds(80)));
  EXPECT_FALSE(choice.look(kBothUp, asked, round_trip, asked + milliseconds(179)))
      << "on the other";
  EXPECT_TRUE(choice.look(kBothUp, asked, round_trip, asked + milliseconds(180)));
}

TEST(PathChoice, APeerThatIsAwayIsAskedOnBothPathsAndMoreAndMoreRarely) {
  PathChoice choice(true);
  const Nanos asked = seconds(1);
  Nanos last = asked;
  Nanos turn = PathChoice::kSilenceMax;
  int changes = 0;
  for (Nanos now = asked; now < asked + seconds(10); now = now + milliseconds(1)) {
    if (!choice.look(kBothUp, asked, {}, now)) continue;
    EXPECT_EQ(now - last, turn) << changes;
    turn = std::min(turn * 2, PathChoice::kTurnMax);
    last = now;
    ++changes;
  }
  EXPECT_GT(changes, 15);
  // It answers: the next silence is noticed as soon as the first.
  const Nanos answered = asked + seconds(10);
  EXPECT_FALSE(choice.look(kBothUp, answered, {}, answered + milliseconds(19)));
  EXPECT_TRUE(choice.look(kBothUp, answered, {}, answered + milliseconds(20)));
}

// Our frames vanish, while the peer's come: it has noticed, and we have not.
TEST(PathChoice, AnEndFollowsTheOtherOne) {
  PathChoice choice(true);
  Nanos now = seconds(1);
  choice.on_frame(0, now);
  EXPECT_FALSE(choice.look(kBothUp, kNever, {}, now));
  now = now + milliseconds(21);
  choice.on_frame(1, now);
  EXPECT_TRUE(choice.look(kBothUp, now, {}, now));
  EXPECT_EQ(choice.path(), 1);
  // Late frames on the old path do not lead it back, while the peer goes on here.
  choice.on_frame(0, now + milliseconds(6));
  EXPECT_FALSE(choice.look(kBothUp, now, {}, now + milliseconds(7)));
  choice.on_frame(1, now + milliseconds(8));
  EXPECT_FALSE(choice.look(kBothUp, kNever, {}, now + milliseconds(30)));
}

TEST(PathChoice, TwoEndsThatSeeSilenceMeetOnOnePath) {
  std::array<PathChoice, 2> ends{PathChoice(true), PathChoice(false)};
  const Nanos cut = seconds(1);
  for (PathChoice& end : ends) end.on_frame(0, cut);
  // Path 0 is dead. Each end sends each millisecond; the second is owed an answer for less long.
  std::array<Nanos, 2> owed_since{cut, cut + milliseconds(3)};
  for (Nanos now = cut; now < cut + milliseconds(100); now = now + milliseconds(1)) {
    for (std::size_t i = 0; i < 2; ++i) {
      (void)ends[i].look(kBothUp, owed_since[i], {}, now);
      if (ends[i].path() == 0) continue;
      ends[1 - i].on_frame(1, now);
      owed_since[1 - i] = now;
    }
    if (now < cut + milliseconds(25)) continue;
    EXPECT_EQ(ends[0].path(), 1) << (now - cut).count;
    EXPECT_EQ(ends[1].path(), 1) << (now - cut).count;
  }
}

// At the same moment, each has lost the path that the other one takes from then on.
TEST(PathChoice, TwoEndsThatPartedMeetHoweverFarApart) {
  struct UnderWay {
    Nanos arrival;
    std::size_t to;
    std::uint8_t path;
  };
  constexpr Nanos kBegin = seconds(1), kParted = kBegin + milliseconds(500);
  for (const Nanos delay : {Nanos{}, milliseconds(1), milliseconds(10), milliseconds(100)}) {
    std::array<PathChoice, 2> ends{PathChoice(true), PathChoice(false)};
    std::deque<UnderWay> frames;
    for (Nanos now = kBegin; now < kParted + seconds(1); now = now + milliseconds(1)) {
      for (; !frames.empty() && frames.front().arrival <= now; frames.pop_front()) {
        ends[frames.front().to].on_frame(frames.front().path, now);
      }
      std::array<std::uint32_t, 2> usable{kBothUp, kBothUp};
      if (now == kParted - milliseconds(1)) usable = {kSecondAlone, kBothUp};
      if (now == kParted) usable = {kFirstAlone, kSecondAlone};
      for (std::size_t i = 0; i < 2; ++i) {
        (void)ends[i].look(usable[i], kNever, delay * 2, now);
        frames.push_back({now + delay, 1 - i, ends[i].path()});
      }
      if (now == kParted) {
        EXPECT_NE(ends[0].path(), ends[1].path());
      }
      if (now > kParted + milliseconds(300)) {
        ASSERT_EQ(ends[0].path(), ends[1].path()) << (now - kParted).count << " " << delay.count;
      }
    }
  }
}

}  // namespace
}  // namespace ringroad
