#include "dataplane/lanes/lanes.h"

#include <algorithm>
#include <utility>

#include "dataplane/base/add_counters.h"
#include "dataplane/base/check.h"
#include "dataplane/lanes/spread_program.h"

namespace ringroad {
namespace {

void add_link(NodeReport::LinkRow& sum, const NodeReport::LinkRow& lane) {
  sum.statistics.add_lane(lane.statistics);
  if (sum.state == LinkState::kUp && lane.state == LinkState::kUp) ++sum.lanes;
  sum.has_stalled = sum.has_stalled || lane.has_stalled;
  for (std::size_t p = 0; p < kPriorities; ++p) {
    sum.unresolved[p] += lane.unresolved[p];
    if (sum.backpressure[p] == Backpressure::kNone) sum.backpressure[p] = lane.backpressure[p];
  }
}

// The lane's report is older, and may have a peer that has gone since.
void add_report(NodeReport& sum, const NodeReport& lane) {
  add_counters(sum.node, lane.node);
  add_counters(sum.stack, lane.stack);
  sum.buffers += lane.buffers;
  sum.buffers_free += lane.buffers_free;
  sum.consensus.answers_lost += lane.consensus.answers_lost;
  for (std::size_t i = 0; i < lane.present_ports().size(); ++i) {
    NodeReport::PortRow& port = sum.ports[i];
    port.statistics.add(lane.ports[i].statistics);
    if (lane.ports[i].queue_count != 0) port.queues[port.queue_count++] = lane.ports[i].queues[0];
  }
  const std::span links = std::span(sum.links).first(sum.link_count);
  LinkStatistics& removed = sum.links[sum.link_count].statistics;
  removed.add_lane(lane.links[lane.link_count].statistics);
  for (const NodeReport::LinkRow& link : lane.present_links()) {
    const auto found = std::ranges::find(links, link.peer, &NodeReport::LinkRow::peer);
    if (found == links.end()) {
      removed.add_lane(link.statistics);
    } else {
      add_link(*found, link);
    }
  }
}

}  // namespace

Lanes::Lanes(Node& first, Loop& loop) : first_(first), loop_(loop), followed_idle_(loop.idle()) {
  add(first, loop);
}
Lanes::~Lanes() = default;

void Lanes::add(Node& node, Loop& loop) {
  lanes_.push_back(std::make_unique<Lane>(node, loop, lanes_));
}

template <typename Change>
void Lanes::change_others(Change&& change, std::size_t except) {
  for (const auto& other : lanes_) {
    if (other->number() != except) other->loop().call([&] { change(*other); });
  }
}

// ---- programs ----

void Lanes::attach(std::uint16_t index, Endpoint& program, std::size_t home) {
  if (count() == 1) return (void)loop_.call([&] { first_.attach(index, program); });
  spread_[index] = std::make_unique<SpreadProgram>(program, lane(home), count());
  SpreadProgram& spread = *spread_[index];
  change_others([&](Lane& other) { other.node().attach(index, *spread.on_lane(other.number())); },
                home);
  lane(home).loop().call([&] {
    lane(home).set_program(index, &spread);
    lane(home).node().attach(index, spread);
  });
}

// Before each change a whole pass follows the last, so that what the program sent still leaves.
void Lanes::detach(std::uint16_t index) {
  Lane& home = count() == 1 ? lane(0) : spread_[index]->home();
  home.loop().call([] {});
  home.loop().call([&] { home.node().detach(index); });
  if (count() == 1) return;
  change_others([](Lane& other) { (void)other.exchange(); }, home.number());
  const auto detach_guest = [&](Lane& other) {
    if (LaneRelay* const relay = home.relay_to(other.number())) relay->cancel(index);
    other.node().detach(index);
    (void)other.exchange();
  };
  change_others(detach_guest, home.number());
  // No outcome may reach the next program with its index.
  home.loop().call([&] {
    (void)home.exchange();
    home.set_program(index, nullptr);
  });
  spread_[index].reset();
}

BindResult Lanes::bind(std::uint16_t index, MessageType type, BindMode mode) {
  BindResult result = BindResult::kBound;
  loop_.call([&] { result = first_.bind(index, type, mode); });
  // Invariant: all lanes have the same bindings.
  change_others([&](Lane& other) { RR_CHECK(other.node().bind(index, type, mode) == result); });
  return result;
}

void Lanes::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  loop_.call([&] { first_.unbind(index, type, mode); });
  change_others([&](Lane& other) { other.node().unbind(index, type, mode); });
}

// ---- links ----

void Lanes::add_to_others(const PeerConfig& peer, std::uint64_t seed, Nanos now) {
  for (const auto& other : std::span(lanes_).subspan(1)) {
    Node::PeerDraft draft = other->node().draft_peer(peer, ++seed, now);
    other->loop().call([&] { RR_CHECK(other->node().add_peer(std::move(draft))); });
  }
}

void Lanes::remove_from_others(NodeId peer) {
  follow();  // closes their links; the goodbyes leave before the next call
  for (const auto& other : std::span(lanes_).subspan(1)) {
    std::unique_ptr<Link> removed;  // it is destroyed here
    other->loop().call([&] {
      removed = other->node().remove_peer(peer);
      other->monitor()->publish_report();
    });
  }
}

void Lanes::follow() {
  if (count() == 1) return;
  std::vector<std::pair<NodeId, LinkLead>> leads;
  leads.reserve(kNodesMax);
  IdlePolicy idle{};
  Nanos dead_after;
  bool is_tapped = false, is_traced = false;
  loop_.call([&] {
    for (const NodeId peer : first_.sender().peers()) {
      leads.emplace_back(peer, first_.link(peer)->lead());  // has room
    }
    followed_changes_ = first_.changes();
    idle = followed_idle_ = loop_.idle();
    dead_after = first_.dead_after();
    is_tapped = first_.tap() != nullptr;
    is_traced = first_.program_trace() != nullptr;
  });
  change_others([&](Lane& other) {
    other.node().set_dead_after(dead_after);
    for (const auto& [peer, lead] : leads) other.follow(peer, lead);
    other.node().set_tap(is_tapped ? other.monitor() : nullptr);
    other.node().set_trace(is_traced ? other.monitor() : nullptr, is_traced);
    other.loop().set_idle(idle);
  });
}

// ---- lane 0's loop ----

void Lanes::report(NodeReport& out) {
  first_.report(out);
  out.loops.front() = loop_.report();
  out.idle = loop_.idle();
  for (const auto& other : std::span(lanes_).subspan(1)) {
    add_report(out, other->monitor()->report());
    out.loops[out.loop_count++] = other->loop().report();
  }
}

// ---- the end ----

bool Lanes::leave() {
  bool have_left = true;
  for (const auto& one : lanes_) {
    const auto leave = [&] {
      one->node().leave();
      have_left = one->node().has_left() && have_left;
    };
    // The first call makes a whole pass go before, which takes what programs have just sent.
    if (one->loop().call([] {}, seconds(1))) (void)one->loop().call(leave, seconds(1));
  }
  return have_left;
}

// From the last lane down: relays lead to lower lanes, and lane 0 sends for those without a queue.
void Lanes::close(Nanos now) {
  for (std::size_t number = count(); number-- > 0;) {
    lane(number).node().close(now);
    (void)lane(number).exchange();
    if (number != 0) lane(number).monitor()->publish_report();
  }
  for (const auto& one : lanes_) (void)one->exchange();
  for (const auto& program : spread_) {
    if (program != nullptr) program->publish();
  }
}

}  // namespace ringroad
