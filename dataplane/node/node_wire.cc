// Nothing here allocates (mbufs come from the pool), locks or logs.
#include "dataplane/node/node_wire.h"

#include "dataplane/base/check.h"
#include "dataplane/base/stream_bytes.h"
#include "dataplane/core/frame_codec.h"

namespace ringroad {
namespace {

// A run on a card: its frames have one time, so it must be encrypted within kBurstWaitMax.
constexpr std::size_t kTimedRunBytes = 6 * 1'024;

std::span<std::byte> room_of(rte_mbuf* packet) {
  return {rte_pktmbuf_mtod(packet, std::byte*), rte_pktmbuf_tailroom(packet)};
}

}  // namespace

StackConfig stack_config(const NodeConfig& config, const Port& port, std::size_t index) {
  const PortConfig& port_config = config.ports[index];
  IpNetwork ipv4 = config.ipv4(), ipv6 = config.ipv6();
  if (index != 0) {
    const IpNetwork own{.address = port_config.address.value_or(IpAddress{}),
                        .prefix_length = port_config.prefix_length,
                        .gateway = port_config.gateway};
    ipv4 = own.address.is_ipv4() ? own : IpNetwork{};
    ipv6 = own.address.is_ipv4() ? IpNetwork{} : own;
  }
  StackConfig stack;
  stack.mac = port.mac();
  stack.address = ipv4.address.ipv4();
  stack.prefix_length = ipv4.prefix_length;
  if (ipv4.gateway) stack.gateway = ipv4.gateway->ipv4();
  stack.ipv6 = ipv6;
  stack.fill_udp_checksum =
      port_config.udp_checksum.value_or(false) && !port.capabilities().fills_udp_checksum;
  stack.udp_port = config.local_node.bind_port;
  stack.vlan_id = port_config.vlan.value_or(0);
  stack.dscp = port_config.dscp.value_or(0);
  stack.mtu = port.capabilities().mtu;
  stack.is_behind_kernel = port.capabilities().is_socket;
  return stack;
}

std::uint16_t Wire::burst_limit(const PortCapabilities& port) {
  // On a socket, each acknowledgement costs a system call at both ends, so bursts are longer.
  const std::uint32_t packets =
      port.is_socket ? kSocketBurstBytes / port.mtu : std::min(kBurstBytes / port.mtu, 32U);
  return static_cast<std::uint16_t>(std::clamp<std::uint32_t>(packets, 1, kBurst));
}

Wire::Wire(const Port& port, PortQueue& queue, rte_mempool* pool, const StackConfig& stack)
    : queue_(queue),
      pool_(pool),
      stack_(stack),
      burst_limit_(burst_limit(port.capabilities())),
      is_socket_(port.capabilities().is_socket),
      // A checksum of the stack's reads all of the packet again.
      is_read_by_core_(port.capabilities().is_read_by_core && !stack.fill_udp_checksum),
      times_frames_(port.capabilities().kind == row_of(PortKind::kNic).name) {}

Wire::~Wire() {
  for (std::uint16_t i = 0; i < burst_count_; ++i) rte_pktmbuf_free(burst_[i]);
  for (std::uint16_t i = 0; i < spares_; ++i) rte_pktmbuf_free(spare_[i]);
}

// Packets that the port refused go first, to keep the order of a link's frames.
std::uint32_t Wire::retry_refused() {
  if (burst_count_ == 0) return 0;
  const std::uint16_t before = burst_count_;
  flush();
  return before - burst_count_;
}

std::uint32_t Wire::end_send() {
  if (!is_sending_) return 0;
  flush();
  const std::uint64_t sent = statistics_.packets_sent - sent_before_;
  if (sent != 0) {
    queue_.publish();
    // For the next frame, which need not wait for the answer.
    reader_ = queue_.is_reader_far() ? FrameReader::kFarCore : FrameReader::kOtherCore;
  }
  return static_cast<std::uint32_t>(sent);
}

// Sends as many frames as a pass receives. Then the other links get their turn.
[[gnu::hot]] void Wire::send_frames(Link& link, const Stack::Destination& to, Nanos now) {
  if (is_socket_ ? tap_ == nullptr && fill_socket(link, to, now) : fill_in_place(link, to, now))
    return;
  const std::size_t headroom = to.headroom_bytes();
  const FrameReader reader = is_read_by_core_ ? reader_ : FrameReader::kThisCore;
  const std::size_t run_max =
      times_frames_ ? std::clamp<std::size_t>(kTimedRunBytes / link.config().frame_bytes_max, 1,
                                              kRunFramesMax)
                    : kRunFramesMax;
  std::array<std::span<std::byte>, kRunFramesMax> frames;
  // The first frame is often alone, and must not wait for the buffers of others.
  for (std::size_t left = burst_limit_, wanted = 1; left > 0 && link.has_work(); wanted = run_max) {
    const Nanos time = times_frames_ ? now + (clock_.now() - pass_began_) : now;
    if (burst_count_ != 0 && time - burst_began_ >= CongestionWindow::kBurstWaitMax) flush();
    if (port_full_) return;
    const std::size_t slots =
        ready_buffers(std::min({wanted, left, std::size_t{burst_limit_} - burst_count_}));
    for (std::size_t i = 0; i < slots; ++i)
      frames[i] = room_of(spare_[spares_ - 1 - i]).subspan(headroom);
    const std::size_t count =
        link.poll_frames(time, {.frames = std::span(frames).first(slots), .reader = reader});
    for (const std::span<std::byte> frame : std::span(frames).first(count)) {
      stack_.encapsulate(to, frame.data() - headroom, frame.size());
      add_to_burst(spare_[--spares_], headroom + frame.size(), time);
    }
    if (count < slots || slots == 0) return;
    left -= count;
  }
}

// False when the port has packets copied instead.
bool Wire::fill_socket(Link& link, const Stack::Destination& to, Nanos now) {
  const StackConfig& own = stack_.config();
  const IpEndpoint from{to.address().is_ipv4() ? IpAddress{own.address} : own.ipv6.address,
                        to.source_port()};
  const IpEndpoint peer{to.address(), to.port()};
  const std::size_t bytes_max = link.config().frame_bytes_max;
  std::array<std::span<std::byte>, kRunFramesMax> frames;
  for (std::size_t left = burst_limit_; left > 0 && link.has_work();) {
    const PortQueue::Claim claim = queue_.claim_datagrams(from, peer, bytes_max, frames[0]);
    claim_full_ = claim == PortQueue::Claim::kFull;
    is_link_held_ = is_link_held_ || claim == PortQueue::Claim::kHeld;
    if (claim != PortQueue::Claim::kReady) return claim != PortQueue::Claim::kNotHere;
    const std::size_t slots = std::min({left, frames[0].size() / bytes_max, frames.size()});
    const std::size_t count =
        link.poll_frames(now, {.frames = std::span(frames).first(slots), .are_adjacent = true});
    queue_.commit_datagrams(from, peer, std::span(frames).first(count));
    statistics_.packets_sent += count;
    if (count < slots) break;
    left -= count;
  }
  return true;
}

// False when the port has packets copied instead.
bool Wire::fill_in_place(Link& link, const Stack::Destination& to, Nanos now) {
  const std::size_t headroom = to.headroom_bytes();
  for (std::uint32_t i = 0; i < burst_limit_; ++i) {
    // The first frame alone must not wait for the next one's place.
    if (i == 1 && !link.has_work()) return true;
    std::span<std::byte> room;
    switch (queue_.claim(room)) {
      case PortQueue::Claim::kReady:
        break;
      case PortQueue::Claim::kFull:
      case PortQueue::Claim::kHeld:
        claim_full_ = true;
        return true;
      case PortQueue::Claim::kNotHere:
        return false;
    }
    const std::size_t bytes = link.poll_frame(now, room.subspan(headroom), reader_);
    if (bytes == 0) return true;
    stack_.encapsulate(to, room.data(), bytes);
    if (tap_ != nullptr) [[unlikely]]
      tap_->on_packet(true, room.first(headroom + bytes), now);
    queue_.commit(static_cast<std::uint32_t>(headroom + bytes));
    ++statistics_.packets_sent;
  }
  return true;
}

void Wire::send_own(Nanos now) {
  while (stack_.has_packet() && !port_full_ && ready_buffers(1) != 0) {
    const std::size_t bytes = stack_.poll_packet(now, room_of(spare_[spares_ - 1]));
    if (bytes == 0) return;
    add_to_burst(spare_[--spares_], bytes, now);
  }
}

std::size_t Wire::send_one(Stack::Destination to, Nanos now,
                           absl::FunctionRef<std::size_t(std::span<std::byte>)> write) {
  if (stack_.route(to, now) != Route::kReady) {
    ++statistics_.next_hop_unresolved;
    return 0;
  }
  if (ready_buffers(1) == 0) return 0;
  const std::span<std::byte> room = room_of(spare_[spares_ - 1]);
  const std::size_t bytes = write(room.subspan(to.headroom_bytes()));
  if (bytes == 0) return 0;
  stack_.encapsulate(to, room.data(), bytes);
  add_to_burst(spare_[--spares_], to.headroom_bytes() + bytes, now);
  return bytes;
}

// The burst has room.
void Wire::add_to_burst(rte_mbuf* packet, std::size_t bytes, Nanos now) {
  packet->data_len = static_cast<std::uint16_t>(bytes);
  packet->pkt_len = static_cast<std::uint32_t>(bytes);
  if (tap_ != nullptr) [[unlikely]]
    tap_->on_packet(true, packet_bytes(packet), now);
  if (burst_count_ == 0) burst_began_ = now;
  burst_[burst_count_++] = packet;
  if (burst_count_ >= burst_limit_) flush();
}

// How many buffers, up to `wanted`, lie ready at the top of spare_. 0: the pool has none.
std::size_t Wire::ready_buffers(std::size_t wanted) {
  if (spares_ == 0) {
    // A burst at a time: the buffers just freed, still warm, come back first.
    if (rte_pktmbuf_alloc_bulk(pool_, spare_.data(), burst_limit_) != 0) {
      ++statistics_.no_buffer;
      is_short_ = true;
      return 0;
    }
    spares_ = burst_limit_;
  }
  return std::min<std::size_t>(wanted, spares_);
}

// Gives the burst to the port, and keeps the refused packets in order.
[[gnu::hot]] void Wire::flush() {
  if (burst_count_ == 0) return;
  if (is_read_by_core_) end_stream();
  const std::uint16_t sent = queue_.transmit_burst({burst_.data(), burst_count_});
  RR_CHECK(sent <= burst_count_);
  statistics_.packets_sent += sent;
  statistics_.packets_requeued += burst_count_ - sent;
  std::move(burst_.begin() + sent, burst_.begin() + burst_count_, burst_.begin());
  burst_count_ = static_cast<std::uint16_t>(burst_count_ - sent);
  port_full_ = burst_count_ != 0;
}

}  // namespace ringroad
