#include "dataplane/client/service_port.h"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <thread>
#include <tuple>

#include "dataplane/client/attaching.h"
#include "dataplane/client/context.h"
#include "dataplane/client/error.h"
#include "dataplane/client/registry.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::client {

namespace {

// A program that never sleeps would not notice that its node was killed.
constexpr Nanos kNodeCheckInterval = milliseconds(20);
constexpr Nanos kRevokeTime = milliseconds(500);
// While commands come at least this often, a wait spins for about the time of a commit.
constexpr Nanos kBusyPause = milliseconds(5);
constexpr std::uint32_t kBusySpinMicroseconds = 500;

}  // namespace

dist_net_error_t ServicePort::open(const dist_net_options_t* node, bool is_client, Nanos deadline) {
  if (const auto error = attach_own(node, kLcoreFlags, deadline, &context_)) return error;
  dist_net_node_info_t info{};
  if (const auto error = dist_net_get_node_info(context_, &info)) return error;
  if (info.message_bytes_max < service::kMessageBytes) {
    return client::fail(DIST_NET_CONFIGURATION,
                        "replicated services need messages of 64 KiB; fix: raise the node's "
                        "/limits/message_bytes_max");
  }
  address_.node = static_cast<std::uint16_t>(info.node_id);
  if (!is_client) return start_keeper();
  dist_net_error_t error = DIST_NET_TYPE_TAKEN;
  while (error == DIST_NET_TYPE_TAKEN) {
    address_.type = kServiceClientTypeFirst + static_cast<std::uint32_t>(draw() >> 40);
    error = dist_net_bind(context_, address_.type, DIST_NET_BIND_EXCLUSIVE);
  }
  return error == DIST_NET_SUCCESS ? start_keeper() : error;
}

dist_net_error_t ServicePort::start_keeper() {
  const dist_net_options_t options{.socket = context_->socket().c_str()};
  dist_registry_t* registry = nullptr;
  if (const auto error = dist_registry_open(&options, &registry)) return error;
  try {
    keeper_ = std::make_unique<LeaseKeeper>(std::unique_ptr<dist_registry_t>(registry));
  } catch (const std::system_error&) {
    return client::fail(DIST_NET_NO_MEMORY, "no thread can be started to renew a lease");
  }
  return DIST_NET_SUCCESS;
}

ServicePort::~ServicePort() {
  if (is_of_parent_) {
    std::ignore = keeper_.release();  // its thread is the parent's
  } else if (context_ != nullptr && is_attached_) {
    take_leave(context_, client());
  }
  dist_net_close(context_);
}

bool ServicePort::drive(Nanos deadline, const std::function<bool()>& is_done,
                        const std::function<Nanos()>& next_deadline) {
  for (;;) {
    const bool is_last = now() >= deadline;
    if (is_done()) return true;
    if (is_last || error() != DIST_NET_SUCCESS) return false;
    wait(std::min(deadline, next_deadline()));
  }
}

void ServicePort::revoke(service::LeaseId lease) {
  struct Waiter final : Listener {
    void on_end(const RegistryEnd&) override { has_ended = true; }
    bool has_ended = false;
  } waiter;
  if (is_of_parent_ || !is_attached_ || lease == machine::kNoLease) return;
  client().forget_all();
  client().ask({.request = {.kind = machine::Kind::kRevokeLease, .lease = lease}}, 0,
               now() + kRevokeTime);
  for (receive(waiter); !waiter.has_ended; receive(waiter)) wait(kNever);
}

dist_net_error_t ServicePort::failure() const {
  if (is_of_parent_) return client::fail(DIST_NET_DISCONNECTED, "it belongs to the parent process");
  return error() == DIST_NET_SUCCESS ? DIST_NET_SUCCESS : client::fail(error(), error_text());
}

std::uint64_t ServicePort::draw() { return random_seed(); }

Nanos ServicePort::now() const { return monotonic_now(); }

void ServicePort::receive(Listener& listener) {
  if (const Nanos time = now(); is_attached_ && time >= check_at_) {
    check_at_ = time + kNodeCheckInterval;
    if (context_->is_attached()) context_->check_alive();
  } else if (!is_attached_ && time >= attach_at_) {
    attach_at_ = time + kNodeCheckInterval;
    const dist_net_error_t error = dist_net_reconnect(context_);
    is_attached_ = error == DIST_NET_SUCCESS;
    if (error == DIST_NET_VERSION) fail(error, dist_net_last_error());
  }
  const TakeOthers others{.message = [&listener](const dist_net_message_t& message) {
    listener.on_note({static_cast<const std::byte*>(message.payload), message.size});
  }};
  is_attached_ = client::exchange(
      is_attached_ ? context_ : nullptr, client(),
      [&listener](const RegistryEnd& end) { listener.on_end(end); }, others);
}

void ServicePort::send_requests() {
  if (is_attached_) (void)client::send_requests(context_, client(), now());
}

// A client whose link is down asks again.
bool ServicePort::send_note(service::Address to, service::Bytes note) {
  if (to.type - kServiceClientTypeFirst >= 1U << 24) return true;
  dist_net_outgoing_t message{.node = to.node,
                              .type = to.type,
                              .priority = DIST_NET_PRIORITY_NORMAL,
                              .payload = note.data(),
                              .size = note.size()};
  return dist_net_send(context_, &message, 1) == 1 ||
         dist_net_error_details().error != DIST_NET_WOULD_BLOCK;
}

void ServicePort::wait(Nanos until) {
  const Nanos began = now(), left = std::min(until, next_event()) - began;
  if (left <= Nanos{}) return;
  if (!is_attached_) return std::this_thread::sleep_for(std::chrono::nanoseconds(left.count));
  (void)dist_net_wait(context_, left.count / 1'000 + 1);
  dist_net_set_spin(context_, now() - began < kBusyPause ? kBusySpinMicroseconds : 0);
}

int ServicePort::arm(Nanos until) {
  constexpr Nanos kSleepMax = seconds(60);
  is_armed_ = is_attached_;
  if (is_armed_ && !dist_net_arm(context_)) return 0;
  const Nanos left = std::clamp(std::min(until, next_event()) - now(), Nanos{}, kSleepMax);
  return static_cast<int>((left.count + 999'999) / 1'000'000);
}

void ServicePort::disarm() {
  if (std::exchange(is_armed_, false)) dist_net_disarm(context_);
}

void ServicePort::hold_lease(service::LeaseId lease) {
  if (lease == held_) return;
  keeper_->forget(std::exchange(held_, lease).value);
  if (lease != machine::kNoLease) keeper_->keep(lease.value, service::kLeaseTime);
}

}  // namespace ringroad::client
