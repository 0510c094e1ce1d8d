// Clients of the replicated state. Each has one request under way at most. After a refusal or a
// timeout it repeats the request at another node under the same number, so that a write takes
// effect once. Sometimes a client gives up; the request may then still take effect.
//
// A History records every request and reply. The World checks it at the end of the run.
#pragma once

#include <array>
#include <vector>

#include "tests/sim/consensus/request.h"
#include "tests/sim/consensus/scenario.h"
#include "tests/sim/consensus/scheduler.h"
#include "tests/sim/history/history.h"

namespace ringroad::raft::sim {

class World;

class Clients {
 public:
  Clients(World& world, Prng prng);

  void start();
  void on_reply(const Reply& reply);
  // One more client writes kRestoredKeys keys in a row, as after the loss of a registry. Does
  // nothing while it is at it.
  void restore();
  // Each writer needs about `times` as long for a write from now on.
  void slow_writers(std::uint32_t times, Nanos between_commits);
  // Each client completes its request and one more write, then rests.
  void close();
  bool are_resting() const;

  const ::ringroad::sim::History& history() const { return history_; }
  std::uint64_t completed() const { return completed_; }
  std::uint64_t written() const { return written_; }  // by those that only write

 private:
  static constexpr std::uint32_t kNoEnd = ~0u;
  static constexpr std::uint32_t kRestoredKeys = 150;
  struct Client {
    std::uint32_t id = 0;
    std::uint64_t operation = 0;  // 0: none under way
    ::ringroad::sim::OperationId recorded;
    Command command;
    std::uint64_t sequence = 0;
    std::uint32_t attempt = 0;
    NodeId favourite = kNoNode;  // replied last
    std::array<std::uint64_t, kKeysMax> last_known{};
    std::uint32_t left = kNoEnd;  // requests until it rests
    // Of Scenario::load, and the one that restores: it only writes, to keys of its own.
    std::uint32_t own_keys = 0;
    std::uint32_t value_bytes_max = 0;
    std::uint32_t think_us_max = 0;

    bool only_writes() const { return own_keys > 0; }
    bool is_resting = false;
  };

  void think(Client& client);
  void begin(Client& client);
  void attempt(Client& client);
  void take_reply(const Reply& reply);
  Command draw_command(Client& client);
  Command next_write(Client& client);

  World& world_;
  const Scenario& scenario_;
  Scheduler& scheduler_;
  Prng prng_;
  std::vector<Client> clients_;
  ::ringroad::sim::History history_;
  std::uint64_t last_operation_ = 0;
  std::uint64_t completed_ = 0, written_ = 0;
  bool is_closing_ = false;
};

}  // namespace ringroad::raft::sim
