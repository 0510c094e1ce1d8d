#include "drivers/memif_port.h"

#include <rte_ether.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <utility>

#include "dataplane/base/check.h"
#include "drivers/frame_bytes.h"

namespace ringroad {

void MemifQueue::close() {
  before_ = statistics();
  no_buffer_ = 0;
  queue_ = nullptr;
  rte_pktmbuf_free_bulk(spare_.data() + spare_first_,
                        static_cast<unsigned>(spare_end_ - spare_first_));
  spare_first_ = spare_end_ = 0;
}

// Takes `count` mbufs of the pool, or none.
bool MemifQueue::take(std::size_t count) {
  rte_mbuf** const buffers = spare_.data() + spare_end_;
  if (rte_pktmbuf_alloc_bulk(pool_, buffers, static_cast<unsigned>(count)) != 0) return false;
  for (const std::size_t end = spare_end_ + count; spare_end_ < end; ++spare_end_) {
    rte_mbuf* const buffer = spare_[spare_end_];
    places_[spare_end_] = {rte_pktmbuf_mtod(buffer, std::byte*), rte_pktmbuf_tailroom(buffer), 0};
  }
  return true;
}

// Tries to have `wanted` spare mbufs; returns how many there are. Takes twice that many at a time
// and no more: buffers that lie idle push those in use out of the cache.
std::size_t MemifQueue::refill(std::size_t wanted) {
  if (spare_end_ - spare_first_ >= wanted) return wanted;
  std::copy(spare_.begin() + spare_first_, spare_.begin() + spare_end_, spare_.begin());
  std::copy(places_.begin() + spare_first_, places_.begin() + spare_end_, places_.begin());
  spare_end_ -= std::exchange(spare_first_, 0);
  const std::size_t missing = std::min(kSpareMax, 2 * wanted) - spare_end_;
  // The last free buffers may be fewer.
  if (!take(missing) && !take(wanted - spare_end_) && spare_end_ == 0) ++no_buffer_;
  return std::min(spare_end_, wanted);
}

[[gnu::hot]] std::uint16_t MemifQueue::receive_burst(std::span<rte_mbuf*> out) {
  if (!is_first_ && queue_ != nullptr) queue_->refresh();
  if (!has_peer()) return 0;
  std::size_t total = 0;
  while (total < out.size()) {
    const std::size_t offered = refill(std::min(out.size() - total, kSpareMax));
    const std::size_t first = spare_first_;
    const std::size_t count = queue_->receive({places_.data() + first, offered});
    if (count == 0) break;  // as in most passes
    for (std::size_t i = 0; i < count; ++i) {
      rte_mbuf* const packet = spare_[first + i];
      const memif::ReceiveBuffer& place = places_[first + i];
      packet->data_len = static_cast<std::uint16_t>(place.length);
      packet->pkt_len = place.length;
      out[total + i] = packet;
    }
    spare_first_ += count;
    total += count;
    if (count < offered || offered == 0) break;
  }
  return static_cast<std::uint16_t>(total);
}

std::uint16_t MemifQueue::transmit_burst(std::span<rte_mbuf*> packets) {
  if (queue_ == nullptr || packets.empty()) return 0;
  std::size_t total = 0;
  while (total < packets.size()) {
    const std::size_t offered = std::min(packets.size() - total, kSpareMax);
    for (std::size_t i = 0; i < offered; ++i) {
      const rte_mbuf* mbuf = packets[total + i];
      RR_CHECK(mbuf->nb_segs == 1);
      outgoing_[i] = {rte_pktmbuf_mtod(mbuf, const std::byte*), mbuf->data_len};
    }
    const std::size_t count = queue_->transmit({outgoing_.data(), offered});
    rte_pktmbuf_free_bulk(packets.data() + total, static_cast<unsigned>(count));
    total += count;
    if (count < offered) break;
  }
  return static_cast<std::uint16_t>(total);
}

[[gnu::hot]] PortQueue::Claim MemifQueue::claim(std::span<std::byte>& room) {
  if (!has_peer()) return Claim::kNotHere;
  switch (queue_->claim(frame_bytes(mtu_), &room)) {
    case memif::Claim::kReady:
      return Claim::kReady;
    case memif::Claim::kFull:
      return Claim::kFull;
    case memif::Claim::kTooSmall:
      break;
  }
  return Claim::kNotHere;
}

[[gnu::hot]] void MemifQueue::commit(std::uint32_t bytes) { queue_->commit(bytes); }

bool MemifQueue::is_reader_far() const { return queue_ != nullptr && queue_->is_peer_far(); }

[[gnu::hot]] void MemifQueue::publish() {
  if (queue_ != nullptr) queue_->publish();
}

int MemifQueue::wait_descriptor() const {
  return queue_ == nullptr ? -1 : queue_->wait_descriptor();
}

bool MemifQueue::arm() { return queue_ == nullptr || queue_->arm(); }

void MemifQueue::disarm() {
  if (queue_ != nullptr) queue_->disarm();
}

PortStatistics MemifQueue::statistics() const {
  PortStatistics sum = before_;
  sum.received_no_buffer += no_buffer_;
  if (queue_ == nullptr) return sum;
  const memif::Statistics& now = queue_->statistics();
  sum.packets_received += now.packets_received;
  sum.packets_sent += now.packets_sent;
  sum.bytes_received += now.bytes_received;
  sum.bytes_sent += now.bytes_sent;
  sum.received_too_long += now.received_too_long;
  sum.received_malformed += now.received_malformed;
  sum.send_ring_full += now.send_ring_full;
  sum.send_too_long += now.send_too_long;
  return sum;
}

// ---- the port ----

MemifPort::MemifPort(memif::Config config, MacAddress mac, std::uint32_t mtu,
                     const QueuePools& pools)
    : config_(std::move(config)), mac_(mac) {
  config_.has_thread_per_queue = true;
  for (std::size_t i = 0; i < config_.queues; ++i) queues_.emplace_back(mtu, pools.of(i), i == 0);
  capabilities_.kind = "memif";
  capabilities_.driver = "ringroad-memif";
  capabilities_.mtu = mtu;
  capabilities_.has_descriptor = true;
  capabilities_.shared_memory = true;
}

MemifPort::~MemifPort() { stop(); }

absl::Status MemifPort::start() {
  auto made = memif::Interface::create(config_);
  if (!made.ok()) return made.status();
  interface_ = *std::move(made);
  for (std::size_t i = 0; i < queues_.size(); ++i) queues_[i].open(interface_->queue(i));
  return absl::OkStatus();
}

void MemifPort::stop() {
  for (MemifQueue& queue : queues_) queue.close();
  was_up_ = false;
  interface_.reset();
}

[[gnu::hot]] std::uint32_t MemifPort::service(Nanos now) {
  if (interface_ == nullptr) return 0;
  const std::uint32_t work = interface_->service(now);
  if (interface_->is_connected() != was_up_) {
    was_up_ = !was_up_;
    ++link_changes_;
  }
  return work;
}

[[gnu::hot]] bool MemifPort::is_link_up() const {
  return interface_ != nullptr && interface_->is_connected();
}

PortStatistics MemifPort::statistics() const {
  PortStatistics sum = queues_.front().statistics();
  sum.link_changes = link_changes_;
  return sum;
}

}  // namespace ringroad
