#include "control/cluster/gossip_driver.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

#include "control/base/wait_for_call.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::control {
namespace {

static_assert(kGossipBytesMax <= host::kControlPayloadMax);

// A dataplane that has just begun has no links yet.
constexpr Nanos kLinksComeWithin = seconds(5);
// Changes of members that the log has of one second; /metrics counts them all.
constexpr std::uint64_t kLinesMax = 16;
// From so many on, records wait for the next tick. A wake-up for each costs more than the records.
constexpr int kLinksToDoze = 8;

std::string label_or_nothing(const std::string& text) { return is_label(text) ? text : ""; }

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
      return "member replaced: it started again, or is another machine";
    case GossipEventKind::kChanged:
      return "member changed its name, place or version";
    default:
      return "member changed";
  }
}

LogLevel level_of(GossipEventKind kind) {
  return kind == GossipEventKind::kFailed ? LogLevel::kWarning : LogLevel::kInfo;
}

Nanos longest_round_trip(std::span<const NodeReport::LinkRow> links) {
  Nanos longest;
  for (const NodeReport::LinkRow& link : links) {
    if (link.state == LinkState::kUp) longest = std::max(longest, link.statistics.smoothed_rtt);
  }
  return longest;
}

std::string text_of(const MemberEndpoint& endpoint) {
  return to_string(endpoint.address, endpoint.port);
}

}  // namespace

NodeIdentity own_identity(const NodeConfig& config, const std::string& version) {
  const LocalNodeConfig& local = config.local_node;
  return {.name = label_or_nothing(local.name),
          .zone = label_or_nothing(local.zone),
          .region = label_or_nothing(local.region),
          .version = label_or_nothing(version),
          .endpoint = {.address = local.advertised(local.bind_address), .port = local.bind_port}};
}

GossipDriver::GossipDriver(asio::io_context& loop, DataplaneChannel& channel, NodeModel& state,
                           Log& log)
    : channel_(channel),
      state_(state),
      log_(log),
      timer_(loop),
      gossip_(state.table(), random_seed(), state.config().discovery.gossip.timers(),
              monotonic_now()),
      latest_(monotonic_now()) {}

void GossipDriver::publish() {
  if (lines_ > kLinesMax) {
    log_.info("more changes of members than are listed", {{"count", lines_ - kLinesMax}});
  }
  lines_ = 0;
  if (is_stopped_ || !can_hear(monotonic_now())) return;
  gossip_.set_round_trip(longest_round_trip(state_.links()));
  gossip_.publish();
  tick();
  if (!std::exchange(is_running_, true)) wait();
}

bool GossipDriver::on_message(NodeId from, std::uint32_t type, std::span<const std::byte> bytes,
                              Nanos came) {
  if (type != host::kSystemControl) return false;
  // A process that was halted has not heard anything meanwhile.
  const Nanos read = monotonic_now();
  const Nanos now = latest_ =
      std::clamp(came, std::max(latest_, read - gossip_.tick_interval()), read);
  const bool is_read = gossip_.on_message(from, bytes, now);
  ++totals_.received;
  if (!is_read) ++totals_.malformed;
  return is_read;
}

void GossipDriver::stop() {
  is_stopped_ = true;
  timer_.cancel();
  if (!std::exchange(is_running_, false)) return;
  gossip_.leave();
  tick();
}

bool GossipDriver::can_hear(Nanos now) const {
  return state_.is_live() &&
         (state_.links_up() != 0 || now - state_.attached_since() >= kLinksComeWithin);
}

// Messages that wait are read before: the loop serves descriptors first, and then timers.
void GossipDriver::wait() {
  const Nanos pause = until_beat(gossip_.tick_interval(), monotonic_now());
  timer_.expires_after(std::chrono::nanoseconds(pause.count));
  timer_.async_wait([this](asio::error_code error) {
    if (error) return;
    is_running_ = is_running_ && can_hear(monotonic_now());
    if (!is_running_) return channel_.collect(false);
    tick();
    wait();
  });
}

void GossipDriver::tick() {
  const std::uint64_t links = state_.links_up();
  channel_.collect(is_running_ && std::popcount(links) >= kLinksToDoze);
  const Nanos now = latest_ = monotonic_now();
  const Gossip::Output output = gossip_.tick(now, links);
  channel_.together([&] {
    for (const auto& each : output.messages) send(each.to, each.bytes);
  });
  for (const GossipEvent& event : output.events) tell(event);
}

// A message that finds no room is lost; the next one replaces it.
void GossipDriver::send(NodeId to, std::span<const std::byte> bytes) {
  if (!channel_.send(to, host::kSystemControl, bytes)) return;
  ++totals_.sent;
  totals_.bytes_sent += bytes.size();
}

void GossipDriver::tell(const GossipEvent& event) {
  if (event.kind == GossipEventKind::kDuplicate) return;  // DuplicateWatch tells of these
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

GossipTotals GossipDriver::totals() const {
  GossipTotals totals = totals_;
  totals.health = gossip_.health();
  const Nanos now = monotonic_now();
  for (const NodeEntry& entry : state_.table().entries()) {
    if (entry.is_listed(now)) ++totals.members[static_cast<std::size_t>(*entry.member)];
  }
  return totals;
}

}  // namespace ringroad::control
