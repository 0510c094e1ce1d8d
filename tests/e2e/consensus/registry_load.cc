#include "tests/e2e/consensus/registry_load.h"

#include <chrono>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "dataplane/base/prng.h"

namespace ringroad::e2e {
namespace {

constexpr std::uint32_t kWorkersPerNode = 2, kKeys = 3;
constexpr std::uint32_t kWorkTimeoutMs = 1'500, kProbeTimeoutMs = 100, kLastReadTimeoutMs = 20'000;
constexpr Nanos kKeysLast = seconds(5), kLate = milliseconds(10);
constexpr std::size_t kWorkBytes = 128, kProbeBytes = 64;

}  // namespace

void RegistryLoad::start() {
  const std::size_t nodes = options_.sockets.size();
  std::uint32_t number = 0;
  for (std::size_t i = 0; i < nodes * kWorkersPerNode; ++i) {
    workers_.push_back(
        std::make_unique<RegistryClient>(++number, options_.sockets[i % nodes], kWorkBytes));
  }
  for (std::size_t i = 0; i < options_.probe_handles; ++i) {
    probes_.push_back(
        std::make_unique<RegistryClient>(++number, options_.sockets[i % nodes], kProbeBytes));
  }
  started_ = monotonic_now();
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    threads_.emplace_back([this, i] { work(*workers_[i], options_.seed * 1'000 + i); });
  }
  for (std::size_t i = 0; i < probes_.size(); ++i) {
    threads_.emplace_back([this, i] {
      probe(*probes_[i], absl::StrCat(std::string(kProbePrefix), options_.seed, "/", i));
    });
  }
}

bool RegistryLoad::stop() {
  {
    const std::scoped_lock lock{mutex_};
    is_ending_ = true;
  }
  ended_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  std::set<std::string> keys;
  const std::vector<RecordedOperation> all = records();
  for (const RecordedOperation& record : all) keys.insert(record.key);
  std::size_t reader = 0;
  for (const std::string& key : keys) {
    RegistryClient& client = *workers_[reader++ % workers_.size()];
    if (client.get(key, kLastReadTimeoutMs) != Outcome::kOk) return false;
  }
  return true;
}

std::vector<RecordedOperation> RegistryLoad::records() const {
  std::vector<RecordedOperation> all;
  for (const auto* clients : {&workers_, &probes_}) {
    for (const auto& client : *clients) {
      all.insert(all.end(), client->records().begin(), client->records().end());
    }
  }
  return all;
}

void RegistryLoad::work(RegistryClient& client, std::uint64_t seed) {
  Prng random(seed);
  std::map<std::string, std::uint64_t> seen;  // the value last read or written
  Nanos next = monotonic_now();
  while (wait_until(next)) {
    const std::int64_t period = (monotonic_now() - started_).count / kKeysLast.count;
    const std::string key =
        absl::StrCat("key/", options_.seed, "/", period, "/", random.below(kKeys));
    const std::uint64_t choice = random.below(10);
    if (choice < 4) {
      client.get(key, kWorkTimeoutMs);
    } else if (choice < 7) {
      client.put(key, kWorkTimeoutMs);
    } else {
      client.compare_and_swap(key, seen[key], kWorkTimeoutMs);
    }
    const RecordedOperation& last = client.records().back();
    const bool is_get = last.kind == sim::Invocation::Kind::kGet;
    if (last.outcome == Outcome::kOk) seen[key] = is_get ? last.result : last.argument;
    next = monotonic_now() + options_.work_pause;
  }
}

void RegistryLoad::probe(RegistryClient& client, const std::string& key) {
  for (;;) {
    const Nanos due = due_at(slots_++);
    if (!wait_until(due)) return;
    if (monotonic_now() - due > kLate) {
      ++left_out_;
    } else if (client.put(key, kProbeTimeoutMs) == Outcome::kOk) {
      ++acknowledged_;
    }
  }
}

bool RegistryLoad::wait_until(Nanos time) {
  std::unique_lock lock{mutex_};
  const std::chrono::nanoseconds left{(time - monotonic_now()).count};
  return !ended_.wait_for(lock, left, [this] { return is_ending_; });
}

Nanos RegistryLoad::due_at(std::uint64_t slot) const {
  return Nanos{started_.count +
               static_cast<std::int64_t>(slot * 1'000'000'000 / options_.probe_rate)};
}

}  // namespace ringroad::e2e
