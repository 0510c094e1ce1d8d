#include "dataplane/client/balance_source.h"

#include <sys/socket.h>

#include <span>
#include <utility>

#include "dataplane/system/clock.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::client {
namespace {

constexpr Nanos kMaintainEvery = milliseconds(100);
constexpr Nanos kLookEvery = seconds(1);  // for a newer file, and for control's socket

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
  for (std::uint32_t group = 0; group < service_results_.groups_end(); ++group) {
    if (BalanceResults* const results = service_results_.find(group)) results->tick(now);
  }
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
    do fill_report();  // the parent reports what has happened so far
    while (report_.count != 0);
    is_report_due_ = false;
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
  for (int sent = 0; sent < host::BalanceReport::kBurstMax / 2; ++sent) {
    if (!is_report_due_) fill_report();
    const auto bytes = std::as_bytes(std::span{&report_, 1});
    const SocketResult result =
        send_bytes(socket_.get(), bytes.first(host::BalanceReport::bytes_with(report_.count)), {});
    is_report_due_ = result != SocketResult::kDone;
    if (is_report_due_ && result != SocketResult::kAgain) socket_.reset();
    if (is_report_due_ || report_.count + kMembersMax <= host::BalanceReport::kRowsMax) return;
  }
}

// Groups take turns, so that all are reported, however many there are.
void BalanceSource::fill_report() {
  std::array<std::uint64_t, kBalanceAlgorithms> decisions = decisions_ended_;
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    for (const BalanceThread* thread : threads_) {
      decisions[i] += thread->decisions_[i].load(std::memory_order_relaxed);
    }
    report_.decisions[i] = decisions[i] - std::exchange(decisions_told_[i], decisions[i]);
  }
  report_.count = 0;
  const auto add = [this](BalanceResults& results, std::uint32_t first_place) {
    for_each_member(results.take_nodes_with_news(), [&](std::size_t member) {
      const BalanceResults::News news = results.take_news(member);
      report_.rows[report_.count++] = {.key = news.key,
                                       .latency_ns = news.latency_ns,
                                       .line = news.line,
                                       .place = first_place + static_cast<std::uint32_t>(member),
                                       .successes = news.successes,
                                       .failures = news.failures,
                                       .failures_in_row = news.failures_in_row};
    });
  };
  add(results_, host::kNodePlaces);
  const std::uint32_t groups = service_results_.groups_end();
  for (std::uint32_t seen = 0; seen < groups; ++seen) {
    if (report_.count + kMembersMax > host::BalanceReport::kRowsMax) return;
    const std::uint32_t group = next_group_ % groups;
    next_group_ = group + 1;
    if (BalanceResults* const results = service_results_.find(group)) {
      add(*results, group * std::uint32_t{kMembersMax});
    }
  }
}

BalanceThread::BalanceThread(BalanceSource& source, std::uint64_t seed)
    : source_(source),
      table_(&source.table()->nodes),
      caller_(source.results(), seed),
      services_(source.service_results_, seed) {
  const std::scoped_lock lock{source_.mutex_};
  source_.threads_.push_back(this);
}

BalanceThread::~BalanceThread() {
  const std::scoped_lock lock{source_.mutex_};
  std::erase(source_.threads_, this);
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    source_.decisions_ended_[i] += decisions_[i].load(std::memory_order_relaxed);
  }
}

Nanos BalanceThread::look() {
  choices_left_ = kChoicesPerLook;
  const Nanos now = monotonic_now();
  source_.maintain(now);
  const BalanceFile& file = *source_.table();
  table_ = &file.nodes;
  looked_version_ = table_->version();
  services_.use(file.services, now);
  return now;
}

void BalanceThread::refresh() {
  const Nanos now = look();
  source_.service_results_.note_node_choices();
  if (table_ != adopted_ || !caller_.has_version(looked_version_)) {
    BalancePool nodes;
    // If control is writing all the time, the old copy serves once more.
    if (table_->read(nodes)) {
      caller_.adopt(nodes, now);
      adopted_ = table_;
    }
  }
  if (!caller_.is_fresh()) caller_.look();
}

void BalanceThread::report(std::size_t node, bool success, std::uint64_t latency_ns) {
  services().report(caller_, node, success, latency_ns);
  source_.maintain(monotonic_now());
}

void BalanceThread::take_back(std::size_t node) {
  const Nanos now = look();
  services_.take_back(caller_, node, now);
}

void BalanceThread::hear(std::size_t node, std::uint32_t queue_depth, float load) {
  services().hear(caller_, node, queue_depth, load);
}

void BalanceThread::report(const ChosenInstance& instance, bool success, std::uint64_t latency_ns) {
  services().at(instance, [&](BalanceCaller& caller, std::size_t member) {
    caller.report(member, success, latency_ns);
  });
  source_.maintain(monotonic_now());
}

void BalanceThread::take_back(const ChosenInstance& instance) {
  const Nanos now = look();
  services_.at(instance,
               [now](BalanceCaller& caller, std::size_t member) { caller.take_back(member, now); });
}

void BalanceThread::hear(const ChosenInstance& instance, std::uint32_t queue_depth) {
  services().at(instance, [queue_depth](BalanceCaller& caller, std::size_t member) {
    caller.hear(member, queue_depth, combined_load(0, 0, 0, queue_depth));
  });
}

}  // namespace ringroad::client
