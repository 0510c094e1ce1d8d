#include "dataplane/host/socket.h"

#include <sys/socket.h>

#include <cerrno>

namespace ringroad::host {

SocketResult receive_message(int socket, SocketMessage& message) {
  for (FileDescriptor& descriptor : message.descriptors) descriptor.reset();
  const ReceivedBytes received = receive_bytes(socket, message.bytes, message.descriptors);
  message.size = received.size;
  message.descriptor_count = received.descriptor_count;
  if (received.result != SocketResult::kDone) return received.result;
  const bool is_whole = message.size >= sizeof(Header) && message.header().bytes == message.size;
  return is_whole ? SocketResult::kDone : SocketResult::kMalformed;
}

bool make_bell(BellPair& bell) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
    return false;
  }
  bell.ringer = FileDescriptor{ends[0]};
  bell.listener = FileDescriptor{ends[1]};
  return true;
}

void ring_bell(int ringer) {
  // A full socket already reads as rung, and a closed one has nobody to wake.
  const char one = 1;
  [[maybe_unused]] const ssize_t ignored =
      ::send(ringer, &one, sizeof one, MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool clear_bell(int listener) {
  char heard[8];
  while (true) {
    const ssize_t got = ::recv(listener, heard, sizeof heard, MSG_DONTWAIT);
    if (got > 0 || (got < 0 && errno == EINTR)) continue;
    return got < 0 && errno == EAGAIN;
  }
}

}  // namespace ringroad::host
