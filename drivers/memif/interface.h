// One end of a memif: shared-memory packet rings with another process, by the published memif
// protocol version 2.0 (libmemif's and DPDK's). No DPDK in it: the port adapter and the fabric both
// stand on this.
//
// Owned by one thread. The other end is hostile: its descriptors, ring indices and message fields
// are bounds-checked. Packets are copied out before anyone looks at them.
// A peer's death or disconnection is applied only inside service(),
// between bursts, so that no copy ever meets an unmapped region. A region that the peer truncates
// is caught by refusing memfds that are not sealed against shrinking.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/memif/queue.h"

namespace ringroad::memif {

class Listener;
class Mailbox;

// It is its own queue 0. Its wait_descriptor() is also readable when service() has something to do,
// and stays so until that has run.
class Interface : public Queue {
 public:
  // A master binds (or shares) the listening socket now, taking over a stale one; a slave connects
  // in service(). Errors name the path and the mend.
  static absl::StatusOr<std::unique_ptr<Interface>> create(const Config& config);
  ~Interface();
  Interface(const Interface&) = delete;
  Interface& operator=(const Interface&) = delete;

  // Connects, accepts, hands shakes, notices the peer's end. Non-blocking. Returns how much it did.
  std::uint32_t service(Nanos now) { return is_time_to_look(now) ? look(now) : 0; }
  std::string peer_name() const { return session_ ? session_->peer_name() : ""; }
  // Why the last connection ended or did not come about; empty when it never failed.
  const std::string& last_error() const { return last_error_; }

  // Below config().queues. The first connected_queues() of them carry packets.
  Queue& queue(std::size_t index) { return index == 0 ? *this : further_[index - 1]; }
  std::size_t connected_queues() const { return is_connected() ? session_->pairs().size() : 0; }

  const Config& config() const { return config_; }

 private:
  enum class Source : std::uint64_t { kListener, kMailbox, kTimer, kSocket, kBell };

  explicit Interface(const Config& config) : config_(config), further_(config.queues - 1) {}
  absl::Status open();
  absl::Status watch(int fd, Source source, std::size_t index = 0);
  int epoll_of(std::size_t index);
  bool has_broken_queue();
  bool is_time_to_look(Nanos now);
  // Apart from service(), so that its large frame costs the other passes nothing.
  [[gnu::cold]] std::uint32_t look(Nanos now);
  std::uint32_t read_letter(Nanos now);
  std::uint32_t read_socket(Nanos now);
  std::uint32_t maybe_connect(Nanos now);
  void begin(Session session, Nanos now);
  void await_peer(Nanos now);
  void on_connected();
  void drop(const absl::Status& why, bool notify_peer, Nanos now);
  void set_timer(Nanos delay) const;

  const Config config_;
  std::vector<Queue> further_;
  std::string last_error_;
  std::uint16_t queues_offered_ = config_.queues;  // slave

  FileDescriptor timer_;
  std::shared_ptr<Listener> listener_;  // master
  std::shared_ptr<Mailbox> mailbox_;    // master
  std::optional<Session> session_;

  Nanos looked_at_{-1};
  std::uint32_t calls_since_look_ = 0;
  bool timer_fired_ = false;
  Nanos handshake_deadline_ = kNever;
  Nanos connect_at_{std::numeric_limits<std::int64_t>::min()};  // slave
};

}  // namespace ringroad::memif
