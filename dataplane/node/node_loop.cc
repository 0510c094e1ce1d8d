// One pass of a node's loop. poll() is its table of contents. The order matters: received frames
// free credit and memory for the endpoints' messages, and acknowledgements leave with these. The
// caller reads the time once a pass. Only the frames of a card get a later one: see node_wire.h.
//
// Nothing here allocates (mbufs come from the pool), locks, logs or calls the system, ringing a
// sleeping application's bell aside.
#include <rte_mbuf.h>

#include <algorithm>
#include <utility>

#include "dataplane/base/byte_order.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/node/node_impl.h"

namespace ringroad {
namespace {

constexpr Nanos kRefusedRetry = microseconds(20), kRefusedRetryMax = milliseconds(20);

}  // namespace

[[gnu::hot]] std::uint32_t Node::poll(Nanos now) {
  impl_->pass_time = now;
  impl_->delivery.begin_pass(now);
  impl_->for_each_port([](Impl::NodePort& one) { one.wire.begin_pass(); });
  std::uint32_t work = 0;
  impl_->for_each_port([this, now, &work](Impl::NodePort& from) {
    if (const std::uint32_t sent = from.wire.retry_refused(); sent != 0) {
      work += sent;
      impl_->sent_at = now;
    }
    work += impl_->receive(from, now);
  });
  work += impl_->poll_endpoints(now);
  // Programs have what came before its sender is told so. This process may be killed in between.
  if (work != 0) impl_->publish();
  work += impl_->send(now);
  // After the answers to what was received, which must not wait.
  work += impl_->service_ports(now);
  if (impl_->run_timers(now)) [[unlikely]]
    work += impl_->send(now);
  impl_->publish();
  if (kLooksForTrace && impl_->trace != nullptr) [[unlikely]]
    impl_->trace->on_published();
  ++impl_->statistics.polls;
  if (work != 0) ++impl_->statistics.busy_polls;
  return work;
}

// Neighbours get our MAC whenever they may not know it: lane 0 tells for all. Both ports are looked
// at together: if the second were seen to come up first, links would take it and stay there.
std::uint32_t Node::Impl::service_ports(Nanos now) {
  std::uint32_t work = 0;
  for_each_port([this, now, &work](NodePort& one) {
    work += one.port.service(now);
    // A peer that dies is noticed wherever the port looks at it, also while it receives.
    const bool up = one.port.is_link_up();
    if (up == one.is_up.load(std::memory_order_relaxed)) [[likely]]
      return;
    if (up && lane == 0) one.wire.stack().announce();
    one.since = now;
    one.is_up.store(up, std::memory_order_relaxed);
    ++work;  // the next pass sends the announcement
  });
  return work;
}

// ---- in ----

[[gnu::hot]] std::uint32_t Node::Impl::receive(NodePort& from, Nanos now) {
  receiving = &from;
  const std::uint32_t count = from.wire.receive(
      now, *this,
      [this, now](rte_mbuf* packet, const Inbound& inbound) { on_inbound(packet, inbound, now); });
  if (run.count != 0) pass_run(from.wire.arrival(), now);
  return count;
}

// Frames of one peer, still in the socket's buffer. Anything else has to come as packets, where it
// is sorted and counted.
[[gnu::hot]] bool Node::Impl::on_datagrams(const Datagrams& datagrams) {
  const std::size_t count = datagrams.count();
  if (datagrams.to.port != config.local_node.bind_port ||
      datagrams.at(count - 1).size() < kFrameBytesMin) {
    return false;
  }
  const auto first = load_record<FrameHeader>(datagrams.bytes.data());
  Peer* const peer = find_peer(NodeId{first.source_node});
  if (peer == nullptr || !is_from(*peer, datagrams.from.address)) return false;
  for (std::size_t i = 0; i < count; ++i) {
    const auto header = load_record<FrameHeader>(datagrams.at(i).data());
    if (header.source_node != first.source_node || NodeId{header.destination_node} != self())
      return false;
  }
  FrameArrival arrival = receiving->wire.arrival();
  arrival.are_borrowed = true;
  frame_pool = pool;
  run.peer = peer;
  run.source = datagrams.from.address;
  for (std::size_t i = 0; i < count; ++i) {
    run.frames[run.count++].bytes = datagrams.at(i);
    if (run.count == run.frames.size() || i + 1 == count) pass_run(arrival, pass_time);
  }
  receiving->wire.count_frames(count);
  return true;
}

void Node::Impl::on_inbound(rte_mbuf* packet, const Inbound& inbound, Nanos now) {
  if (inbound.kind == Inbound::Kind::kFrame) [[likely]]
    return on_frame(packet, inbound, now);
  if (inbound.kind == Inbound::Kind::kTooLong) on_too_long(inbound, now);
  if (inbound.kind == Inbound::Kind::kDatagram && datagram_sink != nullptr) {
    datagram_sink->on_datagram(inbound.source, inbound.source_port, inbound.payload);
  }
  rte_pktmbuf_free(packet);
}

// A router's word counts when it shows a frame's header that only who saw the frame can know.
void Node::Impl::on_too_long(const Inbound& inbound, Nanos now) {
  const std::size_t header_bytes = Stack::ip_and_udp_bytes(inbound.source);
  if (inbound.payload.size() < kFrameHeaderBytes || inbound.mtu <= header_bytes) return;
  const auto header = load_record<FrameHeader>(inbound.payload.data());
  Peer* peer = find_peer(NodeId{header.destination_node});
  if (peer == nullptr || NodeId{header.source_node} != self() || !is_from(*peer, inbound.source) ||
      peer->destination.port() != inbound.source_port || header.lane != lane ||
      peer->destination.source_port() != inbound.own_port) {
    return;
  }
  const auto frame_bytes = static_cast<std::uint32_t>(inbound.mtu - header_bytes);
  peer->link->on_path_limit(SessionId{header.source_session}, frame_bytes, now);
}

// A node that has moved, or a second machine with its id. Control looks into it.
void Node::Impl::on_unknown_source(NodeId named, const Inbound& inbound, Nanos now) {
  const bool is_known = named == self() || find_peer(named) != nullptr;
  if (unknown_source_sink == nullptr || !is_known || !unknown_sources.take(inbound.source, now))
    return;
  unknown_source_sink->on_unknown_source(named, inbound.source, inbound.source_port,
                                         inbound.payload);
}

// Finds the link a frame belongs to by its header; the link believes nothing of it until it has
// checked the whole frame.
[[gnu::hot]] void Node::Impl::on_frame(rte_mbuf* packet, const Inbound& inbound, Nanos now) {
  FrameError error = FrameError::kTruncated;
  const std::span<const std::byte> bytes = inbound.payload;
  if (bytes.size() >= kFrameBytesMin) {
    const auto header = load_record<FrameHeader>(bytes.data());
    const NodeId source{header.source_node};
    Peer* peer = find_peer(source);
    if (NodeId{header.destination_node} != self()) {
      error = FrameError::kDestination;
    } else if (peer == nullptr || !is_from(*peer, inbound.source)) {
      error = FrameError::kSource;
      on_unknown_source(source, inbound, now);
    } else {
      const bool joins = peer == run.peer && inbound.source == run.source &&
                         packet->pool == frame_pool && run.count < run.frames.size();
      if (!joins && run.count != 0) pass_run(receiving->wire.arrival(), now);
      std::byte* const start = rte_pktmbuf_mtod(packet, std::byte*);
      frame_pool = packet->pool;
      run.peer = peer;
      run.source = inbound.source;
      ReceivedFrame& frame = run.frames[run.count++];
      frame.bytes = {start + (bytes.data() - start), bytes.size()};
      frame.handle = reinterpret_cast<std::uintptr_t>(packet);
      return;
    }
  }
  ++statistics.frame_errors[static_cast<std::size_t>(error)];
  rte_pktmbuf_free(packet);
}

// Gives the run to its link, and frees the buffers that the link does not hold.
[[gnu::hot]] void Node::Impl::pass_run(const FrameArrival& arrival, Nanos now) {
  std::array<rte_mbuf*, kRunFramesMax> done;
  unsigned done_count = 0;
  std::size_t accepted = 0;
  for (auto frames = std::span(run.frames).first(std::exchange(run.count, 0)); !frames.empty();) {
    const std::size_t taken = run.peer->link->on_frames(frames, arrival, now);
    for (const ReceivedFrame& frame : frames.first(taken)) {
      ++statistics.frame_errors[static_cast<std::size_t>(frame.error)];
      accepted += frame.error == FrameError::kNone ? 1u : 0u;
      if (!arrival.are_borrowed && frame.disposition == FrameDisposition::kDone) {
        done[done_count++] = reinterpret_cast<rte_mbuf*>(frame.handle);
      }
    }
    frames = frames.subspan(taken);
  }
  if (done_count != 0) rte_pktmbuf_free_bulk(done.data(), done_count);
  // Echoes come on both paths, and do not show which one the peer has chosen.
  if (has_ways && accepted > std::exchange(run.echoes, 0)) [[unlikely]]
    note_way(*run.peer, run.source, now);
}

// ---- endpoints and timers ----

std::uint32_t Node::Impl::poll_endpoints(Nanos now) {
  std::uint32_t work = 0;
  if (endpoints[++resting_turn] == nullptr) resting_turn = 0;
  const Endpoint* const turn = endpoints[resting_turn];
  for (Endpoint** at = endpoints.data(); *at != nullptr; ++at) {
    Endpoint& one = **at;
    if (!one.is_resting() || &one == turn || one.has_stirred()) work += one.poll(now, *this);
  }
  for (Peer& peer : peers_) {
    if (peer.link->has_stalled()) work += peer.link->redeliver(now);
  }
  return work + router.poll();
}

// Returns whether any was due that can't wait for the next pass.
bool Node::Impl::run_timers(Nanos now) {
  bool was_due = false;
  for (Peer& peer : peers_) {
    const Nanos deadline = peer.link->next_deadline();
    if (now < deadline) [[likely]]
      continue;
    // Controls that a link has put off are due at 0. What they bring can wait.
    was_due = was_due || deadline != Nanos{} || peer.link->state() != LinkState::kUp;
    peer.link->on_time(now);
  }
  for_each_port([now, &was_due](NodePort& one) {
    Stack& stack = one.wire.stack();
    if (now < stack.next_deadline()) [[likely]]
      return;
    stack.on_time(now);
    was_due = true;
  });
  return was_due;
}

// ---- out ----

[[gnu::hot]] std::uint32_t Node::Impl::send(Nanos now) {
  if (has_ways) [[unlikely]]
    choose_ways(now);
  return transmit(now);
}

[[gnu::hot]] std::uint32_t Node::Impl::transmit(Nanos now) {
  bool is_ready = false;
  for_each_port([now, &is_ready](NodePort& to) {
    if (!to.wire.begin_send()) return;
    is_ready = true;
    if (to.wire.stack().has_packet()) to.wire.send_own(now);
  });
  // Nobody has a turn, so first_link stays: else one link might miss each pass that can send.
  if (!is_ready) return 0;
  if (has_echoes_due) [[unlikely]]
    send_echoes(now);
  // A port may have room for one burst only: who goes first changes with each pass.
  const std::size_t links = peers_.size();
  for (std::size_t i = 0; i < links; ++i) {
    std::size_t index = first_link + i;
    if (index >= links) index -= links;
    Peer& peer = peers_[index];
    Wire& out = wire_of(peer);
    if (out.is_full()) continue;  // it holds up its own links alone
    if (!peer.link->has_work()) continue;
    if (peer.link->wants_copies(now)) [[unlikely]] {
      send_with_copies(peer, now);
      continue;
    }
    out.send_from(*peer.link, peer.destination, now);
    if (peer.link->has_trial()) [[unlikely]]
      send_trials(peer, now);
  }
  if (++first_link >= links) first_link = 0;
  std::uint32_t sent = 0;
  for_each_port([&sent](NodePort& to) { sent += to.wire.end_send(); });
  if (sent != 0) sent_at = now;
  return sent;
}

void Node::Impl::publish() {
  for (Endpoint** at = endpoints.data(); *at != nullptr; ++at) {
    if (!(*at)->is_resting()) (*at)->publish();
  }
}

// ---- the end ----

void Node::leave() {
  impl_->is_leaving = true;
  impl_->delivery.leave();
}

bool Node::has_left() const {
  return !impl_->router.expects_credit() &&
         std::ranges::all_of(impl_->peers_, [](const Impl::Peer& peer) {
           return peer.link->state() != LinkState::kUp || peer.link->is_settled();
         });
}

// Says goodbye on every link. What is in flight ends as unknown if leave() did not come before.
// A few passes, so that the goodbyes leave: nobody is left to send them again.
void Node::close(Nanos now) {
  // The peer has no outcome yet for a message that went to only some of its receivers.
  const bool is_last_word = impl_->is_leaving && !impl_->delivery.has_partial();
  for (Impl::Peer& peer : impl_->peers_) peer.link->close(now, is_last_word);
  set_datagram_sink(nullptr);
  set_unknown_source_sink(nullptr);
  for (int pass = 0; pass < 3; ++pass) {
    impl_->for_each_port([now](Impl::NodePort& to) {
      to.wire.begin_pass();
      to.port.service(now);
      to.wire.retry_refused();
    });
    impl_->transmit(now);
  }
  impl_->publish();
}

// ---- sleeping ----

Pollable::Traffic Node::take_traffic() {
  const std::uint64_t delivered = impl_->delivery.statistics().delivered;
  const std::uint64_t in = delivered - std::exchange(impl_->delivered_before, delivered);
  const std::uint64_t out = std::exchange(impl_->messages_out, 0);
  if (in + out != 1) return in + out == 0 ? Traffic::kNone : Traffic::kMore;
  return in == 1 ? Traffic::kOneIn : Traffic::kOneOut;
}

bool Node::arm() {
  bool idle = impl_->first_port.arm();
  impl_->delivery.for_each_endpoint([&](Endpoint& endpoint) { idle = endpoint.arm() && idle; });
  return idle;
}

void Node::disarm() {
  impl_->first_port.disarm();
  impl_->delivery.for_each_endpoint([](Endpoint& endpoint) { endpoint.disarm(); });
}

Nanos Node::next_deadline() const {
  Nanos deadline = impl_->has_ways ? impl_->ways_due() : kNever;
  impl_->for_each_port([&](const Impl::NodePort& one) {
    deadline = std::min(deadline, one.wire.stack().next_deadline());
    // Room in a port's ring rings no bell: look again soon, and then ever more seldom. Many nodes
    // that kept looking would take the CPUs from the fabric that they wait for.
    const Nanos pause =
        std::clamp(impl_->pass_time - impl_->sent_at, kRefusedRetry, kRefusedRetryMax);
    const bool is_held_up = one.wire.waits_for_room() && one.port.is_link_up();
    if (is_held_up) deadline = std::min(deadline, impl_->pass_time + pause);
    if (one.wire.holds_link()) deadline = std::min(deadline, impl_->pass_time + kRefusedRetryMax);
  });
  for (const Impl::Peer& peer : impl_->peers_) {
    deadline = std::min(deadline, peer.link->next_deadline());
  }
  deadline = std::min(deadline, impl_->delivery.next_deadline());
  impl_->delivery.for_each_endpoint([&](const Endpoint& endpoint) {
    if (!endpoint.is_resting()) deadline = std::min(deadline, endpoint.next_deadline());
  });
  return deadline;
}

}  // namespace ringroad
