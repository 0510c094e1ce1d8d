#include "dataplane/client/balance_source.h"

#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include "dataplane/host/balance_protocol.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::client {
namespace {

constexpr Nanos kMaintainEvery = milliseconds(100);
constexpr Nanos kLookEvery = seconds(1);  // for a newer file, and for control's socket
// A request without a result for this long does not count as under way any more.
constexpr Nanos kLostAfter = seconds(10);
// A longer time is a program's mistake, and would not fit sums.
constexpr std::uint64_t kLatencyMaxNs = 3'600'000'000'000;

}  // namespace

BalanceSource::BalanceSource(const std::string& host_socket)
    : host_socket_(host_socket), view_(host::balance_file(host_socket)) {}

void BalanceSource::maintain(Nanos now) {
  std::int64_t due = maintain_at_.load(std::memory_order_relaxed);
  if (now.count < due || !maintain_at_.compare_exchange_strong(due, (now + kMaintainEvery).count,
                                                               std::memory_order_relaxed)) {
    return;
  }
  const std::unique_lock lock{mutex_, std::try_to_lock};
  if (!lock.owns_lock()) return;
  results_.tick(now);
  look_for_newer_file(now);
  if (connect_to_control(now)) report_to_control();
}

void BalanceSource::look_for_newer_file(Nanos now) {
  if (now < look_at_) return;
  look_at_ = now + kLookEvery;
  if (!view_.has_newer_file()) return;
  // If it cannot be read, the old table stays in use. Else all threads take the new one.
  if (open() == DIST_NET_SUCCESS) results_.notify();
}

// The child tells control its own results.
void BalanceSource::after_fork(bool is_child) {
  if (is_child) {
    socket_.reset();
    connect_at_ = {};
  }
  mutex_.unlock();
}

bool BalanceSource::connect_to_control(Nanos now) {
  if (socket_.valid()) return true;
  if (now < connect_at_) return false;
  connect_at_ = now + kLookEvery;
  const auto address = unix_address(host::balance_socket(host_socket_));
  if (address) socket_ = connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK);
  return socket_.valid();
}

void BalanceSource::report_to_control() {
  host::BalanceReport report;
  report.decisions = decisions_ended_;
  for (const BalanceThread* thread : threads_) {
    for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
      report.decisions[i] += thread->decisions_[i].load(std::memory_order_relaxed);
    }
  }
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const BalanceResults::Totals totals = results_.totals(i);
    report.nodes[i] = {.successes = totals.successes,
                       .failures = totals.failures,
                       .latency_ns = totals.latency_ns,
                       .line = totals.line,
                       .failures_in_row = results_.failures_in_row(i)};
  }
  const SocketResult result = send_bytes(socket_.get(), std::as_bytes(std::span{&report, 1}), {});
  // Without room, the next one has these counts too.
  if (result != SocketResult::kDone && result != SocketResult::kAgain) socket_.reset();
}

std::uint32_t BalanceSource::near_requests_besides(const BalanceThread& own, Nanos now) const {
  std::uint32_t requests = 0;
  for (const BalanceThread* thread : threads_) {
    const Nanos refreshed_at{thread->refreshed_at_.load(std::memory_order_relaxed)};
    if (thread == &own || now - refreshed_at >= kLostAfter) continue;
    requests += thread->near_requests_.load(std::memory_order_relaxed);
  }
  return requests;
}

std::uint64_t BalanceSource::find_service(const char* name) const {
  BalanceServices services;
  if (!table()->read(services)) return 0;
  const std::size_t count = std::min<std::size_t>(services.count, kServicesMax);
  for (std::size_t i = 0; i < count; ++i) {
    const BalanceService& service = services.services[i];
    if (std::strncmp(service.name, name, kServiceNameMax) == 0) return service.nodes;
  }
  return 0;
}

BalanceThread::BalanceThread(BalanceSource& source, std::uint64_t seed)
    : source_(source), table_(source.table()), caller_(source.results(), seed) {
  const std::scoped_lock lock{source_.mutex_};
  source_.threads_.push_back(this);
  caller_.set_near_elsewhere(source_.near_requests_besides(*this, monotonic_now()));
}

BalanceThread::~BalanceThread() {
  const std::scoped_lock lock{source_.mutex_};
  std::erase(source_.threads_, this);
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    source_.decisions_ended_[i] += decisions_[i].load(std::memory_order_relaxed);
  }
}

void BalanceThread::refresh() {
  choices_left_ = kChoicesPerLook;
  const Nanos now = monotonic_now();
  refreshed_at_.store(now.count, std::memory_order_relaxed);
  source_.maintain(now);
  const BalanceTable* const before = std::exchange(table_, source_.table());
  if (table_ != before || !caller_.has_version(table_->version())) {
    BalanceNodes nodes;
    // If control is writing all the time, the old copy serves once more.
    if (table_->read(nodes)) {
      source_.results().set_limits(nodes.failures_until_out, nodes.successes_until_back);
      caller_.adopt(nodes);
    }
    if (now - forgot_at_ >= kLostAfter) forget_lost(now);
    // Another thread may be busy there, and this one does not wait.
    if (const std::unique_lock lock{source_.mutex_, std::try_to_lock}; lock.owns_lock()) {
      caller_.set_near_elsewhere(source_.near_requests_besides(*this, now));
    }
  }
  if (!caller_.is_fresh()) caller_.look();
}

// Little's law: the latencies of a time, divided by it, are the requests under way on average.
void BalanceThread::forget_lost(Nanos now) {
  const auto window = static_cast<double>((now - forgot_at_).count);
  const bool is_first = forgot_at_ == Nanos{};
  forgot_at_ = now;
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    const std::uint64_t latency = source_.results().totals(i).latency_ns;
    const auto spent = static_cast<double>(latency - latency_before_[i]);
    latency_before_[i] = latency;
    if (!is_first) caller_.forget_lost(i, spent / window);
  }
}

void BalanceThread::report(std::size_t node, bool success, std::uint64_t latency_ns) {
  latency_ns = std::min(latency_ns, kLatencyMaxNs);
  end(node);
  source_.results().report(node, success, static_cast<float>(latency_ns), caller_.line(node));
  source_.maintain(monotonic_now());
}

void BalanceThread::take_back(std::size_t node) {
  end(node);
  const Nanos now = monotonic_now();
  source_.results().pass_over(node, now);
  source_.maintain(now);
}

void BalanceThread::hear(std::size_t node, std::uint32_t queue_depth, float load) {
  source_.results().hear(node, queue_depth, load);
  caller_.on_heard(node);
}

}  // namespace ringroad::client
