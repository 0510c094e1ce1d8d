// Whether a message may be sent now: what the caller asks for, the peers' state as the dataplane
// shows it, and the room in ring, quotas and records. Takes nothing.
#include <algorithm>
#include <bit>
#include <iterator>
#include <numeric>
#include <tuple>

#include "dataplane/client/error.h"
#include "dataplane/client/service_nodes.h"
#include "dataplane/client/transmit_half.h"
#include "dataplane/core/message.h"

namespace ringroad::client {
namespace {

using host::kTransmitUnits;

constexpr std::uint32_t kReserveParts = 16;  // of a node's limit; see share_of()

dist_net_reason_t reason_of(Backpressure reason) {
  constexpr dist_net_reason_t kReasons[] = {DIST_NET_REASON_QUEUE, DIST_NET_REASON_MESSAGE_CREDIT,
                                            DIST_NET_REASON_BYTE_CREDIT, DIST_NET_REASON_FLIGHT};
  const auto index = static_cast<std::size_t>(reason);
  return index < std::size(kReasons) ? kReasons[index] : DIST_NET_REASON_QUEUE;
}

// Of the refusals of several nodes, the caller gets one that says to try again, if there is any. So
// neither error nor reason depends on the nodes' ids.
void keep_weightier(dist_net_error_details_t& kept, const dist_net_error_details_t& other) {
  const auto weight = [](const dist_net_error_details_t& refusal) {
    return std::tuple{refusal.error == DIST_NET_WOULD_BLOCK, refusal.reason, refusal.node != 0};
  };
  if (weight(other) > weight(kept)) kept = other;
}

constexpr dist_net_error_details_t kNoLink{
    DIST_NET_NOT_CONNECTED, DIST_NET_REASON_NONE, 0, 0, 0, 0};

}  // namespace

std::uint64_t TransmitHalf::peers() const {
  return control_.dataplane.peers.load(std::memory_order_acquire);
}

bool TransmitHalf::is_known(std::uint32_t node) const {
  if (node == attachment_.offer().node_id) return true;
  return node >= 1 && node <= kNodesMax && (peers() >> (node - 1) & 1) != 0;
}

// The dataplane shows a link's change priority by priority. The last one says that all are shown.
bool TransmitHalf::is_connected(std::uint32_t node) const {
  return is_known(node) && (node == attachment_.offer().node_id ||
                            (control_.peers[node][kPriorities - 1].load(std::memory_order_acquire) &
                             host::kPeerConnected) != 0);
}

dist_net_error_t TransmitHalf::check(const dist_net_outgoing_t& message) const {
  if ((message.flags & ~DIST_NET_WANT_OUTCOME) != 0) return fail(DIST_NET_INVALID_ARGUMENT);
  if (message.priority == 0 || message.priority >= kPriorities) return fail(DIST_NET_BAD_PRIORITY);
  if (message.size > message_bytes_max_) {
    return fail({DIST_NET_TOO_LARGE, DIST_NET_REASON_NONE, message.node, message.priority,
                 message.size, message_bytes_max_});
  }
  if (message.node < DIST_NET_BROADCAST && !is_known(message.node)) {
    return fail({DIST_NET_NO_SUCH_NODE, DIST_NET_REASON_NONE, message.node, 0, 0, 0});
  }
  return DIST_NET_SUCCESS;
}

// The quota does not count messages that wait for receivers without room.
//
// A node's limit is the quota's percentage of what all other messages leave of the units and the
// arena. So stalled nodes and receivers always leave room for the rest, and a node that is alone
// has its whole quota. A broadcast's own unit counts among the others.
//
// A priority leaves one part of the limit for each more urgent one that the program has used. So a
// program with a single priority reserves nothing.
TransmitHalf::Share TransmitHalf::share_of(std::uint16_t node, std::uint32_t priority) const {
  host::Quota used = quota_.used(node);
  if (control_.verdict.backlogs.load(std::memory_order_relaxed) != 0) [[unlikely]] {
    const auto& waiting = control_.waiting[node];
    used.messages -= std::min(used.messages, waiting.messages.load(std::memory_order_relaxed));
    used.bytes -= std::min(used.bytes, waiting.bytes.load(std::memory_order_relaxed));
  }
  const host::Quota& quota = quota_.quota();
  const auto percentage_of = [&quota](std::uint64_t others) {
    return static_cast<std::uint32_t>(others * quota.messages / kTransmitUnits);
  };
  // A batch's block may be smaller than the quota that it takes.
  const std::uint32_t other_bytes = block_bytes_ - std::min(block_bytes_, used.bytes);
  host::Quota limit{std::max(1U, quota.messages - percentage_of(units_ - used.messages)),
                    quota.bytes - percentage_of(other_bytes)};
  if (const std::uint32_t more_urgent = priorities_ & ((1U << priority) - 1); more_urgent != 0) {
    const auto parts = static_cast<std::uint32_t>(std::popcount(more_urgent));
    limit.messages -= limit.messages / kReserveParts * parts;
    limit.bytes -= limit.bytes / kReserveParts * parts;
  }
  return {.used = used, .limit = limit};
}

// The bytes that a new message may wait behind. It overtakes less urgent ones.
std::uint32_t TransmitHalf::bytes_ahead(std::uint16_t node, std::uint32_t priority) const {
  if (priorities_ >> priority <= 1) return quota_.used(node).bytes;
  const auto& bytes = priority_bytes_[node];
  return std::accumulate(bytes.begin(), bytes.begin() + priority + 1, 0U);
}

// Whether the message's flow has as long a backlog as it may.
TransmitHalf::Reader TransmitHalf::reader_of(std::uint32_t node,
                                             const dist_net_outgoing_t& message) const {
  const std::uint32_t backlogs = control_.verdict.backlogs.load(std::memory_order_acquire);
  for (std::uint32_t i = 0; i + 1 < backlogs; ++i) {
    const std::uint64_t flow = control_.full[i].load(std::memory_order_relaxed);
    if ((flow & ~host::kFlowStopped) != host::full_flow(node, message.priority, message.type)) {
      continue;
    }
    return (flow & host::kFlowStopped) != 0 ? Reader::kStopped : Reader::kFull;
  }
  return Reader::kHasRoom;
}

bool TransmitHalf::may_send(std::uint32_t node, const dist_net_outgoing_t& message,
                            host::Quota& room, dist_net_error_details_t& refusal) const {
  const std::uint8_t state = control_.peers[node][message.priority].load(std::memory_order_relaxed);
  refusal = {DIST_NET_WOULD_BLOCK, DIST_NET_REASON_NONE, node, message.priority, 0, 0};
  if ((state & host::kPeerConnected) == 0 && node != attachment_.offer().node_id) {
    refusal.error = DIST_NET_NOT_CONNECTED;
    return false;
  }
  if ((state & host::kPeerBlocked) != 0) {
    refusal.reason = reason_of(static_cast<Backpressure>(state >> host::kPeerReasonShift));
    return false;
  }
  if (reader_of(node, message) != Reader::kHasRoom) [[unlikely]] {
    refusal.reason = DIST_NET_REASON_RECEIVER;
    refusal.used = message.type;
    return false;
  }
  const auto at = static_cast<std::uint16_t>(node);
  const std::uint32_t block =
      host::BlockAllocator::block_bytes(static_cast<std::uint32_t>(message.size));
  const auto [used, limit] = share_of(at, message.priority);
  if (used.messages >= limit.messages) {
    refusal.reason = DIST_NET_REASON_QUOTA_MESSAGES;
    refusal.used = used.messages;
    refusal.limit = limit.messages;
    return false;
  }
  // The dataplane may advise fewer bytes than the limit.
  const std::uint32_t shown = control_.worth[at].load(std::memory_order_relaxed);
  const std::uint32_t worth = shown == 0 ? limit.bytes : std::min(shown, limit.bytes);
  const std::uint32_t ahead = std::min(used.bytes, bytes_ahead(at, message.priority));
  room = {
      limit.messages - used.messages,
      std::min(worth - std::min(worth, ahead), limit.bytes - std::min(limit.bytes, used.bytes))};
  if (used.bytes == 0 || block <= room.bytes) return true;
  const bool is_over_limit = used.bytes + block > limit.bytes;
  if (ahead == 0 && !is_over_limit) return true;
  refusal.reason = is_over_limit ? DIST_NET_REASON_QUOTA_BYTES : DIST_NET_REASON_DELAY;
  refusal.used = is_over_limit ? used.bytes : ahead;
  refusal.limit = is_over_limit ? limit.bytes : worth;
  return false;
}

dist_net_error_t TransmitHalf::would_block(const dist_net_error_details_t& refusal) {
  if (refusal.error == DIST_NET_WOULD_BLOCK) ++statistics_.would_block;
  return fail(refusal);
}

// The nodes of the service that would take it now. The dataplane chooses one of them.
dist_net_error_t TransmitHalf::find_service(const dist_net_outgoing_t& message, Route& route) {
  const auto [service, targets] = targets_of_service(message.node, message.type);
  if (targets.empty()) return dist_net_error_details().error;
  dist_net_error_details_t told = kNoLink, refusal{};
  dist_net_outgoing_t to_instance = message;
  for (const auto [node, type] : targets) {
    const std::uint64_t bit = std::uint64_t{1} << (node - 1);
    if ((route.peers & bit) != 0 || !is_known(node)) continue;
    to_instance.type = type;
    if (may_send(node, to_instance, route.room, refusal)) {
      if ((route.peers & (bit - 1)) == 0) route.type = type;
      route.peers |= bit;
    } else {
      keep_weightier(told, refusal);
    }
  }
  route.service = service;
  route.is_to_service = true;
  return route.peers != 0 ? DIST_NET_SUCCESS : would_block(told);
}

// A broadcast goes to all connected nodes or to none, but for those whose reader has stopped.
dist_net_error_t TransmitHalf::find_peers(const dist_net_outgoing_t& message, Route& route) {
  dist_net_error_details_t busy = kNoLink, left_out = kNoLink, refusal{};
  for (std::uint64_t left = peers(); left != 0; left &= left - 1) {
    const auto node = static_cast<std::uint32_t>(std::countr_zero(left)) + 1;
    if (may_send(node, message, route.room, refusal)) {
      route.peers |= left & -left;
      ++route.units;
    } else if (refusal.error == DIST_NET_NOT_CONNECTED ||
               reader_of(node, message) == Reader::kStopped) {
      keep_weightier(left_out, refusal);
    } else {
      keep_weightier(busy, refusal);
    }
  }
  if (busy.node != 0) return would_block(busy);
  // Told even when some of the peers accept: the caller sees that from the count.
  if (left_out.node != 0 || route.peers == 0) would_block(left_out);
  return route.peers != 0 ? DIST_NET_SUCCESS : left_out.error;
}

dist_net_error_t TransmitHalf::find_route(const dist_net_outgoing_t& message, Route& route) {
  if (message.node > DIST_NET_BROADCAST) return find_service(message, route);
  if (message.node == DIST_NET_BROADCAST) return find_peers(message, route);
  dist_net_error_details_t refusal{};
  return may_send(message.node, message, route.room, refusal) ? DIST_NET_SUCCESS
                                                              : would_block(refusal);
}

// Everything that can refuse it has been asked when this succeeds.
dist_net_error_t TransmitHalf::admit(dist_net_outgoing_t& message, Route& route) {
  message.accepted = 0;
  if (message.node == DIST_NET_BROADCAST) note_accepted_nodes(0);
  dist_net_error_t error = check(message);
  if (error != DIST_NET_SUCCESS) return error;
  priorities_ |= 1U << message.priority;
  if (should_drain()) drain();
  error = find_route(message, route);
  return error == DIST_NET_SUCCESS ? check_room(message, route.units) : error;
}

dist_net_error_t TransmitHalf::check_room(const dist_net_outgoing_t& message, std::uint32_t units) {
  const auto refuse = [&](dist_net_reason_t reason, std::uint32_t used, std::uint32_t limit) {
    return would_block({DIST_NET_WOULD_BLOCK, reason, 0, message.priority, used, limit});
  };
  if (tail_ - head_seen_ == host::kTransmitRing) read_head();
  if (tail_ - head_seen_ >= host::kTransmitRing) {
    return refuse(DIST_NET_REASON_RING, host::kTransmitRing, host::kTransmitRing);
  }
  if (units_ + units > kTransmitUnits) {
    return refuse(DIST_NET_REASON_UNRESOLVED, units_, kTransmitUnits);
  }
  const std::uint32_t outcomes = outcome_tail_ - outcome_head_ + outcomes_owed_;
  if ((message.flags & DIST_NET_WANT_OUTCOME) != 0 && outcomes + units > kOutcomesMax) {
    return refuse(DIST_NET_REASON_OUTCOMES, outcomes, kOutcomesMax);
  }
  return DIST_NET_SUCCESS;
}

}  // namespace ringroad::client
