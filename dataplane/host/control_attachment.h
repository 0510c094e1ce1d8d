// Control's half of the channel to its dataplane. One thread's, for an event loop: nothing blocks.
//
//   auto attachment = ControlAttachment::connect(config.host.socket);   // or try again later
//   wait until attachment->socket() is readable, then
//   switch (attachment->greet()) { kPending: wait again; kAttached: go on; kTurnedAway: start over
//   } wait until attachment->bell() or attachment->socket() is readable; socket() readable now
//   means that the dataplane is gone: start over
//
//   attachment->clear_bell();                       // before looking, so that no ring is missed
//   while (attachment->poll_event(event)) ...
//   attachment->is_idle_after_arming()        // false: look again before waiting
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/rights.h"
#include "dataplane/host/control_channel.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/host/shared_segment.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/card_reading.h"

namespace ringroad::host {

// Sends new /rights. The answer is there when the connection that it returns is readable.
absl::StatusOr<FileDescriptor> send_rights(const std::string& socket, const Rights& rights);
bool has_confirmed_rights(int connection);

class ControlAttachment {
 public:
  enum class Greeting : std::uint8_t { kPending, kAttached, kTurnedAway };

  // Connects and says hello. Unavailable when no dataplane listens there.
  static absl::StatusOr<std::unique_ptr<ControlAttachment>> connect(const std::string& socket);

  int socket() const { return socket_.get(); }
  int bell() const { return bell_.get(); }
  // Reads the dataplane's offer. Turned away: it hung up, another control process is attached, or
  // it is of another build; refusal() says which.
  Greeting greet();
  const std::string& refusal() const { return refusal_; }
  // False when the dataplane has hung up.
  bool is_alive() const;

  // From the offer.
  NodeId node() const { return node_; }
  std::uint32_t dataplane_process() const { return process_; }
  // The configuration that the dataplane was started with, as text; empty if it does not say.
  std::string started_config() const;
  // Its kernels: "avx512"; empty if it does not say.
  std::string kernels() const;

  // False when the ring is full: the io lcore is busy or stuck.
  [[nodiscard]] bool post_command(const ControlCommand& command);
  // The two halves of that, for many commands at once.
  [[nodiscard]] bool queue_command(const ControlCommand& command);
  void ring();
  [[nodiscard]] bool poll_event(ControlEvent& event);
  // The latest counters. False when there are none yet.
  [[nodiscard]] bool read_report(NodeReport& out) const;
  [[nodiscard]] bool read_applications(ApplicationsReport& out) const;
  [[nodiscard]] bool read_cards(std::vector<CardReading>& out) const;

  // The next captured packet, if there is one; its bytes live until the next call.
  [[nodiscard]] bool poll_packet(CapturedPacket& packet, std::span<const std::byte>& bytes);
  std::uint64_t packets_dropped() const;

  void clear_bell();
  // `dozes`: the caller looks again soon, so records of gossip and results of kSend need no bell.
  bool is_idle_after_arming(bool dozes = false);

 private:
  ControlAttachment() = default;
  Greeting turned_away(std::string_view why) {
    refusal_ = why;
    return Greeting::kTurnedAway;
  }
  ControlSegment& shared() const;

  FileDescriptor socket_, bell_, ringer_;
  SharedSegment segment_;
  rte_ring* commands_ = nullptr;
  rte_ring* events_ = nullptr;
  NodeId node_;
  std::uint32_t process_ = 0;
  std::string refusal_;
  std::unique_ptr<std::byte[]> packet_;
};

}  // namespace ringroad::host
