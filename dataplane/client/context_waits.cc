// How a context's threads wait: the one that receives, an event loop on its behalf, and any number
// of others that have no room to send. Also the one that closes it.
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>

#include "dataplane/client/context.h"
#include "dataplane/client/error.h"
#include "dataplane/host/process_barrier.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/epoll_wait.h"

using ringroad::monotonic_now;
using ringroad::Nanos;
using ringroad::client::fail;
namespace host = ringroad::host;

namespace {

// A thread without room tries again at the latest after this: some room comes without an event, as
// when outcomes are collected.
constexpr Nanos kTryAgainAfter = ringroad::milliseconds(100);

// An embedded node lends its loop only to a thread that polls often (loop/loop_loan.h). One that
// yielded to the busy node after each look would never qualify, and the two would take turns.
constexpr std::uint32_t kLooksBeforeYield = 32;

// How long a context that closes waits for the next outcome, and for all of them (dist_net.h).
constexpr Nanos kLingerForNext = ringroad::seconds(1);
constexpr Nanos kLingerForAll = ringroad::seconds(5);

// A caller's timeout, cut to 35 years so that sums with it do not overflow.
Nanos patience_of(std::int64_t timeout_us) {
  return Nanos{std::clamp<std::int64_t>(timeout_us, 0, std::int64_t{1} << 50) * 1'000};
}

}  // namespace

std::uint32_t dist_net_context::changes() const {
  return connection_->attachment.control().dataplane.changes.load(std::memory_order_acquire);
}

bool dist_net_context::is_ready() {
  if (connection_->receive->has_messages() || has_verdict() || changes() != changes_seen_) {
    return true;
  }
  if (ringroad::client::TransmitHalf& transmit = *connection_->transmit;
      transmit.has_completions()) {
    // A program that asked for no outcome polls for none. Left there, these would end each wait.
    const std::scoped_lock lock{transmit_lock_};
    if (!is_lost_ && !transmit.owes_outcomes()) transmit.drain();
    return true;
  }
  const std::scoped_lock lock{channels_mutex_};
  return std::ranges::any_of(channels_,
                             [](const auto& local) { return local->channel->is_ready(); });
}

bool dist_net_context::arm() {
  if (is_lost_) return false;
  if (embedded_ != nullptr) embedded_->release();
  connection_->turn.take();
  connection_->attachment.control().application_asleep.value.store(1, std::memory_order_relaxed);
  bool fences = false;
  {
    const std::scoped_lock lock{channels_mutex_};
    for (const auto& local : channels_) {
      local->channel->arm();
      fences = fences || local->channel->fences();
    }
  }
  // Pairs with the fences of the dataplane and of the other ends, between publishing and reading
  // these flags. If they use none, this issues theirs, too.
  host::full_fence();
  if (fences && !host::fence_everywhere()) return false;  // rather look again than sleep on
  if (is_ready() || connection_->attachment.has_incoming()) return false;
  // Another call, perhaps of another thread, may have read the completions that brought them.
  const std::scoped_lock lock{transmit_lock_};
  return !connection_->transmit->has_new_outcomes();
}

void dist_net_context::disarm() {
  stop_waiting();
  changes_seen_ = changes();
}

// Returns 0 at the limit. `is_bell_only`: the bell alone has ended the sleep.
int dist_net_context::sleep(const timespec* limit, bool& is_bell_only) {
  std::array<epoll_event, 2> events;
  const int count = ringroad::wait_for_events(events_.get(), events, limit);
  is_bell_only = count == 1 && events[0].data.fd == connection_->attachment.bell() &&
                 events[0].events == EPOLLIN;
  if (count >= 0 || errno == EINTR) return count;
  pollfd waiting{events_.get(), POLLIN, 0};  // Linux before 5.11
  return ::ppoll(&waiting, 1, limit, nullptr);
}

void dist_net_context::stop_waiting(bool was_bell_only) {
  connection_->attachment.control().application_asleep.value.store(0, std::memory_order_relaxed);
  if (was_bell_only) {
    char ring = 0;  // a second one is rare, and only ends the next sleep early
    (void)::recv(connection_->attachment.bell(), &ring, sizeof ring, MSG_DONTWAIT);
  } else {
    host::clear_bell(connection_->attachment.bell());
  }
  {
    const std::scoped_lock lock{channels_mutex_};
    for (const auto& local : channels_) local->channel->disarm();
  }
  connection_->turn.give_back();
  if (!was_bell_only || has_verdict()) check_alive();
}

dist_net_error_t dist_net_context::wait(std::int64_t timeout_us) {
  const std::int64_t began = monotonic_now().count;
  // A sleep would overrun a timeout that is shorter than the spin.
  const bool is_brief = timeout_us >= 0 && timeout_us < spin_.us;
  const std::int64_t spin_us = is_brief ? timeout_us : is_spin_set_ || spin_.pays() ? spin_.us : 0;
  std::int64_t now = began;
  for (std::uint32_t look = 0;; ++look) {
    if (!is_alive()) return fail(DIST_NET_DISCONNECTED);
    const bool was_busy = poll_node();
    if (is_ready()) {
      if (look != 0) spin_.note_wait(Nanos{now - began});
      changes_seen_ = changes();
      return has_verdict() && !check_alive() ? fail(DIST_NET_DISCONNECTED) : DIST_NET_SUCCESS;
    }
    now = monotonic_now().count;
    if (now - began >= spin_us * 1'000 || spin_.is_over({}, Nanos{now})) break;
    if (!was_busy && (embedded_ == nullptr || look >= kLooksBeforeYield)) spin_.pause();
  }
  int woken = 1;
  bool was_bell_only = false;
  if (arm()) {
    sleeps_.fetch_add(1, std::memory_order_relaxed);
    const std::int64_t left =
        std::max<std::int64_t>(0, patience_of(timeout_us).count - (monotonic_now().count - began));
    const timespec limit{static_cast<time_t>(left / 1'000'000'000),
                         static_cast<long>(left % 1'000'000'000)};
    woken = sleep(timeout_us < 0 ? nullptr : &limit, was_bell_only);
  }
  stop_waiting(was_bell_only);
  if (!is_brief) spin_.note_wait(woken == 0 ? ringroad::kNever : monotonic_now() - Nanos{began});
  if (is_lost_) return fail(DIST_NET_DISCONNECTED);
  // A change that came just now ends the next wait, not this one.
  if (woken == 0) return fail(DIST_NET_TIMEOUT);
  changes_seen_ = changes();
  return DIST_NET_SUCCESS;
}

// --- Without room ---

dist_net_context::Progress dist_net_context::progress() const {
  const host::DataplaneIndices& shown = connection_->attachment.control().dataplane;
  return {shown.changes.load(std::memory_order_acquire),
          shown.completion_tail.load(std::memory_order_acquire)};
}

std::uint32_t dist_net_context::send_within(dist_net_outgoing_t* messages, std::uint32_t count,
                                            std::int64_t timeout_us) {
  const Nanos began = monotonic_now();
  const Nanos patience = patience_of(timeout_us);
  std::uint32_t sent = 0;
  for (Nanos tried = began;; tried = monotonic_now()) {
    const Progress before = progress();
    const bool is_last_try = timeout_us >= 0 && tried - began >= patience;
    sent += send(messages + sent, count - sent);
    if (sent == count || is_last_try) return sent;
    const dist_net_error_t error = dist_net_error_details().error;
    if (error != DIST_NET_WOULD_BLOCK && error != DIST_NET_NOT_CONNECTED) return sent;
    Nanos left = kTryAgainAfter;
    if (timeout_us >= 0) left = std::min(left, began + patience - monotonic_now());
    if (left <= Nanos{}) continue;
    if (spin_for_room(before, left)) continue;
    if (embedded_ != nullptr) embedded_->release();
    connection_->turn.wait_beside(
        left, [&] { return progress() != before; },
        [&](int interrupt, Nanos time) { sleep_until_progress(before, interrupt, time); });
  }
}

// True if there may be room now, or `time_max` has passed.
bool dist_net_context::spin_for_room(const Progress& before, Nanos time_max) {
  thread_local host::Spin spin{};
  spin.us = spin_.us;
  spin.yields = spin_.yields;
  const Nanos began = monotonic_now();
  std::uint32_t look = 0;
  for (Nanos now = began; !spin.is_over(now - began, now); now = monotonic_now()) {
    if (progress() != before || now - began >= time_max || !is_alive()) return true;
    if (!poll_node() && (embedded_ == nullptr || ++look > kLooksBeforeYield)) spin.pause();
  }
  return false;
}

void dist_net_context::sleep_until_progress(const Progress& before, int interrupt, Nanos time) {
  const ringroad::client::Attachment& attachment = connection_->attachment;
  attachment.control().application_asleep.value.store(1, std::memory_order_relaxed);
  host::full_fence();  // pairs with the dataplane's, as in arm()
  if (progress() == before && !has_verdict()) {
    pollfd waiting[] = {
        {attachment.bell(), POLLIN, 0}, {attachment.socket(), POLLIN, 0}, {interrupt, POLLIN, 0}};
    const timespec limit{time.count / 1'000'000'000, time.count % 1'000'000'000};
    ::ppoll(waiting, std::size(waiting), &limit, nullptr);
  }
  attachment.control().application_asleep.value.store(0, std::memory_order_relaxed);
  host::clear_bell(attachment.bell());
  check_alive();
}

// --- Closing ---

// No other thread uses a context that closes, so this takes no lock for the transmit half.
void dist_net_context::linger() {
  if (connection_ == nullptr || is_lost_) return;
  ringroad::client::TransmitHalf& transmit = *connection_->transmit;
  transmit.drain();
  if (transmit.units_in_use() == 0 || !check_alive()) return;
  const Nanos end = monotonic_now() + kLingerForAll;
  // The program reads no more, so nothing may be delivered to it or wait for it meanwhile.
  {
    const std::scoped_lock lock{channels_mutex_};
    channels_.clear();
  }
  for (const Binding& binding : std::vector{bindings_}) {
    if (unbind(binding.type, binding.mode) != DIST_NET_SUCCESS) return;
  }
  Nanos deadline = std::min(end, monotonic_now() + kLingerForNext);
  while (!is_lost_) {
    const Progress before = progress();
    const Nanos now = monotonic_now();
    if (transmit.drain()) deadline = std::min(end, now + kLingerForNext);
    if (transmit.units_in_use() == 0 || now >= deadline) return;
    if (embedded_ != nullptr) embedded_->release();
    sleep_until_progress(before, -1, deadline - now);
  }
}
