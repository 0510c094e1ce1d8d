#include "dataplane/client/registry_transport.h"

#include <array>

#include "dataplane/client/context.h"
#include "dataplane/core/local_service.h"
#include "dataplane/system/clock.h"

namespace ringroad::client {
namespace {

static_assert(DIST_NET_TYPE_MAX + 1 == kServiceTypeFirst);

constexpr Nanos kLeavePatience = milliseconds(100);
// Of one look for replies. So a flood of other messages leaves time for the rest.
constexpr std::size_t kBurstsMax = 256;

dist_registry_error_t why_not_sent(dist_net_error_t error) {
  switch (error) {
    case DIST_NET_WOULD_BLOCK:
      return DIST_REGISTRY_LOG_FULL;
    case DIST_NET_TOO_LARGE:
      return DIST_REGISTRY_TOO_LARGE;
    case DIST_NET_DISCONNECTED:
    case DIST_NET_NOT_STARTED:
      return DIST_REGISTRY_DISCONNECTED;
    default:
      return DIST_REGISTRY_BAD_REQUEST;
  }
}

dist_registry_error_t send(dist_net_context_t* context, raft_node_id_t node,
                           const RegistryClient::Request& request) {
  dist_net_outgoing_t message{.node = node,
                              .type = kRegistryRequest.value,
                              .priority = DIST_NET_PRIORITY_HIGH,
                              .flags = DIST_NET_WANT_OUTCOME,
                              .token = request.token,
                              .payload = request.bytes.data(),
                              .size = request.bytes.size(),
                              .accepted = 0};
  if (dist_net_send(context, &message, 1) == 1) return DIST_REGISTRY_OK;
  return why_not_sent(dist_net_error_details().error);
}

// 0: the context is not attached.
raft_node_id_t node_of(dist_net_context_t* context) {
  const dist_net_context* const found = find_context(context);
  return found == nullptr ? 0 : found->node_id();
}

void take_outcomes(dist_net_context_t* context, RegistryClient& client, const TakeOthers& others) {
  dist_net_outcome_report_t report;
  while (dist_net_poll_outcomes(context, &report, 1) == 1) {
    if (report.outcome == DIST_NET_NO_RECEIVER) client.on_no_consensus(report.token);
    if (others.outcome) others.outcome(report);
  }
}

// `now` is from before the look for replies. So a program that was halted does not miss one.
// False: the dataplane is gone.
bool take_replies(dist_net_context_t* context, RegistryClient& client, Nanos now,
                  const TakeEnd& take, const TakeOthers& others = {}) {
  std::array<dist_net_message_t, 16> messages;
  for (std::size_t burst = 0; burst < kBurstsMax; ++burst) {
    const std::int32_t count = dist_net_receive(context, messages.data(), messages.size());
    if (count <= 0) return count == 0;
    const auto received = std::span(messages).first(static_cast<std::size_t>(count));
    for (const dist_net_message_t& message : received) {
      if (message.type == kRegistryReply.value) {
        client.on_reply({static_cast<const std::byte*>(message.payload), message.size}, now);
      } else if (others.message) {
        others.message(message);
      }
    }
    while (const auto end = client.poll_end()) take(*end);
    dist_net_release(context, received.data(), static_cast<std::uint32_t>(count));
  }
  return true;
}

}  // namespace

bool send_requests(dist_net_context_t* context, RegistryClient& client, Nanos now) {
  raft_node_id_t node = 0;
  while (const auto request = client.poll_request(now)) {
    if (node == 0) node = node_of(context);
    const auto error = node == 0 ? DIST_REGISTRY_DISCONNECTED : send(context, node, *request);
    if (error == DIST_REGISTRY_OK) {
      client.on_sent(now);
      continue;
    }
    client.on_unsent(error, now);
    if (error == DIST_REGISTRY_DISCONNECTED) return false;
    if (error == DIST_REGISTRY_LOG_FULL) break;
  }
  return true;
}

bool exchange(dist_net_context_t* context, RegistryClient& client, const TakeEnd& take,
              const TakeOthers& others) {
  const Nanos now = monotonic_now();
  bool is_there = context != nullptr;
  if (is_there) {
    is_there = send_requests(context, client, now);
    take_outcomes(context, client, others);
    is_there = take_replies(context, client, now, take, others) && is_there;
  }
  if (!is_there) {
    client.on_lost();
    client.on_unsent(DIST_REGISTRY_DISCONNECTED, now);
  }
  client.on_time(now);
  while (const auto end = client.poll_end()) take(*end);
  return is_there;
}

void take_leave(dist_net_context_t* context, RegistryClient& client) {
  const Nanos deadline = monotonic_now() + kLeavePatience;
  client.forget_all();
  client.close_session(deadline);
  const auto request = client.poll_request(monotonic_now());
  if (!request || send(context, node_of(context), *request) != DIST_REGISTRY_OK) return;
  for (;;) {
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context, &report, 1) == 1) {
      if (report.token == request->token) return;
    }
    const Nanos now = monotonic_now();
    if (now >= deadline || !take_replies(context, client, now, [](const RegistryEnd&) {})) return;
    (void)dist_net_wait(context, (deadline - now).count / 1'000);
  }
}

}  // namespace ringroad::client
