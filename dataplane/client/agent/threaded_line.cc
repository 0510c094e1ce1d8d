#include "dataplane/client/agent/threaded_line.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <utility>

#include "dataplane/client/attaching.h"
#include "dataplane/client/attachment.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/client/signals_blocked.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kAttachPause = milliseconds(20);
constexpr Nanos kRoomPause = microseconds(100);
constexpr Nanos kDozeTime = milliseconds(1);
// In the name's place of a token (RegistryClient::name_of).
constexpr std::uint64_t kTokenOfNote = std::uint64_t{1} << 48;

class SleepingThread final : public Signal::Sleeper {
 public:
  void wake() override { woken_.notify_one(); }
  // The caller holds the mutex.
  void sleep(std::mutex& mutex, Nanos time) {
    std::unique_lock lock(mutex, std::adopt_lock);
    woken_.wait_for(lock, std::chrono::nanoseconds(time.count));
    (void)lock.release();
  }

 private:
  std::condition_variable woken_;
};

}  // namespace

// ---- start and end ----

dist_agent_error_t ThreadedLine::start(const dist_net_options_t* where, Nanos deadline) {
  // An operator should learn at once that the node is down.
  const bool is_tool = where != nullptr && (where->flags & DIST_NET_TOOL) != 0;
  dist_net_error_t error = client::attach_own(where, DIST_NET_TOOL | client::kLcoreFlags,
                                              is_tool ? Nanos{} : deadline, &context_);
  if (error != DIST_NET_SUCCESS) return fail(DIST_AGENT_UNAVAILABLE, dist_net_last_error());
  std::uint32_t type = 0;
  do {
    type = kAgentTypeFirst + static_cast<std::uint32_t>(random_seed() >> 40);
    error = dist_net_bind(context_, type, DIST_NET_BIND_EXCLUSIVE);
  } while (error == DIST_NET_TYPE_TAKEN);
  dist_net_node_info_t info{};
  if (error == DIST_NET_SUCCESS) error = dist_net_get_node_info(context_, &info);
  if (error != DIST_NET_SUCCESS) return fail(DIST_AGENT_UNAVAILABLE, dist_net_last_error());
  bell_ = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!bell_.valid()) {
    return fail(DIST_AGENT_NO_MEMORY, "no descriptor is left; fix: raise the limit of open files");
  }
  begin({info.node_id, type}, info.message_bytes_max);
  const client::SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
  return DIST_AGENT_OK;
}

void ThreadedLine::stop() {
  Lock held = lock();
  is_stopped_ = true;
  interrupt();
  wake_before({});
  held.unlock();
  if (thread_.joinable()) thread_.join();
  held.lock();
  if (context_ != nullptr && is_attached_) client::take_leave(context_, client_);
  dist_net_close(std::exchange(context_, nullptr));
  is_attached_ = false;
  drop_callbacks();
}

// ---- driving ----

void ThreadedLine::run() {
  for (Lock held = lock(); !is_stopped_;) {
    if (!is_attached_ && monotonic_now() >= attach_at_) {
      on_reconnected(dist_net_reconnect(context_));
      attach_at_ = monotonic_now() + kAttachPause;
    }
    const Nanos next = pass();
    if (!is_stopped_) sleep_until(held, next);
  }
}

// Returns when there is more to do.
Nanos ThreadedLine::pass() {
  Nanos next = kNever;
  is_in_pass_ = true;
  try {
    next = exchange();
  } catch (const std::bad_alloc&) {
    // What was lost cannot be told. Without renewals the cluster takes the agent for gone.
    is_stopped_ = true;
    interrupt();
  }
  is_in_pass_ = false;
  return next;
}

Nanos ThreadedLine::exchange() {
  const Nanos now = monotonic_now();
  run_timers(now);
  const client::TakeOthers others{
      .message =
          [this](const dist_net_message_t& message) {
            on_message(message.from, message.type,
                       {static_cast<const std::byte*>(message.payload), message.size});
          },
      .outcome =
          [this](const dist_net_outcome_report_t& report) {
            if (report.token < kTokenOfNote) return;
            on_outcome(report.token - kTokenOfNote, report.outcome);
          }};
  is_attached_ = client::exchange(
      is_attached_ ? context_ : nullptr, client_, [this](const auto& end) { on_end(end); }, others);
  if (is_attached_) (void)client::send_requests(context_, client_, now);
  return std::min(end_pass(now), is_attached_ ? kNever : attach_at_);
}

// Also lets other threads have the mutex when there is no time to sleep. A thread that dozes is not
// woken by messages.
void ThreadedLine::sleep_until(Lock& lock, Nanos deadline) {
  const Nanos now = monotonic_now();
  is_dozing_ = may_doze_ && waiting_.empty() && now - driven_at_ < kDozeTime;
  if (is_dozing_) deadline = std::min(deadline, now + kDozeTime);
  const bool arms = is_attached_ && !is_dozing_ && deadline > now;
  const bool sleeps = arms ? dist_net_arm(context_) : deadline > now;
  pollfd waiting[] = {{bell_.get(), POLLIN, 0},
                      {arms ? dist_net_event_fd(context_) : -1, POLLIN, 0}};
  asleep_until_ = sleeps ? deadline : Nanos{};
  lock.unlock();
  if (sleeps) {
    const Nanos left = deadline - now;
    const timespec limit{left.count / 1'000'000'000, left.count % 1'000'000'000};
    ::ppoll(waiting, 2, &limit, nullptr);
  }
  lock.lock();
  if (arms) dist_net_disarm(context_);
  eventfd_t rung = 0;
  if (std::exchange(asleep_until_, {}) == Nanos{} && sleeps) {
    (void)::eventfd_read(bell_.get(), &rung);
  }
}

void ThreadedLine::wake_before(Nanos time) {
  if (time >= asleep_until_) return;
  asleep_until_ = {};
  (void)::eventfd_write(bell_.get(), 1);
}

bool ThreadedLine::await(Signal& changed, Nanos deadline, const std::function<bool()>& is_over) {
  if (is_over()) return true;
  const Nanos begun = monotonic_now();
  if (deadline <= begun) return false;
  if (!std::exchange(is_driven_, true)) {
    for (Nanos now = begun; is_attached_ && !is_stopped_; now = monotonic_now()) {
      driven_at_ = now;
      wake_before(pass());
      if (is_over() || !spin_.pays() || spin_.is_over(now - begun, now)) break;
      unlocked([this] { spin_.pause(); });
    }
    is_driven_ = false;
  }
  if (!is_over()) sleep_for_change(changed, deadline, is_over);
  spin_.note_wait(is_over() ? monotonic_now() - begun : kNever);
  return is_over();
}

void ThreadedLine::sleep_for_change(Signal& changed, Nanos deadline,
                                    const std::function<bool()>& is_over) {
  if (is_dozing_) wake_before({});
  const auto waiting = waiting_.insert(&changed);
  SleepingThread thread;
  for (Nanos now = monotonic_now(); now < deadline && !is_over(); now = monotonic_now()) {
    changed.add(thread);
    thread.sleep(mutex_, deadline - now);
    changed.remove(thread);
  }
  waiting_.erase(waiting);
}

void ThreadedLine::wake_all() {
  for (Signal* const one : waiting_) one->notify_all();
}

void ThreadedLine::give_way() {
  unlocked([] { std::this_thread::sleep_for(std::chrono::nanoseconds(kRoomPause.count)); });
  if (!is_stopped_) wake_before(pass());
}

// ---- the attachment ----

void ThreadedLine::on_request(Nanos now) {
  if (is_in_pass_) return;
  if (is_attached_) (void)client::send_requests(context_, client_, now);
  wake_before(client_.next_deadline());
}

bool ThreadedLine::bind_shared(std::uint32_t type, bool is_bound) {
  const auto change = is_bound ? dist_net_bind : dist_net_unbind;
  return is_attached_ && change(context_, type, DIST_NET_BIND_LIVE) == DIST_NET_SUCCESS;
}

dist_net_error_t ThreadedLine::transmit(const Address& to, Bytes note, std::uint64_t token) {
  if (!is_attached_) return DIST_NET_DISCONNECTED;
  dist_net_outgoing_t message{.node = to.node,
                              .type = to.type,
                              .priority = DIST_NET_PRIORITY_NORMAL,
                              .flags = token == 0 ? 0 : DIST_NET_WANT_OUTCOME,
                              .token = kTokenOfNote + token,
                              .payload = note.data(),
                              .size = note.size(),
                              .accepted = 0};
  if (dist_net_send(context_, &message, 1) == 1) return DIST_NET_SUCCESS;
  return dist_net_error_details().error;
}

}  // namespace ringroad::agent
