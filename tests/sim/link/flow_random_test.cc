// The rules of flow control, with readers' speeds, halts, bindings, senders and paths drawn from a
// seed. RINGROAD_SEEDS and RINGROAD_FIRST_SEED choose others.
#include <gtest/gtest.h>

#include <array>
#include <ranges>
#include <set>

#include "tests/sim/draw_between.h"
#include "tests/sim/link/flow_world.h"
#include "tests/sim/seed_range.h"

namespace ringroad::flow_sim {
namespace {

// Reader 0 always keeps up, and shares nothing. The types that it gets:
constexpr MessageType kOfBystander{0};
// Readers 1 and 2 have these from start to end. The receivers of the others change.
constexpr MessageType kAlwaysShared{100}, kAlwaysLive{101};
constexpr std::array<std::pair<MessageType, BindMode>, 4> kChanging{
    {{MessageType{102}, BindMode::kShared},
     {MessageType{103}, BindMode::kShared},
     {MessageType{104}, BindMode::kLive},
     {MessageType{105}, BindMode::kExclusive}}};

Shape draw_shape(std::uint64_t seed) {
  Prng prng{~seed};
  const auto up_to = [&](std::uint64_t most) {
    return static_cast<std::uint16_t>(1 + prng.below(most));
  };
  const auto sometimes = [&](std::uint32_t ppm) {
    return prng.below(2) == 0 ? 0 : static_cast<std::uint32_t>(prng.below(ppm));
  };
  const Nanos latency{draw_between(prng, 2'500, 150'000'000)};
  return {.seed = seed,
          .nodes = up_to(4),
          .writers_each = up_to(3),
          .local_writers = static_cast<std::uint16_t>(up_to(3) - 1),
          .readers = static_cast<std::uint16_t>(2 + up_to(4)),
          .arena_bytes = 4 * kLengthMax << prng.below(6),
          .latency = latency,
          .faults = {.loss_ppm = sometimes(30'000),
                     .duplicate_ppm = sometimes(10'000),
                     .reorder_ppm = sometimes(50'000),
                     .reorder_delay_max = latency}};
}

class Trial {
 public:
  explicit Trial(std::uint64_t seed) : shape_(draw_shape(seed)), world_(shape_) {
    for (const std::uint16_t reader : {std::uint16_t{1}, std::uint16_t{2}}) {
      world_.bind(reader, kAlwaysShared, BindMode::kShared);
      world_.bind(reader, kAlwaysLive, BindMode::kLive);
    }
    for (std::uint32_t type = 1; type < shape_.readers; ++type) types_.emplace_back(type);
    types_.insert(types_.end(), {kAlwaysShared, kAlwaysLive});
    for (const auto& [type, mode] : kChanging) types_.push_back(type);
  }

  void run() {
    for (int phase = 0; phase < 6; ++phase) run_phase();
    expect_bystander_served();
    world_.drain();
    EXPECT_EQ(world_.refusals(), 0U) << "a message was sent without space";
    expect_nothing_lost();
    expect_silence();
    expect_all_space_usable();
  }

 private:
  std::uint64_t below(std::uint64_t end) { return world_.prng.below(end); }
  std::uint16_t other_reader() {
    return static_cast<std::uint16_t>(1 + below(shape_.readers - 1U));
  }
  // As long as a message may need with repeats, and some round trips for credit.
  Nanos patience() const { return shape_.latency * 60 + milliseconds(30); }

  void run_phase() {
    for (Reader& reader : world_.readers | std::views::drop(1)) {
      const Nanos slow = world_.step_time * draw_between(world_.prng, 1, 10'000) / 100;
      reader.every = std::array{Nanos{}, slow, slow, kNever}[below(4)];
      reader.hold_from = below(8) == 0 ? 1'000 : ~0U;
    }
    const auto length_max = static_cast<double>(std::array{64, 2'000, 65'536}[below(3)]);
    const std::uint64_t burst_max = length_max > 2'000 ? 2 : 1 + below(24);
    const std::uint64_t priorities = 1 + below(2), types = 1 + below(types_.size());
    std::ranges::rotate(types_, types_.begin() + static_cast<std::ptrdiff_t>(below(types_.size())));
    world_.run(world_.step_time * static_cast<std::int64_t>(20 + below(200)), [&] {
      for (Writer& writer : world_.writers) {
        if (gone_.contains(writer.name)) continue;
        for (std::uint64_t left = below(burst_max + 1); left > 0; --left) {
          const auto length = static_cast<std::uint32_t>(draw_between(world_.prng, 16, length_max));
          (void)writer.send(below(16) == 0 ? kOfBystander : types_[below(types)], length,
                            Priority{static_cast<std::uint8_t>(4 - below(priorities))}, world_.now);
        }
      }
      if (below(20) == 0) change_binding();
      if (below(shape_.seed % 2 == 0 ? 2'000 : 200) == 0) end_writer();
    });
  }
  void change_binding() {
    const auto [type, mode] = kChanging[below(kChanging.size())];
    Delivery& delivery = world_.receiving.delivery;
    const std::uint16_t reader = other_reader();
    if (!delivery.unbind(reader, type, mode)) (void)delivery.bind(reader, type, mode);
  }
  void end_writer() {
    Writer& writer = world_.writers[below(world_.writers.size())];
    if (gone_.insert(writer.name).second) world_.node_of(writer).detach(writer.index());
  }

  // Whatever the other readers do, and whatever waits for them.
  void expect_bystander_served() {
    for (Reader& reader : world_.readers | std::views::drop(1)) reader.every = kNever;
    std::uint64_t wanted = 0;
    const auto is_served = [&] { return world_.readers[0].by_type[kMarker.value] == wanted; };
    world_.bind(0, kMarker, BindMode::kExclusive);
    for (Writer& writer : world_.writers) {
      if (gone_.contains(writer.name)) continue;
      const Nanos end = world_.now + patience() * 10;
      while (!writer.send(kMarker, 5'000, Priority{4}, world_.now) && world_.now < end)
        world_.step();
      ++wanted;
    }
    for (const Nanos end = world_.now + patience() * 10; !is_served() && world_.now < end;) {
      world_.step();
    }
    EXPECT_TRUE(is_served());
  }

  void expect_nothing_lost() {
    // A sender that ends leaves it open which of its last messages arrive.
    const auto expect_all = [&](std::uint64_t got, MessageType type) {
      std::uint64_t sent = 0, unsure = 0;
      for (Writer& writer : world_.writers) {
        sent += writer.sent_by_type[type.value];
        if (gone_.contains(writer.name)) unsure += writer.undelivered_by_type[type.value];
      }
      EXPECT_LE(got, sent) << "type " << type.value;
      EXPECT_GE(got, sent - unsure) << "type " << type.value;
    };
    world_.run(patience());
    for (std::uint32_t at = 0; at < shape_.readers; ++at) {
      expect_all(world_.readers[at].by_type[at], MessageType{at});
    }
    std::uint64_t live = 0;
    for (Writer& writer : world_.writers) {
      if (!gone_.contains(writer.name)) live += writer.sent_by_type[kAlwaysLive.value];
    }
    for (Reader* const reader : {&world_.readers[1], &world_.readers[2]}) {
      expect_all(reader->by_type[kAlwaysShared.value], kAlwaysShared);
      EXPECT_GE(reader->by_type[kAlwaysLive.value] + reader->missed(), live) << "it was not told";
    }
  }

  void expect_silence() {
    const std::uint64_t before = world_.credit_traffic();
    world_.run(patience());
    EXPECT_EQ(world_.credit_traffic(), before);
  }

  // No credit has leaked, and idle flows give theirs up.
  void expect_all_space_usable() {
    const auto writer = std::ranges::find_if(
        world_.writers, [this](const Writer& one) { return !gone_.contains(one.name); });
    if (writer == world_.writers.end()) return;
    const std::uint16_t index = other_reader();
    Reader& reader = world_.readers[index];
    reader.hold_from = 0;
    const std::uint32_t all = shape_.arena_bytes / kLengthMax;
    for (const Nanos end = world_.now + patience() * 40;
         reader.unreleased() < all && world_.now < end; world_.step()) {
      (void)writer->send(MessageType{index}, kLengthMax, Priority{7}, world_.now);
    }
    EXPECT_GE(reader.unreleased(), all);
    EXPECT_EQ(world_.refusals(), 0U);
  }

  static constexpr MessageType kMarker{99};

  const Shape shape_;
  World world_;
  std::vector<MessageType> types_;
  std::set<std::uint32_t> gone_;  // writers
};

TEST(RandomFlows, KeepAllRules) {
#ifdef RINGROAD_SLOW_BUILD
  const SeedRange seeds = seed_range(4);
#else
  const SeedRange seeds = seed_range(40);
#endif
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    SCOPED_TRACE(testing::Message() << "RINGROAD_FIRST_SEED=" << seed << " RINGROAD_SEEDS=1");
    std::make_unique<Trial>(seed)->run();
    if (HasFailure()) return;
  }
}

// A program ends while its long message blocks a flow, and another one's short messages have
// credit.
TEST(RandomFlows, GoOnWhenTheSenderThatBlockedAFlowEnds) {
  std::make_unique<Trial>(304'720)->run();
}

}  // namespace
}  // namespace ringroad::flow_sim
