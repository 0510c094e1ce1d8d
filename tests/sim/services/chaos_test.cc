// Random paths and faults around a service. RINGROAD_SEEDS says how many seeds.
#include "tests/sim/seed_range.h"
#include "tests/sim/services/world.h"

namespace ringroad::service {
namespace {

class Chaos {
 public:
  explicit Chaos(std::uint64_t seed) : world_(seed), prng_(seed + 1) {
    if (seed % 2 == 0) {
      restart_on_paths(world_.cluster, consensus::random_path(seed),
                       consensus::short_log_of_streams());
    }
    world_.note_faults_percent = seed % 3 == 0 ? 10 : 0;
    for (Recorder*& replica : replicas_) replica = start_replica();
    for (std::size_t i = 0; i < callers_.size(); ++i) {
      for (std::size_t k = 0; k < kCommands; ++k) {
        const bool is_timer = prng_.below(50) == 0;
        commands_[i].push_back(
            is_timer ? "timer " + std::to_string(k) + " " + std::to_string(prng_.below(2000))
                     : std::to_string(i) + "." + std::to_string(k) +
                           std::string(prng_.below(40) == 0 ? prng_.below(9000) : 0, '.'));
      }
      start_caller(i);
    }
  }

  void run() {
    for (int fault = 0; fault < 12; ++fault) {
      for (std::size_t i = 0; i < callers_.size(); ++i) allow(i, (fault + 1) * kCommands / 12);
      world_.run_for(milliseconds(
          static_cast<std::int64_t>(prng_.below(2) == 0 ? prng_.below(60) : prng_.below(3000))));
      injure();
    }
    ASSERT_TRUE(world_.run_until([this] { return is_settled(); }, seconds(600))) << errors();
    check();
  }

 private:
  static constexpr std::size_t kCommands = 600;

  std::uint16_t any_node() { return consensus::kNodes[prng_.below(3)]; }
  // The last one has no name.
  static std::string name_of(std::size_t caller) {
    return caller == 2 ? "" : "gate" + std::to_string(caller);
  }
  Recorder* start_replica() { return &world_.add_replica(any_node(), {.snapshot_every = 250}); }
  void allow(std::size_t caller, std::size_t count) {
    callers_[caller]->commands.assign_range(std::span(commands_[caller]).first(count));
  }
  void start_caller(std::size_t i) {
    Caller* const earlier = callers_[i];
    callers_[i] = &world_.add_caller(any_node(), name_of(i), 1U << prng_.below(10) | 8U);
    callers_[i]->per_step = 1 + prng_.below(4);
    runs_[i].push_back(callers_[i]);
    if (earlier == nullptr) return;
    earlier->is_halted = true;
    allow(i, earlier->commands.size());
  }

  void injure() {
    consensus::StreamCluster& cluster = world_.cluster;
    const std::uint16_t node = any_node();
    const Nanos outage = milliseconds(static_cast<std::int64_t>(prng_.below(5000)));
    Recorder*& replica = replicas_[prng_.below(3)];
    switch (prng_.below(7)) {
      case 0:
        cluster.kill(node);
        world_.run_for(outage);
        return cluster.start(node);
      case 1:
        for (const auto one : consensus::kNodes)
          cluster.cut_power(one, raft::durable::Unflushed::kSome);
        for (Recorder*& one : replicas_) std::exchange(one, start_replica())->is_halted = true;
        world_.run_for(outage);
        for (const auto one : consensus::kNodes) cluster.start(one);
        return;
      case 2:
        cluster.isolate(node);
        world_.run_for(outage);
        return cluster.heal();
      case 3:
        replica->is_halted = true;
        world_.run_for(outage);
        replica->is_halted = false;
        return;
      case 4:
        return start_caller(prng_.below(2));
      default:
        std::exchange(replica, start_replica())->is_halted = true;
    }
  }

  bool is_settled() {
    const State& state = replicas_[0]->replica.state();
    return std::ranges::all_of(callers_, &Caller::is_done) && state.timers.next() == kNever &&
           world_.status().events == state.events && world_.stream().first > 1 &&
           std::ranges::all_of(replicas_, [this](const Recorder* one) {
             return one->replica.state().position == world_.stream().last;
           });
  }

  std::string errors() {
    std::string text;
    for (const Caller* const one : callers_)
      text += std::to_string(one->last_reply) + one->error_text() + "; ";
    for (const Recorder* const one : replicas_)
      text += std::to_string(one->replica.state().position) + one->error_text() + "; ";
    return text + "log " + std::to_string(world_.stream().first) + " to " +
           std::to_string(world_.stream().last);
  }

  void check() {
    for (const Recorder* const replica : replicas_) {
      EXPECT_EQ(replica->error_text(), "");
      EXPECT_TRUE(replica->lines == replicas_[0]->lines);
    }
    EXPECT_FALSE(world_.status().has_difference());
    for (std::size_t i = 0; i < callers_.size(); ++i) {
      std::vector<std::string> applied, expected;
      for (const Recorder::Line& line : replicas_[0]->lines) {
        if (line.text.starts_with(name_of(i) + "#")) applied.push_back(line.text);
      }
      std::set<std::uint64_t> answered;
      for (const Caller* const run : runs_[i]) {
        for (const auto& [number, reply] : run->replies) {
          EXPECT_EQ(reply, commands_[i].at(number - 1));
          answered.insert(number);
        }
      }
      for (const std::string& command : commands_[i])
        expected.push_back(name_of(i) + "#" + std::to_string(expected.size() + 1) + " " +
                           command.substr(0, 40));
      EXPECT_EQ(applied, expected);
      EXPECT_EQ(answered.size(), kCommands);
    }
    world_.cluster.run_for(seconds(5));
    for (const char* const topic : {"odd", "even"})
      EXPECT_EQ(world_.events(topic), World::events_of(*replicas_[0], topic));
  }

  World world_;
  Prng prng_;
  std::array<Recorder*, 3> replicas_{};
  std::array<Caller*, 3> callers_{};
  std::array<std::vector<Caller*>, 3> runs_;
  std::array<std::vector<std::string>, 3> commands_;
};

TEST(ServiceChaos, EachCommandIsAppliedAnsweredAndPublishedOnceAndInOrder) {
  const auto [first, count] = seed_range(6);
  for (std::uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Chaos(seed).run();
  }
}

}  // namespace
}  // namespace ringroad::service
