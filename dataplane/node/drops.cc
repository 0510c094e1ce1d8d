#include "dataplane/node/drops.h"

#include "dataplane/core/frame.h"
#include "dataplane/net/stack.h"

namespace ringroad {

std::vector<Drop> drops_of(const PortStatistics& port) {
  return {
      {DropLayer::kPort, "received too long", port.received_too_long, true},
      {DropLayer::kPort, "received malformed", port.received_malformed, true},
      {DropLayer::kPort, "sent too long", port.send_too_long, true},
  };
}

std::vector<Drop> drops_of(const NodeReport& report) {
  std::vector<Drop> drops = drops_of(report.sum_of_ports());
  for (std::size_t i = 1; i < std::size(report.stack.drops); ++i) {
    const auto reason = static_cast<DropReason>(i);
    drops.push_back(
        {DropLayer::kStack, drop_reason_name(reason), report.stack.drops[i], is_malformed(reason)});
  }
  for (std::size_t i = 1; i < std::size(report.node.frame_errors); ++i) {
    const auto error = static_cast<FrameError>(i);
    // Networks repeat frames, and a new session still gets frames of the last one.
    const bool is_alarming = error != FrameError::kSession && error != FrameError::kDuplicate;
    drops.push_back(
        {DropLayer::kFrame, frame_error_name(error), report.node.frame_errors[i], is_alarming});
  }
  drops.push_back({DropLayer::kMessage, "no receiver", report.node.messages_no_receiver, false});
  drops.push_back({DropLayer::kDelivery, "slow subscriber", report.node.messages_missed, false});
  return drops;
}

const char* layer_name(DropLayer layer) {
  switch (layer) {
    case DropLayer::kPort:
      return "port";
    case DropLayer::kStack:
      return "stack";
    case DropLayer::kFrame:
      return "frame";
    case DropLayer::kMessage:
      return "message";
    case DropLayer::kDelivery:
      return "delivery";
  }
  return "";
}

}  // namespace ringroad
