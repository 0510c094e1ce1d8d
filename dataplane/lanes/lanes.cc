#include "dataplane/lanes/lanes.h"

#include <algorithm>
#include <utility>

#include "dataplane/base/add_counters.h"
#include "dataplane/base/check.h"
#include "dataplane/lanes/lane_relay.h"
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
  for (std::size_t i = 0; i < lane.present_ports().size(); ++i) {
    NodeReport::PortRow& port = sum.ports[i];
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

Lanes::Lanes(Node& first, Loop& loop) : first_(first), loop_(loop), followed_idle_(loop.idle()) {}
Lanes::~Lanes() = default;

void Lanes::add(Node& node, Loop& loop, rte_mempool* pool) {
  relays_.push_back(std::make_unique<LaneRelay>(node, loop, loop_, pool));
}

template <typename Change>
void Lanes::change_others(Change&& change) {
  for (const auto& relay : relays_) relay->loop().call([&] { change(*relay); });
}

// ---- programs ----

void Lanes::attach(std::uint16_t index, Endpoint& program) {
  if (relays_.empty()) return (void)loop_.call([&] { first_.attach(index, program); });
  spread_[index] = std::make_unique<SpreadProgram>(program, index, first_, relays_);
  SpreadProgram& spread = *spread_[index];
  share_inbox_frames();
  std::size_t next = 0;
  change_others([&](LaneRelay& relay) { relay.node().attach(index, spread.for_relay(next++)); });
  loop_.call([&] {
    programs_[index] = &spread;
    first_.attach(index, spread);
  });
}

// Before each change a whole pass follows the last, so that what the program sent still leaves.
void Lanes::detach(std::uint16_t index) {
  loop_.call([] {});
  loop_.call([&] { first_.detach(index); });
  if (relays_.empty()) return;
  change_others([](LaneRelay& relay) { (void)relay.take_sent(); });
  change_others([index](LaneRelay& relay) {
    relay.node().detach(index);
    relay.publish();
  });
  // No outcome may reach the next program in its place.
  loop_.call([&] {
    (void)poll();
    programs_[index] = nullptr;
  });
  spread_[index].reset();
  share_inbox_frames();
}

void Lanes::share_inbox_frames() {
  const auto count = static_cast<std::uint32_t>(
      std::ranges::count_if(spread_, [](const auto& program) { return program != nullptr; }));
  for (const auto& program : spread_) {
    if (program == nullptr) continue;
    program->inbox().set_frames_max(std::min(kInboxFrames, kInboxFramesOfAll / count));
  }
}

BindResult Lanes::bind(std::uint16_t index, MessageType type, BindMode mode) {
  BindResult result = BindResult::kBound;
  loop_.call([&] { result = first_.bind(index, type, mode); });
  // Invariant: all lanes have the same bindings.
  change_others(
      [&](LaneRelay& relay) { RR_CHECK(relay.node().bind(index, type, mode) == result); });
  return result;
}

void Lanes::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  loop_.call([&] { first_.unbind(index, type, mode); });
  change_others([&](LaneRelay& relay) { relay.node().unbind(index, type, mode); });
}

// ---- links ----

void Lanes::add_to_others(const PeerConfig& peer, std::uint64_t seed, Nanos now) {
  for (const auto& relay : relays_) {
    Node::PeerDraft draft = relay->node().draft_peer(peer, ++seed, now);
    relay->loop().call([&] { RR_CHECK(relay->node().add_peer(std::move(draft))); });
  }
}

void Lanes::remove_from_others(NodeId peer) {
  follow();  // closes their links; the goodbyes leave before the next call
  for (const auto& relay : relays_) {
    std::unique_ptr<Link> removed;  // it is destroyed here
    relay->loop().call([&] {
      removed = relay->node().remove_peer(peer);
      relay->show_report();
    });
  }
}

void Lanes::follow() {
  if (relays_.empty()) return;
  std::vector<std::pair<NodeId, LinkLead>> leads;
  leads.reserve(kNodesMax);
  IdlePolicy idle{};
  bool is_tapped = false;
  loop_.call([&] {
    for (const NodeId peer : first_.sender().peers()) {
      leads.emplace_back(peer, first_.link(peer)->lead());  // has room
    }
    followed_changes_ = first_.changes();
    idle = followed_idle_ = loop_.idle();
    is_tapped = first_.tap() != nullptr;
  });
  change_others([&](LaneRelay& relay) {
    for (const auto& [peer, lead] : leads) relay.node().follow(peer, lead);
    relay.node().set_tap(is_tapped ? &relay : nullptr);
    relay.loop().set_idle(idle);
    relay.publish();
  });
  loop_.call([&] {
    for (const auto& relay : relays_) {
      for (const auto& [peer, lead] : leads) relay->on_followed(peer, lead.began);
    }
  });
}

// ---- lane 0's loop ----

std::uint32_t Lanes::poll() {
  std::uint32_t work = 0;
  for (const auto& relay : relays_) work += relay->exchange(programs_, first_.tap());
  return work;
}

bool Lanes::is_idle() const { return std::ranges::none_of(relays_, &LaneRelay::has_news); }

void Lanes::report(NodeReport& out) {
  first_.report(out);
  out.loops.front() = loop_.report();
  out.idle = loop_.idle();
  for (const auto& relay : relays_) {
    add_report(out, relay->report());
    out.loops[out.loop_count++] = relay->loop().report();
  }
}

// ---- the end ----

bool Lanes::leave() {
  bool have_left = true;
  const auto leave_in = [&have_left](Loop& loop, Node& node) {
    const auto leave = [&] {
      node.leave();
      have_left = node.has_left() && have_left;
    };
    (void)loop.call(leave, seconds(1));
  };
  leave_in(loop_, first_);
  for (const auto& relay : relays_) leave_in(relay->loop(), relay->node());
  return have_left;
}

// Lane 0 goes last: it sends for lanes without a queue, and tells the programs.
void Lanes::close(Nanos now) {
  (void)poll();
  for (const auto& relay : relays_) {
    (void)relay->take_sent();
    relay->node().close(now);
    relay->show_report();
  }
  (void)poll();
  for (const auto& program : spread_) {
    if (program != nullptr) (void)program->inbox().drain();
  }
  first_.close(now);
}

}  // namespace ringroad
