// How the lanes of links that lcore 0 runs take part in a pass, where links have several. A pass
// looks at those alone to which something has happened, or whose deadline has come: sixteen lanes
// cost little more than one. Who sends is LaneTurns' choice.
#include <algorithm>
#include <bit>
#include <utility>

#include "dataplane/node/node_impl.h"

namespace ringroad {
namespace {

// Under load, the deadlines of lanes that wait for their turn change in each pass. They are asked
// for together, so often: a timer of such a lane may be so late.
constexpr Nanos kDeadlinesLook = microseconds(100);

}  // namespace

// Delivers again the messages that busy programs did not take. Returns how many were taken now.
std::uint32_t Node::Impl::redeliver_by_lanes(Nanos now) {
  std::uint32_t taken = 0;
  for (Peer& peer : peers_) {
    PeerLanes& all = *peer.lanes;
    all.turns.begin_pass(wire_of(peer).share());
    for (std::uint32_t left = all.stalled & all.own; left != 0; left &= left - 1) {
      const auto number = static_cast<std::uint8_t>(std::countr_zero(left));
      Link& link = quiet_link(peer, number);
      if (link.has_stalled()) {
        taken += link.redeliver(now);
        all.wake(number);
      }
      if (!link.has_stalled()) all.stalled &= ~(1u << number);
    }
  }
  return taken;
}

// Returns whether any was due that can't wait for the next pass, nor for its lane's turn.
bool Node::Impl::run_timers_of_lanes(Nanos now) {
  bool was_due = false;
  for (Peer& peer : peers_) {
    PeerLanes& all = *peer.lanes;
    std::uint32_t later = 0;
    if (now < all.deadlines_look) {
      later = all.awake & all.turns.waiting();
    } else {
      all.deadlines_look = now + kDeadlinesLook;
    }
    std::uint32_t left = std::exchange(all.awake, later) & ~later;
    if (now >= all.due) {
      all.due = kNever;
      for (std::size_t number = 0; number < kLanesMax; ++number) {
        if (now >= all.deadlines[number]) {
          left |= 1u << number;
        } else {
          all.due = std::min(all.due, all.deadlines[number]);
        }
      }
    }
    for (left &= all.own; left != 0; left &= left - 1) {
      const auto number = static_cast<std::uint8_t>(std::countr_zero(left));
      Link& link = quiet_link(peer, number);
      if (now >= link.next_deadline()) {
        const bool is_waiting = ((all.turns.waiting() >> number) & 1) != 0;
        was_due = (run_timers_of(link, now) && !is_waiting) || was_due;
        all.wake(number);
      }
      all.deadlines[number] = link.next_deadline();
      all.due = std::min(all.due, all.deadlines[number]);
    }
  }
  return was_due;
}

void Node::Impl::send_by_lanes(Peer& peer, Wire& out, Nanos now) {
  PeerLanes& all = *peer.lanes;
  std::uint32_t ready = all.sending & all.own;
  for (std::uint32_t left = ready & ~all.turns.waiting(); left != 0; left &= left - 1) {
    const auto number = static_cast<std::uint8_t>(std::countr_zero(left));
    if (!quiet_link(peer, number).has_work()) ready &= ~(1u << number);
  }
  all.sending = ready;
  all.may_be_urgent = all.may_be_urgent && peer.link->has_urgent_work();
  all.turns.run(ready, all.may_be_urgent ? 1 : 0, [&](std::uint8_t number, std::uint32_t most) {
    Link& link = quiet_link(peer, number);
    const std::uint64_t before = link.statistics().frames_sent;
    if (!out.is_full()) {
      out.send_from(link, number == 0 ? peer.destination : own_lane(all, number).destination, now,
                    most);
    }
    const auto sent = static_cast<std::uint32_t>(link.statistics().frames_sent - before);
    const bool has_more = link.has_work();
    all.awake |= 1u << number;
    if (!has_more) all.sending &= ~(1u << number);
    return LaneTurns::Sent{.frames = out.is_full() ? most : sent, .has_more = has_more};
  });
}

}  // namespace ringroad
