// A connection to the node's socket, as HostServer keeps it: a program that is attaching or
// attached, or the control process.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/host/application.h"
#include "dataplane/host/control_channel.h"
#include "dataplane/node/node.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::host {

struct Binding {
  MessageType type;
  BindMode mode = BindMode::kExclusive;
  bool operator==(const Binding&) const = default;
};

struct Client {
  enum class State : std::uint8_t {
    kGreeting,  // connected; its Hello is awaited
    kMapping,   // has the Offer; its Mapped is awaited
    kLive,
    kGone,  // to be destroyed at the end of this pass
  };
  static constexpr std::uint16_t kNoIndex = 0xffff;
  static constexpr std::uint16_t kControlIndex = 0xfffe;  // the control process, not an application

  State state = State::kGreeting;
  FileDescriptor socket;
  // Readable when the process has ended. Its children may still hold the socket.
  FileDescriptor process_end;
  Nanos deadline{};  // of kGreeting and kMapping
  pid_t process = 0;
  Nanos attached;
  uid_t user = 0;
  gid_t group = 0;
  std::string name;
  std::uint32_t flags = 0;
  std::uint16_t index = kNoIndex;
  std::uint32_t home = 0;    // the io lcore that serves it
  bool has_place = false;    // of those that /limits/applications_max counts
  bool never_rings = false;  // was told that it need not
  // The types that the io lcore has bound for it, without the catch-all: a copy of its part of the
  // node's Bindings.
  std::vector<Binding> bindings;
  bool has_catch_all = false;

  ChannelGeometry geometry{};
  SharedSegment segment;       // until the Application has it
  FileDescriptor bell;         // our end: rung for the application
  FileDescriptor application;  // eventfd: rung by the application
  std::unique_ptr<Application> endpoint;
  std::unique_ptr<ControlChannel> control;  // instead of `endpoint`

  bool is_control() const { return index == kControlIndex; }
  bool is_gone() const { return state == State::kGone; }
  bool is_attaching() const { return state <= State::kMapping; }
};

// Two clients that were given a segment of their own.
struct ClientPair {
  std::uint32_t id = 0;
  const Client* a = nullptr;
  const Client* b = nullptr;

  bool is_of(const Client& client) const { return a == &client || b == &client; }
};

}  // namespace ringroad::host
