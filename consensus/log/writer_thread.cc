#include "consensus/log/writer_thread.h"

#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <future>
#include <utility>

#include "absl/strings/str_cat.h"
#include "dataplane/base/check.h"
#include "dataplane/system/prompt_thread.h"

namespace ringroad::raft::durable {

namespace {

constexpr std::chrono::milliseconds kRoomRetry{100};
constexpr std::chrono::milliseconds kFileCheckInterval{1000};
// A mark would delay the response that has just become due, and the next batch does its job too.
constexpr std::chrono::milliseconds kMarkDelay{2};
constexpr std::chrono::microseconds kLetIn{50};  // who attaches or detaches takes the lock

std::string refused(const char* what, int error) {
  return absl::StrCat("the log writer runs without ", what, ": ", std::strerror(error));
}

// Sets up the calling thread. Returns a warning for each setting that the system refused.
std::string configure(const WriterThreadOptions& options) {
  std::string warning;
  if (!options.cpus.empty()) {
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    for (const std::size_t cpu : options.cpus) CPU_SET(cpu, &cpus);
    const int error = pthread_setaffinity_np(pthread_self(), sizeof cpus, &cpus);
    if (error != 0) warning = refused("the CPUs planned for it", error);
  }
  if (options.fifo_priority > 0) {
    const sched_param parameters{.sched_priority = options.fifo_priority};
    const int error = pthread_setschedparam(pthread_self(), SCHED_FIFO, &parameters);
    if (error == 0) return warning;
    absl::StrAppend(&warning, warning.empty() ? "" : "; ", refused("SCHED_FIFO", error));
  }
  // Each write waits for it, and so do the loops on its CPUs.
  become_prompt();
  return warning;
}

}  // namespace

WriterThread::WriterThread(const WriterThreadOptions& options)
    : flush_interval_(options.flush_interval) {
  std::promise<std::string> warning;
  std::future<std::string> is_configured = warning.get_future();
  thread_ = std::thread([this, &options, warning = std::move(warning)]() mutable {
    warning.set_value(configure(options));
    run();
  });
  pthread_setname_np(thread_.native_handle(), "rr-log-writer");
  warning_ = is_configured.get();
}

WriterThread::~WriterThread() {
  is_stopping_.store(true, std::memory_order_seq_cst);
  wake();
  thread_.join();
}

void WriterThread::attach(LogWriter& log, FileSystem& files, LogChannel& channel) {
  is_changing_.store(true, std::memory_order_seq_cst);
  {
    const std::lock_guard lock(nodes_mutex_);
    nodes_.emplace_back(log, files, channel);
  }
  is_changing_.store(false, std::memory_order_seq_cst);
  channel.set_waker(this);
  wake();
}

void WriterThread::detach(LogChannel& channel) {
  is_changing_.store(true, std::memory_order_seq_cst);
  wake();
  const std::lock_guard lock(nodes_mutex_);
  channel.set_waker(nullptr);
  const auto is_its = [&channel](const LogService& n) { return &n.channel() == &channel; };
  const auto node = std::ranges::find_if(nodes_, is_its);
  RR_CHECK(node != nodes_.end());
  (void)node->serve();
  nodes_.erase(node);
  is_changing_.store(false, std::memory_order_seq_cst);
}

// Either the sleeping thread sees the new job, or the other thread sees that it sleeps.
void WriterThread::wake() {
  if (!is_asleep_.load(std::memory_order_seq_cst)) return;
  // With the mutex held, the writer would preempt this thread only to wait for it.
  sleep_mutex_.lock();
  sleep_mutex_.unlock();
  bell_.notify_one();
}

void WriterThread::sleep(std::chrono::milliseconds time) {
  std::unique_lock lock(sleep_mutex_);
  is_asleep_.store(true, std::memory_order_seq_cst);
  bool wants_room = false;
  bool has_work = is_stopping_.load(std::memory_order_seq_cst);
  {
    const std::lock_guard nodes(nodes_mutex_);
    for (const LogService& node : nodes_) {
      if (node.channel().wants_room()) {
        wants_room = true;
      } else {
        has_work |= node.channel().has_jobs();
      }
    }
  }
  // A wake-up without a reason does no harm: run() looks for jobs again.
  // NOLINTNEXTLINE(bugprone-spuriously-wake-up-functions)
  if (!has_work) bell_.wait_for(lock, wants_room ? std::min(time, kRoomRetry) : time);
  is_asleep_.store(false, std::memory_order_seq_cst);
}

void WriterThread::run() {
  std::chrono::steady_clock::time_point next_check, mark_at;
  while (true) {
    while (is_changing_.load(std::memory_order_seq_cst)) std::this_thread::sleep_for(kLetIn);
    const bool is_last = is_stopping_.load(std::memory_order_seq_cst);
    const auto begun = std::chrono::steady_clock::now();
    if (begun >= next_check) {
      check_files();
      next_check = begun + kFileCheckInterval;
    }
    if (serve()) {
      if (has_flushed_) mark_at = begun + kMarkDelay;
      bool has_more = prepare();  // under load there is no idle moment for it
      if (has_flushed_ && flush_interval_ > Nanos{}) {
        const auto next = begun + std::chrono::nanoseconds(flush_interval_.count);
        while (has_more && std::chrono::steady_clock::now() < next) has_more = prepare();
        std::this_thread::sleep_until(next);
      }
      continue;
    }
    const bool may_mark = is_last || begun >= mark_at;
    if (may_mark ? tidy_up() : prepare()) continue;
    if (is_last) return;
    sleep(may_mark ? kFileCheckInterval : kMarkDelay);
  }
}

// Whether there may be more to do at once; so do the others.
bool WriterThread::serve() {
  const std::lock_guard lock(nodes_mutex_);
  bool any = false;
  has_flushed_ = false;
  for (LogService& node : nodes_) {
    const std::uint64_t before = node.flushes();
    any |= node.serve();
    has_flushed_ |= node.flushes() != before;
  }
  return any;
}

bool WriterThread::prepare() {
  const std::lock_guard lock(nodes_mutex_);
  bool any = false;
  for (LogService& node : nodes_) any |= node.prepare();
  return any;
}

bool WriterThread::tidy_up() {
  const std::lock_guard lock(nodes_mutex_);
  bool any = false;
  for (LogService& node : nodes_) any |= node.tidy_up();
  return any;
}

void WriterThread::check_files() {
  const std::lock_guard lock(nodes_mutex_);
  for (LogService& node : nodes_) node.check_files();
}

}  // namespace ringroad::raft::durable
