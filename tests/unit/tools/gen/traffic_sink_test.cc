// A burst is counted as its messages are one by one, with every fault in it.
#include "tools/ringroad-gen/traffic_sink.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <vector>

#include "dataplane/base/prng.h"

namespace ringroad::gen {
namespace {

constexpr NodeId kSender{1}, kSelf{2};
constexpr Nanos kSent = seconds(100), kArrived = kSent + microseconds(50);

using Payload = std::vector<std::byte>;

struct Made {
  std::uint64_t sequence = 0;
  std::uint8_t flags = kMeasured;
  Nanos intended = kSent;
  std::uint32_t run = 1;
  std::uint32_t bytes = 64;
};

Payload make(const Made& made) {
  Payload payload(made.bytes);
  const Stamp stamp{StampHead{kSender, Priority{4}, made.flags}.with_sequence(made.sequence),
                    made.intended, made.run};
  write_stamp(payload.data(), stamp, made.bytes, stamp.head.receiver(kSelf));
  if (stamp.head.has(kBodyFilled)) fill_body(std::span{payload}.subspan(kStampBytes), stamp);
  return payload;
}

std::vector<Payload> make_series(std::uint64_t count) {
  std::vector<Payload> payloads;
  for (std::uint64_t i = 0; i < count; ++i) payloads.push_back(make({.sequence = i}));
  return payloads;
}

// A sink's report after it has taken `payloads`, `together` at a time.
struct Told {
  ReceiveCounters counters;
  std::vector<std::uint64_t> latencies;
  std::vector<std::byte> report;

  bool operator==(const Told&) const = default;
};

Told take(const std::vector<Payload>& payloads, std::size_t together,
          Verify verify = Verify::kStamp) {
  TrafficSink sink{{.self = kSelf, .verify = verify}};
  const std::vector<std::span<const std::byte>> all{payloads.begin(), payloads.end()};
  for (std::size_t at = 0; at < all.size();) {
    const auto burst = std::span{all}.subspan(at, std::min(together, all.size() - at));
    const std::size_t taken =
        together == 1 ? 0 : sink.on_messages({.from = kSender, .payloads = burst});
    at += taken;
    if (taken == burst.size()) continue;
    Stamp stamp;
    (void)sink.on_message({.from = kSender,
                           .length = static_cast<std::uint32_t>(all[at].size()),
                           .pieces = {&all[at], 1}},
                          stamp);
    ++at;
  }
  sink.settle(kArrived);
  Told told{.counters = sink.counters(), .report = std::vector<std::byte>(kReportBytesMax)};
  told.report.resize(sink.poll_report(kArrived, told.report).bytes);
  Histogram latency;
  sink.add_latency_to(latency);
  for (std::size_t i = 0; i < Histogram::kBuckets; ++i) {
    told.latencies.push_back(latency.bucket_count(i));
  }
  return told;
}

struct Case {
  const char* name;
  std::function<void(std::vector<Payload>&)> change;  // of 20 good messages
  ReceiveCounters counters;
};

const Case kCases[] = {
    {"nothing", [](auto&) {}, {20, 1'280, 0, 0, 0, 0}},
    {"a wrong one in the middle",
     [](auto& all) { all[9][17] ^= std::byte{1}; },
     {19, 1'216, 1, 0, 0, 1}},
    {"a wrong check", [](auto& all) { all[9][23] ^= std::byte{1}; }, {19, 1'216, 1, 0, 0, 1}},
    {"one cut short", [](auto& all) { all[9].resize(63); }, {19, 1'216, 1, 0, 0, 1}},
    {"one shorter than a stamp", [](auto& all) { all[9].resize(23); }, {19, 1'216, 1, 0, 0, 1}},
    {"a duplicate",
     [](auto& all) { all.insert(all.begin() + 9, all[8]); },
     {20, 1'280, 0, 1, 0, 0}},
    {"all of them twice",
     [](auto& all) {
       const auto again = all;
       all.insert(all.end(), again.begin(), again.end());
     },
     {20, 1'280, 0, 20, 0, 0}},
    {"a hole", [](auto& all) { all.erase(all.begin() + 9, all.begin() + 11); }, {18, 1'152, 2}},
    {"a late one", [](auto& all) { std::swap(all[9], all[10]); }, {20, 1'280, 0, 0, 1, 0}},
    {"a late half",
     [](auto& all) { std::rotate(all.begin(), all.begin() + 10, all.end()); },
     {20, 1'280, 0, 0, 10, 0}},
    {"two runs",
     [](auto& all) {
       for (std::uint64_t i = 10; i < 20; ++i) all[i] = make({.sequence = i - 10, .run = 2});
     },
     {20, 1'280, 0, 0, 0, 0}},
    {"another run that goes on where the first one stopped",
     [](auto& all) {
       for (std::uint64_t i = 10; i < 20; ++i) all[i] = make({.sequence = i, .run = 2});
     },
     {20, 1'280, 10, 0, 0, 0}},
    {"a broadcast between others",
     [](auto& all) {
       all[9] = make({.sequence = 0, .flags = kMeasured | kBroadcast});
       all[10] = make({.sequence = 1, .flags = kMeasured | kBroadcast});
       for (std::uint64_t i = 11; i < 20; ++i) all[i] = make({.sequence = i - 2});
     },
     {20, 1'280, 0, 0, 0, 0}},
    {"the end of the warm-up",
     [](auto& all) {
       for (std::uint64_t i = 0; i < 10; ++i) all[i] = make({.sequence = i, .flags = 0});
       for (std::uint64_t i = 10; i < 20; ++i) all[i] = make({.sequence = i - 10});
     },
     {10, 640, 0, 0, 0, 0}},
    {"many sizes and times",
     [](auto& all) {
       for (std::uint32_t i = 0; i < 20; ++i) {
         all[i] = make({.sequence = i, .intended = kSent + microseconds(i), .bytes = 24 + i});
       }
     },
     {20, 670, 0, 0, 0, 0}},
    {"a ping",
     [](auto& all) { all[9] = make({.flags = kMeasured | kPing}); },
     {19, 1'216, 1, 1, 0, 0}},
};

TEST(TrafficSink, CountsABurstAsItsMessagesOneByOne) {
  for (const Case& c : kCases) {
    std::vector<Payload> payloads = make_series(20);
    c.change(payloads);
    const Told singles = take(payloads, 1);
    EXPECT_EQ(singles.counters, c.counters) << c.name;
    for (const std::size_t together : {2U, 7U, 40U}) {
      EXPECT_EQ(take(payloads, together), singles) << c.name << ", " << together << " together";
    }
  }
}

TEST(TrafficSink, VerifiesEveryBodyOfABurst) {
  std::vector<Payload> payloads;
  for (std::uint64_t i = 0; i < 20; ++i) {
    payloads.push_back(make({.sequence = i, .flags = kMeasured | kBodyFilled}));
  }
  payloads[9].back() ^= std::byte{1};
  EXPECT_EQ(take(payloads, 20, Verify::kFull).counters, (ReceiveCounters{19, 1'216, 1, 0, 0, 1}));
  EXPECT_EQ(take(payloads, 20, Verify::kStamp).counters, (ReceiveCounters{20, 1'280, 0, 0, 0, 0}));
}

TEST(TrafficSink, CountsABurstAsItsMessagesOneByOneUnderRandomFaults) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Prng prng{seed};
    std::vector<Payload> payloads;
    std::array<std::uint64_t, 4> next{};  // by stream
    std::size_t stream = 0;
    for (int i = 0; i < 200; ++i) {
      if (prng.below(10) == 0) stream = prng.below(next.size());
      if (prng.below(20) == 0) next[stream] += prng.below(8);
      if (prng.below(20) == 0) next[stream] -= std::min(next[stream], prng.below(8));
      payloads.push_back(make({.sequence = next[stream]++,
                               .flags = (stream & 1) != 0 ? kMeasured : std::uint8_t{0},
                               .intended = kSent + microseconds(i / 16),
                               .run = static_cast<std::uint32_t>(stream / 2)}));
      if (prng.below(20) == 0) payloads.back()[prng.below(kStampBytes)] ^= std::byte{4};
    }
    const Told singles = take(payloads, 1);
    EXPECT_EQ(take(payloads, 2 + prng.below(60)), singles) << "seed " << seed;
  }
}

TEST(TrafficSink, TellsARunOfEachNodeApart) {
  std::vector<Payload> payloads;
  for (std::uint32_t i = 0; i < 3 * kNodesMax; ++i) {
    payloads.push_back(
        make({.sequence = i / kNodesMax, .run = static_cast<std::uint32_t>(1 + i % kNodesMax)}));
  }
  EXPECT_EQ(take(payloads, 1).counters.lost, 0u);
}

}  // namespace
}  // namespace ringroad::gen
