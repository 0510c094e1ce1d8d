// A node with several lanes, and three busy programs. Its loops run on threads, or the test makes
// their passes.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <vector>

#include "dataplane/lanes/lane_nodes.h"
#include "tests/pmd/node/busy_program.h"
#include "tests/pmd/node/node_pair.h"

namespace ringroad {

inline NodeConfig lanes_config(std::uint16_t self, std::uint32_t lanes) {
  NodeConfig config = node_config(self, self == 1 ? 2 : 1);
  config.cpu.io_lcores = lanes;
  config.limits.held_frames = 128;
  return config;
}

struct LaneHost {
  static constexpr std::uint16_t kPrograms = 3;
  static MessageType type_of(std::uint16_t program) { return MessageType{100u + program}; }

  LaneHost(const NodeConfig& config, const std::vector<Port*>& ports, rte_mempool* pool,
           std::uint64_t seed, Nanos now)
      : peer(config.cluster_nodes.front().node_id) {
    std::vector<Loop*> all;
    while (loops.size() < config.lanes()) all.push_back(&loops.emplace_back(Loop::Options{}));
    nodes = *LaneNodes::create(config, ports, all, pool, seed, now);
    for (std::uint16_t i = 0; i < kPrograms; ++i)
      attach(i, programs.emplace_back(peer, i, type_of(i)));
  }
  std::size_t home_of(std::size_t index) const { return (index + 1) % loops.size(); }
  void attach(std::uint16_t index, Endpoint& program) {
    lanes().attach(index, program, home_of(index));
    EXPECT_EQ(lanes().bind(index, type_of(index), BindMode::kExclusive), BindResult::kBound);
  }
  Lanes& lanes() { return nodes->lanes(); }

  // Between two passes of its home.
  void for_each_program(const std::function<void(BusyProgram&)>& visit) {
    for (std::size_t i = 0; i < programs.size(); ++i)
      loops[home_of(i)].call([&] { visit(programs[i]); });
  }
  void set_sending(bool is_sending) {
    for_each_program([&](BusyProgram& program) { program.is_sending = is_sending; });
  }
  struct Counts {
    std::uint64_t sent = 0, received = 0, ended = 0, delivered = 0, unknown = 0;
  };
  Counts counts() {
    Counts sum;
    for_each_program([&](const BusyProgram& program) {
      sum.sent += program.sent;
      sum.received += program.received;
      sum.ended += program.ended();
      sum.delivered += program.outcomes[static_cast<std::size_t>(Outcome::kDelivered)];
      sum.unknown += program.outcomes[static_cast<std::size_t>(Outcome::kUnknown)];
    });
    return sum;
  }
  const NodeReport& report() {
    loops[0].call([&] { lanes().report(*last_report); });
    return *last_report;
  }
  int lanes_up() { return report().links[0].lanes; }

  NodeId peer;
  std::deque<Loop> loops;
  std::deque<BusyProgram> programs;
  std::unique_ptr<LaneNodes> nodes;
  std::unique_ptr<NodeReport> last_report = std::make_unique<NodeReport>();
};

}  // namespace ringroad
