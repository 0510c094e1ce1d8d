#include "dataplane/client/context.h"

#include <sys/epoll.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <thread>

#include "dataplane/client/error.h"
#include "dataplane/host/process_barrier.h"
#include "dataplane/system/clock.h"

using namespace ringroad::client;
using ringroad::FileDescriptor;
using ringroad::monotonic_now;
namespace host = ringroad::host;

namespace {

// A gathered message counts as at least this long, so that one pass can take all that were
// gathered.
constexpr std::uint64_t kMessageBytesMin = 64;

std::string address_text(std::uint32_t address) {
  char text[16];
  std::snprintf(text, sizeof text, "%u.%u.%u.%u", address >> 24, address >> 16 & 255,
                address >> 8 & 255, address & 255);
  return text;
}

bool watch(int events, int descriptor) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = descriptor;
  return ::epoll_ctl(events, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

void unwatch(int events, int descriptor) {
  (void)::epoll_ctl(events, EPOLL_CTL_DEL, descriptor, nullptr);
}

// A dataplane has few seats for programs that are attaching, and hangs up on some when many start
// together. These try again, for about three seconds in all.
constexpr int kAttachTries = 10;

// The pauses grow, and differ from program to program.
void pause_after_try(int tries) {
  const std::int64_t least_us = std::min(2'500 << tries, 500'000);
  std::this_thread::sleep_for(
      std::chrono::microseconds(least_us + monotonic_now().count % least_us));
}

}  // namespace

dist_net_context::dist_net_context(ConfigFile where, std::string name, std::uint32_t flags)
    : where_(std::move(where)), name_(std::move(name)), flags_(flags) {}

dist_net_context::~dist_net_context() = default;

// --- Attaching -----------------------------------------------------------------------------------

dist_net_error_t dist_net_context::attach() {
  std::unique_ptr<Connection> connection;
  dist_net_error_t error = DIST_NET_DISCONNECTED;
  for (int tries = 0; error == DIST_NET_DISCONNECTED && tries < kAttachTries; ++tries) {
    if (tries > 0) pause_after_try(tries);
    connection = std::make_unique<Connection>();
    error = connection->attachment.attach(where_.socket, name_, flags_);
  }
  if (error != DIST_NET_SUCCESS) return error;
  const host::Offer& offer = connection->attachment.offer();
  if (where_.node_id != DIST_NET_ANY_NODE && where_.node_id != offer.node_id) {
    return fail(DIST_NET_CONFIGURATION, where_.socket + " is the socket of node " +
                                            std::to_string(offer.node_id) + ", not of node " +
                                            std::to_string(where_.node_id));
  }
  connection->transmit = std::make_unique<TransmitHalf>(connection->attachment, remainder_);
  connection->receive = std::make_unique<ReceiveHalf>(connection->attachment);
  if (!events_.valid()) events_ = FileDescriptor{::epoll_create1(EPOLL_CLOEXEC)};
  if (!events_.valid() || !watch(events_.get(), connection->attachment.bell()) ||
      !watch(events_.get(), connection->attachment.socket())) {
    return fail(DIST_NET_NO_MEMORY, std::strerror(errno));
  }
  const std::scoped_lock lock{transmit_lock_};  // not during a fork
  connection_ = std::move(connection);
  remainder_ = {};
  embedded_ = hooks_of_node(connection_->attachment.socket(), connection_->attachment.home());
  is_lost_ = false;
  changes_seen_ = 0;
  return DIST_NET_SUCCESS;
}

dist_net_error_t dist_net_context::reconnect() {
  std::unique_ptr<Connection> old;
  {
    const std::scoped_lock lock{transmit_lock_};
    if (connection_ != nullptr) {
      if (!is_lost_.exchange(true)) connection_->transmit->end_all();
      remainder_ = connection_->transmit->take_remainder();
      missed_before_ += connection_->receive->missed();
      remainder_.statistics.messages_received += connection_->receive->messages_received();
      remainder_.statistics.bytes_received += connection_->receive->bytes_received();
    }
    old = std::move(connection_);
  }
  // Another process may have a copy of a descriptor, and then closing it would not remove it.
  for (const auto& local : channels_) unwatch(events_.get(), local->channel->bell());
  if (old != nullptr) {
    for (const int descriptor : {old->attachment.bell(), old->attachment.socket()}) {
      unwatch(events_.get(), descriptor);
    }
  }
  channels_.clear();
  // Its name must be free again before it is taken anew, and its memory ours no more.
  old.reset();
  parents_.reset();
  const dist_net_error_t error = attach();
  if (error != DIST_NET_SUCCESS) return error;
  const std::vector<Binding> wanted = std::exchange(bindings_, {});
  for (const Binding& binding : wanted) {
    const dist_net_error_t bound = bind(binding.type, binding.mode);
    if (bound == DIST_NET_SUCCESS) continue;
    bindings_ = wanted;  // for the next try
    return bound;
  }
  return DIST_NET_SUCCESS;
}

void dist_net_context::before_fork() {
  transmit_lock_.lock();
  release_lock_.lock();
  channels_mutex_.lock();
  bindings_mutex_.lock();
  if (connection_ == nullptr) return;
  connection_->attachment.before_fork(connection_->receive->held_memory());
  for (const auto& local : channels_) local->channel->before_fork();
}

void dist_net_context::after_fork(bool is_child) {
  if (is_child) {
    remainder_ = {};  // the parent's messages
    events_.reset();
  }
  if (connection_ != nullptr) {
    for (const auto& local : channels_) local->channel->after_fork(is_child);
    connection_->attachment.after_fork(is_child);
    if (is_child) parents_ = std::move(connection_);
  }
  bindings_mutex_.unlock();
  channels_mutex_.unlock();
  release_lock_.unlock();
  transmit_lock_.unlock();
}

bool dist_net_context::has_verdict() const {
  return connection_->attachment.control().verdict.value.load(std::memory_order_relaxed) !=
         host::Verdict::kAttached;
}

// False once the dataplane is gone or has let us go; asks the kernel, so not for every call.
bool dist_net_context::check_alive() {
  if (!is_lost_ && (has_verdict() || !connection_->attachment.listen())) {
    const std::scoped_lock lock{transmit_lock_};
    if (!is_lost_) connection_->transmit->end_all();
    is_lost_ = true;
  }
  return !is_lost_;
}

bool dist_net_context::is_alive() {
  const auto work_done = [this] {
    const host::DataplaneIndices& shown = connection_->attachment.control().dataplane;
    return shown.completion_tail.load() + shown.receive_tail.load();
  };
  const bool may_be_gone =
      is_lost_ || has_verdict() ||
      connection_->hang_up.finds_hang_up(connection_->attachment.socket(), work_done);
  return !may_be_gone || check_alive();
}

dist_net_error_t dist_net_context::check_address(const char* address, std::uint16_t port) const {
  const host::Offer& offer = connection_->attachment.offer();
  // 0: the node has an IPv6 address alone, which the offer does not hold.
  const std::string theirs = address_text(offer.bind_address);
  if (offer.bind_address != 0 && address != nullptr && std::strcmp(address, "0.0.0.0") != 0 &&
      theirs != address) {
    return fail(DIST_NET_CONFIGURATION,
                "the node's address is " + theirs + ", not " + std::string{address});
  }
  if (port != 0 && port != offer.bind_port) {
    return fail(DIST_NET_CONFIGURATION, "the node's port is " + std::to_string(offer.bind_port) +
                                            ", not " + std::to_string(port));
  }
  return DIST_NET_SUCCESS;
}

void dist_net_context::node_info(dist_net_node_info_t& info) {
  const host::Offer& offer = connection_->attachment.offer();
  info = {};
  info.node_id = offer.node_id;
  info.application_id = offer.application_id;
  const std::string address = address_text(offer.bind_address);
  std::memcpy(info.bind_address, address.c_str(), address.size() + 1);
  info.bind_port = offer.bind_port;
  info.message_bytes_max = offer.message_bytes_max;
  for (std::uint64_t left = connection_->transmit->peers(); left != 0; left &= left - 1) {
    const auto peer = static_cast<raft_node_id_t>(std::countr_zero(left) + 1);
    info.peers[info.peer_count] = peer;
    info.connected[info.peer_count++] = is_connected(peer);
  }
}

void dist_net_context::kernels(char* name) const {
  std::memcpy(name, connection_->attachment.control().kernels, host::kKernelsNameMax);
  name[host::kKernelsNameMax - 1] = '\0';
}

std::string dist_net_context::control_socket() const {
  return control_socket_of(where_, connection_->attachment.offer().node_id);
}

bool dist_net_context::is_connected(raft_node_id_t node) {
  return is_alive() && connection_->transmit->is_connected(node);
}

template <typename Request>
dist_net_error_t dist_net_context::ask_for(std::uint32_t type, dist_net_bind_mode_t mode) {
  auto request = host::make_message<Request>();
  request.type = type;
  request.mode = static_cast<std::uint32_t>(mode);
  return connection_->attachment.ask_for(request);
}

dist_net_error_t dist_net_context::bind(std::uint32_t type, dist_net_bind_mode_t mode) {
  const dist_net_error_t error = ask_for<host::Bind>(type, mode);
  if (error != DIST_NET_SUCCESS) return error;
  const std::scoped_lock lock{bindings_mutex_};
  // A type has one mode. An older one is left where reconnect() could not bind it again.
  std::erase_if(bindings_, [&](const Binding& binding) {
    return binding.type == type && binding.mode != DIST_NET_BIND_CATCH_ALL &&
           mode != DIST_NET_BIND_CATCH_ALL;
  });
  bindings_.push_back({type, mode});
  return DIST_NET_SUCCESS;
}

dist_net_error_t dist_net_context::unbind(std::uint32_t type, dist_net_bind_mode_t mode) {
  const dist_net_error_t error = ask_for<host::Unbind>(type, mode);
  if (error != DIST_NET_SUCCESS) return error;
  const std::scoped_lock lock{bindings_mutex_};
  std::erase_if(bindings_, [&](const Binding& binding) {
    return binding.mode == mode && (binding.type == type || mode == DIST_NET_BIND_CATCH_ALL);
  });
  return DIST_NET_SUCCESS;
}

// --- Messages ------------------------------------------------------------------------------------

// send_from(first) sends from that message on, and returns how many were accepted.
template <typename SendFrom>
std::uint32_t dist_net_context::send_all(std::uint32_t count, SendFrom send_from) {
  std::uint32_t sent = 0;
  std::uint64_t bytes = 0;
  is_alive();  // sets is_lost_, which only the lock keeps from changing
  {
    const std::scoped_lock lock{transmit_lock_};
    if (is_lost_) {
      fail(DIST_NET_DISCONNECTED);
    } else {
      const std::uint64_t bytes_before = connection_->transmit->statistics().bytes_sent;
      do {
        sent += send_from(sent);
        connection_->transmit->flush();
      } while (sent < count && connection_->transmit->finds_room());
      bytes = connection_->transmit->statistics().bytes_sent - bytes_before;
    }
  }
  if (sent < count || count == 0) {
    poll_node();
  } else if (may_poll_node()) {
    embedded_->poll_after_send(std::max(bytes, sent * kMessageBytesMin));
  }
  return sent;
}

std::uint32_t dist_net_context::send(dist_net_outgoing_t* messages, std::uint32_t count) {
  return send_all(count, [&](std::uint32_t first) {
    return connection_->transmit->send(messages + first, count - first);
  });
}

std::int32_t dist_net_context::claim_burst(std::size_t size, std::span<dist_net_claim_t> claims) {
  std::unique_lock lock{transmit_lock_};
  if (is_lost_ || has_verdict()) return fail(DIST_NET_DISCONNECTED);
  const std::int32_t count = connection_->transmit->claim_burst(size, claims);
  lock.unlock();
  if (count >= 0) return count;  // the commit checks the dataplane, so a message pays for one check
  poll_node();
  return is_alive() ? count : fail(DIST_NET_DISCONNECTED);
}

std::uint32_t dist_net_context::commit_burst(std::span<dist_net_claim_t> claims,
                                             const dist_net_outgoing_t& common) {
  return send_all(static_cast<std::uint32_t>(claims.size()), [&](std::uint32_t first) {
    dist_net_outgoing_t rest = common;
    rest.token += first;
    return connection_->transmit->commit_burst(claims.subspan(first), rest);
  });
}

dist_net_error_t dist_net_context::claim(std::size_t size, dist_net_claim_t& claim) {
  return static_cast<dist_net_error_t>(std::min(claim_burst(size, {&claim, 1}), 0));
}

dist_net_error_t dist_net_context::commit(dist_net_claim_t& claim, dist_net_outgoing_t& message) {
  const std::uint32_t sent = send_all(1, [&](std::uint32_t /*first*/) {
    return connection_->transmit->commit(claim, message) == DIST_NET_SUCCESS ? 1U : 0U;
  });
  return sent == 1 ? DIST_NET_SUCCESS : dist_net_error_details().error;
}

dist_net_error_t dist_net_context::abandon(dist_net_claim_t& claim) {
  const std::scoped_lock lock{transmit_lock_};
  return connection_->transmit->abandon(claim);
}

std::int32_t dist_net_context::poll_outcomes(dist_net_outcome_report_t* reports,
                                             std::uint32_t count) {
  {
    const std::scoped_lock lock{transmit_lock_};
    if (!is_lost_) connection_->transmit->drain();
    const std::uint32_t taken = connection_->transmit->take_outcomes(reports, count);
    if (taken != 0 || count == 0) return static_cast<std::int32_t>(taken);
  }
  poll_node();
  if (is_alive()) return 0;
  // The outcomes that the end has brought.
  const std::scoped_lock lock{transmit_lock_};
  const std::uint32_t last = connection_->transmit->take_outcomes(reports, count);
  if (last == 0) return fail(DIST_NET_DISCONNECTED);
  return static_cast<std::int32_t>(last);
}

std::uint32_t dist_net_context::take_remaining_outcomes(
    std::span<dist_net_outcome_report_t> reports) {
  const std::scoped_lock lock{transmit_lock_};
  auto& outcomes = remainder_.outcomes;
  const std::ptrdiff_t taken = std::min(std::ssize(reports), std::ssize(outcomes));
  std::copy_n(outcomes.begin(), taken, reports.begin());
  outcomes.erase(outcomes.begin(), outcomes.begin() + taken);
  return static_cast<std::uint32_t>(taken);
}

std::int32_t dist_net_context::receive(dist_net_message_t* messages, std::uint32_t count) {
  std::uint32_t taken = connection_->receive->receive(messages, count);
  if (taken == 0 && poll_node()) taken = connection_->receive->receive(messages, count);
  if (taken != 0) return static_cast<std::int32_t>(taken);
  if (is_alive()) return 0;
  // Some may have come after the first look, and before the end.
  const std::uint32_t last = connection_->receive->receive(messages, count);
  if (last == 0) return fail(DIST_NET_DISCONNECTED);
  return static_cast<std::int32_t>(last);
}

void dist_net_context::release(const dist_net_message_t* messages, std::uint32_t count) {
  const std::scoped_lock lock{release_lock_};
  if (connection_->receive->release(messages, count))
    bells_.fetch_add(1, std::memory_order_relaxed);
}

// --- Local channels ------------------------------------------------------------------------------

dist_net_error_t dist_net_context::adopt(IncomingChannel incoming, bool is_opener,
                                         dist_net_local_t** channel) {
  const std::uint32_t id = incoming.id;
  auto mapped = LocalChannel::map(std::move(incoming), is_opener);
  if (mapped == nullptr || !watch(events_.get(), mapped->bell())) {
    connection_->attachment.close_channel(id);
    return fail(DIST_NET_NO_MEMORY, "the channel's memory cannot be mapped");
  }
  const std::scoped_lock lock{channels_mutex_};
  channels_.push_back(std::make_unique<dist_net_local>(this, std::move(mapped)));
  *channel = channels_.back().get();
  return DIST_NET_SUCCESS;
}

dist_net_error_t dist_net_context::local_open(const char* name, dist_net_local_t** channel) {
  auto request = host::make_message<host::Open>();
  if (std::strlen(name) >= sizeof request.name) return fail(DIST_NET_INVALID_ARGUMENT);
  std::memcpy(request.name, name, std::strlen(name));
  host::SocketMessage reply;
  const dist_net_error_t error = connection_->attachment.request(request, reply);
  if (error != DIST_NET_SUCCESS) return error;
  const auto* opened = reply.as<host::Opened>();
  if (opened == nullptr || reply.descriptor_count != 2) {
    const dist_net_error_t refused = Attachment::read_answer(reply);
    return refused != DIST_NET_SUCCESS ? refused : fail(DIST_NET_VERSION);
  }
  IncomingChannel ours{opened->channel,
                       name,
                       opened->by_reference != 0,
                       opened->arena_bytes,
                       std::move(reply.descriptors[0]),
                       std::move(reply.descriptors[1])};
  return adopt(std::move(ours), true, channel);
}

dist_net_error_t dist_net_context::local_accept(dist_net_local_t** channel) {
  if (!check_alive()) return fail(DIST_NET_DISCONNECTED);
  IncomingChannel incoming;
  if (!connection_->attachment.take_incoming(incoming)) return fail(DIST_NET_WOULD_BLOCK);
  return adopt(std::move(incoming), false, channel);
}

void dist_net_context::local_close(dist_net_local_t* channel) {
  if (is_attached()) connection_->attachment.close_channel(channel->channel->id());
  const std::scoped_lock lock{channels_mutex_};
  std::erase_if(channels_, [&](const auto& local) { return local.get() == channel; });
}

// --- Figures -------------------------------------------------------------------------------------

dist_net_error_t dist_net_context::statistics(dist_net_statistics_t& statistics) {
  host::SocketMessage reply;
  const dist_net_error_t error =
      connection_->attachment.request(host::make_message<host::Count>(), reply);
  {
    const std::scoped_lock lock{transmit_lock_};
    if (!is_lost_) connection_->transmit->drain();
    statistics = connection_->transmit->statistics();
  }
  statistics.messages_received += connection_->receive->messages_received();
  statistics.bytes_received += connection_->receive->bytes_received();
  statistics.sleeps = sleeps_.load(std::memory_order_relaxed);
  statistics.bells_rung += bells_.load(std::memory_order_relaxed);
  if (error != DIST_NET_SUCCESS) return error;
  const auto* counted = reply.as<host::Counted>();
  if (counted == nullptr) return fail(DIST_NET_VERSION);
  statistics.dataplane_waited = counted->counts.messages_waited;
  statistics.dataplane_receive_busy = counted->counts.receive_busy;
  statistics.dataplane_violations = counted->counts.violations;
  return DIST_NET_SUCCESS;
}
