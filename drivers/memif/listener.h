// A master's listening socket, shared by all interfaces of this process on one path. It accepts
// connections, reads INIT, and gives each connection to the mailbox of the interface with that id.
// The interface does the rest of the handshake.
//
// Interfaces on one path may belong to different threads, hence the locks: here and in the
// mailboxes, on the control path only. The table of open listeners is the only process-wide state
// in this folder, since a process can bind a path only once.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/system/spare_descriptor.h"
#include "drivers/memif/socket.h"

namespace ringroad::memif {

// Where a listener leaves a connection for an interface; its descriptor wakes the owner.
class Mailbox {
 public:
  struct Connection {
    FileDescriptor socket;
    Init init;
  };

  Mailbox(std::uint32_t id, std::uint16_t queues);
  std::uint16_t queues() const { return queues_; }
  std::uint32_t id() const { return id_; }
  int descriptor() const { return event_.get(); }
  bool put(Connection& connection);  // false, and untouched: the last one was not fetched yet
  std::optional<Connection> take();

 private:
  std::uint32_t id_;
  std::uint16_t queues_;
  FileDescriptor event_;
  std::mutex mutex_;
  std::optional<Connection> connection_;
};

class Listener {
 public:
  // The one of this path, bound now if nobody in this process holds it.
  static absl::StatusOr<std::shared_ptr<Listener>> open(const std::string& path);

  absl::Status add(std::shared_ptr<Mailbox> mailbox);
  void remove(const Mailbox* mailbox);

  // Readable when service() has something to do. Returns how much it did.
  int descriptor() const { return epoll_.get(); }
  std::uint32_t service();

 private:
  Listener(std::string path, UnixListener socket);
  bool greet(FileDescriptor peer);
  void read_init(std::size_t pending);
  void hand_over(FileDescriptor peer, const Message& message);

  const std::string path_;
  UnixListener socket_;
  FileDescriptor epoll_;
  std::mutex mutex_;
  std::vector<std::shared_ptr<Mailbox>> mailboxes_;
  SpareDescriptor spare_;
  std::vector<FileDescriptor> pending_;  // greeted, INIT not read; the oldest first
};

}  // namespace ringroad::memif
