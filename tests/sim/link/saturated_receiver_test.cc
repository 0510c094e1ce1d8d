// Senders on other nodes and on its own send one program more than it reads. The more urgent ones
// go first, and those of one priority get equal shares. The program checks the order of each.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <tuple>
#include <vector>

#include "tests/sim/link/receiver_world.h"

namespace ringroad::receiver_sim {
namespace {

// Microseconds that the program needs for a message.
#ifdef RINGROAD_SLOW_BUILD
constexpr std::array kPaces{20};
#else
constexpr std::array kPaces{20, 100, 400};
#endif
constexpr std::uint32_t kSlots = 512;
constexpr std::uint32_t kSlotBytes = 4'096;  // as in a default arena

// A lone program's messages wait in the links. With a second program they are returned.
enum class Company : std::uint8_t { kAlone, kBesideAnother, kSharingItsType };

struct Source {
  bool is_local = false;
  std::uint32_t bytes = 64;
  Priority priority{4};
  std::uint32_t one_in = 0;  // it sends a message for so many that are read; 0: all that it can
};

class Saturation {
 public:
  Saturation(Company company, Nanos every, const std::vector<Source>& sources)
      : world_(1, shape_of(company, sources)) {
    if (company == Company::kSharingItsType) {
      type_ = MessageType{1'000};
      world_.receivers.bind({0, 1}, type_, BindMode::kShared);
    }
    for (auto& program : world_.receivers.programs) {
      program.room = kSlots;
      program.arena.emplace(kSlots * kSlotBytes);
      program.every = every;
    }
    std::uint32_t remote = 0, local = 100;
    for (const Source& source : sources) {
      states_.push_back({source, source.is_local ? local++ : remote++});
    }
    world_.send_locally = [this] {
      for (State& state : states_) {
        while (is_due(state) && send(state)) ++state.sent;
      }
    };
  }

  // What each source gets through while the program reads so many messages.
  std::vector<std::uint64_t> run(std::uint64_t messages) {
    reader().received_by_sender.clear();
    const std::uint64_t end = reader().taken + messages;
    const Nanos deadline =
        world_.now + reader().every * static_cast<std::int64_t>(messages) * 5 / 4;
    while (reader().taken < end && world_.now < deadline) world_.step();
    EXPECT_GE(reader().taken, end) << "the program had to wait for messages";
    std::vector<std::uint64_t> counts(states_.size());
    std::ranges::transform(states_, counts.begin(), [this](const State& state) {
      return reader().received_by_sender[state.name];
    });
    return counts;
  }

 private:
  struct State {
    Source source;
    std::uint32_t name = 0, sent = 0;
  };

  static Shape shape_of(Company company, const std::vector<Source>& sources) {
    Shape shape{.senders_each = 1, .programs = company == Company::kAlone ? 1u : 2u};
    for (const Source& source : sources) {
      if (!source.is_local) shape.message_bytes_by_node.push_back(source.bytes);
    }
    shape.nodes = static_cast<std::uint16_t>(shape.message_bytes_by_node.size());
    return shape;
  }
  ReceivingPrograms::Program& reader() { return world_.receivers.programs[0]; }
  bool is_due(const State& state) {
    return std::uint64_t{state.sent} * state.source.one_in <= reader().taken;
  }
  bool send(const State& state) {
    const Source& source = state.source;
    if (!source.is_local) {
      SendingProgram& sender = *world_.senders[state.name];
      const bool has_quota = (sender.sent - sender.delivered) * source.bytes < (1 << 20);
      return has_quota && sender.send(source.priority, type_, world_.now);
    }
    const Payload payload{state.name, source.priority.value, state.sent + 1, 0};
    std::memcpy(bytes_.data(), &payload, sizeof payload);
    return world_.receivers.delivery->send({.to = kReceiving,
                                            .type = type_,
                                            .priority = source.priority,
                                            .owner = static_cast<std::uint16_t>(state.name),
                                            .length = source.bytes,
                                            .payload = bytes_.data()}) == SendResult::kAccepted;
  }

  World world_;
  MessageType type_{0};
  std::vector<State> states_;
  std::vector<std::byte> bytes_ = std::vector<std::byte>(65'536);
};

// By the company of the program, and its pace.
class SaturatedReceiver : public testing::TestWithParam<std::tuple<Company, int>> {
 protected:
  static std::vector<std::uint64_t> run(const std::vector<Source>& sources,
                                        std::uint64_t messages) {
    Saturation saturation(std::get<0>(GetParam()), microseconds(std::get<1>(GetParam())), sources);
    (void)saturation.run(messages / 2);
    return saturation.run(messages);
  }
  // A share is counted in slots or in bytes, whichever a message takes more of.
  static void expect_equal_shares(const std::vector<Source>& sources, std::uint64_t messages) {
    std::vector<std::uint64_t> shares = run(sources, messages);
    const std::string counts = testing::PrintToString(shares);
    for (std::size_t i = 0; i < shares.size(); ++i) {
      shares[i] *= std::max(sources[i].bytes, kSlotBytes);
    }
    EXPECT_GE(std::ranges::min(shares) * 3, std::ranges::max(shares) * 2) << counts;
  }
};

TEST_P(SaturatedReceiver, GivesFloodsEqualShares) {
  for (const auto& [remote, local] : {std::pair{3, 0}, {0, 3}, {1, 1}, {6, 2}}) {
    SCOPED_TRACE(testing::Message() << remote << " remote, " << local << " local");
    std::vector<Source> sources(remote);
    sources.insert(sources.end(), local, {.is_local = true});
    expect_equal_shares(sources, 6'000);
  }
}

TEST_P(SaturatedReceiver, GivesFloodsOfDifferentSizesEqualShares) {
  for (const std::uint32_t small : {64u, 5'000u}) {
    for (const bool is_large_local : {false, true}) {
      SCOPED_TRACE(testing::Message() << small << " B; large local: " << is_large_local);
      expect_equal_shares({{.is_local = !is_large_local, .bytes = small},
                           {.bytes = small},
                           {.is_local = is_large_local, .bytes = 60'000}},
                          4'000);
    }
  }
}

TEST_P(SaturatedReceiver, TakesAllOfALightSenderOfAnySizeBesideFloods) {
  for (const std::uint32_t bytes : {64u, 16'000u, 60'000u}) {
    for (const Priority priority : {Priority{1}, Priority{4}}) {
      for (const bool is_local : {false, true}) {
        SCOPED_TRACE(testing::Message()
                     << bytes << " B at " << int{priority.value} << "; local: " << is_local);
        const auto counts = run({{.is_local = true, .bytes = 5'000},
                                 {.bytes = 5'000},
                                 {is_local, bytes, priority, 100}},
                                2'000);
        EXPECT_GE(counts[2], 17u) << "of 20";
      }
    }
  }
}

TEST_P(SaturatedReceiver, ServesAnUrgentFloodFirst) {
  for (const bool is_local : {false, true}) {
    const auto counts = run({{.is_local = true}, {}, {is_local, 64, Priority{2}}}, 4'000);
    EXPECT_GE(counts[2], 3'600u) << testing::PrintToString(counts) << "; local: " << is_local;
  }
}

INSTANTIATE_TEST_SUITE_P(Readers, SaturatedReceiver,
                         testing::Combine(testing::Values(Company::kAlone, Company::kBesideAnother,
                                                          Company::kSharingItsType),
                                          testing::ValuesIn(kPaces)));

}  // namespace
}  // namespace ringroad::receiver_sim
