#include "drivers/segment.h"

#include <rte_ether.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/factory.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kRingPackets = 4'096;

MacAddress destination_of(const rte_mbuf* packet) {
  MacAddress mac;
  std::memcpy(mac.bytes.data(), rte_pktmbuf_mtod(packet, const std::byte*), mac.bytes.size());
  return mac;
}

}  // namespace

class SegmentPort final : public SingleQueuePort {
 public:
  SegmentPort(Segment& segment, MacAddress mac, std::uint32_t mtu) : segment_(segment), mac_(mac) {
    capabilities_.kind = "segment";
    capabilities_.driver = "rte_ring";
    capabilities_.mtu = mtu;
    capabilities_.has_descriptor = true;
    capabilities_.shared_memory = true;
  }
  ~SegmentPort() override {
    drain();
    rte_ring_free(ring_);
  }

  absl::Status open(const std::string& name) {
    ring_ = rte_ring_create(name.c_str(), kRingPackets, SOCKET_ID_ANY, RING_F_SC_DEQ);
    if (ring_ == nullptr) {
      return absl::ResourceExhaustedError(
          absl::StrCat("segment port ", name, ": no ring of ", kRingPackets,
                       " packets; fix: more memory for EAL, or another name"));
    }
    bell_.reset(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!bell_.valid()) return absl::ErrnoToStatus(errno, "eventfd of a segment port");
    return absl::OkStatus();
  }

  absl::Status start() override {
    drain();
    is_started_.store(true, std::memory_order_release);
    ++statistics_.link_changes;
    return absl::OkStatus();
  }
  void stop() override {
    is_started_.store(false, std::memory_order_release);
    drain();
  }

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override {
    const unsigned count = rte_ring_sc_dequeue_burst(ring_, reinterpret_cast<void**>(out.data()),
                                                     static_cast<unsigned>(out.size()), nullptr);
    for (unsigned i = 0; i < count; ++i) statistics_.bytes_received += out[i]->data_len;
    statistics_.packets_received += count;
    return static_cast<std::uint16_t>(count);
  }

  // Packets to one port in a row go into its ring together.
  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override {
    std::size_t sent = 0;
    while (sent < packets.size()) {
      const MacAddress to = destination_of(packets[sent]);
      std::size_t run = 1;
      while (sent + run < packets.size() && destination_of(packets[sent + run]) == to) ++run;
      const std::size_t gone = to.is_multicast() ? flood(packets.subspan(sent, run))
                                                 : hand_over(to, packets.subspan(sent, run));
      sent += gone;
      if (gone < run) break;
    }
    statistics_.packets_sent += sent;
    statistics_.send_ring_full += packets.size() - sent;
    return static_cast<std::uint16_t>(sent);
  }

  std::uint32_t service(Nanos) override { return 0; }
  bool is_link_up() const override { return is_started_.load(std::memory_order_acquire); }
  int wait_descriptor() const override { return bell_.get(); }

  // Either this side sees the packet, or its sender sees that this side wants a bell.
  bool arm() override {
    is_armed_.store(true, std::memory_order_seq_cst);
    std::atomic_thread_fence(std::memory_order_seq_cst);
    return rte_ring_empty(ring_) == 1;
  }
  void disarm() override {
    is_armed_.store(false, std::memory_order_relaxed);
    eventfd_t rung = 0;
    (void)::eventfd_read(bell_.get(), &rung);
  }

  MacAddress mac() const override { return mac_; }
  const PortCapabilities& capabilities() const override { return capabilities_; }
  PortStatistics statistics() const override { return statistics_; }

 private:
  // From any lcore. Takes the first of them, and says how many.
  std::size_t accept(std::span<rte_mbuf*> packets) {
    if (!is_started_.load(std::memory_order_acquire)) {
      rte_pktmbuf_free_bulk(packets.data(), static_cast<unsigned>(packets.size()));
      return packets.size();
    }
    const unsigned taken = rte_ring_enqueue_burst(ring_, reinterpret_cast<void**>(packets.data()),
                                                  static_cast<unsigned>(packets.size()), nullptr);
    std::atomic_thread_fence(std::memory_order_seq_cst);
    if (taken > 0 && is_armed_.load(std::memory_order_relaxed))
      (void)::eventfd_write(bell_.get(), 1);
    return taken;
  }

  std::size_t hand_over(const MacAddress& to, std::span<rte_mbuf*> packets) {
    std::uint64_t bytes = 0;
    for (const rte_mbuf* const packet : packets) bytes += packet->data_len;
    SegmentPort* const port = segment_.find(to);
    if (port == nullptr || port == this) {
      rte_pktmbuf_free_bulk(packets.data(), static_cast<unsigned>(packets.size()));
      return packets.size();
    }
    const std::size_t gone = port->accept(packets);
    for (std::size_t i = gone; i < packets.size(); ++i) bytes -= packets[i]->data_len;
    statistics_.bytes_sent += bytes;
    return gone;
  }

  // Each of the others gets a copy, as far as it has room: what goes to all may be lost.
  std::size_t flood(std::span<rte_mbuf*> packets) {
    for (rte_mbuf* const packet : packets) {
      statistics_.bytes_sent += packet->data_len;
      for (const auto& port : segment_.ports_) {
        if (port.get() == this) continue;
        rte_mbuf* copy = rte_pktmbuf_copy(packet, segment_.pool_, 0, UINT32_MAX);
        if (copy != nullptr && port->accept({&copy, 1}) == 0) rte_pktmbuf_free(copy);
      }
      rte_pktmbuf_free(packet);
    }
    return packets.size();
  }

  void drain() {
    if (ring_ == nullptr) return;
    void* packet = nullptr;
    while (rte_ring_sc_dequeue(ring_, &packet) == 0)
      rte_pktmbuf_free(static_cast<rte_mbuf*>(packet));
  }

  Segment& segment_;
  MacAddress mac_;
  PortCapabilities capabilities_;
  PortStatistics statistics_;
  rte_ring* ring_ = nullptr;
  FileDescriptor bell_;
  std::atomic<bool> is_started_{false};
  alignas(64) std::atomic<bool> is_armed_{false};
};

absl::StatusOr<std::unique_ptr<Segment>> Segment::create(const std::string& name, std::size_t ports,
                                                         std::uint32_t mtu, rte_mempool* pool) {
  if (auto status = check_buffers("segment " + name, mtu, pool); !status.ok()) return status;
  std::unique_ptr<Segment> segment(new Segment(pool));
  for (std::size_t i = 0; i < ports; ++i) {
    const NodeId node{static_cast<std::uint16_t>(i + 1)};
    segment->ports_.push_back(std::make_unique<SegmentPort>(*segment, default_mac(0, node), mtu));
    auto status = segment->ports_.back()->open(absl::StrCat(name, "-", i));
    if (!status.ok()) return status;
  }
  return segment;
}

Segment::Segment(rte_mempool* pool) : pool_(pool) {}
Segment::~Segment() = default;

Port& Segment::port(std::size_t i) { return *ports_[i]; }

SegmentPort* Segment::find(const MacAddress& mac) {
  const auto at = std::ranges::find_if(ports_, [&mac](const auto& p) { return p->mac() == mac; });
  return at == ports_.end() ? nullptr : at->get();
}

}  // namespace ringroad
