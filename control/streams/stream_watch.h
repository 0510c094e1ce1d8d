// Keeps the figures of the cluster's streams fresh. They come from a copy of this node's list of
// streams (stream_copy.h), so they cost the other nodes nothing.
//
// Rates and ages need a sample at intervals. It takes one each second, and more seldom where
// streams are many. While there is no stream, it does so only after something was written, and at
// most every 5 seconds.
//
// One event loop's.
#pragma once

#include <cstdint>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "control/registry/registry_link.h"
#include "control/streams/stream_copy.h"
#include "control/streams/stream_table.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::control {

class StreamWatch {
 public:
  // Both outlive it. It outlives its coroutine, which ends when the link stops.
  StreamWatch(asio::io_context& loop, RegistryLink& link) : loop_(loop), link_(link) {}

  // Once a second. `consensus` is null while the dataplane does not run.
  void tick(const ConsensusCounts* consensus, Nanos now);

  // Without streams while this node does not know them: it has no leader, or stays behind.
  const StreamFigures& figures() const { return figures_; }

 private:
  asio::awaitable<void> look(std::uint64_t applied, Nanos now);

  asio::io_context& loop_;
  RegistryLink& link_;
  StreamCopy copy_{link_};
  StreamTable table_;
  StreamFigures figures_;
  Nanos next_look_;
  std::uint64_t empty_at_ = 0;  // the applied index at which there was no stream
  bool is_current_ = false, is_looking_ = false;
};

}  // namespace ringroad::control
