// The live page's data as one JSON object: results of RPC methods that only read, and the latest
// lines of the log. It is made once a second while somebody reads it, and else never.
//
//   cluster, node, links, partitions, balance   results of cluster.status, node.status, link.list,
//                                               cluster.partitions and lb.status
//   raft      the result of raft.status, up to 5 seconds old; null without consensus
//   streams   their `count`, and the `listed` ones (stream_figures.h)
//   events    the log's lines: time in seconds since 1970, level, message, fields
//
// Users without a right to the control socket get figures and names, as in /metrics: `events` is
// null, and texts of problems, paths and addresses are left out.
//
// One event loop's.
#pragma once

#include <memory>
#include <string>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "control/base/log.h"
#include "control/rpc/server.h"
#include "control/streams/stream_figures.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

class PageAnswers {
 public:
  // All outlive it.
  PageAnswers(asio::io_context& loop, RpcHandler& methods, const StreamFigures& streams,
              const Log& log);

  // Once a second.
  void tick();
  void stop();

  // Empty: nobody had asked lately; ask again in a second.
  std::string latest(bool may_see_all);

 private:
  asio::awaitable<void> make();
  asio::awaitable<void> look_at_raft();
  asio::awaitable<nlohmann::json> ask(std::string method);

  asio::io_context& loop_;
  RpcHandler& methods_;
  const StreamFigures& streams_;
  const Log& log_;
  const std::shared_ptr<RpcClient> self_;
  nlohmann::json raft_;
  int ticks_until_raft_ = 0;
  bool is_asking_raft_ = false;
  bool is_busy_ = false;
  bool is_stopping_ = false;
  int ticks_wanted_ = 0;  // so many more, unless somebody asks again
  std::string text_, public_text_;
};

}  // namespace ringroad::control
