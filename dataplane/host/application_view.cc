// The part of the io lcore that an application sees: states of its peers, indices, bells and the
// verdict. Also its figures, for any thread. The other half, taking and delivering, is
// application.cc.
#include <sys/eventfd.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "dataplane/core/message_trace.h"
#include "dataplane/host/application.h"
#include "dataplane/host/socket.h"
#include "dataplane/system/clock.h"

namespace ringroad::host {

void Application::refresh_state(NodeId node, std::uint8_t priority, const Sender& sender) {
  const bool is_self = node == config_.self;
  if (!is_self && (known_peers_ >> (node.value - 1) & 1) == 0) return;  // it left
  std::uint8_t state = kPeerKnown;
  if (is_self || sender.is_connected(node)) state |= kPeerConnected;
  const std::size_t at = queue_index(node.value, priority);
  if (queues_[at].first != kNoUnit) {
    const auto reason =
        is_self ? Backpressure::kNone : sender.backpressure(node, Priority{priority});
    state |= kPeerBlocked;
    state = static_cast<std::uint8_t>(state | static_cast<unsigned>(reason) << kPeerReasonShift);
  }
  const std::uint8_t before = shown_states_[at];
  if (before == state) return;
  shown_states_[at] = state;
  control().peers[node.value][priority].store(state, std::memory_order_release);
  // A reason alone is for texts, and nobody waits for it.
  if (((before ^ state) & (kPeerConnected | kPeerBlocked)) != 0) state_changed_ = true;
}

bool Application::is_shown_right(NodeId node, const Sender& sender) const {
  // A message refreshes its own priority alone. So all are looked at, as the bytes of a word.
  static_assert(kPriorities == sizeof(std::uint64_t));
  constexpr std::uint64_t kEach = 0x0101'0101'0101'0101;
  std::uint64_t shown;
  std::memcpy(&shown, &shown_states_[queue_index(node.value, 0)], sizeof shown);
  const bool connected = node == config_.self || sender.is_connected(node);
  const std::uint64_t right = kEach * (connected ? kPeerKnown | kPeerConnected : kPeerKnown);
  return (shown & kEach * (kPeerKnown | kPeerConnected)) == right;
}

// One peer a pass: links come and go slowly, and blocked queues are refreshed as they are retried.
void Application::refresh_next_peer(const Sender& sender) {
  const NodeId node = next_peer_ == config_.peers.size() ? config_.self : config_.peers[next_peer_];
  next_peer_ = next_peer_ == config_.peers.size() ? 0 : next_peer_ + 1;
  if (is_shown_right(node, sender)) return;
  for (std::uint8_t priority = 0; priority < kPriorities; ++priority) {
    refresh_state(node, priority, sender);
  }
}

// For the peer that refresh_next_peer() looks at.
void Application::show_worth(Sender& sender) {
  const NodeId node = next_peer_ == config_.peers.size() ? config_.self : config_.peers[next_peer_];
  const auto bytes = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(sender.queue_bytes(node), geometry_.transmit_arena_bytes));
  std::atomic<std::uint32_t>& shown = control().worth[node.value];
  if (shown.load(std::memory_order_relaxed) != bytes) shown.store(bytes, std::memory_order_relaxed);
}

// The program copies by it, too. It asks in each call, so the line is written for news only.
void Application::show_distance() {
  const bool is_near = !config_.never_rings || !distance_.is_far();
  if (is_near == is_shown_near_) return;
  is_shown_near_ = is_near;
  control().verdict.is_near.store(is_near ? 1 : 0, std::memory_order_relaxed);
}

// A peer that left is not connected any more, and the outcomes of its messages are reported. The
// states of the others are published before the program learns that it is attached. It may send at
// once, and must not take them for down.
void Application::on_peers(const Sender& sender) {
  end_rest();
  const std::span<const NodeId> peers = sender.peers();
  config_.peers.assign(peers.begin(), peers.end());
  next_peer_ = 0;
  show_peers();
  for (std::size_t i = 0; i <= config_.peers.size(); ++i) refresh_next_peer(sender);
  state_changed_ = true;
}

void Application::show_peers() {
  known_peers_ = 0;
  for (const NodeId peer : config_.peers) known_peers_ |= std::uint64_t{1} << (peer.value - 1);
  control().dataplane.peers.store(known_peers_, std::memory_order_release);
  for (std::uint16_t node = 1; node <= kNodesMax; ++node) {
    if ((known_peers_ >> (node - 1) & 1) != 0 || node == config_.self.value) continue;
    for (std::uint8_t priority = 0; priority < kPriorities; ++priority) {
      shown_states_[queue_index(node, priority)] = 0;
      control().peers[node][priority].store(0, std::memory_order_relaxed);
    }
  }
}

void Application::publish() {
  if (have_backlogs_changed_) [[unlikely]]
    show_backlogs();
  const std::uint32_t head_before = shown_transmit_head_;
  const bool has_taken = transmit_head_ != head_before;
  const bool has_news = completion_tail_ != shown_completion_tail_ || receiving_.has_unpublished();
  if (!has_taken && !has_news && !state_changed_) return;
  DataplaneIndices& shown = control().dataplane;
  if (has_taken) shown.transmit_head.store(transmit_head_, std::memory_order_release);
  if (completion_tail_ != shown_completion_tail_) {
    shown.completion_tail.store(completion_tail_, std::memory_order_release);
  }
  shown_transmit_head_ = transmit_head_;
  shown_completion_tail_ = completion_tail_;
  receiving_.publish();
  // Pairs with the application's fences: between filling its ring or awaiting a head and looking at
  // the head once more, and between setting its flag and looking at everything again.
  full_fence();
  const ApplicationIndices& written = control().application;
  const bool was_full =
      has_taken &&
      written.transmit_tail.load(std::memory_order_relaxed) - head_before >= kTransmitRing;
  const bool was_awaited =
      has_taken && transmit_head_ - written.awaited_head.load(std::memory_order_relaxed) <
                       transmit_head_ - head_before;
  const bool is_changed = state_changed_ || was_full || was_awaited;
  state_changed_ = false;
  if (is_changed) {
    shown.changes.store(++changes_, std::memory_order_release);
    full_fence();
  }
  // Nobody waits for other descriptors to be taken.
  if (has_news || is_changed) wake();
}

void Application::wake() {
  std::atomic<std::uint32_t>& asleep = control().application_asleep.value;
  if (asleep.load(std::memory_order_relaxed) == 0 || asleep.exchange(0) == 0) return;
  std::atomic_ref{counters_.bells}.fetch_add(1, std::memory_order_relaxed);
  ring_bell(config_.bell);
}

// The application wakes the lcore only for the events in the flag. Descriptors without room are no
// work, and returns only if a delivery waits for them. A link's change that is not published yet is
// work, since a program may wait for it.
bool Application::arm() {
  if (is_broken()) return true;
  if (config_.never_rings) return false;
  std::uint32_t wanted = kWakeForSends;
  if (receiving_.is_stalled()) wanted |= kWakeForReturns;
  if (stuck_) wanted |= kWakeForCompletions;
  control().dataplane_asleep.value.store(wanted, std::memory_order_relaxed);
  full_fence();
  const ApplicationIndices& written = control().application;
  const bool can_take =
      written.transmit_tail.load(std::memory_order_relaxed) != transmit_head_ &&
      (!stuck_ || written.completion_head.load(std::memory_order_relaxed) != completion_head_);
  const bool can_deliver = receiving_.is_stalled() && receiving_.has_returns();
  const bool is_idle = !can_take && !can_deliver && is_all_shown_right();
  if (!is_idle) end_rest();
  return is_idle;
}

bool Application::is_all_shown_right() const {
  return sender_ == nullptr || std::ranges::all_of(config_.peers, [this](NodeId peer) {
           return is_shown_right(peer, *sender_);
         });
}

void Application::disarm() { control().dataplane_asleep.value.store(0, std::memory_order_relaxed); }

void Application::violation(std::uint32_t weight) {
  std::atomic_ref{counters_.violations}.fetch_add(1, std::memory_order_relaxed);
  if (violations_.fetch_add(weight) + weight < kViolationsMax || !mark_broken()) return;
  publish_verdict(Verdict::kGarbage);
  // An eventfd of ours alone: one write cannot block.
  ::eventfd_write(config_.notice, 1);
}

ChannelCounts Application::counts() {
  std::array<std::uint64_t, sizeof(ChannelCounts) / sizeof(std::uint64_t)> words;
  auto* const counters = reinterpret_cast<std::uint64_t*>(&counters_);
  for (std::size_t i = 0; i < words.size(); ++i) {
    words[i] = std::atomic_ref{counters[i]}.load(std::memory_order_relaxed);
  }
  auto sum = std::bit_cast<ChannelCounts>(words);
  receiving_.add_counts_to(sum);
  for (const auto& lane : on_lanes_) {
    if (lane != nullptr) lane->ring().add_counts_to(sum);
  }
  return sum;
}

void Application::set_trace(MessageTrace* trace) {
  trace_ = trace;
  control().verdict.wants_stamps.store(trace != nullptr ? 1 : 0, std::memory_order_relaxed);
}

// The descriptors that this pass may take. Their values are not checked yet, and only compared.
void Application::show_to_trace() const {
  const std::uint32_t tail = control().application.transmit_tail.load(std::memory_order_acquire);
  const std::uint32_t count = std::min(tail - transmit_head_, kTransmitBurst);
  if (count == 0) return;
  const Nanos now = monotonic_now();
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint32_t at = (transmit_head_ + i) % kTransmitRing;
    const DescriptorWords descriptor{&transmit_ring_[at]};
    if (descriptor.offset() > geometry_.transmit_arena_bytes) continue;
    const bool has_stamp = descriptor.to() <= kNodesMax;
    trace_->on_taken(transmit_arena_ + descriptor.offset(),
                     has_stamp ? word_once<std::uint64_t>(&transmit_masks_[at]) : 0, now);
  }
}

void Application::publish_verdict(Verdict verdict) {
  control().verdict.value.store(verdict, std::memory_order_release);
  ring_bell(config_.bell);
}

}  // namespace ringroad::host
