// A listener to a dataplane for tests in which that one says nothing of interest.
#pragma once

#include "control/process/dataplane_channel.h"

namespace ringroad::control {

struct QuietListener : DataplaneListener {
  void on_attached() override {}
  void on_detached() override {}
  void on_message(NodeId, std::uint32_t, std::span<const std::byte>, Nanos) override {}
  void on_packet(const host::CapturedPacket&, std::span<const std::byte>) override {}
  void on_away(const std::string&) override {}
};

}  // namespace ringroad::control
