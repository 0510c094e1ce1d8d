// The content of beacons, the rules of belief, and the times of a node's own beacons.
#include "control/core/peer_book.h"

#include <gtest/gtest.h>

#include "dataplane/base/limits.h"

namespace ringroad::control {
namespace {

constexpr NodeId kSelf{1}, kOther{2};
constexpr std::uint64_t kStartMs = 1'800'000'000'000;  // of the clocks on the wall, in milliseconds

Beacon beacon_of(NodeId node, std::uint64_t instance, std::uint64_t time_ms) {
  return {.flags = kBeaconToGroup,
          .instance = instance,
          .time_ms = time_ms,
          .address = Ipv4Address{0x0a00'0100u + node.value},
          .port = 8801,
          .node = node,
          .cluster = "demo",
          .name = "node-2",
          .zone = "az-1"};
}

TEST(Beacon, IsReadAsItWasWritten) {
  const Beacon sent = beacon_of(kOther, 7, kStartMs);
  std::vector<std::byte> datagram = encode(sent);
  const std::size_t told = datagram.size();
  datagram.resize(told + 3, std::byte{9});
  const auto received = decode_beacon(datagram);
  ASSERT_TRUE(received);
  EXPECT_EQ(received->told.size(), told);
  EXPECT_EQ(received->signature.size(), 3u);
  EXPECT_EQ(encode(received->beacon), encode(sent));
  EXPECT_TRUE(received->beacon.has(kBeaconToGroup));
  EXPECT_FALSE(received->beacon.has(kBeaconWantsAnswer));
}

TEST(Beacon, WithAnythingOutOfRangeIsNone) {
  const std::vector<std::byte> whole = encode(beacon_of(kOther, 7, kStartMs));
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(decode_beacon(std::span(whole).first(size))) << size;
  }
  const auto with = [&](auto&& change) {
    Beacon beacon = beacon_of(kOther, 7, kStartMs);
    change(beacon);
    return decode_beacon(encode(beacon)).has_value();
  };
  EXPECT_TRUE(with([](Beacon& beacon) { beacon.zone.clear(); }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.node = NodeId{65}; }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.node = kNoNode; }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.port = 0; }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.address = {}; }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.name = "a\nb"; }));
  EXPECT_FALSE(with([](Beacon& beacon) { beacon.cluster.clear(); }));
  std::vector<std::byte> long_one = whole;
  long_one.resize(kDatagramBytesMax + 1);
  EXPECT_FALSE(decode_beacon(long_one));
}

class Book : public testing::Test {
 protected:
  Book() { book_.begin(100, kStartMs); }

  // Hears a beacon of node `node` when so many seconds have passed. Returns whether it is news.
  bool hears(NodeId node, std::uint64_t instance, std::int64_t second) {
    const Beacon beacon =
        beacon_of(node, instance, kStartMs + static_cast<std::uint64_t>(second) * 1'000);
    EXPECT_EQ(book_.age_of(beacon, beacon.time_ms), PeerBook::Age::kNew);
    return book_.take(beacon, encode(beacon), kSeenByMulticast, seconds(second));
  }

  PeerBook book_{kSelf};
};

TEST_F(Book, TellsNewsOnce) {
  EXPECT_TRUE(hears(kOther, 7, 1));
  EXPECT_FALSE(hears(kOther, 7, 2));
  EXPECT_TRUE(hears(kOther, 8, 3)) << "it restarted";
  ASSERT_EQ(book_.peers().size(), 1u);
  EXPECT_EQ(book_.peers().at(kOther).first_heard, seconds(1));
  EXPECT_EQ(book_.peers().at(kOther).last_heard, seconds(3));
}

TEST_F(Book, BelievesNoBeaconTwiceAndNoneOfAnotherTime) {
  hears(kOther, 7, 10);
  const auto age = [&](NodeId node, std::uint64_t instance, std::uint64_t ms) {
    return book_.age_of(beacon_of(node, instance, kStartMs + ms), kStartMs + 10'000);
  };
  EXPECT_EQ(age(kOther, 7, 10'000), PeerBook::Age::kOld);
  EXPECT_EQ(age(kOther, 7, 10'001), PeerBook::Age::kNew);
  EXPECT_EQ(age(kOther, 7, 10'000 + 300'001), PeerBook::Age::kOtherClock);
  EXPECT_EQ(age(NodeId{3}, 7, 10'000 + 300'000), PeerBook::Age::kNew);
  EXPECT_EQ(book_.age_of(beacon_of(NodeId{3}, 7, 0), kStartMs), PeerBook::Age::kOtherClock);
  EXPECT_EQ(age(kSelf, 100, 10'000), PeerBook::Age::kOwn);
}

TEST_F(Book, TwoLiveMachinesWithOneIdAreNamed) {
  hears(kOther, 7, 1);
  hears(kOther, 8, 10);
  EXPECT_TRUE(book_.duplicates(seconds(10)).empty()) << "a restart";
  hears(kOther, 7, 11);
  EXPECT_TRUE(book_.duplicates(seconds(11)).empty()) << "it may have been on its way";
  hears(kOther, 7, 12);
  ASSERT_EQ(book_.duplicates(seconds(12)).size(), 1u);
  EXPECT_EQ(book_.duplicates(seconds(12))[0].node, kOther);
  EXPECT_EQ(book_.peers().at(kOther).beacon.instance, 8u) << "the later one counts";
  hears(kOther, 8, 400);
  EXPECT_TRUE(book_.duplicates(seconds(400)).empty()) << "one of them is gone";
}

TEST_F(Book, AnotherMachineWithTheOwnIdIsNamedAndNoPeer) {
  EXPECT_FALSE(hears(kSelf, 7, 1));
  EXPECT_FALSE(hears(kSelf, 7, 2));
  EXPECT_TRUE(book_.peers().empty());
  ASSERT_EQ(book_.duplicates(seconds(3)).size(), 1u);
  EXPECT_EQ(book_.duplicates(seconds(3))[0].node, kSelf);
}

TEST_F(Book, AnOlderInstanceSpeaksAgainOnceTheLaterOneIsSilent) {
  hears(kOther, 7, 1);
  hears(kOther, 8, 10);
  EXPECT_FALSE(hears(kOther, 7, 300));
  EXPECT_TRUE(hears(kOther, 7, 400));
  EXPECT_EQ(book_.peers().at(kOther).beacon.instance, 7u);
}

// The book of a plain cluster, where node 2 is at home and others speak in its name.
class PlainBook : public Book {
 protected:
  PlainBook() {
    book_ = PeerBook(kSelf, {.is_signed = false, .tries_former = true});
    book_.begin(100, kStartMs);
  }
  static PeerPlace place(std::uint32_t host) {
    return {.address = Ipv4Address{0x0a00'0100u + host}, .port = 8801};
  }
  static Beacon told(std::uint64_t instance, std::uint32_t host, std::int64_t second) {
    Beacon beacon =
        beacon_of(kOther, instance, kStartMs + static_cast<std::uint64_t>(second) * 1'000);
    beacon.address = place(host).address;
    return beacon;
  }
  // Returns whether it was believed.
  bool hears_of(std::uint64_t instance, std::uint32_t host, std::int64_t second) {
    const Beacon beacon = told(instance, host, second);
    if (book_.is_held(beacon, seconds(second))) return false;
    book_.take(beacon, encode(beacon), kSeenByMulticast, seconds(second));
    return peer().beacon.instance == instance;
  }
  bool has_link(std::uint32_t host, std::int64_t second) {
    const PeerLink link{.peer = kOther, .place = place(host)};
    return book_.note_links({&link, 1}, seconds(second));
  }
  const DiscoveredPeer& peer() const { return book_.peers().at(kOther); }

  static constexpr std::uint32_t kHome = 2;
};

TEST_F(PlainBook, HoldsANodeWhereItIsWhileItsLinkIsUpAndForAWhileAfter) {
  EXPECT_TRUE(hears_of(7, kHome, 1));
  EXPECT_FALSE(hears_of(8, 99, 2)) << "its link may be about to come up";
  EXPECT_TRUE(hears_of(9, kHome, 2)) << "a restart";
  for (std::int64_t second = 2; second <= 30; ++second) EXPECT_FALSE(has_link(kHome, second));
  EXPECT_FALSE(hears_of(10, 99, 39));
  EXPECT_TRUE(hears_of(10, 99, 40));
  EXPECT_EQ(peer().place, place(99));
  EXPECT_EQ(peer().former, place(kHome));
  EXPECT_FALSE(hears_of(11, 98, 41)) << "one place at a time";
}

TEST_F(PlainBook, TriesTheLastGoodPlaceHoweverManyOthersAreTold) {
  hears_of(7, kHome, 1);
  has_link(kHome, 2);
  for (std::uint32_t i = 0; i < 10; ++i) {
    EXPECT_TRUE(hears_of(8 + i, 90 + i, 20 + 10 * std::int64_t{i}));
    EXPECT_EQ(peer().place, place(90 + i));
    EXPECT_EQ(peer().former, place(kHome));
  }
}

TEST_F(PlainBook, BelievesTheNodeWhereTheLinkIsUp) {
  hears_of(7, kHome, 1);
  has_link(kHome, 2);
  EXPECT_TRUE(hears_of(8, 99, 20));
  EXPECT_TRUE(hears_of(7, kHome, 21)) << "nobody knows yet who it is";
  EXPECT_TRUE(hears_of(8, 99, 22));
  EXPECT_FALSE(has_link(kHome, 22));
  EXPECT_FALSE(hears_of(8, 99, 23));
  EXPECT_TRUE(hears_of(7, kHome, 23));
  EXPECT_EQ(peer().place, place(99)) << "both stay, so that the link does";
}

TEST_F(PlainBook, ANodeHasMovedOnceItsLinkIsUpThere) {
  hears_of(7, kHome, 1);
  has_link(kHome, 2);
  hears_of(8, 3, 20);
  EXPECT_EQ(peer().where(), place(kHome));
  EXPECT_TRUE(has_link(3, 21));
  EXPECT_FALSE(has_link(3, 22));
  EXPECT_EQ(peer().where(), place(3));
  hears_of(9, 4, 40);
  EXPECT_EQ(peer().former, place(3));
}

// A link of a node with two ports tries one place at a time.
TEST_F(PlainBook, GivesEachPlaceItsTurnWhereOnlyOneCanBeTried) {
  book_ = PeerBook(kSelf, {.is_signed = false, .tries_former = false});
  hears_of(7, kHome, 1);
  EXPECT_TRUE(hears_of(8, 99, 20));
  EXPECT_FALSE(hears_of(7, kHome, 21));
  EXPECT_TRUE(hears_of(7, kHome, 30)) << "though the other one began later";
  EXPECT_EQ(peer().place, place(kHome));
}

TEST_F(Book, TriesOnlyTheLatestPlaceWhereBeaconsAreSigned) {
  Beacon beacon = beacon_of(kOther, 7, kStartMs + 1'000);
  book_.take(beacon, encode(beacon), kSeenByMulticast, seconds(1));
  for (const std::uint32_t host : {9u, 2u}) {
    beacon.time_ms += 1'000;
    beacon.address = Ipv4Address{0x0a00'0100u + host};
    book_.take(beacon, encode(beacon), kSeenByMulticast, seconds(2));
    EXPECT_EQ(book_.peers().at(kOther).place.address, beacon.address);
    EXPECT_FALSE(book_.peers().at(kOther).former);
  }
}

TEST_F(Book, WhoContradictsALiveNodeIsAnotherMachine) {
  hears(kOther, 7, 1);
  const auto contradict = [&](std::int64_t second) {
    book_.contradict(beacon_of(kOther, 8, kStartMs + static_cast<std::uint64_t>(second) * 1'000),
                     seconds(second));
  };
  for (const std::int64_t second : {2, 3, 4}) contradict(second);
  EXPECT_TRUE(book_.duplicates(seconds(4)).empty()) << "it may have moved";
  hears(kOther, 7, 5);
  for (const std::int64_t second : {6, 7}) contradict(second);
  EXPECT_EQ(book_.duplicates(seconds(7)).size(), 1u);
}

TEST_F(Book, ForgetsWhoIsSilentAndHasNoLink) {
  hears(kOther, 7, 1);
  hears(NodeId{3}, 7, 1);
  EXPECT_FALSE(book_.forget(seconds(60), 0, seconds(61)));
  EXPECT_TRUE(book_.forget(seconds(60), 0b10, seconds(62)));
  EXPECT_TRUE(book_.peers().contains(kOther)) << "its link is up";
  EXPECT_EQ(book_.peers().size(), 1u);
}

TEST_F(Book, ChecksAndAnswersHaveLimits) {
  int checks = 0;
  const IpAddress flooder = Ipv4Address{0x0a000001}, other = Ipv4Address{0x0a000002};
  for (int i = 0; i < 1'000; ++i) {
    checks += book_.may_check(flooder, seconds(5) + microseconds(i)) ? 1 : 0;
  }
  EXPECT_EQ(checks, 50);
  EXPECT_TRUE(book_.may_check(other, seconds(5) + milliseconds(1)));
  EXPECT_TRUE(book_.may_check(flooder, seconds(6)));
  EXPECT_TRUE(book_.may_answer(kOther, seconds(6)));
  EXPECT_FALSE(book_.may_answer(kOther, seconds(6)));
  EXPECT_TRUE(book_.may_answer(NodeId{3}, seconds(6)));
  EXPECT_TRUE(book_.may_answer(kOther, seconds(7)));
}

TEST_F(Book, RemembersTheRunBefore) {
  book_.remember(beacon_of(kOther, 0, 0), seconds(1));
  EXPECT_EQ(seen_by_names(book_.peers().at(kOther).means), std::vector<std::string>{"memory"});
  EXPECT_TRUE(hears(kOther, 7, 2)) << "it lives";
  EXPECT_EQ(seen_by_names(book_.peers().at(kOther).means),
            (std::vector<std::string>{"multicast", "memory"}));
}

TEST(BeaconTimes, AreQuickFirstAndSlowLater) {
  BeaconTimes times(Prng{1});
  ASSERT_TRUE(times.is_due(Nanos{}));
  const auto count = [&](std::int64_t from, std::int64_t to, bool has_found) {
    int sent = 0;
    for (std::int64_t ms = from; ms < to; ms += 10) {
      if (!times.is_due(milliseconds(ms))) continue;
      times.on_sent(milliseconds(ms), has_found);
      ++sent;
    }
    return sent;
  };
  EXPECT_GE(count(0, 4'000, true), 2);
  count(4'000, 120'000, true);
  const int slow = count(120'000, 720'000, true);
  EXPECT_GE(slow, 16);
  EXPECT_LE(slow, 27);
  EXPECT_GE(count(720'000, 1'320'000, false), 50) << "alone, it goes on looking";
  times.begin_again();
  EXPECT_TRUE(times.is_due(seconds(1'320)));
}

}  // namespace
}  // namespace ringroad::control
