#include "drivers/memif/queue.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <utility>

namespace ringroad::memif {

void Queue::hand_over(std::shared_ptr<RingPair> pair) {
  const int bell = pair == nullptr ? -1 : pair->inbound_bell.get();
  {
    const std::scoped_lock lock{mutex_};
    next_ = std::move(pair);
    has_next_ = true;
  }
  if (!has_own_thread_) return change_pair();
  if (bell >= 0) (void)::eventfd_write(bell, 1);  // its thread may be asleep
}

void Queue::change_pair() {
  if (is_broken()) pair_->is_broken = true;
  const std::scoped_lock lock{mutex_};
  pair_ = std::exchange(next_, nullptr);
  has_next_ = false;
}

std::size_t Queue::transmit(std::span<const TransmitBuffer> packets) {
  const std::size_t sent = put(packets);
  if (sent != 0) publish();
  return sent;
}

[[gnu::hot]] void Queue::publish() {
  // The write fails only when the bell has been ringing all the while.
  if (is_connected() && pair_->rings.publish())
    (void)::eventfd_write(pair_->outbound_bell.get(), 1);
}

bool Queue::arm() {
  slept_ = true;
  return !has_next_ && (!is_connected() || pair_->rings.arm());
}

void Queue::disarm() {
  if (is_connected()) pair_->rings.disarm();
  epoll_event rung{};
  if (has_own_thread_) (void)::epoll_wait(epoll_.get(), &rung, 1, 0);  // clears the edge
}

}  // namespace ringroad::memif
