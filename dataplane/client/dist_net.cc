// The C functions of dist_net.h: check the arguments, find the context, and hand over. No exception
// leaves them.
#include "dataplane/client/dist_net.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>

#include "dataplane/client/config_file.h"
#include "dataplane/client/context.h"
#include "dataplane/client/dist_registry.h"
#include "dataplane/client/error.h"
#include "dataplane/client/guard.h"
#include "dataplane/client/proposer.h"

using namespace ringroad::client;

namespace {

// The context of the functions that name none: the one piece of state
// that the whole process shares.
struct Default {
  bool is_initialised = false;
  ConfigFile where;
  std::unique_ptr<dist_net_context> context;
  ringroad::client::Proposer proposer;
};

Default& default_state() {
  static Default state;
  return state;
}

// Attached or not. Null: the default context has not been started.
dist_net_context* or_default(dist_net_context_t* context) {
  return context != nullptr ? context : default_state().context.get();
}

dist_net_error_t last() { return dist_net_error_details().error; }

void prepare_to_close(dist_net_context* context) {
  if (context == nullptr) return;
  (void)guarded([&] {
    context->linger();
    return DIST_NET_SUCCESS;
  });
}

// Runs `call` with that context, or the default one. Returns why there is none.
template <typename Call>
dist_net_error_t with_context(dist_net_context_t* context, Call call) {
  return guarded([&] {
    dist_net_context* found = find_context(context);
    return found == nullptr ? last() : call(*found);
  });
}

// Padding would be read as a member that is set.
static_assert(std::has_unique_object_representations_v<dist_net_options_t>);

// Copies the options of a program that was built with this release, an earlier or a later one.
// False if a flag or a member is set that this release does not know.
bool read_options(const dist_net_options_t* given, dist_net_options_t& options) {
  constexpr std::size_t kFirstSize = offsetof(dist_net_options_t, flags) + sizeof options.flags;
  constexpr std::uint32_t kFlags =
      DIST_NET_ACCEPT_LOCAL | DIST_NET_BY_REFERENCE | DIST_NET_TOOL | ringroad::client::kLcoreFlags;
  const std::size_t told = given->flags >> 16;  // see DIST_NET_SIZED
  const std::size_t size = told != 0 ? told : kFirstSize;
  if (size < kFirstSize) return false;
  const std::size_t known = std::min(size, sizeof options);
  options = {};
  std::memcpy(&options, given, known);
  options.flags &= 0xffff;
  const auto* const bytes = reinterpret_cast<const std::byte*>(given);
  return (options.flags & ~kFlags) == 0 &&
         std::all_of(bytes + known, bytes + size,
                     [](std::byte value) { return value == std::byte{}; });
}

dist_net_error_t result_of_proposal(dist_registry_error_t error) {
  static constexpr std::pair<dist_registry_error_t, dist_net_error_t> kErrors[] = {
      {DIST_REGISTRY_TIMED_OUT, DIST_NET_TIMEOUT},
      {DIST_REGISTRY_SESSION_UNKNOWN, DIST_NET_TIMEOUT},
      {DIST_REGISTRY_NO_LEADER, DIST_NET_NOT_CONNECTED},
      {DIST_REGISTRY_NO_QUORUM, DIST_NET_NOT_CONNECTED},
      {DIST_REGISTRY_NOT_MEMBER, DIST_NET_NOT_CONNECTED},
      {DIST_REGISTRY_DRAINING, DIST_NET_NOT_CONNECTED},
      {DIST_REGISTRY_LOG_FULL, DIST_NET_WOULD_BLOCK},
      {DIST_REGISTRY_BUSY, DIST_NET_WOULD_BLOCK},
      {DIST_REGISTRY_TRANSFERRING, DIST_NET_WOULD_BLOCK},
      {DIST_REGISTRY_NO_ROOM, DIST_NET_WOULD_BLOCK},
      {DIST_REGISTRY_TOO_LARGE, DIST_NET_TOO_LARGE},
      {DIST_REGISTRY_DISCONNECTED, DIST_NET_DISCONNECTED},
      {DIST_REGISTRY_NO_MEMORY, DIST_NET_NO_MEMORY}};
  if (error == DIST_REGISTRY_OK) return DIST_NET_SUCCESS;
  const auto* const row =
      std::ranges::find(kErrors, error, [](const auto& one) { return one.first; });
  return fail(row == std::end(kErrors) ? DIST_NET_NO_CONSENSUS : row->second,
              dist_registry_strerror(error));
}

}  // namespace

const ConfigFile* ringroad::client::default_node() {
  const Default& state = default_state();
  return state.is_initialised ? &state.where : nullptr;
}

dist_net_context* ringroad::client::find_context(dist_net_context_t* context) {
  dist_net_context* found = or_default(context);
  if (found == nullptr) {
    fail(DIST_NET_NOT_STARTED);
  } else if (!found->is_attached()) {
    if (found->is_left_to_parent()) {
      fail(DIST_NET_DISCONNECTED, "this process was forked by the one that attached: open another");
    } else {
      fail(DIST_NET_DISCONNECTED);
    }
    found = nullptr;
  }
  return found;
}

extern "C" {

dist_net_error_t dist_net_init(raft_node_id_t local_node_id, const char* cluster_config_file,
                               const char* /*cert_file*/, const char* /*key_file*/) {
  return guarded([&] {
    Default& state = default_state();
    if (state.context != nullptr) return fail(DIST_NET_ALREADY_STARTED);
    ConfigFile where;
    const dist_net_error_t error = find_socket(local_node_id, cluster_config_file, nullptr, where);
    if (error != DIST_NET_SUCCESS) return error;
    state.where = std::move(where);
    state.is_initialised = true;
    return DIST_NET_SUCCESS;
  });
}

dist_net_error_t dist_net_start(const char* bind_address, uint16_t bind_port) {
  return guarded([&] {
    Default& state = default_state();
    if (!state.is_initialised) return fail(DIST_NET_NOT_STARTED);
    if (state.context != nullptr) {
      dist_net_message_t none;
      if (state.context->is_attached() && state.context->receive(&none, 0) == 0) {
        return fail(DIST_NET_ALREADY_STARTED);
      }
      state.context.reset();
    }
    auto context = std::make_unique<dist_net_context>(state.where, "", 0);
    dist_net_error_t error = context->attach();
    if (error == DIST_NET_SUCCESS) error = context->check_address(bind_address, bind_port);
    if (error == DIST_NET_SUCCESS) state.context = std::move(context);
    return error;
  });
}

dist_net_error_t dist_net_stop(void) {
  Default& state = default_state();
  if (state.context == nullptr) return fail(DIST_NET_NOT_STARTED);
  state.proposer.close();
  prepare_to_close(state.context.get());
  state.context.reset();
  return DIST_NET_SUCCESS;
}

void dist_net_shutdown(void) {
  Default& state = default_state();
  state.proposer.close();
  prepare_to_close(state.context.get());
  state.context.reset();
  state.where = {};
  state.is_initialised = false;
}

dist_net_error_t dist_net_open(const dist_net_options_t* options, dist_net_context_t** context) {
  return guarded([&] {
    dist_net_options_t known;
    if (options == nullptr || context == nullptr || !read_options(options, known)) {
      return fail(DIST_NET_INVALID_ARGUMENT);
    }
    ConfigFile where;
    const bool names_node = known.node_id != DIST_NET_ANY_NODE || known.config_file != nullptr ||
                            known.socket != nullptr;
    dist_net_error_t error =
        names_node ? find_socket(known.node_id, known.config_file, known.socket, where)
                   : find_node_here(DIST_NET_ANY_NODE, where);
    if (error != DIST_NET_SUCCESS) return error;
    auto made = std::make_unique<dist_net_context>(
        std::move(where), known.name != nullptr ? known.name : "", known.flags);
    error = made->attach();
    if (error == DIST_NET_SUCCESS) *context = made.release();
    return error;
  });
}

void dist_net_close(dist_net_context_t* context) {
  prepare_to_close(context);
  delete context;
}

dist_net_error_t dist_net_reconnect(dist_net_context_t* context) {
  return guarded([&] {
    dist_net_context* found = or_default(context);
    return found == nullptr ? fail(DIST_NET_NOT_STARTED) : found->reconnect();
  });
}

dist_net_error_t dist_net_get_node_info(dist_net_context_t* context, dist_net_node_info_t* info) {
  return with_context(context, [&](dist_net_context& found) {
    if (info == nullptr) return fail(DIST_NET_INVALID_ARGUMENT);
    found.node_info(*info);
    return DIST_NET_SUCCESS;
  });
}

dist_net_error_t dist_net_get_kernels(dist_net_context_t* context, char name[16]) {
  return with_context(context, [&](dist_net_context& found) {
    if (name == nullptr) return fail(DIST_NET_INVALID_ARGUMENT);
    found.kernels(name);
    return DIST_NET_SUCCESS;
  });
}

bool dist_net_is_connected(dist_net_context_t* context, raft_node_id_t node) {
  dist_net_context* found = find_context(context);
  return found != nullptr && found->is_connected(node);
}

dist_net_error_t dist_net_send_message(raft_node_id_t dest_node_id, uint32_t message_type,
                                       const void* payload, size_t payload_size,
                                       uint32_t priority) {
  dist_net_context* found = find_context(nullptr);
  if (found == nullptr) return last();
  if (dest_node_id == DIST_NET_BROADCAST) return fail(DIST_NET_INVALID_ARGUMENT);
  dist_net_outgoing_t message{dest_node_id, message_type, priority, 0, 0, payload, payload_size, 0};
  return found->send(&message, 1) == 1 ? DIST_NET_SUCCESS : last();
}

uint32_t dist_net_broadcast_message(uint32_t message_type, const void* payload, size_t payload_size,
                                    uint32_t priority) {
  dist_net_context* found = find_context(nullptr);
  if (found == nullptr) return 0;
  dist_net_outgoing_t message{
      DIST_NET_BROADCAST, message_type, priority, 0, 0, payload, payload_size, 0};
  found->send(&message, 1);
  return message.accepted;
}

dist_net_error_t dist_net_propose(const void* data, size_t data_size, uint32_t timeout_ms) {
  return guarded([&] {
    if (find_context(nullptr) == nullptr) return last();
    if (data == nullptr && data_size != 0) return fail(DIST_NET_INVALID_ARGUMENT);
    ringroad::client::Proposer& proposer = default_state().proposer;
    if (const dist_net_error_t error = proposer.open(); error != DIST_NET_SUCCESS) return error;
    return result_of_proposal(proposer.propose(data, data_size, timeout_ms));
  });
}

uint32_t dist_net_send(dist_net_context_t* context, dist_net_outgoing_t* messages, uint32_t count) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return 0;
  if (messages == nullptr && count != 0) {
    fail(DIST_NET_INVALID_ARGUMENT);
    return 0;
  }
  return found->send(messages, count);
}

uint32_t dist_net_send_within(dist_net_context_t* context, dist_net_outgoing_t* messages,
                              uint32_t count, int64_t timeout_us) {
  std::uint32_t sent = 0;
  with_context(context, [&](dist_net_context& found) {
    if (messages == nullptr && count != 0) return fail(DIST_NET_INVALID_ARGUMENT);
    sent = found.send_within(messages, count, timeout_us);
    return DIST_NET_SUCCESS;
  });
  return sent;
}

dist_net_error_t dist_net_claim(dist_net_context_t* context, size_t size, dist_net_claim_t* claim) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return last();
  return claim == nullptr ? fail(DIST_NET_INVALID_ARGUMENT) : found->claim(size, *claim);
}

dist_net_error_t dist_net_commit(dist_net_context_t* context, dist_net_claim_t* claim,
                                 dist_net_outgoing_t* message) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return last();
  if (claim == nullptr || message == nullptr) return fail(DIST_NET_INVALID_ARGUMENT);
  return found->commit(*claim, *message);
}

int32_t dist_net_claim_burst(dist_net_context_t* context, size_t size, dist_net_claim_t* claims,
                             uint32_t count) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return last();
  if (claims == nullptr && count != 0) return fail(DIST_NET_INVALID_ARGUMENT);
  return found->claim_burst(size, {claims, count});
}

uint32_t dist_net_commit_burst(dist_net_context_t* context, dist_net_claim_t* claims,
                               uint32_t count, const dist_net_outgoing_t* common) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return 0;
  if ((claims == nullptr && count != 0) || common == nullptr) {
    fail(DIST_NET_INVALID_ARGUMENT);
    return 0;
  }
  return found->commit_burst({claims, count}, *common);
}

void dist_net_abandon(dist_net_context_t* context, dist_net_claim_t* claim) {
  dist_net_context* found = find_context(context);
  if (found != nullptr && claim != nullptr) found->abandon(*claim);
}

int32_t dist_net_poll_outcomes(dist_net_context_t* context, dist_net_outcome_report_t* reports,
                               uint32_t count) {
  dist_net_context* found = or_default(context);
  if (found != nullptr && !found->is_attached() && reports != nullptr) {
    const std::uint32_t taken = found->take_remaining_outcomes({reports, count});
    if (taken != 0) return static_cast<int32_t>(taken);
  }
  found = find_context(context);
  if (found == nullptr) return last();
  if (reports == nullptr && count != 0) return fail(DIST_NET_INVALID_ARGUMENT);
  return found->poll_outcomes(reports, count);
}

dist_net_error_t dist_net_bind(dist_net_context_t* context, uint32_t message_type,
                               dist_net_bind_mode_t mode) {
  return with_context(context, [&](dist_net_context& found) {
    if (message_type > DIST_NET_TYPE_MAX && mode != DIST_NET_BIND_CATCH_ALL) {
      return fail(DIST_NET_INVALID_ARGUMENT, "message_type: " + std::to_string(message_type) +
                                                 " is Ringroad's own; those of programs go up to " +
                                                 std::to_string(DIST_NET_TYPE_MAX));
    }
    return found.bind(message_type, mode);
  });
}

dist_net_error_t dist_net_unbind(dist_net_context_t* context, uint32_t message_type,
                                 dist_net_bind_mode_t mode) {
  return with_context(context,
                      [&](dist_net_context& found) { return found.unbind(message_type, mode); });
}

int32_t dist_net_receive(dist_net_context_t* context, dist_net_message_t* messages,
                         uint32_t count) {
  dist_net_context* found = find_context(context);
  if (found == nullptr) return last();
  if (messages == nullptr && count != 0) return fail(DIST_NET_INVALID_ARGUMENT);
  return found->receive(messages, count);
}

void dist_net_release(dist_net_context_t* context, const dist_net_message_t* messages,
                      uint32_t count) {
  dist_net_context* found = find_context(context);
  if (found != nullptr && messages != nullptr) found->release(messages, count);
}

dist_net_error_t dist_net_wait(dist_net_context_t* context, int64_t timeout_us) {
  return with_context(context, [&](dist_net_context& found) { return found.wait(timeout_us); });
}

void dist_net_set_spin(dist_net_context_t* context, uint32_t spin_us) {
  dist_net_context* found = find_context(context);
  if (found != nullptr) found->set_spin(spin_us);
}

int dist_net_event_fd(dist_net_context_t* context) {
  dist_net_context* found = find_context(context);
  return found == nullptr ? -1 : found->event_fd();
}

bool dist_net_arm(dist_net_context_t* context) {
  dist_net_context* found = find_context(context);
  return found != nullptr && found->arm();
}

void dist_net_disarm(dist_net_context_t* context) {
  guarded([&] {
    dist_net_context* found = find_context(context);
    if (found != nullptr) found->disarm();
    return DIST_NET_SUCCESS;
  });
}

dist_net_error_t dist_net_local_open(dist_net_context_t* context, const char* name,
                                     dist_net_local_t** channel) {
  return with_context(context, [&](dist_net_context& found) {
    if (name == nullptr || channel == nullptr) return fail(DIST_NET_INVALID_ARGUMENT);
    return found.local_open(name, channel);
  });
}

dist_net_error_t dist_net_local_accept(dist_net_context_t* context, dist_net_local_t** channel) {
  return with_context(context, [&](dist_net_context& found) {
    return channel == nullptr ? fail(DIST_NET_INVALID_ARGUMENT) : found.local_accept(channel);
  });
}

void dist_net_local_close(dist_net_local_t* channel) {
  if (channel != nullptr) channel->context->local_close(channel);
}

const char* dist_net_local_name(const dist_net_local_t* channel) {
  return channel->channel->name().c_str();
}

bool dist_net_local_is_by_reference(const dist_net_local_t* channel) {
  return channel->channel->by_reference();
}

dist_net_error_t dist_net_local_claim(dist_net_local_t* channel, size_t size,
                                      dist_net_claim_t* claim) {
  return channel->channel->claim(size, claim, 1) == 1 ? DIST_NET_SUCCESS : last();
}

int32_t dist_net_local_claim_burst(dist_net_local_t* channel, size_t size, dist_net_claim_t* claims,
                                   uint32_t count) {
  return channel->channel->claim(size, claims, count);
}

dist_net_error_t dist_net_local_commit(dist_net_local_t* channel, dist_net_claim_t* claim,
                                       uint32_t type, size_t size, uint32_t flags) {
  const size_t claimed = claim->size;
  if (size > claimed) return fail(DIST_NET_INVALID_ARGUMENT);
  claim->size = size;
  const bool has_more = (flags & DIST_NET_MORE) != 0;
  if (channel->channel->commit(claim, &type, 1, has_more) == 1) return DIST_NET_SUCCESS;
  claim->size = claimed;
  return last();
}

uint32_t dist_net_local_commit_burst(dist_net_local_t* channel, dist_net_claim_t* claims,
                                     const uint32_t* types, uint32_t count, uint32_t flags) {
  return channel->channel->commit(claims, types, count, (flags & DIST_NET_MORE) != 0);
}

void dist_net_local_abandon(dist_net_local_t* channel, dist_net_claim_t* claim) {
  channel->channel->abandon(*claim);
}

dist_net_error_t dist_net_local_send(dist_net_local_t* channel, uint32_t type, const void* payload,
                                     size_t size, uint32_t flags) {
  dist_net_claim_t claim;
  const dist_net_error_t error = dist_net_local_claim(channel, size, &claim);
  if (error != DIST_NET_SUCCESS) return error;
  if (size != 0) __builtin_memcpy(claim.data, payload, size);
  return dist_net_local_commit(channel, &claim, type, size, flags);
}

int32_t dist_net_local_receive(dist_net_local_t* channel, dist_net_message_t* messages,
                               uint32_t count) {
  return channel->channel->receive(messages, count);
}

void dist_net_local_release(dist_net_local_t* channel, const dist_net_message_t* messages,
                            uint32_t count) {
  channel->channel->release(messages, count);
}

dist_net_error_t dist_net_get_missed(dist_net_context_t* context, uint64_t* missed) {
  return with_context(context, [&](const dist_net_context& found) {
    if (missed == nullptr) return fail(DIST_NET_INVALID_ARGUMENT);
    *missed = found.missed();
    return DIST_NET_SUCCESS;
  });
}

dist_net_error_t dist_net_get_statistics(dist_net_context_t* context,
                                         dist_net_statistics_t* statistics) {
  return with_context(context, [&](dist_net_context& found) {
    return statistics == nullptr ? fail(DIST_NET_INVALID_ARGUMENT) : found.statistics(*statistics);
  });
}

}  // extern "C"
