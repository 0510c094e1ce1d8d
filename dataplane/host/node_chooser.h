// Chooses for the io lcore which node gets a message that a program sends to a service: in turn, by
// the balancing table of the node's control process.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/base/balance_table.h"
#include "dataplane/base/ids.h"
#include "dataplane/host/table_view.h"

namespace ringroad::host {

class NodeChooser {
 public:
  explicit NodeChooser(std::string file, std::size_t lanes = 1)
      : view_(std::move(file)), turns_(lanes) {}

  // The slow thread's, as often as it likes: takes control's table once it is there.
  void look(Nanos now) {
    if (now < look_at_) return;
    look_at_ = now + seconds(1);
    if (view_.table() != nullptr && !view_.has_newer_file()) return;
    // The next look tries again.
    [[maybe_unused]] const BalanceView::Opened result = view_.open();
  }

  // That lane's. One of the nodes of the mask (bit n: node n + 1), which all have a link; 0:
  // none of them shall get work.
  std::uint16_t choose(std::uint64_t among, std::size_t lane = 0) {
    auto& [nodes, cursor] = turns_[lane];
    const BalanceTable* table = view_.table();
    if (among == 0) return 0;
    // Before control has published anything, links are all that is known.
    if (table == nullptr) return static_cast<std::uint16_t>(std::countr_zero(among) + 1);
    if (table->version() != nodes.version) {
      BalanceNodes latest;
      // If control is writing all the time, the old copy serves once more.
      if (table->read(latest)) nodes = latest;
      if (cursor >= nodes.schedule_length) cursor = 0;
    }
    const std::uint64_t usable = among & nodes.usable, near = usable & nodes.near;
    return static_cast<std::uint16_t>(next_scheduled(nodes, cursor, near != 0 ? near : usable));
  }

 private:
  BalanceView view_;
  Nanos look_at_;
  struct alignas(kCacheLineBytes) Turn {
    BalanceNodes nodes;
    std::uint32_t cursor = 0;
  };
  std::vector<Turn> turns_;  // by lane
};

}  // namespace ringroad::host
