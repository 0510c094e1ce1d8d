// The io lcore's side of the control process. It applies control's commands to the node, and passes
// on messages of other control processes. It writes the node's counters into the shared segment ten
// times a second. It answers echo requests without control, too.
//
// Owned by the io lcore; nothing is allocated after construction. The slow thread gives and takes
// the channel, and adds and removes the peers that control asks for (node_changes.h).
//
// Invariant: each command is answered by one event with its request, unless control has gone; an
// answer never reaches another attachment than the one that asked. Invariant: the events' ring has
// room for the answers of all commands taken. A command without such room stays in its ring. When
// that ring is full, control cannot post another command, and learns so at once.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "dataplane/core/endpoint.h"
#include "dataplane/host/control_channel.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/lanes/lanes.h"
#include "dataplane/node/node_trace.h"

namespace ringroad {

class ControlEndpoint final : public Endpoint,
                              public PacketTap,
                              public DatagramSink,
                              public UnknownSourceSink {
 public:
  // They outlive it. Attaches itself to the node of lane 0 as its system endpoint.
  explicit ControlEndpoint(Lanes& lanes);

  void attach(host::ControlChannel& channel);
  void detach();

  // A peer that control wants to come or to go. No strings: the io lcore copies it.
  struct PeerChange {
    NodeId peer;
    bool is_removal = false;
    host::PeerParameters where = {};  // of a new one

    PeerConfig config() const;
  };
  bool has_peer_change() const { return peer_commands_waiting_ != 0 && peer_change(); }
  // One that is due: a removal waits for its link's goodbye. It stays until it is finished.
  std::optional<PeerChange> peer_change() const;
  void finish_peer_change(NodeId peer, host::ControlResult result);

  DeliverResult on_message(const InboundMessage& message) override;
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override;
  void on_handshake(NodeId peer, std::span<const std::byte> bytes) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override;
  bool arm() override;
  void disarm() override;
  Nanos next_deadline() const override;

  void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) override;
  void on_missed(std::uint64_t packets) override {
    if (channel_ != nullptr) channel_->count_missed(packets);
  }
  void on_datagram(const IpAddress& from, std::uint16_t port,
                   std::span<const std::byte> bytes) override;
  void on_unknown_source(NodeId named, const IpAddress& from, std::uint16_t port,
                         std::span<const std::byte> frame) override;

 private:
  // An echo's payload begins with the asker's own number, which comes back unchanged.
  static constexpr std::size_t kEchoHeader = sizeof(std::uint64_t);
  static constexpr std::size_t kBufferBytes = host::kControlPayloadMax + kEchoHeader;
  // Limits of control's messages under way, and of our echo replies under way. Apart, so that peers
  // that ask much do not keep control from sending.
  static constexpr std::size_t kSends = 128;
  static constexpr std::size_t kReplies = 32;
  static constexpr std::uint32_t kCommandBurst = 16;

  // A message that this endpoint has sent, and the answer that its outcome needs.
  struct Slot {
    enum class Use : std::uint8_t { kFree, kSend, kPing, kReply };
    Use use = Use::kFree;
    bool is_sent = false;      // its payload is the link's until the outcome
    bool is_replied = false;   // kPing: in this pass
    bool is_answered = false;  // kPing: control knows, or does not wait any more
    NodeId peer;
    std::uint32_t generation = 0;
    std::uint32_t attachment = 0;  // of the control process that asked
    std::uint32_t length = 0;
    std::uint64_t request = 0;
    Nanos started;
    std::array<std::byte, kBufferBytes> payload;
  };

  DeliverResult hand_over(const InboundMessage& message);
  // Whether control may get one more event that is no answer, and leaves room for `others`.
  bool has_room_beside(std::uint32_t others);
  // Whether one more answer would have room.
  bool may_take() const;
  std::uint32_t take_commands(Nanos now, Sender& sender);
  void apply(const host::ControlCommand& command, Nanos now, Sender& sender);
  host::ControlResult apply_setting(const host::ControlCommand& command, Nanos now);
  host::ControlResult send_datagram(const host::ControlCommand& command);
  host::ControlResult install_secret(const host::ControlCommand& command, Nanos now);
  void ask_for_secrets(Sender& sender);
  void start_message(const host::ControlCommand& command, Nanos now, Sender& sender);
  host::ControlResult start_adding(const host::ControlCommand& command);
  host::ControlResult start_removing(const host::ControlCommand& command, Nanos now);
  void keep_peer_command(const host::ControlCommand& command, const PeerChange& change,
                         Nanos deadline);
  std::uint32_t send_replies(Sender& sender);
  std::uint32_t finish_pings(Nanos now);
  void answer(Slot& slot, host::ControlResult result, std::uint64_t value = 0);
  SendResult send(Slot& slot, std::uint32_t type, Sender& sender);
  Slot* free_slot(std::size_t first, std::size_t count);
  std::size_t slots_of(NodeId peer, std::size_t first, std::size_t count) const;
  void release(Slot& slot);
  DeliverResult on_echo_request(const InboundMessage& message);
  void on_echo_reply(const InboundMessage& message);
  void finish(const Slot& slot, host::ControlResult result, std::uint64_t value = 0);
  void post_result(std::uint64_t request, std::uint32_t attachment, NodeId node,
                   host::ControlResult result, std::uint64_t value = 0, bool may_wait = false);
  std::uint64_t token_of(const Slot& slot) const;
  Slot* slot_of(std::uint64_t token);

  Lanes& lanes_;
  Node& node_;
  host::ControlChannel* channel_ = nullptr;
  std::uint32_t attachment_ = 0;  // counts them
  std::uint32_t owed_ = 0;        // commands of this attachment, taken and not yet answered
  ControlStatistics statistics_;
  std::array<Slot, kSends + kReplies> slots_;
  std::size_t replies_waiting_ = 0;  // taken in, not yet accepted by their link
  std::size_t pings_waiting_ = 0;    // not yet answered
  std::size_t pings_replied_ = 0;    // of those, to be answered in this pass

  struct PeerCommand {
    PeerChange change;
    std::uint64_t request = 0;
    std::uint32_t attachment = 0;
    Nanos deadline;  // of a removal's goodbye
  };
  std::array<std::optional<PeerCommand>, kNodesMax + 1> peer_commands_;  // by node
  std::size_t peer_commands_waiting_ = 0;

  Nanos now_;
  Nanos report_time_;
  NodeReport report_;
  bool is_capturing_ = false;
  host::CaptureParameters capture_{};
  NodeTrace trace_{node_};
};

}  // namespace ringroad
