#include "tools/ringroad-gateway/jetstream/queue_store.h"

#include "dataplane/system/clock.h"
#include "tools/ringroad-gateway/jetstream/topic_store.h"

namespace ringroad::gateway {
namespace {

constexpr std::uint32_t kWindow = 256;
constexpr std::uint32_t kSuspectAttempt = 3;  // see dist_agent_serve()
// Jobs that wait in a source go back when it is closed, and that costs them no attempt. So it is
// closed when nobody asks, and well before the queue's patience ends.
constexpr Nanos kIdleMax = seconds(1), kServedMax = seconds(10);
constexpr char kGivenUp[] = "a client of NATS did not acknowledge it within max_deliver";

}  // namespace

void QueueStore::release() {
  source_.reset();
  for (const auto& [sequence, job] : held_) {
    dist_agent_retry(job.get(), 0, "its consumer has ended, or moved to another gateway");
  }
  held_.clear();
  next_ = 0;
}

void QueueStore::tick(Nanos now) {
  if (now - wanted_at_ > kIdleMax || now - served_at_ > kServedMax) source_.reset();
  for (const auto& [sequence, job] : held_) dist_agent_extend(job.get());
  if (source_ != nullptr) (void)catch_up();
}

bool QueueStore::catch_up() {
  const auto described = describe(agent_, DIST_AGENT_QUEUE, queue_);
  if (!described) return false;
  described_ = *described;
  const std::uint64_t all = described_.waiting + described_.in_work;
  unsent_ = all - std::min<std::uint64_t>(all, held_.size() - (next_ != 0));
  return true;
}

StoreState QueueStore::state() {
  const std::uint64_t messages = described_.waiting + described_.in_work;
  const std::uint64_t first = messages == 0 ? last() + 1 : described_.first;
  return {.messages = messages,
          .bytes = messages == 0 ? 0 : described_.bytes,
          .first = last() == 0 ? 0 : first,
          .last = last()};
}

// A consumer may have more jobs in work than a source gives out. A new source goes on.
bool QueueStore::is_source_blocked() const {
  return next_ == 0 && (held_.contains(suspect_) || std::min(taken_, held_.size()) >= kWindow);
}

void QueueStore::take(int timeout_ms) {
  wanted_at_ = monotonic_now();
  if (is_source_blocked()) source_.reset();
  if (source_ == nullptr) {
    dist_agent_source_t* source = nullptr;
    if (dist_agent_serve(agent_, queue_.c_str(), kWindow, kClusterPatienceMs, &source) !=
        DIST_AGENT_OK) {
      return;
    }
    source_.reset(source);
    served_at_ = wanted_at_;
    taken_ = suspect_ = 0;
    bell_.attach(source_);
  }
  while (next_ == 0) {
    Arrival job = next_of(source_, timeout_ms);
    if (job == nullptr) return;
    if (job->kind != DIST_AGENT_JOB) {
      dist_agent_fail(job.get(), "a work queue of NATS takes jobs, and no calls");
    } else {
      next_ = job->position;
      ++taken_;
      if (job->attempt >= kSuspectAttempt) suspect_ = next_;
      held_[next_] = std::move(job);
    }
  }
}

void QueueStore::await_job() {
  take(0);
  if (next_ != 0 || !catch_up() || unsent_ == 0) return;
  take(described_.waiting > delayed_ ? 500 : 20);
  delayed_ = next_ == 0 ? described_.waiting : std::min(delayed_, described_.waiting);
}

void QueueStore::visit(std::uint64_t, const Visitor& visitor) {
  take(0);
  if (next_ != 0) visitor(next_, queue_);
}

const Entry* QueueStore::get(std::uint64_t sequence) {
  const auto found = held_.find(sequence);
  if (found == held_.end()) return nullptr;
  read_ = entry_of(*found->second);
  return &read_;
}

void QueueStore::on_delivered(std::uint64_t sequence) {
  if (sequence != next_) return;
  next_ = 0;
  unsent_ -= unsent_ > 0;
}

void QueueStore::settle(std::uint64_t sequence, bool is_done) {
  const auto found = held_.find(sequence);
  if (found == held_.end()) return;
  if (is_done) {
    dist_agent_finish(found->second.get(), "", 0);
  } else {
    dist_agent_reject(found->second.get(), kGivenUp);
  }
  if (sequence == next_) next_ = 0;
  held_.erase(found);
}

}  // namespace ringroad::gateway
