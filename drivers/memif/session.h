// One connection between a master and a slave, from HELLO to the end: its socket, its memory, its
// rings. The handshake is lock-step, as DPDK's is:
//
//   master  HELLO                                 ACK          ACK     ACK     CONNECTED
//   slave         INIT (id, secret), ADD_REGION (memfd), ADD_RING x2 a queue (eventfd), CONNECT
//
// A master's session begins when its listener has read INIT. Every error is final: the owner sends
// the reason and drops the session, which unmaps the memory; hence only between bursts.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/base/ids.h"
#include "dataplane/kernels/kernels.h"
#include "drivers/memif/region.h"
#include "drivers/memif/rings.h"
#include "drivers/memif/socket.h"

namespace ringroad::memif {

struct Config {
  Role role = Role::kSlave;
  std::string socket_path;                       // a path, or "@name" for the abstract namespace
  std::uint32_t id = 0;                          // the interface id both ends must share
  std::string name = "ringroad";                 // told to the peer
  std::string secret;                            // at most 24 bytes; empty for none
  std::uint16_t log2_ring_size = 10;             // slots a ring; the slave's choice counts
  std::uint32_t buffer_bytes = 2'048;            // up to 65,536; the slave's choice counts
  Nanos reconnect_interval = milliseconds(100);  // a slave whose master is away tries this often
  const Kernels* kernels = nullptr;              // copy what is received; null: plain copies
  // False: another master on this path accepts for it. Linux lets one epoll descriptor reach a
  // socket on 50 deeply nested paths at most.
  bool accepts = true;
  std::uint16_t queues = 1;  // a connection has as many as the end with fewer
  bool has_thread_per_queue = false;
};

// The rings of one queue. They stay mapped until the queue's thread has let go of them, too.
struct alignas(64) RingPair {
  RingPair(std::shared_ptr<std::vector<Region>> memory, const Kernels* kernels)
      : regions(std::move(memory)), rings(kernels) {}

  std::shared_ptr<std::vector<Region>> regions;
  Rings rings;
  FileDescriptor inbound_bell, outbound_bell;
  std::optional<AddRing> s2m, m2s;     // as the slave announces them
  std::atomic<bool> is_broken{false};  // for the interface's thread
};

class Session {
 public:
  Session(const Config& config, FileDescriptor socket)
      : config_(config), socket_(std::move(socket)) {}

  // Master only. Answers the slave's INIT, or returns its fault.
  absl::Status accept(const Init& init);

  // Takes one message of the peer's. Aborted: the peer disconnected; InvalidArgument: it broke the
  // protocol; any other error: this end cannot continue.
  absl::Status on_message(Incoming incoming);

  void disconnect(absl::string_view reason);

  bool is_connected() const { return connected_; }
  int socket() const { return socket_.get(); }
  const std::string& peer_name() const { return peer_name_; }
  // By queue; valid once connected.
  const std::vector<std::shared_ptr<RingPair>>& pairs() const { return pairs_; }

 private:
  struct Outgoing {
    Message message;
    int fd;
  };

  absl::Status on_hello(const Hello& hello);
  absl::Status on_ack();
  absl::Status on_add_region(const AddRegion& add, FileDescriptor fd);
  absl::Status on_add_ring(const AddRing& add, FileDescriptor fd);
  absl::Status on_connect(const Connect& connect);
  absl::Status on_connected(const Connect& connected);
  absl::Status build_memory(std::uint8_t ring_size_log2, std::uint64_t queues);
  RingPair& add_pair();
  void queue_handshake();
  absl::Status send(const Message& message, int fd = -1);

  Config config_;
  FileDescriptor socket_;
  std::string peer_name_;
  bool greeted_ = false;  // slave: HELLO was read
  bool connected_ = false;
  std::deque<Outgoing> outgoing_;  // slave: one leaves for every ACK
  std::shared_ptr<std::vector<Region>> regions_ = std::make_shared<std::vector<Region>>();
  std::vector<std::shared_ptr<RingPair>> pairs_;
};

}  // namespace ringroad::memif
