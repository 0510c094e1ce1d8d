// Traces of messages: one client asks, the node's io lcore notes the times of one in so many
// messages, and so does each peer that they go to. The control processes there send their halves
// (core/trace_message.h), and the client gets the times of each message.
//
// A node takes part in one trace at a time, its own or a peer's. A trace ends with its number of
// messages, its time, its client, or the dataplane. The dataplanes end it by themselves, too. A
// peer's trace gives way to another one after some seconds (core/trace_turn.h).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/core/trace_book.h"
#include "control/core/trace_message.h"
#include "control/core/trace_turn.h"
#include "control/process/dataplane_channel.h"
#include "control/rpc/server.h"
#include "control/state/node_model.h"

namespace ringroad::control {

struct TraceRequest {
  NodeId peer = kBroadcast;  // all that are linked
  std::uint32_t every = 0;   // 0: so that some hundreds a second are traced
  std::size_t messages_max = 1'000;
  Nanos time_max = seconds(2);
};

class Trace {
 public:
  // All outlive it.
  Trace(asio::io_context& loop, DataplaneChannel& channel, const NodeModel& state);

  // Its result, or why not: conflict, unreachable, timed out.
  asio::awaitable<RpcResult> run(TraceRequest request, std::shared_ptr<RpcClient> client);

  // A TraceRecord of this node's dataplane.
  void on_record(std::span<const std::byte> bytes);
  // Takes a message of another node's control process.
  void on_message(NodeId from, std::span<const std::byte> bytes);
  void on_detached();
  void on_gone(const RpcClient& client);

 private:
  struct Running;
  struct Watched {  // for a peer
    NodeId asker;
    std::uint64_t trace = 0;
    std::vector<TraceRecord> records;  // to be sent
  };

  std::optional<RpcError> why_busy() const;
  bool is_watched() const;
  asio::awaitable<std::optional<RpcError>> begin(Running& trace);
  asio::awaitable<void> wait(Running& trace);
  void end(const Running& trace);
  void tell(NodeId peer, const TraceMessage& message);
  void answer_ask(NodeId from, const TraceMessage& message);
  void stop_watching();
  void send_records();
  void stop_dataplane();

  DataplaneChannel& channel_;
  const NodeModel& state_;
  const std::uint64_t machine_;  // whose clock this is; 0: not known
  std::uint64_t last_trace_;
  std::shared_ptr<Running> running_;
  std::optional<Watched> watched_;
  TraceTurn turn_;            // of who is watched for
  asio::steady_timer timer_;  // for send_records()
};

}  // namespace ringroad::control
