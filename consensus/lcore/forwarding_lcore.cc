#include "consensus/lcore/forwarding_lcore.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "consensus/replica/planned_restart.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::consensus {

namespace {

// No io lcore has this lane.
constexpr forward::Asker kNodeItself{.lane = UINT8_MAX};

}  // namespace

ForwardingLcore::ForwardingLcore(Node& node, Loop& loop, std::size_t unsent_bytes_max)
    : RegistryLcore(node, loop,
                    std::min(node.config().limits.message_bytes_max, forward::kRecordBytesMax)),
      forwarder_(
          {.self = node.config().local_node.node_id,
           .message_bytes_max = message_bytes_max_,
           .peers_expected = node.config().peers_planned(),
           .timeout = node.config().consensus.election_timeout() * 2,
           .first_connection = random_seed(),
           .round_trip = [this](NodeId peer) { return endpoint_->round_trip(peer); },
           .unsent_bytes_max = unsent_bytes_max},
          [this](auto... all) { return send_parts(all..., true); },
          [this](const auto&... all) { on_reply(all...); }, monotonic_now()) {
  buffers_per_peer_ = kBuffers / 8;  // one peer at a time gets more than probes
  // Each pass may send a short message, and its buffer is in use for a round trip.
  const std::uint32_t queue_messages = node.config().limits.queue_messages;
  small_buffers_per_peer_ =
      std::min(kSmallBuffers / 4, queue_messages - std::min(queue_messages, buffers_per_peer_));
}

absl::StatusOr<std::unique_ptr<ForwardingLcore>> ForwardingLcore::create(
    Lanes& lanes, Loop& loop, std::size_t unsent_bytes_max) {
  std::unique_ptr<ForwardingLcore> made(new ForwardingLcore(lanes.first(), loop, unsent_bytes_max));
  if (auto status = made->add_lanes(lanes); !status.ok()) return status;
  made->attach_endpoints(lanes, &made->is_forwarding_, nullptr);
  return made;
}

std::uint32_t ForwardingLcore::poll(Nanos) {
  const std::size_t taken = take_buffers();
  const Nanos now = monotonic_now();
  deliver(now);
  forwarder_.poll(now, raft::NodeSet{node_.links_up()});
  // Before the replies leave, so that a retry meets the new value.
  is_forwarding_.store(!forwarder_.finds_no_consensus(), std::memory_order_relaxed);
  has_had_member_ = has_had_member_ || forwarder_.member() != kNoNode;
  member_.store(forwarder_.member(), std::memory_order_relaxed);
  replies_lost_.store(answers_lost_, std::memory_order_relaxed);
  end_pass(taken > 0);
  return static_cast<std::uint32_t>(taken);
}

bool ForwardingLcore::announce_restart() {
  if (!has_had_member_ || announcement_ == Announcement::kAnswered) return true;
  if (std::exchange(announcement_, Announcement::kSent) == Announcement::kSent) return false;
  const machine::Request request =
      restart_announcement(node_.config().local_node.node_id, random_seed());
  std::vector<std::byte> body(machine::encoded_bytes(request));
  machine::encode(request, body);
  host::RegistryRequestHeader header{};
  header.version = host::kRegistryVersion;
  header.verb = host::RegistryVerb::kAsk;
  header.patience_ms = 500;
  forwarder_.submit(kNodeItself, static_cast<std::uint8_t>(Share::kServices), header, body,
                    monotonic_now());
  return false;
}

void ForwardingLcore::on_peer_message(NodeId from, std::span<const std::byte> bytes, Nanos now) {
  if (const auto message = forward::decode(bytes)) forwarder_.on_message(from, *message, now);
}

void ForwardingLcore::on_request(const ProgramRequest& request, Nanos now) {
  const Share share = share_of(request);
  if (request.header.verb == host::RegistryVerb::kAsk && is_denied(request)) return;
  forwarder_.submit({request.from.owner, request.from.lane, request.from.generation},
                    static_cast<std::uint8_t>(share), request.header, request.body, now);
}

void ForwardingLcore::on_reply(const forward::Asker& asker, const host::RegistryReplyHeader& reply,
                               forward::Bytes body) {
  if (asker.lane == kNodeItself.lane) {
    const bool is_answered = reply.outcome == host::RegistryOutcome::kDone;
    announcement_ = is_answered ? Announcement::kAnswered : Announcement::kUnsent;
    return;
  }
  const ProgramName to{asker.program, asker.lane, asker.generation};
  if (is_attached(to)) answer(to, reply, body);
}

}  // namespace ringroad::consensus
