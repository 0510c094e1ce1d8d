// One queue of a memif: a ring in and a ring out. Owned by one thread, which need not be that of
// its Interface. That thread hands it the rings of each connection, and it takes them between
// bursts.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <span>

#include "drivers/memif/session.h"

namespace ringroad::memif {

class alignas(64) Queue {
 public:
  // Takes a new connection, or lets go of one that has ended or is broken. A queue with a thread of
  // its own has to call it before each burst.
  void refresh() {
    if (has_next_.load(std::memory_order_relaxed) || is_broken()) change_pair();
  }
  bool is_connected() const { return pair_ != nullptr; }

  // Whole packets, chained buffers joined. Returns how many were filled from the front.
  std::size_t receive(std::span<ReceiveBuffer> packets) {
    return is_connected() ? pair_->rings.receive(packets, &statistics_) : 0;
  }
  // The next packet where it lies, so the peer can still change it. Empty if there is none, or only
  // receive() can take it. skip() consumes it. The peer gets the buffer back with the next
  // receive(), which may ask for no packets.
  std::span<const std::byte> peek() {
    return is_connected() ? pair_->rings.peek() : std::span<const std::byte>{};
  }
  void skip(std::size_t length) { pair_->rings.skip(length, &statistics_); }
  // Returns how many from the front were put in the ring; rings the peer's bell if it asked for it.
  std::size_t transmit(std::span<const TransmitBuffer> packets);
  // The same, but the peer sees them only after publish().
  std::size_t put(std::span<const TransmitBuffer> packets) {
    return is_connected() ? pair_->rings.transmit(packets, &statistics_) : 0;
  }

  // The next outbound buffer, to build a packet of up to `bytes` in. It is shared memory, so do not
  // trust values read back from it. commit() makes a packet of its first `length` bytes. Without
  // that, the next claim() returns the same buffer. publish() shows the committed packets to the
  // peer, and rings its bell if it asked for that. Only transmit(), which also publishes, may be
  // called before. While connected only.
  Claim claim(std::uint32_t bytes, std::span<std::byte>* room) {
    return pair_->rings.claim(bytes, room, &statistics_);
  }
  void commit(std::uint32_t length) { pair_->rings.commit(length, &statistics_); }
  void publish();
  // See CoreDistance.
  bool is_peer_far() const { return is_connected() && pair_->rings.is_peer_far(); }

  // An epoll descriptor: readable once it is armed and has packets. -1 without a thread of its own:
  // then that of the interface is.
  int wait_descriptor() const { return epoll_.get(); }
  bool arm();  // false: packets are waiting already
  void disarm();

  const Statistics& statistics() const { return statistics_; }

 private:
  friend class Interface;

  bool is_broken() const { return is_connected() && pair_->rings.is_broken(); }
  void hand_over(std::shared_ptr<RingPair> pair);  // from the interface's thread
  void change_pair();

  std::shared_ptr<RingPair> pair_;
  Statistics statistics_;
  FileDescriptor epoll_;
  bool has_own_thread_ = false;
  bool slept_ = true;  // armed since the interface last looked at its descriptors
  std::atomic<bool> has_next_{false};
  std::mutex mutex_;  // of next_; taken only when a connection begins or ends
  std::shared_ptr<RingPair> next_;
};

}  // namespace ringroad::memif
