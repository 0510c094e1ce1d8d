// Chooses for the io lcore which instance gets a message that a program sends to a service: in
// turn, by the balancing table of the node's control process. Each service has its own turn on each
// lane.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/instance_table.h"
#include "dataplane/host/table_view.h"

namespace ringroad::host {

class NodeChooser {
 public:
  struct Choice {
    std::uint16_t node = 0;  // 0: no instance shall get work
    std::uint32_t type = 0;  // of the message
  };
  struct Message {
    ServiceRef service;
    std::uint64_t nodes;  // that may get it; all have a link
    std::uint32_t type;
  };

  explicit NodeChooser(std::string file, std::size_t lanes = 1)
      : view_(std::move(file)), lanes_(lanes) {}

  // The slow thread's, as often as it likes: takes control's table once it is there.
  void look(Nanos now) {
    if (now < look_at_) return;
    look_at_ = now + seconds(1);
    if (view_.table() != nullptr && !view_.has_newer_file()) return;
    // The next look tries again.
    [[maybe_unused]] const BalanceView::Opened result = view_.open();
  }

  // That lane's. Prefers instances for which has_room(choice) holds, and of these the near ones.
  template <typename HasRoom>
  Choice choose(const Message& message, std::size_t lane_index, HasRoom has_room) {
    if (message.nodes == 0) return {};
    Lane& lane = lanes_[lane_index];
    const BalanceFile* const file = view_.table();
    const auto head_of = [&](std::uint32_t group) {
      return file != nullptr && lane.read(file->services, group) &&
                     lane.copy.head.tag == message.service.tag()
                 ? &lane.copy.head
                 : nullptr;
    };
    const std::uint32_t first = message.service.group();
    // The program had another table. Its message has the type of an instance on the first node.
    if (message.service.tag() == 0 || head_of(first) == nullptr) {
      return {static_cast<std::uint16_t>(std::countr_zero(message.nodes) + 1), message.type};
    }
    Choice choice;
    const auto choose_by = [&](auto is_fit) {
      return lane.turns[first].group.choose(first, head_of, [&](std::uint32_t group) {
        choice = choose_in(lane.copy, lane.turns[group].members, message, is_fit);
        return choice.node != 0;
      });
    };
    if (!choose_by(has_room)) choose_by([](const Choice&) { return true; });
    return choice;
  }

 private:
  struct Turns {
    BalanceTurns members;
    GroupTurn group;
  };
  struct alignas(kCacheLineBytes) Lane {
    // Makes `copy` that group's. False: it cannot be read.
    bool read(const InstanceTable& table, std::uint32_t group) {
      const std::uint64_t latest = table.version(group);
      const bool is_same = &table == copied_table && group == copied_group;
      if (is_same && latest == copied_version) return true;
      GroupRoutes routes;
      // If control is writing all the time, the old copy serves once more.
      if (!table.read(group, routes)) return is_same;
      copy = routes;
      copied_table = &table;
      copied_group = group;
      copied_version = latest;
      return true;
    }

    const InstanceTable* copied_table = nullptr;
    std::uint32_t copied_group = 0;
    std::uint64_t copied_version = 0;
    GroupRoutes copy;
    std::vector<Turns> turns = std::vector<Turns>(kGroupsMax);
  };

  template <typename IsFit>
  static Choice choose_in(const GroupRoutes& group, BalanceTurns& turns, const Message& message,
                          IsFit is_fit) {
    const auto& [head, routes] = group;
    std::uint64_t left = head.members_on(routes.usable, message.nodes);
    std::uint64_t spill = turns.spills(routes) ? routes.spill : 0;
    for (;;) {
      spill &= left;
      const std::uint64_t near = left & routes.near;
      const std::uint32_t id = turns.next(routes,
                                          spill != 0  ? spill
                                          : near != 0 ? near
                                                      : left,
                                          spill != 0 || near == 0);
      if (id == 0) return {};
      const Choice choice{static_cast<std::uint16_t>(head.node_of(id - 1)),
                          head.type_for(id - 1, message.type)};
      if (is_fit(choice)) return choice;
      left &= ~balance_bit(id - 1);
    }
  }

  BalanceView view_;
  Nanos look_at_;
  std::vector<Lane> lanes_;
};

}  // namespace ringroad::host
