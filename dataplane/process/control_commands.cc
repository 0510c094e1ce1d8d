// Carries out the commands of the control process. Each command is answered: at once, with the
// message it sends, or when a peer has come or gone. Runs on the io lcore, which allocates nothing:
// links are made and destroyed elsewhere (node_changes.h). A value out of range changes nothing.
#include <algorithm>
#include <cstring>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "dataplane/base/wipe.h"
#include "dataplane/loop/loop.h"
#include "dataplane/process/control_endpoint.h"

namespace ringroad {
namespace {

using host::ControlCommand;
using host::ControlCommandKind;
using host::ControlResult;

// How long a removed peer's link may take to say goodbye.
constexpr Nanos kGoodbye = milliseconds(50);
constexpr std::uint64_t kDeadAfterMsMin = 50, kDeadAfterMsMax = 3'600'000;  // as in the schema

// A command's payload as the struct its kind says it is.
template <typename Parameters>
bool read_parameters(const ControlCommand& command, Parameters& out) {
  if (command.length != sizeof out) return false;
  std::memcpy(&out, command.payload, sizeof out);
  return true;
}

}  // namespace

bool ControlEndpoint::may_take() const { return channel_->event_room() > owed_; }

// No command is taken that could not be answered, now or when its message, its peer's coming or its
// peer's going has come to an end.
std::uint32_t ControlEndpoint::take_commands(Nanos now, Sender& sender) {
  ControlCommand command;
  std::uint32_t taken = 0;
  while (taken < kCommandBurst && may_take() && channel_->poll_command(command)) {
    ++owed_;
    ++statistics_.commands;
    apply(command, now, sender);
    if (command.kind == ControlCommandKind::kInstallSecret) wipe(&command, sizeof command);
    ++taken;
  }
  return taken;
}

void ControlEndpoint::apply(const ControlCommand& command, Nanos now, Sender& sender) {
  if (command.kind == ControlCommandKind::kSend || command.kind == ControlCommandKind::kPing) {
    start_message(command, now, sender);
    return;
  }
  ControlResult result = ControlResult::kDone;
  if (command.kind == ControlCommandKind::kAddPeer) {
    result = start_adding(command);
    if (result == ControlResult::kDone) return;  // answered when it has come
  } else if (command.kind == ControlCommandKind::kRemovePeer) {
    result = start_removing(command, now);
    if (result == ControlResult::kDone) return;  // answered when it has gone
  } else {
    result = apply_setting(command, now);
  }
  post_result(command.request, attachment_, NodeId{command.node}, result);
}

ControlResult ControlEndpoint::apply_setting(const ControlCommand& command, Nanos now) {
  switch (command.kind) {
    case ControlCommandKind::kResetLink: {
      Link* link = node_.link(NodeId{command.node});
      if (link == nullptr) return ControlResult::kNoSuchNode;
      if (peer_commands_[command.node]) return ControlResult::kBusy;
      link->reset(now);
      return ControlResult::kDone;
    }
    case ControlCommandKind::kSetIdle:
      if (command.value > static_cast<std::uint64_t>(IdlePolicy::kPoll)) break;
      lanes_.loop().set_idle(static_cast<IdlePolicy>(command.value));
      return ControlResult::kDone;
    case ControlCommandKind::kSetDeadAfter:
      if (command.value < kDeadAfterMsMin || command.value > kDeadAfterMsMax) break;
      node_.set_dead_after(milliseconds(static_cast<std::int64_t>(command.value)));
      return ControlResult::kDone;
    case ControlCommandKind::kHandshake: {
      if (command.length < kRecordSlotBytes || command.length > kHandshakeBytesMax) break;
      Link* link = node_.link(NodeId{command.node});
      if (link == nullptr) return ControlResult::kNoSuchNode;
      return link->send_handshake({command.payload, command.length}) ? ControlResult::kDone
                                                                     : ControlResult::kBusy;
    }
    case ControlCommandKind::kInstallSecret:
      return install_secret(command, now);
    case ControlCommandKind::kEndSecrets:
      return node_.end_secrets(NodeId{command.node}, now) ? ControlResult::kDone
                                                          : ControlResult::kNoSuchNode;
    case ControlCommandKind::kReceiveDatagrams:
      if (command.value > 1) break;
      node_.set_datagram_sink(command.value == 1 ? this : nullptr);
      return ControlResult::kDone;
    case ControlCommandKind::kSendDatagram:
      return send_datagram(command);
    case ControlCommandKind::kStartCapture: {
      host::CaptureParameters parameters;
      if (!read_parameters(command, parameters) || parameters.snap_bytes == 0 ||
          (parameters.directions & ~(host::kCaptureIn | host::kCaptureOut)) != 0) {
        break;
      }
      if (is_capturing_) return ControlResult::kExists;
      capture_ = parameters;
      is_capturing_ = true;
      node_.set_tap(this);
      return ControlResult::kDone;
    }
    case ControlCommandKind::kStopCapture:
      is_capturing_ = false;
      node_.set_tap(nullptr);
      return ControlResult::kDone;
    case ControlCommandKind::kStartTrace: {
      host::TraceParameters parameters;
      if (!read_parameters(command, parameters) || parameters.every == 0 ||
          parameters.time_ms == 0 || parameters.time_ms > host::kTraceMsMax) {
        break;
      }
      trace_.begin(parameters, *channel_, now);
      return ControlResult::kDone;
    }
    case ControlCommandKind::kStopTrace:
      trace_.end();
      return ControlResult::kDone;
    default:
      break;
  }
  return ControlResult::kMalformed;
}

ControlResult ControlEndpoint::send_datagram(const ControlCommand& command) {
  host::DatagramParameters to;
  if (command.length <= sizeof to || command.length > host::kControlRoom) {
    return ControlResult::kMalformed;
  }
  std::memcpy(&to, command.payload, sizeof to);
  const std::span<const std::byte> all{command.payload, command.length};
  return node_.send_datagram(to.address, to.port, all.subspan(sizeof to)) ? ControlResult::kDone
                                                                          : ControlResult::kBusy;
}

ControlResult ControlEndpoint::install_secret(const ControlCommand& command, Nanos now) {
  const NodeId peer{command.node};
  const Link* link = node_.link(peer);
  if (link == nullptr) return ControlResult::kNoSuchNode;
  host::SecretParameters parameters;
  if (!link->config().encrypts || !read_parameters(command, parameters)) {
    return ControlResult::kMalformed;
  }
  const bool sends = parameters.sends != 0;
  LinkSecret secret{.bytes = {}, .id = parameters.id};
  std::ranges::copy(parameters.bytes, secret.bytes.begin());
  wipe(&parameters, sizeof parameters);
  if (!is_secret_id(secret.id)) return ControlResult::kMalformed;
  RR_CHECK(node_.install_secret(peer, secret, sends, now));
  return ControlResult::kDone;
}

// ---- messages ----

void ControlEndpoint::start_message(const ControlCommand& command, Nanos now, Sender& sender) {
  const bool is_ping = command.kind == ControlCommandKind::kPing;
  const NodeId peer{command.node};
  const auto refuse = [&](ControlResult result) {
    post_result(command.request, attachment_, peer, result);
  };
  if (command.length > host::kControlPayloadMax ||
      (!is_ping && command.type < host::kSystemControl)) {
    return refuse(ControlResult::kMalformed);
  }
  Slot* slot = free_slot(0, kSends);
  // One peer that does not answer leaves room for the others.
  if (slot == nullptr || slots_of(peer, 0, kSends) >= kSends / 2) {
    return refuse(ControlResult::kBusy);
  }
  slot->use = is_ping ? Slot::Use::kPing : Slot::Use::kSend;
  slot->is_replied = slot->is_answered = false;
  slot->peer = peer;
  slot->attachment = attachment_;
  slot->request = command.request;
  slot->started = now;
  slot->length = command.length;
  std::byte* payload = slot->payload.data();
  if (is_ping) {
    store_le<std::uint64_t>(payload, token_of(*slot));
    payload += kEchoHeader;
    slot->length += static_cast<std::uint32_t>(kEchoHeader);
    ++pings_waiting_;
  }
  std::memcpy(payload, command.payload, command.length);
  const SendResult result = send(*slot, is_ping ? host::kSystemEchoRequest : command.type, sender);
  if (result == SendResult::kAccepted) return;
  if (is_ping) {
    slot->is_answered = true;
    --pings_waiting_;
  }
  release(*slot);
  refuse(result == SendResult::kNoSuchNode     ? ControlResult::kNoSuchNode
         : result == SendResult::kNotConnected ? ControlResult::kNotConnected
                                               : ControlResult::kBusy);
}

// ---- peers ----

ControlResult ControlEndpoint::start_adding(const ControlCommand& command) {
  host::PeerParameters parameters;
  const bool is_sane = read_parameters(command, parameters) && parameters.port != 0 &&
                       parameters.second_address.is_none() == (parameters.second_port == 0) &&
                       command.node >= 1 && command.node <= kNodesMax;
  if (!is_sane) return ControlResult::kMalformed;
  const NodeId peer{command.node};
  if (peer == node_.sender().self() || node_.link(peer) != nullptr) return ControlResult::kExists;
  if (peer_commands_[peer.value]) return ControlResult::kBusy;
  keep_peer_command(command, {.peer = peer, .where = parameters}, kNever);
  return ControlResult::kDone;
}

ControlResult ControlEndpoint::start_removing(const ControlCommand& command, Nanos now) {
  const NodeId peer{command.node};
  Link* link = node_.link(peer);
  if (link == nullptr) return ControlResult::kNoSuchNode;
  if (peer_commands_[peer.value]) return ControlResult::kBusy;
  keep_peer_command(command, {.peer = peer, .is_removal = true}, now + kGoodbye);
  link->close(now);
  return ControlResult::kDone;
}

void ControlEndpoint::keep_peer_command(const ControlCommand& command, const PeerChange& change,
                                        Nanos deadline) {
  peer_commands_[change.peer.value] = {.change = change,
                                       .request = command.request,
                                       .attachment = attachment_,
                                       .deadline = deadline};
  ++peer_commands_waiting_;
}

std::optional<ControlEndpoint::PeerChange> ControlEndpoint::peer_change() const {
  for (const auto& command : peer_commands_) {
    if (!command) continue;
    const PeerChange& change = command->change;
    const bool says_goodbye =
        change.is_removal && now_ < command->deadline && node_.link(change.peer)->has_work();
    if (!says_goodbye) return change;
  }
  return std::nullopt;
}

void ControlEndpoint::finish_peer_change(NodeId peer, ControlResult result) {
  std::optional<PeerCommand>& command = peer_commands_[peer.value];
  RR_CHECK(command.has_value());
  post_result(command->request, command->attachment, peer, result);
  command.reset();
  --peer_commands_waiting_;
}

PeerConfig ControlEndpoint::PeerChange::config() const {
  PeerConfig config;
  config.node_id = peer;
  config.address = where.address;
  config.port = where.port;
  if (!where.second_address.is_none()) {
    config.second_address = where.second_address;
    config.second_port = where.second_port;
  }
  return config;
}

}  // namespace ringroad
