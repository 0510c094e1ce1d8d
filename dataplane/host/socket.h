// Messages of protocol.h on a SOCK_SEQPACKET socket. The dataplane's slow path and the library
// share them. No call blocks.
#pragma once

#include <array>
#include <cstddef>
#include <cstring>
#include <span>

#include "dataplane/host/protocol.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::host {

template <typename Message>
[[nodiscard]] SocketResult send_message(int socket, const Message& message,
                                        std::span<const int> descriptors = {}) {
  return send_bytes(socket, std::as_bytes(std::span{&message, 1}), descriptors);
}

// One received message. It closes the descriptors that were not moved out.
struct SocketMessage {
  alignas(8) std::array<std::byte, kSocketMessageMax> bytes;
  std::size_t size = 0;
  std::array<FileDescriptor, kDescriptorsMax> descriptors;
  std::size_t descriptor_count = 0;

  Header header() const {
    Header copy;
    std::memcpy(&copy, bytes.data(), sizeof copy);
    return copy;
  }
  Kind kind() const { return header().kind; }
  // Null: the message is of another kind or size.
  template <typename Message>
  const Message* as() const {
    return kind() == Message::kKind && size == sizeof(Message)
               ? reinterpret_cast<const Message*>(bytes.data())
               : nullptr;
  }
};

// Receives one message. kMalformed: its size is not the one in its header, or too many descriptors
// came with it.
[[nodiscard]] SocketResult receive_message(int socket, SocketMessage& message);

// A bell is a socket pair: ringing one end makes the other readable. Processes that share an
// eventfd share its O_NONBLOCK flag and its counter, so one could make the other block. Socket ends
// share neither.
struct BellPair {
  FileDescriptor ringer;
  FileDescriptor listener;
};
[[nodiscard]] bool make_bell(BellPair& bell);
void ring_bell(int ringer);
// Makes the listener unreadable until the next ring. False: the other end is closed.
bool clear_bell(int listener);

}  // namespace ringroad::host
