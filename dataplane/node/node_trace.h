// A trace of a node's messages, for its control process: gathers the times that MessageTrace is
// told, and hands over a TraceRecord for each message of which one end is complete. Reads the clock
// only for what is traced.
//
// Owned by the io lcore; nothing is allocated after construction. A trace ends with the control
// process that asked for it, and in any case with its time. It covers the links of this lcore: with
// several io lcores, those that have the further lanes are not traced.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/trace_record.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/host/control_channel.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/node/node.h"

namespace ringroad {

class NodeTrace final : public MessageTrace {
 public:
  // Outlived by the node.
  explicit NodeTrace(Node& node) : node_(node), sendings_(kSendings) {}

  // In place of the one under way. The channel is used until end().
  void begin(const host::TraceParameters& parameters, host::ControlChannel& channel, Nanos now);
  void end();
  // Ten times a second: ends it when its time is over, and takes in what came since.
  void update(Nanos now);

  void on_taken(const std::byte* payload, std::uint64_t stamp, Nanos now) override;
  void on_packed(const Frame& frame, const OutboundMessage& message) override;
  void on_closed() override;
  void on_arrived() override;
  void on_opened(const Frame& frame, Priority priority, std::uint64_t sequence) override;
  void on_write(std::uint16_t owner, std::uint64_t token, const InboundMessage& message) override;
  void on_written(std::uint16_t owner, std::uint64_t token, Nanos flush) override;
  void on_published() override;

 private:
  // As many as one program can have under way. The place follows from the payload's address, and of
  // two messages that share one, the later is traced.
  static constexpr unsigned kSendingBits = 12;
  static constexpr std::size_t kSendings = std::size_t{1} << kSendingBits;
  static constexpr std::size_t kArrivals = 64;
  // Between two calls of update(). Control processes have other things to read, too.
  static constexpr std::uint32_t kRecordsMost = 500;

  struct Sending {  // a program's message
    const std::byte* payload = nullptr;
    Nanos called, committed, taken;
  };
  struct Arrival {  // not delivered yet
    TraceRecord record;
    std::uint64_t sequence = 0;
  };
  struct Write {
    enum class State : std::uint8_t { kNone, kAsked, kAnswered };
    State state = State::kNone;
    std::uint16_t owner = 0;
    std::uint64_t token = 0;
    TraceRecord record;
  };

  Sending& place_of(const std::byte* payload);
  const Sending* find(const std::byte* payload);
  bool is_delivered(const Arrival& arrival) const;
  void hand_over(const TraceRecord& record);

  Node& node_;
  host::ControlChannel* channel_ = nullptr;  // null: nothing is traced
  host::TraceParameters parameters_{};
  Nanos begun_, end_;
  std::uint32_t records_left_ = 0;
  std::vector<Sending> sendings_;
  TraceRecord sent_;  // of the frame that is being closed; kNone: it is not traced
  Nanos arrived_;     // the frame that is being opened
  std::array<Arrival, kArrivals> arrivals_;
  std::size_t arrival_count_ = 0;
  Write write_;  // one at a time
};

}  // namespace ringroad
