#include "dataplane/lanes/lane_nodes.h"

#include "dataplane/base/check.h"

namespace ringroad {

absl::StatusOr<std::unique_ptr<LaneNodes>> LaneNodes::create(const NodeConfig& config,
                                                             std::span<Port* const> ports,
                                                             std::span<Loop* const> loops,
                                                             const QueuePools& pools,
                                                             std::uint64_t seed, Nanos now) {
  RR_CHECK(loops.size() == config.lanes());
  auto all = std::make_unique<LaneNodes>();
  all->loops_.assign(loops.begin(), loops.end());
  for (std::size_t i = 0; loops.size() > 1 && i < ports.size(); ++i) {
    all->splits_.push_back(
        std::make_unique<SplitPort>(*ports[i], config.local_node.bind_port, loops));
  }
  for (std::size_t lane = 0; lane < loops.size(); ++lane) {
    const auto port = [&](std::size_t i) -> Port& {
      return all->splits_.empty() ? *ports[i] : all->splits_[i]->lane(lane);
    };
    Node& node = *all->nodes_.emplace_back(std::make_unique<Node>(
        config, port(0), pools.of(lane), seed + lane, now, static_cast<std::uint8_t>(lane)));
    if (ports.size() > 1) {
      if (auto status = node.add_port(port(1)); !status.ok()) return status;
    }
    if (lane == 0) {
      all->lanes_ = std::make_unique<Lanes>(node, *loops[0]);
    } else {
      all->lanes_->add(node, *loops[lane]);
    }
  }
  return all;
}

absl::Status LaneNodes::join() {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    if (auto status = loops_[i]->add(*nodes_[i]); !status.ok()) return status;
    if (Pollable* const second = nodes_[i]->second_port()) {
      if (auto status = loops_[i]->add(*second); !status.ok()) return status;
    }
    if (nodes_.size() == 1) break;
    if (auto status = loops_[i]->add(lanes_->lane(i)); !status.ok()) return status;
  }
  return absl::OkStatus();
}

void LaneNodes::leave() {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    if (Pollable* const second = nodes_[i]->second_port()) loops_[i]->remove(*second);
    loops_[i]->remove(*nodes_[i]);
    loops_[i]->remove(lanes_->lane(i));
  }
}

}  // namespace ringroad
