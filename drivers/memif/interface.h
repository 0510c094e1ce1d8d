// One end of a memif: shared-memory packet rings with another process, by the published memif
// protocol version 2.0 (libmemif's and DPDK's). No DPDK in it: the port adapter and the fabric both
// stand on this.
//
// Owned by one thread. The other end is hostile: its descriptors, ring indices and message fields
// are bounds-checked. Packets are copied out before anyone looks at them; ReceiveBuffer::rest is
// for ciphers that read it once. A peer's death or disconnection is applied only inside service(),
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

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/memif/session.h"

namespace ringroad::memif {

class Listener;
class Mailbox;

class Interface {
 public:
  // A master binds (or shares) the listening socket now, taking over a stale one; a slave connects
  // in service(). Errors name the path and the mend.
  static absl::StatusOr<std::unique_ptr<Interface>> create(const Config& config);
  ~Interface();
  Interface(const Interface&) = delete;
  Interface& operator=(const Interface&) = delete;

  // Connects, accepts, hands shakes, notices the peer's end. Non-blocking. Returns how much it did.
  std::uint32_t service(Nanos now) { return is_time_to_look(now) ? look(now) : 0; }
  bool is_connected() const { return is_connected_; }
  std::string peer_name() const { return session_ ? session_->peer_name() : ""; }
  // Why the last connection ended or did not come about; empty when it never failed.
  const std::string& last_error() const { return last_error_; }

  // Whole packets, chained buffers joined. Returns how many were filled from the front.
  std::size_t receive(std::span<ReceiveBuffer> packets);
  // The next packet where it lies, so the peer can still change it. Empty if there is none, or only
  // receive() can take it. skip() consumes it. The peer gets the buffer back with the next
  // receive(), which may ask for no packets.
  std::span<const std::byte> peek() {
    return is_connected_ ? session_->rings().peek() : std::span<const std::byte>{};
  }
  void skip(std::size_t length) { session_->rings().skip(length, &statistics_); }
  // Returns how many from the front were put in the ring; rings the peer's bell if it asked for it.
  std::size_t transmit(std::span<const TransmitBuffer> packets);
  // The same, but the peer sees them only after publish().
  std::size_t put(std::span<const TransmitBuffer> packets) {
    return is_connected_ ? session_->rings().transmit(packets, &statistics_) : 0;
  }

  // The next outbound buffer, to build a packet of up to `bytes` in. It is shared memory, so do not
  // trust values read back from it. commit() makes a packet of its first `length` bytes. Without
  // that, the next claim() returns the same buffer. publish() shows the committed packets to the
  // peer, and rings its bell if it asked for that. Only transmit(), which also publishes, may be
  // called before. While connected only.
  Claim claim(std::uint32_t bytes, std::span<std::byte>* room) {
    return session_->rings().claim(bytes, room, &statistics_);
  }
  void commit(std::uint32_t length) { session_->rings().commit(length, &statistics_); }
  void publish();
  // See CoreDistance.
  bool is_peer_far() const { return is_connected_ && session_->rings().is_peer_far(); }

  // An epoll descriptor: readable when service() or, once armed, receive() has something to do.
  // It stays so until service() has run.
  int wait_descriptor() const { return epoll_.get(); }
  bool arm();  // false: packets are waiting already
  void disarm();

  const Config& config() const { return config_; }
  const Statistics& statistics() const { return statistics_; }

 private:
  enum class Source : std::uint64_t { kListener, kMailbox, kTimer, kSocket, kBell };

  explicit Interface(const Config& config) : config_(config) {}
  absl::Status open();
  absl::Status watch(int fd, Source source) const;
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
  Statistics statistics_;
  std::string last_error_;

  FileDescriptor epoll_, timer_;
  std::shared_ptr<Listener> listener_;  // master
  std::shared_ptr<Mailbox> mailbox_;    // master
  std::optional<Session> session_;
  bool is_connected_ = false;  // session_->is_connected(), one load away

  Nanos looked_at_{-1};
  std::uint32_t calls_since_look_ = 0;
  bool slept_ = true;  // armed since: look at the descriptors at once
  bool timer_fired_ = false;
  Nanos handshake_deadline_ = kNever;
  Nanos connect_at_{std::numeric_limits<std::int64_t>::min()};  // slave
};

}  // namespace ringroad::memif
