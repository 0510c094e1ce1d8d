// The qualification of made-up paths: what they carry is what is found, and why they fail is said.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "dataplane/base/prng.h"
#include "tests/planted_cards.h"
#include "tests/temporary_directory.h"
#include "tests/unit/tools/gen/loopback.h"
#include "tools/ringroad-gen/qualify_result.h"
#include "tools/ringroad-gen/trial_role.h"

namespace ringroad::gen {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// The search for what a path carries, which passes a value or not. `capacity` gets through at most.
template <typename Passes>
ThresholdSearch look_for(const SearchPlan& plan, std::uint64_t capacity, Passes passes) {
  ThresholdSearch found{plan};
  for (std::uint32_t i = 0; !found.is_over(); ++i) {
    RR_CHECK(i < plan.trials_max);
    found.on_trial(passes(found.next()), std::min(found.next(), capacity));
  }
  return found;
}

TEST(ThresholdSearchTest, APathThatLosesAboveARateIsFoundWithinTheResolution) {
  constexpr std::uint64_t kCapacity = 700'000;
  for (const std::uint64_t first : {200'000U, 650'000U, 700'000U, 800'000U, 5'000'000U}) {
    const ThresholdSearch found = look_for(SearchPlan{.first = first}, kCapacity,
                                           [](std::uint64_t rate) { return rate <= kCapacity; });
    EXPECT_LE(found.result(), kCapacity) << first;
    EXPECT_GE(found.result(), kCapacity * 98 / 100) << first;
    EXPECT_TRUE(found.is_bounded()) << first;
  }
}

TEST(ThresholdSearchTest, APathThatNeverLosesIsTriedUpToTheMost) {
  const ThresholdSearch found = look_for(SearchPlan{.first = 100'000, .most = 2'000'000}, 2'000'000,
                                         [](std::uint64_t) { return true; });
  EXPECT_EQ(found.result(), 2'000'000U);
  EXPECT_FALSE(found.is_bounded());
}

TEST(ThresholdSearchTest, APathThatAlwaysLosesCarriesNothing) {
  const ThresholdSearch found =
      look_for(SearchPlan{.first = 100'000}, 90'000, [](std::uint64_t) { return false; });
  EXPECT_EQ(found.result(), 0U);
  EXPECT_TRUE(found.is_bounded());
}

TEST(ThresholdSearchTest, ANoisyPathIsHardlyEverUnderrated) {
  constexpr std::uint64_t kCapacity = 700'000;
  int near = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Prng prng{seed};
    const ThresholdSearch found = look_for(
        SearchPlan{.first = 650'000}, kCapacity,
        [&prng](std::uint64_t rate) { return rate <= kCapacity && !prng.chance_ppm(100'000); });
    EXPECT_LE(found.result(), kCapacity);
    near += found.result() >= kCapacity * 95 / 100;
  }
  EXPECT_GE(near, 80);
}

// A path that carries so many messages a second, and bursts of so many.
struct MadeUpPath {
  double capacity = 100'000;
  std::uint64_t burst = 1'000;
  std::uint64_t frames_lost = 0, link_downs = 0, messages_lost = 0;
  std::uint32_t whole_bytes_max = 0;
  double frame_capacity = 50'000;  // of frames with one message each

  TrialResult carry(const Trial& trial) const {
    const auto nanos = static_cast<double>(trial.duration.count);
    const double most = trial.frame_bytes > 0 ? frame_capacity : capacity;
    const double offered = trial.rate_per_s == 0 ? most : static_cast<double>(trial.rate_per_s);
    const double excess = std::max(0.0, offered / most - 1);
    TrialResult result;
    Summary& s = result.summary;
    s.by_receiver = true;
    s.latency_kind = LatencyKind::kOneWay;
    s.duration_s = nanos * 1e-9;
    s.payloads_per_s = offered;
    s.sent =
        trial.messages > 0 ? trial.messages : static_cast<std::uint64_t>(offered * s.duration_s);
    s.received = s.sent;
    s.lost = messages_lost;
    s.latency.record(10'000);
    // More and more messages wait: the median one for half of what the last one does.
    s.latency.record(10'000 + static_cast<std::uint64_t>(excess * nanos / 2), 9);
    result.refusals = trial.messages > burst ? 1 : 0;
    result.frames_lost = frames_lost;
    result.link_downs = link_downs;
    result.whole_bytes_max = whole_bytes_max;
    return result;
  }
};

Qualification qualify(const QualificationPlan& plan, const MadeUpPath& path) {
  Qualification found{plan};
  Nanos elapsed{};
  while (const auto trial = found.next(elapsed)) {
    found.on_result(*trial, path.carry(*trial));
    elapsed = elapsed + trial->duration;
  }
  return found;
}

TEST(QualificationTest, ACleanPathPassesAndItsFiguresAreFound) {
  const Qualification found = qualify({.sizes = {64, 1'024}}, {});
  EXPECT_EQ(found.faults(), std::vector<std::string>{});
  ASSERT_EQ(found.sizes().size(), 2U);
  for (const SizeFinding& size : found.sizes()) {
    const auto rate = static_cast<double>(size.msgs_per_s);
    EXPECT_NEAR(rate, 100'000, 4'000);
    ASSERT_EQ(size.loads.size(), 3U);
    EXPECT_EQ(size.loads[0].percent, 10U);
    EXPECT_NEAR(static_cast<double>(size.loads[2].rate_per_s), rate * 0.9, 1);
    EXPECT_EQ(size.loads[1].latency.count(), 10U);
    EXPECT_LE(size.burst_messages, 1'000U);
    EXPECT_GE(size.burst_messages, 900U);
    EXPECT_TRUE(size.burst_is_bounded);
  }
  ASSERT_TRUE(found.soak());
  EXPECT_EQ(found.soak()->trial.bytes, 1'024U);
  EXPECT_EQ(found.soak()->trial.duration, seconds(3'600));
  EXPECT_EQ(found.soak()->trial.rate_per_s, found.sizes()[1].msgs_per_s / 2);
}

// Ethernet with an MTU of 1,500, IPv4 and no encryption.
constexpr std::uint32_t kOverhead = 98, kWholeBytesMax = 1'420;

QualificationPlan plan_with_frames() {
  return {.sizes = {64}, .frames = {64, 128, 512, 1'518, 9'018}, .frame_overhead = kOverhead};
}

TEST(QualificationTest, TheRateOfFramesIsFoundForEachSizeThatThePathAllows) {
  const Qualification found = qualify(plan_with_frames(), {.whole_bytes_max = kWholeBytesMax});
  EXPECT_EQ(found.faults(), std::vector<std::string>{});
  ASSERT_EQ(found.sizes().size(), 1U);
  EXPECT_NEAR(static_cast<double>(found.sizes()[0].msgs_per_s), 100'000, 4'000);
  std::vector<std::uint32_t> frames;
  for (const SizeFinding& frame : found.frames()) {
    frames.push_back(frame.frame_bytes);
    EXPECT_EQ(frame.bytes + kOverhead, frame.frame_bytes) << "one message fills it";
    EXPECT_NEAR(static_cast<double>(frame.msgs_per_s), 50'000, 2'000);
    EXPECT_TRUE(frame.loads.empty());
  }
  EXPECT_THAT(frames, ElementsAre(128, 512, 1'518));
  ASSERT_TRUE(found.soak());
  EXPECT_EQ(found.soak()->trial.bytes, 64U);
  EXPECT_EQ(found.soak()->trial.frame_bytes, 0U);
}

TEST(QualificationTest, FramesAreNotTriedWhereMessagesShareThem) {
  const Qualification found = qualify(plan_with_frames(), {});
  EXPECT_TRUE(found.frames().empty());
  EXPECT_TRUE(found.soak());
}

TEST(QualificationTest, TheSoakTakesWhatIsLeftOfTheTotal) {
  const QualificationPlan plan{.sizes = {64}, .trial = seconds(1), .total = seconds(60)};
  Qualification found{plan};
  while (found.next({})->kind != TrialKind::kSoak) {
    const Trial trial = *found.next({});
    found.on_result(trial, MadeUpPath{}.carry(trial));
  }
  EXPECT_EQ(found.next(seconds(40))->duration, seconds(20));
  EXPECT_EQ(found.next(seconds(70))->duration, seconds(5)) << "never nothing";
}

TEST(QualificationTest, WhatIsWrongWithAPathIsSaid) {
  const auto fault_of = [](const MadeUpPath& path) {
    const auto faults = qualify({.sizes = {1'024}}, path).faults();
    return faults.empty() ? std::string{"none"} : faults.front();
  };
  EXPECT_THAT(fault_of({.frames_lost = 1}), HasSubstr("no rate of messages of 1,024 B"));
  EXPECT_THAT(fault_of({.link_downs = 1}), HasSubstr("the link went down"));
  EXPECT_THAT(fault_of({.messages_lost = 1}), HasSubstr("got lost"));
  const MadeUpPath lossy{.frames_lost = 1, .whole_bytes_max = kWholeBytesMax};
  EXPECT_THAT(
      qualify(plan_with_frames(), lossy).faults(),
      ElementsAre(HasSubstr("no rate of messages of 64 B"), HasSubstr("no rate of frames of 128 B"),
                  HasSubstr("no rate of frames of 512 B"),
                  HasSubstr("no rate of frames of 1,518 B")));
}

TEST(QualificationTest, ATrialIsJudgedByWhatItAsked) {
  const Trial rate{.kind = TrialKind::kRate, .rate_per_s = 100'000, .duration = seconds(1)};
  EXPECT_EQ(judge(rate, MadeUpPath{}.carry(rate)), TrialEnd::kCarried);
  EXPECT_EQ(judge(rate, MadeUpPath{.capacity = 90'000}.carry(rate)), TrialEnd::kBehind);
  EXPECT_EQ(judge(rate, MadeUpPath{.frames_lost = 1}.carry(rate)), TrialEnd::kFramesLost);
  TrialResult late = MadeUpPath{}.carry(rate);
  late.summary.payloads_per_s = 95'000;
  EXPECT_EQ(judge(rate, late), TrialEnd::kBehind) << "it was sent too slowly";
  late = MadeUpPath{}.carry(rate);
  late.summary.received -= 1;
  EXPECT_EQ(judge(rate, late), TrialEnd::kBehind) << "one is still on its way";
  const Trial burst{.kind = TrialKind::kBurst, .messages = 2'000, .duration = seconds(1)};
  EXPECT_EQ(judge(burst, MadeUpPath{}.carry(burst)), TrialEnd::kRefused);
}

TEST(QualifyReportTest, TheTableAndTheJsonHoldFiguresAndLimits) {
  const Qualification found = qualify({.sizes = {1'024}}, {});
  QualifyFacts facts{.run = {.self = kA, .to = {kB}}};
  facts.link = {.bits_per_s = 1'000'000'000, .mtu = 1'500};
  const std::string table = table_text(qualify_result(found, facts, found.faults(), 1));
  EXPECT_THAT(table, HasSubstr("what a link of 1 Gb/s carries at MTU 1,500"));
  EXPECT_THAT(table, HasSubstr("\npass "));
  const auto told = nlohmann::json::parse(json_text(qualify_result(found, facts, {"a fault"}, 1)));
  EXPECT_FALSE(told["passed"].get<bool>());
  EXPECT_EQ(told["faults"][0].get<std::string>(), "a fault");
  EXPECT_EQ(told["sizes"][0]["msgs_per_s"].get<std::uint64_t>(), found.sizes()[0].msgs_per_s);
  EXPECT_GT(told["sizes"][0]["limit_msgs_per_s"].get<double>(), 100'000);
  EXPECT_TRUE(told["soak"]["carried"].get<bool>());

  facts.link = {.is_shared_memory = true};
  EXPECT_THAT(table_text(qualify_result(found, facts, {}, 1)), HasSubstr("unknown: shared memory"));
  const auto unknown = nlohmann::json::parse(json_text(qualify_result(found, facts, {}, 1)));
  EXPECT_TRUE(unknown["sizes"][0]["limit_msgs_per_s"].is_null());
  EXPECT_TRUE(unknown["passed"].get<bool>());
}

TEST(QualifyReportTest, FramesHaveATableAndAListOfTheirOwn) {
  const Qualification found = qualify(plan_with_frames(), {.whole_bytes_max = kWholeBytesMax});
  QualifyFacts facts{.run = {.self = kA, .to = {kB}}};
  facts.link = {.bits_per_s = 1'000'000'000, .mtu = 1'500};
  EXPECT_THAT(table_text(qualify_result(found, facts, {}, 1)), HasSubstr("\n frame B frames/s"));
  const auto told = nlohmann::json::parse(json_text(qualify_result(found, facts, {}, 1)));
  EXPECT_EQ(told["sizes"].size(), 1U);
  ASSERT_EQ(told["frames"].size(), 3U);
  const auto& frame = told["frames"][0];
  EXPECT_EQ(frame["frame_bytes"].get<std::uint32_t>(), 128U);
  EXPECT_EQ(frame["size_bytes"].get<std::uint32_t>(), 128 - kOverhead);
  EXPECT_EQ(frame["frames_per_s"].get<std::uint64_t>(), found.frames()[0].msgs_per_s);
  EXPECT_NEAR(frame["limit_frames_per_s"].get<double>(), 844'595, 1);

  const Qualification without = qualify({.sizes = {64}}, {});
  EXPECT_THAT(table_text(qualify_result(without, facts, {}, 1)), HasSubstr("that takes --inline"));
  EXPECT_TRUE(
      nlohmann::json::parse(json_text(qualify_result(without, facts, {}, 1)))["frames"].empty());
  EXPECT_THAT(row_text(trial_progress({}, {.bytes = 30, .frame_bytes = 128}, {})),
              HasSubstr("30  fastest      128"));
}

TEST(QualifyReportTest, ACardShowsItsFirmwareWhatItCountedAndWhatThatMeans) {
  const Qualification found = qualify({.sizes = {64}}, {});
  QualifyFacts facts{.run = {.self = kA, .to = {kB}}};
  facts.cards = std::vector<CardReading>{
      {0, "0000:3b:00.0", "net_ice", "4.2 {}", {{"rx_xoff_packets", 1'200}, {"a/b~{}", 3}}}};
  const Result result = qualify_result(found, facts, {}, 1);
  EXPECT_THAT(table_text(result),
              HasSubstr("\ncard    0000:3b:00.0, net_ice, firmware 4.2 {}\n"
                        "        rx_xoff_packets +1,200\n"
                        "        a/b~{} +3\n"
                        "warning the switch stops the card's sending with pause frames "
                        "(rx_xoff_packets); fix: find the congested port on the switch, or turn "
                        "flow control off there\npass "));
  const auto card = nlohmann::json::parse(json_text(result)).at("cards").at(0);
  EXPECT_EQ(card.at("firmware"), "4.2 {}");
  EXPECT_EQ(card.at("counters"), (nlohmann::json{{"rx_xoff_packets", 1'200}, {"a/b~{}", 3}}));
  EXPECT_EQ(card.at("warnings").size(), 1U);

  facts.cards = absl::UnavailableError("nobody answers");
  const Result without = qualify_result(found, facts, {}, 1);
  EXPECT_THAT(table_text(without), HasSubstr("card    counters not known: nobody answers\n"));
  EXPECT_TRUE(nlohmann::json::parse(json_text(without)).at("cards").is_null());
}

TEST(QualifyReportTest, ABurstThatArrivedAllAtOnceHasNoRate) {
  const Trial burst{.kind = TrialKind::kBurst, .bytes = 64, .messages = 128};
  EXPECT_THAT(row_text(trial_progress(seconds(15), burst, {})),
              HasSubstr("128        -        -  "));
}

TEST(WireLimitTest, ALinkCarriesItsSpeedLessTheHeaders) {
  const LinkFacts link{.bits_per_s = 25'000'000'000, .mtu = 9'000};
  EXPECT_NEAR(wire_msgs_per_s(link, 1'024), 3.0e6, 0.05e6) << "8 in a frame";
  EXPECT_NEAR(wire_msgs_per_s(link, 4'096), 0.75e6, 0.01e6) << "2 in a frame";
  EXPECT_NEAR(wire_msgs_per_s(link, 65'536), 47e3, 0.5e3) << "in 8 frames";
  EXPECT_NEAR(wire_msgs_per_s({.bits_per_s = link.bits_per_s}, 750), 3.72e6, 0.01e6)
      << "full frames";
  EXPECT_EQ(wire_msgs_per_s({}, 1'024), 0) << "no speed, no limit";
  LinkFacts ipv6 = link;
  ipv6.header_bytes = 48;
  EXPECT_LT(wire_msgs_per_s(ipv6, 1'024), wire_msgs_per_s(link, 1'024));
  LinkFacts encrypted = link;
  encrypted.trailer_bytes = 16;
  EXPECT_LT(wire_msgs_per_s(encrypted, 1'024), wire_msgs_per_s(link, 1'024));
}

TEST(WireLimitTest, ALinkCarriesSoManyFramesAsRfc2544Counts) {
  const LinkFacts link{.bits_per_s = 1'000'000'000, .mtu = 1'500};
  EXPECT_NEAR(wire_frames_per_s(link, 64), 1'488'095, 1);
  EXPECT_NEAR(wire_frames_per_s(link, 1'518), 81'274, 1);
  EXPECT_EQ(wire_frames_per_s({}, 64), 0) << "no speed, no limit";
  EXPECT_EQ(frame_overhead(link), kOverhead);
  EXPECT_DOUBLE_EQ(wire_msgs_per_s(link, kWholeBytesMax), wire_frames_per_s(link, 1'518));
}

TEST(WireLimitTest, TheSpeedIsThatOfACardsInterface) {
  const TemporaryDirectory root;
  const auto plant = [&root](const std::string& interface, const std::string& speed) {
    const std::string folder = root / ("sys/class/net/" + interface);
    std::filesystem::create_directories(folder);
    std::ofstream{folder + "/speed"} << speed << "\n";
    return folder;
  };
  std::filesystem::create_directory(plant("eth1", "25000") + "/device");
  std::filesystem::create_directory(plant("eth2", "-1") + "/device");
  plant("veth0", "10000");
  const auto speed_of = [&root](const std::string& interface) {
    NodeConfig config;
    config.ports = {PortConfig{.kind = PortKind::kAfPacket, .mtu = 1'500, .interface = interface}};
    return link_of(config, root.path()).bits_per_s;
  };
  EXPECT_EQ(speed_of("eth1"), 25'000'000'000U);
  EXPECT_EQ(speed_of("eth2"), 0U) << "no cable: the kernel does not know";
  EXPECT_EQ(speed_of("veth0"), 0U) << "a virtual interface has no speed of its own";
  EXPECT_EQ(speed_of("eth9"), 0U);

  const PlantedCards cards(root.path());
  cards.plant_card("0000:5e:00.0", "mlx5_core", "eth3");
  cards.plant("/sys/class/net/eth3/speed", "100000\n");
  NodeConfig config;
  config.ports = {PortConfig{.kind = PortKind::kNic, .mtu = 1'500, .device = "0000:5e:00.0"}};
  EXPECT_EQ(link_of(config, root.path()).bits_per_s, 100'000'000'000U);
}

TEST(WireLimitTest, WhatIsBesideMessagesFollowsTheConfiguration) {
  NodeConfig config;
  config.ports = {PortConfig{.kind = PortKind::kNull}};
  EXPECT_EQ(link_of(config).header_bytes, 28U);
  config.local_node.bind_address = *parse_ip("fd00::1");
  EXPECT_EQ(link_of(config).header_bytes, 48U);
  EXPECT_EQ(link_of(config).trailer_bytes, 16U) << "encrypted";
  config.security.tls_enabled = false;
  EXPECT_EQ(link_of(config).trailer_bytes, 4U);
}

TEST(TrialRoleTest, TrialsRunOneAfterTheOtherAndTheLinkIsWatched) {
  Loopback net;
  const auto trial_of = [](std::uint32_t run) {
    return RoleConfig{.self = kA,
                      .clock_id = 5,
                      .source = SourceConfig{.to = {kB},
                                             .sizes = SizeMix{64},
                                             .rate_per_s = 100'000,
                                             .duration = milliseconds(10),
                                             .run = run}};
  };
  TrafficRole first{trial_of(1)}, second{trial_of(2)};
  auto owned = std::make_unique<TrialRole>(kB, first.bindings());
  TrialRole& trials = *owned;
  net.add(kA, std::move(owned));
  net.add({.self = kB, .clock_id = 5, .sink = true});
  Nanos now = seconds(100);
  const auto step = [&] {
    net.step(now);
    now = now + microseconds(10);
  };
  for (TrafficRole* trial : {&first, &second}) {
    EXPECT_TRUE(trials.is_idle());
    trials.begin(*trial);
    for (int i = 0; i < 100'000 && !trials.is_idle(); ++i) step();
    ASSERT_TRUE(trials.is_idle());
    Snapshot seen;
    trial->snapshot(seen);
    EXPECT_EQ(seen.reported, (ReceiveCounters{1'000, 64'000, 0, 0, 0, 0}));
    EXPECT_EQ(seen.peers_final, 1U);
  }
  EXPECT_EQ(trials.link_downs(), 0U);
  net.connected = false;
  step();
  EXPECT_FALSE(trials.is_connected());
  net.connected = true;
  step();
  EXPECT_TRUE(trials.is_connected());
  EXPECT_EQ(trials.link_downs(), 1U);
  EXPECT_FALSE(trials.done());
  trials.stop();
  EXPECT_TRUE(trials.done());
}

}  // namespace
}  // namespace ringroad::gen
