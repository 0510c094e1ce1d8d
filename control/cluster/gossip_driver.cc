#include "control/cluster/gossip_driver.h"

#include <algorithm>
#include <bit>
#include <chrono>

#include "control/core/summary.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::control {
namespace {

// One node that answers is enough. The others are asked if its answer left them out.
constexpr int kJoinsAtOnce = 3;
// Deadlines within this time share a wake-up.
constexpr Nanos kRestLeast = milliseconds(5);
// Changes of members that the log has of one second; /metrics counts them all.
constexpr std::uint64_t kLinesMax = 16;

std::string label_or_nothing(const std::string& text) { return is_label(text) ? text : ""; }

bool lives(const Member& member) {
  return member.state == MemberState::kAlive || member.state == MemberState::kSuspect;
}

GossipSight::State sight_of(MemberState state) {
  switch (state) {
    case MemberState::kAlive:
      return GossipSight::State::kAlive;
    case MemberState::kSuspect:
      return GossipSight::State::kSuspect;
    default:
      return GossipSight::State::kDead;
  }
}

const char* describe_event(GossipEventKind kind) {
  switch (kind) {
    case GossipEventKind::kJoined:
      return "member joined";
    case GossipEventKind::kFailed:
      return "member failed: it no longer answers";
    case GossipEventKind::kLeft:
      return "member left";
    case GossipEventKind::kReturned:
      return "member returned";
    case GossipEventKind::kReplaced:
      return "member replaced: it started anew, or is another machine";
    case GossipEventKind::kChanged:
      return "member changed its name, place or version";
    case GossipEventKind::kDuplicate:
      break;
  }
  return "member changed";
}

LogLevel level_of(GossipEventKind kind) {
  return kind == GossipEventKind::kFailed ? LogLevel::kWarning : LogLevel::kInfo;
}

std::string text_of(const MemberEndpoint& endpoint) {
  return to_string(endpoint.address, endpoint.port);
}

}  // namespace

MemberRecord own_record(const NodeConfig& config, const std::string& version) {
  const LocalNodeConfig& local = config.local_node;
  MemberRecord record;
  record.name = label_or_nothing(local.name);
  record.zone = label_or_nothing(local.zone);
  record.region = label_or_nothing(local.region);
  record.version = label_or_nothing(version);
  record.endpoint = {.address = local.bind_address, .port = local.bind_port};
  return record;
}

GossipDriver::GossipDriver(asio::io_context& loop, Log& log, const NodeConfig& config, Send send)
    : log_(log),
      send_(std::move(send)),
      timer_(loop),
      gossip_(config.local_node.node_id, random_seed(),
              {.timers = config.discovery.gossip.timers()}, monotonic_now()) {}

void GossipDriver::tick(std::uint64_t links_up, const MemberRecord& self) {
  if (is_stopped_) return;
  if (lines_ > kLinesMax) {
    log_.info("more changes of members than are listed", {{"count", lines_ - kLinesMax}});
  }
  lines_ = 0;
  links_up_ = links_up;
  is_running_ = true;
  gossip_.set_self(self);
  join_some();
  drain();
}

void GossipDriver::pause() {
  is_running_ = false;
  links_up_ = asked_ = 0;
  wakes_.reset();
  timer_.cancel();
}

void GossipDriver::on_message(NodeId from, std::span<const std::byte> bytes) {
  gossip_.on_message(from, bytes, monotonic_now());
  drain();
}

void GossipDriver::stop() {
  if (is_stopped_) return;
  is_stopped_ = true;
  gossip_.leave();
  drain();
  pause();
}

void GossipDriver::join_some() {
  const std::uint64_t unknown = links_up_ & ~living();
  asked_ &= unknown;
  int joins = 0;
  for (std::uint64_t left = unknown & ~asked_; left != 0 && joins < kJoinsAtOnce; ++joins) {
    const NodeId node{static_cast<std::uint16_t>(std::countr_zero(left) + 1)};
    gossip_.join(node);
    asked_ |= node_bit(node);
    left &= left - 1;
  }
}

void GossipDriver::drain() {
  while (const std::optional<Gossip::Outgoing> message = gossip_.poll()) {
    if ((links_up_ & node_bit(message->to)) != 0) send_(message->to, message->bytes);
  }
  while (const std::optional<GossipEvent> event = gossip_.poll_event()) tell(*event);
  if (is_running_ && !is_stopped_) wait();
}

void GossipDriver::tell(const GossipEvent& event) {
  if (event.kind == GossipEventKind::kDuplicate) return;  // RivalWatch tells of these
  ++totals_.events[static_cast<std::size_t>(event.kind)];
  if (++lines_ > kLinesMax) return;
  const std::string endpoint = text_of(event.endpoint), other = text_of(event.other);
  if (event.other == MemberEndpoint{} || event.other == event.endpoint) {
    log_.write(level_of(event.kind), describe_event(event.kind),
               {{"node", event.node.value}, {"endpoint", endpoint}});
  } else {
    log_.write(level_of(event.kind), describe_event(event.kind),
               {{"node", event.node.value}, {"endpoint", endpoint}, {"other", other}});
  }
}

// Messages that wait are read before: the loop serves descriptors first, and then timers.
void GossipDriver::wait() {
  const Nanos now = monotonic_now();
  const Nanos due = std::max(gossip_.next_deadline(), now + kRestLeast);
  if (wakes_ && *wakes_ <= due) return;
  wakes_ = due;
  timer_.expires_after(std::chrono::nanoseconds((due - now).count));
  timer_.async_wait([this](asio::error_code error) {
    if (error || !is_running_) return;
    wakes_.reset();
    gossip_.tick(monotonic_now());
    drain();
  });
}

std::uint64_t GossipDriver::nodes_in(MemberState state) const {
  std::uint64_t nodes = gossip_.forgotten(state);
  for (const Member& member : gossip_.members()) {
    if (member.state == state) nodes |= node_bit(member.node);
  }
  return nodes;
}

std::uint64_t GossipDriver::gone_for(Nanos age) const {
  const Nanos before = monotonic_now() - age;
  std::uint64_t nodes = gossip_.forgotten();
  for (const Member& member : gossip_.members()) {
    if (!lives(member) && member.since <= before) nodes |= node_bit(member.node);
  }
  return nodes;
}

// A member's word on one that has failed is older than the failure, and does not count. Nodes
// without gossip count as alive.
std::vector<GossipSight> GossipDriver::sights() const {
  std::vector<GossipSight> sights;
  for (const Member& observer : gossip_.members()) {
    if (!lives(observer) || !observer.record.hears) continue;
    for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
      const NodeId subject{id};
      if (subject == observer.node) continue;
      const bool is_heard = (*observer.record.hears & node_bit(subject)) != 0;
      const Member* const member = gossip_.find(subject);
      const MemberState state = member == nullptr ? MemberState::kAlive : member->state;
      sights.push_back({.observer = observer.node,
                        .subject = subject,
                        .state = is_heard ? sight_of(state) : GossipSight::State::kDead,
                        .since = member == nullptr ? Nanos{} : member->since});
    }
  }
  return sights;
}

std::vector<Rivals> GossipDriver::rivals() const {
  std::vector<Rivals> rivals;
  for (const Member& member : gossip_.members()) {
    if (!member.rival) continue;
    rivals.push_back({.node = member.node,
                      .address = member.record.endpoint.address,
                      .other = member.rival->address});
  }
  return rivals;
}

GossipTotals GossipDriver::totals() const {
  GossipTotals totals = totals_;
  for (const Member& member : gossip_.members()) {
    ++totals.members[static_cast<std::size_t>(member.state)];
  }
  const GossipCounts counts = gossip_.counts();
  totals.health = gossip_.health();
  totals.sent = counts.sent;
  totals.received = counts.received;
  totals.bytes_sent = counts.bytes_sent;
  totals.malformed = counts.malformed;
  return totals;
}

}  // namespace ringroad::control
